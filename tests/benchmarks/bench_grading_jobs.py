"""How grading a class scales with the number of jobs and of submissions. Run it on an idle machine.

Each submission answers the first two exercises of lab 01, and is graded in the sandbox at the small budget.
"""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from tests.testkit.sample_class import open_lab, save, with_answers  # noqa: E402


def measure(students: int, jobs: int) -> tuple[float, float]:
    """Elapsed seconds, and the peak memory of the largest process in MB."""
    lab = open_lab("01")
    notebooks = with_answers(lab, lambda cell: cell.solved if cell.name in ("1.1", "1.2") else cell.released)
    with tempfile.TemporaryDirectory() as folder:
        for number in range(students):
            save(notebooks, Path(folder, "submitted", f"s{number}", lab.name))
        grade = ["grade", folder, "--out", f"{folder}/out", "--budget", "small", "--jobs", str(jobs)]
        started = time.monotonic()
        with subprocess.Popen(
            [sys.executable, "-m", "grading", *grade], cwd=ROOT, stdout=subprocess.DEVNULL
        ) as run:
            _, status, usage = os.wait4(run.pid, 0)
        if status:
            sys.exit("grading failed")
        seconds, megabytes = time.monotonic() - started, usage.ru_maxrss / 1024
    print(f"{students:>4} submissions, {jobs} at a time: {seconds:6.1f} s, {megabytes:4.0f} MB", flush=True)
    return seconds, megabytes


if __name__ == "__main__":
    alone, small, large = measure(30, 1), measure(30, 2), measure(300, 2)
    print(f"two jobs vs. one: {alone[0] / small[0]:.2f} times as fast")
    print(f"300 submissions vs. 30: {large[0] / small[0]:.1f} times the time")
    print(f"300 submissions vs. 30: {large[1] / small[1]:.2f} times the memory")
