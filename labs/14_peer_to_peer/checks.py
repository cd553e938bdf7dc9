"""Public checks for lab 14a. The grader runs them with other seeds and adds hidden checks."""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import combinations
from math import log2
from random import Random
from statistics import mean
from typing import Any

from given import FINGER_COUNT, RING_SIZE, SUCCESSOR_LIST_LENGTH, FindSuccessor, between, identifier_of
from given import clockwise_distance as distance

from labkit import CheckViolation, NodeId, Requirement, checks, expect, node_harness, seeded_random
from labkit.testing import NodeHarness, Program, Unwritten, trial

KEY_LOCATION = "Stoica et al. 2001, section 4.3"
FAILURES = "Stoica et al. 2001, section 5.2"
SIZES = (16, 64, 256, 1024, 4096)
EIGHT = (0, 90, 8_000, 20_000, 33_000, 47_000, 60_000, RING_SIZE - 1)

Starts = Callable[[int], Iterable[int]]


def new_case(
    program: Program, role: str, node: NodeId, others: Iterable[NodeId], **storage: Any
) -> NodeHarness:
    """Start one node that can send to `others`. A counterexample begins here."""
    trial().taken.clear()
    return node_harness(
        program, role, node, clients=[other for other in others if other != node], storage=storage
    )


def raise_errors(node: NodeId, effects: Iterable[tuple[Any, ...]]) -> None:
    """Report a handler that raised an exception or is not written."""
    for effect in effects:
        if effect[0] == "unwritten":
            raise Unwritten(effect[1])
        if effect[0] == "error":
            raise CheckViolation(
                f"{node} raised {effect[1]}", rule=Requirement("a handler raises no exception")
            )


@contextmanager
def without_steps() -> Iterator[None]:
    """Report a failure by its message alone, because a diagram of this many nodes is unreadable."""
    try:
        yield
    finally:
        trial().taken.clear()


def sent_by(node: NodeHarness, kind: type) -> list[tuple[NodeId, Any]]:
    """Return the messages of one class that the node's latest handler sent, with their receivers."""
    return [(e[1], e[2]) for e in node.effects if e[0] == "send" and isinstance(e[2], kind)]


def listed(nodes: Iterable[Any]) -> str:
    return ", ".join(map(str, nodes)) or "none"


class Ring:
    """A global view of an ideal ring, in which each finger is the successor of its start."""

    def __init__(self, identifiers: Iterable[int], starts: Starts, r: int = SUCCESSOR_LIST_LENGTH) -> None:
        self.identifiers = sorted(identifiers)
        self.nodes = [f"n{identifier}" for identifier in self.identifiers]
        self._starts, self._r = starts, min(r, len(self.nodes) - 1)
        self._tables: dict[NodeId, dict[str, tuple[NodeId, ...]]] = {}

    def successor(self, key: int, crashed: Collection[NodeId] = ()) -> NodeId:
        """Return the first live node at or after `key`."""
        index = bisect_left(self.identifiers, key)
        while self.nodes[index % len(self.nodes)] in crashed:
            index += 1
        return self.nodes[index % len(self.nodes)]

    def table(self, node: NodeId) -> dict[str, tuple[NodeId, ...]]:
        """Return the successor list and the fingers of a node."""
        if node not in self._tables:
            index = bisect_left(self.identifiers, identifier_of(node))
            successors = tuple(self.nodes[(index + step + 1) % len(self.nodes)] for step in range(self._r))
            fingers = tuple(map(self.successor, self._starts(identifier_of(node))))
            self._tables[node] = {"successors": successors, "fingers": fingers}
        return self._tables[node]

    def route(self, origin: NodeId, key: int) -> list[NodeId]:
        """Return the nodes on the greedy route from `origin` to the node responsible for `key`."""
        route, goal = [origin], (key - 1) % RING_SIZE
        while True:
            table = self.table(route[-1])
            best = min((route[-1], *table["successors"], *table["fingers"]), key=lambda n: distance(n, goal))
            if best == route[-1]:
                return [*route, table["successors"][0]]
            route.append(best)

    def survives(self, crashed: Collection[NodeId]) -> bool:
        """Does every live node still have a live successor in its list?"""
        down = [node in crashed for node in self.nodes] * 2
        return not any(all(down[index : index + self._r]) for index in range(len(self.nodes)))


