"""An excerpt shows the faulty step even if the bug is in a client, whose steps have no score."""

import pytest

from labkit import Client, Link, Node, System, message
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.diagnosis.ranking.excerpt import EXCERPT_MAX, Excerpt
from labkit.reports.diagnosis.ranking.subjects import Subjects
from labkit.reports.recording.linking import steps_of
from labkit.reports.recording.recorder import RecordingProgram
from labkit.runs.simulator.scripted import ScriptedSimulation


@message
class Echo:
    value: str


class Server(Node):
    def on_message(self, source, request):
        self.send(source, request)


class BusyServer(Server):
    """Takes so many different steps that they could fill an excerpt."""

    def on_start(self):
        self.set_timer("t", 3)

    def on_timer(self, name):
        setattr(self, name, "done")
        if len(name) < 2 * EXCERPT_MAX:
            self.set_timer(name + "t", 3)


class Careless(Client):
    """Retries only once, and takes any reply for that of its current operation."""

    def on_invoke(self, operation):
        self.operation = operation
        self.send("n1", Echo(operation.value))
        self.set_timer("retry", 50)

    def on_timer(self, name):
        self.send("n1", Echo(self.operation.value))

    def on_message(self, source, reply):
        if self.operation:
            self.cancel_timer("retry")
            self.complete(self.operation, reply.value)
            self.operation = None


def recorded(server):
    workload = {"c1": [("echo", None, "first"), ("echo", None, "second")]}
    system = System.of(1, server.__name__, client="Careless", workload=workload)
    program = RecordingProgram(LocalProgram.of(server, Careless), with_states=True)
    return ScriptedSimulation(program, system, link=Link(delay_ms=(5, 5)))


def excerpt_about(operation, run):
    violation = Violation("echo", "the operation went wrong", about=(operation,))
    return Excerpt(run, steps_of(run.trace, run.program.steps), Subjects(run, violation))


@pytest.mark.parametrize("server", [Server, BusyServer])
def test_the_last_step_of_a_client_that_stops_retrying_is_a_key_step(server):
    run = recorded(server)
    run.cut("n1", "c1")
    (stalled,) = run.run(1_000).history
    key_steps = excerpt_about(stalled, run).key_steps
    assert ("c1", "timer") in [(step.node, step.event.kind) for step in key_steps]


@pytest.mark.parametrize("server", [Server, BusyServer])
def test_the_acceptance_of_an_old_reply_is_a_key_step(server):
    run = recorded(server)
    run.run_until(lambda: len(run.history) == 2, 1_000)
    run.deliver_copy(next(send.id for send in run.trace.of_kind("send") if send.node == "n1"))
    _, second = run.run(1_000).history
    assert second.result == "first"
    assert any(step.node == "c1" and step.is_duplicate for step in excerpt_about(second, run).key_steps)


def test_an_excerpt_with_room_shows_how_the_client_began_and_ended_the_operation():
    run = recorded(Server).run(1_000)
    _, second = run.history
    at_client = [step for step in excerpt_about(second, run).steps if step.node == "c1"]
    *_, invocation, receipt = (step.event for step in at_client)
    assert (invocation.kind, invocation.id) == ("invoke", second.id)
    assert (receipt.kind, receipt.data) == ("deliver", Echo("second"))
