"""``CourseLab``: the instructor's view of one lab, which the build and the grader both start from.

For example::

    lab = open_lab("09")
    lab.lab.folder          # labs/09_raft, which students get
    lab.own                 # grading/labs/09_raft: the source, hidden checks and sample answers
    lab.exercises["9.1"]    # the source cell of exercise 9.1, with its solution
    lab.checks              # the tests that award points
    lab.notebooks()         # the generated notebooks, by file name
"""

import json
import traceback
import types
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from grading.content.cell_ids import assign_ids, extended_history
from grading.content.collapsing import collapsed
from grading.content.duration import with_estimate
from grading.content.lint import FIRST_OWN_LAB, read_checked
from grading.content.navigation import with_links
from grading.content.notebook import notebook_name, notebook_text
from grading.content.repeated_checks import repetitions
from grading.content.source_cells import Claim, Part, SourceCell, exercise_functions
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.cells import program_cells
from labkit.course.files.check_modules import checks_in, load_modules
from labkit.course.files.folder import is_course
from labkit.course.files.lab import load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import files_of, ignored_checks
from labkit.course.files.location import PACKED
from labkit.course.program.answers import earlier_labs
from labkit.course.program.projects.project import Project
from labkit.course.update.history import CellHistory
from labkit.loading.bundle import Bundle
from labkit.loading.sections import REFERENCE, Section
from labkit.support.errors import CourseError
from labkit.testing.verdicts.check_types import Check

GRADING = Path(__file__).resolve().parents[1]
ROOT = GRADING.parent if is_course(GRADING.parent) else PACKED
"""The folder that holds ``labs/``: the checkout, or the course inside an installed kit."""
FORK_ADVICE = "If the lab is in your fork, pass --root FORK before the command"
"""The remedy for a lab that this grader does not know."""


