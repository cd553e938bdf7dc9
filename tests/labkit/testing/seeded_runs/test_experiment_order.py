"""A check's ``order`` changes when its experiments run, but not their seeds or their replays."""

import pytest

from labkit import Node, System, checks, expect, scenarios
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.report import say
from labkit.testing.verdict import run_check


class Idle(Node):
    def on_start(self):
        self.set_timer("tick", 1)

    def on_timer(self, name):
        pass


PROGRAM = LocalProgram({"Idle": Idle})


def check_of(sizes, *, failing=(), order=lambda nodes: nodes):
    """Return a check that fails under the seeds in `failing`, and a list that collects its runs."""
    runs = []

    def play(run):
        runs.append((len(run.system.nodes), run.seed))
        run.run(5)
        expect(run.seed not in failing, "this seed fails")

    @checks("90.1", "idle nodes", order=order)
    def idle(program):
        for size in sizes:
            scenarios(program, System.of(size, "Idle"), play, runs=2)

    return idle, runs


def test_small_clusters_run_first_with_unchanged_seeds():
    ordered, ordered_runs = check_of([5, 3, 7, 3])
    plain, plain_runs = check_of([5, 3, 7, 3], order=None)
    assert run_check(ordered, PROGRAM).evidence == run_check(plain, PROGRAM).evidence
    assert [size for size, _ in plain_runs] == [5, 5, 3, 3, 7, 7, 3, 3]
    assert ordered_runs == sorted(plain_runs)


def test_the_report_states_the_smallest_failing_cluster():
    check, _ = check_of([5, 3], failing=["public/1/0", "public/2/1"])
    assert "3 nodes: n1, n2, n3\n" in say(run_check(check, PROGRAM))


@pytest.fixture
def saved():
    check, _ = check_of([5, 3], failing=["public/2/1"], order=None)
    return run_check(check, PROGRAM).counterexample


def test_a_counterexample_still_fails_in_another_order(saved):
    check, runs = check_of([5, 3], failing=["public/2/1"])
    assert run_check(check, PROGRAM, replaying=saved).rejects
    assert set(runs) == {(3, "public/2/1")}


@pytest.mark.parametrize("sizes", [[3, 5], [3]])
def test_a_replay_is_inconclusive_if_its_experiment_has_changed_or_is_gone(sizes, saved):
    verdict = run_check(check_of(sizes)[0], PROGRAM, replaying=saved)
    assert verdict.status == "unknown"
    assert "the check has changed" in say(verdict)


def test_a_replay_that_passes_does_not_speak_for_the_whole_check(saved):
    check, _ = check_of([5, 3], failing=["public/1/0"])
    report = say(run_check(check, PROGRAM, replaying=saved))
    assert report.startswith("✓ Exercise 90.1: the replayed run passed; run the check again")
