"""Locate the course and its labs on disk, and load a lab's provided code, checks and hints.

For example, ``load_lab("09")`` and ``lab_of("9.1")`` both return the ``Lab`` for this folder::

    distributed-systems/     the course's root
        .labkit/             the learner's saved answers and counterexamples
        labs/09_raft/        the lab's folder
            given.py         the *given* code, which the lab provides to learners
            checks*.py       the public checks; some labs have a package ``checks/`` instead
            hints.json

A learner normally works in a copy of the course that the ``labkit lab`` command made, or in a Git clone.
A lab can also be in two other places:

- A *standalone* lab has been copied out of the course under any name, as into a team's repository.
- A *packaged* lab is inside the installed labkit package (the *kit*). It is used if no course is found.
"""

from __future__ import annotations

import errno
import json
import os
import re
import types
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

from labkit.judging.verdict import Check
from labkit.loading.moved import moved_modules
from labkit.notebook.course.check_modules import Importer
from labkit.notebook.course.folder import (
    HANDOUT,
    copies_in,
    is_course,
    lab_folders,
    released_files,
    uses_labkit,
)
from labkit.notebook.course.lab_files import CHECKS, checked_ids, module_name
from labkit.notebook.course.lab_files import files_of as files_of  # also importable from here
from labkit.notebook.course.lab_files import ignored_checks as ignored_checks  # released here
from labkit.notebook.course.merge_conflicts import first_marker
from labkit.notebook.course.minimum_kit import upgrade_message

COURSE = "distributed-systems"
"""The default name of the folder that ``labkit lab`` creates."""
PACKED = Path(__file__).resolve().parents[2] / "course"
"""The labs and data sets bundled with the installed package. A Git checkout has them at its root instead."""
SOLUTIONS = PACKED.parents[1] / "labkit_solutions"
"""The reference solutions, if a self-study learner has installed them (grading/pyproject.toml)."""
PROJECT_FILE = "project.json"
"""The file that describes a *project*, a lab in which the learner writes one whole program."""
HINTS_FILE = "hints.json"
WITHHELD_KEY = "withheld"
"""Under this key, the hints file lists the numbers of the hints that an instructor has withheld."""


class CourseError(Exception):
    """Raised if course files are missing or unusable. The message explains how to fix the problem."""


