"""Memory, CPU and process limits on real processes, with this machine's cgroups and without them."""

import json
import os
import subprocess
import sys
import time

import pytest

from grading.hub import namespaces
from tests.grading.hub.private_machine import lacking, private_machine

pytestmark = [pytest.mark.slow, pytest.mark.skipif(bool(lacking()), reason=lacking())]
PYTHON = "/usr/bin/python3"
PRELUDE = """
import os, subprocess, sys, time
def child(megabytes, seconds):  # every allocation is bounded, in case the limit does not work
    code = f"import time; data = b'x' * ({megabytes} << 20); print(flush=True); time.sleep({seconds})"
    process = subprocess.Popen([sys.executable, "-Sc", "input();" + code], stdin=-1, stdout=-1)
    while open(f"/proc/{process.pid}/oom_score_adj").read() != "1000\\n":
        time.sleep(0.05)
    os.write(process.stdin.fileno(), b"\\n")
    process.stdout.readline()
    return process
def kills():
    return dict(line.split() for line in open(os.environ["LABKIT_OOM_COUNTER"]))["oom_kill"]
"""
BUSY = """
os.sched_setaffinity(0, {{min(os.sched_getaffinity(0))}})
print(flush=True)
end = float(input())
for _ in range({processes}):
    if os.fork() == 0:
        while time.time() < end: pass
        os._exit(0)
print(sum(sum(os.wait3(0)[2][:2]) for _ in range({processes})))
"""


@pytest.fixture(scope="module")
def machine():
    if not os.path.exists(PYTHON):
        pytest.skip(f"needs {PYTHON}, which every user can run")
    with private_machine(with_cgroups=True) as machine:
        for name in ("hub-ada", "hub-bob"):
            machine.run("useradd", "--create-home", name)
        yield machine


@pytest.fixture
def with_cgroups(machine):
    if not machine.cgroups:
        pytest.skip("needs writable v1 cgroups")
    return {name: str(folder) for name, folder in machine.cgroups.items()}


@pytest.fixture(params=["cgroups", "polling"])
def parent(request):
    return request.getfixturevalue("with_cgroups") if request.param == "cgroups" else {}


def server(parent, code, name="hub-ada", **limits):
    settings = {"MEM_LIMIT": 200 << 20, "LABKIT_CGROUPS": json.dumps(parent), **limits}
    start = [sys.executable, "-I", "-S", namespaces.__file__, name]
    environment = [f"{key}={value}" for key, value in settings.items()]
    return ["env", *environment, "timeout", "60", *start, PYTHON, "-Sc", PRELUDE + code]


def test_only_the_largest_process_is_killed_and_the_kill_is_counted(machine, parent):
    code = "small = child(20, 30); print(kills(), child(400, 30).wait(), kills(), small.poll())"
    assert machine.run(*server(parent, code)).stdout.split() == ["0", "-9", "1", "None"]
    assert [path for folder in machine.cgroups.values() for path in folder.glob("student-*")] == []


def test_the_server_survives_even_if_it_is_larger_than_each_of_its_children(machine, parent):
    code = """data = b'x' * (80 << 20); children = [child(45, 30) for _ in range(3)]
while not any(one.poll() for one in children): time.sleep(0.05)
print(kills())"""
    assert machine.run(*server(parent, code)).stdout == "1\n"


def test_a_server_that_uses_the_memory_itself_is_killed(machine, parent):
    done = machine.run(*server(parent, "data = b'x' * (400 << 20); time.sleep(30)"), check=False)
    assert done.returncode == 128 + 9


def test_memory_that_forked_processes_share_is_counted_once(machine, parent):
    code = """data = b'x' * (100 << 20)
for _ in range(4):
    if os.fork() == 0: time.sleep(1); os._exit(0)
print(*[os.wait()[1] for _ in range(4)], kills())"""
    assert machine.run(*server(parent, code)).stdout.split() == ["0"] * 5


def test_a_server_whose_cgroup_cannot_be_created_is_limited_by_polling(machine):
    code = "print(child(400, 30).wait(), os.nice(0))"
    done = machine.run(*server({"memory": "/srv/removed", "cpu": "/srv/removed"}, code))
    assert done.stdout.split() == ["-9", str(min(19, os.nice(0) + 5))]
    assert "has no cgroup" in done.stderr


def test_the_cgroup_has_the_process_and_cpu_limits_and_the_student_cannot_change_them(machine, with_cgroups):
    files = [
        f"{with_cgroups['pids']}/student-hub-ada/pids.max",
        f"{with_cgroups['pids']}/student-hub-ada/pids.current",
    ]
    files.append(f"{with_cgroups['cpu']}/student-hub-ada/cpu.cfs_quota_us")
    code = f"for path in {files}: print(open(path).read(), os.access(path, os.W_OK))"
    done = machine.run(*server(with_cgroups, code, CPU_LIMIT=1.5))
    assert done.stdout.split() == ["4096", "False", "1", "False", "150000", "False"]


def test_eight_busy_processes_get_no_more_cpu_than_another_students_one(machine, with_cgroups):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with (
        machine.start(*server(with_cgroups, BUSY.format(processes=8), "hub-ada"), **pipes) as ada,
        machine.start(*server(with_cgroups, BUSY.format(processes=1), "hub-bob"), **pipes) as bob,
    ):
        assert ada.stdout.readline() == bob.stdout.readline() == b"\n"
        end = f"{time.time() + 2}\n".encode()
        for student in (ada, bob):
            os.write(student.stdin.fileno(), end)
        ratio = float(ada.stdout.read()) / float(bob.stdout.read())
    assert ratio < 3, "it is 1 with a fair share, and 8 without"
