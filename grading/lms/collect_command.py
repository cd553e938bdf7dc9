"""Command-line handling for ``collect``, which sorts downloaded submissions by student and lab.

For example, ``labkit-grader collect submissions.zip`` writes ``submitted/STUDENT/LAB/``. This module opens
each source, attributes its files to students, passes them to a ``Collection``, and prints the report.
"""

from __future__ import annotations

import argparse
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from grading.classroom.adaptation import Adaptation
from grading.classroom.identity import read_origin
from grading.classroom.report import printable
from grading.classroom.settings import Settings, read_adaptation, read_settings
from grading.content.course import CourseLab, all_labs, open_lab
from grading.lms.authors import ClassList
from grading.lms.collect import Collection
from grading.lms.contents import ARCHIVE_SUFFIX, Examiner, is_one_students
from grading.lms.delivery import TIME
from grading.lms.download import FILES_MAX, TOTAL_BYTES_MAX, notebook_file, open_download
from grading.lms.files import Download
from grading.lms.layouts import attribute
from grading.lms.pattern import Pattern
from grading.lms.roster import Roster
from grading.lms.student_folders import StudentFolders
from grading.lms.times import read_times
from labkit.nodes.plain import counted
from labkit.notebook.course.cells import NOTEBOOK_BYTES_MAX
from labkit.notebook.course.lab import CourseError


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``collect`` to a parser's subcommands."""
    parser = commands.add_parser(
        "collect",
        help="sort downloaded submissions by student and lab",
        description="Read a download from Canvas, Moodle, Gradescope, Blackboard, Brightspace "
        "or nbgrader, a folder of home directories, or files called STUDENT.ipynb. "
        f"Limits: {FILES_MAX:,} files, {NOTEBOOK_BYTES_MAX:,} bytes in a notebook, "
        f"and {TOTAL_BYTES_MAX:,} bytes of notebooks in a download.",
    )
    add = parser.add_argument
    add("sources", type=Path, nargs="+", metavar="SOURCE", help="an archive, a folder or a notebook")
    add("--to", type=Path, default=Path("submitted"), metavar="DIR", help="the folder to grade (submitted)")
    add("--lab", default="", help="collect only this lab")
    add(
        "--times",
        type=Path,
        metavar="FILE",
        help="submission times: a Moodle worksheet, Canvas's submissions as JSON, or Student and Time as CSV",
    )
    add("--roster", type=Path, metavar="CSV", help="the class, with names, IDs, aliases and groups")
    add("--pattern", default="", help="the layout of the paths, such as '{section}/{name}_{id}'")
    add(
        "--student",
        default="",
        help="collect all files for this student, replacing any earlier submission but keeping its time",
    )
    parser.set_defaults(run=_collect)


def _collect(args: argparse.Namespace) -> int:
    """Run the command, and return its exit status."""
    collection = _new_collection(args)
    roster = collection.roster
    pattern = Pattern(args.pattern) if args.pattern else None
    course_names = _course_names(collection.labs.values())

    downloads = []
    with ExitStack() as stack:
        examiner = Examiner(Path(stack.enter_context(TemporaryDirectory())))
        for source, download in _open_sources(args.sources, args.to, stack):
            layout, uploads = attribute(
                examiner.examine(download.files),
                course_names,
                source=ARCHIVE_SUFFIX.sub("", source.resolve().name) if source else "",
                pattern=pattern,
                is_on_roster=roster.knows if roster else lambda _: False,
            )
            if source:
                print(printable(f"{source}: {layout}"))
            downloads.append(uploads)
            collection.ledger.hidden += download.ignored
            collection.problems += download.problems
        try:
            collection.add(*downloads)
        except KeyboardInterrupt:
            print("Stopped. Run the same command to collect the rest.")
            return 1

    for line in _report(collection, args):
        print(printable(line))
    found_notebooks = collection.notebooks > 0
    return 0 if found_notebooks else 1


def _new_collection(args: argparse.Namespace) -> Collection:
    settings = _settings(args.root)
    labs = {}
    for lab_id in all_labs(args.root):
        labs[lab_id] = settings.weights(lab_id).apply(open_lab(lab_id, args.root))
    return Collection(
        args.to,
        labs,
        only=open_lab(args.lab, args.root).id if args.lab else "",
        times=read_times(args.times) if args.times else None,
        student=args.student,
        roster=ClassList(Roster(args.roster)) if args.roster else None,
        zone=settings.timezone,
    )


