"""Copy the course's ``labs/`` and ``datasets/`` to a learner's folder, or update them there.

The source is the installed course or a *handout*, a copy that an instructor has prepared for a class. A
handout may omit some labs. Every step is atomic and idempotent, so running an interrupted update again
completes it.

The folder's *record* has the digest (``mark``) of every version of a file that an update may have written.
A file that matches none of them was edited by the learner. A file's `name` is its path within the course.
"""

from __future__ import annotations

import errno
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from importlib import metadata
from pathlib import Path

from labkit.command.update import files
from labkit.command.update.cells import cells_of, mark
from labkit.command.update.moves import hidden_files, is_loaded_as_checks, moved_files
from labkit.command.update.notebooks import ReleasedNotebook, update_notebook, write_changes
from labkit.command.update.notes import lab_of_notes
from labkit.command.update.notices import Notice
from labkit.command.update.record import TREES, WHOLE_FILE, Record, early_digests, is_newer, read_record
from labkit.command.update.unreleased import lab_of, repairs
from labkit.nodes.plain import counted
from labkit.notebook.course.folder import HANDOUT, HOME_IGNORE, HOME_PAGE, RECORD, lab_folders
from labkit.notebook.course.lab import CourseError, Lab
from labkit.notebook.course.lab import installed_course as installed_course  # released here
from labkit.notebook.course.minimum_kit import kit_problem
from labkit.notebook.program.answers import locked
from labkit.notebook.program.project import project_of
from labkit.notebook.program.project_file import saved_files

UNWANTED = {"__pycache__", ".ipynb_checkpoints", "answers.json"}
SYSTEM_FILES = re.compile(r"(?i)(^|/)(\._[^/]*|\.DS_Store|__MACOSX|Thumbs\.db|desktop\.ini)(/|$)")
"""Files that macOS and Windows create automatically."""
BACKUPS = Path(".labkit", "backups")
NAMES_MAX = 3
"""The maximum number of file names to list in one error message."""
DISK_FULL = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)


def learners_files(course: Path) -> dict[str, Path]:
    """Return the files to distribute to learners, keyed by their path relative to `course`.

    Released solutions (``answers.json``) are included only if the course is an instructor's handout.
    """
    unwanted = UNWANTED - {"answers.json"} if _is_handout(course) else UNWANTED
    paths = []
    for tree in TREES:
        paths += sorted((course / tree).rglob("*"))
    personal = _personal_files(course)

    distributed = {}
    for path in paths:
        is_someones_work = path.match("lab??-hand-in.zip") or path in personal
        if is_someones_work or not path.is_file():
            continue
        relative = path.relative_to(course)
        name = relative.as_posix()
        if unwanted.isdisjoint(relative.parts) and not SYSTEM_FILES.search(name):
            distributed[name] = path
    return distributed


def _personal_files(course: Path) -> set[Path]:
    """Return the home page and the project solutions of anyone who has worked in `course`."""
    personal = {course / HOME_PAGE, course / HOME_IGNORE}
    for lab_folder in lab_folders(course):
        lab = Lab(lab_folder.name[:2], lab_folder)
        if project := project_of(lab):
            personal.update(saved_files(project, lab.folder))
    return personal


def installed_version() -> str:
    """Return the installed labkit version, or an empty string if the package is not installed."""
    try:
        return metadata.version("labkit")
    except metadata.PackageNotFoundError:
        return ""


def require_kit_for(course: Path) -> None:
    """Raise CourseError unless this kit can run the labs that would be copied from `course`."""
    if problem := kit_problem(course):
        raise CourseError(f"Nothing was copied or changed. {problem}")


def update(course: Path, folder: Path, version: str, *, downgrade: bool = False) -> Iterator[Notice]:
    """Create or update the learner's copy of `course` in `folder`, yielding notices as the work proceeds.

    `version` is the version of `course`. A full disk, or a kit that is too old, raises CourseError. Any other
    write error raises OSError during the first copy; during an update, it is reported and the file skipped.
    """
    require_kit_for(course)
    is_new = not (folder / "labs").exists()
    sources = _sources(course, folder)
    if _follows_handout(course, folder):
        yield Notice(
            "This folder comes from your instructor's handout, so it was not updated. "
            "To add new labs, download the latest handout and run: labkit lab --from HANDOUT"
        )
        if not sources:
            return
    try:
        (folder / RECORD).parent.mkdir(parents=True, exist_ok=True)
        with locked((folder / RECORD).with_name("lock")):
            yield from _Update(course, sources, folder, version, downgrade).run()
    except OSError as error:
        if error.errno in DISK_FULL:
            raise CourseError(
                f"The update of {folder} stopped: {error.strerror}. None of your work was lost. "
                "Free some disk space, then run labkit lab again to finish."
            ) from error
        if is_new:
            raise
        yield Notice(
            f"The course was not updated: {folder / RECORD} cannot be written ({error.strerror}). "
            "Ask its owner to update it, or make your own copy: labkit lab FOLDER"
        )


