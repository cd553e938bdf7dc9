"""Given code for lab 10: a key-value store on top of your Raft from lab 09.

- Part a: client sessions (Raft paper, section 8; Ongaro's dissertation, section 6.3).
- Part b: reads that bypass the log, with ReadIndex and leases (dissertation, section 6.4).
- Part c: snapshots that include the sessions (dissertation, chapter 5 and section 6.3).

Session expiry and client crashes are not implemented.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from typing import Any

from labkit import (
    Client,
    History,
    KeyValue,
    NodeId,
    Operation,
    check_linearizable,
    earlier_lab,
    message,
    simulate,
    unwritten,
)
from labkit.testing import canonical, encode

lab09 = earlier_lab("09", quiet=True)  # checks and outputs name the exercises that they need

Role, LogEntry, ELECTION_MS = lab09.Role, lab09.LogEntry, lab09.ELECTION_MS
AppendEntries, AppendEntriesReply = lab09.AppendEntries, lab09.AppendEntriesReply
RequestVote, RequestVoteReply = lab09.RequestVote, lab09.RequestVoteReply

PATIENCE_MS = 300
PAUSE_MS = 20
TRIES_MAX = 100

Command = tuple[str, int, str, str, Any]
"""(client, number, f, key, value), where `number` is the client's sequence number, from 1."""

NOOP: Command = ("", 0, "no-op", "", None)
"""A command that belongs to no client and does nothing."""


# -- part STORE ------------------------------------------------------------------------------------


@message
class Request:
    """A client's request. `number` is its sequence number.

    `f` is "get", "put", "append" or "cas" (compare-and-swap).
    For a cas, `value` is the pair (expected, new).
    """

    number: int
    f: str
    key: str
    value: str | tuple | None = None

    def __label__(self) -> str:
        value = "" if self.value is None else f" {self.value!r}"
        return f"#{self.number} {self.f}\n{self.key}{value}"


@message
class Reply:
    """The reply to request `number`.

    If `done` is true, the command was executed and returned `result`. Otherwise
    this node refuses the request. `leader_id` is a hint at the current leader.
    """

    number: int
    done: bool
    result: str | bool | None = None
    leader_id: NodeId | None = None

    def __label__(self) -> str:
        if not self.done:
            return f"#{self.number} refused"
        return f"#{self.number} done" if self.result is None else f"#{self.number}: {self.result!r}"


class Store(lab09.DurableRaft):
    """A replica: Raft orders the commands, and every replica executes them in that order.

    - `data` maps each key to its value.
    - `sessions` maps each client to (sequence number, result) of its latest executed command.
    - `waiting` maps a log index to the (client, sequence number) of a request that this node
      appended as leader and has not replied to.
    - `last_result` is the result of the most recently applied entry.

    None of these is persisted. After a crash, replaying the log rebuilds `data` and `sessions`.
    """

    execute = unwritten("10.1")
    answer = unwritten("10.2")

    def on_start(self) -> None:
        self.data: dict[str, str] = {}
        self.sessions: dict[NodeId, tuple[int, Any]] = {}
        self.last_result: Any = None
        super().on_start()
        self.waiting: dict[int, tuple[NodeId, int]] = {}

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Request():
                self.on_request(source, message)
            case _:
                super().on_message(source, message)

    def on_request(self, client: NodeId, request: Request) -> None:
        if self.role is not Role.LEADER:
            self.refuse(client, request.number)
        elif request.f == "get":
            self.begin_read(client, request)
        else:
            self.propose(client, request)

    def begin_read(self, client: NodeId, request: Request) -> None:
        """Handle a get at the leader by logging it like any other command."""
        self.propose(client, request)

    def propose(self, client: NodeId, request: Request) -> None:
        """Append a client's command, and record that the client is waiting."""
        command = client, request.number, request.f, request.key, request.value
        index = self.take(command)
        self.waiting[index] = client, request.number

    def take(self, command: Command) -> int:
        """Append `command` to the leader's log, replicate it, and return its index."""
        index = self.last_log_index + 1
        self.replace_from(index, (LogEntry(self.current_term, command),))
        for peer in self.peers:
            if self.next_index[peer] == index:  # the others have entries in flight
                self.send_news(peer)
        return index

    def refuse(self, client: NodeId, number: int) -> None:
        """Tell `client` to retry its request, and include a leader hint."""
        self.send(client, Reply(number, False, None, self.leader_id))

    # -- the state machine -------------------------------------------------------------------

    def apply(self, index: int) -> None:
        """Apply the committed entry at `index`. Raft calls this in log order."""
        (entry,) = self.entries_from(index)[:1]
        command = entry.command
        self.last_result = None if command == NOOP else self.execute(command)
        if index in self.waiting:
            self.answer(index, command, self.last_result)

    def perform(self, f: str, key: str, value: Any) -> Any:
        """Run an operation on `data` and return its result. Ignores sessions."""
        now = self.data.get(key)
        match f:
            case "put":
                self.data[key] = value
            case "append":
                self.data[key] = (now or "") + value
            case "cas":
                if now == value[0]:
                    self.data[key] = value[1]
                return now == value[0]
        return now if f == "get" else None

    def facts(self) -> Iterable[tuple[Any, Any]]:
        """Invariants: each term has one leader, and all replicas agree on the data at each index."""
        yield from lab09.Raft.facts(self)
        yield ("data after entry", self.last_applied), tuple(sorted(self.data.items()))

    def __display__(self, show: Any) -> None:
        super().__display__(show)
        show.table("data", "store", agrees=True)


