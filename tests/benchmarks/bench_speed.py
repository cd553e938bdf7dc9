"""Benchmark the checks, the engines and other simulators against a fixed calibration loop in Python.

Costs are given in iterations of that loop, timed just before and after each measurement, so that they are
comparable across machines and loads. To measure only some labs' public checks: ``bench_speed.py 08 09``.

The other simulators need ``pip install simloop seedloop``. All three run the
election from seedloop's demo; simloop sends its messages as datagrams.
"""

import asyncio
import json
import sys
import time
from collections.abc import Callable
from importlib.util import find_spec
from pathlib import Path
from types import SimpleNamespace

ROOT = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(ROOT.parent), str(ROOT)]

from bugs.bank import RAFT  # noqa: E402

from grading.content.course import all_labs, open_lab  # noqa: E402
from labkit import Node, Simulation, System, Walk, message  # noqa: E402
from labkit.nodes.handles.program import LocalProgram  # noqa: E402
from labkit.runs.model_checker.search import Bounds, search  # noqa: E402
from labkit.runs.schedules.experiment import Experiment  # noqa: E402
from labkit.runs.schedules.explorer import random_walk  # noqa: E402
from labkit.testing.verdict import run_check  # noqa: E402

TURNS = 300_000
ROUNDS = 3


def plain_loop() -> None:
    """Run the calibration loop of calls, tuples and a dict. Changing it would invalidate earlier results."""
    table: dict[int, tuple[int, str]] = {}

    def turn(number: int, name: str) -> int:
        table[number & 255] = number, name
        return len(table)

    total = 0
    for number in range(TURNS):
        total += turn(number, "n1")


def seconds(work: Callable[[], object]) -> float:
    """CPU time of one run."""
    began = time.process_time()
    work()
    return time.process_time() - began


def compared(work: Callable[[], object]) -> tuple[float, float]:
    """Return the best CPU time of `work`, in seconds and in iterations of the calibration loop."""
    found = []
    for _ in range(ROUNDS):
        loop = seconds(plain_loop)
        took = seconds(work)
        found.append((TURNS * 2 * took / (loop + seconds(plain_loop)), took))
    turns, took = min(found)
    return took, turns


def checks(id: str) -> None:
    """Measure a lab's public checks on the reference solutions."""
    lab = open_lab(id)
    loaded = lab.program(lab.submitted(), []).load()
    program = LocalProgram(loaded.namespace)
    mine = lab.lab.load_checks(loaded.given)
    took, turns = compared(lambda: [run_check(check, program) for check in mine])
    print(f"lab {id}: {len(mine):3} public checks {took:9.2f} s {turns / 1e6:9.1f}M iterations", flush=True)


def rate(name: str, unit: str, work: Callable[[], int]) -> None:
    """Report a rate per second, and the cost of one item in iterations of the calibration loop."""
    done = work()
    took, turns = compared(work)
    print(f"{name:26} {done / took:14,.0f} {unit}/s {turns / done:8.1f} iterations each", flush=True)


def simulate() -> int:
    runs = [Simulation(RAFT.program(), System.of(5, "Raft"), seed=seed).run(5_000) for seed in range(8)]
    return sum(run.events for run in runs)


def walk() -> int:
    one = Experiment(RAFT.program(), RAFT.more["small"].system)
    limits = Walk(restarts=1, cuts=1, duplicates=True)
    return sum(len(random_walk(one, seed, limits)[1]) for seed in range(200))


def exhaust() -> int:
    return search(Experiment(RAFT.program(), System.of(3, "Raft")), Bounds(states_max=60_000)).states


# -- one election, three simulators ------------------------------------------------------------------


@message
class Ask:
    term: int


@message
class Vote:
    term: int
    granted: bool


@message
class Beat:
    term: int


