"""Update each file in a learner's course folder. ``folder.update`` runs this with the folder locked.

- A missing file is copied, and an existing notebook is merged with its new version.
- Any other file is replaced by its new version. If the learner has edited it, it is first saved as, for
  example, ``checks.py.old``.
- A file that the course no longer has is deleted, unless it is a notebook or was edited.

To detect edits, the folder's *record* stores the digest of every version of a file that an update may have
written. A file that matches none of them was edited by the learner. These digests, computed by ``digest_of``,
are in ``record.known``. ``record.delivered`` has only the digest of each file's latest delivered version.

A *handout* is a version of the course that an instructor has prepared for a class. It may omit some labs.
"""

from __future__ import annotations

import errno
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from labkit.command.update import files
from labkit.command.update.cells import cells_of, digest_of
from labkit.command.update.course_files import (
    SYSTEM_FILES,
    is_handout,
    must_keep_handout,
)
from labkit.command.update.moves import hidden_files, is_loaded_as_checks, moved_files
from labkit.command.update.notebooks import ReleasedNotebook, update_notebook
from labkit.command.update.notes import lab_of_notes
from labkit.command.update.notices import Notice
from labkit.command.update.record import WHOLE_FILE, UpdateRecord, early_digests, is_newer, read_record
from labkit.command.update.unreleased import lab_of
from labkit.nodes.plain import counted
from labkit.notebook.course.folder import RECORD, lab_folders

BACKUPS = Path(".labkit", "backups")
NAMES_MAX = 3
"""The maximum number of file names to list in one error message."""
DISK_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)


def _lab_ids(course: Path) -> set[str]:
    return {lab_folder.name[:2] for lab_folder in lab_folders(course)}


