"""The recorder gives each handler call a step, and the trace adds its cause and its crash."""

from labkit import Node, Simulation, System, message
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.reports.recording.linking import linked_steps
from labkit.reports.recording.recorder import RecordingProgram
from labkit.reports.shrinking.annotated_replay import annotated_replay
from labkit.runs.schedules.experiment import Experiment

SYSTEM = System.of(2, "Counter")


@message
class Ping:
    pass


class Counter(Node):
    def on_start(self):
        self.count = self.storage.get("count", 0)
        if self.id == "n1":
            self.send("n2", Ping())

    def on_message(self, source, ping):
        self.count += 1
        self.storage.save(count=self.count)
        self.set_timer("idle", 1_000)


def recorded_run(with_states=True):
    recorder = RecordingProgram(LocalProgram.of(Counter), with_states=with_states)
    return recorder, Simulation(recorder, SYSTEM).run(500)


def test_a_step_has_its_event_its_effects_and_both_states():
    recorder, _ = recorded_run()
    step = recorder.steps[-1]
    assert (step.number, step.schedule_step) == (3, ScheduleStep("deliver", "n2", "n1", Ping()))
    assert [effect[0] for effect in step.requested_effects] == ["save", "set_timer"]
    assert (step.attributes_before["count"], step.attributes_after["count"]) == (0, 1)


def test_states_are_recorded_only_on_request():
    recorder, _ = recorded_run(with_states=False)
    assert [(step.has_state, bool(step.attributes_after)) for step in recorder.steps] == [(False, False)] * 3


def test_linking_adds_the_cause_and_leaves_the_recorded_steps_unchanged():
    recorder, run = recorded_run()
    sender, _, receiver = linked_steps(run.trace, recorder.steps)
    assert (receiver.cause, sender.deliveries) == (sender, [receiver])
    assert receiver.changed == {"count"}
    assert (recorder.steps[-1].cause, recorder.steps[-1].message_id) == (None, 0)


def test_a_schedules_step_that_crashes_includes_the_restart():
    crashing = ScheduleStep("deliver", "n2", "n1", Ping(), cut=1)
    (step,) = annotated_replay(Experiment(Counter, SYSTEM), [crashing]).steps
    assert [line.kind for line in step.effects] == ["save", "crash"]
    assert step.changes == (("count", "0", "1"),)
    assert "idle" in step.note
