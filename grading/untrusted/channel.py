"""Start the processes that run a student's submission, and talk to them over sockets.

This code runs in the *judge*, the trusted process that runs the checks. Starting Python is slow, so the
processes are forked in stages, each of which does its work once for all its children::

    with Template() as template:            # one per submission: loads labkit and the lab's own code
        zygote = Zygote(template, bundle)   # one per program: compiles its source code, the bundle
        pipe = zygote.fork()                # one per node: runs the student's code
        reply = pipe.exchange(request, now_us, meter)

``host.py`` is the other end. Everything that a node sends is untrusted, so every reply has a size limit and
a time limit.
"""

from __future__ import annotations

import os
import select
import socket
import struct
import sys
import time
from pathlib import Path
from typing import Any

from grading.untrusted import wire
from grading.untrusted.launch import (
    THREADS_OF_OTHER_PROGRAMS,
    Launched,
    kill_group,
    launch,
    processes_allowed,
    require_fork,
)
from grading.untrusted.limits import NOT_LOADED, RUNNING, SAMPLE_S, STOPPED, Meter, usage_of
from labkit.loading.bundle import Bundle
from labkit.nodes.program import ProgramError

CALL_S = 10.0
"""The wall-clock limit for one reply. It applies if a process's state cannot be read from ``/proc``."""

COMPUTED_S = 3.0
"""The CPU time after which the judge kills a node that has not replied.

This is a fallback for student code that defeats the node's own, lower limit (``request_loop.CPU_S``).
"""

START_S = 300.0
"""The wall-clock limit for the template to start. It is long because the machine may be very busy."""

READ_S = 0.01
"""The timeout of a blocking read from a node. Reading without ``poll`` saves a system call per request."""

_HEADER = wire.HEADER
_HEADER_BYTES = wire.HEADER.size
_CREDENTIALS_BYTES = 12
"""The size of Linux's ``struct ucred``: a pid, a user id and a group id."""


class ProcessGone(Exception):
    """The process at the other end has exited or does not respond."""


class HostFailed(BaseException):
    """This machine cannot start processes for a submission, which is not the student's fault.

    It derives from ``BaseException``, so that a running check cannot mistake it for a wrong answer.
    """


