"""Milestone 5: the building blocks of its scenarios.

The messages of two-phase commit are the student's own. So a *sweep* runs the same transaction many times,
and stops it one step later each time: at the k-th message between groups, or at the k-th log entry. The
sweep ends with a transaction that has fewer than k steps. A duplicate is not a step, so a program that sends
everything twice is stopped at the same points.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Literal

from given import SNAPSHOT_MS, GroupId, group_of, shard_of

from checks.driver import ADMIN, Driver
from checks.limits import CONTENTION_MS, HEALTHY, PROGRESS_MS, kind_of
from labkit import NodeId, expect
from labkit.testing import Predicate, Rule, Stream

STEPS_MAX = 16
STEPS_MS = 1_000
"""How long a sweep waits for the k-th step."""
QUIET_MS = 220
"""Enough for one round of retries, or for the last messages of a transaction whose client has its result."""
HOP_MS = 25
"""Enough for a group to receive a message and apply it."""
SNAPSHOT_TAKEN_MS = SNAPSHOT_MS + 2 * HOP_MS
BALANCE = 100
RIVALS = ("c2", "c3", "c4")
"""The clients that contend with c1. The administrator audits."""

Steps = Sequence[tuple[Any, ...]]
Stops = Literal["message", "repeats", "link"]


# -- workloads -------------------------------------------------------------------------------------


def start(driver: Driver, *, settle: bool = False, mirrored: bool = False) -> list[str]:
    """Let all groups join and all clients learn the configuration. Return a key of each group.

    If they are `mirrored`, the last group's key comes first, so the groups swap their roles in a scenario.
    """
    driver.join(*driver.groups)
    for client in driver.clients:
        driver.invoke(client, "query")
    complete(driver)
    keys = keys_of(driver)
    for key in keys:
        driver.call("get", key, client=ADMIN)
    if settle:
        driver.settle()
    return keys[::-1] if mirrored else keys


def keys_of(driver: Driver, name: str = "x", nth: int = 0) -> list[str]:
    """Return a key in the `nth` shard of each group."""
    return [f"{name}{driver.shards_of(group)[nth]}" for group in driver.groups]


def owner_of(driver: Driver, key: str) -> GroupId:
    return driver.config.shards[shard_of(key)] or ""


def by_group(driver: Driver, keys: Iterable[str]) -> list[str]:
    """Sort keys by their owners, so that a mirrored scenario has the same transaction and coordinator."""
    return sorted(keys, key=partial(owner_of, driver))


def rotated(keys: Sequence[str], by: int) -> list[str]:
    return [*keys[by % len(keys) :], *keys[: by % len(keys)]]


def each(f: str, keys: Iterable[str]) -> Steps:
    return [(f, key) for key in keys]


def reusing_keys(driver: Driver, steps: Steps) -> Steps:
    """Let about half of the written keys occur twice: with a get before or after the write, or two appends.

    The choice depends only on the run's seed and the key, so contending transactions use a key alike.
    """
    longer: list[tuple[Any, ...]] = []
    for step in steps:
        f, key = step[:2]
        get = "get", key, None
        if f == "get":
            longer.append(step)
            continue
        last = ("get", step[2][0], None) if f == "transfer" else (f, key, driver.token())
        uses = [step], [step], [step], [step, get], [get, step], [step, last]
        longer += Stream(driver.run.seed, f"uses of {key}").choice(uses)
    return longer


def transact(driver: Driver, client: NodeId, steps: Steps) -> None:
    """Queue a transaction. An idle client has sent its request when this returns."""
    driver.invoke(client, "txn", None, steps)
    driver.wait(0.5)


def append_to_each(driver: Driver, keys: Sequence[str]) -> None:
    """Let the rivals try to write keys that may be locked."""
    for client, key in zip(RIVALS, keys, strict=False):
        driver.invoke(client, "append", key)
    driver.wait(2 * HOP_MS)


def try_to_append(driver: Driver, keys: Sequence[str]) -> None:
    """Like `append_to_each`, for the rivals that are not still waiting for a lock."""
    for client, key in zip(RIVALS, keys, strict=False):
        if not driver.pending(client):
            driver.invoke(client, "append", key)
    driver.wait(HOP_MS)


def open_accounts(driver: Driver, accounts: Sequence[str]) -> None:
    transact(driver, ADMIN, [("put", account, str(BALANCE)) for account in accounts])
    complete(driver, ADMIN)


def expect_total(driver: Driver, accounts: Sequence[str]) -> None:
    """Read all accounts. Require that every transaction that has done so saw the bank's total."""
    transact(driver, ADMIN, each("get", accounts))
    complete(driver)
    total = BALANCE * len(accounts)
    for one in driver.run.history:
        is_read = kind_of(one.f) == "txn" and one.outcome == "ok" and {s[0] for s in one.value} == {"get"}
        if is_read and sorted(step[1] for step in one.value) == sorted(accounts):
            seen = sum(int(balance) for balance in one.result if str(balance).isdecimal())
            expect(
                seen == total,
                f"strict serializability: the bank holds {total}, but {one} saw a total of {seen}",
                "whether every key, even one that is only read, stays locked until the decision is applied",
                about=[one],
            )


