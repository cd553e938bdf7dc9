"""Milestone 5: snapshots. Every scenario starts by setting the snapshot threshold."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import product
from typing import Any

from given import (
    THRESHOLD_KEY,
    AppendEntries,
    InstallSnapshot,
    InstallSnapshotReply,
)

from checks.driver import Driver, checks, drive, three_or_saved_one
from checks.election_invariants import FROM_LEADER, TO_LEADER
from checks.limits import ATTRIBUTE_BYTES, STORAGE_BYTES, TIMEOUT_MS, measure
from checks.milestone2_replication import FAST, cheap_commands
from checks.milestone3_persistence import crash_on_acknowledgement
from checks.phases import HEARTBEAT_MS
from checks.second_terms import delayed_snapshots
from checks.sweeps import bare_majority
from labkit import NodeId, expect
from labkit.testing import Program

EVENTS_PER_COMMAND = 50
"""Scales the limit on events in a long run, which a correct design could otherwise exceed."""


def set_threshold(driver: Driver, threshold: int) -> None:
    driver.call("put", THRESHOLD_KEY, str(threshold))


def outgrow_log(driver: Driver, threshold: int, client: NodeId = "c1") -> None:
    """Commit so many entries that every connected server must have discarded the earlier ones."""
    for _ in range(3 * threshold + 3):
        driver.invoke(client, "append", "y")
    driver.finish(client)


def learn_commit_in_next_term(driver: Driver, old: NodeId, new: NodeId, follower: NodeId, known: int) -> None:
    """Commit an entry after index `known` under leader `old`, but let `follower` learn that only from `new`.

    Both leaders end up crashed, and `new` commits no entry of its own term.
    """
    uninformed = driver.run.drop(
        lambda _, to, message: to == follower and getattr(message, "leader_commit", 0) > known,
        f"the new commit index for {follower}",
    )
    driver.call()
    driver.until(lambda: driver.monitor.last_applied[new] > known, 100)
    driver.run.crash(old)
    driver.wait(12)
    uninformed.lift()
    unheard = driver.drop(kinds=TO_LEADER)
    driver.elect(new)
    driver.wait(40)
    driver.run.crash(new)
    unheard.lift()


def require_restored(driver: Driver, ids: Sequence[NodeId], why: str) -> None:
    for id in ids:
        expect(
            id in driver.monitor.restored,
            f"{id} {why}, but it never restored a snapshot: "
            "the entries that it applied should have been discarded",
            "whether a server takes a snapshot and trims its log at machine.snapshot_threshold",
            about=[id],
        )


def largest_state(driver: Driver, commands: int) -> tuple[tuple[int, str], tuple[int, str]]:
    """Run the workload of the specification, and return the largest storage and attribute sizes seen."""
    disks: dict[NodeId, dict[str, Any]] = {id: {} for id in driver.servers}
    clients, row, largest = driver.run.system.client_ids, 0, ((0, ""), (0, ""))
    per_client = max(4, commands // 60)
    for batch in range(commands // (per_client * len(clients))):
        for client in clients:
            for number in range(per_client):
                f, key = driver.random.choice(("put", "put", "get")), driver.random.choice("xyz")
                driver.invoke(
                    client, f, key, None if f == "get" else f"{client}.{batch}.{number}".ljust(200, ".")
                )
        driver.finish(*clients)
        for _, kind, id, _, fields, _ in driver.run.trace.rows[row:]:
            if kind == "save":
                disks[id].update(fields)
        row = len(driver.run.trace)
        for id in filter(driver.run.is_up, driver.servers):
            stored = measure(disks[id])
            held = measure(driver.run.handle(id).attributes())
            largest = max(largest[0], stored), max(largest[1], held)
            if stored[0] > STORAGE_BYTES or held[0] > ATTRIBUTE_BYTES:
                return largest
    return largest


def bounded_state(driver: Driver, commands: int) -> None:
    driver.run.events_max = max(driver.run.events_max, EVENTS_PER_COMMAND * commands)
    set_threshold(driver, 10)
    down = driver.others(driver.require_leader())[:1] if len(driver.servers) > 1 else []
    for id in down:
        driver.run.crash(id)
    (stored, saved_value), (held, attribute) = largest_state(driver, commands)
    after = f"after {len(driver.run.history)} commands with a snapshot threshold of 10"
    advice = (
        "whether the log is trimmed, even while a follower is down, "
        "and whether anything else grows with each command"
    )
    expect(
        stored <= STORAGE_BYTES,
        f"{after}, a server stores {stored:,} bytes; the limit is {STORAGE_BYTES:,}; {saved_value}",
        advice,
    )
    expect(
        held <= ATTRIBUTE_BYTES,
        f"{after}, a server's attributes take {held:,} bytes; the limit is {ATTRIBUTE_BYTES:,}; {attribute}",
        advice,
    )
    for id in down:
        driver.run.restart(id)
    driver.require_progress(when="after a follower had been down for long")


def fast_with_snapshots(driver: Driver) -> None:
    set_threshold(driver, 10)
    cheap_commands(driver)


@checks("25.5", "storage and memory stay bounded", points=3, source="section 7")
def bounded_storage(program: Program) -> None:
    drive(program, 5, partial(bounded_state, commands=180), clients="c1 c2 c3")
    long_run = partial(bounded_state, commands=2_100)
    drive(program, 5, long_run, servers=(three_or_saved_one(),), clients="c1 c2 c3")
    drive(program, 5, fast_with_snapshots, link=FAST)


def lagging_follower(driver: Driver, *, divergent: bool, then: str) -> None:
    """A server misses discarded entries, and catches up although a message is lost. In the end it must lead.

    `then` follows its first acknowledgement: "nothing", "restart", "election" or "restart, election".
    An election shows what its log holds.
    """
    threshold = driver.random.choice((1, 2, 5))
    set_threshold(driver, threshold)
    driver.require_progress()
    leader = driver.require_leader()
    behind = leader if divergent else driver.others(leader)[0]
    if divergent:
        driver.connect(driver.others(behind))
        driver.flood(behind, 4 * threshold + 10)
    else:
        driver.run.crash(behind)
    outgrow_log(driver, threshold)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    lost = driver.drop(kinds=InstallSnapshotReply if then == "nothing" and divergent else InstallSnapshot)
    driver.run.heal()
    driver.run.restart(behind)
    driver.until(lambda: lost.messages, 1_000)
    lost.lift()
    held = driver.monitor.holds[behind]
    if "restart" in then:
        crash = crash_on_acknowledgement(driver, behind, held.place)
        driver.until(lambda: crash.node, 1_000)
        crash.lift()
    else:
        driver.until(lambda: driver.monitor.holds[behind] > held, 1_000)
    driver.run.restart(behind)
    if "election" in then:
        silence = driver.drop(to=behind, kinds=FROM_LEADER)
        driver.wait(TIMEOUT_MS[1] + 50)
        silence.lift()
    driver.require_progress(when=f"after {behind} returned")
    require_restored(driver, [behind], "missed many entries")
    driver.reboot(behind)
    driver.require_progress(when=f"after {behind} restarted")
    if (leader := driver.require_leader()) != behind:
        driver.run.crash(leader)
        driver.elect(behind)
    driver.call("get", "y")
    driver.call("append", "y")


@checks("25.5", "a lagging follower catches up from a snapshot", points=3, source="section 7 and figure 13")
def install_snapshot(program: Program) -> None:
    for divergent, then in product((False, True), ("nothing", "restart", "election", "restart, election")):
        drive(program, 5, partial(lagging_follower, divergent=divergent, then=then), clients="c1 o1", runs=2)


def late_snapshot(driver: Driver, *, duplicate: bool) -> None:
    """An InstallSnapshot arrives again when the follower holds the only copy of later entries."""
    set_threshold(driver, 4)
    leader = driver.require_leader()
    follower, third = driver.others(leader)
    driver.connect([leader, third])
    outgrow_log(driver, 4)
    driver.call("put", THRESHOLD_KEY, "50")
    copies = driver.hold(to=follower, kinds=(InstallSnapshot, AppendEntries), copy=True)
    driver.run.heal()
    driver.require_progress(when=f"after {follower} returned")
    require_restored(driver, [follower], "missed many entries")
    copies.lift()
    driver.connect([leader, follower])
    if not duplicate:
        set_threshold(driver, 2)
    for _ in range(4):
        driver.call("append")
    driver.run.crash(leader)
    driver.wait(12)
    if driver.random.chance(0.5):
        driver.reboot(follower)
    copies.release()
    driver.wait(1)
    driver.run.heal()
    driver.call("get", when="after the leader failed")
    driver.require_progress([follower, third], "after the leader failed")


def snapshot_of_a_prefix(driver: Driver) -> None:
    """A follower's acknowledgements are lost, so it is sent a snapshot of a prefix of its own log."""
    set_threshold(driver, 1)
    driver.require_progress()
    leader = driver.require_leader()
    follower, third = driver.others(leader)
    driver.drop(follower, leader, kinds=TO_LEADER)
    acknowledgements = driver.hold(third, leader, kinds=TO_LEADER)
    driver.flood(leader, 4)
    driver.wait(85)
    driver.set_clock_rate(third, 0.3)
    driver.drop(leader, third, kinds=FROM_LEADER)
    driver.flood(leader, 2)
    driver.wait(85)
    commit_index = driver.drop(leader, follower, kinds=AppendEntries)
    acknowledgements.release()
    driver.wait(100)
    driver.run.crash(leader)
    commit_index.lift()
    driver.set_clock_rate(third, 1)
    driver.require_progress([follower, third], "after the leader failed")
    outgrow_log(driver, 1)
    driver.require_progress([follower, third])
    driver.reboot(follower, third)
    driver.require_progress([follower, third], "after a restart")
    require_restored(driver, [follower, third], "restarted after many entries")


