"""Find small changes to a student's program that each violate a different property.

1. Run the instrumented original on a sample of the public scenarios. Keep the scenarios that it passes.
2. Run each changed program on the few scenarios that exercise the change most, up to its first failure.
3. Shrink that failure, and confirm that the unchanged program passes the resulting counterexample.

All three steps run in the sandbox. Limits count events, so the result depends only on the program and seed.
"""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from enum import IntEnum
from itertools import accumulate, pairwise, zip_longest

from grading.authoring.mutants import Kind
from grading.oral.candidates import SAVES, Candidate, candidates_in, with_probes
from grading.oral.probes import TAKES_EFFECT
from grading.oral.runs import Budget, MeteredProgram, Outcome, Scenario, loaded
from grading.untrusted.judge import LabJudge
from labkit.judging.verdict import Check, Verdict
from labkit.loading.bundle import Bundle
from labkit.nodes.counterexample import Counterexample, FormattedStep
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN
from labkit.nodes.handle import origin
from labkit.nodes.program import ProgramError

WANTED = 3
SAMPLE_EVENTS, RUN_EVENTS_MAX = 1_500, 10_000
"""A check's scenarios are sampled until they have had SAMPLE_EVENTS events. A longer run is abandoned."""
ROUNDS = (0, 2_500, 15_000, math.inf)
"""Each round tries more scenarios on the remaining candidates: those between two of these event totals."""
FAULT_FREE_RUNS = 2
"""The number of fault-free scenarios that a change must pass to count as needing a fault."""
SHRINK_EVENTS = 40_000
"""If shrinking a failure takes more events than this, the answer shows an excerpt of the run instead."""
SEARCH_SHARE = 0.85
"""The share of the budget after which the search stops. The rest is for shrinking the reserve's failures."""

SAFETY_ASSERTION, OTHER_ASSERTION = "a safety assertion", "another assertion"
"""A scenario's own assertions do not name their property, so they count as only these two properties."""


class Weakness(IntEnum):
    """Why a failure is a poorer question. The value is how many candidates are tried before it is used."""

    NONE = 0
    NO_SAFETY_PROPERTY = 10
    CAUSE_NOT_SHOWN = 20
    NEEDS_NO_FAULT = 24


@dataclass(frozen=True, slots=True)
class Failure:
    """A changed program's failed run, and the property that it violates."""

    candidate: Candidate
    outcome: Outcome
    property: str
    weakness: Weakness = Weakness.NONE


@dataclass(frozen=True, slots=True)
class Finding:
    """A failure with its counterexample, which the unchanged program passes."""

    failure: Failure
    verdict: Verdict
    counterexample: Counterexample
    affected_steps: tuple[FormattedStep, ...]
    """The steps of the whole run in which the change took effect, if they are known."""

    @property
    def positions(self) -> list[int]:
        """The counterexample's steps in which the change takes effect, counted from 1."""
        affected = {step.number for step in self.affected_steps}
        steps = enumerate(self.counterexample.steps, 1)
        return [place for place, step in steps if step.number in affected or TAKES_EFFECT in step.printed]

    @property
    def omitted(self) -> list[FormattedStep]:
        """The steps in which the change takes effect, but which an excerpt skips."""
        shown = {step.number for step in self.counterexample.steps if step.number}
        end = max(shown, default=0)  # only an excerpt's steps have numbers
        return [step for step in self.affected_steps if (step.number or 0) < end and step.number not in shown]

    @property
    def shows_cause(self) -> bool:
        """Whether the counterexample has the change's first effect, or at least a third of its effects.

        A lost save has no effect until a restart, so it does not matter which of the saves are shown.
        """
        if self.failure.candidate.mutant.kind in SAVES:
            return True
        shown, omitted = len(self.positions), self.omitted
        return shown > 0 and (2 * shown >= len(omitted) or omitted[0] is not self.affected_steps[0])


