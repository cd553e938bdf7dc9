"""Persistent storage for a learner's answers, attempts and progress, in ``.labkit/`` in the course folder.

Later notebooks build on earlier answers. When exercise 9.1 passes, ``keep_answers`` saves its cell. In the
next notebook, ``find(lab, "9.1")`` returns that cell or, if there is none, the instructor's or the reference
solution. A *bundle* is a whole program as source code, with a section for each cell.

Each lab has one JSON file, which is replaced atomically under a lock, so that concurrent notebooks lose no
updates. Under nbgrader, nothing is saved or loaded, so that answers cannot leak between students.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Any, TypeVar

from labkit.loading.bundle import Bundle
from labkit.nodes.atomic_file import open_atomic
from labkit.notebook.course.cells import Cell, answered_in, is_part, program_cells
from labkit.notebook.course.lab import (
    SOLUTIONS,
    Lab,
    course_root,
    folder_in_home,
    is_under_nbgrader,
    load_lab,
)
from labkit.notebook.course.lab_files import files_of
from labkit.notebook.program.project import project_of

try:
    import fcntl
except ImportError:  # browsers and Windows lack fcntl, so concurrent notebooks are unsafe there
    fcntl = None  # type: ignore[assignment]

SETUP = "from labkit import exercise\nfrom given import *"
REFERENCE_PROGRAM = "programs/reference.py"
"""The path of a project's reference solution, relative to the lab's solution folder."""

OWN = "your answer"
RELEASED = "instructor's solution"
COURSE = "reference solution"
NOBODY = "not solved yet"
"""Labels for the possible origins of an answer. ``find`` returns one, and it is shown to the learner."""

T = TypeVar("T")

EMPTY: dict[str, Any] = {"attempts": {}, "passed": {}, "hints": {}, "predictions": {}, "answers": {}}
"""The sections that every progress file has. Other modules add their own through ``remember``.