@dataclass(frozen=True, slots=True)
class Lab:
    """A lab's folder, which is under ``labs/`` or standalone. `id` is the two-digit lab number."""

    id: str
    folder: Path

    @property
    def given_source(self) -> str:
        """The source of the lab's given code, such as its messages and node skeletons.

        This is ``given.py``, followed by the files of later notebooks, such as ``given_b_log.py``.
        """
        self._require_recent_kit()
        texts = {path.name: path.read_text(encoding="utf-8") for path in self.files("given")}
        for name, text in texts.items():
            conflict_line = first_marker(text)
            if conflict_line:
                raise CourseError(f"{self.folder / name} has an unresolved git merge conflict. Resolve it.")

        source = texts.pop("given.py", "")
        for name, text in texts.items():
            source += f"\f# {name}\n{text}"  # a form feed and the name mark the start of a file
        return source

    @property
    def is_standalone(self) -> bool:
        """Whether the folder has been copied out of the course."""
        return not (self.folder.parent.name == "labs" and self.folder.name.startswith(f"{self.id}_"))

    @property
    def is_packaged(self) -> bool:
        """Whether this is the copy in the installed package, which never holds a learner's work."""
        return is_in_package(self.folder)

    @property
    def is_in_clone(self) -> bool:
        """Whether the lab is in a Git clone of the whole course, which ``labkit lab`` does not update."""
        return os.path.exists(self.root / ".git") and os.path.exists(self.root / "grading" / "__main__.py")

    @property
    def root(self) -> Path:
        """The course's root folder, which contains ``labs/``. A standalone lab is its own root."""
        return self.folder if self.is_standalone else self.folder.parent.parent

    @property
    def own_folder(self) -> Path:
        """The folder for the learner's saved answers and counterexamples: normally the course's ``.labkit``.

        A read-only course, such as a shared copy, uses a folder in ``~/.labkit`` named after the course's
        path. The course bundled with labkit also uses ``~/.labkit``, because upgrading labkit replaces the
        bundled files. A standalone lab that is in no course has its own ``.labkit``.

        Reading this property creates ``.labkit``, in order to test whether it is writable.
        """
        if self.is_packaged:
            return folder_in_home()

        root = self.root
        if self.is_standalone:
            root = course_around(self.folder) or self.folder
        if not _ensure_writable(root / ".labkit" / "answers"):
            name = "-".join(root.resolve().parts[1:])  # "srv-course" for /srv/course
            return folder_in_home(name)
        if root == self.folder:  # a standalone lab in no course
            _hide_from_git(root / ".labkit")
        return root / ".labkit"

    @property
    def remedy(self) -> str:
        """Advice for an error message on how to restore a file of the lab, such as "run labkit lab"."""
        if self.is_in_clone:
            return "check out the original with git"
        # A handout is an instructor's edition of the course. LABKIT_SOURCE is the default for --from.
        is_from_handout = os.path.exists(self.root / HANDOUT)
        if is_from_handout and not os.environ.get("LABKIT_SOURCE"):
            return "run labkit lab --from HANDOUT"
        return "copy the original from a course folder" if self.is_standalone else "run labkit lab"

    def load_checks(self, given: types.ModuleType | None) -> list[Check]:
        """Load the public checks, in order. They import their message classes from the module `given`."""
        return checks_in(self.load_checks_modules(given).values())

    def load_checks_modules(self, given: types.ModuleType | None) -> dict[str, types.ModuleType]:
        """Load the modules that define the public checks, and return them by name."""
        self._require_recent_kit()
        with _reporting_damaged_checks(self.folder, self.remedy):
            return load_modules(self.files(CHECKS), given, moved=moved_modules(self.folder))

    def _require_recent_kit(self) -> None:
        """Raise CourseError if the lab needs a newer kit."""
        with suppress(ValueError):  # ``labkit lab`` reports a damaged version file; the checks may still work
            if problem := upgrade_message(self.root, self.id):
                raise CourseError(problem)

    def files(self, name: str) -> list[Path]:
        """Return the lab's files of one kind: for "given", ``given.py``, ``given_b_log.py`` and so on."""
        paths = files_of(self.folder, name)
        strays = self.stray_given_files() if name == "given" else []
        return [path for path in paths if path not in strays]

    def stray_given_files(self) -> list[Path]:
        """Return the files that are named like given code, but did not come with the lab. They are ignored.

        The list of the lab's files may be outdated, as when a newer lab was copied in by hand. So a file that
        ``given.py`` imports is kept.
        """
        paths = files_of(self.folder, "given")
        if len(paths) <= 1:
            return []
        released = self._released_names()
        has_file_list = "given.py" in released
        if not has_file_list:
            return []

        main_file = self.folder / "given.py"
        main_source = main_file.read_text(encoding="utf-8") if main_file in paths else ""
        unlisted = [path for path in paths if path.name not in released]
        return [path for path in unlisted if f"from {path.stem} import" not in main_source]

    def _released_names(self) -> set[str]:
        """Return the names of the files that came with the lab, or an empty set if they are not known."""
        if not self.is_standalone:
            return set(released_files(self.folder))

        # The installed lab is taken to be the same release if its given.py differs only in whitespace.
        with suppress(OSError):
            for installed in installed_course().glob(f"labs/{self.id}_*/given.py"):
                if installed.read_bytes().split() == (self.folder / "given.py").read_bytes().split():
                    return set(os.listdir(installed.parent))
        return set()

    def questions(self) -> list[str]:
        """Return the ids that have public checks, such as "9.1" and "9.E", by parsing the check files."""
        ids: list[str] = []
        for path in self.files(CHECKS):
            with _reporting_damaged_checks(path, self.remedy):
                ids += checked_ids(path.read_bytes())
        return list(dict.fromkeys(ids))

    def hints(self) -> Mapping[str, tuple[str, ...]]:
        """Map each exercise id to its hints. Withheld hints are replaced by placeholder text."""
        return {name: texts for name, texts in self._read_hints_file().items() if name != WITHHELD_KEY}

    def withheld_hints(self) -> list[int]:
        """The numbers of the hints that an instructor has withheld from each exercise of this lab."""
        return list(self._read_hints_file().get(WITHHELD_KEY, ()))

    def _read_hints_file(self) -> dict[str, Any]:
        return _read_exercise_table(self.folder / HINTS_FILE, list, f"delete it, then {self.remedy}")

    def released_answers(self) -> Mapping[str, str]:
        """The solutions that an instructor has released, by exercise."""
        remedy = "delete it, or ask your instructor for a new copy"
        return _read_exercise_table(self.folder / "answers.json", str, remedy)


