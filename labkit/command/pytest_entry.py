"""labkit's pytest entry point, which pytest loads for every project in this environment.

The hooks for a learner's own tests are always active. A plugin for notebooks is loaded only if nbval or
one of our options is used: the grader's if it is installed, and labkit's own otherwise.
"""

from __future__ import annotations

import os
from collections.abc import Generator
from importlib.util import find_spec
from itertools import pairwise
from pathlib import Path

import pytest

from labkit.command.pytest_labs import enter_first_project
from labkit.command.pytest_labs import pytest_collectstart as pytest_collectstart
from labkit.command.pytest_labs import pytest_runtest_setup as pytest_runtest_setup
from labkit.nodes import breakpoints
from labkit.nodes.interrupts import Interrupt

GRADER_PLUGIN, KIT_PLUGIN = "grading.nbval_plugin", "labkit.command.nbval_plugin"
OPTIONS_WITH_VALUES = (
    "--course",
    "--lab-host",
    "--lab-budget",
    "--only-lab",
    "--points-csv",
    "--lab-settings",
    "--students-csv",
)
GRADER_OPTIONS = ("--lab-judge", *OPTIONS_WITH_VALUES)
GRADER_FOLDER = Path(__file__).resolve().parents[2] / "grading"

breakpoints.remember_terminal()  # pytest imports this module before it starts to capture output


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(early_config: pytest.Config, args: list[str]) -> Generator[None]:
    """Load the plugin for notebooks after the project's ``conftest.py``, whose names take precedence."""
    options = early_config.known_args_namespace
    uses_nbval = getattr(options, "nbval", False) or getattr(options, "nbval_lax", False)
    named = [option for option in GRADER_OPTIONS if any(one.partition("=")[0] == option for one in args)]
    for option, value in pairwise(args):  # pytest takes the value of an unknown option for a path to test
        if option in OPTIONS_WITH_VALUES and value in options.file_or_dir:
            options.file_or_dir.remove(value)
    if uses_nbval and "--lab-judge" in named:
        options.noconftest = True  # a student's conftest.py would run in the judge's process
    else:
        enter_first_project(options.file_or_dir)
    yield
    is_wanted = uses_nbval or named or getattr(options, "help", False)
    if is_wanted and find_spec("nbval") and not early_config.pluginmanager.has_plugin(GRADER_PLUGIN):
        _load_notebook_plugin(early_config, named, uses_nbval=uses_nbval)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    """End the session if the user has quit the debugger in a handler. ``--pdb`` would open it again."""
    try:
        yield
    except KeyboardInterrupt as stop:
        if isinstance(stop, Interrupt) or isinstance(stop.__context__, Interrupt):
            pytest.exit("Quitting debugger")
        raise


def _load_notebook_plugin(config: pytest.Config, named: list[str], *, uses_nbval: bool) -> None:
    """Load the grader's plugin unless the project uses its names. `named` has its options that were given."""
    has_grader = (GRADER_FOLDER / "nbval" / "plugin.py").exists()
    is_taken = any(
        config.getoption(option, NotImplemented) is not NotImplemented for option in GRADER_OPTIONS
    )
    if has_grader and not is_taken:
        if (other := _other_grading_module(config)) is None:
            config.pluginmanager.import_plugin(GRADER_PLUGIN)
            return
        if named:
            raise pytest.UsageError(
                f"{named[0]} needs labkit's package grading, but {other} hides it. Rename it."
            )
    if uses_nbval:
        config.pluginmanager.import_plugin(KIT_PLUGIN)


def _other_grading_module(config: pytest.Config) -> Path | None:
    """Return the tested project's own module ``grading``, if it has one."""
    # pytest adds these folders to sys.path only later, when it collects their tests.
    folders = [config.rootpath, ".", *config.known_args_namespace.file_or_dir]
    modules = [Path(folder, name) for folder in folders for name in ("grading.py", "grading/__init__.py")]
    if (importable := find_spec("grading")) and importable.origin:
        modules.append(Path(importable.origin))
    existing = (module.resolve() for module in modules if os.path.isfile(module))
    return next((module for module in existing if module.parent != GRADER_FOLDER), None)
