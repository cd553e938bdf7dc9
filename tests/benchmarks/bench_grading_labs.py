"""CPU time of grading each solved lab in the sandbox, hidden checks included, as a ratio to 3aba0b96.

    python tests/benchmarks/bench_grading_labs.py [LAB ...]

Each grader runs its own version of the lab, so checks that were added since count against the ratio. Machines
vary, so the seconds are the ratio multiplied by the time that the release took on the reference machine. The
slowest labs are also graded with ``--host local``, which shows what their checks cost without separate
processes. bench_grading.py describes how the time is counted. The output ends with the tables of
docs/performance.md.
"""

from __future__ import annotations

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from tests.benchmarks.bench_grading import checkout, cpu_clock, solved_s  # noqa: E402

RELEASE = "3aba0b96"
RELEASE_S = {
    "01": 13, "02": 16, "03": 53, "04": 67, "05": 39, "06": 25, "07": 43, "08": 68, "09": 129,
    "10": 75, "11": 28, "12": 61, "13": 70, "14": 35, "15": 36, "16": 29, "17": 9, "18": 12,
    "19": 12, "20": 13, "21": 22, "22": 94, "23": 41, "24": 44, "25": 36, "26": 119, "27": 29,
}  # fmt: skip
"""The CPU seconds that the release took for each lab on the reference machine."""
SLOWEST = ("03", "04", "08", "09", "10", "12", "13", "22", "26")
ROWS = 9


def print_table(header, rows):
    print("\n| " + " | ".join(header) + " |")
    print("|---" * len(header) + "|")
    for row in rows:
        print("| " + " | ".join(row) + " |")


def main(labs):
    before, now, local = {}, {}, {}
    with checkout(RELEASE) as old:
        clock = cpu_clock()
        for id in labs:
            before[id], now[id] = (solved_s(clock, root, root, id) for root in (old, ROOT))
            print(f"lab {id}: {before[id]:.1f} s with {RELEASE}, {now[id]:.1f} s now", flush=True)
            if id in SLOWEST:
                local[id] = solved_s(clock, ROOT, ROOT, id, "--host", "local")

    def scaled(id, seconds):
        return f"{seconds / before[id] * RELEASE_S[id]:.0f}"

    entries = [(id, f"{now[id] / before[id]:.2f}", scaled(id, now[id])) for id in labs]
    rows = [[cell for entry in entries[first::ROWS] for cell in entry] for first in range(ROWS)]
    print_table(["lab", "ratio", "seconds"] * len(entries[::ROWS]), filter(None, rows))
    print(f"\nAll labs together have a ratio of {sum(now.values()) / sum(before.values()):.2f}.")
    print_table(["lab", *local], [["seconds in one process", *(scaled(id, local[id]) for id in local)]])


if __name__ == "__main__":
    main(sys.argv[1:] or RELEASE_S)
