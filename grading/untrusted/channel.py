"""Start the processes that run a student's submission, and talk to them over sockets.

This code runs in the judge. Starting Python is slow, so the processes are forked in stages, each of which
does its work once for all its children::

    with Template() as template:            # one per submission: loads labkit and the lab's own code
        zygote = Zygote(template, bundle)   # one per program: compiles its source code, the bundle
        pipe = zygote.fork()                # one per node: runs the student's code
        reply = pipe.exchange(request, now_us, meter)

``host.py`` is the other end. Everything that a node sends is untrusted, so every reply has a size limit and
a time limit.

The template and the zygotes are *fork servers*, each reached through a ``ControlPipe``. Data travels as JSON
lines. A command is one byte, and carries a new socket with it::

    we send         wire.FORK, with one end of a socket pair
    the child       replies with its pid, and from then on serves that socket
"""

import errno
import select
import socket
import struct
import sys
from pathlib import Path
from typing import Any

from grading.untrusted import json_lines, wire
from grading.untrusted.launch import (
    THREADS_OF_OTHER_PROGRAMS,
    Launched,
    kill_group,
    launch,
    processes_allowed,
    require_fork,
)
from grading.untrusted.limits import NOT_LOADED, SAMPLE_S, STOPPED, usage_of
from grading.untrusted.node_pipe import CALL_S, READ_S, Pipe, ProcessGone
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import ProgramError

START_S = 300.0
"""The wall-clock limit for the template to start. It is long because the machine may be very busy."""
_CREDENTIALS_BYTES = 12
"""The size of Linux's ``struct ucred``: a pid, a user id and a group id."""
_NO_FILES = "this machine refused to open a file. Raise the limit on open files (ulimit -n), and try again."
_NO_PROCESSES = (
    "this machine refused to start a process. "
    "Use fewer jobs or raise the limit on processes (ulimit -u or pids.max), and try again."
)


class HostFailed(BaseException):
    """This machine cannot start processes for a submission, which is not the student's fault.

    It derives from ``BaseException``, so that a running check cannot mistake it for a wrong answer.
    """


class Template:
    """A submission's template process. All other processes of the submission descend from it."""

    def __init__(self, *, hash_seed: int = 0, in_sandbox: bool = False, unprivileged: bool = False) -> None:
        require_fork()
        self._hash_seed = hash_seed
        self._in_sandbox = in_sandbox
        self._unprivileged = unprivileged
        self._launched: Launched | None = None
        self._given: Bundle | None = None  # the lab's code that the process has loaded
        self._control: ControlPipe  # set when the first ``fork`` starts the process

    def fork(self, given: Bundle | None = None) -> ControlPipe:
        """Fork the template with the lab's code (`given`) loaded, and return a pipe to the child.

        If the template has ended, restart it and retry once. Raises HostFailed if no child can start.
        """
        try:
            return self._fork(given)
        except ProcessGone, OSError:  # without a sandbox, a node can kill the template
            self.stop()
        try:
            return self._fork(given)
        except (ProcessGone, OSError) as error:
            last_line = self.output().strip().rpartition("\n")[2]
            raise HostFailed(f"a process for the submission did not start: {last_line or error}") from error

    def stop(self) -> None:
        """Kill the template and its descendants. The next call to ``fork`` starts a new template."""
        if self._launched is not None:
            self._control.close()
            self._launched.kill()
            self._launched = self._given = None

    def output(self) -> str:
        """Return the beginning of the stdout and stderr output of the template and its zygotes."""
        return self._launched.output() if self._launched else ""

    def __enter__(self) -> Template:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _fork(self, given: Bundle | None) -> ControlPipe:
        if self._launched is None:
            self._start()
        if given is not None and given != self._given:
            loading = self._control.open(wire.LOAD_GIVEN)
            try:
                loading.send({"bundle": given.encoded()})
                loading.receive(START_S)  # wait until it is loaded
            finally:
                loading.close()
            self._given = given
        return self._control.fork()

    def _start(self) -> None:
        local_end, remote_end = socket.socketpair()
        self._control = ControlPipe(local_end)
        with remote_end:
            # Use -s -P because -I would ignore PYTHONHASHSEED. launch() already cleans the environment.
            argv = [sys.executable, "-s", "-P", str(Path(__file__).with_name("host.py"))]
            if self._in_sandbox:
                argv.append("--sandboxed")
            elif self._unprivileged:
                argv.append("--unprivileged")
            process_limit = processes_allowed() + THREADS_OF_OTHER_PROGRAMS
            argv += [str(remote_end.fileno()), str(process_limit)]
            self._launched = launch(
                argv, sockets=[remote_end.fileno()], hash_seed=self._hash_seed, in_sandbox=self._in_sandbox
            )


class Zygote:
    """A process that has compiled a student's program, and forks node processes on request."""

    def __init__(self, host: Template, bundle: Bundle) -> None:
        provided_code = Bundle(given=bundle.given, bases=bundle.bases)
        self._channel = host.fork(provided_code)
        self.pid = self._channel.pid
        try:
            self._channel.send(Bundle(sections=bundle.sections, modules=bundle.modules).encoded())
            self._channel.receive()  # wait until it is compiled
        except (ProcessGone, TimeoutError, ValueError) as error:
            self.kill()
            raise ProgramError(f"{NOT_LOADED}: compiling it failed ({error})") from error

    def fork(self) -> Pipe:
        """Return a pipe to a new node process. Raises ProcessGone if the zygote is dead."""
        return self._channel.fork_node()

    def kill(self) -> None:
        """Kill the zygote and all its nodes."""
        self._channel.close()
        kill_group(self.pid)


