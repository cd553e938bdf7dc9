"""Checks in shares, and measurements in tasks: the same as in one process, wherever they are played."""

from __future__ import annotations

import pytest
from bugs import bank

from grading.authoring.answers import read_answers
from grading.content.course import open_lab
from labkit.cluster import ClusterError, tasks
from labkit.cluster.ray_refusals import WITHOUT
from labkit.cluster.tasks import measure
from labkit.judging.parallel import SHARES, in_shares
from labkit.judging.randomized_testing import scenarios
from labkit.judging.verdict import Check, expect, run_check
from labkit.loading.bundle import Bundle, Section
from labkit.nodes.program import ProgramError
from labkit.notebook.checking.check import check_bundle, check_in_shares

WRONG = "one client at a time"
NAMED = {f"{p.name} {p.bugs[0]}": p for p in bank.PROTOCOLS}


def judged(name, bug):
    """Runs in whatever process: protocols are found by name, nothing is sent but text."""
    protocol = NAMED[name]
    check = Check("9.E", "the protocol keeps its promises", protocol.check(bug))
    return [run_check(check, protocol.program(bug), budget="small")]


def alone(name, bug):
    return judged(name, bug)[0]


CASES = [
    ("paxos half_is_a_majority", "promise_not_saved"),
    ("raft half_is_a_majority", "log_not_saved"),
    ("rpc executes_every_copy", "answers_before_saving"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "bug"), CASES)
def test_shares_find_what_one_process_finds(name, bug):
    one = alone(name, bug)
    (found,) = in_shares(judged, (name, bug), [one.check], NAMED[name].program().classes, shares=3, on="here")
    assert one.status == found.status == "failed"
    assert found.what == one.what
    assert found.counterexample == one.counterexample


@pytest.mark.slow
def test_shares_pass_what_one_process_passes():
    name = "two_phase takes_no_for_yes"
    one = alone(name, "")
    (found,) = in_shares(judged, (name, ""), [one.check], NAMED[name].program().classes, shares=3, on="here")
    assert one.passed
    assert found.passed
    assert found.evidence.endswith("split over 3 tasks")


PLAYED = []


def judged_by_a_run_that_breaks():
    def first(run):
        run.run(20)
        expect(not run.seed.endswith("/1/0"), "the first run of all breaks")

    def second(run):
        run.run(20)
        PLAYED.append(run.seed)

    def twice(program):
        scenarios(program, bank.RAFT.system, first, runs=9)
        scenarios(program, bank.RAFT.system, second, runs=9)

    return [run_check(Check("9.E", "no run breaks", twice), bank.RAFT.program())]


def test_shares_that_begin_after_a_failure_play_nothing_that_comes_after_it():
    check = Check("9.E", "no run breaks", expect)
    (found,) = in_shares(
        judged_by_a_run_that_breaks, (), [check], bank.RAFT.program().classes, shares=3, on="here"
    )
    assert found.what == "the first run of all breaks"
    assert PLAYED == []


@pytest.mark.ray
@pytest.mark.slow
def test_a_check_on_ray_gives_the_verdicts_of_one_process(capsys):
    lab = open_lab("01")
    wrong = {a.name: a for a in read_answers(lab, lab.own / "wrong.py")}[WRONG].bundle(lab)
    alone = check_bundle(lab.lab, wrong, "1.A", budget="small")
    shared = check_in_shares(lab.lab, wrong, "1.A", "small")
    assert "failed" in [verdict.status for verdict in alone.verdicts]
    assert [said(v) for v in shared.verdicts] == [said(v) for v in alone.verdicts]
    assert f"{SHARES} of {SHARES} shares completed" in capsys.readouterr().out


def said(verdict):
    found = verdict.counterexample
    return verdict.status, verdict.what, found and found.encoded()


PROGRAM = Bundle(sections=(Section("cell 1", "def doubled(number):\n    return {'twice': 2 * number}"),))
SETTINGS = [(number,) for number in range(30)]
ROWS = [(("twice", 2 * number),) for number in range(30)]


def test_a_measurement_gives_its_rows_in_the_order_of_the_settings():
    assert measure(PROGRAM, "doubled", SETTINGS, on="here") == ROWS
    assert measure(PROGRAM, "doubled", [], on="here") == []


def test_a_mistake_in_a_measurement_shows_at_once():
    with pytest.raises(ProgramError, match="no function 'halved'"):
        measure(PROGRAM, "halved", SETTINGS)


def test_where_ray_cannot_start_the_way_out_is_one_that_works(monkeypatch):
    def refuse(*_given):
        raise ClusterError("Ray needs more memory.", alternative=WITHOUT)

    monkeypatch.setattr(tasks, "launcher_for", refuse)
    with pytest.raises(ClusterError, match=r'^Ray needs more memory. To run without Ray, pass on="here".$'):
        measure(PROGRAM, "doubled", SETTINGS)


@pytest.mark.ray
@pytest.mark.slow
def test_a_measurement_on_ray_gives_the_rows_of_one_process(capsys):
    assert measure(PROGRAM, "doubled", SETTINGS) == ROWS
    assert "29 of 29 more runs completed" in capsys.readouterr().out
