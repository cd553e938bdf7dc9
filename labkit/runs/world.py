"""``World``: an untimed runtime in which any pending message or timer may be the next event.

The schedule determines loss, delay and reordering: a lost message is simply never delivered. A crash and its
restart are one step, because safety properties do not distinguish a crashed node from a slow one. ``perform``
uses *loose matching*: it delivers the recorded message if that is in flight, and otherwise the newest one of
the same type on the same channel. This lets a schedule be shrunk, or replayed on changed code.

On FIFO links, only the oldest message may be delivered. If `gaps` is true, a later message may be delivered
instead, and the earlier messages are then lost. This option is used to replay a timed run that lost messages.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections import defaultdict
from collections.abc import Callable, Iterable
from itertools import chain, groupby
from math import inf
from operator import itemgetter
from typing import Any, Final

from labkit.nodes.counterexample import Step
from labkit.nodes.events import HandlerKind
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.program import Program
from labkit.nodes.system import System
from labkit.runs.duplicates import Duplicates
from labkit.runs.runtime import Derive, Ends, Member, Runtime

Option = tuple[HandlerKind, NodeId, NodeId | None, Any]
"""An enabled event, as the fields of a ``Step``."""

_Item = tuple[NodeId, NodeId, int, int, Any]
"""A sent message: (source, destination, sequence number on that channel, trace id, message).

