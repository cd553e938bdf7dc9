"""Milestone 5: transactions while shards move, and under random faults."""

from __future__ import annotations

from functools import partial

from given import CONTROLLER, SHARDS, GroupId, shard_of

from checks.adversary import LINK
from checks.delayed_messages import one_of_each_kind
from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import random_faults
from checks.guarantees import Guarantees
from checks.milestone5_adversary import face_adversary
from checks.milestone5_attempts import (
    former_coordinator,
    message_after_abort,
    missed_abort,
    retry_at_new_coordinator,
)
from checks.milestone5_basics import FIVE_CLIENTS, FOUR_CLIENTS, LOCKSTEP, queue_banking
from checks.milestone5_configurations import (
    attempt_in_next_configuration,
    configurations_during_later_attempt,
    rival_between_attempts,
)
from checks.milestone5_crossing import crossing
from checks.milestone5_roles import links_take_turns
from checks.milestone5_several_shards import (
    leave_with_one_lock,
    retry_after_split,
    shards_meet_and_part,
    split_at_each_message,
)
from checks.milestone5_slow_commits import retry_during_slow_commit, slow_transaction
from checks.milestone5_stale_routes import (
    half_finished_move,
    missed_move,
    move_during_first_steps,
    old_configuration,
    rejoin_with_old_configuration,
    transaction_before_configuration,
)
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    Stops,
    audit,
    complete,
    each,
    expect_total,
    keys_of,
    move_and_audit,
    open_accounts,
    owner_of,
    record,
    replay_and_audit,
    restart_from_snapshots,
    rotated,
    start,
    stopped,
    sweep_messages,
    transact,
)
from checks.slow_commits import SLOW_MS, delay_later_commits
from checks.sweeps import sweep_aborts_across_configurations, sweep_moving_locks
from checks.unchanged_writes import (
    UNCHANGING_TRANSACTIONS,
    partly_unchanged_transaction,
    retry_of_unchanged,
    unchanged_at_old_owner,
    unchanged_on_locked_key,
)
from labkit import expect
from labkit.testing import ID, Program, Rule


def move_at_each_message(
    driver: Driver, *, moved: int, to: GroupId, then: str = "", f: str = "append", stops: Stops = "link"
) -> None:
    """A transaction in g1 and g2 is stuck at each of its steps. One of its shards is reassigned meanwhile.

    Then the shard may have to "return", the other one may "swap" places with it, or all groups "restart".
    """
    keys = start(driver)[:2]
    key, other, owner = keys[moved], keys[1 - moved], driver.groups[moved]
    when = "after one of its shards was reassigned during a transaction"
    for _ in sweep_messages(driver, partial(transact, driver, "c1", each(f, keys)), stops=stops):
        with stopped(driver):
            driver.move(shard_of(key), to)
            driver.wait(QUIET_MS)
            if then == "restart":
                restart_from_snapshots(driver)
                driver.wait(QUIET_MS)
            driver.invoke("c2", f"append@{to}a", key)
            driver.wait(4 * HOP_MS)
            if then in ("return", "swap"):
                driver.move(shard_of(key if then == "return" else other), owner)
                driver.wait(QUIET_MS)
        driver.wait(QUIET_MS)
        driver.repair()
        complete(driver, when=when)
        if then == "swap":
            driver.move(shard_of(other), driver.groups[1 - moved])
        move_and_audit(driver, key, owner, keys)