def _course_names(labs: Iterable[CourseLab]) -> set[str]:
    """Return the names of the course's folders and notebooks, which must not be mistaken for students."""
    names = {"labs"}
    for lab in labs:
        folder = lab.lab.folder
        names.add(folder.stem)
        names.update(notebook.stem for notebook in folder.glob("*.ipynb"))
    return names


def _open_sources(
    sources: Sequence[Path], target: Path, stack: ExitStack
) -> Iterator[tuple[Path | None, Download]]:
    """Open the sources, and yield (path, download) for each folder or archive of a class's submissions.

    Sources that are individual files are combined into one download, which comes first and has the path None.
    """
    for source in sources:
        if source.resolve() == target.resolve():
            raise CourseError(f"{source} is also the folder to collect into. Name another one with --to.")

    distinct_sources = {source.resolve(): source for source in sources}.values()
    individual_files = [source for source in distinct_sources if is_one_students(source)]
    if individual_files:
        yield None, _as_download(individual_files)
    for source in distinct_sources:
        if source not in individual_files:
            yield source, stack.enter_context(open_download(source, without=target))


def _as_download(paths: Sequence[Path]) -> Download:
    # If file names collide, as in ada/x.ipynb and ben/x.ipynb, include each file's parent folder in its path.
    names_collide = len({path.name for path in paths}) < len(paths)
    files = []
    for path in paths:
        file = notebook_file(path)
        if names_collide:
            file = replace(file, parts=(path.absolute().parent.name, *file.parts))
        files.append(file)
    return Download(files)


def _settings(root: Path) -> Settings:
    """Read course.toml. If it is invalid, use the defaults, and leave it to ``grade`` to report that.

    ``read_adaptation`` still raises the error if the file may name optional notebooks, because those affect
    submission times.
    """
    try:
        return read_settings(root)
    except CourseError:
        return Settings(adaptation=read_adaptation(root) or Adaptation())


def _report(collection: Collection, args: argparse.Namespace) -> Iterator[str]:
    """Yield the lines to print: warnings, which start with "!", and then a summary."""
    yield from (f"! {problem}" for problem in collection.problems)
    yield from _time_warnings(collection, args.times)

    if absent := _absent_students(collection):
        yield f"No submission so far from: {'; '.join(absent)}"
    if replaced := collection.outcomes["replaced"]:
        yield f"Replaced the submissions of: {', '.join(replaced)}"
    if not collection.notebooks:
        for_lab = f" for lab {collection.only}" if collection.only else ""
        yield f"Nothing can be graded: no student's notebook{for_lab} was found."

    total = sum(len(students) for students in collection.outcomes.values())
    counts = ", ".join(f"{len(students)} {outcome}" for outcome, students in collection.outcomes.items())
    yield f"{counted(total, 'submission')} in {args.to}: {counts}."
    yield collection.ledger.totals()


def _time_warnings(collection: Collection, times_file: Path | None) -> Iterator[str]:
    if unused := collection.unused_times():
        yield f"! {times_file} has times that match no submission: {'; '.join(unused)}"

    without_time = (path for path in collection.delivered if not (path / TIME).exists())
    late = [path.parent.name for path in without_time if read_origin(path).marked_late]
    if not late:
        return
    if times_file:
        yield (
            f"! Canvas marked these late, but {times_file} has no usable time for: {', '.join(late)}. "
            "Add or correct their entries, and collect again. Canvas lists 100 submissions per page."
        )
    else:
        yield (
            f"! Canvas marked these late, but gives no times: {', '.join(late)}. In your browser, save "
            "/api/v1/courses/COURSE/assignments/ASSIGNMENT/submissions?per_page=100 from Canvas, "
            "and pass that file as --times."
        )


def _absent_students(collection: Collection) -> list[str]:
    """Return the roster's students without a submission, if this run collected one lab of a whole class."""
    assignments = {path.name for path in collection.delivered}
    if not collection.roster or collection.student or len(assignments) != 1:
        return []
    return collection.roster.absent(StudentFolders(collection.target), assignments.pop())