class Voter(Node):
    """A node with the same election protocol as ``seedloop.demos.raft``."""

    def on_start(self):
        self.term, self.leads, self.asks, self.voted_for, self.votes = 0, False, False, None, set()
        self.wait()

    def wait(self):
        self.set_timer("wait", *((50, 50) if self.leads else (150, 300)))

    def on_timer(self, name):
        if self.leads:
            self.broadcast(Beat(self.term))
        else:
            self.term, self.asks, self.voted_for, self.votes = self.term + 1, True, self.id, {self.id}
            self.broadcast(Ask(self.term))
        self.wait()

    def on_message(self, source, message):
        if message.term > self.term and not isinstance(message, Vote):
            self.term, self.leads, self.asks, self.voted_for = message.term, False, False, None
        if isinstance(message, Ask):
            grants = message.term == self.term and not self.leads and self.voted_for in (None, source)
            self.voted_for = source if grants else self.voted_for
            self.send(source, Vote(self.term, grants))
        elif message.term == self.term and isinstance(message, Beat):
            self.leads = self.asks = False
        elif message.term == self.term and message.granted and self.asks:
            self.votes.add(source)
            if 2 * len(self.votes) > len(self.peers) + 1:
                self.leads, self.asks = True, False
                self.broadcast(Beat(self.term))
        self.wait()

    def facts(self):
        if self.leads:
            yield ("leader of term", self.term), self.id


def ours(virtual_s: float) -> None:
    run = Simulation(Voter, System.of(3, "Voter"), seed=1, events_max=10**9).run(virtual_s * 1000)
    assert run.violation is None
    assert run.facts.items()


def seedloops(virtual_s: float) -> None:
    import seedloop
    from seedloop.demos.raft import election_scenario

    seedloop.check(election_scenario(buggy=False, seconds=virtual_s), seeds=[1])


def simloops(virtual_s: float) -> None:
    from seedloop.demos.raft import RaftNode, at_most_one_leader_per_term
    from simloop import SimLoop, sim

    class Datagrams(asyncio.DatagramProtocol):
        def __init__(self):
            self.come = asyncio.Queue()

        def datagram_received(self, data, _address):
            self.come.put_nowait(json.loads(data))

        async def recv(self):
            return await self.come.get()

        async def send(self, peer, content):
            self.transport.sendto(json.dumps([self.number, content]).encode(), (f"n{peer}", 9000))

    cluster = []

    async def live(number):
        end = Datagrams()
        loop = asyncio.get_running_loop()
        end.transport, _ = await loop.create_datagram_endpoint(lambda: end, ("0.0.0.0", 9000))
        end.number = number
        world = SimpleNamespace(net=SimpleNamespace(bind=lambda _: end), rng=sim.random)
        cluster.append(RaftNode(world, number, [n for n in range(3) if n != number], buggy=False))
        await cluster[-1].run()

    async def play():
        loop = asyncio.get_running_loop()
        loop.net.set_defaults(latency=(0.001, 0.010))
        tasks = [loop.net.host(f"n{number}").create_task(live(number)) for number in range(3)]
        await asyncio.sleep(virtual_s)
        assert at_most_one_leader_per_term(cluster)
        assert any(node.role == "leader" for node in cluster)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    loop = SimLoop(1)
    loop.run_until_complete(play())
    loop.close()


def peers(virtual_s: float = 600) -> None:
    """Run the same election in each installed simulator. The target is 4x seedloop's speed, 8x simloop's."""
    mine = compared(lambda: ours(virtual_s))
    print(f"an election over {virtual_s:g} s: labkit {mine[0]:.2f} s, {mine[1] / 1e6:.1f}M iterations")
    for name, play, goal in (("seedloop", seedloops, 4), ("simloop", simloops, 8)):
        if find_spec("seedloop") is None or find_spec(name) is None:
            print(f"{name} skipped: run pip install simloop seedloop")
            continue
        took, turns = compared(lambda play=play: play(virtual_s))
        print(f"{name} {took:.2f} s: {turns / mine[1]:.1f} times labkit's cost (target: {goal})", flush=True)


def main(labs: list[str]) -> None:
    for id in labs or all_labs()[1:]:
        checks(id)
    if not labs:
        rate("Raft simulation", "events", simulate)
        rate("random walks", "steps", walk)
        rate("exhaustive search", "states", exhaust)
        peers()


if __name__ == "__main__":
    main(sys.argv[1:])
