"""Run one incarnation of a node on its process's asyncio event loop.

``Incarnation`` logs each event that runs a handler, and then logs and applies each effect in order. A send is
written to the log before the message leaves, and messages leave before the next save is written. SIGKILL
between any two effects therefore leaves the same state as a crash at that point in the simulator.

``clock`` timestamps the log's rows. ``time`` is the clock that the node itself sees, which faults can skew.
Each process keeps to the run's end time itself, because the controller may stop it much later.
"""

import asyncio
import math
import os
import sys
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from labkit.cluster.host.clients import Calls
from labkit.cluster.host.clock import Clock
from labkit.cluster.host.codec import pack, unpack
from labkit.cluster.host.config import IncarnationConfig
from labkit.cluster.host.lag import watch_lag
from labkit.cluster.host.log_writer import LOG_BYTES_MAX, EventLogger, IncarnationLog
from labkit.cluster.host.machine import TaggedOutput, send_signal
from labkit.cluster.host.record import MEGABYTE, log_name
from labkit.cluster.host.sender import MessageSender
from labkit.cluster.host.wire import Frame
from labkit.nodes.events import Effect
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call, System
from labkit.runs.crashes import before_crash, count_effects
from labkit.runs.network import Network
from labkit.runs.random_stream import Stream

MILLION = 1_000_000
"""Clock drift is measured in parts per million (ppm)."""


