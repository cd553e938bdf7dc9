"""Benchmark the simulator in events per CPU second, against a plain heapq loop and a minimal runtime.

An event is any item popped from the heap, including timers that have since been reset. The simulator's
prototype counted the same way; this workload matches its 24,135 events for 1,447 commands to within 0.3%.

The bare node is the same Raft on a loop that only delivers messages and fires timers, without checks,
traces, storage or partitions. It is an upper bound on speed, so it shows the engine's overhead. The
measurements are interleaved and repeated, so that other load on the machine affects them equally.
"""

import gc
import heapq
import sys
import time
from collections.abc import Callable
from itertools import count
from pathlib import Path
from random import Random
from statistics import median
from types import SimpleNamespace

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(ROOT.parent), str(ROOT)]

from bugs.bank import RAFT  # noqa: E402
from bugs.raft import Appender, Propose, Raft  # noqa: E402

from labkit import Simulation, System  # noqa: E402
from labkit.nodes.handles.program import LocalProgram  # noqa: E402
from labkit.runs.workload import writes  # noqa: E402

PROTOTYPE = 0.06
"""The prototype's event rate relative to a plain heapq loop. The heap took 6% of its time."""

ROUNDS = 7


class Asker(Appender):
    """A client that sends to the node that last responded, and to all nodes after a timeout."""

    leader = None

    def ask(self):
        for peer in (self.leader,) if self.leader else self.peers:
            self.send(peer, Propose(self.operation.value))
        self.leader = None
        self.set_timer("retry", self.RETRY_MS)

    def on_message(self, source, message):
        super().on_message(source, message)
        self.leader = source


class Bare:
    """A minimal node runtime: sent messages wait in a heap until their delivery time."""

    def boot(self, id: str, peers: list[str], loop: BareLoop) -> None:
        """Initialize the node. Call this before ``on_start``."""
        self.id, self.peers, self.loop, self.timers = id, peers, loop, {}
        self.storage = SimpleNamespace(get=lambda _name, default=None: default, save=lambda **_fields: None)

    def send(self, peer, message):
        self.loop.push(1, 10, peer, self.id, message)

    def broadcast(self, message):
        for peer in self.peers:
            self.loop.push(1, 10, peer, self.id, message)

    def set_timer(self, name, after_ms, or_up_to_ms=None):
        self.timers[name] = self.loop.push(after_ms, or_up_to_ms or after_ms, self.id, None, name)

    def cancel_timer(self, name):
        self.timers.pop(name, None)

    def complete(self, _operation, _result=None):
        self.loop.push(0, 0, self.id, "", None)


class BareLoop:
    """An event loop that runs ``Bare`` nodes and counts the events that it processes."""

    def __init__(self, servers: int, clients: int, seed: int) -> None:
        self.heap, self.now_ms, self.serial, self.events = [], 0.0, count(1), 0
        self.random, self.facts = Random(seed).random, {}
        ids = [f"n{number + 1}" for number in range(servers)]
        self.nodes = {id: type("BareRaft", (Bare, Raft), {"storage": None})() for id in ids}
        for number in range(clients):
            self.nodes[f"c{number + 1}"] = type("BareAsker", (Bare, Asker), {"storage": None})()
        for id, node in self.nodes.items():
            node.boot(id, [peer for peer in ids if peer != id], self)
            node.on_start()
            if id not in ids:
                node.complete(None)

    def push(self, least_ms, most_ms, id, source, what):
        after_ms, serial = least_ms + (most_ms - least_ms) * self.random(), next(self.serial)
        heapq.heappush(self.heap, (self.now_ms + after_ms, serial, id, source, what))
        return serial

    def run(self, until_ms: float) -> int:
        """Run until the given time, and return the number of events."""
        heap = self.heap
        while heap[0][0] <= until_ms:
            self.now_ms, serial, id, source, what = heapq.heappop(heap)
            self.events += 1
            node = self.nodes[id]
            if source:
                node.on_message(source, what)
            elif source == "":
                node.on_invoke(SimpleNamespace(value=f"command {serial}"))
            elif node.timers.get(what) == serial:
                del node.timers[what]
                node.on_timer(what)
            for key, value in node.facts():
                assert self.facts.setdefault(key, value) == value
        return self.events


class Counted(Simulation):
    """A simulation that counts the events that it processes."""

    popped = 0

    def _play(self, item):
        self.popped += 1
        super()._play(item)


def bare_heap(turns: int = 100_000) -> int:
    """Run the baseline: repeated pop and push on a heap of 40 tuples."""
    heap = [(number, 1, "a", "b", number, None) for number in range(40)]
    for _ in range(turns):
        item = heapq.heappop(heap)
        heapq.heappush(heap, (item[0] + 40, 1, "a", "b", item[4], None))
    return turns


def per_second(work: Callable[[], int]) -> float:
    """Return the count that `work` reports, divided by its CPU time in seconds."""
    began = time.process_time()
    done = work()
    return done / (time.process_time() - began)


def measure(program: LocalProgram, system: System, until_ms: float, clients: int, runs: int) -> str:
    """Measure events per CPU second and the ratios to the baselines, as medians of several rounds."""

    def simulate() -> int:
        for seed in range(runs):
            run = Simulation(program, system, seed=seed, events_max=10**9).run(until_ms)
            assert run.violation is None, run.violation
        return events

    def bare_nodes() -> int:
        return sum(BareLoop(5, clients, seed).run(until_ms) for seed in range(runs))

    again = [Counted(program, system, seed=seed, events_max=10**9).run(until_ms) for seed in range(runs)]
    events = sum(run.popped for run in again)
    rounds = [(per_second(simulate), per_second(bare_heap), per_second(bare_nodes)) for _ in range(ROUNDS)]
    speed = median(ours for ours, _, _ in rounds)
    heap = median(ours / heap for ours, heap, _ in rounds)
    node = median(ours / node for ours, _, node in rounds)
    return f"{speed:>9,.0f} events/s {heap:>8.3f} {heap / PROTOTYPE:>12.2f} {node:>12.2f}"


def main() -> None:
    raft, asker = RAFT.program(), LocalProgram({"Raft": Raft, "Asker": Asker})
    asked = System.of(5, "Raft", client="Asker", workload=writes(3, 3_000), gap_ms=0)
    print(f"{'':42}{'':18} vs. heapq vs. prototype vs. bare node")
    gc.disable()
    for name, program, system, until_ms, clients, runs in (
        ("Raft, 5 nodes, election and heartbeats", raft, System.of(5, "Raft"), 2_000, 0, 10),
        ("Raft, 5 nodes, 3 clients, 110 commands", asker, asked, 1_000, 3, 3),
        ("prototype workload: Raft, 1,440 commands", asker, asked, 10_000, 3, 1),
    ):
        print(f"{name:42}{measure(program, system, until_ms, clients, runs)}", flush=True)


if __name__ == "__main__":
    main()