# -- reading and writing a lab's files -------------------------------------------------------------


def load_modules(
    paths: Iterable[Path],
    given: types.ModuleType | None,
    known: Mapping[str, types.ModuleType] | None = None,
    moved: Mapping[str, str] | None = None,
) -> dict[str, types.ModuleType]:
    """Load these files as modules, and return them by name.

    Each file can import `given`, the `known` modules and the other files. `moved` maps the former names of
    these modules to their current ones.
    """
    importable = dict(known or {})
    if given is not None:
        importable["given"] = given
    files = {module_name(path): path for path in paths}
    return Importer(files, importable, moved or {}).load()


def checks_in(modules: Iterable[types.ModuleType]) -> list[Check]:
    """Return the checks that these modules define, in order, excluding imported ones."""
    checks = []
    for module in modules:
        for value in vars(module).values():
            if isinstance(value, Check) and value.function.__module__ == module.__name__:
                checks.append(value)
    return checks


@contextmanager
def _reporting_damaged_checks(place: Path, remedy: str) -> Iterator[None]:
    """Turn a syntax error in a file of checks, at or under `place`, into CourseError."""
    try:
        yield
    except (SyntaxError, UnicodeError) as error:
        file = place
        if not place.is_file():
            file = getattr(error, "filename", None) or place
        reason = f"line {error.lineno}: {error.msg}" if isinstance(error, SyntaxError) else "it is not UTF-8"
        raise CourseError(
            f"{file} is damaged ({reason}). Undo your change, or delete it and {remedy}."
        ) from None


def _read_exercise_table(path: Path, kind: type, remedy: str) -> dict[str, Any]:
    """Read an optional JSON object with values of type `kind`. Raise CourseError if the file is corrupt."""
    try:
        table = json.loads(path.read_bytes()) if path.exists() else {}
    except ValueError as error:
        raise CourseError(f"{path} is damaged ({error}); {remedy}") from None
    if not (isinstance(table, dict) and all(isinstance(value, kind) for value in table.values())):
        raise CourseError(f"{path} is damaged (its content has the wrong structure); {remedy}")
    return table


def _ensure_writable(folder: Path) -> bool:
    """Create `folder` if necessary, and return whether the learner has permission to write in it.

    This writes a file, since mode bits are unreliable on network file systems. A full disk does not count as
    a lack of permission.
    """
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with TemporaryFile(dir=folder):
            return True
    except OSError as error:
        return error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS)


def _hide_from_git(folder: Path) -> None:
    """Keep `folder` out of a team's repository, where its files would conflict in every merge."""
    with suppress(OSError), (folder / ".gitignore").open("x", encoding="utf-8") as file:
        file.write("*\n")