def lay(course: Path, folder: Path) -> list[str]:
    """Create or update the learner's copy of `course` in `folder`, and return the messages to show."""
    return [notice.text for notice in update(course, folder, installed_version())]


def renew(course: Path, folder: Path, notebook: Path) -> str:
    """Replace a notebook in `folder` with a fresh copy, and return a message for the learner.

    `notebook` is looked up by its file name alone. The old version is backed up next to the new one.
    """
    names = {Path(name).name: name for name in learners_files(course) if name.endswith(".ipynb")}
    if notebook.name not in names:
        raise CourseError(f"The course has no notebook {notebook.name!r}. Use a name such as {max(names)}.")

    name = names[notebook.name]
    source = course / name
    target = folder / name
    content = ReleasedNotebook(source, installed_version(), cells_of(source)).fresh_copy()
    if target.exists() and target.read_bytes() in (content, source.read_bytes()):
        return f"{target} is already a fresh copy."

    backup_note = ""
    if target.exists():
        backup = files.copy_aside(target)
        backup_note = f"; your version is saved as {backup.name}"
    files.write(target, content)
    write_changes(target, (folder / BACKUPS / name).parent, outdated=())
    return f"{target} is now a fresh copy{backup_note}."


def _is_handout(course: Path) -> bool:
    """Whether `course` is an instructor's handout, or a copy of one."""
    return (course / HANDOUT).exists()


def _lab_ids(course: Path) -> set[str]:
    return {lab_folder.name[:2] for lab_folder in lab_folders(course)}


def _follows_handout(course: Path, folder: Path) -> bool:
    """Whether `folder` was copied from an instructor's handout, but the source `course` is not a handout."""
    return _is_handout(folder) and not _is_handout(course)


def _sources(course: Path, folder: Path) -> dict[str, Path]:
    """Return the files to copy, by relative path.

    If `folder` contains an incomplete lab that the handout omits, that lab's files come from the installed
    course.
    """
    if _follows_handout(course, folder):
        delivered = {lab_of(name) for name in read_record(folder).delivered}
        return repairs(learners_files(course), folder, apart_from=delivered)
    sources = learners_files(course)
    if _is_handout(course):
        repaired = repairs(learners_files(installed_course()), folder, apart_from=set(map(lab_of, sources)))
        sources |= {name: path for name, path in repaired.items() if name not in sources}
    return sources


class _Update:
    """The state of a running update, which copies `sources` into `folder` and removes obsolete files."""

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
        self.record: Record = read_record(folder)
        self.early_digests = early_digests()
        """The file digests of early releases, for folders without a record."""
        self.moves = moved_files(sources)
        """The new name of each file that the course has moved, by its old name."""

    def run(self) -> Iterator[Notice]:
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
        self._adopt_unrecorded()
        for name, source in self.sources.items():
            if name in self.notebooks:
                self.record.add_known(name, self.notebooks[name].digests)
            else:
                self.record.add_known(name, {WHOLE_FILE: mark(source.read_bytes())})
        files.remove_leftovers(self.folder / RECORD)
        self.record.save(self.folder)

    def _adopt_unrecorded(self) -> None:
        """Add moved files to the record of a folder that has lost it, so that they are retired too.

        A lab without ``checks.py`` has been converted already, so a file with an old name is the learner's.
        """
        for old, new in self.moves.items():
            if new not in self.record.known and (self.folder / old).with_name("checks.py").is_file():
                self.record.add_known(old, {})

    def _obsolete(self) -> list[str]:
        """Return the files that an earlier update copied, but that the course no longer contains."""
        if _follows_handout(self.course, self.folder):
            return []
        absent = sorted(self.record.known.keys() - self.sources.keys())
        absent = [name for name in absent if not SYSTEM_FILES.search(name)]
        if not _is_handout(self.course):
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
            known = self.record.known[name]
            yield from update_notebook(notebook, target, backup.parent, known, downgrade=self.downgrade)
        elif target.read_bytes() != content:
            yield from self._replace_file(name, content)
        self.record.delivered[name] = mark(content)

    def _replace_file(self, name: str, content: bytes) -> Iterator[Notice]:
        """Replace a file that is not a notebook. An edited one stays until the course has a new version."""
        target = self.folder / name
        if self._is_edited(name):
            if self.record.delivered.get(name) == mark(content):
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
        return mark(content) not in released and mark(with_unix_endings) not in released


def _failure_notice(names: list[str], cause: str) -> Notice:
    listed = ", ".join(names[:NAMES_MAX])
    if len(names) > NAMES_MAX:
        listed += " and " + counted(len(names) - NAMES_MAX, "other file")
    return Notice(
        f"Could not update {listed}: {cause}. Make sure that you can "
        f"write to these files, their folders and {BACKUPS.parent}, then run labkit lab again."
    )
