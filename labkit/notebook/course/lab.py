"""Locate the course and its labs on disk, and load a lab's provided code, checks and hints.

The code that a lab provides to learners is called *given* code, after its file ``given.py``. Files are loaded
by path under unique module names. In a lab's checks, ``from given import ...`` resolves to the same module
object that the program under test uses. The checks are either the package ``checks/`` or, in a *flat* lab,
the files ``checks*.py``.
"""

from __future__ import annotations

import ast
import errno
import json
import os
import re
import types
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import lru_cache
from itertools import chain, takewhile
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

from labkit.judging.verdict import Check
from labkit.loading.moved import moved_modules
from labkit.notebook.course.check_modules import Importer
from labkit.notebook.course.folder import RECORD, copies_in, is_course, lab_folders

COURSE = "distributed-systems"
"""The default name of the folder that ``labkit lab`` creates."""
PACKED = Path(__file__).resolve().parents[2] / "course"
"""The labs and data sets bundled with the installed package. A Git checkout has them at its root instead."""
SOLUTIONS = PACKED.parents[1] / "labkit_solutions"
"""The reference solutions, if a self-study learner has installed them (grading/pyproject.toml)."""
CHECKS = "checks"
HINTS_FILE = "hints.json"
WITHHELD_KEY = "withheld"
"""Under this key, the hints file lists the numbers of the hints that an instructor has withheld."""


class CourseError(Exception):
    """Raised if course files are missing or unusable. The message explains how to fix the problem."""


@dataclass(frozen=True, slots=True)
class Lab:
    """A lab's folder under ``labs/``. `id` is the two-digit lab number."""

    id: str
    folder: Path

    @property
    def given_source(self) -> str:
        """The source of the lab's given code, such as its messages and node skeletons.

        This is ``given.py``, followed by the files of later notebooks, such as ``given_b_log.py``.
        """
        texts = {path.name: path.read_text(encoding="utf-8") for path in self.files("given")}
        return texts.pop("given.py", "") + "".join(f"\f# {name}\n{text}" for name, text in texts.items())

    @property
    def root(self) -> Path:
        """The course's root folder, which contains ``labs/``."""
        return self.folder.parent.parent

    @property
    def own_folder(self) -> Path:
        """The folder for the learner's saved answers and counterexamples: normally the course's ``.labkit``.

        A read-only course, such as a shared copy, uses a folder in ``~/.labkit`` named after the course's
        path. The course bundled with labkit also uses ``~/.labkit``, because upgrading labkit replaces the
        bundled files.
        """
        here, home = self.root / ".labkit", Path(os.path.expanduser("~"), ".labkit")
        if self.root == PACKED:
            return home / PACKED.name
        if _can_write(here / "answers"):
            return here
        return home / "-".join(self.root.resolve().parts[1:])

    def load_checks(self, given: types.ModuleType | None) -> list[Check]:
        """Load the public checks, in order. They import their message classes from the module `given`."""
        return checks_in(self.load_checks_modules(given).values())

    def load_checks_modules(self, given: types.ModuleType | None) -> dict[str, types.ModuleType]:
        """Load the modules that define the public checks, and return them by name."""
        with _reading_checks(self.folder):
            return load_modules(self.files(CHECKS), given, moved=moved_modules(self.folder))

    def files(self, name: str) -> list[Path]:
        """Return the lab's files of one kind: for "given", ``given.py``, ``given_b_log.py`` and so on."""
        found = files_of(self.folder, name)
        strays = self.stray_given_files() if name == "given" else []
        return [path for path in found if path not in strays]

    def stray_given_files(self) -> list[Path]:
        """Return the files that are named like given code, but did not come with the lab. They are ignored.

        Only a course folder that ``labkit lab`` created has a record of the files that came with it. That
        record is outdated if a newer lab was copied in by hand, so a file that ``given.py`` imports is kept.
        """
        with suppress(OSError, ValueError, LookupError, TypeError):
            released, lab = json.loads((self.root / RECORD).read_bytes())["known"], f"labs/{self.folder.name}"
            if f"{lab}/given.py" in released:
                new = [one for one in files_of(self.folder, "given") if f"{lab}/{one.name}" not in released]
                text = (self.folder / "given.py").read_text(encoding="utf-8") if new else ""
                return [one for one in new if f"from {one.stem} import" not in text]
        return []

    def questions(self) -> list[str]:
        """Return the ids that have public checks, such as "9.1" and "9.E", by parsing the check files."""
        named: list[str] = []
        for path in self.files(CHECKS):
            with _reading_checks(path):
                named += _checked_ids(path.read_bytes())
        return list(dict.fromkeys(named))

    def hints(self) -> Mapping[str, tuple[str, ...]]:
        """Map each exercise id to its hints. Withheld hints are replaced by placeholder text."""
        return {name: texts for name, texts in self._hints_file().items() if name != WITHHELD_KEY}

    def withheld_hints(self) -> list[int]:
        """The numbers of the hints that an instructor has withheld from each exercise of this lab."""
        return list(self._hints_file().get(WITHHELD_KEY, ()))

    def _hints_file(self) -> dict[str, Any]:
        return _by_exercise(self.folder / HINTS_FILE, list, "delete it, then run labkit lab")

    def released_answers(self) -> Mapping[str, str]:
        """The solutions that an instructor has released, by exercise."""
        remedy = "delete it, or ask your instructor for a new copy"
        return _by_exercise(self.folder / "answers.json", str, remedy)


