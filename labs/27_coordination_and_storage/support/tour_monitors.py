"""The state that the tours show. It comes from the given code and the messages, so it fits any solution.

A cluster has its own copies of the message classes, so messages are recognized by name.
"""

from __future__ import annotations

from typing import Any
from weakref import WeakKeyDictionary

from given_a_api import LOCK_PATHS, ZOOKEEPER
from given_a_files import FILE_STORE
from given_b_database import DATABASE
from given_b_read_leases import LongTermDatabase
from given_c_api import GFS_MASTER

from labkit import Cluster, NodeId, Operation
from support.file_system_demos import CHUNK, letters

States = dict[NodeId, dict[str, Any]]

LOCK, FILE = LOCK_PATHS[0], "report"
KEY = "x"
CHUNKSERVERS = ("cs1", "cs2", "cs3", "cs4")
TERM_MS = LongTermDatabase.term_ms


# -- part a: locks ---------------------------------------------------------------------------------


def lock_states(cluster: Cluster) -> States:
    """Return the lock's queue, each worker's session and results, and what the store has accepted."""
    zookeeper = cluster.observe(ZOOKEEPER)
    paths = [path for path in sorted(zookeeper.get("znodes", {})) if path.startswith(f"{LOCK}/")]
    found: States = {
        id: {"token": "none", "lines": None, "write": "none"} for id in cluster.system.client_ids
    }
    for session, status in sorted(zookeeper.get("sessions", {}).items()):
        worker = session.partition(".")[0]
        found[worker].setdefault("first_session", status)
    found[ZOOKEEPER] = {"lock_znodes": tuple(path.removeprefix(f"{LOCK}/") for path in paths)}
    found[FILE_STORE] = {"fence": "none", "lines": ()}
    ended = [call for call in cluster.history if call.outcome == "ok" and call.key in (LOCK, FILE)]
    for operation in sorted(ended, key=lambda operation: operation.returned_us or 0):
        _note_result(operation, found[operation.client], found[FILE_STORE])
    for id in (FILE_STORE, *cluster.system.client_ids):
        found[id]["lines"] = _file_text(found[id]["lines"])
    return found


def _file_text(lines: tuple[str, ...] | None) -> str:
    if lines is None:
        return "not read"
    return " ".join(map(str, lines)) or "empty"


def _note_result(operation: Operation, worker: dict[str, Any], store: dict[str, Any]) -> None:
    if operation.f == "acquire":
        worker["token"] = operation.result
    if operation.f == "write":
        worker["write"] = f"{operation.value} {operation.result}"
    if operation.f not in ("read", "write") or operation.result == "rejected":
        return
    if store["fence"] == "none" or worker["token"] > store["fence"]:
        store["fence"] = worker["token"]
    if operation.f == "read":
        store["lines"] = worker["lines"] = operation.result
    else:
        store["lines"] = (*worker["lines"], operation.value)


def show_locks(id: NodeId, _state: Any, show: Any) -> None:
    """Show the lock's queue, and one row for the store and for each worker."""
    if id == ZOOKEEPER:
        show.table("lock_znodes", f"znodes under {LOCK}")
        return
    show.field("lines", "file")
    if id == FILE_STORE:
        show.field("fence", "highest token seen")
    else:
        show.field("token")
        show.field("first_session", "first session")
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


_LEASES: WeakKeyDictionary[Cluster, tuple[dict[str, int], NodeId | None, int]] = WeakKeyDictionary()
"""For each cluster: how far its events have been read, the primary, and the version of its lease."""


def latest_primary(cluster: Cluster) -> NodeId | None:
    """Return the chunkserver with the latest lease, unless it has crashed or the version has changed."""
    positions, primary, version = _LEASES.get(cluster, ({}, None, 0))
    for event in cluster.unread_events(positions):
        match event.kind, type(event.data).__name__:
            case "deliver", "ChunkLease" if event.data.handle == CHUNK:
                primary, version = event.node, event.data.version
            case "deliver", "SetVersion" if event.data.handle == CHUNK and event.data.version > version:
                primary = None
            case "crash", _ if event.node == primary:
                primary = None
    _LEASES[cluster] = positions, primary, version
    return primary


def chunk_states(cluster: Cluster) -> States:
    """Return the master's list of replicas, and the file's first chunk on each chunkserver's disk."""
    found: States = {id: {"chunk_version": "none", "records": "none"} for id in cluster.system.node_ids}
    primary = latest_primary(cluster)
    for id, state in found.items():
        state["is_primary"] = id == primary
        if replica := dict(cluster.storage(id).get("replicas", ())).get(CHUNK):
            state |= {"chunk_version": replica.version, "records": " ".join(letters(replica.data)) or "none"}
    found[GFS_MASTER] = {"current": current_replicas(cluster) or "none"}
    return found


def show_chunks(id: NodeId, _state: Any, show: Any) -> None:
    """Show one row for the master and for each chunkserver."""
    if id == GFS_MASTER:
        show.field("current", "live, current replicas")
    elif id in CHUNKSERVERS:
        show.field("chunk_version", "version")
        show.field("records")
