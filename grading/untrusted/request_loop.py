"""The request loop of a node's process: load the learner's code, then serve the judge's requests.

The judge is the trusted process that runs the checks. A request is either a query, or an event for the node.
The reply to an event lists its *effects*: tuples such as ``("send", peer, message)``, which start with their
kind. An *incarnation* is a node's lifetime from a start to the next crash. See ``PROTOCOL.md``.
"""

from __future__ import annotations

import os
import random
import signal
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from types import CodeType, FrameType
from typing import Any, ClassVar, NoReturn

from grading.untrusted import state_codec, wire
from grading.untrusted.codec import NodeCodec
from grading.untrusted.leftover_state import LeftoverState
from grading.untrusted.log_deltas import Logs, compressed
from labkit.judging.inspector import Inspector
from labkit.loading.bundle import Loaded, Section
from labkit.loading.cell_loading import Omission
from labkit.mistakes import blocking
from labkit.nodes.handle import LocalHandle, explain, unless_oversized
from labkit.nodes.history import Operation
from labkit.nodes.node import Effect
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.program import LocalProgram, ProgramError, Unwritten
from labkit.nodes.views import within_size_limit

CPU_S = 2.0
"""The CPU time limit for one reply, and for loading the program."""
TICK_S = 0.25
"""The CPU time between two ticks of the ``Stopwatch``."""
PROCESS_CPU_S = 120
"""The CPU seconds after which the OS kills a process. A process is not reused after half this time."""


class TooLong(BaseException):
    """Raised when a request exceeds its CPU time limit. ``except Exception`` does not catch it."""


class Stopwatch:
    """Interrupts a request that takes more than ``CPU_S``.

    One periodic timer serves all requests, which avoids a system call to set a timer for each.
    """

    def __init__(self) -> None:
        self.ticks = 0  # since the start of the current request; the first may come at once
        signal.signal(signal.SIGPROF, self._tick)
        signal.setitimer(signal.ITIMER_PROF, TICK_S, TICK_S)

    @property
    def is_over(self) -> bool:
        """Whether the current request has taken too long."""
        return (self.ticks - 1) * TICK_S >= CPU_S

    def _tick(self, _signal: int, _frame: FrameType | None) -> None:
        self.ticks += 1
        if self.is_over:
            raise TooLong(f"still running after {CPU_S:g} s of CPU time")


