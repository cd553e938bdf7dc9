"""Find the folder that holds a student's work on a lab, for ``labkit check`` and ``labkit hand-in``.

The work may be in a course folder, in a *standalone* copy of one lab's folder, or in *loose files*: only the
student's notebook or program, which are then checked against the installed lab.

Unless the student names a path, these places are tried in order, here for lab 9:

1. The lab's folder that contains the working directory, or the course around it: ``../09_raft/``.
2. A course directly below the working directory: ``./course/labs/09_raft/``.
3. A standalone copy directly below it: ``./raft/``.
4. Loose files in the working directory itself: ``./my_notebook.ipynb``.
5. The lab's folder in the Git clone that labkit runs from.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from labkit.course.files.cell_answers import written_in
from labkit.course.files.cell_kinds import lab_in
from labkit.course.files.lab import lab_at, lab_containing, load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.lab_files import notebooks_of
from labkit.course.files.location import course_around, installed_course, is_in_package, renamed_course
from labkit.course.files.notebook_file import MergeConflict, read_notebook
from labkit.course.program.projects.project import project_of
from labkit.course.program.projects.project_file import saved_code
from labkit.support.errors import CourseError


class NoWork(CourseError):
    """Raised if a command needs a student's work, and there is no folder with any."""


class WorkFolder(NamedTuple):
    """The student's notebooks and program are in `folder`, and `lab` provides the supporting code and checks.

    `folder` is ``lab.folder``, unless the student keeps their own files apart from the lab.
    """

    lab: Lab
    folder: Path

    def has_work(self) -> bool:
        """Whether the student has written anything for the lab in this folder."""
        project = project_of(self.lab)
        if project and (self.folder / project.file).exists():
            return True
        return any(map(self._is_started, notebooks_of(self.lab.id, self.folder)))

    def _is_started(self, notebook: Path) -> bool:
        try:
            cells = read_notebook(notebook)
        except ValueError as error:
            # A Git conflict makes the notebook unreadable, but shows that someone has edited it.
            return isinstance(error, MergeConflict) and notebook.name.startswith(self.lab.id)
        if lab_in(cells) != self.lab.id:
            return False
        if project := project_of(self.lab):
            return not saved_code(project, cells, self.folder).unwritten
        answered_exercises_by_cell = map(written_in, cells)
        return any(answered_exercises_by_cell)

    def other_work(self) -> Iterator[str]:
        """Yield a warning for each other folder with work that the student may have meant."""
        folders_below = [lab.folder for lab in _labs_below(self.lab.id)]
        for folder in (Path.cwd(), *folders_below):
            if folder != self.folder.resolve() and WorkFolder(self.lab, folder).has_work():
                yield (
                    f"{folder} also has work on lab {self.lab.id}, but the files in {self.folder} were used. "
                    "To use other files, name their notebook."
                )


def work_folder(lab_id: str, named: Sequence[Path] = ()) -> WorkFolder:
    """Find the student's folder for a lab. Raise NoWork if there is none.

    The search starts at the files and folders that the student `named`, and then at the working directory.
    The labs in the installed package never count, because they hold nobody's work.
    """
    return _from_named_paths(lab_id, named) if named else _from_working_directory(lab_id)


def _from_working_directory(lab_id: str) -> WorkFolder:
    lab = _lab_near(lab_id, Path.cwd()) or _only_lab_below(lab_id)
    return WorkFolder(lab, lab.folder) if lab else _loose_files(lab_id)


def _from_named_paths(lab_id: str, named: Sequence[Path]) -> WorkFolder:
    """Prefer a named folder that has work, then the folder of a nearby lab, then the first path's folder."""
    places = [path if path.is_dir() else path.parent for path in named]
    for place in places:
        if is_in_package(place):
            raise CourseError(f"{place} is part of the installed package. Name your own copy of the lab.")
    nearby_lab = _first_lab_near(lab_id, [*places, Path.cwd()])
    lab = nearby_lab or load_lab(lab_id, installed_course())

    for folder in filter(Path.is_dir, named):
        work = WorkFolder(lab, folder.resolve())
        if work.has_work():
            return work
    if nearby_lab:
        return WorkFolder(lab, lab.folder)
    return WorkFolder(lab, places[0].resolve())


def _first_lab_near(lab_id: str, places: Sequence[Path]) -> Lab | None:
    for place in places:
        with suppress(CourseError):  # this course lacks the lab, but a named file can still be checked
            if lab := _lab_near(lab_id, place):
                return lab
    return None


def _lab_near(lab_id: str, place: Path) -> Lab | None:
    """Return the lab's folder that contains `place`, or else the one in the course around it."""
    if is_in_package(place):
        return None
    if lab := lab_containing(lab_id, place):
        return lab
    root = course_around(place)
    return load_lab(lab_id, root) if root and not is_in_package(root) else None


def _only_lab_below(lab_id: str) -> Lab | None:
    """Return the lab in a course or a standalone folder directly below the working directory."""
    if course_below := renamed_course(Path.cwd()):
        return load_lab(lab_id, course_below)
    labs = _labs_below(lab_id)
    if len(labs) > 1:
        names = ", ".join(lab.folder.name for lab in labs)
        raise CourseError(
            f"There are several copies of lab {lab_id} here: {names}. "
            "Change into the one that you want to use, then run the command again."
        )
    return labs[0] if labs else None


def _labs_below(lab_id: str) -> list[Lab]:
    labs = []
    for folder in sorted(Path.cwd().glob("[!.]*")):
        with suppress(CourseError):  # the damaged checks of an unrelated folder
            labs.append(lab_at(folder))
    return [lab for lab in labs if lab and lab.id == lab_id and not lab.is_packaged]


def _loose_files(lab_id: str) -> WorkFolder:
    """Look for work in the working directory itself, and then in the clone that labkit runs from."""
    lab = load_lab(lab_id, installed_course())
    for folder in (Path.cwd(), lab.folder):
        work = WorkFolder(lab, folder)
        if not is_in_package(folder) and work.has_work():
            return work
    raise NoWork(
        f"No work on lab {lab_id} was found in {Path.cwd()}. Change to your course folder or to your copy of "
        "the lab's folder, or name your notebook. If you have no course folder yet, run: labkit lab"
    )


def lab_of_notebook(path: Path) -> str:
    """Return the number of a notebook's lab, or "" if unknown. Raise ValueError if it is not a notebook."""
    try:
        return lab_in(read_notebook(path)) or ""
    except MergeConflict:
        prefix = path.name[:2]  # a notebook's name starts with the number of its lab
        return prefix if prefix.isdecimal() else ""
