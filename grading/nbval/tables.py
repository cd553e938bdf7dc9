"""Add up each student's points from an nbval run, and format the tables and CSV files."""

import csv
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path

from grading.classroom.records.safe_output import as_text, replacing
from grading.classroom.report import question_order
from grading.content.course import CourseLab
from grading.lms.attribution.uploads import listed
from grading.nbval.judge import rounded
from grading.nbval.results import Points
from grading.nbval.session import Plan
from grading.nbval.submissions import ANY_LAB, StudentWork

NAME_WIDTH_MAX = 30
UNCHANGED = "{} was not changed, because this run left out some questions."


@dataclass(frozen=True, slots=True)
class StudentRow:
    """One student's results. A question that was not read or run has None, which is not the same as 0."""

    student: str
    full_name: str
    points: dict[str, float | None]
    max_points: float
    flags: list[str]
    has_unread_work: bool = False
    has_unknown_lab: bool = False

    def total(self, questions: Iterable[str] | None = None) -> float | None:
        """Add up these questions, or all. Return None if one of them has no result."""
        values = [self.points.get(question) for question in questions or self.points]
        lacks_a_lab = (self.has_unknown_lab and not questions) or (self.has_unread_work and not values)
        if None in values or lacks_a_lab:
            return None
        return round(sum(value or 0.0 for value in values), 6)


def student_rows(
    plan: Plan, results: Iterable[Points], flags: dict[str, tuple[str, ...]]
) -> list[StudentRow]:
    """Return one row for each student. `flags` has the flags that arose during the run, by student."""
    earned: dict[str, dict[str, float]] = {}
    for result in results:
        earned.setdefault(result.student, {})[result.question] = result.points
    return [
        _row(plan, submitter, earned.get(submitter.student, {}), flags.get(submitter.student, ()))
        for submitter in plan.students
    ]


def _row(
    plan: Plan, student: StudentWork, earned: Mapping[str, float], run_flags: Sequence[str]
) -> StudentRow:
    labs = [lab for lab in plan.labs if lab.id in student.lab_ids] or plan.labs
    points = _points_by_question(labs, student, earned)
    max_points = round(sum(map(plan.settings.maximum, labs)), 6)

    flags = []
    if not_run := [question for question, value in points.items() if value is None]:
        flags.append(f"no total, because these checks did not run: {listed(not_run)}")
    points |= dict.fromkeys(_unread_questions(labs, student, earned))
    flags += student.problems + student.notes
    for lab_work in student.labs:
        flags.append(lab_work.submission.doubt)
    flags += run_flags

    distinct_flags = list(dict.fromkeys(filter(None, flags)))
    return StudentRow(
        student.student,
        student.full_name,
        points,
        max_points,
        distinct_flags,
        has_unread_work=bool(student.unread_labs),
        has_unknown_lab=student.has_unknown_lab,
    )


def _unread_questions(
    labs: Sequence[CourseLab], student: StudentWork, earned: Mapping[str, float]
) -> Iterator[str]:
    """Yield the questions whose answers may be in an unreadable file: their notebook is missing or blank."""
    work_by_lab = {work.lab.id: work for work in student.labs}
    for lab in labs:
        if student.unread_labs.isdisjoint({lab.id, ANY_LAB}):
            continue
        work = work_by_lab.get(lab.id)
        for question, maximum in lab.points.items():
            notebook = work.notebook_for(question) if work else None
            if maximum and not earned.get(question) and not (notebook and notebook.content.written):
                yield question


def _points_by_question(
    labs: Sequence[CourseLab], student: StudentWork, earned: Mapping[str, float]
) -> dict[str, float | None]:
    """Return each question's points: 0 if it was not submitted, and None if it was, but did not run."""
    points: dict[str, float | None] = {question: 0.0 for lab in labs for question in lab.points}
    for lab_work in student.labs:
        for question in lab_work.lab.points:
            if question in earned:
                points[question] = earned[question]
            elif lab_work.notebook_for(question):
                points[question] = None
    return points


def in_order(results: list[Points]) -> list[Points]:
    """Sort by student and notebook, and drop repeats, so that a parallel run gives the same tables."""
    latest = {(result.notebook, result.question): result for result in results}
    return sorted(latest.values(), key=lambda result: (result.student.casefold(), result.notebook))