# -- progress --------------------------------------------------------------------------------------


def limit_ms(driver: Driver, base_ms: int) -> int:
    """Add the settling time to a limit, unless the configuration is settled."""
    return base_ms + (driver.settling_ms if driver.settling_ms > PROGRESS_MS else 0)


def complete(driver: Driver, *clients: NodeId, when: str = "") -> None:
    """Require that these clients, or all, complete their operations. The limit depends on contention."""
    everyone = (ADMIN, *driver.clients)
    is_alone = sum(driver.pending(client) > 0 for client in everyone) == 1
    within_ms = limit_ms(driver, PROGRESS_MS if is_alone else CONTENTION_MS)
    driver.finish_contended(*(clients or everyone), within_ms=within_ms, when=when)


def audit(driver: Driver, keys: Sequence[str], when: str = "") -> None:
    """Read and write all `keys` in one transaction. This exposes wrong values and leftover locks."""
    transact(driver, ADMIN, [*each("get", keys), *each("append", keys)])
    complete(driver, ADMIN, when=when)


def move_and_audit(driver: Driver, key: str, group: GroupId, keys: Sequence[str]) -> None:
    """Move the shard of `key`, require that `keys` are usable, and tell the clients the configuration."""
    driver.move(shard_of(key), group)
    driver.until(lambda: shard_of(key) in driver.monitor.holdings[group], 2 * QUIET_MS)
    audit(driver, keys, "after a move")
    for client in driver.clients:
        driver.invoke(client, "query")
    complete(driver)


def restart_from_snapshots(driver: Driver, *groups: GroupId) -> None:
    """Restart these shard groups, or all, when they have taken snapshots of their current state."""
    driver.wait(SNAPSHOT_TAKEN_MS)
    driver.reboot(*(groups or driver.groups))


@contextmanager
def stopped(driver: Driver, client: NodeId = "c1") -> Iterator[None]:
    """Within this block, the client seems to have stopped forever. Afterwards it retries its request."""
    driver.run.pause(client)
    answers = driver.run.drop(*driver.selection(to=client))
    yield
    driver.run.resume(client)
    answers.lift()


# -- sweeps ----------------------------------------------------------------------------------------


def between_groups(driver: Driver, groups: Sequence[GroupId] = ()) -> Predicate:
    """Select the messages from one of these shard groups to another. The default is all of them."""
    group = {server: group_of(server) for server in driver.members(groups or driver.groups)}
    return lambda source, to, _: source in group and to in group and group[source] != group[to]


def separate(driver: Driver) -> Rule:
    """Lose all messages between shard groups until `repair`, which stops two-phase commit where it is."""
    return driver.track(driver.run.drop(between_groups(driver), "messages between shard groups"))


def _kth(driver: Driver, selects: Predicate, k: int, stops: Stops, spared: Sequence[Rule]) -> Predicate:
    """Select the k-th distinct message, the duplicates sent with it, and whatever else it `stops`."""
    first_arrivals: dict[tuple[NodeId, NodeId, Any], tuple[int, float]] = {}  # its number and its time
    kth: list[Any] = []

    def is_selected(source: NodeId, to: NodeId, message: Any) -> bool:
        if not selects(source, to, message) or any(message is copy.messages[0][2] for copy in spared):
            return False
        now_ms, count = driver.run.now_ms, len(first_arrivals)
        number, first_ms = first_arrivals.setdefault((source, to, message), (count + 1, now_ms))
        if stops == "message":
            return number == k and now_ms - first_ms < HEALTHY.delay_ms[1]
        kind = group_of(source), group_of(to), message if stops == "repeats" else None
        if number == k:
            kth.append(kind)
        return kind in kth[:1]

    return is_selected


