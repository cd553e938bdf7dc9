"""Move a new submission into the student's folder. This is the last step of ``collect``.

The new submission is *staged*: it has been assembled in a temporary folder. If ``ada/09_raft/`` exists:

- The same files again leave it unchanged, so ``collect`` can safely be run twice.
- An older submission is only stored as a backup, unless it is collected with ``--student``.
- Any other replaces it, and the old one moves to a backup such as ``ada/.previous/09_raft-1/``. The new one
  first inherits the notebooks and identifiers that it lacks.

A submission from a student's home directory, as on a JupyterHub, was never uploaded. Its only time is that of
the *last save* of its files, which is unreliable. A replacement gets this submission time:

    its own time              graded answers    --student    time used
    reliable                  any               any          its own
    missing, or a last save   unchanged         any          the old one, if there is one
    missing, or a last save   changed           yes          the old one, if there is one
    missing, or a last save   changed           no           its own, if it has one

A last save is late only if the work differs from an earlier collection: see ``home_log``.
``grade`` may still use the time of a backup that has the same required work: see ``history``.

A submission's ``Origin`` has the student's identifiers, and warnings for the instructor: `time_notes` about
its time, `history_notes` from comparing it with an earlier submission, and `notes` about anything else.
"""

import shutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, tzinfo
from pathlib import Path

