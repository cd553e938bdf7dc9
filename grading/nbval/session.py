"""Decide what a pytest run grades, and build the collectors that produce its test items.

The plugin calls ``make_plan`` when the session starts. For ``pytest --nbval-lax class/``, the ``Plan`` lists
the work in ``class/ada/`` and ``class/ben/``. ``Collectors`` then yields a collector for each notebook, which
runs its cells, and one for each student's lab, which awards the points. pytest collects nothing by itself, so
no student's tests are imported.

Submissions are found first, and then read:

1. ``find_students`` returns a ``ClassFolder``, with a ``Student`` (a name and files) for each student.
2. ``read_work`` parses one student's files into a ``StudentWork``, which has a ``LabWork`` for each lab.

In a parallel run (xdist), every process builds the same plan by itself.
"""

import os
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.record_text import printable
from grading.content.course import CourseLab, all_labs, open_lab
from grading.nbval.files import may_hold_notebook, paths_below
from grading.nbval.judge import Judge, JudgedLab, new_judge
from grading.nbval.notebook import lab_notebook
from grading.nbval.selection import parse_selection
from grading.nbval.settings import settings_of
from grading.nbval.students import find_students
from grading.nbval.submissions import LabWork, StudentWork, read_work
from labkit.command.nbval_items import UnreadableNotebook

SKIPPED_BY_DEFAULT = ("build", "CVS", "dist", "venv")
"""The folder names that pytest normally skips, but that could be a student's login."""


@dataclass
class Plan:
    """The submissions of a run, and how they are graded."""

    root: Path = Path()
    """The folder of the whole class."""
    students: list[StudentWork] = field(default_factory=list)
    labs: list[CourseLab] = field(default_factory=list)
    """The labs that appear in the table of the students' points."""
    unowned: list[str] = field(default_factory=list)
    """The files that belong to no student."""
    skipped_homes: list[str] = field(default_factory=list)
    judge: Judge | None = None
    settings: Settings = field(default_factory=Settings)
    """The class's settings. Notebooks that ``--only-lab`` leaves out count as optional."""
    settings_path: Path | None = None
    """The file that the settings were read from, if there is one."""


def argument_path(config: pytest.Config, argument: str) -> Path:
    """Return the absolute path of one of pytest's arguments."""
    return Path(os.path.abspath(config.invocation_params.dir / argument))


def make_plan(config: pytest.Config) -> Plan:
    """Find and read the submissions among pytest's arguments. Raises CourseError."""
    option = config.option
    course = Path(option.course).absolute()
    arguments = _existing_arguments(config)
    labs = {lab_id: open_lab(lab_id, course) for lab_id in all_labs(course)}
    selection = parse_selection(option.only_lab, course)
    found = find_students(arguments, labs, partial(_is_excluded, config))
    if not found.students:
        raise pytest.UsageError(f"No submission was found in {found.root}.")
    _refuse_submitted_pytest_config(config, found.root)

    settings, settings_path = settings_of(config, course, found.root)
    scratch = _scratch_folder(config)
    judge = new_judge(course, settings, option.lab_host, arguments, scratch).narrowed(selection)
    plan = Plan(found.root, unowned=found.unowned, judge=judge, settings=judge.grading.settings)
    plan.skipped_homes = found.skipped_homes
    plan.settings_path = settings_path if settings_path.is_file() else None

    labs = {lab_id: plan.settings.weights(lab_id).apply(lab) for lab_id, lab in labs.items()}
    plan.students = [read_work(found, student, labs, selection.lab_id, scratch) for student in found.students]
    submitted = {lab_id for work in plan.students for lab_id in work.lab_ids if lab_id in labs}
    in_table = (labs[lab_id] for lab_id in ([selection.lab_id] if selection.lab else sorted(submitted)))
    plan.labs = [lab for lab in in_table if lab.points and not judge.is_waived(lab)]
    return plan


def _scratch_folder(config: pytest.Config) -> Path:
    """Create a temporary folder that lasts until pytest exits."""
    scratch = TemporaryDirectory(prefix="labkit-nbval-")
    config.add_cleanup(scratch.cleanup)
    return Path(scratch.name)


def _existing_arguments(config: pytest.Config) -> list[Path]:
    """Return the paths of pytest's arguments. Anything else, such as a node id, is refused."""
    paths = [argument_path(config, argument) for argument in config.args]
    for path in paths:
        if not os.path.exists(path):
            raise pytest.UsageError(f"Only whole files and folders can be graded, but {path} is neither.")
    return paths


