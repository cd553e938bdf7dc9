"""Copy the course's ``labs/`` and ``datasets/`` to a learner's folder, or update them there.

The source is the installed course or a *handout*, a copy that an instructor has prepared for a class. A
handout may omit some labs. Every step is atomic and idempotent, so running an interrupted update again
completes it.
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
    unwanted = UNWANTED - {"answers.json"} if (course / HANDOUT).exists() else UNWANTED
    found = [path for tree in TREES for path in sorted((course / tree).rglob("*"))]
    # Never distribute someone's answers: skip submission archives and solutions to project labs.
    found = [path for path in found if not path.match("lab??-hand-in.zip")]
    labs = (Lab(folder.name[:2], folder) for folder in lab_folders(course))
    programs = {path for lab in labs if (one := project_of(lab)) for path in saved_files(one, lab.folder)}
    personal = {*programs, course / HOME_PAGE, course / HOME_IGNORE}
    found = [path for path in found if path not in personal]
    inside = {path.relative_to(course): path for path in found if path.is_file()}
    wanted = {name.as_posix(): path for name, path in inside.items() if not unwanted.intersection(name.parts)}
    return {name: path for name, path in wanted.items() if not SYSTEM_FILES.search(name)}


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
    source, target = course / names[notebook.name], folder / names[notebook.name]
    content = ReleasedNotebook(source, installed_version(), cells_of(source)).fresh_copy()
    if target.exists() and target.read_bytes() in (content, source.read_bytes()):
        return f"{target} is already a fresh copy."
    kept = f"; your version is saved as {files.copy_aside(target).name}" if target.exists() else ""
    files.write(target, content)
    write_changes(target, (folder / BACKUPS / names[notebook.name]).parent, outdated=())
    return f"{target} is now a fresh copy{kept}."


def _follows_handout(course: Path, folder: Path) -> bool:
    """Whether `folder` was copied from an instructor's handout, but the source `course` is not a handout."""
    return (folder / HANDOUT).exists() and not (course / HANDOUT).exists()


def _sources(course: Path, folder: Path) -> dict[str, Path]:
    """Return the files to copy, by relative path.

    If `folder` contains an incomplete lab that the handout omits, that lab's files come from the installed
    course.
    """
    if _follows_handout(course, folder):
        delivered = {lab_of(name) for name in read_record(folder).delivered}
        return repairs(learners_files(course), folder, apart_from=delivered)
    sources = learners_files(course)
    if (course / HANDOUT).exists():
        repaired = repairs(learners_files(installed_course()), folder, apart_from=set(map(lab_of, sources)))
        sources |= {name: path for name, path in repaired.items() if name not in sources}
    return sources


