"""Milestone 4: a linearizable key-value service with exactly-once semantics."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

from given import AppendEntries, ClientRequest

from checks.driver import Driver, checks, drive, three_or_saved_one
from checks.election_invariants import TO_LEADER
from checks.faults import random_faults
from checks.leader_changes import overtaken_write, read_in_a_second_term
from checks.milestone2_replication import FAST, cheap_commands, concurrent_commands
from checks.phases import HEARTBEAT_MS
from checks.second_terms import delayed_confirmations, read_across_terms
from checks.sweeps import sweep_service
from labkit import Link, NodeId
from labkit.testing import Program

OPERATIONS = ("get", "get", "append", "append", "put")
SESSIONS = "the session table: every server must update it when it applies an entry, and keep the result too"
READS = "how a leader makes sure that it is still the leader, and that it has applied every committed entry"


@checks("25.4", "concurrent gets, puts and appends are linearizable and fast", points=3, source="section 8")
def key_value_service(program: Program) -> None:
    scenario = partial(concurrent_commands, operations=OPERATIONS, each=8)
    drive(program, 4, scenario, servers=(1, 3, 5), clients="c1 c2 c3")
    drive(program, 4, partial(cheap_commands, f="get"), link=FAST)
    drive(program, 4, scenario, clients="c1 c2 c3 c4 c5", link=Link(loss=0.05, duplication=0.2))
    drive(program, 4, only_reads, servers=(1,))
    drive(program, 4, partial(lost_reply, then="restart"), servers=(1,), clients="c1 c2")
    faults = partial(random_faults, rounds=8, restarts=True, operations=OPERATIONS)
    drive(program, 4, faults, servers=(1,), clients="c1 c2 c3 p1", runs=2)


def lost_reply(driver: Driver, *, then: str) -> None:
    """c1's reply is lost, and c2 changes the key before the retry reaches the same leader or the next one."""
    driver.call("append")
    leader = driver.require_leader() if len(driver.servers) > 1 else driver.servers[0]
    for f in "append", "put":
        replies = driver.run.drop(driver.next_reply("c1"), "ClientReply to c1")
        driver.invoke("c1", f)
        driver.reach("a reply is lost", lambda: replies.messages)  # noqa: B023
        retries = driver.drop("c1", kinds=ClientRequest)
        driver.invoke("c2", "append")
        driver.finish("c2")
        driver.wait(90)  # the followers apply both commands
        if then == "failover" and f == "append":
            driver.run.isolate(leader)
        elif then == "restart":
            driver.reboot(*driver.servers)
        replies.lift()
        retries.lift()
        driver.finish("c1", when="when it retried a command that had been executed")
        driver.call("get")
    driver.run.heal()
    driver.require_progress()


def duplicate_in_the_log(driver: Driver) -> None:
    """The next leader gets a retry while the original is in its log, but not yet committed."""
    driver.call("append")
    leader = driver.require_leader()
    others = driver.others(leader)
    for id in others:
        driver.run.cut(id, leader)
    driver.invoke("c1", "append")
    driver.wait(80)
    driver.run.crash(leader)
    acknowledgements = driver.hold(kinds=TO_LEADER)
    driver.require_leader(others, after="the leader failed")
    driver.wait(140)
    acknowledgements.release()
    driver.finish("c1", when="after the leader failed")
    driver.call("get")
    driver.run.heal()
    driver.run.restart(leader)
    driver.require_progress()


def old_requests(driver: Driver) -> None:
    """Requests arrive again after later ones, and a client leaves gaps in its sequence numbers."""
    driver.call()
    leader = driver.require_leader()
    copies = driver.hold(kinds=ClientRequest, copy=True)
    for f in "append", "get", "put", "append":
        driver.call(f)
    driver.flood(leader, 1)
    late = driver.hold("o1", kinds=ClientRequest)
    driver.invoke("o1", f"append@{leader}")
    driver.wait(15)
    late.lift()
    driver.invoke("o1", f"append@{leader}")
    driver.wait(80)
    if driver.random.chance(0.5):
        driver.call("get")
    late.release()
    copies.release()
    driver.call("append")
    driver.call("get")
    driver.require_progress()


