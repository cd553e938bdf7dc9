"""A learner's own test of a long workload, and of a client that ends an operation twice."""

from contextlib import suppress
from functools import partial

import pytest

from labkit import Bounds, CheckViolation, Node, Walk, model_check, scenarios, walks
from labkit.runs.schedules.experiment import Experiment
from labkit.testing.display import layout
from labkit.testing.seeded_runs import schedule_failure
from labkit.testing.verdicts.check_types import Undecided
from tests.labkit.testing.protocols import SETUP, Store, User
from tests.labkit.testing.protocols import counterexample_folder as counterexample_folder


def always(run):
    return True


def writes(count, clients=("c1",)):
    return SETUP | {"workload": {id: [("write", "x", n + 1) for n in range(count)] for id in clients}}


def failure(explore, *arguments, **options):
    with pytest.raises(CheckViolation) as raised:
        explore(*arguments, **options)
    return raised.value.counterexample


class Batching(Store):
    def on_message(self, source, call):
        self.pending = source, call
        self.set_timer("flush", 5)

    def on_timer(self, name):
        super().on_message(*self.pending)


class TestLengthOfWalks:
    @pytest.mark.slow
    @pytest.mark.parametrize("role", [Store, Batching])
    @pytest.mark.parametrize("limits", [None, Walk(demotions=2)])
    def test_a_late_operation_is_reached(self, role, limits):
        failure(
            walks,
            role,
            1,
            **writes(30),
            limits=limits,
            invariant=lambda run: run.observe("n1")["value"] != 26,
        )

    @pytest.mark.slow
    def test_a_crash_can_come_late(self):
        class Truncating(Store):
            def on_start(self):
                self.restored = self.storage.get("value", 0)

            def on_message(self, source, call):
                self.storage.save(value=call.value)
                super().on_message(source, call)

        def is_intact(run):
            return not 55 <= run.observe("n1")["restored"] < 60

        failure(walks, Truncating, 1, **writes(60), limits=Walk(restarts=1), invariant=is_intact)

    def test_a_protocol_without_clients_runs_to_its_end(self):
        class Rounds(Node):
            def on_start(self):
                self.round = 0
                self.set_timer("next", 1)

            def on_timer(self, name):
                self.round += 1
                if self.round < 20:
                    self.set_timer("next", 1)

        failure(walks, Rounds, 1, invariant=lambda run: run.observe("n1")["round"] < 20)

    def test_explicit_limits_are_kept(self):
        seen = []

        def recording(run):
            seen.append(run.observe("n1")["value"] or 0)
            return True

        with suppress(Undecided):  # most operations never run
            walks(Store, 1, **writes(30), limits=Walk(steps_max=30), invariant=recording, count=1)
        assert max(seen) == 10


class TestEndingTwice:
    @pytest.mark.parametrize("ending", ["complete", "fail", "give_up"])
    def test_it_fails_a_search_with_annotated_steps(self, ending, capsys):
        class Twice(User):
            def on_message(self, source, reply):
                super().on_message(source, reply)
                getattr(self, ending)(self.operation)

        example = failure(model_check, Store, 1, **writes(1) | {"client": Twice}, invariant=always)
        assert "end each operation only once" in example.what
        assert len(example.steps) == 3
        assert "no details" not in capsys.readouterr().out

    def test_a_duplicate_reply_is_marked(self):
        assert model_check(Store, 1, **writes(1), invariant=always)
        example = failure(model_check, Store, 1, **writes(1) | {"fifo": False}, invariant=always)
        assert example.duplicate_steps == {4: 3}


def test_at_rest_adds_states_only_if_it_reads_the_history():
    def states(**condition):
        report = model_check(Store, 1, **writes(2, ("c1", "c2")), bounds=Bounds(), **condition)
        return int(report.verdicts[0].evidence.split()[0])

    assert (
        states(at_rest=always) == states(invariant=always) < states(at_rest=lambda run: len(run.history) == 4)
    )


@pytest.mark.slow
def test_the_work_for_a_report_is_linear_in_the_length_of_the_failure(monkeypatch):
    work = []

    def counted(function, position):
        def call(*arguments, **options):
            work.append(len(arguments[position]))
            return function(*arguments, **options)

        return call

    monkeypatch.setattr(schedule_failure, "OWN_REPLAYED_MAX", 0)
    monkeypatch.setattr(Experiment, "replay", counted(Experiment.replay, 1))
    monkeypatch.setattr(layout, "listing", counted(layout.listing, 0))

    def work_for(count):
        work.clear()
        explore = partial(scenarios, runs=1, play=lambda run: run.run(60_000))
        failure(explore, Store, 1, **writes(count), invariant=lambda run: run.observe("n1")["value"] != count)
        return sum(work)

    assert work_for(160) < 5 * work_for(40)