def simultaneous_configuration(driver: Driver, *, moved: int, is_slow: bool = False) -> None:
    """The groups hear of a move just before each message of a transaction, and have not applied it yet.

    If the old owner `is_slow`, it has time to hand the shard over before it applies that message.
    """
    keys = start(driver)[:2]
    news: list[Rule] = []

    def begin() -> None:
        news.append(driver.hold(CONTROLLER, driver.groups))
        driver.move(shard_of(keys[moved]), "g3")
        driver.wait(QUIET_MS)
        transact(driver, "c1", each("append", keys))

    def finish(held: Rule) -> None:
        if is_slow:
            delay_later_commits(driver, driver.groups[moved])
        news.pop().release()
        driver.wait(0.3)
        held.release()
        driver.wait(SLOW_MS if is_slow else QUIET_MS)
        driver.repair()
        complete(driver, when="after a configuration arrived during it")
        move_and_audit(driver, keys[moved], driver.groups[moved], keys)
        if is_slow:
            driver.wait(4 * QUIET_MS)  # or the sweep would count the last messages of that move

    request = driver.hold("c1", driver.groups)
    begin()
    driver.wait(6)
    finish(request)
    for held in sweep_messages(driver, begin, stops="message"):
        finish(held)


def transact_during_a_move(driver: Driver, *, stale: GroupId) -> None:
    """A shard is stuck at each step of its move from g2 to g3, of which the `stale` group has not heard."""
    x, y, z = start(driver)[:3]
    neighbor = keys_of(driver, "y", 1)[1]

    def begin() -> None:
        driver.partition(stale, CONTROLLER)
        driver.move(shard_of(y), "g3")

    def finish() -> None:
        driver.wait(QUIET_MS)
        for client, keys in zip(driver.clients, ((x, y), (neighbor, y), (z, y), (y, x)), strict=False):
            transact(driver, client, each("append", keys))
            driver.wait(3 * HOP_MS)
        driver.repair()
        complete(driver, when="after the groups were in different configurations")
        move_and_audit(driver, y, "g2", (x, y, z, neighbor))

    if stale in ("g2", "g3"):  # the move may not even begin
        begin()
        finish()
    else:
        for _ in sweep_messages(driver, begin, stops="link", groups=("g2", "g3")):
            finish()


def retry_after_moves(driver: Driver, *, first: int, to: GroupId = "g3") -> None:
    """A reply is lost, and the shards move before the retry. Later, old messages meet returned shards."""
    x, y = rotated(start(driver)[:2], first)
    homes = {key: owner_of(driver, key) for key in (x, y)}
    for keys, moved in ((x, y), (x,)), ((x, y), (x, y)), ((x, y), (y,)), ((x,), (x,)):
        copies = record(driver, "c2", each("append", keys))
        replies = driver.drop_replies("c1")
        transact(driver, "c1", each("append", keys))
        driver.reach("a transaction's reply is lost", lambda: replies.messages)  # noqa: B023
        with stopped(driver):
            replies.lift()
            for key in moved:
                driver.move(shard_of(key), to)
            driver.wait(QUIET_MS)
            audit(driver, (x, y), "after a move")
        complete(driver, when="when it was retried after a move")
        for key in moved:
            move_and_audit(driver, key, homes[key], (x, y))
        replay_and_audit(
            driver, copies, (x, y), "after an old message arrived at a shard that had left and returned"
        )


def old_messages_after_rejoining(driver: Driver, *, group: GroupId) -> None:
    """A group gives up all its shards, and joins again. Then the messages of old transactions arrive."""
    keys = start(driver)
    copies = record(driver, "c1", each("append", keys))
    driver.leave(group)
    driver.settle()
    driver.join(group)
    for key, home in zip(keys, driver.groups, strict=True):
        move_and_audit(driver, key, home, keys)
    replay_and_audit(driver, copies, keys, f"after {group} had left and joined, and an old message arrived")


