"""``verify(...)``: run a check on your own node classes, outside any lab."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps

from labkit.judging.error_attribution import ODD_FORM, own_fault
from labkit.judging.verdict import Check, NotExercised, Undecided, run_check, trial
from labkit.nodes.node import Node
from labkit.nodes.phrases import SEARCH_SKIPPED
from labkit.nodes.program import LocalProgram, Program, Unwritten
from labkit.notebook.display.report import Steps


class _NotWritten(AssertionError, Unwritten):
    """Raised if a check reaches an unwritten exercise.

    pytest treats it as a failed assertion. In a notebook, ``with your_code():`` turns it into a notice.
    """


def verify(check: Callable[[Program], object], *classes: type[Node], seed: object = 0) -> str:
    """Run `check` on a program made of the given node and client classes, for example in a pytest test.

    `check` receives the program, and passes it to ``walks``, ``scenarios``, ``model_check`` or
    ``node_harness``. If the check passes, return a summary of the explored runs. Otherwise, raise
    AssertionError with the violated invariant and a short counterexample. The same `seed` always gives the
    same result. AssertionError is also raised if the check runs nothing or if model checking is skipped.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    if not classes or not all(isinstance(cls, type) and issubclass(cls, Node) for cls in classes):
        raise TypeError("verify(check, *classes) needs the check first, and then one or more Node subclasses")
    raised: list[Exception] = []

    @wraps(check)
    def run(program: Program) -> None:
        try:
            check(program)
        except Exception as error:
            raised.append(error)
            raise
        _require_exploration()

    title = getattr(check, "__name__", "check").replace("<lambda>", "check")
    verdict = run_check(Check("", title, run), LocalProgram.of(*classes), seed=str(seed))
    if verdict.passed:
        return verdict.evidence
    if raised and (verdict.what.startswith(ODD_FORM) or verdict.what == own_fault(raised[0])):
        raise raised[0]  # a bug in the check function itself: its traceback is more useful than a report
    if raised and isinstance(raised[0], Unwritten):
        raise _NotWritten(f"{title}: {verdict.status}\n{verdict.what} ({raised[0]})")
    found = verdict.counterexample
    lines = [f"{found.rule if found else title}: {verdict.status}", verdict.what]
    raise AssertionError("\n".join([*lines, *([str(Steps(found, None))] if found else [])]))


def _require_exploration() -> None:
    """Raise if the check ran nothing, or if its model checking was skipped.

    A lab tolerates skipped model checking because its other checks still run. ``verify`` runs only one check.
    """
    current = trial()
    for evidence in current.evidence:
        if evidence.startswith(SEARCH_SKIPPED):
            raise Undecided(evidence)
    # A check that only calls ``questions()`` records no evidence or steps, but it uses the seed (`drawn`).
    if not (current.evidence or current.taken or current.drawn):
        raise NotExercised("the check ran nothing; call walks, scenarios, model_check or by_hand in it")
