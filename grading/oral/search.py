"""Find small changes to a student's program that each cause a different failure, as oral questions.

``preparation`` runs one ``MutantSearch`` for each submission. A typical finding is "without this save, a
restart loses an acknowledged write", with the events that show it.

1. Run the original on a sample of the public scenarios, and keep those that it passes (the baseline).
2. Run each candidate change on the few scenarios that exercise it most, up to its first failure.
3. Continue that run until a client sees harm, such as a lost write.
4. Hold the failure in reserve, in case better ones turn up. Explain the best ones.

Failures are rated by ``Weakness``: 0 for a lost write after a crash, 20 if a client only waits forever, 100
if no client notices. The search demands less as it goes: after trying 20 candidates, it accepts a weakness of
up to 20. At the end, it accepts any. A failure's weakness grows if a similar question is already on the
sheet.

All runs are sandboxed. Limits count events, so the result depends only on program and seed.
"""

import math
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import accumulate, dropwhile, pairwise

from grading.oral.changes.bank import Clients
from grading.oral.changes.baseline import BaselineRuns, effort
from grading.oral.changes.candidates import Candidate, FunctionLine, candidates_in, with_probes
from grading.oral.changes.failures import MutantFailure, Weakness
from grading.oral.changes.harm_search import HarmSearch
from grading.oral.changes.metering import Loader, MeteredProgram
from grading.oral.changes.mutant_runs import first_failure, simplest_failure, violated_property
from grading.oral.changes.runs import EventBudget, ScenarioResult
from grading.oral.changes.sampling import RERUN_EVENTS_MAX, passed_sample
from grading.oral.findings import Finding, explain
from grading.untrusted.judge import LabJudge
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import ProgramError
from labkit.testing.verdicts.check_types import Check

WANTED = 3
"""The number of changes that a student is asked about."""
ROUNDS = (0, 2_500, 15_000, math.inf)
"""Each candidate first gets about 2,500 events' worth of scenarios. If it passes, later rounds add more."""
SEARCH_SHARE = 0.7
"""The share of the budget after which the search stops. The rest is for explaining the reserve's failures."""


