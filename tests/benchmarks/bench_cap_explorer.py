"""How long lab 07's explorers take to redraw after a control changes, in the simulator. The target is 0.5 s.

    python tests/benchmarks/bench_cap_explorer.py

Times are wall-clock times in the kernel, from the change to the finished HTML, with no run cached.
The CAP explorer is timed over 30 actions.
Exits with status 1 if any redraw misses the target.
"""

import statistics
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.testkit.cap_explorer import load

TARGET_S = 0.5
CHANGES = {
    "r": (2, 3, 4, 5),
    "w": (2, 3, 4, 5),
    "write_back": (True,),
}
COMMANDS = (
    ("asia",),
    ("write", "Amsterdam"),
    ("read", "Singapore"),
    ("toggle", "Virginia", "Tokyo"),
    ("heal",),
)


def timed(action: Callable[[], object]) -> float:
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def main() -> int:
    explorer, times = load(), dict[str, list[float]]()
    pacelc = explorer.pacelc_explorer()
    pacelc._repr_mimebundle_()
    for name, values in CHANGES.items():
        changes = (partial(setattr, pacelc.controls[name], "value", value) for value in values)
        times[f"PACELC, {name}"] = list(map(timed, changes))

    cap = explorer.cap_explorer()

    def act(command: tuple[str, ...]) -> str:
        cap.perform(*command)
        return cap.html()

    times["CAP, one action"] = [timed(partial(act, command)) for command in COMMANDS * 6]

    print(f"{'':24}{'median':>8}{'worst':>8}")
    for name, each in times.items():
        print(f"{name:24}{statistics.median(each):7.3f}s{max(each):7.3f}s")
    return int(max(map(max, times.values())) > TARGET_S)


if __name__ == "__main__":
    sys.exit(main())