def snapshot_before_a_conflict(driver: Driver) -> None:
    """A follower is sent a snapshot of entries that it holds, and its later entries are an old leader's.

    The threshold is 1 for a single entry. Only that follower applies it together with the next one.
    """
    driver.require_progress()
    old = driver.require_leader()
    follower, *rest = driver.others(old)
    driver.set_clock_rate(follower, 0.5)
    index = driver.monitor.committed.place + 1

    def acknowledgements(selects: Callable[[int], bool], what: str) -> Any:
        return driver.run.hold(
            lambda _s, _d, message: (
                isinstance(message, TO_LEADER)
                and getattr(message, "success", True)
                and selects(message.match_index)
            ),
            f"acknowledgements {what} index {index}",
        )

    first = acknowledgements(lambda match: match == index, "of")
    later = acknowledgements(lambda match: match > index, "beyond")
    for threshold in "1", "100":
        driver.invoke("o1", f"put@{old}", THRESHOLD_KEY, threshold)
        driver.wait(90)
    uninformed = driver.drop(to=follower, kinds=FROM_LEADER)
    first.release()
    driver.wait(90)
    later.release()
    driver.wait(12)
    uninformed.lift()
    driver.set_clock_rate(follower, 1)
    driver.connect([old, follower], rest)
    driver.flood(old, 8)
    driver.wait(90)
    driver.run.crash(old)
    driver.require_progress(rest, "on the other side of a partition")
    driver.reboot(driver.require_leader(rest))  # the next leader starts its search after the conflict
    driver.run.heal()
    driver.require_progress([follower, *rest], f"after {follower} returned with a divergent log")