# -- detecting a grading tool ----------------------------------------------------------------------


def is_under_nbgrader() -> bool:
    """Whether nbgrader is grading ("marking") or validating this notebook. See the nbgrader FAQ."""
    return "NBGRADER_EXECUTION" in os.environ


is_marked = is_under_nbgrader  # its name in earlier releases


def is_strict() -> bool:
    """Whether strict mode is on. In strict mode, a check raises an exception unless it passes.

    This is the default under nbgrader and nbval, which treat a cell without an exception as a success.
    """
    setting = os.environ.get("LABKIT_STRICT")
    if setting is not None:
        return setting == "1"
    # Detect nbval from pytest's test name, which works even if labkit's pytest plugin is not loaded.
    # Such a name looks like "lab.ipynb::Cell 3 (call)".
    under_nbval = re.search(r"::Cell \d+ \(", os.environ.get("PYTEST_CURRENT_TEST", ""))
    return is_under_nbgrader() or bool(under_nbval)


# -- finding a lab ---------------------------------------------------------------------------------


def load_lab(id: str | int, root: Path | None = None) -> Lab:
    """Load a lab by number, as in ``load_lab("01")``. Raises CourseError if there is no such lab.

    `root` is a course folder or a standalone lab. By default, the search starts in the working directory.
    """
    if root is None:
        return _load_nearby_lab(id)

    number = _two_digits(id)
    if standalone := lab_at(root):
        if standalone.id == number:
            return standalone
        root = course_root(root, root.parent)  # the course may be beside it

    folders = [folder for folder in lab_folders(root) if folder.name.startswith(f"{number}_")]
    if not folders:
        available = ", ".join(folder.name for folder in lab_folders(root)) or "none"
        raise CourseError(f"there is no lab {id!r} under {root / 'labs'}; available labs: {available}")
    if len(folders) == 1:
        return Lab(number, folders[0])
    return Lab(number, max(folders, key=_rank_as_original))


def _load_nearby_lab(lab_id: str | int) -> Lab:
    """Load a lab from the folder around the working directory, or else from the nearest course."""
    # In strict mode, the working directory may be a submission, whose copy of the checks must not count.
    current = None if is_strict() else lab_around(Path.cwd())
    if current:
        if current.is_standalone:
            return load_lab(lab_id, current.folder)
        if lab := lab_containing(_two_digits(lab_id), current.folder):
            return lab
    return load_lab(lab_id, course_root())


def _two_digits(lab_id: str | int) -> str:
    return f"{int(lab_id):02d}" if str(lab_id).isdecimal() else str(lab_id)


def _rank_as_original(folder: Path) -> tuple[bool, bool]:
    """Return a sort key that ranks ``labs/09_raft`` above a learner's ``labs/09_backup``.

    The original has the lab's code, and a name that the course's file list, grader or installed copy knows.
    """
    root = folder.parent.parent
    installed = installed_course()
    namesakes = [root / "grading" / folder.name]
    if root != installed:
        namesakes.append(installed / "labs" / folder.name)
    has_released_name = bool(released_files(folder)) or any(path.is_dir() for path in namesakes)
    return uses_labkit(folder), has_released_name


def lab_at(folder: Path) -> Lab | None:
    """Return the lab whose given code and checks are in `folder`, whatever its name, or None."""
    lab = Lab(folder.name[:2], folder)
    if not lab.id.isdecimal() or lab.is_standalone:  # the path is not of the form labs/NN_name
        return _standalone_lab_at(folder)
    belongs_to_course = uses_labkit(folder) or released_files(folder)
    return lab if belongs_to_course else None


