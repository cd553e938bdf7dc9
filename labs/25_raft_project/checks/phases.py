"""Short runs through each phase of Raft, for the sweeps in `sweeps`.

A phase requires nothing and limits its waits, because a sweep's fault may keep it from its goal. Many end in
a delicate state: with entries that nobody has acknowledged, a rival candidate, or a read at a deposed leader.
A clock is only ever made faster, so that no slow timer is still pending when progress is required.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from given import (
    THRESHOLD_KEY,
    AppendEntries,
    AppendEntriesReply,
    ClientReply,
    ClientRequest,
    InstallSnapshot,
    RequestVote,
    RequestVoteReply,
)

from checks.driver import Driver
from checks.election_invariants import FROM_LEADER, TO_LEADER
from labkit import NodeId
from labkit.testing import DATA, ID, KIND, NODE, PEER, Rule, long_pause

Phase = Callable[[Driver], None]

ELECTION_MS = 1_200
HEARTBEAT_MS = 80
"""Within this time, a leader sends a heartbeat and gets the reply."""


def sent_to(driver: Driver, receiver: NodeId, kinds: Any, since: int = 0) -> list[tuple[Any, ...]]:
    """Return the "send" rows of the messages of these classes that were addressed to `receiver`."""
    rows = driver.run.trace.rows[since:]
    return [
        row for row in rows if row[KIND] == "send" and row[PEER] == receiver and isinstance(row[DATA], kinds)
    ]


def write(driver: Driver, server: NodeId, count: int = 1, apart_ms: float = 12) -> None:
    """Send puts to one server without waiting for replies. Milestone 1 has no clients."""
    for _ in range(count if driver.run.system.client_ids else 0):
        driver.invoke("o1", f"put@{server}", "y")
        driver.wait(apart_ms)


def ask(driver: Driver, client: NodeId, f: str, key: str = "x", value: str | None = None) -> None:
    """Invoke an operation, and give it time to complete."""
    driver.invoke(client, f, key, value)
    driver.until(lambda: not driver.pending(client), 3 * HEARTBEAT_MS)


def leave_a_retry_pending(driver: Driver) -> None:
    """An append of c2 is executed, but its reply is lost. So are its retries, until the run's ending."""
    replies = driver.drop(to="c2", kinds=ClientReply)
    driver.invoke("c2", "append")
    driver.until(lambda: replies.messages, 3 * HEARTBEAT_MS)
    driver.drop("c2", kinds=ClientRequest)


def lose_acknowledgements(driver: Driver) -> Rule:
    """Drop the acknowledgements of new entries. Other replies arrive, so a leader does not step down."""
    known = driver.monitor.committed.place
    return driver.drop(
        kinds=TO_LEADER,
        where=lambda _source, _to, reply: reply.match_index > known,
        what=f"acknowledgements beyond index {known}",
    )


def elect(driver: Driver, id: NodeId, *voters: NodeId) -> None:
    """Connect a server only to these voters, and help it to win their votes."""
    driver.connect([id, *voters])
    driver.try_to_elect(id, ELECTION_MS)


def contest(driver: Driver) -> None:
    """n1 and n2 become candidates in the same term, without hearing each other, and n3 votes for n1."""
    monitor, known = driver.monitor, len(driver.monitor.leaders)
    terms, deadline_ms = monitor.term, driver.run.now_ms + ELECTION_MS
    driver.run.heal()
    driver.run.partition(["n1"], ["n2"])
    unheard = driver.drop(kinds=RequestVote)
    while driver.run.now_ms < deadline_ms and len(monitor.leaders) == known:
        behind, ahead = sorted(("n1", "n2"), key=terms.get)
        driver.set_clock_rate(behind, 6)
        driver.set_clock_rate(ahead, 3)
        count = len(monitor.candidates)
        driver.until(lambda: len(monitor.candidates) > count, 300)  # noqa: B023
        if all((id, terms["n1"]) in monitor.candidates and terms[id] == terms["n1"] for id in ("n1", "n2")):
            requests = [row[ID] for row in sent_to(driver, "n3", RequestVote) if row[NODE] == "n1"]
            driver.deliver_copies(requests[-1:])
            driver.until(lambda: len(monitor.leaders) > known, 10)
    for id in "n1", "n2":
        driver.set_clock_rate(id, 1)
    unheard.lift()
    driver.run.heal()


def settle(driver: Driver) -> None:
    driver.run.heal()
    driver.wait(HEARTBEAT_MS)


def first_leader(driver: Driver, threshold: int | None = None) -> None:
    elect(driver, "n1", *driver.servers[1:])
    driver.wait(10)
    if threshold is not None:
        ask(driver, "c1", "put", THRESHOLD_KEY, str(threshold))
    ask(driver, "c1", "append")


