"""Keep several independent runs in flight, so that one round trip to a process carries many events.

Each run is a coroutine (a greenlet) that is suspended while it waits for a node. Process n hosts the nth node
that each run starts, so two nodes or incarnations of one run still never share a process.

Interleaving is only a fast path. If the runs may have affected each other, it stops, and the caller repeats
them one at a time. See ``PROTOCOL.md``.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable, Generator, Sequence
from contextvars import copy_context
from typing import Any, TypeVar

from greenlet import getcurrent, greenlet

from grading.untrusted.limits import LimitExceeded
from grading.untrusted.remote import NodeFailed, RemoteNode, RemoteProgram
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.program import ProgramError

T = TypeVar("T")

RUNS_MAX = 64
"""The number of runs in flight. They form a *group*."""
GROUP_BYTES_MAX = 16 << 20
"""The limit for the replies of a group, since the judge holds the traces of all its runs at once."""
GROUP_TIME_SHARE = 1 / 30
"""The share of a check's time limit that a group may use. It bounds the work that may have to be repeated."""
_CLEAN = b"\x92\xa5clean\xc0"
"""The msgpack encoding of ``["clean", None]``, the reply of a process whose nodes have shared no state."""


class Interference(ProgramError):
    """A group of runs cannot continue, or its results cannot be trusted. The message gives the reason."""


class InterleavingProgram(RemoteProgram):
    """A remote program that can interleave runs."""

    def interleave(self, function: Callable[[str], T], seeds: Sequence[str]) -> Generator[T, None, None]:
        """Yield ``function(seed)`` for a prefix of `seeds`: all of them, unless there is interference.

        `function` must perform one run, and have no side effects. The run's nodes can be inspected until the
        next result is requested; that may raise Interference. The caller must close the generator, which
        discards the remaining runs. Once any run has been discarded, the program is not interleaved again.
        """
        workers: list[_Worker] = []
        had_ended_process, roll_back = self.has_ended_process, self.meter.checkpoint()
        is_complete = False
        try:
            for first in range(0, len(seeds) if self.may_interleave else 0, RUNS_MAX):
                group = enumerate(seeds[first : first + RUNS_MAX])
                runs = [_Run(function, seed, number, workers) for number, seed in group]
                self._complete(runs, workers)
                yield from (run.result for run in runs)
            is_complete = True
        except (Interference, LimitExceeded):
            return
        finally:
            self.rest(worker.process for worker in workers)
            if not is_complete:  # nothing that a discarded run did may affect the verdict
                self.may_interleave, self.has_ended_process = False, had_ended_process
                roll_back()
                for worker in workers:
                    worker.process.close()

    def start(self, slot: str, request: list[Any], now_us: int | None) -> tuple[RemoteNode, bytes | str]:
        run = getcurrent()
        if not isinstance(run, _Run):
            return super().start(slot, request, now_us)
        if run.starts == len(run.workers):
            run.workers.append(_Worker(self, self.acquire(slot, "audit", [], None)[0]))
        node = _HostedNode(self, run.workers[run.starts], run.number)
        run.starts += 1
        return node, node.ask(["start", False, *request], now_us)

    @without_collection()
    def _complete(self, runs: Sequence[_Run], workers: Sequence[_Worker]) -> None:
        """Advance all runs to their end. Always serve the longest queue, to keep the batches large."""
        deadline_s = self.meter.used_s + self.meter.limits.check_s * GROUP_TIME_SHARE
        self.received_bytes = 0
        try:
            for run in runs:
                run.switch()
            while workers and (worker := max(workers, key=lambda worker: len(worker.waiting))).waiting:
                if self.meter.used_s > deadline_s:
                    raise Interference("the runs are too slow to risk repeating them")
                requests = worker.waiting
                replies = worker.exchange(requests)
                worker.waiting = requests[len(replies) :]
                for request, reply in zip(requests, replies, strict=False):
                    self.received_bytes += len(reply)
                    if self.received_bytes > GROUP_BYTES_MAX:
                        raise Interference("the runs are too large to keep in memory together")
                    runs[request[0]].switch(reply)
        finally:
            for run in runs:
                run.throw()  # unwinds a suspended run, which the garbage collector cannot free
        if not all(worker.is_clean() for worker in workers):
            raise Interference("the nodes of different runs may have shared state")


class _Run(greenlet):
    """One run in flight. Its `number` identifies its node in each of the `workers`."""

    def __init__(
        self, function: Callable[[str], Any], seed: str, number: int, workers: list[_Worker]
    ) -> None:
        super().__init__()
        self.gr_context = copy_context()
        self.function, self.seed, self.number, self.workers = function, seed, number, workers
        self.scheduler, self.starts = getcurrent(), 0

    def run(self) -> None:
        self.result = self.function(self.seed)


class _Worker:
    """A process that hosts one node of each run."""

    def __init__(self, program: RemoteProgram, process: RemoteNode) -> None:
        self._codec, self.process = program.codec, process
        self.waiting: list[list[Any]] = []
        """The requests to send, each as [run number, encoded request, clock]."""
        process.owner = weakref.ref(self)

    def exchange(self, requests: list[list[Any]]) -> Sequence[bytes]:
        """Return the replies to a non-empty prefix of `requests`. Raises Interference or LimitExceeded."""
        try:
            match self._codec.unpack(self.process.ask(["batch", requests], None)):
                case "replies", tuple(replies) if {*map(type, replies)} == {bytes}:
                    return replies[: len(requests)]
        except (NodeFailed, ValueError) as error:
            raise Interference(f"a node {error}") from error
        raise Interference("a node timed out, or modified global state")

    def is_clean(self) -> bool:
        """Whether the process reports that its nodes have used no global state."""
        try:
            return self.process.ask(["audit", True], None) == _CLEAN
        except NodeFailed:
            return False


class _HostedNode(RemoteNode):
    """The node of run `number` in a shared process."""

    def __init__(self, program: RemoteProgram, worker: _Worker, number: int) -> None:
        self._program, self._worker, self._number = program, worker, number

    def ask(self, request: list[Any], now_us: int | None) -> bytes:
        entry, run = [self._number, self._program.codec.pack(request), now_us], getcurrent()
        if not isinstance(run, _Run):  # the check is inspecting a finished run
            return self._worker.exchange([entry])[0]
        self._worker.waiting.append(entry)
        reply: bytes = run.scheduler.switch()
        return reply

    def close(self) -> None:
        """Do nothing, because other runs use the process."""
