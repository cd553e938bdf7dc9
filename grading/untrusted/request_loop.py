"""The main loop of a process that runs a student's code: read a request, handle it, write the reply.

The requests come over a socket from the judge. This module does the socket I/O and enforces the CPU time
limit. ``ServedNode`` computes the replies. ``host.py`` calls ``run`` in each node process that it forks.

A handler that loops forever is reported in three steps:

1. The ``Stopwatch``, whose ``ticks`` count CPU time since they were last zeroed, raises ``TooLong`` in it.
2. ``ServedNode.reply`` returns that exception as an error, like any other.
3. ``serve`` sees that the time is over, and changes the reply to ``("late", "still running after ...")``.
"""

import gc
import os
import random
import signal
import socket
from collections.abc import Sequence
from types import CodeType, FrameType
from typing import Any, NoReturn

from grading.untrusted import wire
from grading.untrusted.leftover_state import LeftoverState
from grading.untrusted.served_node import ServedNode
from labkit.loading.loaded import Loaded
from labkit.loading.mistakes import blocking
from labkit.loading.sections import Section
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import HostedProgram
from labkit.support.interpreter.simulated_time import JumpedTime
from labkit.testing.verdicts.inspector import Inspector

CPU_S = 2.0
"""The CPU time limit for one reply, and for loading the program."""
TICK_S = 0.25
"""The CPU time between two ticks of the ``Stopwatch``."""
_INSPECTIONS = [
    function.__code__
    for function in (
        LeftoverState.__init__,
        LeftoverState.prepare_reuse,
        Inspector.__init__,
        Inspector.causes,
    )
]
"""The grader's own walks through a program's globals. They count only toward a check's limit."""


def run(
    channel: socket.socket,
    loaded: Loaded,
    sections: Sequence[Section | CodeType],
    modules: Sequence[Section] = (),
) -> NoReturn:
    """Load the student's code, then serve the judge's requests on `channel`.

    `loaded` holds the code that the lab provides. The student's `sections` (notebook cells, or a main file)
    and `modules` are added to it.
    """
    random.seed(0)  # each fork reseeds it, so a function that uses it could change a grade in a regrade
    with blocking.forbidden():  # make ``time.sleep`` and ``input`` raise in the student's code
        stopwatch = Stopwatch()
        loaded.add(sections, modules=modules)
        if stopwatch.is_over:  # keep only the load errors that report the timeout
            loaded.problems[:] = [text for text in loaded.problems if TooLong.__name__ in text]
        timed_out = stopwatch.is_over
        stopwatch.ticks = 0

        problems = [*loaded.omissions, *loaded.problems]  # skipped statements, and load errors
        node = ServedNode(HostedProgram(loaded.namespace), LeftoverState(loaded.namespace), problems)
        timeout_message = "; ".join(loaded.problems) if timed_out else None
        gc.freeze()  # so that the collection before each run does not scan the program
        with stops.under_check():
            serve(channel, node, stopwatch, timeout_message)


def serve(
    channel: socket.socket, node: ServedNode, stopwatch: Stopwatch | None = None, late: str | None = None
) -> NoReturn:
    """Serve requests until the judge disconnects.

    `late` is the error message if loading the program timed out. It is then sent in reply to every request.
    """
    load_timeout_message = late
    stopwatch = stopwatch or Stopwatch()
    header = wire.HEADER
    header_size = header.size
    descriptor = channel.fileno()
    while data := os.read(descriptor, wire.READ_BYTES):
        body_size, request_number, now_us, jumps_us = header.unpack_from(data)
        if len(data) < header_size + body_size:
            data = _read_rest(descriptor, data, header_size + body_size)

        stopwatch.ticks = 0
        body = node.reply(
            data[header_size:], None if now_us == wire.NO_TIME else JumpedTime.of(now_us, jumps_us)
        )
        timed_out = stopwatch.ticks > 0 and stopwatch.is_over  # ticks is usually 0, which saves a call
        if timed_out or load_timeout_message is not None:
            stopwatch.ticks = 0
            body = _timeout_reply(node, body, load_timeout_message)

        frame = header.pack(len(body), request_number, 0, 0) + body  # a reply has no clock
        sent = 0
        while sent < len(frame):
            sent += os.write(descriptor, frame[sent : sent + wire.READ_BYTES])
    os._exit(0)


def _read_rest(descriptor: int, beginning: bytes, frame_size: int) -> bytes:
    """Complete a frame that did not fit in one read. Exit if the judge has disconnected."""
    frame = bytearray(beginning)
    while len(frame) < frame_size:
        more = os.read(descriptor, wire.READ_BYTES)
        if not more:
            os._exit(0)
        frame += more
    return bytes(frame)


def _timeout_reply(node: ServedNode, original_reply: bytes, load_timeout_message: str | None) -> bytes:
    """Return a reply of the kind "late", which tells the judge that the CPU time limit was exceeded."""
    reason = load_timeout_message or _last_error(node.codec.unpack(original_reply))
    return node.failure("late", reason.replace(f"{TooLong.__name__}: ", ""))


def _last_error(reply: Any) -> str:
    """Return the error in a decoded reply, or "". If a handler raised, that is the last of its "effects"."""
    match reply:
        case ("error", str(text)) | ("effects", [*_, ("error", str(text))]):
            return text
    return ""


class TooLong(BaseException):
    """Raised when a request exceeds its CPU time limit. ``except Exception`` does not catch it."""


class Stopwatch:
    """Interrupts a request that takes more than ``CPU_S``, by raising ``TooLong`` from a signal handler.

    One periodic timer serves all requests, which avoids a system call to set a timer for each.
    """

    def __init__(self) -> None:
        self.ticks = 0  # the caller resets this at the start of each request
        signal.signal(signal.SIGPROF, self._tick)
        signal.setitimer(signal.ITIMER_PROF, TICK_S, TICK_S)

    @property
    def is_over(self) -> bool:
        """Whether the current request has taken too long."""
        full_intervals = self.ticks - 1  # the timer never stops, so the first tick may come at once
        return full_intervals * TICK_S >= CPU_S

    def _tick(self, _signal: int, frame: FrameType | None) -> None:
        while frame is not None and frame.f_code not in _INSPECTIONS:
            frame = frame.f_back
        if frame is not None:
            return
        self.ticks += 1
        if self.is_over:
            raise TooLong(f"still running after {CPU_S:g} s of CPU time")
