"""``labkit-grader hub``: install and start a JupyterHub, and create the students' accounts."""

import argparse
import hashlib
import ipaddress
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
from pathlib import Path

from grading.classroom.configuration.adaptation import Adaptation
from grading.classroom.configuration.hint_policy import HintPolicy
from grading.classroom.configuration.settings import read_adaptation, read_hint_policy, read_scales
from grading.content.course import ROOT
from grading.hub import cgroups
from grading.teaching.handouts.handout import hand_out
from grading.teaching.handouts.handout_conflicts import HandoutConflict
from grading.teaching.handouts.handout_labs import FIRST_LAB
from grading.teaching.handouts.withheld_hints import stored_policy
from labkit.support.errors import CourseError

PREFIX = Path("/srv/labkit")
INTERNAL_PORTS = (8001, 8081)
"""The default ports of the proxy's API and of JupyterHub's API. Both listen on loopback."""
MEMORY_DEFAULT = "3G"
MEMORY_MIN = 512 * 2**20
MEMORY_MAX = 1024 * 2**30
_UNIT_BYTES = {"M": 2**20, "G": 2**30}


def add_to(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add ``hub`` to the grader's commands."""
    hub = commands.add_parser("hub", help="run a JupyterHub for a class (as root)")
    actions = hub.add_subparsers(required=True)

    start = actions.add_parser("start", help="install or upgrade the hub if necessary, and run it")
    start.add_argument("--prefix", type=Path, default=PREFIX, help=f"where to install (default: {PREFIX})")
    start.add_argument(
        "--labs", nargs="+", default=[], help="labs to release, as in 01-05; a new hub has only 00"
    )
    start.add_argument("--settings", type=Path, metavar="FILE", help="the course.toml to use")
    start.add_argument("--ip", default="127.0.0.1", help="the address to listen on (default: loopback)")
    start.add_argument("--port", type=int, default=8000, help="default: 8000")
    start.add_argument("--ssl-cert", type=Path, metavar="FILE", help="the TLS certificate chain (PEM)")
    start.add_argument("--ssl-key", type=Path, metavar="FILE", help="its private key (PEM)")
    start.add_argument(
        "--allow-http", action="store_true", help="allow plain HTTP beyond loopback, behind a TLS proxy"
    )
    start.add_argument(
        "--launcher",
        choices=("either", "ray", "subprocess"),
        default="either",
        help="how students' clusters start; subprocess needs less memory (default: Ray if it is available)",
    )
    start.add_argument(
        "--idle-minutes",
        type=int,
        default=60,
        metavar="N",
        help="stop idle kernels and servers (default: 60)",
    )
    start.add_argument(
        "--memory-limit",
        default=MEMORY_DEFAULT,
        metavar="SIZE",
        help=f"memory for each student, as in 1500M or 2G, or none (default: {MEMORY_DEFAULT})",
    )
    start.add_argument(
        "--python", help="the Python for a new environment (default: this one, or the system's)"
    )
    start.add_argument("--install-only", action="store_true", help="install, but do not start")
    start.set_defaults(run=_start)

    add_users = actions.add_parser(
        "add-users", help="give new or existing accounts access, and print new passwords as CSV"
    )
    add_users.add_argument("names", nargs="+", metavar="NAME")
    add_users.set_defaults(run=_add_users)


def listening_options(given: argparse.Namespace) -> dict[str, str]:
    """Return JupyterHub's URL and TLS files. Raises CourseError if passwords would travel unencrypted."""
    address = _ip_address(given.ip)
    if not 0 < given.port < 65536 or given.port in INTERNAL_PORTS:
        raise CourseError("--port must be from 1 to 65535, and not 8001 or 8081, which the hub uses itself.")
    if bool(given.ssl_cert) != bool(given.ssl_key):
        raise CourseError("TLS needs both --ssl-cert and --ssl-key.")
    host = f"[{address}]" if address.version == 6 else address

    if given.ssl_cert:
        _require_certificate(given.ssl_cert, given.ssl_key)
        return {
            "url": f"https://{host}:{given.port}/",
            "ssl_cert": str(given.ssl_cert.absolute()),
            "ssl_key": str(given.ssl_key.absolute()),
        }

    if not address.is_loopback and not given.allow_http:
        raise CourseError(
            f"On {address}, passwords would cross the network unencrypted. Add --ssl-cert and --ssl-key, "
            "or --allow-http if a proxy in front of the hub provides TLS."
        )
    return {"url": f"http://{host}:{given.port}/", "ssl_cert": "", "ssl_key": ""}


def _ip_address(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    try:
        return ipaddress.ip_address(text)
    except ValueError:
        raise CourseError(f"--ip {text!r} is not an IP address. Use 0.0.0.0 for all interfaces.") from None


def _require_certificate(certificate: Path, key: Path) -> None:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password="")
    except OSError as error:
        raise CourseError(
            f"{certificate} and {key} are not a PEM certificate and its unencrypted key: {error}"
        ) from error


def memory_limit(size: str) -> int:
    """Convert ``--memory-limit`` to bytes, or to 0 for no limit. As in JupyterHub, 1G is 1024M.

    >>> memory_limit("1.5G") == memory_limit("1536mb") == 1536 * 2**20
    True
    """
    if size.lower() == "none":
        return 0
    if match := re.fullmatch(r"([0-9]{1,9}(?:\.[0-9]+)?) ?([MG])(?:I?B)?", size.upper()):
        number, unit = match.groups()
        limit = int(float(number) * _UNIT_BYTES[unit])
        if MEMORY_MIN <= limit <= MEMORY_MAX:
            return limit
    raise CourseError(f"--memory-limit must be a size from 512M to 1024G, such as 2G, or none; got {size!r}.")


def set_up_cgroups(prefix: Path, root: Path = Path("/")) -> dict[str, str]:
    """Create the parent of the students' cgroups. Warn if the memory or CPU controller is unavailable."""
    # Derive the cgroup's name from the installation path, so that two hubs on one machine do not collide.
    name = f"labkit-{hashlib.sha256(os.fsencode(prefix)).hexdigest()[:8]}"
    try:
        parent = cgroups.create_parent(name, root)
        reason = "a cgroup controller is missing"
    except cgroups.CgroupError as error:
        parent = {}
        reason = str(error)

    consequences = {
        "memory": "Memory is limited only by polling, so a fast allocation can briefly exceed the limit.",
        "cpu": "CPU is not shared fairly: a student with many busy processes can slow down the others.",
    }
    if missing := [text for controller, text in consequences.items() if controller not in parent]:
        print(
            f"Warning: the hub cannot fully limit students with cgroups ({reason}).",
            *missing,
            "With systemd, set Delegate=yes in the hub's unit, or start it with:",
            "    systemd-run --scope -p Delegate=yes -p TasksMax=infinity labkit-grader hub start ...",
            sep="\n  ",
            file=sys.stderr,
            flush=True,
        )
    return {controller: str(folder) for controller, folder in parent.items()}


def release_labs(
    course: Path,
    labs: list[str],
    hints: HintPolicy | None,
    adaptation: Adaptation | None = None,
    scales: dict[str, float] | None = None,
) -> None:
    """Copy `labs` to the hub's `course` folder, with the instructor's hint policy and adaptation.

    The policy says which hints to withhold. The adaptation sets the title, optional notebooks and points.
    A conflict with the folder's contents is only a warning, so that the hub still starts after a reboot.
    """
    try:
        for line in hand_out(
            ROOT, course, [FIRST_LAB, *labs], solutions=(), hints=hints, adaptation=adaptation, scales=scales
        ):
            print(line, flush=True)
    except HandoutConflict as conflict:
        print(f"Warning: the hub keeps its current labs and hints. {conflict}", file=sys.stderr, flush=True)


def _start(args: argparse.Namespace) -> int:
    """Validate the options, test the machine, install whatever is missing, and run the hub."""
    options: dict[str, object] = {
        **listening_options(args),
        "memory_limit": memory_limit(args.memory_limit),
    }
    if args.idle_minutes < 1:
        raise CourseError("--idle-minutes must be at least 1.")
    adaptation = read_adaptation(ROOT, args.settings)
    hints = read_hint_policy(ROOT, args.settings)

    _require_root()
    # Import these modules late: they depend on Unix-only modules, and the other commands must run on Windows.
    from grading.hub import accounts, install

    _require_namespaces()
    os.umask(0o022)
    accounts.create_group()
    install.require_private_grader()
    if args.ssl_key and accounts.students_can("-r", args.ssl_key.absolute()):
        raise CourseError(f"Students could read the TLS key. Run: chmod 600 {args.ssl_key}")

    layout = install.Layout(args.prefix.resolve())
    try:
        install.create_folders(layout)
        _lock(layout.state)
        if not args.install_only:
            _require_free_port(args.ip, args.port)
        release_labs(layout.course, args.labs, hints, adaptation, read_scales(ROOT, args.settings))
        install.check_private_course(stored_policy(layout.course))
        proxy = install.install_proxy(layout)
        install.install_packages(layout, args.python)
        options |= {
            "cgroups": {} if args.install_only else set_up_cgroups(layout.prefix),
            "proxy": proxy,
            "group": accounts.GROUP,
            "launcher": args.launcher,
            "pid": os.getpid(),
            "idle_minutes": args.idle_minutes,
        }
        (layout.state / "options.json").write_text(json.dumps(options))  # for jupyterhub_config.py
    except OSError as error:
        raise CourseError(f"The hub could not be installed in {layout.prefix}: {error}") from error

    if args.install_only:
        print(f"The hub is installed in {layout.prefix}")
        return 0
    print(f"Starting the hub at {options['url']} (stop it with Ctrl+C)", flush=True)
    return _become_hub(layout.python, layout.state)


def _become_hub(python: Path, state: Path) -> int:
    """Replace this process with JupyterHub. This never returns."""
    os.umask(0o077)
    os.chdir(state)
    os.execv(python, [str(python), "-I", "-m", "jupyterhub", "--config", str(state / "jupyterhub_config.py")])


def _add_users(args: argparse.Namespace) -> int:
    _require_root()
    from grading.hub import accounts

    for name, password in accounts.add_users(args.names):
        print(f"{name},{password}", flush=True)
    return 0


def _require_root() -> None:
    if sys.platform != "linux" or os.geteuid() != 0:
        raise CourseError("The hub uses system accounts, so this command must run as root on Linux.")


def _require_namespaces() -> None:
    if not (shutil.which("unshare") and shutil.which("setpriv")):
        raise CourseError("The hub needs unshare and setpriv. On Debian and Ubuntu: apt install util-linux")
    command = ["unshare", "--pid", "--ipc", "--fork", "--mount-proc", "true"]
    if problem := subprocess.run(command, capture_output=True, text=True).stderr.strip():
        raise CourseError(
            f"The hub isolates students with Linux namespaces, which are not available here ({problem}). "
            "Use a virtual machine, or add the course to an existing hub (see docs/hub.md)."
        )


def _require_free_port(ip: str, port: int) -> None:
    try:
        socket.create_server((ip, port), family=socket.AF_INET6 if ":" in ip else socket.AF_INET).close()
    except OSError as error:
        raise CourseError(f"The hub cannot listen there: {error.strerror}. Change --ip or --port.") from error


def _lock(state: Path) -> None:
    """Hold a lock until the hub exits, so that a running hub's Python environment is never replaced."""
    import fcntl

    descriptor = os.open(state / "lock", os.O_CREAT | os.O_RDWR, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise CourseError(
            f"The hub in {state.parent} is already running. Stop it first. To release labs while it runs: "
            f"labkit-grader handout {state.parent / 'course'} --labs LABS"
        ) from None
    os.set_inheritable(descriptor, True)
    # JupyterHub kills the process named in a stale pid file. After a crash or a reboot, that pid may belong
    # to an unrelated process.
    (state / "jupyterhub-proxy.pid").unlink(missing_ok=True)