class Incarnation:
    """One incarnation of a node or client, starting from the storage of its earlier incarnations.

    ``Host`` creates it, passes on commands, and injects faults by changing ``network``, ``time``
    and ``crash_after``. The TCP connections (``wire``) use ``id``, ``secret``, ``knows`` and ``arrived``.
    """

    def __init__(
        self, program: LocalProgram, system: System, settings: IncarnationConfig, network: Network
    ) -> None:
        self.id = settings.id
        self.number = settings.number
        self.secret = settings.secret
        self.network = network
        self._settings = settings
        self._system = system
        self._classes = program.classes
        self._loop = asyncio.get_running_loop()

        class_names = dict(system.members)
        self.handle = program.handle(
            class_names[self.id], self.id, peers=system.node_ids, system=list(class_names), seed=settings.seed
        )
        """Wraps the student's node: it runs the handler for an event, and returns the effects."""

        self.clock = Clock(settings.epoch_us)
        self._log = IncarnationLog(Path(settings.folder) / log_name(self.id))
        self._storage = self._log.recover(program.classes)
        self._events = EventLogger(self.id, self._log, self.clock)

        self.time = NodeTime(settings, self.clock, on_timer=self._fire_timer)
        self._sender = MessageSender(self, system, settings, network, self._events, flush=self._flush)
        self._calls = _workload_of(system, settings)

        self._highest_received: dict[NodeId, int] = {}  # message numbers, by sender
        self._is_held = True  # before the start, and during a pause
        self._backlog: list[Callable[[], None]] = []  # what became due meanwhile, except timers
        self.running = False
        self._halted = False
        self.end_us = math.inf
        """The time after which no handler but ``on_start`` begins."""
        self.crash_after: int | None = None
        """If set, the process kills itself after this many effects of its next handler."""

    # -- inputs ---------------------------------------------------------------------------------

    def start(self) -> None:
        """Run ``on_start``, deliver any messages that arrived early, and start the client's workload."""
        sys.stdout = TaggedOutput(lambda line: self._events.add("print", line))
        time_us = self.clock.tick()
        effects = self.handle.start(self._storage, self.number, self.time.local_us())
        self.running = True
        self._events.add_handled(time_us, "start", effects, data=pack(None), event_id=self.number)
        self._apply(effects)
        self.release()

        self._schedule_next_call(delay_s=0)
        watch_lag(self.id, self._events, self._flush, self._call_later, due=self._loop.time())

    def hold(self) -> None:
        """Run no handler until ``release``."""
        self._is_held = True
        self.time.cancel_all_timers()

    def release(self) -> None:
        """Handle the messages that have been waiting, and then the timers that have expired."""
        if self._halted:
            return
        self._is_held = False
        self.time.restore_timers()
        backlog, self._backlog = self._backlog, []
        for action in backlog:
            self._run_unless_held(action)
        self._flush()

    def _run_unless_held(self, action: Callable[[], None]) -> None:
        if self._is_held:
            self._backlog.append(action)
        else:
            action()

    def _call_later(self, delay_s: float, action: Callable[[], None]) -> None:
        self._loop.call_later(delay_s, self._run_unless_held, action)

    def add_call(self, call: Call, arrived_us: int) -> None:
        """Append a call to the client's workload."""
        was_idle = self._calls.is_idle
        self._calls.add(call, arrived_us)
        if was_idle and self.running:  # ``start`` schedules the first call
            self._schedule_next_call(delay_s=0)

    def knows(self, peer: Any) -> bool:
        """Whether `peer` is another member of the cluster."""
        return peer in self._sender.connections

    def locate(self, peer: NodeId, address: tuple[str, int]) -> asyncio.Task[None] | None:
        """Record that `peer` now listens at `address`, and return the attempt to connect to it."""
        return self._sender.connections[peer].set_address(address)

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        """Deliver messages from `source` in order, or buffer them while the node is held.

        A message is dropped if its link was cut while it was in flight. On a FIFO link, it is also dropped if
        a newer message has overtaken it, which can happen when a connection breaks.
        """
        if self._halted:
            return
        if self._is_held:
            self._backlog.append(partial(self.arrived, source, frames))
            return

        is_cut = self.network.is_cut(source, self.id)
        for sent_us, number, body in frames:
            highest = self._highest_received.get(source, 0)
            is_overtaken = self._system.fifo and number < highest
            self._highest_received[source] = max(number, highest)

            time_us = self.clock.tick(sent_us)
            if time_us > self.end_us:
                break
            if is_cut or is_overtaken:
                self._log.add((time_us, "drop", self.id, source, body, number))
            else:
                self._deliver(time_us, source, number, body)
        self._flush()

    def _deliver(self, time_us: int, source: NodeId, number: int, body: bytes) -> None:
        try:
            message = unpack(body, self._classes)
        except ValueError as error:
            self._events.add("error", f"{source} sent {self.id} a message that cannot be decoded: {error}")
            return
        effects = self.handle.deliver(source, message, self.time.local_us())
        self._events.add_handled(time_us, "deliver", effects, data=body, peer=source, event_id=number)
        self._apply(effects)

    def _fire_timer(self, name: Any) -> None:
        time_us = self.clock.tick()
        if time_us > self.end_us:
            return
        effects = self.handle.fire(name, self.time.local_us())
        self._events.add_handled(time_us, "timer", effects, data=pack(name))
        self._apply(effects)
        self._flush()

    def _invoke(self, operation: Operation, machine_ns: int, arrived_us: int | None) -> None:
        """Start a client's operation. `machine_ns` is its start time on the clock that all clients share."""
        time_us = self.clock.tick()
        if time_us > self.end_us:
            return
        effects = self.handle.invoke(operation, self.time.local_us())
        call = pack((operation.f, operation.key, operation.value))
        times = (machine_ns,) if arrived_us is None else (machine_ns, arrived_us)
        self._events.add_handled(time_us, "invoke", effects, data=call, event_id=operation.id, times=times)
        self._apply(effects)
        self._flush()

    # -- effects --------------------------------------------------------------------------------

    def _apply(self, effects: list[Effect]) -> None:
        """Apply a handler's effects in order, unless an injected crash interrupts them."""
        if self.crash_after is not None:
            self._apply_and_crash(before_crash(effects, self.crash_after))
            return
        for effect in effects:
            self._apply_effect(effect)

    def _apply_and_crash(self, first_effects: list[Effect]) -> None:
        """Inject a crash within a handler: apply only its first effects, and then kill this process."""
        for effect in first_effects:
            self._apply_effect(effect)
        self._events.add("crash", "within", event_id=count_effects(first_effects))
        self._flush()
        send_signal(os.getpid(), "SIGKILL")

    def _apply_effect(self, effect: Effect) -> None:
        """Log and apply one effect."""
        match effect:
            case ("send", peer, message):
                self._sender.send(peer, message)
            case ("save", values):  # the log is the storage, so logging a save also applies it
                if self._sender.unflushed:
                    self._flush()  # earlier sends must leave before this save becomes durable
                self._events.add("save", values)
            case ("set_timer", name, min_delay_us, max_delay_us):
                self._events.add("set_timer", (name, min_delay_us, max_delay_us))
                self.time.set_timer(name, min_delay_us, max_delay_us)
            case ("cancel_timer", name):
                self._events.add("cancel_timer", name)
                self.time.cancel_timer(name)
            case ("ok", operation_id, result):
                self._complete_operation("ok", operation_id, result)
            case ("fail" | "info" as outcome, operation_id):  # "info" means that the outcome is unknown
                self._complete_operation(outcome, operation_id)
            case (kind, *arguments):  # the others, such as prints and errors, are only logged
                self._events.add(kind, _payload_of(arguments))

    def _complete_operation(self, outcome: str, operation_id: int, result: Any = None) -> None:
        """Log the end of a client's operation, and schedule its next one."""
        try:
            machine_ns = self._calls.end(outcome, operation_id, result)
            self._events.add(outcome, result, event_id=operation_id, machine_ns=machine_ns)
        except ValueError as error:
            self._events.add("error", f"{self.id}: {error}")
        self._schedule_next_call(self._system.gap_ms * self._settings.time_scale / 1000)

    def _schedule_next_call(self, delay_s: float) -> None:
        if self._calls.has_next:
            self._call_later(delay_s, partial(self._calls.begin, self._invoke))

    # -- logging --------------------------------------------------------------------------------

    def _flush(self) -> None:
        """Write the buffered rows to the log, and only then write the buffered messages to their sockets."""
        if self._halted:
            return
        self._log.write()
        self._sender.write_queued()

        if self._log.is_full:
            limit_mb = LOG_BYTES_MAX // MEGABYTE
            self._events.add("storm", f"{self.id} produced {limit_mb} MB of trace: probably a message storm")
            self._log.write()
            self.halt()

    def halt(self) -> None:
        """Stop permanently: the node receives no more messages or timers, and sends nothing."""
        self.running = False
        self._halted = True
        self.time.cancel_all_timers()


