"""The fork server that creates the processes for a student's submission, inside the sandbox.

The judge starts this script and sends it commands (``channel.py``). Each stage does its slow work once, and
forks the next stage on request:

1. ``main`` is the template. It loads labkit and the given code.
2. ``run_zygote`` is a zygote. It compiles one of the student's programs, without running it.
3. ``_run_node`` runs that program, as one node of a simulated cluster.

Only the last stage runs the student's code, so no file, pipe or memory that this code creates is shared
between the nodes of a cluster. See ``PROTOCOL.md``.
"""

import gc
import os
import resource
import signal
import socket
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import CodeType
from typing import Any, NoReturn

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT)]  # make `grading` importable: Python runs with -s -P, which restrict sys.path

from grading.untrusted import json_lines, seccomp, unprivileged, wire  # noqa: E402
from grading.untrusted.request_loop import run  # noqa: E402  # noqa: E402
from grading.untrusted.served_node import PROCESS_CPU_S  # noqa: E402
from labkit.loading.bundle import Bundle  # noqa: E402
from labkit.loading.environment.submodules import import_submodules  # noqa: E402
from labkit.loading.loaded import Loaded  # noqa: E402
from labkit.loading.own_modules import import_libraries  # noqa: E402
from labkit.loading.precompilation import precompile_files, precompiled  # noqa: E402
from labkit.loading.sections import Section, main_file, own_sources  # noqa: E402
from labkit.nodes.message import classes_of  # noqa: E402

MEMORY_BYTES = 768 << 20
FILE_BYTES = 16 << 20
FILES_MAX = 128
PREPARE_CPU_S = 30
"""The CPU time limit for compiling a program and importing its libraries."""


class Given:
    """Holds the code that the lab provides. The template loads it once, and its forks inherit it."""

    def __init__(self) -> None:
        self.loaded = Bundle().load_given()

    def replace(self, channel: socket.socket) -> None:
        """Receive the given code from the judge, load it, and acknowledge it."""
        try:
            self.loaded = Bundle.from_encoded(_read_request(channel)["bundle"]).load_given()
        except Exception as error:  # the judge reads the last line of output as soon as the channel closes
            reason = " ".join(f"{type(error).__name__}: {error}".split())
            print(f"the lab's given code raised {reason}", file=sys.stderr, flush=True)
            os._exit(1)
        self._warm_up()
        gc.collect()
        gc.freeze()
        channel.sendall(json_lines.to_line({}))

    def _warm_up(self) -> None:
        """Trigger the work that happens on first use, so that the forks need not repeat it."""
        # A notebook's program begins with these imports.
        import_libraries(["from labkit import check, exercise, simulate, spacetime"], own_files=())
        precompiled([])
        names = vars(self.loaded.given) if self.loaded.given else {}
        for cls in classes_of(names).values():
            # A message class compiles its methods on the first call, even if the arguments are missing.
            with suppress(TypeError):
                getattr(cls, "__message_restore__", cls)()


_given = Given()


def main() -> NoReturn:
    """``host.py [--sandboxed | --unprivileged] FD PROCESSES``: run as a template on the socket FD."""
    install_filter = seccomp.installer(seccomp.FORBIDDEN_IN_NODES) if "--sandboxed" in sys.argv else None
    descriptor, processes = sys.argv[-2:]
    limit(int(processes))
    if "--unprivileged" in sys.argv:
        install_filter = _become_unprivileged()
    control = socket.socket(fileno=int(descriptor))
    fork_on_request(control, partial(run_zygote, install_filter=install_filter))


def _become_unprivileged() -> Callable[[], None]:
    """Drop root, and return the function with which a node restricts itself further."""
    os.fchmod(sys.stdout.fileno(), 0o600)
    os.chmod(os.curdir, 0o755)  # the scratch folder, which is also HOME, and has only that output
    unprivileged.drop_root()
    install_filter = seccomp.installer(seccomp.FORBIDDEN_IN_NODES)

    def restrict_node() -> None:
        unprivileged.forbid_writing()
        install_filter()

    return restrict_node


