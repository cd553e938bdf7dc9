"""Milestone 1, continued: late, duplicated and competing votes."""

from __future__ import annotations

from typing import Any

from given import RequestVote, RequestVoteReply

from checks.driver import Driver, checks, drive
from checks.election_invariants import FROM_LEADER, TO_LEADER
from checks.faults import random_faults
from checks.kept_votes import leader_falls_silent, term_without_leader
from checks.sweeps import sweep_elections
from labkit import NodeId
from labkit.testing import Program


def campaigns(driver: Driver, id: NodeId) -> int:
    return sum(candidate == id for candidate, _ in driver.monitor.candidates)


def late_votes(driver: Driver) -> None:
    """A candidate gets duplicated votes, votes of earlier terms, and a different voter in each term."""
    candidate, *voters = driver.others()
    for id in voters:
        driver.set_clock_rate(id, 0.25)
    late = driver.hold(to=candidate, kinds=RequestVoteReply)
    driver.reach("a candidate starts a second election", lambda: campaigns(driver, candidate) >= 2)
    unheard = driver.drop(kinds=RequestVote)
    late.release()
    driver.wait(20)
    unheard.lift()
    for voter in voters[:2]:
        only_one = driver.run.drop(
            lambda _, to, message: isinstance(message, RequestVote) and to != voter,  # noqa: B023
            f"RequestVote to all but {voter}",
        )
        copies = driver.hold(kinds=RequestVoteReply, copy=True)
        driver.reach("a single voter replies", lambda: copies.messages)  # noqa: B023
        copies.release()
        driver.wait(20)
        only_one.lift()
    for id in voters:
        driver.set_clock_rate(id, 1)
    driver.require_leader(after="the last fault")


def rival_candidates(driver: Driver) -> None:
    """Two candidates of one term reach the voters, often after the first has become leader.

    With five servers, the voters have missed an earlier leader, so they reject the winner's no-op.
    """
    first, second, *voters = driver.others()
    for id in voters[:2]:
        driver.set_clock_rate(id, 0.2)
    if len(voters) > 2:
        earlier, missed = voters.pop(), [driver.drop(to=id, kinds=FROM_LEADER) for id in voters[:2]]
        driver.elect(earlier)
        driver.wait(12)
        driver.run.crash(earlier)
        driver.wait(12)
        for rule in missed:
            rule.lift()
    driver.run.partition([first], [second])
    replies = driver.drop(kinds=TO_LEADER)
    requests = [driver.hold(source=id, kinds=RequestVote) for id in (first, second)]
    driver.reach("two servers are candidates in the same term", lambda: all(one.messages for one in requests))
    for rule in requests:
        rule.release()
        driver.wait(driver.random.choice((0, 40, 40)))
    replies.lift()
    driver.run.heal()
    for id in voters:
        driver.set_clock_rate(id, 1)
    driver.require_leader([first, second, *voters], after="the last fault")


def request_after_defeat(driver: Driver) -> None:
    """A candidate loses, and follows the winner. A third candidate's request for that term then arrives.

    With seven servers, the loser has missed an earlier leader, so it rejects the winner's no-op.
    """
    winner, loser, third, *voters = driver.others()
    candidates, monitor = [winner, loser, third], driver.monitor
    for id in voters[:3]:
        driver.set_clock_rate(id, 0.2)
    if len(voters) > 3:
        earlier = voters.pop()
        missed = driver.drop(to=[loser, *voters], kinds=FROM_LEADER)
        driver.elect(earlier)
        driver.wait(12)
        driver.run.crash(earlier)
        driver.wait(12)
        missed.lift()
    term = max(monitor.leaders, default=0) + 1

    def is_late(source: NodeId, to: NodeId, message: Any) -> bool:
        return (source, to) == (third, loser) and isinstance(message, RequestVote) and message.term == term

    late = driver.hold(where=is_late, what=f"{third}'s RequestVote of term {term} to {loser}")
    requests = driver.hold(winner, voters, kinds=RequestVote)
    lost = [driver.drop([loser, third], voters, kinds=RequestVote), driver.drop(loser, kinds=TO_LEADER)]
    apart = driver.drop(candidates, candidates, where=lambda *sent: not is_late(*sent))
    driver.wait(1)
    for id in winner, loser:
        driver.set_clock_rate(id, 0.5)  # the one that campaigns first stays in that term for longer
    driver.reach(
        "three servers are candidates in the same term",
        lambda: all((id, term) in monitor.candidates for id in candidates),
    )
    driver.wait(12)
    driver.run.crash(third)
    apart.lift()
    requests.release()
    driver.until(lambda: monitor.heard[loser][0] >= term, 200)
    late.release()
    driver.wait(100)
    for rule in lost:
        rule.lift()
    for id in driver.servers:
        driver.set_clock_rate(id, 1)
    driver.require_leader([winner, loser, *voters], after="the last fault")


