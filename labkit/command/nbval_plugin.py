"""The pytest plugin for your own work: notebooks run in place, and each check passes or fails.

Under ``pytest --nbval``, it tests a student's notebook with the check cells of the same notebook in the
installed course. Editing or deleting a check therefore does not pass it.
"""

import warnings
from collections.abc import Generator, Iterable
from pathlib import Path

import pytest
from nbval.plugin import IPyNbFile

from labkit.command.nbval_kernel import slowdown
from labkit.command.nbval_notebook import CourseNotebook
from labkit.course.files.cell_answers import answered_in
from labkit.course.files.cell_kinds import OWN, Cell, exercise_of, kind_of, lab_in
from labkit.course.files.location import course_around, installed_course
from labkit.course.files.notebook_file import read_notebook
from labkit.course.files.settings import read_course_settings
from labkit.course.program.projects.embedding import is_embedded
from labkit.support.errors import CourseError

CELL_TIMEOUT_S = 120
NBVAL_TIMEOUT_S = 2000
"""nbval's default cell timeout. We shorten it, so that an endless loop does not hold up a whole class."""
PARALLEL_PLUGIN = "labkit.command.nbval_parallel"

pytest_plugins = [PARALLEL_PLUGIN]


def set_cell_timeout(config: pytest.Config) -> None:
    """Use the course's cell timeout, unless the user chose one."""
    if config.option.nbval_cell_timeout == NBVAL_TIMEOUT_S:
        config.option.nbval_cell_timeout = CELL_TIMEOUT_S * slowdown(config)


def pytest_report_header(config: pytest.Config) -> str | None:
    is_active = config.getoption("nbval", False) or config.getoption("nbval_lax", False)
    return "labkit: public checks only, run in place, without points" if is_active else None


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(
    file_path: Path, parent: pytest.Collector
) -> Generator[None, list[pytest.Collector], list[pytest.Collector]]:
    """Replace nbval's collector for course notebooks, and leave other notebooks alone."""
    original_collectors = yield
    collectors = []
    for collector in original_collectors:
        replacement = _course_collector(file_path, parent) if type(collector) is IPyNbFile else None
        collectors.append(replacement or collector)
    return collectors


def _course_collector(path: Path, parent: pytest.Collector) -> CourseNotebook | None:
    try:
        cells = read_notebook(path)
    except ValueError:
        return None  # nbval's collector will report the unreadable file
    checks = _released_checks(cells)
    if not checks:
        return None

    set_cell_timeout(parent.config)
    notebook: CourseNotebook = CourseNotebook.from_parent(parent, path=path)
    notebook.cells = cells
    notebook.checks = checks
    if any(map(is_embedded, cells)):  # checks need the notebook's path to read the embedded project files
        notebook.first = [Cell("", f'__import__("os").environ["JPY_SESSION_NAME"] = {str(path)!r}')]
    if _is_optional(path, checks) and not parent.session.isinitpath(path):
        notebook.add_marker(pytest.mark.skip(reason="this notebook is optional; to run it, name its file"))
    return notebook


def _is_optional(path: Path, check_ids: Iterable[str]) -> bool:
    """Whether the instructor's handout around `path` makes these check cells optional."""
    course = course_around(path.parent)
    if course is None:
        return False
    try:
        optional = read_course_settings(course).optional_questions
    except CourseError as error:
        warnings.warn(f"{error} Until then, every notebook is treated as required.", stacklevel=1)
        return False
    return optional.issuperset(map(exercise_of, check_ids))


def _released_checks(cells: list[Cell]) -> dict[str, str]:
    """Find the installed notebook that best matches `cells`. Return its check cells' sources by cell id."""
    paths = installed_course().glob(f"labs/{lab_in(cells)}_*/*.ipynb")
    released = [read_notebook(path) for path in sorted(paths)]

    def similarity(other: list[Cell]) -> int:
        return len(_identifying_features(other) & _identifying_features(cells))

    best = max(released, key=similarity, default=[])
    if similarity(best) == 0:
        return {}
    return {cell.id: cell.source for cell in best if kind_of(cell.id) == "check"}


def _identifying_features(cells: list[Cell]) -> set[str]:
    """Return the features that identify a notebook: original cell ids, check calls and exercise ids."""
    features = set()
    for cell in cells:
        has_released_id = kind_of(cell.id) != OWN
        if has_released_id:
            features.add(cell.id)
        if cell.source.startswith("check("):
            features.add(cell.source.strip())
        features.update(answered_in(cell.source))
    return features
