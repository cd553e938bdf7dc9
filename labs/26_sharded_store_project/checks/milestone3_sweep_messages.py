"""Milestone 3: each message of a migration in turn is lost or delayed, whatever the messages are."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import permutations
from typing import Any

from given import CONTROLLER, GroupId, group_of

from checks.driver import Driver, checks, drive
from checks.milestone3_handover import CLIENTS, COMMIT_MS, NEW, OLD, Handover
from checks.sweeps import sweep_migration_links
from labkit import NodeId
from labkit.testing import DATA, KIND, NODE, PEER, Predicate, Program, Rule

MESSAGES_MAX, CONTROLLER_MESSAGES_MAX = 5, 2
"""How many distinct messages a sweep covers in each direction. The controller also gets polls."""
DISTURBANCE_MS = 450
OUTAGE_MS = 30_000
SHORTER_OUTAGE_MS = 20_000
"""A retry interval that doubles without a limit cannot end just after both outages."""

Fate = Callable[[Handover, Predicate, str], None]
"""Disturbs the messages that a predicate selects, and ends with the shard back at its old owner."""


class DistinctMessages:
    """Numbers the distinct messages from one group to another. A retransmission keeps its number."""

    def __init__(self, driver: Driver, source: GroupId, to: GroupId) -> None:
        self._is_on_link, _ = driver.selection(source, to)
        self.numbers: dict[Any, int] = {}

    def number(self, source: NodeId, destination: NodeId, message: Any) -> int:
        if not self._is_on_link(source, destination, message):
            return 0
        return self.numbers.setdefault(message, len(self.numbers) + 1)

    def selects(self, number: int) -> Predicate:
        return lambda *delivery: self.number(*delivery) == number


def _await(handover: Handover, rule: Rule) -> None:
    """Run until the rule has selected a message, or the move seems to be over without one."""
    driver = handover.driver
    driver.track(rule)
    driver.until(lambda: rule.messages or handover.is_installed(), 3_000)
    driver.until(lambda: rule.messages, DISTURBANCE_MS)


def _named(rule: Rule, what: str) -> str:
    """Name the message that a rule has selected. `what` describes it until there is one."""
    if not rule.messages:
        return what
    source, to, message = rule.messages[0]
    return f"{group_of(source)}'s {type(message).__name__} to {group_of(to)}"


def lost(handover: Handover, selects: Predicate, what: str) -> None:
    """The message and its first few retransmissions are lost."""
    rule = handover.driver.run.drop(selects, what)
    _await(handover, rule)
    handover.driver.wait(DISTURBANCE_MS)
    handover.probe()
    rule.lift()
    handover.complete_and_return(f"after {_named(rule, what)} was lost")


def overtaken(handover: Handover, selects: Predicate, what: str) -> None:
    """The message and its retransmissions are delayed until the shard has had time to move back."""
    driver = handover.driver
    rule = driver.run.hold(selects, what)
    _await(handover, rule)
    driver.wait(2 * COMMIT_MS)
    handover.start_return()
    driver.wait(DISTURBANCE_MS)
    handover.probe()
    rule.release()
    driver.wait(DISTURBANCE_MS)
    handover.complete(f"after {_named(rule, what)} was delayed until the next configuration")


def late(handover: Handover, selects: Predicate, what: str) -> None:
    """A retransmission replaces the message, which arrives after the new owner has executed writes."""
    driver = handover.driver
    rule = driver.run.hold(selects, what)
    _await(handover, rule)
    rule.lift()
    handover.complete(f"while {_named(rule, what)} was delayed")
    rule.release()
    driver.wait(COMMIT_MS)
    handover.complete_and_return(f"after {_named(rule, what)} arrived late")


def sweep_messages(handover: Handover, fate: Fate) -> None:
    """Count the distinct messages of an undisturbed move, and then give each of them this fate."""
    driver = handover.driver
    links = sorted(permutations((OLD, NEW, CONTROLLER), 2), key=lambda link: CONTROLLER in link)
    handover.start()
    rows = driver.run.trace.rows
    first_row = len(rows)
    driver.until(handover.is_installed, 3_000)
    driver.wait(DISTURBANCE_MS)
    sent = {
        (group_of(row[NODE]), group_of(row[PEER]), row[DATA])
        for row in rows[first_row:]
        if row[KIND] == "send" and (group_of(row[NODE]), group_of(row[PEER])) in links
    }
    handover.complete_and_return("after a move without faults")
    for source, to in links:
        count = sum(one[:2] == (source, to) for one in sent)
        limit = CONTROLLER_MESSAGES_MAX if CONTROLLER in (source, to) else MESSAGES_MAX
        for number in range(1, min(count, limit) + 1):
            handover.start()
            selects = DistinctMessages(driver, source, to).selects(number)
            fate(handover, selects, f"one message from {source} to {to} in a migration")


def message_sweep(driver: Driver, fate: Fate, by_leave: bool = False) -> None:
    sweep_messages(Handover(driver, by_leave=by_leave), fate)


def long_outage(handover: Handover, source: GroupId, to: GroupId, duration_ms: int = OUTAGE_MS) -> None:
    """One direction fails for so long that any timeout expires. That must not end or undo the move."""
    driver = handover.driver
    rule = driver.drop(source, to)
    handover.start()
    driver.wait(duration_ms)
    handover.probe()
    rule.lift()
    handover.complete_and_return(
        f"after messages from {source} to {to} were lost for {duration_ms // 1000} s"
    )


def outage(driver: Driver, source: GroupId, to: GroupId, duration_ms: int = OUTAGE_MS) -> None:
    long_outage(Handover(driver), source, to, duration_ms)


@checks(
    "26.3",
    "a migration survives the loss or delay of any of its messages",
    points=3,
    look_at="who retransmits each message and until when, and whether a retransmission is answered again",
)
def lost_migration_messages(program: Program) -> None:
    for fate in lost, overtaken, late:
        drive(program, partial(message_sweep, fate=fate), clients=CLIENTS)
    drive(program, partial(message_sweep, fate=lost, by_leave=True), clients=CLIENTS)
    for source, to in (OLD, NEW), (NEW, OLD):
        drive(program, partial(outage, source=source, to=to), clients=CLIENTS)
    drive(program, partial(outage, source=OLD, to=NEW, duration_ms=SHORTER_OUTAGE_MS), clients=CLIENTS)
    sweep_migration_links(program)
