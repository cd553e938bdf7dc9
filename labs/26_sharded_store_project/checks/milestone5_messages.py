"""Milestone 5: two-phase commit with lost, late and duplicated messages."""

from __future__ import annotations

from contextlib import nullcontext
from functools import partial

from given import shard_of

from checks.driver import ADMIN, Driver, checks, drive
from checks.faults import expect_idle
from checks.limits import CONTENTION_MS, PROGRESS_MS
from checks.milestone3_sweep_messages import OUTAGE_MS
from checks.milestone5_roles import request_at_each_owner, whole_balance
from checks.milestone5_steps import (
    HOP_MS,
    QUIET_MS,
    STEPS_MAX,
    STEPS_MS,
    append_to_each,
    audit,
    complete,
    each,
    expect_total,
    keys_of,
    open_accounts,
    record,
    record_attempt,
    replay,
    replay_and_audit,
    restart_from_snapshots,
    rotated,
    start,
    stopped,
    sweep_messages,
    transact,
)
from checks.sweeps import sweep_old_commit_messages
from checks.unchanged_writes import UNCHANGING_TRANSACTIONS, duplicate_of_unchanged, retry_of_unchanged
from labkit import NodeId
from labkit.testing import Program, Rule


def one_late_message(driver: Driver, *, client_stops: bool, f: str = "append", first: int = 0) -> None:
    """Each message in turn seems lost, and arrives after the keys have been written again."""
    keys = rotated(start(driver, settle=True), first)
    when = (
        "after one message between groups was lost" + client_stops * " and the transaction's client stopped"
    )
    for late in sweep_messages(driver, partial(transact, driver, "c1", each(f, keys)), stops="message"):
        with stopped(driver) if client_stops else nullcontext():
            if client_stops:
                driver.wait(QUIET_MS)
            else:
                complete(driver, when=when)
            audit(driver, keys, when)
            driver.wait(2 * HOP_MS)
            late.release()
            driver.wait(2 * HOP_MS)
            audit(driver, keys, "after a message of an earlier transaction arrived late")
        complete(driver, when="when its client retried it")
    driver.wait(PROGRESS_MS)
    expect_idle(driver)


def long_outage(driver: Driver, *, duration_ms: int = CONTENTION_MS + 1_000) -> None:
    """A link fails at each step of a transfer, for longer than any useful timeout."""
    start(driver, settle=True)
    accounts = keys_of(driver, "a")
    open_accounts(driver, accounts)
    steps = [("transfer", accounts[0], (target, 1)) for target in accounts[1:]]
    for cut in sweep_messages(driver, partial(transact, driver, "c1", steps), stops="link"):
        with stopped(driver):
            driver.wait(duration_ms if cut.messages else 0)
            for client, account in zip(driver.clients[1:], accounts, strict=False):
                transact(driver, client, [("get", account)])
            driver.wait(2 * HOP_MS)
            driver.repair()
            complete(driver, *driver.clients[1:], when="after a link between two groups was down for long")
        complete(driver)
        expect_total(driver, accounts)


def writes_during_outage(driver: Driver) -> None:
    """A link fails at each step of a transaction. Much later, other clients write the keys that it locked."""
    keys = start(driver, settle=True)
    when = f"after a link between two groups was down for over {OUTAGE_MS // 1000} s"
    for cut in sweep_messages(driver, partial(transact, driver, "c1", each("append", keys)), stops="link"):
        with stopped(driver):
            driver.wait(OUTAGE_MS + STEPS_MS if cut.messages else 0)
            append_to_each(driver, keys)
            driver.repair()
            complete(driver, *driver.clients[1:], when=when)
            audit(driver, keys, when)
        complete(driver, when=when)
    driver.read_back()


