"""The request loop of a node's process: load the learner's code, then serve the judge's requests.

The judge is the trusted process that runs the checks. See ``PROTOCOL.md``.
"""

from __future__ import annotations

import os
import random
import select
import signal
import socket
import time
from collections.abc import Callable, Sequence
from types import CodeType, FrameType
from typing import Any, ClassVar, NoReturn

from grading.untrusted import wire
from grading.untrusted.codec import Codec
from grading.untrusted.leftover_state import LeftoverState
from labkit.judging.inspector import Inspector
from labkit.loading.bundle import Loaded, Section
from labkit.loading.cell_loading import Omission
from labkit.nodes import blocking
from labkit.nodes.handle import LocalHandle, explain, unless_oversized
from labkit.nodes.history import Operation
from labkit.nodes.program import LocalProgram, ProgramError, Unwritten
from labkit.nodes.state_layout import paths_of
from labkit.nodes.views import within_size_limit

CPU_S = 2.0
"""The CPU time limit for one reply, and for loading the program."""
TICK_S = 0.25
PROCESS_CPU_S = 120
"""The CPU seconds after which the OS kills a process. A process is not reused after half this time."""


class TooLong(BaseException):
    """Raised when a request exceeds its CPU time limit. ``except Exception`` does not catch it."""


class Stopwatch:
    """Interrupts a request that takes more than ``CPU_S``.

    One periodic timer serves all requests, which avoids a system call to set a timer for each.
    """

    def __init__(self) -> None:
        self.ticks = 0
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
        self.program, self.leftover_state, self.problems = program, remains, problems
        self.codec = Codec(program.classes)
        self.handle: LocalHandle  # set by each "start" request
        self._inspector = Inspector(program.namespace)

    def reply(self, request: bytes, now_us: int | None) -> bytes:
        """Handle one encoded request, and return the encoded reply."""
        try:
            name, *arguments = self.codec.unpack(request)
            answer = self._answers[name](self, now_us, *arguments)
            reply = self.codec.pack(answer)
            return reply if len(reply) <= wire.LINE_BYTES_MAX else self.codec.pack(self._shortened(*answer))
        except Unwritten as unwritten:
            return self.failure("unwritten", str(unwritten))
        except ProgramError as error:
            return self.failure("error", str(error))
        except BaseException as error:  # any exception from learner code is reported to the judge
            return self.failure("error", explain(error))

    def failure(self, kind: str, text: str) -> bytes:
        """Return an encoded reply that reports a failure."""
        return self.codec.pack([kind, wire.encodable(text)])

    def _shortened(self, kind: str, content: Any) -> list[Any]:
        """Return the replacement for an answer that does not fit in a reply."""
        if kind == "view":
            return [kind, list(within_size_limit(dict(content)).items())]
        if kind == "effects":
            effects = [effect for effect in content if effect[0] != "print"]
            return [kind, unless_oversized(self.handle.node.id, effects)]
        return [kind, content]

    def _contents(self, _: None) -> list[Any]:
        contents = {
            "omissions": [wire.encodable(text) for text in self.problems if isinstance(text, Omission)],
            "problems": [wire.encodable(text) for text in self.problems if not isinstance(text, Omission)],
            "classes": wire.write_classes(self.program.classes),
        }
        return ["contents", wire.to_line(contents)]

    def _start(
        self, now_us: int | None, is_reused: bool, node: Any, storage: Any, incarnation: int
    ) -> list[Any]:
        if is_reused and not (self.leftover_state.nothing() and time.process_time() < PROCESS_CPU_S / 2):
            return ["used", None]
        role, id, peers, system, seed = node
        random.seed(f"{seed}/{id}/{incarnation}")  # keep runs deterministic if code bypasses self.random
        self.handle = self.program.handle(role, id, peers, system, seed)
        return _effects(self.handle.start(dict(storage), incarnation, now_us))

    def _deliver(self, now_us: int | None, source: str, message: Any) -> list[Any]:
        return _effects(self.handle.deliver(source, message, now_us))

    def _fire(self, now_us: int | None, timer: Any) -> list[Any]:
        return _effects(self.handle.fire(timer, now_us))

    def _invoke(self, now_us: int | None, *operation: Any) -> list[Any]:
        return _effects(self.handle.invoke(Operation(*operation), now_us))

    def _observe(self, _: None) -> list[Any]:
        return ["view", list(self.handle.observe().items())]

    def _attributes(self, _: None) -> list[Any]:
        return ["view", list(self.handle.attributes().items())]

    def _layout(self, _: None) -> list[Any]:
        return ["view", [[*pair] for pair in paths_of(self.handle.node).items()]]

    def _call(self, _: None, function: str, given: tuple[Any, ...]) -> list[Any]:
        return ["result", self.program.call(function, *given)]

    def _causes(self, _: None, has_failed: bool) -> list[Any]:
        found = self._inspector.causes(ran_nodes=self.program.nodes > 0, has_failed=has_failed)
        return ["causes", [[cause.value, wire.encodable(text)] for cause, text in found.items()]]

    _answers: ClassVar[dict[str, Callable[..., list[Any]]]] = {
        "contents": _contents, "start": _start, "deliver": _deliver, "fire": _fire, "invoke": _invoke,
        "observe": _observe, "attributes": _attributes, "layout": _layout, "call": _call, "causes": _causes,
    }  # fmt: skip


