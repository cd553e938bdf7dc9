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
from labkit.cluster.host.machine import TaggedOutput, strike
from labkit.cluster.host.record import LOG_BYTES_MAX, Clock, IncarnationLog, log_name, pack, unpack
from labkit.cluster.host.wire import FRAME_BYTES_MAX, Frame, Outgoing
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect
from labkit.nodes.program import Program
from labkit.nodes.system import Call, System
from labkit.runs.network import Network, Stream
from labkit.runs.runtime import before_crash, count_effects

LAG_EVERY_S = 0.1
LAG_NOTED_S = 0.05


@dataclass(frozen=True, slots=True)
class IncarnationConfig:
    """The configuration of one incarnation: the node, its incarnation `number`, and cluster-wide settings.

    `sent` counts the messages of earlier incarnations, so that message numbers are not reused. `clock` is the
    (skew in microseconds, drift in ppm) from ``set_clock``.
    """

    id: NodeId
    number: int
    seed: str
    secret: bytes
    folder: str
    epoch_us: int
    clock: tuple[int, int]
    time_scale: float
    sent: int


class Incarnation:
    """One incarnation of a node or client, starting from the storage of its earlier incarnations."""

    def __init__(
        self, program: Program, system: System, settings: IncarnationConfig, network: Network
    ) -> None:
        id, number, seed = settings.id, settings.number, settings.seed
        members = [member for member, _ in system.members]
        place, calls = members.index(id), system.calls(id) if number == 1 else ()
        self.id, self.secret, self.number, self.network = id, settings.secret, number, network
        self.clock, self._scale = Clock(settings.epoch_us), settings.time_scale
        self.skew_us, self.drift_ppm = settings.clock
        self._classes, self._gap_ms = program.classes, system.gap_ms
        self.handle = program.handle(dict(system.members)[id], id, system.node_ids, members, seed)
        self._log = IncarnationLog(Path(settings.folder) / log_name(id))
        self._storage = self._log.recover(program.classes)
        self._rng = Stream(f"{seed}/{number}", f"timers of {id}")
        self._calls = Calls(id, calls, place - len(system.nodes), max(1, len(system.clients)))
        self._serial, self._step = settings.sent * len(members) + place, len(members)
        self._channels = {peer: Outgoing(self, peer, self._undeliverable) for peer in members if peer != id}
        self._busy: dict[Outgoing, None] = {}
        self._link = cache(partial(network.channel, id))
        self._timers: dict[Any, asyncio.TimerHandle] = {}
        self._delayed: dict[NodeId, deque[Frame]] | None = defaultdict(deque) if system.fifo else None
        self._received: dict[NodeId, int] = {}
        self._early: list[tuple[NodeId, list[Frame]]] = []
        self.running = self._halted = False
        self.crash_after: int | None = None
        self._last, self._body = None, b""
        self._loop = asyncio.get_running_loop()

    # -- inputs ---------------------------------------------------------------------------------

    def start(self) -> None:
        """Run ``on_start``, deliver any messages that arrived early, and start the client's workload."""
        sys.stdout = TaggedOutput(lambda line: self._add("print", line))
        time_us = self.clock.tick()
        effects = self.handle.start(self._storage, self.number, self._local_us())
        self.running = True
        self._apply(effects, time_us, "start", None, pack(None), self.number)
        for source, frames in self._early:
            self.arrived(source, frames)
        self._early.clear()
        self._flush()
        self._call_after(0)
        self._watch_lag(self._loop.time())

    def ask_for(self, call: Call) -> None:
        """Append a call to the client's workload."""
        if self._calls.add(call):
            self._call_after(0)

    def knows(self, peer: Any) -> bool:
        """Whether `peer` is another member of the cluster."""
        return peer in self._channels

    def locate(self, peer: NodeId, address: tuple[str, int]) -> None:
        """Record that `peer` now listens at `address`."""
        self._channels[peer].locate(address)

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        """Deliver frames from `source` in order, or buffer them if the node is not running."""
        if not self.running:
            self._early.append((source, frames))
            return
        take = self._refuse if self.network.is_cut(source, self.id) else self._deliver
        for sent_us, number, body in frames:
            is_overtaken = self._delayed is not None and number < self._received.get(source, 0)
            self._received[source] = max(number, self._received.get(source, 0))
            (self._refuse if is_overtaken else take)(self.clock.tick(sent_us), source, number, body)
        self._flush()

    def _refuse(self, time_us: int, source: NodeId, number: int, body: bytes) -> None:
        self._log.add((time_us, "drop", self.id, source, body, number))

    def _deliver(self, time_us: int, source: NodeId, number: int, body: bytes) -> None:
        try:
            message = unpack(body, self._classes)
        except ValueError as error:
            self._add("error", f"{source} sent {self.id} a message that cannot be decoded: {error}")
            return
        effects = self.handle.deliver(source, message, self._local_us())
        self._apply(effects, time_us, "deliver", source, body, number)

    def _fire(self, name: Any) -> None:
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
        id: int,
        *rest: int,
    ) -> None:
        """Log the event that ran a handler, and apply the handler's effects."""
        self._log.add((time_us, kind, self.id, peer, data, id, count_effects(effects), *rest))
        if self.crash_after is not None:
            effects = before_crash(effects, self.crash_after)
        for effect in effects:
            self._effect(effect)
        if self.crash_after is not None:
            self._add("crash", "within", count_effects(effects))
            self._flush()
            strike(os.getpid(), "SIGKILL")

    def _effect(self, effect: Effect) -> None:
        if effect[0] == "send":
            self._send(effect[1], effect[2])
        elif effect[0] in ("ok", "fail", "info"):
            self._end(*effect)
        else:
            if effect[0] == "save" and self._busy:
                self._flush()  # earlier sends must leave before this save becomes durable
            self._add(effect[0], effect[1] if len(effect) == 2 else effect[1:] or None)
            if effect[0] == "set_timer":
                self._set_timer(*effect[1:])
            elif effect[0] == "cancel_timer" and effect[1] in self._timers:
                self._timers.pop(effect[1]).cancel()

    def _set_timer(self, name: Any, least_us: int, most_us: int) -> None:
        if name in self._timers:
            self._timers[name].cancel()
        after_us = self._rng.between(least_us, most_us) * 1_000_000 // (1_000_000 + self.drift_ppm)
        self._timers[name] = self._loop.call_later(after_us * self._scale / 1e6, self._fire, name)

    def _end(self, kind: str, id: int, result: Any = None) -> None:
        try:
            self._add(kind, result, id, None, self._calls.end(kind, id, result))
        except ValueError as error:
            self._add("error", f"{self.id}: {error}")
        self._call_after(self._gap_ms * self._scale / 1000)

    def _call_after(self, seconds: float) -> None:
        if self._calls.left:
            self._loop.call_later(seconds, self._calls.begin, self._invoke)

    def _send(self, peer: NodeId, message: Any) -> None:
        if message is not self._last:  # serialize a broadcast message only once
            self._last, self._body = message, pack(message)
        body, time_us = self._body, self.clock.tick()
        self._serial += self._step
        self._log.add((time_us, "send", self.id, peer, body, self._serial))
        if len(body) > FRAME_BYTES_MAX:
            limit = f"the limit is {FRAME_BYTES_MAX}. Split it into smaller messages."
            self._add("error", f"{self.id} sent {peer} a message of {len(body)} bytes; {limit}")
            return
        channel = self._link(peer)
        if channel.is_plain and not channel.is_cut and not channel.most_us and peer != self.id:
            self._transmit(peer, (time_us, self._serial, body))
            return
        arrivals = self.network.arrivals(channel, message)
        if not arrivals:
            self._undeliverable(peer, [(time_us, self._serial, body)])
        for delay_us, content in arrivals:
            frame = time_us, self._serial, body if content is message else pack(content)
            self._transmit_after(peer, frame, delay_us * self._scale / 1e6)

    def _transmit_after(self, peer: NodeId, frame: Frame, delay_s: float) -> None:
        if self._delayed is not None and (delay_s or self._delayed[peer] or peer == self.id):
            self._delayed[peer].append(frame)
            self._loop.call_later(delay_s, self._release_oldest, peer, self._delayed[peer])
        elif peer == self.id:
            self._loop.call_later(delay_s, self.arrived, peer, [frame])
        elif delay_s:
            self._loop.call_later(delay_s, self._transmit_delayed, peer, frame)
        else:
            self._transmit(peer, frame)

    def _release_oldest(self, peer: NodeId, queue: deque[Frame]) -> None:
        if peer == self.id:
            self.arrived(peer, [queue.popleft()])
        else:
            self._transmit_delayed(peer, queue.popleft())

    def _transmit(self, peer: NodeId, frame: Frame) -> None:
        channel = self._channels[peer]
        channel.send(frame)
        self._busy[channel] = None

    def _transmit_delayed(self, peer: NodeId, frame: Frame) -> None:
        if self.network.is_cut(self.id, peer):
            self._undeliverable(peer, [frame])
        else:
            self._transmit(peer, frame)
        self._flush()

    def _undeliverable(self, peer: NodeId, frames: list[Frame]) -> None:
        for _, number, body in frames:
            self._log.add((self.clock.tick(), "drop", peer, self.id, body, number))

    # -- logging --------------------------------------------------------------------------------

    def _add(self, kind: str, data: Any, id: int = 0, *rest: Any) -> None:
        self._log.add((self.clock.tick(), kind, self.id, None, pack(data), id, *rest))

    def _flush(self) -> None:
        """Write the buffered rows to the log, and only then write the buffered messages to their sockets."""
        if self._halted:
            return
        self._log.write()
        busy, self._busy = self._busy, {}
        for channel in busy:
            channel.push()
        if self._log.full:
            what = f"{self.id} produced {LOG_BYTES_MAX >> 20} MB of trace: probably a message storm"
            self._add("storm", what)
            self._log.write()
            self.halt()

    def halt(self) -> None:
        """Stop permanently: the node receives no more messages or timers, and sends nothing."""
        self.running, self._halted = False, True
        for timer in self._timers.values():
            timer.cancel()

    def _watch_lag(self, due: float) -> None:
        late_s = self._loop.time() - due
        if late_s > LAG_NOTED_S:
            self._add(
                "note",
                f"{self.id} was {late_s * 1000:.0f} ms late: paused or overloaded",
                round(late_s * 1e6),
            )
        self._flush()
        self._loop.call_later(LAG_EVERY_S, self._watch_lag, self._loop.time() + LAG_EVERY_S)

    def _local_us(self) -> int:
        now_us = int(self.clock.read_us / self._scale)
        return now_us + self.skew_us + now_us * self.drift_ppm // 1_000_000


# Released names.
Birth = IncarnationConfig
Life = Incarnation
