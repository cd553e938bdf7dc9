"""``invariant`` and ``at_rest`` in a learner's own experiments, and the limits of a direct search."""

import re
from functools import partial
from html import unescape
from random import Random

import numpy
import pytest

from labkit import (
    ILLEGAL,
    Bounds,
    CheckViolation,
    Client,
    Model,
    Node,
    Register,
    System,
    Violation,
    Walk,
    check_linearizable,
    debug,
    expect,
    linearizable,
    message,
    model_check,
    scenarios,
    simulate,
    verify,
    walks,
)
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import History
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.seeded_runs import search_fallback
from labkit.testing.verdicts.check_types import Undecided
from tests.labkit.testing.protocols import (
    JUDGED,
    SETUP,
    Call,
    Dropping,
    Forgetful,
    Generous,
    Lock,
    Request,
    Ring,
    Silent,
    Store,
    Token,
    Worker,
    all_done,
    mutual_exclusion,
    with_lock,
)
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

METHODS = {
    "model_check": model_check,
    "walks": partial(walks, count=40),
    "scenarios": partial(scenarios, runs=3),
}
each_method = pytest.mark.parametrize("explore", METHODS.values(), ids=METHODS)
untimed = pytest.mark.parametrize("explore", list(METHODS.values())[:2], ids=list(METHODS)[:2])


def always(run):
    return True


def failure(explore, *arguments, **options):
    with pytest.raises(CheckViolation) as raised:
        explore(*arguments, **options)
    return raised.value.counterexample


@pytest.fixture
def few_schedules(monkeypatch):
    monkeypatch.setattr(search_fallback, "SCHEDULES", 60)


class TestInvariant:
    @each_method
    def test_a_state_in_the_middle_of_a_run_is_tested(self, explore, tmp_path):
        assert explore(with_lock(Lock), fifo=True, invariant=mutual_exclusion)
        example = failure(explore, with_lock(Generous), fifo=True, invariant=mutual_exclusion)
        assert example.rule == "mutual_exclusion must hold in every state"
        assert len(example.steps) == 4

        (file,) = tmp_path.glob("*.json")
        timeline = debug(file=file).timeline
        assert [timeline.state(id, len(timeline.steps) - 1).attributes["holds"] for id in "ab"] == [True] * 2

    @each_method
    def test_the_initial_state_is_tested(self, explore):
        assert failure(explore, with_lock(Lock), invariant=lambda run: run.observe("a")["holds"]).steps == ()

    @each_method
    def test_violations_and_assertions_fail_with_steps(self, explore, capsys):
        def returned(run):
            return mutual_exclusion(run) or Violation("one holder", "two holders")

        def asserted(run):
            assert mutual_exclusion(run), "two holders"
            return True

        def expected(run):
            expect(mutual_exclusion(run), "two holders")
            return True

        for condition in (returned, asserted, expected):
            example = failure(explore, with_lock(Generous), fifo=True, invariant=condition)
            assert (example.what.splitlines()[0], len(example.steps)) == ("two holders", 4)
            assert f"broken rule     {example.rule}" in capsys.readouterr().out

    @each_method
    @pytest.mark.parametrize(
        ("condition", "advice"),
        [
            (lambda run: None, "end with `return True`"),
            (lambda run: 1, "returned 1. Return True, False or Violation"),
            (lambda run: [], "Return True, False or Violation"),
            (False, "must be a function"),
        ],
    )
    def test_another_result_is_an_error(self, explore, condition, advice):
        with pytest.raises(TypeError, match=advice):
            explore(with_lock(Lock), invariant=condition)

    @each_method
    def test_a_mistake_in_the_condition_is_raised(self, explore):
        with pytest.raises(KeyError, match="only the attributes that"):
            explore(with_lock(Lock), invariant=lambda run: run.observe("a")["typo"])
        with pytest.raises(ValueError, match="there is no node 'c'"):
            explore(with_lock(Lock), invariant=lambda run: run.observe("c"))

    @each_method
    def test_shrinking_does_not_skip_an_operation_that_it_relies_on(self, explore):
        class Overcharging(Store):
            def on_message(self, source, call):
                self.value = (self.value or 0) + (call.value if call.value > 0 else 3 * call.value)
                self.send(source, call)

        setup = SETUP | {"workload": {"c1": [("add", "x", 10), ("add", "x", -5)]}}
        example = failure(
            explore, Overcharging, 1, **setup, invariant=lambda run: run.observe("n1").get("value", 0) >= 0
        )
        assert [step.data[2] for step in example.schedule if step.kind == "invoke"] == [10, -5]

    def test_a_search_says_what_a_condition_can_read(self):
        with pytest.raises(TypeError, match=r"cannot read run\.history"):
            model_check(with_lock(Lock), invariant=lambda run: not run.history)
        with pytest.raises(TypeError, match="pass invariant="):
            model_check(Store, 1, **SETUP, judge=lambda run: run.observe("n1"))

    def test_an_untimed_run_never_shows_a_crashed_node(self):
        def is_running(run):
            return all(run.is_up(id) and "holds" in run.observe(id) for id in "ab")

        setup = {"fifo": True, "invariant": is_running}
        assert model_check(with_lock(Lock), bounds=Bounds(restarts=1, cuts=True), **setup)
        assert walks(with_lock(Lock), limits=Walk(restarts=1, cuts=2), count=50, **setup)

    def test_a_timed_run_shows_a_crashed_node_as_empty(self, tmp_path):
        def play(run):
            run.at(500, run.crash, "a").run(600)

        example = failure(scenarios, with_lock(Lock), play=play, invariant=lambda run: run.observe("a") != {})
        assert "crash" in dict(example.summary)["faults"]
        (file,) = tmp_path.glob("*.json")
        assert debug(file=file).timeline.steps[-1].event.kind == "crash"

    def test_an_invariant_of_a_timed_run_may_read_the_clock(self):
        example = failure(scenarios, with_lock(Lock), invariant=lambda run: run.now_ms < 40)
        assert example.steps[-1].at_ms >= 40

    def test_a_search_that_samples_random_choices_is_no_pass(self):
        class Drawing(Node):
            def on_start(self):
                self.number = self.random.random()

        with pytest.raises(Undecided, match=r"(?s)walks.*set_timer\(name, least, most\).*search incomplete"):
            model_check(Drawing, 1, invariant=always)


