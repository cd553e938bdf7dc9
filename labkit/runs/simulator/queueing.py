"""A simulation for performance measurements: nodes that can saturate, and open-loop load.

Each node with a service time is a first-in, first-out queue with one server. A message arrives, waits for
those before it, and is served. Only then does its handler run, so the replies leave after the service time.

A *cost function* computes the service time from a handler's effects, so that handler runs when its service
begins. The messages that it sends leave when the service ends.

This is a subclass, so that other simulations do not pay for it.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from math import inf, log1p
from numbers import Real
from typing import Any, NamedTuple

from labkit.nodes.events import Effect, Row
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call
from labkit.runs.disk import Damage
from labkit.runs.member import Member
from labkit.runs.random_stream import DRAW_RANGE, Stream
from labkit.runs.simulator.event_loop import DELIVER, INVOKE, PERIOD_MS, PendingEvent
from labkit.runs.simulator.simulation import Simulation


class Effects(NamedTuple):
    """The actions of one handler call that can cost time."""

    sends: list[Any]  # the messages, once for each destination
    saves: list[dict[str, Any]]  # the fields of each call of ``storage.save``
    syncs: int


CostFunction = Callable[[Any, Effects], float]
"""It returns the milliseconds that a handler takes. Its message is None unless that is ``on_message``."""
ServiceTimes = float | CostFunction | Mapping[NodeId, float | CostFunction] | None

SERVED = INVOKE + 1
"""A kind of pending event: the first queued message has been served. Its sequence is the incarnation."""
COST_USAGE = (
    "service_ms is called as function(message, effects). effects has sends, saves and syncs, "
    "and message is None for on_start, on_timer and on_invoke"
)


class QueueingSimulation(Simulation):
    """A ``Simulation`` whose nodes take `service_ms`: a number, a cost function, or a dictionary of those.

    A number applies only to messages, and a function to every handler. Timers never queue, but their cost
    delays the node's later work. Cut links and rules apply when a message arrives, and not in the queue.
    """

    def __init__(self, *arguments: Any, service_ms: ServiceTimes, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.offered = 0  # the number of requests that `offer` has scheduled
        if not isinstance(service_ms, Mapping):
            service_ms = dict.fromkeys(self.system.node_ids, 0 if service_ms is None else service_ms)
        by_node = {self._members[id].id: ms for id, ms in service_ms.items()}
        self._costs = {id: ms for id, ms in by_node.items() if callable(ms)}
        self._service_us = {id: 0 if callable(ms) else _service_us(ms) for id, ms in by_node.items()}
        self._queues: dict[NodeId, deque[Row]] = {id: deque() for id, ms in by_node.items() if ms}
        self._busy_until_ns: dict[NodeId, int] = {}  # by cost functions, whose results may be very small

    def offer(self, workload: Mapping[NodeId, Sequence[Call]], rate_per_s: float, until_ms: float) -> float:
        """Schedule `workload` as a Poisson process with this total rate. Return the last arrival's time.

        The clients take turns in proportion to their numbers of operations, so that the mix stays the same.
        """
        if not (isinstance(rate_per_s, Real) and 0 < rate_per_s < inf):
            raise ValueError(f"rate_per_s must be a positive number, such as 500, not {rate_per_s!r}")
        turns = sorted(
            ((index + 0.5) / len(calls), client, call)
            for client, calls in workload.items()
            for index, call in enumerate(calls)
        )
        if not turns:
            raise ValueError("rate_per_s needs a workload with the operations that arrive at that rate")
        self.offered += len(turns)
        rng = Stream(self.seed, "arrivals")
        time_ms = 0.0
        for _, client, call in turns:
            time_ms -= log1p(-rng.below(DRAW_RANGE) / DRAW_RANGE) * 1000 / float(rate_per_s)
            self.at(time_ms, self.invoke, client, *call)
        if time_ms < until_ms:
            raise ValueError(
                f"at rate_per_s={rate_per_s}, the workload runs out after {time_ms:,.0f} ms, so the load "
                f"would stop before until_ms={until_ms}. Add operations, or end the run earlier"
            )
        return time_ms

    def renew_event_limit(self, count: int) -> None:
        """Allow `count` more events in every period from now on, so that only a storm ends the run early."""
        self.events_max = max(self.events_max, self.events + count)
        self.at(self.now_ms + PERIOD_MS, self.renew_event_limit, count)

    def _play(self, event: PendingEvent) -> None:
        time_us, kind, source, destination, sequence, send_row = event
        queue = self._queues.get(destination)
        if queue is None or kind not in (DELIVER, SERVED) or self._members[destination].paused:
            super()._play(event)
            return

        self.now_us = time_us
        member = self._members[destination]
        if kind == SERVED:
            if queue and sequence == member.incarnation:  # otherwise, a crash has lost the message
                self._finish_service(member, queue)
        elif not member.up or (source, destination) in self._cut_links:
            self._drop_undeliverable(member, send_row)
        elif not (self._is_intercepting and self._intercept((source, destination, sequence), send_row)):
            queue.append(send_row)
            if len(queue) == 1:
                self._start_service(member)

    def _start_service(self, member: Member) -> None:
        due_us = self.now_us + self._service_us[member.id] + self._busy_us(member.id)
        self._push(due_us, SERVED, "", member.id, member.incarnation, None)

    def _finish_service(self, member: Member, queue: deque[Row]) -> None:
        _, _, source, _, message, message_id = queue.popleft()
        self._log("deliver", member.id, message, source, message_id)
        self._apply(member, member.handle.deliver(source, message, self._clock_us(member)))
        if queue:
            self._start_service(member)

    def _apply(self, member: Member, effects: list[Effect]) -> None:
        if cost := self._costs.get(member.id):
            _, kind, _, _, data, _ = self._rows[-1]  # the event that called the handler
            start_ns = max(self.now_us * 1000, self._busy_until_ns.get(member.id, 0))
            message = data if kind == "deliver" else None
            self._busy_until_ns[member.id] = start_ns + _cost_ns(cost, message, effects)
        super()._apply(member, effects)

    def _send(self, source: NodeId, destination: NodeId, message: Any, wait_us: int = 0) -> None:
        super()._send(source, destination, message, wait_us + self._busy_us(source))

    def _busy_us(self, id: NodeId) -> int:
        """Return how much longer the node needs for the handlers that it has run."""
        return max(0, self._busy_until_ns.get(id, 0) // 1000 - self.now_us)

    def _crash(self, member: Member, within: int | None, damage: Damage = "kept") -> None:
        super()._crash(member, within, damage)
        self._busy_until_ns.pop(member.id, None)
        queue = self._queues.get(member.id)
        while queue:
            self._drop_undeliverable(member, queue.popleft())


def _service_us(service_ms: float) -> int:
    if not (isinstance(service_ms, Real) and (service_ms == 0 or 0.001 <= service_ms < inf)):
        raise ValueError(f"service_ms must be 0, a number from 0.001 or a function, not {service_ms!r}")
    return round(float(service_ms) * 1000)


def _cost_ns(cost: CostFunction, message: Any, effects: list[Effect]) -> int:
    sends = [effect[2] for effect in effects if effect[0] == "send"]
    saves = [dict(effect[1]) for effect in effects if effect[0] == "save"]
    try:
        time_ms = cost(message, Effects(sends, saves, syncs=effects.count(("sync",))))
    except Exception as error:
        error.add_note(COST_USAGE)
        raise
    if not (isinstance(time_ms, Real) and 0 <= float(time_ms) < inf):
        raise ValueError(f"service_ms must return a number from 0, but returned {time_ms!r} for {message!r}")
    return round(float(time_ms) * 1_000_000)
