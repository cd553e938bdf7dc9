"""Apply an instructor's optional notebooks and points to a lab's checks.

If ``course.toml`` gives a question other points, its checks share them in their original proportions.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from grading.classroom.records.record import StoredWeights
from grading.content.course import CourseLab
from labkit.testing.verdicts.check_types import Check

DIGITS = 6
"""The number of decimal places to which points are rounded."""


@dataclass(frozen=True, slots=True)
class Weights:
    """One lab's optional notebooks, by file name, and its reweighted questions. It is false if empty."""

    optional: Sequence[str] = ()
    points: Mapping[str, float] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return bool(self.optional or self.points)

    def encoded(self) -> StoredWeights:
        """Return the weights as a grade record stores them, whatever their order in ``course.toml``."""
        return {"optional": sorted(self.optional), "points": dict(sorted(self.points.items()))}

    def check_points(self, lab: CourseLab, scale: float = 1) -> dict[str, float]:
        """Return the points of each graded check, by name."""
        ungraded: set[str] = set()
        for notebook in self.optional:
            ungraded.update(questions_in(lab, notebook))
        graded = [check for check in lab.checks if check.exercise not in ungraded]

        points = {check.name: round(check.points * scale, DIGITS) for check in graded}
        for question, total in self.points.items():
            checks = [check for check in graded if check.exercise == question]
            points.update(_shares(checks, total * scale))
        return points

    def question_points(self, lab: CourseLab, scale: float = 1) -> dict[str, float]:
        """Return the points of each graded question. Those of optional notebooks are left out."""
        points = self.check_points(lab, scale)
        totals: dict[str, float] = {}
        for check in lab.checks:
            if check.name in points:
                totals[check.exercise] = round(totals.get(check.exercise, 0) + points[check.name], DIGITS)
        return totals

    def maximum(self, lab: CourseLab, scale: float = 1) -> float:
        """Return the lab's maximum score."""
        if self.optional or self.points:
            return round(sum(self.question_points(lab, scale).values(), 0.0), DIGITS)
        return round(sum(lab.points.values()) * scale, DIGITS)

    def apply(self, lab: CourseLab) -> CourseLab:
        """Return the lab with these weights in its `optional` and `points`."""
        return WeightedLab(lab.lab, lab.own, self) if self else lab


@dataclass(frozen=True)
class WeightedLab(CourseLab):
    """A lab whose questions have the instructor's points. Its checks keep their original points."""

    weights: Weights = field(hash=False)

    @cached_property
    def optional(self) -> frozenset[int]:
        return super().optional.union(map(self.number_of, self.weights.optional))

    @cached_property
    def points(self) -> dict[str, float]:
        return self.weights.question_points(self)


def questions_in(lab: CourseLab, notebook: str) -> list[str]:
    """Return the ids of the questions in the notebook with this file name."""
    return [cell.name for cell in lab.cells_by_notebook[notebook] if cell.kind == "check"]


def _shares(checks: Sequence[Check], total: float) -> Iterator[tuple[str, float]]:
    """Divide `total` in proportion to the checks' points. Rounding the running sum keeps the total exact."""
    original_total = sum(check.points for check in checks)
    original_so_far = 0.0
    assigned_before = 0.0
    for check in checks:
        original_so_far += check.points
        assigned_after = round(total * (original_so_far / original_total), DIGITS)
        yield check.name, round(assigned_after - assigned_before, DIGITS)
        assigned_before = assigned_after
