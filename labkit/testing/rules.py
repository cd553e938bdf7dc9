"""Correctness conditions on a run's history, for use as the `judge` of ``walks`` and ``scenarios``."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.linearizability.judgement import require_instance
from labkit.consistency.models import Model
from labkit.nodes.facts import Violation
from labkit.nodes.history import History, judging_first_steps
from labkit.testing.verdicts.check_types import Undecided
from labkit.testing.verdicts.judges import subjects_of as subjects_of
from labkit.testing.verdicts.judges import violation_in


def linearizable(
    model: Model,
    rule: str = "the history must be linearizable",
    *,
    of: Callable[[Any], History] | None = None,
) -> Callable[[Any], Violation | None]:
    """Return a `judge` that checks linearizability against `model`, as in ``linearizable(Register())``.

    `rule` names the invariant. If the checker cannot decide, the verdict is "unknown", not a pass.
    `of` extracts the history from a run, for checks that need to leave out some operations.
    """
    require_instance(model)
    if not hasattr(model, "apply"):
        raise TypeError(
            "linearizable takes a model, such as Register(), and returns a judge. "
            "To check one history, call check_linearizable(history, model)"
        )

    def judge(run: Any) -> Violation | None:
        with judging_first_steps():
            violation = violation_in(check_linearizable(of(run) if of else run.history, model))
        if not violation and (stopped := getattr(getattr(run, "history", None), "stopped", "")):
            raise Undecided(f"no verdict, because the run stopped early: {stopped}")  # `of` has hidden that
        return violation and replace(violation, rule=rule, safety=True)

    return judge