from grading.classroom.people.identity import FILE_TIME, UNCERTAIN_TIME, Origin, origin_path, read_origin
from grading.classroom.reading import fingerprints
from grading.classroom.reading.earlier_attempts import Timing, counted_timing
from grading.classroom.reading.local_results import manifests_in, save_manifest
from grading.classroom.reading.notebooks import notebook_files
from grading.classroom.reading.program_files import python_files
from grading.classroom.reading.submissions import Submission
from grading.classroom.reading.submitted_notebook import Notebook
from grading.classroom.reading.timestamps import is_whole_day
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import joined
from grading.lms.collecting.history import TIME, History, uploaded_notebooks, write_origin
from grading.lms.collecting.interruptions import journaled
from grading.lms.collecting.resubmission import (
    compare_work,
    is_earlier,
    is_outdated,
    merged_origin,
    replacement_warnings,
    uploaded_files,
)
from labkit.course.program.projects.student_files import (
    ascii_outline,
    encoding_problem,
    read_file,
    read_for_comparison,
)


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
    is_time_listed: bool = False
    """True if the only source of the time is a table that the instructor may correct."""
    is_listed_home: bool = False
    """True if the submission comes from a home directory, and the times file has its time."""
    last_collected: datetime | None = None
    """If `is_home`, the last time when a collection found the contents of `folder` there, or no work."""
    zone: tzinfo | None = None

    def run(self) -> str:
        """Move the submission into place, and return "new", "unchanged" or "replaced".

        Raises ValueError if the existing submission is newer.
        """
        self._reuse_conversions()
        if not self.folder.exists():
            if self.last_collected:
                new = self._read(self.staged)
                write_origin(self.staged, replace(new.origin, changed_after=self._changed_after(new)))
            self._move_into_place()
            return "new"
        if _contents(self.folder) == _contents(self.staged):
            return self._leave_unchanged()

        old = self._read(self.folder)
        new = self._read(self.staged)
        settles_file_time = (
            self.is_listed_home
            and old.origin.time_source == FILE_TIME
            and compare_work(self.lab, old, new).is_same
        )
        may_be_earlier = old.notebooks and not (self.is_correction or self.is_home or settles_file_time)
        if may_be_earlier and is_earlier(new, old) and not self._is_same_upload(old, new):
            return self._add_earlier(old, new)

        resubmitted = uploaded_notebooks(new)
        _inherit(self.staged, [notebook for notebook in old.notebooks if notebook.number not in resubmitted])
        self._inherit_metadata(old)
        # The notebooks and metadata that were just copied may have been the only difference.
        if _contents(self.folder) == _contents(self.staged):
            return self._leave_unchanged()

        new = self._read(self.staged)
        if not self.is_correction and is_outdated(self.lab, old, new, self._replaced()):
            raise self._outdated()
        if self.is_correction and new.handed_in == old.handed_in:
            self._keep_counted_time(old)
        backup = replace(old.origin, is_superseded=self._is_same_upload(old, new))
        if settles_file_time:
            backup = replace(backup, is_superseded=True, time_notes="the times file has replaced its time")
        with journaled(self.folder, self.history.next_backup()):
            self.history.store(self.folder, backup)
            self._move_into_place()
        return "replaced"

    @property
    def history(self) -> History:
        """The backups of the submission."""
        return History(self.lab, self.folder, self.zone)

    def store_as_earlier(self) -> None:
        """Store the staged submission as an earlier attempt, unless it is stored already."""
        self._reuse_conversions()
        new = self._read(self.staged)
        stored = (backup for backup in self._replaced() if not backup.origin.is_superseded)
        copies = [backup for backup in stored if self._is_same_upload(backup, new)]
        if any(new.handed_in in (copy.handed_in, None) for copy in copies):
            return
        for copy in copies:
            write_origin(copy.folder, replace(copy.origin, is_superseded=True))
        self.history.store(self.staged, new.origin)

    def _reuse_conversions(self) -> None:
        """Replace each staged file that is not UTF-8 with its stored conversion, which is the same work."""
        for path in filter(encoding_problem, python_files(self.staged)):
            outline = ascii_outline(read_for_comparison(path))
            for folder in [*self.history.backups(), self.folder]:
                stored = folder / path.name
                with suppress(ValueError):  # it is missing, or has not been converted
                    if not stored.is_symlink() and ascii_outline(read_file(stored)) == outline:
                        shutil.copyfile(stored, path)

    def _add_earlier(self, current: Submission, earlier: Submission) -> str:
        """Store an attempt that was collected out of order. Raises ValueError unless it adds a notebook."""
        if earlier.handed_in and current.handed_in and earlier.handed_in >= current.handed_in:
            (self.staged / TIME).unlink()  # the times file has only the time of the latest attempt
        self.store_as_earlier()

        attempts = [version for version in self.history.versions() if not version.origin.is_superseded]
        stored = [notebook for attempt in attempts for notebook in uploaded_notebooks(attempt).values()]
        stored_contents = {notebook.path.read_bytes() for notebook in stored}
        missing = {notebook.number: notebook for notebook in stored}  # the latest version of each
        for notebook in current.notebooks:
            data = notebook.path.read_bytes()
            is_from_backup = notebook.number in current.origin.inherited and data in stored_contents
            if is_from_backup and data != missing[notebook.number].path.read_bytes():
                notebook.path.unlink()
            else:
                missing.pop(notebook.number, None)
        if not missing:
            raise self._outdated()
        _inherit(self.folder, list(missing.values()))
        return "replaced"

    def _outdated(self) -> ValueError:
        return ValueError(f"{self.folder.parent.name} already has a later submission")

    def _is_same_upload(self, old: Submission, new: Submission) -> bool:
        """Return True if `new` is `old` collected again, rather than another attempt."""
        has_other_number = old.origin.upload_number != new.origin.upload_number
        if has_other_number or old.origin.marked_late != new.origin.marked_late:
            return False
        has_other_time = old.handed_in and new.handed_in and old.handed_in != new.handed_in
        may_be_corrected = self.is_time_listed or self.is_home or old.origin.time_notes
        if has_other_time and not may_be_corrected:
            return False
        return uploaded_files(old) == uploaded_files(new)

    def _keep_counted_time(self, old: Submission) -> None:
        """If an earlier attempt's time counted for `old`, store the corrected files under that time too."""
        time, origin = counted_timing(self.lab, old.notebooks, Timing(old.handed_in, old.origin), self.zone)
        if not origin.time_from:
            return
        copy = Path(shutil.copytree(self.staged, self.staged.with_name("earlier")))
        (copy / TIME).unlink(missing_ok=True)
        if time:
            (copy / TIME).write_text(f"{time.isoformat()}\n", encoding="utf-8")
        self.history.store(copy, replace(origin, inherited=()))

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

    def _replaced(self) -> Iterator[Submission]:
        return map(self._read, self.history.backups())

    def _has_backup_without_notebooks(self) -> bool:
        return any(not notebook_files(backup) for backup in self.history.backups())

    def _read(self, folder: Path) -> Submission:
        return self.history.read(folder)

    def _inherit_metadata(self, old: Submission) -> None:
        """Give the staged submission the `old` one's identifiers, and perhaps its time (table above)."""
        new = self._read(self.staged)
        has_same_answers, is_edited = compare_work(self.lab, old, new)
        if self.is_home and is_edited and new.handed_in == old.handed_in:
            # Deleting a file leaves no time, so that of this collection is the only upper bound.
            (self.staged / TIME).write_text(f"{datetime.now(UTC).isoformat()}\n", encoding="utf-8")
            new = self._read(self.staged)
        if self.is_correction:
            history_notes = ""
        elif has_same_answers:
            history_notes = old.origin.history_notes
        else:
            history_notes = replacement_warnings(old, new)
        origin = replace(merged_origin(old.origin, new.origin), history_notes=history_notes)

        has_reliable_time = (self.staged / TIME).exists() and not self.is_home
        if not has_reliable_time and (self.is_correction or (has_same_answers and _is_time_valid(old, new))):
            origin = replace(origin, time_notes=self._inherit_time(old.origin, new.origin))
            if (self.folder / TIME).is_file():
                origin = replace(
                    origin, time_source=old.origin.time_source, changed_after=old.origin.changed_after
                )
        elif self.is_home:
            if has_same_answers:
                origin = replace(origin, changed_after=old.origin.changed_after)
            elif is_edited and old.notebooks:
                origin = replace(origin, changed_after=self._changed_after(new))
        elif _has_stale_time(old, new, has_same_answers=has_same_answers) and not self.is_correction:
            origin = replace(origin, time_source=UNCERTAIN_TIME)
        is_from_home = new.origin.is_from_home or (self.is_correction and old.origin.is_from_home)
        origin = replace(origin, is_listed_home=is_from_home and origin.time_source != FILE_TIME)
        write_origin(self.staged, origin)

    def _changed_after(self, new: Submission) -> str:
        """Return the time of the last collection, if the files of `new` were saved after it."""
        if self.last_collected and new.handed_in and self.last_collected < new.handed_in:
            return self.last_collected.isoformat()
        return ""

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