def _standalone_lab_at(folder: Path) -> Lab | None:
    """Recognize a lab by its files, and take its number from the id of its first check."""
    if not (os.path.isfile(folder / "given.py") and uses_labkit(folder)):
        return None
    questions = Lab(folder.name[:2], folder).questions()
    number = questions[0].partition(".")[0] if questions else ""
    if not number.isdecimal():
        return None

    lab = Lab(number.zfill(2), folder)
    is_project = any(installed_course().glob(f"labs/{lab.id}_*/{PROJECT_FILE}"))
    if is_project and not (folder / PROJECT_FILE).exists():
        return None
    return lab


def lab_around(path: Path) -> Lab | None:
    """Return the lab whose folder is or contains `path`."""
    path = path.resolve()
    for folder in (path, *path.parents):
        if lab := lab_at(folder):
            return lab
    return None


def lab_containing(id: str, path: Path) -> Lab | None:
    """Return lab `id` if `path` is in its folder, or else None.

    If LABKIT_ROOT is set, it selects the course instead of `path`, so only a standalone lab is returned.
    """
    lab = lab_around(path)
    if lab is None or lab.id != id:
        return None
    is_overridden = "LABKIT_ROOT" in os.environ and not lab.is_standalone
    return None if is_overridden else lab


def current_lab_id() -> str:
    """Return the number of the lab in the working directory, from its files or else its name, or ""."""
    if lab := lab_around(Path.cwd()):
        return lab.id
    leading_number = re.match(r"\d\d(?!\d)", Path.cwd().name)  # "09" in "09_raft", but not in "0930"
    return leading_number[0] if leading_number else ""


def lab_of(exercise: str, root: Path | None = None) -> Lab:
    """Return the lab that an id such as "9.1" or "9.E" belongs to."""
    match = re.fullmatch(r"(\d{1,2})\.\w+", exercise) if isinstance(exercise, str) else None
    if not match:
        raise CourseError(f'{exercise!r} is not an exercise number; pass a string such as "1.3"')
    return load_lab(match[1], root)


# -- finding the course ----------------------------------------------------------------------------


def course_root(*places: Path) -> Path:
    """Return the folder that contains ``labs/``.

    Search near `places` first, then near the working directory. If no course is found, use the copy that
    comes with the kit.
    """
    if nearby := course_around(*places, Path.cwd()):
        return nearby
    copies = copies_in(Path.cwd())
    if len(copies) == 1:
        return copies[0]
    if lab_folders(PACKED):
        return PACKED
    checkout = PACKED.parents[1]
    if is_course(checkout):
        return checkout
    raise CourseError("no course was found: change to the folder that contains labs/, or set LABKIT_ROOT")


def installed_course() -> Path:
    """Return the course folder inside the installed package, or the repository root in a source checkout."""
    return PACKED if PACKED.exists() else PACKED.parents[1]


def folder_in_home(name: str = PACKED.name) -> Path:
    """Return a folder in ``~/.labkit``, by default the one for work with the installed package's labs."""
    return Path(os.path.expanduser("~"), ".labkit", name)


def is_in_package(path: Path) -> bool:
    """Whether `path` is in the course that is bundled with the installed package."""
    return path.resolve().is_relative_to(PACKED.resolve())


def course_around(*places: Path) -> Path | None:
    """Return the course folder near `places`, or None. If LABKIT_ROOT is set, return that path instead.

    For each place, try the folder itself, then its ancestors, then its ``distributed-systems`` subfolder.
    """
    if "LABKIT_ROOT" in os.environ:
        return Path(os.environ["LABKIT_ROOT"])
    for place in map(Path.resolve, places):
        for folder in (place, *place.parents, place / COURSE):
            if is_course(folder):
                return folder
    return None


def renamed_course(parent: Path) -> Path | None:
    """Return the course folder directly inside `parent`, or None. Raise CourseError if there are several."""
    copies = copies_in(parent)
    if len(copies) > 1:
        raise CourseError(
            f"There are several copies of the course here: {', '.join(path.name for path in copies)}. "
            "Change into the one that you want to use, then run the command again."
        )
    return copies[0] if copies else None