@contextmanager
def _reading_checks(place: Path) -> Iterator[None]:
    """Turn a syntax error in a file of checks, at or under `place`, into CourseError."""
    try:
        yield
    except (SyntaxError, UnicodeError) as error:
        file = place if place.is_file() else getattr(error, "filename", None) or place
        what = f"line {error.lineno}: {error.msg}" if isinstance(error, SyntaxError) else "it is not UTF-8"
        raise CourseError(
            f"{file} is damaged ({what}). Undo your change, or delete it and run labkit lab to restore it."
        ) from None


def _by_exercise(path: Path, kind: type, remedy: str) -> dict[str, Any]:
    """Read an optional JSON object with values of type `kind`. Raise CourseError if the file is corrupt."""
    try:
        found = json.loads(path.read_bytes()) if path.exists() else {}
    except ValueError as error:
        raise CourseError(f"{path} is damaged ({error}); {remedy}") from None
    if not (isinstance(found, dict) and all(isinstance(value, kind) for value in found.values())):
        raise CourseError(f"{path} is damaged (its content has the wrong structure); {remedy}")
    return found


def is_under_nbgrader() -> bool:
    """Whether nbgrader is grading ("marking") or validating this notebook. See the nbgrader FAQ."""
    return "NBGRADER_EXECUTION" in os.environ


def is_strict() -> bool:
    """Whether strict mode is on. In strict mode, a check raises an exception unless it passes.

    This is the default under nbgrader and nbval, which treat a cell without an exception as a success.
    """
    # Detect nbval from pytest's test name, which works even if labkit's pytest plugin is not loaded.
    under_nbval = re.search(r"::Cell \d+ \(", os.environ.get("PYTEST_CURRENT_TEST", ""))
    return os.environ.get("LABKIT_STRICT", str(int(is_under_nbgrader() or bool(under_nbval)))) == "1"


def load_lab(id: str | int, root: Path | None = None) -> Lab:
    """Load a lab by number, as in ``load_lab("01")``. Raises CourseError if there is no such lab."""
    number = f"{int(id):02d}" if str(id).isdecimal() else str(id)
    root = course_root() if root is None else root
    found = sorted(path for path in (root / "labs").glob("*_*") if path.name.startswith(f"{number}_"))
    if not found:
        have = ", ".join(sorted(p.name for p in (root / "labs").glob("[0-9]*_*"))) or "none"
        raise CourseError(f"there is no lab {id!r} under {root / 'labs'}; available labs: {have}")
    return Lab(number, found[0])


def lab_of(exercise: str, root: Path | None = None) -> Lab:
    """Return the lab that an id such as "9.1" or "9.E" belongs to."""
    found = re.fullmatch(r"(\d{1,2})\.\w+", exercise) if isinstance(exercise, str) else None
    if not found:
        raise CourseError(f'{exercise!r} is not an exercise number; pass a string such as "1.3"')
    return load_lab(found[1], root)


def course_root(*places: Path) -> Path:
    """Return the folder that contains ``labs/``.

    Search near `places` first, then near the working directory. If no course is found, use the copy that
    comes with the kit.
    """
    found = course_around(*places, Path.cwd())
    if found is None and len(copies := copies_in(Path.cwd())) == 1:
        found = copies[0]
    if found is None:
        found = PACKED if lab_folders(PACKED) else next(filter(is_course, [PACKED.parents[1]]), None)
    if found is None:
        raise CourseError("no course was found: change to the folder that contains labs/, or set LABKIT_ROOT")
    return found


