"""Move a staged submission into the student's folder, and back up the previous submission, if any.

A staged submission has been assembled in a temporary folder. An ``Origin`` holds its metadata and warnings.
"""

from __future__ import annotations

import json
import shutil
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

from grading.classroom import fingerprints
from grading.classroom.grade import answers_digest
from grading.classroom.identity import Origin, origin_path, read_origin
from grading.classroom.local_results import manifests_in, save_manifest
from grading.classroom.notebooks import notebook_files, own_documents
from grading.classroom.optional import ignored_notebooks
from grading.classroom.submissions import Location, Submission, read_submission
from grading.content.course import CourseLab
from grading.lms.uploads import joined, listed

PREVIOUS = ".previous"
TIME = "timestamp.txt"


@dataclass(frozen=True, slots=True)
class Delivery:
    """Moves one submission from the folder `staged` to its destination, `folder`."""

    lab: CourseLab
    staged: Path
    folder: Path
    is_home: bool = False
    """True if the submission comes from a home directory.

    The submission time is then the time of the last save. If no graded answer has changed, the previous
    submission time is kept.
    """
    is_correction: bool = False
    """True for ``collect --student``, which may replace even a newer submission.

    The previous submission time is kept unless a new time is supplied.
    """
    has_times: bool = False
    """True for ``collect --times``. Earlier warnings about a missing submission time then no longer apply."""

    def run(self) -> str:
        """Move the submission into place, and return "new", "unchanged" or "replaced".

        Raises ValueError if the existing submission is newer.
        """
        outcome = "new"
        if self.folder.exists():
            if _contents(self.folder) == _contents(self.staged):
                return self._leave_unchanged()
            old = self._read(self.folder)
            self._keep_other_notebooks(old)
            new = self._read(self.staged)
            is_same = answers_digest(old) == answers_digest(new)
            self._inherit(old, self._graded_digest(old) == self._graded_digest(new))
            if _contents(self.folder) == _contents(self.staged):
                return self._leave_unchanged()
            if not self.is_correction and self._is_outdated(old, is_same):
                raise ValueError(f"{self.folder.parent.name} already has a later submission")
            backups = (self.folder.parent / PREVIOUS / f"{self.lab.name}-{n}" for n in count(1))
            backup = next(path for path in backups if not path.exists())
            backup.parent.mkdir(exist_ok=True)
            self.folder.rename(backup)
            outcome = "replaced"
        self.folder.parent.mkdir(exist_ok=True)
        origin_path(self.staged).replace(origin_path(self.folder))
        self.staged.rename(self.folder)
        return outcome

    def note_unreadable(self) -> None:
        """Warn in the existing submission's metadata that a newer upload had no usable notebook."""
        old, new = self._read(self.folder), self._read(self.staged)
        backups = (self.folder.parent / PREVIOUS).glob(f"{self.lab.name}-*")
        was_replaced = not new.origin.upload_number and not all(map(notebook_files, backups))
        if self._is_outdated(old, is_same=False):
            return
        if not old.notebooks:
            write_origin(self.folder, replace(old.origin, uncollected=new.origin.uncollected))
        elif not was_replaced:
            reason = joined([new.origin.notes, new.origin.uncollected])
            note = f"this earlier submission counts, because {reason}"
            if note not in old.origin.history_notes:
                notes = joined([old.origin.history_notes, note])
                write_origin(self.folder, replace(old.origin, history_notes=notes))

    def _leave_unchanged(self) -> str:
        """Keep the submission and its time, but take over any new local results."""
        for notebook in notebook_files(self.folder) if (manifests := manifests_in(self.staged)) else ():
            save_manifest(manifests.values(), notebook)
        return "unchanged"

    def _read(self, folder: Path) -> Submission:
        return read_submission(Location("", self.lab.name, self.lab.id, folder), self.lab)

    def _graded_digest(self, submission: Submission) -> str:
        """Return a digest of the answers that can affect the grade."""
        cells = {notebook.number: notebook.content.cells for notebook in submission.notebooks}
        ignored = ignored_notebooks(self.lab, cells)
        graded = tuple(notebook for notebook in submission.notebooks if notebook.number not in ignored)
        return answers_digest(replace(submission, notebooks=graded))

    def _keep_other_notebooks(self, old: Submission) -> None:
        """Copy each notebook from the `old` submission, unless the student has resubmitted that notebook."""
        present = {one.number for one in self._read(self.staged).notebooks}
        kept = [one.path for one in old.notebooks if one.number not in present]
        for path in kept:
            names = (self.staged / f"{path.stem}{' (earlier)' * n}.ipynb" for n in count())
            copy = next(name for name in names if not name.exists())
            shutil.copyfile(path, copy)
            save_manifest(manifests_in(path.parent).values(), copy)
        if kept:
            origin = read_origin(self.staged)
            note = "the latest submission lacks some notebooks, so these were taken from the one before"
            write_origin(self.staged, replace(origin, notes="; ".join(filter(None, [origin.notes, note]))))

    def _inherit(self, old: Submission, is_same: bool) -> None:
        """Copy the student's identifiers from the `old` submission to the staged one.

        A staged submission without a reliable time also inherits the old time in two cases: the answers are
        unchanged (`is_same`), or the submission is an instructor's correction.
        """
        new, before = self._read(self.staged), old.origin
        history = "" if self.is_correction else before.history_notes if is_same else self._compared(old, new)
        known = new.origin if new.origin.known_as else before
        origin = replace(
            new.origin if new.origin.service else before,
            name=(known.name if known.known_as else "") or new.origin.name or before.name,
            email=new.origin.email or before.email,
            known_as=known.known_as,
            section=new.origin.section or before.section,
            notes=new.origin.notes,
            time_notes=new.origin.time_notes,
            history_notes=history,
            due=new.origin.due or before.due,
            uncollected="",
        )
        has_time = (self.staged / TIME).exists() and not self.is_home
        if not has_time and (is_same or self.is_correction):
            if (self.folder / TIME).is_file():
                shutil.copyfile(self.folder / TIME, self.staged / TIME)
            if (self.folder / TIME).is_file() or not self.has_times:
                has_new_doubt = self.has_times and origin.time_notes
                origin = origin if has_new_doubt else replace(origin, time_notes=before.time_notes)
        write_origin(self.staged, origin)

    def _compared(self, old: Submission, new: Submission) -> str:
        """Return warnings about replacing `old` with `new`, which has different answers."""
        notes = []
        if lost := sorted(_answered(old) - _answered(new)):
            notes.append(f"the submission that it replaced answers {listed(lost)}, and this one does not")
        if old.notebooks and new.handed_in and new.handed_in == old.handed_in:
            notes.append("its answers have changed, but its time has not; is the times file current?")
        return joined(notes)

    def _is_outdated(self, old: Submission, is_same: bool) -> bool:
        """Return True if the staged submission is older than `old`, the one already collected."""
        new = self._read(self.staged)
        if new.origin.upload_number != old.origin.upload_number and new.origin.upload_number:
            return new.origin.upload_number < old.origin.upload_number
        if (is_same and self._documents(old) == self._documents(new)) or not old.notebooks:
            return False
        if new.handed_in and old.handed_in and new.handed_in != old.handed_in:
            return new.handed_in < old.handed_in
        backups = map(self._read, (self.folder.parent / PREVIOUS).glob(f"{self.lab.name}-*"))
        earlier = [(answers_digest(one), self._documents(one)) for one in backups]
        return (answers_digest(new), self._documents(new)) in earlier

    def _documents(self, submission: Submission) -> set[str]:
        return {text for one in submission.notebooks for text in own_documents(self.lab, one)}


def write_origin(folder: Path, origin: Origin) -> None:
    """Save `origin` as the metadata of the submission in `folder`."""
    origin_path(folder).write_text(json.dumps(origin.encoded()), encoding="utf-8")


def _answered(submission: Submission) -> set[str]:
    return {exercise for one in submission.notebooks for exercise, _ in one.content.written}


def _contents(folder: Path) -> list[bytes]:
    paths = set(fingerprints.submitted_files(folder)).difference(manifests_in(folder))
    return sorted(map(fingerprints.content_of, paths))
