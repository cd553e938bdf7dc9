"""The guided tour of project 26: a migration and a transaction, each interrupted by a leader's crash."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from checks.histories import judge_store, store_operations
from given import SHARDS, GroupId

from labkit import Link, NodeId, System, Tour, Violation
from labkit.figures import counted, duration, listed
from labkit.testing import Event, Mark, Run, StepFailed
from support import tour_pictures as pictures
from support.tour_monitor import CHANGES, display, monitor_of, states, store_changes
from support.traces import is_report, latest_leader

GROUPS = {"g1": ("g1a", "g1b", "g1c"), "g2": ("g2a", "g2b", "g2c")}
ROLES = {"ctla": "Controller"} | dict.fromkeys((*GROUPS["g1"], *GROUPS["g2"]), "ShardServer")
ACCOUNTS = tuple(f"a{shard}" for shard in range(SHARDS))
BALANCE, AMOUNT = 100, 30
SILENCE_MS = 1_500
"""How long the tour watches a migration or a transaction that cannot finish, in real time."""
SETTLING_S = 30


def explain(_run: Run, violation: Violation) -> StepFailed | None:
    """Describe replicas that have diverged."""
    if not any(mark.fact == CHANGES for mark in violation.marks):
        return None
    first, second = violation.marks
    return StepFailed(
        f"When {second.node} applied log entry {first.key}, its store changed differently than that of "
        f"{first.node} had. The effect of an entry may depend only on replicated state.",
        marks=[mark._replace(claim=f"applies entry {mark.key}") for mark in violation.marks],
    )


bank = Tour(
    "bank_tour",
    "A sharded bank on real processes",
    "A controller and two groups of three replicas run with their timers at half speed. "
    "You will kill one leader during a migration, and another during a transaction.",
    System.of(ROLES, client="StoreClient", workload={"c1": [], "c2": []}),
    link=Link(delay_ms=(1, 5)),
    time_scale=2,
    derive=[store_changes],
    explain=explain,
    heading="Controller and shard groups",
    monitor=states,
    display=display,
    card=pictures.card,
    request=pictures.request,
    example=("get", ACCOUNTS[0], None),
    operations={
        "get": (str, None),
        "put": (str, str),
        "append": (str, str),
        "txn": (None, [({"transfer"}, {*ACCOUNTS}, ({*ACCOUNTS}, int))]),
        "join": (None, {*GROUPS}),
        "leave": (None, {*GROUPS}),
        "move": ({*range(SHARDS)}, {*GROUPS}),
        "query": (None, int | None),
    },
)


def stores(run: Run, group: GroupId) -> list[dict[int, dict[str, str]]]:
    """Return the stores of a group's running replicas."""
    monitor = monitor_of(run.cluster)
    return [monitor.store(id) for id in GROUPS[group] if run.cluster.is_up(id)]


def holds(run: Run, group: GroupId, shards: Iterable[int]) -> bool:
    """Whether a group's running replicas have equal stores, with an account in exactly these shards."""
    first, *others = stores(run, group)
    is_filled = all(first.values()) and set(first) == set(shards)
    return is_filled and all(other == first for other in others)


def balances(run: Run, group: GroupId, shard: int) -> set[str | None]:
    """Return the balances that a group's running replicas have for the account in a shard."""
    return {store.get(shard, {}).get(ACCOUNTS[shard]) for store in stores(run, group)}


def cells(group: GroupId, shards: Iterable[int]) -> list[Mark]:
    """Mark these shards in the rows of a group."""
    return [Mark(id, "by_shard", shard) for shard in shards for id in GROUPS[group]]


def transfer_cells(run: Run) -> list[Mark]:
    """Mark the two accounts of the transfer."""
    return cells("g2", run.moving[:1]) + cells("g1", run.staying[:1])


def last_install(run: Run) -> Event:
    """Return the report with which the last of this step's moving shards first arrived."""
    first: dict[int, Event] = {}
    for event in filter(is_report, run.events("fact")):
        for change in event.data[1].changes:
            if change.kind == "install":
                first.setdefault(change.shard, event)
    return max(first.values(), key=run.ms_until)


async def read_accounts(run: Run, *shards: int) -> Any:
    """Read the accounts of these shards in one transaction, and return their balances."""
    gets = tuple(("get", ACCOUNTS[shard]) for shard in shards)
    read = run.submit("c2", [("txn", None, gets)])
    await run.until(
        lambda: read.is_done, "a transaction that reads accounts in both groups", timeout_s=SETTLING_S
    )
    return read.operations[0].result


