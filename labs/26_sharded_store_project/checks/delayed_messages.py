"""One old message arrives at each step of later work between the same groups.

No other old message arrives, since it could repair the damage. Meanwhile the messages that are due are lost,
so a group that mistakes the old message for one of them, or for an answer, does not recover by chance.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from given import CONTROLLER, GroupId, group_of

from checks.driver import ADMIN, Driver
from checks.milestone3_handover import NEW, OLD, require_arrival, write_at_owner
from checks.milestone5_steps import HOP_MS, QUIET_MS, STEPS_MAX
from checks.phases import KEY, SHARD, join
from labkit import NodeId
from labkit.testing import DATA, ID, KIND, NODE, PEER, kind_of

Row = tuple[Any, ...]


def one_of_each_kind(driver: Driver, since: int, groups: Sequence[GroupId]) -> list[Row]:
    """Return the first "send" row of each kind of message on each link between these groups."""
    selects, _ = driver.selection(groups, groups)
    first: dict[Hashable, Row] = {}
    for row in driver.run.trace.rows[since:]:
        if row[KIND] == "send" and row[NODE] != row[PEER] and selects(row[NODE], row[PEER], row[DATA]):
            first.setdefault((row[NODE], row[PEER], kind_of(row[DATA])), row)
    return list(first.values())[:STEPS_MAX]


def deliver_at_each_step(
    driver: Driver,
    late: Row,
    *,
    pause_ms: int = 0,
    first_step: int = 0,
    meanwhile: Callable[[], object] = lambda: None,
) -> str:
    """Deliver `late` whenever its two groups have begun a step. Return a phrase for failure messages.

    A step begins with a new kind of message, which is lost until `late` has arrived and has been answered.
    `meanwhile` is called before and after that.
    """
    groups = group_of(late[NODE]), group_of(late[PEER])
    allowed: set[Hashable] = set()
    stopped: set[Hashable] = set()
    answering: NodeId | None = None

    def is_stopped(source: NodeId, to: NodeId, message: Any) -> bool:
        kind = source, to, kind_of(message)
        if kind not in allowed and source not in (to, answering):
            stopped.add(kind)
        return kind in stopped

    what = f"the first messages of each kind between {' and '.join(groups)}"
    lost = driver.drop(groups, groups, where=is_stopped, what=what)
    for step in range(STEPS_MAX):
        if not driver.until(lambda: stopped, 2 * QUIET_MS):
            break
        if step >= first_step:
            driver.wait(pause_ms)
            meanwhile()
            answering = late[PEER]
            driver.deliver_copies([late[ID]])
            driver.wait(HOP_MS)
            answering = None
            meanwhile()
        allowed.update(stopped)
        stopped.clear()
    lost.lift()
    return f"after an old {type(late[DATA]).__name__} from {groups[0]} reached {groups[1]}"


def same_move_again(driver: Driver) -> None:
    """Each message of a shard's move in turn arrives while the shard moves back, and then forth again."""
    join(driver)
    driver.settle()
    since = len(driver.run.trace)
    driver.move(SHARD, NEW)
    write_at_owner(driver, KEY)
    driver.wait(2 * QUIET_MS)
    for late in one_of_each_kind(driver, since, (OLD, NEW, CONTROLLER)):
        for owner in OLD, NEW:
            driver.invoke(ADMIN, "move", SHARD, owner)
            when = deliver_at_each_step(driver, late, pause_ms=QUIET_MS)  # both groups learn of the move
            require_arrival(driver, when)
            write_at_owner(driver, KEY, when=when)
    driver.read_back()
