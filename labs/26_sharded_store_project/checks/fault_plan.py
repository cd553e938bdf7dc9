"""A plan of operations and faults at fixed times, and the stage that carries it out in a run.

Each action is a separate call of the simulator, at a time of its own, and none requires another. So the
minimizer can omit any of them, and a report lists those that remain.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, NamedTuple

from given import CONTROLLER, GroupId

from checks.driver import Driver
from checks.traffic import Channel, Packet, Traffic
from labkit import NodeId
from labkit.testing import Rule


class Action(NamedTuple):
    """A call of a method of `Stage`."""

    time_us: int
    method: Callable[..., None]
    arguments: tuple[Any, ...]


class Scope(Enum):
    """The messages that an outage affects, beginning with one on its channel."""

    MESSAGE = auto()  # that message and its retransmissions
    CHANNEL = auto()
    LINK = auto()  # all that the sender tells that receiver about the same client
    SENDER = auto()  # all that the sender tells anyone about the same client


@dataclass(frozen=True, eq=False)
class Outage:
    """For a while, some messages do not arrive. If they are `delayed`, they arrive at its end."""

    channel: Channel
    scope: Scope
    is_delayed: bool

    def covers(self, other: Channel) -> bool:
        own = self.channel
        if self.scope in (Scope.MESSAGE, Scope.CHANNEL):
            return other == own
        is_on_link = self.scope is Scope.SENDER or other.to == own.to
        return is_on_link and (other.source, other.client) == (own.source, own.client)

    def __str__(self) -> str:
        source, to, name, _, client = self.channel
        about = f" about {client}" if client not in ("", source, to) else ""
        match self.scope:
            case Scope.MESSAGE:
                return f"one {name}{about} from {source} to {to}, and its repeats"
            case Scope.CHANNEL:
                return f"{name}{about} from {source} to {to}"
            case Scope.LINK:
                return f"messages{about} from {source} to {to}"
        return f"messages{about} from {source}"


class Stage:
    """Carries out actions in one run. An action does nothing if an omission has removed its object."""

    def __init__(self, driver: Driver) -> None:
        self.driver, self.run = driver, driver.run
        self.traffic = Traffic(driver)
        self.deposed: NodeId | None = None
        self._outages: dict[Outage, Rule] = {}
        self._lags: dict[GroupId, Rule] = {}

    def invoke(self, client: NodeId, f: str, key: Any, value: Any, group: GroupId | None = None) -> None:
        """Let an idle client start an operation. Its first request goes to `group`, if that is given."""
        if not self.driver.pending(client):
            # The driver would wait forever for an operation that the minimizer has omitted.
            self.run.invoke(client, f"{f}@{self.driver.leader(group)}" if group else f, key, value)

    def stop(self, client: NodeId) -> None:
        self.run.pause(client)

    def begin_outage(self, outage: Outage) -> None:
        selected: list[Packet] = []

        def selects(source: NodeId, to: NodeId, message: Any) -> bool:
            packet = self.traffic.packet_of(source, to, message)
            if packet is None or not outage.covers(packet.channel):
                return False
            selected.append(packet)
            return outage.scope is not Scope.MESSAGE or packet is selected[0]

        # A lost message is held too, since a report must not call it lost if a late copy arrives.
        self._outages[outage] = self.driver.track(self.run.hold(selects, str(outage)))

    def end_outage(self, outage: Outage) -> None:
        rule = self._outages.pop(outage)
        if outage.is_delayed:
            rule.release()
        else:
            rule.lift()

    def deliver_copy(self, channel: Channel, sent_us: int) -> None:
        """Deliver a late copy of the channel's message that was first sent closest to `sent_us`."""
        if packets := self.traffic.channels.get(channel):
            packet = min(packets, key=lambda one: abs(one.sent_us - sent_us))
            for id in packet.ids.values():
                self.run.deliver_copy(id)

    def begin_lag(self, group: GroupId) -> None:
        """Keep new configurations from a group."""
        if group not in self._lags:
            self._lags[group] = self.driver.drop(CONTROLLER, group)

    def end_lag(self, group: GroupId) -> None:
        if group in self._lags:
            self._lags.pop(group).lift()

    def restart(self, group: GroupId) -> None:
        self.driver.reboot(*(id for id in self.driver.members(group) if id != self.deposed))

    def depose(self, group: GroupId) -> None:
        """Cut a leader off from its group. This happens at most once, so the others remain a majority."""
        if self.deposed is None:
            self.deposed = self.driver.leader(group)
            self.driver.partition(self.deposed, group)

    def pause_deposed(self) -> None:
        """While it is paused, a deposed leader cannot notice that it commits nothing."""
        if self.deposed is not None:
            self.run.pause(self.deposed)

    def resume_deposed(self) -> None:
        if self.deposed is not None:
            self.run.resume(self.deposed)
