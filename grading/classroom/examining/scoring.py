"""Convert the verdicts of a submission's checks to points, in the form in which ``Grading`` stores them.

Each check earns all of its points or none. If exercise 1.2 passes a check worth 2 points and fails one worth
3, its result is ``{"points": 2, "max": 5, "checks": [...]}``.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.weights import DIGITS
from grading.classroom.examining.examiner import NO_CREDIT, Examiner
from grading.classroom.examining.leaks import WithheldVerdict
from grading.classroom.records.record import CheckResult, QuestionResult
from grading.classroom.records.stored_counterexamples import messages_of
from grading.content.course import CourseLab
from labkit.support.state.text import brief
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import look_at, problem, reference
from labkit.testing.verdicts.storm_ordering import safety_first


@dataclass(frozen=True)
class Scorer:
    """Awards points. `examiner` is used to find out which checks an empty answer would pass."""

    settings: Settings
    examiner: Examiner

    def score_questions(
        self, lab: CourseLab, verdicts: Mapping[str, list[Verdict]]
    ) -> dict[str, QuestionResult]:
        """Return the result of each question, in the order of `verdicts`."""
        results: dict[str, QuestionResult] = {}
        credited: set[str] = set()
        # Score the exercises first, because a part earns points only if one of its exercises does.
        for question in sorted(verdicts, key=lambda question: question not in lab.exercises):
            earns_points = self._earns_points(lab, question, verdicts[question], credited)
            results[question] = self._question_result(lab, verdicts[question], earns_points)
            if earns_points and any(verdict.passed for verdict in verdicts[question]):
                credited.add(question)
        return {question: results[question] for question in verdicts}

    def total(self, lab: CourseLab, points: Sequence[float]) -> float:
        """Add up points. If the instructor reweighted the lab, round off the fractions' float error."""
        is_reweighted = bool(self.settings.weights(lab.id))
        return round(sum(points), DIGITS) if is_reweighted else sum(points)

    def _earns_points(
        self, lab: CourseLab, question: str, verdicts: list[Verdict], credited: set[str]
    ) -> bool:
        """Return True if the question's passed checks should earn their points.

        A partly correct answer earns nothing if an empty answer would pass the same checks. A part earns
        points only if one of its exercises is in `credited`, the set of questions that have earned points.
        """
        is_part = question not in lab.exercises
        if is_part and credited.isdisjoint(lab.exercises_of(question)):
            return False
        return not self.examiner.is_no_better_than_nothing(lab, verdicts)

    def _question_result(
        self, lab: CourseLab, verdicts: Iterable[Verdict], earns_points: bool
    ) -> QuestionResult:
        # Rank the checks for the student's feedback, but store them in the order of their definitions.
        checks = [
            self._check_result(lab, verdict, rank)
            for rank, verdict in enumerate(safety_first(list(verdicts)))
        ]
        names = [check.name for check in lab.checks]
        checks.sort(key=lambda check: names.index(check["name"]))
        for check in checks:
            if check["status"] == "passed" and not earns_points:
                check.update({"points": 0.0, "what": NO_CREDIT})

        points = self.total(lab, [check["points"] for check in checks])
        maximum = self.total(lab, [check["max"] for check in checks])
        return {"points": points, "max": maximum, "checks": checks}

    def _check_result(self, lab: CourseLab, verdict: Verdict, rank: int) -> CheckResult:
        """Convert a verdict to its stored form. Feedback shows the failure with the lowest `rank` first."""
        check = next(check for check in lab.checks if check.name == verdict.check.name)
        maximum = self.settings.weights(lab.id).check_points(lab, self.settings.scale(lab.id))[check.name]
        result: CheckResult = {
            "name": check.name,
            "title": check.title,
            "public": check.name in lab.public,
            "status": verdict.status,
            "what": verdict.what,  # the verdict's message
            "source": check.source,  # a citation for the rule that is checked
            "points": maximum if verdict.passed else 0.0,
            "max": maximum,
        }

        if verdict.status == "failed":
            result["rank"] = rank
            may_reveal_solution = isinstance(verdict, WithheldVerdict)
            if not may_reveal_solution:
                _add_explanation(result, verdict)
        elif verdict.added_advice:
            result["look_at"] = verdict.added_advice
        if verdict.skipped_searches:
            result["skipped_searches"] = list(verdict.skipped_searches)
        if verdict.counterexample is not None:
            file = f"{verdict.counterexample.name}.json"
            result["counterexample"] = verdict.counterexample.encoded()
            result["messages"] = [brief(message) for message in messages_of(verdict.counterexample)]
            result["file"] = file
            result["replay"] = f'replay("{check.exercise}", file="{file}")'
        return result


def _add_explanation(result: CheckResult, verdict: Verdict) -> None:
    """Add what went wrong, a citation, and advice on where to look for the bug to a failure's `result`."""
    citation = reference(verdict)
    result["source"] = citation

    # A check may test several rules. A failed verdict has a copy of the check, titled with the violated one.
    violated_rule = verdict.check.title
    if why_check_stopped := problem(verdict):  # such as "an exception was raised"
        result["problem"] = why_check_stopped
    elif violated_rule != result["title"]:
        result["rule"] = violated_rule

    if advice := look_at(verdict):
        result["look_at"] = advice