class TestAtRest:
    @untimed
    def test_a_deadlock_is_shown_in_full(self, explore, tmp_path):
        assert explore(with_lock(Lock), fifo=True, at_rest=all_done)
        assert len(failure(explore, with_lock(Dropping), fifo=True, at_rest=all_done).steps) == 5
        (file,) = tmp_path.glob("*.json")
        assert "all_done returned False" in debug(file=file).verdict

    @untimed
    def test_it_reads_the_history(self, explore):
        def is_complete(run):
            return [operation.outcome for operation in run.history] == ["ok", "ok"]

        assert explore(Store, 1, **SETUP, at_rest=is_complete)
        assert len(failure(explore, Silent, 1, **SETUP, at_rest=is_complete).steps) == 2

    @untimed
    def test_shrinking_keeps_every_operation(self, explore):
        example = failure(explore, Forgetful, 1, **SETUP, at_rest=lambda run: "value" in run.observe("n1"))
        assert [step.data[0] for step in example.schedule if step.kind == "invoke"] == ["write", "read"]

    def test_walks_finish_every_schedule(self):
        report = walks(with_lock(Lock), count=40, limits=Walk(timers=1), at_rest=all_done)
        assert repr(report).endswith("events), of which 40 came to rest")
        assert repr(walks(with_lock(Lock), count=5, invariant=always)).endswith("events)")

    def test_a_state_at_the_bounds_is_not_at_rest(self):
        bounds = Bounds(within=lambda id, state: state["hops"] < 4)
        with pytest.raises(Undecided, match="still busy"):
            model_check(Ring, bounds=bounds, fifo=True, at_rest=lambda run: False)

    def test_only_walks_can_test_it_without_fifo_links(self):
        assert walks(with_lock(Lock), count=20, at_rest=all_done)
        with pytest.raises(TypeError, match="needs fifo=True"):
            model_check(with_lock(Lock), at_rest=all_done)
        with pytest.raises(TypeError, match="Assert the condition at the end of play"):
            scenarios(with_lock(Lock), at_rest=all_done)