def course_around(*places: Path) -> Path | None:
    """Return the course folder near `places`, or None. If LABKIT_ROOT is set, return that path instead.

    For each place, try the folder itself, then its ancestors, then its ``distributed-systems`` subfolder.
    """
    if "LABKIT_ROOT" in os.environ:
        return Path(os.environ["LABKIT_ROOT"])
    near = ([place, *place.parents, place / COURSE] for place in map(Path.resolve, places))
    return next(filter(is_course, chain.from_iterable(near)), None)


def renamed_course(parent: Path) -> Path | None:
    """Return the course folder directly inside `parent`, or None. Raise CourseError if there are several."""
    copies = copies_in(parent)
    if len(copies) > 1:
        raise CourseError(
            f"There are several copies of the course here: {', '.join(path.name for path in copies)}. "
            "Change into the one that you want to use, then run the command again."
        )
    return copies[0] if copies else None


def _can_write(folder: Path) -> bool:
    """Test for write permission by writing, since mode bits are unreliable on network file systems.

    A full disk does not count as a lack of permission.
    """
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with TemporaryFile(dir=folder):
            return True
    except OSError as error:
        return error.errno not in (errno.EACCES, errno.EPERM, errno.EROFS)


def files_of(folder: Path, name: str) -> list[Path]:
    """Return the files of one kind in a lab's folder, in the order of its notebooks.

    Files for a single notebook have a suffix (``checks_b_log.py``) or a subfolder (``b_log/hidden.py``).
    If the lab has the package ``checks/``, then its files are the checks, and ``checks*.py`` are ignored.
    Duplicates that a file manager or JupyterLab made are left out, because they would override the original.
    """
    if name == CHECKS and _is_package(folder / name):
        found = _files_in_package(folder / name)
    else:
        found = [*folder.glob(f"{name}*.py"), *folder.glob(f"[a-z]_*/{name}.py")]
    return sorted(path for path in found if not _is_duplicate(path))


def ignored_checks(folder: Path) -> list[Path]:
    """Return the files ``checks*.py`` of a lab that are not loaded, because it has ``checks/`` too."""
    return sorted(folder.glob(f"{CHECKS}*.py")) if _is_package(folder / CHECKS) else []


def _is_package(folder: Path) -> bool:
    return (folder / "__init__.py").is_file()


def _files_in_package(package: Path) -> list[Path]:
    """Return the Python files of a package and its subpackages, except hidden files such as ``._a.py``."""
    found = list(package.glob("[!.]*.py"))
    for folder in package.iterdir():
        if folder.name.isidentifier() and _is_package(folder):
            found += _files_in_package(folder)
    return found


def _is_duplicate(path: Path) -> bool:
    """Whether the file has a name like ``given (1).py`` or ``given-Copy1.py``, next to ``given.py``."""
    found = re.fullmatch(r"(\w+)(?: \(.*\)| \d+| copy(?: \d+)?| - .+|-Copy\d+)", path.stem)
    return found is not None and path.with_stem(found[1]).exists()


def _module_name(path: Path) -> str:
    """Return the name under which other checks import a file.

    This is ``checks.driver`` for ``checks/driver.py``, and ``hidden_b_log`` for ``b_log/hidden.py``.
    """
    packages = [folder.name for folder in takewhile(_is_package, path.parents)]
    if CHECKS in packages:
        outermost_first = reversed(packages[: packages.index(CHECKS) + 1])
        return ".".join([*outermost_first, path.stem]).removesuffix(".__init__")
    part = path.parent.name
    return f"{path.stem}_{part}" if re.match("[b-z]_", part) else path.stem


@lru_cache(maxsize=512)
def _checked_ids(source: bytes) -> tuple[str, ...]:
    """Return the exercise or part id of each ``@checks(...)`` decorator in a file."""
    calls = [node for node in ast.walk(ast.parse(source.decode())) if isinstance(node, ast.Call)]
    marks = [c.args for c in calls if isinstance(c.func, ast.Name) and c.func.id == "checks" and c.args]
    return tuple(str(first.value) for first, *_ in marks if isinstance(first, ast.Constant))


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
    before = dict(known or {}) | ({"given": given} if given is not None else {})
    return Importer({_module_name(path): path for path in paths}, before, moved or {}).load()


def checks_in(modules: Iterable[types.ModuleType]) -> list[Check]:
    """Return the checks that these modules define, in order, excluding imported ones."""
    return [
        value
        for module in modules
        for value in vars(module).values()
        if isinstance(value, Check) and value.function.__module__ == module.__name__
    ]


is_marked = is_under_nbgrader  # the released name
