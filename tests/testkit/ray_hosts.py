"""Three test hosts that form a Ray cluster, and a kernel to run code on them.

Each host has its own network stack, host name, process ids, monotonic clock and temporary folder. The hosts
are connected by a bridge in a fourth namespace, and have no route to any other network.
"""

import json
import os
import secrets
import select
import shutil
import subprocess
import sys
import textwrap
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
ADDRESSES = ("192.0.2.1", "192.0.2.2", "192.0.2.3")  # reserved for documentation by RFC 5737
HEAD, OUTSIDER = ADDRESSES[0], "192.0.2.9"
RAY_ADDRESS = f"{HEAD}:6379"
TEMPORARY = "/run"
TIMEOUT_S = 300
UNSHARE = ["unshare", "--net", "--uts", "--mount", "--pid", "--time", "--fork", "--mount-proc"]
KERNEL = """
import ast, contextlib, io, json, sys, traceback
names = {}
for line in sys.stdin:
    *body, last = ast.parse(json.loads(line)).body
    answer = {"value": None, "error": ""}
    with contextlib.redirect_stdout(io.StringIO()) as printed:
        try:
            is_value = isinstance(last, ast.Expr)
            exec(compile(ast.Module(body if is_value else [*body, last], []), "cell", "exec"), names)
            if is_value:
                answer["value"] = eval(compile(ast.Expression(last.value), "cell", "eval"), names)
        except Exception:
            answer["error"] = traceback.format_exc()
    print(json.dumps({**answer, "printed": printed.getvalue()}, default=repr), flush=True)
"""


def can_create_hosts() -> bool:
    """Return whether the current user has the tools and privileges needed to create test hosts."""
    has_tools = all(map(shutil.which, ("ip", "unshare", "nsenter", "mount")))
    return has_tools and not subprocess.run([*UNSHARE, "true"], capture_output=True).returncode


class Host:
    """A machine emulated with Linux namespaces. Its processes die on ``power_off``, or when pytest exits."""

    def __init__(self, name: str, clock_offset_s: int, environment: dict[str, str]) -> None:
        self.name, self._environment = name, environment
        boot = f"echo {name} >/proc/sys/kernel/hostname && mount -t tmpfs tmpfs {TEMPORARY}"
        script = f"{boot} && ip link set lo up && echo up && exec cat"
        command = [*UNSHARE, f"--monotonic={clock_offset_s}", "sh", "-c", script]
        self._init = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self._init.stdout is not None
        assert self._init.stdout.readline() == b"up\n"
        self.network = f"/proc/{self._init.pid}/ns/net"

    def prefix(self) -> list[str]:
        """Return the command prefix for running a command on this host."""
        spaces = f"/proc/{self._init.pid}/ns"
        enter = [f"--net={self.network}", f"--uts={spaces}/uts", f"--mount={spaces}/mnt"]
        enter += [f"--pid={spaces}/pid_for_children", f"--time={spaces}/time_for_children"]
        variables = [f"{name}={value}" for name, value in self._environment.items()]
        return ["nsenter", *enter, "env", "-i", f"--chdir={ROOT}", *variables]

    def run(self, *command: str | Path) -> str:
        """Run a command on this host, and return its output."""
        done = subprocess.run([*self.prefix(), *command], capture_output=True, text=True, timeout=TIMEOUT_S)
        assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
        return done.stdout

    def leftovers(self) -> list[str]:
        """List the labkit actors and temporary files that remain on this host."""
        files = self.run("find", TEMPORARY, "-ignore_readdir_race", "-path", f"{TEMPORARY}/labkit-*/*")
        commands = self.run("sh", "-c", "for p in /proc/[0-9]*; do cat $p/cmdline; echo; done 2>&1; true")
        actors = [line for line in commands.splitlines() if line.startswith(("ray::Host", "ray::Agent"))]
        return files.split() + actors

    def power_off(self) -> None:
        """Kill every process on this host, and discard its files."""
        if self._init.returncode is None:
            self._init.communicate(timeout=TIMEOUT_S)


