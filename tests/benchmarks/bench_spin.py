"""Compare the search on FIFO links with Spin, on Ricart and Agrawala's mutual exclusion.

``mutex.py`` and ``mutex.pml`` are the same model, with one atomic step for each handler, so both tools must
count the same states. Times are CPU seconds, the best of three. Spin runs only if it and gcc are installed.
Pass ``--large`` to add four nodes, which takes a minute and 1 GB.
"""

import re
import resource
import shutil
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent.parent), str(HERE)]

import mutex  # noqa: E402

from labkit import Bounds, model_check  # noqa: E402

REPETITIONS = 3


class Result(NamedTuple):
    states: int
    seconds: float


def search_with_labkit(nodes: int, rounds: int) -> Result:
    mutex.ROUNDS = rounds
    ids = [f"n{number}" for number in range(1, nodes + 1)]
    began = time.process_time()
    report = model_check(
        mutex.Mutex,
        nodes,
        Bounds(states_max=2_000_000),
        fifo=True,
        invariant=lambda run: sum(run.observe(id)["inside"] for id in ids) <= 1,
    )
    seconds = time.process_time() - began
    return Result(int(report.verdicts[0].evidence.split()[0].replace(",", "")), seconds)


def timed(command: list[str], folder: str) -> tuple[str, float]:
    """Run a command, and return its output and its CPU time."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    output = subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True).stdout
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return output, after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def search_with_spin(nodes: int, rounds: int) -> tuple[Result, float]:
    """Return Spin's result, and the time to generate and compile its verifier."""
    with TemporaryDirectory() as folder:
        shutil.copy(HERE / "mutex.pml", folder)
        _, generating = timed(["spin", f"-DN={nodes}", f"-DROUNDS={rounds}", "-a", "mutex.pml"], folder)
        _, compiling = timed(["gcc", "-O2", "-DSAFETY", "-o", "pan", "pan.c"], folder)
        runs = [timed(["./pan", "-w21"], folder) for _ in range(REPETITIONS)]
    output, seconds = min(runs, key=lambda run: run[1])
    stored = re.search(r"(\d+) states, stored", output)
    assert stored, output
    assert "errors: 0" in output, output
    return Result(int(stored[1]), seconds), generating + compiling


def compare(nodes: int, rounds: int) -> None:
    ours = min(search_with_labkit(nodes, rounds) for _ in range(REPETITIONS))
    print(f"{nodes} nodes, {rounds} entries each: {ours.states:,} states, labkit {ours.seconds:.2f} s")
    if not (shutil.which("spin") and shutil.which("gcc")):
        print("  Spin or gcc is not installed")
        return
    spin, compiling = search_with_spin(nodes, rounds)
    assert spin.states == ours.states, f"Spin counts {spin.states:,} states"
    print(
        f"  Spin {spin.seconds:.2f} s, and {compiling:.2f} s to compile: {ours.seconds / spin.seconds:.1f} "
        f"times as fast, or {ours.seconds / (spin.seconds + compiling):.1f} times with compilation"
    )


if __name__ == "__main__":
    compare(nodes=3, rounds=3)
    if "--large" in sys.argv:
        compare(nodes=4, rounds=1)
