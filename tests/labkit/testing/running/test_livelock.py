"""``at_rest`` on runs that never end: livelock fails, and endless heartbeats get a verdict."""

import json
from functools import partial

import pytest

from labkit import Bounds, CheckViolation, Client, Node, System, debug, message, model_check, walks
from labkit.nodes.handles.program import LocalProgram
from labkit.reports.counterexample import Counterexample
from labkit.runs.model_checker.lasso import LIVELOCK, with_cycle
from labkit.runs.schedules.experiment import Experiment
from labkit.testing import model_checking
from labkit.testing.reproduce import reproduce
from labkit.testing.verdicts.check_types import Check, Undecided
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

untimed = pytest.mark.parametrize("explore", [model_check, partial(walks, count=5)], ids=["search", "walks"])


@message
class Acquire:
    id: int


@message
class Answer:
    is_granted: bool


@message
class Unlock:
    pass


class Server(Node):
    def on_start(self):
        self.is_held = self.was_contended = False

    def on_message(self, source, request):
        if isinstance(request, Unlock):
            self.unlock()
        else:
            self.send(source, Answer(not self.is_held))
            self.was_contended |= self.is_held
            self.is_held = True

    def unlock(self):
        self.is_held = False


class Hanging(Server):
    def unlock(self):
        self.is_held = self.was_contended


class Retrying(Client):
    def on_start(self):
        self.is_done = False

    def on_invoke(self, operation):
        self.operation = operation
        self.on_timer("again")

    def on_timer(self, name):
        self.send("n1", Acquire(self.operation.id))

    def on_message(self, source, answer):
        if answer.is_granted:
            self.is_done = True
            self.send("n1", Unlock())
            self.complete(self.operation)
        else:
            self.set_timer("again", 10)


class Counting(Retrying):
    tries = 0

    def on_timer(self, name):
        self.tries += 1
        super().on_timer(name)


WORKLOAD = {"c1": [("lock", "x")], "c2": [("lock", "x")]}


def all_done(run):
    return all(run.observe(id)["is_done"] for id in WORKLOAD)


LOCK = {"nodes": 1, "client": Retrying, "workload": WORKLOAD, "fifo": True, "at_rest": all_done}


def livelock(**options):
    with pytest.raises(CheckViolation) as raised:
        model_check(Hanging, **LOCK | options)
    return raised.value.counterexample


@untimed
def test_retries_that_can_always_succeed_pass(explore):
    assert explore(Server, **LOCK)


@pytest.mark.slow
def test_the_report_shows_the_steps_that_repeat(capsys, tmp_path):
    example = livelock()
    assert (example.rule, example.cycle_start, len(example.steps)) == (LIVELOCK, 6, 9)
    assert example.what.startswith("livelock: steps 7 to 9 repeat forever: ")
    assert sorted(step.kind for step in example.schedule[6:]) == ["deliver", "deliver", "timer"]
    output = capsys.readouterr().out
    assert "CYCLE starts with this step" in output
    assert "REPEATS FOREVER: the state is now as before step 7" in output
    (file,) = tmp_path.glob("*.json")
    assert debug(file=file).timeline.steps[-1].event.kind == example.schedule[-1].kind


def test_a_condition_on_the_history_finds_it_too():
    assert livelock(at_rest=lambda run: all(op.outcome == "ok" for op in run.history)).rule == LIVELOCK


def test_a_restart_is_no_way_out():
    def survives_contention(run):  # a crash may lose a request for good, but it also ends the contention
        return all_done(run) or not run.observe("n1")["was_contended"]

    assert livelock(bounds=Bounds(restarts=1), at_rest=survives_contention).rule == LIVELOCK


@pytest.mark.slow
def test_a_sample_of_an_endless_run_is_inconclusive():
    with pytest.raises(Undecided, match=r"still busy.*livelock.*Answer\(.*False"):
        walks(Hanging, **LOCK, count=20)


@pytest.mark.slow
def test_retries_beyond_the_bounds_are_followed():
    options = LOCK | {
        "client": Counting,
        "bounds": Bounds(within=lambda id, state: state.get("tries", 0) < 3),
    }
    assert model_check(Server, **options)
    with pytest.raises(Undecided, match="still busy"):
        model_check(Hanging, **options)


