"""Given code for lab 08: single-decree Paxos and Multi-Paxos.

The code follows Lamport, Paxos Made Simple (2001), which calls ballots proposal numbers. In part a, the
acceptors are nodes, and each proposer is a client that also acts as a learner. In part b, every replica
plays all three roles.

Not covered: membership changes, and reads that bypass the log (see lab 10).
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum
from functools import partial
from typing import Any

from labkit import Client, Node, NodeId, Operation, message, unwritten

RETRY_MS = 60
BACKOFF_MS = 20
DOUBLINGS_MAX = 6
ELECTION_MS = (150, 300)
HEARTBEAT_MS = 40
ASK_MS = 120
CATCH_UP = 20
LOSSES = 1

Ballot = tuple[int, str]
"""A number and the proposer's id, compared as a tuple: (4, "p2") > (4, "p1") > (3, "p9")."""

NO_BALLOT: Ballot = (0, "")
"""An acceptor's initial ballot, which is lower than every real one."""


def majority(count: int) -> int:
    """Return the size of a majority of `count` nodes. Any two majorities intersect.

    >>> [majority(count) for count in (1, 2, 3, 4, 5)]
    [1, 2, 2, 3, 3]
    """
    return count // 2 + 1


# -- part single: the messages -------------------------------------------------------------------


@message
class Prepare:
    """Phase 1a: asks an acceptor to promise not to accept ballots below `ballot`."""

    ballot: tuple[int, str]

    __label__ = "prepare\n({0.ballot[0]}, {0.ballot[1]})"


@message
class Promise:
    """Phase 1b: the promise, with the acceptor's last accepted proposal, if any."""

    ballot: tuple[int, str]
    accepted_ballot: tuple[int, str]
    accepted_value: str | None

    def __label__(self) -> str:
        vote = "no vote yet" if self.accepted_value is None else f"voted {self.accepted_value}"
        return f"promise ({self.ballot[0]}, {self.ballot[1]})\n{vote}"


@message
class Accept:
    """Phase 2a: asks an acceptor to accept `value` in `ballot`."""

    ballot: tuple[int, str]
    value: str

    __label__ = "accept {0.value}\n({0.ballot[0]}, {0.ballot[1]})"


@message
class Accepted:
    """Phase 2b: the acceptor has accepted `value` in `ballot`."""

    ballot: tuple[int, str]
    value: str

    __label__ = "accepted {0.value}\n({0.ballot[0]}, {0.ballot[1]})"


@message
class Nack:
    """Rejects `ballot`, because the acceptor has promised the higher `promised`."""

    ballot: tuple[int, str]
    promised: tuple[int, str]

    __label__ = "no: promised\n({0.promised[0]}, {0.promised[1]})"


# -- part single: one value ------------------------------------------------------------------------


class Acceptor(Node):
    """A Paxos acceptor. Each attribute is persisted under its own name."""

    on_prepare = unwritten("8.1")
    on_accept = unwritten("8.2")

    def on_start(self) -> None:
        self.promised: Ballot = self.storage.get("promised", NO_BALLOT)
        self.accepted_ballot: Ballot = self.storage.get("accepted_ballot", NO_BALLOT)
        self.accepted_value: str | None = self.storage.get("accepted_value")

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Prepare():
                self.on_prepare(source, message)
            case Accept():
                self.on_accept(source, message)
            case _:
                super().on_message(source, message)

    def __display__(self, show: Any) -> None:
        show.field("promised")
        show.field("accepted_ballot", "accepted ballot")
        show.field("accepted_value", "accepted value", agrees=True)


