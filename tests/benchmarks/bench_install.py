"""Elapsed time from a fresh clone to lab 00's first cluster, and to the tests' dependencies.

    python tests/benchmarks/bench_install.py [COMMIT ...]

Each commit (by default, HEAD) is cloned and installed as by ``make lab``, with empty caches, from the package
index that pip is set to use. JupyterLab then starts, and its kernel runs lab 00 up to the tour, without a
browser. The second start, and grading lab 01, show whether any bytecode is missing. Ratios are to the first
commit. Linux only.
"""

import os
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]

FIRST_CLUSTER = """
import tempfile, time
from contextlib import closing
from pathlib import Path
from tests.testkit.students import Student

with tempfile.TemporaryDirectory() as folder:
    began = time.monotonic()
    with closing(Student(Path(folder, "home"), LABKIT_CLUSTER="ray")) as student:
        for cell in student.open_notebook():
            student.run(cell)
            if ".start()" in cell:
                break
        elapsed = time.monotonic() - began
        names = [Path(f"/proc/{pid}/comm").read_text() for pid in student.processes()]
        assert "raylet\\n" in names, names
print(elapsed)
"""


def measure(commit: str, folder: Path) -> dict[str, float]:
    clone = folder / "clone"
    subprocess.run(["git", "clone", "--quiet", "--no-checkout", ROOT, clone], check=True)
    subprocess.run(["git", "checkout", "--quiet", commit], cwd=clone, check=True)
    environment = os.environ | {"XDG_CACHE_HOME": str(folder / "cache")}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)

    def output(*command: str) -> str:
        return subprocess.check_output(command, cwd=clone, env=environment, text=True)

    def timed(*command: str) -> float:
        began = time.monotonic()
        output(*command)
        return time.monotonic() - began

    seconds = {"installation": timed("make", ".venv/lab")}
    for start in ("first start", "second start"):
        seconds[start] = float(output(".venv/bin/python", "-c", FIRST_CLUSTER))
    seconds["clone to first cluster"] = seconds["installation"] + seconds["first start"]
    seconds["the tests' dependencies"] = timed("make", ".venv/dev")
    seconds["grading lab 01"] = timed(".venv/bin/python", "tests/benchmarks/bench_grading.py", "01")
    return seconds


def main(commits: list[str]) -> None:
    first: dict[str, float] = {}
    for commit in commits:
        with TemporaryDirectory() as folder:
            seconds = measure(commit, Path(folder))
        first = first or seconds
        for name, value in seconds.items():
            print(f"{commit:10} {name:24} {value:6.1f} s  {value / first[name]:.2f}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:] or ["HEAD"])