@checks(
    "26.5",
    "two-phase commit survives the loss of any message, and of its client",
    points=2,
    source="26.5.2 and 26.5.4",
    look_at="who repeats each message, how a repeated one is answered, and what a timeout may decide",
)
def lost_commit_messages(program: Program) -> None:
    drive(program, partial(one_late_message, client_stops=True), groups=(1, 1, 1))
    drive(program, partial(one_late_message, client_stops=False, first=1))
    drive(program, long_outage, clients="c1 c2 c3")
    drive(program, writes_during_outage, clients="c1 c2 c3")
    for is_covered in True, False:
        drive(program, partial(whole_balance, is_covered=is_covered), clients="c1 c2")


def old_messages(driver: Driver, *, age_ms: int) -> None:
    """A transaction's request and messages arrive again, long after its client has gone on to others."""
    keys = start(driver)
    copies = [record(driver, "c1", each("append", order)) for order in (keys, keys[::-1])]
    for number in range(12):
        transact(driver, "c1", each("append", rotated(keys, number)))
    driver.invoke("c1", "append", keys[0])
    complete(driver)
    driver.wait(age_ms)
    for some in copies:
        replay_and_audit(driver, some, keys, "after a message of an old transaction arrived again")


def old_read(driver: Driver, *, restart: bool) -> None:
    """Each message of a finished transaction in turn arrives again. It only read, so its values still hold.

    Before that, all groups `restart` from snapshots, or else the messages of the previous transaction arrive.
    """
    keys = start(driver)
    for index in range(STEPS_MAX):
        older, copies = (record(driver, "c1", each(f, keys)) for f in ("append", "get"))
        if index >= len(copies):
            return
        if restart:
            restart_from_snapshots(driver)
        else:
            replay(driver, older)
        replay_and_audit(driver, [copies[index]], keys, "after a message of a finished read arrived again")
        driver.wait(QUIET_MS)


def stale_messages(driver: Driver, *, earlier: NodeId, newest_first: bool = True) -> None:
    """At each step of a transaction, all messages of an earlier one on the same keys arrive again."""
    keys = start(driver)
    steps = each("append", keys)
    copies = record(driver, earlier, steps)
    for _ in sweep_messages(driver, partial(transact, driver, "c1", steps), stops="link", spared=copies):
        replay(driver, copies, newest_first=newest_first)
        append_to_each(driver, keys)
        driver.repair()
        complete(driver, when="after the messages of an earlier transaction arrived again")
        copies += record(driver, earlier, [*each("get", keys), *steps])
    driver.read_back()


def repeated_messages(driver: Driver, *, reconfigures: bool = False) -> None:
    """At each step of a transaction, its request and all of its messages so far arrive again.

    If the system `reconfigures` before that, no shard moves. The answers may still differ from the first.
    """
    keys = start(driver)
    copies: list[Rule] = []

    def begin() -> None:
        copies[:] = [driver.hold([*driver.groups, "c1"], driver.groups, copy=True)]
        transact(driver, "c1", each("append", keys))

    for _ in sweep_messages(driver, begin, stops="link"):
        driver.wait(2 * HOP_MS)
        if reconfigures:
            driver.move(shard_of(keys[0]), "g1")
            driver.wait(2 * QUIET_MS)
        replay(driver, copies)
        append_to_each(driver, keys)
        driver.repair()
        complete(driver, when="after its messages were duplicated")
    audit(driver, keys)


def overtaken(driver: Driver, *, nth: int) -> None:
    """A client's next transactions, on other keys, overtake the last messages of the previous one."""
    x, y, _ = start(driver)[:3]
    u, v, w = keys_of(driver, "y", nth)[:3]

    requests: list[Rule] = []

    def begin() -> None:
        requests.append(driver.hold("c1", copy=True))
        for keys in (x, y), (w, v), (u, w):
            transact(driver, "c1", each("append", keys))

    for _ in sweep_messages(driver, begin, stops="link", groups=("g1", "g2")):
        driver.wait(QUIET_MS)
        driver.repair()
        complete(driver)
        driver.wait(QUIET_MS)
        replay(driver, requests)
        audit(driver, (x, y, u, v, w), "after a client's transactions overlapped at the servers")


