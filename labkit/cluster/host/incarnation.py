"""The event loop of one incarnation of a node: run its handlers and apply their effects.

An incarnation lasts from a start to the next crash. As in the simulator, each *effect* of a handler (a send,
a save, a timer change, ...) is logged and then applied, in program order. A send is written to the log before
the message leaves, and messages leave before the next save is written. SIGKILL between any two effects
therefore leaves the same state as a simulated crash at that point.

The sender injects link faults, using the simulator's ``Network``. When a delayed message leaves, the sender
checks again whether the link is cut. The receiver also checks when a message arrives.

On FIFO links, delayed messages wait in a queue. Message numbers increase across connections and restarts, so
the receiver can drop a message that arrives after a newer one. Such reordering can happen when a connection
breaks.

Log rows (``record``), frames (``wire``) and effects (``nodes.events``) are plain tuples, because several are
created for every message. A row starts with ``(time_us, kind, node, peer, data, id)``.
"""

from __future__ import annotations

import asyncio
import os
import sys
from collections import defaultdict, deque
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Any

from labkit.cluster.host.clients import Calls
from labkit.cluster.host.machine import TaggedOutput, send_signal
from labkit.cluster.host.record import LOG_BYTES_MAX, MEGABYTE, Clock, IncarnationLog, log_name, pack, unpack
from labkit.cluster.host.wire import FRAME_BYTES_MAX, Frame, Outgoing
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.program import Program
from labkit.nodes.system import Call, System
from labkit.runs.network import Network, Stream
from labkit.runs.runtime import before_crash, count_effects

LAG_CHECK_INTERVAL_S = 0.1
LAG_THRESHOLD_S = 0.05
MILLION = 1_000_000
"""Clock drift is measured in parts per million (ppm)."""


@dataclass(frozen=True, slots=True)
class IncarnationConfig:
    """The configuration of one incarnation of the node `id`, including the cluster-wide settings."""

    id: NodeId
    number: int
    """The incarnation number: 1 at the first start, and one more after each restart."""
    seed: str
    secret: bytes
    """The key with which the cluster's members authenticate each other."""
    folder: str
    """The folder of the node's log."""
    epoch_us: int
    """When the cluster started, on this machine's monotonic clock."""
    clock: tuple[int, int]
    """The (skew in microseconds, drift in ppm) from ``set_clock``."""
    time_scale: float
    """How many real milliseconds each millisecond of the node's time lasts."""
    sent: int
    """How many messages earlier incarnations have sent, so that message numbers are not reused."""