def snapshot_after_late_entries(driver: Driver, *, covered: bool, gap_ms: float) -> None:
    """A follower gets late entries, and a snapshot `gap_ms` later, while it may still be working on them.

    If the entries have `covered` the snapshot, the follower crashes at once. Otherwise the snapshot is newer,
    and the follower has time to finish a snapshot of its own. An election then shows what its log holds.
    """
    set_threshold(driver, 2)
    driver.require_progress()
    leader = driver.require_leader()
    follower = driver.others(leader)[0]
    driver.set_clock_rate(follower, 0.1)  # it must not start an election while it hears nothing
    driver.wait(HEARTBEAT_MS)
    snapshots = driver.hold(to=follower, kinds=InstallSnapshot)
    entries = driver.hold(to=follower, kinds=AppendEntries)
    for _ in range(3):
        driver.call("append")
    if not covered:
        entries.lift()
    lost = driver.drop(to=follower, kinds=AppendEntries)  # an older rule takes precedence
    outgrow_log(driver, 2)
    set_threshold(driver, 100)  # no later snapshot repairs a mistake
    driver.call()
    for rule in entries, lost:
        rule.lift()
    driver.reach("a snapshot transfer starts", lambda: snapshots.messages)
    driver.wait(1)
    driver.set_clock_rate(follower, 1)
    entries.release()
    driver.wait(gap_ms)
    snapshots.release()
    driver.wait(0.1 if covered else HEARTBEAT_MS)
    driver.reboot(follower)
    bare_majority(driver, follower, outdated=True)


@checks(
    "25.5",
    "a late snapshot neither undoes nor discards anything",
    points=3,
    source="figure 13",
    look_at="when a follower ignores a snapshot, and which entries it keeps when it installs one",
)
def late_snapshots(program: Program) -> None:
    for duplicate in True, False:
        drive(program, 5, partial(late_snapshot, duplicate=duplicate), runs=5)
    drive(program, 5, snapshot_of_a_prefix, clients="c1 o1", runs=3)
    drive(program, 5, snapshot_before_a_conflict, servers=(5,), clients="c1 o1", runs=3)
    drive(program, 5, delayed_snapshots, clients="c1 c2 o1", runs=4)
    for covered, gap_ms in product((False, True), (0, 1, 3, 9, 27)):
        scenario = partial(snapshot_after_late_entries, covered=covered, gap_ms=gap_ms)
        drive(program, 5, scenario, link=FAST)
