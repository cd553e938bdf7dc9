"""CPU time to open the debugger and build its first page, for several shapes of state.

    python tests/benchmarks/bench_debugger_opening.py [OTHER_CHECKOUT]

Target: ten times the steps cost at most twelve times as much. With another checkout, each run is also opened
by that kit, in a separate process.
"""

import argparse
import gc
import os
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, os.environ.get("BENCH_CHECKOUT", str(Path(__file__).resolve().parents[2])))

from grading.content.course import open_lab
from labkit import Node, Simulation, System, debug
from labkit.nodes.handles.program import LocalProgram
from tests.testkit.debugged import PROGRAM, store_system

LENGTHS = (1_000, 10_000)
GROWTH_MAX = 12
REPEATS, REPEAT_FOR_S = 3, 2.5


@dataclass
class Entry:
    index: int
    acks: list[str]


class Growing(Node):
    """At every step, a subclass adds an entry and changes an older one in place."""

    def on_start(self) -> None:
        self.log, self.table = [], {}
        self.set_timer("tick", 1)

    def on_timer(self, name: str) -> None:
        self.grow()
        self.set_timer(name, 1)


class ListOfDicts(Growing):
    def grow(self) -> None:
        self.log.append({"index": len(self.log), "acks": 0})
        self.log[len(self.log) // 2]["acks"] += 1


class BigDict(Growing):
    def grow(self) -> None:
        self.table[f"k{len(self.table)}"] = 0
        self.table["k0"] += 1


class Dataclasses(Growing):
    def grow(self) -> None:
        self.log.append(Entry(len(self.log), []))
        self.log[len(self.log) // 2].acks.append(self.id)


def raft(steps: int) -> Simulation:
    """The reference solution of lab 09, with two clients that never run out of commands."""
    lab = open_lab("09")
    program = LocalProgram(lab.program(lab.submitted(), []).load().namespace)
    workload = {id: [("submit", None, f"{id}-{n}") for n in range(steps // 10)] for id in ("c1", "c2")}
    return Simulation(program, System.of(3, "LogRaft", client="ShopClient", workload=workload))


SHAPES = {
    "gossip": lambda _: Simulation(PROGRAM, store_system()),
    "writes": lambda steps: Simulation(PROGRAM, store_system(writes=steps // 5)),
    "raft": raft,
    "big dict": lambda _: Simulation(BigDict, System.of(3, "BigDict")),
    "list of dicts": lambda _: Simulation(ListOfDicts, System.of(3, "ListOfDicts")),
    "dataclasses": lambda _: Simulation(Dataclasses, System.of(3, "Dataclasses")),
}


def opening_s(shape: str, steps: int) -> float:
    """Return the best of a few times for what a notebook does with a cell that ends in ``debug(run)``."""
    run = SHAPES[shape](steps)
    run.run_until(lambda: run.events >= steps, 1_000_000)
    times: list[float] = []
    while len(times) < REPEATS and sum(times) < REPEAT_FOR_S:
        gc.collect()
        start = time.process_time()
        debug(run)._repr_mimebundle_()
        times.append(time.process_time() - start)
    return min(times)


def measure(shape: str, checkout: Path) -> list[float]:
    """Return the time for each of LENGTHS, from a new process."""
    command = [sys.executable, __file__, "--shape", shape, "--raw"]
    output = subprocess.check_output(command, env={**os.environ, "BENCH_CHECKOUT": str(checkout)}, text=True)
    return [float(seconds) for seconds in output.split()]


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("other", nargs="?", type=Path, help="a checkout to compare with")
    parser.add_argument("--shape", action="append", choices=SHAPES)
    parser.add_argument("--raw", action="store_true", help="measure in this process, and print only seconds")
    options = parser.parse_args()
    is_linear = True
    for shape in options.shape or SHAPES:
        if options.raw:
            opening_s(shape, 50)  # imports the widget
            print(*(opening_s(shape, steps) for steps in LENGTHS))
            continue
        short, long = measure(shape, Path(__file__).resolve().parents[2])
        is_linear &= long <= GROWTH_MAX * short
        line = f"{shape:<14}{short:6.3f} s and {long:.2f} s, growth {long / short:4.1f}"
        if options.other:
            other_short, other_long = measure(shape, options.other)
            line += f"; {short / other_short:.2f} and {long / other_long:.2f} of the other checkout's times"
        print(line, flush=True)
    return is_linear


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
