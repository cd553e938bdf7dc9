"""Milestone 4: a group deletes the shards that it has handed over, whatever goes wrong on the way."""

from __future__ import annotations

from functools import partial

from given import SHARDS, GroupId, group_of

from checks.driver import ADMIN, Driver, checks, drive
from checks.guarantees import Guarantees
from checks.limits import text_of
from checks.milestone3_handover import (
    CLIENTS,
    NEW,
    OLD,
    SNAPSHOT_WAIT_MS,
    Handover,
    no_transfers,
    require_arrival,
)
from checks.milestone3_sweep_messages import Fate, long_outage, lost, sweep_messages
from checks.milestone3_sweep_steps import (
    Fault,
    crash_leader,
    depose_leader,
    drive_sweeps,
    new_owner_leaves,
    next_configuration,
    replay,
    restart_from_snapshot,
    sweep_steps,
)
from checks.milestone3_under_faults import changes_under_faults
from checks.phases import KEY, MOVE_BACK, MOVE_OUT, SHARD, end_move, second_join
from checks.sweeps import STEADY, WHEN, recover
from labkit import expect
from labkit.testing import Program, Sweep


class MarkedShards:
    """Joins the first groups, puts a recognizable value in every shard, and finds its copies later.

    A session may hold a client's last command and result. So another write to the same shard follows each
    marked value, and nobody reads one before the last search.
    With `writes=False`, it only searches, and the caller writes the values.
    """

    def __init__(self, driver: Driver, *members: GroupId, writes: bool = True) -> None:
        self.driver = driver
        if not writes:
            return
        driver.join(*members)
        for shard in range(SHARDS):
            driver.invoke("c1", "put", f"marked{shard}", self.value(shard))
            driver.invoke("c1", "put", f"x{shard}")
        driver.finish("c1")

    @staticmethod
    def value(shard: int) -> str:
        return f"a value in shard {shard}"

    def expect_deleted(self, when: str, start_ms: float | None = None) -> None:
        """Require that only owners have copies, after a wait since `start_ms`, by default in `settle`."""
        start_ms = self.driver.settlings[-1].start_ms if start_ms is None else start_ms
        is_overdue = self.driver.is_overdue(lambda: not self._leftover(), Guarantees.deletion, start_ms)
        if is_overdue and (leftover := self._leftover()):
            server, shard, place = leftover
            config = self.driver.config
            expect(
                False,
                f"property 26.4.3 (moved shards are deleted): {when}, {server} still has shard {shard} "
                f"in its {place}, although {config.shards[shard]} owns it in configuration {config.number}",
                "how the old owner learns that it may delete a shard, and where else a server keeps copies",
                about=[server],
            )

    def require_deletion(self, when: str) -> None:
        """Like `expect_deleted` in the settled configuration, but stop waiting once the copies are gone."""
        driver = self.driver
        start_ms = driver.run.now_ms
        driver.until(lambda: not self._in_stores(), driver.settling_ms)
        while driver.run.now_ms < start_ms + driver.settling_ms:
            driver.wait(SNAPSHOT_WAIT_MS)
            if not self._leftover():
                return
        self.expect_deleted(f"{driver.settling_ms:,} ms {when}", start_ms)

    def _leftover(self) -> tuple[str, int, str] | None:
        """Return a server, a shard that it should not have, and where it keeps that shard."""
        return self._in_stores() or self._in_servers()

    def _in_stores(self) -> tuple[str, int, str] | None:
        owners = self.driver.config.shards
        for group in self.driver.groups:
            for shard in self.driver.monitor.holdings[group]:
                if owners[shard] != group:
                    return self.driver.leader(group), shard, "store"
        return None

    def _in_servers(self) -> tuple[str, int, str] | None:
        driver = self.driver
        for place, whole_text, fields_of in (
            ("storage, under", driver.storage_text, driver.monitor.storage.__getitem__),
            ("attribute", driver.attributes_text, driver.attributes),
        ):
            for server in driver.servers:
                text = whole_text(server)
                for shard, owner in enumerate(driver.config.shards):
                    if owner != group_of(server) and self.value(shard) in text:
                        fields = fields_of(server)
                        name = next(name for name in fields if self.value(shard) in text_of(fields[name]))
                        return server, shard, f"{place} `{name}`"
        return None


def joins_and_leaves(driver: Driver) -> None:
    """Members and former members delete their copies, also when changes come in quick succession."""
    marked = MarkedShards(driver, "g1")
    driver.join("g2")
    driver.settle()
    marked.expect_deleted("in the settled configuration after a Join")
    for f, group in ("join", "g3"), ("leave", "g1"), ("join", "g1"), ("leave", "g2"):
        driver.invoke(ADMIN, f, None, (group,))
    driver.settle()
    marked.expect_deleted("in the settled configuration after several joins and leaves")
    driver.read_back()


