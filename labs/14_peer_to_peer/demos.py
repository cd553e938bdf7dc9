"""The experiments behind the figures and predictions of lab 14. Most run your own code."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from itertools import pairwise
from math import log2
from random import Random
from statistics import mean
from typing import Any

from checks import Ring, Starts, benchmark, listed, raise_errors, run_lookups
from checks_b_model import Members, ModelChecker, Result, difference_from_ideal
from checks_b_node import pointers_in
from checks_c_churn import Churn, StaticNetwork
from checks_c_kademlia import node_in, observe_lookups
from diagrams import PointerDiagram, RouteDiagram, TreeDiagram
from given import (
    FINGER_COUNT,
    RING_SIZE,
    SUCCESSOR_LIST_LENGTH,
    FindSuccessor,
    FindSuccessorReply,
    LookupNode,
    between,
    clockwise_distance,
    identifier_of,
)
from given_b_stabilization import ChordNode, Notify, PublishedNode, Reply, Request
from given_c_kademlia import FindNode, KademliaNode, Pong, by_distance
from given_steps import step_node

from labkit import CheckViolation, NodeId
from labkit import your_code as stopping_at_unwritten
from labkit.testing import LocalProgram, Trace, scripted

Rows = list[dict[str, Any]]


@contextmanager
def your_code() -> Iterator[None]:
    """Run a block that needs your exercises, and explain why it stopped if one is missing or wrong."""
    try:
        with stopping_at_unwritten():
            yield
    except CheckViolation as broken:
        print(f"Your code did not get through this experiment: {broken}\nPass the checks above first.")


# -- Chord lookups -------------------------------------------------------------------------------------


def example_lookup(starts: Starts) -> tuple[Ring, NodeId, int]:
    """Return the ring of 200 nodes, the origin and the key that the route diagrams share."""
    ring = Ring(Random(14).sample(range(RING_SIZE), 200), starts)
    return ring, ring.nodes[15], 52_500


def random_walk() -> RouteDiagram:
    """Forward a query to random neighbours until it reaches the node that is responsible for its key."""
    (ring, origin, key), draw = example_lookup(lambda _: ()), Random(3)
    neighbours = {node: draw.sample(ring.nodes, FINGER_COUNT) for node in ring.nodes}
    route = [origin]
    while route[-1] != ring.successor(key):
        route.append(draw.choice(neighbours[route[-1]]))
    return RouteDiagram("A random walk among 200 nodes", ring.nodes, route, key)


def normal_lookup() -> Trace:
    """An iterative lookup of key 54 in the ring n8, n21, n42, n51, n56, with successor lists of length 1."""
    request = FindSuccessor(0, 54, frozenset())
    replies = {"n42": ("n51", ("n51",)), "n51": (None, ("n56",)), "n56": ("n42", ("n8",))}
    messages: list[tuple[int, str, str, Any]] = []
    for number, (peer, fields) in enumerate(replies.items()):
        messages += [
            (10 * number, "n8", peer, request),
            (10 * number + 5, peer, "n8", FindSuccessorReply(0, *fields)),
        ]
    return scripted(("n8", *replies), messages)


def chord_route(starts: Starts) -> RouteDiagram:
    """Run your lookup code for the key of the random walk."""
    ring, origin, key = example_lookup(starts)
    (trace,) = run_lookups(LocalProgram.of(LookupNode), ring, origin, [key])
    return RouteDiagram("Your lookup among the same 200 nodes", ring.nodes, [origin, *trace.queried], key)


def hop_counts(size: int, starts: Starts) -> list[int]:
    """Return the hops of about 300 lookups with greedy routing."""
    ring, work = benchmark(size, starts)
    return [len(ring.route(origin, key)) - 1 for origin in work for key in work[origin]]


def hops_by_size(starts: Starts) -> Rows:
    tables: dict[str, Starts] = {"successors only": lambda _: (), "your fingers": starts}
    return [
        {"log2(nodes)": log2(size), "mean hops": mean(hop_counts(size, table)), "routing": name}
        for name, table in tables.items()
        for size in (8, 16, 32, 64, 128, 256, 512, 1024)
        if size <= 128 or table is starts
    ]


def longer_half(starts: Starts) -> Starts:
    """Return a finger table that has only the longer half of the fingers of `starts`."""

    def fewer(identifier: int) -> list[int]:
        ordered = sorted(starts(identifier), key=partial(clockwise_distance, identifier))
        return ordered[len(ordered) // 2 :]

    return fewer


def adjacent_crashes(starts: Starts, count: int) -> tuple[int, int, int]:
    """Crash adjacent nodes among 32 evenly spaced ones. Count correct, failed and wrong lookups of 128."""
    ring = Ring(range(0, RING_SIZE, RING_SIZE // 32), starts)
    crashed, keys = ring.nodes[10 : 10 + count], range(1, RING_SIZE, RING_SIZE // 128)
    traces = run_lookups(LocalProgram.of(LookupNode), ring, ring.nodes[0], keys, crashed)
    correct = sum(trace.result == ring.successor(trace.key, crashed) for trace in traces)
    failed = sum(trace.result is None for trace in traces)
    return correct, failed, len(traces) - correct - failed


# -- Chord stabilization -------------------------------------------------------------------------------


JOIN_MESSAGES = [
    (0, "n30", "n20", Request("join")),
    (5, "n20", "n30", Reply("join", "n10", ("n50", "n10"))),
    (15, "n30", "n50", Request("stabilize")),
    (20, "n50", "n30", Reply("stabilize", "n20", ("n10", "n20"))),
    (25, "n30", "n50", Notify()),
    (35, "n20", "n50", Request("stabilize")),
    (40, "n50", "n20", Reply("stabilize", "n30", ("n10", "n20"))),
    (45, "n20", "n30", Request("check_candidate")),
    (50, "n30", "n20", Reply("check_candidate", "n20", ("n50", "n10"))),
    (55, "n20", "n30", Notify()),
]


def normal_join() -> Trace:
    """n30 joins between n20 and n50, and then n30 and n20 stabilize."""
    return scripted(("n20", "n30", "n50"), JOIN_MESSAGES)


def published_join() -> Trace:
    """The same join in the published protocol, in which n20 adopts n30 at once."""
    return scripted(("n20", "n30", "n50"), [*JOIN_MESSAGES[:7], (45, "n20", "n30", Notify())])


def candidate_check() -> Trace:
    """Only the round of n20 from `normal_join`."""
    return scripted(("n20", "n50", "n30"), JOIN_MESSAGES[5:])


def published_with(*handlers: str) -> type[ChordNode]:
    """Return the published protocol with your versions of these handlers, such as "on_notify"."""
    return type("PartlyRepairedNode", (PublishedNode,), {name: getattr(ChordNode, name) for name in handlers})


def model_check(role: type[ChordNode], *, liveness: bool = True, **model: Any) -> Result:
    """Model-check a node class. `model` may set `nodes`, `initial`, `base` and `r`."""
    return ModelChecker(partial(step_node, role), **model).search(liveness=liveness, states_max=30_000)


def draw(result: Result) -> PointerDiagram | Result:
    """Draw the counterexample of a search, if it found one."""
    if not result.violated:
        return result
    frames = [
        (f"{number}. {label}" if 0 < number <= len(result.steps) else label, members)
        for number, (label, members) in enumerate(result.frames)
    ]
    return PointerDiagram(f"{result.violated.capitalize()} violation: {result.reason}", result.nodes, frames)


def first_wrapped_list(result: Result) -> str:
    """Describe the first successor list of a counterexample that goes around the ring and past its owner."""
    for step, (_, members) in enumerate(result.frames):
        for node, (_, successors) in members.items():
            if any(between(one, node, following) for one, following in pairwise(successors)):
                return (
                    f"After step {step}, the list of {node} ({listed(successors)}) goes past {node} itself."
                )
    return "No successor list goes past its owner."


def members_of(run: Any) -> Members:
    """Return the pointers of the live members of a simulation or a cluster."""
    views = {node: run.observe(node) for node in run.system.node_ids}
    return {node: pointers_in(view) for node, view in views.items() if view.get("is_member")}


def is_ideal(run: Any, size: int) -> bool:
    """Is this an ideal ring of `size` members?"""
    members = members_of(run)
    return len(members) == size and not difference_from_ideal(members, SUCCESSOR_LIST_LENGTH)


def draw_ring(run: Any, title: str) -> PointerDiagram:
    """Draw the current pointers of a simulation or a cluster."""
    members = members_of(run)
    label = "ideal ring" if len(members) > 1 and is_ideal(run, len(members)) else "not ideal"
    return PointerDiagram(title, run.system.node_ids, [(label, members)])


# -- Kademlia ------------------------------------------------------------------------------------------


def flood(role: type[KademliaNode]) -> tuple[int, int]:
    """Return the number of a node's old contacts before and after `flood_survivors`."""
    survives = flood_survivors(role)
    return len(survives), sum(survives)


