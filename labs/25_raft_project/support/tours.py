"""The guided tour of project 25: logs that diverge and converge, and a power failure."""

from __future__ import annotations

from collections.abc import Sequence

from checks.limits import KeyValueModel

from labkit import Link, NodeId, Operation, System, Tour, Violation, check_linearizable
from labkit.figures import counted, duration, listed
from labkit.testing import Mark, Run, StepFailed, one_per_link
from support.tour_monitor import APPLIED, KEY, applied_commands, command_of, display, servers_of, states
from support.tour_pictures import card, draw_election, draw_refusal, draw_replication, draw_request, request

SERVERS = ("n1", "n2", "n3")
QUARTER_SPEED_PPM = -750_000
"""With this clock drift, a server lets another one start several elections before its own."""
VOTE_REQUESTS = 3
"""The stale server needs more than one election, because its term is behind."""


def explain(run: Run, violation: Violation) -> StepFailed | None:
    """Describe two commands that were applied at one index."""
    if not any(mark.fact == APPLIED for mark in violation.marks):
        return None
    first, second = violation.marks
    committed, rival = (command_of(run.cluster.trace[mark.row]) for mark in violation.marks)
    earlier = "it" if first.node == second.node else first.node
    return StepFailed(
        f"{second.node} applied {rival!r} at index {first.key}, where {earlier} had applied "
        f"{committed!r} before. A committed entry must never change or be lost.",
        marks=[
            first._replace(claim=f"applies {committed} at index {first.key}"),
            second._replace(claim=f"applies {rival} at index {second.key}"),
        ],
    )


raft = Tour(
    "raft_tour",
    "Raft on real processes",
    "Three processes run Raft with their timers at half speed, and two clients append letters to the key x. "
    "You will make the logs diverge, and then kill every server.",
    System.of(SERVERS, "Raft", client="KVClient", workload={"c1": [], "c2": []}),
    link=Link(delay_ms=(1, 5)),
    time_scale=2,
    derive=[applied_commands],
    explain=explain,
    shown=(*SERVERS, "c1", "c2"),
    heading="Servers",
    monitor=states,
    display=display,
    card=card,
    request=request,
    example=("get", KEY, None),
    operations={"get": (str, None), "put": (str, str), "append": (str, str)},
)


async def find_leader(run: Run, ids: Sequence[NodeId] = SERVERS) -> NodeId:
    """Wait until `ids` are in one term, and one of them leads it. Return that server."""

    def agreed_leader() -> NodeId | None:
        servers = servers_of(run.cluster)
        leaders = [id for id in ids if servers[id].role == "leader"]
        return leaders[0] if leaders and len({servers[id].term for id in ids}) == 1 else None

    return await run.until(agreed_leader, f"{listed(ids)} to agree on a leader")


async def applied(run: Run, command: str, ids: Sequence[NodeId] = SERVERS) -> int | None:
    """Wait until `ids` have applied this command at the same index, and return that index."""

    def common_index() -> int | None:
        servers = [servers_of(run.cluster)[id] for id in ids]
        indexes = {server.index_of(command) for server in servers}
        is_applied = all(server.has_applied(command) for server in servers)
        return indexes.pop() if is_applied and len(indexes) == 1 else None

    return await run.until(common_index, f"{listed(ids)} to apply {command!r}")


def expect_stranded(run: Run) -> None:
    """Fail if the old leader has confirmed or applied the append that it could not replicate."""
    server = servers_of(run.cluster)[run.old]
    run.expect(
        not run.stranded.is_done and not server.has_applied("append b"),
        f"{run.old} treated 'append b' as committed while it was cut off, so no other server has it.",
        marks=[Mark(run.old, "known_log", server.index_of("append b"))],
        checks=["25.2"],
    )


def expect_no_stale_leader(run: Run, voter: NodeId) -> None:
    """Fail if the old leader has sent an AppendEntries in this step before it received one."""
    events = [event for event in run.events("send", "deliver") if event.node == run.old]
    appends = [event for event in events if type(event.data).__name__ == "AppendEntries"]
    if not appends or appends[0].kind == "deliver":
        return
    raise StepFailed(
        f"{run.old} became the leader without the acknowledged 'append c' in its log. {voter} must recover "
        "that entry from its storage, and refuse a candidate whose log is less up-to-date than its own.",
        marks=[run.blame(appends[0], "leads without 'append c'")],
    )


async def let_stale_server_campaign(run: Run, voter: NodeId) -> None:
    """Run only the old leader and a restarted `voter`, whose election timer is slower, until one leads."""

    def has_campaigned() -> bool:
        arrivals = [event for event in run.events("deliver") if (event.peer, event.node) == (run.old, voter)]
        return len(arrivals) >= VOTE_REQUESTS

    for id in run.majority:
        run.cluster.crash(id)
    run.cluster.set_clock(voter, drift_ppm=QUARTER_SPEED_PPM)
    run.cluster.restart(run.old)
    run.cluster.restart(voter)
    try:
        await run.until(has_campaigned, f"{run.old} to ask {voter} for its vote")
        run.cluster.set_clock(voter, drift_ppm=0)
        await find_leader(run, (run.old, voter))
    finally:  # a stale leader is the cause of any invariant that it goes on to violate
        expect_no_stale_leader(run, voter)


async def read_all_appends(run: Run) -> Operation:
    """Get x after a restart, and fail unless the history is linearizable."""
    read = await run.call("c2", "get", KEY)
    run.expect(
        check_linearizable(run.cluster.history, KeyValueModel()),
        f"The clients appended a, c and b, and after the restart a get of x returned {read.result!r}. "
        "The history is not linearizable: no single copy of the store could have given these results.",
        checks=["25.3", "25.4"],
    )
    return read


