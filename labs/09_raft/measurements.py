"""The measurements behind the charts and tables of lab 09. They run your own code."""

from __future__ import annotations

from typing import Any

from examples import elections, sent
from given import (
    SNAPSHOT_EVERY,
    AppendEntries,
    DurableRaft,
    LogRaft,
    MemberRaft,
    Raft,
    Role,
    ShopClient,
    SubmitReply,
    TransferClient,
    bytes_kept,
    members_in,
    sales,
)

from labkit import simulate
from labkit.testing import Trace

COMMANDS = 96
"""The cost of a command is measured over this many commands, or ten per client if that is more."""


def with_timeout(low_ms: int, high_ms: int) -> type[Raft]:
    """Return a Raft class that draws its election timeouts from this range."""

    class CustomTimeout(Raft):
        def restart_election_timer(self) -> None:
            self.set_timer("election", low_ms, high_ms)

    return CustomTimeout


def failover_time_ms(node: type[Raft], seed: int, *, crash: bool = False) -> float:
    """Isolate or crash the leader of five nodes after one second, and time the failover."""
    run = simulate(node, nodes=5, seed=seed, until_ms=1_000)
    won = elections(run.trace)
    if not won:
        return float("nan")
    if crash:
        run.crash(won[-1].node)
    else:
        run.isolate(won[-1].node)
    run.run_until(lambda: len(run.facts) > len(won), 6_000)
    return run.now_ms - 1_000


def elections_without_faults(node: type[Raft], seed: int) -> int:
    """Count the elections that five healthy nodes win in five seconds. A stable cluster needs one."""
    return len(elections(simulate(node, nodes=5, seed=seed, until_ms=5_000).trace))


