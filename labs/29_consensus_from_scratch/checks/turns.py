"""Run a schedule without a clock, in which the servers take turns at trying to decide.

In a server's *turn*, its client's request or one of its timers starts a chain of messages. A message's *hop*
is its position in that chain: a request to another server is hop 1, the reply is hop 2, and so on. The turn
says which servers can be reached at each hop. All other messages are delayed, and may arrive in a later turn.

A *cut* is the number of effects after which a handler crashes, as in `ScheduleStep`.

Nothing here depends on what a design's messages mean. Every schedule is one that the fault model allows.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from random import Random
from typing import Any, NamedTuple

from given import Decided

from labkit import NodeId
from labkit.testing import ScheduleStep, World

Servers = frozenset[NodeId]

TRIES_MAX = 6
"""How often a turn may start a new chain of messages."""
SILENT_TIMEOUTS_MAX = 25
"""How many timers may fire before one sends a message. A design may count the ticks of a timer."""
DELIVERIES_MAX = 80
"""The limit for one chain, because a design may exchange messages forever."""
LATE_MESSAGES_MAX = 12


class Crash(NamedTuple):
    """Servers crash in the handlers of one hop, after this many sends, saves and other effects.

    Hop 0 is the request or the timeout that starts the turn.
    """

    hop: int
    effects: int


@dataclass(frozen=True)
class Turn:
    """One server's turn. It ends when `Decided` is sent to its client, or as `interrupted_at` says."""

    server: NodeId
    reachable: tuple[Servers, ...]
    """For each hop, the servers that it can reach, perhaps without itself. The last entry repeats."""
    interrupted_at: int | None = None
    """The turn ends with the first chain that gets as far as sending this hop."""
    resumes: bool = False
    """Whether the turn starts with the delayed messages of the server's previous chain."""
    stale_hop: int | None = None
    """Just before this hop, the server receives the messages of that hop from earlier chains."""
    duplicates: bool = False
    """Whether each message arrives twice, and stale messages include those that have arrived before."""
    is_unordered: bool = False
    """Whether a later hop may overtake an earlier one, and any message may be delayed."""
    crash: Crash | None = None
    late_receiver: NodeId | None = None
    """After the turn, this server receives the delayed messages of earlier turns."""
    times_out: NodeId | None = None
    """After the turn, each pending timer of this server fires once."""
    restarts: tuple[NodeId, ...] = ()
    """After the turn, these servers crash and restart."""

    @property
    def client(self) -> NodeId:
        return f"c{self.server[1:]}"

    def effects_before_crash(self, hop: int) -> int | None:
        """Return after how many effects a handler of this hop crashes, or None if it does not."""
        return self.crash.effects if self.crash and self.crash.hop == hop else None

    def delivers(self, packet: Packet) -> bool:
        """Return whether a message of this turn can arrive during it."""
        reachable = self.reachable[min(packet.hop, len(self.reachable)) - 1]
        if packet.source == self.server:
            return packet.destination in reachable
        return packet.source in reachable and (packet.destination in reachable or packet.is_to(self.server))


class Packet(NamedTuple):
    """A message between servers. `chain` has the class names of the messages that led to it, and its own."""

    source: NodeId
    destination: NodeId
    message: Any
    chain: tuple[str, ...]
    hop: int  # the length of `chain`

    def is_to(self, server: NodeId) -> bool:
        return self.destination == server


def extended(chain: tuple[str, ...], message: Any) -> tuple[str, ...]:
    """Add a message to a chain. A loop, such as request, rejection and new request, restarts the count."""
    name = type(message).__name__
    if name in chain and name != chain[-1]:
        return chain[: chain.index(name) + 1]
    return (*chain, name)


