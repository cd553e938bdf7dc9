"""The node host: runs one node or client in a real process, with real time, sockets and storage.

A *host* is the RPC server in a member's process. The controller tells it which member to run (``prepare``),
where its peers listen (``locate``), and when to ``start``.

Read ``Host`` below and its ``config``, and then:

1. ``incarnation`` runs the handlers, and ``clients`` invokes a client's operations.
2. ``record`` defines the log and its rows, ``log_writer`` writes them, and ``clock`` timestamps them.
3. ``sender`` injects network faults, ``wire`` is the transport, and ``codec`` serializes values.
4. ``piped`` is the entry point of a subprocess.

``untraced`` replaces ``incarnation`` for ``labkit serve``. ``unpickling`` loads classes that were pickled.
``lag`` measures event loop delays. ``machine`` and ``windows`` wrap the operating system.

This package does not depend on Ray: commands reach ``Host.ask`` through a pipe or a Ray actor.
"""

import asyncio
import gc
import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from labkit.cluster.host.clock import monotonic_ns
from labkit.cluster.host.codec import pack, unpack
from labkit.cluster.host.config import Change, IncarnationConfig, PrepareRequest
from labkit.cluster.host.incarnation import Incarnation
from labkit.cluster.host.machine import machine_name, start_time
from labkit.cluster.host.unpickling import unpickled_program
from labkit.cluster.host.untraced import UntracedServer
from labkit.cluster.host.wire import Incoming
from labkit.loading.bundle import Bundle
from labkit.nodes.handles.program import HostedProgram, ProgramError
from labkit.nodes.inspection.containers import flatten_state
from labkit.nodes.message import NodeId
from labkit.nodes.system import System
from labkit.runs.network import Link, Network
from labkit.support.interpreter import simulated_time

GC_ALLOCATIONS = 20_000
"""The number of allocations between two garbage collections."""

LINK_METHODS = ("cut", "partition", "heal", "set_link", "slow")
"""The ``Network`` methods that the controller may call. Each such call is a *link change*."""


