"""CPU time of grading each solved lab in the sandbox, hidden checks included.

    python tests/benchmarks/bench_grading.py [LAB ...]

A node's process is never waited for, so its time is missing from ``getrusage``. The script counts the CPU
time of the whole process tree with perf_event_open(2), and falls back to the whole machine's, which must
then be idle.
"""

import ctypes
import json
import os
import platform
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.content.course import all_labs, open_lab  # noqa: E402
from grading.untrusted import sandbox  # noqa: E402


def cpu_clock():
    """A function that returns CPU seconds, including those of all processes started from now on."""
    software, task_clock, inherit = 1, 1, 2
    attributes = ctypes.create_string_buffer(struct.pack("IIQ24xQ", software, 128, task_clock, inherit), 128)
    number = sandbox.FORBIDDEN["perf_event_open"][sandbox.MACHINES[platform.machine()][1]]
    counter = ctypes.CDLL(None).syscall(number, attributes, 0, -1, -1, 0)
    if counter >= 0:
        return lambda: struct.unpack("Q", os.read(counter, 8))[0] / 1e9
    print("perf_event_open is not allowed here, so all busy time of the machine is counted.")

    def busy_s():
        user, nice, system = map(int, Path("/proc/stat").read_text().split()[1:4])
        return (user + nice + system) / os.sysconf("SC_CLK_TCK")

    return busy_s


def solved_s(clock, id, *options):
    """Grade a solved lab, assert full marks, and return the CPU seconds used."""
    lab = open_lab(id)
    with tempfile.TemporaryDirectory() as temporary:
        submissions, out = Path(temporary, "class"), Path(temporary, "out")
        folder = submissions / "ada" / lab.name
        folder.mkdir(parents=True)
        for name, text in lab.notebooks(solved=True).items():
            (folder / name).write_text(text, encoding="utf-8")
        command = [sys.executable, "-m", "grading", "grade", str(submissions), "--jobs", "1"]
        command += ["--lab", id, "--out", str(out), *options]
        started = clock()
        subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
        used = clock() - started
        (record,) = json.loads((out / "grades.json").read_text())
    assert record["score"] == record["max_score"], record["flags"]
    return used


def main(labs):
    clock = cpu_clock()
    for id in labs:
        print(f"lab {id}: {solved_s(clock, id):.1f} s", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:] or all_labs()[1:])
