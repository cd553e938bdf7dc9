"""Find small changes to a student's program that each cause a different failure.

1. Run the instrumented original on a sample of the public scenarios. Keep the scenarios that it passes.
2. Run each changed program on the few scenarios that exercise the change most, up to its first failure.
3. Continue that run until a client sees harm, which the unchanged program must not show.
4. Find the step that causes the failure, and the events that lead from there to the harm.

All four steps run in the sandbox. Limits count events, so the result depends only on the program and seed.
"""

from __future__ import annotations

import math
import random
from collections import Counter
from collections.abc import Callable, Collection, Container, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import IntEnum
from itertools import accumulate, pairwise, zip_longest

from grading.authoring.mutants import Kind
from grading.oral.bank import Clients
from grading.oral.candidates import SAVES, Candidate, candidates_in, with_probes
from grading.oral.cause import Cause, find_cause
from grading.oral.continuation import Continuation, Schedule, continuations
from grading.oral.harm import DUPLICATE, NO_PROGRESS, Harm
from grading.oral.runs import Budget, Loader, MeteredProgram, Observation, Outcome, Scenario
from grading.oral.story import Story
from grading.untrusted.judge import LabJudge
from labkit.judging.verdict import Check
from labkit.loading.bundle import Bundle
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.handle import origin
from labkit.nodes.message import NodeId
from labkit.nodes.program import ProgramError
from labkit.runs.scripted import ScriptedSimulation

WANTED = 3
SAMPLE_EVENTS, RUN_EVENTS_MAX = 1_500, 10_000
"""A check's scenarios are sampled until they have had SAMPLE_EVENTS events. A longer run is abandoned."""
ROUNDS = (0, 2_500, 15_000, math.inf)
"""Each round tries more scenarios on the remaining candidates: those between two of these event totals."""
FAULT_FREE_RUNS = 2
"""The number of fault-free scenarios that a change must pass to count as needing a fault."""
HARM_EVENTS = 15_000
"""No further continuation of a failure starts after this many events."""
HARMLESS_MAX = 2
"""After this many violations of a property without a wrong result, only the first continuation is tried."""
STORY_MAX = 15
"""An explanation is long if it needs more steps and faults than this."""
SEARCH_SHARE = 0.7
"""The share of the budget after which the search stops. The rest is for explaining the reserve's failures."""

SAFETY_ASSERTION, OTHER_ASSERTION = "a safety assertion", "another assertion"
"""A scenario's own assertions do not name their property, so they count as only these two properties."""

Sequel = tuple[Schedule, Continuation]


class Weakness(IntEnum):
    """Why a failure is a poorer question. The sum is how many candidates are tried before it is used."""

    ONLY_A_STALL = 20
    SAME_TOPIC = 25
    NEEDS_NO_FAULT = 30
    LONG_STORY = 40
    SAME_FAILURE = 45
    NO_HARM = 100


@dataclass(frozen=True, slots=True)
class Failure:
    """A changed program's failed run, the property that it violates, and the harm that its sequel shows."""

    candidate: Candidate
    outcome: Outcome
    property: str
    weakness: int = 0
    harm: Harm | None = None
    sequel: Sequel | None = None

    def topic(self) -> str:
        """Return the subject of a question that any program could get, or "" for other questions."""
        if self.candidate.mutant.kind in SAVES:
            return "persistence"
        return self.harm.kind if self.harm and self.harm.kind in (DUPLICATE, NO_PROGRESS) else ""

    def resembles(self, other: Failure) -> bool:
        """Whether both violate the same property, with the same kind of harm or in the same function."""
        kinds = {one.harm and one.harm.kind for one in (self, other)}
        is_near = self.candidate.mutant.function == other.candidate.mutant.function
        return self.property == other.property and (len(kinds) == 1 or None in kinds or is_near)


@dataclass(frozen=True, slots=True)
class Finding:
    """A failure that the unchanged program does not have, with its explanation."""

    failure: Failure
    cause: Cause
    story: Story


