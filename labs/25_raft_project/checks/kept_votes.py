"""Scenarios in which a server has voted, and a rival's request for that term keeps arriving.

Only a higher term frees a vote. The scenarios supply the other events at which a server might forget it, and
the monitor reports a second vote. A voter must lack the winner's no-op, or its log would rule out the rival.
"""

from __future__ import annotations

from collections.abc import Sequence

from given import AppendEntries, InstallSnapshot, RequestVote, RequestVoteReply

from checks.driver import Driver
from checks.election_invariants import FROM_LEADER, TO_LEADER
from checks.limits import TIMEOUT_MS, TIMEOUT_SLACK_MS
from checks.phases import sent_to
from labkit import NodeId
from labkit.testing import DATA, ID, NODE

ASK_AGAIN_MS = 70
SILENCE_MS = TIMEOUT_MS[1] + TIMEOUT_SLACK_MS + ASK_AGAIN_MS
"""Enough for every server to time out, and to be asked once more."""
IN_FLIGHT_MS = 12


def slow_down(driver: Driver, voters: Sequence[NodeId]) -> None:
    """Let the other servers time out first."""
    for id in voters:
        driver.set_clock_rate(id, 0.2)


def requests_to(driver: Driver, server: NodeId, term: int) -> dict[NodeId, int]:
    """Return the id of each candidate's RequestVote of `term` to `server`."""
    return {row[NODE]: row[ID] for row in sent_to(driver, server, RequestVote) if row[DATA].term == term}


def contest(driver: Driver, favorite: NodeId, rival: NodeId, voters: Sequence[NodeId]) -> int:
    """Let two servers campaign in one term, and deliver only the favorite's requests. Return that term."""
    monitor = driver.monitor
    last = max(monitor.term.values())

    def shared_terms() -> list[int]:
        terms = [term for id, term in monitor.candidates if id == favorite and term > last]
        return [term for term in terms if (rival, term) in monitor.candidates]

    driver.partition(favorite, rival)
    driver.drop(kinds=RequestVote)
    driver.reach("two servers are candidates in the same term", shared_terms)
    term = min(shared_terms())
    for id in voters:
        driver.set_clock_rate(id, 1)
        requests = requests_to(driver, id, term)
        if favorite in requests:
            driver.deliver_copies([requests[favorite]])
    driver.reach(
        "a server votes for one of two candidates",
        lambda: monitor.votes.get((voters[0], term)) == favorite,
        TIMEOUT_MS[0],
    )
    return term


def ask_again(driver: Driver, servers: Sequence[NodeId], term: int, duration_ms: float) -> None:
    """Keep delivering the requests that `servers` must refuse, for as long as they stay in `term`."""
    monitor = driver.monitor
    end_ms = driver.run.now_ms + duration_ms
    while servers and driver.run.now_ms < end_ms:
        for id in servers:
            requests = requests_to(driver, id, term)
            requests.pop(monitor.votes.get((id, term)), None)
            driver.deliver_copies(requests.values())
        driver.wait(ASK_AGAIN_MS)
        servers = [id for id in servers if monitor.term[id] == term]


def term_without_leader(driver: Driver) -> None:
    """Of five servers, a majority refuses a candidate. It is then left with a voter, and both time out.

    With Pre-Vote, the two grant each other's pre-votes, but are too few to start another term.
    """
    favorite, rival, *voters = driver.others()
    slow_down(driver, voters)
    driver.drop(to=favorite, kinds=RequestVoteReply)
    term = contest(driver, favorite, rival, voters)
    driver.crash(favorite)
    ask_again(driver, voters, term, ASK_AGAIN_MS)
    driver.crash(*voters[1:])
    ask_again(driver, [rival, voters[0]], term, SILENCE_MS)


def leader_falls_silent(driver: Driver) -> None:
    """A voter follows the winner, times out, and then gets late heartbeats of this term and the last.

    Two of five servers have missed an earlier leader. So the voter rejects the winner's no-op, and the rival
    refuses the voter's pre-vote.
    """
    earlier, favorite, rival, *voters = driver.others()
    voter = voters[0]
    slow_down(driver, voters)
    driver.drop(kinds=TO_LEADER)
    missed = driver.drop(to=voters, kinds=FROM_LEADER)
    driver.elect(earlier)
    driver.crash(earlier)
    driver.wait(IN_FLIGHT_MS)
    missed.lift()
    term = contest(driver, favorite, rival, voters)
    driver.reach("a voter hears from the winner", lambda: driver.monitor.heard[voter][0] == term, SILENCE_MS)
    driver.crash(favorite, voters[1])
    ask_again(driver, [voter], term, SILENCE_MS)
    driver.crash(rival)
    heartbeats = {row[NODE]: row[ID] for row in sent_to(driver, voter, AppendEntries)}
    driver.deliver_copies(heartbeats.values())
    ask_again(driver, [voter], term, SILENCE_MS)


def snapshot_after_vote(driver: Driver, voter: NodeId) -> None:
    """A voter gets a snapshot from the winner. It must be down, and need entries that were discarded."""
    favorite, rival = driver.others(voter)
    driver.crash(favorite, rival)
    driver.wait(IN_FLIGHT_MS)
    slow_down(driver, [voter])
    driver.restart(*driver.servers)
    term = contest(driver, favorite, rival, [voter])
    driver.crash(rival)
    snapshots = driver.watch(to=voter, kinds=InstallSnapshot, where=lambda _s, _d, message: message.done)
    driver.reach("a voter gets a snapshot from the winner", lambda: snapshots.messages)
    driver.crash(favorite)
    driver.drop(to=voter, kinds=AppendEntries)
    ask_again(driver, [voter], term, SILENCE_MS)
