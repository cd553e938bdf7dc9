"""Interpret the result of a *condition*, which is an ``invariant`` or an ``at_rest`` function.

Unlike a judge, a condition returns True for a correct state.
"""

import sys
from collections.abc import Callable, Sequence
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.runs.runtime import Condition
from labkit.support.state.text import brief
from labkit.testing.verdicts.check_types import Undecided
from labkit.testing.verdicts.failed_assertions import assertion_text, violation_of_assertion
from labkit.testing.verdicts.trials import trial

UserCondition = Callable[[Any], bool | Violation]

MISSING_KEY_NOTE = (
    "run.observe(id) has only the attributes that the node has now, and is empty while the node is "
    'crashed. For an attribute that may be missing, write run.observe(id).get("name").'
)
LAST_STEPS = 4
"""The number of steps to name of a run that did not settle."""


def checked_invariant(function: UserCondition | None) -> Condition | None:
    """Wrap the `invariant` argument, so that it returns a violation or None."""
    return _checked(function, "invariant", scope="in every state")


def checked_at_rest(function: UserCondition | None) -> Condition | None:
    """Wrap the `at_rest` argument, so that it returns a violation or None."""
    return _checked(function, "at_rest", scope="when nothing more can happen")


def _checked(function: UserCondition | None, argument: str, scope: str) -> Condition | None:
    if function is None:
        return None
    if not callable(function):
        raise TypeError(f"{argument} must be a function of a run, as in lambda run: ..., not {function!r}")
    own_name = getattr(function, "__name__", "")
    name = own_name if own_name.isidentifier() else f"the {argument} condition"
    rule = f"{name} must hold {scope}"

    def checked(run: Any) -> Violation | None:
        try:
            result = with_python_bool(function(run))
        except AssertionError as error:
            return violation_of_assertion(error, rule, assertion_text(error))
        except KeyError as error:
            error.add_note(MISSING_KEY_NOTE)
            raise
        if result is True:
            return None
        if result is False:
            return Violation(rule, f"{name} returned False")
        if isinstance(result, Violation):
            return result
        if result is None:
            raise TypeError(f"{name} returned None. If the state is correct, end with `return True`")
        raise TypeError(f"{name} returned {brief(result)}. Return True, False or Violation(rule, what)")

    return checked


def with_python_bool(result: object) -> object:
    """Convert NumPy's boolean, the result of comparing its numbers, and return anything else unchanged."""
    return bool(result) if type(result) is getattr(sys.modules.get("numpy"), "bool", None) else result


def note_unsettled(schedule: Sequence[ScheduleStep]) -> None:
    """Make a test inconclusive, because this run neither came to rest nor kept satisfying ``at_rest``."""
    last_steps = "; ".join(map(str, schedule[-LAST_STEPS:]))
    reason = (
        f"a run was still busy after {len(schedule):,} steps, and at_rest did not keep holding. "
        f"It may be a livelock. Its last steps: {last_steps}"
    )
    if not trial().is_own_test:  # a lab's check does not report caveats
        raise Undecided(reason)
    trial().caveats.append(reason)
