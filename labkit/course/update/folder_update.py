"""Update each file in a learner's course folder. ``folder.update`` runs this with the folder locked.

- A missing file is copied, and an existing notebook is merged with its new version.
- Any other file is replaced by its new version. If the learner has edited it, it is first saved as, for
  example, ``checks.py.old``.
- A file that the course no longer has is deleted, unless it is a notebook or was edited.
- In the learner's own Python files, old imports are replaced after a backup.

A file that matches none of its digests in the update record was edited by the learner. These digests,
computed by ``digest_of``, are in ``record.known``. ``record.delivered`` has only the digest of each file's
latest delivered version. In ``record.known``, a notebook has digests for each cell, and any other file has
the one key ``WHOLE_FILE``.

The new release is in the directory `course`, and may be a handout that omits some labs.
"""

import errno
import os
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path, PurePosixPath

from labkit.course.files.cell_digests import digest_of
from labkit.course.files.folder import RECORD, lab_folders
from labkit.course.files.lab_files import CHECKS
from labkit.course.files.minimum_kit import DECLARATION, missing_import_in
from labkit.course.update import files
from labkit.course.update.cells import cells_of
from labkit.course.update.course_files import (
    SYSTEM_FILES,
    is_handout,
    must_keep_handout,
)
from labkit.course.update.notebook_plan import ReleasedNotebook
from labkit.course.update.notebooks import back_up, update_notebook
from labkit.course.update.notes import lab_of_notes
from labkit.course.update.notices import Notice
from labkit.course.update.old_imports import code_files, migrated_file, migrated_notebook, renames_for
from labkit.course.update.record import WHOLE_FILE, UpdateRecord, early_digests, is_newer, read_record
from labkit.course.update.unreleased import lab_of_file
from labkit.nodes.plain_data.plain_text import counted

BACKUPS = Path(".labkit", "backups")
NAMES_MAX = 3
"""The maximum number of file names to list in one error message."""
DISK_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)

_NO_LAB = ""
"""The result of ``lab_of_file`` for a file outside the labs' folders, such as "labs/README.md"."""


