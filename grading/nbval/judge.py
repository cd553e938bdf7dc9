"""The test items that award points. They report the verdicts of the judge that ``grade`` uses.

The *judge* runs a lab's checks on a student's code outside the notebook's kernel, and gives partial credit.
The *host* is where that code runs, such as a sandbox.
"""

import warnings
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.grade import Grading
from grading.classroom.examining.newer_python import no_total_flag
from grading.classroom.reading.submissions import Submission
from grading.classroom.records.record import CheckResult, QuestionResult, Record
from grading.classroom.records.record_text import printable
from grading.content.course import CourseLab
from grading.nbval.selection import Selection
from grading.nbval.submissions import LabWork
from grading.untrusted import sandbox
from grading.untrusted.launch import require_fork
from labkit.support.errors import CourseError
from labkit.support.interpreter import breakpoints


@dataclass(frozen=True)
class Judge:
    """Grades as ``grade`` does. The `private` paths are hidden from the sandbox."""

    grading: Grading
    private: tuple[Path, ...]
    whole_lab: CourseLab | None = None
    """The lab with all its required notebooks, if the run grades only some of them."""

    def narrowed(self, selection: Selection) -> Judge:
        """Return a judge of the selected notebooks' questions."""
        if selection.lab is None or not selection.left_out:
            return self
        settings = self.grading.settings
        narrowed = replace(settings, adaptation=selection.narrowed(settings.adaptation))
        whole_lab = settings.weights(selection.lab_id).apply(selection.lab)
        return Judge(replace(self.grading, settings=narrowed), self.private, whole_lab)

    def is_waived(self, lab: CourseLab) -> bool:
        """Whether the instructor's settings leave the lab no points, so that it is not graded."""
        settings = self.grading.settings
        return bool(settings.weights(lab.id)) and not settings.maximum(lab)

    def grade(self, submission: Submission) -> Record:
        if self.whole_lab:  # an answer may use a helper from a notebook that is left out
            submission = replace(submission, lab=self.whole_lab)
        # If pytest turned warnings into errors, a student's "\d" would be a syntax error.
        with sandbox.hiding(*self.private), breakpoints.ignored(), warnings.catch_warnings(action="ignore"):
            return self.grading.grade(submission)


def new_judge(
    course: Path, settings: Settings, host: str, submissions: Sequence[Path], scratch: Path
) -> Judge:
    """Return the judge of a run. Raises CourseError if this machine cannot provide `host`."""
    try:
        if host == "sandbox":
            sandbox.require(for_kernel=True)
        if host == "process":
            require_fork()
    except CourseError as error:
        raise CourseError(str(error).replace("--host", "--lab-host")) from None
    private = [*submissions, scratch, course / "grading", course / ".labkit"]
    if settings.secret_file:
        private.append(settings.secret_file)
    return Judge(Grading(settings, scratch, host, settings.budget), tuple(private))


class JudgedLab(pytest.Collector):
    """One student's lab. It is judged once, before its first question is reported.

    ``session.Collectors`` sets `judge` and `work`, and ``setup`` stores the results in `record`.
    """

    judge: Judge
    work: LabWork
    record: Record

    def collect(self) -> Iterator[pytest.Item]:
        for question in self.work.lab.points:
            item = JudgedQuestion.from_parent(self, name=f"check {question}")
            item.judged = self
            item.question = question
            yield item

    def setup(self) -> None:
        self.record = self.judge.grade(self.work.submission)
        if "undecoded" in self.record:
            pytest.fail(printable(f"No total: {self.record['undecoded']}"), pytrace=False)
        if self.record.get("failed"):
            cause = self.record["flags"][-1].splitlines()
            lines = ["The grader failed on this submission. Run the command again.", *cause]
            pytest.fail("\n".join(map(printable, lines)), pytrace=False)
        if version := self.record.get("needs_python"):
            pytest.fail(no_total_flag(version), pytrace=False)


class JudgedQuestion(pytest.Item):
    """A question. It passes if it earned all the points of its checks."""

    judged: JudgedLab
    question: str

    @property
    def result(self) -> QuestionResult:
        """The question's points and verdicts."""
        return self.judged.record["questions"][self.question]

    def runtest(self) -> None:
        for check in self.result["checks"]:
            for reason in check.get("skipped_searches", ()):
                self.add_report_section("call", check["name"], printable(reason))  # shown by ``pytest -rP``
        has_passed = all(check["status"] == "passed" for check in self.result["checks"])
        if not has_passed or self.result["points"] < self.result["max"]:
            pytest.fail("\n".join(map(printable, _explanation(self.result))), pytrace=False)

    def reportinfo(self) -> tuple[Path, int, str]:
        line_number = 0
        return self.path, line_number, f"{self.name} of {printable(self.judged.work.submission.student)}"


def rounded(points: float | None) -> str:
    """Format points for the terminal, with at most two decimals. None is an unknown score."""
    return "?" if points is None else f"{round(points, 2):.10g}"


def _explanation(result: QuestionResult) -> Iterator[str]:
    """Yield the lines that say which checks lost points, and why."""
    yield f"{rounded(result['points'])} of {rounded(result['max'])} points"
    checks = result["checks"]
    if all(check["status"] == "unwritten" for check in checks):
        yield checks[0]["what"]  # the exercise has no answer, so one check's message is enough
        return

    last_rank = len(checks)
    for check in sorted(checks, key=lambda check: check.get("rank", last_rank)):
        has_full_points = check["status"] == "passed" and check["points"] == check["max"]
        if not has_full_points:
            yield from _check_explanation(check)


def _check_explanation(check: CheckResult) -> Iterator[str]:
    title = check.get("problem") or check.get("rule") or check["title"]
    yield f"- {title}"
    for line in check["what"].splitlines():
        if line.rstrip(".") != title:
            yield f"  {line}"
    if "look_at" in check:
        yield f"  Look at: {check['look_at']}"
