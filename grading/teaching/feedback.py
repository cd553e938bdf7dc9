"""Write each student's HTML feedback page: failed checks, counterexamples and replay instructions.

The ``feedback`` and ``overview`` commands call ``write_pages``. A page summarizes each question, as in "1 of
4 checks failed", and shows each failure's counterexample.

A check's status is "unwritten" if its exercise has no answer, and "waits" if it needs another that has none.
"""

import json
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

from grading.classroom.adjusting.policy_flags import submitted_at
from grading.classroom.records.explanation import for_student
from grading.classroom.records.record import CheckResult, Record, question_points, shown_score
from grading.classroom.records.record_text import label, lateness_text
from grading.classroom.records.safe_output import replacing, require_replaceable
from grading.classroom.records.stored_counterexamples import counterexample_of
from grading.classroom.report import question_order
from grading.lms.exporting.gradebook_rows import match_class
from grading.lms.rosters.roster import Roster
from grading.teaching.pages import data_url, render
from labkit.figures.assets import stylesheet
from labkit.figures.diagrams.failure import failure_html
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError
from labkit.support.interpreter.atomic_file import open_atomic
from labkit.testing.display.outline import name_of


@dataclass(frozen=True, slots=True)
class Failure:
    """A check that did not pass, as shown on the feedback page."""

    check: CheckResult
    file: str = ""
    """The counterexample as a data URL, for the student to download and replay."""
    views: str = ""
    """The counterexample as escaped HTML."""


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

    names = names or {}
    paths = {}
    for student, student_records in by_student.items():
        paths[student] = folder / f"{student}.html"
        with replacing(paths[student]) as file:
            file.write(page(student_records, names.get(student, ""), title))
    return paths


def write_archive(records: Sequence[Record], pages: dict[str, Path], path: Path) -> None:
    """Zip one lab's feedback pages, named so that Canvas or Moodle can match each page to its student."""
    if len({record["assignment"] for record in records}) > 1:
        raise CourseError("An archive holds the feedback for one lab. Choose it with --lab.")
    require_replaceable(path, _is_feedback_archive)
    with open_atomic(path) as file, zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        for record in records:
            source = pages[record["student"]]
            name_for_upload = record.get("origin", {}).get("return_as")
            archive.write(source, name_for_upload or source.name)


def _is_feedback_archive(path: Path) -> bool:
    """Whether the archive has only the grader's pages. Their names resemble those of submissions."""
    with zipfile.ZipFile(path) as archive:
        for name in archive.namelist():
            with archive.open(name) as file:
                if b"default-src 'none'; img-src data:" not in file.read(500):  # from page.html
                    return False
    return True


def page(records: Sequence[Record], name: str = "", title: str = "") -> str:
    """Render one student's feedback page. `title` is that of the course."""
    labs = [_lab_section(for_student(record)) for record in records]
    style = "".join(map(stylesheet, ("base", "report", "replicas")))
    name = name or _submitter_name(records[0])
    return render("feedback.html", name=name, labs=labs, report_style=style, course=title, headline=headline)


def display_names(records: Sequence[Record], roster: Roster | None) -> dict[str, str]:
    """Map each student to a display name. The roster's name is used only if the match is certain."""
    names = {record["student"]: _submitter_name(record) for record in records}
    if roster:
        matches = match_class(records, roster)
        for record in records:
            match = matches[label(record)]
            if match.row is not None and not match.doubt:
                names[record["student"]] = roster.name(roster.rows[match.row])
    return names


def _submitter_name(record: Record) -> str:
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
    number = assignment[:2]
    subject = assignment[3:].replace("_", " ")
    return f"Lab {number} ({subject})"


def _lab_section(record: Record) -> dict[str, Any]:
    """Return the template's values for one lab."""
    due = datetime.fromisoformat(record["due"]) if record.get("due") else None
    submitted = submitted_at(record)
    if submitted and due:
        submitted = submitted.astimezone(due.tzinfo)
    question_ids = sorted({*record["questions"], *record.get("overrides", ())}, key=question_order)
    return {
        "record": record,
        "title": lab_title(record["assignment"]),
        "score": shown_score(record),
        "submitted": _time_text(submitted),
        "due": _time_text(due),
        "lateness": lateness_text(record),
        "questions": [_question(question_id, record) for question_id in question_ids],
    }


