"""Assertions that students on a hub are isolated from each other while their Ray clusters are running."""

import re

from tests.grading.hub.private_machine import HOMES

LOOPBACK = {"0100007F", "00000000000000000000000001000000", "0000000000000000FFFF00000100007F"}
"""127.0.0.1, ::1 and ::ffff:127.0.0.1 in the hexadecimal format used by /proc."""
ASK_RAY = """
import subprocess, sys
def ask_ray(port):
    code = f"from ray._raylet import GcsClient; GcsClient('127.0.0.1:{port}').internal_kv_keys(b'', None, 30)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    return (done.stdout + done.stderr)[-2000:] if done.returncode else "answered"
"""


def check_isolation(machine, students, grader):
    for student in students:
        student.evaluate("0", "import glob, json, os; cluster = start_cluster(Crew, nodes=3)")
    assert {address for address, _ in machine.listening()} <= LOOPBACK
    me, other = students[:2]
    _files(me, other, grader)
    _processes(machine, me)
    _temporary_files(machine, students)
    _ports(machine, me, other)
    for student in students:
        student.evaluate("0", "cluster.close()")


def _files(me, other, grader):
    def allowed(mode, paths):
        return me.evaluate(f"[path for path in {paths!r} if os.access(path, os.{mode})]")

    mine = f"{HOMES}/{me.name}/distributed-systems"
    private = [f"{HOMES}/{other.name}", f"{HOMES}/{other.name}/distributed-systems", str(grader)]
    assert allowed("R_OK", [mine, *private, "/srv/labkit/hub", "/srv/labkit/hub/jupyterhub.sqlite"]) == [mine]
    shared = "glob.glob('/srv/labkit/**', recursive=True)"
    assert me.evaluate(f"[path for path in {shared} if os.access(path, os.W_OK)]") == []
    names = me.evaluate(shared)
    assert any(name.endswith("00_start_here/checks.py") for name in names)
    secret = r"/\d\d_.*/((source|hidden|right|wrong)\.py|answers\.json)$|/10_replicated_store"
    assert [name for name in names if re.search(secret, name)] == []
    assert me.evaluate("find_spec('grading') is None", "from importlib.util import find_spec")


def _processes(machine, me):
    owners = me.evaluate("{path[6:]: os.stat(path).st_uid for path in glob.glob('/proc/[0-9]*')}")
    assert owners.pop("1") == 0
    assert set(owners.values()) == {machine.uid(me.name)}


def _temporary_files(machine, students):
    """Check that each student has a private /tmp, which holds traces, Ray's sockets and kernel keys."""
    for student in students:
        uid = machine.uid(student.name)
        found = student.evaluate("{path: os.lstat(path).st_uid for path in glob.glob('/tmp/*')}")
        assert f"/tmp/labkit-{uid}" in found
        assert set(found.values()) == {uid}


def _ports(machine, me, other):
    transports = "[json.load(open(path))['transport'] for path in glob.glob('/tmp/jupyter/kernel-*.json')]"
    assert other.evaluate(transports) == ["ipc"]
    assert me.status_of(f"/user/{me.name}/api/contents") == 200
    assert me.status_of(f"/user/{other.name}/api/contents") == 403
    ports = {}
    for student in (me, other):
        address = student.evaluate("__import__('ray').get_runtime_context().gcs_address")
        ports[student] = int(address.rpartition(":")[2])
        assert sum("/gcs_server " in one.command for one in machine.processes(machine.uid(student.name))) == 1
    assert me.evaluate(f"ask_ray({ports[me]})", ASK_RAY) == "answered"
    assert re.search("(?i)authenticat", me.evaluate(f"ask_ray({ports[other]})"))
