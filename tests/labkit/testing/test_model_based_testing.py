"""Model-based testing of one node finds stale state and reports the shortest failing sequence."""

import pytest

from labkit import expect, message, model_based_test, node_harness
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.node import Node
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, Verdict


@message
class Add:
    n: int


@message
class Total:
    n: int


class Adder(Node):
    """Keeps a running total, which a timer resets."""

    def on_start(self):
        self.total = 0

    def on_message(self, source, message):
        self.total += message.n
        self.send(source, Total(self.total))

    def on_timer(self, name):
        self.total = 0


class Forgetful(Adder):
    """Resets the total only the first time that its timer fires."""

    def on_start(self):
        super().on_start()
        self.set_timer("night", 10)

    def on_timer(self, name):
        if not getattr(self, "has_slept", False):
            self.total, self.has_slept = 0, True
        self.set_timer("night", 10)


class Punctual(Forgetful):
    def on_timer(self, name):
        self.total = 0
        self.set_timer("night", 10)


class Unfinished(Punctual):
    def on_timer(self, name):
        raise NotImplementedError("Exercise 1.3: not written yet")


class Days:
    """A model of an adder, which tracks the expected total."""

    role = "Punctual"

    def __init__(self, program):
        self.node, self.total = node_harness(program, self.role, clients=("c1",)), 0

    def add(self, draw):
        n = draw.randint(1, 9)
        self.total += n
        self.node.deliver("c1", Add(n))
        got = self.node.sent_to("c1", Total).n
        expect(got == self.total, f"got {got}, expected {self.total}")

    add_more = add

    def sleep(self, _draw):
        self.node.fire("night")
        self.total = 0


PROGRAM = LocalProgram.of(Forgetful, Punctual, Unfinished)


def verdict_on(role: str, exercise: str = "1.2", seed: str = "a", **how: int) -> Verdict:
    model = type("Days", (Days,), {"role": role})
    check = Check(exercise, "a title", lambda program: model_based_test(program, model, **how))
    return run_check(check, PROGRAM, seed=seed)


@pytest.mark.parametrize("seed", ["a", "b", "c", "d"])
def test_a_flag_that_is_never_cleared_gives_the_shortest_counterexample(seed: str) -> None:
    verdict = verdict_on("Forgetful", seed=seed, longest=60)
    assert verdict.status == "failed"
    assert verdict.what.startswith("got ")
    assert verdict.counterexample is not None
    kinds = [formatted.step.kind for formatted in verdict.counterexample.steps]
    assert kinds == ["timer", "deliver", "timer", "deliver"], "sleep, add, sleep: then the total is wrong"


def test_a_node_that_matches_the_model_passes_for_every_seed() -> None:
    assert all(verdict_on("Punctual", seed=str(seed), nodes=3).passed for seed in range(20))


def test_the_same_seed_generates_the_same_operations() -> None:
    first, again, other = (
        str(verdict_on("Forgetful", seed=seed, longest=60).counterexample) for seed in "aab"
    )
    assert first == again != other


def test_an_unwritten_exercise_is_tolerated_only_if_it_comes_later_than_the_checked_one() -> None:
    assert verdict_on("Unfinished", "1.2").passed
    assert verdict_on("Unfinished", "1.3").status == "unwritten"
    assert verdict_on("Unfinished", "1.4").status == "waits"
    assert verdict_on("Unfinished", "1.A").status == "waits", "a part needs all of its exercises"