class Clerk(Client):
    """A client of the store. It runs one operation at a time.

    - `pending` is the current operation, or None, and `number` is its sequence number.
    - `asked` is the node that the client sends its request to.
    - `tries` counts the attempts for the current operation.
    """

    go_on = unwritten("10.3")

    def on_start(self) -> None:
        self.pending: Operation | None = None
        self.asked = self.peers[0]
        self.number = self.tries = 0

    def on_invoke(self, operation: Operation) -> None:
        self.pending, self.number, self.tries = operation, self.number + 1, 0
        self.ask()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Reply():
                self.go_on(message)
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        if name == "patience":
            self.go_on(None)
        else:
            self.ask()

    # -- helpers -----------------------------------------------------------------------------

    def ask(self) -> None:
        """Send the pending request to `asked` and start the timeout."""
        self.tries += 1
        call = self.pending
        self.send(self.asked, Request(self.number, call.f, call.key, call.value))
        self.set_timer("patience", PATIENCE_MS)

    def ask_soon(self) -> None:
        """Retry the pending request after a short pause."""
        self.cancel_timer("patience")
        self.set_timer("pause", PAUSE_MS)

    def end(self, result: Any) -> None:
        """Complete the pending operation with `result`."""
        self.complete(self.pending, result)
        self.stop()

    def stop(self) -> None:
        """Clear the pending operation and cancel its timers."""
        self.cancel_timer("patience")
        self.cancel_timer("pause")
        self.pending = None

    def after(self, node: NodeId) -> NodeId:
        """Return the node after `node` in round-robin order."""
        return self.peers[(self.peers.index(node) + 1) % len(self.peers)]


class NaiveStore(Store):
    """Executes every log entry, including duplicates."""

    def execute(self, command: Command) -> Any:
        _, _, f, key, value = command
        return self.perform(f, key, value)

    def answer(self, index: int, command: Command, result: Any) -> None:
        client, number = self.waiting.pop(index)
        self.send(client, Reply(number, True, result, self.leader_id))


class NaiveClerk(Clerk):
    """Retries until some node reports success."""

    def go_on(self, reply: Reply | None) -> None:
        if self.pending is None or (reply and reply.number != self.number):
            return
        if reply and reply.done:
            self.end(reply.result)
            return
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


# -- part READS ------------------------------------------------------------------------------------

CLOCK_RATIO = 1.1
"""The drift bound that leases assume: no clock runs more than this many times as fast as another."""


@message
class Ping:
    """The leader of `term` asks a peer to confirm its leadership for `round`."""

    term: int
    leader_id: NodeId
    round: int

    __label__ = "still leader?\nround {0.round}"


@message
class Pong:
    """A peer confirms `round` in `term`. Round 0 means that it does not confirm."""

    term: int
    round: int

    def __label__(self) -> str:
        return f"yes, round {self.round}" if self.round else "no"


@message
class Read:
    """A pending get. It waits until `round` is confirmed and `index` is applied."""

    client: NodeId
    number: int
    key: str
    index: int
    round: int


