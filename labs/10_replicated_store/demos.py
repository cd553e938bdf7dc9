"""Small experiments behind the figures and predictions of lab 10. Most run your own code."""

from __future__ import annotations

from math import ceil
from types import SimpleNamespace
from typing import Any

from given import (
    CLOCK_RATIO,
    ELECTION_MS,
    READER,
    AppendEntries,
    AppendEntriesReply,
    Clerk,
    Command,
    CountingStore,
    IndexStore,
    LeaseStore,
    LogEntry,
    Ping,
    Pong,
    Reply,
    Request,
    RequestVoteReply,
    SnapshotStore,
    Store,
    _renumbered,
    lab09,
)

from labkit import History, Node, Operation, node_harness
from labkit.testing import Annotation, Event, LocalProgram, Outcome, Trace, scripted
from labkit.testing import reveal_from as reveal_from


def normal_write() -> Trace:
    """A client is redirected to the leader, which commits its command and replies."""
    request = Request(1, "append", "ana", "tea;")
    entry = LogEntry(1, ("ana", 1, "append", "ana", "tea;"))
    return scripted(
        ("ana", "n1", "n2", "n3"),
        [
            (0, "ana", "n2", request),
            (5, "n2", "ana", Reply(1, False, None, "n1")),
            (12, "ana", "n1", request),
            *((17, "n1", peer, AppendEntries(1, "n1", 0, 0, (entry,), 0)) for peer in ("n2", "n3")),
            (22, "n2", "n1", AppendEntriesReply(1, True, 1)),
            (24, "n3", "n1", AppendEntriesReply(1, True, 1)),
            (27, "n1", "ana", Reply(1, True, None, "n1")),
        ],
    )


def write_notes(event: Event) -> str | None:
    """Name the redirect and the commit."""
    match event.kind, event.data:
        case "send", Reply(done=False, leader_id=leader):
            return f"not the leader:\nredirects to {leader}"
        case "send", Reply():
            return "a majority has it:\napplies and replies"
    return None


def normal_read(*, lease: bool = False) -> Trace:
    """A read. ReadIndex confirms leadership after the request; a lease does so in advance."""
    ping_ms, request_ms, reply_ms = (0, 12, 17) if lease else (5, 0, 15)
    return scripted(
        ("reader", "n1", "n2", "n3"),
        [
            (request_ms, "reader", "n1", Request(1, "get", "door")),
            *((ping_ms, "n1", peer, Ping(1, "n1", 1)) for peer in ("n2", "n3")),
            (ping_ms + 5, "n2", "n1", Pong(1, 1)),
            (ping_ms + 7, "n3", "n1", Pong(1, 1)),
            (reply_ms, "n1", "reader", Reply(1, True, "code 1", "n1")),
        ],
    )


def read_notes(event: Event) -> str | None:
    """Name the leader's two steps of a ReadIndex read."""
    match event.kind, event.data:
        case "deliver", Request():
            return "picks the\nread index"
        case "send", Reply():
            return "a majority confirms:\nreads and replies"
    return None


def lease_read() -> Any:
    """A read under a lease, with a band for the time in which the leader may serve reads locally."""
    history = History([])
    history.annotations.append(Annotation(start_us=10_000, end_us=None, text="n1 may use its lease"))
    return SimpleNamespace(trace=normal_read(lease=True), history=history)


def lease_notes(event: Event) -> str | None:
    """Name the peers' promises and the local read."""
    match event.kind, event.data:
        case "deliver", Ping():
            return f"grants no vote\nfor {ELECTION_MS[0]} ms"
        case "deliver", Request():
            return "reads locally"
    return None


def history_of_key(run: Any, key: str) -> Any:
    """Return the history of one key. A history is linearizable exactly if that of each key is."""
    if run.violation:
        return run.history
    return History(list(_renumbered([op for op in run.history if op.key == key])))


def stale_reads(run: Any) -> list[Operation]:
    """Return the gets that missed a put which had completed before they started (one writer)."""
    puts = [op for op in run.history if op.f == "put"]
    values = [None, *(put.value for put in puts)]
    return [
        op
        for op in run.history
        if op.f == "get" and op.outcome == "ok"
        if any(put.outcome == "ok" and put.returned < op.invoked for put in puts[values.index(op.result) :])
    ]