The first three fields identify it, so sorting never compares the messages themselves.
"""
_SOURCE: Final = 0
_DESTINATION: Final = 1
_MESSAGE: Final = 4
"""Positions in an ``_Item``."""


def _oldest(deliveries: list[Option]) -> list[Option]:
    """Return the delivery of the oldest message on each link."""
    return [next(queue) for _, queue in groupby(deliveries, key=itemgetter(1, 2))]


class World(Runtime):
    """An untimed run, in which the caller chooses each step with ``perform``.

    All *members* (nodes and clients) boot on construction.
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
        self._copies_max, self._gaps = 0 if system.fifo else copies_max, gaps
        self._copies_left = (
            None if duplicates is None else {(a, b, kind): count for a, b, kind, count in duplicates}
        )
        self._in_flight: list[_Item] = []
        self._deliveries: list[Option] = []  # the delivery of each message in flight, cached for options()
        self._delivered: dict[Ends, list[_Item]] = defaultdict(list)
        self._channels: dict[tuple[NodeId, NodeId], int] = {}
        self._free: set[NodeId] = set()
        self._acts: dict[NodeId, list[Option]] = {id: [] for id in self._members}
        self._all_acts: list[Option] = []
        self._stale = set(self._members)  # members whose entry in _acts is stale
        for id in self._members:
            self._boot(id)

    def copies(self) -> list[Option]:
        """Return the possible duplicate deliveries: one for each message that was already delivered."""
        links = () if self.system.fifo else sorted(self._delivered)
        return [
            ("deliver", to, source, item[_MESSAGE])
            for source, to in links
            for item in self._delivered[source, to]
        ]

    @property
    def has_copies(self) -> bool:
        """Whether any duplicate delivery is possible."""
        return bool(self._delivered) and not self.system.fifo

    def choose_copy(self, below: Callable[[int], int]) -> Option:
        """Choose one of ``copies()`` without building the list. ``below(n)`` picks an index less than n."""
        place = below(sum(map(len, self._delivered.values())))
        for link in sorted(self._delivered):
            if place < len(self._delivered[link]):
                break
            place -= len(self._delivered[link])
        return "deliver", link[1], link[0], self._delivered[link][place][4]

    def options(self, *, timers: bool = True) -> list[Option]:
        """Return the enabled events in a deterministic order. Include timers only if `timers` is true."""
        deliveries = _oldest(self._deliveries) if self.system.fifo else self._deliveries
        if not (timers or self._free):
            return deliveries.copy()
        if self._stale:
            for id in self._stale:
                self._acts[id] = self._acts_of(self._members[id])
            self._stale.clear()
            self._all_acts = list(chain.from_iterable(self._acts.values()))
        return deliveries + (self._all_acts if timers else [a for a in self._all_acts if a[0] != "timer"])

    def _acts_of(self, member: Member) -> list[Option]:
        """Return a member's enabled timers and invocation. Only its own steps can change them."""
        found: list[Option] = [("timer", member.id, None, name) for name in sorted(member.timers, key=str)]
        if member.id in self._free:
            found.append(("invoke", member.id, None, member.calls[member.waiting]))
        return found

    def steps(self, *, duplicates: bool = False) -> list[Step]:
        """Return the enabled events as schedule steps."""
        options = self.options() + (self.copies() if duplicates else [])
        return [Step(*option) for option in options]

    def perform(self, step: Step) -> Step | None:
        """Perform `step` or its closest match. Return the step that was taken, or None if nothing matches."""
        member = self._members.get(step.node)
        if member is None:
            return None
        # Fast path: a delivery rarely changes the set of timers, so the cached options can stay valid.
        if step.kind == "deliver" and step.cut is None:
            pending = len(member.timers)
            taken = self._deliver(member, step)
            if len(member.timers) != pending:
                self._stale.add(member.id)
            return taken
        member.crash_after = step.cut
        taken = self._take(member, step)
        member.crash_after = None
        if taken and not member.up:
            self._boot(member.id)
        self._stale.add(member.id)
        return taken

    def _take(self, member: Member, step: Step) -> Step | None:
        if step.kind == "deliver":
            return self._deliver(member, step)
        if step.kind == "timer":
            return self._fire(member, step)
        if step.kind == "invoke":
            return self._call(member, step)
        member.crash_after = None
        self._crash(member, None)
        if step.cut is not None:  # crashes inside on_start are not modelled: boot normally
            self._boot(member.id)
        return step

    def _deliver(self, member: Member, step: Step) -> Step | None:
        place, item = self._match(step)
        if item is None:
            return None
        source, to, _, number, message = item
        if place is None:
            self.faults["duplication"] += 1
            if self._copies_left is not None:
                self._copies_left[source, to, type(message).__name__] -= 1
        else:
            del self._in_flight[place], self._deliveries[place]
            insort(self._delivered[source, to], item)
            if self.system.fifo:
                self._drop(self._in_flight[bisect_left(self._in_flight, (source, to)) : place])
        self._rows.append((None, "deliver", to, source, message, number))
        self._apply(member, member.handle.deliver(source, message, None))
        return step if message is step.data else Step(step.kind, to, source, message, step.cut)

    def _match(self, step: Step) -> tuple[int | None, _Item | None]:
        """Find the message to deliver for `step`. Return (index among the messages in flight, message).

        Prefer the recorded message if it is in flight, then a permitted duplicate of it, then the newest
        message of the same type on that channel. The index is None for a duplicate, and both results are None
        if nothing matches.
        """
        in_flight, source, to, data = self._in_flight, step.source or "", step.node, step.data
        alike, kind = None, type(data).__name__
        for place in range(bisect_left(in_flight, (source, to)), len(in_flight)):
            item = in_flight[place]
            if item[_DESTINATION] != to or item[_SOURCE] != source:
                break
            if item[_MESSAGE] is data:
                return place, item
            if type(item[_MESSAGE]).__name__ == kind:
                if item[_MESSAGE] == data:
                    return place, item
                alike = place
            if self.system.fifo and not self._gaps:
                break
        is_allowed = self._copies_left is None or self._copies_left.get((source, to, kind))
        if is_allowed and self.faults.get("duplication", 0) < self._copies_max:
            for item in self._delivered.get((source, to), ()):
                if type(item[_MESSAGE]).__name__ == kind and (
                    item[_MESSAGE] is data or item[_MESSAGE] == data
                ):
                    return None, item
        return alike, None if alike is None else in_flight[alike]

    def _fire(self, member: Member, step: Step) -> Step | None:
        if step.data not in member.timers:
            return None
        del member.timers[step.data]
        self._log("timer", member.id, step.data)
        self._apply(member, member.handle.fire(step.data, None))
        return step

    def _call(self, member: Member, step: Step) -> Step | None:
        if member.id not in self._free:
            return None
        self._free.discard(member.id)
        left = member.calls[member.waiting :]
        # skip the operations that shrinking deleted from the schedule
        member.waiting += left.index(step.data) if step.data in left else 0
        call = member.calls[member.waiting]
        self._invoke(member)
        return step if call == step.data else Step(step.kind, member.id, None, call, step.cut)

    def _send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        self._sent += 1
        ends = source, destination
        self._channels[ends] = count = self._channels.get(ends, 0) + 1
        item = source, destination, count, self._sent, message
        place = bisect_left(self._in_flight, item)
        self._in_flight.insert(place, item)
        self._deliveries.insert(place, ("deliver", destination, source, message))
        self._rows.append((None, "send", source, destination, message, self._sent))

    def _lose_messages(self, is_lost: Callable[[Ends], bool]) -> None:
        self._drop([item for item in self._in_flight if is_lost((item[_SOURCE], item[_DESTINATION]))])

    def _drop(self, items: list[_Item]) -> None:
        for source, to, count, number, message in items:
            place = bisect_left(self._in_flight, (source, to, count))
            del self._in_flight[place], self._deliveries[place]
            self._log("drop", to, message, source, number)

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        if name not in member.timers:
            member.timers[name] = 0
            self._stale.add(member.id)
        self._rows.append((None, "set_timer", member.id, None, (name, least_us, most_us), 0))

    def _may_invoke(self, member: Member, first: bool) -> None:
        self._free.add(member.id)
        self._stale.add(member.id)
