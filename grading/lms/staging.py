"""Choose which of one student's files make up their submission for each lab.

An *upload* is one submitted file. An *attempt* is the set of files that the student submitted at the same
time. Files in a home directory are not submitted in attempts: they are always the student's current work.
A *project* is a lab whose program may be in Python files next to the notebook.

``Chooser._choice`` lists the rules. Whenever a rule may have chosen wrongly, it adds a *note*, which flags
the grade for the instructor.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, tzinfo
from itertools import chain
from pathlib import Path
from typing import NamedTuple

from grading.classroom import notebooks
from grading.classroom.local_results import save_manifest
from grading.classroom.notebooks import NOTEBOOKS_MAX
from grading.classroom.optional import ignored_notebooks
from grading.classroom.timestamps import parse_time
from grading.classroom.unread_files import wrong_format
from grading.content.course import CourseLab
from grading.lms.files import Content, File
from grading.lms.ledger import Fate, Ledger
from grading.lms.strays import is_in_course_copy, place, without_strays
from grading.lms.student_folders import safe_name
from grading.lms.times import moment
from grading.lms.uploads import Upload, has_copies, joined, listed
from labkit.notebook.course.cells import Cell, is_in_program, read_notebook
from labkit.notebook.program.hand_in_file import MANIFEST
from labkit.notebook.program.imports import imports_in
from labkit.notebook.program.project import Project
from labkit.notebook.program.project_file import embedded_modules, is_embedded, read_file

__all__ = ["Choice", "Chooser", "content", "is_in_course_copy"]


REJECTION_NOTES_MAX = 3
"""The number of notes about rejected files that a submission keeps. The ledger reports all of them."""


class _AttemptKey(NamedTuple):
    """Identifies an attempt. A later attempt has a greater key."""

    time: datetime
    marked_late: bool
    """Canvas gives no times, but a file that it marks as late is newer than one that it does not."""


@dataclass
class Choice:
    """The files selected as one student's submission for a lab.

    `used` lists the notebooks to grade. `latest` is the upload that sets the submission's time and metadata.
    """

    lab: CourseLab
    latest: Upload
    used: list[Upload]
    notes: list[str] = field(default_factory=list)
    programs: list[Upload] = field(default_factory=list)
    """The Python files that were submitted with a project's notebook."""
    manifests: list[bytes] = field(default_factory=list)
    """The manifests of the student's hand-in files, latest first. They hold the local results."""
    uncollected: str = ""
    """The names of the student's files and why each was not collected, if `used` is empty."""

    def graded(self) -> list[Upload]:
        """Return the notebooks and programs, without the optional notebooks that cannot affect the grade."""
        if not self.lab.optional:
            return [*self.used, *self.programs]

        number_by_path: dict[Path | None, int] = {}
        cells_by_number: dict[int, list[Cell]] = {}
        for upload in self.used:
            with suppress(ValueError):
                notebook = notebooks.read(self.lab, _notebook_path(upload))
                number_by_path[notebook.path] = notebook.number
                cells_by_number.setdefault(notebook.number, []).extend(notebook.content.cells)

        ignored = ignored_notebooks(self.lab, cells_by_number)
        graded = [
            upload for upload in self.used if number_by_path.get(content(upload).notebook) not in ignored
        ]
        return [*graded, *self.programs]

    def write(self, folder: Path) -> None:
        """Copy the notebooks and programs to a new folder."""
        folder.mkdir()
        for upload in self.used:
            stem = re.sub(r"(?i)\.ipynb(?:\.\w+)*$", "", upload.name or upload.file.parts[-1])
            copy = _unused_path(folder, safe_name(stem), ".ipynb")
            shutil.copyfile(_notebook_path(upload), copy)
            save_manifest(self.manifests, copy)

        for upload in self.programs:
            stem = re.sub(r"(?i)\.py(?:\.txt)?$", "", _name(upload))
            copy = _unused_path(folder, safe_name(stem), ".py")
            shutil.copyfile(str(content(upload).program), copy)


