"""Find small changes to a student's program that each cause a different failure, as oral questions.

``preparation`` runs one ``MutantSearch`` for each submission. A typical *finding* is "without this save, a
restart loses an acknowledged write", with the events that show it.

1. Run the original on a sample of the public scenarios. Those that it passes are the *baseline*.
2. Run each *candidate* change on the few scenarios that exercise it most, up to its first failure.
3. Continue that run until a client sees *harm*, such as a lost write.
4. Find the handler call that causes the failure, and the events from there to the harm (the *story*).

Before step 4, a failure waits in a *reserve*, so that better questions get their chance. Its *weakness* is a
penalty that says how long: with 0 it is used at once, and with 30 only after 30 candidates have been tried,
or when the search ends.

All runs are sandboxed. Limits count events (handler calls), so the result depends only on program and seed.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Collection, Container, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import accumulate, pairwise

from grading.oral.bank import Clients
from grading.oral.baseline import BaselineRuns, effort
from grading.oral.candidates import Candidate, FunctionLine, candidates_in, with_probes
from grading.oral.cause import DecisiveStep, find_cause
from grading.oral.failures import MutantFailure, Weakness
from grading.oral.harm_search import HarmSearch
from grading.oral.metering import Loader, MeteredProgram
from grading.oral.runs import WHOLE_CHECK, EventBudget, Observation, Scenario, ScenarioResult
from grading.oral.story import Story
from grading.untrusted.judge import LabJudge
from labkit.judging.verdict import Check
from labkit.loading.bundle import Bundle
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.handle import origin
from labkit.nodes.program import ProgramError

WANTED = 3
"""The number of changes on a sheet."""
SAMPLE_EVENTS = 1_500
"""A check's scenarios are sampled until they have had this many events."""
RUN_EVENTS_MAX = 10_000
"""A sampled run is abandoned after this many events. The next three limits derive from it."""
EXTRA_EVENTS_MAX = RUN_EVENTS_MAX // 2
"""How many more events a changed program may use than the original did in the same scenario."""
RERUN_EVENTS_MAX = 2 * RUN_EVENTS_MAX
"""The limit for repeating a failed run, which may have used those extra events."""
DOUBLE_RUN_EVENTS_MAX = 2 * RERUN_EVENTS_MAX
"""The limit for a scenario that may run twice: with its faults, and then without."""
ROUNDS = (0, 2_500, 15_000, math.inf)
"""Each candidate first gets about 2,500 events' worth of scenarios. If it passes, later rounds add more."""
FAULT_FREE_RUNS = 2
"""The number of fault-free scenarios that a change must pass to count as needing a fault."""
STORY_MAX = 15
"""An explanation is long if it needs more steps and faults than this."""
SEARCH_SHARE = 0.7
"""The share of the budget after which the search stops. The rest is for explaining the reserve's failures."""

NOT_PROPERTIES = (RAISED, STORM, UNWRITTEN)
"""Violations that make no question: an exception, a message storm, and an unwritten exercise."""
SAFETY_ASSERTION = "a safety assertion"
OTHER_ASSERTION = "another assertion"
"""A scenario's own assertions do not name their property, so they count as only these two properties."""


