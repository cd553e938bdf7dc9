"""Command-line handling for ``collect``, which sorts downloaded submissions by student and lab.

For example, ``labkit-grader collect submissions.zip`` writes ``submitted/STUDENT/LAB/``. This module opens
each source, attributes its files to students, passes them to a ``Collection``, and prints the report.
"""

import argparse
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from grading.classroom.configuration.settings import read_settings
from grading.classroom.records.record_text import printable
from grading.content.course import CourseLab, all_labs, open_lab
from grading.lms.attribution.layouts import attribute
from grading.lms.attribution.pattern import Pattern
from grading.lms.attribution.uploads import Upload
from grading.lms.collecting.authors import ClassList
from grading.lms.collecting.collect import Collection
from grading.lms.collecting.collect_report import report_lines
from grading.lms.downloads.archives import ARCHIVE_SUFFIX
from grading.lms.downloads.contents import Examiner, is_one_students
from grading.lms.downloads.download import TOTAL_BYTES_MAX, notebook_file, open_download
from grading.lms.downloads.files import Download
from grading.lms.downloads.folder_listing import FILES_MAX
from grading.lms.rosters.roster import Roster
from grading.lms.rosters.times import read_times
from labkit.course.files.notebook_file import NOTEBOOK_BYTES_MAX
from labkit.support.errors import CourseError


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
    add("--homes", action="store_true", help="treat every subfolder of SOURCE as a home directory")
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
    pattern = Pattern(args.pattern) if args.pattern else None
    with ExitStack() as stack:
        examiner = Examiner(Path(stack.enter_context(TemporaryDirectory())))
        uploads_per_source = []
        for source in _open_sources(args.sources, collection, stack, all_homes=args.homes):
            uploads_per_source.append(_uploads_from(source, examiner, pattern, collection))
            collection.record_skipped(source.download)
            if source.path and not args.student:
                labs = [collection.only] if collection.only else collection.labs
                collection.home_log.add_source(source.path, source.download, labs)
        try:
            collection.add(*uploads_per_source)
        except KeyboardInterrupt:
            print("Stopped. Run the same command to collect the rest.")
            return 1

    for line in report_lines(collection, args.times):
        print(printable(line))
    found_notebooks = collection.notebooks > 0
    return 0 if found_notebooks else 1


class _OpenSource(NamedTuple):
    download: Download
    path: Path | None = None
    """The folder or archive, or None for the files that were named individually."""


def _uploads_from(
    source: _OpenSource, examiner: Examiner, pattern: Pattern | None, collection: Collection
) -> list[Upload]:
    """Return a source's files, each with its student, and print the naming scheme that was detected."""
    layout, uploads = attribute(
        examiner.examine(source.download.files),
        _course_names(collection.labs.values()),
        source=ARCHIVE_SUFFIX.sub("", source.path.resolve().name) if source.path else "",
        pattern=pattern,
        is_on_roster=collection.roster.knows if collection.roster else lambda _: False,
    )
    if source.path:
        print(printable(f"{source.path}: {layout}"))
    return uploads


def _new_collection(args: argparse.Namespace) -> Collection:
    settings = read_settings(args.root, file=args.settings)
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
    sources: Sequence[Path], collection: Collection, stack: ExitStack, *, all_homes: bool
) -> Iterator[_OpenSource]:
    """Yield all individual files as one source, and then open each folder or archive of a class."""
    target = collection.target
    for source in sources:
        if all_homes and not source.is_dir():
            raise CourseError(f"{source} is not a folder. --homes needs the folder of the home directories.")
        if source.resolve() == target.resolve():
            raise CourseError(f"{source} is also the folder to collect into. Name another one with --to.")

    distinct_sources = {source.resolve(): source for source in sources}.values()
    individual_files = [source for source in distinct_sources if is_one_students(source)]
    if individual_files:
        yield _OpenSource(_as_download(individual_files))
    for source in distinct_sources:
        if source not in individual_files:
            download = open_download(source, without=target, only=collection.only, all_homes=all_homes)
            yield _OpenSource(stack.enter_context(download), source)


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
