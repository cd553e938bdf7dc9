"""Run the sharded store on your Raft from lab 25: `labkit check 26 --own-raft`. This is never graded.

A Raft server runs inside each server of the store, which is its only client. As lab 25 specifies, that client
has one command in flight, and retries it. A command's value is a batch of the store's entries.

Lab 25 prescribes messages but no attributes, so a server infers that it leads from the AppendEntries that
its Raft sends. It then proposes an empty batch. Once that is applied, so are all entries of earlier terms.
"""

import json
import sys
from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from typing import Any, ClassVar, cast

from given import (
    SNAPSHOT_ENTRIES,
    SNAPSHOT_MS,
    ApplyReport,
    ClientRequest,
    Command,
    ReplicatedLog,
    group_of,
    replicas_of,
)

from labkit import Node, NodeId, message
from labkit.testing import (
    Bundle,
    add_effects,
    canonical,
    copy_clock,
    decode,
    effect_count,
    encode,
    make_node,
    plain,
    program_classes,
    take_effects,
)

PROPOSAL_RETRY_MS = 100
RAFT_PREFIX = "vr_raft "
"""The start of the names of Raft's timers and saved values. Lab 26 reserves "vr_" for the log."""


@message
class RaftMessage:
    """A message between the Raft servers of one group."""

    content: Any


@message
class RaftFromLeader:
    """An AppendEntries or InstallSnapshot of the term `view`. The checks find leaders by it."""

    view: int
    content: Any


@message
class RaftAcknowledgement:
    """A follower has the entries up to index `last`. The checks delay commits by holding this back."""

    last: int
    content: Any


RAFT_MESSAGES = RaftMessage, RaftFromLeader, RaftAcknowledgement


class StateMachine:
    """Lab 25's interface for Raft, on top of the state machine that was passed to `RaftLog.start`."""

    snapshot_threshold = SNAPSHOT_ENTRIES

    def __init__(self, node: Any) -> None:
        self._log: RaftLog = node._adapter
        self.last_applied = 0

    def apply(self, index: int, command: Any) -> None:
        self._advance(index)
        if command is not None:
            entries = self._log.commit(command)
            self.snapshot_threshold = SNAPSHOT_ENTRIES if entries else 1  # an empty batch asks for a snapshot

    def skip(self, index: int, command: Any) -> None:
        self._advance(index)

    def read(self, key: str) -> None:
        """The store's data is not visible to Raft."""

    def snapshot(self) -> Any:
        data = (("state", self._log.encoded_state()), ("index", str(self._log.applied)))
        return self._log.lab25["MachineState"](self.last_applied, data)

    def restore(self, state: Any) -> None:
        if state.index < self.last_applied:
            raise ValueError(f"Raft restored index {state.index} after it had applied {self.last_applied}.")
        if state.index > self.last_applied:
            data = dict(state.data)
            self._log.restore(int(data["index"]), data["state"])
        self.last_applied = state.index

    def _advance(self, index: int) -> None:
        if index != self.last_applied + 1:
            raise ValueError(f"Raft applied index {index}, but the next one is {self.last_applied + 1}.")
        self.last_applied = index


