"""Command-line handling for ``collect``, which sorts downloaded submissions by student and lab."""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from grading.classroom.adaptation import Adaptation
from grading.classroom.identity import read_origin
from grading.classroom.report import printable
from grading.classroom.settings import Settings, read_adaptation, read_settings
from grading.content.course import all_labs, open_lab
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


def add_to(commands: Any) -> None:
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


def _collect(given: argparse.Namespace) -> int:
    settings = _settings(given.root)
    labs = {id: settings.weights(id).apply(open_lab(id, given.root)) for id in all_labs(given.root)}
    only = open_lab(given.lab, given.root).id if given.lab else ""
    times = read_times(given.times) if given.times else None
    roster = ClassList(Roster(given.roster)) if given.roster else None
    pattern = Pattern(given.pattern) if given.pattern else None
    names = {path.stem for lab in labs.values() for path in (lab.lab.folder, *lab.lab.folder.glob("*.ipynb"))}
    collection = Collection(given.to, labs, only, times, given.student, roster=roster, zone=settings.timezone)
    downloads = []
    with ExitStack() as stack:
        examiner = Examiner(Path(stack.enter_context(TemporaryDirectory())))
        for source, download in _opened(given.sources, given.to, stack):
            layout, uploads = attribute(
                examiner.examine(download.files),
                {*names, "labs"},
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
    for line in _report(collection, given):
        print(printable(line))
    return int(not collection.notebooks)


def _opened(
    sources: Sequence[Path], target: Path, stack: ExitStack
) -> Iterator[tuple[Path | None, Download]]:
    """Open the sources, and yield (path, download) for each folder or archive of a class's submissions.

    Sources that are individual files are combined into one download, which comes first and has the path None.
    """
    for source in sources:
        if source.resolve() == target.resolve():
            raise CourseError(f"{source} is also the folder to collect into. Name another one with --to.")
    sources = list({source.resolve(): source for source in sources}.values())
    loose = {path: notebook_file(path) for path in sources if is_one_students(path)}
    # If file names collide, as in ada/x.ipynb and ben/x.ipynb, include each file's parent folder in its path.
    if max(Counter(path.name for path in loose).values(), default=0) > 1:
        loose = {p: replace(file, parts=(p.absolute().parent.name, *file.parts)) for p, file in loose.items()}
    if loose:
        yield None, Download(list(loose.values()))
    for source in (path for path in sources if path not in loose):
        yield source, stack.enter_context(open_download(source, without=target))


def _settings(root: Path) -> Settings:
    """Read the settings. An invalid file is left to ``grade``, unless it may name optional notebooks."""
    try:
        return read_settings(root)
    except CourseError:
        return Settings(adaptation=read_adaptation(root) or Adaptation())


def _report(collection: Collection, given: argparse.Namespace) -> Iterator[str]:
    yield from (f"! {problem}" for problem in collection.problems)
    if unused := collection.unused_times():
        yield f"! {given.times} has times that match no submission: {'; '.join(unused)}"
    untimed = (path for path in collection.delivered if not (path / TIME).exists())
    if late := [path.parent.name for path in untimed if read_origin(path).marked_late]:
        if given.times:
            yield (
                f"! Canvas marked these late, but {given.times} has no usable time for: {', '.join(late)}. "
                "Add or correct their entries, and collect again. Canvas lists 100 submissions per page."
            )
        else:
            yield (
                f"! Canvas marked these late, but gives no times: {', '.join(late)}. In your browser, save "
                "/api/v1/courses/COURSE/assignments/ASSIGNMENT/submissions?per_page=100 from Canvas, "
                "and pass that file as --times."
            )
    assignments = {path.name for path in collection.delivered}
    roster = collection.roster if len(assignments) == 1 and not given.student else None
    if roster and (absent := roster.absent(StudentFolders(given.to), *assignments)):
        yield f"No submission so far from: {'; '.join(absent)}"
    if replaced := collection.outcomes["replaced"]:
        yield f"Replaced the submissions of: {', '.join(replaced)}"
    if not collection.notebooks:
        lab = f" for lab {collection.only}" * bool(collection.only)
        yield f"Nothing can be graded: no student's notebook{lab} was found."
    counts = ", ".join(f"{len(students)} {what}" for what, students in collection.outcomes.items())
    yield f"{counted(sum(map(len, collection.outcomes.values())), 'submission')} in {given.to}: {counts}."
    yield collection.ledger.totals()
