"""Public checks for exercise 27.5. They run both sides together, and see only results and latencies."""

from __future__ import annotations

from itertools import product

from given_b_database import DATABASE, DbRead
from given_b_read_leases import Invalidate, InvalidateAck, LeasedValue

from checks.b_caching.lease_driver import (
    CACHING,
    FAST_WRITES,
    MANY_KEYS,
    MANY_READERS,
    READERS,
    ROLES,
    SAFETY,
    LeaseTest,
    run_case,
)
from checks.b_caching.lease_model import expired_holder, many_leases, random_operations
from labkit import Requirement, checks, seeded_random
from labkit.testing import Program

READ_LEASES = "Gray & Cheriton 1989"
CLOCKS = Requirement(
    "a lease expires at the client first, despite delay, skew and drift",
    "when each side starts counting the term, and on whose clock",
    READ_LEASES,
)


def repeated_reads(test: LeaseTest) -> None:
    """c1 and c2 keep reading x, between expiries, writes and a restart of the database."""
    for event in ("expiry", "put", "put", "restart", "nothing"):
        start_ms = test.run.now_ms
        for client, key in product(READERS[:2], "xy"):
            test.get(client, key)
        put = test.start("writer", "put", "y")
        for terms in (0.3, 0.74):
            test.run.run(start_ms + terms * test.term_ms)
            for client in READERS[:2]:
                test.expect_hit(client, "x", "less than 0.75 terms after its last miss")
        test.await_put(put)
        if event == "put":
            test.put()
        elif event == "restart":
            test.restart()
        test.wait(1 if event == "put" else 1.5 * test.term_ms + 1)


def read_during_another_write(test: LeaseTest) -> None:
    """c2 reads x while y is being invalidated."""
    test.get("c1", "y")
    test.get("c2", "y")
    test.run.isolate("c1")
    test.start("writer", "put", "y")
    test.wait(0.1)
    test.get("c2")
    test.expect_hit("c2", "x", "while only a write of 'y' is waiting")


def reachable_holders(test: LeaseTest) -> None:
    """Several clients read x, and then one client writes it."""
    reason = "every lease holder was reachable"
    test.put(fast_because="nobody had read the key")
    for writer in ("writer", "c1", "c3"):
        for client in READERS:
            test.get(client)
        test.put(client=writer, fast_because=reason)
    test.get("c3")
    test.restart("c3")
    test.put(fast_because=reason)
    test.get("c3")
    test.expect_hit("c3", "x", "right after a miss")
    test.get("c1", "y")
    test.run.isolate("c1")
    test.put(fast_because="the unreachable client had not read this key since its last put")
    test.wait(1.5 * test.term_ms)
    test.put("y", fast_because="the only lease was more than 1.5 terms old")


def unreachable_holder(test: LeaseTest, holder: str, gap_ms: float) -> None:
    """Three clients read x, and one of them is cut off during a write."""
    for client in READERS:
        test.get(client)
        test.wait(gap_ms)
    test.run.isolate(holder)
    test.put()
    test.run.heal()
    for client in READERS:
        test.get(client)
    test.put(fast_because="the partition had healed")
    test.get(holder)
    test.expect_hit(holder, "x", "right after a miss")


def staggered_holders(test: LeaseTest) -> None:
    """Three unreachable clients have leases that end at different times, and two writes arrive."""
    for client in READERS:
        test.get(client)
        test.run.cut(DATABASE, client)
        test.wait(test.term_ms / 4)
    test.start("c1", "put")
    test.put()
    test.get("c3")
    test.get("c2")


def renewed_lease(test: LeaseTest, restarts: bool, database_restarts: bool = False) -> None:
    """c1 gets a second lease on x, and is then cut off."""
    test.get("c1")
    if restarts:
        test.restart("c1")
    test.wait(test.term_ms * (0.5 if restarts else 1.05))
    test.get("c1")
    test.run.isolate("c1")
    if database_restarts:
        test.restart()
    test.put()
    test.get("c1")