async def find_leader(run: Run, group: GroupId) -> NodeId:
    """Wait until a group's running replicas are in one view, with a running leader. Return the leader."""

    def agreed_leader() -> NodeId | None:
        monitor, running = monitor_of(run.cluster), list(filter(run.cluster.is_up, GROUPS[group]))
        is_agreed = len({monitor.views[id] for id in running}) == 1
        return next(filter(monitor.is_leader, running), None) if is_agreed else None

    return await run.until(agreed_leader, f"{group} to agree on a leader")


def leaders(run: Run) -> tuple[NodeId, NodeId]:
    """Return the latest leaders of g1 and g2, which stand for their groups in the pictures."""
    return latest_leader(run.cluster, "g1"), latest_leader(run.cluster, "g2")


async def join(run: Run, group: GroupId) -> Any:
    """Let a group join, and return the new configuration."""
    config = (await run.call("c1", "join", None, (group,))).result
    run.expect(config, f"The controller rejected the join of {group}.", checks=["26.1"])
    return config


def cut_off_g2(run: Run) -> None:
    """Cut g2's links to g1, and to the controller, which could otherwise relay their messages."""
    run.cluster.partition(GROUPS["g2"], ("ctla", *GROUPS["g1"]))


@bank.step("Open ten accounts", checks=["26.1", "26.2"], shows=["tables"])
async def open_accounts(run: Run) -> str:
    config = await join(run, "g1")
    await run.finish(run.submit("c1", [("put", key, str(BALANCE)) for key in ACCOUNTS]), timeout_s=SETTLING_S)
    await run.until(lambda: holds(run, "g1", range(SHARDS)), "g1's replicas to store all ten accounts")
    return (
        f"g1 joined, and owns all ten shards in configuration {config.number}. Each shard holds one account, "
        f"from a0 to a9, and a client put a balance of {BALANCE} in each."
    )


@bank.step("Add a group that is cut off", checks=["26.3", "26.4"])
async def add_group(run: Run) -> str:
    cut_off_g2(run)
    config = await join(run, "g2")
    run.staying, run.moving = ([s for s in range(SHARDS) if config.shards[s] == group] for group in GROUPS)
    run.expect(
        len(run.staying) == len(run.moving),
        f"The controller did not balance the shards: g1 has {len(run.staying)}, and g2 {len(run.moving)}.",
        marks=[Mark("ctla", "by_shard", shard) for shard in range(SHARDS)],
        checks=["26.1"],
    )
    await run.sleep(SILENCE_MS)  # g1 learns the configuration, so its present leader begins the migration
    read = await run.call("c1", "get", ACCOUNTS[run.staying[0]])
    run.expect(
        not any(stores(run, "g2")),
        "g2 has a shard, although it cannot have received any from g1.",
        marks=cells("g2", run.moving),
    )
    g1, g2 = leaders(run)
    run.draw(lanes=("ctla", "c1", g1, g2))
    joined = [operation for operation in run.cluster.history if operation.f == "join"][-1]
    pictures.draw_operation(run, joined, f"assigns {pictures.shards_text(run.moving)} to g2")
    pictures.draw_exchange(run, g1, g2, "drop")
    pictures.draw_operation(run, read, "serves a shard that stays")
    return (
        f"Configuration {config.number} assigns shards {listed(run.moving)} to g2, which is cut off from the "
        f"other servers, so they cannot move yet. g1 still serves the shards that stay: a get of {read.key} "
        f"returned {read.result!r} in {duration(run.latency_ms(read))}."
    )


@bank.step("Kill g1's leader, and heal", checks=["26.3", "26.4"])
async def migrate(run: Run) -> str:
    def has_arrived() -> bool:
        empty = sorted({shard for store in stores(run, "g2") for shard, data in store.items() if not data})
        run.expect(
            not empty,
            f"g2 has taken over {counted(len(empty), 'shard')} without the accounts that g1 stored there.",
            marks=[
                mark for mark in cells("g2", empty) if mark.key in monitor_of(run.cluster).store(mark.node)
            ],
            checks=["26.3"],
        )
        return holds(run, "g2", run.moving)

    run.killed = await find_leader(run, "g1")
    run.cluster.crash(run.killed)
    run.cluster.heal()
    await run.until(has_arrived, "g2 to install its shards", timeout_s=SETTLING_S)
    moved_ms = run.ms_until(last_install(run))
    await run.until(lambda: holds(run, "g1", run.staying), "g1 to delete its copies", timeout_s=SETTLING_S)
    g1, g2 = leaders(run)
    pictures.draw_takeover(run, g1)
    pictures.note_change(run, g2, "install", "first install is applied")
    pictures.note_change(run, g1, "delete", "first deletion is applied")
    pictures.draw_migration(run, run.killed, g1, g2)
    return (
        f"{run.killed} (process {run.pid(run.killed)}) was killed with SIGKILL, and "
        f"{await find_leader(run, 'g1')} took over. g2 had its five shards after {duration(moved_ms)}, and "
        "g1's running replicas have deleted their copies."
    )


