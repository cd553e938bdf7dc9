"""``World``: a run without a clock, in which any pending message or timer may be the next event.

Random walks and replays use it to try out schedules::

    world = World(program, system)
    steps = world.steps()  # the possible deliveries, timeouts and client invocations
    world.perform(steps[0])

The schedule determines loss, delay and reordering: a lost message is simply never delivered. A crash and its
restart are one step, because safety properties do not distinguish a crashed node from a slow one. If a step
has a ``cut``, its node crashes after that many of the handler's effects.

If a step's message is not in flight, ``perform`` delivers a similar one instead. This lets a
schedule be shrunk, or replayed on changed code.

Random walks and shrinking take millions of steps, so this module uses caches and plain tuples. Here is one
message from n1 to n2 in each kind of tuple:

    an envelope in the network        ("n1", "n2", sequence number, message id, message)
    an ``Option``, a possible step    ("deliver", "n2", "n1", message)
    a row of the trace (``_rows``)    (None, "deliver", "n2", "n1", message, message id)

Options and rows put the acting node before its peer. A row's time is always None. The base class
``Runtime`` keeps the trace, and applies a handler's effects (``_apply``).
"""

from bisect import bisect_left, insort
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from itertools import chain, groupby
from math import inf
from operator import itemgetter
from typing import Any, Final

from labkit.nodes.events import HandlerKind, Row
from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import Trace
from labkit.runs.derived_facts import Derive
from labkit.runs.member import Member
from labkit.runs.runtime import Condition, Runtime

_KIND: Final = 0
"""The position of the kind in an ``Option``."""
_link_of_option = itemgetter(1, 2)  # (node, source)

Option = tuple[HandlerKind, NodeId, NodeId | None, Any]
"""An enabled event, as in a ``ScheduleStep``: (kind, node, source, message or timer or operation)."""


class World(Runtime):
    """An untimed run, in which the caller chooses each step with ``perform``.

    All members boot on construction.

    A *copy* is a duplicate delivery. `copies_max` limits their total, and `duplicates` their number by link
    and message type. On a FIFO link, only the oldest message may be delivered, unless `gaps` is true: a later
    one may then be delivered, and the earlier ones are lost. This replays a simulation that lost messages.
    """

    has_rested = False
    """Whether an ``at_rest`` condition has been tested. Only a ``CheckedWorld`` has one."""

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
        budget = DuplicateBudget(self.faults, total_max=0 if system.fifo else copies_max, listed=duplicates)
        self._network = UntimedNetwork(self._rows, budget, fifo=system.fifo, gaps=gaps)
        self._send = self._network.send  # type: ignore[method-assign]  # saves a call for each message
        self._idle_clients: set[NodeId] = set()  # the clients that can invoke an operation now

        # Caches for ``options``. A member's *local options* are its timers and its next operation.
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
        for source, destination in sorted(self._network.delivered):
            for *_, message in self._network.delivered[source, destination]:
                options.append(("deliver", destination, source, message))
        return options

    @property
    def has_copies(self) -> bool:
        """Whether any duplicate delivery is possible."""
        return bool(self._network.delivered) and not self.system.fifo

    def choose_copy(self, below: Callable[[int], int]) -> Option:
        """Choose one of ``copies()`` without building the list. ``below(n)`` picks an index less than n."""
        index = below(sum(map(len, self._network.delivered.values())))
        for link in sorted(self._network.delivered):
            if index < len(self._network.delivered[link]):
                break
            index -= len(self._network.delivered[link])
        source, destination, _, _, message = self._network.delivered[link][index]
        return "deliver", destination, source, message

    def options(self, *, timers: bool = True) -> list[Option]:
        """Return the enabled events in a deterministic order. Include timers only if `timers` is true."""
        deliveries = _oldest(self._network.deliveries) if self.system.fifo else self._network.deliveries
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

    def choose_copy_by_link(self, below: Callable[[int], int]) -> Option:
        """Like ``choose_copy``, but every link is as likely, so that heartbeats do not crowd out requests."""
        links = sorted(self._network.delivered)
        envelopes = self._network.delivered[links[below(len(links))]]
        source, destination, _, _, message = envelopes[below(len(envelopes))]
        return "deliver", destination, source, message

    def recency(self, option: Option) -> int:
        """Rank an enabled delivery or timer among those of its kind. One sent or set later ranks higher."""
        kind, node, _, data = option
        return self._members[node].timers[data] if kind == "timer" else self._network.message_id(option)

    @property
    def is_at_rest(self) -> bool:
        """Whether the workload has run as far as it can, and only a fault could happen next."""
        return not self.options() and not self._has_skipped_operations()

    def _has_skipped_operations(self) -> bool:
        return len(self.history) < sum(member.waiting for member in self._members.values())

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

    def allow_steps(self, count: int) -> None:
        """Raise ``events_max``, so that `count` more steps do not count as a message storm."""
        self.events_max = max(self.events_max, self.events + 2 * count + 1)  # a step may include a restart

    def perform(self, step: ScheduleStep) -> ScheduleStep | None:
        """Perform `step` or its closest match. Return the step that was taken, or None if nothing matches."""
        member = self._members.get(step.node)
        if member is None:
            return None

        # Fast path: a delivery rarely changes the set of timers, so the cached options can stay valid.
        # ``_set_timer`` marks them stale for any new timer, so the count only has to detect cancellations.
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

        # A "start" step crashes the node, and ``perform`` then restarts it. Its ``cut`` is ignored, because
        # crashes inside ``on_start`` are not modelled.
        member.crash_after = None
        self._crash(member, within=None)
        return step

    def _deliver(self, member: Member, step: ScheduleStep) -> ScheduleStep | None:
        envelope = self._network.receive(step.source or "", step.node, step.data)
        if envelope is None:
            return None
        source, destination, _, message_id, message = envelope
        self._rows.append((None, "deliver", destination, source, message, message_id))
        self._apply(member, member.handle.deliver(source, message, None))
        return (
            step if message is step.data else ScheduleStep(step.kind, destination, source, message, step.cut)
        )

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

    def _lose_messages(self, is_lost: Callable[[LinkEnds], bool]) -> None:
        self._network.lose(is_lost)

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        if name not in member.timers:
            self._stale.add(member.id)
        member.timers[name] = len(self._rows)  # when it was set; an untimed run has no deadlines
        self._rows.append((None, "set_timer", member.id, None, (name, least_us, most_us), 0))

    def _schedule_invocation(self, member: Member, first: bool) -> None:
        self._idle_clients.add(member.id)
        self._stale.add(member.id)