class ServedNode:
    """Handles requests for one incarnation of a node, or for calls to the program's top-level functions."""

    def __init__(self, program: LocalProgram, remains: LeftoverState, problems: Sequence[str] = ()) -> None:
        self.program = program
        self.leftover_state = remains
        self.problems = problems  # load errors, and statements that were skipped (``Omission``)
        self.codec = NodeCodec(program.classes)
        self.handle: LocalHandle  # set by each "start" request
        self._inspector = Inspector(program.namespace)
        self._logs: Logs = {}
        # The kinds of effects that ``_pack_effects`` cannot pass to the codec as they are.
        self._converted_kinds = {"save", "print", "error", "unwritten"}
        if self.codec.is_strict:  # a peer that is a StrEnum member or of another subclass must become a str
            self._converted_kinds.add("send")

    def reply(self, request: bytes, now_us: int | None) -> bytes:
        """Handle one encoded request, and return the encoded reply."""
        try:
            match self.codec.unpack(request):
                case "deliver", source, message:
                    effects = self.handle.deliver(source, message, now_us)
                case "fire", timer:
                    effects = self.handle.fire(timer, now_us)
                case "invoke", *operation:
                    effects = self.handle.invoke(Operation(*operation), now_us)
                case "start", is_reused, node, storage, incarnation:
                    if is_reused and not self._is_reusable():
                        return self.codec.pack(["used", None])
                    effects = self._start(node, storage, incarnation, now_us)
                case name, *arguments:
                    return self._queries[name](self, *arguments)

            reply = self._pack_effects(effects)
            if len(reply) > wire.LINE_BYTES_MAX:
                return self._replace_oversized_reply(effects)
            return reply
        except Unwritten as unwritten:  # the learner has not answered an exercise
            return self.failure("unwritten", str(unwritten))
        except ProgramError as error:
            return self.failure("error", str(error))
        except BaseException as error:  # any exception from learner code is reported to the judge
            return self.failure("error", explain(error))

    def failure(self, kind: str, text: str) -> bytes:
        """Return an encoded reply that reports a failure."""
        self._logs.clear()  # it may have entries that were never sent
        return self.codec.pack([kind, wire.encodable(text)])

    def _replace_oversized_reply(self, effects: list[Effect]) -> bytes:
        """Encode the effects without their printed output, or an error if they are still too large."""
        self._logs.clear()  # the judge does not get the original reply
        effects = [effect for effect in effects if effect[0] != "print"]
        return self._pack_effects(unless_oversized(self.handle.node.id, effects))

    def _is_reusable(self) -> bool:
        return self.leftover_state.nothing() and time.process_time() < PROCESS_CPU_S / 2

    def _start(self, node: Any, storage: Any, incarnation: int, now_us: int | None) -> list[Effect]:
        role, node_id, peers, system, seed = node
        random.seed(f"{seed}/{node_id}/{incarnation}")  # keep runs deterministic if code bypasses self.random
        self._logs.clear()
        self.handle = self.program.handle(role, node_id, peers, system, seed)
        return self.handle.start(dict(storage), incarnation, now_us)

    def _pack_effects(self, effects: list[Any]) -> bytes:
        encoded: list[Any] = []
        for effect in effects:
            kind = effect[0]
            if kind not in self._converted_kinds:
                encoded.append(effect)
            elif kind == "save":
                encoded.append(compressed(effect[1], self._logs))
            elif kind == "send":
                encoded.append([kind, str.__str__(effect[1]), effect[2]])
            else:
                encoded.append([kind, wire.encodable(effect[1])])
        return self.codec.pack(["effects", encoded])

    def _pack_view(self, values: Mapping[str, Any]) -> bytes:
        reply = self.codec.pack(["view", list(values.items())])
        if len(reply) > wire.LINE_BYTES_MAX:
            return self.codec.pack(["view", list(within_size_limit(values).items())])
        return reply

    def _contents(self) -> bytes:
        contents = {
            "omissions": [wire.encodable(text) for text in self.problems if isinstance(text, Omission)],
            "problems": [wire.encodable(text) for text in self.problems if not isinstance(text, Omission)],
            "classes": wire.write_classes(self.program.classes),
        }
        return self.codec.pack(["contents", wire.to_line(contents)])

    def _observe(self) -> bytes:
        return self._pack_view(self.handle.observe())

    def _attributes(self) -> bytes:
        return self._pack_view(self.handle.attributes())

    def _snapshot(self) -> bytes:
        return self._pack_view(state_codec.encoded(snapshot_of(self.handle)))

    def _call(self, function: str, arguments: tuple[Any, ...]) -> bytes:
        return self.codec.pack(["result", self.program.call(function, *arguments)])

    def _causes(self, has_failed: bool) -> bytes:
        causes = self._inspector.causes(ran_nodes=self.program.nodes > 0, has_failed=has_failed)
        pairs = [[cause.value, wire.encodable(text)] for cause, text in causes.items()]
        return self.codec.pack(["causes", pairs])

    _queries: ClassVar[dict[str, Callable[..., bytes]]] = {
        "contents": _contents,
        "observe": _observe,
        "attributes": _attributes,
        "snapshot": _snapshot,
        "call": _call,
        "causes": _causes,
    }


def run(
    channel: socket.socket,
    loaded: Loaded,
    sections: Sequence[Section | CodeType],
    modules: Sequence[Section] = (),
) -> NoReturn:
    """Load the learner's code on top of the code that the lab provides, then serve the judge."""
    with blocking.forbidden():
        stopwatch = Stopwatch()
        loaded.add(sections, modules=modules)
        if stopwatch.is_over:  # report only the timeout
            loaded.problems[:] = [text for text in loaded.problems if TooLong.__name__ in text]
        timed_out = stopwatch.is_over
        stopwatch.ticks = 0

        problems = [*loaded.omissions, *loaded.problems]
        node = ServedNode(LocalProgram(loaded.namespace), LeftoverState(loaded.namespace), problems)
        timeout_message = "; ".join(loaded.problems) if timed_out else None
        serve(channel, node, stopwatch, timeout_message)


def serve(
    channel: socket.socket, node: ServedNode, stopwatch: Stopwatch | None = None, late: str | None = None
) -> NoReturn:
    """Serve requests until the judge disconnects.

    `late` is the error message if loading the program timed out. It is then sent in reply to every request.
    """
    stopwatch = stopwatch or Stopwatch()
    header = wire.HEADER
    header_size = header.size
    descriptor = channel.fileno()
    while data := os.read(descriptor, wire.READ_BYTES):
        body_size, request_number, now_us = header.unpack_from(data)
        if len(data) < header_size + body_size:
            data = _read_rest(descriptor, data, header_size + body_size)

        stopwatch.ticks = 0
        body = node.reply(data[header_size:], None if now_us == wire.NO_TIME else now_us)
        # Testing ``ticks`` first saves a call for nearly every request.
        if late is not None or (stopwatch.ticks and stopwatch.is_over):
            stopwatch.ticks = 0
            reason = late or _last_error(node.codec.unpack(body))
            body = node.failure("late", reason.replace(f"{TooLong.__name__}: ", ""))

        frame = header.pack(len(body), request_number, 0) + body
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


def _last_error(reply: Any) -> str:
    """Return the text of an error reply, or of the error that ends a reply's effects, or else ""."""
    match reply:
        case ("error", str(text)) | ("effects", [*_, ("error", str(text))]):
            return text
    return ""
