"""Lab 00, given code: a naive leader election based on heartbeats and timeouts."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from labkit import Node, NodeId, message

HELLO_MS = 100
SILENCE_MS = 350


@message
class Hello:
    """A heartbeat. `captain` is the leader that the sender follows."""

    captain: NodeId

    __label__ = "heartbeat:\n{0.captain} leads"


class Crew(Node):
    """Follows the lowest-numbered node that it does not suspect of having crashed.

    `self.heard` lists the peers that it has heard from in the last SILENCE_MS
    (350 ms). Each peer has a timer, named after it, that every heartbeat resets.
    `self.captain` is the leader. Heartbeats go out every HELLO_MS (100 ms).
    """

    def on_start(self) -> None:
        self.heard = list(self.peers)
        self.choose()
        self.set_timer("say hello", HELLO_MS)
        for peer in self.peers:
            self.set_timer(peer, SILENCE_MS)

    def on_timer(self, name: str) -> None:
        if name == "say hello":
            self.broadcast(Hello(self.captain))
            self.set_timer("say hello", HELLO_MS)
        else:
            self.heard.remove(name)
            self.choose()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Hello():
                self.set_timer(source, SILENCE_MS)
                if source not in self.heard:
                    self.heard.append(source)
                self.choose()
            case _:
                super().on_message(source, message)

    def choose(self) -> None:
        self.captain = min([self.id, *self.heard])
        self.role = "captain" if self.captain == self.id else "crew"

    def __display__(self, show: Any) -> None:
        show.field("role")
        show.field("captain", "leader", agrees=True)
        show.leads(self.role == "captain")


def repair(cluster: Any) -> None:
    """Resume or restart every stopped node, and heal every link."""
    for id in cluster.system.node_ids:
        cluster.resume(id)
        cluster.restart(id)
    cluster.heal()


def leaders(cluster: Any, while_down: NodeId | None = None) -> dict[NodeId, NodeId]:
    """The leader that each node named in its latest heartbeat.

    With `while_down`, only the heartbeats that other nodes sent during that node's last outage count.
    """
    latest: dict[NodeId, NodeId] = {}
    is_counted = while_down is None
    for event in cluster.trace.of_kind("send", "crash", "start"):
        if event.node != while_down:
            if is_counted and event.kind == "send":
                latest[event.node] = event.data.captain
        elif event.kind == "crash":
            latest, is_counted = {}, True
        elif event.kind == "start":
            is_counted = False
    return dict(sorted(latest.items()))


def all_follow(cluster: Any, leader: NodeId, ids: Iterable[NodeId] = ()) -> bool:
    """Whether these nodes (by default, all) follow `leader` and have said so in a heartbeat."""
    ids = tuple(ids) or cluster.system.node_ids
    if any(cluster.observe(id).get("captain") != leader for id in ids):
        return False
    announced = leaders(cluster)
    return all(announced.get(id) == leader for id in ids)


def describe(following: dict[NodeId, NodeId]) -> str:
    """One line for each node: whether it leads, or which node it follows."""
    return "\n".join(
        f"{id} is the leader" if id == leader else f"{id} follows {leader}"
        for id, leader in following.items()
    )