class TestJudges:
    @staticmethod
    def finished_workers(run):
        return {event.node for event in run.trace if event.kind == "timer"}

    @classmethod
    def finishes(cls, run):
        if cls.finished_workers(run) == {"a", "b"}:
            return None
        return Violation("every worker finishes", "a worker waits")

    @pytest.mark.parametrize("explore", [walks, scenarios])
    def test_a_failure_of_liveness_is_not_shrunk_to_an_early_stop(self, explore):
        example = failure(explore, with_lock(Dropping), judge=self.finishes)
        assert [step.kind for step in example.schedule].count("deliver") == 4

    def test_a_walk_that_was_cut_off_is_finished_before_it_fails(self):
        options = {"judge": self.finishes, "limits": Walk(steps_max=3), "count": 40}
        assert walks(with_lock(Lock), **options)
        assert len(failure(walks, with_lock(Dropping), **options).steps) == 5

    @pytest.mark.parametrize("method", ["observe", "storage", "handle"])
    def test_a_judge_of_walks_cannot_read_the_nodes(self, method):
        def judge(run):
            getattr(run, method)("a")

        with pytest.raises(TypeError, match=rf"cannot call run\.{method}.*invariant=.*at_rest="):
            walks(with_lock(Generous), judge=judge)
        assert scenarios(with_lock(Lock), judge=judge, runs=1)

    def test_a_failure_of_safety_is_still_shrunk(self):
        def judge(run):
            return (
                Violation("a waits", "a is done", safety=True) if "a" in self.finished_workers(run) else None
            )

        assert len(failure(walks, with_lock(Generous), judge=judge).steps) == 3

    @each_method
    def test_an_assertion_fails_with_steps(self, explore):
        def judge(run):
            assert check_linearizable(run, Register()), "a stale read"

        example = failure(explore, Forgetful, 1, **SETUP, judge=judge)
        assert example.what.startswith("a stale read")
        assert example.schedule[-1].data == Call(None)


class TestLimits:
    @pytest.mark.slow
    def test_a_search_without_within_stops_at_depth_2000(self, few_schedules):
        with pytest.raises(Undecided, match=r"(?s)depth 2,000.*within=.*2,002 states.*60 random schedules"):
            model_check(Ring, fifo=True, invariant=always)

    @pytest.mark.slow
    def test_within_lifts_the_limit_of_depth(self):
        bounds = Bounds(within=lambda id, state: state["hops"] <= 2_100)
        assert "2,101 states" in str(model_check(Ring, bounds=bounds, fifo=True, invariant=always))

    @staticmethod
    def is_young(run):
        return run.observe("n1")["hops"] < 30

    def test_random_schedules_continue_an_incomplete_search(self, tmp_path):
        options = {"bounds": Bounds(states_max=5), "fifo": True, "invariant": self.is_young}
        example = failure(model_check, Ring, **options)
        assert len(example.steps) == 30
        assert failure(model_check, Ring, **options).name == example.name
        (file,) = tmp_path.glob("*.json")
        assert debug(file=file).timeline.steps[-1].event.data == Token(30)

    def test_a_budget_of_events_limits_their_number(self, monkeypatch):
        monkeypatch.setattr(search_fallback, "TRACE_EVENTS_MAX", 1_000)  # each schedule has 204
        with pytest.raises(Undecided, match="then 5 random schedules"):
            model_check(Ring, bounds=Bounds(states_max=5), fifo=True, invariant=always)

    def test_they_stay_within_the_bounds(self, few_schedules):
        bounds = Bounds(states_max=5, within=lambda id, state: state["hops"] < 30)
        with pytest.raises(Undecided, match="found no violation either"):
            model_check(Ring, bounds=bounds, fifo=True, invariant=self.is_young)

    @pytest.mark.parametrize("cuts", [False, True])
    def test_they_have_as_many_crashes_as_the_search(self, cuts, few_schedules):
        class Counting(Worker):
            def on_start(self):
                self.starts = self.storage.get("starts", 0) + 1
                self.storage.save(starts=self.starts)
                super().on_start()

        def allow(starts):
            bounds = Bounds(states_max=1, restarts=2, cuts=cuts)
            roles = {"lock": Lock, "a": Counting}
            model_check(
                roles, bounds=bounds, fifo=True, invariant=lambda run: run.observe("a")["starts"] <= starts
            )

        with pytest.raises(Undecided, match="found no violation either"):
            allow(3)
        with pytest.raises(CheckViolation):
            allow(2)

    def test_they_duplicate_messages_only_without_fifo(self, few_schedules):
        options = {"bounds": Bounds(states_max=1), "invariant": mutual_exclusion}
        assert failure(model_check, with_lock(Lock), **options).duplicate_steps
        with pytest.raises(Undecided, match="found no violation either"):
            model_check(with_lock(Lock), fifo=True, **options)

    @pytest.mark.parametrize("fifo", [True, False])
    def test_bounds_that_allow_no_step_give_no_pass(self, fifo):
        def check(program=None):
            bounds = Bounds(within=lambda id, state: None)
            model_check(with_lock(Generous), bounds=bounds, fifo=fifo, invariant=mutual_exclusion)

        with pytest.raises(Undecided, match="the bounds allow no step"):
            check()
        with pytest.raises(AssertionError, match="the bounds allow no step"):
            verify(check, Generous)

    @pytest.mark.parametrize("limits", [Walk(timers=0), Walk(steps_max=0)])
    def test_limits_of_a_walk_that_allow_no_step_give_no_pass(self, limits):
        class Sleeper(Node):
            def on_start(self):
                self.set_timer("wake", 10)

            def on_timer(self, name):
                pass

        def check(program=None):
            walks(Sleeper, count=3, limits=limits, invariant=always)

        with pytest.raises(Undecided, match="the limits allow no step"):
            check()
        with pytest.raises(AssertionError, match="the limits allow no step"):
            verify(check, Sleeper)
        assert walks(Sleeper, count=3, limits=Walk(steps_max=1), invariant=always)
        assert walks(Lock, count=3, limits=limits, invariant=always)  # it has no step to take

    def test_a_burst_that_is_longer_than_a_queue_is_searched(self):
        class Bursting(Worker):
            def on_start(self):
                self.set_timer("ask", 1)

            def on_timer(self, name):
                for _ in range(10):
                    self.send("lock", Request())

            def on_message(self, source, message):
                pass

        def is_short(run):
            return len(run.observe("lock")["waiting"]) < 9

        example = failure(model_check, {"lock": Lock, "a": Bursting}, fifo=True, invariant=is_short)
        assert len(example.steps) == 11

    def test_cuts_of_a_search_need_restarts(self):
        with pytest.raises(ValueError, match="restarts=1, cuts=True"):
            model_check(with_lock(Lock), bounds=Bounds(cuts=True), fifo=True, invariant=always)
        assert model_check(with_lock(Lock), bounds=Bounds(restarts=1, cuts=True), fifo=True, invariant=always)

    def test_cuts_of_a_walk_crash_nodes_without_restarts(self):
        example = failure(walks, with_lock(Lock), limits=Walk(cuts=1), fifo=True, at_rest=all_done)
        assert any(step.cut is not None for step in example.schedule)


