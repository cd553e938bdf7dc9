"""Benchmark the search for a livelock: its time must grow linearly with the length of the cycle."""

import sys
import time
from contextlib import closing

from labkit import Node, System, message
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.model_checker.lasso import LIVELOCK, with_cycle
from labkit.runs.model_checker.search import search
from labkit.runs.schedules.experiment import Experiment

SHORT, LONG = 200, 1_600
SLOWDOWN_MAX = 2
"""The limit for the time per step of the long cycle, relative to that of the short one."""


@message
class Count:
    value: int


def seconds_per_step(length: int) -> float:
    """Find and confirm the livelock of two nodes that pass a counter modulo `length`."""

    class Passes(Node):
        def on_start(self) -> None:
            if self.id == "n1":
                self.send("n2", Count(0))

        def on_message(self, source: str, count: Count) -> None:
            self.send(source, Count((count.value + 1) % length))

    system = System.of(2, "Passes", fifo=True)
    experiment = Experiment(LocalProgram.of(Passes), system, at_rest=lambda _: Violation("done", "not yet"))
    began = time.process_time()
    found = search(experiment)
    world, _, violation = with_cycle(experiment, found.cycle_start).replay(found.schedule)
    with closing(world):
        assert violation is not None
        assert violation.rule == LIVELOCK
        return (time.process_time() - began) / length


def main() -> bool:
    short, long = (min(seconds_per_step(length) for _ in range(3)) for length in (SHORT, LONG))
    print(f"a cycle of {SHORT:,} steps: {short * SHORT:.2f} s; of {LONG:,} steps: {long * LONG:.2f} s")
    print(f"time per step: {long / short:.1f} times as much (limit {SLOWDOWN_MAX})")
    return long / short > SLOWDOWN_MAX


if __name__ == "__main__":
    sys.exit(main())