def old_messages_after_handover(driver: Driver, *, source: GroupId, to: GroupId) -> None:
    """A transaction in g1 and g2 may finish while another shard's move is stuck. Then that move completes.

    The transaction's messages arrive again, and still belong to the current configuration.
    """
    keys = start(driver)[:2]
    driver.drop((source, to), (source, to))
    driver.move(driver.shards_of(source)[-1], to)
    driver.wait(2 * QUIET_MS)
    since = len(driver.run.trace)
    transact(driver, "c1", each("append", keys))
    driver.wait(2 * QUIET_MS)
    old = one_of_each_kind(driver, since, ("g1", "g2"))
    driver.repair()
    complete(driver, when="after another shard's move had been delayed")
    driver.wait(4 * QUIET_MS)
    for late in old:
        driver.deliver_copies([late[ID]])
        driver.wait(HOP_MS)
        audit(driver, keys, f"after a shard had moved from {source} to {to}, and an old message arrived")


@checks(
    "26.5",
    "a transaction commits atomically and once, however its shards move",
    points=2,
    source="26.5.2, 26.5.4 and 26.5.5",
    look_at="what happens to locks, decisions and results when a shard moves, and which shards may be locked",
)
def transactions_across_moves(program: Program) -> None:
    groups = (1, 1, 1)
    for first, to in (1, "g3"), (0, "g2"):
        drive(program, partial(retry_after_moves, first=first, to=to), groups=groups, clients="c1 c2")
    for moved, to, then in (
        (0, "g3", ""),
        (1, "g3", ""),
        (1, "g3", "return"),
        (0, "g2", "swap"),
        (1, "g3", "restart"),
    ):
        scenario = partial(move_at_each_message, moved=moved, to=to, then=then)
        drive(program, scenario, groups=groups, clients="c1 c2")
    for moved, to in (0, "g2"), (1, "g1"):
        scenario = partial(move_at_each_message, moved=moved, to=to, then="return", stops="repeats")
        drive(program, scenario, clients="c1 c2")
    for moved in 0, 1:
        drive(program, partial(simultaneous_configuration, moved=moved), groups=groups)
    for stale in "g1", "g2", "g3":
        drive(program, partial(transact_during_a_move, stale=stale), groups=groups, clients=FOUR_CLIENTS)
    for moved in 0, 1:
        drive(program, partial(half_finished_move, moved=moved), groups=groups)
    for bystander, to in ("g1", "g3"), ("g3", "g1"):
        drive(program, partial(missed_move, bystander=bystander, to=to), groups=groups)
    drive(program, move_during_first_steps, groups=groups)
    for moved, sizes in (0, (3, 1, 1)), (1, (1, 3, 1)):
        drive(program, partial(simultaneous_configuration, moved=moved, is_slow=True), groups=sizes)
    drive(program, old_configuration, groups=groups)
    drive(program, partial(move_during_first_steps, news_is_late=True), groups=groups)
    for first in 0, 1:
        drive(program, partial(transaction_before_configuration, first=first), groups=groups)
    for call in UNCHANGING_TRANSACTIONS:
        drive(program, partial(unchanged_at_old_owner, call=call))
    sweep_moving_locks(program)
    sweep_aborts_across_configurations(program)
    for group in "g1", "g2":
        drive(program, partial(old_messages_after_rejoining, group=group))
    attempts_across_moves(program)
    handovers_of_other_shards(program)
    moves_that_separate_shards(program)
    attempts_across_configurations(program)
    stalls_before_moves(program)


def stalls_before_moves(program: Program) -> None:
    run = partial(drive, program, groups=(1, 1, 1), clients="c1 c2 c3")
    run(partial(links_take_turns, rival="after a move"))
    for source, to in ("g1", "g2"), ("g2", "g1"):
        run(partial(missed_abort, source=source, to=to))
    for moved in 0, 1:
        run(partial(former_coordinator, moved=moved, times_out=True))
    for moved in 0, 1:
        drive(program, partial(shards_meet_and_part, moved=moved))
    for call in UNCHANGING_TRANSACTIONS:
        drive(program, partial(retry_of_unchanged, call=call, moves=True))