# -- elections -----------------------------------------------------------------------------------------


def first_contest(driver: Driver) -> None:
    contest(driver)
    driver.wait(HEARTBEAT_MS)
    write(driver, "n1")


def failed_elections(driver: Driver) -> None:
    """The leader is cut off. n3 campaigns for several terms: first its votes are lost, then its requests."""
    driver.connect(["n2", "n3"])
    terms = driver.monitor.term
    driver.set_clock_rate("n3", 8)
    votes = driver.drop(kinds=RequestVoteReply)
    driver.until(lambda: any(to == "n3" for _, to, _ in votes.messages), ELECTION_MS)
    requests, far_ahead = driver.drop(kinds=RequestVote), terms["n3"] + 4
    driver.until(lambda: terms["n3"] >= far_ahead, 600)
    driver.set_clock_rate("n3", 1)
    driver.connect()
    votes.lift()
    requests.lift()


def progress_without_n3(driver: Driver) -> None:
    """The others go on in a lower term than n3's, and their logs grow."""
    elect(driver, "n2", "n1")
    driver.wait(10)
    write(driver, "n2")


ELECTIONS: list[Phase] = [first_contest, failed_elections, progress_without_n3, settle]


def contest_with_a_longer_log(driver: Driver) -> None:
    """The winner has an entry that its rival lacks, so the rival rejects its first AppendEntries."""
    driver.wait(10)
    driver.connect()
    write(driver, "n1")
    driver.reboot("n1")
    contest(driver)
    driver.wait(HEARTBEAT_MS)


RIVALS: list[Phase] = [first_leader, contest_with_a_longer_log]

# -- replication and snapshots -------------------------------------------------------------------------


def n3_falls_behind(driver: Driver) -> None:
    driver.connect(["n1", "n2"])
    if "c2" in driver.run.system.client_ids:
        leave_a_retry_pending(driver)
    write(driver, "n1", 3)
    ask(driver, "c1", "append")


def unacknowledged_entries(driver: Driver) -> None:
    """Entries reach n2, but the leader does not learn that. Then it is cut off, and appends more."""
    lost = lose_acknowledgements(driver)
    write(driver, "n1", driver.random.between(1, 2), apart_ms=1)
    driver.wait(HEARTBEAT_MS)
    driver.connect()
    lost.lift()
    write(driver, "n1", driver.random.choice((1, 2, 3, 8)), apart_ms=1)


def n2_brings_n3_up_to_date(driver: Driver) -> None:
    elect(driver, "n2", "n3")
    driver.wait(30)
    write(driver, "n2", driver.random.choice((0, 1, 2, 4)))


def n2_repairs_n1(driver: Driver) -> None:
    driver.connect(["n1", "n2"])
    driver.wait(HEARTBEAT_MS + 20)
    write(driver, "n2", 2)


def n1_leads_again(driver: Driver) -> None:
    elect(driver, "n1", "n3")
    driver.wait(30)
    write(driver, "n1")


def replication(threshold: int | None = None) -> list[Phase]:
    """Two changes of leader, with a lagging and a conflicting log. With a threshold, both need snapshots."""
    start = partial(first_leader, threshold=threshold)
    return [
        start,
        n3_falls_behind,
        unacknowledged_entries,
        n2_brings_n3_up_to_date,
        n2_repairs_n1,
        n1_leads_again,
    ]


def reorder_entries(driver: Driver) -> None:
    """n3 gets two new entries and n2 five, of which the first is late. The leader hears nothing of this."""
    known, start = driver.monitor.committed.place, len(driver.run.trace)
    driver.drop(
        kinds=TO_LEADER,
        where=lambda _source, _to, reply: reply.match_index > known or not getattr(reply, "success", True),
        what=f"rejections, and acknowledgements beyond index {known}",
    )
    first = driver.drop(to="n2", kinds=AppendEntries)
    write(driver, "n1", apart_ms=5)
    first.lift()
    write(driver, "n1", apart_ms=HEARTBEAT_MS)
    driver.drop(to="n3", kinds=FROM_LEADER, where=has_data, what="further entries for n3")
    write(driver, "n1", 3, apart_ms=1)
    driver.wait(HEARTBEAT_MS)
    driver.deliver_copies(row[ID] for row in sent_to(driver, "n2", AppendEntries, start) if row[DATA].entries)


