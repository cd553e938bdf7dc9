"""Choose which of one student's notebooks make up their submission for each lab.

An upload is one submitted file. An attempt is the set of files that the student submitted at the same time.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, tzinfo
from itertools import count
from pathlib import Path

from grading.classroom import notebooks
from grading.classroom.local_results import save_manifest
from grading.classroom.notebooks import NOTEBOOKS_MAX
from grading.classroom.optional import ignored_notebooks
from grading.classroom.timestamps import parse_time
from grading.classroom.unread_files import wrong_format
from grading.content.course import CourseLab
from grading.lms.files import Content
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
        numbers: dict[Path | None, int] = {}
        cells: dict[int, list[Cell]] = {}
        for upload in self.used if self.lab.optional else ():
            with suppress(ValueError):
                notebook = notebooks.read(self.lab, Path(str(content(upload).notebook)))
                numbers[notebook.path] = notebook.number
                cells.setdefault(notebook.number, []).extend(notebook.content.cells)
        ignored = ignored_notebooks(self.lab, cells)
        kept = [upload for upload in self.used if numbers.get(content(upload).notebook) not in ignored]
        return [*kept, *self.programs]

    def write(self, folder: Path) -> None:
        """Copy the notebooks and programs to a new folder."""
        folder.mkdir()
        for upload in self.used:
            stem = safe_name(re.sub(r"(?i)\.ipynb(?:\.\w+)*$", "", upload.name or upload.file.parts[-1]))
            names = (folder / f"{stem}{f' ({n})' * (n > 1)}.ipynb" for n in count(1))
            notebook = next(path for path in names if not path.exists())
            shutil.copyfile(str(content(upload).notebook), notebook)
            save_manifest(self.manifests, notebook)
        for upload in self.programs:
            stem = safe_name(re.sub(r"(?i)\.py(?:\.txt)?$", "", _name(upload)))
            names = (folder / f"{stem}{f' ({n})' * (n > 1)}.py" for n in count(1))
            shutil.copyfile(str(content(upload).program), next(path for path in names if not path.exists()))


@dataclass(frozen=True)
class Chooser:
    """Groups a student's files by lab and attempt. If `only` is a lab number, other labs are skipped."""

    labs: Mapping[str, CourseLab]
    only: str
    ledger: Ledger
    zone: tzinfo | None

    def choices(self, own: Sequence[Upload]) -> list[Choice]:
        """Return a student's submission for each lab. Every candidate file is either used or reported."""
        self.ledger.enter(own, Fate.ATTRIBUTED)
        by_lab: dict[str, list[Upload]] = {}
        rejected, others = [], []
        for upload in (one for one in own if one.file.is_notebook):
            found = content(upload)
            if found.lab and found.lab in self.labs and self.only in ("", found.lab):
                by_lab.setdefault(found.lab, []).append(upload)
            elif found.problem:
                rejected.append((upload, found.problem))
            elif is_in_course_copy(upload):
                others.append(upload)
            elif found.lab in self.labs:
                rejected.append((upload, f"it is a notebook of lab {found.lab}, not of lab {self.only}"))
            else:
                rejected.append((upload, "it is not a notebook of this course"))
        notes = [self._reject([upload], reason) for upload, reason in rejected]
        if not by_lab:
            return self._without_notebook(own, others, notes)
        choices = [self._choice(self.labs[id], uploads, own) for id, uploads in self._started(by_lab).items()]
        for choice in choices:
            choice.notes += notes[:3]
            choice.manifests = [content(one).manifest for one in sorted(own, key=self._order, reverse=True)]
        return choices

    def _without_notebook(
        self, own: Sequence[Upload], others: Sequence[Upload], notes: list[str]
    ) -> list[Choice]:
        """Report the files of a student who has no usable notebook.

        `others` are notebooks of other labs in a copy of the course, and `notes` name the rejected notebooks.
        If the lab is known, return an empty submission, so that the tables show the student and the reason.
        """
        latest = max(own, key=self._order)
        is_idle_home = bool(others and latest.file.changed)
        if others and not notes:
            which = f"of lab {self.only}" if self.only else "of this course"
            notes = [self._reject(others[:1], f"it is not a notebook {which}, and this student has none")]
        files = [one for one in own if not one.file.is_notebook and not _is_accessory(one)]
        if not files and not notes:
            files = list(own)
        if files and not is_idle_home:
            notes = [*notes[:2], self._reject(files, wrong_format(len(files)))]
        if not self.only or is_idle_home:
            return []
        return [Choice(self.labs[self.only], latest, [], uncollected=joined(notes[:3]))]

    def _started(self, by_lab: dict[str, list[Upload]]) -> dict[str, list[Upload]]:
        """Drop unstarted labs, which are present when a student uploads the whole course folder."""
        started = {
            id: uploads
            for id, uploads in by_lab.items()
            if len(by_lab) == 1
            or any(one.file.changed or not is_in_course_copy(one) or self._answers(one) for one in uploads)
        }
        return started or by_lab

    def _choice(self, lab: CourseLab, uploads: Sequence[Upload], own: Sequence[Upload]) -> Choice:
        """Select the latest attempt, and fill in any missing notebooks from earlier attempts."""
        latest = max(uploads, key=self._order)
        choice, attempts = Choice(lab, latest, []), {self._order(latest): list[Upload]()}
        # Treat a file without a submission time as part of the latest attempt.
        for upload in uploads:
            is_dated = upload.origin.service == "canvas" or parse_time(upload.time)[0]
            attempts.setdefault(self._order(upload if is_dated else latest), []).append(upload)
        ordered = [attempt for _, attempt in sorted(attempts.items(), reverse=True)]
        for attempt in ordered:
            present = {id for one in choice.used for id in content(one).exercises}
            added = [one for one in attempt if present.isdisjoint(content(one).exercises)]
            if added and choice.used:
                choice.notes.append(
                    f"{_names(added)} was taken from an earlier attempt, as the latest lacks it"
                )
            choice.used += added
        if excess := choice.used[NOTEBOOKS_MAX:]:
            choice.notes.append(self._reject(excess, f"a submission is limited to {NOTEBOOKS_MAX} notebooks"))
            del choice.used[NOTEBOOKS_MAX:]
        entries = dict.fromkeys(one.entry for one in choice.used)
        if has_copies([one.file for one in choice.used if one.entry == entry] for entry in entries):
            paths = listed(one.file.path for one in choice.used)
            choice.notes.append(f"{paths} were taken to be one student's, but may be from different people")
        choice.used, notes = without_strays(lab, choice.used)
        choice.notes += notes
        if lab.project:
            own = sorted(own, key=lambda one: place(lab, one), reverse=True)
            self._add_programs(choice, [one for one in own if _is_program(one, lab.name, lab.project)])
            self._add_modules(choice, [one for one in own if _is_python_file(one, lab.name)])
            own = [one for one in own if one not in choice.programs]
        unused = [one for one in own if not one.file.is_notebook and not _is_accessory(one)]
        if later := [one for one in unused if self._order(one) > self._order(latest)]:
            choice.notes.append(
                f"a later attempt has no notebook ({_names(later)}), so an earlier one counts"
            )
        superseded = [one for attempt in ordered[1:] for one in attempt]
        answers = {id for one in choice.used for id in self._answers(one)} if superseded or unused else {""}
        answers |= set(lab.exercises if choice.programs else ())
        if lost := sorted({id for one in superseded for id in self._answers(one)} - answers):
            choice.notes.append(f"an earlier attempt answers {listed(lost)}, and the latest does not")
        elif unused and not answers:
            choice.notes.append(
                f"the notebook has no answers, but the student also submitted {_names(unused)}"
            )
        return choice

    def _add_programs(self, choice: Choice, programs: Sequence[Upload]) -> None:
        """Add the Python files from the latest attempt that includes Python files.

        Those files determine the submission time if the notebook is older and contains no answers.
        """
        if not programs:
            return
        last, notebook = max(programs, key=self._order), self._order(choice.latest)
        if self._order(last) < notebook and not last.file.changed:
            if any(map(self._answers, choice.used)):
                return  # the more recent notebook contains its own program
            choice.notes.append(f"{_names([last])} was taken from an earlier attempt, as the latest lacks it")
        latest = [one for one in programs if one.file.changed or self._order(one) == self._order(last)]
        # Leave out identical copies, so that a backup cannot set the submission time.
        first = {(_name(one), _source(one)): one for one in reversed(latest)}
        choice.programs = [one for one in latest if one in first.values()][:NOTEBOOKS_MAX]
        if self._order(last) <= notebook:
            return
        if not any(map(self._answers, choice.used)):
            choice.latest = last
        elif not last.file.changed:  # the grader prefers the notebook's own program
            choice.notes.append(
                f"a later attempt has no notebook ({_names([last])}), so an earlier one counts"
            )

    def _add_modules(self, choice: Choice, files: Sequence[Upload]) -> None:
        """Add the latest version of each Python file that the chosen notebooks and programs import.

        Files from an attempt after the chosen one are left out, so late work never counts as on time.
        """
        cells = [cell for one in choice.used for cell in read_notebook(Path(str(content(one).notebook)))]
        sources = [cell.source for cell in cells if is_in_program(cell) or is_embedded(cell)]
        sources += map(_source, choice.programs)
        chosen = self._order(choice.latest)
        in_time = [one for one in files if one.file.changed or self._order(one) <= chosen]
        # Within an attempt, the first file with a name wins, because `files` lists stray copies last.
        latest_first = sorted(in_time, key=self._order, reverse=True)
        by_name = {_name(one): one for one in reversed(latest_first)}
        for upload in choice.programs:
            by_name.pop(_name(upload), None)
        while sources:
            for name in (f"{one.name}.py" for one in imports_in("", sources.pop())):
                if (module := by_name.pop(name, None)) is None:
                    continue
                if self._order(module) < chosen and not module.file.changed:
                    if name in embedded_modules(cells):
                        continue
                    choice.notes.append(f"{name} was taken from an earlier attempt, as the latest lacks it")
                choice.notes += [
                    f"{one.file.path} was not collected: it differs from {module.file.path}"
                    for one in in_time
                    if (_name(one), self._order(one)) == (name, self._order(module))
                    and _source(one) != _source(module)
                ]
                choice.programs.append(module)
                sources.append(_source(module))

    def _order(self, upload: Upload) -> tuple[datetime, bool]:
        return moment(upload.time, self.zone), upload.origin.marked_late

    def _answers(self, upload: Upload) -> set[str]:
        found = content(upload)
        try:
            notebook = notebooks.read(self.labs[str(found.lab)], Path(str(found.notebook)))
        except ValueError:
            return set()
        return {exercise for exercise, _ in notebook.content.written}

    def _reject(self, uploads: Sequence[Upload], reason: str) -> str:
        self.ledger.reject(uploads, reason)
        return f"{_names(uploads)} {'was' if len(uploads) == 1 else 'were'} not collected: {reason}"


