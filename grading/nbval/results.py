"""A test item's points and flags. They are attached to its report, which xdist forwards."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field

import pytest

from grading.nbval.judge import JudgedQuestion
from grading.nbval.notebook import CheckCell, LabCell, LabNotebook
from labkit.command.nbval_notebook import Unreadable

ERROR = "error"
"""The outcome of a question that could not be run. This is not the student's fault."""


@dataclass(frozen=True, slots=True)
class Points:
    """The result of one question."""

    notebook: str
    question: str
    points: float
    most: float
    outcome: str
    student: str = ""
    uses_failing: str = ""
    """The earlier exercises that the check uses and that also fail, such as "1.3, 1.5"."""


@dataclass(frozen=True, slots=True)
class Result:
    """The points and flags that one test item gives to a student."""

    student: str
    points: Points | None = None
    flags: list[str] = field(default_factory=list)

    def encoded(self) -> str:
        """Return the result as JSON."""
        return json.dumps(asdict(self))

    @classmethod
    def from_encoded(cls, text: str) -> Result:
        """Rebuild a result from the output of ``encoded``."""
        fields = json.loads(text)
        points = Points(**fields["points"]) if fields["points"] else None
        return cls(fields["student"], points, fields["flags"])


def result_of(item: pytest.Item, report: pytest.TestReport) -> Result | None:
    """Return the result of an item that has run, or whose setup failed. Otherwise, return None."""
    has_run = report.when == "call"
    has_error = report.when == "setup" and report.failed
    if isinstance(item, JudgedQuestion) and has_run:
        return _judged(item, report)
    if isinstance(item, CheckCell) and (has_run or has_error):
        return _checked(item, report)
    if isinstance(item, LabCell) and has_run and report.failed:
        return Result(item.parent.student, flags=[f"{item.name} of {item.path.name} fails in the kernel"])
    if isinstance(item, Unreadable) and isinstance(item.parent, LabNotebook):
        return Result(item.parent.student, flags=[item.problem])
    return None


def _judged(item: JudgedQuestion, report: pytest.TestReport) -> Result:
    work, record = item.judged.work, item.judged.record
    notebook = work.label(work.file_name_for(item.question))
    earned, most = item.result["points"], item.result["max"]
    points = Points(
        notebook, item.question, round(earned, 6), round(most, 6), report.outcome, record["student"]
    )
    return Result(record["student"], points, record["flags"])


def _checked(item: CheckCell, report: pytest.TestReport) -> Result:
    notebook = item.parent
    if report.when == "setup":
        earned, outcome = 0.0, ERROR
    elif report.passed and not hasattr(report, "wasxfail"):
        earned, outcome = item.points, "passed"
    else:
        earned, outcome = 0.0, "failed"
    used = ", ".join(item.uses_failing)
    points = Points(notebook.label, item.question, earned, item.points, outcome, notebook.student, used)
    flags = []
    if notebook.timed_out:
        flags.append(f"{item.question}: the check exceeded --nbval-cell-timeout, or the kernel died")
    return Result(notebook.student, points, flags)