def retry_out_of_order(driver: Driver, *, f: str) -> None:
    """A client's next operation, an "append" or a "txn" in one group, overtakes its previous transaction.

    It uses another key of the same shard. Its reply is lost, and it is retried when both have finished.
    """
    keys = start(driver)
    when = "when it was retried after its client's previous transaction had finished at that group"
    begin = partial(transact, driver, "c1", each("append", keys))
    for other in keys_of(driver, "y"):
        for lost in sweep_messages(driver, begin, stops="repeats", most=6):
            if driver.until(lambda: not driver.pending("c1"), QUIET_MS):
                replies = driver.drop_replies("c1")
                driver.invoke("c1", *(("txn", None, [("append", other)]) if f == "txn" else (f, other)))
                driver.until(lambda: replies.messages, QUIET_MS)  # noqa: B023
                with stopped(driver):
                    lost.lift()
                    driver.wait(2 * QUIET_MS)
            driver.repair()
            complete(driver, when=when)
        audit(driver, [*keys, other], when)


def finished_out_of_order(driver: Driver) -> None:
    """A client's next transaction, on other keys of the same shards, finishes before its previous one.

    Then the messages of the later one arrive again.
    """
    keys, others = start(driver), keys_of(driver, "y")
    when = "after a client's transactions finished out of order at a group"
    for _ in sweep_messages(driver, partial(transact, driver, "c1", each("append", keys)), stops="repeats"):
        has_result = driver.until(lambda: not driver.pending("c1"), 2 * HOP_MS)
        copies = record_attempt(driver, "c1", each("append", others)) if has_result else []
        driver.repair()
        complete(driver, when=when)
        driver.wait(QUIET_MS)
        replay_and_audit(driver, copies, others, f"{when}, and a message arrived again")
    audit(driver, keys + others, when)


def refused_transfers(driver: Driver) -> None:
    """A transfer returns False and writes nothing. Its messages arrive again once the source covers it.

    The accounts are in one shard, in two shards of one group, and in two groups.
    """
    start(driver)
    first, second = driver.shards_of("g1")[:2]
    other = driver.shards_of("g2")[0]
    for source, target in (
        (f"a{first}", f"b{first}"),
        (f"c{first}", f"d{second}"),
        (f"e{first}", f"f{other}"),
        (f"g{other}", f"h{first}"),
    ):
        accounts = source, target
        copies = record(driver, "c1", [("transfer", source, (target, 1))])
        open_accounts(driver, accounts)
        replay(driver, copies)
        driver.wait(QUIET_MS)
        expect_total(driver, accounts)


@checks(
    "26.5",
    "a duplicated or late message affects no transaction twice, and no other one",
    points=2,
    source="26.5.2 and 26.5.4",
    look_at="how messages identify their transaction, and what a group remembers about finished ones",
)
def late_commit_messages(program: Program) -> None:
    drive(program, partial(old_messages, age_ms=30_000))
    for earlier, newest_first in ("c1", True), ("c1", False), (ADMIN, True):
        drive(
            program, partial(stale_messages, earlier=earlier, newest_first=newest_first), clients="c1 c2 c3"
        )
    drive(program, repeated_messages, groups=(1, 1, 1), clients="c1 c2 c3 c4")
    for nth in 0, 1:
        drive(program, partial(overtaken, nth=nth), groups=(1, 1, 1))
    drive(program, finished_out_of_order)
    drive(program, partial(old_read, restart=False))
    drive(program, refused_transfers)
    sweep_old_commit_messages(program)
    for call in UNCHANGING_TRANSACTIONS:
        drive(program, partial(duplicate_of_unchanged, call=call), groups=(1,))
        drive(program, partial(retry_of_unchanged, call=call), groups=(1,))
    drive(program, partial(repeated_messages, reconfigures=True), groups=(1, 1, 1), clients="c1 c2 c3 c4")
    for stops in "link", "repeats":
        drive(program, partial(request_at_each_owner, first_asked="g2", stops=stops), clients="c1 c2 c3")
    for f in "txn", "append":
        drive(program, partial(retry_out_of_order, f=f))