def content(upload: Upload) -> Content:
    """Return the upload's ``Content``, which is empty if the file was not examined."""
    return upload.file.content or Content()


def _is_python_file(upload: Upload, lab: str) -> bool:
    """Return True for a Python file, unless it belongs to another lab, which may use the same names."""
    return bool(content(upload).program) and not (is_in_course_copy(upload) and upload.file.parts[-2] != lab)


def _source(upload: Upload) -> str:
    """Return the text of a Python file, or "" if it is unusable. Grading reports such a file."""
    try:
        return read_file(Path(str(content(upload).program)))
    except ValueError:
        return ""


def _is_program(upload: Upload, lab: str, project: Project) -> bool:
    """Return True if the file has the project's expected name, or defines one of the project's classes."""
    if not _is_python_file(upload, lab):
        return False
    if copy := content(upload).program:
        with suppress(ValueError):
            return _name(upload) == project.file or project.is_named_in(read_file(copy))
    return bool(copy) and _name(upload).lower().startswith(project.file.removesuffix(".py"))


def _name(upload: Upload) -> str:
    """Return the original file name that the student chose."""
    is_in_archive = upload.file.outer is not None and upload.file.outer.parts != upload.file.parts
    return upload.file.parts[-1] if is_in_archive else upload.name or upload.file.parts[-1]


def _is_accessory(upload: Upload) -> bool:
    """Return True for a file that is not student work, such as a receipt or a README."""
    name = upload.file.parts[-1]
    is_receipt = upload.origin.service == "blackboard" and not upload.name and name.endswith(".txt")
    is_known = name in ("timestamp.txt", MANIFEST, "README.md") or bool(content(upload).manifest)
    return is_receipt or is_in_course_copy(upload) or is_known


def _names(uploads: Sequence[Upload]) -> str:
    return listed((upload.file.parts[-1] for upload in uploads), 3)