class Host:
    """The command interface of a process that runs one incarnation of a member.

    `bind` is the IP address on which the member listens for its peers.
    """

    def __init__(self, bind: str = "127.0.0.1") -> None:
        self._bind = bind
        self._incarnation: Incarnation | UntracedServer  # set by the "prepare" command
        self._classes: Mapping[str, type] = {}
        self._changes_applied = 0
        self._buffered_changes: dict[int, Change] = {}

    async def ask(self, command: str, args: Sequence[Any] = ()) -> Any:
        """Run one command from the controller. The result can be serialized with msgpack."""
        result = COMMANDS[command](self, *args)
        if asyncio.iscoroutine(result):
            return await result
        return result

    async def live(self) -> None:
        """Wait forever, so that the controller can detect a failure of this process.

        The controller keeps one call to this method pending. That call fails if the process exits, or if an
        event loop callback raises an exception.
        """
        loop = asyncio.get_running_loop()
        failure: asyncio.Future[None] = loop.create_future()
        loop.set_exception_handler(lambda _loop, context: self._on_unhandled_error(failure, context))
        await failure

    def _on_unhandled_error(self, failure: asyncio.Future[None], context: dict[str, Any]) -> None:
        """Halt the node after an unhandled exception in a callback, for example because the disk is full."""
        error = context.get("exception")
        is_socket_error = "socket" in context  # asyncio retries these itself
        if error is None or is_socket_error or failure.done():
            asyncio.get_running_loop().default_exception_handler(context)
            return
        failure.set_exception(error)
        if hasattr(self, "_incarnation"):
            self._incarnation.halt()

    def _hello(self) -> dict[str, Any]:
        """Identify this process and its machine, and report the time on the machine's monotonic clock."""
        pid = os.getpid()
        now_us = monotonic_ns() // 1000
        return {"pid": pid, "started": start_time(pid), "machine": machine_name(), "now_us": now_us}

    async def _prepare(self, request: PrepareRequest) -> tuple[str, int]:
        """Load the member without starting it. Return its address."""
        simulated_time.settings.is_real = True
        if isinstance(request["program"], bytes):
            program, problems = unpickled_program(request["program"]), []
        else:
            loaded = Bundle.from_encoded(request["program"]).load()
            program, problems = HostedProgram(loaded.namespace), loaded.problems
        system = System.from_encoded(request["system"], program.classes)
        if problems and any(role not in program.namespace for _, role in system.members):
            raise ProgramError("; ".join(problems))  # such as an import that fails only here
        settings = IncarnationConfig(**request["incarnation"])
        link = Link(**_restore_tuples(request["link"]))
        network_seed = f"{settings.seed}/{settings.id}/{settings.number}"
        network = Network(network_seed, link, fifo=system.fifo)

        Path(settings.folder).mkdir(mode=0o700, parents=True, exist_ok=True)
        if "gateway" in request:
            self._incarnation = UntracedServer(program, system, settings, network, request["gateway"])
        else:
            self._incarnation = Incarnation(program, system, settings, network)
        self._classes = program.classes

        # Collect garbage less often: the objects loaded so far are permanent, and messages form no cycles.
        gc.freeze()
        gc.set_threshold(GC_ALLOCATIONS)

        self._catch_up(request["changes"])

        server = await asyncio.get_running_loop().create_server(
            lambda: Incoming(self._incarnation), self._bind, port=0
        )
        address: tuple[str, int] = server.sockets[0].getsockname()[:2]
        return address

    async def _locate(self, addresses: Mapping[NodeId, tuple[str, int]]) -> None:
        """Connect to each peer at its (IP address, port), and wait until the attempts have ended."""
        attempts = [
            self._incarnation.locate(peer, (ip_address, port))
            for peer, (ip_address, port) in addresses.items()
            if self._incarnation.knows(peer)
        ]
        await asyncio.gather(*filter(None, attempts), return_exceptions=True)

    def _start(self, startup_us: int, changes: list[Change], end_us: float) -> None:
        """Start the member. Its clock leaves out `startup_us`, the time that the cluster took to boot."""
        self._catch_up(changes)
        self._end_at(end_us)
        self._incarnation.clock.epoch_us += startup_us
        self._incarnation.start()

    def _end_at(self, end_us: float) -> None:
        if isinstance(self._incarnation, Incarnation):  # an untraced server runs until it is stopped
            self._incarnation.end_us = end_us

    def _hold(self) -> None:
        assert isinstance(self._incarnation, Incarnation)
        self._incarnation.hold()

    def _release(self, changes: list[Change]) -> None:
        assert isinstance(self._incarnation, Incarnation)
        self._catch_up(changes)
        self._incarnation.release()

    def _catch_up(self, changes: list[Change]) -> None:
        """Apply those of the cluster's link changes so far that this member has missed."""
        for change in changes[self._changes_applied :]:
            self._apply_in_order(self._changes_applied + 1, change)

    async def _change_links(self, sequence_number: int, change: Change, at_us: int) -> int:
        """Change the links at `at_us`, and return the time at which the change actually took effect."""
        clock = self._incarnation.clock
        await asyncio.sleep((at_us - clock.now_us()) / 1e6)
        self._apply_in_order(sequence_number, change)
        return clock.tick()

    def _apply_in_order(self, sequence_number: int, change: Change) -> None:
        """Apply a link change, or buffer it until all earlier changes have been applied."""
        self._buffered_changes[sequence_number] = change
        while self._changes_applied + 1 in self._buffered_changes:
            self._changes_applied += 1
            method, args, kwargs = self._buffered_changes.pop(self._changes_applied)
            if method not in LINK_METHODS:
                raise ValueError(f"unknown link operation {method!r}")
            getattr(self._incarnation.network, method)(*args, **_restore_tuples(kwargs))

    def _observe(self) -> bytes:
        """Return the member's public state, serialized. An untraced server returns its latest messages."""
        if isinstance(self._incarnation, UntracedServer):
            return pack(flatten_state({"sent": tuple(self._incarnation.last_sent.values())}))
        state = self._incarnation.handle.node.observe() if self._incarnation.running else {}
        return pack(flatten_state(state))

    def _crash_within(self, effects: int | None) -> None:
        """Crash after this many effects of the next handler. None cancels the crash."""
        assert isinstance(self._incarnation, Incarnation)
        self._incarnation.crash_after = effects

    def _set_clock(self, skew_us: int, drift_ppm: int) -> None:
        self._incarnation.time.skew_us = skew_us
        self._incarnation.time.drift_ppm = drift_ppm

    def _invoke(self, call: bytes, arrived_us: int) -> None:
        """Queue a client operation. `call` is a serialized (function name, key, value)."""
        assert isinstance(self._incarnation, Incarnation)
        self._incarnation.add_call(unpack(call, self._classes), arrived_us)


COMMANDS: dict[str, Callable[..., Any]] = {
    "hello": Host._hello,
    "live": Host.live,
    "prepare": Host._prepare,
    "locate": Host._locate,
    "start": Host._start,
    "end_at": Host._end_at,
    "hold": Host._hold,
    "release": Host._release,
    "change_links": Host._change_links,
    "observe": Host._observe,
    "crash_within": Host._crash_within,
    "set_clock": Host._set_clock,
    "invoke": Host._invoke,
}


def _restore_tuples(values: Mapping[str, Any]) -> dict[str, Any]:
    """Convert list values back to the tuples that they were before msgpack serialized them."""
    return {name: tuple(value) if isinstance(value, list) else value for name, value in values.items()}