def _workload(clients: int, commands: int) -> dict[str, list[tuple[str, None, Any]]]:
    return {
        f"till{client:02}": [("submit", None, f"{client}.{n}") for n in range(commands // clients)]
        for client in range(clients)
    }


def _acknowledged(run: Any) -> int:
    return sum(op.outcome == "ok" for op in run.history)


def _serve(run: Any, commands: int) -> int:
    """Run until at least `commands` more are acknowledged or time is up, and return how many were."""
    before, deadline_ms = _acknowledged(run), run.now_ms + 2_000 + 100 * commands
    while _acknowledged(run) < before + commands and run.now_ms < deadline_ms and not run.violation:
        run.run(run.now_ms + 50)
    return _acknowledged(run) - before


def _under_load(node: type[Raft], clients: int, seed: int) -> tuple[Trace, int]:
    """Return the events and the number of commands of a period in which every client is busy."""
    commands = max(COMMANDS, 10 * clients)
    work = _workload(clients, 3 * commands)
    run = simulate(
        node, nodes=5, client=ShopClient, workload=work, seed=seed, until_ms=0, events_max=300 * commands
    )
    _serve(run, clients)  # warm up: elect a leader, and let the clients find it
    start = len(run.trace)
    served = _serve(run, commands)
    return run.trace.last(len(run.trace) - start), max(1, served)


def messages_per_command(clients: int, seed: int) -> dict[str, float]:
    """Count the AppendEntries messages that carry entries, under a steady load."""
    trace, commands = _under_load(LogRaft, clients, seed)
    messages = sum(bool(event.data.entries) for event in sent(trace, AppendEntries))
    return {"clients": clients, "messages per command": messages / commands}


def writes_per_command(clients: int, seed: int) -> list[dict[str, object]]:
    """Count the nodes' disk writes and messages, under a steady load."""
    trace, commands = _under_load(DurableRaft, clients, seed)
    counts = {
        "your class": len(trace.of_kind("save")),
        "one write per message": sum(event.node.startswith("n") for event in trace.of_kind("send")),
    }
    return [
        {"clients": clients, "policy": policy, "writes per command": count / commands}
        for policy, count in counts.items()
    ]


def with_crashes(node: type[Raft], seed: int) -> Any:
    """Run six clients, and crash the leader inside a handler whenever a snapshot is nearly due."""

    def crash_leader(run: Any, time_ms: int) -> None:
        for id in run.system.node_ids:
            run.restart(id)
            state = run.observe(id)
            due = state["snapshot"].last_included_index + SNAPSHOT_EVERY - 1
            if state["last_applied"] >= due and state["role"] is Role.LEADER:
                run.crash_within(id, 1 + (5 * time_ms + seed) % 8)

    def script(run: Any) -> None:
        for time_ms in range(200, 6_000, 6):
            run.at(time_ms, crash_leader, run, time_ms)

    work = {f"till{n}": sales(100, first=n) for n in range(1, 7)}
    return simulate(node, nodes=3, client=ShopClient, workload=work, seed=seed, script=script, until_ms=7_000)


def disk_bytes(node: type[Raft], commands: int, seed: int) -> int:
    """Return the peak disk usage of a node: the longest log that was saved, and a snapshot."""
    work = {"till": sales(commands)}
    run = simulate(node, nodes=3, client=ShopClient, workload=work, seed=seed, until_ms=400 + 40 * commands)
    longest = max((event.data.get("log", ()) for event in run.trace.of_kind("save")), key=len, default=())
    return max(bytes_kept({**run.observe(id), "log": longest}) for id in run.system.node_ids)


def term_after(node: type[Raft], seconds: int, seed: int) -> int:
    """Isolate a follower for `seconds`, and return its term at the end."""
    run = simulate(node, nodes=5, seed=seed, until_ms=500)
    follower = "n4" if run.observe("n5")["role"] is Role.LEADER else "n5"
    run.isolate(follower)
    run.run(500 + 1_000 * seconds)
    return int(run.observe(follower)["current_term"])


def time_to_add(down: int, commands: int, seed: int) -> dict[str, float]:
    """Fill the log, crash `down` followers, and time the entry that adds s1."""
    nodes = dict.fromkeys(("n1", "n2", "n3", "s1"), "MemberRaft")
    work = _workload(4, commands)
    work["owner"] = [("submit", None, ("members", *nodes))]
    run = simulate(
        MemberRaft, nodes, client=ShopClient, workload=work, seed=seed, delay_ms=(5, 10), until_ms=0
    )
    run.isolate("owner")
    run.run(4_000)
    followers = [id for id in nodes if run.observe(id).get("role") is not Role.LEADER]
    for id in followers[:down]:
        run.crash(id)
    run.heal()
    run.run(5_600)
    appended = [e.time_us for e in sent(run.trace, AppendEntries) if any(map(members_in, e.data.entries))]
    committed = [e.time_us for e in sent(run.trace, SubmitReply) if e.peer == "owner" and e.data.index]
    end_us = min(committed, default=run.now_us)  # an uncommitted entry has waited until now
    time_ms = (end_us - min(appended, default=end_us)) / 1000
    return {"log length": commands, "members down": down, "time to commit (ms)": time_ms}


def transfer_under_load(node: type[Raft], seed: int, delay_ms: tuple[float, float], clients: int = 4) -> Any:
    """Run busy clients for one second, until an administrator requests a transfer to a follower."""
    for target in ("n2", "n3"):
        work = _workload(clients, 900 * clients) | {"office": [("transfer", None, target)]}
        run = simulate(
            node,
            nodes=5,
            client=TransferClient,
            workload=work,
            seed=seed,
            script=lambda run: run.isolate("office"),  # it retries after one second
            delay_ms=delay_ms,
            until_ms=999,
        )
        if run.observe(target).get("role") is not Role.LEADER:
            break
    run.heal()
    return run


def transfer_time_ms(node: type[Raft], seed: int) -> float:
    """Time a transfer under load. Return infinity if two requests do not produce a new leader."""
    run = transfer_under_load(node, seed, (10, 20), clients=12)
    while run.now_ms < 2_500 and not run.violation:
        run.run(run.now_ms + 400)
        for event in elections(run.trace):
            if event.time_us > 1_000_000:
                return float(event.time_us / 1000 - 1_000)
    return float("inf")