@dataclass(frozen=True)
class Chooser:
    """Groups a student's files by lab and attempt. If `only` is a lab number, other labs are skipped."""

    labs: Mapping[str, CourseLab]
    only: str
    ledger: Ledger
    """Records what happens to each file."""
    zone: tzinfo | None
    """The time zone assumed for submission times that name none."""

    def choices(self, own: Sequence[Upload]) -> list[Choice]:
        """Return a submission for each lab in `own`, which holds all of one student's uploads.

        Every candidate file is either used or reported.
        """
        self.ledger.enter(own, Fate.ATTRIBUTED)
        by_lab: dict[str, list[Upload]] = {}
        unrelated = []
        rejections = []
        for upload in own:
            if not upload.file.is_notebook:
                continue
            lab_id = content(upload).lab
            if lab_id and self._is_wanted(lab_id):
                by_lab.setdefault(lab_id, []).append(upload)
            elif reason := self._rejection_reason(upload):
                rejections.append(self._reject([upload], reason))
            else:
                unrelated.append(upload)
        if not by_lab:
            return self._without_notebook(own, unrelated, rejections)

        choices = []
        for lab_id, candidates in self._started_labs(by_lab).items():
            choice = self._choice(self.labs[lab_id], candidates, own)
            choice.notes += rejections[:REJECTION_NOTES_MAX]
            choice.manifests = [content(upload).manifest for upload in self._latest_first(own)]
            choices.append(choice)
        return choices

    def _choice(self, lab: CourseLab, candidates: Sequence[Upload], uploads: Sequence[Upload]) -> Choice:
        """Choose a lab's submission. `candidates` are the lab's notebooks among the student's `uploads`."""
        latest_notebook = max(candidates, key=self._attempt)
        attempts = self._group_by_attempt(candidates, latest_notebook)
        choice = Choice(lab, latest_notebook, used=[])

        self._take_latest_of_each_notebook(choice, attempts)
        self._reject_excess_notebooks(choice)
        self._warn_of_namesakes(choice)
        self._drop_stray_copies(choice)
        if lab.project:
            uploads = sorted(
                uploads, key=lambda upload: place(lab, upload), reverse=True
            )  # stray copies last
            self._add_programs(choice, lab.project, uploads)
            self._add_imported_modules(choice, uploads)

        unused = [upload for upload in _other_work(uploads) if upload not in choice.programs]
        superseded = list(chain.from_iterable(attempts[1:]))
        self._warn_of_later_files(choice, unused, latest_notebook)
        self._warn_of_missing_answers(choice, unused, superseded)
        return choice

    # The rules, in the order in which they apply

    def _take_latest_of_each_notebook(self, choice: Choice, attempts: Sequence[list[Upload]]) -> None:
        """Use the latest attempt, and fill in any missing notebooks from earlier attempts."""
        covered_exercises: set[str] = set()
        for attempt in attempts:
            missing = [
                upload for upload in attempt if covered_exercises.isdisjoint(content(upload).exercises)
            ]
            if missing and choice.used:
                choice.notes.append(_earlier_attempt_note(_names(missing)))
            for upload in missing:
                choice.used.append(upload)
                covered_exercises |= content(upload).exercises

    def _reject_excess_notebooks(self, choice: Choice) -> None:
        if excess := choice.used[NOTEBOOKS_MAX:]:
            choice.notes.append(self._reject(excess, f"a submission is limited to {NOTEBOOKS_MAX} notebooks"))
            del choice.used[NOTEBOOKS_MAX:]

    def _warn_of_namesakes(self, choice: Choice) -> None:
        """Warn if separate entries of the download, such as ada/ and ada.zip, have the same notebook."""
        files_by_entry: dict[str, list[File]] = {}
        for upload in choice.used:
            files_by_entry.setdefault(upload.entry, []).append(upload.file)
        if has_copies(files_by_entry.values()):
            paths = listed(upload.file.path for upload in choice.used)
            choice.notes.append(f"{paths} were taken to be one student's, but may be from different people")

    def _drop_stray_copies(self, choice: Choice) -> None:
        """Leave out drafts and backups."""
        choice.used, notes = without_strays(choice.lab, choice.used)
        choice.notes += notes

    def _add_programs(self, choice: Choice, project: Project, uploads: Sequence[Upload]) -> None:
        """Add the project's program files from the latest attempt that includes any.

        Those files determine the submission time if the notebook is older and contains no answers.
        """
        programs = [upload for upload in uploads if _is_program(upload, choice.lab.name, project)]
        if not programs:
            return

        latest_program = max(programs, key=self._attempt)
        if self._is_superseded(latest_program, by=choice.latest):
            if self._has_answers(choice.used):
                return  # the more recent notebook contains its own program
            choice.notes.append(_earlier_attempt_note(_names([latest_program])))

        current = [upload for upload in programs if not self._is_superseded(upload, by=latest_program)]
        choice.programs = _without_identical_copies(current)[:NOTEBOOKS_MAX]

        if self._is_later(latest_program, than=choice.latest):
            if not self._has_answers(choice.used):
                choice.latest = latest_program
            elif not _is_in_home(latest_program):  # the grader prefers the notebook's own program
                choice.notes.append(_later_attempt_note([latest_program]))

    def _add_imported_modules(self, choice: Choice, uploads: Sequence[Upload]) -> None:
        """Add the latest version of each Python file that the chosen files import, directly or not."""
        cells = _cells(choice.used)
        versions_by_name = self._available_modules(choice, uploads)
        sources = [cell.source for cell in cells if is_in_program(cell) or is_embedded(cell)]
        sources += map(_source, choice.programs)

        while sources:
            for imported in imports_in("", sources.pop()):
                name = f"{imported.name}.py"
                if name not in versions_by_name:
                    continue
                module, *other_versions = versions_by_name.pop(name)
                if self._is_superseded(module, by=choice.latest):
                    if name in embedded_modules(cells):
                        continue  # the notebook contains a more recent version
                    choice.notes.append(_earlier_attempt_note(name))
                self._warn_of_differing_versions(choice, module, other_versions)
                choice.programs.append(module)
                sources.append(_source(module))

    def _available_modules(self, choice: Choice, uploads: Sequence[Upload]) -> dict[str, list[Upload]]:
        """Map the name of each Python file that is not chosen yet to its versions, latest first.

        Files from an attempt after the chosen one are left out, so late work never counts as on time.
        Versions from one attempt keep the order of `uploads`, which lists stray copies last.
        """
        chosen_names = {_name(program) for program in choice.programs}
        versions_by_name: dict[str, list[Upload]] = {}
        for upload in self._latest_first(uploads):
            if not _is_python_file(upload, choice.lab.name) or _name(upload) in chosen_names:
                continue
            if _is_in_home(upload) or not self._is_later(upload, than=choice.latest):
                versions_by_name.setdefault(_name(upload), []).append(upload)
        return versions_by_name

    def _warn_of_differing_versions(self, choice: Choice, module: Upload, others: Sequence[Upload]) -> None:
        for other in others:
            if self._attempt(other) == self._attempt(module) and _source(other) != _source(module):
                choice.notes.append(
                    f"{other.file.path} was not collected: it differs from {module.file.path}"
                )

    def _warn_of_later_files(self, choice: Choice, unused: Sequence[Upload], latest_notebook: Upload) -> None:
        later = [upload for upload in unused if self._is_later(upload, than=latest_notebook)]
        if later:
            choice.notes.append(_later_attempt_note(later))

    def _warn_of_missing_answers(
        self, choice: Choice, unused: Sequence[Upload], superseded: Sequence[Upload]
    ) -> None:
        """Warn if answers are only in a `superseded` notebook, or may be in an `unused` file, like a PDF."""
        if not unused and not superseded:
            return

        answered = self._answered_exercises(choice.used)
        if choice.programs:
            answered.update(choice.lab.exercises)
        lost = sorted(self._answered_exercises(superseded) - answered)
        if lost:
            choice.notes.append(f"an earlier attempt answers {listed(lost)}, and the latest does not")
        elif unused and not answered:
            choice.notes.append(
                f"the notebook has no answers, but the student also submitted {_names(unused)}"
            )

    # Labs and files that are not collected

    def _is_wanted(self, lab_id: str) -> bool:
        return lab_id in self.labs and self.only in ("", lab_id)

    def _rejection_reason(self, upload: Upload) -> str:
        """Say why a notebook is not collected, or return "" if it merely came with a copy of the course."""
        if content(upload).problem:
            return content(upload).problem
        if is_in_course_copy(upload):
            return ""
        if content(upload).lab in self.labs:
            return f"it is a notebook of lab {content(upload).lab}, not of lab {self.only}"
        return "it is not a notebook of this course"

    def _without_notebook(
        self, uploads: Sequence[Upload], unrelated: Sequence[Upload], rejections: list[str]
    ) -> list[Choice]:
        """Report the files of a student who has no usable notebook.

        `unrelated` are other labs' notebooks in a copy of the course. `rejections` are the notes so far.
        If the lab is known, return an empty submission, so that the tables show the student and the reason.
        """
        latest = max(uploads, key=self._attempt)
        if unrelated and not rejections:
            wanted = f"lab {self.only}" if self.only else "this course"
            reason = f"it is not a notebook of {wanted}, and this student has none"
            rejections = [self._reject(unrelated[:1], reason)]
        if unrelated and _is_in_home(latest):
            return []  # a home directory with only other labs is not a submission

        files = _other_work(uploads)
        if not files and not rejections:
            files = list(uploads)
        if files:
            rejections = rejections[: REJECTION_NOTES_MAX - 1]
            rejections.append(self._reject(files, wrong_format(len(files))))

        if not self.only:
            return []
        reasons = joined(rejections[:REJECTION_NOTES_MAX])
        return [Choice(self.labs[self.only], latest, used=[], uncollected=reasons)]

    def _started_labs(self, by_lab: dict[str, list[Upload]]) -> dict[str, list[Upload]]:
        """Drop unstarted labs, which are present when a student uploads the whole course folder."""
        if len(by_lab) == 1:
            return by_lab
        started = {}
        for lab_id, uploads in by_lab.items():
            if any(self._counts_as_started(upload) for upload in uploads):
                started[lab_id] = uploads
        return started or by_lab

    def _counts_as_started(self, upload: Upload) -> bool:
        return _is_in_home(upload) or not is_in_course_copy(upload) or self._has_answers([upload])

    def _reject(self, uploads: Sequence[Upload], reason: str) -> str:
        """Record in the ledger that these files are not collected, and return a note that says so."""
        self.ledger.reject(uploads, reason)
        verb = "was" if len(uploads) == 1 else "were"
        return f"{_names(uploads)} {verb} not collected: {reason}"

    # Attempts and their answers

    def _attempt(self, upload: Upload) -> _AttemptKey:
        return _AttemptKey(moment(upload.time, self.zone), upload.origin.marked_late)

    def _is_later(self, upload: Upload, *, than: Upload) -> bool:
        return self._attempt(upload) > self._attempt(than)

    def _is_superseded(self, upload: Upload, *, by: Upload) -> bool:
        return self._is_later(by, than=upload) and not _is_in_home(upload)

    def _latest_first(self, uploads: Sequence[Upload]) -> list[Upload]:
        return sorted(uploads, key=self._attempt, reverse=True)

    def _group_by_attempt(self, uploads: Sequence[Upload], latest: Upload) -> list[list[Upload]]:
        """Return the attempts, latest first. A file without a submission time joins that of `latest`."""
        attempts: dict[_AttemptKey, list[Upload]] = {}
        for upload in uploads:
            key = self._attempt(upload if _is_dated(upload) else latest)
            attempts.setdefault(key, []).append(upload)
        return [attempts[key] for key in sorted(attempts, reverse=True)]

    def _has_answers(self, uploads: Sequence[Upload]) -> bool:
        return any(self._answered_exercises([upload]) for upload in uploads)

    def _answered_exercises(self, uploads: Sequence[Upload]) -> set[str]:
        """Return the IDs of the exercises that these notebooks answer. An unusable notebook answers none."""
        answered: set[str] = set()
        for upload in uploads:
            lab = self.labs[str(content(upload).lab)]
            try:
                notebook = notebooks.read(lab, _notebook_path(upload))
            except ValueError:
                continue
            answered.update(exercise for exercise, _ in notebook.content.written)
        return answered


