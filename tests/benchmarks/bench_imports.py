"""Benchmark the waits that consist mostly of imports: ``bench_imports.py [OTHER_CHECKOUT]``.

Each case runs in a new interpreter with compiled bytecode, alternating between this checkout and the other.
A figure is the median CPU time, including child processes. The cases that run in a notebook start after
the kernel has loaded, and the check includes the notebook's imports. The module counts are those of the kit,
in the main process.
"""

import json
import os
import shutil
import statistics
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
LAB = "labs/01_messages_and_failures"
ROUNDS = 7

PROLOGUE = """
import resource, sys, time
def cpu_s():
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime
began = 0
"""
EPILOGUE = """
print()  # IPython may have left its prompt on this line
print([cpu_s() - began, sum(name.partition(".")[0] == "labkit" for name in sys.modules)])
assert sys.modules["labkit"].__path__ == [sys.argv[1]]
"""

HELP = """
from labkit.__main__ import main
try:
    main(["--help"])
except SystemExit as exit:
    assert not exit.code
"""
NAMES = '''
import ipykernel.kernelapp
from IPython.core.interactiveshell import InteractiveShell
shell = InteractiveShell.instance()
began = cpu_s()
shell.run_cell("""
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import history_figure, simulate, spacetime, start_cluster
from given import *
""", store_history=True).raise_error()
'''
CHECK = '''
shell.run_cell("""
@exercise("1.1", into=EchoServer)
def on_echo(self, source, request):
    self.send(source, EchoReply(request.text))
""", store_history=True).raise_error()
assert shell.run_cell('check("1.1")', store_history=True).result.passed
'''
NODES = """
from labkit import Cluster, System
from given import EchoServer
Cluster(EchoServer, System.of(5, "EchoServer"), launcher="subprocess").close()
"""
NOTEBOOK_NODES = """
shell.run_cell('start_cluster(EchoServer, 5, launcher="subprocess").close()').raise_error()
"""
STOP = """
import atexit
atexit._run_exitfuncs()  # stops the spare process, so that its time counts too
"""
CASES = {
    "labkit --help": HELP,
    "a notebook's imports": NAMES,
    'a passing check("1.1")': NAMES + CHECK,
    "five plain processes": NODES + STOP,
    "the same, in a notebook": NAMES + NOTEBOOK_NODES + STOP,
}


class Cost(NamedTuple):
    cpu_s: float
    modules: int


def measure(script: str, checkout: Path, course: Path) -> Cost:
    """Run `script` with the kit of `checkout`, in a copy of its course. Nothing is written to `checkout`."""
    environment = os.environ | {
        "PYTHONPATH": str(checkout),
        "PYTHONDONTWRITEBYTECODE": "",
        "IPYTHONDIR": str(course.parent / "ipython"),
    }
    environment.setdefault("PYTHONPYCACHEPREFIX", str(course.parent / "bytecode"))
    command = [sys.executable, "-c", PROLOGUE + script + EPILOGUE, str(checkout / "labkit")]
    output = subprocess.check_output(command, cwd=course / LAB, env=environment, text=True)
    return Cost(*json.loads(output.splitlines()[-1]))


def main(checkouts: list[Path]) -> None:
    """Print each case's cost in each checkout, and the ratio of the first to the second."""
    with TemporaryDirectory() as folder:
        courses = {Path(folder, str(number)): checkout for number, checkout in enumerate(checkouts)}
        for course, checkout in courses.items():
            shutil.copytree(checkout / "labs", course / "labs")
        for name, script in CASES.items():
            _compiling, *rounds = (
                [measure(script, checkout, course) for course, checkout in courses.items()]
                for _ in range(1 + ROUNDS)
            )
            columns = [
                f"{statistics.median(cost.cpu_s for cost in costs):6.3f} s, {costs[0].modules:3} modules"
                for costs in zip(*rounds, strict=True)
            ]
            if len(checkouts) == 2:
                ratio = statistics.median(ours.cpu_s / other.cpu_s for ours, other in rounds)
                columns.append(f"ratio {ratio:.2f}")
            print(f"{name:24}", " | ".join(columns), flush=True)


if __name__ == "__main__":
    main([ROOT, *(Path(other).resolve() for other in sys.argv[1:2])])
