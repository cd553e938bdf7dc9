"""The cards, messages and callouts in the pictures of the tours' steps."""

from __future__ import annotations

from typing import Any

from given_a_api import ZOOKEEPER, sequence_number
from given_a_files import FILE_STORE
from given_b_database import DATABASE
from given_c_api import GFS_MASTER

from labkit import NodeId, Operation
from labkit.testing import Event, Run, one_per_link
from support.file_system_demos import letters


def latest(run: Run, *names: str) -> list[Event]:
    """Return the last message of each of these classes on each link, which leaves out failed attempts."""
    return [send for name in names for send in one_per_link(reversed(run.sent(name)))]


# -- part a: locks ---------------------------------------------------------------------------------


def lock_card(id: NodeId, state: Any) -> dict[str, str]:
    """Return the texts on the card of the service, the store or a worker."""
    if id == ZOOKEEPER:
        names = [str(sequence_number(one)) if one[-10:].isdecimal() else one for one in state["lock_znodes"]]
        return {"lock_znodes": f"znodes: {', '.join(names) or 'none'}"}
    if id == FILE_STORE:
        return {"lines": f"file: {state['lines']}", "fence": f"token seen: {state['fence']}"}
    return {"token": "no token" if state["token"] == "none" else f"token {state['token']}"}


def lock_request(operation: Operation) -> tuple[str, str] | tuple[str, str, bool]:
    """Return a worker's call and its result, and True if the store rejected it."""
    result = operation.result
    if operation.f == "acquire":
        return "acquire", "has the lock"
    call = f"write {operation.value}" if operation.f == "write" else "read"
    if result == "rejected":
        return call, result, True
    return call, f"got [{', '.join(result)}]" if isinstance(result, tuple) else str(result)


def draw_queue(run: Run) -> None:
    """Draw the creation of both workers' znodes, c1's read and c2's watch."""
    packets = run.sent("ZkPacket")
    creates = {
        (one.data.session, one.data.xid) for one in packets if type(one.data.body).__name__ == "Create"
    }
    watches = [one for one in packets if one.node == "c2" and getattr(one.data.body, "watch", False)][:1]
    run.draw(one for one in packets if (one.data.session, one.data.xid) in creates)
    run.draw(watches + latest(run, "FencedRead", "FencedReply"), lanes=(FILE_STORE, "c1", ZOOKEEPER, "c2"))
    run.note(run.first("ok", at="c1"), "has the lock")
    for watch in watches:
        run.note(watch, "waits for its turn")


def draw_expiry(run: Run) -> None:
    """Draw the expiry of c1's session, and how c2 learns of it."""
    expiry = run.first("timer", at=ZOOKEEPER)
    run.draw(one_per_link(run.sent("WatchEvent")) + latest(run, "ZkPacket"), lanes=("c1", ZOOKEEPER, "c2"))
    run.timer(expiry, "no ping from c1")
    run.note(expiry, "c1's session expires")
    run.note(run.first("ok", at="c2"), "has the lock")


def draw_file_access(run: Run, request: str, note: str) -> None:
    """Draw the store's messages, with a `note` where a message of the class `request` arrives."""
    run.draw(run.sent("FencedRead", "FencedWrite", "FencedReply"), lanes=("c1", FILE_STORE, "c2"))
    run.note(run.first("deliver", request), note)


# -- part b: caching -------------------------------------------------------------------------------


def cache_card(id: NodeId, state: Any) -> dict[str, str]:
    """Return the texts on the database's card. A lease may end between two steps, so no card has it."""
    return {"stored": f"x = {state['stored']}"} if id == DATABASE else {}


def cache_request(operation: Operation) -> tuple[str, str]:
    """Return a client's call and its result."""
    if operation.f == "put":
        return f"put {operation.key} = {operation.value}", "done"
    return f"get {operation.key}", f"got {operation.result}"


def draw_leases(run: Run) -> None:
    """Draw the reads, and a write with its invalidation, without retries."""
    labels = {
        "LeasedValue": "value {0.value}\nand a lease",
        "Invalidate": "invalidate",
        "InvalidateAck": "ack",
    }
    run.draw(
        run.sent("DbRead", "DbValue", "LeasedValue"), lanes=("reader", DATABASE, "writer"), labels=labels
    )
    if writes := run.sent("DbWrite")[:1]:
        run.draw(writes + one_per_link(run.sent("Invalidate", "InvalidateAck", "DbWritten")))


# -- part c: the file system -----------------------------------------------------------------------


def chunk_card(id: NodeId, state: Any) -> dict[str, str]:
    """Return the texts on the card of the master or a chunkserver."""
    if id == GFS_MASTER:
        return {
            "current": "no chunk" if state["current"] == "none" else f"lists {' '.join(state['current'])}"
        }
    if state["chunk_version"] == "none":
        return {"records": "no replica"}
    return {
        "records": f"records: {state['records']}",
        "chunk_version": f"version {state['chunk_version']}",
        "primary": "primary" if state["is_primary"] else "",
    }


def chunk_request(operation: Operation) -> tuple[str, str]:
    """Return the client's call and its result."""
    if operation.f == "append":
        return f"append {operation.value}", "done"
    return "read", "got " + " ".join("".join(map(letters, operation.result or ())))


def draw_append(run: Run, record: str) -> None:
    """Draw the last lease, and the append that succeeded under it."""
    labels = {"RecordAppend": f"append {record}", "WriteChunk": f"write {record}", "ChunkWritten": "written"}
    run.draw(latest(run, "WriteChunk", "ChunkWritten"), labels=labels)
    for name in ("FindPrimary", "ChunkLease", "PrimaryFound", "RecordAppend", "AppendResult"):
        run.draw(run.sent(name)[-1:])


def draw_heartbeat(run: Run, server: NodeId, note: str) -> None:
    """Draw the first heartbeat that `server` sent in this step and the master received."""
    sends = {send.id: send for send in run.sent("ChunkReport") if send.node == server}
    for arrival in [one for one in run.events("deliver") if one.peer == server and one.id in sends][:1]:
        run.draw([sends[arrival.id]])
        run.note(arrival, note)