class CheckedWorld(World):
    """A ``World`` that tests `invariant` in every state, and `at_rest` whenever it ``is_at_rest``.

    As in the model checker, there is no state between a crash and its restart.
    """

    def __init__(
        self, *arguments: Any, invariant: Condition | None, at_rest: Condition | None, **options: Any
    ) -> None:
        super().__init__(*arguments, **options)
        self._step_invariant = invariant
        self._at_rest = at_rest
        self._check_state()

    def perform(self, step: ScheduleStep) -> ScheduleStep | None:
        taken = super().perform(step)
        if taken:
            self._check_state()
        return taken

    def _check_state(self) -> None:
        if (
            self._has_skipped_operations()
        ):  # shrinking has changed the workload, which a condition may rely on
            return
        self._check(self._step_invariant)
        if self._at_rest and self.is_at_rest:
            self.has_rested = True
            self._check(self._at_rest)


def _oldest(deliveries: list[Option]) -> list[Option]:
    """Return the delivery of the oldest message on each link."""
    return [next(queue) for _, queue in groupby(deliveries, key=_link_of_option)]


# -- The messages in flight ----------------------------------------------------------------------------------

Envelope = tuple[NodeId, NodeId, int, int, Any]
"""A sent message: (source, destination, sequence number on that channel, trace id, message).

The first three fields identify it, so sorting never compares the messages themselves.
"""
_SOURCE: Final = 0
_DESTINATION: Final = 1
_MESSAGE: Final = 4
"""Positions in an ``Envelope``."""