class TestNumPysBooleans:
    @each_method
    def test_a_condition_may_return_one(self, explore):
        assert explore(Store, 1, **SETUP, invariant=lambda run: numpy.True_)
        with pytest.raises(CheckViolation, match="returned False"):
            explore(Store, 1, **SETUP, invariant=lambda run: numpy.False_)

    def test_at_rest_and_within_may_return_one(self):
        bounds = Bounds(within=lambda id, state: numpy.True_)
        assert model_check(Store, 1, **SETUP, bounds=bounds, at_rest=lambda run: numpy.True_)
        with pytest.raises(CheckViolation, match="returned False"):
            model_check(Store, 1, **SETUP, bounds=bounds, at_rest=lambda run: numpy.False_)

    def test_a_check_that_returns_a_false_one_fails(self):
        with pytest.raises(AssertionError, match="the check returned False"):
            verify(lambda program: numpy.False_, Store)

    def test_an_array_is_refused(self):
        with pytest.raises(TypeError, match="Return True, False or Violation"):
            model_check(Store, 1, **SETUP, invariant=lambda run: numpy.array([True]))


class TestReports:
    class Mute(Store):
        def on_message(self, source, call):
            if call.value is None:
                super().on_message(source, call)

    WORKLOAD = {"workload": {"c1": [("read", "x"), ("write", "x", 1)], "c2": [("read", "x")]}}  # noqa: RUF012

    @each_method
    def test_an_operation_that_never_completes_is_named(self, explore):
        with pytest.raises(Undecided, match=re.escape("c1 write('x', 1) (operation 2 of its workload)")):
            explore(self.Mute, 1, **JUDGED | self.WORKLOAD)
        assert explore(Store, 1, **JUDGED | self.WORKLOAD)

    def test_the_checker_counts_the_operations_that_never_completed(self):
        def text(server):
            return str(check_linearizable(simulate(server, 1, **SETUP | self.WORKLOAD).history, Register()))

        assert text(self.Mute) == "linearizable: 3 operations; of 3 invoked, 1 never completed"
        assert text(Store) == "linearizable: 3 operations"

    def test_the_checker_accounts_for_an_omitted_read(self):
        history = History()
        history.ok(history.invoke("c1", "write", "x", 1).id)
        history.invoke("c1", "write", "x", 2)
        history.invoke("c2", "read", "x", None)
        assert str(check_linearizable(history, Register())) == (
            "linearizable: 2 operations; of 3 invoked, 2 never completed, "
            "and the check omits 1 that had no effect"
        )

    def test_a_duplicate_is_labelled(self, capsys):
        example = failure(model_check, with_lock(Lock), invariant=mutual_exclusion)
        ((copy, first),) = example.duplicate_steps.items()
        assert example.schedule[copy - 1] == example.schedule[first - 1]
        output = capsys.readouterr().out
        assert output.count(f"DUPLICATE of the message in step {first}") == 1
        assert "pass fifo=True" in output

        failure(model_check, with_lock(Generous), invariant=mutual_exclusion)
        assert not re.search("DUPLICATE|fifo", capsys.readouterr().out)

    def test_the_card_has_the_headline_a_diagram_and_all_of_eight_steps(self, monkeypatch):
        class Relay(Store):
            def on_message(self, source, call):
                self.send("n2" if self.id == "n1" else "c1", call)

        reports = []
        monkeypatch.setattr("labkit.testing.display.report.print", reports.append, raising=False)
        failure(model_check, Relay, 2, **SETUP, judge=linearizable(Register()))
        html = unescape(reports[0]._repr_mimebundle_()["text/html"])
        first_screen = html.partition('<div class="lk-next">')[0]
        assert re.findall(r"<span>Step (\d)</span>", first_screen) == list("12345678")
        assert "the history must be linearizable" in first_screen
        assert "Space-time diagram" in first_screen

    def test_a_dictionary_of_roles_lists_all_the_nodes(self):
        assert simulate(with_lock(Lock)).system == simulate(Lock, with_lock(Lock)).system
        with pytest.raises(TypeError, match="already lists the nodes"):
            simulate(with_lock(Lock), 4)

    def test_a_model_can_return_illegal(self):
        class Never(Model):
            def apply(self, state, f, value):
                return ILLEGAL

        assert check_linearizable(simulate(Store, **SETUP), Never()).verdict == "violation"


