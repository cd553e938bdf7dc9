"""A replicated log for one group: Viewstamped Replication with snapshots.

The protocol is that of Liskov and Cowling, "Viewstamped Replication Revisited", 2012, with three changes:

- A replica persists its view, log and snapshot before it sends anything that depends on them. This replaces
  the recovery protocol of section 4.3, and lets all replicas of a group crash at the same time.
- A replica leaves its view only when a majority has timed out, so a disconnected replica deposes nobody.
- State transfer uses the StartView message, and a replica keeps its old log until that message arrives.

The log has no client table. Detecting duplicates is up to the state machine.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol

from given_api import group_of, replicas_of

from labkit import Node, NodeId, message
from labkit.testing import Background, effect_count, plain, trace_report

SNAPSHOT_ENTRIES = 16
SNAPSHOT_MS = 500
VR_HEARTBEAT_MS = 100
VR_TIMEOUT_MS = (350, 450)
VR_STALLED_HEARTBEATS = 4
VR_SINGLE_REPLICA_MS = 2
VR_OVERLAP = 4
"""How many committed entries a Prepare repeats for a backup that has not acknowledged them."""


class StateMachine(Protocol):
    """The object that a log replicates. It may be the node itself."""

    def apply(self, index: int, entry: Any, /) -> object:
        """Execute the committed entry at `index`, deterministically. The result is ignored."""

    def snapshot(self) -> Any:
        """Return all replicated state as plain data, without changing it."""

    def restore(self, state: Any, /) -> None:
        """Replace all replicated state with a result of `snapshot`."""


@message
class LogSnapshot:
    """A state machine's state after the entry at `index`."""

    index: int = 0
    state: Any = None

    def short_form(self) -> str:
        return f"snapshot {self.index}"

    @property
    def vr_entries_first_index(self) -> int:
        """The index of the first saved entry, by which the replica comparison aligns logs."""
        return self.index + 1


@message
class VRPrepare:
    """The primary replicates `entries`, which follow index `after`."""

    view: int
    after: int
    entries: tuple[Any, ...]
    commit: int


@message
class VRPrepareOk:
    """A backup has the primary's log up to index `last`."""

    view: int
    last: int


@message
class VRCommit:
    """The primary's heartbeat when all of its entries are committed."""

    view: int
    commit: int


@message
class VRStartViewChange:
    """The sender has timed out in `view`, and wants to move to the next one."""

    view: int


@message
class VRDoViewChange:
    """The sender has entered `view`, and offers its log to the new primary."""

    view: int
    normal_view: int
    snapshot: LogSnapshot
    entries: tuple[Any, ...]
    commit: int


@message
class VRGetState:
    """A backup has missed entries, or the start of `view`."""

    view: int


@message
class VRStartView:
    """The primary's whole log."""

    view: int
    snapshot: LogSnapshot
    entries: tuple[Any, ...]
    commit: int


@message
class ApplyReport:
    """A report to the checks: a replica applied `entry`, which made these `changes` to its ShardStore."""

    index: int
    entry: Any
    changes: tuple[Any, ...] = ()

    def short_form(self) -> str:
        return f"entry {self.index}"


@message
class VRFailedApply(ApplyReport):
    """`apply` raised an exception for `entry`. A failure report shows the entry, and the checks ignore it."""


VR_MESSAGES = VRPrepare, VRPrepareOk, VRCommit, VRStartViewChange, VRDoViewChange, VRGetState, VRStartView


def is_log_message(message: Any) -> bool:
    """Whether this is one of the messages that the logs of a group send each other."""
    return isinstance(message, VR_MESSAGES)


