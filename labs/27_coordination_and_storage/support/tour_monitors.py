"""The state that the tours show. It comes from the given code and the messages, so it fits any solution.

A cluster has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from typing import Any

from given_a_api import LOCK_PATHS, ZOOKEEPER
from given_a_files import FILE_STORE
from given_b_database import DATABASE
from given_b_read_leases import LongTermDatabase
from given_c_api import GFS_MASTER

from labkit import Cluster, NodeId
from support.file_system_demos import CHUNK, letters

States = dict[NodeId, dict[str, Any]]

LOCK, FILE = LOCK_PATHS[0], "report"
KEY = "x"
TERM_MS = LongTermDatabase.term_ms


# -- part a: locks ---------------------------------------------------------------------------------


def lock_states(cluster: Cluster) -> States:
    """Return ZooKeeper's sessions and lock znodes, each worker's latest results, and the file."""
    zookeeper = cluster.observe(ZOOKEEPER)
    paths = [path for path in dict(zookeeper.get("znodes", ())) if path.startswith(f"{LOCK}/")]
    found: States = {
        id: {"token": "none", "lines": "none", "write": "none"} for id in cluster.system.client_ids
    }
    found[ZOOKEEPER] = {
        "lock_znodes": tuple(path.removeprefix(f"{LOCK}/") for path in paths),
        "session_status": dict(zookeeper.get("sessions", ())),
    }
    found[FILE_STORE] = {"report": ()}
    ended = [one for one in cluster.history if one.outcome == "ok" and one.key in (LOCK, FILE)]
    for one in sorted(ended, key=lambda one: one.returned_us or 0):
        worker = found[one.client]
        if one.f == "write" and one.result == "accepted":
            found[FILE_STORE] = {"report": (*worker["lines"], one.value)}
        elif one.f == "read" and one.result != "rejected":
            worker["lines"] = one.result
            found[FILE_STORE] = {"report": one.result}
        if one.f == "acquire":
            worker["token"] = one.result
        elif one.f == "write":
            worker["write"] = f"{one.value} {one.result}"
    return found


def show_locks(id: NodeId, _state: Any, show: Any) -> None:
    """Show the tables of ZooKeeper, and one row for the file and for each worker."""
    if id == ZOOKEEPER:
        show.table("lock_znodes", f"znodes under {LOCK}")
        show.table("session_status", "sessions")
    elif id == FILE_STORE:
        show.field("report", "file, as last read or written")
    else:
        show.field("token")
        show.field("lines", "last read")
        show.field("write", "last write")


# -- part b: caching -------------------------------------------------------------------------------


def lease_left_ms(cluster: Cluster, client: NodeId) -> float:
    """Return the real time until a term has passed since the client's last lease, or 0 if it gave it up."""
    now_ms, end_ms = cluster.now_ms * cluster.time_scale, 0.0
    for event in cluster.events_since(cluster.now_ms - TERM_MS):
        name = type(event.data).__name__
        if (event.kind, event.peer, name) == ("send", client, "LeasedValue"):
            end_ms = (event.time_us or 0) / 1000 + TERM_MS * cluster.time_scale
        elif (event.kind, event.peer, name) == ("deliver", client, "InvalidateAck"):
            end_ms = 0
    return max(0, end_ms - now_ms)


def cache_states(cluster: Cluster) -> States:
    """Return the database's value, and each client's lease and latest operation."""
    found: States = {DATABASE: {"stored": dict(cluster.storage(DATABASE).get("rows", ())).get(KEY, 0)}}
    for id in cluster.system.client_ids:
        left_ms = lease_left_ms(cluster, id)
        found[id] = {"lease_left": f"{left_ms / 1000:.1f} s" if left_ms else "none"}
    for one in cluster.history:
        if (one.f, one.key, one.outcome) == ("get", KEY, "ok"):
            found[one.client]["last_get"] = one.result
        elif (one.f, one.key) == ("put", KEY):
            status = "waiting" if one.returned_us is None else "done" if one.outcome == "ok" else "timed out"
            found[one.client]["last_put"] = f"{one.value} {status}"
    return found


def show_caches(id: NodeId, _state: Any, show: Any) -> None:
    """Show one row for the database and for each client."""
    if id == DATABASE:
        show.field("stored", f"value of {KEY}")
    else:
        show.field("lease_left", "lease left")
        show.field("last_get", "last get")
        show.field("last_put", "last put")


# -- part c: the file system -----------------------------------------------------------------------


def current_replicas(cluster: Cluster) -> tuple[NodeId, ...]:
    """Return the chunkservers that the master lists for the file's first chunk: the live and current ones."""
    return tuple(dict(cluster.observe(GFS_MASTER).get("locations", ())).get(CHUNK, ()))


def chunk_states(cluster: Cluster) -> States:
    """Return the master's list of replicas, and the file's first chunk on each chunkserver's disk."""
    found: States = {id: {"chunk_version": "none", "records": "none"} for id in cluster.system.node_ids}
    for id, state in found.items():
        if replica := dict(cluster.storage(id).get("replicas", ())).get(CHUNK):
            state |= {"chunk_version": replica.version, "records": " ".join(letters(replica.data)) or "none"}
    found[GFS_MASTER] = {"current": current_replicas(cluster) or "none"}
    return found


def show_chunks(id: NodeId, _state: Any, show: Any) -> None:
    """Show one row for the master and for each chunkserver."""
    if id == GFS_MASTER:
        show.field("current", "live, current replicas")
    else:
        show.field("chunk_version", "version")
        show.field("records")