def benchmark(size: int, starts: Starts) -> tuple[Ring, dict[NodeId, list[int]]]:
    """Return a ring and 300 or more lookups, by origin. They are the same for every seed."""
    draw = Random(size)
    ring = Ring(draw.sample(range(RING_SIZE), size), starts)
    origins = draw.sample(ring.nodes, min(size, 30))
    count = -(-300 // len(origins))
    return ring, {origin: [draw.randrange(RING_SIZE) for _ in range(count)] for origin in origins}


@dataclass
class Trace:
    """What one lookup did: every request that it sent, those that timed out, and its result."""

    origin: NodeId
    key: int
    queried: list[NodeId] = field(default_factory=list)
    timed_out: list[NodeId] = field(default_factory=list)
    result: NodeId | None = None
    advice: str = ""
    """Where to look if the route or the result is wrong."""

    def __str__(self) -> str:
        route = [f"{node} (timeout)" if node in self.timed_out else node for node in self.queried[-8:]]
        return f"{self.origin}'s lookup of key {self.key} (latest requests: {listed(route)})"


def run_lookups(
    program: Program,
    ring: Ring,
    origin: NodeId,
    keys: Sequence[int],
    crashed: Collection[NodeId] = (),
    crash_after_reply: Sequence[NodeId] = (),
    *,
    running: NodeHarness | None = None,
) -> list[Trace]:
    """Run concurrent lookups at `origin`. The program's own code answers for the other nodes.

    A node that is listed n times in `crash_after_reply` crashes after its nth reply in a lookup.
    `running` is the origin, if it has already been started.
    """
    node = running or new_case(program, "LookupNode", origin, ring.nodes, **ring.table(origin))
    traces: dict[int, Trace] = {}
    down = set(crashed)
    # After a timeout, even one in another lookup, all three functions are suspects.
    may_time_out = bool(crashed or crash_after_reply or running)
    advice = "" if may_time_out else "on_lookup_reply, and the next hops from closest_preceding_node"
    requests: deque[tuple[NodeId, FindSuccessor]] = deque()

    def note_progress(lookup_id: int, handler: str) -> None:
        trace, sent = traces[lookup_id], sent_by(node, FindSuccessor)
        if lookup_id in node.ended:
            trace.result = node.ended[lookup_id][1]
        elif not sent:
            raise CheckViolation(
                f"{trace} is stuck: the handler called neither self.query nor self.finish",
                look_at=handler,
                rule=Requirement(
                    "after each reply or timeout, a lookup queries a node or finishes", source=KEY_LOCATION
                ),
            )
        for peer, request in sent:
            if peer in trace.timed_out:
                raise CheckViolation(
                    f"{trace} queries {peer} again, although {peer} has already timed out",
                    rule=Requirement(
                        "a lookup does not query a node again after it has timed out", source=KEY_LOCATION
                    ),
                )
            if trace.queried.count(peer) > 3 + 2 * len(trace.timed_out):
                raise CheckViolation(
                    f"{trace} is in a loop: it keeps querying {peer}",
                    look_at=trace.advice,
                    rule=Requirement("every lookup terminates", source=KEY_LOCATION),
                )
            trace.queried.append(peer)
            requests.append((peer, request))

    for key in keys:
        lookup_id = node.invoke("lookup", key).id
        traces[lookup_id] = Trace(origin, key, advice=advice)
        note_progress(lookup_id, "on_lookup_reply")
    while requests:
        peer, request = requests.popleft()
        if peer in down:
            traces[request.lookup_id].timed_out.append(peer)
            node.fire((peer, "lookup", request.lookup_id))
            handler = "on_lookup_timeout, and on_lookup_reply if the node queries itself"
        else:
            node.deliver(peer, reply_of(program, peer, ring.table(peer), origin, request))
            if traces[request.lookup_id].queried.count(peer) == crash_after_reply.count(peer):
                down.add(peer)
            handler = "on_lookup_reply"
        note_progress(request.lookup_id, handler)
    return list(traces.values())


def reply_of(program: Program, node: NodeId, table: dict[str, Any], source: NodeId, request: Any) -> Any:
    """Return the reply of a node with this routing table."""
    event = ("deliver", source, request)
    _, effects = program.call("step_node", "LookupNode", node, (source,), tuple(table.items()), None, event)
    raise_errors(node, effects)
    return next(effect[2] for effect in reversed(effects) if effect[0] == "send")


def expect_result(ring: Ring, trace: Trace, crashed: Collection[NodeId] = ()) -> None:
    wanted = ring.successor(trace.key, crashed)
    if trace.result != wanted and (trace.result is not None or ring.survives(crashed)):
        state = " which has crashed," if trace.result in crashed else ""
        raise CheckViolation(
            f"{trace} returned {trace.result},{state} but the responsible node is {wanted}",
            look_at=trace.advice,
            rule=Requirement(
                "a lookup returns the live node that is responsible for the key", source=KEY_LOCATION
            ),
        )


def expect_hops(size: int, hops: Sequence[int], look_at: str = "") -> None:
    mean_limit, limit = 0.75 * log2(size) + 1, 2 * log2(size)
    found = f"on {size:,} nodes, lookups take {mean(hops):.2f} hops on average and {max(hops)} at most"
    expect(
        mean(hops) <= mean_limit and max(hops) <= limit,
        f"{found}; the limits are {mean_limit:g} and {limit:g}",
        look_at=look_at,
    )
    trial().evidence.append(found)


# -- 14.1 Finger tables --------------------------------------------------------------------------------


def starts_of(program: Program) -> Starts:
    """Return the program's finger_starts, with its result validated."""

    def starts(identifier: int) -> tuple[int, ...]:
        found, call = program.call("finger_starts", identifier), f"finger_starts({identifier})"
        expect(
            isinstance(found, tuple),
            f"{call} returned {found}; return a list of integers",
            rule=valid_finger_starts,
        )
        expect(
            len(found) <= FINGER_COUNT,
            f"{call} has {len(found)} entries; the limit is {FINGER_COUNT}",
            rule=valid_finger_starts,
        )
        for start in found:
            valid = type(start) is int and 0 <= start < RING_SIZE
            expect(
                valid,
                f"{call} contains {start!r}; identifiers are integers from 0 to {RING_SIZE - 1}",
                rule=valid_finger_starts,
            )
        return tuple(found)

    return starts


@checks("14.1", "the finger starts are identifiers, and fit in the table", points=1, source=KEY_LOCATION)
def valid_finger_starts(program: Program) -> None:
    for identifier in (*EIGHT, RING_SIZE // 2):
        starts_of(program)(identifier)


@checks("14.1", "the number of hops grows logarithmically", points=3, source=KEY_LOCATION)
def logarithmic_hops(program: Program) -> None:
    for size in SIZES:
        ring, work = benchmark(size, starts_of(program))
        hops = [len(ring.route(origin, key)) - 1 for origin in work for key in work[origin]]
        expect_hops(size, hops, look_at="the clockwise distances from the identifier to its finger starts")


# -- 14.2 Lookups --------------------------------------------------------------------------------------


def expect_next_hop(
    program: Program, node: NodeId, table: dict[str, Any], key: int, failed: Collection[NodeId] = ()
) -> None:
    """The next hop must precede the key, and no usable node may lie between it and the key."""
    hop = reply_of(program, node, table, "n1", FindSuccessor(0, key, frozenset(failed))).next_hop
    usable = [other for other in (*table["successors"], *table["fingers"]) if other not in failed]
    about = (
        f"{node} has the successors {listed(table['successors'])} and the fingers {listed(table['fingers'])}."
        f" For key {key} (failed: {listed(sorted(failed))}), closest_preceding_node returned {hop}"
    )
    if hop is not None:
        expect(
            hop in usable,
            f"{about}, which has failed or is not in its tables",
            look_at="closest_preceding_node",
        )
        expect(
            between(node, hop, key),
            f"{about}, which is not strictly between {node} and the key",
            look_at="closest_preceding_node",
        )
    for other in usable:
        expect(
            not between(hop or node, other, key),
            f"{about}, but {other} precedes the key more closely",
            look_at="closest_preceding_node",
        )


def sample_starts(identifier: int) -> list[int]:
    """Fingers for small rings, in no particular order."""
    return [(identifier + offset) % RING_SIZE for offset in (30_000, 5, 50_000, 12_000)]


def keys_around(identifiers: Iterable[int]) -> list[int]:
    return [(identifier + offset) % RING_SIZE for identifier in identifiers for offset in (-1, 0, 1)]


@checks("14.2", "the next hop is the known node that most closely precedes the key", points=2)
def closest_preceding(program: Program) -> None:
    tables: list[dict[str, Any]] = [
        {"successors": ("n60000",), "fingers": ()},
        {"successors": ("n60000",), "fingers": ("n8000",)},
        {"successors": ("n60000", "n0", "n90"), "fingers": ("n20000", "n47000", "n0", "n33000", "n0")},
    ]
    for table in tables:
        for key in keys_around(EIGHT):
            for failed in ((), ("n0",), ("n60000", "n33000", "n20000")):
                expect_next_hop(program, "n47000", table, key, failed)


@checks("14.2", "a lookup follows the next hops to the responsible node", points=2, source=KEY_LOCATION)
def finds_responsible_node(program: Program) -> None:
    for ring in (
        Ring(EIGHT[2:4], sample_starts),
        Ring(EIGHT, sample_starts, r=1),
        Ring(EIGHT, sample_starts),
    ):
        for origin in ring.nodes[::3]:
            for key in keys_around(ring.identifiers):
                (trace,) = run_lookups(program, ring, origin, [key])
                expect_result(ring, trace)
                route = ring.route(origin, key)[1:]
                expect(
                    len(trace.queried) <= len(route),
                    f"{trace} needs only these hops: {listed(route)}",
                    look_at=trace.advice,
                    rule=Requirement(
                        "a lookup takes no more hops than the routing tables require", source=KEY_LOCATION
                    ),
                )


def expect_despite(
    program: Program, ring: Ring, key: int, crashed: Collection[NodeId], later: Sequence[NodeId] = ()
) -> None:
    (trace,) = run_lookups(program, ring, ring.nodes[0], [key], crashed, later)
    expect_result(ring, trace, crashed)


def expect_long_routes(program: Program) -> None:
    """Without fingers, a lookup takes O(n) hops, and may meet a failed node at every one of them."""
    ring = Ring(range(0, RING_SIZE, 200), lambda _: (), r=3)
    with without_steps():
        expect_despite(program, ring, 65_300, ring.nodes[-2:])
        expect_despite(program, ring, 14_100, ring.nodes[1::2])


@checks("14.2", "a lookup routes around crashed nodes", points=3, source=FAILURES)
def routes_around_failures(program: Program) -> None:
    ring = Ring(EIGHT, sample_starts, r=3)
    for count in (1, 2):
        for crashed in combinations(ring.nodes[1:], count):
            for key in (5, 20_000, 50_000, 0):
                expect_despite(program, ring, key, crashed)
    expect_long_routes(program)


@checks("14.2", "concurrent lookups do not disturb each other", points=1)
def concurrent_lookups(program: Program) -> None:
    ring = Ring(EIGHT, sample_starts, r=3)
    for crashed in ((), ("n33000",), ("n20000", "n60000")):
        for keys in ((50_000, 10_000), (10_000, 61_000, 30_000)):
            for trace in run_lookups(program, ring, "n90", keys, crashed):
                expect_result(ring, trace, crashed)


@checks("14.2", "a lookup survives the crash of a node that has already replied", points=1, source=FAILURES)
def crash_during_lookup(program: Program) -> None:
    ring = Ring(EIGHT, sample_starts, r=3)
    for key in (25_000, 40_000, 50_000, 61_000):
        for first, second in combinations(ring.route("n0", key)[1:], 2):
            expect_despite(program, ring, key, [second], [first])
    ring = Ring(EIGHT, sample_starts, r=4)
    expect_despite(program, ring, 61_000, ["n60000", "n65535"], ["n47000", "n47000"])
    expect_despite(program, ring, 50_000, ["n60000", "n65535"], ["n47000", "n47000"])


@checks("14.2", "a lookup that runs out of successors returns None, not a wrong node", points=1)
def exhausted_successor_list(program: Program) -> None:
    ring = Ring(EIGHT, sample_starts, r=2)
    for first in range(1, 6):
        for key in ring.identifiers[first : first + 3]:
            expect_despite(program, ring, key, ring.nodes[first : first + 2])


@checks("14.2", "lookups stay correct while many nodes crash and recover", points=2)
def crashes_and_recoveries(program: Program) -> None:
    draw = Random(14)
    for size, r in ((5, 2), (12, 4), (24, 10)):
        ring = Ring(draw.sample(range(RING_SIZE), size), sample_starts, r)
        origin, *others = ring.nodes
        with without_steps():
            node = new_case(program, "LookupNode", origin, ring.nodes, **ring.table(origin))
            for _ in range(20):
                crashed = draw.sample(others, draw.randrange(size - 1))
                keys = draw.sample(keys_around(ring.identifiers), 3)
                for trace in run_lookups(program, ring, origin, keys, crashed, running=node):
                    expect_result(ring, trace, crashed)


# -- 14.F A thousand nodes -----------------------------------------------------------------------------


@checks("14.F", "lookups among 1,024 nodes are correct and take few hops", points=2, source=KEY_LOCATION)
def thousand_nodes(program: Program) -> None:
    ring, work = benchmark(1024, starts_of(program))
    hops = []
    for origin, keys in work.items():
        with without_steps():
            traces = run_lookups(program, ring, origin, keys)
        for trace in traces:
            expect_result(ring, trace)
            hops.append(len(trace.queried))
            expect(hops[-1] <= 20, f"{trace} took {hops[-1]} hops; the limit is 20")
    expect_hops(1024, hops)


@checks(
    "14.F",
    "lookups are correct with one node in ten crashed",
    points=2,
    source=FAILURES,
    not_shown="what happens if a whole successor list fails",
)
def one_in_ten_crashed(program: Program) -> None:
    draw = seeded_random()
    ring = Ring(draw.sample(range(RING_SIZE), 1024), starts_of(program))
    while not ring.survives(crashed := set(draw.sample(ring.nodes, 102))):
        continue
    for origin in draw.sample([node for node in ring.nodes if node not in crashed], 15):
        with without_steps():
            traces = run_lookups(program, ring, origin, draw.sample(range(RING_SIZE), 10), crashed)
        for trace in traces:
            expect_result(ring, trace, crashed)
