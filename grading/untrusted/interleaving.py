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

from grading.untrusted.remote import NodeFailed, RemoteNode, RemoteProgram
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.program import ProgramError

T = TypeVar("T")

RUNS_MAX = 64
"""The number of runs in flight."""
_CLEAN = b"\x92\xa5clean\xc0"
"""The msgpack encoding of ``["clean", None]``, the reply of a process whose nodes have shared no state."""


class Interference(ProgramError):
    """A process that hosts several runs has failed, or has state that they share."""


class InterleavingProgram(RemoteProgram):
    """A remote program that can interleave runs."""

    may_interleave = True
    """False after the first interference, since a program that causes one is likely to cause more."""

    def interleave(self, function: Callable[[str], T], seeds: Sequence[str]) -> Generator[T, None, None]:
        """Yield ``function(seed)`` for each seed in order, or for only some of the first seeds.

        `function` must perform one run, and have no side effects. The run's nodes can be inspected until the
        next result is requested; that may raise Interference. The caller must close the generator.
        """
        hosts: list[_Host] = []
        had_ended_process = self.has_ended_process
        try:
            for first in range(0, len(seeds) if self.may_interleave else 0, RUNS_MAX):
                group = enumerate(seeds[first : first + RUNS_MAX])
                runs = [_Run(function, seed, number, hosts) for number, seed in group]
                _complete(runs, hosts)
                yield from (run.result for run in runs)
        except Interference:
            self.may_interleave = False
        finally:
            self.has_ended_process = had_ended_process  # only a run that is not interleaved can fail a check
            self.rest(host.process for host in hosts)

    def start(self, slot: str, request: list[Any], now_us: int | None) -> tuple[RemoteNode, bytes | str]:
        run = getcurrent()
        if not isinstance(run, _Run):
            return super().start(slot, request, now_us)
        if run.starts == len(run.hosts):
            run.hosts.append(_Host(self, self.acquire(slot, "audit", [], None)[0]))
        node = _HostedNode(self, run.hosts[run.starts], run.number)
        run.starts += 1
        return node, node.ask(["start", False, *request], now_us)


class _Run(greenlet):
    """One run in flight. Its `number` identifies its node in each of the `hosts`."""

    def __init__(self, function: Callable[[str], Any], seed: str, number: int, hosts: list[_Host]) -> None:
        super().__init__()
        self.gr_context = copy_context()
        self.function, self.seed, self.number, self.hosts = function, seed, number, hosts
        self.scheduler, self.starts = getcurrent(), 0

    def run(self) -> None:
        self.result = self.function(self.seed)


class _Host:
    """A process that hosts one node of each run."""

    def __init__(self, program: RemoteProgram, process: RemoteNode) -> None:
        self._codec, self.process = program.codec, process
        self.waiting: list[list[Any]] = []
        """The requests to send, each as [run number, encoded request, clock]."""
        process.owner = weakref.ref(self)

    def exchange(self, requests: list[list[Any]]) -> Sequence[bytes]:
        """Return the replies to the first one or more requests. Raises Interference or LimitExceeded."""
        try:
            match self._codec.unpack(self.process.ask(["batch", requests], None)):
                case "replies", tuple(replies) if {*map(type, replies)} == {bytes}:
                    return replies[: len(requests)]
        except (NodeFailed, ValueError) as error:
            raise Interference(f"a node {error}") from error
        raise Interference("a node did not reply")

    def is_clean(self) -> bool:
        """Whether the process reports that its nodes have used no global state."""
        try:
            return self.process.ask(["audit", True], None) == _CLEAN
        except NodeFailed:
            return False


class _HostedNode(RemoteNode):
    """The node of run `number` in a shared process."""

    def __init__(self, program: RemoteProgram, host: _Host, number: int) -> None:
        self._program, self._host, self._number = program, host, number

    def ask(self, request: list[Any], now_us: int | None) -> bytes:
        entry, run = [self._number, self._program.codec.pack(request), now_us], getcurrent()
        if not isinstance(run, _Run):  # the check is inspecting a finished run
            return self._host.exchange([entry])[0]
        self._host.waiting.append(entry)
        reply: bytes = run.scheduler.switch()
        return reply

    def close(self) -> None:
        """Do nothing, because other runs use the process."""


@without_collection()
def _complete(runs: Sequence[_Run], hosts: Sequence[_Host]) -> None:
    """Advance all runs to their end. Always serve the longest queue, to keep the batches large."""
    try:
        for run in runs:
            run.switch()
        while hosts and (host := max(hosts, key=lambda host: len(host.waiting))).waiting:
            requests = host.waiting
            replies = host.exchange(requests)
            host.waiting = requests[len(replies) :]
            for request, reply in zip(requests, replies, strict=False):
                runs[request[0]].switch(reply)
    finally:
        for run in runs:
            run.throw()  # unwinds a suspended run, which the garbage collector cannot free
    if not all(host.is_clean() for host in hosts):
        raise Interference("the nodes of different runs may have shared state")