@dataclass(frozen=True)
class CourseLab:
    """One lab, with its notebooks, solutions and checks."""

    lab: Lab
    """The students' view of the lab: its folder in ``labs/``, with the public checks."""
    own: Path
    """The instructor's own folder for the lab, in ``grading/labs/``."""

    @property
    def id(self) -> str:
        """The lab's number, as two digits."""
        return self.lab.id

    @property
    def name(self) -> str:
        """The folder's name, which is also the nbgrader assignment name."""
        return self.lab.folder.name

    def files(self, name: str) -> list[Path]:
        """Return the lab's grading files called `name`, such as ``wrong.py`` or ``a_election/wrong.py``."""
        return files_of(self.own, name)

    # -- notebooks ----------------------------------------------------------------------------

    @cached_property
    def parts(self) -> list[Part]:
        """The lab's notebooks, parsed from its source. Raises SourceError if the source fails linting."""
        written = [collapsed(with_estimate(part)) for part in read_checked(self.files("source"))]
        return list(with_links(self.name, written))

    @property
    def parts_by_file_name(self) -> dict[str, Part]:
        """The lab's notebooks in order, by the name of the file that each is generated as."""
        return {notebook_name(self.name, part, number): part for number, part in enumerate(self.parts)}

    @cached_property
    def cells_by_notebook(self) -> dict[str, tuple[SourceCell, ...]]:
        """The cells of each notebook, by file name."""
        return {name: part.cells for name, part in self.parts_by_file_name.items()}

    def notebooks(self, *, solved: bool = False) -> dict[str, str]:
        """Return {file name: notebook JSON}. If `solved` is true, include the reference solutions."""
        return {
            name: notebook_text(part, self.ids, self.points, solved=solved)
            for name, part in self.parts_by_file_name.items()
        }

    def number_of(self, notebook: str) -> int:
        """Return the zero-based index of the notebook with this file name, or 0 if there is none."""
        names = list(self.parts_by_file_name)
        return names.index(notebook) if notebook in names else 0

    @cached_property
    def optional(self) -> frozenset[int]:
        """The zero-based indices of the optional notebooks.

        A subclass in ``classroom/configuration/weights.py`` adds those of the instructor's settings.
        """
        return frozenset(number for number, part in enumerate(self.parts) if part.is_optional)

    def claims(self, notebook: str, *, solved: bool) -> dict[str, list[Claim]]:
        """Return the author's assertions about a notebook's outputs, by the id of the cell that they test."""
        by_cell: dict[str, list[Claim]] = {}
        for claim in self.parts[self.number_of(notebook)].claims:
            tested_cell = claim.about
            if tested_cell and (solved or not claim.needs_solutions):
                by_cell.setdefault(self.ids[tested_cell], []).append(claim)
        return by_cell

    # -- cells and their ids ------------------------------------------------------------------

    @cached_property
    def ids(self) -> dict[SourceCell, str]:
        """A map from each source cell to its id in the generated notebook, such as "ex-01-3"."""
        return assign_ids(self.id, self.cells_by_notebook, self.lab.folder)

    @cached_property
    def released(self) -> dict[str, str]:
        """A map from each cell's id to its text as it is released to students, without solutions."""
        return {self.ids[cell]: cell.released for cell in self._cells()}

    @cached_property
    def history(self) -> dict[str, CellHistory]:
        """A map from each notebook's file name to the history of its cells across all releases."""
        return extended_history(self.cells_by_notebook, self.ids, self.lab.folder)

    @cached_property
    def ids_by_digest(self) -> dict[str, str]:
        """A map from the digest of a cell's text, in this or an earlier release, to the cell's id."""
        ids = {}
        for history in self.history.values():
            for cell_id, digests in history.digests.items():
                for digest in digests:
                    ids[digest] = cell_id
        return ids

    @cached_property
    def notebook_numbers(self) -> dict[str, int]:
        """A map from each current or former cell id to the zero-based index of its notebook."""
        numbers = {}
        for number, name in enumerate(self.cells_by_notebook):
            for cell_id in self.history[name].digests:
                numbers[cell_id] = number
        return numbers

    def _cells(self) -> Iterable[SourceCell]:
        return (cell for part in self.parts for cell in part.cells)

    # -- exercises ----------------------------------------------------------------------------

    @cached_property
    def project(self) -> Project | None:
        """The definition of the lab's project, or None if the lab consists of separate exercises."""
        for cell in self.exercises.values():
            if cell.project:
                classes = list(exercise_functions(cell))
                milestones = list(self.exercises)
                return Project(cell.project, classes, milestones, cell.released)
        return None

    @cached_property
    def exercises(self) -> dict[str, SourceCell]:
        """A map from each exercise id to its cell, in order. A project's milestones all share one cell."""
        return {name: cell for part in self.parts for name, cell in part.exercises.items()}

    @cached_property
    def exercises_by_function(self) -> dict[str, list[str]]:
        """A map from each function name to the exercises that ask for a function with that name."""
        by_function: dict[str, list[str]] = {}
        for exercise, cell in self.exercises.items():
            for name in exercise_functions(cell):
                by_function.setdefault(name, []).append(exercise)
        return by_function

    def part_of(self, question: str) -> Part:
        """Return the notebook that contains the check cell for a question."""
        for part in self.parts:
            if question in part.of_kind("check"):
                return part
        raise CourseError(f"no notebook of lab {self.id} has a cell check={question}")

    def exercises_of(self, question: str) -> set[str]:
        """Return the exercises that are graded by `question`.

        "9.1" gives only that exercise, and "9.E" gives all exercises of its notebook. A project's milestone
        gives all milestones, because they share one program.
        """
        if question in self.exercises and not self.project:
            return {question}
        return set(self.part_of(question).exercises)

    def are_classes(self, exercises: Collection[str]) -> bool:
        """Whether `exercises` is not empty and each of them asks for a whole node class."""
        return bool(exercises) and all(self.exercises[exercise].is_class for exercise in exercises)

    # -- programs -----------------------------------------------------------------------------

    @cached_property
    def given(self) -> types.ModuleType | None:
        """The given code, loaded as a module."""
        return Bundle(self.lab.given_source, sections=(), bases=self.bases).load().given

    def program(self, student_code: Iterable[Section], exercises: Iterable[str]) -> Bundle:
        """Combine a student's answers to `exercises` with the reference solutions of all other exercises.

        `student_code` has one ``Section`` (a name and source text) for each cell. The result is
        a ``Bundle``: the source of a whole program, including the given code. With ``exercises=["9.1"]``, the
        student's cell for 9.2 is replaced, so that a mistake there costs no points in 9.1. With
        ``exercises=[]``, every answer is replaced, which gives the reference program.

        The reference solutions come last, so that the student's cells cannot override them. The solutions are
        left out if the answers are whole node classes. Such answers are self-contained, and the solutions'
        message classes could shadow the student's.
        """
        answered = set(exercises)
        sections = []
        for section in student_code:
            exercise = _exercise_id(section)
            if exercise is None or exercise in answered:
                sections.append(section)

        if not self.are_classes(answered):
            sections += [self.solution(name) for name in self.exercises if name not in answered]
        return Bundle(self.lab.given_source, tuple(sections), self.bases)

    def submitted(self, cells: Iterable[Cell] = ()) -> list[Section]:
        """Extract the code to grade from `cells`: the original setup cells, answers, and added cells.

        Deleted setup cells are restored at the start. If `cells` is empty, only the setup cells are returned.
        """
        cells = list(cells)
        present_ids = {cell.id for cell in cells}
        missing = [
            Cell(cell_id, text)
            for cell_id, text in self.released.items()
            if kind_of(cell_id) in ("setup", "given") and cell_id not in present_ids
        ]
        return program_cells([*missing, *cells], self.released)

    def solution(self, exercise: str) -> Section:
        """Return the reference solution of one exercise."""
        return Section(f"{REFERENCE} {exercise}", self.exercises[exercise].solved)

    @cached_property
    def bases(self) -> tuple[tuple[str, Bundle], ...]:
        """(lab number, reference program) for each earlier lab that the given code builds on."""
        earlier = (open_lab(lab_id, self.lab.root) for lab_id in earlier_labs(self.lab.given_source))
        return tuple((lab.id, lab._reference_program()) for lab in earlier)

    def _reference_program(self) -> Bundle:
        setup_sections = self.submitted(cells=())  # an empty notebook gets all its setup cells restored
        return self.program(setup_sections, exercises=[])

    def release_answers(self, course: Path, *, before: str = "") -> Path:
        """Write the reference solutions to the lab's ``answers.json`` in `course`. Later notebooks read it.

        If `before` is a notebook's file name, write only the solutions of the notebooks before it.
        """
        path = course / "labs" / self.name / "answers.json"
        parts = self.parts[: self.number_of(before)] if before else self.parts
        texts = {name: cell.solved for part in parts for name, cell in part.exercises.items()}
        path.write_text(json.dumps(texts, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
        return path

    # -- checks and points --------------------------------------------------------------------

    @cached_property
    def checks(self) -> list[Check]:
        """The public checks followed by the hidden ones, loaded against ``self.given``."""
        return _graded(self._declared_checks)

    @cached_property
    def repeated_checks(self) -> list[str]:
        """A message for each repeated name of a check. ``build`` refuses them, and ``grade`` flags them."""
        return list(repetitions(self._declared_checks, [*self.lab.files("checks"), *self.files("hidden")]))

    @cached_property
    def _declared_checks(self) -> list[Check]:
        return self._load_checks(self.given)

    def checks_over(self, given: types.ModuleType | None) -> list[Check]:
        """Load the public and hidden checks so that they import the given code from the module `given`.

        Each loaded program has its own copy of that module, and checks must use the same classes as the
        program that they test. Only checks that run in the simulator are returned.

        Raises CourseError if the lab has both a ``checks/`` folder and ``checks*.py`` files, because grading
        would leave out the latter.
        """
        return _graded(self._load_checks(given))

    def _load_checks(self, given: types.ModuleType | None) -> list[Check]:
        if ignored := ignored_checks(self.lab.folder):
            raise CourseError(
                f"lab {self.id} has its checks in {self.lab.folder / 'checks'}, so {ignored[0].name} would "
                "not be used. Move each checks*.py that you still need into that folder, and delete the rest."
            )
        public = self.lab.load_checks_modules(given)
        hidden_files = self.files("hidden")
        try:
            hidden = load_modules(hidden_files, given, public)
        except Exception as error:
            raise CourseError(
                f"The hidden checks of lab {self.id} cannot be loaded. Correct this, and try again:\n"
                f"{_load_failure(error, hidden_files)}"
            ) from error
        return checks_in([*_originals_first(public.values()), *_originals_first(hidden.values())])

    @cached_property
    def public(self) -> frozenset[str]:
        """The function names of the public checks, which students can run themselves."""
        return frozenset(check.name for check in self.lab.load_checks(self.given))

    @cached_property
    def points(self) -> dict[str, float]:
        """The points of each question: the sum of its checks' points."""
        return _points_by_exercise(self.checks)


def open_lab(id: str, root: Path = ROOT) -> CourseLab:
    """Return the lab with this number. Raises CourseError if a folder is missing, or two labs have it."""
    try:
        lab = load_lab(id, root)
    except CourseError as error:
        if id.isdecimal() and int(id) >= FIRST_OWN_LAB and id not in all_labs(root):
            raise CourseError(f"{error}\n{FORK_ADVICE}.") from None
        raise
    sources = sources_of(root)
    folders = lab.folder.parent.glob(f"{lab.id}_*")
    names = sorted(path.name for path in folders if files_of(sources / path.name, "source"))
    if len(names) > 1:
        raise CourseError(
            f"The labs {' and '.join(names)} have the same number. Keep the one that your students have, and "
            "move the other's folders out of labs/ and grading/labs/, or remove them with git rm -r. "
            f"To keep both, renumber yours: the numbers from {FIRST_OWN_LAB} are reserved for instructors."
        )
    own = sources / lab.folder.name
    if not files_of(own, "source"):
        raise CourseError(f"lab {lab.id} has no source: {own / 'source.py'} does not exist")
    return CourseLab(lab, own)


def all_labs(root: Path = ROOT) -> list[str]:
    """Return the sorted numbers of all labs that have a source file."""
    folders = sources_of(root).glob("[0-9][0-9]_*")
    return sorted({path.name[:2] for path in folders if files_of(path, "source")})


def grading_folder(root: Path) -> Path:
    """Return the folder that contains the labs' sources and the default settings of the course at `root`."""
    return GRADING if root == PACKED else root / "grading"


def sources_of(root: Path) -> Path:
    """Return ``grading/labs/``, which has a folder with each lab's source and hidden checks.

    Raises CourseError if a lab has files directly under ``grading/``, because grading would leave them out.
    """
    grading = grading_folder(root)
    sources = grading / "labs"
    steps = [_move_step(old, sources) for old in sorted(grading.glob("[0-9][0-9]_*/")) if _has_files(old)]
    if steps:
        if not sources.is_dir():
            steps.insert(0, "mkdir grading/labs")
        heading = f"The labs' sources belong in {sources}. Move these in your fork, and try again:"
        raise CourseError("\n  ".join([heading, *steps]))
    return sources


def _has_files(folder: Path) -> bool:
    """Whether `folder` has more than the caches and hidden files that Git leaves behind when it moves one."""
    for _, subfolders, files in folder.walk():
        subfolders[:] = [name for name in subfolders if not name.startswith((".", "__pycache__"))]
        if any(not name.startswith(".") for name in files):
            return True
    return False


def _move_step(old: Path, sources: Path) -> str:
    """Return the command that moves a lab's folder, or an instruction if ``git mv`` would refuse."""
    if (sources / old.name).exists():
        return f"Move the files in grading/{old.name} to grading/labs/{old.name}, or delete them."
    return f"git mv grading/{old.name} grading/labs/"


def _load_failure(error: Exception, files: Collection[Path]) -> str:
    """Describe an error from loading `files`, with its file and line if they are known."""
    if isinstance(error, SyntaxError):
        if (error.text or "").startswith("\ufeff"):
            return f"{error.filename}:1: the file begins with a byte-order mark; save it as UTF-8 without one"
        return f"{error.filename}:{error.lineno}: {error.msg}"

    cause = f"{type(error).__name__}: {error}"
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if Path(frame.filename) in files:
            return f"{frame.filename}:{frame.lineno}: {cause}"
    return cause


def _originals_first(modules: Iterable[types.ModuleType]) -> list[types.ModuleType]:
    """Sort by path without the suffix, so that ``hidden.py`` precedes a backup such as ``hidden-old.py``."""
    return sorted(modules, key=lambda module: Path(str(module.__file__)).with_suffix(""))


def _graded(checks: Iterable[Check]) -> list[Check]:
    """Select the checks that count: of several with one name, only the first."""
    by_name: dict[str, Check] = {}
    for check in checks:
        by_name.setdefault(check.name, check)
    return list(by_name.values())


def _points_by_exercise(checks: Iterable[Check]) -> dict[str, float]:
    points: dict[str, float] = {}
    for check in checks:
        points[check.exercise] = points.get(check.exercise, 0) + check.points
    return points


def _exercise_id(section: Section) -> str | None:
    """Return "9.1" for a section named "exercise 9.1" or "exercise 9.1, cell 7", and None for other code."""
    kind, _, rest = section.name.partition(" ")
    return rest.partition(",")[0] if kind == "exercise" else None
