"""The invariants of leader election, checked on the messages in a trace.

A monitor never looks inside a server. It keeps only bounds that hold for every correct design, such as
"n2's term is at least 4", and reports the first event that contradicts one. On real processes, other nodes'
events may come between those of one handler.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Any, NamedTuple, NoReturn

from given import (
    AppendEntries,
    AppendEntriesReply,
    InstallSnapshot,
    InstallSnapshotReply,
    RequestVote,
    RequestVoteReply,
)

from checks.limits import TIMEOUT_MS, TIMEOUT_SLACK_MS
from labkit import NodeId, Violation
from labkit.testing import HANDLERS, Mark, Runtime

FROM_LEADER = (AppendEntries, InstallSnapshot)
TO_LEADER = (AppendEntriesReply, InstallSnapshotReply)
RAFT_MESSAGES = frozenset({RequestVote, RequestVoteReply, *FROM_LEADER, *TO_LEADER})


class Position(NamedTuple):
    """The term and index of a log entry. The log with the greater last position is more up-to-date."""

    term: int
    place: int

    def __str__(self) -> str:
        return f"index {self.place} (term {self.term})"


EMPTY = Position(0, 0)


def advertised_end(request: RequestVote) -> Position:
    """Return the end of a candidate's log. Index 0 holds no entry, so its term is ignored."""
    return Position(request.last_log_term, request.last_log_index) if request.last_log_index else EMPTY


class Violated(Exception):
    """Ends a scan at the first violation."""


