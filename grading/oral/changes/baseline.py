"""Use the runs of a student's unchanged program to decide which changes to try, and on which scenarios.

A check without scenarios runs as a whole (``is_whole_check``).
"""

import random
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import zip_longest

from grading.authoring.mutant_records import MutationKind
from grading.oral.changes.candidates import SAVES, Candidate
from grading.oral.changes.runs import ScenarioResult

OUTAGES = ("crash", "crash within a handler", "partition", "pause")


@dataclass(frozen=True, slots=True)
class BaselineRuns:
    """The `runs` that the unchanged program passes, in the order of the project's milestones."""

    runs: Sequence[ScenarioResult] = ()

    def ranked(self, candidates: Sequence[Candidate], seed: str) -> list[Candidate]:
        """Order the candidates that some run exercises, alternating between the kinds of change.

        Within a kind, the order is random, but changes that no fault-free run exercises come first. Removed
        statements come last, because their effect is often obvious.
        """
        exercised = [candidate for candidate in candidates if self.runs_for(candidate)]
        random.Random(seed).shuffle(exercised)
        exercised.sort(key=lambda candidate: bool(self.fault_free_runs_for(candidate)))

        def of_kind(kind: MutationKind) -> list[Candidate]:
            return [candidate for candidate in exercised if candidate.mutant.kind == kind]

        guards = of_kind(MutationKind.GUARD_DROPPED)  # these get two turns in each round
        queues = [
            guards[::2],
            of_kind(MutationKind.SAVE_REMOVED),
            of_kind(MutationKind.COMPARISON_CHANGED),
            of_kind(MutationKind.SAVE_DELAYED),
            guards[1::2],
        ]
        return _round_robin(queues) + of_kind(MutationKind.STATEMENT_REMOVED)

    def runs_for(self, candidate: Candidate) -> list[ScenarioResult]:
        """Return the runs that could reveal a change, with the most promising ones first."""
        runs = [run for run in self.runs if _could_reveal(run, candidate)]
        # Prefer runs with faults, and among those the simple ones that exercise the change often.
        runs.sort(key=lambda run: (not run.faults, _discounted_effort(run, candidate)))
        if any(run.has_clients for run in runs):  # only a client can see harm
            runs = [run for run in runs if run.has_clients]

        by_check: dict[str, list[ScenarioResult]] = {}
        for run in runs:
            by_check.setdefault(run.scenario.check.name, []).append(run)
        return _round_robin(by_check.values())

    def fault_free_runs_for(self, candidate: Candidate) -> list[ScenarioResult]:
        """Return the fault-free runs that exercise a change, with those of the last milestone first."""
        runs = (run for run in reversed(self.runs) if run.probes[candidate.probe])
        return [run for run in runs if not run.scenario.is_whole_check and not run.faults]


def effort(run: ScenarioResult) -> float:
    """Estimate how hard a run is to explain. Faults of single messages count for little."""
    outages = sum(run.faults[kind] for kind in OUTAGES)
    return run.events * (1 + outages / 2 + run.faults["loss"] / 10)


def _discounted_effort(run: ScenarioResult, candidate: Candidate) -> float:
    """Discount a run's effort by how often it exercises the candidate, with diminishing returns."""
    times_exercised = run.probes[candidate.probe]
    discount: float = times_exercised**0.5
    return effort(run) / discount


def _could_reveal(run: ScenarioResult, candidate: Candidate) -> bool:
    if not run.probes[candidate.probe]:
        return False
    if run.scenario.is_whole_check:  # its faults are not counted
        return True
    if candidate.mutant.kind in SAVES and not run.faults["restart"]:  # storage is read only after a restart
        return False
    if candidate.mutant.kind == MutationKind.SAVE_DELAYED:
        # The crash must fall between the send and the save.
        return run.faults["crash within a handler"] > 0
    return True


def _round_robin[T](queues: Iterable[Sequence[T]]) -> list[T]:
    """Return the first item of every queue, then the second item of every queue, and so on."""
    items: list[T] = []
    for turn in zip_longest(*queues):
        items += [item for item in turn if item is not None]
    return items
