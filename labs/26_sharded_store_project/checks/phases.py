"""Short runs through each phase of migration and two-phase commit, for the sweeps in `sweeps`.

A phase requires only that the controller answers, and limits its other waits, because a sweep's fault may
keep it from its goal. Many end in a delicate state: with a shard in transit, a lock, or a stopped client.
"""

from __future__ import annotations

from functools import partial
from itertools import product
from typing import Any

from given import GroupId

from checks.driver import Driver
from checks.milestone3_handover import COMMIT_MS, NEW, OLD
from checks.milestone5_steps import QUIET_MS, each, transact
from labkit import NodeId
from labkit.testing import Phase, long_pause

SHARD = 0
KEY = f"x{SHARD}"
"""The key whose shard moves. It starts in OLD."""
OTHER_KEYS = {"g1": "x1", "g2": "x2", "g3": "x3"}
"""A key that stays in each group."""
ANSWER_MS = 3 * QUIET_MS


def ask(driver: Driver, client: NodeId, f: str, key: Any = None, value: Any = None) -> None:
    """Invoke an operation with the latest configuration, and give it time to complete."""
    driver.invoke(client, "query")
    driver.invoke(client, f, key, value)
    driver.until(lambda: not driver.pending(client), ANSWER_MS)


def cut(driver: Driver, source: GroupId, to: GroupId | NodeId) -> None:
    for link in product(driver.members(source), driver.members(to)):
        driver.run.cut(*link)


def assign(driver: Driver, shard: int, group: GroupId) -> None:
    if driver.config.shards[shard] != group:
        driver.move(shard, group)


# -- migration -------------------------------------------------------------------------------------


def join(driver: Driver) -> None:
    """OLD starts with every shard, and hands some over to NEW."""
    driver.join(OLD)
    ask(driver, "c1", "append", KEY)
    second_join(driver)


def second_join(driver: Driver) -> None:
    driver.join(NEW)
    assign(driver, SHARD, OLD)
    ask(driver, "c1", "append", KEY)
    driver.wait(QUIET_MS)


def start_move(driver: Driver, source: GroupId, to: GroupId) -> None:
    """The reply to c2's append is lost. Then the shard is reassigned, but cannot reach its new owner."""
    driver.run.heal()
    cut(driver, source, "c2")
    driver.invoke("c2", f"append@{driver.leader(source)}", KEY)
    driver.wait(COMMIT_MS)
    cut(driver, source, to)
    driver.move(SHARD, to)
    driver.wait(QUIET_MS)


def end_move(driver: Driver) -> None:
    """The new owner executes a write, and the old one may delete its copy."""
    driver.run.heal()
    ask(driver, "c1", "append", KEY)
    driver.until(lambda: not driver.pending("c2"), ANSWER_MS)
    driver.wait(COMMIT_MS)


def replace_leader(driver: Driver, group: GroupId) -> None:
    """The group's leader is cut off from its backups, until the next phase that heals the network."""
    old = driver.leader(group)
    driver.partition(old, group)
    driver.until(lambda: driver.leader(group) != old, 1_500)
    driver.wait(COMMIT_MS)


MOVE_OUT, MOVE_BACK = partial(start_move, source=OLD, to=NEW), partial(start_move, source=NEW, to=OLD)
MIGRATION: list[Phase] = [join, MOVE_OUT, end_move, MOVE_BACK, end_move, MOVE_OUT, end_move, long_pause]
NEW_LEADERS: list[Phase] = [
    join,
    MOVE_OUT,
    partial(replace_leader, group=OLD),
    end_move,
    MOVE_BACK,
    partial(replace_leader, group=OLD),
]

# -- transactions ----------------------------------------------------------------------------------


def commit(driver: Driver) -> None:
    """c1 commits a transaction that NEW coordinates, if the owner of the first key does."""
    driver.run.heal()
    ask(driver, "c1", "txn", None, each("append", (OTHER_KEYS[NEW], KEY, OTHER_KEYS[OLD])))
    driver.wait(COMMIT_MS)


def first_commit(driver: Driver) -> None:
    driver.join(*driver.groups)
    assign(driver, SHARD, OLD)
    for shard, group in enumerate(driver.groups, 1):
        assign(driver, shard, group)
    for client in driver.clients:
        driver.invoke(client, "query")
    commit(driver)


def prepare(driver: Driver) -> None:
    """c2's transaction reaches OLD, whose answers do not reach g3. In most designs, KEY is then locked."""
    cut(driver, OLD, "g3")
    transact(driver, "c2", each("append", (OTHER_KEYS["g3"], KEY)))
    driver.wait(2 * COMMIT_MS)


def conflict(driver: Driver) -> None:
    """Two more transactions need KEY, so they abort or wait. Their clients stop."""
    for client in "c3", "c4":
        transact(driver, client, each("append", (OTHER_KEYS[NEW], KEY)))
        driver.run.pause(client)
        driver.wait(2 * COMMIT_MS)


def partial_conflict(driver: Driver) -> None:
    """c3's transaction can lock its keys in OLD and NEW, but c2's has the one in g3. Its client stops."""
    transact(driver, "c3", each("append", (OTHER_KEYS[NEW], OTHER_KEYS[OLD], OTHER_KEYS["g3"])))
    driver.run.pause("c3")
    driver.wait(QUIET_MS)


def decide(driver: Driver) -> None:
    driver.run.heal()
    driver.until(lambda: not driver.pending("c2"), ANSWER_MS)
    driver.wait(QUIET_MS)


def move_while_prepared(driver: Driver, to: GroupId) -> None:
    cut(driver, str(driver.config.shards[SHARD]), "g3")
    transact(driver, "c2", each("append", (OTHER_KEYS["g3"], KEY)))
    driver.wait(2 * COMMIT_MS)
    driver.move(SHARD, to)
    driver.wait(QUIET_MS)


CONFLICTS: list[Phase] = [first_commit, prepare, conflict, decide, long_pause]
PARTIAL_ABORT: list[Phase] = [first_commit, prepare, partial_conflict]
MOVING_LOCKS: list[Phase] = [
    first_commit,
    partial(move_while_prepared, to=NEW),
    commit,
    partial(move_while_prepared, to=OLD),
    commit,
    partial(move_while_prepared, to=NEW),
]
