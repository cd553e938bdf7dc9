"""Send a request to a process that runs a student's code, and read its reply within size and time limits.

This code runs in the judge. ``request_loop.py`` is the other end.
"""

import os
import select
import socket
import time

from grading.untrusted import wire
from grading.untrusted.limits import RUNNING, Meter, usage_of
from labkit.support.interpreter.simulated_time import jumps_of

CALL_S = 10.0
"""The wall-clock limit for one reply. It applies if a process's state is unknown, as on macOS."""
COMPUTED_S = 3.0
"""The CPU time after which the judge kills a node that has not replied.

This is a fallback for student code that defeats the node's own, lower limit (``request_loop.CPU_S``).
"""
INSPECTING_S = 20.0
"""The further CPU time for a reply that includes the grader's own walk through a program's globals."""
READ_S = 0.01
"""The timeout of a blocking read from a node. Reading without ``poll`` saves a system call per request."""
_HEADER = wire.HEADER
_HEADER_BYTES = wire.HEADER.size


class ProcessGone(Exception):
    """The process at the other end has exited or does not respond."""


class Pipe:
    """The judge's end (`own`) of a socket to the node process `pid`."""

    def __init__(self, own: socket.socket, pid: int = 0) -> None:
        self._socket = own
        self._descriptor = own.fileno()
        self.pid = pid
        self._request_number = 0
        self._is_inspecting = False
        self._poller = select.poll()
        self._poller.register(own, select.POLLIN)

    def exchange(self, request: bytes, now_us: int | None, meter: Meter, *, inspects: bool = False) -> bytes:
        """Send a request to a node and return its reply.

        `now_us` is the node's simulated clock, if it has one. `meter` enforces the time limits, for which it
        needs a *sample* of the node's CPU usage at regular intervals.
        `inspects` says that the reply needs a walk through the program's globals, as the first one does.
        Raises ProcessGone if the node has ended, ValueError for a malformed frame, and LimitExceeded.
        """
        # This runs for every event, so the usual case of a prompt, short reply is read without a helper.
        self._request_number += 1
        self._is_inspecting = inspects or self._request_number == 1
        clock = wire.NO_TIME if now_us is None else now_us
        frame = _HEADER.pack(len(request), self._request_number, clock, jumps_of(now_us)) + request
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
            body_size, request_number, _clock, _jumps = _HEADER.unpack_from(data)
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
        limit_s = COMPUTED_S + INSPECTING_S if self._is_inspecting else COMPUTED_S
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
                if usage.cpu_s - first_cpu_s > limit_s:
                    raise meter.exceed(f"a call was still running after {limit_s:g} s of CPU time")

    def close(self) -> None:
        """Close the socket, which makes the process exit."""
        self._socket.close()
