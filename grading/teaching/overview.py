"""Render the class overview: a student table, score distributions and the most common failures."""

import os
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, TypedDict
from urllib.parse import quote

import pandas as pd

from grading.classroom.people.person import KINDS
from grading.classroom.records.explanation import for_student
from grading.classroom.records.page_files import OVERVIEW_PAGES
from grading.classroom.records.record import (
    Record,
    checks_of,
    checks_were_run,
    final_score,
    has_grade,
    has_manual_points,
    mark_text,
    question_points,
    shown_score,
)
from grading.classroom.records.record_text import lateness_text
from grading.classroom.report import question_order
from grading.lms.exporting.gradebook_rows import match_class
from grading.lms.rosters.roster import Roster
from grading.teaching.feedback import display_names, failed_checks, headline, lab_title
from grading.teaching.pages import data_url, render
from labkit.figures import vega
from labkit.figures.theme import NODE_COLOURS

FAILURES_SHOWN = 10
BINS = 10
NO_SUBMISSION = "no submission"
NOT_ATTEMPTED = ("unwritten", "waits")
"""The statuses of a check whose exercise has no answer, or needs another exercise that has none."""


class _ChartImage(TypedDict):
    url: str  # an SVG image, as a data URL
    alt: str


class _OverviewRow(TypedDict):
    """One student in a lab's table."""

    name: str
    id: str
    link: str  # to the feedback page, or ""
    score: float | None  # None if there is no grade
    is_low: bool  # the score is below half of the maximum
    first_failure: str  # as in "1.2: duplicates are ignored"
    lateness: str  # as in "3 days late; extension"
    penalty: float
    manual_changes: str  # the instructor's overrides and adjustment, as in "1.2 set, +3"
    marks: dict[str, str]  # the mark for each item
    flags: Sequence[str]


class _NotStarted(NamedTuple):
    name: str
    id: str  # "" unless another student has the same name
    reason: str


class _OverviewSection(TypedDict):
    """What the template ``overview.html`` shows for one lab."""

    id: str
    title: str
    started: int  # the number of students who have started; the median and mean describe only them
    median: float | None
    mean: float | None
    late: int  # the number of late submissions, started or not
    maximum: float  # the points that the lab is worth
    marked_items: Mapping[str, object]  # by name
    charts: list[_ChartImage]
    not_started: list[_NotStarted]
    flagged: int  # the number of submissions with flags
    students: list[_OverviewRow]


def scores_frame(records: Sequence[Record]) -> pd.DataFrame:
    """Return a DataFrame of scores, with one row per submission."""
    return pd.DataFrame(
        {
            "student": record["student"],
            "lab": _lab_id(record["assignment"]),
            "score": shown_score(record),
            "max_score": record["max_score"],
            "started": _has_started(record),
            "days_late": record.get("days_late", 0),
        }
        for record in records
    )


def checks_frame(records: Sequence[Record]) -> pd.DataFrame:
    """Return one row per student and check, excluding checks of unanswered exercises."""
    rows = []
    for record in records:
        student = record["student"]
        lab = _lab_id(record["assignment"])
        for question, check in checks_of(record):
            if check["status"] not in NOT_ATTEMPTED:
                rows.append((student, lab, question, check["title"], check["public"], check["status"]))
    return pd.DataFrame(rows, columns=["student", "lab", "question", "check", "public", "status"])


def page(
    records: Sequence[Record],
    roster: Roster | None,
    warnings: Sequence[str] = (),
    linked: Collection[str] = (),
    title: str = "",
) -> str:
    """Render the overview, with a section per lab. `linked` lists the students who have a feedback page."""
    assignments = sorted({record["assignment"] for record in records})
    names = display_names(records, roster)
    labs = [_lab_section(name, records, roster, names, linked) for name in assignments]
    return render("overview.html", labs=labs, has_roster=roster is not None, warnings=warnings, course=title)


def _lab_id(assignment: str) -> str:
    """Return "09" for "09_raft"."""
    return assignment[:2]


