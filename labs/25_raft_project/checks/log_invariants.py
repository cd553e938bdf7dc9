"""The invariants of log replication, checked on the messages in a trace.

The monitor reconstructs logs from their last positions. The leader of term t starts with the log that it
advertised as a candidate, and appends only entries of term t. So a log that ends in term t consists of that
advertised log, followed by entries of term t.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from given import AppendEntries, Command, InstallSnapshot, RequestVote

from checks.election_invariants import (
    EMPTY,
    FROM_LEADER,
    TO_LEADER,
    ElectionMonitor,
    Position,
    advertised_end,
)
from labkit import NodeId
from labkit.testing import Mark, Runtime


def describe(command: Command | None) -> str:
    """Name a command briefly, as in `c1#3 put('x', 'a')`."""
    if command is None:
        return "a no-op"
    value = "" if command.value is None else f", {command.value[:20]!r}"
    return f"{command.client}#{command.sequence} {command.f}({command.key!r}{value})"


class LogMonitor(ElectionMonitor):
    """Adds Log Matching, Leader Append-Only, Leader Completeness and the rules for commitment."""

    def __init__(self, run: Runtime) -> None:
        super().__init__(run)
        self.inherited: dict[int, Position] = {}
        """The end of the log with which each term's election was won."""
        self.commands: dict[tuple[int, int], Command | None] = {}
        """The command at each (term, index) that has been sent."""
        self.holds = dict.fromkeys(self.servers, EMPTY)
        """The end of the entries that each server has acknowledged, and has had no reason to drop."""
        self.acknowledged: dict[int, dict[NodeId, int]] = defaultdict(dict)
        """By term, the highest acknowledgement from each follower that has reached the leader."""
        self.committed, self._committed_in = EMPTY, 0
        """The last entry that any server has treated as committed."""
        self._committed_by: tuple[NodeId, int] = "", 0
        """The first server that did so, and the row at which it did."""
        self._sent_at: dict[tuple[int, int], int] = {}
        """The row at which the entry at each (term, index) was first sent."""
        self._acknowledged_at: dict[NodeId, tuple[int, int]] = {}
        """The row and the index of the acknowledgement or commit that last extended each server's `holds`."""
        self._winners: dict[int, NodeId] = {}
        self._eligible: set[tuple[NodeId, NodeId, int]] = set()
        """Each (voter, candidate, term) whose RequestVote arrived while the voter's log allowed a vote."""
        self._received: dict[NodeId, set[tuple[int, int]]] = defaultdict(set)
        self._received_snapshot: dict[NodeId, int] = defaultdict(int)
        self._verified: dict[tuple[NodeId, int], int] = defaultdict(int)

    def term_at(self, term: int, index: int) -> int:
        """Return the term of the entry at `index` in the log of the leader of `term`, if it is that long."""
        while term and index <= self.inherited[term].place:
            term = self.inherited[term].term
        return term

    def contains(self, end: Position, entry: Position) -> bool:
        """Whether the log that ends at `end` contains `entry`."""
        return entry.place <= end.place and self.term_at(end.term, entry.place) == entry.term

    def on_majority(self, node: NodeId, term: int) -> None:
        self.inherited[term], self._winners[term] = self.candidates[node, term], node

    def on_candidate(self, node: NodeId, request: RequestVote) -> None:
        super().on_candidate(node, request)
        end = advertised_end(request)
        start = self.inherited.get(end.term)
        if end != EMPTY and (start is None or end.place <= start.place or end.term >= request.term):
            what = (
                f"{node}'s RequestVote says that its log ends at {end}, but no leader created such an entry"
            )
            self.fail("a candidate describes its log truthfully", what + self.after_restart(node), node)
        if not self.contains(end, self.holds[node]):
            what = (
                f"{node} had acknowledged the entries up to {self.holds[node]}, "
                "and no leader has overwritten "
                f"them, but its RequestVote says that its log ends at {end}{self.after_restart(node)}"
            )
            self.fail("acknowledged entries are kept", what, node, self._acknowledgement(node))

    def on_grant(self, node: NodeId, candidate: NodeId, term: int) -> None:
        super().on_grant(node, candidate, term)
        theirs, own = self.candidates[candidate, term], self.holds[node]
        # The reply may be late or repeated, and the voter's log may have grown since the request arrived.
        if (node, candidate, term) not in self._eligible and not self._may_vote(node, candidate, term):
            what = (
                f"{node} voted for {candidate}, whose log ends at {theirs}, although it had acknowledged the "
                f"entries up to {own}. It compared the logs wrongly, "
                f"or lost entries{self.after_restart(node)}"
            )
            vote = Mark(node, "log", own.place, self.row, f"{node} voted for {candidate}")
            marks = vote, Mark(candidate, "log", own.place), self._acknowledgement(node)
            self.fail("votes go only to candidates whose logs are up-to-date", what, node, candidate, *marks)

    def _acknowledgement(self, node: NodeId) -> Mark:
        if node not in self._acknowledged_at:
            return Mark(node)
        row, index = self._acknowledged_at[node]
        return Mark(node, row=row, claim=f"{node} held the entries up to index {index}")

    def _may_vote(self, node: NodeId, candidate: NodeId, term: int) -> bool:
        own = self.holds[node]
        return self.candidates[candidate, term] >= own or own.term >= term

    def on_leader(self, node: NodeId, term: int) -> None:
        super().on_leader(node, term)
        if term > self._committed_in and not self.contains(self.inherited[term], self.committed):
            what = (
                f"{node} leads term {term} with a log that ends at {self.inherited[term]} and lacks the "
                f"committed entry at {self.committed}"
            )
            (by, row), index = self._committed_by, self.committed.place
            commit = Mark(by, "log", index, row, f"{by} treated the entry at {self.committed} as committed")
            loss = Mark(node, "log", index, self.row, f"{node} leads term {term} without that entry")
            self.fail("Leader Completeness", what, node, commit, loss)

    def on_send(self, node: NodeId, peer: NodeId, message: Any) -> None:
        super().on_send(node, peer, message)
        kind, term = type(message), message.term
        if kind is AppendEntries:
            self._check_entry(node, term, message.prev_log_index, message.prev_log_term, "prev_log_term")
            for index, entry in enumerate(message.entries, message.prev_log_index + 1):
                self._check_entry(node, term, index, entry.term, "an entry of term")
                sent_at = self._sent_at.setdefault((entry.term, index), self.row)
                known = self.commands.setdefault((entry.term, index), entry.command)
                if known is not entry.command and known != entry.command:
                    what = (
                        f"{node} sent {describe(entry.command)} as the "
                        f"entry at {Position(entry.term, index)}, "
                        f"but that entry was {describe(known)} before"
                    )
                    self.fail("Log Matching", what, node, self.step(sent_at, f"sent {describe(known)}"))
            self.claim_committed(node, message.leader_commit, "announced leader_commit")
        elif kind is InstallSnapshot:
            self._check_entry(
                node, term, message.last_included_index, message.last_included_term, "last_included_term"
            )
            self.claim_committed(node, message.last_included_index, "sent a snapshot up to index")
        elif kind in TO_LEADER and getattr(message, "success", True) and message.match_index > 0:
            self._check_acknowledgement(node, term, message.match_index)

    def on_deliver(self, source: NodeId, node: NodeId, message: Any) -> None:
        super().on_deliver(source, node, message)
        kind, term = type(message), message.term
        if term < self.term[node]:
            return
        if kind is RequestVote:
            if self._may_vote(node, source, term):
                self._eligible.add((node, source, term))
        elif kind in FROM_LEADER:
            self._allow_truncation(node, term)
            if kind is InstallSnapshot and message.done:
                self._received_snapshot[node] = max(
                    self._received_snapshot[node], message.last_included_index
                )
            elif kind is AppendEntries and message.entries:
                numbered = enumerate(message.entries, message.prev_log_index + 1)
                self._received[node].update([(entry.term, index) for index, entry in numbered])
        elif kind in TO_LEADER and getattr(message, "success", True) and self.leaders.get(term) == node:
            known = self.acknowledged[term]
            known[source] = max(known.get(source, 0), message.match_index)

    def claim_committed(self, node: NodeId, index: int, action: str) -> None:
        """Check that the entry at `index` is committed, because `node` has treated it so."""
        if index <= self.committed.place or len(self.servers) == 1:
            return
        terms = sorted(self.acknowledged, reverse=True)
        term = next((term for term in terms if self._committable(term) >= index), 0)
        if not term:
            what = self._why_not(node, index, action)
            mark = Mark(node, "log", index, self.row, f"{node} {action} {index}")
            self.fail("only committed entries are applied or announced", what, node, mark)
        self.committed, self._committed_in = Position(self.term_at(term, index), index), term
        self._committed_by = node, self.row
        leader, copies = self.leaders[term], sum(m >= index for m in self.acknowledged[term].values())
        if copies < self.majority and self.term[leader] == term >= self.heard[leader][0]:
            self._hold(leader, max(self.holds[leader], self.committed))  # it has counted its own copy

    def _hold(self, node: NodeId, end: Position) -> None:
        if end != self.holds[node]:
            self.holds[node], self._acknowledged_at[node] = end, (self.row, end.place)

    def _committable(self, term: int) -> int:
        """The highest index that the leader of `term` may commit. An old entry must be on all servers."""
        indexes = sorted((self.acknowledged[term].get(id, 0) for id in self.servers), reverse=True)
        on_majority, on_all = indexes[self.majority - 2], indexes[-2]
        return on_majority if on_majority > self.inherited[term].place else on_all

    def _why_not(self, node: NodeId, index: int, action: str) -> str:
        term = max(self.term[node], self.heard[node][0])
        start = f"{node} {action} {index}, but that entry is not committed"
        if self.leaders.get(term) != node:
            return f"{start}: no leader has had it acknowledged by a majority"
        last = max([self.inherited[term].place, *(at for created, at in self.commands if created == term)])
        if index > last:
            return f"{start}: it is beyond the log that {node}'s messages show, which ends at index {last}"
        holders = sorted([node, *(id for id, match in self.acknowledged[term].items() if match >= index)])
        if len(holders) < self.majority:
            return (
                f"{start}: in term {term} it is only known to be on {', '.join(holders)}, "
                f"and needs {self.majority}"
            )
        return (
            f"{start}: it is from term {self.term_at(term, index)}, "
            f"and no entry of the current term {term} has "
            "been acknowledged by a majority (figure 8)"
        )

    def _check_entry(self, node: NodeId, term: int, index: int, entry_term: int, field: str) -> None:
        expected = self.term_at(term, index)
        if entry_term != expected and index != 0:
            what = (
                f"{node}, the leader of term {term}, "
                f"sent {field} {entry_term} for index {index}, but that must be "
                f"term {expected}: it was elected with a log that ended at {self.inherited[term]}"
            )
            elected = self.step(self._led_since[term], f"began to lead term {term}")
            self.fail("Leader Append-Only and Log Matching", what + self.after_restart(node), node, elected)

    def _check_acknowledgement(self, node: NodeId, term: int, match_index: int) -> None:
        for index in range(
            max(self._verified[node, term], self._received_snapshot[node]) + 1, match_index + 1
        ):
            entry_term = self.term_at(term, index)
            if (entry_term, index) not in self._received[node] and self._winners[entry_term] != node:
                what = (
                    f"{node} acknowledged the log of term {term}'s leader "
                    f"up to index {match_index}, but it has "
                    f"never received that leader's entry at index {index}"
                )
                request = self._last_request.get((node, self.leaders[term], False))
                if request is not None and (asked_in := self.rows[request][4].term) < term:
                    what += f" in a request that it may accept: the last one had the older term {asked_in}"
                self.fail(
                    "a follower acknowledges only entries that it holds", what, node, self.leaders[term]
                )
        self._verified[node, term] = max(self._verified[node, term], match_index)
        if term >= self.heard[node][0] and match_index > self.holds[node].place:
            self._hold(node, Position(self.term_at(term, match_index), match_index))

    def _allow_truncation(self, node: NodeId, term: int) -> None:
        """A follower may drop whatever is not in its leader's log, even before it acknowledges anything."""
        held = self.holds[node]
        while self.term_at(term, held.place) != held.term:
            held = Position(self.term_at(held.term, held.place - 1), held.place - 1)
        self.holds[node] = held