def content(upload: Upload) -> Content:
    """Return the upload's ``Content``, which is empty if the file was not examined."""
    return upload.file.content or Content()


def _notebook_path(upload: Upload) -> Path:
    return Path(str(content(upload).notebook))


def _cells(uploads: Sequence[Upload]) -> list[Cell]:
    return [cell for upload in uploads for cell in read_notebook(_notebook_path(upload))]


def _is_in_home(upload: Upload) -> bool:
    return upload.file.changed is not None


def _is_dated(upload: Upload) -> bool:
    """Return True if the upload's attempt is known, from a time or from Canvas's late mark."""
    if upload.origin.service == "canvas":
        return True
    time, _ = parse_time(upload.time)
    return time is not None


def _without_identical_copies(programs: Sequence[Upload]) -> list[Upload]:
    """Keep the first file with each name and text, so that a backup cannot set the submission time."""
    originals: dict[tuple[str, str], Upload] = {}
    for program in programs:
        originals.setdefault((_name(program), _source(program)), program)
    return [program for program in programs if program in originals.values()]


def _is_python_file(upload: Upload, lab: str) -> bool:
    """Return True for a Python file, unless it belongs to another lab, which may use the same names."""
    is_in_other_lab = is_in_course_copy(upload) and upload.file.parts[-2] != lab
    return bool(content(upload).program) and not is_in_other_lab


