"""Move a new submission into the student's folder. This is the last step of ``collect``.

The new submission is *staged*: it has been assembled in a temporary folder. If ``ada/09_raft/`` exists:

- The same files again leave it unchanged, so ``collect`` can safely be run twice.
- An older submission is refused, unless it is collected with ``--student``.
- Any other replaces it, and the old one moves to a backup such as ``ada/.previous/09_raft-1/``. The new one
  first inherits the notebooks and identifiers that it lacks.

Each submission has a timestamp file, and an ``Origin`` with identifiers and warnings for the instructor.
Its `time_notes` warn about the time, `history_notes` about resubmissions, and `notes` about anything else.
Answers are compared by a digest of the student's code, because merely running a notebook changes its file.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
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
"""The subfolder of a student's folder that holds the backups of replaced submissions."""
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
        if not self.folder.exists():
            self._move_into_place()
            return "new"
        if _contents(self.folder) == _contents(self.staged):
            return self._leave_unchanged()

        old = self._read(self.folder)
        self._inherit_missing_notebooks(old)
        new = self._read(self.staged)
        has_same_answers = answers_digest(old) == answers_digest(new)
        has_same_graded_answers = self._graded_digest(old) == self._graded_digest(new)
        self._inherit_metadata(old, has_same_graded_answers)
        # The notebooks and metadata that were just copied may have been the only difference.
        if _contents(self.folder) == _contents(self.staged):
            return self._leave_unchanged()

        if not self.is_correction and self._is_outdated(old, has_same_answers):
            raise ValueError(f"{self.folder.parent.name} already has a later submission")
        self._back_up()
        self._move_into_place()
        return "replaced"

    def note_unreadable(self) -> None:
        """Warn in the existing submission's metadata that a newer upload had no usable notebook."""
        old = self._read(self.folder)
        new = self._read(self.staged)
        # An unusable upload may have been collected once and replaced since, which leaves a backup without
        # notebooks. Unless Canvas's upload number shows its age, assume that this is that upload again.
        was_seen_before = not new.origin.upload_number and self._has_backup_without_notebooks()

        if self._is_outdated(old, has_same_answers=False):
            return
        if not old.notebooks:  # neither is usable, so only update the reason
            write_origin(self.folder, replace(old.origin, uncollected=new.origin.uncollected))
        elif not was_seen_before:
            reason = joined([new.origin.notes, new.origin.uncollected])
            note = f"this earlier submission counts, because {reason}"
            if note not in old.origin.history_notes:
                notes = joined([old.origin.history_notes, note])
                write_origin(self.folder, replace(old.origin, history_notes=notes))

    def _leave_unchanged(self) -> str:
        """Keep the submission and its time, but update its manifests.

        A manifest records the results of the checks on the student's machine. It does not affect the points.
        """
        if manifests := manifests_in(self.staged):
            for notebook in notebook_files(self.folder):
                save_manifest(manifests.values(), notebook)
        return "unchanged"

    def _move_into_place(self) -> None:
        self.folder.parent.mkdir(exist_ok=True)
        origin_path(self.staged).replace(origin_path(self.folder))
        self.staged.rename(self.folder)

    def _back_up(self) -> None:
        paths = (self.folder.parent / PREVIOUS / f"{self.lab.name}-{number}" for number in count(1))
        backup = next(path for path in paths if not path.exists())
        backup.parent.mkdir(exist_ok=True)
        self.folder.rename(backup)

    def _backups(self) -> Iterator[Path]:
        return (self.folder.parent / PREVIOUS).glob(f"{self.lab.name}-*")

    def _has_backup_without_notebooks(self) -> bool:
        return any(not notebook_files(backup) for backup in self._backups())

    def _read(self, folder: Path) -> Submission:
        location = Location(student="", assignment=self.lab.name, lab=self.lab.id, folder=folder)
        return read_submission(location, self.lab)

    def _graded_digest(self, submission: Submission) -> str:
        """Return a digest of the answers that can affect the grade."""
        cells = {notebook.number: notebook.content.cells for notebook in submission.notebooks}
        ignored = ignored_notebooks(self.lab, cells)
        graded = tuple(notebook for notebook in submission.notebooks if notebook.number not in ignored)
        return answers_digest(replace(submission, notebooks=graded))

    def _inherit_missing_notebooks(self, old: Submission) -> None:
        """Copy each notebook from the `old` submission, unless the student has resubmitted that notebook."""
        resubmitted = {notebook.number for notebook in self._read(self.staged).notebooks}
        missing = [notebook.path for notebook in old.notebooks if notebook.number not in resubmitted]
        for path in missing:
            copy = self.staged / f"{path.stem}.ipynb"
            while copy.exists():
                copy = copy.with_stem(f"{copy.stem} (earlier)")
            shutil.copyfile(path, copy)
            save_manifest(manifests_in(path.parent).values(), copy)
        if missing:
            origin = read_origin(self.staged)
            note = "the latest submission lacks some notebooks, so these were taken from the one before"
            write_origin(self.staged, replace(origin, notes="; ".join(filter(None, [origin.notes, note]))))

    def _inherit_metadata(self, old: Submission, has_same_graded_answers: bool) -> None:
        """Copy the student's identifiers from the `old` submission to the staged one.

        A staged submission without a reliable time also inherits the old time in two cases: the graded
        answers are unchanged, or the submission is an instructor's correction.
        """
        new = self._read(self.staged)
        origin = _merged_origin(old.origin, new.origin)
        origin = replace(origin, history_notes=self._history_notes(old, new, has_same_graded_answers))

        has_reliable_time = (self.staged / TIME).exists() and not self.is_home
        if not has_reliable_time and (has_same_graded_answers or self.is_correction):
            origin = self._inherit_time(old.origin, origin)
        write_origin(self.staged, origin)

    def _inherit_time(self, old: Origin, new: Origin) -> Origin:
        """Copy the old timestamp file, if any. Return `new` with the time warnings that then apply."""
        has_old_time = (self.folder / TIME).is_file()
        if has_old_time:
            shutil.copyfile(self.folder / TIME, self.staged / TIME)

        # A times file clears old warnings about a missing time, and its own warnings replace any old ones.
        if self.has_times and (not has_old_time or new.time_notes):
            return new
        return replace(new, time_notes=old.time_notes)

    def _history_notes(self, old: Submission, new: Submission, has_same_graded_answers: bool) -> str:
        """Return the warnings about replacing `old` with `new`."""
        if self.is_correction:
            return ""
        if has_same_graded_answers:
            return old.origin.history_notes

        notes = []
        if lost := sorted(_answered_exercises(old) - _answered_exercises(new)):
            notes.append(f"the submission that it replaced answers {listed(lost)}, and this one does not")
        if old.notebooks and new.handed_in and new.handed_in == old.handed_in:
            notes.append("its answers have changed, but its time has not; is the times file current?")
        return joined(notes)

    def _is_outdated(self, old: Submission, has_same_answers: bool) -> bool:
        """Return True if the staged submission is older than `old`, the one already collected."""
        new = self._read(self.staged)
        # Canvas numbers its uploads in increasing order.
        if new.origin.upload_number and new.origin.upload_number != old.origin.upload_number:
            return new.origin.upload_number < old.origin.upload_number

        is_same_work = has_same_answers and self._student_prose(old) == self._student_prose(new)
        if is_same_work or not old.notebooks:
            return False
        if new.handed_in and old.handed_in and new.handed_in != old.handed_in:
            return new.handed_in < old.handed_in
        return self._matches_a_backup(new)

    def _matches_a_backup(self, submission: Submission) -> bool:
        """Return True if the same work was collected before, and has been replaced since."""
        backups = map(self._read, self._backups())
        replaced_work = [(answers_digest(backup), self._student_prose(backup)) for backup in backups]
        return (answers_digest(submission), self._student_prose(submission)) in replaced_work

    def _student_prose(self, submission: Submission) -> set[str]:
        """Return the prose that the student wrote, such as a project's design document."""
        return {text for notebook in submission.notebooks for text in own_documents(self.lab, notebook)}


def write_origin(folder: Path, origin: Origin) -> None:
    """Save `origin` as the metadata of the submission in `folder`."""
    origin_path(folder).write_text(json.dumps(origin.encoded()), encoding="utf-8")


def _merged_origin(old: Origin, new: Origin) -> Origin:
    """Return the `new` metadata, with any identifiers that only the `old` submission has."""
    # A name that comes with further identifiers, as from a roster, is preferred.
    identified = new if new.known_as else old
    preferred_name = identified.name if identified.known_as else ""
    return replace(
        new if new.service else old,  # only a service such as Canvas supplies a new user ID
        name=preferred_name or new.name or old.name,
        email=new.email or old.email,
        known_as=identified.known_as,
        section=new.section or old.section,
        notes=new.notes,
        time_notes=new.time_notes,
        due=new.due or old.due,
        uncollected="",
    )


def _answered_exercises(submission: Submission) -> set[str]:
    return {exercise for notebook in submission.notebooks for exercise, _ in notebook.content.written}


def _contents(folder: Path) -> list[bytes]:
    """Return the contents of a submission's files, regardless of their names and without the manifests."""
    paths = set(fingerprints.submitted_files(folder)).difference(manifests_in(folder))
    return sorted(map(fingerprints.content_of, paths))