def _workload_of(system: System, settings: IncarnationConfig) -> Calls:
    """Return the operations to invoke. Only a client has any, and it does not repeat them after a restart."""
    is_first_incarnation = settings.number == 1
    calls = system.calls(settings.id) if is_first_incarnation else ()
    members = [member for member, _ in system.members]  # the nodes, and then the clients
    client_index = members.index(settings.id) - len(system.nodes)
    # Keep operation ids unique: of two clients, one uses 0, 2, 4, ... and the other 1, 3, 5, ...
    return Calls(settings.id, calls, first=client_index, step=max(1, len(system.clients)))


def _payload_of(arguments: Sequence[object]) -> object:
    """Return the data to log for an effect: None, its only argument, or a tuple of its arguments."""
    if len(arguments) == 1:
        return arguments[0]
    return tuple(arguments) or None


class NodeTime:
    """One node's local clock and pending timers. ``on_timer(name)`` is called when a timer fires.

    The node's time differs from real time in three ways, which the user of the ``Cluster`` chooses:

    - Time scale: at a scale of 10, a timer of 100 ms fires after one real second.
    - Skew: the node's clock is ahead by a constant amount.
    - Drift: at 1,000 ppm, the node's clock gains a millisecond every second, and its timers fire early.
    """

    def __init__(self, settings: IncarnationConfig, clock: Clock, on_timer: Callable[[Any], None]) -> None:
        self.skew_us, self.drift_ppm = settings.clock
        self._time_scale = settings.time_scale
        self._clock = clock
        self._on_timer = on_timer
        self._timers: dict[Any, asyncio.TimerHandle] = {}
        self._rng = Stream(f"{settings.seed}/{settings.number}", f"timers of {settings.id}")
        self._loop = asyncio.get_running_loop()

    def local_us(self) -> int:
        """Return the node's local time at the latest event that `clock` has timestamped."""
        now_us = int(self._clock.physical_us / self._time_scale)
        return now_us + self.skew_us + now_us * self.drift_ppm // MILLION

    def set_timer(self, name: Any, min_delay_us: int, max_delay_us: int) -> None:
        """Start or restart the timer `name`, with a random delay in the given range of local time."""
        if name in self._timers:
            self._timers[name].cancel()

        local_delay_us = self._rng.between(min_delay_us, max_delay_us)
        drift_adjusted_us = local_delay_us * MILLION // (MILLION + self.drift_ppm)
        real_delay_s = drift_adjusted_us * self._time_scale / 1e6
        self._timers[name] = self._loop.call_later(real_delay_s, self._fire, name)

    def cancel_timer(self, name: Any) -> None:
        if name in self._timers:
            self._timers.pop(name).cancel()

    def cancel_all_timers(self) -> None:
        for timer in self._timers.values():
            timer.cancel()

    def restore_timers(self) -> None:
        """Undo ``cancel_all_timers``. Each timer keeps its deadline."""
        for name, timer in self._timers.items():
            if timer.cancelled():
                self._timers[name] = self._loop.call_at(timer.when(), self._fire, name)

    def _fire(self, name: Any) -> None:
        del self._timers[name]
        self._on_timer(name)
