"""An ungraded extra: run the sharded store on your own Raft from lab 25, instead of the given log.

In a copy of `sharded_store.py`, put these between the imports and your classes:

1. lab 25's log and server messages, from `LogEntry` to `InstallSnapshotReply`, and its `MachineState`;
2. your Raft class and its helpers, without its imports from `given`, and with `Result = Any`;
3. this file.

Rename any class that both of your programs define. Then replace `ReplicatedLog(self)` with
`RaftLog(self, Raft)`. Run the result with `simulate` or on Ray: the milestones' checks need the given log.
"""

import json
from typing import Any

from given import ClientRequest, Command, group_of, replicas_of

from labkit import Node, NodeId, message
from labkit.nodes.classes import program_classes
from labkit.nodes.instrumentation import add_effects, copy_clock, effect_count, take_effects
from labkit.nodes.message import canonical, decode, encode
from labkit.nodes.node import make_node


@message
class RaftMessage:
    """A message between the Raft servers of one group."""

    content: Any


class StateMachine:
    """Lab 25's interface for Raft, on top of the state machine that was passed to `RaftLog.start`."""

    snapshot_threshold = 16

    def __init__(self, raft: Any) -> None:
        self._log: RaftLog = raft._adapter
        self.last_applied = 0

    def apply(self, index: int, command: Command | None) -> None:
        self.last_applied = index
        if command is not None:
            self._log.machine.apply(index, decode(json.loads(command.value or ""), self._log.classes))

    def skip(self, index: int, command: Command | None) -> None:
        self.last_applied = index

    def snapshot(self) -> Any:
        return self._log.classes["MachineState"](self.last_applied, (("state", self._log.encoded_state()),))

    def restore(self, state: Any) -> None:
        self.last_applied = state.index
        if state.data:
            self._log.machine.restore(decode(json.loads(state.data[0][1]), self._log.classes))


class RaftLog:
    """The interface of `ReplicatedLog`, on top of a Raft server that runs inside `node`.

    The node is its own Raft server's client. It infers the leader from the AppendEntries that it sees.
    """

    def __init__(self, node: Any, raft_class: type[Node]) -> None:
        self.classes = program_classes(globals())
        self.machine: Any = None
        self.view = 0
        self._node = node
        self._replicas = replicas_of(node, group_of(node.id))
        self.leader_id: NodeId | None = node.id if len(self._replicas) == 1 else None
        self._client, self._sequence = f"{node.id} as a client", 0
        raft: Any = make_node(
            raft_class,
            node.id,
            self._replicas,
            system=(*self._replicas, *(f"{id} as a client" for id in self._replicas)),
            storage=dict(node.storage.get("raft", ())),
            seed=f"raft {node.random.seed_text}",
        )
        raft._adapter = self
        self._raft = raft

    def start(self, machine: Any) -> None:
        self.machine = machine
        incarnation = self._node.storage.get("raft incarnation", 0) + 1
        self._node.storage.save(**{"raft incarnation": incarnation})
        self._sequence = incarnation << 32  # Raft's sessions skip a sequence number that is used again
        self._queue: list[Any] = []
        self._run(self._raft.on_start)

    @property
    def is_leader(self) -> bool:
        return self.leader_id == self._node.id

    def submit(self, entry: Any) -> bool:
        """Queue `entry` until a timer fires, since Raft may be in a handler, or apply the entry at once."""
        if self.is_leader:
            self._queue.append(entry)
            self._node.set_timer("raft submit", 0)
        return self.is_leader

    def on_message(self, source: NodeId, message: Any) -> bool:
        if isinstance(message, RaftMessage):
            self._observe(source, message.content)
            self._run(self._raft.on_message, source, message.content)
        return isinstance(message, RaftMessage)

    def on_timer(self, name: Any) -> bool:
        if name == "raft submit":
            entries, self._queue = self._queue, []
            for entry in entries:
                self._sequence += 1
                command = Command(self._client, self._sequence, "put", "entry", canonical(encode(entry)))
                self._run(self._raft.on_message, self._client, ClientRequest(command))
        elif isinstance(name, tuple) and name[0] == "raft":
            self._run(self._raft.on_timer, name[1])
        else:
            return False
        return True

    def record_change(self, change: Any) -> None:
        """The store calls this to report to the checks, which this log does not do."""

    def encoded_state(self) -> str:
        return canonical(encode(self.machine.snapshot()))

    def _observe(self, sender: NodeId, content: Any) -> None:
        kind = type(content).__name__
        if kind in ("AppendEntries", "InstallSnapshot") and content.term >= self.view:
            self.view, self.leader_id = content.term, sender
        elif kind in ("RequestVote", "AppendEntriesReply") and content.term > self.view:
            self.view, self.leader_id = content.term, None

    def _run(self, handler: Any, *arguments: Any) -> None:
        """Run one of Raft's handlers, and perform its effects on the outer node."""
        node, raft = self._node, self._raft
        copy_clock(node, raft)
        first = effect_count(node)
        handler(*arguments)
        of_machine = take_effects(node, first)
        stored = dict(node.storage.get("raft", ()))
        details: list[Any]
        for kind, *details in take_effects(raft):
            if kind == "save":
                stored.update(details[0])
                node.storage.save(raft=tuple(stored.items()))
            elif kind in ("set_timer", "cancel_timer"):
                add_effects(node, [(kind, ("raft", details[0]), *details[1:])])
            elif kind == "send" and details[0] in self._replicas:
                self._observe(node.id, details[1])
                node.send(details[0], RaftMessage(details[1]))
        add_effects(node, of_machine)  # after Raft's saves, on which they may depend