@bank.step("Transfer across a partition", checks=["26.3", "26.5"])
async def start_transfer(run: Run) -> str:
    run.cluster.restart(run.killed)
    await run.until(lambda: holds(run, "g1", run.staying), f"{run.killed} to catch up", timeout_s=SETTLING_S)
    source, target = ACCOUNTS[run.moving[0]], ACCOUNTS[run.staying[0]]
    run.before = await read_accounts(run, run.moving[0], run.staying[0])
    cut_off_g2(run)
    run.transfer = run.submit("c2", [("txn", None, (("transfer", source, (target, AMOUNT)),))])
    await run.sleep(SILENCE_MS)
    run.expect(
        not run.transfer.is_done,
        "The transfer completed, although g1 and g2 could not communicate.",
        marks=transfer_cells(run),
        checks=["26.5"],
    )
    g1, g2 = leaders(run)
    requests = [
        send for one in run.transfer.operations for send in pictures.requests_of(run, one) if send.peer == g2
    ]
    run.draw(requests[:1] + requests[-1:], lanes=("c2", g2, g1))
    pictures.draw_exchange(run, g1, g2, "drop")
    for retry in requests[1:][-1:]:
        run.note(retry, "retries: no commit without g1")
    return (
        f"{run.killed} restarted and caught up, and g2 is cut off again. A client keeps retrying to move "
        f"{AMOUNT} from {source} in g2 to {target} in g1, which cannot commit without both groups."
    )


@bank.step("Kill g2's leader, and heal", checks=["26.5"])
async def commit(run: Run) -> str:
    old, source, target = await find_leader(run, "g2"), run.moving[0], run.staying[0]
    run.cluster.crash(old)
    run.cluster.heal()
    await run.until(
        lambda: run.transfer.is_done,
        f"g1 and g2 to finish the transfer that the partition and {old}'s crash interrupted",
        timeout_s=SETTLING_S,
    )
    (transfer,) = run.transfer.operations
    committed_ms = run.ms_until(transfer)
    debited, credited = str(int(run.before[0]) - AMOUNT), str(int(run.before[1]) + AMOUNT)
    after = await read_accounts(run, source, target)
    run.expect(
        tuple(after) == (debited, credited),
        f"The transfer completed, but it did not take effect exactly once in each group. {ACCOUNTS[source]} "
        f"and {ACCOUNTS[target]} should have {debited} and {credited}, but a read returned {listed(after)}.",
        marks=transfer_cells(run),
        continues=True,
    )
    await run.until(
        lambda: (balances(run, "g2", source), balances(run, "g1", target)) == ({debited}, {credited}),
        f"the replicas to store {debited} in {ACCOUNTS[source]} and {credited} in {ACCOUNTS[target]}",
    )
    g1, g2 = leaders(run)
    run.draw(lanes=(old, "c2", g2, g1), labels={"ClientReply": "committed"})
    pictures.draw_takeover(run, g2)
    pictures.draw_operation(run, transfer)
    debited_ms = pictures.note_change(run, g2, "write", f"{ACCOUNTS[source]} = {debited}")
    credited_ms = pictures.note_change(run, g1, "write", f"{ACCOUNTS[target]} = {credited}")
    pictures.draw_exchange(run, g1, g2, "deliver", until_ms=max(debited_ms, credited_ms, committed_ms))
    return (
        f"{old} (process {run.pid(old)}) was killed, {await find_leader(run, 'g2')} took over, and the "
        f"transfer completed after {duration(committed_ms)}. It took effect once in each group: "
        f"{ACCOUNTS[source]} has {debited}, and {ACCOUNTS[target]} has {credited}."
    )


@bank.step("Audit, and check the history", checks=["26.3", "26.5"])
async def check_history(run: Run) -> str:
    audit = await read_accounts(run, *range(SHARDS))
    total = sum(int(value) for value in audit if str(value).isdecimal())
    result = f"One transaction read all ten accounts, and found a total of {total:,}."
    run.expect(not judge_store(run.cluster), f"{result} The history is not strict serializable.")
    operations = counted(len(store_operations(run.cluster.history)), "operation")
    g1, g2 = leaders(run)
    read = [operation for operation in run.cluster.history if operation.f == "txn"][-1]
    run.draw(lanes=("c2", g1, g2), labels={"ClientReply": f"{SHARDS} balances"})
    pictures.draw_operation(run, read, "one atomic read of both groups")
    pictures.draw_exchange(run, g1, g2, "deliver", until_ms=run.ms_until(read))
    return (
        f"{result} The history of {operations} is strict serializable: one server that ran them one at a "
        "time could have given the same results."
    )
