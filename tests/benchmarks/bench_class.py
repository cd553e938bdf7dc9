"""Benchmark the memory and CPU use of 1, 3 and 10 concurrent students on each launcher, to size a hub.

Each student has a JupyterLab server and a kernel that has run all of lab 00. Then they all start its
five-node cluster again, with its live panel, and the proportional set size (PSS) of all their processes is
summed. Linux only. To measure other numbers of students, pass them as arguments.
"""

import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from tests.testkit.network_namespace import loopback_only
from tests.testkit.ray_runs import called, eventually
from tests.testkit.students import Student

COUNTS = sorted(map(int, sys.argv[1:])) or [1, 3, 10]
CLASSES = (30, 200)
SAMPLE_S = 5
RAY = re.compile(r"ray::|[^\0]*/(raylet|gcs_server)\0")


def pids(students: list[Student]) -> list[int]:
    return [pid for student in students for pid in student.processes()]


def pss_mb(students: list[Student]) -> float:
    """Return the total proportional set size (PSS) of the students' processes, in millions of bytes."""
    total = 0
    for pid in pids(students):
        with suppress(OSError):
            found = re.search(r"^Pss: +(\d+) kB", Path(f"/proc/{pid}/smaps_rollup").read_text(), re.M)
            total += int(found[1]) * 1024 if found else 0
    return total / 1e6


def cpu_s(students: list[Student]) -> float:
    """Return the CPU time of the students' processes, including their reaped children."""
    ticks = 0
    for pid in pids(students):
        with suppress(OSError):
            ticks += sum(map(int, Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def measure(launcher: str, folder: Path, stack: ExitStack) -> dict[int, float]:
    """Print a line for each number of students, and return the PSS with all clusters running."""
    students: list[Student] = []
    running: dict[int, float] = {}
    for count in COUNTS:
        while len(students) < count:
            settings = {"LABKIT_CLUSTER": launcher, "LABKIT_RAY_IDLE_SECONDS": "inf"}
            student = stack.enter_context(closing(Student(folder / f"s{len(students)}", **settings)))
            students.append(student)
            cells = student.open_notebook()
            for cell in cells:
                student.run(cell)
            lab_cpu_s = cpu_s([student])
        if count == COUNTS[-1]:
            for student in students:
                student.run("import os; os.environ['LABKIT_RAY_IDLE_SECONDS'] = '0'")
        closed = pss_mb(students)
        start = next(cell for cell in cells if "start_cluster(" in cell) + "\npanel(cluster)"
        with ThreadPoolExecutor(count) as pool:
            list(pool.map(Student.run, students, [start] * count))
        time.sleep(SAMPLE_S)  # wait for the clusters' spare node processes to start
        began, before = time.monotonic(), cpu_s(students)
        time.sleep(SAMPLE_S)
        cores = (cpu_s(students) - before) / (time.monotonic() - began)
        running[count] = pss_mb(students)
        for student in students:
            student.run("assert all(map(cluster.is_up, cluster.system.node_ids)); cluster.close()")
        print(
            f"{launcher:10} {count:3} students: {running[count]:5.0f} MB and {cores:.2f} cores with clusters"
            f" running, {closed:5.0f} MB with clusters closed; {lab_cpu_s:.0f} CPU s for lab 00",
            flush=True,
        )
    assert eventually(lambda: not any(RAY.match(called(pid)) for pid in pids(students)))
    print(f"{launcher:10} {count:3} students: {pss_mb(students):5.0f} MB when idle", flush=True)
    return running


def main() -> None:
    """Measure both launchers, and extrapolate linearly from the two largest groups."""
    print(f"load {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores")
    largest = {}
    for launcher in ("ray", "subprocess"):
        with loopback_only(), TemporaryDirectory() as folder, ExitStack() as stack:
            running = measure(launcher, Path(folder), stack)
        (few, low), (many, high) = [(0, 0.0), *running.items()][-2:]
        each, largest[launcher] = (high - low) / (many - few), high
        sizes = ", ".join(f"{size}: {(high + each * (size - many)) / 1000:.1f} GB" for size in CLASSES)
        print(f"{launcher:10} each additional student: {each:.0f} MB; {sizes}", flush=True)
    print(f"Ray needs {largest['ray'] / largest['subprocess']:.1f} times the memory of plain processes")


if __name__ == "__main__":
    main()
