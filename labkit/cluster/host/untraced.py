"""Run nodes without recording a trace, so that they can serve requests quickly and for a long time.

Each server has a process, and all clients share one, the *gateway*. A frame is therefore ``(source,
destination, body)``, with two indexes into the list of all ids.

A process handles all messages that have arrived, writes their saves at once (group commit), and then sends.
Facts and prints are discarded, and a server's log gets only its start and its first exception.
"""

import asyncio
import os
import sys
import threading
import time
import traceback
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from labkit.cluster.host.clock import Clock
from labkit.cluster.host.codec import pack, unpack
from labkit.cluster.host.config import IncarnationConfig
from labkit.cluster.host.incarnation import NodeTime
from labkit.cluster.host.log_writer import EventLogger, IncarnationLog
from labkit.cluster.host.machine import TaggedOutput
from labkit.cluster.host.record import MEGABYTE, log_name, parse
from labkit.cluster.host.wire import FRAME_BYTES_MAX, Frame, Outgoing
from labkit.nodes.events import Effect
from labkit.nodes.handles.handle import LocalHandle
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.inspection.tracebacks import NON_LEARNER_PREFIXES, explain
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System
from labkit.runs.network import Network
from labkit.support.interpreter import running

GATEWAY = "gateway"
CLIENT_IDS = 10_000
"""The servers know the clients c1 to c10000."""
COMPACTION_BYTES = 4 * MEGABYTE
STUCK_S = 5


class _Handle(LocalHandle):
    """Reports an unwritten handler with its line, since no trace shows which one ran."""

    def _describe_unwritten(self, error: NotImplementedError) -> str:
        return explain(error)


class UntracedProcess:
    """The nodes of one process, with their timers and connections. A subclass defines ``on_effect``."""

    def __init__(
        self, program: LocalProgram, system: System, settings: IncarnationConfig, network: Network
    ) -> None:
        self.id = settings.id
        self.secret = settings.secret
        self.network = network
        self.clock = Clock(settings.epoch_us)
        self.time = NodeTime(settings, self.clock, on_timer=self._fire_timer)
        self.handles: dict[NodeId, LocalHandle] = {}
        self.last_sent: dict[type, Any] = {}
        """The latest message of each class, with the most recent last."""
        self.client_ids = [f"c{number}" for number in range(1, CLIENT_IDS + 1)]

        self._program = program
        self._settings = settings
        self._servers = system.node_ids
        self._ids = [*self._servers, *self.client_ids]
        self._id_set = frozenset(self._ids)
        self._indexes = {node: index for index, node in enumerate(self._ids)}
        self._connections = {
            peer: Outgoing(self, peer, lost=lambda *_: None) for peer in (*self._servers, GATEWAY)
        }
        self._unsent: list[tuple[Outgoing, Frame]] = []
        self._is_flush_due = False
        self._loop = asyncio.get_running_loop()
        threading.Thread(target=self._report_stuck_handler, args=[threading.get_ident()], daemon=True).start()

    def knows(self, peer: Any) -> bool:
        return peer in self._connections

    def locate(self, peer: NodeId, address: tuple[str, int]) -> asyncio.Task[None] | None:
        return self._connections[peer].set_address(address)

    def add_node(self, node: NodeId, class_name: str, storage: Mapping[str, Any]) -> None:
        """Create a node and run its ``on_start``."""
        role = self._program.role(class_name)
        if role.facts is not Node.facts:  # a handle would compute them after every event, and keep them all
            role = type(class_name, (role,), {"facts": Node.facts, "__module__": role.__module__})
        handle = _Handle(role, node, self._servers, self._id_set, self._settings.seed)
        self.handles[node] = handle
        self.apply(node, handle.start(storage, self._settings.number, self.clock.now_us()))

    def halt(self) -> None:
        """Run no more handlers."""
        self.handles.clear()

    def arrived(self, source: NodeId, frames: list[Frame]) -> None:
        if self.network.is_cut(source, self.id):
            return
        for sender, receiver, body in frames:
            node = self._ids[receiver]
            if handle := self.handles.get(node):
                message = unpack(body, self._program.classes)
                self.apply(node, handle.deliver(self._ids[sender], message, self.clock.now_us()))

    def apply(self, node: NodeId, effects: list[Effect]) -> None:
        """Apply the effects of one of `node`'s handlers."""
        for effect in effects:
            match effect:
                case ("send", peer, message):
                    self._send(node, peer, message)
                case ("set_timer", name, min_delay_us, max_delay_us):
                    self.time.set_timer((node, name), min_delay_us, max_delay_us)
                case ("cancel_timer", name):
                    self.time.cancel_timer((node, name))
                case _:
                    self.on_effect(node, effect)
        if not self._is_flush_due:
            self._is_flush_due = True
            self._loop.call_soon(self.flush)

    def on_effect(self, node: NodeId, effect: Effect) -> None:
        """Handle an effect that is neither a message nor a timer."""
        raise NotImplementedError

    def flush(self) -> None:
        """Send the queued messages, with one write for each connection."""
        unsent, self._unsent = self._unsent, []
        self._is_flush_due = False
        for connection, frame in unsent:
            connection.send(frame)
        for connection in dict(unsent):
            connection.flush()

    def _send(self, node: NodeId, peer: NodeId, message: Any) -> None:
        body = pack(message)
        if len(body) > FRAME_BYTES_MAX:
            problem = f"A message to {peer} has {len(body):,} bytes, but the limit is {FRAME_BYTES_MAX:,}."
            self.on_effect(node, ("error", problem))
            return
        self.last_sent.pop(type(message), None)
        self.last_sent[type(message)] = message
        connection = self._connections.get(peer) or self._connections[GATEWAY]
        self._unsent.append((connection, (self._indexes[node], self._indexes[peer], body)))

    def _report_stuck_handler(self, thread_id: int) -> None:
        """Sample the event loop's thread once a second, until one call of a handler has taken too long."""
        call, seconds = None, 0
        while seconds < STUCK_S:
            time.sleep(1)
            if not self._loop.is_running():
                return
            node: Any = running.node
            previous, call = call, None if node is None else node._handler_args
            seconds = seconds + 1 if call is not None and call is previous else 0

        lines = [
            f"\n  {frame.filename}, line {frame.lineno}, in {frame.name}: {frame.line}"
            for frame in traceback.extract_stack(sys._current_frames()[thread_id])
            if not frame.filename.startswith(NON_LEARNER_PREFIXES)
        ]
        self.on_effect(node.id, ("error", f"A handler did not return in {STUCK_S} s." + "".join(lines[-1:])))

    def _fire_timer(self, timer: tuple[NodeId, Any]) -> None:
        node, name = timer
        if handle := self.handles.get(node):
            self.apply(node, handle.fire(name, self.clock.now_us()))


