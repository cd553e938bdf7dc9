"""A table for the replica comparison: the shards' owners in each configuration, and their copies."""

from __future__ import annotations

from collections.abc import Sequence
from types import SimpleNamespace
from typing import Any

from given import CONTROLLER, SHARDS, GroupId, StoreChange, group_of

from checks.monitor import Monitor
from labkit import System
from labkit.testing import Cell, Table

CONFIGS_SHOWN = 4


def shard_table(system: System, rows: Sequence[tuple[Any, ...]], _what: str = "") -> list[Table]:
    """Return the latest configurations, and the shards in each group's store, after these rows of a trace.

    A shard is marked unless its latest owner holds the only copy.
    """
    run: Any = SimpleNamespace(system=system, trace=SimpleNamespace(rows=rows), fault_details={})
    monitor = Monitor(run, given_log=False)
    monitor.scan()
    configs, shards = monitor.configs[1:][-CONFIGS_SHOWN:], range(SHARDS)
    if not configs:
        return []
    latest = {(group, change.shard): change for group, change in monitor.changes}
    groups = [group for group in dict.fromkeys(map(group_of, system.node_ids)) if group != CONTROLLER]
    owners = [
        (f"owner in config {config.number}", [Cell(owner or "-", owner or "") for owner in config.shards])
        for config in configs
    ]
    stores = [(f"{group} holds", [_copy(group, latest.get((group, s))) for s in shards]) for group in groups]
    holders = [[group for group in groups if shard in monitor.holdings[group]] for shard in shards]
    moving = [shard for shard in shards if groups and holders[shard] != [configs[-1].shards[shard]]]
    note = "vN is a copy after N writes" + "; ≠ marks a shard that is not only at its owner" * bool(moving)
    return [Table("shards", ["shard", *map(str, shards)], [*owners, *stores], moving, note)]


def _copy(group: GroupId, change: StoreChange | None) -> Cell:
    """Describe a group's copy of a shard, given the last change that the group made to it."""
    if change is None:
        return Cell()
    if change.kind == "delete":
        return Cell("deleted", detail=f"deleted after {change.version} writes")
    return Cell(f"v{change.version}", group, f"last change: {change}")
