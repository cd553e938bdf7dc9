"""An own test passes, fails or is inconclusive, and does so however it is called."""

import itertools

import pytest

from labkit import (
    Bounds,
    CheckViolation,
    Link,
    Node,
    Register,
    System,
    Violation,
    check_linearizable,
    drive,
    expect,
    linearizable,
    model_check,
    node_harness,
    scenarios,
    simulate,
    verify,
    walks,
)
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.testing import Check, run_check
from labkit.testing.verdicts.check_types import NotExercised, Undecided
from tests.labkit.testing.protocols import SETUP, Call, Forgetful, Silent, Store, User
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder

LINEARIZABLE = linearizable(Register())
WRITE_AND_READ = SETUP["workload"]
each_method = pytest.mark.parametrize("explore", [model_check, walks, scenarios])


def outcome(explore, server, *, client=User, workload=WRITE_AND_READ, **options):
    """Run a test with classes, with a system and under ``verify``, and return their common result."""
    system = System.of(1, server.__name__, client=client.__name__, workload=workload, fifo=True)
    if explore is not model_check:
        options.setdefault("count" if explore is walks else "runs", 3)
    results = set()
    for call in (
        lambda: explore(server, 1, client=client, workload=workload, fifo=True, **options),
        lambda: explore(LocalProgram.of(server, client), system, **options),
        lambda: verify(lambda program: explore(program, system, **options), server, client),
    ):
        results.add(result_of(call))
    assert len(results) == 1
    return results.pop()


def result_of(call):
    try:
        result = call()
    except Undecided, NotExercised:
        return "inconclusive"
    except CheckViolation:
        return "failed"
    except AssertionError as error:
        return "failed" if str(error).partition("\n")[0].endswith(": failed") else "inconclusive"
    assert result
    return "passed"


class IgnoresWrites(Store):
    def on_message(self, source, call):
        if call.value is None:
            super().on_message(source, call)


class Refusing(User):
    def on_invoke(self, operation):
        if operation.f == "write":
            self.fail(operation)
        else:
            super().on_invoke(operation)


class Gambler(User):
    def server(self):
        return self.random.choice(self.peers)


class TestCoverage:
    @each_method
    def test_the_three_results(self, explore):
        assert outcome(explore, Store, judge=LINEARIZABLE) == "passed"
        assert outcome(explore, Forgetful, judge=LINEARIZABLE) == "failed"
        assert outcome(explore, Silent, judge=LINEARIZABLE) == "inconclusive"
        assert outcome(explore, Store) == "inconclusive"

    @each_method
    def test_a_judge_must_see_every_operation_end(self, explore):
        options = {"workload": {"c1": [("read", "x")], "c2": [("write", "x", 1)]}}
        assert outcome(explore, IgnoresWrites, judge=LINEARIZABLE, **options) == "inconclusive"
        assert outcome(explore, IgnoresWrites, invariant=lambda run: run.is_up("n1"), **options) == "passed"
        assert outcome(explore, Store, client=Refusing, judge=LINEARIZABLE, **options) == "passed"

    def test_a_run_without_faults_decides_whether_faults_are_the_cause(self):
        def crash(run):
            run.run_until(lambda: len(run.history) == 2, 100).crash("n1")
            run.run(200)

        workload = {"c1": [("read", "x"), ("write", "x", 1), *[("read", "x")] * 40]}
        for faults in ({"play": crash}, {"link": Link(loss=0.1)}):
            options = {"workload": workload, "judge": LINEARIZABLE, **faults}
            assert outcome(scenarios, Store, **options) == "passed"
            assert outcome(scenarios, IgnoresWrites, **options) == "inconclusive"

    def test_a_checker_inside_a_scenario_needs_operations_too(self):
        def play(run):
            assert check_linearizable(run.run(100), Register())

        assert outcome(scenarios, Silent, play=play) == "inconclusive"
        assert outcome(scenarios, Store, play=play) == "passed"
        workload = {"c1": [("read", "x")], "c2": [("write", "x", 1)]}
        assert outcome(scenarios, IgnoresWrites, play=play, workload=workload) == "inconclusive"
        assert outcome(scenarios, Silent, play=lambda run: expect(run.run(100).is_up("n1"), "")) == "passed"

    @pytest.mark.parametrize(("server", "result"), [(Store, "passed"), (Silent, "inconclusive")])
    def test_so_does_the_judge_of_a_driver(self, server, result):
        def scenario(driver):
            driver.invoke("c1", "read", "x")
            driver.wait(100)

        system = System.of(1, server.__name__, client="User", workload={"c1": []})

        def check(program):
            drive(program, system, scenario, judge=LINEARIZABLE, runs=2)

        assert result_of(lambda: verify(check, server, User)) == result

    def test_an_incomplete_search_is_inconclusive(self):
        assert outcome(model_check, Store, bounds=Bounds(states_max=3), judge=LINEARIZABLE) == "inconclusive"
        assert outcome(model_check, Store, client=Gambler, judge=LINEARIZABLE) == "inconclusive"
        assert outcome(walks, Store, client=Gambler, judge=LINEARIZABLE) == "passed"

    def test_a_rule_of_a_simulation_must_select_a_message(self):
        def dropping(source):
            return lambda run: run.drop(lambda sender, *_: sender == source) and run.run(100)

        assert outcome(scenarios, Store, play=dropping("n2")) == "inconclusive"
        assert outcome(scenarios, Store, play=dropping("n1")) == "passed"