- "attempts" and "hints": a counter for each exercise.
- "passed": for each exercise, the digest of the program that passed its checks.
- "predictions": the learner's guess for each prediction question.
- "answers": for each exercise, {"source": the answer's cell, "own": the cells that the learner added}.
"""


def kept(lab: Lab) -> dict[str, Any]:
    """Return the learner's saved answers and progress for a lab, as a dict with the keys of ``EMPTY``."""
    try:
        return _read(lab)
    except OSError as error:
        _print_once(f"Your saved answers cannot be read: {error.filename} ({error.strerror}).")
        return dict(EMPTY)


def saved_at(lab: Lab) -> float:
    """Return the Unix time at which a lab's progress was last saved, or 0 if the time is unknown."""
    try:
        return _path(lab).stat().st_mtime
    except OSError:
        return 0


def count(lab: Lab, what: str, exercise: str) -> int:
    """Increment an exercise's counter and return the new value. `what` is "attempts" or "hints"."""

    def add(record: dict[str, Any]) -> int:
        counts: dict[str, int] = dict(record[what])
        record[what] = counts
        counts[exercise] = counts.get(exercise, 0) + 1
        return counts[exercise]

    return _update_file(lab, add)


def remember(lab: Lab, what: str, name: str, value: Any) -> None:
    """Save `value` under `name` in a lab's progress file. `what` names the section, such as "passed"."""

    def put(record: dict[str, Any]) -> None:
        record[what] = {**record.get(what, {}), name: value}

    _update_file(lab, put)


def keep_answers(lab: Lab, bundle: Bundle, exercise: str) -> None:
    """Save the answer to `exercise`, which has passed its checks, for use in later notebooks.

    A *part*, such as "9.E", checks all answers together, so all of them are saved.

    The cells that the learner added are saved with each answer, because an answer may call helpers in those
    cells.
    """
    helper_cells = []
    answer_cells: dict[str, str] = {}
    for section in bundle.sections:
        if answered := answered_in(section.source):
            answer_cells |= dict.fromkeys(answered, section.source)
        elif section.name != "setup":
            helper_cells.append(section.source)

    covers_all = is_part(exercise)
    passed = {
        answered_id: {"source": source, "own": helper_cells}
        for answered_id, source in answer_cells.items()
        if covers_all or answered_id == exercise
    }

    def put(record: dict[str, Any]) -> None:
        record["answers"] = {**record["answers"], **passed}

    _update_file(lab, put)


# -- looking up answers --------------------------------------------------------------------------


def find(lab: Lab, exercise: str) -> tuple[str, list[Cell]]:
    """Return (origin, cells) for an exercise's answer. The learner's helper cells precede the answer cell."""
    number = exercise.split(".")[1]
    cell_id = f"ex-{lab.id}-{number}"
    if saved := kept(lab)["answers"].get(exercise):
        helpers = [Cell(f"before {exercise}, {n}", source) for n, source in enumerate(saved["own"], 1)]
        return OWN, [*helpers, Cell(cell_id, saved["source"])]

    released = lab.released_answers()
    if exercise in released:
        return RELEASED, [Cell(cell_id, released[exercise])]
    if reference := course_answer(lab, exercise):
        return COURSE, [Cell(cell_id, reference)]
    return NOBODY, []


def course_answer(lab: Lab, exercise: str) -> str | None:
    """Return the source of an exercise's reference solution, or None if it is not available."""
    if (project := project_of(lab)) and exercise in project.milestones:
        files = (folder / REFERENCE_PROGRAM for folder in _solution_folders(lab))
        return next((path.read_text(encoding="utf-8").strip() for path in files if path.exists()), None)

    # In a lab's source, "# %%" starts a cell, and BEGIN, END and STUB comments mark up the solution.
    for source in course_sources(lab):
        for cell in re.split(r"^# %%.*$", source, flags=re.MULTILINE):
            if re.search(rf'^@exercise\("{re.escape(exercise)}"', cell, flags=re.MULTILINE):
                lines = cell.strip().splitlines()
                return "\n".join(line for line in lines if not re.match(r"\s*# (BEGIN|END|STUB)\b", line))
    return None


def course_sources(lab: Lab) -> list[str]:
    """Read the lab's sources, including solutions, from a clone or an installed package.

    Return an empty list if the solutions are not available.
    """
    for folder in _solution_folders(lab):
        if paths := files_of(folder, "source"):
            return [path.read_text(encoding="utf-8") for path in paths]
    return []


def _solution_folders(lab: Lab) -> list[Path]:
    """Return the folders that may hold a lab's solutions, in a clone of the course or an installed package.

    A standalone lab is one outside the course folder. It may have been renamed, so it is matched by its id.
    """
    package = find_spec(SOLUTIONS.name)  # it may be installed elsewhere, as with pip install --user
    installed = map(Path, package.submodule_search_locations or ()) if package else ()
    root = course_root(lab.folder) if lab.is_standalone else lab.root
    places = root / "grading", *installed, SOLUTIONS
    if lab.is_standalone:
        return [folder for place in places for folder in place.glob(f"{lab.id}_*")]
    return [place / lab.folder.name for place in places]


def program(lab: Lab) -> Bundle:
    """Bundle a lab's provided code with the answers that ``find`` selects, for later labs to build on."""
    cells = []
    for question in lab.questions():
        if not is_part(question):  # a part such as "9.E" has no answer of its own
            _, answer_cells = find(lab, question)
            cells += answer_cells
    sections = program_cells([Cell(f"setup-{lab.id}-0", SETUP), *cells])
    return Bundle(lab.given_source, tuple(sections), bases(lab.given_source, lab.root))


def bases(given: str, root: Path) -> tuple[tuple[str, Bundle], ...]:
    """Return (lab id, program) for each ``earlier_lab("09")`` call in `given`, a lab's provided source."""
    return tuple((lab_id, program(load_lab(lab_id, root))) for lab_id in earlier_labs(given))


def earlier_labs(given: str) -> list[str]:
    """Return the lab ids in the ``earlier_lab`` calls in `given`, the source code that a lab provides.

    >>> earlier_labs('raft = earlier_lab("09")'), earlier_labs('raft = earlier_lab("09", quiet=True)')
    (['09'], ['09'])
    """
    return list(dict.fromkeys(re.findall(r'^\w+ = earlier_lab\("(\d\d)"[,)]', given, flags=re.MULTILINE)))


# -- file access ---------------------------------------------------------------------------------


def _read(lab: Lab) -> dict[str, Any]:
    """Read a lab's progress file. A corrupt file gets the suffix ``.damaged`` and is treated as empty."""
    # Fall back on answers that were saved before the course folder became read-only, or by a release that
    # used the installed package's lab in place of a standalone one.
    former_folder = folder_in_home() if lab.is_standalone else lab.root / ".labkit"
    path = _path(lab)
    former = former_folder / "answers" / f"{lab.id}.json"
    if not os.path.exists(path) and os.access(former, os.R_OK):
        path = former
    if is_under_nbgrader() or not os.path.exists(path):
        return dict(EMPTY)
    try:
        stored = {**json.loads(path.read_text(encoding="utf-8"))}  # TypeError unless it is a JSON object
        if not isinstance(stored.get("practice", {}), dict):  # drop a corrupt section; keep the answers
            del stored["practice"]
        return EMPTY | stored
    except (ValueError, TypeError):
        with suppress(OSError):
            path.replace(path.with_suffix(".damaged"))
        return dict(EMPTY)


def _update_file(lab: Lab, change: Callable[[dict[str, Any]], T]) -> T:
    """Lock the lab's progress file, apply `change` to the data, and save. Return the result of `change`."""
    path = _path(lab)
    if is_under_nbgrader():
        return change(dict(EMPTY))
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with locked(path.parent / "lock"):
            record = _read(lab)
            result = change(record)
            with open_atomic(path, "w", encoding="utf-8") as file:
                json.dump(record, file, indent=1, sort_keys=True)
    except OSError as error:  # the lab still works, but nothing is saved
        _print_once(f"Your answers cannot be saved in {path.parent} ({error.strerror}).")
        return change(dict(EMPTY))
    return result


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Hold an exclusive lock on `path`. Run unlocked if locking fails, as on some network file systems."""
    with ExitStack() as opened:
        with suppress(OSError):
            lock = opened.enter_context(path.open("a"))
            if fcntl is not None:
                fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@cache
def _print_once(sentence: str) -> None:
    print(sentence)


def _path(lab: Lab) -> Path:
    return lab.own_folder / "answers" / f"{lab.id}.json"