class RayHosts:
    """A Ray cluster with a one-CPU host at each of ``ADDRESSES``, connected by a virtual switch."""

    def __init__(self, home: Path, stack: ExitStack) -> None:
        (home / "ray_bootstrap_config.yaml").write_text("{}\n")  # makes Ray skip its cloud metadata query
        environment = {
            "PATH": os.environ["PATH"],
            "LANG": "C.UTF-8",
            "HOME": str(home),
            "TMPDIR": TEMPORARY,
            "PYTHONPATH": str(ROOT),
            "RAY_AUTH_MODE": "token",
            "RAY_AUTH_TOKEN": secrets.token_hex(32),
            "RAY_USAGE_STATS_ENABLED": "0",
            "RAY_worker_niceness": "0",
            "RAY_raylet_start_wait_time_s": str(TIMEOUT_S),
        }
        self.environment = environment
        self._switch = Host("switch", 0, environment)
        stack.callback(self._switch.power_off)
        self._switch.run("ip", "link", "add", "bridge0", "up", "type", "bridge")
        self.hosts: dict[str, Host] = {}
        for number, address in enumerate(ADDRESSES, 1):
            host = self.hosts[address] = Host(f"host{number}", 1000 * number, environment)
            stack.callback(host.power_off)
            self._connect(host, address)
            role = ["--head", "--include-dashboard=false"] if address == HEAD else ["--address", RAY_ADDRESS]
            options = [f"--node-ip-address={address}", "--num-cpus=1", "--object-store-memory=80000000"]
            host.run(Path(sys.executable).with_name("ray"), "start", *role, *options)

    @contextmanager
    def outsider(self) -> Iterator[Host]:
        """Add a host to the network that has not joined the Ray cluster, and does not know its token."""
        settings = {name: value for name, value in self.environment.items() if "_AUTH_" not in name}
        host = Host("outsider", 0, settings | {"PATH": f"{Path(sys.executable).parent}:{settings['PATH']}"})
        try:
            self._connect(host, OUTSIDER)
            yield host
        finally:
            host.power_off()

    def _connect(self, host: Host, address: str) -> None:
        cable = ["link", "add", host.name, "type", "veth", "peer", "name", "eth0", "netns", host.network]
        subprocess.run(["nsenter", f"--net={self._switch.network}", "ip", *cable], check=True)
        self._switch.run("ip", "link", "set", host.name, "up", "master", "bridge0")
        host.run("ip", "address", "add", f"{address}/24", "dev", "eth0")
        host.run("ip", "link", "set", "eth0", "up")

    def cut(self, address: str) -> None:
        """Silently drop every packet to and from the host at `address`."""
        self._switch.run("ip", "link", "set", self.hosts[address].name, "nomaster")

    def heal(self, address: str) -> None:
        """Undo ``cut``."""
        self._switch.run("ip", "link", "set", self.hosts[address].name, "master", "bridge0")


class Kernel:
    """A Python process that runs cells.  ``printed`` collects their standard output."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process, self.printed = process, ""

    def __call__(self, cell: str) -> Any:
        """Run a cell and return the value of its last expression. Raise RuntimeError if the cell fails."""
        stdin, stdout = self._process.stdin, self._process.stdout
        assert stdin is not None
        assert stdout is not None
        print(json.dumps(textwrap.dedent(cell)), file=stdin, flush=True)
        assert select.select([stdout], [], [], TIMEOUT_S)[0], f"this cell hangs: {cell}"
        answer = json.loads(stdout.readline())
        self.printed += answer["printed"]
        if answer["error"]:
            raise RuntimeError(answer["error"])
        return answer["value"]


@contextmanager
def kernel_on(prefix: Sequence[str]) -> Iterator[Kernel]:
    """Run a kernel, with `prefix` prepended to its command line, until the block ends."""
    pipe, command = subprocess.PIPE, [*prefix, sys.executable, "-c", KERNEL]
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, start_new_session=True) as process:
        try:
            yield Kernel(process)
            process.communicate(timeout=TIMEOUT_S)
        finally:
            if process.poll() is None:
                os.killpg(process.pid, 9)


@contextmanager
def ray_hosts(home: Path) -> Iterator[RayHosts]:
    """Run the three hosts until the block ends."""
    with ExitStack() as stack:
        yield RayHosts(home, stack)
