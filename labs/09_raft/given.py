"""Lab 09, given code: Raft's messages, and the classes that you complete.

Names follow Figure 2 of the Raft paper (Ongaro and Ousterhout 2014), in snake case. `Raft` elects
a leader, `LogRaft` adds log replication, and `DurableRaft` persists the log. `CompactingRaft`,
`PreVoteRaft`, `MemberRaft` and `TransferRaft` each add one extension.

A retried command may be applied twice. Lab 10 adds deduplication.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from enum import Enum
from itertools import pairwise
from typing import Any, NamedTuple

from labkit import Bounds, Client, Node, NodeId, Operation, Stage, System, Violation, Walk, message, unwritten
from labkit.testing import (
    UNWRITTEN,
    Experiment,
    Goal,
    LocalProgram,
    Unwritten,
    Within,
    World,
    canonical,
    encode,
    random_walk,
    search,
    shrink,
)

ELECTION_MS = (150, 300)
HEARTBEAT_MS = 50


class Role(Enum):
    """The role of a node. Every node starts as a follower."""

    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEADER = "leader"


@message
class LogEntry:
    """A command, and the term in which the leader received it."""

    term: int
    command: str | tuple


@message
class RequestVote:
    """A candidate's request for a vote, with the position of its last log entry."""

    term: int
    candidate_id: NodeId
    last_log_index: int
    last_log_term: int

    __label__ = "vote for me\nterm {0.term}"


@message
class RequestVoteReply:
    """The voter's current term, and whether it granted its vote."""

    term: int
    vote_granted: bool

    def __label__(self) -> str:
        return "yes" if self.vote_granted else "no"


@message
class AppendEntries:
    """The leader's request to append entries. Without entries, it is a heartbeat."""

    term: int
    leader_id: NodeId
    prev_log_index: int = 0
    prev_log_term: int = 0
    entries: tuple[LogEntry, ...] = ()
    leader_commit: int = 0

    def __label__(self) -> str:
        if not self.entries:
            return f"heartbeat\nterm {self.term}"
        if len(self.entries) <= 2 and all(isinstance(entry.command, str) for entry in self.entries):
            commands = ("no-op" if entry.command == NEW_LEADER else str(entry.command) for entry in self.entries)
            return "append\n" + ", ".join(commands)
        first, last = self.prev_log_index + 1, self.prev_log_index + len(self.entries)
        return f"append\nentry {first}" if first == last else f"append\nentries {first} to {last}"


@message
class AppendEntriesReply:
    """The follower's current term, and whether it accepted the request.

    On success, its log matches the leader's up to `match_index`.
    On rejection, `conflict_term` is the term of its conflicting entry, and
    `conflict_index` is its first index with that term. If its log is too short,
    `conflict_term` is 0 and `conflict_index` is the index after its last entry.
    """

    term: int
    success: bool
    match_index: int = 0
    conflict_index: int = 0
    conflict_term: int = 0

    def __label__(self) -> str:
        return "ok" if self.success else "rejected"