@raft.step("Append a letter", checks=["25.1", "25.2"])
async def append(run: Run) -> str:
    await find_leader(run)
    operation = await run.call("c1", "append", KEY, "a")
    index = await applied(run, "append a")
    leader = await find_leader(run)
    draw_request(run, "c1", "a majority has it: commits")
    draw_replication(run, leader, index)
    run.draw(lanes=("c1", leader, *SERVERS))
    return (
        f"The servers elected {leader}, and c1's 'append a' took "
        f"{duration(run.latency_ms(operation))}. All three hold it at index {index}, "
        "and it is committed."
    )


@raft.step("Cut off the leader", checks=["25.1", "25.2"])
async def partition(run: Run) -> str:
    old = run.old = await find_leader(run)
    run.majority = [id for id in SERVERS if id != old]
    run.cluster.partition((old, "c1"), (*run.majority, "c2"))
    run.stranded = run.submit("c1", [("append", KEY, "b")])
    operation = await run.call("c2", "append", KEY, "c")
    run.committed_index = await applied(run, "append c", run.majority)
    new = await find_leader(run, run.majority)
    await run.until(lambda: any(event.peer == "c1" for event in run.events("deliver")), f"c1 to reach {old}")
    expect_stranded(run)
    index = servers_of(run.cluster)[old].index_of("append b")
    draw_election(run, new, servers_of(run.cluster)[new].term)
    draw_request(run, "c2", "2 of 3: commits")
    draw_replication(run, new, run.committed_index)
    draw_replication(run, old, index)
    run.draw(one_per_link(send for send in run.sent() if (send.node, send.peer) == ("c1", old)))
    run.draw(lanes=("c1", old, *(id for id in run.majority if id != new), new, "c2"))
    run.note(run.first("deliver", at=old, peer="c1"), "1 of 3: cannot commit")
    fate = f"put it at index {index} but cannot commit it" if index else "cannot commit it"
    return (
        f"{old} is cut off with c1, which keeps retrying 'append b': {old} {fate}. The other two servers "
        f"elected {new}, and committed c2's 'append c' after {duration(run.latency_ms(operation))}."
    )


@raft.step("Kill it, and heal the network", checks=["25.2", "25.4"])
async def kill(run: Run) -> str:
    expect_stranded(run)
    run.cluster.crash(run.old)
    run.cluster.heal()
    await run.finish(run.stranded)
    index = await applied(run, "append b", run.majority)
    leader = await find_leader(run, run.majority)
    draw_request(run, "c1", "commits the retry")
    draw_replication(run, leader, index)
    run.draw(lanes=("c1", leader, *run.majority, run.old))
    run.stale_index = servers_of(run.cluster)[run.old].index_of("append b")
    return (
        f"{run.old} (process {run.pid(run.old)}) was killed with SIGKILL, and c1's retry reached the "
        f"majority, which committed 'append b' at index {index}. "
        + (
            f"The last known log of {run.old} has it at index {run.stale_index}, from an older term."
            if run.stale_index
            else f"{run.old} never sent an entry for it, so its log shows none."
        )
    )


@raft.step("Let the stale server ask for votes", checks=["25.2", "25.3"])
async def restart(run: Run) -> str:
    voter = await find_leader(run, run.majority)
    (follower,) = set(run.majority) - {voter}
    await let_stale_server_campaign(run, voter)
    await read_all_appends(run)  # a leader without a no-op commits nothing until the next request
    run.cluster.restart(follower)
    await applied(run, "append c")
    await applied(run, "append b")
    draw_refusal(run, run.old, voter)
    draw_election(run, voter, servers_of(run.cluster)[voter].term)
    draw_replication(run, voter, run.committed_index)
    run.draw(lanes=(run.old, voter))
    repair = "has applied all three appends"
    if run.stale_index:
        entry = servers_of(run.cluster)[run.old].log[run.stale_index]
        repair = f"now has {entry.command!r} at index {run.stale_index}, like the others"
    return (
        f"You killed {listed(run.majority)}, and restarted {run.old} and {voter}: even with {voter}'s timers "
        f"slowed, {run.old} could not win an election with its stale log. Then {follower} restarted too, and "
        f"{run.old} {repair}."
    )


@raft.step("Kill all three servers", checks=["25.1"])
async def power_failure(run: Run) -> str:
    run.last_leader = await find_leader(run)
    for id in SERVERS:
        run.cluster.crash(id)
    run.draw([])
    return (
        f"Processes {listed(map(run.pid, SERVERS))} were killed, and every state machine was lost with them. "
        "Only the data that the servers saved to stable storage is left."
    )


@raft.step("Restart, and check the history", checks=["25.3", "25.4"])
async def check_history(run: Run) -> str:
    followers = [id for id in SERVERS if id != run.last_leader]
    for id in followers:
        run.cluster.restart(id)
    read = await read_all_appends(run)
    history = run.cluster.history
    run.cluster.restart(run.last_leader)
    await applied(run, "append b")
    leader = await find_leader(run)
    draw_election(run, leader, servers_of(run.cluster)[leader].term)
    draw_request(run, "c2", "has recovered every append")
    run.draw(lanes=("c2", leader, *followers, run.last_leader))
    return (
        f"The former followers, {listed(followers)}, restarted first, and with only their own storage they "
        f"answered a get of x with {read.result!r}. The history of {counted(len(history), 'operation')} is "
        "linearizable: no append was lost or executed twice."
    )