@dataclass
class MutantSearch:
    """The search in one program. `synonyms` maps an invariant's name to that of the property it tests."""

    judge: LabJudge
    program: Bundle
    checks: Sequence[Check]
    seed: Callable[..., str]
    """Derives a seed from the names that it is called with."""
    budget: EventBudget
    synonyms: Mapping[str, str] = field(default_factory=dict)
    clients: Clients = field(default_factory=Clients)
    """The settings for the clients that continue a failed run in step 3."""
    avoided: Collection[FunctionLine] = ()
    """The lines that were changed for the student's earlier attempts."""
    found: list[Finding] = field(default_factory=list)
    tried: set[int] = field(default_factory=set)
    """The positions in the ranking of the candidates that were run."""

    def __post_init__(self) -> None:
        self._loader = Loader(self.judge, self.budget)
        self._harm_search = HarmSearch(self._loader, self.program, self.clients, RERUN_EVENTS_MAX)
        self._reserve = FailureReserve(
            lambda failure: explain(failure, self.program, self._loader, self.synonyms)
        )

    def run(self) -> None:
        """Add up to WANTED findings to ``found``. Raises SearchTimeout."""
        candidates = [
            candidate for candidate in candidates_in(self.program) if not candidate.touches(self.avoided)
        ]
        baseline = self._run_baseline(candidates)
        self._try_all(candidates, baseline)
        self._use_reserve(weakness_max=math.inf)

    @property
    def is_out_of_budget(self) -> bool:
        """Whether the share of the budget for trying candidates is used up."""
        return self.budget.spent > SEARCH_SHARE * self.budget.events

    def _run_baseline(self, candidates: Sequence[Candidate]) -> BaselineRuns:
        """Run the original with probes, to learn which candidates a scenario exercises."""
        runs: list[ScenarioResult] = []
        try:
            with self._loader.loaded(with_probes(self.program, candidates)) as probed:
                for check in self.checks:
                    runs += passed_sample(probed, check, self.seed("run", check.name))
        except ProgramError, RecursionError:
            return BaselineRuns()
        return BaselineRuns(runs)

    def _try_all(self, candidates: Sequence[Candidate], baseline: BaselineRuns) -> None:
        """Try the candidates in ROUNDS, until there are enough findings or the budget runs low."""
        ranked = baseline.ranked(candidates, self.seed("order"))
        failed: set[int] = set()
        for low, high in pairwise(ROUNDS):
            for position, candidate in enumerate(ranked):
                self._use_reserve(weakness_max=len(self.tried))
                if len(self.found) >= WANTED or self.is_out_of_budget:
                    return
                runs = _runs_between(baseline.runs_for(candidate), low, high)
                if not runs or position in failed or self._overlaps_chosen(candidate):
                    continue
                self.tried.add(position)
                has_failed = self._try_candidate(candidate, runs, baseline)
                if has_failed:
                    failed.add(position)

    def _try_candidate(
        self, candidate: Candidate, runs: Sequence[ScenarioResult], baseline: BaselineRuns
    ) -> bool:
        """Run a changed program, and add a useful failure to the reserve. Return False if it passes all."""
        with suppress(ProgramError), self._loader.loaded(candidate.applied_to(self.program)) as changed:
            outcome = first_failure(changed, runs)
            if outcome is None:
                return False
            if failure := simplest_failure(changed, candidate, outcome, baseline, self.synonyms):
                self._reserve.add(self._with_harm(changed, failure, runs))
        return True

    def _with_harm(
        self, changed: MeteredProgram, failure: MutantFailure, runs: Sequence[ScenarioResult]
    ) -> MutantFailure:
        """Look for harm in the failed run, and then in one more of `runs` that violates the same property.

        A scenario can hide the harm: no client notices that an empty string was appended twice.
        """
        first = self._harm_search.investigate(changed, failure)
        if first.harm or not failure.outcome.faults:  # a failure without faults is the one to show
            return first

        later_runs = list(dropwhile(lambda run: run.scenario != failure.outcome.scenario, runs))[1:]
        second_outcome = first_failure(changed, later_runs)
        if second_outcome is None or violated_property(second_outcome, self.synonyms) != failure.property:
            return first
        second = replace(failure, outcome=second_outcome)
        if not second_outcome.faults:
            second = second.weakened(Weakness.NEEDS_NO_FAULT)
        second = self._harm_search.investigate(changed, second, is_retry=True)
        return second if second.harm else first

    def _use_reserve(self, weakness_max: float) -> None:
        """Turn the best failures in the reserve into findings, as long as they are good enough."""
        while len(self.found) < WANTED:
            finding = self._reserve.take_best(self.found, weakness_max)
            if finding is None:
                return
            self.found.append(finding)

    def _overlaps_chosen(self, candidate: Candidate) -> bool:
        return any(candidate.overlaps(finding.failure.candidate) for finding in self.found)


def _runs_between(runs: Sequence[ScenarioResult], low: float, high: float) -> list[ScenarioResult]:
    """Return the runs that would start between `low` and `high` events, if all ran one after another."""
    starts = accumulate((run.events for run in runs), initial=0)
    return [run for run, start in zip(runs, starts, strict=False) if low <= start < high]


class FailureReserve:
    """The failures that have not been chosen yet. `explain` is costly, and runs at most once for each."""

    def __init__(self, explain: Callable[[MutantFailure], Finding | None]) -> None:
        self._explain = explain
        self._waiting: list[MutantFailure] = []
        self._postponed: dict[Candidate, Finding] = {}

    def add(self, failure: MutantFailure) -> None:
        """Let a failure compete for a place on the sheet."""
        self._waiting.append(failure)

    def take_best(self, found: Sequence[Finding], weakness_max: float) -> Finding | None:
        """Remove and explain the best failure to ask beside those already `found`, if it is good enough.

        If its explanation turns out hard to follow, a failure is postponed once, with a further penalty.
        """
        chosen = [finding.failure for finding in found]
        while failure := self._pop_best(chosen, weakness_max):
            if failure.candidate in self._postponed:
                return self._postponed[failure.candidate]
            finding = self._explain(failure)
            if finding is None:
                continue
            if finding.is_easy_to_follow:
                return finding
            self._postponed[failure.candidate] = finding
            self.add(failure.weakened(Weakness.LONG_STORY))
        return None

    def _pop_best(self, chosen: Sequence[MutantFailure], weakness_max: float) -> MutantFailure | None:
        self._waiting = [failure for failure in self._waiting if failure.is_usable_beside(chosen)]
        if not self._waiting:
            return None
        # Among equally weak failures, prefer the run that takes the least effort to explain.
        best = min(
            self._waiting, key=lambda failure: (failure.weakness_beside(chosen), effort(failure.outcome))
        )
        if best.weakness_beside(chosen) > weakness_max:
            return None
        self._waiting = [failure for failure in self._waiting if failure is not best]
        return best