def partitioned_reader(run: Any) -> Outcome:
    """Classify what the reader on the old leader's side saw."""
    done = [op for op in run.history if op.outcome == "ok"]
    puts = [op for op in done if op.f == "put"]
    spans = [
        sum(get.invoked < put.invoked and put.returned < get.returned for put in puts)
        for get in done
        if get.client == READER
    ]
    stale, longest = len(stale_reads(run)), max(spans, default=0)
    detail = f"Stale reads: {stale}. Writes that started and completed during its longest read: {longest}."
    return "stale" if stale else "waits" if longest > 1 else "fresh", detail


def percentile(values: list[float], percent: float) -> float:
    """Return the smallest value that `percent` % of the values do not exceed, or 0 if there are none."""
    return sorted(values)[ceil(len(values) * percent / 100) - 1] if values else 0


def current_leader(cluster: Any) -> str:
    """Return the leader with the highest term among real processes, or n1 if there is none."""
    views = {node: cluster.observe(node) for node in cluster.system.node_ids}
    leaders = [node for node, view in views.items() if getattr(view.get("role"), "name", "") == "LEADER"]
    return max(leaders, key=lambda node: views[node]["current_term"], default="n1")


async def progress(cluster: Any, count: int, *clients: str) -> None:
    """Wait until these clients (by default, all) finish `count` more operations, or run out of them."""
    names = clients or cluster.system.client_ids

    def finished() -> int:
        return sum(op.client in names and op.returned_us is not None for op in cluster.history)

    target = min(finished() + count, sum(len(cluster.system.calls(name)) for name in names))
    await cluster.until(lambda: finished() >= target, timeout_s=90)


def _follower(role: type[Node], **storage: Any) -> Any:
    disk = {"current_term": 1, **storage}
    program = LocalProgram.of(role)
    return node_harness(program, role.__name__, "n1", peers=("n2", "n3"), clients=("ana", "ben"), storage=disk)


def _leader(role: type[Node], *commands: Command) -> Any:
    """n1, elected in term 2, with these commands from term 1 in its log."""
    node = _follower(role, log=tuple(LogEntry(1, command) for command in commands))
    node.fire("election")
    node.deliver("n2", RequestVoteReply(2, True))
    return node


def duplicate_cas() -> Outcome:
    """Apply the same successful compare-and-swap twice."""
    node, cas = _follower(Store), LogEntry(1, ("ana", 7, "cas", "x", ("a", "b")))
    put = LogEntry(1, ("ben", 1, "put", "x", "a"))
    node.deliver("n3", AppendEntries(1, "n3", 0, 0, (put, cas, cas), 3))
    result = node.observe()["last_result"]
    return {True: "true", False: "false"}.get(
        result, "error"
    ), f"For the duplicate, execute returned {result}."


def round_in_flight() -> Outcome:
    """Ben's read arrives while the round for Ana's read is in flight."""
    node = _leader(IndexStore)
    node.deliver("n2", AppendEntriesReply(2, True, 1))
    node.deliver("ana", Request(1, "get", "x"))
    first = node.sent_to("n2", Ping).round
    node.deliver("ben", Request(1, "get", "x"))
    node.deliver("n2", Pong(2, first))
    served = [client for client in ("ana", "ben") if node.all_sent_to(client, Reply)]
    detail = (
        f"Ana's read started round {first}, and Ben's arrived while it was in flight. "
        f"When the round was confirmed, the leader replied to {' and '.join(map(str.title, served)) or 'nobody'}."
    )
    return "yes" if "ben" in served else "no", detail


def lease_start() -> Outcome:
    """A round of pings takes 60 ms to be confirmed."""
    node = _leader(LeaseStore)
    node.pass_ms(1000)
    node.fire("heartbeat")
    node.pass_ms(60)
    node.deliver("n2", Pong(2, node.sent_to("n2", Ping).round))
    end = node.observe()["lease_until"]
    start = end - ELECTION_MS[0] / CLOCK_RATIO
    moments = {"sent": 1000, "midway": 1030, "confirmed": 1060}
    detail = f"The pings left at 1000 ms and were confirmed at 1060 ms. The lease ends at {end:.0f} ms."
    return min(moments, key=lambda name: abs(moments[name] - start)), detail


def _snapshot(index: int, term: int, *sessions: tuple[str, int, Any]) -> Any:
    return lab09.Snapshot(index, term, (("data", (("x", "b"),)), ("sessions", sessions)))