class TestResultsOfFunctions:
    @each_method
    @pytest.mark.parametrize("result", [False, True, 0, []])
    def test_a_judge_returns_no_truth_value(self, explore, result):
        with pytest.raises(TypeError, match="a judge must return None"):
            outcome(explore, Store, judge=lambda run: result)

    @each_method
    def test_nor_does_the_judge_of_a_labs_check(self, explore):
        system = System.of(1, "Store", client="User", workload=WRITE_AND_READ, fifo=True)

        def verdict(result):
            check = Check("1.1", "a rule", lambda program: explore(program, system, judge=lambda run: result))
            return run_check(check, LocalProgram.of(Store, User))

        assert verdict(None).passed
        assert not verdict(False).passed
        assert "a judge must return None" in verdict(False).what

    def test_a_history_without_a_success_has_no_verdict_where_notices_are_muted(self):
        with stops.muted():  # as in a tour
            assert check_linearizable(simulate(Silent, 1, **SETUP), Register()).verdict == "unknown"

    @pytest.mark.parametrize("result", [False, Violation("a rule", "it is broken")])
    def test_a_scenario_or_a_check_may_return_a_failure(self, result):
        assert outcome(scenarios, Store, play=lambda run: run.run(100) and result) == "failed"
        assert result_of(lambda: verify(lambda program: node_harness(Store) and result, Store)) == "failed"

    @pytest.mark.parametrize(("server", "result"), [(Store, "passed"), (Forgetful, "failed")])
    def test_a_scenario_may_return_the_result_of_a_checker(self, server, result):
        assert (
            outcome(scenarios, server, play=lambda run: check_linearizable(run.run(99), Register())) == result
        )

    def test_a_function_is_not_a_condition(self):
        with pytest.raises(TypeError, match="got a function"):
            verify(lambda program: expect(lambda: False, "wrong"), Store)

    def test_a_misspelt_handler_is_an_error_under_verify_too(self):
        class Typo(Node):
            def fact(self):
                return [("leader", self.id)]

        with pytest.raises(TypeError, match="Did you mean facts"):
            verify(lambda program: scenarios(program, System.of(2, "Typo"), lambda run: run.run(9)), Typo)

    def test_a_method_in_a_table_is_not_a_misspelt_handler(self):
        class Dispatching(Store):
            def on_state(self):
                self.is_ready = True

            def on_store(self, source, call):
                """This one is unused, but cannot be meant as on_start."""

            steps = (on_state,)

            def on_message(self, source, call):
                self.steps[0](self)
                super().on_message(source, call)

        assert outcome(walks, Dispatching, judge=LINEARIZABLE) == "passed"

    def test_an_attribute_that_only_a_helper_sets_is_no_misspelling(self):
        class Careful(Store):
            def on_timer(self, name):
                note_error(self)

        assert outcome(walks, Careful, invariant=lambda run: not run.observe("n1").get("error")) == "passed"


