"""Model-based testing: apply random sequences of actions to one node, and compare it with a model.

A unit test on a fresh node misses bugs in state that outlives a call, an operation or a term. Examples are a
flag that is never cleared, a timer that is set only once, and a counter that is never reset. The approach
follows QuickCheck (Claessen and Hughes 2000).
"""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import Any

from labkit.judging.verdict import CheckViolation, seeded_random, trial
from labkit.nodes.program import Program, Unwritten

Actions = Sequence[tuple[str, int]]
"""A sequence of actions, each as (method name, seed for its random number generator)."""


def model_based_test(
    program: Program, model: Callable[[Program], Any], *, nodes: int = 1, longest: int = 20
) -> None:
    """Model-based testing: run `nodes` random sequences of up to `longest` actions, each on a new node.

    `model` is a class that creates a node with ``node_harness`` and tracks its expected state. Each public
    method is an action. It receives a random number generator, sends the node an event and verifies the
    response with ``expect``. If the action is not currently possible, the method does nothing.
    To make an action twice as likely, bind its method to a second name.

    A failing sequence is shrunk before it is reported. A sequence ends early if it needs a later
    exercise that is not written yet.
    """
    current, draw = trial(), seeded_random(getattr(model, "__name__", ""))
    names = [name for name in dir(model) if not name.startswith("_") and callable(getattr(model, name))]
    known = len(current.taken)

    def first_failure(actions: Actions) -> int:
        """Run `actions` on a new node. Return the failing action's 1-based position, or 0 if all pass."""
        del current.taken[known:]
        applied = 0
        try:
            instance, rng = model(program), random.Random(0)
            for applied, (name, seed) in enumerate(actions, 1):  # noqa: B007
                rng.seed(seed)
                getattr(instance, name)(rng)
        except CheckViolation as wrong:
            found.append(wrong)
            return max(applied, 1)
        except Unwritten as missing:
            if not _comes_later(missing.exercise, current.check.exercise):
                raise
        return 0

    found: list[CheckViolation] = []
    count = current.count(nodes)
    for number in range(1, count + 1):
        actions = [(draw.choice(names), draw.getrandbits(32)) for _ in range(longest * number // count)]
        if first_failure(actions):
            first_failure(_shortest(actions, first_failure))
            raise found[-1]
    del current.taken[known:]


def _shortest(actions: Actions, first_failure: Callable[[Actions], int]) -> Actions:
    """Shrink a failing sequence by removing, one at a time, the actions that the failure does not need."""
    actions = actions[: first_failure(actions)]
    for place in reversed(range(len(actions) - 1)):
        shorter = [*actions[:place], *actions[place + 1 :]]
        if applied := first_failure(shorter):
            actions = shorter[:applied]
    return actions


def _comes_later(missing: str, exercise: str) -> bool:
    """Whether the exercise id `missing`, which may be empty, comes after `exercise`."""
    awaited, own = missing.rpartition(".")[2], exercise.rpartition(".")[2]
    return awaited.isdigit() and own.isdigit() and int(awaited) > int(own)


# Released names.
questions = model_based_test