def commit_a_prefix(driver: Driver) -> None:
    """n3's acknowledgements and n2's rejections arrive. The leader's snapshot for n2 is lost.

    That snapshot ends before n2's log does, and beyond n2's commit index.
    """
    known = driver.monitor.committed.place
    snapshots = driver.drop(to="n2", kinds=InstallSnapshot)
    driver.drop(
        to="n2",
        kinds=AppendEntries,
        where=lambda _source, _to, request: request.leader_commit > known,
        what="the new commit index for n2",
    )
    replies = sent_to(driver, "n1", AppendEntriesReply)
    acknowledgements = [row for row in replies if row[NODE] == "n3" and row[DATA].match_index > known]
    rejections = [row for row in replies if row[NODE] == "n2" and not row[DATA].success]
    driver.deliver_copies(row[ID] for row in acknowledgements + rejections)
    driver.until(lambda: snapshots.messages, HEARTBEAT_MS + 40)


def has_data(_source: NodeId, _to: NodeId, message: Any) -> bool:
    return not isinstance(message, AppendEntries) or bool(message.entries)


PREFIX: list[Phase] = [partial(first_leader, threshold=1), reorder_entries, commit_a_prefix]


def n3_misses_two_snapshots(driver: Driver) -> None:
    """n3 is down while the log grows, twice. The snapshots that it is then sent are lost."""
    lost = driver.drop(kinds=InstallSnapshot)
    leave_a_retry_pending(driver)
    for _ in range(2):
        driver.crash("n3")
        ask(driver, "c1", "append")
        write(driver, "n1", 4)
        driver.restart("n3")
        driver.wait(HEARTBEAT_MS + 40)
    driver.reboot("n3")
    lost.lift()


def n3_replaces_n2(driver: Driver) -> None:
    """The leader needs n3 for a majority, so n3 catches up while new entries wait."""
    driver.connect(["n1", "n3"])
    write(driver, "n1", 2, apart_ms=1)
    driver.wait(HEARTBEAT_MS + 20)
    ask(driver, "c1", "append")


CATCHING_UP: list[Phase] = [partial(first_leader, threshold=2), n3_misses_two_snapshots, n3_replaces_n2]


def minority_acknowledges(driver: Driver) -> None:
    driver.connect(["n1", "n2"])
    write(driver, "n1", 5, apart_ms=1)
    driver.wait(HEARTBEAT_MS)


def majority_overwrites_n1(driver: Driver) -> None:
    elect(driver, "n3", "n4", "n5")
    driver.connect(["n1", "n3", "n4", "n5"])
    write(driver, "n3")
    driver.wait(HEARTBEAT_MS + 20)


def n1_leads_a_minority(driver: Driver) -> None:
    """n1 reuses the indexes that n2 acknowledged in n1's first term, and now only n4 acknowledges them."""
    elect(driver, "n1", "n4", "n5")
    driver.connect(["n1", "n4"])
    write(driver, "n1", 2, apart_ms=1)
    driver.wait(HEARTBEAT_MS)


FIVE_SERVERS: list[Phase] = [first_leader, minority_acknowledges, majority_overwrites_n1, n1_leads_a_minority]

# -- the service ---------------------------------------------------------------------------------------


def reads_and_a_lost_reply(driver: Driver) -> None:
    """n1 serves reads. It then commits an append whose reply is lost, confirms another, and freezes."""
    for _ in range(2):
        ask(driver, "c1", "get")
    driver.connect(["n1", "n2"])
    leave_a_retry_pending(driver)
    ask(driver, "c1", "append")
    driver.run.pause("n1")


def read_at_a_new_leader(driver: Driver) -> None:
    """The new leader cannot commit an entry yet, so it does not know what its predecessor has committed."""
    lost = lose_acknowledgements(driver)
    elect(driver, "n2", "n3")
    driver.invoke("p1", "get@n2")
    driver.wait(HEARTBEAT_MS)
    lost.lift()


def read_at_a_deposed_leader(driver: Driver, old: NodeId, new: NodeId) -> None:
    """The new leader confirms an append. The old one wakes up, cut off, and is asked for the value."""
    driver.wait(HEARTBEAT_MS)
    ask(driver, "p1", f"append@{new}")
    driver.run.resume(old)
    driver.invoke("p2", f"get@{old}")
    driver.wait(20)


def n1_leads_and_freezes_again(driver: Driver) -> None:
    driver.connect(["n1", "n2", "n3"])
    driver.wait(HEARTBEAT_MS + 20)
    elect(driver, "n1", "n3")
    driver.until(lambda: not driver.pending("p2"), 2 * HEARTBEAT_MS)
    driver.run.pause("n1")
    elect(driver, "n3", "n2")


SERVICE: list[Phase] = [
    first_leader,
    reads_and_a_lost_reply,
    read_at_a_new_leader,
    partial(read_at_a_deposed_leader, old="n1", new="n2"),
    n1_leads_and_freezes_again,
    partial(read_at_a_deposed_leader, old="n1", new="n3"),
]
MUCH_LATER: list[Phase] = [first_leader, leave_a_retry_pending, long_pause]
"""A session must not expire: its client may retry after any length of time."""
