"""A project's scorecard: a program's costs, beside the reference solution's and the specification's limits.

A lab supplies the measurements. They use fixed seeds and virtual time, so the same code always gets the same
figures. ``python -m grading build --record LAB`` stores those of the reference solution.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from labkit.nodes.capture.scorecard import reference_figures, scorecard_table
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.verdicts.check_types import CheckViolation
from labkit.testing.verdicts.watchdog import watched

Figures = Iterable[tuple[str, float]]
"""The result of one measurement, as (row name, value) pairs. Lower values are better."""


@dataclass(frozen=True, repr=False)
class Scorecard:
    """Figures by row name. `problems` explains why rows are missing from `yours`."""

    yours: Mapping[str, float]
    reference: Mapping[str, float]
    problems: list[str]
    limits: Mapping[str, float]

    @classmethod
    def measure(
        cls,
        measurements: Iterable[Callable[[], Figures]],
        recording: Path,
        limits: Mapping[str, float] | None = None,
    ) -> Scorecard:
        """Run each measurement, and read the reference solution's figures from `recording`.

        A measurement that cannot continue raises CheckViolation, and keeps the figures that it has yielded.
        A row that is measured several times gets its highest value.
        """
        yours: dict[str, float] = {}
        problems = []
        for measurement in measurements:
            try:
                with watched():  # stops a program that hangs
                    for row, value in measurement():
                        highest = max(value, yours.get(row, value))
                        yours[row] = round(highest, 1)
            except CheckViolation as failure:
                first_line = failure.what.partition("\n")[0]
                problems.append(first_line)
        reference = reference_figures(recording, measured=yours)  # with --record, this first saves `yours`
        return cls(yours, reference, problems, limits or {})

    def __repr__(self) -> str:
        return scorecard_table(self.yours, self.reference, self.problems, self.limits)


@contextmanager
def measuring(run: Simulation) -> Iterator[None]:
    """Close `run` after the block. If the run has a violation, raise CheckViolation with its message."""
    with closing(run):
        try:
            yield
        except CheckViolation:
            if run.violation is None:
                raise
            # Otherwise the run's own violation, such as a broken invariant, is reported below instead.
        if run.violation is not None:
            raise CheckViolation(run.violation.what)