def skipped_entry() -> Outcome:
    """A snapshot covers the entry for Ana's request #7, once with and once without her command."""
    done = []
    for latest in (7, 6):
        node = _leader(SnapshotStore)
        node.deliver("ana", Request(7, "put", "x", "b"))
        node.deliver("n3", lab09.InstallSnapshot(3, "n3", _snapshot(90, 3, ("ana", latest, None))))
        done.append(node.sent_to("ana", Reply).done)
    first, second = ("a result" if is_done else "a refusal" for is_done in done)
    detail = f"Ana's request 7 got {first} when her session was at 7, and {second} when it was at 6."
    return "done" if all(done) else "depends" if any(done) else "retry", detail


def moved_entry() -> Outcome:
    """A new leader replaces Ana's entry, and commits a duplicate of her request right after it."""
    node = _leader(Store)
    node.deliver("ana", Request(7, "put", "x", "a"))
    entries = LogEntry(3, ("ben", 1, "put", "x", "b")), LogEntry(3, ("ana", 7, "put", "x", "a"))
    node.deliver("n3", AppendEntries(3, "n3", 0, 0, entries, 2))
    replies = node.all_sent_to("ana", Reply)
    done = {reply.done for reply in replies}
    return "both" if len(done) == 2 else "done" if True in done else "retry", f"Ana received {replies}."


def late_success() -> Outcome:
    """The reply to a client's first attempt arrives after its second attempt was refused."""
    client = node_harness(LocalProgram.of(Clerk), "Clerk", "ana", peers=("n1", "n2", "n3"))
    operation = client.invoke("get", "x")
    client.fire("patience")
    client.fire("pause")
    client.deliver("n2", Reply(1, False))
    client.deliver("n1", Reply(1, True, "a", "n1"))
    outcome = client.outcome(operation)
    detail = f"All attempts share one sequence number. The operation is {outcome or 'still pending'}."
    return "completes" if outcome else "ignores", detail


def lost_round() -> Outcome:
    """Only the second of two reads has its round confirmed."""
    node = _leader(IndexStore)
    node.deliver("n2", AppendEntriesReply(2, True, 1))
    for client in ("ana", "ben"):
        node.deliver(client, Request(1, "get", "x"))
    node.deliver("n2", Pong(2, node.sent_to("n2", Ping).round))
    served = " and ".join(client.title() for client in ("ana", "ben") if node.all_sent_to(client, Reply))
    outcome = {"Ben": "ben", "Ana and Ben": "both"}.get(served, "other")
    return outcome, f"The leader replied to {served or 'nobody'}."


def get_after_restore() -> Outcome:
    """A node restarts from a snapshot and applies a duplicate get, whose key has changed since."""
    node = _follower(CountingStore, snapshot=_snapshot(8, 1, ("ben", 4, "a"), ("ana", 4, None)), log=())
    node.deliver("n3", AppendEntries(1, "n3", 8, 1, (LogEntry(1, ("ben", 4, "get", "x", None)),), 9))
    view = node.observe()
    result = view["last_result"]
    detail = f"The data is {dict(view['data'])}, and the duplicate returned {result!r}."
    return result if result in ("a", "b") else "none", detail


def growing_store() -> Outcome:
    """A node applies 1,000 puts to new keys, eight at a time."""
    node, indexes = _follower(SnapshotStore), set()
    for last in range(0, 1000, 8):
        entries = tuple(LogEntry(1, ("ana", n, "put", f"key {n}", "a")) for n in range(last + 1, last + 9))
        node.deliver("n3", AppendEntries(1, "n3", last, min(last, 1), entries, last + 8))
        if "snapshot" in node.storage:
            indexes.add(node.storage["snapshot"].last_included_index)
    outcome = "few" if len(indexes) < 15 else "some" if len(indexes) <= 50 else "many"
    return outcome, f"The node took snapshots at the indexes {sorted(indexes)}."


def overtaken_request() -> Outcome:
    """A snapshot covers the entry for Ana's request #7, with her session before, at or after it."""
    done = {}
    for latest in (6, 7, 8):
        node = _leader(SnapshotStore)
        node.deliver("ana", Request(7, "put", "x", "b"))
        node.deliver("n3", lab09.InstallSnapshot(3, "n3", _snapshot(90, 3, ("ana", latest, None))))
        done[latest] = node.sent_to("ana", Reply).done
    detail = " ".join(f"Session at {n}: {'success' if ok else 'a refusal'}." for n, ok in done.items())
    return "done" if done[8] else "retry", detail
