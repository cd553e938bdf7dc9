"""Record a run's injections, and leave out the omitted ones.

The minimizer reruns a failed test with omissions, to find the injections that the failure needs:

>>> log = InjectionLog(omitted=[OmittedPeriod("crash", 0, 500_000)])
>>> log.admit("crash", time_us=200_000, row=7), log.admit("crash", time_us=900_000, row=30)
(False, True)
>>> log.injected
[Injected(kind='crash', time_us=900000, row=30)]

Injections are identified by kind and time, because a test reacts to the nodes and may make different calls
in the new run. The run is unchanged up to the first omission.
"""

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from labkit.runs.network import Channel, Network
from labkit.runs.simulator.simulation import Simulation

FOREVER = 1 << 52
"""A time in microseconds that is later than the end of any run."""

FAULTS = "faults"
OPERATIONS = "operations"
"""The two groups of events that can be omitted.

Each group has several *kinds*: a fault's key in ``Simulation.faults``, or "operations of c1" for client c1.
"""
MESSAGE_FAULTS = ("loss", "duplication", "late", "corruption")
"""The kinds of fault that the network draws at random for each message."""


class OmittedPeriod(NamedTuple):
    """The injections to leave out in a period, by default the whole run. `kind` may also be a group."""

    kind: str
    first_us: int = 0
    last_us: int = FOREVER


class Injected(NamedTuple):
    """A fault or an operation that took place. `row` is the length of the trace just before it."""

    kind: str
    time_us: int
    row: int


def group_of(kind: str) -> str:
    """Return the group, FAULTS or OPERATIONS, to which the event kind `kind` belongs."""
    return OPERATIONS if kind.startswith(OPERATIONS) else FAULTS


class InjectionLog:
    """The injections of one run. Each item of `omitted` has the fields of an ``OmittedPeriod``."""

    def __init__(self, omitted: Iterable[Sequence[Any]]) -> None:
        self.injected: list[Injected] = []
        self._omitted: dict[str, list[tuple[int, int]]] = {}
        for kind, first_us, last_us in omitted:
            self._omitted.setdefault(kind, []).append((first_us, last_us))

    def omits(self, kind: str, time_us: int) -> bool:
        """Whether an injection of this kind is left out at this time."""
        intervals = (*self._omitted.get(kind, ()), *self._omitted.get(group_of(kind), ()))
        return any(first <= time_us <= last for first, last in intervals)

    def admit(self, kind: str, time_us: int, row: int) -> bool:
        """Record an imminent injection and return True, or return False if it is omitted."""
        if self.omits(kind, time_us):
            return False
        self.injected.append(Injected(kind, time_us, row))
        return True

    def arrivals(self, run: Simulation, channel: Channel, message: Any) -> list[tuple[int, Any]]:
        """Return a message's deliveries as (delay, content), like ``Network.arrivals``, minus omitted faults.

        A fault is drawn first and then undone, so that later messages get the same random numbers.
        """
        drawn = Network.arrivals(run.network, channel, message)
        send_row = len(run.trace.rows) - 1
        mean_delay_us = (channel.least_us + channel.most_us) // 2

        def undo_if_omitted(kind: str) -> bool:
            """Uncount a drawn fault and return True if it is omitted. Otherwise, record it."""
            if self.admit(kind, run.now_us, send_row):
                return False
            run.faults[kind] -= 1
            return True

        if not drawn:
            if not channel.is_cut and undo_if_omitted("loss"):
                return [(mean_delay_us, message)]
            return []
        if len(drawn) > 1 and undo_if_omitted("duplication"):
            drawn = drawn[:1]

        arrivals = []
        for delay_us, content in drawn:
            is_late = delay_us > channel.most_us
            if is_late and undo_if_omitted("late"):
                delay_us = mean_delay_us
            is_corrupted = content is not message
            if is_corrupted and undo_if_omitted("corruption"):
                content = message
            arrivals.append((delay_us, content))
        return arrivals