class Raft(Node):
    """A Raft node that takes part in leader election.

    `current_term`, `voted_for` and `log` are read from disk under those names. All
    other state is lost in a crash. `leader_id` is the leader of the current term, if
    known. `votes` is the set of nodes that have voted for this candidate.
    """

    grants_vote = unwritten("9.1")
    stand_for_election = unwritten("9.2")
    on_request_vote_reply = unwritten("9.3")
    become_follower = unwritten("9.4")

    def on_start(self) -> None:
        self.current_term: int = self.storage.get("current_term", 0)
        self.voted_for: NodeId | None = self.storage.get("voted_for")
        self.log: tuple[LogEntry, ...] = self.storage.get("log", ())
        self.role = Role.FOLLOWER
        self.leader_id: NodeId | None = None
        self.votes: set[NodeId] = set()
        self.restart_election_timer()

    def on_message(self, source: NodeId, message: Any) -> None:
        if message.term > self.current_term:
            self.become_follower(message.term)
        match message:
            case RequestVote():
                self.on_request_vote(source, message)
            case RequestVoteReply():
                self.on_request_vote_reply(source, message)
            case AppendEntries():
                self.on_append_entries(source, message)
            case AppendEntriesReply():
                self.on_append_entries_reply(source, message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "election":
                self.stand_for_election()
            case "heartbeat":
                self.send_heartbeats()
            case _:
                super().on_timer(name)

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        granted = self.grants_vote(request)
        if granted:
            self.voted_for = request.candidate_id
            self.storage.save(voted_for=self.voted_for)
            self.restart_election_timer()
        self.send(source, RequestVoteReply(self.current_term, granted))

    def on_append_entries(self, source: NodeId, request: AppendEntries) -> None:
        is_current = request.term == self.current_term
        if is_current:
            self.become_follower(request.term, request.leader_id)
        self.send(source, AppendEntriesReply(self.current_term, is_current))

    def on_append_entries_reply(self, source: NodeId, reply: AppendEntriesReply) -> None:
        """Do nothing. `LogRaft` uses the reply to track replication."""

    def become_leader(self) -> None:
        self.role, self.leader_id = Role.LEADER, self.id
        self.cancel_timer("election")
        self.send_heartbeats()

    def send_heartbeats(self) -> None:
        self.broadcast(AppendEntries(self.current_term, self.id))
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def restart_election_timer(self) -> None:
        self.set_timer("election", *ELECTION_MS)

    @property
    def last_log_index(self) -> int:
        """The index of the last entry. Indexes start at 1."""
        return len(self.log)

    @property
    def last_log_term(self) -> int:
        """The term of the last entry, or 0 if the log is empty."""
        return self.log[-1].term if self.log else 0

    def up_to_date(self, request: RequestVote) -> bool:
        """Is the candidate's log at least as up-to-date as ours (section 5.4.1)?"""
        theirs = request.last_log_term, request.last_log_index
        return theirs >= (self.last_log_term, self.last_log_index)

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Report the leader of each term, so that Election Safety can be checked."""
        if self.role is Role.LEADER:
            yield ("leader of term", self.current_term), self.id

    def __display__(self, show: Any) -> None:
        show.field("role", facts=["leader of term"])
        show.field("current_term", "term")
        show.field("voted_for", "voted for")
        show.leads(self.role is Role.LEADER)


class Undecided(Raft):
    """Replies to RequestVote without recording a vote, to test exercise 9.1 alone."""

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        self.send(source, RequestVoteReply(self.current_term, self.grants_vote(request)))


class SavesOnSend(Raft):
    """Saves its term and vote before each message, as in part c, to test exercise 9.2 alone."""

    def send(self, peer: NodeId, message: Any) -> None:
        self.storage.save(current_term=self.current_term, voted_for=self.voted_for)
        super().send(peer, message)


class Resigning(Raft):
    """Steps down within its term when its heartbeat timer fires, to test exercise 9.4 alone."""

    def on_timer(self, name: str) -> None:
        if name == "heartbeat":
            self.set_timer("heartbeat", HEARTBEAT_MS)
            self.become_follower(self.current_term)
        else:
            super().on_timer(name)


@message
class IAmLeader:
    """The heartbeat of the naive election, sent every 100 ms."""

    __label__ = "I am leader"


class NaiveElection(Node):
    """A node declares itself leader after 200 ms without a heartbeat. n1 is the first leader."""

    def on_start(self) -> None:
        self.role = Role.FOLLOWER
        self.set_timer("silence", 0 if self.id == "n1" else 200)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case IAmLeader():
                if self.role is Role.FOLLOWER:
                    self.set_timer("silence", 200)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        self.role = Role.LEADER
        self.broadcast(IAmLeader())
        self.set_timer("silence", 100)

    def __display__(self, show: Any) -> None:
        show.field("role")
        show.leads(self.role is Role.LEADER)


# -- part LOG: the messages ------------------------------------------------------------------------

BATCH_MAX = 64
"""The maximum number of entries in one AppendEntries."""

PATIENCE_MS = 300
PAUSE_MS = 20
TRIES_MAX = 1_000


@message
class Submit:
    """A client's request to append a command. The reply repeats the request's `number`."""

    number: int
    command: str | tuple

    def __label__(self) -> str:
        match self.command:
            case ("members", *members):
                return "members\n" + " ".join(members)
        return str(self.command)


@message
class SubmitReply:
    """The reply to request `number`: the log index at which the command was applied.

    If `index` is None, the client should retry, at `leader_id` if that is not None.
    """

    number: int
    index: int | None
    leader_id: NodeId | None = None

    def __label__(self) -> str:
        return f"done, index {self.index}" if self.index else "retry"


# -- part LOG: one log on many nodes ---------------------------------------------------------------


class LogRaft(Raft):
    """A Raft node with a replicated log.

    index          1    2    3    4    5
    log          [ a1 | b1 | c2 | d4 | e4 ]    a command and its term
                        ^         ^     ^
           last_applied 2         |     last_log_index 5
                       commit_index 4

    Entries up to `commit_index` never change. Entries up to `last_applied` have been
    applied to `book`, the state machine. For each peer, a leader tracks `next_index`,
    the next entry to send, and `match_index`, the last entry known to be replicated.
    `waiting` maps a log index to the (term, client, number) of an unanswered Submit.

    The log is in memory only, so a crash loses it.
    """

    take_entries = unwritten("9.5")
    news_for = unwritten("9.6")
    note_reply = unwritten("9.7")
    committable = unwritten("9.8")
    learn_commit = unwritten("9.9")

    def on_start(self) -> None:
        super().on_start()
        self.log = ()
        self.commit_index, self.last_applied = 0, 0
        self.next_index: dict[NodeId, int] = {}
        self.match_index: dict[NodeId, int] = {}
        self.book: list[str | tuple] = []
        self.waiting: dict[int, tuple[int, NodeId, int]] = {}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Submit():
                self.on_submit(source, message)
            case _:
                super().on_message(source, message)

    # -- the follower ------------------------------------------------------------------------

    def on_append_entries(self, source: NodeId, request: AppendEntries) -> None:
        if request.term < self.current_term:
            self.send(source, AppendEntriesReply(self.current_term, False))
            return
        self.become_follower(request.term, request.leader_id)
        reply = self.take_entries(request)
        self.send(source, reply)
        if reply.success and request.leader_commit > self.commit_index:
            self.learn_commit(request.leader_commit, reply.match_index)

    def refusal(self, index: int) -> AppendEntriesReply:
        """Return the rejection for a failed consistency check at `index`."""
        mine = self.term_at(index)
        first = self.last_log_index + 1 if mine is None else self.first_of_term(index)
        return AppendEntriesReply(self.current_term, False, 0, first, mine or 0)

    # -- the leader --------------------------------------------------------------------------

    def become_leader(self) -> None:
        self.next_index = dict.fromkeys(self.peers, self.last_log_index + 1)
        self.match_index = dict.fromkeys(self.peers, 0)
        super().become_leader()

    def on_submit(self, client: NodeId, request: Submit) -> None:
        if self.role is not Role.LEADER:
            self.send(client, SubmitReply(request.number, None, self.leader_id))
            return
        index = self.last_log_index + 1
        self.replace_from(index, (LogEntry(self.current_term, request.command),))
        self.waiting[index] = self.current_term, client, request.number
        for peer in self.peers:
            if self.next_index[peer] == index:  # the other peers have a request in flight
                self.send_news(peer)

    def send_heartbeats(self) -> None:
        for peer in self.peers:
            self.send_news(peer)
        self.set_timer("heartbeat", HEARTBEAT_MS)

    def send_news(self, peer: NodeId) -> None:
        self.send(peer, self.news_for(peer))

    def on_append_entries_reply(self, source: NodeId, reply: AppendEntriesReply) -> None:
        before = self.match_index.get(source), self.next_index.get(source)
        self.note_reply(source, reply)
        if self.role is not Role.LEADER:
            return
        # If every reply triggered a request, each heartbeat or duplicate would start
        # another exchange that lasts as long as the clients are busy.
        made_progress = (self.match_index[source], self.next_index[source]) != before
        if made_progress and self.next_index[source] <= self.last_log_index:
            self.send_news(source)
        index = self.committable()
        if index > self.commit_index:
            self.commit_index = index
            self.learn_commit(index, self.last_log_index)

    # -- the state machine -------------------------------------------------------------------

    def apply(self, index: int) -> None:
        """Apply the entry at `index`, and reply to its client if one is waiting here."""
        (entry,) = self.entries_from(index)[:1]
        self.enter(entry.command)
        if index in self.waiting:
            term, client, number = self.waiting.pop(index)
            is_theirs = term == entry.term  # or another leader has put something else there
            self.send(client, SubmitReply(number, index if is_theirs else None, self.leader_id))

    def enter(self, command: str | tuple) -> None:
        """Execute one command on the state machine."""
        self.book.append(command)

    # -- the log -----------------------------------------------------------------------------

    def term_at(self, index: int) -> int | None:
        """Return the term at `index`: 0 for index 0, None if there is no entry."""
        if index == 0:
            return 0
        return self.log[index - 1].term if 1 <= index <= self.last_log_index else None

    def first_of_term(self, index: int) -> int:
        """Return the first index whose entry has the same term as the one at `index`."""
        while index > 1 and self.term_at(index - 1) == self.term_at(index):
            index -= 1
        return index

    def entries_from(self, index: int) -> tuple[LogEntry, ...]:
        """Return the entry at `index` and all later ones."""
        return self.log[index - 1 :]

    def replace_from(self, index: int, entries: tuple[LogEntry, ...]) -> None:
        """Delete the entry at `index` and all later ones, then append `entries`."""
        self.log = self.log[: index - 1] + entries

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Also report the command at each committed index, for State Machine Safety."""
        yield from super().facts()
        if self.commit_index:
            (entry,) = self.entries_from(self.commit_index)[:1] or (None,)
            yield ("command at index", self.commit_index), entry and entry.command
        if self.book:
            yield ("command at index", len(self.book)), self.book[-1]

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.field("commit_index", "commit index")
        show.field("last_applied", "last applied")
        show.field("match_index", "match index")
        first = self.last_log_index - len(self.log) + 1
        show.log("log", first_index=first, commit_index=self.commit_index, facts=["command at index"])


class Eager(LogRaft):
    """Pipelines AppendEntries as etcd does, so `next_index` runs ahead of what followers have."""

    def send_news(self, peer: NodeId) -> None:
        news = self.news_for(peer)
        self.next_index[peer] += len(news.entries)
        self.send(peer, news)


class Candid(Eager):
    """Exposes `committable()` while it is the leader, to test exercise 9.8 alone."""

    def observe(self) -> dict[str, Any]:
        seen = super().observe()
        return {**seen, "committable": self.committable()} if self.role is Role.LEADER else seen


class ShopClient(Client):
    """Submits one command at a time, and retries until a leader acknowledges it.

    An operation is ("submit", first, command), where `first` is the node to try first, or None for
    the node that replied last. Its result is the command's log index. The timer "patience" is the
    request timeout. A retried command may be appended twice, which lab 10 fixes.
    """

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.asked = self.peers[0]
        self.number = self.tries = 0

    def on_invoke(self, operation: Operation) -> None:
        if (operation.key and operation.key not in self.peers) or not isinstance(operation.value, str | tuple):
            self.fail(operation)
            return
        self.pending = operation
        self.asked = operation.key or self.asked
        self.number, self.tries = self.number + 1, 0
        self.ask()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case SubmitReply():
                self.on_reply(message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        if name == "patience":
            self.asked = self.after(self.asked)
        self.ask()

    def ask(self) -> None:
        self.tries += 1
        if self.tries > TRIES_MAX:
            self.give_up(self.pending)
            self.pending = None
            return
        self.send(self.asked, Submit(self.number, self.pending.value))
        self.set_timer("patience", PATIENCE_MS)

    def on_reply(self, reply: SubmitReply) -> None:
        if self.pending is None or reply.number != self.number:
            return  # an answer to what it asked before
        self.cancel_timer("patience")
        if reply.index is None:
            self.asked = reply.leader_id or self.after(self.asked)
            self.set_timer("pause", PAUSE_MS)
            return
        self.cancel_timer("pause")
        self.complete(self.pending, reply.index)
        self.pending = None

    def after(self, node: NodeId) -> NodeId:
        """Return the next node in round-robin order."""
        return self.peers[(self.peers.index(node) + 1) % len(self.peers)]


class NaiveLog(Node):
    """n1 is always the leader. It appends a command, forwards it once, and acknowledges it at once."""

    def on_start(self) -> None:
        self.log: tuple[LogEntry, ...] = ()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Submit() if self.id == "n1":
                self.log += (LogEntry(1, message.command),)
                self.broadcast(self.log[-1])
                self.send(source, SubmitReply(message.number, len(self.log)))
            case Submit():
                self.send(source, SubmitReply(message.number, None, "n1"))
            case LogEntry():
                self.log += (message,)
            case _:
                super().on_message(source, message)

    def __display__(self, show: Any) -> None:
        show.log("log")
        show.leads(self.id == "n1")


class Story(NamedTuple):
    """A guided search: a small system, the stages to reach in order, and the bounds of the search."""

    system: System
    stages: tuple[Stage, ...]
    bounds: Bounds


def figure_8(role: str) -> Story:
    """Figure 8 of the paper, with three nodes.

    n1 appends tea in term 1, and n3 appends jam in term 2. Then n1 replicates tea to n2 in term 3,
    and n3 replicates jam to n2 in term 4.
    """
    stages = (
        Stage(_leads("n1", 1), only=("n1", "n2")),
        Stage(_has("n1", "tea"), only=("n1", "c1")),
        Stage(_leads("n3", 2), only=("n2", "n3")),
        Stage(_has("n3", "jam"), only=("n3", "c2")),
        Stage(_leads("n1", 3), only=("n1", "n2")),
        Stage(_has("n2", "tea"), only=("n1", "n2")),
        Stage(_leads("n3", 4), only=("n2", "n3")),
        Stage(_has("n2", "jam"), only=("n2", "n3")),
    )
    return Story(_two_tills(role), stages, Bounds(states_max=15_000, within=_up_to(4)))


def one_crash(role: str) -> Story:
    """n1 commits tea on n1 and n2. Then any node may crash once, while n3 never hears from n1."""
    stages = (
        Stage(_leads("n1", 1), only=("n1", "n2")),
        Stage(_has("n1", "tea"), only=("n1", "c1")),
        Stage(_has("n2", "tea"), only=("n1", "n2")),
        Stage(lambda seen: seen["n1"]["commit_index"] == 1, only=("n1", "n2")),
    )
    return Story(_two_tills(role), stages, Bounds(restarts=1, states_max=150_000, within=_apart))


def find_loss(node: type[LogRaft], story: Callable[[str], Story]) -> World | None:
    """Search the scenario `story` for a safety violation. Return a short failing run, or None."""
    system, stages, bounds = story(node.__name__)
    experiment = Experiment(LocalProgram.of(node, ShopClient), system)
    try:
        found = search(experiment, bounds, stages)
    except Unwritten as missing:
        run = random_walk(experiment, 0, Walk(steps_max=300))[0]  # it may not reach the missing exercise
        run.violation = run.violation or Violation(UNWRITTEN, str(missing))
        return run
    if found.violation is None:
        return None
    short = shrink(experiment, found.schedule, found.violation.rule)
    return experiment.replay(short or found.schedule)[0]


def _two_tills(role: str) -> System:
    calls = {"c1": [("submit", "n1", "tea")], "c2": [("submit", "n3", "jam")]}
    return System.of(3, role, client="ShopClient", workload=calls)


def _leads(id: NodeId, term: int) -> Goal:
    return lambda seen: (seen[id]["role"], seen[id]["current_term"]) == (Role.LEADER, term)


def _has(id: NodeId, command: str) -> Goal:
    return lambda seen: [entry.command for entry in seen[id]["log"]] == [command]


def _up_to(term: int) -> Within:
    """No higher terms than this, and nobody asks twice."""
    return lambda _, seen: seen.get("current_term", 0) <= term and seen.get("tries", 0) <= 1


def _apart(id: NodeId, seen: Mapping[str, Any]) -> bool:
    """n1 leads term 1 and never learns that it does not; n3 never hears of it; n2 does not stand."""
    follows = seen.get("role") is Role.FOLLOWER
    allowed = {
        "n1": not follows or seen.get("current_term") == 0,
        "n2": follows,
        "n3": seen.get("leader_id") != "n1",
    }
    return allowed.get(id, True) and _up_to(2)(id, seen)


# -- part PERSISTENCE: what a crash may not take -----------------------------------------------------


class DurableRaft(LogRaft):
    """A LogRaft that persists its log before it sends any message.

    The disk holds `current_term`, `voted_for` and `log`, under those names.
    """

    on_start = unwritten("9.10")
    send = unwritten("9.11")


class Trusting(DurableRaft):
    """Relies on `send` to persist its term and its vote, to test exercise 9.11 alone."""

    def become_follower(self, term: int, leader_id: NodeId | None = None) -> None:
        if term > self.current_term:
            self.current_term, self.voted_for = term, None
        super().become_follower(term, leader_id)

    def on_request_vote(self, source: NodeId, request: RequestVote) -> None:
        granted = self.grants_vote(request)
        if granted:
            self.voted_for = request.candidate_id
            self.restart_election_timer()
        self.send(source, RequestVoteReply(self.current_term, granted))


# -- part COMPACTION: a log that does not grow -------------------------------------------------------

SNAPSHOT_EVERY = 8
"""A node takes a snapshot after applying this many entries."""


@message
class Snapshot:
    """The state machine after applying all entries up to `last_included_index`.

    `last_included_term` is the term of that entry. `book` holds the state as
    (key, value) pairs: here, a product and the quantity sold.
    """

    last_included_index: int
    last_included_term: int
    book: tuple[tuple[str, Any], ...]

    @property
    def log_first_index(self) -> int:
        """The index of `log[0]`, by which reports and the debugger align logs."""
        return self.last_included_index + 1


NOTHING = Snapshot(0, 0, ())
"""The empty snapshot of a new node."""


@message
class InstallSnapshot:
    """The leader's snapshot, for a follower that needs discarded entries (Figure 13)."""

    term: int
    leader_id: NodeId
    snapshot: Snapshot

    __label__ = "snapshot\nup to {0.snapshot.last_included_index}"


class CompactingRaft(DurableRaft):
    """A DurableRaft that replaces a prefix of its log with a snapshot.

    index          1 .. 5      6    7    8
    snapshot     [ tea 9,  ]
                 [ jam 4   ]
    log                      [ d4 | e4 | f4 ]     `self.log` is this part only
                        ^            ^    ^
     last_included_index 5           |    last_log_index 8
                             last_applied 7

    A command is a pair such as ("tea", 2), and `book` maps each product to the total
    quantity sold. The disk holds `current_term`, `voted_for`, `log` and `snapshot`,
    under those names. The stored log starts just after the stored snapshot.
    """

    take_snapshot = unwritten("9.12")
    news_for = unwritten("9.13")
    install = unwritten("9.14")

    def on_start(self) -> None:
        self.snapshot: Snapshot = self.storage.get("snapshot", NOTHING)
        super().on_start()
        self.open_book()

    def open_book(self) -> None:
        """Reset the state machine, commit_index and last_applied to the snapshot."""
        self.book: dict[str, int] = dict(self.snapshot.book)
        self.commit_index = self.last_applied = self.snapshot.last_included_index

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case InstallSnapshot():
                self.on_install_snapshot(source, message)
            case _:
                super().on_message(source, message)

    def on_install_snapshot(self, source: NodeId, request: InstallSnapshot) -> None:
        if request.term < self.current_term:
            self.send(source, AppendEntriesReply(self.current_term, False))
            return
        self.become_follower(request.term, request.leader_id)
        self.install(request.snapshot)
        agreed = request.snapshot.last_included_index
        self.send(source, AppendEntriesReply(self.current_term, True, agreed))

    def on_append_entries(self, source: NodeId, request: AppendEntries) -> None:
        super().on_append_entries(source, self.beyond_snapshot(request))

    def beyond_snapshot(self, request: AppendEntries) -> AppendEntries:
        """Strip from a request the entries that the local snapshot already covers."""
        known = self.snapshot.last_included_index - request.prev_log_index
        if known <= 0:
            return request
        return AppendEntries(
            request.term,
            request.leader_id,
            self.snapshot.last_included_index,
            self.snapshot.last_included_term,
            request.entries[known:],
            request.leader_commit,
        )

    def learn_commit(self, leader_commit: int, verified: int) -> None:
        super().learn_commit(leader_commit, verified)
        if self.is_due():
            self.take_snapshot()

    def is_due(self) -> bool:
        """Have enough entries been applied since the last snapshot to take a new one?"""
        return self.last_applied - self.snapshot.last_included_index >= SNAPSHOT_EVERY

    def enter(self, command: str | tuple) -> None:
        article, pieces = command
        self.book[article] = self.book.get(article, 0) + pieces

    # -- the log, whose first entry is the one after the snapshot ----------------------------

    @property
    def last_log_index(self) -> int:
        return self.snapshot.last_included_index + len(self.log)

    @property
    def last_log_term(self) -> int:
        return self.log[-1].term if self.log else self.snapshot.last_included_term

    def term_at(self, index: int) -> int | None:
        """Return the term at `index`, or None if it is unknown or was compacted."""
        if index == self.snapshot.last_included_index:
            return self.snapshot.last_included_term
        place = index - self.snapshot.last_included_index - 1
        return self.log[place].term if 0 <= place < len(self.log) else None

    def entries_from(self, index: int) -> tuple[LogEntry, ...]:
        """Return the entry at `index` and all later ones. `index` must be after the snapshot."""
        return self.log[self._place(index) :]

    def replace_from(self, index: int, entries: tuple[LogEntry, ...]) -> None:
        """Replace the entries from `index` onwards. `index` must be after the snapshot."""
        self.log = self.log[: self._place(index)] + entries

    def _place(self, index: int) -> int:
        place = index - self.snapshot.last_included_index - 1
        if place < 0:
            raise IndexError(
                f"{self.id} accessed entry {index}, but entries up to {self.snapshot.last_included_index} "
                "have been compacted. Compare the index with self.snapshot.last_included_index first."
            )
        return place

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Report the leader of each term, and the state after each applied entry."""
        yield from Raft.facts(self)
        yield ("book after entry", self.last_applied), tuple(sorted(self.book.items()))

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.table("book", "state machine", agrees=True)


class Lagging(CompactingRaft):
    """Applies entries one behind `commit_index`, so that a check can tell the two indexes apart."""

    def learn_commit(self, leader_commit: int, verified: int) -> None:
        self.commit_index = max(self.commit_index, min(leader_commit, verified))
        while self.last_applied < self.commit_index - 1:
            self.last_applied += 1
            self.apply(self.last_applied)
        if self.is_due():
            self.take_snapshot()


class Compacted(LogRaft):
    """A LogRaft whose log starts after a snapshot, so that check 9.C can test parts a and b alone."""

    last_log_index = CompactingRaft.last_log_index
    last_log_term = CompactingRaft.last_log_term
    term_at = CompactingRaft.term_at
    entries_from = CompactingRaft.entries_from
    replace_from = CompactingRaft.replace_from
    _place = CompactingRaft._place
    facts = Raft.facts

    def on_start(self) -> None:
        super().on_start()
        self.snapshot: Snapshot = self.storage.get("snapshot", NOTHING)
        self.log = self.storage.get("log", ())
        self.commit_index = self.last_applied = self.snapshot.last_included_index


class NaiveCutting(CompactingRaft):
    """Discards applied entries without keeping a snapshot of the state."""

    def take_snapshot(self) -> None:
        index, term = self.last_applied, self.term_at(self.last_applied)
        self.log = self.entries_from(index + 1)
        self.snapshot = Snapshot(index, term, ())

    def news_for(self, peer: NodeId) -> AppendEntries:
        first = max(self.next_index[peer], self.snapshot.last_included_index + 1)
        entries = self.entries_from(first)[:BATCH_MAX]
        return AppendEntries(
            self.current_term, self.id, first - 1, self.term_at(first - 1), entries, self.commit_index
        )


def sales(count: int, first: int = 1) -> list[tuple[str, None, tuple[str, int]]]:
    """Return `count` client operations that sell tea, jam and tar in turn."""
    articles = ("tea", "jam", "tar")
    return [("submit", None, (articles[n % 3], 1)) for n in range(first - 1, first - 1 + count)]


def pages(seen: Mapping[str, Any], label: str = "in snapshot") -> dict[str, Any]:
    """Prepare a node's state for `log_table`, with `label` in place of each compacted entry."""
    snapshot = seen.get("snapshot", NOTHING)
    gone = (label,) * snapshot.last_included_index
    return {"log": gone + tuple(seen.get("log", ())), "commit_index": seen.get("commit_index", 0)}


def bytes_kept(seen: Mapping[str, Any]) -> int:
    """Return the encoded size of a node's log and snapshot, in bytes."""
    return len(canonical(encode((seen.get("log", ()), seen.get("snapshot", NOTHING)))))


# -- part PRE-VOTE: would you vote for me? ------------------------------------------------------------


@message
class PreVote:
    """Asks whether the receiver would vote for `candidate_id` in `next_term`."""

    next_term: int
    candidate_id: NodeId
    last_log_index: int
    last_log_term: int

    __label__ = "pre-vote\nterm {0.next_term}?"


@message
class PreVoteReply:
    """The responder's current term, and its non-binding answer for `next_term`."""

    term: int
    next_term: int
    vote_granted: bool

    def __label__(self) -> str:
        return "would vote" if self.vote_granted else "would not"


class PreVoteRaft(Raft):
    """A Raft node that runs Pre-Vote before each election (dissertation, section 9.6).

    `hears_leader` is True if it has heard from a leader within the minimum election
    timeout. `willing` is the set of nodes that granted its current pre-vote, if any.
    """

    ask_first = unwritten("9.15")
    is_willing = unwritten("9.16")

    def on_start(self) -> None:
        super().on_start()
        self.hears_leader = False
        self.willing: set[NodeId] = set()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case PreVote():  # next_term is only a proposal, so do not adopt it
                answer = self.is_willing(message)
                self.send(source, PreVoteReply(self.current_term, message.next_term, answer))
            case PreVoteReply():
                self.on_pre_vote_reply(source, message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "election":
                self.ask_first()
            case "silence":
                self.hears_leader = False
            case _:
                super().on_timer(name)

    def on_pre_vote_reply(self, source: NodeId, reply: PreVoteReply) -> None:
        if reply.term > self.current_term:
            self.become_follower(reply.term)
        asked = self.id in self.willing and reply.next_term == self.current_term + 1
        if not asked or not reply.vote_granted:
            return
        self.willing.add(source)
        if 2 * len(self.willing) > len(self.peers) + 1:
            self.willing = set()
            self.stand_for_election()

    def become_follower(self, term: int, leader_id: NodeId | None = None) -> None:
        super().become_follower(term, leader_id)
        self.willing = set()
        if leader_id is not None:
            self.hears_leader = True
            self.set_timer("silence", ELECTION_MS[0])

    def become_leader(self) -> None:
        self.willing = set()
        super().become_leader()


# -- part MEMBERSHIP: nodes that come and go ------------------------------------------------------------

NEW_LEADER = "a new leader"
"""The command of the no-op entry that a new leader appends, to commit an entry of its own term."""


def members_in(entry: LogEntry) -> tuple[NodeId, ...] | None:
    """Return the members in a configuration entry, or None for any other entry."""
    command = entry.command
    return command[1:] if isinstance(command, tuple) and command[:1] == ("members",) else None


class MemberRaft(DurableRaft):
    """A DurableRaft with single-server membership changes (dissertation, chapter 4).

    index          1     2     3                4
    log          [ a1 | b1 | n1 n2 n3 s1 : 1 | c2 ]     entry 3 is a configuration
    members       n1 n2 n3  |  n1 n2 n3 s1

    The nodes n1, n2, ... are the initial members, and s1, s2, ... are spares. `peers`
    lists the other members of the current configuration. An administrator requests a
    change with Submit(number, ("members", *new_members)).
    """

    configuration = unwritten("9.17")
    is_majority = unwritten("9.18")
    may_change = unwritten("9.19")

    @property
    def everyone(self) -> tuple[NodeId, ...]:
        """All nodes in the system, including non-members."""
        return tuple(sorted((self.id, *Node.peers.__get__(self))))

    @property
    def first_members(self) -> tuple[NodeId, ...]:
        """The initial configuration."""
        return tuple(id for id in self.everyone if id.startswith("n"))

    @property
    def peers(self) -> tuple[NodeId, ...]:
        """The other members of the current configuration."""
        return tuple(id for id in self.configuration() if id != self.id)

    @peers.setter
    def peers(self, others: tuple[NodeId, ...]) -> None:
        Node.peers.__set__(self, others)

    def changes_pending(self) -> bool:
        """Does the log hold an uncommitted configuration entry?"""
        uncommitted = self.entries_from(self.commit_index + 1)
        return any(members_in(entry) is not None for entry in uncommitted)

    def was_removed(self, id: NodeId) -> bool:
        """Is `id` in an earlier configuration of this log, but not in the current one?"""
        lists = (self.first_members, *filter(None, map(members_in, self.log)))
        return id not in self.configuration() and any(id in members for members in lists)

    # -- elections ---------------------------------------------------------------------------

    def is_disruptive(self, request: RequestVote) -> bool:
        """Is the candidate a non-member whose log could not win this node's vote?

        A candidate with an up-to-date log is always heard, because this node's
        configuration may be the stale one.
        """
        return request.candidate_id not in self.configuration() and not self.up_to_date(request)

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case RequestVote() if self.role is not Role.CANDIDATE and self.is_disruptive(message):
                pass  # only a candidate adopts its term, to keep up with voters that already have
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "election" if self.id in self.configuration() or self.changes_pending():
                self.stand_for_election()
                if self.is_majority(self.votes):
                    self.become_leader()
            case "election":
                self.restart_election_timer()  # a spare, or a node that was removed, waits to be a member
            case _:
                super().on_timer(name)

    def on_request_vote_reply(self, source: NodeId, reply: RequestVoteReply) -> None:
        is_vote = self.role is Role.CANDIDATE and reply.term == self.current_term and reply.vote_granted
        if not is_vote:
            return
        self.votes.add(source)
        if self.is_majority(self.votes):
            self.become_leader()

    def become_leader(self) -> None:
        others = [id for id in self.everyone if id != self.id]
        self.next_index = dict.fromkeys(others, self.last_log_index + 1)
        self.match_index = dict.fromkeys(others, 0)
        self.replace_from(self.last_log_index + 1, (LogEntry(self.current_term, NEW_LEADER),))
        Raft.become_leader(self)
        self.advance()

    # -- the leader --------------------------------------------------------------------------

    def on_submit(self, client: NodeId, request: Submit) -> None:
        members = members_in(LogEntry(0, request.command))
        if members is None or self.role is not Role.LEADER:
            super().on_submit(client, request)
        elif set(members) == set(self.configuration()) and not self.changes_pending():
            self.send(client, SubmitReply(request.number, self.commit_index, self.id))  # done already
        elif members and set(members) <= set(self.everyone) and self.may_change(members):
            super().on_submit(client, request)
        else:
            self.send(client, SubmitReply(request.number, None, self.id))
        if self.role is Role.LEADER:
            self.advance()

    def committable(self) -> int:
        """The commit rule of exercise 9.8, for the current configuration."""
        for index in range(self.last_log_index, self.commit_index, -1):
            have = {peer for peer, match in self.match_index.items() if match >= index} | {self.id}
            if self.is_majority(have):
                return index if self.term_at(index) == self.current_term else self.commit_index
        return self.commit_index

    def advance(self) -> None:
        """Commit whatever is committable now. Removing a member can shrink the majority."""
        index = self.committable()
        if index > self.commit_index:
            self.learn_commit(index, self.last_log_index)

    def learn_commit(self, leader_commit: int, verified: int) -> None:
        super().learn_commit(leader_commit, verified)
        is_removed = self.id not in self.configuration() and not self.changes_pending()
        if self.role is Role.LEADER and is_removed:
            self.become_follower(self.current_term)  # its work is done, and its successor will be elected


class NaiveMembers(MemberRaft):
    """Adopts any configuration that it is sent immediately, without replicating it."""

    def configuration(self) -> tuple[NodeId, ...]:
        return self.storage.get("members", self.first_members)

    def is_majority(self, nodes: set[NodeId]) -> bool:
        return 2 * len(nodes) > len(self.configuration())

    def on_submit(self, client: NodeId, request: Submit) -> None:
        members = members_in(LogEntry(0, request.command))
        if members is None:
            super().on_submit(client, request)
        else:
            self.storage.save(members=members)
            self.send(client, SubmitReply(request.number, 0))


def two_at_once(role: str) -> Story:
    """n3 leads n1 to n3 and adds two nodes in one entry, which n1 and n2 do not receive."""
    everyone = ("n1", "n2", "n3", "s1", "s2")

    def has_new(id: NodeId) -> Any:
        return lambda seen: len(seen[id]["log"]) == 2

    stages = (
        Stage(_leads("n3", 1), only=("n2", "n3")),
        Stage(lambda seen: seen["n3"]["commit_index"] == 1, only=("n2", "n3")),
        Stage(has_new("n3"), only=("n3", "c1")),
        Stage(has_new("s1"), only=("n3", "s1")),
        Stage(has_new("s2"), only=("n3", "s2")),
        Stage(_leads("s1", 2), only=("n3", "s1", "s2")),
        Stage(_leads("n1", 2), only=("n1", "n2")),
    )
    calls = {"c1": [("submit", "n3", ("members", *everyone))]}
    system = System.of(everyone, role, client="ShopClient", workload=calls)
    return Story(system, stages, Bounds(states_max=60_000, within=_up_to(2)))


def two_leaders_change(role: str) -> Story:
    """The bug of 2015: n1 removes n4 and is partitioned, then n2 is elected and removes n1."""
    stages = (
        Stage(_leads("n1", 1), only=("n1", "n2", "n3")),
        Stage(lambda seen: len(seen["n1"]["log"]) == 2, only=("n1", "c1")),
        Stage(_leads("n2", 2), only=("n2", "n3", "n4")),
        Stage(lambda seen: len(seen["n2"]["log"]) == 2, only=("n2", "c2")),
        Stage(lambda seen: seen["n2"]["commit_index"] == 2, only=("n2", "n4")),
        Stage(_leads("n1", 3), only=("n1", "n3")),
        Stage(_leads("n4", 3), only=("n2", "n4")),
    )
    calls = {
        "c1": [("submit", "n1", ("members", "n1", "n2", "n3"))],
        "c2": [("submit", "n2", ("members", "n2", "n3", "n4"))],
    }
    system = System.of(4, role, client="ShopClient", workload=calls)
    return Story(system, stages, Bounds(states_max=60_000, within=_up_to(3)))


# -- part TRANSFER: a planned change of leader ----------------------------------------------------------

ASK_AGAIN_MS = 1_000
"""How long an administrator waits before it retries a transfer."""


@message
class TransferLeadership:
    """An administrator's request to make `target` the leader, sent to all nodes."""

    target: NodeId

    __label__ = "transfer\nto {0.target}"


@message
class TransferDone:
    """Tells the administrator that `target` is the leader."""

    target: NodeId

    __label__ = "{0.target} leads"


@message
class TimeoutNow:
    """The leader's request that the receiver start an election immediately."""

    term: int
    leader_id: NodeId

    __label__ = "TimeoutNow"


class TransferRaft(DurableRaft):
    """A DurableRaft with leadership transfer (dissertation, section 3.10).

    `transfer_to` is the target of the current transfer, or None. While it is set, the
    leader rejects commands. The transfer is aborted when the timer "transfer" fires.
    """

    start_transfer = unwritten("9.20")
    hand_over = unwritten("9.21")
    on_timeout_now = unwritten("9.22")

    def on_start(self) -> None:
        super().on_start()
        self.transfer_to: NodeId | None = None

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case TransferLeadership():
                self.on_transfer_leadership(source, message.target)
            case TimeoutNow():
                if message.term > self.current_term:
                    self.become_follower(message.term, message.leader_id)
                self.on_timeout_now(message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "transfer":
                self.transfer_to = None
            case _:
                super().on_timer(name)

    def on_transfer_leadership(self, office: NodeId, target: NodeId) -> None:
        if self.role is not Role.LEADER:
            return
        if target == self.id:
            self.send(office, TransferDone(self.id))
        self.start_transfer(target)
        if self.transfer_to is not None:
            self.hand_over()

    def on_submit(self, client: NodeId, request: Submit) -> None:
        if self.transfer_to is None:
            super().on_submit(client, request)
        else:
            self.send(client, SubmitReply(request.number, None, self.transfer_to))

    def on_append_entries_reply(self, source: NodeId, reply: AppendEntriesReply) -> None:
        super().on_append_entries_reply(source, reply)
        if source == self.transfer_to:
            self.hand_over()

    def send_heartbeats(self) -> None:
        super().send_heartbeats()
        if self.transfer_to is not None:
            self.hand_over()

    def become_leader(self) -> None:
        self.transfer_to = None
        super().become_leader()

    def become_follower(self, term: int, leader_id: NodeId | None = None) -> None:
        super().become_follower(term, leader_id)
        self.transfer_to = None
        self.cancel_timer("transfer")


class TransferClient(ShopClient):
    """Also supports ("transfer", None, target), which completes when `target` is the leader."""

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case TransferDone():
                self.on_transfer_done(message)
            case _:
                super().on_message(source, message)

    def ask(self) -> None:
        if self.pending.f != "transfer":
            super().ask()
            return
        self.broadcast(TransferLeadership(self.pending.value))
        self.set_timer("patience", ASK_AGAIN_MS)

    def on_transfer_done(self, done: TransferDone) -> None:
        if self.pending is not None and self.pending.f == "transfer" and self.pending.value == done.target:
            self.cancel_timer("patience")
            self.complete(self.pending, done.target)
            self.pending = None


def longest_gap(run: Any, after_ms: float) -> float:
    """Return the longest time after `after_ms` without an acknowledged command, in ms."""
    done = [op.returned_us / 1000 for op in run.history if op.f == "submit" and op.outcome == "ok"]
    if any(op.f == "submit" and op.returned_us is None for op in run.history):
        done.append(run.now_ms)  # a client is still waiting, so the last gap lasts until now
    times = [after_ms, *sorted(time for time in done if time > after_ms)]
    return max((later - earlier for earlier, later in pairwise(times)), default=0.0)