def unchanged_writes(driver: Driver) -> None:
    """Writes leave a value as it is. They arrive again after a newer write, and then as new commands."""
    driver.call("put", "x", "same", client="c2")
    copies = driver.hold("c1", kinds=ClientRequest, copy=True)
    driver.call("append", "x", "")
    copies.release()  # before c1's next command, whose session entry would hide a missing one
    driver.call("get", client="c2")
    copies = driver.hold("c1", kinds=ClientRequest, copy=True)
    driver.call("put", "x", "same")
    driver.call("append", client="c2")
    copies.release()
    driver.call("get", client="c2")
    driver.call("put", "x", "same")
    driver.call("get")


@checks(
    "25.4",
    "a retried command is executed once, and gets its original result",
    points=5,
    source="section 8",
    look_at=SESSIONS,
)
def exactly_once(program: Program) -> None:
    for then in "retry", "failover", "restart":
        drive(program, 4, partial(lost_reply, then=then), clients="c1 c2")
    drive(program, 4, partial(lost_reply, then="restart"), servers=(three_or_saved_one(),), clients="c1 c2")
    drive(program, 4, duplicate_in_the_log, runs=2)
    drive(program, 4, old_requests, clients="c1 o1", runs=2)
    for failover in False, True:
        drive(program, 4, partial(overtaken_write, failover=failover), clients="c1 o1", runs=2)
    drive(program, 4, unchanged_writes, clients="c1 c2")