def lease_on_another_key(test: LeaseTest) -> None:
    """c1 gives up its lease on y, and then misses the invalidation of x."""
    test.get("c1")
    test.get("c1", "y")
    test.put("y")
    test.hold(Invalidate)
    put = test.start("writer", "put")
    test.wait(test.term_ms / 2)
    test.get("c1", "y")
    test.await_put(put)
    test.get("c1")


def busy_readers(test: LeaseTest, lost: type) -> None:
    """Two clients keep reading x, and the database gets no acknowledgement from them."""
    for client in READERS[:2]:
        test.hold(lost, client)
        test.get(client)
        test.wait(test.term_ms * 0.4)
    put = test.start("writer", "put")
    for client in READERS[:2] * 8:
        test.wait(test.term_ms / 10)
        test.get(client)
    test.await_put(put)


def write_near_expiry(test: LeaseTest, terms: float, restarts: bool = False) -> None:
    """c1 reads x and is cut off. A write arrives later in the term."""
    test.get("c1")
    test.run.isolate("c1")
    if restarts:
        test.restart()
    test.wait(terms * test.term_ms)
    test.put()
    test.get("c1")


def slow_grant(test: LeaseTest) -> None:
    """c1's lease arrives 140 ms late, and then c1 is cut off."""
    grant = test.hold(LeasedValue)
    test.get("c1")
    test.wait(140)
    test.release(grant)
    test.run.isolate("c1")
    test.put()
    test.get("c1")


def late_messages(test: LeaseTest, overtakes: bool, duplicate: type | None) -> None:
    """An invalidation may overtake its lease, and an earlier request or invalidation may arrive again."""
    if duplicate is Invalidate:
        invalidation = test.hold(Invalidate, copy=True)
        test.get("c1")
        test.put()
        invalidation.lift()
    request = test.hold(DbRead, copy=True) if duplicate is DbRead else None
    grant = test.hold(LeasedValue, copy=not overtakes)
    test.get("c1")
    if request:
        test.release(request)
    test.put()
    if duplicate is Invalidate:
        test.release(invalidation)
    test.release(grant)
    test.get("c1")


def overtaken_renewal(test: LeaseTest) -> None:
    """c1 reads x again after its lease has expired. Invalidations of x and y overtake the reply."""
    test.get("c1")
    test.wait(1.5 * test.term_ms)
    test.get("c1", "y")
    grant = test.hold(LeasedValue)
    test.get("c1")
    test.put()
    test.put("y")
    test.release(grant)
    test.get("c1")


def many_invalidations(test: LeaseTest) -> None:
    """Invalidations of x and then of five other keys overtake c1's lease on x."""
    for key in MANY_KEYS[1:]:
        test.get("c1", key)
    grant = test.hold(LeasedValue)
    test.get("c1")
    test.put()
    for client, key in zip(MANY_READERS[1:], MANY_KEYS[1:], strict=True):
        test.start(client, "put", key)
    test.wait(1)
    test.release(grant)
    test.get("c1")


def late_acknowledgement(test: LeaseTest, event: str) -> None:
    """The acknowledgement for one lease arrives while the same client holds another."""
    ack = test.hold(InvalidateAck, copy=event != "expiry")
    test.get("c1")
    test.put()
    if event == "restart":
        test.restart()
        test.wait(1.5 * test.term_ms + 1)
    test.get("c1")
    if event == "restart":
        test.expect_hit("c1", "x", "right after a miss")
    test.run.cut(DATABASE, "c1")
    if event == "no write":
        test.release(ack)
    put = test.start("writer", "put")
    test.wait(1)
    test.release(ack)
    test.await_put(put)
    test.get("c1")


def acknowledgement_between_restarts(test: LeaseTest) -> None:
    """The database restarts twice. An acknowledgement from between the restarts arrives after them."""
    test.restart()
    test.wait(1.5 * test.term_ms + 1)
    late_acknowledgement(test, "restart")


