"""Drives one Kademlia node through events, and checks each reaction against exercise 14.9."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from checks import listed, new_case, sent_by
from checks_c_churn import SMALL, contacts_of
from given_c_kademlia import FindNode, FindNodeReply, Pong, Store, by_distance, xor_distance

from labkit import CheckViolation, NodeId, Requirement, expect
from labkit.testing import Program


class Replica:
    """Node n5 under test, which holds values for `keys`. Each method sends it an event."""

    def __init__(self, program: Program, k: int, contacts: Sequence[NodeId], keys: Sequence[int]) -> None:
        self.k, self.values = k, {key: f"value {key}" for key in keys}
        self.received: set[int] = set()
        self.stores = 0
        settings = {"k": k, "contacts": contacts, "values": tuple(self.values.items())}
        self.node = new_case(program, "KademliaNode", "n5", SMALL, **settings)

    def hear(self, contact: NodeId) -> None:
        before = contacts_of(self.node)
        self.node.deliver(contact, Pong())
        self._expect_handoff(before)

    def ping_timeout(self, contact: NodeId) -> None:
        before = contacts_of(self.node)
        self.node.fire((contact, "ping"))
        self._expect_handoff(before)

    def lose(self, contact: NodeId) -> None:
        """A request of an earlier lookup times out, so the given code removes the contact."""
        self.node.timers[contact, "find_node", 0] = (0, 0)
        self.node.fire((contact, "find_node", 0))

    def store(self, contact: NodeId, key: int) -> None:
        """A known contact sends a new value."""
        self.stores += 1
        self.values[key] = f"value {key}.{self.stores}"
        self.received.add(key)
        self.node.deliver(contact, Store(key, self.values[key]))

    def republish(self) -> None:
        """Fire the timer and answer the lookups. They send requests if k > 1 and there is a contact."""
        self.node.fire("republish")
        requests = sent_by(self.node, FindNode)
        missing = sorted(self.values.keys() - self.received - {request.target for _, request in requests})
        expect(
            not missing,
            f"n5 did not publish the keys {listed(missing)}, which got no Store in this period",
            look_at="republish",
            rule=Requirement("in every period, each value is either received or republished"),
        )
        self.received.clear()
        while requests:
            peer, request = requests.pop()
            self.node.deliver(peer, FindNodeReply(request.lookup_id, (), None))
            requests += sent_by(self.node, FindNode)
        self._expect_values()

    def _expect_handoff(self, before: Sequence[NodeId]) -> None:
        known, stores = ["n5", *contacts_of(self.node)], sent_by(self.node, Store)
        newcomer = next((node for node in known[1:] if node not in before), None)
        if newcomer is None:
            return
        for peer, store in stores:
            valid = peer == newcomer and self.values.get(store.key) == store.value
            expect(
                valid,
                f"n5 sent {store} to {peer}; send only its own pairs, and only to {newcomer}",
                look_at="on_new_contact",
                rule=Requirement("a handoff sends only stored pairs, and only to the new contact"),
            )
        for key, value in self.values.items():
            closest = by_distance(known, key)[: self.k]
            about = f"the {self.k} closest nodes that n5 knows for key {key} are {listed(closest)}"
            if (newcomer, Store(key, value)) in stores:
                useful = newcomer in closest or xor_distance(newcomer, key) < xor_distance("n5", key)
                expect(
                    useful,
                    f"{about}, but it sent the value to {newcomer}, which is farther away",
                    look_at="on_new_contact",
                    rule=Requirement("a new contact gets no value whose key is too far from it"),
                )
            elif newcomer in closest and by_distance(set(known) - {newcomer}, key)[0] == "n5":
                raise CheckViolation(
                    f"{about}, but it did not send the value to the new contact {newcomer}",
                    look_at="on_new_contact",
                    rule=Requirement("a new contact gets the values that it is responsible for"),
                )
        self._expect_values()

    def _expect_values(self) -> None:
        held = dict(self.node.observe()["values"])
        changed = [key for key, value in self.values.items() if held.get(key) != value]
        expect(
            not changed,
            f"n5 has deleted or changed its replicas of the keys {listed(changed)}",
            look_at="every line that changes self.values",
            rule=Requirement("a node keeps its replicas unchanged until a Store replaces them"),
        )


def expect_handoff(program: Program, k: int, contacts: Sequence[NodeId], newcomers: Sequence[NodeId]) -> None:
    """Node n5 holds several values, and hears from the newcomers in turn."""
    replica = Replica(program, k, contacts, (0, 4, 7, 13, 22))
    for newcomer in newcomers:
        replica.hear(newcomer)


def expect_republishing(program: Program, periods: Sequence[Sequence[int]]) -> None:
    """In each period, n5 receives a Store for the listed keys, and then its republish timer fires."""
    replica = Replica(program, 2, ("n4", "n17", "n21"), (3, 20))
    for received in periods:
        for key in received:
            replica.store("n4", key)
        replica.republish()


class RandomReplication:
    """Contacts come and go while values arrive and are republished, for `questions`.

    n28 is alone in its bucket and never leaves, so there is always a node to query.
    """

    contacts = ("n0", "n1", "n2", "n6", "n9", "n12", "n14")

    def __init__(self, program: Program) -> None:
        self._replica = Replica(program, 2, ("n28",), (4, 13))

    def hear(self, draw: Random) -> None:
        self._replica.hear(draw.choice(self.contacts))

    hear_too = hear

    def lose(self, draw: Random) -> None:
        self._replica.lose(draw.choice(self.contacts))

    def ping_timeout(self, draw: Random) -> None:
        if pings := self._replica.node.observe()["pings"]:
            self._replica.ping_timeout(draw.choice(pings)[0])

    def store(self, draw: Random) -> None:
        self._replica.store("n28", draw.choice((0, 4, 7, 13, 22)))

    def republish(self, draw: Random) -> None:
        self._replica.republish()
