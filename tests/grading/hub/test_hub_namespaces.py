"""A server's processes and temporary files are cleaned up, however it is stopped."""

import sys

import pytest

from grading.hub import namespaces
from tests.grading.hub.private_machine import lacking, private_machine, wait_for

pytestmark = pytest.mark.skipif(bool(lacking()), reason=lacking())
START = [sys.executable, "-I", "-S", namespaces.__file__]
FILES = ["/tmp/hub-left", "/var/tmp/hub-left", "/dev/shm/hub-left"]
SERVER = f"touch {' '.join(FILES)} && setsid -f sleep 9998 && exec sleep 9999"


@pytest.fixture(scope="module")
def machine():
    with private_machine() as machine:
        machine.run("useradd", "--create-home", "hub-ada")
        yield machine


@pytest.mark.slow
@pytest.mark.parametrize(
    ("victim", "signal"),
    [("server", "KILL"), ("init", "KILL"), ("supervisor", "KILL"), ("supervisor", "TERM"), ("hub", "KILL")],
)
def test_nothing_outlives_the_server(machine, victim, signal):
    uid, before = machine.uid("hub-ada"), machine.processes()
    with machine.start("sh", "-c", '"$@"; exit', "hub", *START, "hub-ada", "/bin/sh", "-c", SERVER):
        sleepers = ["sleep 9998 ", "sleep 9999 "]
        wait_for(lambda: sorted(one.command for one in machine.processes(uid)) == sleepers, "the server")
        hub, supervisor, init = sorted(set(machine.processes(0)) - set(before), key=lambda one: one.pid)
        (server,) = (one for one in machine.processes(uid) if "9999" in one.command)
        assert [name for name in FILES if machine.path(f"/proc/{server.pid}/root{name}").exists()] == FILES
        machine.kill({"hub": hub, "supervisor": supervisor, "init": init, "server": server}[victim], signal)
        wait_for(lambda: machine.processes() == before, "all processes to end", 60)
    assert [name for name in FILES if machine.path(name).exists()] == []


@pytest.mark.slow
def test_the_server_has_the_students_identity_and_its_exit_status_is_reported(machine):
    script = "id -un; id -Gn; umask; pwd; grep CapEff /proc/self/status; exit 7"
    done = machine.run(*START, "hub-ada", "/bin/sh", "-c", script, check=False)
    assert done.stdout.split() == ["hub-ada", "hub-ada", "0077", "/srv/home/hub-ada", "CapEff:", "0" * 16]
    assert done.returncode == 7


@pytest.mark.parametrize(
    ("name", "command", "message"),
    [("root", "/bin/true", "does not start a server as root"), ("hub-ada", "/none", "could not be started")],
)
def test_a_server_that_cannot_start_says_why(machine, name, command, message):
    done = machine.run(*START, name, command, check=False)
    assert (done.returncode, message in done.stderr) == (1, True)
