"""``World``: a run without a clock, in which any pending message or timer may be the next event.

Random walks and replays use it to try out *schedules*, which are orders of events::

    world = World(program, system)
    steps = world.steps()  # the possible deliveries, timeouts and client invocations
    world.perform(steps[0])

The schedule determines loss, delay and reordering: a lost message is simply never delivered. A crash and its
restart are one step, because safety properties do not distinguish a crashed node from a slow one. If a step
has a ``cut``, its node crashes after that many of the handler's effects (sends, saves and so on).

If a step's message is not in flight, ``perform`` delivers a similar one (see ``_match``). This lets a
schedule be shrunk, or replayed on changed code.

Random walks and shrinking take millions of steps, so this module uses plain tuples and caches. The base class
``Runtime`` applies a handler's effects (``_apply``) and keeps the trace (``_rows``), whose rows are
(time, kind, node, peer, data, id).
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Callable, Iterable
from itertools import chain, groupby
from math import inf
from operator import itemgetter
from typing import Any, Final

from labkit.nodes.counterexample import ScheduleStep
from labkit.nodes.events import HandlerKind
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.program import Program
from labkit.nodes.system import System
from labkit.runs.duplicates import Duplicates
from labkit.runs.runtime import Derive, Ends, Member, Runtime

Option = tuple[HandlerKind, NodeId, NodeId | None, Any]
"""An enabled event, as in a ``ScheduleStep``: (kind, node, source, message or timer or operation)."""

_KIND: Final = 0
"""The position of the kind in an ``Option``."""
_link_of_option = itemgetter(1, 2)  # (node, source)

_Envelope = tuple[NodeId, NodeId, int, int, Any]
"""A sent message: (source, destination, sequence number on that channel, trace id, message).

