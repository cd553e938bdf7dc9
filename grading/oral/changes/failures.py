"""Record the failures that small changes to a student's program cause, and rate them as oral questions.

A failure makes a good question if it occurs only under a fault (such as a crash), ends in harm, and has a
short explanation. It should also differ from the others on the sheet. Each shortcoming adds to its weakness.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import NamedTuple

from grading.oral.changes.candidates import SAVES, Candidate
from grading.oral.changes.continuation import Continuation, FailedSchedule
from grading.oral.changes.harm import DUPLICATE, NO_PROGRESS, Harm
from grading.oral.changes.runs import ScenarioResult


class Weakness(IntEnum):
    """The penalty for each shortcoming.

    ``search`` looks for better questions first: it accepts a total of 45 only once it has tried 45 changes,
    or when it ends.
    """

    ONLY_A_STALL = 20  # a client waits forever, but gets no wrong result
    SAME_TOPIC = 25
    NEEDS_NO_FAULT = 30
    LONG_STORY = 40  # the explanation needs many events, or cannot blame a single step
    UNSAFE_BUT_ONLY_A_STALL = 40  # replaces ONLY_A_STALL if safety was violated: few would predict a stall
    SAME_FAILURE = 45
    NO_HARM = 100


class HarmReproduction(NamedTuple):
    """How to reproduce harm: repeat the failed run's `schedule`, then run the `continuation`."""

    schedule: FailedSchedule
    continuation: Continuation


@dataclass(frozen=True, slots=True)
class MutantFailure:
    """A changed program's failed run."""

    candidate: Candidate
    """The change."""
    outcome: ScenarioResult
    """The result of the check's scenario that the changed program failed."""
    property: str
    """The name of the violated property."""
    weakness: int = 0
    """The sum of the weaknesses that do not depend on the other questions."""
    harm: Harm | None = None
    sequel: HarmReproduction | None = None
    """How to extend the failed run until `harm` occurs. None if no harm was found."""

    def weakened(self, weakness: int) -> MutantFailure:
        """Return this failure with an additional weakness."""
        return replace(self, weakness=self.weakness + weakness)

    def weakness_beside(self, chosen: Sequence[MutantFailure]) -> int:
        """Return the total weakness on a sheet that already has the `chosen` failures."""
        weakness = self.weakness
        if self.topic() and any(other.topic() == self.topic() for other in chosen):
            weakness += Weakness.SAME_TOPIC
        if any(self.resembles(other) for other in chosen):
            weakness += Weakness.SAME_FAILURE
        return weakness

    def is_usable_beside(self, chosen: Sequence[MutantFailure]) -> bool:
        """Whether this makes another question on a sheet that already has the `chosen` failures."""
        if any(self.candidate.overlaps(other.candidate) for other in chosen):
            return False
        similar = [other for other in chosen if self.resembles(other)]
        if not similar:
            return True
        # A similar failure still counts if a client sees it, and its change is in another function.
        return self.harm is not None and not any(self._shares_function(other) for other in similar)

    def topic(self) -> str:
        """Return the generic topic (persistence, duplicates or no progress), or "" if none applies."""
        if self.candidate.mutant.kind in SAVES:
            return "persistence"
        if self.harm and self.harm.kind in (DUPLICATE, NO_PROGRESS):
            return self.harm.kind
        return ""

    def resembles(self, other: MutantFailure) -> bool:
        """Whether both violate the same property, with the same kind of harm or in the same function."""
        if self.property != other.property:
            return False
        if self.harm is None or other.harm is None:  # unknown harm may be of the same kind
            return True
        return self.harm.kind == other.harm.kind or self._shares_function(other)

    def _shares_function(self, other: MutantFailure) -> bool:
        return self.candidate.mutant.function == other.candidate.mutant.function
