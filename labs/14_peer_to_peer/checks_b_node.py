"""Drives one Chord node through events, and checks each reaction against exercises 14.4 to 14.6."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise, takewhile
from random import Random
from typing import Any

from checks import new_case, sent_by
from checks_b_model import Pointers
from given import between
from given_b_stabilization import Notify, Reply, Request, ideal_pointers

from labkit import NodeId, Requirement, expect
from labkit.testing import Program

NODES = ("n0", "n7", "n30", "n200", "n1000", "n9000", "n65000")
"""In ring order, which is not alphabetical order."""
SUCCESSOR_PURPOSES = ("check_candidate", "stabilize")
"""The replies to both kinds of request reach `on_stabilize_reply`."""

NO_NEEDLESS_REQUEST = Requirement("a node sends no needless request")
CLAIMANT = Requirement("the claimant is another node that has claimed the predecessor's place")


class Member:
    """One node under test. Each method sends it an event, and checks its reaction."""

    def __init__(
        self,
        program: Program,
        node: NodeId,
        predecessor: NodeId | None,
        successors: Sequence[NodeId],
        r: int,
        role: str = "ChordNode",
    ) -> None:
        self.id, self.r = node, r
        pointers = {"predecessor": predecessor, "successors": tuple(successors)}
        self.node = new_case(program, role, node, NODES, r=r, **pointers)

    def pointers(self) -> Pointers:
        return pointers_in(self.node.observe())

    def expect_pointers(
        self, event: str, predecessors: Sequence[Any], lists: Sequence[Sequence[Any]]
    ) -> None:
        """The predecessor and the successor list must each have one of the allowed values."""
        predecessor, successors = self.pointers()
        expect(
            successors in map(tuple, lists),
            f"after {event}, {self.id} has the successors {successors}; expected {tuple(lists[0])}",
            rule=Requirement("each event leaves the successor list that the protocol specifies"),
        )
        wanted = " or ".join(dict.fromkeys(map(str, predecessors)))
        expect(
            predecessor in predecessors,
            f"after {event}, {self.id} has the predecessor {predecessor}; expected {wanted}",
            rule=Requirement("each event leaves the predecessor that the protocol specifies"),
        )

    def expect_request(self, event: str, peer: NodeId, purpose: str) -> None:
        expect(
            (peer, purpose) in self.node.timers,
            f"after {event}, {self.id} waits for the next round: it has sent {peer} no {purpose!r} request",
            rule=Requirement("when the successor fails, the node queries the next one at once"),
        )

    def purpose_for(self, candidate: NodeId) -> str | None:
        """Return the purpose of the request that is in flight to a candidate, if there is one."""
        return next((one for one in SUCCESSOR_PURPOSES if (candidate, one) in self.node.timers), None)

    def candidate_replies(self, candidate: NodeId, predecessor: NodeId | None, *successors: NodeId) -> None:
        self.reply(candidate, str(self.purpose_for(candidate)), predecessor, *successors)

    def stabilize(self) -> NodeId:
        self.node.fire("stabilize")
        return self.pointers().successors[0]

    def reply(self, source: NodeId, purpose: str, predecessor: NodeId | None, *successors: NodeId) -> None:
        """A successor or a candidate replies."""
        before, event = self.pointers(), f"the reply from {source}"
        self.node.deliver(source, Reply(purpose, predecessor, successors))
        wanted = [source]
        for node in successors:
            if node == self.id or len(wanted) == self.r:
                break
            wanted.append(node)
        candidate = predecessor if predecessor and between(self.id, predecessor, source) else None
        expect(
            candidate not in self.pointers().successors[:1],
            f"after {event}, {self.id} has adopted {candidate}, but {candidate} may have failed",
            rule=Requirement("a candidate becomes the successor only after it has replied"),
        )
        ordered = takewhile(lambda pair: between(pair[0], pair[1], self.id), pairwise(wanted))
        within_one_turn = [source, *(node for _, node in ordered)]
        self.expect_pointers(event, [before.predecessor], [wanted, within_one_turn])
        expect(
            predecessor == self.id or (source, Notify()) in sent_by(self.node, Notify),
            f"{source} reported the predecessor {predecessor}, which may be out of date, "
            f"but does not learn that {self.id} claims that place",
            rule=Requirement("a node notifies a successor that does not report it as its predecessor"),
        )
        expect(
            candidate is None or self.purpose_for(candidate),
            f"{source} reported {candidate}, which is closer to {self.id}; even if {candidate} is alive, "
            f"it cannot become the successor in this round, because {self.id} awaits no such reply from it",
            rule=Requirement("a node queries a candidate that is closer than its successor"),
        )
        for peer, request in sent_by(self.node, Request):
            expect(
                peer == candidate or request.purpose not in SUCCESSOR_PURPOSES,
                f"after {event}, {self.id} sends {peer} a needless request: {peer} is not a candidate",
                rule=NO_NEEDLESS_REQUEST,
            )

    def notify(self, source: NodeId) -> None:
        (old, successors), claimant = self.pointers(), self.node.observe()["claimant"]
        self.node.deliver(source, Notify())
        event = f"a Notify from {source} (the predecessor was {old})"
        got = self.node.observe()["claimant"]
        if old and between(source, old, self.id) and source != old:
            self.expect_pointers(event, [old], [successors])
            expect(
                (old, "check_predecessor") in self.node.timers,
                f"after {event}, {self.id} would keep {old} even if it had failed: "
                f"no check of the predecessor can time out",
                rule=Requirement("a Notify from a more distant node starts a check of the predecessor"),
            )
            expect(
                got in (None, source, claimant),
                f"after {event}, self.claimant is {got}, which has not claimed the place of {old}",
                rule=CLAIMANT,
            )
            return
        self.expect_pointers(event, [source], [successors])
        if source == old:
            expect(
                not sent_by(self.node, Request),
                f"after {event}, {self.id} sent a needless request",
                rule=NO_NEEDLESS_REQUEST,
            )
            expect(
                got in (None, claimant),
                f"after {event}, self.claimant is {got}, which cannot replace {old} if {old} fails",
                rule=CLAIMANT,
            )

    def timeout(self, peer: NodeId, purpose: str) -> None:
        (predecessor, successors), claimant = self.pointers(), self.node.observe()["claimant"]
        self.node.fire((peer, purpose))
        event = f"the timeout of {purpose!r} to {peer}"
        without = [node for node in successors if node != peer] or successors
        must_advance = purpose == "stabilize" and peer == successors[0] and len(successors) > 1
        predecessors = [predecessor] if predecessor != peer else [None, claimant]
        if purpose != "check_predecessor":
            predecessors.insert(0, predecessor)
        self.expect_pointers(event, predecessors, [without] if must_advance else [successors, without])
        if must_advance:
            self.expect_request(event, successors[1], "stabilize")


def pointers_in(view: dict[str, Any]) -> Pointers:
    return Pointers(view["predecessor"], view["successors"])


class RandomSequence:
    """Replies and timeouts in any order, for `questions`. The first event also chooses the node and ring."""

    role = "NoRepairNode"

    def __init__(self, program: Program) -> None:
        self._program = program
        self._started: Member | None = None

    def reply(self, draw: Random) -> None:
        member = self._member(draw)
        if not (pending := self._pending(member)):
            return
        peer, purpose = draw.choice(pending)
        theirs = ideal_pointers(peer, draw.sample(NODES, draw.randint(2, 6)), member.r)["successors"]
        predecessor = draw.choice([None, *(node for node in NODES if node != peer)])
        if purpose == "check_predecessor" or between(member.id, member.pointers().successors[0], peer):
            member.node.deliver(peer, Reply(purpose, predecessor, theirs))
        else:
            member.reply(peer, purpose, predecessor, *theirs)

    reply_too = reply

    def timeout(self, draw: Random) -> None:
        member = self._member(draw)
        if not (pending := self._pending(member)):
            return
        if self.role == "ChordNode":
            member.timeout(*draw.choice(pending))
        else:
            member.node.fire(draw.choice(pending))

    def _member(self, draw: Random) -> Member:
        if self._started is None:
            ring, r = draw.sample(NODES, draw.randint(2, 5)), draw.randint(1, 5)
            pointers = ideal_pointers(ring[0], ring, r)
            self._started = Member(self._program, ring[0], r=r, role=self.role, **pointers)
        return self._started

    def _pending(self, member: Member) -> list[tuple[NodeId, str]]:
        return sorted(name for name in member.node.timers if name != "stabilize")


class RandomStabilizations(RandomSequence):
    def stabilize(self, draw: Random) -> None:
        self._member(draw).stabilize()

    stabilize_too = stabilize


class RandomNotifications(RandomSequence):
    def notify(self, draw: Random) -> None:
        member = self._member(draw)
        member.notify(draw.choice([node for node in NODES if node != member.id]))

    notify_too = notify


class RandomEvents(RandomStabilizations, RandomNotifications):
    role = "ChordNode"