def _lab_section(
    assignment: str,
    all_records: Sequence[Record],
    roster: Roster | None,
    names: Mapping[str, str],
    linked: Collection[str],
) -> _OverviewSection:
    records = [record for record in all_records if record["assignment"] == assignment]
    scores = scores_frame(records).query("started")
    totals = scores.dropna(subset="score")
    charts = []
    if len(totals):
        charts = [_score_histogram(totals), *_failure_charts(records)]

    students = [_student_row(record, names[record["student"]], linked) for record in records]
    students.sort(key=lambda row: (not row["flags"], row["score"] or 0, row["name"].casefold()))
    return {
        "id": _lab_id(assignment),
        "title": lab_title(assignment),
        "started": len(scores),
        "late": sum(bool(record.get("days_late")) for record in records),
        "median": float(totals.score.median()) if len(totals) else None,
        "mean": float(totals.score.mean()) if len(totals) else None,
        "maximum": records[0]["max_score"],
        "marked_items": records[0].get("items", {}),
        "charts": charts,
        "not_started": sorted(_not_started(records, roster, names)),
        "flagged": sum(bool(record["flags"]) for record in records),
        "students": students,
    }


def _student_row(record: Record, name: str, linked: Collection[str]) -> _OverviewRow:
    overrides = record.get("overrides", {})
    manual_changes = [f"{question} set" for question, override in overrides.items() if "points" in override]
    if "adjustment" in record:
        manual_changes.append(f"{record['adjustment']:+g}")

    lateness = []
    if record.get("days_late"):
        lateness.append(lateness_text(record))
    if record.get("has_extension"):
        lateness.append("extension")
    if "penalty_guesses" in record:
        lateness.append("provisional, and not exported")
    if version := record.get("version_note"):
        lateness.append(version)

    link = ""
    if record["student"] in linked:
        quoted_name = quote(os.fsencode(record["student"]))
        link = f"{OVERVIEW_PAGES}/{quoted_name}.html"

    return {
        "name": name,
        "id": record["student"],
        "link": link,
        "score": final_score(record) if has_grade(record) else None,
        "is_low": has_grade(record) and 2 * final_score(record) < record["max_score"],
        "first_failure": _first_failure(record),
        "lateness": "; ".join(lateness),
        "penalty": record.get("penalty", 0),
        "manual_changes": ", ".join(manual_changes),
        "marks": {name: mark_text(item) for name, item in record.get("items", {}).items()},
        "flags": record["flags"],
    }


def _first_failure(record: Record) -> str:
    """Name the first question that fails a check, or else the first that is not answered."""
    points = question_points(record)
    questions = for_student(record)["questions"]
    in_order = sorted(questions, key=question_order)
    unsolved = {id: questions[id]["checks"] for id in in_order if points[id] < questions[id]["max"]}
    for question_id, checks in unsolved.items():
        if failed := failed_checks(checks):
            return f"{question_id}: {headline(failed[0])}"
    for question_id, checks in unsolved.items():
        if any(check["status"] == "unwritten" for check in checks):
            return f"{question_id}: not answered"
    return ""


def _has_started(record: Record) -> bool:
    return has_manual_points(record) or any(check["status"] != "unwritten" for _, check in checks_of(record))


def _not_started(
    records: Sequence[Record], roster: Roster | None, names: Mapping[str, str]
) -> Iterator[_NotStarted]:
    """Yield each student who has not started a lab."""
    students = [
        (names[record["student"]], record["student"], _reason_not_started(record))
        for record in records
        if not _has_started(record) and not record.get("failed")
    ]
    students += [(name, id_, NO_SUBMISSION) for name, id_ in _without_record(records, roster, names)]

    students_by_name = Counter(names.values())
    for name, id_, reason in students:
        has_namesakes = students_by_name[name] > 1 or (roster is not None and roster.has_namesakes(name))
        yield _NotStarted(name, id_ if has_namesakes else "", reason)


