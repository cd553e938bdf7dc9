"""CPU time of grading each solved lab in the sandbox, hidden checks included, as a ratio to 3aba0b96.

    python tests/benchmarks/bench_grading_labs.py [LAB ...]

Each grader runs its own version of the lab, so checks that were added since count against the ratio. Machines
vary, so the last column scales the ratio by the time that the release took on the reference machine. On that
scale, the targets are 45 s for a guided lab and 90 s for a project. A lab that misses its target is also
graded with ``--host local``, which shows what its checks cost without separate processes. bench_grading.py
describes how the time is counted.
"""

from __future__ import annotations

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.content.course import open_lab  # noqa: E402
from tests.benchmarks.bench_grading import checkout, cpu_clock, solved_s  # noqa: E402

RELEASE = "3aba0b96"
RELEASE_S = {
    "01": 13, "02": 16, "03": 53, "04": 67, "05": 39, "06": 25, "07": 43, "08": 68, "09": 129,
    "10": 75, "11": 28, "12": 61, "13": 70, "14": 35, "15": 36, "16": 29, "17": 9, "18": 12,
    "19": 12, "20": 13, "21": 22, "22": 94, "23": 41, "24": 44, "25": 36, "26": 119, "27": 29,
}  # fmt: skip
"""The CPU seconds that the release took for each lab on the reference machine."""
GUIDED_S, PROJECT_S = 45, 90


def main(labs):
    with checkout(RELEASE) as old:
        clock = cpu_clock()
        print(f"lab  {RELEASE:>9} {'now':>9}  ratio    scaled")
        for id in labs:
            before, now = (solved_s(clock, root, root, id) for root in (old, ROOT))
            scaled, target = now / before * RELEASE_S[id], PROJECT_S if open_lab(id).project else GUIDED_S
            missed = ""
            if round(scaled) > target:
                local = solved_s(clock, ROOT, ROOT, id, "--host", "local") / before * RELEASE_S[id]
                missed = f"  misses the target of {target} s; {local:.0f} s in one process"
            print(
                f"{id}   {before:7.1f} s {now:7.1f} s  {now / before:5.2f} {scaled:7.0f} s{missed}",
                flush=True,
            )


if __name__ == "__main__":
    main(sys.argv[1:] or RELEASE_S)