@dataclass
class Search:
    """The search in one program. `synonyms` maps an invariant's name to that of the property it tests."""

    judge: LabJudge
    program: Bundle
    checks: Sequence[Check]
    seed: Callable[..., str]
    budget: Budget
    synonyms: Mapping[str, str] = field(default_factory=dict)
    clients: Clients = field(default_factory=Clients)
    avoided: Collection[tuple[str, str]] = ()
    """The lines that earlier attempts changed, each with the name of its function."""
    found: list[Finding] = field(default_factory=list)
    tried: set[int] = field(default_factory=set)
    """The positions in the ranking of the candidates that were run."""
    _baseline: list[Outcome] = field(default_factory=list)
    _reserve: list[Failure] = field(default_factory=list)
    """Failures with a weakness. They are used if there are few others."""
    _explained: dict[Candidate, Finding] = field(default_factory=dict)
    _harmless: Counter[str] = field(default_factory=Counter)

    def __post_init__(self) -> None:
        self._loader = Loader(self.judge, self.budget)

    def run(self) -> None:
        """Add up to WANTED findings to ``found``. Raises OutOfTime."""
        candidates = [one for one in candidates_in(self.program) if not one.touches(self.avoided)]
        with (
            suppress(ProgramError, RecursionError),
            self._loader.loaded(with_probes(self.program, candidates)) as probed,
        ):
            self._baseline = [one for check in self.checks for one in self._sample(probed, check)]
        self._try_all(self._ranked(candidates))
        self._use_reserve(math.inf)

    def _sample(self, program: MeteredProgram, check: Check) -> Iterator[Outcome]:
        """Run some of a check's scenarios on the original, and yield those that it passes."""
        seed = self.seed("run", check.name)
        # There is no scenario -1, so this only counts the scenarios.
        count = program.run(Scenario(check, -1, seed), RUN_EVENTS_MAX).scenario_count
        numbers, events = list(range(1, count + 1)) or [0], 0
        random.Random(seed).shuffle(numbers)
        for number in numbers:
            outcome = program.run(Scenario(check, number, seed), RUN_EVENTS_MAX)
            if outcome.passed:
                yield outcome
            if (events := events + outcome.events) >= SAMPLE_EVENTS:
                return

    def _ranked(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        """Order the candidates that some scenario exercises, alternating between the kinds of change.

        Within a kind, the order is random, but changes that no fault-free run exercises come first. Removed
        statements come last, because their effect is often obvious.
        """
        reached = [one for one in candidates if self._scenarios_for(one)]
        random.Random(self.seed("order")).shuffle(reached)
        reached.sort(key=lambda one: bool(self._fault_free_for(one)))
        of_kind = {kind: [one for one in reached if one.mutant.kind == kind] for kind in Kind}
        guards, comparisons = of_kind[Kind.GUARD_DROPPED], of_kind[Kind.COMPARISON_CHANGED]
        removed, delayed = of_kind[Kind.SAVE_REMOVED], of_kind[Kind.SAVE_DELAYED]
        turns = zip_longest(guards[::2], removed, comparisons, delayed, guards[1::2])
        return [one for turn in turns for one in turn if one] + of_kind[Kind.STATEMENT_REMOVED]

    def _scenarios_for(self, candidate: Candidate) -> list[Outcome]:
        """Return the original's runs that could reveal a change, with the most promising ones first."""
        runs = [one for one in self._baseline if one.probes[candidate.probe]]
        if candidate.mutant.kind in SAVES:  # storage is read only after a restart
            runs = [one for one in runs if one.faults["restart"] or not one.scenario.number]
        if candidate.mutant.kind == Kind.SAVE_DELAYED:  # the crash must fall between the send and the save
            runs = [one for one in runs if one.faults["crash within a handler"] or not one.scenario.number]
        runs.sort(key=lambda one: (not one.faults, _effort(one) / one.probes[candidate.probe] ** 0.5))
        runs = [one for one in runs if one.has_clients] or runs  # only a client can see harm
        # Take one scenario of every check before a second one of any.
        by_check: dict[str, list[Outcome]] = {}
        for one in runs:
            by_check.setdefault(one.scenario.check.name, []).append(one)
        return [one for turn in zip_longest(*by_check.values()) for one in turn if one]

    def _fault_free_for(self, candidate: Candidate) -> list[Outcome]:
        """Return the fault-free runs that exercise a change, with those of the last milestone first."""
        runs = (one for one in reversed(self._baseline) if one.probes[candidate.probe])
        return [one for one in runs if one.scenario.number and not one.faults]

    def _try_all(self, ranked: Sequence[Candidate]) -> None:
        failed: set[int] = set()
        for low, high in pairwise(ROUNDS):
            for place, candidate in enumerate(ranked):
                if self._is_done():
                    return
                runs = self._scenarios_for(candidate)
                totals = accumulate((one.events for one in runs), initial=0)
                runs = [one for one, total in zip(runs, totals, strict=False) if low <= total < high]
                if runs and place not in failed and not self._overlaps(candidate):
                    self.tried.add(place)
                    if self._fails(candidate, runs):
                        failed.add(place)

    def _is_done(self) -> bool:
        self._use_reserve(len(self.tried))
        return len(self.found) >= WANTED or self.budget.spent > SEARCH_SHARE * self.budget.events

    def _use_reserve(self, weakness_max: float) -> None:
        while len(self.found) < WANTED:
            self._reserve = [one for one in self._reserve if self._is_usable(one)]
            best = min(
                self._reserve, key=lambda one: (self._weakness(one), _effort(one.outcome)), default=None
            )
            if best is None or self._weakness(best) > weakness_max:
                return
            self._reserve = [one for one in self._reserve if one is not best]
            self._explain(best)

    def _weakness(self, failure: Failure) -> int:
        chosen = [one.failure for one in self.found]
        has_same_topic = bool(failure.topic()) and failure.topic() in map(Failure.topic, chosen)
        return (
            failure.weakness
            + Weakness.SAME_TOPIC * has_same_topic
            + Weakness.SAME_FAILURE * any(map(failure.resembles, chosen))
        )

    def _is_usable(self, failure: Failure) -> bool:
        """A similar failure makes another question only if it shows harm, and is in another function."""
        similar = [one.failure for one in self.found if failure.resembles(one.failure)]
        functions = {one.candidate.mutant.function for one in similar}
        is_distinct = failure.harm is not None and failure.candidate.mutant.function not in functions
        return not self._overlaps(failure.candidate) and (not similar or is_distinct)

    def _fails(self, candidate: Candidate, runs: Sequence[Outcome]) -> bool:
        """Run a changed program up to its first failure, and keep that failure if it is useful."""
        with suppress(ProgramError), self._loader.loaded(candidate.applied_to(self.program)) as changed:
            outcome = _first_failure(changed, runs)
            if outcome is None:
                return False
            failure = Failure(candidate, outcome, self._property_of(outcome))
            if failure.property and (simpler := self._failure_without_fault(changed, failure)):
                # The student would name this simpler failure. If the program just stops, it is too obvious.
                violated = self._property_of(simpler).replace(OTHER_ASSERTION, "")
                failure = Failure(candidate, simpler, violated, Weakness.NEEDS_NO_FAULT)
            if failure.property:
                self._reserve.append(self._with_harm(changed, failure))
        return True

    def _with_harm(self, changed: MeteredProgram, failure: Failure) -> Failure:
        """Return a failure with the harm that it leads to. A wrong result is better evidence than a stall."""
        best = replace(failure, weakness=failure.weakness + Weakness.NO_HARM)
        violation = failure.outcome.violation
        for harm, sequel in self._harms(changed, failure):
            if harm.kind != NO_PROGRESS:
                return replace(failure, harm=harm, sequel=sequel)
            if best.harm is None:
                # A stall that follows a violation of safety is rarely what the student would think of.
                is_unsafe = violation is not None and violation.safety
                weakness = failure.weakness + Weakness.ONLY_A_STALL * (1 + is_unsafe)
                best = replace(failure, weakness=weakness, harm=harm, sequel=sequel)
                if not is_unsafe:
                    return best
        self._harmless[failure.property] += 1
        return best

    def _harms(self, changed: MeteredProgram, failure: Failure) -> Iterator[tuple[Harm, Sequel]]:
        """Continue a failed run in several ways, and yield the harm that the original does not cause."""
        start = self.budget.spent
        if (schedule := self._schedule_of(changed, failure.outcome)) is None:
            return
        for continuation in continuations(_suspects(failure.outcome)):
            if harm := schedule.observe(changed, continuation).harm:
                with self._loader.loaded(self.program) as original:
                    is_new = schedule.observe(original, continuation).passes
                if is_new:
                    yield harm, (schedule, continuation)
            is_unpromising = not self.clients.roles or self._harmless[failure.property] >= HARMLESS_MAX
            if is_unpromising or self.budget.spent - start > HARM_EVENTS:
                return

    def _schedule_of(self, changed: MeteredProgram, outcome: Outcome) -> Schedule | None:
        """Record the script of a failed run with clients."""
        if outcome.failed_run and outcome.has_clients:
            with changed.metered(2 * RUN_EVENTS_MAX):
                run = outcome.failed_run.rerun(changed)
                if isinstance(run, ScriptedSimulation) and run.events == outcome.failed_run.run.events:
                    return Schedule(outcome.failed_run.experiment, run.script(), self.clients)
        return None

    def _failure_without_fault(self, changed: MeteredProgram, failure: Failure) -> Outcome | None:
        """Return a failure of the changed program that needs no fault, if a few runs find one."""
        scenario = failure.outcome.scenario
        if not scenario.number:
            return None
        if not failure.outcome.faults:
            return failure.outcome
        if other := _first_failure(changed, self._fault_free_for(failure.candidate)[:FAULT_FREE_RUNS]):
            return other
        simpler = replace(scenario, tries_without_faults=True)
        again = changed.run(simpler, 4 * RUN_EVENTS_MAX)
        return again if again.violation and not again.faults else None

    def _property_of(self, outcome: Outcome) -> str:
        """Return the property that a run violates, or "" if the program raised or exceeded a limit."""
        verdict, violation, check = outcome.verdict, outcome.violation, outcome.scenario.check
        if verdict is None or not verdict.rejects or verdict.causes or origin(verdict.what):
            return ""
        if not outcome.scenario.number:
            return check.title
        if violation is None or violation.rule in (RAISED, STORM, UNWRITTEN):
            return ""
        if violation.rule == check.title:
            return SAFETY_ASSERTION if violation.safety else OTHER_ASSERTION
        return self.synonyms.get(violation.rule, violation.rule)

    def _overlaps(self, candidate: Candidate) -> bool:
        return any(candidate.overlaps(one.failure.candidate) for one in self.found)

    def _explain(self, failure: Failure) -> None:
        """Add a finding if the failure's cause can be shown. Put it back if its explanation is long."""
        if failure.candidate in self._explained:
            self.found.append(self._explained[failure.candidate])
            return

        def observe(program: Bundle, states: Container[int]) -> Observation:
            with suppress(ProgramError), self._loader.loaded(program, states) as running:
                return self._observe(running, failure)
            return Observation([])

        is_new = failure.sequel is not None or observe(self.program, ()).passes
        cause = find_cause(self.program, failure.candidate, observe) if is_new else None
        if cause is None:
            return
        finding = Finding(failure, cause, Story(cause, failure.outcome.violation))
        if finding.story.length <= STORY_MAX and cause.is_decisive:
            self.found.append(finding)
        else:
            self._explained[failure.candidate] = finding
            self._reserve.append(replace(failure, weakness=failure.weakness + Weakness.LONG_STORY))

    def _observe(self, program: MeteredProgram, failure: Failure) -> Observation:
        """Repeat a failure's run with some version of the program."""
        if failure.sequel:
            schedule, continuation = failure.sequel
            return schedule.observe(program, continuation)
        outcome = program.run(failure.outcome.scenario, 4 * RUN_EVENTS_MAX)
        run = outcome.failed_run.run if outcome.failed_run else None
        calls = program.calls[-run.events :] if run else program.calls  # a run without faults is the second
        return Observation(calls, run, self._property_of(outcome) == failure.property, outcome.passed)


def _effort(outcome: Outcome) -> float:
    """Estimate how hard a run is to explain. Faults of single messages count for little."""
    outages = sum(outcome.faults[kind] for kind in ("crash", "crash within a handler", "partition", "pause"))
    return outcome.events * (1 + outages / 2 + outcome.faults["loss"] / 10)


def _suspects(outcome: Outcome) -> list[NodeId]:
    """Return the servers that a continuation may crash, starting with those that the violation names."""
    if not (outcome.failed_run and outcome.violation):
        return []
    run, roles = outcome.failed_run.run, dict(outcome.failed_run.run.system.nodes)
    senders = [event.node for event in reversed(run.trace.of_kind("send")) if event.peer not in roles]
    named = [one for one in outcome.violation.about if isinstance(one, str)]
    main_role = Counter(roles.values()).most_common(1)[0][0]
    return [id for id in dict.fromkeys([*named, *senders, *roles]) if roles.get(id) == main_role]


def _first_failure(program: MeteredProgram, runs: Sequence[Outcome]) -> Outcome | None:
    """Repeat the original's `runs` with a changed program, and return the first that it does not pass."""
    outcomes = (program.run(one.scenario, one.events + RUN_EVENTS_MAX // 2) for one in runs)
    return next((one for one in outcomes if not one.passed), None)