class Incarnation:
    """One incarnation of a node or client, starting from the storage of its earlier incarnations."""

    def __init__(
        self, program: Program, system: System, settings: IncarnationConfig, network: Network
    ) -> None:
        self.id = settings.id
        self.secret = settings.secret
        self.number = settings.number
        self.network = network
        members = [member for member, _ in system.members]  # the nodes, and then the clients
        member_index = members.index(self.id)

        # Time.
        self.clock = Clock(settings.epoch_us)
        self.skew_us, self.drift_ppm = settings.clock
        self._time_scale = settings.time_scale
        self._timers: dict[Any, asyncio.TimerHandle] = {}
        self._rng = Stream(f"{settings.seed}/{self.number}", f"timers of {self.id}")

        # The node and its storage. The handle calls one of the node's handlers, and returns its effects.
        self._classes = program.classes
        class_name = dict(system.members)[self.id]
        self.handle = program.handle(class_name, self.id, system.node_ids, members, settings.seed)
        self._log = IncarnationLog(Path(settings.folder) / log_name(self.id))
        self._storage = self._log.recover(program.classes)

        # A client's workload, which is not repeated after a restart.
        calls = system.calls(self.id) if self.number == 1 else ()
        client_index = member_index - len(system.nodes)
        self._calls = Calls(self.id, calls, first=client_index, step=max(1, len(system.clients)))
        self._gap_ms = system.gap_ms

        # Sending. Message numbers are unique, because each member's numbers have a different remainder.
        self._message_number = settings.sent * len(members) + member_index
        self._member_count = len(members)
        self._connections = {
            peer: Outgoing(self, peer, self._log_drops) for peer in members if peer != self.id
        }
        self._unflushed: dict[Outgoing, None] = {}  # an ordered set of the connections with queued frames
        self._link_to = cache(partial(network.channel, self.id))
        self._is_fifo = system.fifo
        self._fifo_queues: dict[NodeId, deque[Frame]] = defaultdict(deque)
        self._last_message: object = None
        self._last_body = b""

        # Receiving.
        self._highest_received: dict[NodeId, int] = {}  # message numbers, by sender
        self._early_arrivals: list[tuple[NodeId, list[Frame]]] = []

        self.running = False
        self._halted = False
        self.crash_after: int | None = None
        """If set, the process kills itself after this many effects of its next handler."""
        self._loop = asyncio.get_running_loop()

    # -- inputs ---------------------------------------------------------------------------------

    def start(self) -> None:
        """Run ``on_start``, deliver any messages that arrived early, and start the client's workload."""
        sys.stdout = TaggedOutput(lambda line: self._log_event("print", line))
        time_us = self.clock.tick()
        effects = self.handle.start(self._storage, self.number, self._local_us())
        self.running = True
        self._apply(effects, time_us, "start", None, pack(None), self.number)

        for source, frames in self._early_arrivals:
            self.arrived(source, frames)
        self._early_arrivals.clear()
        self._flush()

        self._schedule_next_call(0)
        self._watch_lag(self._loop.time())

    def add_call(self, call: Call) -> None:
        """Append a call to the client's workload."""
        if self._calls.add(call):
            self._schedule_next_call(0)

    def knows(self, peer: Any) -> bool:
        """Whether `peer` is another member of the cluster."""
        return peer in self._connections

    def locate(self, peer: NodeId, address: tuple[str, int]) -> None:
        """Record that `peer` now listens at `address`."""
        self._connections[peer].locate(address)

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        """Deliver frames from `source` in order, or buffer them if the node is not running."""
        if not self.running:
            self._early_arrivals.append((source, frames))
            return

        is_cut = self.network.is_cut(source, self.id)
        for sent_us, number, body in frames:
            highest = self._highest_received.get(source, 0)
            is_overtaken = self._is_fifo and number < highest
            self._highest_received[source] = max(number, highest)

            time_us = self.clock.tick(sent_us)
            if is_cut or is_overtaken:
                self._log.add((time_us, "drop", self.id, source, body, number))
            else:
                self._deliver(time_us, source, number, body)
        self._flush()

    def _deliver(self, time_us: int, source: NodeId, number: int, body: bytes) -> None:
        try:
            message = unpack(body, self._classes)
        except ValueError as error:
            self._log_event("error", f"{source} sent {self.id} a message that cannot be decoded: {error}")
            return
        effects = self.handle.deliver(source, message, self._local_us())
        self._apply(effects, time_us, "deliver", source, body, number)

    def _fire_timer(self, name: Any) -> None:
        del self._timers[name]
        time_us = self.clock.tick()
        effects = self.handle.fire(name, self._local_us())
        self._apply(effects, time_us, "timer", None, pack(name), 0)
        self._flush()

    def _invoke(self, operation: Operation, machine_ns: int) -> None:
        time_us = self.clock.tick()
        effects = self.handle.invoke(operation, self._local_us())
        call = pack((operation.f, operation.key, operation.value))
        self._apply(effects, time_us, "invoke", None, call, operation.id, machine_ns)
        self._flush()

    # -- effects --------------------------------------------------------------------------------

    def _apply(
        self,
        effects: list[Effect],
        time_us: int,
        kind: str,
        peer: NodeId | None,
        data: bytes,
        event_id: int,
        *extra_fields: int,
    ) -> None:
        """Log the event that ran a handler, and apply the handler's effects."""
        self._log.add((time_us, kind, self.id, peer, data, event_id, count_effects(effects), *extra_fields))
        if self.crash_after is not None:
            effects = before_crash(effects, self.crash_after)
        for effect in effects:
            self._apply_effect(effect)
        if self.crash_after is not None:
            self._log_event("crash", "within", count_effects(effects))
            self._flush()
            send_signal(os.getpid(), "SIGKILL")

    def _apply_effect(self, effect: Effect) -> None:
        """Log and apply one effect, a tuple of its kind and its arguments."""
        if effect[0] == "send":
            _, peer, message = effect
            self._send(peer, message)
            return
        if effect[0] in ("ok", "fail", "info"):
            self._complete_operation(*effect)
            return

        if effect[0] == "save" and self._unflushed:
            self._flush()  # earlier sends must leave before this save becomes durable
        self._log_event(effect[0], _payload_of(effect))

        if effect[0] == "set_timer":
            _, name, min_delay_us, max_delay_us = effect
            self._set_timer(name, min_delay_us, max_delay_us)
        elif effect[0] == "cancel_timer":
            _, name = effect
            if name in self._timers:
                self._timers.pop(name).cancel()

    def _set_timer(self, name: Any, min_delay_us: int, max_delay_us: int) -> None:
        if name in self._timers:
            self._timers[name].cancel()

        local_delay_us = self._rng.between(min_delay_us, max_delay_us)
        after_us = local_delay_us * MILLION // (MILLION + self.drift_ppm)  # a fast clock fires early
        self._timers[name] = self._loop.call_later(after_us * self._time_scale / 1e6, self._fire_timer, name)

    def _complete_operation(self, kind: str, operation_id: int, result: Any = None) -> None:
        try:
            machine_ns = self._calls.end(kind, operation_id, result)
            self._log_event(kind, result, operation_id, None, machine_ns)
        except ValueError as error:
            self._log_event("error", f"{self.id}: {error}")
        self._schedule_next_call(self._gap_ms * self._time_scale / 1000)

    def _schedule_next_call(self, seconds: float) -> None:
        if self._calls.left:
            self._loop.call_later(seconds, self._calls.begin, self._invoke)

    def _send(self, peer: NodeId, message: Any) -> None:
        """Log a message, and transmit it subject to the link's faults and latency."""
        if message is not self._last_message:  # serialize a broadcast message only once
            self._last_body = pack(message)
            self._last_message = message
        body = self._last_body

        time_us = self.clock.tick()
        self._message_number += self._member_count
        number = self._message_number
        self._log.add((time_us, "send", self.id, peer, body, number))
        if len(body) > FRAME_BYTES_MAX:
            limit = f"the limit is {FRAME_BYTES_MAX}. Split it into smaller messages."
            self._log_event("error", f"{self.id} sent {peer} a message of {len(body)} bytes; {limit}")
            return

        link = self._link_to(peer)
        is_perfect_link = link.is_plain and not link.is_cut and not link.most_us  # no faults, no latency
        if is_perfect_link and peer != self.id:
            self._transmit(peer, (time_us, number, body))
            return

        # The network may lose, duplicate, delay or alter the message.
        arrivals = self.network.arrivals(link, message)
        if not arrivals:
            self._log_drops(peer, [(time_us, number, body)])
        for delay_us, content in arrivals:
            arriving_body = body if content is message else pack(content)
            self._transmit_after(peer, (time_us, number, arriving_body), delay_us * self._time_scale / 1e6)

    def _transmit_after(self, peer: NodeId, frame: Frame, delay_s: float) -> None:
        """Transmit a frame after a delay. A message to this node itself always waits for the event loop."""
        if self._is_fifo and (delay_s or self._fifo_queues[peer] or peer == self.id):
            self._fifo_queues[peer].append(frame)
            self._loop.call_later(delay_s, self._release_oldest, peer, self._fifo_queues[peer])
        elif peer == self.id:
            self._loop.call_later(delay_s, self.arrived, peer, [frame])
        elif delay_s:
            self._loop.call_later(delay_s, self._transmit_delayed, peer, frame)
        else:
            self._transmit(peer, frame)

    def _release_oldest(self, peer: NodeId, queue: deque[Frame]) -> None:
        """Transmit the oldest frame of a FIFO link, no matter which frame's delay has just ended."""
        if peer == self.id:
            self.arrived(peer, [queue.popleft()])
        else:
            self._transmit_delayed(peer, queue.popleft())

    def _transmit(self, peer: NodeId, frame: Frame) -> None:
        connection = self._connections[peer]
        connection.send(frame)
        self._unflushed[connection] = None

    def _transmit_delayed(self, peer: NodeId, frame: Frame) -> None:
        if self.network.is_cut(self.id, peer):
            self._log_drops(peer, [frame])
        else:
            self._transmit(peer, frame)
        self._flush()

    def _log_drops(self, peer: NodeId, frames: list[Frame]) -> None:
        for _, number, body in frames:
            self._log.add((self.clock.tick(), "drop", peer, self.id, body, number))

    # -- logging --------------------------------------------------------------------------------

    def _log_event(self, kind: str, data: Any, event_id: int = 0, *extra_fields: Any) -> None:
        self._log.add((self.clock.tick(), kind, self.id, None, pack(data), event_id, *extra_fields))

    def _flush(self) -> None:
        """Write the buffered rows to the log, and only then write the buffered messages to their sockets."""
        if self._halted:
            return
        self._log.write()
        connections = self._unflushed
        self._unflushed = {}
        for connection in connections:
            connection.push()

        if self._log.full:
            limit_mb = LOG_BYTES_MAX // MEGABYTE
            self._log_event("storm", f"{self.id} produced {limit_mb} MB of trace: probably a message storm")
            self._log.write()
            self.halt()

    def halt(self) -> None:
        """Stop permanently: the node receives no more messages or timers, and sends nothing."""
        self.running = False
        self._halted = True
        for timer in self._timers.values():
            timer.cancel()

    def _watch_lag(self, due: float) -> None:
        """Periodically check how late the event loop runs a callback, and log a note if it lags."""
        late_s = self._loop.time() - due
        if late_s > LAG_THRESHOLD_S:
            self._log_event(
                "note",
                f"{self.id} was {late_s * 1000:.0f} ms late: paused or overloaded",
                round(late_s * 1e6),
            )
        self._flush()
        self._loop.call_later(LAG_CHECK_INTERVAL_S, self._watch_lag, self._loop.time() + LAG_CHECK_INTERVAL_S)

    def _local_us(self) -> int:
        """Return the time of the last clock tick as the node sees it: scaled, with its skew and drift."""
        now_us = int(self.clock.read_us / self._time_scale)
        return now_us + self.skew_us + now_us * self.drift_ppm // MILLION


def _payload_of(effect: Effect) -> object:
    """Return the data to log for an effect: None, its only argument, or a tuple of its arguments."""
    arguments = effect[1:]
    if len(arguments) == 1:
        return arguments[0]
    return arguments or None


# Released names.
Life = Incarnation