def sweep_messages(
    driver: Driver,
    begin: Callable[[], object],
    *,
    stops: Stops,
    groups: Sequence[GroupId] = (),
    spared: Sequence[Rule] = (),
    most: int = STEPS_MAX,
    may_be_silent: bool = False,
) -> Iterator[Rule]:
    """For each k, call `begin`, and yield the rule that has just stopped the k-th message between `groups`.

    If it `stops` only that "message", it holds it. Otherwise it drops the message and either its identical
    "repeats", or all later ones on its "link": in the same direction between the same groups. It never
    stops the copies in `spared`, and `repair` lifts it. Unless the groups `may_be_silent`, the run misses a
    goal if they exchange no message.
    """
    for k in range(1, most + 1):
        driver.wait(QUIET_MS)
        selects = _kth(driver, between_groups(driver, groups), k, stops, spared)
        what = "one message between groups"
        if stops == "message":
            rule = driver.track(driver.run.hold(selects, what))
        else:
            more = "its repeats" if stops == "repeats" else "the later ones on its link"
            rule = driver.track(driver.run.drop(selects, f"{what}, and {more}"))
        begin()
        is_reached = driver.until(lambda: rule.messages, STEPS_MS)  # noqa: B023
        if k == 1 and not may_be_silent:
            driver.reach("the groups exchange a message", lambda: rule.messages, 0)  # noqa: B023
        if not is_reached:
            rule.lift()
        yield rule
        if not is_reached:
            return


def run_entries(driver: Driver, count: int) -> bool:
    """Run until the shard groups have applied `count` more distinct log entries. Return whether they have."""
    logs = driver.monitor.reports
    known = {group: max(logs[group], default=0) for group in driver.groups}
    entries: set[tuple[GroupId, Any]] = set()

    def has_enough() -> bool:
        for group in known:
            while report := logs[group].get(known[group] + 1):
                known[group] += 1
                entries.add((group, report.entry))
        return len(entries) >= count

    return driver.until(has_enough, STEPS_MS)


def sweep_entries(driver: Driver, begin: Callable[[], object], first: int = 1) -> Iterator[int]:
    """For each k, call `begin`, and yield k as soon as the shard groups have applied k more log entries."""
    for k in range(first, STEPS_MAX + 1):
        driver.wait(QUIET_MS)
        begin()
        is_reached = run_entries(driver, k)
        yield k
        if not is_reached:
            return


def record(driver: Driver, client: NodeId, steps: Steps) -> list[Rule]:
    """Complete a transaction. Return a copy of its request and of each message between groups."""
    copies = record_attempt(driver, client, steps)
    complete(driver, client)
    return copies


def record_attempt(driver: Driver, client: NodeId, steps: Steps) -> list[Rule]:
    """Like `record`, for a transaction that may be blocked."""
    between, (request, _) = between_groups(driver), driver.selection(client, driver.groups)
    copies: list[Rule] = []

    def is_next(*delivery: Any) -> object:
        is_new = all(delivery != earlier.messages[0] for earlier in copies)
        return is_new and (between if copies else request)(*delivery)

    driver.invoke(client, "txn", None, steps)
    while len(copies) < STEPS_MAX:
        copy = driver.run.hold(is_next, "one message of the transaction", copy=True)
        is_copied = driver.until(lambda: copy.messages, QUIET_MS)  # noqa: B023
        copy.lift()
        if not is_copied:
            break
        copies.append(copy)
    return copies


def replay(driver: Driver, copies: list[Rule], *, newest_first: bool = False) -> None:
    """Deliver the copies one at a time, and remove them."""
    while copies:
        index = -1 if newest_first else 0
        copies[index].release()
        driver.wait(HOP_MS)
        del copies[index]


def replay_and_audit(driver: Driver, copies: list[Rule], keys: Sequence[str], when: str) -> None:
    """Audit after each copy, because a late decision would hide the damage that a late prepare did."""
    for copy in copies:
        replay(driver, [copy])
        audit(driver, keys, when)
        driver.wait(HOP_MS)
