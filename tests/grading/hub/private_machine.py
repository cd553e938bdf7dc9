"""A disposable machine for the hub tests: Linux namespaces with their own accounts, processes and network.

The machine has a copy of /etc, and empty /srv, /var/log and /var/mail, so the tests do not modify the host.
Home directories are in /srv/home, because the repository may be in /home. The machine's init process blocks
on a pipe from pytest, so the machine shuts down even if pytest is killed.

The host's cgroups are hidden unless a test passes `with_cgroups`. Commands then run under a memory limit, in
a new child of the test's cgroup. This option requires cgroup v1, because v2 would require moving other
processes.
"""

import os
import shutil
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from grading.hub import cgroups
from tests.testkit.network_namespace import LOOPBACK_UP

HOMES = "/srv/home"
PATH = os.pathsep.join([os.environ["PATH"], "/usr/sbin", "/sbin"])
UNSHARE = ["unshare", "--pid", "--net", "--fork", "--kill-child", "--mount-proc"]
BOOT = f"""set -e
umask 022
for folder in /srv /var/log /var/mail; do [ ! -d $folder ] || mount -t tmpfs -o mode=755 tmpfs $folder; done
cp -a /etc /srv/etc
mount --bind /srv/etc /etc
mkdir {HOMES}
echo HOME={HOMES} >> /etc/default/useradd
echo ready
cat
"""
JOIN = 'while [ "$1" != -- ]; do echo 0 > "$1/cgroup.procs" || exit; shift; done; shift; exec "$@"'
MEMORY_CAP = 6 * 2**30


def lacking() -> str:
    """Return the reason why this host cannot run the disposable test machine, or "" if it can."""
    if sys.platform != "linux" or os.geteuid() != 0:
        return "needs root on Linux, to create accounts in a private namespace"
    tools = ("unshare", "nsenter", "setpriv", "mount", "useradd")
    if missing := [tool for tool in tools if not shutil.which(tool, path=PATH)]:
        return f"needs {', '.join(missing)}"
    if Path(__file__).resolve().is_relative_to("/srv"):
        return "needs a clone outside /srv"
    return "needs namespaces" if subprocess.run([*UNSHARE, "true"], capture_output=True).returncode else ""


def wait_for(condition: Callable[[], object], what: str, timeout_s: float = 300) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.2)


@dataclass(frozen=True)
class Process:
    pid: int
    """The pid inside the machine's PID namespace."""
    uid: int
    command: str


@dataclass(frozen=True)
class Machine:
    init: int
    """The pid of the machine's init process, as seen from the host."""
    cgroups: dict[str, Path]
    """Maps each cgroup controller to the cgroup of the machine's commands; empty if cgroups are hidden."""

    def hide_cgroups(self) -> None:
        self.run("sh", "-c", "[ ! -d /sys/fs/cgroup ] || mount -t tmpfs tmpfs /sys/fs/cgroup")

    def student_cgroups(self) -> list[Path]:
        return [path for folder in self.cgroups.values() for path in folder.glob("*/student-*")]

    def path(self, inside: str | Path) -> Path:
        """Translate a path inside the machine to a path on the host."""
        return Path(f"/proc/{self.init}/root{inside}")

    def enter(self, *, online: bool = False) -> list[str]:
        """Return the command prefix for running a command inside the machine.

        The command has only a loopback network unless `online` is true.
        """
        join = ["sh", "-c", JOIN, "sh", *map(str, self.cgroups.values()), "--"]
        return [*join, "nsenter", f"--target={self.init}", "--mount", "--pid", *([] if online else ["--net"])]

    def run(
        self, *command: object, online: bool = False, check: bool = True
    ) -> subprocess.CompletedProcess[str]:
        """Run a command as root, under a strict umask, as on a hardened server."""
        words = [*self.enter(online=online), *map(str, command)]
        done = subprocess.run(words, env=environment(), umask=0o077, capture_output=True, text=True)
        assert not (check and done.returncode), done.stdout + done.stderr
        return done

    def start(self, *command: object, **options) -> subprocess.Popen[bytes]:
        return subprocess.Popen([*self.enter(), *map(str, command)], env=environment(), **options)

    def uid(self, name: str) -> int:
        return int(self.run("id", "-u", name).stdout)

    def processes(self, uid: int | None = None) -> list[Process]:
        found = []
        for entry in self.path("/proc").glob("[0-9]*"):
            with suppress(OSError):  # the process may have exited since the listing
                owner = int((entry / "status").read_text().split("\nUid:")[1].split()[0])
                command = (entry / "cmdline").read_text(errors="replace").replace("\0", " ")
                found.append(Process(int(entry.name), owner, command))
        return [process for process in found if uid in (None, process.uid)]

    def kill(self, process: Process, signal: str = "KILL") -> None:
        self.run("sh", "-c", f"kill -s {signal} {process.pid}")

    def listening(self) -> set[tuple[str, int]]:
        """Return the address (in /proc's hexadecimal form) and port of each listening TCP socket."""
        tables = [
            path for name in ("tcp", "tcp6") if (path := Path(f"/proc/{self.init}/net/{name}")).exists()
        ]
        rows = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
        return {(row[1][:-5], int(row[1][-4:], 16)) for row in rows if row[3] == "0A"}


def environment() -> dict[str, str]:
    kept = {
        name: text for name, text in os.environ.items() if not name.startswith(("PYT", "LABKIT", "JUPYTER"))
    }
    return kept | {"PATH": PATH}


@contextmanager
def own_cgroup(wanted: bool) -> Iterator[dict[str, Path]]:
    """Create a temporary child of this process's v1 cgroup, and yield its folder for each controller.

    Yield {} if `wanted` is false or the host does not allow creating the cgroup.
    """
    group, name = {}, f"labkit-test-{uuid.uuid4().hex}"
    with suppress(cgroups.CgroupError, OSError):
        own = cgroups.current()
        if wanted and all(os.access(own.get(one, "/none"), os.W_OK) for one in cgroups.CONTROLLERS):
            group = {one: own[one] / name for one in cgroups.CONTROLLERS}
    try:
        for folder in group.values():
            folder.mkdir(exist_ok=True)
            folder.chmod(0o755)
        if group:
            (group["memory"] / "memory.limit_in_bytes").write_text(str(MEMORY_CAP))
        yield group
    finally:
        wait_for(lambda: cgroups.remove(group) or not any(map(Path.exists, group.values())), "the cgroup", 60)


@contextmanager
def private_machine(*, with_cgroups: bool = False) -> Iterator[Machine]:
    accounts = [Path("/etc", name) for name in ("passwd", "group", "shadow")]
    before = [path.read_bytes() for path in accounts]
    command = [*UNSHARE, sys.executable, "-c", LOOPBACK_UP, "sh", "-c", BOOT]
    with (
        own_cgroup(with_cgroups) as group,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment()) as holder,
    ):
        assert holder.stdout.readline() == b"ready\n"
        machine = Machine(int(Path(f"/proc/{holder.pid}/task/{holder.pid}/children").read_text()), group)
        assert not machine.path("/etc").samefile("/etc")
        if not group:
            machine.hide_cgroups()
        yield machine
    assert [path.read_bytes() for path in accounts] == before