class _Update:
    """The state of a running update, which copies `sources` into `folder` and removes obsolete files."""

    def __init__(
        self, course: Path, sources: Mapping[str, Path], folder: Path, version: str, downgrade: bool
    ) -> None:
        self.course, self.sources, self.folder = course, sources, folder
        self.version, self.downgrade, self.is_new = version, downgrade, not (folder / "labs").exists()
        self.notebooks = {
            name: ReleasedNotebook(path, version, cells_of(path))
            for name, path in self.sources.items()
            if path.suffix == ".ipynb"
        }
        self.record: Record = read_record(folder)
        self.early = early_digests()
        self.moves = moved_files(sources)

    def run(self) -> Iterator[Notice]:
        record = self.record
        if is_newer(record.version, self.version) and not self.downgrade:
            yield Notice(
                f"This folder was updated by labkit {record.version}, but the older {self.version} is "
                "installed. Nothing was changed, and some labs may not run. Upgrade labkit, or run "
                "labkit lab --downgrade to return to the older course."
            )
            return
        # Save the new digests first, so that after a crash, updated files are not mistaken for edited ones.
        record.version = self.version
        self._adopt_unrecorded()
        for name, source in self.sources.items():
            release = self.notebooks.get(name)
            record.add_known(name, release.digests if release else {WHOLE_FILE: mark(source.read_bytes())})
        files.remove_leftovers(self.folder / RECORD)
        record.save(self.folder)
        failed: dict[str, list[str]] = {}
        obsolete = self._obsolete()
        for name in [*self.sources, *obsolete]:
            try:
                yield from self._deliver(name) if name in self.sources else self._retire(name)
            except OSError as error:
                if error.errno in DISK_FULL or self.is_new:
                    raise
                failed.setdefault(error.strerror or str(error), []).append(name)
        for cause, names in failed.items():
            more = f" and {counted(len(names) - NAMES_MAX, 'other file')}" if len(names) > NAMES_MAX else ""
            yield Notice(
                f"Could not update {', '.join(names[:NAMES_MAX])}{more}: {cause}. Make sure that you can "
                f"write to these files, their folders and {BACKUPS.parent}, then run labkit lab again."
            )
        if not failed:
            yield from hidden_files(self.folder, self.moves.keys() & obsolete)
        record.save(self.folder)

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
        if not (self.course / HANDOUT).exists():
            return absent
        released = {"", *(lab.name[:2] for lab in lab_folders(self.course))}
        unreleased = {lab.name[:2] for lab in lab_folders(self.folder)} - released
        return [name for name in absent if lab_of(name) in released and lab_of_notes(name) not in unreleased]

    def _deliver(self, name: str) -> Iterator[Notice]:
        target, release = self.folder / name, self.notebooks.get(name)
        content = self.sources[name].read_bytes()
        files.remove_leftovers(target)
        if target.is_symlink() and not target.exists():
            yield Notice(
                f"{name} is a link to a missing file. Repair or delete it, then run labkit lab again."
            )
            return
        if not target.exists():
            files.write(target, release.fresh_copy() if release else content)
            if release and not self.is_new:
                yield Notice(
                    f"{'Restored' if name in self.record.delivered else 'New'}: {name}", routine=True
                )
        elif release:
            backup = self.folder / BACKUPS / name
            files.remove_leftovers(backup)
            known = self.record.known[name]
            yield from update_notebook(release, target, backup.parent, known, downgrade=self.downgrade)
        elif target.read_bytes() != content:
            if not self._is_edited(name):
                files.write(target, content)
            elif self.record.delivered.get(name) != mark(content):
                copy = files.copy_aside(target)
                yield Notice(
                    f"{name} has a new version. Yours is saved as {copy.name}; "
                    "copy over any changes that you still need."
                )
                files.write(target, content)
        self.record.delivered[name] = mark(content)

    def _retire(self, name: str) -> Iterator[Notice]:
        """Delete a file that is no longer part of the course, unless it is a notebook or was edited.

        An edited file is renamed if it would otherwise shadow or duplicate the code that replaces it.
        """
        target, new = self.folder / name, self.moves.get(name)
        if new and not (self.folder / new).is_file():
            return  # the new file could not be written, so the next update tries again
        if target.is_file() and (new or is_loaded_as_checks(name)) and self._is_edited(name):
            copy = files.copy_aside(target)
            yield Notice(
                f"{name} {f'has moved to {new}' if new else 'is no longer part of the course'}. "
                f"Yours is saved as {copy.name}; copy over any changes that you still need."
            )
            target.unlink()
        elif target.is_file() and (name.endswith(".ipynb") or self._is_edited(name)):
            yield Notice(f"{name} is no longer part of the course. It was kept; delete it when you like.")
        elif target.is_file():
            target.unlink()
            with suppress(OSError):  # rmdir fails unless the folder is now empty
                target.parent.rmdir()
        del self.record.known[name]
        self.record.delivered.pop(name, None)

    def _is_edited(self, name: str) -> bool:
        content = (self.folder / name).read_bytes()
        released = {*self.record.known.get(name, {}).get(WHOLE_FILE, ()), *self.early.get(name, ())}
        return not {mark(content), mark(content.replace(b"\r\n", b"\n"))} & released