@dataclass(frozen=True, slots=True)
class Finding:
    """A failure that the unchanged program does not have, with its explanation."""

    failure: MutantFailure
    cause: DecisiveStep
    story: Story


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
    avoided: Collection[FunctionLine] = ()
    """The lines that were changed for the student's earlier attempts."""
    found: list[Finding] = field(default_factory=list)
    tried: set[int] = field(default_factory=set)
    """The positions in the ranking of the candidates that were run."""
    _baseline: BaselineRuns = field(default_factory=BaselineRuns)
    _reserve: list[MutantFailure] = field(default_factory=list)
    """The failures that have not been chosen yet."""
    _explained: dict[Candidate, Finding] = field(default_factory=dict)
    """The findings that went back to the reserve because of a poor explanation."""

    def __post_init__(self) -> None:
        self._loader = Loader(self.judge, self.budget)
        self._harm_search = HarmSearch(self._loader, self.program, self.clients, RERUN_EVENTS_MAX)

    def run(self) -> None:
        """Add up to WANTED findings to ``found``. Raises SearchTimeout."""
        candidates = [
            candidate for candidate in candidates_in(self.program) if not candidate.touches(self.avoided)
        ]
        with suppress(ProgramError, RecursionError):
            self._baseline = self._run_baseline(candidates)
        self._try_all(self._baseline.ranked(candidates, self.seed("order")))
        self._use_reserve(weakness_max=math.inf)

    def _run_baseline(self, candidates: Sequence[Candidate]) -> BaselineRuns:
        runs: list[ScenarioResult] = []
        with self._loader.loaded(with_probes(self.program, candidates)) as probed:
            for check in self.checks:
                runs += self._sample(probed, check)
        return BaselineRuns(runs)

    def _sample(self, program: MeteredProgram, check: Check) -> Iterator[ScenarioResult]:
        """Run some of a check's scenarios on the original, and yield those that it passes."""
        seed = self.seed("run", check.name)
        # There is no scenario -1, so this only counts the scenarios.
        count = program.run(Scenario(check, number=-1, seed=seed), RUN_EVENTS_MAX).scenario_count
        numbers = list(range(1, count + 1)) if count else [WHOLE_CHECK]
        random.Random(seed).shuffle(numbers)

        events = 0
        for number in numbers:
            outcome = program.run(Scenario(check, number, seed), RUN_EVENTS_MAX)
            if outcome.passed:
                yield outcome
            events += outcome.events
            if events >= SAMPLE_EVENTS:
                return

    def _try_all(self, ranked: Sequence[Candidate]) -> None:
        """Try the candidates in ROUNDS, until there are enough findings or the budget runs low."""
        failed: set[int] = set()
        for low, high in pairwise(ROUNDS):
            for position, candidate in enumerate(ranked):
                self._use_reserve(weakness_max=len(self.tried))
                if len(self.found) >= WANTED or self.is_out_of_budget:
                    return
                runs = _runs_between(self._baseline.runs_for(candidate), low, high)
                if not runs or position in failed or self._overlaps_chosen(candidate):
                    continue
                self.tried.add(position)
                has_failed = self._try_candidate(candidate, runs)
                if has_failed:
                    failed.add(position)

    @property
    def is_out_of_budget(self) -> bool:
        """Whether the share of the budget for trying candidates is used up."""
        return self.budget.spent > SEARCH_SHARE * self.budget.events

    @property
    def _chosen(self) -> list[MutantFailure]:
        return [finding.failure for finding in self.found]

    def _use_reserve(self, weakness_max: float) -> None:
        """Turn the best failures in the reserve into findings, as long as they are good enough."""
        while len(self.found) < WANTED:
            self._reserve = [failure for failure in self._reserve if failure.is_usable_beside(self._chosen)]
            if not self._reserve:
                return
            best = min(self._reserve, key=self._weakness_then_effort)
            if best.weakness_beside(self._chosen) > weakness_max:
                return
            self._reserve = [failure for failure in self._reserve if failure is not best]
            self._explain_and_add(best)

    def _weakness_then_effort(self, failure: MutantFailure) -> tuple[int, float]:
        return failure.weakness_beside(self._chosen), effort(failure.outcome)

    def _try_candidate(self, candidate: Candidate, runs: Sequence[ScenarioResult]) -> bool:
        """Run a changed program, and add a useful failure to the reserve. Return False if it passes all."""
        with suppress(ProgramError), self._loader.loaded(candidate.applied_to(self.program)) as changed:
            outcome = _first_failure(changed, runs)
            if outcome is None:
                return False
            failure = MutantFailure(candidate, outcome, self._property_of(outcome))
            simpler = self._failure_without_fault(changed, failure) if failure.property else None
            if simpler:
                # The student would name this simpler failure. If the program just stops (OTHER_ASSERTION),
                # it is too obvious: clear its property, so that it stays out of the reserve.
                violated = self._property_of(simpler).replace(OTHER_ASSERTION, "")
                failure = MutantFailure(candidate, simpler, violated, Weakness.NEEDS_NO_FAULT)
            if failure.property:
                self._reserve.append(self._harm_search.investigate(changed, failure))
        return True

    def _failure_without_fault(
        self, changed: MeteredProgram, failure: MutantFailure
    ) -> ScenarioResult | None:
        """Return a failure of the changed program that needs no fault, if a few runs find one."""
        scenario = failure.outcome.scenario
        if scenario.is_whole_check:
            return None
        if not failure.outcome.faults:
            return failure.outcome

        fault_free_runs = self._baseline.fault_free_runs_for(failure.candidate)
        if outcome := _first_failure(changed, fault_free_runs[:FAULT_FREE_RUNS]):
            return outcome

        repeated = changed.run(replace(scenario, tries_without_faults=True), DOUBLE_RUN_EVENTS_MAX)
        return repeated if repeated.violation and not repeated.faults else None

    def _property_of(self, outcome: ScenarioResult) -> str:
        """Return the property that a run violates, or "" if the program raised or exceeded a limit."""
        verdict = outcome.verdict
        violation = outcome.violation
        check = outcome.scenario.check
        if verdict is None or not verdict.rejects:
            return ""
        if verdict.causes or origin(verdict.what):  # a known kind of mistake, or an exception
            return ""
        if outcome.scenario.is_whole_check:
            return check.title
        if violation is None or violation.rule in NOT_PROPERTIES:
            return ""
        is_scenario_assertion = violation.rule == check.title
        if is_scenario_assertion:
            return SAFETY_ASSERTION if violation.safety else OTHER_ASSERTION
        return self.synonyms.get(violation.rule, violation.rule)

    def _overlaps_chosen(self, candidate: Candidate) -> bool:
        return any(candidate.overlaps(failure.candidate) for failure in self._chosen)

    def _explain_and_add(self, failure: MutantFailure) -> None:
        """Add a finding if the failure's cause can be shown.

        If the explanation is long or cannot blame a single step, the failure returns to the reserve, once.
        """
        if failure.candidate in self._explained:
            self.found.append(self._explained[failure.candidate])
            return

        def observe(program: Bundle, states: Container[int]) -> Observation:
            """Repeat the failed run, and record the state after the calls with the indexes in `states`."""
            with suppress(ProgramError), self._loader.loaded(program, states) as running:
                return self._observe(running, failure)
            return Observation(calls=[])

        # If there is a sequel (an extended run), the search for harm has already run the original on it.
        original_passes = failure.sequel is not None or observe(self.program, states=()).passes
        if not original_passes:
            return
        cause = find_cause(self.program, failure.candidate, observe)
        if cause is None:
            return
        finding = Finding(failure, cause, Story(cause, failure.outcome.violation))
        if finding.story.length <= STORY_MAX and cause.is_decisive:
            self.found.append(finding)
        else:
            self._explained[failure.candidate] = finding
            self._reserve.append(failure.weakened(Weakness.LONG_STORY))

    def _observe(self, program: MeteredProgram, failure: MutantFailure) -> Observation:
        """Repeat a failure's run with some version of the program."""
        if failure.sequel:
            schedule, continuation = failure.sequel
            return schedule.observe(program, continuation)
        outcome = program.run(failure.outcome.scenario, DOUBLE_RUN_EVENTS_MAX)
        run = outcome.failed_run.run if outcome.failed_run else None
        # A scenario may run twice, with and then without faults. Only the last run's calls count.
        calls = program.calls[-run.events :] if run else program.calls
        fails_alike = self._property_of(outcome) == failure.property
        return Observation(calls, run, fails=fails_alike, passes=outcome.passed)


def _runs_between(runs: Sequence[ScenarioResult], low: float, high: float) -> list[ScenarioResult]:
    """Return the runs that would start between `low` and `high` events, if all ran one after another."""
    starts = accumulate((run.events for run in runs), initial=0)
    return [run for run, start in zip(runs, starts, strict=False) if low <= start < high]


def _first_failure(program: MeteredProgram, runs: Sequence[ScenarioResult]) -> ScenarioResult | None:
    """Repeat the original's `runs` with a changed program, and return the first that it does not pass."""
    for original in runs:
        outcome = program.run(original.scenario, original.events + EXTRA_EVENTS_MAX)
        if not outcome.passed:
            return outcome
    return None
