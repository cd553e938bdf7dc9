"""Find the handler call to blame when a small change to a student's program makes a run fail.

Suppose that a removed save is skipped in 40 calls. The run is repeated with programs that return to the
submitted code partway through. If it passes when only the first 16 calls skip the save, but fails when the
first 17 do, then the 17th is decisive.
"""

from collections.abc import Callable, Container, Sequence
from typing import NamedTuple

from grading.oral.changes.candidates import Candidate
from grading.oral.changes.harm import NO_PROGRESS, WRONG_RESULT
from grading.oral.changes.observation import Observation
from grading.oral.changes.observed_steps import observed_steps
from grading.oral.changes.switch import SwitchOff, arguments_text
from labkit.loading.bundle import Bundle

Observe = Callable[[Bundle, Container[int]], Observation]
"""Repeats the failed run with some program, and records the state after the calls at some indexes."""

NO_STATES = ()


class _CallIdentity(NamedTuple):
    """Identifies a handler call to the running program, which must choose the changed or submitted code."""

    node: str
    clock_us: int
    arguments: str


class Bisection:
    """Bisects the failed `run` of `program` with the change `candidate`.

    `affected` has the indexes in ``run.calls`` at which the change takes effect. It must not be empty.
    """

    def __init__(
        self,
        program: Bundle,
        candidate: Candidate,
        observe: Observe,
        run: Observation,
        affected: Sequence[int],
    ) -> None:
        self._program = program
        self._candidate = candidate
        self._observe = observe
        self._run = run
        self._switch_points = _switch_points(run, affected)

    def decisive_index(self) -> int:
        indexes = list(self._switch_points.values())
        harmless_count = _harmless_count(len(indexes), lambda count: self._still_fails(indexes[count]))
        return _blamed_index(self._run, indexes[: harmless_count + 1])

    def run_switched_off(self, first_off: int, states: Container[int] = NO_STATES) -> Observation:
        """Repeat the run, with the submitted code from the call at index `first_off` on."""
        on = [call for call, index in self._switch_points.items() if index < first_off]
        off = [call for call, index in self._switch_points.items() if index >= first_off]
        return self._observe(self._candidate.applied_until(self._program, _switch_offs(on, off)), states)

    def _still_fails(self, first_off: int) -> bool:
        rerun = self.run_switched_off(first_off)
        return rerun.fails and _harm_identity(rerun) == _harm_identity(self._run)


def _switch_points(run: Observation, indexes: Sequence[int]) -> dict[_CallIdentity, int]:
    """Map the calls at `indexes` to their index. Of equal calls at one instant, only the first counts."""
    points: dict[_CallIdentity, int] = {}
    for index in indexes:
        call = run.calls[index]
        identity = _CallIdentity(call.node, call.time_us, arguments_text(call.event))
        points.setdefault(identity, index)
    return points


def _switch_offs(on: Sequence[_CallIdentity], off: Sequence[_CallIdentity]) -> dict[str, SwitchOff]:
    """Return when each node switches the change off, so that it applies in the calls `on` but not in `off`.

    A node keeps the change through the instant of its last call in `on`, except in the calls of `off` at that
    same instant. A node with no call in `on` gets no entry, and runs the submitted code throughout.
    """
    last_times = {call.node: call.clock_us for call in on}
    switch_offs = {}
    for node, last_us in last_times.items():
        simultaneous = [call.arguments for call in off if call.node == node and call.clock_us == last_us]
        switch_offs[node] = SwitchOff(last_us, excluded_calls=simultaneous)
    return switch_offs


def _harmless_count(total: int, fails: Callable[[int], bool]) -> int:
    """Return how often the change can take effect without a failure. It fails after `total` times."""
    harmless = 0
    harmful = total
    middle = 1  # try 1 first, since a single call often causes the failure
    while harmful - harmless > 1:
        if fails(middle):
            harmful = middle
        else:
            harmless = middle
        middle = (harmless + harmful) // 2
    return harmless


def _blamed_index(run: Observation, indexes: Sequence[int]) -> int:
    """Return the index to blame for the failure, which is normally the last of `indexes`.

    The exception is a stall in which, say, the changed code ignores every retry. Answering even the last
    retry would end that stall, so bisection blames the last one. Blame the first similar call of the stall
    instead. The stall begins with the last fault or with the stuck operation, whichever is later.
    """
    if not (run.harm and run.harm.kind == NO_PROGRESS and run.simulation):
        return indexes[-1]
    faults = run.simulation.trace.of_kind("crash", "start", "net")
    stall_start_us = faults[-1].time_us or 0
    if run.harm.witness:  # the stuck operation
        stall_start_us = max(stall_start_us, run.harm.witness.invoked_us or 0)
    last = run.calls[indexes[-1]].event
    # The steps have the simulation's time. The calls have only their node's clock, which may be skewed.
    calls_before_stall = sum(step.time_us < stall_start_us for step in observed_steps(run))

    def is_alike(index: int) -> bool:
        event = run.calls[index].event
        is_during_stall = index >= calls_before_stall
        return is_during_stall and (event.node, type(event.data)) == (last.node, type(last.data))

    return next(filter(is_alike, indexes), indexes[-1])


def _harm_identity(run: Observation) -> tuple[object, ...] | None:
    """Identify the harm, so that bisection cannot drift to another failure."""
    harm = run.harm
    if harm and harm.kind == WRONG_RESULT and harm.witness:
        return harm.witness.client, harm.witness.key, harm.witness.result
    # The exact kind is ignored: a stale read and a lost write of the same value count as the same failure.
    return (harm.kind == NO_PROGRESS, harm.value) if harm else None
