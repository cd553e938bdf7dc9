"""Write each student's HTML feedback page: failed checks, counterexamples and replay instructions."""

from __future__ import annotations

import json
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from grading.classroom.explanation import counterexample_of, for_student
from grading.classroom.policy_flags import submitted_at
from grading.classroom.record import CheckResult, Record, final_score, question_points
from grading.classroom.report import label, lateness_text, question_order, replacing
from grading.lms.export import match_class
from grading.lms.roster import Roster
from grading.teaching.pages import data_url, render
from labkit.figures.assets import stylesheet
from labkit.figures.failure import failure_html
from labkit.nodes.atomic_file import open_atomic
from labkit.nodes.counterexample_summary import SHOWN
from labkit.nodes.plain import counted
from labkit.notebook.course.lab import CourseError
from labkit.notebook.display.report import name_of

STEPS_MAX = 60
"""The maximum length of ``Failure.steps``. The attached file contains the complete counterexample."""


@dataclass(frozen=True, slots=True)
class Failure:
    """A check that did not pass. `diagram` and `file` are data URLs, and `replicas` is escaped HTML.

    Pages use `check`, `file` and `views`, the counterexample as escaped HTML. The other fields are released.
    """

    check: CheckResult
    is_open: bool = False
    steps: str = ""
    diagram: str = ""
    alt: str = ""
    file: str = ""
    replicas: str = ""
    views: str = ""


@dataclass(frozen=True, slots=True)
class Question:
    """One graded question as shown on the feedback page, with a short description of its result."""

    id: str
    name: str
    points: float
    maximum: float | None
    result: str
    failures: list[Failure]
    comment: str = ""
    passed: str = ""
    """How many checks passed, as in a notebook's report."""


def write_pages(
    records: Sequence[Record], folder: Path, names: Mapping[str, str] | None = None, title: str = ""
) -> dict[str, Path]:
    """Write ``STUDENT.html`` for each student in `records`, and return the paths keyed by student."""
    by_student: dict[str, list[Record]] = {}
    for record in records:
        by_student.setdefault(record["student"], []).append(record)
    for student, own in by_student.items():
        with replacing(folder / f"{student}.html") as file:
            file.write(page(own, (names or {}).get(student, ""), title))
    return {student: folder / f"{student}.html" for student in by_student}


def write_archive(records: Sequence[Record], pages: dict[str, Path], path: Path) -> None:
    """Zip one lab's feedback pages, named so that Canvas or Moodle can match each page to its student."""
    if len({record["assignment"] for record in records}) > 1:
        raise CourseError("An archive holds the feedback for one lab. Choose it with --lab.")
    with open_atomic(path) as file, zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        for record in records:
            source = pages[record["student"]]
            archive.write(source, record.get("origin", {}).get("return_as") or source.name)


def page(records: Sequence[Record], name: str = "", title: str = "") -> str:
    """Render one student's feedback page. `title` is that of the course."""
    labs = [_lab(for_student(record)) for record in records]
    style = "".join(map(stylesheet, ("base", "report", "replicas")))
    name = name or _own_name(records[0])
    return render("feedback.html", name=name, labs=labs, report_style=style, course=title)


def display_names(records: Sequence[Record], roster: Roster | None) -> dict[str, str]:
    """Map each student to a display name. The roster's name is used only if the match is certain."""
    names = {record["student"]: _own_name(record) for record in records}
    if roster:
        matches = match_class(records, roster)
        for record in records:
            if (match := matches[label(record)]).row is not None and not match.doubt:
                names[record["student"]] = roster.name(roster.rows[match.row])
    return names


def _own_name(record: Record) -> str:
    """Return the submitter's name. If it is missing or Canvas removed its spaces, use the folder name."""
    origin = record.get("origin", {})
    name: str = origin.get("name", "")
    is_squashed = origin.get("service") == "canvas" and " " not in name
    return name if name and not is_squashed else record["student"]


def lab_title(assignment: str) -> str:
    """Format a lab's folder name as a heading.

    >>> lab_title("01_messages_and_failures")
    'Lab 01 (messages and failures)'
    """
    return f"Lab {assignment[:2]} ({assignment[3:].replace('_', ' ')})"


def _lab(record: Record) -> dict[str, Any]:
    due, submitted = (
        datetime.fromisoformat(record["due"]) if record.get("due") else None,
        submitted_at(record),
    )
    submitted = submitted.astimezone(due.tzinfo) if submitted and due else submitted
    ids = sorted({*record["questions"], *record.get("overrides", ())}, key=question_order)
    return {
        "record": record,
        "title": lab_title(record["assignment"]),
        "score": final_score(record),
        "submitted": submitted and f"{submitted:%Y-%m-%d %H:%M %Z}",
        "due": due and f"{due:%Y-%m-%d %H:%M %Z}",
        "lateness": lateness_text(record),
        "questions": [_question(id, record) for id in ids],
    }


def _question(id: str, record: Record) -> Question:
    about, override = record["questions"].get(id), record.get("overrides", {}).get(id, {})
    checks = about["checks"] if about else []
    failed = [check for check in checks if check["status"] not in ("passed", "unwritten", "waits")]
    failed.sort(key=lambda check: (check["status"] != "failed", check.get("rank", 0)))
    result = _result(checks, failed)
    if "points" in override:
        result = "set by your instructor" + (
            f"; the checks gave {about['points']:g} ({result})" if about else ""
        )
    points, maximum = question_points(record).get(id, 0), about["max"] if about else None
    passed = (
        f"{sum(check['status'] == 'passed' for check in checks)} of {counted(len(checks), 'check')} passed"
    )
    failures, comment = list(failures_of(failed)), override.get("comment", "")
    return Question(id, name_of(id), points, maximum, result, failures, comment, passed)


def _result(checks: Sequence[CheckResult], failed: Sequence[CheckResult]) -> str:
    statuses = {check["status"] for check in checks}
    if failed:
        ending = "failed" if all(check["status"] == "failed" for check in failed) else "did not pass"
        result = f"{len(failed)} of {counted(len(checks), 'check')} {ending}"
    elif "unwritten" in statuses:
        result = "not answered"
    elif "waits" in statuses:
        result = "needs an exercise that was not answered"
    else:
        result = "all checks passed" if checks else "not graded"
    if any(check["status"] == "passed" and check["points"] < check["max"] for check in checks):
        result += "; the others earn no points, because an answer that does nothing passes them too"
    return result


def failures_of(checks: Sequence[CheckResult]) -> Iterator[Failure]:
    """Yield a Failure for each of these checks."""
    if len({check["what"] for check in checks}) == 1 and not any("look_at" in check for check in checks):
        checks = checks[:1]  # one cause, such as a load error, has stopped them all
    for check in checks:
        example = counterexample_of(check)
        yield Failure(check, file=file_of(check), views=failure_html(example, SHOWN) if example else "")


def file_of(check: CheckResult) -> str:
    """Return a check's counterexample as a data URL, or "" if it has none."""
    if "counterexample" not in check:
        return ""
    return data_url(json.dumps(check["counterexample"], sort_keys=True), "application/json")
