"""The worked examples in the notes for lab 10, from runs of the reference solution."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from grading.authoring.notes import Picture, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.testing import LocalProgram, NodeHarness

PEERS = ("n2", "n3")
CLIENTS = ("ana", "ben")


def _leader(program: LocalProgram, role: str) -> NodeHarness:
    """Return n1 as the new leader of term 2. Its first entry, from term 1, sets x to a."""
    given = SimpleNamespace(**program.namespace)
    storage = {"current_term": 1, "log": (given.LogEntry(1, ("ben", 1, "put", "x", "a")),)}
    node = node_harness(program, role, "n1", peers=PEERS, clients=CLIENTS, storage=storage)
    node.fire("election")
    node.deliver("n2", given.RequestVoteReply(2, True))
    return node


def _reaction(node: NodeHarness, source: str, message: Any) -> str:
    """Deliver a message, and describe the replies that the node sends."""
    already_sent = len(node.sent)
    node.deliver(source, message)
    actions = []
    for receiver, sent in node.sent[already_sent:]:
        if receiver in CLIENTS:
            client = receiver.title()
            actions.append(f'returns "{sent.result}" to {client}' if sent.done else f"refuses {client}")
    return ", ".join(actions)


def duplicates(program: LocalProgram) -> str:
    """Apply a log with a retry and a delayed copy of one compare-and-swap."""
    given = SimpleNamespace(**program.namespace)
    node = node_harness(program, "Store", "n1", peers=PEERS, clients=CLIENTS)
    swap = ("ana", 1, "cas", "x", ("a", "b")), "if x is a, set it to b"
    log = [
        (("ben", 1, "put", "x", "a"), "set x to a"),
        swap,
        (("ben", 2, "put", "x", "a"), "set x to a"),
        swap,
        (("ana", 2, "get", "x", None), "get x"),
        swap,
    ]
    entries = tuple(given.LogEntry(1, command) for command, _ in log)
    rows = []
    for index, ((client, number, *_), operation) in enumerate(log, 1):
        node.deliver("n2", given.AppendEntries(1, "n2", 0, 0, entries, index))
        state = node.observe()
        session = ", ".join(map(str, dict(state["sessions"]).get("ana", ())))
        request = f"{client.title()} {number}: {operation}"
        rows.append([index, request, state["last_result"] or "", session, dict(state["data"])["x"]])
    assert [row[-1] for row in rows] == list("abaaaa")
    return table(["index", "request", "result", "Ana's session afterwards", "x afterwards"], rows)


def _request_label(request: Any) -> str:
    return "get x" if request.f == "get" else f"{request.f} {request.value}"


def _reply_label(reply: Any) -> str:
    assert reply.done
    return f"x = {reply.result}" if reply.result else "done"


def _cluster(program: LocalProgram, role: str) -> ScriptedRun:
    """Start three nodes, and elect n1."""
    run = ScriptedRun(
        program,
        dict.fromkeys(("n1", *PEERS), role) | dict.fromkeys(CLIENTS, "Clerk"),
        clients="ana ben",
        labels={
            "Request": _request_label,
            "Reply": _reply_label,
            "AppendEntries": "entry",
            "AppendEntriesReply": "ok",
            "RequestVote": "vote?",
            "RequestVoteReply": lambda reply: "yes" if reply.vote_granted else "no",
            "Ping": "Ping {0.round}",
            "Pong": "Pong {0.round}",
        },
    )
    if role == "LeaseStore":
        run.fire("n1 n2 n3", "promise")
    run.fire("n1", "election")
    run.round_trip("RequestVote", "RequestVoteReply", "n1", "n2 n3")
    run.round_trip("AppendEntries", "AppendEntriesReply", "n1", "n2 n3")
    return run


def _commit_request(run: ScriptedRun, client: str, leader: str, followers: str) -> None:
    run.deliver("Request", client, leader)
    run.round_trip("AppendEntries", "AppendEntriesReply", leader, followers)


def _with_value(program: LocalProgram, role: str, value: str) -> ScriptedRun:
    """Return a cluster in which n1 has committed a put of x."""
    run = _cluster(program, role)
    run.invoke("ana", "put", "x", value)
    _commit_request(run, "ana", "n1", "n2 n3")
    run.deliver("Reply", "n1", "ana")
    return run


def _retried_append(program: LocalProgram, role: str) -> ScriptedRun:
    run = _cluster(program, role)
    run.start_picture("ana n1 n2")
    run.invoke("ana", "append", "x", "a")
    request = run.nodes["ana"].sent_to("n1")
    _commit_request(run, "ana", "n1", "n2")
    run.note("n1", "entry 1: x = a")
    run.lose("Reply", "n1", "ana")
    run.wait(width=1.5)
    run.send("ana", "n1", request)
    run.note("ana", "no reply: retries")
    _commit_request(run, "ana", "n1", "n2")
    run.deliver("Reply", "n1", "ana")
    return run


def executed_twice(program: LocalProgram) -> Picture:
    """A lost reply makes a store without sessions append twice."""
    assert dict(_retried_append(program, "Store").state("n1")["data"]) == {"x": "a"}
    run = _retried_append(program, "NaiveStore")
    assert dict(run.state("n1")["data"]) == {"x": "aa"}
    run.note("n1", "entry 2: x = aa", is_violation=True)
    return run.picture(
        "Without sessions, a retried request is executed twice",
        "The leader n1 commits Ana's append, but its reply is lost. Ana retries, and n1 commits and "
        "executes the append again.",
    )


def stale_leader(program: LocalProgram) -> Picture:
    """A deposed leader answers a read from its own state."""
    run = _with_value(program, "BlindStore", "old")
    run.start_picture("ana n1 n3 n2 ben")
    run.partition("ana n1")
    run.note("n1", "leads term 1")
    run.fire("n2", "election")
    run.lose("RequestVote", "n2", "n1")
    run.round_trip("RequestVote", "RequestVoteReply", "n2", "n3")
    run.note("n2", "leads term 2")
    run.invoke("ben", "put", "x", "new")
    run.send("ben", "n2", run.nodes["ben"].sent_to("n1"))
    _commit_request(run, "ben", "n2", "n3")
    (written,) = run.deliver("Reply", "n2", "ben")
    run.note("ben", "the put is complete")
    run.invoke("ana", "get", "x")
    (read,) = run.round_trip("Request", "Reply", "ana", "n1")
    assert (written.done, read.result) == (True, "old")
    run.note("n1", "still believes\nthat it leads")
    run.note("ana", "a stale read", is_violation=True)
    return run.picture(
        "A leader that reads its own state may already have been replaced",
        "n2 wins term 2 with n3, and completes Ben's put. Ana then reads from n1, which has heard nothing, "
        "and gets the old value.",
    )


def confirmed_reads(program: LocalProgram) -> Picture:
    """A read that arrives during a round waits for the next one."""
    run = _with_value(program, "IndexStore", "a")
    run.start_picture("ben ana n1 n2")
    run.invoke("ana", "get", "x")
    run.deliver("Request", "ana", "n1")
    run.note("n1", "records the\nread index")
    run.deliver("Ping", "n1", "n2")
    run.note("n2", "confirms before\nBen's get begins")
    run.invoke("ben", "get", "x")
    run.deliver("Request", "ben", "n1")
    run.deliver("Pong", "n2", "n1")
    assert [read.client for read in run.state("n1")["reads"]] == ["ben"]
    run.note("n1", "serves Ana,\nbut not Ben")
    run.deliver("Reply", "n1", "ana")
    run.round_trip("Ping", "Pong", "n1", "n2")
    run.deliver("Reply", "n1", "ben")
    return run.picture(
        "ReadIndex: a read waits for a round that started after it arrived",
        "Ana's get starts round 1, and Ben's later get starts round 2. The confirmation of round 1 lets "
        "n1 answer only Ana. It answers Ben when round 2 is confirmed.",
    )


def lease(program: LocalProgram) -> Picture:
    """Confirm a round after 60 ms, and read before and after the lease ends."""
    run = _with_value(program, "LeaseStore", "a")
    run.start_picture("ana n1 n2")
    run.wait(1000)
    run.fire("n1", "heartbeat")
    pinged = run.column
    run.note("n1", "sent at\n1000 ms")
    run.deliver("Ping", "n1", "n2")
    promised = run.column
    run.note("n2", "promises not to\nvote for 150 ms")
    run.wait(60, width=1)
    run.deliver("Pong", "n2", "n1")
    lease_end_ms = run.state("n1")["lease_until"]
    run.note("n1", f"1060: has a lease\nuntil {lease_end_ms:.0f}")
    run.wait(70)
    run.invoke("ana", "get", "x")
    run.round_trip("Request", "Reply", "ana", "n1")
    run.note("n1", "1130: replies\nat once")
    run.interval("n1", pinged, f"lease: 1000 to {lease_end_ms:.0f}")
    run.wait(20, width=0)
    run.fire("n2", "promise")
    run.interval("n2", promised, "promise: 1000 to 1150")
    run.note("n2", "1150: may vote again")
    run.wait(20, width=0)
    run.invoke("ana", "get", "x")
    run.deliver("Request", "ana", "n1")
    assert [read.client for read in run.state("n1")["reads"]] == ["ana"]
    assert lease_end_ms < run.nodes["n1"].now_us / 1000 < lease_end_ms + 60
    run.note("n1", "1170: no lease,\nso ReadIndex")
    run.lose("Ping", "n1", "n2")
    return run.picture(
        "A leader lease counts from the ping, and ends before the promise does",
        "n1 pings at 1000 ms. The reply at 1060 gives it a lease until 1136, and the promise of n2 lasts "
        "until 1150. n1 answers a read at 1130 at once, but starts a round for a read at 1170.",
    )


def covered_request(program: LocalProgram) -> str:
    """Install snapshots in which a waiting client's session is before, at and after its request."""
    given = SimpleNamespace(**program.namespace)
    rows = []
    for latest in (6, 7, 8):
        node = _leader(program, "SnapshotStore")
        node.deliver("ana", given.Request(7, "get", "x"))
        state = ("data", (("x", "b"),)), ("sessions", (("ana", latest, "a"),))
        install = given.lab09.InstallSnapshot(3, "n3", given.lab09.Snapshot(90, 3, state))
        rows.append([f'request {latest}, result "a"', _reaction(node, "n3", install)])
        assert node.sent_to("ana").done == (latest == 7)
    return table(["Ana's session in the snapshot", "the former leader"], rows)
