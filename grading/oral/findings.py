"""Explain why a changed version of a student's program fails: find the cause, and the events that show it."""

from collections.abc import Container, Mapping
from contextlib import suppress
from dataclasses import dataclass

from grading.oral.changes.failures import MutantFailure
from grading.oral.changes.metering import Loader, MeteredProgram
from grading.oral.changes.mutant_runs import violated_property
from grading.oral.changes.observation import Observation, RerunResult, mark_crashes
from grading.oral.changes.sampling import DOUBLE_RUN_EVENTS_MAX
from grading.oral.explaining.cause import DecisiveStep, find_cause
from grading.oral.explaining.story import Story
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import ProgramError

STORY_MAX = 15
"""An explanation is long if it needs more steps and faults than this."""


@dataclass(frozen=True, slots=True)
class Finding:
    """A failure that the unchanged program does not have, with its explanation."""

    failure: MutantFailure
    cause: DecisiveStep
    story: Story

    @property
    def is_easy_to_follow(self) -> bool:
        """Whether the explanation is short, and blames a single step."""
        return self.story.length <= STORY_MAX and self.cause.is_decisive


def explain(
    failure: MutantFailure, original: Bundle, loader: Loader, synonyms: Mapping[str, str]
) -> Finding | None:
    """Explain `failure`. Return None if `original` does not pass the same run, or if no cause is found.

    `synonyms` maps an invariant's name to that of the property it tests.
    """

    def observe(program: Bundle, states: Container[int]) -> Observation:
        """Repeat the failed run, and record the state after the calls with the indexes in `states`."""
        with suppress(ProgramError), loader.loaded(program, states) as running:
            return _repeat(running, failure, synonyms)
        return Observation(calls=[])

    # A sequel extends the run until a client sees the failure. The original has already been tested on it.
    original_passes = failure.sequel is not None or observe(original, states=()).passes
    if not original_passes:
        return None
    cause = find_cause(original, failure.candidate, observe)
    if cause is None:
        return None
    return Finding(failure, cause, Story(cause, failure.outcome.violation))


def _repeat(program: MeteredProgram, failure: MutantFailure, synonyms: Mapping[str, str]) -> Observation:
    """Repeat a failure's run with some version of the program."""
    if failure.sequel:
        schedule, continuation = failure.sequel
        return schedule.observe(program, continuation)
    outcome = program.run(failure.outcome.scenario, DOUBLE_RUN_EVENTS_MAX)
    run = outcome.failed_run.run if outcome.failed_run else None
    # A scenario may run twice, with and then without faults. Only the last run's calls count.
    calls = program.calls[-run.events :] if run else program.calls
    if run:
        mark_crashes(calls, run)

    if violated_property(outcome, synonyms) == failure.property:
        return Observation(calls, run, RerunResult.FAILS)
    return Observation(calls, run, RerunResult.PASSES if outcome.passed else RerunResult.INCONCLUSIVE)
