"""CPU time of grading each solved lab in the sandbox, hidden checks included.

    python tests/benchmarks/bench_grading_labs.py [LAB ...]

The target is 60 s for a guided lab. bench_grading.py describes how the time is counted.
"""

from __future__ import annotations

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.content.course import all_labs  # noqa: E402
from grading.untrusted import sandbox  # noqa: E402
from tests.benchmarks.bench_projects import sandbox_s  # noqa: E402


def main(labs):
    if why := sandbox.lacking():
        return print(f"Skipped: {why}.")
    seconds = {}
    for id in labs:
        seconds[id] = sandbox_s(id)
        print(f"lab {id}: {seconds[id]:.0f} s", flush=True)
    return print("Most expensive:", *sorted(seconds, key=seconds.get, reverse=True)[:10])


if __name__ == "__main__":
    main(sys.argv[1:] or [id for id in all_labs(ROOT) if id != "00"])
