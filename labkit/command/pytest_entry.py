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

GRADER_PLUGIN = "grading.nbval_plugin"
KIT_PLUGIN = "labkit.command.nbval_plugin"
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
    grader_options = _grader_options_in(args)
    _remove_option_values(options.file_or_dir, args)
    if uses_nbval and "--lab-judge" in grader_options:
        options.noconftest = True  # a student's conftest.py would run in the process that grades them
    else:
        enter_first_project(options.file_or_dir)

    yield  # pytest loads the conftest.py files

    is_wanted = uses_nbval or grader_options or getattr(options, "help", False)
    if is_wanted and find_spec("nbval") and not early_config.pluginmanager.has_plugin(GRADER_PLUGIN):
        _load_notebook_plugin(early_config, grader_options, uses_nbval=uses_nbval)


def _grader_options_in(args: list[str]) -> list[str]:
    names = {argument.partition("=")[0] for argument in args}
    return [option for option in GRADER_OPTIONS if option in names]


def _remove_option_values(test_paths: list[str], args: list[str]) -> None:
    """Correct `test_paths`: pytest does not know our options yet, and takes their values for paths."""
    for option, value in pairwise(args):
        if option in OPTIONS_WITH_VALUES and value in test_paths:
            test_paths.remove(value)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call() -> Generator[None]:
    """End the session if the user quit the debugger in a node's handler. ``--pdb`` would open it again."""
    try:
        yield  # pytest runs the test
    except KeyboardInterrupt as stop:
        if isinstance(stop, Interrupt) or isinstance(stop.__context__, Interrupt):
            pytest.exit("Quitting debugger")
        raise


def _load_notebook_plugin(config: pytest.Config, grader_options: list[str], *, uses_nbval: bool) -> None:
    """Load the grader's plugin if possible, or else labkit's own.

    The tested project may have taken the names of the grader's options, or that of its package.
    `grader_options` are the grader's options on the command line.
    """
    has_grader = (GRADER_FOLDER / "nbval" / "plugin.py").exists()
    undefined = object()
    has_option_clash = any(config.getoption(option, undefined) is not undefined for option in GRADER_OPTIONS)
    if has_grader and not has_option_clash:
        other_module = _other_grading_module(config)
        if other_module is None:
            config.pluginmanager.import_plugin(GRADER_PLUGIN)
            return
        if grader_options:
            raise pytest.UsageError(
                f"{grader_options[0]} needs labkit's package grading, but {other_module} hides it. Rename it."
            )
    if uses_nbval:
        config.pluginmanager.import_plugin(KIT_PLUGIN)


def _other_grading_module(config: pytest.Config) -> Path | None:
    """Return the tested project's own module ``grading``, if it has one."""
    # pytest adds these folders to sys.path only later, when it collects their tests.
    folders = [config.rootpath, ".", *config.known_args_namespace.file_or_dir]
    modules = []
    for folder in folders:
        modules += [Path(folder, "grading.py"), Path(folder, "grading/__init__.py")]
    importable = find_spec("grading")
    if importable and importable.origin:
        modules.append(Path(importable.origin))
    existing = (module.resolve() for module in modules if os.path.isfile(module))
    return next((module for module in existing if module.parent != GRADER_FOLDER), None)
