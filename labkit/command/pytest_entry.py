"""labkit's pytest entry point, which pytest loads for every project in this environment.

The hooks for a learner's own tests are always active. A plugin for notebooks is loaded only if nbval or
one of our options is used: the grader's if it is installed, and labkit's own otherwise.
"""

from __future__ import annotations

import os
import warnings
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from importlib import import_module
from importlib.util import find_spec
from itertools import pairwise
from pathlib import Path

import pytest

from labkit.command.pytest_labs import enter_first_project
from labkit.command.pytest_labs import pytest_collectstart as pytest_collectstart
from labkit.command.pytest_labs import pytest_runtest_setup as pytest_runtest_setup
from labkit.interpreter import breakpoints
from labkit.interpreter.interrupts import Interrupt

GRADER_PLUGIN = "grading.nbval.plugin"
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
GRADER_OPTIONS = ("--lab-judge", "--full-points", *OPTIONS_WITH_VALUES)
GRADER_FOLDER = Path(__file__).resolve().parents[2] / "grading"
ARCHIVE_SUFFIXES = (".zip", ".tar", ".tgz", ".tar.gz", ".tar.bz2", ".tar.xz")
WORKER_BYTES = 600_000_000
"""The memory of one xdist worker, with its kernel or its judge and their nodes."""
WORKER_THREADS = 64

breakpoints.remember_terminal()  # pytest imports this module before it starts to capture output


@pytest.hookimpl(wrapper=True)
def pytest_load_initial_conftests(early_config: pytest.Config, args: list[str]) -> Generator[None]:
    """Load the plugin for notebooks after the project's ``conftest.py``, whose names take precedence."""
    options = early_config.known_args_namespace
    uses_nbval = _uses_nbval(options)
    grader_options = _grader_options_in(args)
    _remove_option_values(options.file_or_dir, args)
    if uses_nbval and "--lab-judge" in grader_options:
        options.noconftest = True  # a student's conftest.py would run in the process that grades them
    elif uses_nbval:
        _skip_students_conftests(early_config, args)
    if not options.noconftest:
        enter_first_project(options.file_or_dir)

    yield  # pytest loads the conftest.py files

    is_wanted = uses_nbval or grader_options or getattr(options, "help", False)
    if is_wanted and find_spec("nbval") and not early_config.pluginmanager.has_plugin(GRADER_PLUGIN):
        _load_notebook_plugin(early_config, grader_options, uses_nbval=uses_nbval)


@pytest.hookimpl(optionalhook=True, tryfirst=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int | None:
    """Fit ``-n auto`` to the allowed cores and memory, for course notebooks. None leaves it to xdist."""
    if not _uses_nbval(config.option) or "PYTEST_XDIST_AUTO_NUM_WORKERS" in os.environ:
        return None
    from labkit.cluster.processes.limits import worker_count

    return (
        worker_count(WORKER_BYTES, WORKER_THREADS)
        if _may_hold_course_work(_existing_paths(config.args))
        else None
    )


def _uses_nbval(options: object) -> bool:
    return getattr(options, "nbval", False) or getattr(options, "nbval_lax", False)


def _skip_students_conftests(config: pytest.Config, args: list[str]) -> None:
    """If a class is graded, let pytest start with only the instructor's ``conftest.py`` files.

    At startup, pytest imports those in its arguments, their parents and their ``test*`` subfolders.
    The grader's plugin keeps it away from all others.
    """
    options = config.known_args_namespace
    paths = _existing_paths(options.file_or_dir)
    folders = {folder for path in paths for folder in (*path.parents, path, *path.glob("test*"))}
    conftests = sorted(filter(os.path.isfile, (folder / "conftest.py" for folder in folders)))
    if (
        not conftests
        or not _has_grader()
        or _other_grading_module(config)
        or not _may_hold_course_work(paths)
    ):
        return

    values = dict(pairwise(word for argument in args for word in argument.split("=", 1)))
    with warnings.catch_warnings(action="ignore"):  # parsing a student's code can warn
        kept = import_module("grading.nbval.claims").instructors_files(
            conftests, paths, values.get("--course")
        )
    if kept != conftests:
        options.file_or_dir = list(map(str, kept))  # pytest parses the paths again before it collects
        options.noconftest = options.noconftest or not kept


def _existing_paths(arguments: Iterable[str]) -> list[Path]:
    paths = (Path(os.path.abspath(argument.partition("::")[0])) for argument in arguments)
    return list(filter(os.path.exists, paths)) or [Path.cwd()]


def _may_hold_course_work(paths: Iterable[Path]) -> bool:
    """Whether there is a course notebook, or an archive that could contain one, at or below these paths."""
    from labkit.notebook.course.cell_kinds import lab_in
    from labkit.notebook.course.notebook_file import read_notebook

    for file in _files_below(paths):
        if file.name.lower().endswith(ARCHIVE_SUFFIXES):
            return True
        with suppress(ValueError):
            if file.suffix.lower() == ".ipynb" and lab_in(read_notebook(file)):
                return True
    return False


def _files_below(paths: Iterable[Path], depth: int = 0) -> Iterator[Path]:
    """Yield the visible files. As in the grader, links inside a student's folder are not followed."""
    for path in paths:
        if os.path.isfile(path):
            yield path
        elif os.path.isdir(path) and path.name != "site-packages" and (depth <= 1 or not path.is_symlink()):
            yield from _files_below(path.glob("[!.]*"), depth + 1)


def _has_grader() -> bool:
    return (GRADER_FOLDER / "nbval" / "plugin.py").exists()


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
    undefined = object()
    has_option_clash = any(config.getoption(option, undefined) is not undefined for option in GRADER_OPTIONS)
    if _has_grader() and not has_option_clash:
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