class ElectionMonitor:
    """Follows a run's trace. Call `scan` to catch up with it."""

    checks_timeouts = True
    """Whether to check election timeouts, which needs a simulation's times and its record of clock faults."""

    def __init__(self, run: Runtime) -> None:
        self.rows = run.trace.rows
        self._fault_details = run.fault_details if self.checks_timeouts else {}
        self.servers = run.system.node_ids
        self.majority = len(self.servers) // 2 + 1
        self.violation: Violation | None = None
        self.row = -1
        self.term = dict.fromkeys(self.servers, 0)
        """The highest term that each server has sent."""
        self.votes: dict[tuple[NodeId, int], NodeId] = {}
        self.candidates: dict[tuple[NodeId, int], Position] = {}
        """The end of the log that a server advertised in a term."""
        self.ballots: dict[tuple[NodeId, int], set[NodeId]] = defaultdict(set)
        """The votes that have reached a candidate in a term, besides its own."""
        self.leaders: dict[int, NodeId] = {}
        self.heard: dict[NodeId, tuple[int, int]] = dict.fromkeys(self.servers, (0, -1))
        """The term and the row of the last request that each server received from a current leader."""
        self._led_since: dict[int, int] = {}
        self._voted_at: dict[tuple[NodeId, int], int] = {}
        self._term_since: dict[NodeId, int] = {}
        """The row at which each server first sent its highest term."""
        self._told_at: dict[NodeId, int] = {}
        self._last_request: dict[tuple[NodeId, NodeId, bool], int] = {}
        """By (receiver, sender, whether it asks for a vote), the row at which the last request arrived."""
        self._asked: dict[tuple[NodeId, NodeId, int], int] = {}
        """By (voter, candidate, term), the row at which the first RequestVote arrived."""
        self._received_term = dict.fromkeys(self.servers, 0)
        """The highest term that has reached each server. It may have adopted that term without a reply."""
        self._told: dict[NodeId, tuple[int, str, int | None]] = {}
        self._timer_reset: dict[NodeId, tuple[int, str]] = {}
        self._inaccurate: set[NodeId] = set()
        self._first_sent_at: dict[int, int] = {}  # a row for each term
        self._restarted: set[NodeId] = set()
        self._handler: dict[NodeId, int] = defaultdict(int)
        """The row at which each node's latest handler began."""

    def scan(self) -> Violation | None:
        """Check the events since the last call, and return the first violation of the run, if any."""
        rows = self.rows
        if self.violation is not None:
            return self.violation
        try:
            for self.row in range(self.row + 1, len(rows)):  # noqa: B020 - violations report the row
                _, kind, node, peer, data, _ = rows[self.row]
                if kind in HANDLERS:
                    self._handler[node] = self.row
                if kind == "send":
                    if type(data) in RAFT_MESSAGES and node in self.term and peer in self.term:
                        self.on_send(node, peer, data)
                elif kind == "deliver":
                    if type(data) in RAFT_MESSAGES and node in self.term:
                        self.on_deliver(peer, node, data)
                    elif node in self.term and peer in self.term:
                        self._on_own_message(peer, node)
                elif kind != "set_timer":
                    self.on_event(kind, node, data)
        except Violated:
            pass
        return self.violation

    def fail(self, rule: str, what: str, *about: Any) -> NoReturn:
        remarks = tuple(self.after_restart(node) for node in sorted(self._restarted))
        self.violation = Violation(rule, what, self.row, about=about, safety=True, remarks=remarks)
        raise Violated

    def step(self, row: int, action: str) -> Mark:
        """Name the step at a row of the trace, so that a report shows it first, with its node's `action`."""
        node = self.rows[row][2]
        return Mark(node, row=row, claim=f"{node} {action}")

    def on_event(self, kind: str, node: NodeId, data: Any) -> None:
        if kind == "crash":
            self._restarted.add(node)
            self._told.pop(node, None)
            self._timer_reset.pop(node, None)
        elif kind == "net":
            self._inaccurate.update(self._fault_details.get(self.row, ((), ()))[1])

    def on_deliver(self, source: NodeId, node: NodeId, message: Any) -> None:
        kind, term = type(message), message.term
        self._received_term[node] = max(self._received_term[node], term)
        if kind is RequestVote or kind in FROM_LEADER:
            self._last_request[node, source, kind is RequestVote] = self.row
        if kind is RequestVote:  # a server with a live leader may ignore its term
            self._asked.setdefault((node, source, term), self.row)
            return
        if term > self.term[node] and term > self._told.get(node, (0,))[0]:
            self._told[node] = term, f"{kind.__name__} from {source}", None
            self._told_at[node] = self.row
        if kind is RequestVoteReply and message.vote_granted:
            self.ballots[node, term].add(source)
            if len(self.ballots[node, term] | {node}) == self.majority and (node, term) in self.candidates:
                self.on_majority(node, term)
        elif kind in FROM_LEADER and term >= self.term[node] and term >= self.heard[node][0]:
            self.heard[node] = term, self.row
            if not self._may_be_beyond(node, term):
                self._timer_reset[node] = self.row, f"heard from {source}, the leader of term {term}"

    def _on_own_message(self, source: NodeId, node: NodeId) -> None:
        """A message of the program's own, as for ReadIndex, may carry any term that its sender knows."""
        received = self._received_term
        received[node] = max(received[node], received[source], self.term[source])

    def on_send(self, node: NodeId, peer: NodeId, message: Any) -> None:
        kind, term = type(message), message.term
        if term != self.term[node] or node in self._told:
            self._check_term(node, message)
        if kind in FROM_LEADER:
            if self.leaders.get(term) != node:
                self.on_leader(node, term)
        elif kind is RequestVote:
            self.on_candidate(node, message)
        elif kind is RequestVoteReply:
            if message.vote_granted:
                self.on_grant(node, peer, term)
        elif (message.success if kind is AppendEntriesReply else message.match_index) and (
            self.leaders.get(term) != peer
        ):
            self._fail_wrong_term(node, peer, term, is_vote=False)

    def _fail_wrong_term(self, node: NodeId, peer: NodeId, term: int, *, is_vote: bool) -> NoReturn:
        """A server said yes in a term in which `peer` has sent it no such request."""
        if is_vote:
            what = f"{node} voted for {peer} in term {term}, but had no RequestVote of that term from it"
        else:
            what = f"{node} accepted a request from {peer} in term {term}, but {peer} does not lead that term"
        row = self._last_request.get((node, peer, is_vote))
        if row is None:
            self.fail("a reply goes to the sender of the request", what, node, peer)
        asked_in = self.rows[row][4].term
        is_newer = asked_in > term
        rule = "a server adopts a higher term" if is_newer else "a request from an older term is rejected"
        request = self.step(row, f"received a request of term {asked_in}")
        self.fail(rule, f"{what}; {peer}'s last request had term {asked_in}", node, peer, request)

    def on_majority(self, node: NodeId, term: int) -> None:
        """Called when enough votes have reached a candidate, which need not act on them."""

    def on_candidate(self, node: NodeId, request: RequestVote) -> None:
        if (node, request.term) not in self.candidates:
            if self.checks_timeouts:
                self._check_timeout(node, request.term)
            self.candidates[node, request.term] = advertised_end(request)
            self._vote(node, node, request.term)

    def on_grant(self, node: NodeId, candidate: NodeId, term: int) -> None:
        if (node, candidate, term) not in self._asked:
            self._fail_wrong_term(node, candidate, term, is_vote=True)
        if (node, term) not in self.votes and node not in self._restarted:
            asked = self._asked[node, candidate, term]  # the reply may leave later than the vote is cast
            self._timer_reset[node] = asked, f"voted for {candidate} in term {term}"
        self._vote(node, candidate, term)

    def on_leader(self, node: NodeId, term: int) -> None:
        if term in self.leaders:
            what = f"{self.leaders[term]} and {node} both acted as the leader of term {term}"
            first = self.leaders[term]
            since = self._led_since[term], self.row
            marks = (self.step(row, f"acted as the leader of term {term}") for row in since)
            self.fail("Election Safety: at most one leader per term", what, node, first, *marks)
        voters = sorted(self.ballots[node, term] | ({node} if (node, term) in self.candidates else set()))
        if len(voters) < self.majority:
            what = (
                f"{node} acted as the leader of term {term} with {len(voters)} of the {self.majority} votes "
                f"that it needs in that term ({', '.join(voters) or 'none'})"
            )
            self.fail("a leader has the votes of a majority", what, node)
        self.leaders[term], self._led_since[term] = node, self.row

    def _vote(self, node: NodeId, candidate: NodeId, term: int) -> None:
        earlier = self.votes.setdefault((node, term), candidate)
        voted_at = self._voted_at.setdefault((node, term), self.row)
        if earlier != candidate:
            what = (
                f"{node} voted for {earlier} and then for {candidate} "
                f"in term {term}{self.after_restart(node)}"
            )
            votes = self.step(voted_at, f"voted for {earlier}"), self.step(self.row, f"voted for {candidate}")
            restarts = self._restart_since(node, voted_at)
            self.fail("one vote per term", what, node, earlier, candidate, *votes, *restarts)

    def _restart_since(self, node: NodeId, since: int) -> list[Mark]:
        """Name the server's first restart after the row `since`, if there is one."""
        starts = [row for row in range(since, self.row) if self.rows[row][1:3] == ("start", node)]
        return [self.step(row, "restarted") for row in starts[:1]]

    def first_beyond(self, term: int) -> Mark | None:
        """Name the step in which a server first sent a term above `term`, if one has."""
        later = [(row, sent) for sent, row in self._first_sent_at.items() if sent > term]
        if not later:
            return None
        row, sent = min(later)
        return self.step(row, f"went on to term {sent}")

    def has_restarted(self, node: NodeId) -> bool:
        return node in self._restarted

    def after_restart(self, node: NodeId) -> str:
        return f" ({node} has restarted during this run)" if node in self._restarted else ""

    def _may_be_beyond(self, node: NodeId, term: int) -> bool:
        """Whether a server may have adopted a higher term than `term` without having sent it yet."""
        return self._received_term[node] > term or node in self._restarted

    def _check_term(self, node: NodeId, message: Any) -> None:
        term, name = message.term, type(message).__name__
        if term < self.term[node]:
            what = f"{node} sent {name} in term {term} after it had sent term {self.term[node]}"
            row = self._term_since.get(node)  # None if its first term is negative
            earlier = [] if row is None else [self.step(row, f"sent term {self.term[node]}")]
            self.fail("a server's term never decreases", what + self.after_restart(node), node, *earlier)
        if term > self.term[node]:
            self.term[node], self._term_since[node] = term, self.row
            self._first_sent_at.setdefault(term, self.row)
        if node not in self._told:
            return
        higher, origin, excused = self._told[node]
        if term >= higher:
            del self._told[node]
        elif excused is None:  # one handler may still send messages that it had queued
            self._told[node] = higher, origin, self._handler[node]
        elif excused != self._handler[node]:
            what = f"{node} sent {name} in term {term}, although it had seen term {higher} in {origin}"
            seen = self.step(self._told_at[node], f"saw term {higher}")
            self.fail("a server adopts a higher term", what, node, seen)

    def _check_timeout(self, node: NodeId, term: int) -> None:
        now_us, cause = self.rows[self._handler[node]][:2]
        if now_us is None or cause != "timer" or node in self._inaccurate or node not in self._timer_reset:
            return
        row, reason = self._timer_reset[node]
        waited_ms = (now_us - self.rows[row][0]) / 1000
        if waited_ms < TIMEOUT_MS[0] - TIMEOUT_SLACK_MS:
            what = (
                f"{node} started an election for term {term} only {waited_ms:.0f} ms after it {reason}; "
                f"the shortest election timeout is {TIMEOUT_MS[0]} ms"
            )
            self.fail("a server waits a full election timeout", what, node, self.step(row, reason))