# -- Talking to a fork server ----------------------------------------------------------------------


class ControlPipe:
    """A socket to a fork server. `pid` is the server's process id, or 0 if it is unknown."""

    def __init__(self, connection: socket.socket, pid: int = 0, command_timeout_s: float = START_S) -> None:
        self._socket = connection
        self.pid = pid
        self._command_timeout_s = command_timeout_s
        self._poller = select.poll()
        self._poller.register(connection, select.POLLIN)

    def send(self, value: Any) -> None:
        """Send one JSON line to the template or a zygote. Raises ProcessGone if the socket is closed."""
        try:
            self._socket.sendall(json_lines.to_line(value))
        except OSError as error:
            raise ProcessGone(str(error)) from error

    def receive(self, allowed_s: float = CALL_S) -> dict[str, Any]:
        """Read one JSON line. Raises TimeoutError, ProcessGone at end of file, or ValueError if malformed."""
        line = b""
        while not line.endswith(b"\n") and len(line) <= wire.LINE_BYTES_MAX:
            self._await_control(allowed_s)
            try:
                more = self._socket.recv(wire.READ_BYTES)
            except OSError as error:
                raise ProcessGone(str(error)) from error
            if not more:
                raise ProcessGone("it ended")
            line += more
        return json_lines.from_line(line)

    def open(self, command: bytes) -> ControlPipe:
        """Send `command` and one end of a new socket pair to the other process. Return the local end."""
        local_end, _pid = self._send_new_socket(command)
        return ControlPipe(local_end)

    def fork(self) -> ControlPipe:
        """Fork the other process, and return a pipe to its child. Raises ProcessGone if it has ended."""
        local_end, pid = self._send_new_socket(wire.FORK)
        return ControlPipe(local_end, pid, command_timeout_s=CALL_S)

    def fork_node(self) -> Pipe:
        """Like ``fork``, for a child that runs a student's node."""
        # With a stream socket, Linux also wakes a blocked reader when its peer consumes data, which would add
        # a context switch to every request. macOS has no SOCK_SEQPACKET.
        kind = socket.SOCK_SEQPACKET if sys.platform == "linux" else socket.SOCK_STREAM
        local_end, pid = self._send_new_socket(wire.FORK, kind)
        timeout = struct.pack("ll", 0, round(READ_S * 1e6))  # struct timeval: seconds and microseconds
        local_end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timeout)
        return Pipe(local_end, pid)

    def _send_new_socket(self, command: bytes, kind: int = socket.SOCK_STREAM) -> tuple[socket.socket, int]:
        """Send `command` with a new socket. Return the local end, and the pid of the process that serves it.

        That process acknowledges the socket with its pid. On Linux, the pid comes from the kernel
        (SCM_CREDENTIALS) instead, because a process knows only its pid inside the sandbox's namespace.

        Raises HostFailed if the operating system refuses a file descriptor or the fork.
        """
        if hasattr(socket, "SO_PASSCRED"):
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        try:
            local_end, remote_end = socket.socketpair(type=kind)
        except OSError as error:  # a running check would report an OSError as its own verdict
            raise HostFailed(_NO_FILES) from error
        # Keep the remote end open until it is acknowledged: macOS can lose a descriptor closed in flight.
        with remote_end:
            try:
                socket.send_fds(self._socket, [command], [remote_end.fileno()])
                self._await_control(self._command_timeout_s)
                pid_bytes, ancillary, _flags, _address = self._socket.recvmsg(
                    wire.PID_BYTES, socket.CMSG_SPACE(_CREDENTIALS_BYTES)
                )
                if not pid_bytes:
                    raise OSError("it ended")
            except OSError as error:
                local_end.close()
                if error.errno == errno.EMFILE:  # the pair took the last descriptors, and waiting reads /proc
                    raise HostFailed(_NO_FILES) from error
                raise ProcessGone(str(error)) from error

        if pid_bytes == wire.FORK_REFUSED:
            local_end.close()
            raise HostFailed(_NO_PROCESSES)
        if ancillary:
            _level, _type, credentials = ancillary[0]
            pid_bytes = credentials[: wire.PID_BYTES]
        return local_end, int.from_bytes(pid_bytes, sys.byteorder)

    def _await_control(self, allowed_s: float) -> None:
        """Wait for data from the template or a zygote. Raises TimeoutError.

        The timeout is `allowed_s` if the process is stopped or its state is unknown. Otherwise the process
        may just be slow on a busy machine, so the timeout is ``START_S / CALL_S`` times as long.
        """
        while not self._poller.poll(SAMPLE_S * 1000):
            usage = usage_of(self.pid)
            if usage is None or usage.state in STOPPED:
                allowed_s -= SAMPLE_S
            else:
                allowed_s -= SAMPLE_S * CALL_S / START_S
            if allowed_s < 0:
                raise TimeoutError("it does not answer")

    def close(self) -> None:
        """Close the socket, which makes the process exit."""
        self._socket.close()