class Proposer(Client):
    """A Paxos proposer and learner. Its peers are the acceptors.

    `highest` is the highest ballot number that it has used or seen; used numbers are
    persisted. `accepted` maps each ballot to the acceptors that have accepted it.
    """

    on_promise = unwritten("8.3")
    on_accepted = unwritten("8.4")
    on_nack = unwritten("8.5")

    def on_start(self) -> None:
        self.highest: int = self.storage.get("highest", 0)
        self.pending: Operation | None = None
        self.ballot: Ballot = NO_BALLOT
        self.value: str | None = None
        self.promises: dict[NodeId, Promise] = {}
        self.accepted: dict[Ballot, set[NodeId]] = {}
        self.refused: Ballot = NO_BALLOT
        self.refusals = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.refusals = operation, 0
        self.begin()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Promise():
                self.on_promise(source, message)
            case Accepted():
                self.on_accepted(source, message)
            case Nack():
                self.on_nack(source, message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "retry":
                self.begin()
            case _:
                super().on_timer(name)

    # -- helpers for the exercises --

    def begin(self) -> None:
        """Start phase 1 with a new, higher ballot, whose number is persisted first."""
        self.highest += 1
        self.storage.save(highest=self.highest)
        self.ballot, self.value, self.promises = (self.highest, self.id), None, {}
        self.broadcast(Prepare(self.ballot))
        self.set_timer("retry", RETRY_MS, 2 * RETRY_MS)

    def decide(self, value: str) -> None:
        """Complete the pending operation with the chosen value."""
        self.cancel_timer("retry")
        self.complete(self.pending, value)
        self.pending = None


# -- part single: the opening story --------------------------------------------------------------


class NaiveAcceptor(Node):
    """Accepts every value, and keeps the one that arrived last."""

    def on_start(self) -> None:
        self.accepted_value: str | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        self.accepted_value = message.value
        self.send(source, Accepted(message.ballot, message.value))

    def __display__(self, show: Any) -> None:
        show.field("accepted_value", "accepted value", agrees=True)


class NaiveProposer(Client):
    """Decides its own value as soon as two acceptors have accepted it."""

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.heard = operation, 0
        self.broadcast(Accept((1, self.id), operation.value))

    def on_message(self, source: NodeId, message: Any) -> None:
        self.heard += 1
        if self.heard == 2:
            self.complete(self.pending, message.value)


SEAT_12 = {"p1": [("propose", None, "Ana")], "p2": [("propose", None, "Ben")]}
"""The workload of the opening story: two proposers with different values."""


def far_offices(run: Any) -> None:
    """A script that puts p1 near a1 and p2 near a3, with a2 in between."""
    for office, delays_ms in (("p1", (5, 15, 40)), ("p2", (40, 25, 5))):
        for desk, ms in zip(("a1", "a2", "a3"), delays_ms, strict=True):
            run.network.set_link(office, desk, delay_ms=(ms, ms))


# -- part log: the messages ----------------------------------------------------------------------


@message
class Command:
    """Request number `number` of `client`: the operation f(key, value)."""

    client: NodeId
    number: int
    f: str
    key: str | None = None
    value: str | None = None


NO_OP = Command("", 0, "no-op")
"""A command with no effect, which fills a gap in the log."""


@message
class Vote:
    """The last proposal that an acceptor has accepted for `slot`."""

    slot: int
    ballot: tuple[int, str]
    command: Command


@message
class Request:
    """Carries a client's command to a replica."""

    command: Command

    def __label__(self) -> str:
        return f"{self.command.f} {self.command.value or self.command.key}"


@message
class Reply:
    """The result of the client's command `number`."""

    number: int
    result: str | None

    def __label__(self) -> str:
        return self.result or "ok"


@message
class PrepareAll:
    """Phase 1a for all slots from `first` on."""

    ballot: tuple[int, str]
    first: int

    __label__ = "prepare ({0.ballot[0]}, {0.ballot[1]})\nfrom slot {0.first}"


@message
class PromiseAll:
    """Phase 1b: the promise, with the votes from slot `first` on, in slot order."""

    ballot: tuple[int, str]
    votes: tuple[Vote, ...]

    def __label__(self) -> str:
        slots = ", ".join(str(vote.slot) for vote in self.votes)
        return f"promise\nvoted in {slots}" if slots else "promise\nno votes"


@message
class AcceptSlot:
    """Phase 2a for one slot."""

    ballot: tuple[int, str]
    slot: int
    command: Command

    def __label__(self) -> str:
        return f"accept {self.command.value or self.command.f}\nslot {self.slot}"


@message
class AcceptedSlot:
    """Phase 2b: the sender has accepted the proposal of `ballot` for `slot`."""

    ballot: tuple[int, str]
    slot: int

    __label__ = "accepted\nslot {0.slot}"


@message
class Chosen:
    """Announces that `command` is chosen in `slot`."""

    slot: int
    command: Command

    def __label__(self) -> str:
        return f"chosen {self.command.value or self.command.f}\nslot {self.slot}"


@message
class Heartbeat:
    """Sent by the leader. All replicas have applied the slots up to `forget`."""

    ballot: tuple[int, str]
    forget: int

    __label__ = "heartbeat\n({0.ballot[0]}, {0.ballot[1]})"


@message
class HeartbeatReply:
    """The sender follows `ballot` and has applied all slots up to `applied`."""

    ballot: tuple[int, str]
    applied: int

    __label__ = "applied {0.applied}"


# -- part log: the replica -----------------------------------------------------------------------


class Role(Enum):
    """A replica's current role. It starts as a follower."""

    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


class Replica(Node):
    """A Multi-Paxos replica (acceptor, proposer and learner) with a key-value store.

    `promised` is the highest ballot that it has seen, and a leader's own ballot.
    `accepted` holds its vote for each slot, and `chosen` the commands that it knows to
    be chosen. Slots up to `applied` have been applied to `data`. These attributes and
    `answers`, the last reply to each client, are persisted. The rest is lost in a
    crash.
    """

    recover = unwritten("8.6")
    on_chosen = unwritten("8.7")
    on_request = unwritten("8.8")
    step_down = unwritten("8.9")
    forget = unwritten("8.10")

    def on_start(self) -> None:
        get = self.storage.get
        self.promised: Ballot = get("promised", NO_BALLOT)
        self.accepted: dict[int, Vote] = {vote.slot: vote for vote in get("accepted", ())}
        self.chosen: dict[int, Command] = dict(get("chosen", ()))
        self.applied: int = get("applied", 0)
        self.data: dict[str, str] = dict(get("data", ()))
        self.answers: dict[NodeId, Reply] = dict(get("answers", ()))
        self.role = Role.FOLLOWER
        self.leader_id: NodeId | None = None
        self.promises: dict[NodeId, PromiseAll] = {}
        self.next_slot = 0
        self.proposals: dict[int, Command] = {}
        self.voters: dict[int, set[NodeId]] = {}
        self.applied_by: dict[NodeId, int] = {}
        self.set_timer("election", *ELECTION_MS)

    @property
    def everyone(self) -> tuple[NodeId, ...]:
        """All replicas, this one first."""
        return (self.id, *self.peers)

    def phase1_quorum(self) -> int:
        """Return the number of promises that a candidate needs to become leader."""
        return majority(len(self.everyone))

    def phase2_quorum(self) -> int:
        """Return the number of votes that are needed to choose a command."""
        return majority(len(self.everyone))

    def on_message(self, source: NodeId, message: Any) -> None:
        seen = message.promised if isinstance(message, Nack) else getattr(message, "ballot", NO_BALLOT)
        if seen > self.promised:
            self.step_down(seen)
        match message:
            case Request():
                self.on_request(source, message)
            case PrepareAll():
                self.on_prepare_all(source, message)
            case PromiseAll():
                self.on_promise_all(source, message)
            case AcceptSlot():
                self.on_accept_slot(source, message)
            case AcceptedSlot():
                self.on_accepted_slot(source, message)
            case Chosen():
                self.on_chosen(message.slot, message.command)
            case Heartbeat():
                self.on_heartbeat(source, message)
            case HeartbeatReply():
                self.on_heartbeat_reply(source, message)
            case Nack():
                pass  # handled above
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "election":
                self.campaign()
            case "heartbeat":
                self.ask_again()
                self.send_heartbeats()
            case _:
                super().on_timer(name)

    # -- the acceptor, as in part a, but with slots ----------------------------------------------

    def on_prepare_all(self, source: NodeId, request: PrepareAll) -> None:
        if request.ballot == self.promised:
            self.tell(source, PromiseAll(request.ballot, self.votes_from(request.first)))
        else:
            self.tell(source, Nack(request.ballot, self.promised))

    def on_accept_slot(self, source: NodeId, request: AcceptSlot) -> None:
        if request.ballot != self.promised:
            self.tell(source, Nack(request.ballot, self.promised))
            return
        if request.slot > self.applied:  # an applied slot is chosen and needs no new vote
            self.accepted[request.slot] = Vote(request.slot, request.ballot, request.command)
            self.storage.save(accepted=self.votes_from(0))
        self.tell(source, AcceptedSlot(request.ballot, request.slot))

    def votes_from(self, first: int) -> tuple[Vote, ...]:
        """Return this replica's votes from slot `first` on, in slot order."""
        return tuple(
            self.accepted[slot] for slot in sorted(self.accepted) if slot >= first
        )

    # -- the proposer --------------------------------------------------------------------------

    def campaign(self) -> None:
        """Try to become leader: start phase 1 for all slots with a higher ballot."""
        self.promised = (self.promised[0] + 1, self.id)
        self.storage.save(promised=self.promised)
        self.role, self.leader_id, self.promises = Role.CANDIDATE, None, {}
        self.set_timer("election", *ELECTION_MS)
        for node in self.everyone:
            self.tell(node, PrepareAll(self.promised, self.applied + 1))

    def on_promise_all(self, source: NodeId, promise: PromiseAll) -> None:
        if self.role is not Role.CANDIDATE or promise.ballot != self.promised:
            return  # a reply to an earlier campaign
        self.promises[source] = promise
        if len(self.promises) == self.phase1_quorum():
            self.lead()

    def lead(self) -> None:
        self.role, self.leader_id = Role.LEADER, self.id
        self.proposals, self.voters, self.applied_by = {}, {}, {}
        self.cancel_timer("election")
        self.recover()
        self.send_heartbeats()

    def propose(self, slot: int, command: Command) -> None:
        """Phase 2: ask every replica to accept `command` in `slot`."""
        self.proposals[slot], self.voters[slot] = command, set()
        for node in self.everyone:
            self.tell(node, AcceptSlot(self.promised, slot, command))

    def on_accepted_slot(self, source: NodeId, reply: AcceptedSlot) -> None:
        if self.role is not Role.LEADER or reply.ballot != self.promised or reply.slot not in self.proposals:
            return  # an earlier ballot, or a slot that is already chosen
        self.voters[reply.slot].add(source)
        if len(self.voters[reply.slot]) == self.phase2_quorum():
            command = self.proposals.pop(reply.slot)
            for node in self.everyone:
                self.tell(node, Chosen(reply.slot, command))

    def send_heartbeats(self) -> None:
        """Send heartbeats, with the highest slot that every replica has applied."""
        self.applied_by[self.id] = self.applied
        everywhere = min(self.applied_by.get(node, 0) for node in self.everyone)
        self.broadcast(Heartbeat(self.promised, everywhere))
        if everywhere:
            self.forget(everywhere)
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def ask_again(self) -> None:
        """Retransmit undecided proposals to the replicas that have not voted yet."""
        for slot, command in sorted(self.proposals.items()):
            for node in self.peers:
                if node not in self.voters[slot]:
                    self.send(node, AcceptSlot(self.promised, slot, command))

    def on_heartbeat_reply(self, source: NodeId, reply: HeartbeatReply) -> None:
        """Send a lagging replica the chosen commands that it has missed."""
        if self.role is not Role.LEADER or reply.ballot != self.promised:
            return  # a reply to an earlier leader
        self.applied_by[source] = max(reply.applied, self.applied_by.get(source, 0))
        for slot in range(reply.applied + 1, min(reply.applied + CATCH_UP, self.applied) + 1):
            if slot in self.chosen:  # otherwise every replica has applied it
                self.send(source, Chosen(slot, self.chosen[slot]))

    # -- the follower ----------------------------------------------------------------------------

    def on_heartbeat(self, source: NodeId, message: Heartbeat) -> None:
        if message.ballot != self.promised:
            self.send(source, Nack(message.ballot, self.promised))
            return
        self.role, self.leader_id = Role.FOLLOWER, source
        self.set_timer("election", *ELECTION_MS)
        if message.forget:
            self.forget(message.forget)
        self.send(source, HeartbeatReply(message.ballot, self.applied))

    # -- helpers for the exercises --

    def tell(self, node: NodeId, message: Any) -> None:
        """Send `message`, or handle it immediately if `node` is this replica."""
        if node == self.id:
            self.on_message(node, message)
        else:
            self.send(node, message)

    def execute(self, command: Command) -> None:
        """Apply `command` unless it is a duplicate, persist, and reply if leader."""
        last = self.answers.get(command.client)
        if command != NO_OP and (last is None or last.number < command.number):
            self.answers[command.client] = Reply(command.number, _applied(self.data, command))
        self.storage.save(
            applied=self.applied,
            chosen=tuple(sorted(self.chosen.items())),
            data=tuple(sorted(self.data.items())),
            answers=tuple(sorted(self.answers.items())),
        )
        if self.role is Role.LEADER:
            self.answer_again(command)

    def answer_again(self, command: Command) -> bool:
        """Return whether `command` was executed, and resend its reply if cached."""
        last = self.answers.get(command.client)
        if last is None or last.number < command.number:
            return False
        if last.number == command.number:
            self.send(command.client, last)
        return True

    def __display__(self, show: Any) -> None:
        show.log("chosen", first_index=None, facts=["command chosen in slot"])
        show.log("accepted", first_index=None, term="ballot")
        show.field("role")
        show.field("promised")
        show.field("applied")
        show.leads(self.role is Role.LEADER)


def _applied(data: dict[str, str], command: Command) -> str | None:
    """Apply `command` to `data` and return its result."""
    key, value = command.key or "", command.value or ""
    match command.f:
        case "get":
            return data.get(key)
        case "put":
            data[key] = value
        case "append":
            data[key] = data.get(key, "") + value
    return None


class Flexible(Replica):
    """Flexible Paxos: a phase 2 quorum of two, to survive LOSSES = 1 lost disk."""

    is_safe = unwritten("8.11")

    def on_start(self) -> None:
        Replica.on_start(self)
        sizes = range(1, len(self.everyone) + 1)
        self.safe_pairs = tuple(
            (one, two) for one in sizes for two in sizes if self.is_safe(one, two)
        )

    def phase2_quorum(self) -> int:
        return min(LOSSES + 1, len(self.everyone))

    def phase1_quorum(self) -> int:
        return min(one for one, two in self.safe_pairs if two == self.phase2_quorum())


class LogClient(Client):
    """Tries the replicas in turn until one responds. Retries keep the request number.
    """

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.command = NO_OP
        self.at = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        number = self.command.number + 1
        self.command = Command(self.id, number, operation.f, operation.key, operation.value)
        self.ask()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reply():
                if self.pending is not None and message.number == self.command.number:
                    self.cancel_timer("ask")
                    self.at = self.peers.index(source)
                    self.complete(self.pending, message.result)
                    self.pending = None
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        self.at = (self.at + 1) % len(self.peers)
        self.ask()

    def ask(self) -> None:
        self.send(self.peers[self.at], Request(self.command))
        self.set_timer("ask", ASK_MS)


# -- part log: the opening story -----------------------------------------------------------------


class NaiveLog(Node):
    """A log without phase 1: n2 takes over from n1 and writes to its own next free
    slot.
    """

    def on_start(self) -> None:
        self.log: list[str] = []
        self.commands: dict[int, Command] = {}
        self.leads = self.id == "n1"
        if self.leads:
            self.on_timer("heartbeat")
        elif self.id == "n2":
            self.set_timer("silence", 200)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request():
                if self.leads:
                    self.write(len(self.log) + 1, message.command)
                    self.broadcast(AcceptSlot((1, self.id), len(self.log), message.command))
            case AcceptSlot():
                self.write(message.slot, message.command)
                self.send(source, AcceptedSlot(message.ballot, message.slot))
            case AcceptedSlot():
                command = self.commands.pop(message.slot, None)
                if command is not None:  # with its own, that makes two copies of three
                    self.send(command.client, Reply(command.number, None))
            case Heartbeat():
                if self.id == "n2":
                    self.set_timer("silence", 200)

    def on_timer(self, name: str) -> None:
        self.leads = True
        self.broadcast(Heartbeat((1, self.id), 0))
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def write(self, slot: int, command: Command) -> None:
        self.log[slot - 1 :] = [command.value or ""]
        self.commands[slot] = command

    def __display__(self, show: Any) -> None:
        show.log("log")
        show.leads(self.leads)


SALES = {"c1": [("append", "sold", guest + " ") for guest in ("Ana", "Ben", "Cem", "Dee")]}
"""The workload of the opening story: one client makes four sales in a row."""


def loses_its_leader(cut_ms: float, crash_ms: float) -> Callable[[Any], None]:
    """Return a script that cuts the link from n1 to n2 at `cut_ms` and crashes n1 at
    `crash_ms`.
    """

    def script(run: Any) -> None:
        run.at(cut_ms, partial(run.cut, "n1", "n2")).at(crash_ms, run.crash, "n1")

    return script