class RaftLog(ReplicatedLog):
    """The interface of `ReplicatedLog`, on top of a Raft server that runs inside `node`.

    It inherits only the code that applies an entry and reports it to the checks.
    """

    lab25: ClassVar[Mapping[str, Any]] = globals()
    """The namespace with lab 25's given classes and `Raft`."""
    is_leader: bool = False
    leader_id: NodeId | None = None
    view: int = 0

    def __init__(self, node: Any, raft_class: type[Node] | None = None) -> None:
        self.applied = 0  # this counts the store's entries, not Raft's
        self._node = node
        self._machine = self._changes = None
        self._replicas = replicas_of(node, group_of(node.id))
        self._queue: list[Any] = []
        self._proposal: Any = None
        self._sequence = 0
        self._raft: Any = make_node(
            raft_class or self.lab25["Raft"],
            node.id,
            self._replicas,
            system=(*self._replicas, *map(_client_of, self._replicas)),
            storage={name: node.storage.get(RAFT_PREFIX + name) for name in node.storage.get("vr_names", ())},
            seed=f"raft {node.random.seed_text}",
        )
        cast(Any, self._raft)._adapter = self

    @property
    def machine(self) -> Any:
        return self._machine

    @property
    def classes(self) -> dict[str, type]:
        return _classes_in(type(self._node).__module__)

    # -- for the store -----------------------------------------------------------------------------

    def start(self, machine: Any) -> None:
        self._machine = machine
        incarnation = self._node.storage.get("vr_incarnation", 0) + 1
        self._node.storage.save(vr_incarnation=incarnation)
        self._sequence = incarnation << 32  # Raft's sessions skip a sequence number that is used again
        self._run(self._raft.on_start)
        if len(self._replicas) == 1:  # it will send no AppendEntries
            self._propose()

    def submit(self, entry: Any) -> bool:
        plain(entry, "a log entry")
        if self.is_leader:
            self._queue.append(entry)
            if self._proposal is None:
                self._propose()
        return self.is_leader

    def on_message(self, source: NodeId, message: Any) -> bool:
        if not isinstance(message, RAFT_MESSAGES):
            return False
        if isinstance(message, RaftFromLeader) and message.view >= self.view:
            self._step_down(message.view, source)
        self._run(self._raft.on_message, source, message.content)
        return True

    def on_timer(self, name: Any) -> bool:
        if not (isinstance(name, str) and name.startswith("vr_")):
            return False
        if name.startswith(RAFT_PREFIX):
            self._run(self._raft.on_timer, self._decode(name.removeprefix(RAFT_PREFIX)))
        elif name == "vr_propose" and self._proposal is not None:
            self._node.set_timer("vr_propose", PROPOSAL_RETRY_MS)
            request = self.lab25.get("ClientRequest", ClientRequest)(self._proposal)
            self._run(self._raft.on_message, self._proposal.client, request)
        elif name == "vr_snapshot" and self.is_leader and self._proposal is None:
            self._propose()
        return True

    def __repr__(self) -> str:
        return f"RaftLog(leader={self.leader_id}, term={self.view}, applied={self.applied})"

    # -- for Raft's state machine ------------------------------------------------------------------

    def commit(self, command: Any) -> tuple[Any, ...]:
        """Apply a committed batch, and return its entries."""
        entries: tuple[Any, ...] = self._decode(command.value)
        for entry in entries:
            self.applied += 1
            self._apply(self.applied, entry)
        if command == self._proposal:
            self.is_leader, self.leader_id, self._proposal = True, self._node.id, None
            self._node.cancel_timer("vr_propose")
            if self._queue:
                self._propose()
            elif entries:
                self._node.set_timer("vr_snapshot", SNAPSHOT_MS)
        return entries

    def encoded_state(self) -> str:
        return canonical(encode(plain(self._machine.snapshot(), "the result of snapshot()")))

    def restore(self, applied: int, encoded_state: str) -> None:
        self.applied = applied
        self._machine.restore(self._decode(encoded_state))

    # -- running Raft ------------------------------------------------------------------------------

    def _decode(self, text: str) -> Any:
        return decode(json.loads(text), self.classes)

    def _propose(self) -> None:
        """Turn the queue into a command. A timer delivers it, because Raft may be in a handler now."""
        batch, self._queue = canonical(encode(tuple(self._queue))), []
        self._sequence += 1
        client = _client_of(self._node.id)
        self._proposal = self.lab25.get("Command", Command)(client, self._sequence, "put", "batch", batch)
        self._node.set_timer("vr_propose", 0)

    def _step_down(self, term: int, leader_id: NodeId | None = None) -> None:
        self.view, self.leader_id, self.is_leader = term, leader_id, False
        self._proposal, self._queue = None, []

    def _run(self, handler: Any, *arguments: Any) -> None:
        """Run one of Raft's handlers, and perform its effects on the outer node."""
        node = self._node
        copy_clock(node, self._raft)
        first = effect_count(node)
        handler(*arguments)
        of_machine = take_effects(node, first)
        for effect in take_effects(self._raft):
            match effect:
                case ("save", values):
                    names = node.storage.get("vr_names", frozenset()).union(values)
                    node.storage.save(vr_names=names, **{RAFT_PREFIX + name: values[name] for name in values})
                case ("set_timer" | "cancel_timer" as kind, name, *delays):
                    renamed: Any = (kind, RAFT_PREFIX + canonical(encode(name)), *delays)
                    add_effects(node, [renamed])
                case ("send", peer, content) if peer in self._replicas:
                    self._send(peer, content)
                case ("send", _, reply) if self._raft.peers and type(reply).__name__ == "NotLeader":
                    self._step_down(self.view)
        add_effects(node, of_machine)  # after Raft's saves, on which they may depend

    def _send(self, peer: NodeId, content: Any) -> None:
        kind = type(content).__name__
        is_from_leader = kind in ("AppendEntries", "InstallSnapshot")
        has_term = is_from_leader or kind in ("RequestVote", "RequestVoteReply", "AppendEntriesReply")
        if has_term and content.term > self.view:
            self._step_down(content.term)

        if is_from_leader:
            if not self.is_leader and self._proposal is None:
                self._propose()
            self._node.send(peer, RaftFromLeader(content.term, content))
        elif kind == "AppendEntriesReply" and content.success:
            self._node.send(peer, RaftAcknowledgement(content.match_index, content))
        else:
            self._node.send(peer, RaftMessage(content))


def _client_of(server: NodeId) -> NodeId:
    return f"{server} as a client"


@cache
def _classes_in(module: str) -> dict[str, type]:
    return program_classes(vars(sys.modules[module]))


def install(given: Any, raft: Bundle) -> None:
    """Load the lab 25 program `raft`, and make it the log in `given`, a new copy of lab 26's given code."""
    loaded = raft.load_given(" of lab 25")
    vars(loaded.given).update(StateMachine=StateMachine)
    loaded.add(raft.sections, " of lab 25", raft.modules)
    RaftLog.lab25 = vars(loaded.given) | {"Raft": loaded.namespace["Raft"]}

    given.ReplicatedLog = RaftLog
    given.VR_MESSAGES = RAFT_MESSAGES
    given.VRPrepare = RaftFromLeader
    given.VRPrepareOk = RaftAcknowledgement
    replace(vars(ApplyReport)["__background__"], log=RaftLog, messages=RAFT_MESSAGES).declare()