def absent_replica(driver: Driver) -> None:
    """A backup of each group misses a whole migration: one is down, and the other is cut off."""
    marked = MarkedShards(driver, OLD, NEW)
    driver.wait(SNAPSHOT_WAIT_MS)
    for leaving in OLD, NEW:
        driver.crash(f"{OLD}c")
        driver.partition(f"{NEW}c", NEW)
        driver.leave(leaving)
        require_arrival(driver)
        driver.wait(2 * SNAPSHOT_WAIT_MS)
        driver.repair()
        marked.require_deletion("after the backups that had missed a migration came back")
        driver.join(leaving)
        require_arrival(driver)
    driver.read_back()


def deposed_receiver(driver: Driver) -> None:
    """A leader receives shards that it cannot commit, and catches up from a snapshot. Then they move on."""
    marked = MarkedShards(driver, OLD, NEW)
    with no_transfers(driver):
        driver.leave(OLD)
        driver.wait(SNAPSHOT_WAIT_MS)
    driver.depose(NEW)
    require_arrival(driver)
    driver.wait(2 * SNAPSHOT_WAIT_MS)
    driver.repair()
    driver.wait(SNAPSHOT_WAIT_MS)
    driver.join(OLD)
    driver.leave(NEW)
    require_arrival(driver)
    marked.require_deletion(f"after {NEW} left, whose leader had been deposed while shards arrived")
    driver.read_back()


@checks(
    "26.4",
    "no server keeps a shard that has moved away",
    points=2,
    look_at="every place that holds a shard: the store, outgoing and incoming copies, and the snapshot",
)
def moved_shards_are_deleted(program: Program) -> None:
    drive(program, joins_and_leaves, groups=(1, 1, 1))
    drive(program, absent_replica, groups=(3, 3))
    drive(program, deposed_receiver, groups=(1, 3))


def marked_handover(driver: Driver, by_leave: bool = False) -> Handover:
    return Handover(
        driver, by_leave=by_leave, on_complete=MarkedShards(driver, *driver.groups).require_deletion
    )


def deletion_after_messages(driver: Driver, fate: Fate, by_leave: bool = False) -> None:
    sweep_messages(marked_handover(driver, by_leave), fate)


def deletion_after_steps(driver: Driver, group: GroupId, fault: Fault, by_leave: bool = False) -> None:
    sweep_steps(marked_handover(driver, by_leave), group, fault)


def deletion_after_outage(driver: Driver, source: GroupId, to: GroupId) -> None:
    long_outage(marked_handover(driver), source, to)


def deletion_after_random_faults(driver: Driver) -> None:
    marked = MarkedShards(driver, OLD, NEW)
    driver.keys.clear()  # so that nobody reads the marked values
    changes_under_faults(driver)
    driver.settle()
    marked.expect_deleted("in the settled configuration after all faults were repaired")


def join_and_mark(driver: Driver) -> None:
    """A server may remember a client's last command, so the marked put must never be that one.

    It completes before NEW joins, and a sweep copies only the first and the last request of a phase.
    """
    driver.join(OLD)
    driver.invoke("c1", "put", KEY)
    driver.invoke("c1", "put", f"marked{SHARD}", MarkedShards.value(SHARD))
    driver.invoke("c1", "put", KEY)
    driver.finish("c1")
    second_join(driver)


def require_cleanup(driver: Driver, _target: GroupId) -> None:
    recover(driver)
    driver.finish(when=WHEN)
    MarkedShards(driver, writes=False).require_deletion(WHEN)


def sweep_cleanup(program: Program) -> None:
    sweep = Sweep([join_and_mark, MOVE_OUT, end_move, MOVE_BACK, end_move], [OLD, NEW], [require_cleanup])
    drive(program, sweep.late_messages().held_links(), clients="c1 c2", link=STEADY)


@checks(
    "26.4",
    "moved shards are deleted despite lost messages, duplicates and crashes",
    points=3,
    look_at="whether a pending deletion is replicated state, and is retried even in later configurations",
)
def deletion_under_faults(program: Program) -> None:
    drive(program, partial(deletion_after_messages, fate=lost), clients=CLIENTS)
    for fault in restart_from_snapshot, next_configuration:
        drive_sweeps(program, fault, 1, deletion_after_steps)
    drive(program, partial(deletion_after_steps, group=OLD, fault=replay), clients=CLIENTS)
    scenario = partial(deletion_after_steps, group=NEW, fault=new_owner_leaves)
    drive(program, scenario, groups=(1, 1, 1), clients=CLIENTS)
    drive(program, partial(deletion_after_outage, source=NEW, to=OLD), clients=CLIENTS)
    drive_sweeps(program, crash_leader, 3, deletion_after_steps)
    drive(program, deletion_after_random_faults, groups=(1, 1, 1), clients="c1 c2")
    scenario = partial(deletion_after_steps, group=OLD, fault=depose_leader)
    drive(program, scenario, groups=(3, 1), clients=CLIENTS)
    sweep_cleanup(program)
