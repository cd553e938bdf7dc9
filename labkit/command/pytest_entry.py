"""labkit's pytest entry point, which pytest loads for every project in this environment.

The hooks for a learner's own tests are always active. Under nbval, one plugin for notebooks is loaded:

    the grader is not installed                   labkit's, which runs the notebooks in place
    the paths are in the grader's clone's labs/   the same
    the paths hold submissions                    the grader's, which runs them only in a sandbox
    anything else is an unrelated project         labkit's, which leaves other notebooks to nbval

The choice is made before pytest loads any ``conftest.py``, because a student may have submitted one.
"""

import os
from collections.abc import Generator, Iterable
from importlib.util import find_spec
from itertools import pairwise
from pathlib import Path

import pytest

from labkit.command.pytest_labs import enter_first_project
from labkit.command.pytest_labs import pytest_collectstart as pytest_collectstart
from labkit.command.pytest_labs import pytest_runtest_setup as pytest_runtest_setup
from labkit.support.interpreter import breakpoints
from labkit.support.interpreter.interrupts import Interrupt

GRADER_PLUGIN = "grading.nbval.plugin"
KIT_PLUGIN = "labkit.command.nbval_plugin"
COURSE_OPTION = "--course"
GRADER_OPTIONS = (
    COURSE_OPTION,
    "--lab-host",
    "--lab-budget",
    "--only-lab",
    "--points-csv",
    "--lab-settings",
    "--students-csv",
)
GRADER_FOLDER = Path(__file__).resolve().parents[2] / "grading"

breakpoints.remember_terminal()  # pytest imports this module before it starts to capture output


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(early_config: pytest.Config, args: list[str]) -> Generator[None]:
    """Load the plugin for notebooks. When a class is graded, no ``conftest.py`` is loaded."""
    options = early_config.known_args_namespace
    _remove_option_values(options.file_or_dir, args)
    is_grading = _is_grading(early_config, args)
    if is_grading:
        options.noconftest = True  # a student's conftest.py would run outside the sandbox
    if not options.noconftest:
        enter_first_project(options.file_or_dir)

    yield  # pytest loads the conftest.py files

    if is_grading:
        if other_module := _other_grading_module():
            raise pytest.UsageError(
                f"Grading needs labkit's package grading, but {other_module} hides it. "
                "Rename it, or run pytest in another folder."
            )
        early_config.pluginmanager.import_plugin(GRADER_PLUGIN)
    elif _uses_nbval(options):
        early_config.pluginmanager.import_plugin(KIT_PLUGIN)
    elif getattr(options, "help", False) and _can_list_grader_options(early_config):
        early_config.pluginmanager.import_plugin(GRADER_PLUGIN)


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int | None:
    """Fit ``-n auto`` to the allowed cores and memory, for course notebooks. None leaves it to xdist."""
    if not _uses_nbval(config.option) or "PYTEST_XDIST_AUTO_NUM_WORKERS" in os.environ:
        return None
    from labkit.cluster.processes.limits import JOB_BYTES, JOB_THREADS, worker_count
    from labkit.command.pytest_paths import has_course_file

    is_grading = hasattr(config.option, "lab_host")
    if is_grading or has_course_file(_existing_paths(config.args)):
        return worker_count(JOB_BYTES, JOB_THREADS)
    return None


def _uses_nbval(options: object) -> bool:
    return getattr(options, "nbval", False) or getattr(options, "nbval_lax", False)


def _is_grading(config: pytest.Config, args: list[str]) -> bool:
    """Whether this run grades submissions. No file's content can make a submission count as your own work."""
    options = config.known_args_namespace
    if config.pluginmanager.has_plugin(GRADER_PLUGIN):
        return _uses_nbval(options)
    if not _uses_nbval(options) and not _has_grader_option(args):
        return False
    if not _has_grader():
        return False
    if _has_grader_option(args):
        return True
    from labkit.command.pytest_paths import holds_submissions

    own_labs = GRADER_FOLDER.parent / "labs"
    paths = _existing_paths(options.file_or_dir)
    return holds_submissions([path for path in paths if not path.resolve().is_relative_to(own_labs)])


def _existing_paths(arguments: Iterable[str]) -> list[Path]:
    paths = (Path(os.path.abspath(argument.partition("::")[0])) for argument in arguments)
    return list(filter(os.path.exists, paths)) or [Path.cwd()]


def _has_grader() -> bool:
    return (GRADER_FOLDER / "nbval" / "plugin.py").exists() and bool(find_spec("nbval"))


def _has_grader_option(args: list[str]) -> bool:
    """Whether an option of the grader is used. Other projects may have an option ``--course`` too."""
    words = [word for argument in args for word in argument.split("=", 1)]
    for option, value in pairwise(words):
        if option == COURSE_OPTION:
            if all(os.path.isdir(Path(value, name)) for name in ("labs", "grading")):
                return True
        elif option in GRADER_OPTIONS:
            return True
    return False


def _remove_option_values(test_paths: list[str], args: list[str]) -> None:
    """Correct `test_paths`: pytest does not know our options yet, and takes their values for paths."""
    for option, value in pairwise(args):
        if option in GRADER_OPTIONS and value in test_paths:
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


def _can_list_grader_options(config: pytest.Config) -> bool:
    """Whether ``--help`` can load the grader: the project has not taken its options' or package's names."""
    undefined = object()
    has_option_clash = any(config.getoption(option, undefined) is not undefined for option in GRADER_OPTIONS)
    return _has_grader() and not has_option_clash and not _other_grading_module()


def _other_grading_module() -> Path | None:
    """Return the module that ``import grading`` would load instead of the grader, if there is one."""
    importable = find_spec("grading")
    module = Path(importable.origin).resolve() if importable and importable.origin else None
    return module if module and module.parent != GRADER_FOLDER else None