def request_after_victory(driver: Driver) -> None:
    """A candidate wins, and then hears nothing but a rival's request for that term, again and again.

    A leader with CheckQuorum steps down meanwhile, without a change of term.
    """
    winner, rival, voter = driver.others()
    candidates, monitor = [winner, rival], driver.monitor
    first_term: dict[NodeId, int] = {}  # a program need not count its terms from 0

    def is_late(source: NodeId, to: NodeId, message: Any) -> bool:
        if (source, to) != (rival, winner) or not isinstance(message, RequestVote):
            return False
        return message.term == first_term.setdefault(rival, message.term)

    driver.set_clock_rate(voter, 0.2)
    late = driver.hold(where=is_late, what=f"{rival}'s RequestVote of its first term to {winner}")
    request = driver.hold(winner, voter, kinds=RequestVote)
    driver.drop(rival, voter, kinds=RequestVote)
    driver.drop(candidates, candidates, where=lambda *sent: not is_late(*sent))
    driver.wait(1)
    driver.set_clock_rate(winner, 0.5)  # if it campaigns first, it stays in that term for longer
    driver.reach(
        "two servers are candidates in the same term",
        lambda: late.messages and (winner, first_term[rival]) in monitor.candidates,
    )
    driver.run.crash(rival)
    request.release()
    driver.until(lambda: monitor.leaders, 200)
    for id in winner, voter:
        driver.set_clock_rate(id, 1)
    unheard = driver.drop(voter, winner)
    for _ in range(15):
        late = driver.deliver_again(late, 100)
    unheard.lift()
    driver.require_leader([winner, voter], after="the last fault")


def outdated_requests(driver: Driver) -> None:
    """A voter gets a candidate's requests late, while a server with a fast clock keeps raising its term."""
    candidate, voter, hasty = driver.others()
    driver.set_clock_rate(hasty, 4)
    lost = driver.run.drop(
        lambda source, to, message: (
            isinstance(message, RequestVote) and (source, to) not in ((candidate, voter), (voter, hasty))
        ),
        "most RequestVotes",
    )
    for _ in range(4):
        late = driver.hold(candidate, kinds=RequestVote)
        driver.wait(500)
        late.release()
        driver.wait(1)
    lost.lift()
    driver.set_clock_rate(hasty, 1)
    driver.require_leader(after="the last fault")


def term_in_replies_only(driver: Driver) -> None:
    """An old leader, and then a candidate, can learn the current term only from replies."""
    old = driver.require_leader()
    others = driver.others(old)
    driver.connect(others)
    new = driver.require_leader(others, after="the leader was cut off")
    requests = driver.drop(to=old, kinds=(*FROM_LEADER, RequestVote))
    driver.run.heal()
    driver.wait(200)
    driver.connect(others)
    unheard = driver.drop(kinds=FROM_LEADER)
    driver.set_clock_rate(old, 0.5)
    for id in others:
        driver.set_clock_rate(id, 3)
    driver.until(lambda: driver.monitor.term[new] > driver.monitor.term[old] + 8, 1_500)
    for id in driver.servers:
        driver.set_clock_rate(id, 3 if id == old else 1)
    driver.run.heal()
    driver.wait(700)
    driver.set_clock_rate(old, 1)
    requests.lift()
    unheard.lift()
    driver.require_leader(after="the last fault")


@checks(
    "25.1",
    "late, duplicated and competing votes never give a term two leaders",
    points=3,
    source="figure 3, Election Safety",
    look_at="which votes a candidate counts, and when a server forgets its vote or adopts a term",
)
def votes_and_terms(program: Program) -> None:
    drive(program, 1, late_votes, servers=(5,), runs=4)
    drive(program, 1, rival_candidates, servers=(3, 5), runs=6)
    drive(program, 1, outdated_requests, runs=6)
    drive(program, 1, term_in_replies_only, runs=2)
    drive(program, 1, request_after_defeat, servers=(5, 7), runs=3)
    drive(program, 1, request_after_victory, runs=3)
    drive(program, 1, term_without_leader, servers=(5,), runs=3)


@checks(
    "25.1", "elections are safe under random network faults", points=2, source="figure 3, Election Safety"
)
def elections_under_faults(program: Program) -> None:
    drive(program, 1, lambda driver: random_faults(driver, 8, restarts=False), servers=(3, 4, 5), runs=12)
    sweep_elections(program)
    drive(program, 1, leader_falls_silent, servers=(5,), runs=3)