class UntracedServer(UntracedProcess):
    """One incarnation of a server, whose clients are at the address `gateway`."""

    def __init__(
        self,
        program: LocalProgram,
        system: System,
        settings: IncarnationConfig,
        network: Network,
        gateway: tuple[str, int],
    ) -> None:
        super().__init__(program, system, settings, network)
        log = Path(settings.folder) / log_name(self.id)
        self._events = EventLogger(self.id, IncarnationLog(log), self.clock)
        self._storage = StorageFile(log.with_suffix(".storage"))
        self._unsaved: dict[str, Any] = {}
        self._class_name = dict(system.nodes)[self.id]
        self.locate(GATEWAY, gateway)

    def start(self) -> None:
        sys.stdout = TaggedOutput(lambda _line: None)
        self._events.add_handled(self.clock.tick(), "start", [], data=pack(None))
        self._events.log.write()
        self.add_node(self.id, self._class_name, self._storage.load(self._program.classes))

    def on_effect(self, node: NodeId, effect: Effect) -> None:
        match effect:
            case ("save", values):
                self._unsaved.update(values)
            case ("error" | "unwritten", text):
                self._events.add("error", text)
                self._events.log.write()
                self.halt()

    def flush(self) -> None:
        if self._unsaved:
            self._storage.save(self._unsaved)
            self._unsaved.clear()
        super().flush()


class StorageFile:
    """Stable storage as an append-only file that is compacted as it grows. There is no fsync."""

    def __init__(self, path: Path) -> None:
        import msgpack

        self._pack_row = msgpack.Packer().pack
        self._path = path
        self._file = path.open("ab")
        rows, _ = parse(path.read_bytes())
        self._packed: dict[str, bytes] = {name: value for row in rows for name, value in row}
        self._compact()  # this also removes a row that a crash has cut off

    def load(self, classes: Mapping[str, type]) -> dict[str, Any]:
        return {name: unpack(value, classes) for name, value in self._packed.items()}

    def save(self, values: Mapping[str, Any]) -> None:
        """Write `values` atomically."""
        row = [(name, pack(value)) for name, value in values.items()]
        self._packed.update(row)
        self._appended_bytes += self._file.write(self._pack_row(row))
        self._file.flush()
        if self._appended_bytes > COMPACTION_BYTES:
            self._compact()

    def close(self) -> None:
        self._file.close()

    def _compact(self) -> None:
        replacement = self._path.with_suffix(".new")
        replacement.write_bytes(self._pack_row(list(self._packed.items())))
        self.close()
        os.replace(replacement, self._path)
        self._file = self._path.open("ab")
        self._appended_bytes: int = 0
