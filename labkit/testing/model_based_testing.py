"""Model-based testing: apply random sequences of actions to one node, and compare it with a model.

A unit test on a fresh node misses bugs in state that outlives a call, an operation or a term. Examples are a
flag that is never cleared, a timer that is set only once, and a counter that is never reset. The approach
follows QuickCheck (Claessen and Hughes 2000).
"""

import random
from collections.abc import Callable, Sequence
from typing import Any

from labkit.nodes.handles.program import Program, Unwritten
from labkit.testing.verdicts.check_types import CheckViolation
from labkit.testing.verdicts.trials import seeded_random, trial

Actions = Sequence[tuple[str, int]]
"""A sequence of actions, each as (method name, seed for its random number generator)."""

_NO_FAILURE = 0
"""The position of the failing action in a sequence that passes. Real positions start at 1."""


def model_based_test(
    program: Program, model: Callable[[Program], Any], *, nodes: int = 1, longest: int = 20
) -> None:
    """Model-based testing: run `nodes` random sequences of up to `longest` actions, each on a new node.

    `model` is a class that creates a node with ``node_harness`` and tracks its expected state. Each public
    method is an action. It receives a random number generator, sends the node an event and verifies the
    response with ``expect``. If the action is not currently possible, the method does nothing.
    To make an action twice as likely, bind its method to a second name.

    A failing sequence is shrunk before it is reported. A sequence ends early if it needs a later
    exercise that is not written yet. The check's budget scales `nodes`, as in `scenarios`.
    """
    current = trial()
    sequence_rng = seeded_random(getattr(model, "__name__", ""))
    action_names = [
        name for name in dir(model) if not name.startswith("_") and callable(getattr(model, name))
    ]
    earlier_steps = len(current.taken)  # the handler calls that the check has recorded so far
    failures: list[CheckViolation] = []

    def run_until_failure(actions: Actions) -> int:
        """Run `actions` on a new node. If one fails, record that and return its 1-based position."""
        current.end_steps_at(earlier_steps)  # forget the steps of the previous sequence
        position = 0
        try:
            instance = model(program)
            action_rng = random.Random(0)
            for name, seed in actions:
                position += 1
                action_rng.seed(seed)
                getattr(instance, name)(action_rng)
        except CheckViolation as failure:
            failures.append(failure)
            return max(position, 1)  # the node may have failed while it started
        except Unwritten as missing:
            if not _comes_later(missing.exercise, current.check.exercise):
                raise
        return _NO_FAILURE

    count = current.count(nodes)
    for number in range(1, count + 1):
        length = longest * number // count  # the sequences grow up to `longest`
        actions = [(sequence_rng.choice(action_names), sequence_rng.getrandbits(32)) for _ in range(length)]
        if run_until_failure(actions):
            # Run the shortest sequence last, so that the report shows its steps and its message.
            run_until_failure(_shortest(actions, run_until_failure))
            raise failures[-1]
    current.end_steps_at(earlier_steps)


def _shortest(actions: Actions, run_until_failure: Callable[[Actions], int]) -> Actions:
    """Shrink a failing sequence by removing, one at a time, the actions that the failure does not need."""
    actions = actions[: run_until_failure(actions)]
    # Go backwards, so that a removal does not shift the actions that are still to be tried.
    for index in reversed(range(len(actions) - 1)):
        shorter = [*actions[:index], *actions[index + 1 :]]
        if failing_position := run_until_failure(shorter):
            actions = shorter[:failing_position]
    return actions


def _comes_later(missing: str, exercise: str) -> bool:
    """Whether the exercise id `missing`, which may be empty, comes after `exercise`, as "9.4" after "9.2"."""
    missing_number = missing.rpartition(".")[2]
    checked_number = exercise.rpartition(".")[2]
    return missing_number.isdigit() and checked_number.isdigit() and int(missing_number) > int(checked_number)
