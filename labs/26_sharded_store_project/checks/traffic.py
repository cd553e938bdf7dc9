"""Sorts the messages of a run into channels, without knowing their classes."""

from __future__ import annotations

import re
from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from given import CONTROLLER, NotLeader, WrongGroup, group_of

from checks.driver import ADMIN, Driver
from checks.limits import text_of
from labkit import NodeId
from labkit.testing import kind_of

CLIENT_ID = re.compile(r"\bc\d\b")


class Channel(NamedTuple):
    """The messages of one kind from one party, a shard group or a client, to another.

    `name` is their class, and `client` the first client that they mention, or "".
    """

    source: str
    to: str
    name: str
    kind: Hashable
    client: str


@dataclass(eq=False)
class Packet:
    """A message and its retransmissions. `ids` has its first id in the trace for each receiving replica."""

    channel: Channel
    sent_us: int
    ids: dict[NodeId, int] = field(default_factory=dict)


class Traffic:
    """Follows a run's trace. It ignores the controller, the administrator, and messages within a group."""

    def __init__(self, driver: Driver) -> None:
        self._rows = driver.run.trace.rows
        self._rows_read = len(self._rows)
        self._parties = {id: group_of(id) if id in driver.servers else id for id in driver.members(None)}
        self._packets: dict[tuple[str, str, Any], Packet] = {}
        self._by_id: dict[int, Packet] = {}
        self.channels: dict[Channel, list[Packet]] = {}
        """Each channel's packets, oldest first."""
        self.delivered: set[Packet] = set()
        self.results = 0
        """The number of operations that have completed."""

    def read(self) -> list[Packet]:
        """Catch up with the trace, and return the packets that are new."""
        new = []
        for time_us, kind, node, peer, data, id in self._rows[self._rows_read :]:
            if kind == "deliver" and id in self._by_id:
                self.delivered.add(self._by_id[id])
            elif kind == "ok":
                self.results += 1
            elif kind == "send" and self._is_followed(node, peer, data):
                packet = self.packet_of(node, peer, data)
                if packet is None:
                    packet = self._add(node, peer, data, time_us)
                    new.append(packet)
                packet.ids.setdefault(peer, id)
                self._by_id[id] = packet
        self._rows_read = len(self._rows)
        return new

    def packet_of(self, source: NodeId, to: NodeId, message: Any) -> Packet | None:
        """Return the packet of a message that has been read, unless it is ignored."""
        if not self._is_followed(source, to, message):
            return None
        return self._packets.get((self._parties[source], self._parties[to], message))

    def _is_followed(self, source: NodeId, to: NodeId, message: Any) -> bool:
        ends = self._parties[source], self._parties[to]
        is_ignored_link = ends[0] == ends[1] or CONTROLLER in ends or ADMIN in ends
        return not is_ignored_link and type(message) not in (NotLeader, WrongGroup)

    def _add(self, source: NodeId, to: NodeId, message: Any, time_us: int) -> Packet:
        ends = self._parties[source], self._parties[to]
        client = CLIENT_ID.search(f"{source} {to} {text_of(message)}")
        channel = Channel(*ends, type(message).__name__, kind_of(message, 2), client[0] if client else "")
        packet = self._packets[*ends, message] = Packet(channel, time_us)
        self.channels.setdefault(channel, []).append(packet)
        return packet
