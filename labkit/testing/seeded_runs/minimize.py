"""Minimize a failing simulation by omitting faults, clients and operations that do not affect the failure.

If a run with 12 faults loses a write, a ``Minimizer`` finds, say, the 2 faults that matter. Each attempt
repeats the check's scenario with one more ``OmittedPeriod``, and keeps it if the run still fails with the
same ``signature``. For example, ("crash", 0, 500_000) omits the crashes in the first half second. An omission
can also name a client, or a whole *group* such as FAULTS or OPERATIONS.

This is delta debugging (Zeller and Hildebrandt 2002) over time intervals. The budget counts events, so the
result does not depend on the machine, unless the program is so slow that the search reaches ``CPU_S_MAX``.
"""

import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextvars import ContextVar

from labkit.runs.simulator.injections import FAULTS, Injected, OmittedPeriod
from labkit.runs.simulator.simulation import LATE_COPY
from labkit.testing.seeded_runs.omission_policy import (
    FinishedRun,
    OmissionPolicy,
    candidate_groups,
    omission_policy,
)
from labkit.testing.verdicts.watchdog import NeverReturned

EVENTS = {"public": 400_000, "small": 6_000, "hidden": 0, "soak": 0}
"""The number of events (``ScriptedSimulation.cost``) to spend on minimizing a failure, by budget name."""

CPU_S_MAX = 8.0
"""No attempt starts after CPU_S_MAX CPU seconds. The event budget normally lasts a third of that time."""

SETUP_EVENTS = 1_000
"""The fixed cost of starting an attempt, counted in events."""

progress: ContextVar[Callable[[int], None] | None] = ContextVar("progress", default=None)
"""A callback that runs before each attempt. It receives the percentage of the budget used so far."""


class Minimizer:
    """Searches for a smaller run with the same failure as `first`. ``best`` is the smallest such run so far.

    `attempt` repeats the run with some omissions, and `events` is the budget for all attempts.
    `reducible` is true if the check declares that a correct program passes with any subset of the faults.
    """

    def __init__(
        self,
        attempt: Callable[[Sequence[OmittedPeriod]], FinishedRun],
        first: FinishedRun,
        events: int,
        reducible: bool,
    ) -> None:
        self.best = first
        self._attempt = attempt
        self._reducible = reducible
        self._budget = self._events_left = events
        self._deadline = time.thread_time() + CPU_S_MAX
        self.is_exhausted = False

    def minimize(self) -> FinishedRun:
        """Return the smallest failing run found. Faults are minimized first, as they explain the failure."""
        omittable_groups = self._run_controls()
        previous_best = None
        while self.best is not previous_best:  # until a whole round finds nothing smaller
            previous_best = self.best
            for group in omittable_groups:
                self._omit_kinds(group)
                self._omit_end(group)
                self._omit_intervals(group)
        return self.best

    def _run_controls(self) -> list[str]:
        """Make a *control run* without each whole group. Return the groups of which parts may be omitted.

        Omitting a leader's crash makes even a correct program fail "a new leader is elected". So
        ``omission_policy`` decides whether parts of a group may be omitted:

        - ALWAYS after a safety violation, and for the faults of a reducible check.
        - Otherwise, NEVER for operations, and IF_CONTROL_PASSES for faults.
        """
        omittable = []
        for group in candidate_groups(self.best, self._reducible):
            policy = omission_policy(self.best, group, self._reducible)
            if policy is OmissionPolicy.NEVER:
                continue
            control = self._rerun_with([OmittedPeriod(group)])
            if policy is OmissionPolicy.ALWAYS or (control and control.has_passed):
                omittable.append(group)

            # A control run that fails in the same way is itself a smaller failure, provided that the check
            # does not rely on the group. A correct program needs no late duplicates of messages to pass.
            may_omit_all = policy is OmissionPolicy.ALWAYS or group == LATE_COPY
            if may_omit_all and control and control.signature == self.best.signature:
                self.best = control
        return omittable

    def _omit_kinds(self, group: str) -> None:
        """Try omitting each kind of fault, or each client's operations, in decreasing order of frequency."""
        counts = Counter(injected.kind for injected in self._injected(group))
        for kind, _ in counts.most_common():
            remaining = {injected.kind for injected in self._injected(group)}
            if kind in remaining and len(remaining) > 1:
                self._try_omitting(group, OmittedPeriod(kind))

    def _omit_end(self, group: str) -> None:
        """Omit as many trailing faults or operations as possible. `group` selects which of the two to omit.

        Binary search works because an omission does not affect the earlier part of the run.
        """
        times = self._times(group)
        # The bounds on how many of these times the failure needs.
        too_few = 0
        enough = len(times)
        while enough - too_few > 1:
            middle = (too_few + enough) // 2
            first_us = times[middle - 1] + 1
            if self._try_omitting(group, OmittedPeriod(group, first_us)):
                enough = middle
            else:
                too_few = middle

    def _omit_intervals(self, group: str) -> None:
        """Try omitting everything before the last fault or operation, then halves, quarters and so on."""
        size = len(self._times(group)) - 1
        while size >= 1 and not self.is_exhausted:
            self._omit_intervals_of_size(group, size)
            if size == 1:
                return
            half = (size + 1) // 2
            size = min(half, len(self._times(group)) - 1)

    def _omit_intervals_of_size(self, group: str, size: int) -> None:
        """Try omitting each interval that spans `size` of the group's times. The last time is always kept."""
        start = 0
        while not self.is_exhausted:
            times = self._times(group)  # each successful omission changes them
            last_index = len(times) - 1
            if start >= last_index:
                return
            end = min(start + size, last_index)
            # Cover times[start:end] with a margin, since an omission can shift the events after it.
            first_us = times[start - 1] + 1 if start else 0
            last_us = (times[end - 1] + times[end]) // 2
            if not self._try_omitting(group, OmittedPeriod(group, first_us, last_us)):
                start = end

    def _try_omitting(self, group: str, omission: OmittedPeriod) -> bool:
        """Rerun with one more omission.

        If the new run is smaller and fails in the same way, store it in ``best`` and return True.
        """
        outcome = self._rerun_with([omission])
        if outcome is None or outcome.signature != self.best.signature:
            return False
        if _injected_count(outcome, group) >= _injected_count(self.best, group):
            return False
        if _injected_count(outcome, FAULTS) > _injected_count(self.best, FAULTS):
            return False
        self.best = outcome
        return True

    def _rerun_with(self, omissions: Sequence[OmittedPeriod]) -> FinishedRun | None:
        """Repeat the best run with further omissions. Return None if the search must stop."""
        if self._events_left < self.best.run.cost + SETUP_EVENTS or time.thread_time() >= self._deadline:
            self.is_exhausted = True
        if self.is_exhausted:
            return None
        if report := progress.get():
            report(100 * (self._budget - self._events_left) // self._budget)
        try:
            outcome = self._attempt([*self.best.omitted, *omissions])
        except NeverReturned:  # a different bug, which must not replace the failure that the check found
            self.is_exhausted = True
            return None
        self._events_left -= outcome.run.cost + SETUP_EVENTS
        return outcome

    def _injected(self, group: str) -> list[Injected]:
        """Return the best run's faults or operations that belong to `group`."""
        return self.best.run.injected_of(group)

    def _times(self, group: str) -> list[int]:
        """Return the distinct times at which the best run injects something of `group`, in order."""
        return sorted({injected.time_us for injected in self._injected(group)})


def _injected_count(outcome: FinishedRun, group: str) -> int:
    return len(outcome.run.injected_of(group))
