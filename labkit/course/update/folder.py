"""Copy the course's ``labs/`` and ``datasets/`` to a learner's folder, or update them there.

``labkit lab`` does this before it starts JupyterLab::

    for notice in update(course, folder, installed_version()):
        print(notice.text)

`course` is the installed course or a handout, which may omit some labs. Every step is atomic and idempotent,
so running an interrupted update again completes it.
"""

from collections.abc import Iterator
from importlib import metadata
from pathlib import Path

from labkit.course.files.folder import RECORD
from labkit.course.files.location import installed_course
from labkit.course.files.minimum_kit import has_old_labs, kit_problem
from labkit.course.program.progress_file import locked
from labkit.course.update import files
from labkit.course.update.cells import cells_of
from labkit.course.update.course_files import is_handout, must_keep_handout
from labkit.course.update.course_files import learners_files as learners_files
from labkit.course.update.folder_update import BACKUPS, DISK_FULL, FolderUpdate
from labkit.course.update.notebook_plan import ReleasedNotebook
from labkit.course.update.notebooks import write_changes
from labkit.course.update.notices import Notice
from labkit.course.update.record import read_record
from labkit.course.update.unreleased import files_to_restore, lab_of_file
from labkit.support.errors import CourseError


def installed_version() -> str:
    """Return the installed labkit version, or an empty string if the package is not installed."""
    try:
        return metadata.version("labkit")
    except metadata.PackageNotFoundError:
        return ""


def require_kit_for(course: Path) -> None:
    """Raise CourseError unless the installed labkit can run the labs that would be copied from `course`."""
    if problem := kit_problem(course):
        raise CourseError(f"Nothing was copied or changed. {problem}")


def update(course: Path, folder: Path, version: str, *, downgrade: bool = False) -> Iterator[Notice]:
    """Create or update the learner's copy of `course` in `folder`, yielding notices as the work proceeds.

    `version` is the version of `course`. A full disk, or a `course` that this kit cannot run, raises
    CourseError. Any other write error raises OSError during the first copy; during an update, it is reported
    and the file skipped. If the kit still cannot run the labs in `folder`, the last notice says so.
    """
    require_kit_for(course)
    needs_new_handout = must_keep_handout(course, folder) and has_old_labs(folder)
    if not needs_new_handout:
        yield from _update_files(course, folder, version, downgrade)
    if problem := kit_problem(folder):
        yield Notice(problem)


def _update_files(course: Path, folder: Path, version: str, downgrade: bool) -> Iterator[Notice]:
    is_new = not (folder / "labs").exists()
    sources = _files_to_copy(course, folder)
    if must_keep_handout(course, folder):
        yield Notice(
            "This folder comes from your instructor's handout, so it was not updated. "
            "To add new labs, download the latest handout and run: labkit lab --from HANDOUT"
        )
        # The handout's labs stay as they are, but `sources` may still have repairs for other labs.
        if not sources:
            return
    try:
        (folder / RECORD).parent.mkdir(parents=True, exist_ok=True)
        with locked((folder / RECORD).with_name("lock")):
            yield from FolderUpdate(course, sources, folder, version, downgrade).run()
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
    write_changes(target, (folder / BACKUPS / name).parent, outdated=())  # removes NAME-changes.md
    return f"{target} is now a fresh copy{backup_note}."


def _files_to_copy(course: Path, folder: Path) -> dict[str, Path]:
    """Return the files to copy, by relative path.

    These are the course's files for learners (``learners_files``), plus *repairs*: the labs that a handout
    omits come from the installed course if the learner's copies of them are incomplete or too old.
    """
    if must_keep_handout(course, folder):  # only repair: `folder` is from a handout, and `course` is not
        delivered_labs = {lab_of_file(name) for name in read_record(folder).delivered}
        return files_to_restore(learners_files(course), folder, apart_from=delivered_labs)
    sources = learners_files(course)
    if is_handout(course):
        handout_labs = set(map(lab_of_file, sources))
        repairs = files_to_restore(
            learners_files(installed_course()), folder, apart_from=handout_labs, are_old=has_old_labs(folder)
        )
        sources |= {name: path for name, path in repairs.items() if name not in sources}
    return sources
