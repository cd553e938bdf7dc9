"""Given code for lab 14b: Chord's ring maintenance, and the rules that were published in 2001.

The corrected protocol follows Zave 2017, with two differences: a successor list that loses an entry
is not padded, and a node notifies its successor before it has checked a candidate.
A joining node finds its predecessor by walking along the ring; real Chord uses a lookup.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from given import SUCCESSOR_LIST_LENGTH, TIMEOUT_MS, LookupNode, between, clockwise_distance

from labkit import NodeId, message, unwritten

STABILIZE_MS = 500


@message
class Request:
    """Asks a member for its predecessor and its successor list."""

    purpose: str  # "join", "stabilize", "check_candidate", "check_predecessor"

    __label__ = "Request\n{0.purpose}"


@message
class Reply:
    purpose: str
    predecessor: NodeId | None
    successors: tuple[NodeId, ...]

    __label__ = "pred. {0.predecessor}\nsucc. {0.successors[0]}"


@message
class Notify:
    """The sender believes that it is the receiver's predecessor."""


def ideal_pointers(node: NodeId, members: Iterable[NodeId], r: int) -> dict[str, Any]:
    """Return the predecessor and the successor list that `node` has in the ideal ring of `members`."""
    others = sorted(set(members) - {node}, key=lambda other: clockwise_distance(node, other))
    if not others:
        raise ValueError("a Chord ring needs at least two members")
    return {"predecessor": others[-1], "successors": tuple(others[:r])}


class ChordNode(LookupNode):
    """A Chord node that joins the ring and maintains its predecessor and successor list.

    In a simulation or a cluster, the nodes boot as an ideal ring. A node that restarts has lost its
    pointers, and joins again through a bootstrap node.
    """

    on_join_reply = unwritten("14.3")
    on_stabilize_reply = unwritten("14.4")
    on_notify = unwritten("14.5")
    on_timeout = unwritten("14.6")

    def on_start(self) -> None:
        super().on_start()
        self.r: int = self.storage.get("r", SUCCESSOR_LIST_LENGTH)
        self.predecessor: NodeId | None = self.storage.get("predecessor")
        self.claimant: NodeId | None = None
        self.pending: set[tuple[NodeId, str]] = set()
        if self.peers and not self.storage.get("bootstrap"):
            pointers = ideal_pointers(self.id, self.peers, self.r)
            self.predecessor, self.successors = pointers["predecessor"], pointers["successors"]
            self.storage.save(bootstrap=self.successors)
        self.peers = ()  # a peer-to-peer node has no list of all members
        self.is_member = bool(self.successors)
        self.set_timer("stabilize", 0, STABILIZE_MS)

    def on_timer(self, name: Any) -> None:
        match name:
            case "stabilize":
                self.set_timer("stabilize", STABILIZE_MS)
                if self.is_member:
                    self.send_request(self.successors[0], "stabilize")
                else:
                    self.send_request(self.random.choice(self.storage.get("bootstrap")), "join")
            case (peer, purpose):
                self.pending.remove(name)
                if purpose != "join":  # a join starts again at the next stabilize timer
                    self.on_timeout(peer, purpose)
                self.forget_claimant()
            case _:
                super().on_timer(name)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reply(purpose):
                if (source, purpose) in self.pending:
                    self.pending.remove((source, purpose))
                    self.cancel_timer((source, purpose))
                    self.on_reply(source, message)
                    self.forget_claimant()
            case _ if not self.is_member:
                pass  # to the members, a node that has not joined looks like a failed node
            case Request(purpose):
                self.send(source, Reply(purpose, self.predecessor, tuple(self.successors)))
            case Notify():
                self.on_notify(source)
            case _:
                super().on_message(source, message)

    def on_reply(self, source: NodeId, reply: Reply) -> None:
        """Pass a reply to its handler, unless a change since the request has made it stale."""
        if reply.purpose == "join":
            self.continue_join(source, reply)
        elif reply.purpose != "check_predecessor":
            successor = self.successors[0]
            if source == successor or between(self.id, source, successor):
                self.on_stabilize_reply(source, reply)

    def continue_join(self, source: NodeId, reply: Reply) -> None:
        """Walk along the ring until `source` is this node's predecessor."""
        if self.is_member or self.id in reply.successors:
            return  # a restarted node waits until `source` has dropped its previous incarnation
        if between(source, self.id, reply.successors[0]):
            self.on_join_reply(source, reply)
        else:
            self.send_request(reply.successors[0], "join")

    def send_request(self, peer: NodeId, purpose: str) -> None:
        """Send `peer` a Request and set its timeout, unless the same request is already in flight."""
        if purpose not in ("join", "stabilize", "check_candidate", "check_predecessor"):
            raise ValueError(f"{purpose!r} is not a purpose; use one of the strings listed in Request")
        if (peer, purpose) not in self.pending:
            self.pending.add((peer, purpose))
            self.send(peer, Request(purpose))
            self.set_timer((peer, purpose), TIMEOUT_MS)

    def forget_claimant(self) -> None:
        """A claim lasts only as long as the check of the predecessor."""
        if all(purpose != "check_predecessor" for _, purpose in self.pending):
            self.claimant = None


class PublishedJoin(ChordNode):
    """Your node, with the join of Stoica et al. 2001, figure 7."""

    def on_join_reply(self, source: NodeId, reply: Reply) -> None:
        self.predecessor = None
        self.successors = reply.successors[:1]
        self.is_member = True


class PublishedStabilize(ChordNode):
    """Your node, with the stabilize of figure 7. The paper describes successor lists only in prose."""

    def on_stabilize_reply(self, source: NodeId, reply: Reply) -> None:
        successors = [source, *reply.successors]
        x = reply.predecessor
        if x is not None and between(self.id, x, source):
            successors.insert(0, x)
        self.successors = tuple(successors[: self.r])
        self.send(self.successors[0], Notify())


class PublishedNotify(ChordNode):
    """Your node, with the notify of figure 7."""

    def on_notify(self, source: NodeId) -> None:
        old = self.predecessor
        if old is None or between(old, source, self.id):
            self.predecessor = source


class PublishedNode(PublishedJoin, PublishedStabilize, PublishedNotify):
    """All three rules of figure 7. As in section 5.2, a failed successor gives way to the next one."""

    def on_timeout(self, peer: NodeId, purpose: str) -> None:
        if purpose == "stabilize" and peer == self.successors[0]:
            self.successors = self.successors[1:]
            if self.successors:
                self.send_request(self.successors[0], "stabilize")
