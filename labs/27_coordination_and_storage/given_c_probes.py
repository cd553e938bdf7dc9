"""Masters through which the checks of lab 27c call single methods. You do not need to read this file."""

from __future__ import annotations

from typing import Any

from given_c_api import Clone
from given_c_master import CloningMaster, GfsMaster

from labkit import NodeId, message


@message
class CallPrepareLease:
    handle: str
    servers: tuple[str, ...]

    __label__ = "prepare_lease\n{0.handle}"


@message
class CalledGrantLease:
    handle: str
    version: int
    servers: tuple[str, ...]

    __label__ = "grant_lease\nversion {0.version}"


@message
class CallIsCurrent:
    handle: str
    versions: tuple[int, ...]

    __label__ = "is_current?\n{0.versions}"


@message
class CurrentVersions:
    versions: tuple[int, ...]

    __label__ = "current:\n{0.versions}"


@message
class CallPlanClones:
    replicas: tuple[tuple[str, tuple[str, ...]], ...]
    racks: tuple[tuple[str, str], ...]
    goal: int
    limit: int

    __label__ = "plan_clones\nlimit {0.limit}"


@message
class PlannedClones:
    clones: tuple[Clone, ...]

    def __label__(self) -> str:
        return "\n".join(f"{clone.source} to {clone.target}" for clone in self.clones) or "no clones"


class ChunkVersionProbe(GfsMaster):
    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case CallPrepareLease(handle, servers):
                self.prepare_lease(handle, servers)
            case CallIsCurrent(handle, versions):
                self.send(
                    source, CurrentVersions(tuple(one for one in versions if self.is_current(handle, one)))
                )
            case _:
                self.on_version_recorded(source, message)

    def grant_lease(self, handle: str, version: int, servers: tuple[str, ...]) -> None:
        self.send("check", CalledGrantLease(handle, version, tuple(sorted(servers))))


class ClonePlanProbe(CloningMaster):
    def on_message(self, source: NodeId, message: Any) -> None:
        plan = self.plan_clones(dict(message.replicas), dict(message.racks), message.goal, message.limit)
        if not isinstance(plan, list | tuple) or not all(isinstance(one, Clone) for one in plan):
            raise TypeError(f"plan_clones returned {plan!r}; return a list of Clone objects")
        self.send(source, PlannedClones(tuple(plan)))