@dataclass
class Search:
    """The search in one program. `synonyms` maps an invariant's name to that of the property it tests."""

    judge: LabJudge
    program: Bundle
    checks: Sequence[Check]
    seed: Callable[..., str]
    budget: Budget
    synonyms: Mapping[str, str] = field(default_factory=dict)
    found: list[Finding] = field(default_factory=list)
    tried: set[int] = field(default_factory=set)
    """The positions in the ranking of the candidates that were run."""
    _baseline: list[Outcome] = field(default_factory=list)
    _reserve: list[Failure] = field(default_factory=list)
    """Failures with a weakness. They are used if there are few others."""

    def run(self) -> None:
        """Add up to WANTED findings to ``found``. Raises OutOfTime."""
        candidates = candidates_in(self.program)
        with (
            suppress(ProgramError, RecursionError),
            loaded(self.judge, with_probes(self.program, candidates), self.budget) as probed,
        ):
            self._baseline = [one for check in self.checks for one in self._sample(probed, check)]
        self._try_all(self._ranked(candidates))
        self._use_reserve(max(Weakness))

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
        runs.sort(key=lambda one: (not one.faults, one.events / one.probes[candidate.probe] ** 0.5))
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
        usable = (one for one in self._reserve if one.weakness <= len(self.tried) and self._is_new(one))
        if len(self.found) + len({failure.property for failure in usable}) >= WANTED:
            self._use_reserve(len(self.tried))
        return len(self.found) >= WANTED or self.budget.spent > SEARCH_SHARE * self.budget.events

    def _use_reserve(self, weakness_max: int) -> None:
        while self._reserve and len(self.found) < WANTED:
            self._reserve.sort(key=lambda failure: (failure.weakness, failure.outcome.events))
            if self._reserve[0].weakness > weakness_max:
                return
            if self._is_new(failure := self._reserve.pop(0)):
                self._explain(failure)

    def _fails(self, candidate: Candidate, runs: Sequence[Outcome]) -> bool:
        """Run a changed program up to its first failure, and keep that failure if it is useful."""
        try:
            with loaded(self.judge, candidate.applied_to(self.program), self.budget) as changed:
                outcome = _first_failure(changed, runs)
                if outcome is None:
                    return False
                failure = Failure(candidate, outcome, self._property_of(outcome))
                if not (failure.property and self._is_new(failure)):
                    return True
                without_fault = self._failure_without_fault(changed, failure)
        except ProgramError:
            return True
        if without_fault is None and failure.property != OTHER_ASSERTION:
            self._explain(failure)
        elif without_fault is None:
            self._reserve.append(replace(failure, weakness=Weakness.NO_SAFETY_PROPERTY))
        elif violated := self._property_of(without_fault):  # the student would name this simpler failure
            self._reserve.append(Failure(candidate, without_fault, violated, Weakness.NEEDS_NO_FAULT))
        return True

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

    def _is_new(self, failure: Failure) -> bool:
        is_known = any(failure.property == one.failure.property for one in self.found)
        return not is_known and not self._overlaps(failure.candidate)

    def _explain(self, failure: Failure) -> None:
        """Add a finding if the failure recurs with a counterexample that the unchanged program passes."""
        with suppress(ProgramError):
            finding = self._faithful_finding(failure)
            if finding and not finding.shows_cause and failure.weakness < Weakness.CAUSE_NOT_SHOWN:
                self._reserve.append(replace(failure, weakness=Weakness.CAUSE_NOT_SHOWN))
            elif finding and self._original_passes(failure.outcome.scenario, finding.counterexample):
                self.found.append(finding)

    def _faithful_finding(self, failure: Failure) -> Finding | None:
        """Use the instrumented change, which shows where it takes effect, unless it behaves differently."""
        changed = failure.candidate.applied_to(self.program)
        with suppress(ProgramError):
            finding = self._finding(failure, failure.candidate.announced_in(self.program))
            if finding and self._reproduces(changed, finding):
                return finding
        return self._finding(failure, changed)

    def _finding(self, failure: Failure, program: Bundle) -> Finding | None:
        """Repeat a failure to get its counterexample: a shrunk schedule if possible, or else an excerpt."""
        scenario = failure.outcome.scenario
        with loaded(self.judge, program, self.budget) as changed:
            again = changed.run(scenario, SHRINK_EVENTS, explains=True)
            if again.verdict is None and scenario.number:
                changed.allows_shrinking = False
                again = changed.run(scenario, SHRINK_EVENTS, explains=True)
        if again.verdict and again.verdict.counterexample and self._property_of(again) == failure.property:
            return Finding(failure, again.verdict, again.verdict.counterexample, again.affected_steps)
        return None

    def _reproduces(self, program: Bundle, finding: Finding) -> bool:
        """Whether a replay of the counterexample fails with the same message."""
        scenario = finding.failure.outcome.scenario
        with loaded(self.judge, program, self.budget) as changed:
            steps = _for_replay(finding.counterexample, changed) if scenario.number else None
            verdict = changed.run(scenario, SHRINK_EVENTS, replaying=steps).verdict
        return verdict is not None and verdict.what == finding.verdict.what

    def _original_passes(self, scenario: Scenario, example: Counterexample) -> bool:
        with loaded(self.judge, self.program, self.budget) as original:
            replays = [None, _for_replay(example, original)] if scenario.number else [None]
            return all(original.run(scenario, RUN_EVENTS_MAX, replaying=one).passed for one in replays)


def _for_replay(example: Counterexample, program: MeteredProgram) -> Counterexample:
    """Rebuild a counterexample with the message classes of `program`. Each loaded program has its own."""
    return Counterexample.from_encoded(example.encoded(), program.classes)


def _first_failure(program: MeteredProgram, runs: Sequence[Outcome]) -> Outcome | None:
    """Repeat the original's `runs` with a changed program, and return the first that it does not pass."""
    outcomes = (program.run(one.scenario, one.events + RUN_EVENTS_MAX // 2) for one in runs)
    return next((one for one in outcomes if not one.passed), None)