class UntimedNetwork:
    """The messages of one run. Sends and drops go to `rows`, as (time, kind, node, peer, data, id).

    With `fifo`, only a link's oldest message may be delivered. With `gaps` as well, a later one may, and the
    earlier ones are then lost.

    A message stays in flight until a schedule asks for it. A schedule may have been shrunk, or recorded with
    other code, so the message that it asks for may not exist. ``receive("n1", "n2", Vote(3))`` therefore
    delivers the first of these that is possible on that link:

    1. ``Vote(3)``, if it is in flight.
    2. A duplicate of ``Vote(3)``, if that was delivered before and the budget allows it.
    3. The newest ``Vote`` in flight.
    """

    def __init__(self, rows: list[Row], duplicates: DuplicateBudget, *, fifo: bool, gaps: bool) -> None:
        self._rows = rows
        self._duplicates = duplicates
        self._is_fifo = fifo
        self._delivers_only_oldest = fifo and not gaps
        self._sent = 0  # the number of messages sent, which is also the id of the latest one
        self._sent_by_link: dict[LinkEnds, int] = {}
        self._in_flight: list[Envelope] = []  # sorted, so each link's messages are adjacent, oldest first
        self.deliveries: list[Option] = []  # the delivery of each message in flight, at the same index
        self.delivered: dict[LinkEnds, list[Envelope]] = defaultdict(list)  # by (source, destination)

    def send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        """Put a message in flight."""
        self._sent += 1
        ends = source, destination
        sequence = self._sent_by_link.get(ends, 0) + 1
        self._sent_by_link[ends] = sequence

        envelope = source, destination, sequence, self._sent, message
        index = bisect_left(self._in_flight, envelope)
        self._in_flight.insert(index, envelope)
        self.deliveries.insert(index, ("deliver", destination, source, message))
        self._rows.append((None, "send", source, destination, message, self._sent))

    def message_id(self, delivery: Option) -> int:
        """Return the id of the oldest message in flight that matches one of ``deliveries``."""
        _, _, _, message_id, _ = self._in_flight[self.deliveries.index(delivery)]
        return message_id

    def receive(self, source: NodeId, destination: NodeId, wanted: Any) -> Envelope | None:
        """Take the closest match for the message `wanted` from a link, or return None if there is none."""
        in_flight = self._in_flight
        type_name = type(wanted).__name__
        match_index = None
        is_exact = False
        oldest_index = bisect_left(in_flight, (source, destination))
        for index in range(oldest_index, len(in_flight)):
            envelope = in_flight[index]
            if envelope[_DESTINATION] != destination or envelope[_SOURCE] != source:
                break
            message = envelope[_MESSAGE]
            if message is wanted or type(message).__name__ == type_name:
                match_index = index
                is_exact = message is wanted or message == wanted
            if is_exact or self._delivers_only_oldest:
                break

        if not is_exact and (duplicate := self._duplicate(source, destination, wanted)):
            return duplicate
        if match_index is None:
            return None

        envelope = in_flight[match_index]
        del in_flight[match_index], self.deliveries[match_index]
        insort(self.delivered[source, destination], envelope)
        if self._is_fifo:
            self._drop(in_flight[oldest_index:match_index])  # the messages that were overtaken
        return envelope

    def _duplicate(self, source: NodeId, destination: NodeId, wanted: Any) -> Envelope | None:
        """Find `wanted` among a link's delivered messages, and charge its duplicate to the budget."""
        type_name = type(wanted).__name__
        if not self._duplicates.allows(source, destination, type_name):
            return None
        for envelope in self.delivered.get((source, destination), ()):
            message = envelope[_MESSAGE]
            if type(message).__name__ == type_name and (message is wanted or message == wanted):
                self._duplicates.spend(source, destination, type_name)
                return envelope
        return None

    def lose(self, is_lost: Callable[[LinkEnds], bool]) -> None:
        """Drop all messages in flight on the links for which `is_lost` is true."""
        self._drop(
            [envelope for envelope in self._in_flight if is_lost((envelope[_SOURCE], envelope[_DESTINATION]))]
        )

    def _drop(self, envelopes: list[Envelope]) -> None:
        for source, destination, sequence, message_id, message in envelopes:
            index = bisect_left(self._in_flight, (source, destination, sequence))
            del self._in_flight[index], self.deliveries[index]
            self._rows.append((None, "drop", destination, source, message, message_id))


# -- Limiting a replay to the original run's duplicates ------------------------------------------------------

Duplicates = tuple[tuple[NodeId, NodeId, str, int], ...]
"""Rows of source, destination, message type, and the number of duplicate deliveries."""


def duplicates_of(trace: Trace) -> Duplicates:
    """Count the deliveries of messages that had already been delivered. A retry is not a duplicate."""
    delivered: set[tuple[Any, ...]] = set()
    counts = Counter[tuple[Any, NodeId, str]]()
    for _, kind, destination, source, message, message_id in trace.rows:
        if kind == "deliver":
            if (source, destination, message_id) in delivered:
                counts[source, destination, type(message).__name__] += 1
            delivered.add((source, destination, message_id))
    return tuple((*key, count) for key, count in sorted(counts.items()))


def saved_duplicates(setup: Mapping[str, Any]) -> Duplicates | None:
    """Read the duplicate counts from a saved counterexample's `setup`.

    Return None for older files, which do not record them. A replay may then duplicate any message.
    """
    rows = setup.get("duplicates")
    if rows is None:
        return None
    return tuple((source, destination, type_name, count) for source, destination, type_name, count in rows)


class DuplicateBudget:
    """Limits a replay to `total_max` duplicates, and to the `listed` ones unless that is None.

    Each duplicate is counted in the run's `faults`.
    """

    def __init__(self, faults: Counter[str], total_max: float, listed: Duplicates | None) -> None:
        self._faults = faults
        self._total_max = total_max
        self._left: dict[tuple[NodeId, NodeId, str], int] | None = None
        if listed is not None:
            self._left = {
                (source, destination, type_name): count for source, destination, type_name, count in listed
            }

    def allows(self, source: NodeId, destination: NodeId, type_name: str) -> bool:
        """Whether another message of this type may be duplicated on this link."""
        if self._left is not None and not self._left.get((source, destination, type_name)):
            return False
        return self._faults.get("duplication", 0) < self._total_max

    def spend(self, source: NodeId, destination: NodeId, type_name: str) -> None:
        """Count one duplicate."""
        self._faults["duplication"] += 1
        if self._left is not None:
            self._left[source, destination, type_name] -= 1