def _reason_not_started(record: Record) -> str:
    if checks_were_run(record):
        return "no exercise written"
    is_missing = any(flag.startswith("nothing handed in") for flag in record["flags"])
    return NO_SUBMISSION if is_missing else "no readable notebook"


def _without_record(
    records: Sequence[Record], roster: Roster | None, names: Mapping[str, str]
) -> list[tuple[str, str]]:
    """Return (name, ID) of the students who have no record: those on the roster, or else those in `names`."""
    if roster:
        matched_rows = {index for match in match_class(records, roster).values() for index in match.rows}
        return [
            (roster.name(row), ", ".join(dict.fromkeys(roster.person(row).texts(*KINDS))))
            for index, row in enumerate(roster.rows)
            if index not in matched_rows
        ]
    submitted = {record["student"] for record in records}
    return [(name, student) for student, name in names.items() if student not in submitted]


def _score_histogram(scores: pd.DataFrame) -> _ChartImage:
    """Draw a ten-bin histogram of the scores. Full marks and extra credit fall in the last bin."""
    altair = vega.enable()  # the altair module, with the course's theme
    width = scores.max_score.max() / BINS
    # The small addition keeps a rounding error from moving a score on a boundary into the lower bin.
    bin_indexes = (scores.score / width + 1e-9).astype(int).clip(upper=BINS - 1)
    counts = bin_indexes.value_counts().reindex(range(BINS), fill_value=0)
    frame = pd.DataFrame(
        {"low": counts.index * width, "high": (counts.index + 1) * width, "students": counts}
    )

    x_axis = altair.Axis(values=[round(n * width, 2) for n in range(BINS + 1)], format=".1~f")
    chart = altair.Chart(frame, title="Score distribution").mark_bar(color=NODE_COLOURS[0])
    chart = chart.encode(
        altair.X("low:Q", bin="binned", title="Score (points)", axis=x_axis),
        altair.X2("high:Q"),
        altair.Y("students:Q", title="Students", axis=_count_axis(int(counts.max()))),
    )
    bars = (f"{row.students} from {row.low:g} to {row.high:g}" for row in frame.itertuples() if row.students)
    return _image(chart, f"Students by score: {', '.join(bars)}.")


def _failure_charts(records: Sequence[Record]) -> list[_ChartImage]:
    """Chart the failures that the feedback shows first, because one mistake often fails several checks."""
    students_by_failure: Counter[str] = Counter()
    for record in records:
        for question_id, question in for_student(record)["questions"].items():
            if failed := failed_checks(question["checks"]):
                prefix = "" if failed[0]["status"] == "failed" else "no verdict on: "
                students_by_failure[f"{question_id} {prefix}{headline(failed[0])}"] += 1
    if not students_by_failure:
        return []
    frame = pd.DataFrame(students_by_failure.most_common(FAILURES_SHOWN), columns=["label", "students"])

    altair = vega.enable()
    title = "Most common failures"
    heading = altair.Title(title, subtitle="The first failure of each question in each student's feedback")
    # Leave extra room for the labels: the browser's font may be wider than the one used to lay out the SVG.
    padding = {"left": 80, "top": 5, "right": 5, "bottom": 5}
    chart = altair.Chart(frame, title=heading, width=260, padding=padding).mark_bar(color=NODE_COLOURS[0])
    chart = chart.encode(
        altair.X("students:Q", title="Students", axis=_count_axis(int(frame.students.max()))),
        altair.Y("label:N", title=None, sort=None, axis=altair.Axis(labelLimit=480)),
    )
    bars = (f"{row.label}: {row.students}" for row in frame.itertuples())
    return [_image(chart, f"{title}. {'; '.join(bars)}.")]


def _count_axis(highest: int) -> Any:
    altair = vega.enable()
    return altair.Axis(format="d", tickCount=min(highest, 6))


def _image(chart: Any, alt: str) -> _ChartImage:
    import vl_convert

    svg = vl_convert.vegalite_to_svg(chart.to_dict())
    return {"url": data_url(svg, "image/svg+xml"), "alt": alt}
