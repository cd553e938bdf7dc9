"""CPU time of a project's checks on the reference solution: in the notebook, and in the sandboxed grader.

    python tests/benchmarks/bench_projects.py [LAB ...]
    python tests/benchmarks/bench_projects.py --workers [LAB ...]

The targets are 10 s for a milestone's public checks, 30 s for all of them, and 90 s for grading one
submission, hidden checks included. Lab 26 may take 60 s for its public checks.
bench_grading.py describes how the sandbox's time is counted.

--workers compares the elapsed time of ``labkit check``, ``check_project()`` and ``labkit hand-in`` with one
worker and with the default number, start-up included. The target is 1.7 times as fast on two idle cores.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.programs import Runner, designs, open_project, public_checks, read_program  # noqa: E402
from grading.untrusted import sandbox  # noqa: E402
from labkit.cluster.processes.environment import child_environment  # noqa: E402
from labkit.cluster.processes.limits import worker_count  # noqa: E402
from labkit.course.checking.workers import WORKER_BYTES  # noqa: E402
from tests.benchmarks.bench_grading import cpu_clock, solved_s  # noqa: E402

COMMANDS = {
    "labkit check": "from labkit.__main__ import main; main(['check'])",
    "check_project()": "from labkit import check_project\n"
    "from labkit.course.program.cell_recorder import recorder\n"
    "recorder.note('from given import *', 'setup'); check_project()",
    "labkit hand-in": "from labkit.__main__ import main; main(['hand-in'])",
}


def milestones_s(id):
    lab, seconds = open_project(id), Counter()
    runner = Runner(lab, read_program(designs(lab)["reference"]))
    for check in public_checks(lab):
        started = time.process_time()
        assert runner.run(check.name, budget="public").verdict.passed, check.name
        seconds[check.exercise] += time.process_time() - started
    return seconds


def main(labs):
    for id in labs:
        seconds = milestones_s(id)
        why = sandbox.lacking()
        graded = f"skipped: {why}" if why else f"{solved_s(cpu_clock(), id):.0f} s"
        slowest = max(seconds.values())
        print(
            f"lab {id}: public {seconds.total():.1f} s, slowest milestone {slowest:.1f} s, grading {graded}"
        )


def run_command(code, folder, processes):
    """Return a command's output, its elapsed seconds, and the peak memory of its largest process in MB."""
    setup = f"from labkit.course.checking import workers; workers.PROCESSES = {processes}\n"
    command = [sys.executable, "-c", setup + code]
    started = time.perf_counter()
    with subprocess.Popen(command, cwd=folder, env=child_environment(), stdout=subprocess.PIPE) as process:
        output = process.stdout.read().decode()
        *_, usage = os.wait4(process.pid, 0)
    return output, time.perf_counter() - started, usage.ru_maxrss >> 10


def compare_workers(id):
    lab = open_project(id)
    total = len(lab.project.milestones)
    with tempfile.TemporaryDirectory() as root:
        folder = shutil.copytree(lab.lab.folder, Path(root, "labs", lab.lab.folder.name))
        shutil.copy(designs(lab)["reference"], folder / lab.project.file)
        for name, code in COMMANDS.items():
            alone, one_s, _ = run_command(code, folder, processes=1)
            output, default_s, peak_mb = run_command(code, folder, processes=None)
            assert all(f"\n{total} of {total} " in text for text in (alone, output)), alone + output
            print(
                f"lab {id}, {name}: {one_s:.1f} s with one worker, {default_s:.1f} s with "
                f"{worker_count(WORKER_BYTES)}, ratio {one_s / default_s:.2f}; largest process {peak_mb} MB",
                flush=True,
            )


if __name__ == "__main__":
    if sys.argv[1:2] == ["--workers"]:
        for id in sys.argv[2:] or ["25"]:
            compare_workers(id)
    else:
        main(sys.argv[1:] or ["24", "25", "26"])