def note_error(node):
    node.error = True


class TestLongWorkloads:
    class Late(Store):
        count = 0

        def on_message(self, source, call):
            self.count += 1
            if self.count == 201:
                self.value = 0
            super().on_message(source, call)

    WORKLOAD = (("write", "x", 1), *[("read", "x")] * 239)

    def test_a_late_bug_is_found(self):
        options = {"client": User, "workload": {"c1": self.WORKLOAD}}
        assert check_linearizable(simulate(self.Late, 1, **options), Register()).verdict == "violation"
        assert len(simulate(self.Late, 1, **options, until_ms=2_000).history) < 201

    @pytest.mark.slow
    def test_scenarios_finds_it_too(self):
        assert outcome(scenarios, self.Late, workload={"c1": self.WORKLOAD}, judge=LINEARIZABLE) == "failed"

    @pytest.mark.parametrize(("server", "end_ms"), [(Store, 2_000), (Silent, 2_000), (IgnoresWrites, 2_100)])
    def test_a_finished_or_stalled_workload_ends_the_run(self, server, end_ms):
        assert simulate(server, client=User, workload={"c1": ["read", ("write", "x", 1)]}).now_ms == end_ms

    def test_slow_operations_and_long_gaps_are_awaited(self):
        run = simulate(Store, client=User, workload={"c1": ["read"] * 3}, delay_ms=900, gap_ms=5_000)
        assert [operation.outcome for operation in run.history] == ["ok"] * 3

    def test_an_endless_script_does_not_prolong_the_run(self):
        def script(run):
            run.invoke("c1", "read")
            run.at(run.now_ms + 50, script, run)

        assert simulate(Store, client=User, workload={"c1": []}, script=script).now_ms <= 2_100

    @pytest.mark.slow
    def test_the_default_limit_of_events_grows(self):
        run = simulate(Store, 1, client=User, workload={"c1": ["read"] * 11_000})
        assert (run.violation, len(run.history)) == (None, 11_000)


TABLE = {}
COUNTER = 0
SERVERS = {"c1": "n1"}
SEEN_BY_JUDGE = []


def sharing_servers():
    """Return new classes of correct single servers, each with another kind of shared variable."""

    class OnClass(Store):
        data = {}  # noqa: RUF012

        def on_message(self, source, call):
            self.data["x"] = 1
            super().on_message(source, call)

    class Inherited(OnClass):
        data = {}  # noqa: RUF012

    class Undone(Store):
        def on_message(self, source, call):
            TABLE.pop("lock") if "lock" in TABLE else TABLE.update(lock=1)
            super().on_message(source, call)

    class Rebound(Store):
        def on_start(self):
            global COUNTER
            COUNTER += 1

    class Default(Store):
        def on_start(self, started=[]):  # noqa: B006
            started.append(self.id)

    class Disk:
        blocks = 0

    class InObject(Store):
        disk = Disk()

        def on_start(self):
            self.disk.blocks += 1

    class Iterating(Store):
        ids = itertools.count()

        def on_start(self):
            next(self.ids)

    class Aliased(Store):
        initial = {}  # noqa: RUF012

        def on_start(self):
            self.data = self.initial

        def on_message(self, source, call):
            self.data["x"] = 1
            super().on_message(source, call)

    return [OnClass, Inherited, Undone, Rebound, Default, InObject, Iterating, Aliased]


