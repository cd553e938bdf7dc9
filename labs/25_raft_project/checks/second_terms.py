"""A server leads for a second time, and messages or unfinished work from its first term remain.

A late message's sender and receiver have the same roles again, so only its term shows that it is old.
"""

from __future__ import annotations

from given import AppendEntries, AppendEntriesReply, ClientRequest, InstallSnapshot, RequestVote

from checks.driver import Driver
from checks.election_invariants import FROM_LEADER
from checks.limits import TIMEOUT_MS
from checks.phases import (
    HEARTBEAT_MS,
    ask,
    elect,
    first_leader,
    has_data,
    majority_overwrites_n1,
    n3_misses_two_snapshots,
    read_at_a_deposed_leader,
    sent_to,
    write,
)
from checks.sweeps import bare_majority, everyone
from labkit import NodeId
from labkit.testing import DATA, ID, NODE

WRITES = 8


def sent_so_far(driver: Driver, source: NodeId, to: NodeId) -> list[int]:
    """Return the ids of the distinct messages on a link, whether or not they have arrived."""
    return list({row[DATA]: row[ID] for row in sent_to(driver, to, object) if row[NODE] == source}.values())


def introduce_leader(driver: Driver) -> None:
    """Let n3 hear from n1, which gets no reply and so cannot repair n3's log."""
    driver.run.heal()
    driver.run.cut("n3", "n1")
    requests = driver.watch("n1", "n3", kinds=FROM_LEADER)
    driver.until(lambda: requests.messages, 2 * HEARTBEAT_MS)
    requests.lift()


def delayed_entries(driver: Driver, *, caught_up: bool) -> None:
    """n1's entries are overwritten. They reach n3 when it follows n1 again, and has `caught_up` or not."""
    first_leader(driver)
    driver.wait(HEARTBEAT_MS)
    driver.connect()
    write(driver, "n1", 3, apart_ms=1)
    driver.wait(HEARTBEAT_MS)
    late = sent_so_far(driver, "n1", "n3")
    unheard = driver.drop("n2", "n3", kinds=FROM_LEADER)
    elect(driver, "n2", "n3")
    driver.connect(["n1", "n2"])
    write(driver, "n2", apart_ms=2 * HEARTBEAT_MS)
    unheard.lift()
    lost = driver.drop("n1", "n3", kinds=FROM_LEADER)
    elect(driver, "n1", "n3")
    lost.lift()
    if caught_up:
        write(driver, "n1", apart_ms=2 * HEARTBEAT_MS)
    else:
        introduce_leader(driver)
    driver.deliver_copies(late)
    bare_majority(driver, "n3", outdated=True)


def delayed_snapshots(driver: Driver) -> None:
    """n3 still needs the snapshots from n1's first term when they arrive."""
    first_leader(driver, threshold=2)
    driver.drop(
        kinds=InstallSnapshot, where=lambda _source, _to, chunk: chunk.done, what="final snapshot chunks"
    )
    n3_misses_two_snapshots(driver)
    driver.wait(3 * HEARTBEAT_MS)  # a leader that waits for each chunk's reply gets to the last one
    late = sent_so_far(driver, "n1", "n3")
    driver.drop(kinds=InstallSnapshot)
    driver.reboot("n1")
    elect(driver, "n1", "n3")
    introduce_leader(driver)
    driver.deliver_copies(late)
    driver.wait(HEARTBEAT_MS)
    everyone(driver, "n3")


def delayed_acknowledgements(driver: Driver, *, apart_ms: int) -> None:
    """n1 reuses indexes that n2 has acknowledged. The old replies arrive whenever n1 waits for a new one.

    So they meet every index and request id, of which a leader may accept only the expected one.
    """
    first_leader(driver)
    driver.connect(["n1", "n2"])
    write(driver, "n1", WRITES, apart_ms)
    driver.wait(2 * HEARTBEAT_MS)
    late = sent_so_far(driver, "n2", "n1")
    majority_overwrites_n1(driver)
    elect(driver, "n1", "n2", "n4")
    for _ in range(WRITES):
        held = driver.hold("n1", "n2")
        write(driver, "n1", apart_ms=HEARTBEAT_MS // 2)
        driver.deliver_copies(late)
        held.release()
        driver.wait(HEARTBEAT_MS // 2)
    everyone(driver, "n1")


def delayed_confirmations(driver: Driver, *, reads: int) -> None:
    """n1 serves `reads` gets in its second term, and is deposed. No old reply may confirm the next get."""
    first_leader(driver)
    for _ in range(WRITES):
        ask(driver, "c1", "get")
    late = sent_so_far(driver, "n2", "n1")
    elect(driver, "n3", "n2")
    driver.run.heal()
    driver.wait(2 * HEARTBEAT_MS)
    elect(driver, "n1", "n2")
    ask(driver, "p2", "append@n1")
    for _ in range(reads):
        ask(driver, "p2", "get@n1")
    driver.run.pause("n1")
    elect(driver, "n2", "n3")
    read_at_a_deposed_leader(driver, old="n1", new="n2")
    driver.deliver_copies(late)
    driver.wait(HEARTBEAT_MS)
    everyone(driver, "n1")


def read_across_terms(driver: Driver, *, deposed_by: str) -> None:
    """A get waits at a deposed leader. That server receives a newer write, but no commit, and leads again.

    It is `deposed_by` a "reply" or a "request" of a higher term or, with CheckQuorum, by a "timeout".
    """
    driver.call()
    old, monitor = driver.require_leader(), driver.monitor
    driver.call("get")
    driver.run.pause(old)
    driver.connect(others := driver.others(old))
    elsewhere = driver.drop("c1", old, kinds=ClientRequest)
    driver.require_progress(others, "on the other side of a partition")
    new, known = driver.require_leader(others), monitor.committed.place
    (third,) = driver.others(old, new)
    uninformed = driver.drop(
        kinds=AppendEntries,
        where=lambda _source, _to, request: request.leader_commit > known,
        what="the new commit index",
    )
    driver.call("append", when="on the other side of a partition")
    driver.crash(new)
    elsewhere.lift()

    driver.drop("c2", others, kinds=ClientRequest)  # unlike a pinned client, c2 never gives up
    get = driver.watch("c2", old)
    driver.invoke("c2", "get")
    driver.until(lambda: get.messages, 400)
    driver.invoke("p2", f"append@{old}")
    driver.run.resume(old)
    driver.wait(20)
    if deposed_by == "timeout":
        driver.set_clock_rate(old, 3)
        driver.wait(2 * TIMEOUT_MS[1])
        driver.set_clock_rate(old, 1)
    driver.connect([old, third])
    if deposed_by == "reply":
        unheard = driver.drop(kinds=RequestVote)
        driver.wait(HEARTBEAT_MS)
        unheard.lift()

    rules = [
        driver.drop(old, third, kinds=FROM_LEADER),
        driver.drop(old, third, kinds=AppendEntriesReply, where=lambda _source, _to, reply: reply.success),
    ]
    driver.elect(third)
    driver.reach(
        "a deposed leader receives a newer write", lambda: monitor.holds[old] >= monitor.committed, 400
    )
    driver.reboot(third)
    for rule in rules:
        rule.lift()
    driver.drop(old, third, kinds=FROM_LEADER, where=has_data, what="new entries")
    driver.elect(old)
    uninformed.lift()
    driver.invoke("p1", f"get@{old}")
    driver.wait(2 * HEARTBEAT_MS)
    driver.end_faults([old, third])
    driver.require_progress([old, third], f"after {old} was elected again")
