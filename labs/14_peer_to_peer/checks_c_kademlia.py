"""Public checks for lab 14c. The grader runs most of them with other seeds and adds hidden checks."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from random import Random
from statistics import mean
from typing import Any

from checks import listed, new_case, sent_by, without_steps
from checks_c_churn import SMALL, Churn, StaticNetwork, contacts_of
from checks_c_handoff import RandomReplication, Replica, expect_handoff, expect_republishing
from given import RING_SIZE
from given_c_kademlia import ALPHA, FindNode, FindNodeReply, K, Ping, Pong, by_distance, xor_distance

from labkit import NodeId, Requirement, checks, expect, expect_equal, model_based_test, seeded_random
from labkit.testing import NodeHarness, Program, trial

NODE_STATE = "Maymounkov and Mazières 2002, section 2.2"
PROTOCOL = "Maymounkov and Mazières 2002, section 2.3"
REPUBLISHING = "Maymounkov and Mazières 2002, section 2.5"
STEPS_SHOWN = 6
"""A counterexample keeps only the last steps of a lookup, because each one adds a node to its diagram."""

FINISHES = Requirement(
    "a lookup finishes exactly when the k closest candidates have replied", source=PROTOCOL
)


# -- 14.7 k-buckets ------------------------------------------------------------------------------------


class RoutingTable:
    """Node n5 under test. Each method sends it an event, and compares its buckets before and after."""

    def __init__(self, program: Program, k: int, *contacts: NodeId) -> None:
        self.k, self.node = k, new_case(program, "KademliaNode", "n5", SMALL, k=k, contacts=contacts)

    def hear(self, contact: NodeId, message: Any = None) -> None:
        before, index = self._buckets(contact)
        was_pinged = dict(self.node.observe()["pings"])
        self.node.deliver(contact, message or Pong())
        old, event = before[index], f"a message from {contact}"
        if contact in old or len(old) < self.k:
            self._expect(
                "update_bucket", event, before, index, (*(node for node in old if node != contact), contact)
            )
            expect(
                not sent_by(self.node, Ping),
                f"after {event}, n5 sent a ping, but it had room for {contact}",
                look_at="update_bucket",
                rule=Requirement(
                    "a node pings only when a new contact finds its bucket full", source=NODE_STATE
                ),
            )
            return
        self._expect("update_bucket", event, before, index, old)
        pings = dict(self.node.observe()["pings"])
        pinged = [peer for peer, _ in sent_by(self.node, Ping)]
        is_new = old[0] not in was_pinged
        expect(
            pinged == [old[0]] * is_new and (not is_new or pings.get(old[0]) == contact),
            f"after {event}, whose bucket is full, n5 pinged {listed(pinged)}; "
            f"call only self.ping({old[0]!r}, {contact!r})",
            look_at="update_bucket",
            rule=Requirement(
                "a newcomer to a full bucket causes one ping, to the oldest contact", source=NODE_STATE
            ),
        )

    def ping_timeout(self, contact: NodeId) -> None:
        before, index = self._buckets(contact)
        newcomer = dict(self.node.observe()["pings"])[contact]
        self.node.fire((contact, "ping"))
        wanted = tuple(dict.fromkeys(node for node in (*before[index], newcomer) if node != contact))[
            : self.k
        ]
        event = f"the timeout of the ping to {contact} (newcomer: {newcomer})"
        self._expect("on_ping_timeout", event, before, index, wanted)

    def lookup_timeout(self, contact: NodeId) -> None:
        """A request of an earlier lookup times out, so the given code removes the contact."""
        self.node.timers[contact, "find_node", 0] = (0, 0)
        self.node.fire((contact, "find_node", 0))

    def _buckets(self, contact: NodeId) -> tuple[tuple[tuple[NodeId, ...], ...], int]:
        return self.node.observe()["buckets"], xor_distance("n5", contact).bit_length() - 1

    def _expect(
        self, handler: str, event: str, before: Sequence[Any], changed: int, wanted: tuple[NodeId, ...]
    ) -> None:
        for index, (old, got) in enumerate(zip(before, self.node.observe()["buckets"], strict=True)):
            new = wanted if index == changed else old
            was = f"with k = {self.k}, bucket {index} was [{listed(old)}]"
            expect_equal(
                got,
                new,
                f"{was}. After {event}, it is wrong",
                look_at=handler,
                rule=Requirement(
                    "each event leaves the right contacts in each bucket, oldest first", source=NODE_STATE
                ),
            )


@checks("14.7", "a bucket is ordered from the least to the most recently seen contact", points=2)
def bucket_order(program: Program) -> None:
    table = RoutingTable(program, 3)
    for contact in ("n20", "n17", "n20", "n4", "n9", "n30", "n20", "n20", "n17", "n12", "n0"):
        table.hear(contact)


@checks("14.7", "a full bucket keeps a contact that responds", points=2, source=NODE_STATE)
def keeps_live_contacts(program: Program) -> None:
    for k in (2, 1, 8):
        old = SMALL[16 : 16 + k]
        table = RoutingTable(program, k, *old)
        for newcomer, oldest in zip(("n30", "n29", "n30"), old * 3, strict=False):
            table.hear(newcomer, FindNode(1, 0))
            table.hear("n31")
            table.hear(oldest)


@checks("14.7", "a contact that does not respond is replaced", points=2, source=NODE_STATE)
def replaces_failed_contacts(program: Program) -> None:
    for k in (2, 1, 4):
        old = SMALL[16 : 16 + k]
        table = RoutingTable(program, k, *old)
        for newcomer, oldest in zip(("n30", "n29"), old, strict=False):
            table.hear(newcomer)
            table.ping_timeout(oldest)


@checks("14.7", "a bucket may change while a ping is in flight", points=1)
def bucket_changes_during_ping(program: Program) -> None:
    for removed, added in (("n16", ["n31"]), ("n17", ["n30"]), ("n16", []), ("n16", ["n30", "n17"])):
        table = RoutingTable(program, 3, "n16", "n17", "n18")
        table.hear("n30")
        table.lookup_timeout(removed)
        for contact in added:
            table.hear(contact)
        table.ping_timeout("n16")


class RandomContacts:
    """Messages and timeouts in any order, for `questions`."""

    def __init__(self, program: Program) -> None:
        self._table = RoutingTable(program, 3, "n16", "n17", "n8", "n9")

    def hear(self, draw: Random) -> None:
        self._table.hear(draw.choice(SMALL[11:22]))

    hear_too = hear_again = hear

    def ping_timeout(self, draw: Random) -> None:
        if pings := self._table.node.observe()["pings"]:
            self._table.ping_timeout(draw.choice(pings)[0])

    def lookup_timeout(self, draw: Random) -> None:
        self._table.lookup_timeout(draw.choice(SMALL[11:22]))


@checks("14.7", "the buckets are correct after random sequences of events", points=1)
def random_bucket_events(program: Program) -> None:
    model_based_test(program, RandomContacts, nodes=15, longest=60)


# -- 14.8 Node lookups ---------------------------------------------------------------------------------


class ObservedLookup:
    """One lookup, as the network sees it. Each reaction of the node is checked against the requirements."""

    def __init__(self, node: NodeHarness, network: StaticNetwork, target: int, alpha: int) -> None:
        self.node, self.network, self.target, self.alpha = node, network, target, alpha
        self.candidates, self.replied = {node.id, *contacts_of(node)}, {node.id}
        self.in_flight: dict[NodeId, FindNode] = {}
        self.rounds: dict[NodeId, int] = {}
        self.limit, self.about = alpha, f"the lookup of {target} (k = {network.k}, alpha = {alpha})"
        self.operation = node.invoke("find_node", target)
        self._check_reaction(0)

    @property
    def is_finished(self) -> bool:
        return self.operation.id in self.node.ended

    def respond(self, peer: NodeId, crashed: Collection[NodeId]) -> None:
        """Let a request in flight get its reply, or time out."""
        request, best = self.in_flight.pop(peer), self.network.closest(self.target, self.candidates)[0]
        if peer in crashed:
            self.candidates.remove(peer)
            self.node.fire((peer, "find_node", request.lookup_id))
        else:
            closest = self.network.closest(self.target, set(self.network.contacts(peer)) - {self.node.id})
            self.replied.add(peer)
            self.candidates.update(node for node in closest if node not in self.rounds)
            self.node.deliver(peer, FindNodeReply(request.lookup_id, closest, None))
        if all(
            xor_distance(node, self.target) >= xor_distance(best, self.target) for node in self.candidates
        ):
            self.limit = max(self.alpha, self.network.k)
        self._check_reaction(self.rounds[peer])

    def _check_reaction(self, round_number: int) -> None:
        shortlist = self.network.closest(self.target, self.candidates)
        missing = [node for node in shortlist if node not in self.replied]
        unqueried, was_idle = [node for node in missing if node not in self.rounds], not self.in_flight
        sent = sent_by(self.node, FindNode)
        for peer, request in sent:
            expect(
                peer not in self.rounds,
                f"{self.about} queries {peer} twice",
                rule=Requirement("a lookup queries each node at most once", source=PROTOCOL),
            )
            expect(
                peer != self.node.id,
                f"{self.about} queries its own node, which counts as having replied",
                rule=Requirement("a lookup does not query its own node", source=PROTOCOL),
            )
            self.in_flight[peer], self.rounds[peer] = request, round_number + 1
            expect(
                peer in shortlist,
                f"{self.about} queries {peer} needlessly: the closest known nodes that have not failed are "
                f"{listed(shortlist)}",
                rule=Requirement(
                    "a lookup queries only the k closest candidates that have not failed", source=PROTOCOL
                ),
            )
        count = len(self.in_flight)
        expect(
            count <= self.limit,
            f"{self.about} has {count} requests in flight; the limit is {self.limit}",
            rule=Requirement("a lookup stays within its limit of requests in flight", source=PROTOCOL),
        )
        if self.is_finished:
            got = self.node.ended[self.operation.id][1]
            expect(
                not missing, f"{self.about} finished without a reply from {listed(missing)}", rule=FINISHES
            )
            expect_equal(
                got,
                shortlist,
                f"{self.about} did not return the closest nodes in order",
                rule=Requirement(
                    "a lookup returns the k closest live candidates, closest first", source=PROTOCOL
                ),
            )
        elif was_idle:
            least = min(self.alpha, len(unqueried))
            expect(
                missing,
                f"{self.about} has a reply from each of the closest nodes, but does not finish",
                rule=FINISHES,
            )
            expect(
                count >= least,
                f"{self.about} had no request in flight and sent {count}; expected {least}",
                rule=Requirement(
                    "a lookup queries alpha candidates in parallel, or all that remain", source=PROTOCOL
                ),
            )


def observe_lookups(
    node: NodeHarness,
    network: StaticNetwork,
    targets: Sequence[int],
    draw: Random | None = None,
    crashed: Collection[NodeId] = (),
) -> list[ObservedLookup]:
    """Run concurrent lookups to their end. Requests are answered in order, or randomly if `draw` is given."""
    alpha = node.observe()["alpha"]
    lookups = [ObservedLookup(node, network, target, alpha) for target in targets]
    while running := [lookup for lookup in lookups if not lookup.is_finished]:
        for lookup in running:
            peers = list(lookup.in_flight)
            del trial().taken[: 1 - STEPS_SHOWN]
            lookup.respond(draw.choice(peers) if draw else peers[0], crashed)
    return lookups


def node_in(program: Program, network: StaticNetwork, name: NodeId, alpha: int = ALPHA) -> NodeHarness:
    settings = {"k": network.k, "alpha": alpha, "contacts": network.contacts(name)}
    return new_case(program, "KademliaNode", name, network.nodes, **settings)


def expect_lookups(
    program: Program, draw: Random, size: int, k: int, alpha: int, *, failures: int = 0, concurrent: int = 1
) -> None:
    """Run several lookups on one node, the last one for its own identifier."""
    network = StaticNetwork(draw, size, k)
    origin, *crashed = draw.sample(network.nodes, 1 + failures)
    node = node_in(program, network, origin, alpha)
    for target in (*draw.sample(range(RING_SIZE), 3), xor_distance(origin, 0)):
        observe_lookups(
            node, network, [target, *draw.sample(range(RING_SIZE), concurrent - 1)], draw, crashed
        )


@checks("14.8", "a lookup finds the k closest nodes, in parallel and without needless requests", points=3)
def lookup_converges(program: Program) -> None:
    for size, k, alpha in ((30, 3, 2), (60, 4, 3), (60, 4, 1), (3, 4, 3), (1, 2, 2), (200, 8, 3), (30, 2, 4)):
        expect_lookups(program, Random(size), size, k, alpha)


@checks("14.8", "failed nodes do not count towards the k closest", points=2, source=PROTOCOL)
def lookup_skips_failed_nodes(program: Program) -> None:
    for size, k, alpha, failures in ((30, 3, 2, 10), (60, 4, 3, 30), (6, 4, 3, 5)):
        expect_lookups(program, Random(size), size, k, alpha, failures=failures)


@checks("14.8", "concurrent node lookups are independent", points=1)
def concurrent_node_lookups(program: Program) -> None:
    expect_lookups(program, Random(1), 40, 3, 2, failures=4, concurrent=3)
    for seed in range(6):  # lookups for nearby targets meet the same nodes, both live and failed
        draw = Random(seed)
        network, target = StaticNetwork(draw, 40, 4), draw.randrange(RING_SIZE)
        *others, origin = by_distance(network.nodes, target)
        node = node_in(program, network, origin, 1 + seed % 3)
        for crashed in (draw.sample(others[:8], 4), ()):
            observe_lookups(node, network, [target, target, target ^ 1], draw, crashed)


# -- 14.9 Replication ----------------------------------------------------------------------------------


@checks("14.9", "a new contact gets the values that it is responsible for", points=3, source=REPUBLISHING)
def hands_off_values(program: Program) -> None:
    expect_handoff(program, 2, (), ("n28", "n4", "n12", "n7", "n20", "n0"))
    expect_handoff(program, 1, ("n28",), ("n12", "n4", "n0", "n7"))
    expect_handoff(program, 3, ("n28", "n9"), ("n1", "n6", "n15", "n2", "n4", "n23"))


@checks(
    "14.9", "in every period, each value is either received or republished", points=3, source=REPUBLISHING
)
def republishes_values(program: Program) -> None:
    expect_republishing(program, [(), (), (3,), (), (9, 20), (9,), (3, 9, 20), ()])


@checks("14.9", "handoff and republishing do not depend on earlier events", points=2, source=REPUBLISHING)
def repeated_replication(program: Program) -> None:
    replica = Replica(program, 2, ("n28",), (4, 7))
    for _ in range(2):
        replica.store("n28", 5)
        replica.hear("n12")
        replica.lose("n12")
        replica.republish()
    model_based_test(program, RandomReplication, nodes=30, longest=50)


# -- 14.K Large networks and churn ---------------------------------------------------------------------


@checks("14.K", "lookups among 1,024 nodes find exactly the k closest", points=2, source=PROTOCOL)
def exact_lookups(program: Program) -> None:
    draw, lookups = seeded_random(), []
    network = StaticNetwork(draw, 1024)
    with without_steps():
        for origin in draw.sample(network.nodes, 10):
            node = node_in(program, network, origin)
            lookups += observe_lookups(node, network, draw.sample(range(RING_SIZE), 10))
    for lookup in lookups:
        got, wanted = lookup.node.ended[lookup.operation.id][1], network.closest(lookup.target)
        expect_equal(got, wanted, f"{lookup.about} did not return the closest nodes in order")
    queried, rounds = (
        mean(len(one.rounds) for one in lookups),
        mean(max(one.rounds.values()) for one in lookups),
    )
    trial().evidence.append(f"100 lookups; on average {queried:.1f} nodes queried in {rounds:.1f} rounds")


@checks(
    "14.K",
    "at least 90% of gets find their value under churn",
    points=3,
    source=REPUBLISHING,
    not_shown="message loss, partitions or malicious nodes",
    fixed_seed=True,
)
def survives_churn(program: Program) -> None:
    churn = Churn(program, "KademliaNode", seeded_random(), size=40, keys=12, k=K, lifetime_s=120)
    rate = churn.success_rate(480)
    found = f"{rate:.0%} of gets succeeded while {churn.joins} nodes left a network of 40 and others joined"
    expect(rate >= 0.9, f"only {found}")
    trial().evidence.append(found)