class TestSharedState:
    @each_method
    @pytest.mark.parametrize("index", range(8))
    def test_it_fails_every_time(self, explore, index):
        TABLE.clear()
        assert outcome(explore, sharing_servers()[index], judge=LINEARIZABLE) == "failed"

    @pytest.mark.parametrize("index", range(8))
    def test_a_simulation_has_no_verdict(self, index):
        TABLE.clear()
        server = sharing_servers()[index]
        for _ in range(2):
            result = check_linearizable(simulate(server, 1, **SETUP), Register())
            assert result.verdict == "unknown"
            assert "which all simulated nodes share" in result.reason

    @each_method
    def test_constants_caches_and_the_variables_of_the_test_are_not_shared(self, explore):
        squares = {}

        def square(number):
            if number not in squares:
                squares[number] = number * number
            return squares[number]

        class Tidy(Store):
            defaults = {"x": 3}  # noqa: RUF012
            log = []  # noqa: RUF012

            def on_start(self):
                self.reset()

            def reset(self):
                self.log = []
                self.SEEN_BY_JUDGE = square(self.defaults["x"]), SERVERS["c1"]

            def on_message(self, source, call):
                self.log.append(call)
                super().on_message(source, call)

        def judge(run):
            SEEN_BY_JUDGE.append(1)
            return LINEARIZABLE(run)

        assert outcome(explore, Tidy, judge=judge) == "passed"
        assert check_linearizable(simulate(Tidy, **SETUP), Register())

    def test_a_new_class_that_writes_the_same_again_fails_until_the_variable_is_reset(self):
        table = {}

        def new_server(*, writes):
            class Writer(Store):
                def on_start(self):
                    table.update({"x": 1} if writes else {})

            return Writer

        for _ in range(2):
            assert outcome(walks, new_server(writes=True), judge=LINEARIZABLE) == "failed"
        table.clear()
        assert outcome(walks, new_server(writes=False), judge=LINEARIZABLE) == "passed"

    def test_a_change_that_is_undone_is_seen_beside_a_large_table(self):
        shared = {"table": dict.fromkeys(range(2_000)), "lock": None}

        class Locking(Store):
            def on_message(self, source, call):
                shared["lock"] = call.value  # the write takes the lock, and the read releases it
                super().on_message(source, call)

        assert "a node modified the closure variable shared" in simulate(Locking, 1, **SETUP).violation.what

    def test_code_behind_a_bound_method_is_watched_too(self):
        class Registry:
            entries = []  # noqa: RUF012 - the mistake under test

            def add(self, entry):
                self.entries.append(entry)

        add = Registry().add

        class Registering(Store):
            def on_start(self):
                add(self.id)

        assert "a node modified Registry.entries" in simulate(Registering, 1, **SETUP).violation.what

    def test_a_continued_simulation_is_watched_too(self):
        run = simulate(sharing_servers()[0], client=User, workload={"c1": []})
        assert run.violation is None
        run.invoke("c1", "write", "x", 1)
        assert "OnClass.data" in run.run_until(lambda: False, 3_000).violation.what

    def test_the_test_may_change_a_setting_between_runs(self):
        settings = {"limit": 1}

        class Configured(Store):
            def on_message(self, source, call):
                self.limit = settings["limit"]
                super().on_message(source, call)

        def sweep(program):
            for settings["limit"] in (2, 3):
                walks(Configured, 1, **SETUP, judge=LINEARIZABLE, count=2)
            settings["limit"] = 1

        assert verify(sweep, Configured)
        run = simulate(Configured, **SETUP, until_ms=15)
        settings["limit"] = 4
        assert run.run(100).violation is None

    def test_a_unit_test_is_watched_too(self):
        server = sharing_servers()[0]
        with pytest.raises(AssertionError, match=r"a node modified OnClass\.data"):
            verify(lambda program: node_harness(server, clients=["c1"]).deliver("c1", Call(1)), server)


@pytest.mark.parametrize("until_ms", [None, 100])
def test_a_failed_expectation_of_a_play_is_a_broken_rule_even_before_any_step(until_ms, capsys):
    def play(run):
        if until_ms:
            run.run(until_ms)
        expect(False, "the store is empty")

    with pytest.raises(CheckViolation, match="the store is empty"):
        scenarios(Store, 1, play=play)
    report = capsys.readouterr().out
    assert "broken rule" in report
    assert "an exception was raised" not in report
