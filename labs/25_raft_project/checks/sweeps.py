"""Sweeps: the runs in `phases`, with a late message, a restart or an outage at each moment in turn.

Most runs end with only a bare majority up, which must make progress. If that majority is the disturbed server
and the most outdated other one, its election reveals any entry or vote that the disturbed server has lost.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from given import ClientRequest, RequestVote, RequestVoteReply

from checks.driver import Driver, drive
from checks.election_invariants import FROM_LEADER
from checks.limits import PROGRESS_MS, TIMEOUT_MS
from checks.phases import (
    CATCHING_UP,
    ELECTIONS,
    FIVE_SERVERS,
    MUCH_LATER,
    PREFIX,
    RIVALS,
    SERVICE,
    Phase,
    replication,
    sent_to,
)
from labkit import Link, NodeId, Requirement
from labkit.testing import DATA, ID, KIND, NODE, Program, Sweep

STEADY = Link(delay_ms=(2, 2))
ASK_AGAIN_MS = 25
LONG_OUTAGE_MS = PROGRESS_MS + 1_000
"""A retry delay that grows with the length of an outage then exceeds the limit on progress."""
PROGRESS = Requirement("a connected majority makes progress, whatever happened before")


@PROGRESS
def bare_majority(driver: Driver, target: NodeId, *, outdated: bool) -> None:
    """Stop all servers but `target` and the most or least `outdated` others. Require progress from these."""
    monitor, has_clients = driver.monitor, bool(driver.run.system.client_ids)
    leader = monitor.leaders.get(max(monitor.leaders, default=0))
    others = [id for id in driver.servers if id != target]
    others.sort(key=lambda id: (id == leader, has_clients and monitor.holds[id]), reverse=not outdated)
    group = [target, *others[: monitor.majority - 1]]
    stopped = others[monitor.majority - 1 :]
    driver.crash(*stopped)
    driver.restart(*group)
    driver.end_faults(group)
    if monitor.has_restarted(target):
        tempt(driver, target)
    if outdated and has_clients and target != leader:
        let_campaign(driver, target)
    when = f"after {' and '.join(stopped)} stopped"
    if not has_clients:
        driver.require_leader(group, when.removeprefix("after "))
        return
    last = monitor.first_report.get(monitor.committed.place)
    if leader in group and last and last[1].command:  # no further command may be needed for this
        driver.require_applied(group, when, while_leader_stays=True)
    driver.require_progress(group, when)
    if "c2" in driver.run.system.client_ids:
        repeat_requests(driver, monitor.leaders[max(monitor.leaders)])
        driver.call("get", when=when)


@PROGRESS
def everyone(driver: Driver, _target: NodeId) -> None:
    """Require that every server catches up, including those that the leader does not need for a majority."""
    driver.end_faults(driver.servers)
    driver.require_progress(when="after the last fault")


def tempt(driver: Driver, server: NodeId) -> None:
    """Deliver the requests that a restarted server must refuse if it remembers its term and its vote.

    It may ignore candidates for a while, so a rival's request is repeated until it replies or campaigns.
    """
    run, monitor = driver.run, driver.monitor
    term = monitor.term[server]
    outdated = [row[ID] for row in sent_to(driver, server, FROM_LEADER) if row[DATA].term < term]
    driver.deliver_copies(outdated[-1:])
    chosen = monitor.votes.get((server, term))
    requests = [row for row in sent_to(driver, server, RequestVote) if row[DATA].term == term]
    rivals = {row[NODE]: row[ID] for row in requests if chosen not in (None, row[NODE])}
    if not rivals:
        return
    driver.connect()
    for _ in range(TIMEOUT_MS[1] // ASK_AGAIN_MS + 2):
        start = len(run.trace)
        driver.deliver_copies(rivals.values())
        driver.wait(ASK_AGAIN_MS)
        sent = [row[DATA] for row in run.trace.rows[start:] if (row[KIND], row[NODE]) == ("send", server)]
        if any(isinstance(message, RequestVote | RequestVoteReply) for message in sent):
            break
    run.heal()


def let_campaign(driver: Driver, server: NodeId) -> None:
    """Give a server the first turn to campaign, since its RequestVote says where its log ends."""
    candidates, known = driver.monitor.candidates, len(driver.monitor.candidates)
    rivals = driver.drop(driver.others(server), server, kinds=RequestVote)
    driver.until(lambda: len(candidates) > known and next(reversed(candidates))[0] == server, TIMEOUT_MS[1])
    rivals.lift()


def repeat_requests(driver: Driver, leader: NodeId) -> None:
    """Deliver a late copy of each client's last request to the leader, which must not execute it again."""
    driver.deliver_copies({row[NODE]: row[ID] for row in sent_to(driver, leader, ClientRequest)}.values())


def sweep_of(phases: Sequence[Phase], targets: str = "n1 n2 n3", first_phase: int = 1) -> Sweep:
    """Most runs start with the same phase, so by default it is not swept again."""
    endings = partial(bare_majority, outdated=True), partial(bare_majority, outdated=False)
    return Sweep(phases, targets.split(), endings, first_phase=first_phase)


def sweep_elections(program: Program) -> None:
    drive(program, 1, sweep_of(ELECTIONS, first_phase=0).late_at_steps(), link=STEADY)


def sweep_replication(program: Program) -> None:
    for sweep in (
        sweep_of(replication(), first_phase=0).late_kinds().glitches().held_links(),
        sweep_of(ELECTIONS).outages(),
    ):
        drive(program, 2, sweep, clients="c1 o1", link=STEADY)
    sweep = sweep_of(FIVE_SERVERS, "n1 n2 n4").late_messages()
    drive(program, 2, sweep, servers=(5,), clients="c1 o1", link=STEADY)
    sweep = Sweep(replication()[:2], ["n3"], [everyone], LONG_OUTAGE_MS, first_phase=1).outages()
    drive(program, 2, sweep, clients="c1 o1", link=STEADY)


def sweep_restarts(program: Program) -> None:
    for sweep in (
        sweep_of(RIVALS).restarts(every_ending=False),
        sweep_of(ELECTIONS, first_phase=0).restarts(every_ending=False),
        sweep_of(replication(), first_phase=0).restarts(),
    ):
        drive(program, 3, sweep, clients="c1 o1", link=STEADY)


def sweep_service(program: Program) -> None:
    for sweep in (
        sweep_of(SERVICE).late_messages().late_after_restarts().combinations(15),
        sweep_of(MUCH_LATER, "n1", first_phase=2).late_messages(),
    ):
        drive(program, 4, sweep, clients="c1 c2 p1 p2", link=STEADY)


def sweep_snapshots(program: Program) -> None:
    for sweep in (
        sweep_of(PREFIX, "n2").late_kinds().restarts().one_late_after_restarts(),
        Sweep(replication(threshold=1)[:3], ["n1"], [everyone], first_phase=1).restarts(),
        sweep_of(CATCHING_UP, "n1 n3").late_at_steps().glitches().restarts().late_after_restarts(),
        sweep_of(replication(threshold=1), first_phase=0).late_kinds().late_after_restarts().held_links(),
        sweep_of(replication(threshold=3)).late_messages().restarts(every_ending=False).combinations(16),
    ):
        drive(program, 5, sweep, clients="c1 c2 o1", link=STEADY)
