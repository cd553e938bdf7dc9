"""Lab 25: a real system's bug counts only if a schedule shows that it violates the page.

Each schedule here fails on its bug, and passes on the same design without the bug. For the other bugs in
``wrong_8_real_bugs.py``, a scripted or random schedule of the public checks shows the violation.
"""

import re
from statistics import median

import pytest

from grading.authoring.bugs import read_bugs
from grading.authoring.edits import apply_edits
from grading.authoring.programs import bundle_of, designs, open_project, read_program
from labkit import Link, checks, expect
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.trials import Trial

pytestmark = pytest.mark.slow

LAB = open_project("25")
SWITCH = re.compile(r"[A-Z_]+ = \w+")


def named(*names):
    return lambda _source, _to, message: type(message).__name__ in names


def has_entries(_source, _to, message):
    return bool(getattr(message, "entries", ()))


def late_first_append(driver):
    late = driver.hold(where=lambda *sent: has_entries(*sent) and sent[2].prev_log_index == 0, copy=True)
    driver.call("put", "snapshot_threshold", "1")
    late.lift()
    driver.wait(100)
    late.release()
    driver.require_progress()


def loser_restarts(driver):
    loser, monitor = driver.others()[0], driver.monitor
    driver.drop(loser)
    driver.drop(to=loser, where=has_entries)
    requests = driver.hold(to=loser, where=named("RequestVote"))
    unheard = driver.drop(to=loser, where=named("AppendEntries"))
    driver.reach("a server campaigns in term 1", lambda: (loser, 1) in monitor.candidates)
    driver.set_clock_rate(loser, 0.1)
    unheard.lift()
    driver.until(lambda: monitor.heard[loser][0] == 1, 400)
    driver.drop(to=loser, where=named("AppendEntries"))
    driver.reboot(loser)
    requests.release()
    driver.wait(20)


def longer_log_and_higher_term(driver):
    driver.require_progress()
    leader = driver.require_leader()
    stale, helper = driver.others(leader)
    driver.connect([stale, helper])
    driver.flood(leader, 1)
    votes = driver.drop(where=named("RequestVoteReply"))
    driver.wait(2_000)
    driver.crash(helper)
    driver.wait(12)
    votes.lift()
    driver.run.heal()
    driver.require_leader([leader, stale], after="the partition healed")


def snapshot_overtaken_by_entries(driver):
    driver.call("put", "snapshot_threshold", "1")
    driver.require_progress()
    leader, index = driver.require_leader(), driver.monitor.committed.place + 1
    holder, other = driver.others(leader)
    entries = driver.hold(to=holder, where=has_entries)
    snapshots = driver.hold(to=holder, where=named("InstallSnapshot"))
    second = driver.drop(to=other, where=lambda *sent: has_entries(*sent) and sent[2].prev_log_index >= index)
    driver.flood(leader, 2)
    driver.reach("the leader sends a snapshot", lambda: snapshots.messages)
    entries.release()
    driver.wait(0.1)
    snapshots.release()
    driver.wait(0.1)
    driver.connect([holder, other])
    second.lift()
    driver.require_progress([holder, other])


def follower_in_a_higher_term(driver):
    driver.require_progress()
    leader, monitor = driver.require_leader(), driver.monitor
    ahead, other = driver.others(leader)
    lost = [
        driver.drop(to=ahead, where=named("AppendEntries")),
        driver.drop(ahead, where=named("RequestVote")),
    ]
    driver.reach("a follower wins a pre-vote", lambda: monitor.term[ahead] > monitor.term[leader])
    driver.require_progress([leader, other])
    for rule in lost:
        rule.lift()
    driver.require_progress()


def retried_get_and_late_replies(driver):
    driver.require_progress()
    old = driver.require_leader()
    request = driver.hold("p1", copy=True)
    replies = driver.hold(to=old, where=named("AppendEntriesReply"), copy=True)
    driver.invoke("p1", f"get@{old}")
    driver.finish("p1")
    request.lift()
    replies.lift()
    driver.connect(driver.others(old))
    driver.call("put", "x", "new")
    driver.invoke("p2", f"get@{old}")
    driver.wait(20)
    request.release()
    driver.wait(1)
    driver.run.heal()
    replies.release()
    driver.wait(20)


def last_append_is_lost(driver):
    driver.require_progress()
    behind, applied = driver.others(driver.require_leader())[0], driver.monitor.last_applied
    lost = driver.drop(to=behind, where=has_entries)
    driver.call()
    lost.lift()
    index = driver.monitor.committed.place
    driver.require("the follower catches up", lambda: applied[behind] >= index, within_ms=5_000)


def failovers_to_a_bare_majority(driver):
    times = []
    for _ in range(9):
        driver.run.heal()
        group = driver.others(driver.require_leader())[: driver.monitor.majority]
        driver.connect(group)
        start_ms = driver.run.now_ms
        driver.until(lambda: driver.leader_of(group), 1_100)  # noqa: B023 - called at once
        times.append(driver.run.now_ms - start_ms)
    expect(median(times) <= 1_000, "the median failover took more than 1 s")


SCHEDULES = {
    "WRaft PR 118": (late_first_append, "applied a no-op at index"),
    "Zeebe issue 5356": (loser_restarts, "and then for"),
    "etcd issue 8501": (longer_log_and_higher_term, "but have no leader"),
    "etcd PR 1837": (snapshot_overtaken_by_entries, "had acknowledged the entries up to"),
    "etcd PR 8525": (follower_in_a_higher_term, "is connected but has only applied"),
    "etcd issue 20418": (retried_get_and_late_replies, "not linearizable"),
    "etcd commit 736ca39": (last_append_is_lost, "the follower catches up"),
    "raft-rs PR 84": (failovers_to_a_bare_majority, "the median failover"),
}
"""By citation, a schedule and a part of the failure that it must cause."""


def without_bug(bug):
    """Return the bug's design with only the edits that switch a feature on."""
    design = read_program(designs(LAB)[bug.design])
    switches = [edit for edit in bug.edits if SWITCH.fullmatch(edit[1])]
    return Section(design.name, apply_edits(design.source, switches)) if switches else design


def trial_of(section, milestone, schedule):
    """Run a schedule under the invariants of a milestone. Return the trial and its verdict."""
    loaded = bundle_of(LAB, section).load()
    drive = LAB.lab.load_checks_modules(loaded.given)["checks.driver"].drive
    servers = (7,) if schedule is failovers_to_a_bare_majority else (3,)
    options = {"servers": servers, "clients": "c1 o1 p1 p2", "runs": 4, "link": Link(delay_ms=(2, 2))}

    @checks(milestone, schedule.__name__)
    def check(program):
        drive(program, int(milestone.partition(".")[2]), schedule, **options)

    trial = Trial(check, explains=False)
    return trial, run_trial(trial, LocalProgram(loaded.namespace))


@pytest.mark.parametrize("citation", SCHEDULES)
def test_a_schedule_fails_on_the_bug_and_passes_without_it(citation):
    schedule, failure = SCHEDULES[citation]
    (bug,) = (one for one in read_bugs(LAB) if one.known_from and one.known_from[0] == citation)
    _, verdict = trial_of(bug.program(LAB), bug.milestone, schedule)
    assert verdict.rejects
    assert failure in verdict.what

    trial, verdict = trial_of(without_bug(bug), bug.milestone, schedule)
    assert verdict.passed, verdict.what
    assert all(is_reached for _, is_reached in trial.goals)