def _source(upload: Upload) -> str:
    """Return the text of a Python file, or "" if it is unusable. Grading reports such a file."""
    try:
        return read_file(Path(str(content(upload).program)))
    except ValueError:
        return ""


def _is_program(upload: Upload, lab: str, project: Project) -> bool:
    """Return True if the file has the project's expected name, or defines one of the project's classes."""
    path = content(upload).program
    if path is None or not _is_python_file(upload, lab):
        return False
    try:
        return _name(upload) == project.file or project.is_named_in(read_file(path))
    except ValueError:  # the file is unusable, so a similar name is the only evidence
        return _name(upload).lower().startswith(project.file.removesuffix(".py"))


def _name(upload: Upload) -> str:
    """Return the original file name that the student chose."""
    is_in_archive = upload.file.outer is not None and upload.file.outer.parts != upload.file.parts
    if upload.name and not is_in_archive:
        return upload.name
    return upload.file.parts[-1]


def _other_work(uploads: Sequence[Upload]) -> list[Upload]:
    """Return the files that are not notebooks but may hold the student's work."""
    return [upload for upload in uploads if not upload.file.is_notebook and not _is_accessory(upload)]


def _is_accessory(upload: Upload) -> bool:
    """Return True for a file that is not student work, such as a receipt or a README."""
    name = upload.file.parts[-1]
    is_receipt = upload.origin.service == "blackboard" and not upload.name and name.endswith(".txt")
    is_known = name in ("timestamp.txt", MANIFEST, "README.md") or bool(content(upload).manifest)
    return is_receipt or is_in_course_copy(upload) or is_known


def _names(uploads: Sequence[Upload]) -> str:
    return listed((upload.file.parts[-1] for upload in uploads), most=3)


def _earlier_attempt_note(names: str) -> str:
    return f"{names} was taken from an earlier attempt, as the latest lacks it"


def _later_attempt_note(uploads: Sequence[Upload]) -> str:
    return f"a later attempt has no notebook ({_names(uploads)}), so an earlier one counts"


def _unused_path(folder: Path, stem: str, suffix: str) -> Path:
    """Return the first of "name.py", "name (2).py", ... that does not exist in `folder`."""
    path = folder / f"{stem}{suffix}"
    number = 1
    while path.exists():
        number += 1
        path = folder / f"{stem} ({number}){suffix}"
    return path