def flood_survivors(role: type[KademliaNode], seed: int = 14) -> list[bool]:
    """Let 1,000 new identities contact one node of 500. Return which old contacts remain, closest first.

    The new identities arrive ten at a time, and then every pinged node responds.
    """
    draw = Random(seed)
    network = StaticNetwork(draw, 500)
    unused = sorted(set(range(RING_SIZE)) - set(network.identifiers))
    newcomers = [f"n{identifier}" for identifier in draw.sample(unused, 1000)]
    victim, old = network.nodes[0], network.contacts(network.nodes[0])
    node = LocalProgram.of(role).handle(role.__name__, victim, (), [*network.nodes, *newcomers], "flood")
    node.start({"contacts": old}, 1, 0)
    for number, newcomer in enumerate(newcomers, 1):
        raise_errors(victim, node.deliver(newcomer, FindNode(1, 0), 0))
        for contact in sorted(node.observe()["pings"]) if number % 10 == 0 else ():
            raise_errors(victim, node.deliver(contact, Pong(), 0))
    left = {contact for bucket in node.observe()["buckets"] for contact in bucket}
    return [contact in left for contact in by_distance(old, identifier_of(victim))]


def lookup_tree() -> TreeDiagram:
    """Run your lookup among 1,024 nodes, and mark the closest node that each round queried."""
    network, target = StaticNetwork(Random(14), 1024), 0b1011_0010_1101_0110
    origin = network.nodes[100]
    (lookup,) = observe_lookups(node_in(LocalProgram.of(KademliaNode), network, origin), network, [target])
    notes = {origin: "start"}
    for number in sorted(set(lookup.rounds.values())):
        queried = [node for node, round_number in lookup.rounds.items() if round_number <= number]
        notes.setdefault(by_distance(queried, target)[0], f"round {number}")
    title = f"Subtrees that contain the target {target:016b} ({len(lookup.rounds)} nodes queried)"
    return TreeDiagram(title, network.nodes, target, notes)


def churn(role: type[KademliaNode], k: int, lifetime_s: int, duration_s: int = 120) -> dict[str, Any]:
    """Run 30 nodes that store 10 values under churn, and return one row for a chart."""
    run = Churn(
        LocalProgram.of(role), role.__name__, Random(14), size=30, keys=10, k=k, lifetime_s=lifetime_s
    )
    rate = run.success_rate(duration_s)
    return {"k": k, "mean lifetime (s)": lifetime_s, "successful gets (%)": 100 * rate, "events": run.events}