def _has_stale_time(old: Submission, new: Submission, *, has_same_answers: bool) -> bool:
    """Return True if `new` has the exact time of an attempt with other answers, as from an old times file."""
    if (
        not old.notebooks
        or not new.handed_in
        or new.handed_in != old.handed_in
        or is_whole_day(new.handed_in)
    ):
        return False
    was_stale = old.origin.time_source == UNCERTAIN_TIME and bool(old.origin.history_notes)
    return was_stale or not has_same_answers


def _is_time_valid(old: Submission, new: Submission) -> bool:
    """Return False if the `old` time does not apply to `new`, although their answers are the same."""
    if new.origin.marked_late and not old.origin.marked_late:
        return False
    if not old.handed_in or not new.handed_in or old.origin.untimed == new.origin.untimed:
        return True
    # Other notebooks of a home directory are optional now.
    return set(old.origin.untimed).issubset(new.origin.untimed) and old.handed_in < new.handed_in


def _inherit(folder: Path, notebooks: Sequence[Notebook]) -> None:
    """Copy notebooks from an earlier submission to the one in `folder`, which lacks them."""
    if not notebooks:
        return
    for notebook in notebooks:
        copy = folder / f"{notebook.path.stem}.ipynb"
        while copy.exists():
            copy = copy.with_stem(f"{copy.stem} (earlier)")
        shutil.copyfile(notebook.path, copy)
        save_manifest(manifests_in(notebook.path.parent).values(), copy)

    origin = read_origin(folder)
    note = "the latest submission lacks some notebooks, so these were taken from the one before"
    notes = origin.notes if origin.inherited else joined([origin.notes, note])
    inherited = {*origin.inherited, *(notebook.number for notebook in notebooks)}
    write_origin(folder, replace(origin, notes=notes, inherited=tuple(sorted(inherited))))


def _contents(folder: Path) -> list[bytes]:
    """Return the contents of a submission's files, regardless of their names and without the manifests."""
    paths = set(fingerprints.submitted_files(folder)).difference(manifests_in(folder))
    return sorted(map(fingerprints.content_of, paths))
