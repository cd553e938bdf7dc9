"""The logs and commit points that the monitor has inferred from messages, for reports and the debugger."""

from __future__ import annotations

from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from given import RequestVote

from checks.election_invariants import EMPTY, Position
from checks.service_invariants import MachineMonitor
from labkit import NodeId, System, message
from labkit.testing import Moment, Replica, Show, Snapshot, Table, compare, evidence_for

TITLE = "logs as last seen in messages"


@message
class KnownEntry:
    """A log entry. Its `command` is unknown until a leader sends it."""

    term: int
    command: Any


class LogTracker(MachineMonitor):
    """Also tracks where each log ended when its server last revealed it, and each server's commit point."""

    checks_timeouts = False

    def __init__(self, run: Any) -> None:
        super().__init__(run)
        self.ends = dict.fromkeys(self.servers, EMPTY)
        self.commits = dict.fromkeys(self.servers, 0)

    def on_send(self, node: NodeId, peer: NodeId, message: Any) -> None:
        super().on_send(node, peer, message)
        if type(message) is RequestVote:
            self.ends[node] = self.candidates[node, message.term]
        elif not self.contains(self.ends[node], self.holds[node]):
            self.ends[node] = self.holds[node]

    def claim_committed(self, node: NodeId, index: int, action: str) -> None:
        self.commits[node] = max(self.commits[node], index)
        super().claim_committed(node, index, action)

    def on_event(self, kind: str, node: NodeId, data: Any) -> None:
        super().on_event(kind, node, data)
        if kind == "crash":
            self.commits[node] = 0

    def _check_entry(self, node: NodeId, term: int, index: int, entry_term: int, field: str) -> None:
        super()._check_entry(node, term, index, entry_term, field)
        # A leader has every entry that it has sent.
        if index and not self.contains(self.ends[node], Position(entry_term, index)):
            self.ends[node] = Position(entry_term, index)

    def snapshot(self, node: NodeId) -> Snapshot:
        """Return what is known of a server's log."""
        end = self.ends[node]
        entries = ((self.term_at(end.term, index), index) for index in range(1, end.place + 1))
        log = {
            index: KnownEntry(created, self.commands.get((created, index), "not sent") or "no-op")
            for created, index in entries
        }
        show = Show()
        show.log(
            "log", TITLE, first_index=None, commit_index=max(self.commits[node], self.last_applied[node])
        )
        return Snapshot({"log": log}, show.display())

    def status(self, node: NodeId) -> str:
        """Describe a server's role and term."""
        term = self.term[node]
        return f"{'leads' if self.leaders.get(term) == node else 'in'} term {term}"


def known_logs(system: System, rows: Sequence[tuple[Any, ...]], what: str = "") -> list[Table]:
    """Return the servers' logs after these rows of a trace. Each server has its own commit point."""
    tracker = LogTracker(SimpleNamespace(system=system, trace=SimpleNamespace(rows=rows)))
    violation = tracker.scan()
    states = {id: tracker.snapshot(id) for id in tracker.servers}
    moments = [Moment(0, 0, id, state) for id, state in states.items()]
    conflicts = evidence_for(violation.marks if violation else (), moments).conflicts
    replicas = {id: Replica.of(state, {}, tracker.status(id)) for id, state in states.items()}
    safe = f"safely committed up to index {tracker.committed.place}"
    return [table.with_note(safe) for table in compare(replicas, about=what, conflicts=conflicts)]