def _refuse_submitted_pytest_config(config: pytest.Config, root: Path) -> None:
    """Stop if pytest found settings among the submissions. It reads them before it loads any plugin."""
    path = config.inipath
    if path and not config.option.inifilename and path.is_relative_to(root) and _has_pytest_settings(path):
        raise pytest.UsageError(
            f"pytest took settings from {path}, which may be a student's file. Name the folder of the whole "
            "class, or remove that file. If it is your own, name it with -c."
        )


def _has_pytest_settings(path: Path) -> bool:
    """Whether a configuration file sets anything. The course's own ``pytest.ini`` does not."""
    text = path.read_text(encoding="utf-8")
    if path.name == "pyproject.toml":
        return "pytest" in tomllib.loads(text).get("tool", {})
    return any(line not in ("", "[pytest]") and not line.startswith("#") for line in text.splitlines())


def _is_excluded(config: pytest.Config, path: Path) -> bool:
    """Whether to leave a path out of the search for submissions.

    pytest decides, with one exception. By default it skips virtual environments and names such as "dist".
    Such a folder may be a student's, so it is searched if it holds a notebook or an archive.
    """
    is_ignored_explicitly = path in (argument_path(config, name) for name in config.option.ignore or ())
    is_skipped_by_default = path.name in SKIPPED_BY_DEFAULT or _is_virtual_environment(path)
    if is_skipped_by_default and not is_ignored_explicitly:
        return not _has_gradable_file(path)
    return bool(config.hook.pytest_ignore_collect(collection_path=path, config=config))


def _is_virtual_environment(path: Path) -> bool:
    return os.path.exists(path / "pyvenv.cfg")


def _has_gradable_file(path: Path) -> bool:
    all_files = paths_below(path, is_excluded=lambda _: False)
    return any(may_hold_notebook(file) for file in all_files)


class Collectors:
    """Builds the collectors of a plan. They are children of the session, with unique node ids."""

    def __init__(self, plan: Plan, session: pytest.Session) -> None:
        self._plan = plan
        self._session = session
        self._used_node_ids: set[str] = set()

    def __iter__(self) -> Iterator[pytest.Collector]:
        for student_work in self._plan.students:
            for lab_work in student_work.labs:
                yield from self._lab_collectors(lab_work)
        for student_work in self._plan.students:
            if student_work.problems:
                yield self._problem_collector(student_work)

    def _problem_collector(self, student_work: StudentWork) -> pytest.Collector:
        """Return a collector whose test fails with the reasons why files could not be graded."""
        student_name = student_work.student
        path = self._plan.root / student_name
        unreadable = UnreadableNotebook.from_parent(self._session, path=path, nodeid=self._new_node_id(path))
        unreadable.problem = "\n".join(map(printable, student_work.problems))
        return unreadable

    def _lab_collectors(self, lab_work: LabWork) -> Iterator[pytest.Collector]:
        judge = self._plan.judge
        assert judge
        for parsed_notebook in lab_work.submission.notebooks:
            if parsed_notebook.number in lab_work.lab.optional:
                continue
            path = lab_work.path_of(parsed_notebook)
            collector = lab_notebook(
                lab_work.lab, parsed_notebook, self._session, path, self._new_node_id(path)
            )
            collector.student = lab_work.submission.student
            collector.private = judge.private
            yield collector
        if lab_work.submission.notebooks and not judge.is_waived(lab_work.lab):
            path = self._plan.root / lab_work.submission.student / lab_work.lab.name
            node_id = self._new_node_id(path)
            judged = JudgedLab.from_parent(self._session, name=node_id, path=path, nodeid=node_id)
            judged.judge = judge
            judged.work = lab_work
            yield judged

    def _new_node_id(self, path: Path) -> str:
        """Return an unused pytest node id: the relative path, without pytest's separator "::"."""
        rootdir = self._session.config.rootpath
        base = rootdir if path.is_relative_to(rootdir) else self._plan.root.parent
        relative_path = Path(os.path.relpath(path, base)).as_posix()
        node_id = printable(relative_path).replace("::", "_")
        while node_id in self._used_node_ids:  # students who work as a group have the same paths
            node_id += "+"
        self._used_node_ids.add(node_id)
        return node_id
