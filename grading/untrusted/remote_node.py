"""The connection to one process that runs a student's code. The process answers each request once::

    reply = process.ask(["call", "majority", (5,)], now_us=None)    # the bytes of ("result", 3)
    process.read(reply, wanted="result", caller="majority")         # 3

A process that dies, times out or breaks the protocol is closed, and later requests raise ``NodeFailed``.
"""

import os
import signal
import weakref
from contextlib import suppress
from typing import Any, Protocol

from grading.untrusted import reply_validation
from grading.untrusted.codec import Codec
from grading.untrusted.limits import ENDED, LimitExceeded, Meter
from grading.untrusted.node_pipe import Pipe, ProcessGone
from labkit.nodes.handles.program import ProgramError, Unwritten


class NodeFailed(Exception):
    """A node's process exited or sent an invalid reply. Callers put the node's id before the message."""


class ProcessSupervisor(Protocol):
    """The part of ``RemoteProgram`` that all of its connections share."""

    codec: Codec
    meter: Meter  # enforces the time limits
    has_ended_process: bool  # set when a process exits instead of replying

    def forget(self, process: RemoteNode) -> None:
        """Stop tracking a closed process."""


class RemoteNode:
    """A connection to one process. `slot` is the id of the node that it was forked for, if any."""

    def __init__(self, program: ProcessSupervisor, slot: str, channel: Pipe) -> None:
        self._program = program
        self._slot = slot
        self._channel = channel
        self.pid = channel.pid
        self._failure = ""  # why the process can no longer be asked, or "" while it can
        self._owner: weakref.ref[object] | None = None

    def reserve(self, owner: object) -> None:
        """Reserve the process until ``release`` is called, or until `owner` is garbage-collected."""
        self._owner = weakref.ref(owner)

    def release(self) -> None:
        """Make the process idle, so that a later run can reuse it."""
        self._owner = None

    def owner(self) -> object:
        """Return the object that has reserved the process, or None if the process is idle."""
        return self._owner() if self._owner else None

    def ask(self, request: list[Any], now_us: int | None) -> bytes:
        """Send a request and return the encoded reply. Raises NodeFailed or LimitExceeded."""
        if self._failure:
            raise NodeFailed(self._failure)
        program = self._program
        try:
            body = program.codec.pack(request)
            return self._channel.exchange(body, now_us, program.meter, inspects=request[0] == "causes")
        except LimitExceeded:
            with suppress(OSError):
                os.kill(self.pid, signal.SIGKILL)
            self._fail("was killed")
            raise
        except ProcessGone as gone:
            program.has_ended_process = True
            raise self._fail(f"{ENDED}, so it cannot reply") from gone
        except ValueError as error:
            raise self._fail(f"sent an unreadable reply: {error}") from error

    def read(self, reply: bytes, wanted: str, caller: str) -> Any:
        """Return the reply's content if its kind is `wanted`. Raise an exception for any other reply.

        `caller` names the code that ran, for the message about a timeout.
        """
        match self._program.codec.unpack(reply):
            case (kind, content) if kind == wanted:
                return content
            case ("unwritten", text):  # the student has not answered an exercise
                raise Unwritten(reply_validation.read_text(text))
            case ("error", text):
                raise ProgramError(reply_validation.read_text(text))
            case ("late", text):  # the code exceeded its CPU time limit
                raise self._program.meter.exceed(
                    f"{caller} does not return: {reply_validation.read_text(text)}"
                )
        raise self._fail("sent a reply of the wrong kind")

    def close(self) -> None:
        """Close the connection, which makes the process exit."""
        self._failure = self._failure or "was stopped"
        self._channel.close()
        self._program.forget(self)

    def _fail(self, text: str) -> NodeFailed:
        """Close the connection, and return the exception to raise."""
        self._failure = text
        self.close()
        return NodeFailed(text)