def attempts_across_configurations(program: Program) -> None:
    run = partial(drive, program, groups=(1, 1, 1), clients="c1 c2 c3")
    for nth in range(5):  # the kinds of message: a request, a prepare, a vote, a decision and its answer
        run(partial(attempt_in_next_configuration, nth=nth))
    for source, to in ("g1", "g2"), ("g2", "g1"):
        run(partial(configurations_during_later_attempt, source=source, to=to))
    for rivalry_ms in range(750, 3_000, 500):  # the rivals may hold the key in turn, so vary the end
        run(partial(rival_between_attempts, rivalry_ms=rivalry_ms))


def moves_that_separate_shards(program: Program) -> None:
    groups = (1, 1, 1)
    for moved in range(4):
        drive(program, partial(split_at_each_message, moved=moved), groups=groups, clients="c1 c2")
    for owners, to in (("g1", "g2"), "g3"), (("g2", "g3"), "g1"), (("g2",), "g1"), (("g2",), "g3"):
        drive(program, partial(retry_after_split, owners=owners, to=to), groups=groups)


def handovers_of_other_shards(program: Program) -> None:
    for source, to in ("g3", "g1"), ("g3", "g2"), ("g1", "g3"), ("g2", "g3"):
        drive(program, partial(old_messages_after_handover, source=source, to=to), groups=(1, 1, 1))


def attempts_across_moves(program: Program) -> None:
    groups = (1, 1, 1)
    for moved in 0, 1:
        for restart in True, False:
            drive(program, partial(message_after_abort, moved=moved, restart=restart), groups=groups)
        drive(program, partial(former_coordinator, moved=moved), groups=groups, clients="c1 c2 c3")
    for moved, to in (0, "g3"), (1, "g1"):
        scenario = partial(retry_at_new_coordinator, moved=moved, to=to)
        drive(program, scenario, groups=groups, clients="c1 c2 c3")


def leave_at_each_message(driver: Driver, *, group: GroupId) -> None:
    """A group leaves at each step of a transaction whose client has stopped. Later it is shut down."""
    keys = start(driver)[:2]
    for _ in sweep_messages(driver, partial(transact, driver, "c1", each("append", keys)), stops="repeats"):
        with stopped(driver):
            driver.leave(group)
            driver.wait(2 * QUIET_MS)
            driver.repair()
            driver.settle()
            driver.crash(group)
            audit(driver, keys, f"after {group} had left during a transaction, and was shut down")
        complete(driver, when=f"when it was retried after {group} had left")
        driver.repair()
        driver.join(group)
        driver.move(shard_of(keys[0]), "g1")
        move_and_audit(driver, keys[1], "g2", keys)
        driver.wait(2 * QUIET_MS)


def leave_under_load(driver: Driver, *, first: int) -> None:
    """A group leaves while overlapping transactions keep some key of one shard locked. Then it shuts down."""
    keys = rotated(start(driver, settle=True), first)

    def has_moved() -> bool:
        for client in driver.clients:
            if driver.pending(client) < 2:
                driver.invoke(client, "txn", None, each("put", [f"{client}-{key}" for key in keys]))
        return all(shard in driver.monitor.holdings[group or ""] for shard, group in enumerate(goal))

    for client in driver.clients:
        for _ in range(3):
            driver.invoke(client, "txn", None, each("put", [f"{client}-{key}" for key in keys]))
        driver.wait(5)
    goal = driver.leave("g1").shards
    start_ms, end_ms = driver.run.now_ms, driver.run.now_ms + driver.settling_ms
    while not has_moved() and driver.run.now_ms < end_ms:
        driver.wait(min(10, end_ms - driver.run.now_ms + 0.001))
    expect(
        not driver.is_overdue(has_moved, Guarantees.settlement, start_ms),
        f"property 26.5.5 (migration continues): {driver.settling_ms:,} ms after g1 left, "
        "under a load of transactions, shards "
        f"{[s for s, group in enumerate(goal) if s not in driver.monitor.holdings[group]]} have not arrived",
        "whether a shard that has to move still grants new locks",
    )
    complete(driver, when="after a group left")
    driver.settle()
    driver.crash("g1")
    for client in driver.clients:
        transact(driver, client, each("get", [f"{client}-{key}" for key in keys]))
        complete(driver, when="after a group that had left was shut down")