The first three fields identify it, so sorting never compares the messages themselves.
"""
_SOURCE: Final = 0
_DESTINATION: Final = 1
_MESSAGE: Final = 4
"""Positions in an ``_Envelope``."""


def _oldest(deliveries: list[Option]) -> list[Option]:
    """Return the delivery of the oldest message on each link."""
    return [next(queue) for _, queue in groupby(deliveries, key=_link_of_option)]


class World(Runtime):
    """An untimed run, in which the caller chooses each step with ``perform``.

    All *members* (nodes and clients) boot on construction.

    A *copy* is a duplicate delivery. `copies_max` limits their total, and `duplicates` their number by link
    and message type. On a FIFO link, only the oldest message may be delivered, unless `gaps` is true: a later
    one may then be delivered, and the earlier ones are lost. This replays a simulation that lost messages.
    """

    def __init__(
        self,
        program: Program | type[Node],
        system: System,
        *,
        seed: object = 0,
        derive: Iterable[Derive] = (),
        events_max: int = 30_000,
        copies_max: float = inf,
        duplicates: Duplicates | None = None,
        gaps: bool = False,
    ) -> None:
        super().__init__(program, system, seed=seed, derive=derive, events_max=events_max)
        self._gaps = gaps
        self._copies_max = 0 if system.fifo else copies_max
        self._copies_left: dict[tuple[NodeId, NodeId, str], int] | None = None  # None permits any duplicate
        if duplicates is not None:
            self._copies_left = {
                (source, destination, type_name): count
                for source, destination, type_name, count in duplicates
            }

        self._in_flight: list[_Envelope] = []  # sorted, so each link's messages are adjacent, oldest first
        self._delivered: dict[Ends, list[_Envelope]] = defaultdict(list)
        self._sent_by_link: dict[Ends, int] = {}
        self._idle_clients: set[NodeId] = set()  # the clients that can invoke an operation now

        # Caches for ``options``. A member's *local options* are its timers and its next operation.
        self._deliveries: list[Option] = []  # parallel to ``_in_flight``
        self._local_options: dict[NodeId, list[Option]] = {member_id: [] for member_id in self._members}
        self._all_local_options: list[Option] = []
        self._stale = set(self._members)  # the members whose local options may have changed

        for member_id in self._members:
            self._boot(member_id)

    def copies(self) -> list[Option]:
        """Return the possible duplicate deliveries: one for each message that was already delivered."""
        if self.system.fifo:
            return []
        options: list[Option] = []
        for source, destination in sorted(self._delivered):
            for envelope in self._delivered[source, destination]:
                options.append(("deliver", destination, source, envelope[_MESSAGE]))
        return options

    @property
    def has_copies(self) -> bool:
        """Whether any duplicate delivery is possible."""
        return bool(self._delivered) and not self.system.fifo

    def choose_copy(self, below: Callable[[int], int]) -> Option:
        """Choose one of ``copies()`` without building the list. ``below(n)`` picks an index less than n."""
        index = below(sum(map(len, self._delivered.values())))
        for link in sorted(self._delivered):
            if index < len(self._delivered[link]):
                break
            index -= len(self._delivered[link])
        source, destination, _, _, message = self._delivered[link][index]
        return "deliver", destination, source, message

    def options(self, *, timers: bool = True) -> list[Option]:
        """Return the enabled events in a deterministic order. Include timers only if `timers` is true."""
        deliveries = _oldest(self._deliveries) if self.system.fifo else self._deliveries
        if not timers and not self._idle_clients:
            return deliveries.copy()

        if self._stale:
            for member_id in self._stale:
                self._local_options[member_id] = self._local_options_of(self._members[member_id])
            self._stale.clear()
            self._all_local_options = list(chain.from_iterable(self._local_options.values()))

        if timers:
            return deliveries + self._all_local_options
        return deliveries + [option for option in self._all_local_options if option[_KIND] != "timer"]

    def _local_options_of(self, member: Member) -> list[Option]:
        """Return a member's enabled timers and invocation. Only its own steps can change them."""
        options: list[Option] = [("timer", member.id, None, name) for name in sorted(member.timers, key=str)]
        if member.id in self._idle_clients:
            options.append(("invoke", member.id, None, member.calls[member.waiting]))
        return options

    def steps(self, *, duplicates: bool = False) -> list[ScheduleStep]:
        """Return the enabled events as schedule steps."""
        options = self.options()
        if duplicates:
            options += self.copies()
        return [ScheduleStep(*option) for option in options]

    def perform(self, step: ScheduleStep) -> ScheduleStep | None:
        """Perform `step` or its closest match. Return the step that was taken, or None if nothing matches."""
        member = self._members.get(step.node)
        if member is None:
            return None

        # Fast path: a delivery rarely changes the set of timers, so the cached options can stay valid.
        if step.kind == "deliver" and step.cut is None:
            timer_count = len(member.timers)
            taken = self._deliver(member, step)
            if len(member.timers) != timer_count:
                self._stale.add(member.id)
            return taken

        member.crash_after = step.cut
        taken = self._take(member, step)
        member.crash_after = None
        if taken and not member.up:
            self._boot(member.id)
        self._stale.add(member.id)
        return taken

    def _take(self, member: Member, step: ScheduleStep) -> ScheduleStep | None:
        if step.kind == "deliver":
            return self._deliver(member, step)
        if step.kind == "timer":
            return self._fire(member, step)
        if step.kind == "invoke":
            return self._start_operation(member, step)

        # A "start" step is a crash and a restart.
        member.crash_after = None
        self._crash(member, within=None)
        if step.cut is not None:  # crashes inside on_start are not modelled: boot normally
            self._boot(member.id)
        return step

    def _deliver(self, member: Member, step: ScheduleStep) -> ScheduleStep | None:
        index, envelope = self._match(step)
        if envelope is None:
            return None
        source, destination, _, message_id, message = envelope

        if index is None:  # a duplicate of a message that was already delivered
            self.faults["duplication"] += 1
            if self._copies_left is not None:
                self._copies_left[source, destination, type(message).__name__] -= 1
        else:
            del self._in_flight[index], self._deliveries[index]
            insort(self._delivered[source, destination], envelope)
            if self.system.fifo:
                oldest = bisect_left(self._in_flight, (source, destination))
                self._drop(self._in_flight[oldest:index])  # the messages that were overtaken

        self._rows.append((None, "deliver", destination, source, message, message_id))
        self._apply(member, member.handle.deliver(source, message, None))
        return (
            step if message is step.data else ScheduleStep(step.kind, destination, source, message, step.cut)
        )

    def _match(self, step: ScheduleStep) -> tuple[int | None, _Envelope | None]:
        """Find the message to deliver for `step`. Return (index among the messages in flight, message).

        Prefer the recorded message if it is in flight, then a permitted duplicate of it, then the newest
        message of the same type on that channel. The index is None for a duplicate, and both results are None
        if nothing matches.
        """
        in_flight = self._in_flight
        source = step.source or ""
        destination = step.node
        recorded = step.data
        type_name = type(recorded).__name__

        newest_of_type = None
        oldest_on_link = bisect_left(in_flight, (source, destination))
        for index in range(oldest_on_link, len(in_flight)):
            envelope = in_flight[index]
            if envelope[_DESTINATION] != destination or envelope[_SOURCE] != source:
                break
            message = envelope[_MESSAGE]
            if message is recorded:
                return index, envelope
            if type(message).__name__ == type_name:
                if message == recorded:
                    return index, envelope
                newest_of_type = index
            if self.system.fifo and not self._gaps:
                break

        duplicate = self._permitted_duplicate(source, destination, recorded)
        if duplicate is not None:
            return None, duplicate
        if newest_of_type is not None:
            return newest_of_type, in_flight[newest_of_type]
        return None, None

    def _permitted_duplicate(self, source: NodeId, destination: NodeId, recorded: Any) -> _Envelope | None:
        """Find `recorded` among a link's delivered messages, if the limits allow another duplicate."""
        type_name = type(recorded).__name__
        if self._copies_left is not None and not self._copies_left.get((source, destination, type_name)):
            return None
        if self.faults.get("duplication", 0) >= self._copies_max:
            return None

        for envelope in self._delivered.get((source, destination), ()):
            message = envelope[_MESSAGE]
            if type(message).__name__ == type_name and (message is recorded or message == recorded):
                return envelope
        return None

    def _fire(self, member: Member, step: ScheduleStep) -> ScheduleStep | None:
        if step.data not in member.timers:
            return None
        del member.timers[step.data]
        self._log("timer", member.id, step.data)
        self._apply(member, member.handle.fire(step.data, None))
        return step

    def _start_operation(self, member: Member, step: ScheduleStep) -> ScheduleStep | None:
        if member.id not in self._idle_clients:
            return None
        self._idle_clients.discard(member.id)

        remaining = member.calls[member.waiting :]  # ``waiting`` is the index of its next operation
        if step.data in remaining:  # skip the operations that shrinking deleted from the schedule
            member.waiting += remaining.index(step.data)
        call = member.calls[member.waiting]
        self._invoke(member)
        return step if call == step.data else ScheduleStep(step.kind, member.id, data=call, cut=step.cut)

    # -- called by ``Runtime`` ------------------------------------------------------------------

    def _send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        self._sent += 1
        ends = source, destination
        sequence = self._sent_by_link.get(ends, 0) + 1
        self._sent_by_link[ends] = sequence

        envelope = source, destination, sequence, self._sent, message
        index = bisect_left(self._in_flight, envelope)
        self._in_flight.insert(index, envelope)
        self._deliveries.insert(index, ("deliver", destination, source, message))
        self._rows.append((None, "send", source, destination, message, self._sent))

    def _lose_messages(self, is_lost: Callable[[Ends], bool]) -> None:
        self._drop(
            [envelope for envelope in self._in_flight if is_lost((envelope[_SOURCE], envelope[_DESTINATION]))]
        )

    def _drop(self, envelopes: list[_Envelope]) -> None:
        for source, destination, sequence, message_id, message in envelopes:
            index = bisect_left(self._in_flight, (source, destination, sequence))
            del self._in_flight[index], self._deliveries[index]
            self._log("drop", destination, message, source, message_id)

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        if name not in member.timers:
            member.timers[name] = 0  # there is no deadline in an untimed run
            self._stale.add(member.id)
        self._rows.append((None, "set_timer", member.id, None, (name, least_us, most_us), 0))

    def _schedule_invocation(self, member: Member, first: bool) -> None:
        self._idle_clients.add(member.id)
        self._stale.add(member.id)