class ReplicatedLog:
    """One replica of a group's log. Create it in `on_start`, and call `start` when the state is set up.

    It uses the node's timers and storage, under names that begin with "vr_".
    """

    def __init__(self, node: Node) -> None:
        self._node = node
        self._machine: Any = None
        self._replicas = replicas_of(node, group_of(node.id))
        self._others = tuple(replica for replica in self._replicas if replica != node.id)
        self._majority = len(self._replicas) // 2 + 1

        self._view: int = node.storage.get("vr_view", 0)
        self._normal_view: int = node.storage.get("vr_normal_view", 0)  # the last view that started here
        self._snapshot: LogSnapshot = node.storage.get("vr_snapshot", LogSnapshot())
        self._entries: tuple[Any, ...] = node.storage.get("vr_entries", ())  # those after the snapshot

        self._commit = self._snapshot.index
        self._timed_out: set[NodeId] = set()
        self._offers: dict[NodeId, VRDoViewChange] = {}
        self._acknowledged: dict[NodeId, int] = {}
        self._inherited = self._sent = self._stalls = 0
        self._changes: list[Any] | None = None  # a list only during `apply`

    # -- the interface -----------------------------------------------------------------------------

    def start(self, machine: StateMachine) -> None:
        """Restore the last snapshot into `machine`, if there is one, and join the group."""
        if self._machine is not None:
            raise RuntimeError(f"{self._node.id} started its log twice. Call start() once, in on_start.")
        self._machine = machine
        if self._snapshot.index:
            self._restore()
        if self._is_primary:
            self._lead()
            self._replicate()
        else:
            self._reset_timeout()

    @property
    def is_leader(self) -> bool:
        """Whether this replica accepts entries. A deposed leader may believe so for any length of time."""
        is_ready = self._machine is not None and self._commit >= self._inherited
        return is_ready and self._is_primary and self._stalls < VR_STALLED_HEARTBEATS

    @property
    def leader_id(self) -> NodeId | None:
        """The replica that is probably the leader, or None."""
        if self._primary == self._node.id:
            return self._node.id if self.is_leader else None
        return self._primary if self._is_normal else None

    @property
    def view(self) -> int:
        """The view number, which is like a Raft term: it only grows, and a view has at most one leader."""
        return self._view

    def submit(self, entry: Any) -> bool:
        """Propose `entry`, which is any plain data. Return False and do nothing if this is not the leader."""
        plain(entry, "a log entry")
        if not self.is_leader:
            return False
        self._entries += (entry,)
        self._node.storage.save(vr_entries=self._entries)
        if self._sent <= self._commit and self._changes is None:
            self._replicate()
        return True

    def on_message(self, source: NodeId, message: Any) -> bool:
        """Handle `message` if it is for the log, and return whether it was."""
        if self._machine is None:
            raise RuntimeError(f"{self._node.id} has not started its log. Call start() in on_start.")
        if not is_log_message(message):
            return False
        if message.view > self._view:
            self._enter_view(message.view, offer=isinstance(message, VRStartViewChange | VRDoViewChange))
        if message.view == self._view:
            self._dispatch(source, message)
        return True

    def on_timer(self, name: Any) -> bool:
        """Handle the timer `name` if it is the log's, and return whether it was."""
        if name == "vr_snapshot":
            self._take_snapshot()
        elif name != "vr_timeout":
            return False
        elif not self._others:
            self._advance_commit()
        elif self._is_primary:
            self._stalls += self._commit < self._last
            self._replicate()
        else:
            self._broadcast(VRStartViewChange(self._view))
            self._reset_timeout()
            self._count_timeout(self._node.id)
        return True

    def record_change(self, change: Any) -> None:
        """Add a change of the ShardStore to the report on the current entry. Only the store calls this."""
        if self._changes is None:
            raise RuntimeError(
                f"{self._node.id} changed its ShardStore outside apply(), so the other replicas would not "
                "make that change. Submit an entry to the log, and change the store when it is applied."
            )
        self._changes.append(change)

    def __repr__(self) -> str:
        role = "primary" if self._is_primary else "backup" if self._is_normal else "view change"
        return f"ReplicatedLog({role}, view={self._view}, applied={self._commit}, last={self._last})"

    # -- normal operation (section 4.1), with batching (section 6.2) --------------------------------

    @property
    def _primary(self) -> NodeId:
        return self._replicas[self._view % len(self._replicas)]

    @property
    def _is_normal(self) -> bool:
        return self._normal_view == self._view

    @property
    def _is_primary(self) -> bool:
        return self._is_normal and self._primary == self._node.id

    @property
    def _last(self) -> int:
        return self._snapshot.index + len(self._entries)

    def _dispatch(self, source: NodeId, message: Any) -> None:
        match message:
            case VRPrepare(_, after, entries, commit):
                self._on_prepare(after, entries, commit)
            case VRCommit(_, commit):
                self._on_prepare(commit, (), commit)
            case VRPrepareOk(_, last) if self._is_primary and last > self._acknowledged[source]:
                self._acknowledged[source] = last
                self._advance_commit()
            case VRStartViewChange():
                self._count_timeout(source)
            case VRDoViewChange() if not self._is_normal:
                self._on_offer(source, message)
            case VRGetState() if self._is_primary:
                self._node.send(source, VRStartView(self._view, self._snapshot, self._entries, self._commit))
            case VRStartView():
                self._on_start_view(message)

    def _lead(self) -> None:
        self._acknowledged = dict.fromkeys(self._others, 0)
        self._inherited = self._sent = self._last
        self._stalls = 0

    def _replicate(self) -> None:
        """Send the uncommitted entries as one batch, or else a heartbeat."""
        self._sent, first = self._last, self._snapshot.index
        if not self._others:
            self._node.set_timer("vr_timeout", VR_SINGLE_REPLICA_MS)
            return
        for backup, acknowledged in self._acknowledged.items():
            if self._commit == self._last:
                self._node.send(backup, VRCommit(self._view, self._commit))
            else:
                after = max(first, min(acknowledged, self._commit), self._commit - VR_OVERLAP)
                self._node.send(
                    backup, VRPrepare(self._view, after, self._entries[after - first :], self._commit)
                )
        self._node.set_timer("vr_timeout", VR_HEARTBEAT_MS)

    def _on_prepare(self, after: int, entries: tuple[Any, ...], commit: int) -> None:
        self._timed_out.clear()
        self._reset_timeout()
        if not self._is_normal or after > self._last:
            self._node.send(self._primary, VRGetState(self._view))
            return
        if new := entries[self._last - after :]:
            self._entries += new
            self._node.storage.save(vr_entries=self._entries)
        if entries:
            self._node.send(self._primary, VRPrepareOk(self._view, self._last))
        self._apply_up_to(commit)

    def _advance_commit(self) -> None:
        commit = sorted([self._last, *self._acknowledged.values()])[-self._majority]
        if commit > self._commit:
            self._stalls = 0
            self._apply_up_to(commit)
            if self._sent <= self._commit < self._last:
                self._replicate()

    # -- view changes (section 4.2) and state transfer (section 5.2) --------------------------------

    def _reset_timeout(self) -> None:
        self._node.set_timer("vr_timeout", *VR_TIMEOUT_MS)

    def _broadcast(self, message: Any) -> None:
        for replica in self._others:
            self._node.send(replica, message)

    def _count_timeout(self, replica: NodeId) -> None:
        self._timed_out.add(replica)
        if self._node.id in self._timed_out and len(self._timed_out) >= self._majority:
            self._enter_view(self._view + 1, offer=True)

    def _enter_view(self, view: int, *, offer: bool) -> None:
        self._view, self._timed_out, self._offers = view, set(), {}
        self._node.storage.save(vr_view=view)
        self._reset_timeout()
        if offer and self._primary != self._node.id:
            self._node.send(self._primary, self._offer())

    def _offer(self) -> VRDoViewChange:
        return VRDoViewChange(self._view, self._normal_view, self._snapshot, self._entries, self._commit)

    def _on_offer(self, source: NodeId, offer: VRDoViewChange) -> None:
        self._offers[source] = offer
        offers = [self._offer(), *self._offers.values()]
        if len(offers) < self._majority:
            return
        best = max(offers, key=lambda one: (one.normal_view, one.snapshot.index + len(one.entries)))
        commit = max(best.snapshot.index, *(one.commit for one in offers))
        self._adopt(best.snapshot, best.entries)
        self._broadcast(VRStartView(self._view, self._snapshot, self._entries, commit))
        self._node.set_timer("vr_timeout", VR_HEARTBEAT_MS)
        self._apply_up_to(commit)

    def _on_start_view(self, start: VRStartView) -> None:
        self._timed_out.clear()
        self._reset_timeout()
        if not self._is_normal or start.snapshot.index + len(start.entries) > self._last:
            self._adopt(start.snapshot, start.entries)
        self._node.send(self._primary, VRPrepareOk(self._view, self._last))
        self._apply_up_to(start.commit)

    def _adopt(self, snapshot: LogSnapshot, entries: tuple[Any, ...]) -> None:
        """Replace the log with one that has every committed entry, and resume normal operation."""
        is_ahead = snapshot.index > self._commit
        if is_ahead:
            self._snapshot, self._entries, self._commit = snapshot, entries, snapshot.index
        else:
            gap = snapshot.index - self._snapshot.index
            self._entries = self._entries[:gap] + entries if gap >= 0 else entries[-gap:]
        self._normal_view, self._offers = self._view, {}
        self._node.storage.save(
            vr_normal_view=self._view, vr_snapshot=self._snapshot, vr_entries=self._entries
        )
        self._lead()
        if is_ahead:
            self._restore()

    # -- the state machine, and snapshots (section 5.1) ----------------------------------------------

    def _apply_up_to(self, commit: int) -> None:
        while self._commit < commit:
            index = self._commit + 1
            self._apply(index, self._entries[index - self._snapshot.index - 1])
            self._commit = index
            if index % SNAPSHOT_ENTRIES == 0:
                self._take_snapshot()
            elif index == self._snapshot.index + 1:
                self._node.set_timer("vr_snapshot", SNAPSHOT_MS)

    def _apply(self, index: int, entry: Any) -> None:
        """Apply an entry. Its report precedes its effects in the trace, so a crash cannot hide it."""
        position, self._changes = effect_count(self._node), []
        try:
            self._machine.apply(index, entry)
        except Exception:
            trace_report(self._node, "failed apply", index, VRFailedApply(index, entry), position=position)
            raise
        report, self._changes = ApplyReport(index, entry, tuple(self._changes)), None
        trace_report(self._node, "log report", index, report, position=position)

    def _take_snapshot(self) -> None:
        if self._commit > self._snapshot.index:
            state = plain(self._machine.snapshot(), "the result of snapshot()")
            self._entries = self._entries[self._commit - self._snapshot.index :]
            self._snapshot = LogSnapshot(self._commit, state)
            self._node.storage.save(vr_snapshot=self._snapshot, vr_entries=self._entries)

    def _restore(self) -> None:
        self._machine.restore(self._snapshot.state)
        if self._machine.snapshot() != self._snapshot.state:
            raise ValueError(
                f"{self._node.id} restored the snapshot of index {self._snapshot.index}, but snapshot() then "
                "returned something else. restore() must replace all replicated state, and snapshot() must "
                "return equal values for equal states."
            )


def _last_position(node: NodeId, storage: Mapping[str, Any]) -> tuple[str, int]:
    snapshot = storage.get("vr_snapshot", LogSnapshot())
    return group_of(node), snapshot.index + len(storage.get("vr_entries", ()))


# Reports and the debugger show which entries a server submits and applies, and not the log's own work.
Background(
    log=ReplicatedLog,
    messages=VR_MESSAGES,
    report=ApplyReport,
    prefix="vr_",
    entries="vr_entries",
    snapshot="vr_snapshot",
    position=_last_position,
).declare()
