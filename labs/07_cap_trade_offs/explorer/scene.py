"""The messages, replies and replica values of the latest action, for one store's map."""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from typing import NamedTuple

from labkit import Operation

from .deployment import Deployment
from .messages import Handler, Message, carrier_of, caused_by, handlers_since, messages_of
from .quorum import Phase, phases_of
from .regions import NAMES, delays_ms, region_of
from .stores import StoreLike


class Held(NamedTuple):
    """The value of a replica, as text."""

    value: str
    is_stale: bool


class Hop(NamedTuple):
    """A message between two regions. A lost one ends halfway. `value` is the price that it spreads."""

    route: tuple[str, str]
    start_ms: float
    end_ms: float
    is_lost: bool
    is_late: bool
    value: str


@dataclass
class Scene:
    """Times count from the start of the action. While it runs, `after` equals `before`."""

    before: dict[str, Held]
    after: dict[str, Held]
    is_running: bool = False
    lost: tuple[str, ...] = ()
    """The acknowledged writes that this action lost."""
    changed_ms: dict[str, float] = field(default_factory=dict)
    """When each replica that has a new value received it."""
    hops: list[Hop] = field(default_factory=list)
    phases: list[Phase] = field(default_factory=list)
    end_ms: float = 0
    """When the request ended, or the last new value arrived."""

    def trace_request(
        self, request: Operation, deployment: Deployment, store: StoreLike, since_us: float
    ) -> None:
        """Add the messages of a read or write, and the replies that it collected."""
        handlers = handlers_since(deployment.run.trace, since_us)
        others = {id for ids in deployment.clients.values() for id in ids} - {request.client}
        caused = caused_by(request, handlers, others)
        self.phases = phases_of(request, caused, store)
        self.end_ms = caused[-1].time_ms if caused else 0
        for message in messages_of(caused, handlers, others):
            if message.is_remote:
                self.hops.append(_hop(message, is_late=self._is_late(message, caused[-1])))
        for region, value in self._new_values().items():
            carrier = carrier_of(value, region, handlers)
            last_phase_ms = self.phases[-1].start_ms if self.phases else self.end_ms
            self.changed_ms[region] = carrier.arrived_ms if carrier else last_phase_ms

    def trace_repair(self, deployment: Deployment, since_us: float) -> None:
        """Add the messages that brought replicas a new value after the network changed."""
        handlers = handlers_since(deployment.run.trace, since_us)
        for region, value in self._new_values().items():
            carrier = carrier_of(value, region, handlers)
            self.changed_ms[region] = carrier.arrived_ms if carrier else 0
            if carrier:
                self.hops.append(_hop(carrier, value))
        self.end_ms = max(self.changed_ms.values(), default=0)

    def _is_late(self, message: Message, last: Handler) -> bool:
        """Did the request, whose last call is `last`, go on without waiting for this message?"""
        source, destination = message.route
        if self.phases and destination == region_of(last.event.node):
            return not any(source in phase.replies for phase in self.phases)
        response = last.received if last.ends_request else None
        if response and message.destination == response.source:
            return message.arrived_ms > response.sent_ms
        return message.arrived_ms > last.time_ms

    def _new_values(self) -> dict[str, str]:
        """A replica that keeps siblings shows several values, of which the new one counts."""
        return {
            region: value
            for region in NAMES
            for value in self.after[region].value.split()
            if value not in self.before[region].value.split()
        }


def _hop(message: Message, value: str = "", is_late: bool = False) -> Hop:
    end_ms = message.arrived_ms
    if math.isinf(end_ms):
        end_ms = message.sent_ms + delays_ms()[message.route] / (2 if message.is_lost else 1)
    return Hop(message.route, message.sent_ms, end_ms, message.is_lost, is_late, value)