def read_at_deposed_leader(
    driver: Driver, *, in_flight: Sequence[str] = ("get",), repeats: bool = False, abandons: bool = False
) -> None:
    """A leader with a slow clock is deposed. It receives a get, and then its followers' old replies.

    The last of these replies belong to the operations `in_flight`. With `repeats`, a minority keeps following
    the old leader, and their messages are duplicated. With `abandons`, the client of the first operation in
    flight gives up, and sends a get too.
    """
    driver.call()
    old = driver.require_leader()
    others = driver.others(old)
    minority, majority = others[: len(others) // 2 - 1], others[len(others) // 2 - 1 :]

    def is_for_old(source: NodeId, destination: NodeId, _: Any) -> bool:
        return destination == old and source in majority

    loyal = minority if repeats else []
    for id in loyal:
        driver.set_clock_rate(id, 0.1)  # it must not time out between the slow heartbeats
    copies = driver.run.hold(is_for_old, f"messages to {old}", copy=True)
    driver.invoke("p1", f"get@{old}")
    driver.wait(80)
    delayed = driver.run.hold(is_for_old, f"messages to {old}")
    for client, f in zip(("p2", "p4"), in_flight, strict=False):
        driver.invoke(client, f"{f}@{old}", "x" if f == "get" else "y")  # a write to x could excuse the get
        driver.wait(30)
    for rule in copies, delayed:
        rule.lift()
    driver.set_clock_rate(old, 0.1)
    driver.connect([old, *minority], majority)
    elsewhere = driver.drop("c1", old, kinds=ClientRequest)
    driver.call("append", when="on the other side of a partition")
    elsewhere.lift()
    if abandons:
        driver.until(lambda: not driver.pending("p2"), 1_500)
        driver.invoke("p2", f"get@{old}")
    repeated = driver.hold([old, *loyal], [old, *loyal], copy=True) if repeats else None
    for id in old, *minority:
        driver.invoke("p1" if id == old else "p3", f"get@{id}")
    driver.wait(15)
    for id in majority:
        driver.run.crash(id)
    if repeated:
        driver.wait(10 * HEARTBEAT_MS)  # a leader may confirm reads only with its next heartbeat
        driver.deliver_again(repeated, 12).release()
    driver.run.heal()
    driver.wait(12)
    for rule in copies, delayed:
        rule.release()
    driver.wait(120)
    for id in old, *loyal:
        driver.set_clock_rate(id, 1)
    for id in majority:
        driver.run.restart(id)
    driver.require_progress(when="after the last fault")


def read_between_heartbeats(driver: Driver, *, late_replies: bool) -> None:
    """A leader's clock almost stops. It is deposed and receives a get, all before its next heartbeat.

    The replies to its last heartbeat arrive on time, or with `late_replies` just after the get.
    """
    driver.call()
    driver.call("get")
    old = driver.require_leader()
    others = driver.others(old)
    driver.set_clock_rate(old, 0.02)
    replies = driver.run.hold(
        lambda source, to, _: to == old and source in others, f"messages to {old}", copy=not late_replies
    )
    driver.wait(110)
    replies.lift()
    driver.connect(others)
    elsewhere = driver.drop("c1", old, kinds=ClientRequest)
    driver.call("append", when="on the other side of a partition")
    elsewhere.lift()
    for id in others:
        driver.run.crash(id)
    driver.wait(12)
    driver.run.heal()
    driver.set_clock_rate(old, 1)
    driver.invoke("p1", f"get@{old}")
    driver.wait(12)
    replies.release()
    driver.wait(120)
    driver.reboot(*driver.servers)  # this also cancels the timers that were set on the slow clock
    driver.require_progress(when="after all servers restarted")


def read_at_new_leader(driver: Driver) -> None:
    """A leader confirms a put and crashes. The next one does not know that the entry is committed."""
    driver.require_progress()
    old, known = driver.require_leader(), driver.monitor.committed.place
    others, term = driver.others(old), driver.monitor.term[old]
    driver.run.drop(
        lambda source, _, message: (
            source == old
            and isinstance(message, AppendEntries)
            and message.term == term
            and message.leader_commit > known
        ),
        f"{old}'s new commit index",
    )
    crash = driver.run.crash_after_sending(old, driver.next_reply("c1"))
    driver.call()
    driver.reach("a leader crashes right after its reply", lambda: crash.node, 0)
    new_entries = driver.run.drop(
        lambda _s, _d, message: isinstance(message, AppendEntries) and message.entries, "new entries"
    )
    leaders = driver.monitor.leaders
    driver.reach("a new leader has not committed anything yet", lambda: max(leaders) > term)
    driver.invoke("p1", f"get@{leaders[max(leaders)]}")
    driver.wait(120)
    new_entries.lift()
    driver.call("get", when="after the leader failed")
    driver.require_progress(others, "after the leader failed")


def only_reads(driver: Driver) -> None:
    """Gets complete after a restart, although no write arrives."""
    driver.call()
    driver.reboot(*driver.servers)
    driver.call("get", when="after all servers restarted")


@checks(
    "25.4",
    "neither a deposed leader nor a new one returns a stale value",
    points=5,
    source="section 8",
    look_at=READS,
)
def no_stale_reads(program: Program) -> None:
    drive(program, 4, read_at_deposed_leader, servers=(3, 5), clients="c1 p1 p2 p3", runs=4)
    drive(program, 4, read_at_new_leader, clients="c1 p1", runs=3)
    drive(program, 4, only_reads, servers=(three_or_saved_one(), 3))
    drive(program, 4, read_in_a_second_term, clients="c1 p1", runs=2)
    for late_replies in False, True:
        scenario = partial(read_between_heartbeats, late_replies=late_replies)
        drive(program, 4, scenario, servers=(3, 5), clients="c1 p1", runs=2)
    for reads in 0, 1:
        drive(program, 4, partial(delayed_confirmations, reads=reads), clients="c1 p1 p2", runs=2)
    for scenario, servers in (
        (partial(read_at_deposed_leader, in_flight=["put"]), (3, 5)),
        (partial(read_at_deposed_leader, in_flight=["put", "get"]), (3,)),
        (partial(read_at_deposed_leader, in_flight=["get", "put"], abandons=True), (3,)),
        (partial(read_at_deposed_leader, in_flight=[], repeats=True), (5,)),
        (partial(read_at_deposed_leader, in_flight=["put"], repeats=True), (5,)),
    ):
        drive(program, 4, scenario, servers=servers, clients="c1 p1 p2 p3 p4", runs=2, link=FAST)
    for deposed_by in "reply", "request", "timeout":
        scenario = partial(read_across_terms, deposed_by=deposed_by)
        drive(program, 4, scenario, clients="c1 c2 p1 p2", runs=2, link=FAST)


@checks(
    "25.4", "histories are linearizable under random crashes and network faults", points=4, source="section 8"
)
def service_under_faults(program: Program) -> None:
    for restarts, servers, runs in (False, (3, 5), 5), (True, (3, 5), 9), (True, (7,), 2):
        scenario = partial(random_faults, rounds=8, restarts=restarts, operations=OPERATIONS)
        drive(program, 4, scenario, servers=servers, clients="c1 c2 c3 p1", runs=runs)
    sweep_service(program)