@checks("26.5", "a group can leave while transactions use its shards", points=1, source="26.5.5 and 26.3.4")
def migration_under_transactions(program: Program) -> None:
    for first in 0, 1:
        drive(program, partial(leave_under_load, first=first), clients=FIVE_CLIENTS, link=LOCKSTEP)
    for group in "g1", "g2":
        drive(program, partial(leave_at_each_message, group=group))
    for descending in False, True:
        scenario = partial(rejoin_with_old_configuration, descending=descending)
        drive(program, scenario, groups=(1, 1, 1), clients="c1 c2 c3")
    for group in "g1", "g2":
        drive(program, partial(leave_with_one_lock, group=group), clients="c1 c2 c3")


def everything_at_once(driver: Driver, *, rounds: int, moves: bool = True) -> None:
    """Transfers, list transactions and single-key commands, with random faults and configuration changes."""
    lists, random = start(driver), driver.random
    accounts = [*keys_of(driver, "a"), keys_of(driver, "b", 1)[0]]
    open_accounts(driver, accounts)

    def queue_one(client: str) -> None:
        steps = [
            (random.choice(("get", "append")), random.choice(lists)) for _ in range(random.between(2, 4))
        ]
        if random.chance(0.4):
            queue_banking(driver, client, accounts)
        elif random.chance(0.7):
            driver.invoke(client, "txn", None, steps)
        else:
            driver.invoke(client, *steps[0])

    def each_round() -> None:
        for client in driver.clients:
            for _ in range(3 - driver.pending(client)):
                queue_one(client)
        if moves and not driver.pending(ADMIN):
            group = random.choice(driver.groups)
            if group not in driver.config.groups:
                driver.invoke(ADMIN, "join", None, (group,))
            elif random.chance(0.4):
                driver.invoke(ADMIN, "leave", None, (group,))
            else:
                shard = shard_of(random.choice(lists)) if random.chance(0.8) else random.below(SHARDS)
                driver.invoke(ADMIN, "move", shard, group)

    random_faults(driver, each_round, rounds)
    driver.finish(ADMIN)
    complete(driver, when="after all faults were repaired")
    expect_total(driver, accounts)
    driver.read_back()


@checks(
    "26.5",
    "histories are strictly serializable under random faults and moves",
    points=1,
    source="26.5.1 to 26.5.4",
)
def transactions_under_faults(program: Program) -> None:
    scenario = partial(everything_at_once, rounds=8)
    drive(program, scenario, groups=(1, 1, 1), clients=FOUR_CLIENTS, runs=3)
    drive(program, scenario, groups=(3, 3, 1), controller=3, clients=FOUR_CLIENTS)
    for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
        drive(program, partial(slow_transaction, group=group), groups=sizes, clients="c1 c2 c3 c4 c5 c6")
    drive(program, partial(slow_transaction, group="g1", loses_outcome=True), groups=(3, 1))
    drive(program, retry_during_slow_commit, groups=(3, 1))
    for f in "put", "append":
        drive(program, partial(unchanged_on_locked_key, f=f, in_transaction=True), clients="c1 c2 c3")
    drive(program, partly_unchanged_transaction, groups=(1, 1, 1), clients="c1 c2 c3")
    for group, sizes in ("g1", (3, 1)), ("g2", (1, 3)):
        drive(
            program, partial(slow_transaction, group=group, loses_outcome=True, earliest=True), groups=sizes
        )
    drive(program, partial(retry_during_slow_commit, slow="g2", other="g1"), groups=(1, 3))
    face_adversary(program)
    drive(program, crossing, groups=(1, 1, 1), clients=FOUR_CLIENTS, runs=80, link=LINK)
