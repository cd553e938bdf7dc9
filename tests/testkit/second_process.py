"""A determinism test: run a program again in a process with another hash seed, and compare the runs.

This detects state that depends on a set's iteration order or on the ``hash()`` of a string. Neither static
analysis nor repeating a step in one process finds such a dependency. The program is sent as source code (a
`Bundle`), so the processes share nothing.
"""

import json
import os
import subprocess
import sys
from itertools import zip_longest
from pathlib import Path
from typing import Any

from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.message import canonical
from labkit.nodes.system import System
from labkit.runs.simulator.nemesis import swarm
from labkit.runs.simulator.simulation import Simulation

UNTIL_MS = 800
TIMEOUT_S = 60
HASH_SEEDS = ("1", "2")


def differs_in_another_process(bundle: Bundle, system: System, *, seed: object = 0) -> str | None:
    """Run one simulation with faults in two processes, which have different, fixed hash seeds.

    Return None if the runs are equal, or else a message that says where they diverge and how to fix it.
    """
    request = json.dumps([bundle.encoded(), system.encoded(), str(seed)])
    first, second = (_steps_in_process(request, hash_seed) for hash_seed in HASH_SEEDS)
    return None if first == second else _describe_divergence(first, second)


def _steps_in_process(request: str, hash_seed: str) -> list[Any]:
    output = subprocess.check_output(
        [sys.executable, "-c", "from tests.testkit.second_process import answer; answer()"],
        input=request,
        text=True,
        timeout=TIMEOUT_S,
        cwd=Path(__file__).resolve().parents[2],
        env={**os.environ, "PYTHONHASHSEED": hash_seed},
    )
    return json.loads(output)


def answer() -> None:
    """Read a program and a system from stdin, and write the run to stdout."""
    bundle, system, seed = json.loads(sys.stdin.read())
    program = LocalProgram(Bundle.from_encoded(bundle).load().namespace)
    print(json.dumps(_simulated_steps(program, System.from_encoded(system, program.classes), seed)))


def _simulated_steps(program: LocalProgram, system: System, seed: str) -> list[list[Any]]:
    """Simulate the program, and return each handler's triggering event followed by its sorted effects."""
    run = Simulation(program, system, seed=seed)
    swarm(run, UNTIL_MS)
    run.run(UNTIL_MS)
    steps: list[list[Any]] = []
    for line in run.trace.encoded():
        time_us, kind, node, peer, data, _ = line
        if kind in ("start", "deliver", "timer", "invoke") or not steps:
            steps.append([[time_us, kind, node, peer, data]])
        else:
            steps[-1].append([time_us, kind, node, peer, data])
    return [[step[0], *sorted(step[1:], key=canonical)] for step in steps]


def _describe_divergence(here: list[Any], there: list[Any]) -> str:
    nothing: list[Any] = [[0, "nothing", ""]]
    pairs = zip_longest(here, there, fillvalue=nothing)
    one, two = next((a, b) for a, b in pairs if a != b)
    time_us, kind, node = (two if one is nothing else one)[0][:3]
    only = (next((line[1:] for line in a if line not in b), ["nothing"]) for a, b in ((one, two), (two, one)))
    return (
        f"{node or 'the network'} did something else in another process, "
        f"at {time_us / 1000:g} ms, on {kind}: {' / '.join(map(canonical, only))}. "
        "The usual cause is the order of a set, or hash(). Use sorted(...)."
    )