def orphaned_acknowledgement(test: LeaseTest, restarts: bool) -> None:
    """An acknowledgement arrives again after its write has completed."""
    ack = test.hold(InvalidateAck, copy=True)
    test.get("c1")
    test.put()
    if restarts:
        test.restart()
    test.release(ack)
    test.get("c1")


def restart_with_holders(test: LeaseTest) -> None:
    """The database restarts while an unreachable client holds a lease."""
    for _ in range(2):
        test.get("c1")
        test.run.isolate("c1")
        test.get("c3", "y")
        test.restart()
        test.restart()
        test.get("c2")
        test.put()
        test.run.heal()
        test.get("c1")
        test.get("c2")
    test.wait(1.5 * test.term_ms)
    test.put(fast_because="the database had been up for more than 1.5 terms")


@checks("27.5", CACHING.title, points=2)
def read_leases_give_hits(program: Program) -> None:
    run_case(program, repeated_reads, rule=SAFETY)
    run_case(program, read_during_another_write, rule=SAFETY)
    run_case(program, repeated_reads, ahead=DATABASE, rule=CLOCKS)
    run_case(program, repeated_reads, term_ms=1_000, ahead="c1", rule=CLOCKS)


@checks(
    "27.5",
    "a write waits until the lease of every unreachable holder has expired",
    points=3,
    source=READ_LEASES,
    look_at="which leases a write waits for, and how long each side counts a lease",
)
def read_leases_survive_partitions(program: Program) -> None:
    for holder in READERS:
        run_case(program, unreachable_holder, holder, 30)
    run_case(program, staggered_holders, term_ms=1_000)
    run_case(program, lease_on_another_key)
    for restarts in (False, True):
        run_case(program, renewed_lease, restarts)
    for lost in (Invalidate, InvalidateAck):
        run_case(program, busy_readers, lost)


@checks("27.5", FAST_WRITES.title, points=2)
def read_leases_are_revoked(program: Program) -> None:
    for term_ms in ROLES:
        run_case(program, reachable_holders, term_ms=term_ms, rule=SAFETY)
    run_case(program, many_leases, readers=MANY_READERS, rule=SAFETY)
    run_case(program, expired_holder, False, rule=SAFETY)


@checks("27.5", CLOCKS.title, points=2, source=CLOCKS.source, look_at=CLOCKS.look_at)
def read_leases_tolerate_clocks(program: Program) -> None:
    run_case(program, slow_grant)
    for id in (DATABASE, "c1"):
        run_case(program, write_near_expiry, 0.5, ahead=id)
    for terms in (0.8, 0.808, 0.816):
        run_case(program, write_near_expiry, terms, term_ms=1_000, fast=DATABASE)


@checks(
    "27.5",
    "reordered and duplicate messages cause no stale read",
    points=2,
    look_at="which lease an acknowledgement is for, and what it promises about a reply in flight",
)
def read_leases_tolerate_reordering(program: Program) -> None:
    for duplicate, overtakes in product((None, DbRead, Invalidate), (False, True)):
        run_case(program, late_messages, overtakes, duplicate)
    run_case(program, overtaken_renewal, ahead=DATABASE)
    run_case(program, many_invalidations, readers=MANY_READERS)
    for event in ("write", "no write", "expiry"):
        run_case(program, late_acknowledgement, event)
    run_case(program, orphaned_acknowledgement, False)


@checks(
    "27.5",
    "a restarted database honours its earlier leases",
    points=2,
    source=READ_LEASES,
    look_at="the leases and acknowledgements from before the crash",
)
def read_leases_survive_restarts(program: Program) -> None:
    run_case(program, restart_with_holders)
    run_case(program, renewed_lease, False, True)
    run_case(program, late_acknowledgement, "restart")
    run_case(program, acknowledgement_between_restarts)
    run_case(program, orphaned_acknowledgement, True)
    for terms in (0.8, 0.808, 0.816):
        run_case(program, write_near_expiry, terms, True, term_ms=1_000, fast=DATABASE)
    run_case(program, expired_holder, True)
    run_case(program, random_operations, seeded_random().getrandbits(32), rule=SAFETY)
