"""Shrinking counterexamples: which steps are removed or kept, and how they are ordered and shown."""

from statistics import median

import pytest
from bugs.bank import PAXOS, QUORUM, RAFT, RPC, TWO_PHASE

from labkit import Node, Simulation, System
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.reports.shrinking.shrink import STEPS_MAX, TAIL, counterexample, shrink
from labkit.runs.schedules.experiment import Experiment, schedule_of
from labkit.runs.simulator.nemesis import swarm
from labkit.testing.seeded_runs import schedule_failure
from labkit.testing.seeded_runs.random_walks import walks
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check


def failing_run(protocol, bug, seeds=200):
    """Find a timed run that violates an invariant, using fault injection alone."""
    more = protocol.more
    one = Experiment(protocol.program(bug), protocol.system, more.get("derive", ()), more.get("judge"))
    for seed in range(seeds):
        run = Simulation(one.program, one.system, seed=seed, derive=one.derive)
        swarm(run, 1_500)
        run.run(1_500)
        if one.verdict(run):
            return one.seeded(seed), schedule_of(run.trace), one.verdict(run)
    raise AssertionError(f"{bug} was not found in {seeds} seeds")


CASES = [
    (RAFT, "votes_twice"), (RAFT, "ignores_the_log"), (RAFT, "log_not_saved"), (RAFT, "half_is_a_majority"),
    (PAXOS, "proposes_its_own"), (PAXOS, "accepts_below_its_promise"), (TWO_PHASE, "presumes_commit"),
    (TWO_PHASE, "changes_its_mind"), (RPC, "nothing_saved"), (QUORUM, "value_not_saved"),
]  # fmt: skip


@pytest.mark.slow
def test_textbook_bugs_shrink_to_a_median_of_at_most_twenty_events():
    lengths = []
    for protocol, bug in CASES:
        one, schedule, violation = failing_run(protocol, bug)
        short = shrink(one, schedule, violation.rule)
        assert short is not None
        _, taken, again = one.replay(short)
        assert again.rule == violation.rule
        assert taken == short
        lengths.append(len(short))
    assert median(lengths) <= 20, lengths


def test_no_step_of_a_shrunk_schedule_can_be_removed():
    one, schedule, violation = failing_run(RAFT, "votes_twice")
    short = shrink(one, schedule, violation.rule)
    assert len(short) < len(schedule)
    for place in range(len(short)):
        _, _, without = one.replay(short[:place] + short[place + 1 :])
        assert without is None or without.rule != violation.rule


@pytest.mark.slow
def test_a_delivery_comes_after_its_send():
    one, schedule, violation = failing_run(RAFT, "ignores_the_log")
    world = one.world()
    for step in shrink(one, schedule, violation.rule):
        if step.kind == "deliver":
            assert step in world.steps(duplicates=True)
        world.perform(step)


def test_a_counterexample_shows_changes_and_the_invariant_and_round_trips_through_a_file(tmp_path):
    one, schedule, violation = failing_run(RAFT, "votes_twice")
    found = counterexample(one, schedule, violation, check="9.E", seed=one.seed)
    text = found.text()
    assert f"counterexample: {len(found.steps)} steps (shrunk from {len(schedule):,})" in text
    assert "timer 'election' fires" in text
    assert "role follower→candidate" in text
    assert found.rule == "there is one leader of term"
    path = found.save(tmp_path)
    import json

    again = Counterexample.from_encoded(json.loads(path.read_text()), one.program.classes)
    assert again == found
    assert path.stem == found.name
    _, _, broken = one.replay(again.schedule)
    assert broken.rule == found.rule


def test_a_shrunk_schedule_passes_on_fixed_code():
    one, schedule, violation = failing_run(RAFT, "votes_twice")
    short = shrink(one, schedule, violation.rule)
    right = Experiment(RAFT.program(), RAFT.system, one.derive)
    assert right.replay(short)[2] is None


class Late(Node):
    """Violates its invariant based on the clock alone."""

    def on_start(self):
        self.set_timer("t", 10)

    def on_timer(self, name):
        assert self.now_ms < 25, "late"
        self.set_timer("t", 10)


def test_a_timing_dependent_failure_is_shown_by_its_last_steps():
    run = Simulation(Late, System.of(1, "Late")).run(100)
    one = Experiment(LocalProgram({"Late": Late}), run.system)
    schedule = schedule_of(run.trace)
    assert shrink(one, schedule, "no such rule") is None
    found = counterexample(one, schedule, run.violation, check="1.1", seed=0)
    assert found.what.startswith("AssertionError: late") or "now_ms" in found.what
    assert len(found.steps) >= 1


@pytest.mark.parametrize("bug", ["tells_before_saving", "votes_before_saving"])
def test_a_crash_inside_a_handler_is_kept_where_it_is_needed(bug):
    from labkit.runs.model_checker.search import Bounds, search

    one = Experiment(TWO_PHASE.program(bug), TWO_PHASE.more["small"].system)
    found = search(one, Bounds(restarts=2, cuts=True))
    short = shrink(one, found.schedule, found.violation.rule)
    assert [step for step in short if step.cut is not None]


class Restless(Node):
    def on_start(self):
        self.set_timer("t", 0)

    def on_timer(self, name):
        self.set_timer("t", 0)


@pytest.mark.slow
def test_a_livelocked_run_is_shown_by_its_first_steps_and_not_replayed():
    run = Simulation(Restless, System.of(1, "Restless")).run(100)
    one = Experiment(LocalProgram({"Restless": Restless}), run.system)
    schedule = schedule_of(run.trace)
    assert len(schedule) > STEPS_MAX
    assert shrink(one, schedule, run.violation.rule) is None
    found = counterexample(one, schedule, run.violation, check="1.1", seed=0)
    assert found.schedule == tuple(schedule[:TAIL])


@pytest.mark.parametrize("replayed_max", [0, 50, 500])
def test_a_budget_bounds_the_replayed_steps_and_the_result_still_fails(monkeypatch, replayed_max):
    one, schedule, violation = failing_run(RAFT, "votes_twice")
    lengths, replay = [], Experiment.replay

    def counted(experiment, steps):
        lengths.append(len(steps))
        return replay(experiment, steps)

    monkeypatch.setattr(Experiment, "replay", counted)
    short = shrink(one, schedule, violation.rule, replayed_max=replayed_max)
    # Two replays precede the search, and its last candidate may exceed the budget.
    assert sum(lengths) <= replayed_max + 3 * len(schedule)
    _, taken, again = one.replay(short)
    assert (taken, again.rule) == (short, violation.rule)
    assert shrink(one, schedule, violation.rule, replayed_max=replayed_max) == short


def test_only_a_later_failure_has_a_budget_and_replaying_it_shrinks_it_fully(monkeypatch):
    monkeypatch.setattr(schedule_failure, "LATER_REPLAYED_MAX", 0)
    program = RAFT.program("votes_twice")
    check = Check("1.1", "one leader", lambda program: walks(program, RAFT.system))
    first = run_check(check, program).counterexample
    later = run_check(check, program, minimize=False).counterexample
    assert later.rule == first.rule
    assert len(later.steps) > len(first.steps)
    assert run_check(check, program, replaying=later).counterexample.schedule == first.schedule