class FolderUpdate:
    """One update of the learner's `folder` to this `version` of `course`.

    `sources` has the files to copy by *name*, the path within the course, such as "labs/09_raft/given.py".
    `downgrade` allows a version that is older than the folder's.
    """

    def __init__(
        self, course: Path, sources: Mapping[str, Path], folder: Path, version: str, downgrade: bool
    ) -> None:
        self.course = course
        self.sources = sources
        self.folder = folder
        self.version = version
        self.downgrade = downgrade
        self.is_new = not (folder / "labs").exists()
        self.notebooks = {
            name: ReleasedNotebook(path, version, cells_of(path))
            for name, path in self.sources.items()
            if path.suffix == ".ipynb"
        }
        self.record: UpdateRecord = read_record(folder)
        self.early_digests = early_digests()
        """The file digests of early releases, for folders without a record."""
        self.moves = moved_files(sources)
        """The new name of each file that the course has moved, by its old name."""

    def run(self) -> Iterator[Notice]:
        """Perform the update, and yield the messages for the learner."""
        if is_newer(self.record.version, self.version) and not self.downgrade:
            yield Notice(
                f"This folder was updated by labkit {self.record.version}, but the older {self.version} is "
                "installed. Nothing was changed, and some labs may not run. Upgrade labkit, or run "
                "labkit lab --downgrade to return to the older course."
            )
            return
        # Save the new digests first, so that after a crash, updated files are not mistaken for edited ones.
        self._record_release()

        failed_by_cause: dict[str, list[str]] = {}
        obsolete = self._obsolete()
        for name in [*self.sources, *obsolete]:
            try:
                if name in self.sources:
                    yield from self._deliver(name)
                else:
                    yield from self._retire(name)
            except OSError as error:
                if error.errno in DISK_FULL or self.is_new:
                    raise
                cause = error.strerror or str(error)
                failed_by_cause.setdefault(cause, []).append(name)

        for cause, names in failed_by_cause.items():
            yield _failure_notice(names, cause)
        if not failed_by_cause:
            yield from hidden_files(self.folder, self.moves.keys() & obsolete)
        self.record.save(self.folder)

    def _record_release(self) -> None:
        """Add the version and the digests of the new release to the record, and save it."""
        self.record.version = self.version
        self._record_moved_files()
        for name, source in self.sources.items():
            if name in self.notebooks:
                self.record.add_known(name, self.notebooks[name].digests)
            else:
                self.record.add_known(name, {WHOLE_FILE: digest_of(source.read_bytes())})
        files.remove_leftovers(self.folder / RECORD)
        self.record.save(self.folder)

    def _record_moved_files(self) -> None:
        """Add the old names of moved files to a record that lacks them, so that they count as obsolete.

        The course has moved files such as a lab's ``checks.py`` into subfolders. A lab without ``checks.py``
        has the new layout already, so a file with an old name in it is the learner's own.
        """
        for old, new in self.moves.items():
            if new not in self.record.known and (self.folder / old).with_name("checks.py").is_file():
                self.record.add_known(old, {})

    def _obsolete(self) -> list[str]:
        """Return the files that an earlier update copied, but that the course no longer contains."""
        if must_keep_handout(self.course, self.folder):
            return []
        absent = sorted(self.record.known.keys() - self.sources.keys())
        absent = [name for name in absent if not SYSTEM_FILES.search(name)]
        if not is_handout(self.course):
            return absent

        # The learner keeps the files and notes of labs that the handout omits.
        released = _lab_ids(self.course) | {""}  # "" stands for the files that belong to no lab
        unreleased = _lab_ids(self.folder) - released
        return [name for name in absent if lab_of(name) in released and lab_of_notes(name) not in unreleased]

    def _deliver(self, name: str) -> Iterator[Notice]:
        """Create or update one file in the learner's folder."""
        target = self.folder / name
        notebook = self.notebooks.get(name)
        content = self.sources[name].read_bytes()
        files.remove_leftovers(target)
        if target.is_symlink() and not target.exists():
            yield Notice(
                f"{name} is a link to a missing file. Repair or delete it, then run labkit lab again."
            )
            return

        if not target.exists():
            files.write(target, notebook.fresh_copy() if notebook else content)
            if notebook and not self.is_new:
                label = "Restored" if name in self.record.delivered else "New"
                yield Notice(f"{label}: {name}", routine=True)
        elif notebook:
            backup = self.folder / BACKUPS / name
            files.remove_leftovers(backup)
            recorded = self.record.known[name]
            yield from update_notebook(notebook, target, backup.parent, recorded, downgrade=self.downgrade)
        elif target.read_bytes() != content:
            yield from self._replace_file(name, content)
        self.record.delivered[name] = digest_of(content)

    def _replace_file(self, name: str, content: bytes) -> Iterator[Notice]:
        """Replace a file that is not a notebook. An edited one stays until the course has a new version."""
        target = self.folder / name
        if self._is_edited(name):
            if self.record.delivered.get(name) == digest_of(content):
                return
            copy = files.copy_aside(target)
            yield Notice(
                f"{name} has a new version. Yours is saved as {copy.name}; "
                "copy over any changes that you still need."
            )
        files.write(target, content)

    def _retire(self, name: str) -> Iterator[Notice]:
        """Deal with a file that is no longer part of the course, and take it out of the record."""
        new_name = self.moves.get(name)
        if new_name and not (self.folder / new_name).is_file():
            return  # the new file could not be written, so the next update tries again
        if (self.folder / name).is_file():
            yield from self._remove_file(name, new_name)
        del self.record.known[name]
        self.record.delivered.pop(name, None)

    def _remove_file(self, name: str, new_name: str | None) -> Iterator[Notice]:
        """Delete a file, unless it is a notebook or was edited.

        An edited file is renamed if it would otherwise shadow or duplicate the code that replaces it.
        """
        target = self.folder / name
        would_interfere = bool(new_name) or is_loaded_as_checks(name)
        if would_interfere and self._is_edited(name):
            copy = files.copy_aside(target)
            reason = f"has moved to {new_name}" if new_name else "is no longer part of the course"
            yield Notice(
                f"{name} {reason}. Yours is saved as {copy.name}; copy over any changes that you still need."
            )
            target.unlink()
        elif name.endswith(".ipynb") or self._is_edited(name):
            yield Notice(f"{name} is no longer part of the course. It was kept; delete it when you like.")
        else:
            target.unlink()
            with suppress(OSError):  # rmdir fails unless the folder is now empty
                target.parent.rmdir()

    def _is_edited(self, name: str) -> bool:
        """Whether a file differs from every released version, in more than its line endings."""
        content = (self.folder / name).read_bytes()
        with_unix_endings = content.replace(b"\r\n", b"\n")
        recorded = self.record.known.get(name, {}).get(WHOLE_FILE, ())
        released = {*recorded, *self.early_digests.get(name, ())}
        return digest_of(content) not in released and digest_of(with_unix_endings) not in released


def _failure_notice(names: list[str], cause: str) -> Notice:
    listed = ", ".join(names[:NAMES_MAX])
    if len(names) > NAMES_MAX:
        listed += " and " + counted(len(names) - NAMES_MAX, "other file")
    return Notice(
        f"Could not update {listed}: {cause}. Make sure that you can "
        f"write to these files, their folders and {BACKUPS.parent}, then run labkit lab again."
    )
