"""A learner's own experiments: a failure, or a test that checked nothing, never looks like a pass."""

import json
import pickle
import random
from inspect import signature

import pytest

from labkit import (
    Bounds,
    CheckViolation,
    Client,
    History,
    Node,
    Register,
    Stage,
    System,
    check_linearizable,
    debug,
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
from labkit.consistency import check_causal, check_sequential, staleness
from labkit.nodes.handles.program import LocalProgram, Unwritten
from labkit.testing.verdicts.check_types import Undecided
from tests.labkit.course.first_lab import course as course
from tests.labkit.course.shells import shell as shell
from tests.labkit.testing.protocols import JUDGED, SETUP, Call, Forgetful, Silent, Store, User
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder


class Raising(Store):
    def on_message(self, source, call):
        return {}["missing"]


class Unfinished(Store):
    def on_message(self, source, call):
        raise NotImplementedError


class TwoLeaders(Store):
    def facts(self):
        return [("leader", self.id)]


class Gambler(User):
    def server(self):
        return self.random.choice(self.peers)


class Unseeded(User):
    def server(self):
        return random.choice(self.peers)


SYSTEM = System.of(1, "Store", client="User", workload=SETUP["workload"], fifo=True)
IMPORTS = f"""
from labkit import check, predict, reveal, Simulation
from {__name__} import *
predict("1.1", "Is it correct?", ["yes", "no"], key="correct");
"""
collected = []
each_method = pytest.mark.parametrize("explore", [model_check, walks, scenarios])


@pytest.fixture
def cell(shell, capsys):
    """``cell(source, id)`` runs a notebook's cell, and returns its output."""

    def run(source, id="mine"):
        capsys.readouterr()
        shell.id = id
        shell.ipython.run_cell(source, store_history=True)
        return "".join(capsys.readouterr())

    shell.run(IMPORTS)
    return run


class TestInScripts:
    @each_method
    def test_a_checkers_result_is_the_verdict(self, explore):
        assert explore(node=Store, nodes=1, **JUDGED)
        with pytest.raises(CheckViolation, match="not linearizable"):
            explore(Forgetful, 1, **JUDGED)

    def test_drive_accepts_a_checkers_result(self):
        def check(program):
            drive(program, SYSTEM, lambda driver: driver.finish(), judge=JUDGED["judge"])

        assert verify(check, Store, User)
        with pytest.raises(AssertionError, match="not linearizable"):
            verify(check, type("Store", (Forgetful,), {}), User)

    @each_method
    def test_a_judges_exception_is_raised(self, explore):
        with pytest.raises(IndexError):
            explore(Store, 1, **SETUP, judge=lambda run: run.history.operations[9])

    @each_method
    def test_checking_nothing_is_inconclusive(self, explore):
        with pytest.raises(Undecided, match="no invariant was checked"):
            explore(Store, 1, **SETUP)
        with pytest.raises(Undecided, match="no operation ever completed"):
            explore(Silent, 1, **JUDGED)
        assert explore(TwoLeaders, 1, **SETUP)

    @pytest.mark.parametrize(
        ("options", "reason"),
        [
            ({"bounds": Bounds(states_max=3)}, "reached its limit"),
            ({"stages": [Stage(lambda states: False)], "unreached": "fine"}, "did not reach its goal"),
            ({"client": Gambler}, "self.random were sampled"),
            ({"client": Unseeded}, "random module were sampled"),
            ({"workload": None}, "no history to check"),
        ],
    )
    def test_a_partial_search_is_inconclusive(self, options, reason):
        with pytest.raises(Undecided, match=reason):
            model_check(Store, 1, **JUDGED | options)

    @pytest.mark.parametrize("name", ["a", "b", "c", "d", "e"])
    def test_a_bug_that_depends_on_random_choices_is_found_and_replays(self, name, tmp_path):
        with pytest.raises(CheckViolation, match="not linearizable"):
            model_check(Store, 2, **JUDGED | {"client": Gambler, "workload": {name: SYSTEM.calls("c1")}})
        (file,) = tmp_path.glob("*.json")
        assert check_linearizable(debug(file=file).history, Register()).verdict == "violation"

    def test_a_response_that_leaves_the_client_unchanged_is_searched(self):
        with pytest.raises(CheckViolation, match="has already ended"):
            model_check(Store, 1, **JUDGED | {"fifo": False, "workload": {"c1": [("read", "x")]}})

    def test_operation_ids_are_unique_without_a_judge(self):
        class Numbered(User):
            def facts(self):
                return [(("owner", self.operation.id), self.id)] if vars(self) else []

        assert model_check(Store, 1, client=Numbered, workload={"a": ["read"], "b": ["read"]}, fifo=True)

    @pytest.mark.parametrize("clients", ["a", "ab"])
    def test_a_bug_in_messages_with_operation_ids_fails_without_a_judge(self, clients):
        class Numbering(Client):
            def on_invoke(self, operation):
                self.send("n1", Call(operation.id))

        class Repeating(Node):
            executed = ()

            def on_message(self, source, call):
                self.executed += (call.value,)

            def facts(self):
                return [(("position", id), position) for position, id in enumerate(self.executed)]

        with pytest.raises(CheckViolation, match="is first 0 and then 1") as raised:
            model_check(Repeating, 1, client=Numbering, workload=dict.fromkeys(clients, ("add",)))
        assert [step.kind for step in raised.value.counterexample.schedule] == ["invoke", *["deliver"] * 2]

    def test_a_violation_that_does_not_replay_is_inconclusive(self):
        class Following(User):  # in a run, b's id is 1 only after a has begun
            def on_invoke(self, operation):
                self.id_seen = operation.id
                super().on_invoke(operation)

        def is_not_early(run):
            return run.observe("b").get("id_seen") != 1 or "id_seen" in run.observe("a")

        workload = {"a": ["read"], "b": ["read"]}
        with pytest.raises(Undecided, match="did not occur in a replay"):
            model_check(Store, 1, client=Following, workload=workload, fifo=True, invariant=is_not_early)

    def test_only_nodes_are_blamed_for_shared_state(self):
        class Sharing(Store):
            def on_start(self):
                collected.append(self.id)

        assert walks(Store, 1, **SETUP, count=2, judge=lambda run: collected.append(run.events))
        with pytest.raises(CheckViolation, match="a node modified collected"):
            walks(Sharing, 1, **JUDGED, count=2)

    def test_a_call_with_a_system_raises_like_any_other(self, capsys):
        with pytest.raises(Undecided):
            model_check(LocalProgram.of(Store, User), SYSTEM, Bounds(states_max=3), "small")
        assert "inconclusive" in capsys.readouterr().out
        with pytest.raises(CheckViolation) as raised:
            walks(TwoLeaders, System.of(2, "TwoLeaders"))
        assert raised.value.counterexample.seed == "public/1/0"

    def test_a_class_is_a_condition(self, capsys):
        expect(Store, "there is a class")
        assert capsys.readouterr().err == ""
        assert scenarios(Store, 1, lambda run: expect(run.run(10) and Store, "there is a class"), runs=1)

    @pytest.mark.parametrize("explore", [model_check, walks, scenarios])
    def test_the_learners_own_not_implemented_error_fails_with_its_line(self, explore, capsys):
        with pytest.raises(Unwritten):
            explore(Unfinished, 1, **JUDGED)
        report = capsys.readouterr().out
        assert report.startswith("✗")
        assert "in on_message: raise NotImplementedError" in report

    def test_a_printed_run_says_why_it_stopped(self):
        assert "✗ It stopped early: KeyError" in str(simulate(Raising, **SETUP))

    @pytest.mark.parametrize(
        ("call", "advice"),
        [
            (lambda: model_check(None), "subclass of Node"),
            (lambda: model_check(None, SYSTEM, Bounds(), ""), "subclass of Node"),
            (lambda: model_check(Store, 1, **SETUP, judge=lambda run: run.trace), "only run.history"),
            (lambda: model_check(Store, 1, User), "by name"),
            (lambda: walks(Store, SYSTEM, fifo=True), "either a System or fifo"),
            (lambda: walks(Store, judge=Register()), "a function of a run"),
            (lambda: model_check(Store, **SETUP, judge=linearizable), "needs a model"),
            (lambda: scenarios(Store, loss=0.1), "no argument loss.*link=Link"),
            (lambda: model_check(Store, restarts=1), "no argument restarts.*bounds=Bounds"),
            (lambda: walks(Store, limits=Bounds()), "limits=Walk"),
            (lambda: simulate(Store, **JUDGED), "check_linearizable"),
            (lambda: simulate(Store, drop=0.1), "no argument drop.*loss"),
            (lambda: simulate("Store"), "without quotes"),
            (lambda: simulate(Store, workload={"c1": []}), "needs client="),
            (lambda: simulate(Store, client=User, workload=[("read", "x")]), "maps each client"),
            (lambda: simulate(Store, client=User, workload={"c1": ("write", "x", 1)}), "an operation is"),
            (lambda: simulate(Store, client=User, workload={"c1": [("cas", "x", 1, 2)]}), "Use a tuple"),
            (lambda: simulate(type("Typo", (Node,), {"on_strat": lambda self: 0})), "mean on_start"),
            (lambda: simulate(type("Typo", (Node,), {"fact": lambda self: 0})), "mean facts"),
            (lambda: expect(lambda: False, "wrong"), "always true"),
            (lambda: linearizable(History(), Register()), "check_linearizable"),
            (lambda: linearizable(Register), "parentheses"),
            (lambda: check_linearizable(History(), Register), "parentheses"),
        ],
    )
    def test_a_wrong_argument_is_explained(self, call, advice):
        with pytest.raises(TypeError, match=advice):
            call()

    @pytest.mark.parametrize(
        ("times", "advice"),
        [
            ({"partition_ms": (800, 300)}, "ends before it starts"),
            ({"partition_ms": (3_000, 4_000), "until_ms": 3_000}, "must start before until_ms"),
            ({"until_ms": -1}, "is negative"),
        ],
    )
    def test_impossible_times_are_refused(self, times, advice):
        with pytest.raises(ValueError, match=advice):
            simulate(Store, **times)

    @pytest.mark.parametrize(("start_ms", "end_ms"), [(1_999, 2_000), (2_500, 9_000)])
    def test_a_default_run_reaches_its_partition(self, start_ms, end_ms):
        run = simulate(Store, partition_ms=(start_ms, 9_000))
        assert (run.faults["partition"], run.now_ms) == (1, end_ms)

    def test_an_exception_in_a_simulation_gets_a_notice(self, capsys):
        simulate(Raising, **SETUP)
        assert 'return {}["missing"]' in capsys.readouterr().err

    def test_a_helper_with_a_handlers_name_gets_no_notice(self, capsys):
        class Helped(Node):
            def on_start(self):
                self.votes = [self.on_timeout() for _ in self.peers]

            def on_timeout(self):
                pass

        simulate(Helped)
        assert capsys.readouterr().err == ""

    def test_a_class_that_needs_no_instance_is_accepted(self):
        methods = ("apply", "initial_for", "is_read", "seen")
        static = type("Static", (Register,), {name: getattr(Register(), name) for name in methods})
        run = simulate(Store, **SETUP)
        assert check_linearizable(run, static)
        assert linearizable(static)(simulate(Forgetful, **SETUP))
        assert check_causal(run, initial=object)

    @pytest.mark.parametrize("explore", [walks, scenarios])
    def test_only_a_judge_of_histories_needs_a_workload(self, explore):
        for judge in (linearizable(Register()), check_causal):
            with pytest.raises(Undecided, match="no history to check"):
                explore(Store, 1, judge=judge)
        assert explore(Store, 1, judge=lambda run: expect(run.is_up("n1"), "n1 is down"))

    def test_a_checker_says_that_no_operation_has_completed(self):
        result = check_linearizable(simulate(Silent, **SETUP), Register())
        assert result.verdict == "unknown"
        assert "no operation succeeded" in str(result)
        assert check_linearizable(simulate(Store, **SETUP), Register())

    def test_a_misplaced_verdict_is_no_pass(self):
        with pytest.raises(CheckViolation, match="not causally consistent"):
            scenarios(Forgetful, 1, lambda run: check_causal(run.run(100)), **SETUP)
        with pytest.raises(TypeError, match="a function of a run"):
            scenarios(Forgetful, 1, **SETUP, judge=check_causal(simulate(Forgetful, **SETUP)))
        assert "no judge or facts" in str(scenarios(Forgetful, 1, lambda run: run.run(100), **SETUP))

    def test_a_filtered_history_of_a_stopped_run_is_no_pass(self):
        judge = linearizable(Register(), of=lambda run: list(run.history))
        assert judge(simulate(Store, **SETUP)) is None
        with pytest.raises(Undecided, match="stopped early"):
            judge(simulate(Raising, **SETUP))

    def test_a_method_that_is_dispatched_indirectly_gets_no_notice(self, capsys):
        class Participant(Node):
            def on_message(self, source, kind):
                getattr(self, f"on_{kind}")()

            def on_abort(self):
                pass

        simulate(Participant)
        simulate(type("Voter", (Node,), {"on_vote": lambda self: 0}))  # only a client has on_invoke
        assert capsys.readouterr().err == ""

    @each_method
    def test_the_function_shows_its_arguments_and_can_be_pickled(self, explore):
        assert JUDGED.keys() <= signature(explore).parameters.keys()
        assert pickle.loads(pickle.dumps(explore)) is explore

    def test_a_harness_takes_a_class(self):
        assert node_harness(Store, clients=["c1"]).deliver("c1", Call(7)) == [Call(7)]


class TestRuns:
    @pytest.mark.parametrize(
        ("node", "events_max"), [(Raising, 99), (Unfinished, 99), (TwoLeaders, 99), (Store, 6)]
    )
    def test_a_stopped_run_has_no_verdict(self, node, events_max):
        run = simulate(node, **SETUP, events_max=events_max)
        results = (
            check_linearizable(run.history, Register()),
            check_sequential(run, Register()),
            check_causal(run),
        )
        assert {result.verdict for result in results} == {"unknown"}

    def test_a_violation_in_a_stopped_run_counts(self):
        run = simulate(Forgetful, 1, **SETUP, events_max=8)
        assert run.violation
        assert check_linearizable(run, Register()).verdict == "violation"

    def test_a_check_judges_a_stopped_history_as_it_is(self):
        def check(program):
            node_harness(Store)
            assert check_linearizable(simulate(Raising, **SETUP).history, Register())

        verify(check, Store)

    @pytest.mark.slow
    def test_frames_can_be_charted(self):
        import altair

        from labkit.figures import charts
        from labkit.figures.vega import offline_bundle

        run = simulate(Forgetful, **SETUP, delay_ms=5, gap_ms=20)
        assert run.history.to_frame().latency_ms.tolist() == [10, 10]
        assert History().to_frame().latency_ms.tolist() == []
        bundle, _ = offline_bundle(
            altair.Chart(run.trace.to_frame()).mark_bar().encode(x="message", y="count()")
        )
        assert ">Call<" in json.loads(json.dumps(bundle))["image/svg+xml"]
        assert '"staleness_ms": 20' in charts.staleness(staleness(run), run).to_json()


@pytest.mark.slow
class TestInNotebooks:
    def test_a_report_is_shown_once_and_raises_nothing(self, cell):
        output = cell("report = model_check(Forgetful, 1, **JUDGED)\nreport")
        assert output.count("✗") == 1
        assert "counterexample: 6 steps" in output
        assert "Traceback" not in output
        assert "counterexample: 6 steps" in cell("report")
        assert "False" in cell("bool(report)")

    def test_an_exception_is_shown_once_with_its_line(self, cell):
        cell("class Mine(Node):\n    def on_start(self):\n        1 / 0")
        for source in ("runs = [simulate(Mine) for _ in range(5)]", "simulate(Mine)", "walks(Mine)"):
            assert cell(source).count("Cell In[2], line 3, in on_start: 1 / 0") == 1
        cell("class Timed(Node):\n    def on_start(self):\n        self.now_ms")
        assert cell("model_check(Timed)").count("read now_ms") == 1
        assert "raise NotImplementedError" in cell("run = simulate(Unfinished, **SETUP)")
        assert "n1 raised KeyError" in cell("simulate(Raising, **SETUP).history.operations[1]")
        assert cell("run = simulate(Store, **SETUP)") == ""

    def test_checks_and_the_debugger_add_no_notice(self, cell):
        cell("run = simulate(Raising, **SETUP)")
        assert cell("again = debug(run).rerun()") == ""
        cell("from labkit import exercise\nfrom given import *", "setup-01-1")
        cell('@exercise("1.1", into=EchoServer)\ndef on_echo(self, source, request):\n    1 / 0', "ex-01-1")
        for source in ('check("1.1")', 'debug("1.1")', 'from labkit import replay; replay("1.1")'):
            output = cell(source)
            assert "ZeroDivisionError" in output
            assert "stopped early" not in output

    def test_only_a_demonstration_may_violate_an_invariant_silently(self, cell):
        source = "run = simulate(TwoLeaders)\nreveal('correct', 'no')"
        assert "leader is n1 according to n1" in cell(source)
        output = cell(source, "run-01-a")
        assert "Outcome:" in output
        assert "stopped early" not in output

    def test_a_deliberate_flood_has_an_outcome(self, cell):
        output = cell(
            "limit = len(simulate(Store, **SETUP, events_max=6).history)\nreveal('correct', 'no')", "run-01-a"
        )
        assert "This run is incomplete" in output
        assert "Outcome:" in output
        assert "Outcome:" in cell("simulate(Store, limit)\nreveal('correct', 'yes')", "run-01-b")
        assert "stopped early" in cell("run = simulate(Store, **SETUP, events_max=6)")

    def test_an_outcome_is_withheld_until_the_experiment_is_rerun(self, cell):
        experiment = "count = len(simulate({}, **SETUP).history)\n"
        outcome = "reveal('correct', 'yes' if count == 2 else 'no')"
        for source in (experiment.format("Raising") + outcome, outcome):
            output = cell(source, "run-01-a")
            assert "Outcome:" not in output
            assert 'return {}["missing"]' in output
        assert "Outcome:" in cell("reveal('correct', 'yes')", "run-01-b")
        cell(experiment.format("Store"), "run-01-a")
        assert "Outcome:    yes" in cell(outcome, "run-01-a_outcome")

    def test_an_exception_is_shown_where_a_lab_falls_back_on_a_recording(self, cell):
        source = (
            "from labkit.nodes.handles import stops\nwith stops.ignored():\n    simulate(Raising, **SETUP)"
        )
        assert "n1 raised KeyError" in cell(source, "run-07-a")

    def test_results_display_as_summaries(self, cell):
        cell("run = simulate(Store, client=User, workload={'c1': ['read'] * 50})")
        for source, summary in {
            "run": "Operations completed: 50 of 50",
            "run.history": "A history of 50 operations",
            "run.trace": "A trace of 304 events",
            "check_linearizable(run, Register())": ": linearizable: 50 operations",
        }.items():
            output = cell(source)
            assert summary in output
            assert output.count("\n") < 15

    def test_bad_indentation_is_reported_once(self, cell):
        assert cell("if True:\n    a\n  b").count("IndentationError") == 1