def _time_text(time: datetime | None) -> str | None:
    return f"{time:%Y-%m-%d %H:%M %Z}" if time else None


def _question(question_id: str, record: Record) -> Question:
    """Describe a question that the checks have graded, or that the instructor has overridden, or both."""
    graded = record["questions"].get(question_id)
    override = record.get("overrides", {}).get(question_id, {})
    checks = graded["checks"] if graded else []
    failed = failed_checks(checks)

    skipped = dict.fromkeys(reason for check in checks for reason in check.get("skipped_searches", ()))
    checks_result = "; ".join([_result_text(checks, failed), *skipped])
    if "points" not in override:
        result = checks_result
    elif graded:
        result = f"set by your instructor; the checks gave {graded['points']:g} ({checks_result})"
    else:
        result = "set by your instructor"

    passed_count = sum(check["status"] == "passed" for check in checks)
    return Question(
        id=question_id,
        name=name_of(question_id),
        points=question_points(record).get(question_id, 0),
        maximum=graded["max"] if graded else None,
        result=result,
        failures=list(failures_of(failed)),
        comment=override.get("comment", ""),
        passed=f"{passed_count} of {counted(len(checks), 'check')} passed",
    )


def failed_checks(checks: Sequence[CheckResult]) -> list[CheckResult]:
    """Return the checks that ran and did not pass, in the order of the feedback."""
    failed = [check for check in checks if check["status"] not in ("passed", "unwritten", "waits")]
    # Definite failures come before inconclusive results. Within each group, a lower rank is more specific.
    return sorted(failed, key=lambda check: (check["status"] != "failed", check.get("rank", 0)))


def headline(check: CheckResult) -> str:
    """Return the problem that stopped a check, or else the property that it found violated."""
    return check.get("problem") or check.get("rule", check["title"])


def _result_text(checks: Sequence[CheckResult], failed: Sequence[CheckResult]) -> str:
    """Summarize a question's checks, and explain why a passed check has earned no points."""
    result = _status_text(checks, failed)
    passed = [check for check in checks if check["status"] == "passed"]
    if all(check["points"] >= check["max"] for check in passed):
        return result
    if len(passed) == len(checks):  # only a part, such as 1.A, can pass every check and earn nothing
        return f"{result}, but they earn points only if an exercise in this notebook does"
    return f"{result}; the others earn no points, because an answer that does nothing passes them too"


def _status_text(checks: Sequence[CheckResult], failed: Sequence[CheckResult]) -> str:
    if failed:
        ending = "failed" if all(check["status"] == "failed" for check in failed) else "did not pass"
        return f"{len(failed)} of {counted(len(checks), 'check')} {ending}"
    statuses = {check["status"] for check in checks}
    if "unwritten" in statuses:
        advice = next((check["look_at"] for check in checks if "look_at" in check), "")
        return f"not answered: {advice}" if advice else "not answered"
    if "waits" in statuses:
        return "needs an exercise that was not answered"
    return "all checks passed" if checks else "not graded"


def failures_of(checks: Sequence[CheckResult]) -> Iterator[Failure]:
    """Yield a Failure for each check, or just one if they share a message and have no advice ("look_at")."""
    messages = {check["what"] for check in checks}
    if len(messages) == 1 and not any("look_at" in check for check in checks):
        checks = checks[:1]  # one cause, such as a load error, has stopped them all
    for check in checks:
        example = counterexample_of(check)
        views = failure_html(example) if example else ""
        yield Failure(check, file=file_of(check), views=views)


def file_of(check: CheckResult) -> str:
    """Return a check's counterexample as a data URL, or "" if it has none."""
    if "counterexample" not in check:
        return ""
    return data_url(json.dumps(check["counterexample"], sort_keys=True), "application/json")