class FolderUpdate:
    """One update of the learner's `folder` to this `version` of `course`.

    `sources` has the files to copy, keyed by name.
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
        self.obsolete = obsolete_files(course, folder, self._received_names() - sources.keys(), sources)
        """The names of the files that the course no longer has."""
        self._failed_by_cause: dict[str, list[str]] = {}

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

        declaration = DECLARATION.as_posix()
        for name in self.sources:
            if name != declaration:
                with self._collecting_failure(name):
                    yield from self._deliver(name)
        for name in self.obsolete:
            with self._collecting_failure(name):
                yield from self._retire(name)
        # The declaration vouches for the labs, so it is written only after all of them have been updated.
        if declaration in self.sources and not self._failed_by_cause:
            with self._collecting_failure(declaration):
                self._declare(declaration)
        yield from self._migrate_own_files()

        for cause, names in self._failed_by_cause.items():
            yield _failure_notice(names, cause)
        self.record.save(self.folder)

    def _received_names(self) -> set[str]:
        """Return the files on record, and the unedited modules that an early release copied without one."""
        unrecorded = [
            name for name in self.early_digests.keys() - self.record.known.keys() if name.endswith(".py")
        ]
        readable = [
            name for name in unrecorded if name not in self.sources and os.access(self.folder / name, os.R_OK)
        ]
        return {*self.record.known, *(name for name in readable if not self._is_edited(name))}

    @contextmanager
    def _collecting_failure(self, name: str) -> Iterator[None]:
        """Let the update continue if one file fails, unless the disk is full or the folder is new."""
        try:
            yield
        except OSError as error:
            if error.errno in DISK_FULL or self.is_new:
                raise
            cause = error.strerror or str(error)
            self._failed_by_cause.setdefault(cause, []).append(name)

    def _record_release(self) -> None:
        """Add the version and the digests of the new release to the record, and save it."""
        self.record.version = self.version
        for name, source in self.sources.items():
            if name in self.notebooks:
                self.record.add_known(name, self.notebooks[name].digests)
            else:
                self.record.add_known(name, {WHOLE_FILE: digest_of(source.read_bytes())})
        files.remove_leftovers(self.folder / RECORD)
        self.record.save(self.folder)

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
            renames = self._renames(str(PurePosixPath(name).parent))
            yield from update_notebook(
                notebook, target, backup.parent, recorded, renames, downgrade=self.downgrade
            )
        elif target.read_bytes() != content:
            yield from self._replace_file(name, content)
        self.record.delivered[name] = digest_of(content)

    def _replace_file(self, name: str, content: bytes) -> Iterator[Notice]:
        """Replace a file that is not a notebook.

        An edited one stays until the course has a new version, unless it was written for another kit.
        """
        target = self.folder / name
        if self._is_edited(name):
            cannot_run = target.suffix == ".py" and missing_import_in([target], self.folder)
            if self.record.delivered.get(name) == digest_of(content) and not cannot_run:
                return
            copy = files.copy_aside(target)
            yield Notice(
                f"{name} has a new version. Yours is saved as {copy.name}; "
                "copy over any changes that you still need."
            )
        files.write(target, content)

    def _declare(self, name: str) -> None:
        """Copy the course's declaration. It is never the learner's work, so a damaged one is replaced."""
        content = self.sources[name].read_bytes()
        target = self.folder / name
        files.remove_leftovers(target)
        if not target.is_file() or target.read_bytes() != content:
            files.write(target, content)
        self.record.delivered[name] = digest_of(content)

    def _retire(self, name: str) -> Iterator[Notice]:
        """Deal with a file that is no longer part of the course, and take it out of the record."""
        if (self.folder / name).is_file():
            yield from self._remove(name)
        self.record.known.pop(name, None)
        self.record.delivered.pop(name, None)

    def _remove(self, name: str) -> Iterator[Notice]:
        """Remove an obsolete file without losing the learner's work.

        - An edited file that would still be loaded as checks is saved under another name.
        - Any other edited file, and any notebook, stays in place.
        - Everything else is deleted.
        """
        target = self.folder / name
        if is_loaded_as_checks(name) and self._is_edited(name):
            copy = files.copy_aside(target)
            yield Notice(
                f"{name} is no longer part of the course. Yours is saved as {copy.name}; "
                "copy over any changes that you still need."
            )
            target.unlink()
        elif name.endswith(".ipynb") or self._is_edited(name):
            yield Notice(f"{name} is no longer part of the course. It was kept; delete it when you like.")
        else:
            target.unlink()
            with suppress(OSError):  # rmdir fails unless the folder is now empty
                target.parent.rmdir()

    def _migrate_own_files(self) -> Iterator[Notice]:
        """Replace the old imports in the learner's own modules and notebooks, in the updated labs."""
        labs = {"/".join(name.split("/")[:2]) for name in self.sources if lab_of_file(name)}
        for lab in sorted(labs):
            renames = self._renames(lab)
            for path in code_files(self.folder / lab):
                name = path.relative_to(self.folder).as_posix()
                if name not in self.sources and os.access(path, os.R_OK):
                    with self._collecting_failure(name):
                        yield from self._migrate_file(name, renames)

    def _migrate_file(self, name: str, renames: Mapping[str, str]) -> Iterator[Notice]:
        target = self.folder / name
        content = target.read_bytes()
        migrated = (migrated_notebook if target.suffix == ".ipynb" else migrated_file)(content, renames)
        if migrated != content:
            backups = (self.folder / BACKUPS / name).parent
            back_up(target, content, backups)
            files.write(target, migrated)
            yield Notice(f"{name}: old imports were replaced. The previous version is in {backups}.")

    def _renames(self, lab: str) -> dict[str, str]:
        """Return the old imports to migrate in the folder `lab`, such as "labs/09_raft"."""
        return renames_for(
            lab, self.sources, lambda name: name not in self.obsolete and os.path.exists(self.folder / name)
        )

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


# -- Removing files that the course has dropped ----------------------------------------------------


def obsolete_files(
    course: Path, folder: Path, absent_names: Iterable[str], sources: Collection[str]
) -> list[str]:
    """Return the files to remove among `absent_names`, which `folder` once received but `sources` lacks."""
    if must_keep_handout(course, folder):  # the full course must not replace a class's handout
        return []
    absent = [name for name in sorted(absent_names) if not SYSTEM_FILES.search(name)]
    return _without_omitted_labs(absent, course, folder, sources) if is_handout(course) else absent


def _without_omitted_labs(
    names: list[str], handout: Path, folder: Path, sources: Collection[str]
) -> list[str]:
    """Filter out the files of the labs that the handout omits, so that the learner keeps those labs.

    If such a lab is updated from the installed course, it loses its obsolete files too, but
    keeps any released solutions.
    """
    handout_labs = _lab_ids(handout)
    omitted_labs = _lab_ids(folder) - handout_labs
    repaired_labs = set(map(lab_of_file, sources)) - {*handout_labs, _NO_LAB}
    updated = [name for name in names if lab_of_file(name) in {*handout_labs, _NO_LAB}]
    updated += [
        name for name in names if lab_of_file(name) in repaired_labs and not name.endswith("/answers.json")
    ]
    # A lab's notes, such as "labs/notes/09_raft.md", are outside its folder, so they need their own test.
    return [name for name in updated if lab_of_notes(name) not in omitted_labs]


def _lab_ids(directory: Path) -> set[str]:
    return {lab_folder.name[:2] for lab_folder in lab_folders(directory)}  # "09" for "09_raft"


def is_loaded_as_checks(name: str) -> bool:
    """Whether a course file is a module in a lab's ``checks/``, all of which are loaded.

    >>> is_loaded_as_checks("labs/25_raft/checks/driver.py"), is_loaded_as_checks("labs/25_raft/given.py")
    (True, False)
    """
    return name.endswith(".py") and PurePosixPath(name).parts[2:3] == (CHECKS,)
