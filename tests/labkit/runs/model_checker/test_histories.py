"""A search with a judge meets exactly the histories that brute force over whole runs does."""

import random

import pytest

from labkit import Bounds, Client, Node, Register, Stage, System, Violation, linearizable, message
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.model_checker.search import search
from labkit.runs.schedules.experiment import Experiment
from tests.testkit import brute_force


@message
class Call:
    id: int
    client: str
    value: int | None


def random_system(seed):
    """Return a register with random design choices, many of them wrong, and the restarts to allow."""
    rng = random.Random(seed)
    fifo, persists, forwards, restarts, times_out = (rng.random() < 0.5 for _ in range(5))
    reads_at = rng.choice(["n1", "n2"]) if forwards else "n1"
    ending = rng.choice(["give_up", "fail"])

    class Server(Node):
        def on_start(self):
            self.value = self.storage.get("value")

        def on_message(self, source, call):
            self.value = call.value or self.value
            if persists:
                self.storage.save(value=self.value)
            passes_on = forwards and call.value and self.id == "n1"
            self.send("n2" if passes_on else call.client, Call(call.id, call.client, self.value))

    class User(Client):
        pending = None

        def on_invoke(self, operation):
            self.pending = operation
            self.send("n1" if operation.value else reads_at, Call(operation.id, self.id, operation.value))
            if times_out and operation.value:
                self.set_timer(("deadline", operation.id), 10)

        def on_message(self, source, reply):
            if self.pending and reply.id == self.pending.id:
                self.complete(self.pending, reply.value)
                self.cancel_timer(("deadline", reply.id))
                self.pending = None

        def on_timer(self, name):
            getattr(self, ending)(self.pending)
            self.pending = None

    workload = {"c1": [("read", "x")], "c2": [("write", "x", 1)]}
    if not restarts:
        workload[rng.choice(["c1", "c2"])].append(rng.choice([("read", "x"), ("write", "x", 2)]))
    system = System.of(1 + forwards, "Server", client="User", workload=workload, fifo=fifo)
    return Experiment(LocalProgram.of(Server, User), system, judge=linearizable(Register())), int(restarts)


def partial_order(history):
    operations = sorted(history, key=lambda op: op.client)
    return tuple(
        (op.process, op.f, op.outcome, op.result, *(brute_force.real_time(other, op) for other in operations))
        for op in operations
    )


def all_histories(experiment, restarts):
    """Replay every schedule from the start, and merge only runs in the same state."""
    system = experiment.system
    histories, seen, schedules = {}, set(), [()]
    for schedule in schedules:
        world = experiment.world()
        assert all(map(world.perform, schedule))
        steps = dict.fromkeys(world.steps(duplicates=True))
        used = sum(step.kind == "start" for step in schedule)
        members = repr([(world.observe(id), world.storage(id)) for id, _ in system.members])
        queues = tuple(world._network.deliveries) if system.fifo else ()
        state = members, frozenset(steps), queues, used, tuple(world.history)
        if state not in seen:
            seen.add(state)
            histories[partial_order(world.history)] = world.history
            crashes = [ScheduleStep("start", id) for id in system.node_ids if used < restarts]
            schedules += [(*schedule, step) for step in (*steps, *crashes)]
    return histories


@pytest.mark.parametrize(
    "seed", [*range(4), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(4, 19))]
)
def test_the_search_agrees_with_brute_force(seed):
    experiment, restarts = random_system(seed)
    expected = all_histories(experiment, restarts)

    judged = {()}
    bounds = Bounds(restarts=restarts)
    assert search(experiment, bounds, judge=lambda run: judged.add(partial_order(run.history))).is_complete
    assert judged == expected.keys()

    found = search(experiment, bounds, judge=experiment.judge)
    is_correct = all(brute_force.linearizable(history, Register()) for history in expected.values())
    assert (found.violation is None) == is_correct
    _, taken, violation = experiment.replay(found.schedule)
    assert (tuple(taken), violation) == (found.schedule, found.violation)


def test_the_random_systems_include_right_and_wrong_ones_on_both_networks():
    kinds = set()
    for experiment, restarts in map(random_system, range(19)):
        found = search(experiment, Bounds(restarts=restarts), judge=experiment.judge)
        kinds.add((experiment.system.fifo, found.is_complete))
    assert len(kinds) == 4


def test_the_judge_of_an_experiment_does_not_change_a_search():
    experiment, _ = random_system(0)
    assert search(experiment) == search(Experiment(experiment.program, experiment.system))


def test_a_history_continues_across_stages():
    experiment, _ = random_system(0)
    written = Stage(lambda states: states["n1"]["value"] == 1, only=("c2", "n1"))

    def judge(run):
        return Violation("no read", run.history.operations[0].f) if "c1" in run.history.by_process() else None

    assert search(experiment, stages=[written], judge=judge).violation.what == "write"
