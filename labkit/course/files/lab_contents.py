"""``Lab``: read the provided code, checks and hints in a lab's folder.

For example, ``load_lab("09")`` and ``lab_of("9.1")`` both return the ``Lab`` for this folder::

    distributed-systems/     the course's root
        .labkit/             the learner's saved answers and counterexamples
        labs/09_raft/        the lab's folder
            given.py         the given code
            checks*.py       the public checks; some labs have a package ``checks/`` instead
            hints.json

A learner normally works in a copy of the course that the ``labkit lab`` command made, or in a Git clone. A
lab can also be standalone, or *packaged* inside the kit. A packaged lab is used if no course is found.
"""

import json
import os
import types
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from labkit.course.files.built_given import built_ids, is_source_tree
from labkit.course.files.check_modules import checks_in, load_modules
from labkit.course.files.folder import (
    HANDOUT,
    released_files,
)
from labkit.course.files.lab_files import CHECKS, checked_ids, cluster_test_ids, files_of
from labkit.course.files.location import (
    course_around,
    folder_in_home,
    installed_course,
    is_in_package,
)
from labkit.course.files.merge_conflicts import first_marker
from labkit.course.files.minimum_kit import KitMismatch, lab_problem
from labkit.course.files.state_folder import create_state_folder
from labkit.support.errors import CourseError
from labkit.testing.verdicts.check_types import Check

PROJECT_FILE = "project.json"
"""The file that describes a project."""
HINTS_FILE = "hints.json"
WITHHELD_KEY = "withheld"
"""Under this key, the hints file lists the numbers of the hints that an instructor has withheld."""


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
        return self.joined_given(
            {path.name: path.read_text(encoding="utf-8") for path in self.files("given")}
        )

    def joined_given(self, texts: Mapping[str, str]) -> str:
        """Return ``given_source`` for these texts of given code, by file name."""
        self.require_matching_kit()
        for name, text in texts.items():
            conflict_line = first_marker(text)
            if conflict_line:
                raise CourseError(f"{self.folder / name} has an unresolved git merge conflict. Resolve it.")

        source = texts.get("given.py", "")
        for name, text in texts.items():
            if name != "given.py":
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
        return os.path.exists(self.root / ".git") and is_source_tree(self.root)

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
        return create_state_folder(root, hide_from_git=root == self.folder)

    @property
    def remedy(self) -> str:
        """Advice for an error message on how to restore a file of the lab, such as "run labkit lab"."""
        if self.is_in_clone:
            return "check out the original with git"
        # A handout is an instructor's edition of the course. The course's hub has it installed.
        is_from_handout = os.path.exists(self.root / HANDOUT)
        finds_handout = os.environ.get("LABKIT_SOURCE") or os.environ.get("LABKIT_DEDICATED_HUB")
        if is_from_handout and not finds_handout:
            return "run labkit lab --from HANDOUT"
        return "copy the original from a course folder" if self.is_standalone else "run labkit lab"

    def load_checks(self, given: types.ModuleType | None) -> list[Check]:
        """Load the public checks, in order. They import their message classes from the module `given`."""
        return checks_in(self.load_checks_modules(given).values())

    def load_checks_modules(self, given: types.ModuleType | None) -> dict[str, types.ModuleType]:
        """Load the modules that define the public checks, and return them by name."""
        self.require_matching_kit()
        with _reporting_damaged_checks(self.folder, self.remedy):
            return load_modules(self.files(CHECKS), given)

    def require_matching_kit(self) -> None:
        """Raise KitMismatch if the lab is too old or too new for this kit."""
        if problem := lab_problem(self.folder, None if self.is_standalone else self.root):
            raise KitMismatch(problem)

    def files(self, name: str) -> list[Path]:
        """Return the lab's files of one kind: for "given", ``given.py``, ``given_b_log.py`` and so on."""
        paths = files_of(self.folder, name)
        strays = self.stray_given_files() if name == "given" else []
        return [path for path in paths if path not in strays]

    def stray_given_files(self) -> list[Path]:
        """Return the files that are named like given code, but did not come with the lab. They are ignored.

        Outside a clone, the list of files may be outdated, as when a newer lab was copied in by hand.
        So a file that ``given.py`` imports is kept.
        """
        paths = files_of(self.folder, "given")
        if len(paths) <= 1:
            return []
        if built := built_ids(self.folder):
            return [path for path in paths if path.name not in built]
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

    def real_questions(self) -> list[str]:
        """Return the ids that have a test on real processes, by searching the check files."""
        return sorted(id for path in self.files(CHECKS) for id in cluster_test_ids(path.read_bytes()))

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
