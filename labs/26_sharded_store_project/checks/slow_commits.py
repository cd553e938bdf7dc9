"""A commit that is slow but succeeds, and sweeps that place one at each step of a protocol.

While a commit is delayed, its leader keeps accepting entries on the strength of a state that is about to
change. This exposes conditions that are tested at `submit`, and not again in `apply`.

The sweeps read the trace only to choose moments. They require nothing, and leave the system healthy.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from given import ApplyReport, GroupId, VRPrepareOk, group_of, is_log_message

from checks.driver import Driver
from labkit import NodeId
from labkit.testing import Rule

SLOW_MS = 280
"""Longer than an interval between polls, and too short for the leader to stop accepting entries."""
STEPS_MAX = 12
STEP_MS = 450
"""A protocol counts as finished if the leader takes no step for this long."""
MESSAGES_MAX = 3
TIMEOUT_MS = 2_500
"""The longest timeout that `sweep_timeouts` looks for."""
TIMEOUTS_MAX = 2

Call = tuple[str, Any, Any]
"""The `f`, `key` and `value` of an operation."""


class Actions:
    """Follows what a group's leader does: its own timers, its log entries, and its messages."""

    def __init__(self, driver: Driver, group: GroupId) -> None:
        self._driver, self._leader = driver, driver.leader(group)
        self._row = len(driver.run.trace.rows)
        self._seen: set[Any] = set()
        self._times_ms: list[float] = []

    def times_ms(self) -> list[float]:
        """Return the times of the steps so far. A step is an event with a kind of action that is new."""
        rows = self._driver.run.trace.rows
        for time_us, kind, node, peer, data, _ in rows[self._row :]:
            action = self._kind_of_action(kind, peer, data) if node == self._leader else None
            if action is not None and action not in self._seen:
                self._seen.add(action)
                if time_us / 1000 not in self._times_ms[-1:]:
                    self._times_ms.append(time_us / 1000)
        self._row = len(rows)
        return self._times_ms

    @staticmethod
    def _kind_of_action(kind: str, peer: NodeId, data: Any) -> tuple[Any, ...] | None:
        if kind == "timer" and not str(data).startswith("vr_"):
            return "timer", data
        if kind == "save" and list(data) == ["vr_entries"] and data["vr_entries"]:
            return "submit", type(data["vr_entries"][-1]).__name__
        if kind == "fact" and type(data[1]) is ApplyReport:
            return "apply", type(data[1].entry).__name__
        if kind == "send" and not is_log_message(data):
            return "send", type(data).__name__, group_of(peer)
        return None


def delay_commits(driver: Driver, group: GroupId) -> Rule:
    """Hold the backups' acknowledgements. They still hear from the leader, so the view does not change."""

    def is_acknowledgement(source: NodeId, _destination: NodeId, message: Any) -> bool:
        return type(message) is VRPrepareOk and group_of(source) == group

    return driver.track(driver.run.hold(is_acknowledgement, f"commits in {group}"))


def delay_later_commits(driver: Driver, group: GroupId) -> Rule:
    """Let the group's next entry commit, and delay those behind it. The group acts on the first one alone."""
    acknowledged: list[int] = []

    def is_for_later_entry(source: NodeId, _destination: NodeId, message: Any) -> bool:
        if type(message) is not VRPrepareOk or group_of(source) != group:
            return False
        acknowledged.append(message.last)
        return message.last > acknowledged[0]

    return driver.track(driver.run.hold(is_for_later_entry, f"later commits in {group}"))


def commit_behind(driver: Driver, group: GroupId, calls: Sequence[Call]) -> None:
    """Delay the group's commits, while the clients from c3 on make these calls at even intervals."""
    commits = delay_commits(driver, group)
    for client, call in zip(driver.clients[2:], calls, strict=True):
        driver.invoke(client, *call)
        driver.wait(SLOW_MS / len(calls))
    commits.release()


def await_step(driver: Driver, group: GroupId, step: int) -> bool:
    """Run until the group's leader has taken this many steps. Return False if it has fewer."""
    actions = Actions(driver, group)
    while (count := len(actions.times_ms())) < step:
        if not driver.until(lambda: len(actions.times_ms()) > count, STEP_MS):
            return False
    return True


def sweep_slow_commits(
    driver: Driver,
    group: GroupId,
    begin: Callable[[], object],
    calls: Callable[[], Sequence[Call]],
    finish: Callable[[str], object],
) -> None:
    """Repeat a protocol from `begin` to `finish`, with a slow commit after 0, 1, 2, ... steps of `group`."""
    for step in range(STEPS_MAX + 1):
        begin()
        is_reached = await_step(driver, group, step)
        commit_behind(driver, group, calls())
        finish(f"after the log of {group} was slow to commit")
        if not is_reached:
            return


def hold_from(driver: Driver, group: GroupId, number: int) -> Rule:
    """Hold the messages from other shard groups, from the `number`-th distinct one on. Wait for that one."""
    numbers: dict[Any, int] = {}
    held = driver.hold(
        [other for other in driver.groups if other != group],
        group,
        where=lambda _a, _b, message: numbers.setdefault(message, len(numbers) + 1) >= number,
        what=f"the later messages to {group}",
    )
    driver.until(lambda: held.messages, 2 * STEP_MS)
    return held


def spaced(times_ms: Sequence[float]) -> list[float]:
    """Omit each time that a slow commit around an earlier one covers too."""
    kept: list[float] = []
    for time_ms in times_ms:
        if not kept or time_ms - kept[-1] > SLOW_MS / 4:
            kept.append(time_ms)
    return kept


def sweep_timeouts(
    driver: Driver,
    group: GroupId,
    begin: Callable[[], object],
    finish: Callable[[str], object],
    *,
    loses_outcome: bool = False,
    earliest: bool = False,
) -> None:
    """Let each message for `group` race with the timeout that waits for it, so that both are in the log.

    A first attempt delays the message, and notes when the leader does something new. Further attempts delay
    the commits around each such moment, and deliver the message shortly before it, or shortly after.
    With `loses_outcome`, the other groups miss what the group sends when it applies the two entries.
    It tries the latest moments, or the `earliest`: a program that retries does new things after its timeout.
    """
    when = f"after a message reached {group} late, while its log was slow to commit"
    for number in range(1, MESSAGES_MAX + 1):
        begin()
        held = hold_from(driver, group, number)
        start_ms, actions = driver.run.now_ms, Actions(driver, group)
        driver.wait(TIMEOUT_MS if held.messages else 0)
        delays_ms = [time_ms - start_ms - SLOW_MS / 2 for time_ms in actions.times_ms()]
        held.release()
        finish(f"after a message reached {group} late")
        if not held.messages:
            return
        delays_ms = [delay_ms for delay_ms in delays_ms if delay_ms > 0]
        for delay_ms in spaced(delays_ms)[:TIMEOUTS_MAX] if earliest else delays_ms[-TIMEOUTS_MAX:]:
            for arrival_ms in 0, SLOW_MS - 20:
                begin()
                held = hold_from(driver, group, number)
                driver.wait(delay_ms)
                commits = delay_commits(driver, group)
                driver.wait(arrival_ms)
                held.release()
                driver.wait(SLOW_MS - arrival_ms)
                commits.release()
                if loses_outcome:
                    lost = driver.drop(group, driver.groups)
                    driver.wait(SLOW_MS)
                    lost.lift()
                finish(when)