def notebook_lines(results: Sequence[Points]) -> Iterator[str]:
    """Yield the total of each notebook, followed by its questions."""
    for notebook, group in groupby(results, key=lambda result: result.notebook):
        questions = list(group)
        earned = sum(result.points for result in questions)
        max_points = sum(result.most for result in questions)
        yield f"{rounded(earned):>5} of {rounded(max_points):>3}  {notebook}"
        for result in questions:
            yield f"{rounded(result.points):>5} of {rounded(result.most):>3}    {result.question}"


def student_lines(rows: Sequence[StudentRow], labs: Sequence[CourseLab]) -> Iterator[str]:
    """Yield one line for each student: the total, that of each lab if there are several, and the flags."""
    names = [_display_name(row) for row in rows]
    width = min(max(map(len, names), default=0), NAME_WIDTH_MAX)
    for name, row in zip(names, rows, strict=True):
        line = f"{name:{width}}  {rounded(row.total()):>5} of {rounded(row.max_points):>3}"
        if len(labs) > 1:
            totals = (f"lab {lab.id}: {_lab_total(row, lab)}" for lab in labs)
            line += f"  ({', '.join(totals)})"
        for flag in row.flags:
            first_line = flag.splitlines()[0]
            line += f"  ! {first_line}"
        yield line


def _lab_total(row: StudentRow, lab: CourseLab) -> str:
    if row.points.keys().isdisjoint(lab.points):
        return "none"
    return rounded(row.total(lab.points))


def _display_name(row: StudentRow) -> str:
    return row.student if row.full_name in ("", row.student) else f"{row.student} ({row.full_name})"


def _number(value: float | None) -> str:
    return "" if value is None else f"{value:.10g}"


def write_points(path: Path, results: Iterable[Points], *, is_partial: bool) -> str:
    """Write ``--points-csv``: one row for each question of each notebook. Return a note, or ""."""
    if is_partial and path.is_file():
        return UNCHANGED.format(path)
    with path.open("w", encoding="utf-8", errors="backslashreplace", newline="") as file:
        table = csv.writer(file)
        table.writerow(["notebook", "question", "points", "max_points", "outcome"])
        for result in results:
            table.writerow(
                [as_text(result.notebook), result.question, result.points, result.most, result.outcome]
            )
    return ""


def write_students(
    path: Path, rows: Sequence[StudentRow], labs: Sequence[CourseLab], *, is_partial: bool
) -> str:
    """Write ``--students-csv``: one row for each student. Return a note, or "".

    If the file has the same questions, the students whom this run did not grade keep their rows.
    """
    questions = sorted((question for lab in labs for question in lab.points), key=question_order)
    header = ["student", "name", *questions, "total", "max_points", "flags"]
    earlier_header, kept = _earlier_table(path)
    if earlier_header != header:
        if is_partial and path.is_file():
            return UNCHANGED.format(path)
        if len(rows) == 1 and len(kept) > 1:  # one student's folder may have other labs than the class's
            return f"{path} was not changed, because it has other labs. Name the folder of the whole class."
        kept = {}

    written = []
    for row in rows:
        student = as_text(row.student)
        if is_partial and row.total() is None and student in kept:
            continue
        kept.pop(student, None)
        numbers = [*map(row.points.get, questions), row.total(), row.max_points]
        flags = as_text("; ".join(row.flags))
        written.append([student, as_text(row.full_name), *map(_number, numbers), flags])
    with replacing(path) as file:
        all_rows = sorted([*written, *kept.values()], key=lambda row: row[0].casefold())
        csv.writer(file).writerows([header, *all_rows])
    return f"{path} keeps the earlier rows of those not graded in this run: {listed(kept)}" if kept else ""


def _earlier_table(path: Path) -> tuple[list[str], dict[str, list[str]]]:
    """Return the file's header and its rows by student. Both are empty if it is not a readable table."""
    with (
        suppress(FileNotFoundError, ValueError, csv.Error),
        path.open(encoding="utf-8-sig", newline="") as file,
    ):
        header, *rows = csv.reader(file)
        return header, {row[0]: row for row in rows if row}
    return [], {}