def _effects(effects: list[Any]) -> list[Any]:
    return ["effects", [_effect(one) if one[0] in _REWRITTEN else [*one] for one in effects]]


_REWRITTEN = frozenset({"send", "save", "print", "error", "unwritten"})


def _effect(effect: Any) -> list[Any]:
    """Encode an effect. A peer or a saved name may be an instance of a subclass of str, such as a StrEnum."""
    kind, content = effect[:2]
    if kind == "send":
        return [kind, str.__str__(content), effect[2]]
    if kind == "save":
        return [kind, [[str.__str__(name), value] for name, value in content.items()]]
    return [kind, wire.encodable(content)]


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
        if stopwatch.is_over:
            loaded.problems[:] = [text for text in loaded.problems if TooLong.__name__ in text]
        is_late, stopwatch.ticks = stopwatch.is_over, 0
        problems = [*loaded.omissions, *loaded.problems]
        node = ServedNode(LocalProgram(loaded.namespace), LeftoverState(loaded.namespace), problems)
        serve(channel, node, stopwatch, "; ".join(loaded.problems) if is_late else None)


def serve(
    channel: socket.socket, node: ServedNode, stopwatch: Stopwatch | None = None, late: str | None = None
) -> NoReturn:
    """Serve requests until the judge disconnects.

    `late` is the error message if loading the program timed out. It is then sent in reply to every request.
    """
    stopwatch = stopwatch or Stopwatch()
    header, descriptor = wire.HEADER, channel.fileno()
    # Wait in poll() rather than read(). Linux wakes a process that is blocked in read() on a Unix socket
    # whenever its peer consumes data, which would add a useless context switch to every request.
    poller = select.poll()
    poller.register(descriptor, select.POLLIN)
    while poller.poll() and (data := os.read(descriptor, wire.READ_BYTES)):
        size, number, now_us = header.unpack_from(data)
        if len(data) < header.size + size:
            data = _read_rest(descriptor, data, header.size + size)
        stopwatch.ticks = 0
        body = node.reply(data[header.size :], None if now_us == wire.NO_TIME else now_us)
        if late is not None or (stopwatch.ticks and stopwatch.is_over):
            stopwatch.ticks = 0
            body = node.failure("late", late or _last_error(node.codec.unpack(body)))
        channel.sendall(header.pack(len(body), number, 0) + body)
    os._exit(0)


def _read_rest(descriptor: int, start: bytes, size: int) -> bytes:
    whole = bytearray(start)
    while len(whole) < size:
        whole += os.read(descriptor, wire.READ_BYTES) or os._exit(0)
    return bytes(whole)


def _last_error(reply: Any) -> str:
    match reply:
        case ("error", str(text)) | ("effects", [*_, ("error", str(text))]):
            return text
    return ""