class IndexStore(Store):
    """A store that serves reads with the ReadIndex protocol instead of logging them.

    - `reads` lists the pending gets.
    - `round` is the number of this node's latest round of pings.
    - `confirmed` maps each peer to the latest round that it has confirmed in this term.
    """

    become_leader = unwritten("10.4")
    begin_read = unwritten("10.5")
    serve_reads = unwritten("10.6")

    def on_start(self) -> None:
        self.reads: list[Read] = []
        self.round = 0
        self.confirmed: dict[NodeId, int] = {}
        super().on_start()

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Ping() | Pong():
                if message.term > self.current_term:
                    self.become_follower(message.term)
                hear = self.on_ping if isinstance(message, Ping) else self.on_pong
                hear(source, message)
            case _:
                super().on_message(source, message)

    def start_round(self) -> int:
        """Ping all peers to confirm leadership, and return the round's number."""
        self.round += 1
        self.broadcast(Ping(self.current_term, self.id, self.round))
        return self.round

    def on_ping(self, source: NodeId, ping: Ping) -> None:
        follows = ping.term == self.current_term
        if follows:
            self.become_follower(ping.term, ping.leader_id)
        self.send(source, Pong(self.current_term, ping.round if follows else 0))

    def on_pong(self, source: NodeId, pong: Pong) -> None:
        if self.role is Role.LEADER and pong.term == self.current_term:
            self.confirmed[source] = max(pong.round, self.confirmed.get(source, 0))
            self.serve_reads()

    def confirmed_round(self) -> int:
        """Return the latest round that a majority has confirmed, or 0 if none."""
        of_peers = [self.confirmed.get(peer, 0) for peer in self.peers]
        rounds = sorted([self.round, *of_peers])
        return rounds[(len(rounds) - 1) // 2]

    def learn_commit(self, leader_commit: int, verified: int) -> None:
        super().learn_commit(leader_commit, verified)
        if self.reads:
            self.serve_reads()

    def become_follower(self, term: int, leader_id: NodeId | None = None) -> None:
        super().become_follower(term, leader_id)
        self.confirmed = {}
        for read in self.reads:
            self.refuse(read.client, read.number)
        self.reads = []


class LateStore(IndexStore):
    """An IndexStore that applies committed entries after a delay, as if its disk were slow."""

    def learn_commit(self, leader_commit: int, verified: int) -> None:
        self.commit_index = max(self.commit_index, min(leader_commit, verified))
        self.set_timer("apply", 20)

    def on_timer(self, name: str) -> None:
        match name:
            case "apply":
                super().learn_commit(self.commit_index, self.commit_index)
            case _:
                super().on_timer(name)


class LeaseStore(IndexStore):
    """A store whose leader serves reads locally while it holds a lease.

    After receiving a ping, a node ignores vote requests for the minimum election timeout,
    ELECTION_MS[0], on its own clock. The leader starts a round of pings with every heartbeat.

    - `hears_leader` is true while this node is ignoring vote requests.
    - `sent_ms` maps a round to the time at which its pings were sent, on the leader's clock.
    - `lease_until` is the value of `lease_end()` after the latest Pong. Checks read it.
    """

    lease_end = unwritten("10.7")
    begin_read = unwritten("10.8")

    def on_start(self) -> None:
        self.sent_ms: dict[int, float] = {}
        self.lease_until = 0.0
        super().on_start()
        self.promise()  # it may have made a promise before crashing

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case RequestVote() if self.hears_leader:
                pass  # ignore it: grant no vote and keep the current term
            case _:
                super().on_message(source, message)

    def on_timer(self, name: str) -> None:
        match name:
            case "promise":
                self.hears_leader = False
            case _:
                super().on_timer(name)

    def promise(self) -> None:
        """Ignore vote requests for the minimum election timeout."""
        self.hears_leader = True
        self.set_timer("promise", ELECTION_MS[0])

    def on_ping(self, source: NodeId, ping: Ping) -> None:
        super().on_ping(source, ping)
        if ping.term == self.current_term:
            self.promise()

    def on_pong(self, source: NodeId, pong: Pong) -> None:
        super().on_pong(source, pong)
        self.lease_until = self.lease_end()

    def send_heartbeats(self) -> None:
        super().send_heartbeats()
        self.start_round()

    def start_round(self) -> int:
        self.sent_ms = {r: ms for r, ms in self.sent_ms.items() if r >= self.confirmed_round()}
        self.sent_ms[self.round + 1] = self.now_ms
        return super().start_round()

    def become_follower(self, term: int, leader_id: NodeId | None = None) -> None:
        super().become_follower(term, leader_id)
        self.sent_ms = {}


class BlindStore(Store):
    """Any node that believes it is the leader serves reads from its local state."""

    def begin_read(self, client: NodeId, request: Request) -> None:
        self.send(client, Reply(request.number, True, self.data.get(request.key), self.id))


# -- part READS: the old leader and its reader -------------------------------------------------------

READER, WRITER = "reader", "writer"
NEWS = {
    WRITER: [("put", "door", f"code {n}") for n in range(1, 100)],
    READER: [("get", "door")] * 150,
}
"""A workload: one client keeps changing a door code, and another keeps reading it."""


def old_leader(at_ms: float, slow_ppm: int = 0) -> Callable[[Any], None]:
    """Return a script that partitions the leader and the reader from all others at `at_ms`.

    From then on, the leader's clock runs slow by `slow_ppm` parts per million.
    """

    def script(run: Any) -> None:
        run.at(at_ms, _split, run, slow_ppm)

    return script


def leader_of(run: Any) -> NodeId:
    """Return the leader with the highest term, or the first node if there is no leader."""
    seen = {id: run.observe(id) for id in run.system.node_ids if run.is_up(id)}
    leaders = [id for id, one in seen.items() if one.get("role") is Role.LEADER]
    return max(leaders, key=lambda id: seen[id]["current_term"], default=run.system.node_ids[0])


def _split(run: Any, slow_ppm: int) -> None:
    old = leader_of(run)
    rest = [id for id in run.system.node_ids if id != old]
    run.partition((old, READER), (*rest, WRITER))
    if slow_ppm:  # slower from now on, and not set back: the clock shows the same as before
        run.set_clock(old, skew_ms=run.now_ms * slow_ppm / 1e6, drift_ppm=-slow_ppm)


def find_stale_read(node: type[Store], client: type[Clerk], *, slow_ppm: int = 0, seeds: int = 40) -> Any:
    """Return (run, verdict) for a non-linearizable run of `old_leader`, or None if none is found."""
    for seed in range(seeds):
        script = old_leader(800 + 10 * seed, slow_ppm)
        run = simulate(node, client=client, workload=NEWS, seed=seed, script=script, until_ms=2_500)
        judgement = check_linearizable(run.history, KeyValue())
        if judgement.verdict == "violation":
            return run, judgement
    return None


def stale_moment(run: Any) -> tuple[History, Any]:
    """Return the part of the history around the run's first stale read, and its verdict."""
    puts = [op for op in run.history if op.f == "put" and op.outcome == "ok"]
    codes = [put.value for put in puts]
    for read in run.history:
        done = [put for put in puts if put.returned < read.invoked]
        if read.f == "get" and done and read.result in codes[: len(done) - 1]:
            break
    near_us = done[-1].returned_us - 40_000
    near = [
        op
        for op in run.history
        if op.invoked <= read.invoked and (op.value == read.result or (op.returned_us or near_us) >= near_us)
    ]
    history = History(list(_renumbered(near)))
    return history, check_linearizable(history, KeyValue())


def _renumbered(operations: list[Operation]) -> Iterator[Operation]:
    """The same operations, as if no others had been there: a figure draws them side by side."""
    moments = sorted(at for op in operations for at in (op.invoked, op.returned) if at is not None)
    place = {None: None} | {at: number for number, at in enumerate(moments)}
    for op in operations:
        yield replace(op, invoked=place[op.invoked], returned=place[op.returned])


# -- part SNAPSHOTS: a store that forgets how it came about ------------------------------------------

LOG_BYTES = 1_000
"""A snapshot must discard more than this many bytes of log."""

GROWTH = 4
"""The expansion factor: how many times larger than the last snapshot the log may grow."""


def size_of(value: Any) -> int:
    """Return the number of bytes that `value` takes on disk."""
    return len(canonical(encode(value)))


class SnapshotStore(Store, lab09.CompactingRaft):
    """A store that compacts its log, using your snapshot code from lab 09.

    index          1 .. 50                    51   52   53
    snapshot     [ data      door = 7       ]
                 [ sessions  ana 9, ben 4   ]
    log                                     [ d4 | e4 | f4 ]  <- self.log

    Lab 09 saves `self.book` as the contents of a snapshot. Here, `state()`
    produces those contents and `restore()` loads them.
    """

    state = unwritten("10.9")
    restore = unwritten("10.10")
    is_due = unwritten("10.11")
    answer_skipped = unwritten("10.12")

    def on_start(self) -> None:
        super().on_start()
        self.take_over()

    def take_snapshot(self) -> None:
        self.book = self.state()
        super().take_snapshot()

    def install(self, snapshot: Any) -> None:
        before = self.snapshot
        waiting, self.waiting = self.waiting, {}  # exercise 9.14 may discard these
        super().install(snapshot)
        self.waiting = waiting
        if self.snapshot != before:  # the snapshot was not stale
            self.take_over()
            if self.waiting:
                self.answer_skipped()

    def take_over(self) -> None:
        """Load the state from the current snapshot, if there is one."""
        if self.snapshot.last_included_index:
            self.restore(dict(self.snapshot.book))


class CountingStore(SnapshotStore):
    """Takes a snapshot every eight entries, as in lab 09, regardless of size."""

    def is_due(self) -> bool:
        return lab09.CompactingRaft.is_due(self)


class ForgetfulStore(CountingStore):
    """Saves the data in its snapshots, but not the session table."""

    def state(self) -> dict[str, tuple]:
        return {"data": tuple(self.data.items())}

    def restore(self, state: dict[str, tuple]) -> None:
        self.data, self.sessions = dict(state["data"]), {}

    def answer_skipped(self) -> None:
        """Do nothing: waiting clients will time out and retry."""


class CompleteStore(SnapshotStore, LeaseStore):
    """Combines all three parts: client sessions, lease reads and snapshots."""
