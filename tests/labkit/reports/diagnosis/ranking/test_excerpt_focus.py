"""What an excerpt takes a failure to be about, and which step it points to first."""

import pytest

from labkit import Node, message
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.system import System
from labkit.reports.counterexample_summary import SHOWN
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.diagnosis.ranking.excerpt_steps import format_with_notes
from labkit.reports.diagnosis.ranking.subjects import Subjects
from labkit.reports.recording.linking import steps_of
from labkit.reports.recording.recorder import RecordingProgram
from labkit.runs.network import Link
from labkit.runs.simulator.scripted import ScriptedSimulation
from tests.testkit.debugged import PROGRAM, Voter, store_system


def recorded(program, system):
    return ScriptedSimulation(RecordingProgram(program, with_states=True), system, link=Link(delay_ms=(5, 5)))


def election():
    """n1 asks n3 for its vote at 10 ms and leads from 20 ms on. n2 asks at 50 ms."""
    return recorded(LocalProgram.of(Voter), System.of(3, "Voter"))


def excerpt_of(run, about=(), cycle=()):
    violation = run.violation or Violation("progress", "nothing happens", about=about)
    return Excerpt(run, steps_of(run.trace, run.program.steps), Subjects(run, violation), cycle)


def focus_of(run):
    focus = excerpt_of(run).headline_step
    return focus.node, focus.at_ms


def test_a_violation_is_the_focus_unless_there_is_a_cycle():
    run = election()
    run.at(30, run.crash, "n3").at(40, run.restart, "n3").run(100)
    assert excerpt_of(run).is_safety_failure
    assert focus_of(run) == ("n2", 60)
    assert excerpt_of(run, cycle=[5, 6]).headline_step.number == 5


def test_without_faults_the_last_change_of_state_is_the_focus():
    assert focus_of(election().run(100)) == ("n1", 20)


def test_a_crash_does_not_move_the_focus():
    run = election()
    run.at(30, run.crash, "n3").run(100)
    assert focus_of(run) == ("n1", 20)


def test_the_key_steps_are_the_top_of_the_one_ranking():
    run = election()
    excerpt = excerpt_of(run.at(30, run.crash, "n3").at(40, run.restart, "n3").run(100))
    assert excerpt.key_steps == excerpt.ranked[:5]
    assert [(step.node, step.at_ms) for step in excerpt.ranked[:2]] == [("n2", 60), ("n1", 20)]
    assert any(step.is_restart for step in excerpt.key_steps)

    added = excerpt.ranked[-1]
    excerpt.add_key_steps([added])
    assert excerpt.key_steps[:2] == excerpt.ranked[:2] == [excerpt.headline_step, added]


def test_required_steps_rank_first_even_if_they_have_no_score():
    run = election().run(100)
    steps = steps_of(run.trace, run.program.steps)
    subjects = Subjects(run, Violation("progress", "nothing happens"))
    first_boot = steps[0]
    ranked = Excerpt(run, steps, subjects).ranked
    assert first_boot not in ranked
    assert Excerpt(run, steps, subjects, required=[first_boot]).ranked == [first_boot, *ranked]


def test_a_step_at_the_edge_of_the_recorded_states_claims_no_change():
    run = election()
    run.program.wants_state = lambda: 20 <= run.now_ms < 50
    excerpt = excerpt_of(run.run(100))
    assert {step.has_state for step in excerpt.run_steps} == {True, False}
    for step in excerpt.run_steps:
        if step.previous and step.has_state != step.previous.has_state:
            assert not step.changed
            assert not format_with_notes(step, excerpt).records_state


def test_routine_steps_rank_first_if_the_failure_names_their_operation_or_value():
    run = recorded(PROGRAM, store_system()).run(400)
    first, *_, last = run.history
    _, earlier, *_ = excerpt_of(run, about=(first, last)).ranked
    assert earlier.event.data.value == first.value
    assert excerpt_of(run, about=(first.value,)).ranked[1].number == earlier.number


def test_clients_are_analyzed_only_if_the_servers_did_nothing_but_boot():
    run = recorded(PROGRAM, store_system())
    assert "c1" in excerpt_of(run.run(4)).servers
    assert "c1" not in excerpt_of(run.run(50)).servers


def test_a_stalled_operation_is_blamed_only_if_the_failure_names_no_operation_or_value():
    run = recorded(PROGRAM, store_system())
    for server in run.system.node_ids:
        run.at(1, run.crash, server)
    first, second = run.run(100).history
    assert excerpt_of(run).operations == [first]
    assert excerpt_of(run, about=(second,)).operations == [second]
    assert excerpt_of(run, about=("c1-0",)).operations == []


@message
class Increment:
    pass


class Forgetful(Node):
    """Counts the messages that it receives, and saves nothing."""

    def on_start(self):
        self.total = 0

    def on_message(self, source, increment):
        self.total += 1


class Feeder(Node):
    def on_start(self):
        self.set_timer("feed", 10)

    def on_timer(self, name):
        self.send("n1", Increment())
        self.set_timer("feed", 10)


def fed():
    """n1 receives a message at 15 ms, and then every 10 ms."""
    return recorded(LocalProgram.of(Forgetful, Feeder), System.of({"n1": "Forgetful", "n2": "Feeder"}))


def test_the_last_change_that_a_restart_undoes_is_a_key_step():
    run = fed()
    excerpt = excerpt_of(run.at(28, run.crash, "n1").at(29, run.restart, "n1").run(46))
    assert ("n1", 25) in [(step.node, step.at_ms) for step in excerpt.key_steps]


@pytest.mark.parametrize("has_states", [True, False])
def test_routine_steps_that_led_to_the_symptom_fill_the_diagram(has_states):
    run = fed()
    run.program.wants_state = lambda: has_states
    excerpt = excerpt_of(run.run(1_000))
    assert len(excerpt.ranked) == SHOWN
    symptom = excerpt.headline_step
    assert {symptom.cause, symptom.previous, symptom.previous.previous} <= set(excerpt.ranked)


class Pipeline(Node):
    """A message adds a number to one queue and drops one from the next. A timer moves one between them."""

    def on_start(self):
        self.first, self.second = list(range(1_000, 1_030)), list(range(970, 1_000))
        self.set_timer("move", 10)

    def on_message(self, source, increment):
        self.first.append(self.first[-1] + 1)
        self.second.pop(0)

    def on_timer(self, name):
        self.second.append(self.first.pop(0))
        self.set_timer("move", 10)


def test_every_move_of_a_numeric_subject_is_a_key_step_among_many_similar_steps():
    run = recorded(LocalProgram.of(Pipeline, Feeder), System.of({"n1": "Pipeline", "n2": "Feeder"}))
    key_steps = excerpt_of(run.run(2_000), about=(1_050,)).key_steps
    assert {215, 510, 815} <= {step.at_ms for step in key_steps}