class Scheduler:
    """Performs turns in a run, and records their steps in `schedule`."""

    def __init__(self, world: World, rng: Random) -> None:
        self.schedule: list[ScheduleStep] = []
        self._world = world
        self._rng = rng
        self._servers = frozenset(world.system.node_ids)
        self._delayed: list[Packet] = []
        self._delivered: list[Packet] = []
        self._interrupted: dict[NodeId, list[Packet]] = {}  # what each server's latest chain left in flight
        self._answered: set[NodeId] = set()  # the clients to which `Decided` was sent in this turn
        self._request: Any = None  # the latest message that a client has sent
        self._proposing: set[NodeId] = set()

    def perform(self, turn: Turn) -> int:
        """Perform one turn, and the faults that follow it. Return the number of hops of its longest chain."""
        earlier = list(self._delayed)
        self._answered.clear()
        longest = 0
        for number in range(TRIES_MAX):
            packets = self._resume(turn) if turn.resumes and number == 0 else self._start_chain(turn, number)
            last_hop = self._follow_chain(turn, packets)
            longest = max(longest, last_hop)
            is_interrupted = turn.interrupted_at is not None and last_hop >= turn.interrupted_at
            if is_interrupted or self._has_ended(turn):
                break

        if turn.times_out is not None:
            for timer in self._timers({turn.times_out}):
                self._delayed += self._step(timer)
        for server in turn.restarts:
            self._delayed += self._step(ScheduleStep("start", server))
        if turn.late_receiver is not None:
            late = [packet for packet in earlier if packet.is_to(turn.late_receiver)]
            if turn.duplicates:
                late += [packet for packet in self._delivered if packet.is_to(turn.late_receiver)]
            self._delayed += self._deliver_late(late)
        return longest

    def _has_ended(self, turn: Turn) -> bool:
        return turn.client in self._answered or self._world.violation is not None

    def _resume(self, turn: Turn) -> list[Packet]:
        return [packet for packet in self._interrupted.get(turn.server, ()) if self._take_delayed(packet)]

    def _take_delayed(self, packet: Packet) -> bool:
        """Remove a message from the delayed ones, and return whether it was among them."""
        for index, delayed in enumerate(self._delayed):
            if delayed is packet:
                del self._delayed[index]
                return True
        return False

    def _start_chain(self, turn: Turn, number: int) -> list[Packet]:
        """Deliver the client's request. If that sends nothing, fire timers until one does."""
        cut = turn.effects_before_crash(0) if number == 0 else None
        packets: list[Packet] = []
        skips_request = turn.client in self._proposing and self._rng.random() < 0.15
        if not skips_request:
            packets = self._deliver_request(turn.client, turn.server, cut)

        # A design may leave the work to another server, so later tries also fire the timers of others.
        includes_others = number >= 2 and self._rng.random() < 0.4
        owners = {turn.server, *turn.reachable[0]} if includes_others else {turn.server}
        for _ in range(SILENT_TIMEOUTS_MAX):
            if packets or self._has_ended(turn):
                break
            timers = self._timers(owners)
            if not timers:
                break
            packets = self._step(replace(self._rng.choice(timers), cut=cut))
        return packets

    def _timers(self, owners: set[NodeId]) -> list[ScheduleStep]:
        """Return a step for each pending timer of these servers."""
        options = self._world.options()
        return [ScheduleStep(*option) for option in options if option[0] == "timer" and option[1] in owners]

    def _deliver_request(self, client: NodeId, server: NodeId, cut: int | None) -> list[Packet]:
        if client in self._proposing:
            self._step(ScheduleStep("timer", client, data="retry"))
        else:
            self._proposing.add(client)
            self._step(ScheduleStep("invoke", client, data=self._world.system.calls(client)[0]))
        return self._step(ScheduleStep("deliver", server, client, self._request, cut))

    def _follow_chain(self, turn: Turn, packets: list[Packet]) -> int:
        """Deliver these messages and those that they cause, as the turn allows. Return the last hop."""
        pending: list[Packet] = []
        held: list[Packet] = []
        last_hop = 0
        awaits_stale = turn.stale_hop is not None
        for _ in range(DELIVERIES_MAX):
            for packet in packets:
                last_hop = max(last_hop, packet.hop)
                is_unlucky = turn.is_unordered and self._rng.random() < 0.15
                (pending if turn.delivers(packet) and not is_unlucky else held).append(packet)
            packets = []
            if self._has_ended(turn):
                break

            next_hop = min((packet.hop for packet in pending), default=last_hop + 1)
            if awaits_stale and turn.stale_hop is not None and next_hop >= turn.stale_hop:
                awaits_stale = False
                packets = self._deliver_stale(turn)
            elif pending:
                packet = self._take_next(turn, pending, next_hop)
                is_to_itself = packet.is_to(packet.source)  # a crash here would always end the turn
                packets = self._deliver(
                    packet, None if is_to_itself else turn.effects_before_crash(packet.hop)
                )
                if turn.duplicates:
                    packets += self._deliver(packet)
                self._delivered.append(packet)
            else:
                break

        left = held + pending + packets
        self._delayed += left
        if left:
            self._interrupted[turn.server] = left
        return last_hop

    def _take_next(self, turn: Turn, pending: list[Packet], hop: int) -> Packet:
        indexes = [index for index, packet in enumerate(pending) if turn.is_unordered or packet.hop == hop]
        return pending.pop(self._rng.choice(indexes))

    def _deliver_stale(self, turn: Turn) -> list[Packet]:
        earlier = self._delayed + self._delivered if turn.duplicates else self._delayed
        return self._deliver_late(
            [one for one in earlier if one.is_to(turn.server) and one.hop == turn.stale_hop]
        )

    def _deliver_late(self, packets: list[Packet]) -> list[Packet]:
        """Deliver messages of earlier chains in a random order, and return the messages that they cause."""
        caused = []
        for packet in self._rng.sample(packets, min(len(packets), LATE_MESSAGES_MAX)):
            if self._take_delayed(packet):
                self._delivered.append(packet)
            caused += self._deliver(packet)
        return caused

    def _deliver(self, packet: Packet, cut: int | None = None) -> list[Packet]:
        step = ScheduleStep("deliver", packet.destination, packet.source, packet.message, cut)
        return self._step(step, packet.chain)

    def _step(self, step: ScheduleStep, chain: tuple[str, ...] = ()) -> list[Packet]:
        """Perform a step that follows `chain`, and return the messages that it sends between servers."""
        if self._world.violation is not None:
            return []
        rows = self._world.trace.rows
        first_row = len(rows)
        if taken := self._world.perform(step):
            self.schedule.append(taken)

        packets = []
        for _, kind, source, destination, message, _ in rows[first_row:]:
            if kind != "send":
                continue
            if source not in self._servers:
                self._request = message
            elif destination in self._servers:
                longer = extended(chain, message)
                packets.append(Packet(source, destination, message, longer, len(longer)))
            elif isinstance(message, Decided):
                self._answered.add(destination)
        return packets
