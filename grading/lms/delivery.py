"""Move a new submission into the student's folder. This is the last step of ``collect``.

The new submission is *staged*: it has been assembled in a temporary folder. If ``ada/09_raft/`` exists:

- The same files again leave it unchanged, so ``collect`` can safely be run twice.
- An older submission is refused, unless it is collected with ``--student``.
- Any other replaces it, and the old one moves to a backup such as ``ada/.previous/09_raft-1/``. The new one
  first inherits the notebooks and identifiers that it lacks.

A submission from a student's home directory, as on a JupyterHub, was never uploaded. Its only time is that of
the *last save* of its files, which is unreliable. A replacement gets this submission time:

    its own time              graded answers    --student    time used
    reliable                  any               any          its own
    missing, or a last save   unchanged         any          the old one, if there is one
    missing, or a last save   changed           yes          the old one, if there is one
    missing, or a last save   changed           no           its own, if it has one

A submission's ``Origin`` has the student's identifiers, and warnings for the instructor: `time_notes` about
its time, `history_notes` from comparing it with an earlier submission, and `notes` about anything else.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import count
from pathlib import Path

from grading.classroom import fingerprints
from grading.classroom.identity import Origin, origin_path, read_origin
from grading.classroom.local_results import manifests_in, save_manifest
from grading.classroom.notebooks import notebook_files
from grading.classroom.submissions import Location, Submission, read_submission
from grading.content.course import CourseLab
from grading.lms.resubmission import graded_digest, is_outdated, merged_origin, replacement_warnings
from grading.lms.uploads import joined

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
    """True if the submission comes from a home directory, so that its time is only that of the last save."""
    is_correction: bool = False
    """True for ``collect --student``, which may replace even a newer submission."""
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
        self._inherit_metadata(old)
        # The notebooks and metadata that were just copied may have been the only difference.
        if _contents(self.folder) == _contents(self.staged):
            return self._leave_unchanged()

        if not self.is_correction and is_outdated(self.lab, old, self._read(self.staged), self._replaced()):
            raise ValueError(f"{self.folder.parent.name} already has a later submission")
        self._back_up()
        self._move_into_place()
        return "replaced"

    def note_unreadable(self) -> None:
        """Warn in the existing submission's metadata that a newer upload had no usable notebook.

        ``collect`` calls this instead of `run`, so that such an upload never replaces a submission.
        """
        old = self._read(self.folder)
        new = self._read(self.staged)
        # Suppose that Ada's broken file was collected, and then replaced by a good one. Collecting the broken
        # file again should not warn. Its backup, which has no notebooks, is the sign of this case. Canvas
        # needs no such guess, because it numbers its uploads in order.
        was_seen_before = not new.origin.upload_number and self._has_backup_without_notebooks()

        if is_outdated(self.lab, old, new, self._replaced()):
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

    def _replaced(self) -> Iterator[Submission]:
        return map(self._read, self._backups())

    def _has_backup_without_notebooks(self) -> bool:
        return any(not notebook_files(backup) for backup in self._backups())

    def _read(self, folder: Path) -> Submission:
        location = Location(student="", assignment=self.lab.name, lab=self.lab.id, folder=folder)
        return read_submission(location, self.lab)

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

    def _inherit_metadata(self, old: Submission) -> None:
        """Give the staged submission the `old` one's identifiers, and perhaps its time (table above)."""
        new = self._read(self.staged)
        has_same_answers = graded_digest(self.lab, old) == graded_digest(self.lab, new)
        if self.is_correction:
            history_notes = ""
        elif has_same_answers:
            history_notes = old.origin.history_notes
        else:
            history_notes = replacement_warnings(old, new)
        origin = replace(merged_origin(old.origin, new.origin), history_notes=history_notes)

        has_reliable_time = (self.staged / TIME).exists() and not self.is_home
        if not has_reliable_time and (has_same_answers or self.is_correction):
            origin = replace(origin, time_notes=self._inherit_time(old.origin, new.origin))
        write_origin(self.staged, origin)

    def _inherit_time(self, old: Origin, new: Origin) -> str:
        """Copy the old timestamp file, if any. Return the warnings about the time that then apply."""
        has_old_time = (self.folder / TIME).is_file()
        if has_old_time:
            shutil.copyfile(self.folder / TIME, self.staged / TIME)

        if not self.has_times:
            return old.time_notes
        if has_old_time:  # its warnings stay, unless the times file led to new ones
            return new.time_notes or old.time_notes
        return new.time_notes  # the old warnings about a missing time no longer apply


def write_origin(folder: Path, origin: Origin) -> None:
    """Save `origin` as the metadata of the submission in `folder`."""
    origin_path(folder).write_text(json.dumps(origin.encoded()), encoding="utf-8")


def _contents(folder: Path) -> list[bytes]:
    """Return the contents of a submission's files, regardless of their names and without the manifests."""
    paths = set(fingerprints.submitted_files(folder)).difference(manifests_in(folder))
    return sorted(map(fingerprints.content_of, paths))