class TestReplay:
    SYSTEM = System.of(1, "Role", client="User", workload=WORKLOAD, fifo=True)

    def program(self, server, client=Retrying):
        return LocalProgram({**globals(), "Role": server, "User": client})

    def replay(self, example, *classes):
        def test(program):
            model_checking.model_check(program, self.SYSTEM, at_rest=all_done)

        return reproduce(Check("", "lock", test), self.program(*classes), example)

    @pytest.fixture
    def saved(self):
        program = self.program(Hanging)
        with pytest.raises(CheckViolation) as raised:
            model_checking.model_check(program, self.SYSTEM, at_rest=all_done)
        encoded = json.loads(json.dumps(raised.value.counterexample.encoded()))
        return Counterexample.from_encoded(encoded, program.classes)

    def test_it_fails_in_the_same_way(self, saved):
        example = self.replay(saved, Hanging).verdict.counterexample
        assert (example.rule, example.what, example.schedule) == (LIVELOCK, saved.what, saved.schedule)

    def test_a_fix_passes(self, saved):
        assert self.replay(saved, Server).verdict.passed

    def test_the_same_steps_are_no_cycle_if_the_state_differs(self, saved):
        replayed = self.replay(saved, Hanging, Counting)
        assert replayed.schedule == saved.schedule
        assert replayed.violation is None

    def test_a_cycle_that_starves_a_timer_is_no_livelock(self, saved):
        class Expiring(Hanging):
            def on_start(self):
                super().on_start()
                self.set_timer("expire", 1_000)

        replayed = self.replay(saved, Expiring)
        assert replayed.schedule == saved.schedule
        assert replayed.violation is None

    def test_no_part_of_the_schedule_is_a_livelock(self, saved):
        experiment = Experiment(
            self.program(Hanging), self.SYSTEM, at_rest=model_checking.checked_at_rest(all_done)
        )
        for index in range(len(saved.steps)):
            shorter = saved.schedule[:index] + saved.schedule[index + 1 :]
            assert with_cycle(experiment, saved.cycle_start).replay(shorter)[2] is None


@message
class Beat:
    value: int


class Beating(Node):
    def on_start(self):
        self.value = int(self.id == "n1")
        self.set_timer("beat", 10)

    def on_timer(self, name):
        self.broadcast(Beat(self.value))
        self.set_timer("beat", 10)

    def on_message(self, source, beat):
        self.value = max(self.value, beat.value)


class Deaf(Beating):
    def on_message(self, source, beat):
        pass


class Suspicious(Beating):
    """Forgets the value if no heartbeat has brought it for a while."""

    def on_timer(self, name):
        if name == "beat":
            super().on_timer(name)
        else:
            self.value = 0

    def on_message(self, source, beat):
        if self.id != "n1":
            self.value = beat.value
            self.set_timer("suspect", 100)


class Flickering(Beating):
    def on_message(self, source, beat):
        self.value = 1 - self.value


def agree(run):
    return run.observe("n1")["value"] == run.observe("n2")["value"]


BEATS = {"nodes": 2, "fifo": True, "at_rest": agree}


@untimed
@pytest.mark.parametrize("role", [Beating, Suspicious])
def test_endless_heartbeats_pass_if_the_condition_keeps_holding(explore, role):
    assert explore(role, **BEATS)


def test_endless_heartbeats_fail_if_it_never_holds():
    with pytest.raises(CheckViolation, match="steps 1 to 4 repeat forever"):
        model_check(Deaf, **BEATS)


@pytest.mark.slow
@pytest.mark.parametrize(
    "explore", [partial(model_check, bounds=Bounds(queue_max=2)), walks], ids=["search", "walks"]
)
def test_a_condition_that_keeps_changing_is_inconclusive(explore):
    with pytest.raises(Undecided, match="still busy"):
        explore(Flickering, **BEATS)


@pytest.mark.slow
def test_heartbeats_that_fill_the_queues_get_advice():
    with pytest.raises(Undecided, match="queue_max=2"):
        model_check(Beating, **BEATS, bounds=Bounds(states_max=20))


class Slow(Node):
    def on_start(self):
        self.ticks = 0
        self.set_timer("tick", 1)

    def on_timer(self, name):
        self.ticks += 1
        if self.ticks < 400:
            self.set_timer("tick", 1)
        else:
            self.result = 1


def test_a_condition_may_raise_before_a_long_run_has_ended():
    assert walks(Slow, 1, count=2, at_rest=lambda run: run.observe("n1")["result"] == 1)


@pytest.mark.slow
def test_a_condition_that_always_raises_is_a_mistake():
    with pytest.raises(ZeroDivisionError):
        walks(Beating, **BEATS | {"at_rest": lambda run: 1 / 0})