def run_zygote(channel: socket.socket, install_filter: Callable[[], None] | None = None) -> NoReturn:
    """Compile the program that the judge sends, then fork nodes on request.

    In a sandbox, each node calls `install_filter` to block the system calls that it must not make.
    """
    os.setsid()
    signal.setitimer(signal.ITIMER_PROF, PREPARE_CPU_S)  # by default, the signal ends the process
    sections, modules = _compiled_program(channel)
    sources = [section for section in (*sections, *modules) if isinstance(section, Section)]
    import_libraries([section.source for section in sources], {section.name for section in sources})
    import_submodules(own_sources([*sections, *modules]))
    signal.setitimer(signal.ITIMER_PROF, 0)  # cancel the limit

    gc.collect()
    gc.freeze()  # so that garbage collection in a fork does not copy the shared memory pages
    channel.sendall(json_lines.to_line({}))
    fork_on_request(channel, partial(_run_node, _given.loaded, sections, modules, install_filter))


def _run_node(
    loaded: Loaded,
    sections: list[Section | CodeType],
    modules: Sequence[Section],
    install_filter: Callable[[], None] | None,
    channel: socket.socket,
) -> NoReturn:
    """Close every inherited file except the socket, and only then run the student's code."""
    descriptor = channel.fileno()
    os.closerange(0, descriptor)
    os.closerange(descriptor + 1, FILES_MAX)
    for _ in range(3):  # reopen stdin, stdout and stderr, each with its own file offset
        os.open(os.devnull, os.O_RDWR)
    if install_filter:
        install_filter()
    try:
        run(channel, loaded, sections, modules)
    finally:
        os._exit(1)  # exit without waiting for threads or running atexit handlers


def _compiled_program(channel: socket.socket) -> tuple[list[Section | CodeType], Sequence[Section]]:
    """Receive and compile a program's sections (notebook cells, or a main file) and its other modules.

    A section may be a reference solution. Its source is dropped on return, so that no node can find it.
    """
    program = Bundle.from_encoded(_read_request(channel))
    sections = precompiled(program.sections)
    if program.modules:
        precompile_files(filter(None, [main_file(sections), *program.modules]))
    return sections, program.modules


def _read_request(channel: socket.socket) -> dict[str, Any]:
    with channel.makefile("rb") as lines:
        return json_lines.from_line(lines.readline())


def fork_on_request(control: socket.socket, then: Callable[[socket.socket], NoReturn]) -> NoReturn:
    """For each socket received on `control`, fork a child that closes `control` and calls ``then(socket)``.

    The ``LOAD_GIVEN`` command instead replaces the lab-provided code in this process. The process that serves
    the socket first acknowledges it, by sending its pid on `control`.
    """
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # reap the children automatically
    while True:
        command, descriptors, _flags, _address = socket.recv_fds(control, bufsize=1, maxfds=1)
        if not descriptors:  # the judge has closed the connection
            os._exit(0)
        with socket.socket(fileno=descriptors[0]) as channel:
            if command == wire.LOAD_GIVEN:
                _acknowledge(control)
                _given.replace(channel)
                continue
            try:
                is_child = os.fork() == 0
            except OSError:
                control.sendall(wire.FORK_REFUSED)
                continue
            if is_child:
                _acknowledge(control)
                control.close()
                then(channel)


def _acknowledge(control: socket.socket) -> None:
    control.sendall(os.getpid().to_bytes(wire.PID_BYTES, sys.byteorder))


def limit(processes: int) -> None:
    """Permanently lower the resource limits of this process and its children."""
    limits = {
        "RLIMIT_AS": MEMORY_BYTES,
        "RLIMIT_FSIZE": FILE_BYTES,
        "RLIMIT_NOFILE": FILES_MAX,
        "RLIMIT_CPU": PROCESS_CPU_S,
        "RLIMIT_CORE": 0,
        "RLIMIT_NPROC": processes,
    }
    if sys.platform == "darwin":  # macOS rejects a limit below the hundreds of GiB that every process maps
        del limits["RLIMIT_AS"]
    for name, wanted in limits.items():
        kind = getattr(resource, name, None)
        if kind is None:
            continue
        _, hard_limit = resource.getrlimit(kind)
        if hard_limit != resource.RLIM_INFINITY:
            wanted = min(wanted, hard_limit)
        resource.setrlimit(kind, (wanted, wanted))


if __name__ == "__main__":
    main()
