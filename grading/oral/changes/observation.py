"""Record every handler call in a repetition of a failed run, so that the failure can be explained.

``explaining.contrast`` compares the recorded calls with and without the change.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto

from grading.oral.changes.harm import Harm
from labkit.reports.background import Background, background_of
from labkit.reports.recording.run_step import RunStep
from labkit.reports.steps import steps_in
from labkit.runs.runtime import Runtime


class RerunResult(Enum):
    """How the repetition of a failed run ends."""

    FAILS = auto()  # the failure recurs
    PASSES = auto()
    INCONCLUSIVE = auto()  # it reaches a limit, or fails in another way


@dataclass(frozen=True, slots=True)
class Observation:
    """A recorded repetition of a failed run, with some version of the program."""

    calls: list[RunStep]
    """The steps as the nodes saw them, so that those of two versions can be compared."""
    simulation: Runtime | None = None
    """None for a test of one node."""
    result: RerunResult = RerunResult.INCONCLUSIVE
    harm: Harm | None = None
    """The failure that a client saw, such as a lost write."""

    @property
    def fails(self) -> bool:
        """Whether the failure recurred."""
        return self.result is RerunResult.FAILS

    @property
    def passes(self) -> bool:
        """Whether the run ended without any failure."""
        return self.result is RerunResult.PASSES

    def background(self) -> Background | None:
        """If the program runs on a replicated log that the lab provides, return that log's declaration."""
        return background_of(self.simulation.trace) if self.simulation else None


def mark_crashes(calls: Sequence[RunStep], simulation: Runtime) -> None:
    """Copy the crashes within handlers from the trace to the calls. Only the simulator knows of them."""
    if not calls:
        return
    steps = [step for step in steps_in(simulation.trace) if step.runs_handler]
    for call, step in zip(calls, steps, strict=False):
        call.crash_after_effects = step.cut
