"""The points and flags of one test item, for the pytest plugin that grades notebooks with nbval.

They are attached to the item's report, so that they reach the main process from a pytest-xdist worker.
"""

import json
from dataclasses import asdict, dataclass, field

import pytest

from grading.nbval.judge import JudgedQuestion
from grading.nbval.notebook import LabCell, LabNotebook
from labkit.command.nbval_items import Unreadable


@dataclass(frozen=True, slots=True)
class Points:
    """The result of one question."""

    notebook: str
    question: str
    points: float
    most: float
    """The question's maximum points."""
    outcome: str
    """Either "passed" or "failed"."""
    student: str


@dataclass(frozen=True, slots=True)
class AwardedPoints:
    """The points and flags that one test item gives to a student."""

    student: str
    points: Points | None = None
    flags: list[str] = field(default_factory=list)
    unjudged: str = ""
    """A question that the run reached, but for which the judge gave no result."""

    def encoded(self) -> str:
        """Return the result as JSON."""
        return json.dumps(asdict(self))

    @classmethod
    def from_encoded(cls, text: str) -> AwardedPoints:
        """Rebuild a result from the output of ``encoded``."""
        fields = json.loads(text)
        points = Points(**fields["points"]) if fields["points"] else None
        return cls(fields["student"], points, fields["flags"], fields["unjudged"])


def result_of(item: pytest.Item, report: pytest.TestReport) -> AwardedPoints | None:
    """Return the result of an item that has run, or whose setup failed. Otherwise, return None."""
    has_run = report.when == "call"
    has_error = report.when == "setup" and report.failed
    if isinstance(item, JudgedQuestion) and has_run:
        return _result_from_judge(item, report)
    if isinstance(item, JudgedQuestion) and has_error:
        has_reason = not {"needs_python", "undecoded"}.isdisjoint(getattr(item.judged, "record", ()))
        flags = item.judged.record["flags"] if has_reason else []
        return AwardedPoints(item.judged.work.submission.student, flags=flags, unjudged=item.question)
    if isinstance(item, LabCell) and report.when == "setup" and report.skipped:
        flag = f"{item.path.name} used up its time in the kernel, so its last cells did not run"
        return AwardedPoints(item.parent.student, flags=[flag])
    if isinstance(item, LabCell) and has_error:
        return AwardedPoints(item.parent.student, flags=[f"no kernel could be started for {item.path.name}"])
    if isinstance(item, LabCell) and has_run and report.failed:
        return AwardedPoints(
            item.parent.student, flags=[f"{item.name} of {item.path.name} fails in the kernel"]
        )
    if isinstance(item, Unreadable) and isinstance(item.parent, LabNotebook):
        return AwardedPoints(item.parent.student, flags=[item.problem])
    return None


def _result_from_judge(item: JudgedQuestion, report: pytest.TestReport) -> AwardedPoints:
    work = item.judged.work
    record = item.judged.record
    points = Points(
        notebook=work.label(work.file_name_for(item.question)),
        question=item.question,
        points=round(item.result["points"], 6),
        most=round(item.result["max"], 6),
        outcome=report.outcome,
        student=record["student"],
    )
    return AwardedPoints(record["student"], points, record["flags"])