class Pipe:
    """The judge's end (`own`) of a socket to the process `pid`. For the template, `pid` is 0 (unknown).

    A node speaks in binary frames (``exchange``). The template and the zygotes speak in JSON lines (``send``
    and ``receive``), and fork on request.
    """

    def __init__(self, own: socket.socket, pid: int = 0) -> None:
        self._socket = own
        self._descriptor = own.fileno()
        self.pid = pid
        self._request_number = 0
        self._poller = select.poll()
        self._poller.register(own, select.POLLIN)

    # -- talking to a node ----------------------------------------------------------------------

    def exchange(self, request: bytes, now_us: int | None, meter: Meter) -> bytes:
        """Send a request to a node and return its reply.

        `now_us` is the node's simulated clock, if it has one. `meter` enforces the time limits, for which it
        needs a *sample* of the node's CPU usage at regular intervals.
        Raises ProcessGone if the node has ended, ValueError for a malformed frame, and LimitExceeded.
        """
        # This runs for every event, so the usual case of a prompt, short reply is read without a helper.
        self._request_number += 1
        clock = wire.NO_TIME if now_us is None else now_us
        frame = _HEADER.pack(len(request), self._request_number, clock) + request
        try:
            self._write(frame, meter)
            try:
                is_sample_due = meter.next_sample - time.monotonic() < READ_S
                if is_sample_due:  # a blocking read could delay it
                    self._wait_metered(meter)
                data = os.read(self._descriptor, wire.READ_BYTES)
            except BlockingIOError:  # the read timed out
                data = b""

            while len(data) < _HEADER_BYTES:
                data += self._read_more(meter)
            body_size, request_number, _clock = _HEADER.unpack_from(data)
            if request_number != self._request_number or body_size > wire.LINE_BYTES_MAX:
                raise ValueError(
                    f"it is not the reply to this request, or exceeds {wire.LINE_BYTES_MAX:,} bytes"
                )

            frame_size = _HEADER_BYTES + body_size
            if len(data) < frame_size:
                data = self._read_rest(data, frame_size, meter)
        except OSError as error:
            raise ProcessGone(str(error)) from error
        return data[_HEADER_BYTES:frame_size]

    def _write(self, data: bytes, meter: Meter) -> None:
        sent = 0
        while sent < len(data):
            try:
                sent += self._socket.send(data[sent : sent + wire.READ_BYTES], socket.MSG_DONTWAIT)
            except BlockingIOError:  # the request is larger than the socket's buffer
                self._poller.modify(self._descriptor, select.POLLOUT)
                self._wait_metered(meter)
                self._poller.modify(self._descriptor, select.POLLIN)

    def _read_rest(self, beginning: bytes, frame_size: int, meter: Meter) -> bytes:
        frame = bytearray(beginning)  # appending to bytes would take quadratic time
        while len(frame) < frame_size:
            frame += self._read_more(meter)
        return bytes(frame)

    def _read_more(self, meter: Meter) -> bytes:
        self._wait_metered(meter)
        if more := os.read(self._descriptor, wire.READ_BYTES):
            return more
        raise ProcessGone("it ended")

    def _wait_metered(self, meter: Meter) -> None:
        """Wait until the socket is ready, counting the node's CPU and sleep time against its limits."""
        started = time.monotonic()
        first_cpu_s = None
        while True:
            wait_ms = (meter.next_sample - time.monotonic()) * 1000
            if wait_ms > 0 and self._poller.poll(wait_ms):
                return

            usage = usage_of(self.pid)
            if self._poller.poll(0):  # the node has just replied, so do not charge it for being asleep
                if usage is not None:
                    usage = usage._replace(state=RUNNING)
                meter.charge(self.pid, usage)
                return

            meter.charge(self.pid, usage)
            if usage is None:  # its CPU time is unknown, so limit the wall-clock time
                if time.monotonic() - started > CALL_S:
                    raise meter.exceed(f"a call did not return within {CALL_S:g} s")
            else:
                first_cpu_s = first_cpu_s or usage.cpu_s
                if usage.cpu_s - first_cpu_s > COMPUTED_S:
                    raise meter.exceed(f"a call was still running after {COMPUTED_S:g} s of CPU time")

    # -- talking to the template or a zygote ----------------------------------------------------

    def send(self, value: Any) -> None:
        """Send one JSON line to the template or a zygote. Raises ProcessGone if the socket is closed."""
        try:
            self._socket.sendall(wire.to_line(value))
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
        return wire.from_line(line)

    def open(self, command: bytes) -> Pipe:
        """Send `command` and one end of a new socket pair to the other process. Return the local end."""
        local_end, _pid = self._send_new_socket(command)
        return Pipe(local_end)

    def fork(self) -> Pipe:
        """Fork the other process, and return a pipe to its child. Raises ProcessGone if the fork fails."""
        local_end, pid = self._send_new_socket(wire.FORK)
        return Pipe(local_end, pid)

    def fork_node(self) -> Pipe:
        """Like ``fork``, for a pipe that is used with ``exchange``."""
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
        """
        if hasattr(socket, "SO_PASSCRED"):
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        local_end, remote_end = socket.socketpair(type=kind)
        # Keep the remote end open until it is acknowledged: macOS can lose a descriptor closed in flight.
        with remote_end:
            try:
                socket.send_fds(self._socket, [command], [remote_end.fileno()])
                is_template = not self.pid  # it may still be starting
                self._await_control(START_S if is_template else CALL_S)
                pid_bytes, ancillary, _flags, _address = self._socket.recvmsg(
                    wire.PID_BYTES, socket.CMSG_SPACE(_CREDENTIALS_BYTES)
                )
                if not pid_bytes:
                    raise OSError("it ended")
            except OSError as error:
                local_end.close()
                raise ProcessGone(str(error)) from error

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


class Template:
    """A submission's template process. All other processes of the submission descend from it."""

    def __init__(self, *, hash_seed: int = 0, in_sandbox: bool = False) -> None:
        require_fork()
        self._hash_seed = hash_seed
        self._in_sandbox = in_sandbox
        self._launched: Launched | None = None
        self._given: Bundle | None = None  # the lab's code that the process has loaded
        self._control: Pipe  # set when the first ``fork`` starts the process

    def fork(self, given: Bundle | None = None) -> Pipe:
        """Fork the template with the lab's code (`given`) loaded, and return a pipe to the child.

        If the fork fails, restart the template and retry once. Raises HostFailed if the retry also fails.
        """
        try:
            return self._fork(given)
        except (ProcessGone, OSError):  # without a sandbox, a node can kill the template
            self.restart()
        try:
            return self._fork(given)
        except (ProcessGone, OSError) as error:
            last_line = self.output().strip().rpartition("\n")[2]
            raise HostFailed(f"a process for the submission did not start: {last_line or error}") from error

    def restart(self) -> None:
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
        self.restart()

    def _fork(self, given: Bundle | None) -> Pipe:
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
        self._control = Pipe(local_end)
        with remote_end:
            # Use -s -P because -I would ignore PYTHONHASHSEED. launch() already cleans the environment.
            argv = [sys.executable, "-s", "-P", str(Path(__file__).with_name("host.py"))]
            if self._in_sandbox:
                argv.append("--sandboxed")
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