# -- Agreement with brute force -------------------------------------------------------------------


@message
class Hop:
    left: int


def random_protocol(seed):
    """Return a node class whose reactions are random. Its runs are finite, since each hop counts down."""

    class Automaton(Node):
        def on_start(self):
            self.x = 0

        def on_message(self, source, hop):
            choices = Random(f"{seed} {self.id} {self.x} {hop.left}")
            self.x = choices.randrange(4)
            if hop.left and choices.random() < 0.7:
                self.send(choices.choice(["n1", "n2"]), Hop(hop.left - 1))
            if hop.left and choices.random() < 0.2:
                self.set_timer("later", 10)

        def on_timer(self, name):
            self.x = (self.x + 1) % 4

    return Automaton


class Starter(Client):
    def on_invoke(self, operation):
        self.send(operation.key, Hop(2))
        self.complete(operation, None)


STARTS = {"client": Starter, "workload": {"c1": [("go", "n1")], "c2": [("go", "n2")]}, "fifo": True}


def pair_in(run):
    return run.observe("n1")["x"], run.observe("n2")["x"]


def brute_force(role):
    """Run every schedule. Return all pairs of values that occur, and those that occur at the end of one."""
    system = System.of(2, "Automaton", client="Starter", workload=STARTS["workload"], fifo=True)
    experiment = Experiment(LocalProgram.of(role, Starter), system)
    reachable, final = set(), set()
    waiting: list[list[ScheduleStep]] = [[]]
    while waiting:
        schedule = waiting.pop()
        world, _, _ = experiment.replay(schedule)
        reachable.add(pair_in(world))
        if not world.steps():
            final.add(pair_in(world))
        waiting += [[*schedule, step] for step in world.steps()]
    return reachable, final


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_both_conditions_agree_with_brute_force(seed):
    role = random_protocol(seed)
    reachable, final = brute_force(role)

    def finds(explore, argument, pair):
        try:
            verify(lambda _: explore(role, 2, **STARTS, **{argument: lambda run: pair_in(run) != pair}), role)
        except AssertionError as error:
            if "returned False" not in str(error):
                raise
            return True
        return False

    pairs = [(x, y) for x in range(4) for y in range(4)]
    for argument, expected in (("invariant", reachable), ("at_rest", final)):
        assert {pair for pair in pairs if finds(model_check, argument, pair)} == expected
        sampled = {pair for pair in pairs if finds(METHODS["walks"], argument, pair)}
        assert sampled
        assert sampled <= expected
