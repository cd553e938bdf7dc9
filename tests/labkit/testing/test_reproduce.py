"""A stored counterexample of any kind reproduces its complete run."""

import json
from dataclasses import replace

import pytest

from labkit import (
    Link,
    checks,
    expect,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.reports.counterexample import Counterexample
from labkit.runs.schedules.explorer import Walk
from labkit.runs.simulator.nemesis import KINDS, calm, swarm
from labkit.runs.simulator.script import link_of
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.reproduce import reproduce
from labkit.testing.saved_runs import NotReproducible
from labkit.testing.verdict import run_check
from tests.labkit.testing.tickets import DURABLE, FORGETFUL, Take, system


def owners(event):
    if event.kind == "ok":
        yield ("owner of ticket", event.data), event.id


@checks("1.1", "timed")
def timed(program):
    crash_ms = seeded_random().randrange(20, 200)

    def play(run):
        run.at(crash_ms, run.crash, "n1").at(crash_ms + 5, run.restart, "n1").run(1_000)
        expect(
            run.now_ms < 1_000 or len({op.result for op in run.history}) == 60, "a ticket was issued twice"
        )

    scenarios(program, system(20), play, runs=2)


@checks("1.1", "untimed")
def untimed(program):
    walks(program, system(1), limits=Walk(restarts=2), derive=[owners])


@checks("1.1", "one step at a time")
def stepwise(program):
    node, count = node_harness(program, "Dispenser", clients=["c1"]), seeded_random().randrange(1, 100)
    for number in range(count):
        node.deliver("c1", Take(number))
    node.restart()
    expect(node.deliver("c1", Take(count))[0].number == count + 1, "a ticket was issued twice")


def stored(check, seed="secret/1"):
    found = run_check(check, FORGETFUL, seed=seed).counterexample
    return Counterexample.from_encoded(json.loads(json.dumps(found.encoded())), FORGETFUL.classes)


@pytest.mark.parametrize(("check", "kind"), [(timed, "run"), (untimed, "schedule"), (stepwise, "by hand")])
def test_the_run_is_complete_before_and_after_a_fix(check, kind):
    example = stored(check)
    failing, fixed = (reproduce(check, program, example) for program in (FORGETFUL, DURABLE))
    assert (failing.kind, failing.violation.what, failing.verdict.status) == (kind, example.what, "failed")
    assert (fixed.kind, fixed.violation, fixed.verdict.status) == (kind, None, "passed")
    assert failing.verdict.counterexample.steps == example.steps  # also with a grader's seed
    assert failing.trace.of_kind("crash")
    assert fixed.trace.of_kind("save")
    assert failing.trace[failing.focus].kind in ("start", "deliver", "timer", "invoke")
    if kind == "by hand":
        assert len(failing.harness_steps) == len(failing.trace.of_kind("start", "deliver"))
        assert failing.harness_steps[-1].attributes_after == {"issued": 1}
    else:
        assert failing.rerun(FORGETFUL).trace.digest() == failing.trace.digest()
        assert failing.rerun(DURABLE).trace.digest() == fixed.trace.digest()
        assert len(failing.history.operations) >= 2


def test_a_schedule_can_be_reproduced_without_its_check():
    example = stored(untimed)
    assert (
        reproduce(None, FORGETFUL, example).trace.digest()
        == reproduce(untimed, FORGETFUL, example).trace.digest()
    )


def test_an_unreproducible_counterexample_is_a_clear_error():
    with pytest.raises(NotReproducible, match="hidden check"):
        reproduce(None, FORGETFUL, stored(stepwise))
    with pytest.raises(NotReproducible, match="damaged"):
        reproduce(None, FORGETFUL, replace(stored(untimed), setup={"kind": "schedule"}))


def run_with_faults(run):
    swarm(run, 600, kinds=sorted(KINDS))
    for client in run.system.client_ids:
        run.run_until(lambda: len(run.history.operations) % 7 == 0, run.now_ms + 100)
        run.crash("n1")
        run.restart("n1")
        run.invoke(client, "take", value=("extra", 1.5))
    run.run(600)
    calm(run)
    run.run(900)
    return run


@pytest.mark.parametrize("seed", range(24))
def test_recording_changes_nothing_and_the_script_repeats_the_run(seed):
    given = {"system": system(10, fifo=seed % 4 == 0), "seed": seed}
    link = Link((5, 5) if seed % 2 else (0, 9))  # equal delays give many events at the same instant
    omitted = [("crash", 0, 200_000), ("loss", 0, 300_000), ("operations of c2", 0, 50_000)] * (seed % 3 == 0)
    recorded = run_with_faults(ScriptedSimulation(DURABLE, **given, link=link, omitted=omitted))
    plain = run_with_faults(Simulation(DURABLE, **given, link=link))
    assert (recorded.trace.rows == plain.trace.rows) == (not omitted)
    script = json.loads(json.dumps(recorded.script()))
    again = ScriptedSimulation(DURABLE, **given, link=link_of(script), omitted=omitted)
    again.follow(script, DURABLE.classes)
    assert again.trace.rows == recorded.trace.rows
