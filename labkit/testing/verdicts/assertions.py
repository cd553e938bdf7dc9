"""The decorator and the assertions with which a lab's author writes a check of a learner's program.

For example, this check of exercise 9.1 calls the learner's function ``majority``:

    @checks("9.1", "a majority is more than half", points=1)
    def majority_of_four(program):
        expect_equal(program.call("majority", 4), 3, "the majority of four nodes is wrong")
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from inspect import isroutine
from typing import Any

from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Program
from labkit.reports.counterexample import Counterexample
from labkit.testing.verdicts.check_types import Check, CheckViolation, Requirement
from labkit.testing.verdicts.trials import trial


def checks(
    exercise: str,
    title: str,
    *,
    points: float = 0,
    source: str = "",
    look_at: str = "",
    not_shown: str = "",
    fixed_seed: bool = False,
    invariants: Mapping[str, Requirement] | None = None,
    order: Callable[[int], float] | None = None,
    also_needs: tuple[str, ...] = (),
) -> Callable[[Callable[[Program], Any]], Check]:
    """Decorator that turns a function into a check: ``@checks("9.1", "one vote per term", points=2)``.

    The function gets the program under test, and passes by returning. A failure shows `source` (where
    the property comes from) and `look_at` (a hint at the likely bug). A pass shows `not_shown` (the check's
    limits). With `fixed_seed`, the grader uses the notebook's seed, so that a noisy measurement gets the same
    verdict. `invariants` maps an invariant's name to the ``Requirement`` that its violation reports.

    With `order`, calls such as ``drive`` run in ascending ``order(number of nodes)``, with unchanged seeds.
    The function is then called several times, so none of those calls may depend on another.

    A skipped case stops at its first unwritten exercise. List any later ones that it needs in `also_needs`.
    """

    def decorate(function: Callable[[Program], Any]) -> Check:
        check = Check(exercise, title, function, points, source, look_at, not_shown, fixed_seed)
        return replace(check, invariants=invariants or {}, order=order, also_needs=also_needs)

    return decorate


def expect(
    condition: object,
    what: str,
    look_at: str = "",
    *,
    rule: Requirement | Check | None = None,
    about: Iterable[Any] = (),
    safety: bool = False,
) -> None:
    """Fail the running check with the message `what`, unless `condition` is true.

    `look_at` is a hint on where to look for the bug; it overrides the check's own. If the check's title
    does not state the rule that the condition tests, pass a ``Requirement`` or another check as `rule`.

    `about` lists the nodes, operations and values (a key, an ID) involved, so that the report of a long run
    shows their steps. To shorten a failed run, the kit repeats it without some faults and operations.
    `safety` declares that the condition must hold regardless of which are omitted.
    """
    if callable(condition) and (isroutine(condition) or isinstance(condition, partial)):
        raise TypeError(f"expect(..., {what!r}) got a function, which is always true: pass its result")
    if not condition:
        violation = CheckViolation(what, look_at=look_at, rule=rule)
        violation.about = tuple(about)
        violation.safety = safety
        raise violation


def expect_equal(
    actual: object,
    expected: object,
    what: str,
    look_at: str = "",
    *,
    rule: Requirement | Check | None = None,
    about: Iterable[Any] = (),
    safety: bool = False,
) -> None:
    """Like ``expect(actual == expected, ...)``, but show both values below `what`, and mark the difference.

    `what` describes the situation and names the value, without repeating it: "n1 restarted; its log differs".
    """
    if actual == expected:
        return
    from labkit.support.state.mismatch import mismatch  # imported late: only a failure needs it

    expect(False, f"{what}\n{mismatch(actual, expected)}", look_at, rule=rule, about=about, safety=safety)


def monitored(condition: Callable[[], object], items: Iterable[Any]) -> Iterator[Any]:
    """Yield `items`, and note the iteration in which `condition` becomes false, to shorten the report.

    Use it in a loop that calls the handlers of a ``node_harness``. Each call is a *step* of the report.
    If `condition` is false after the loop, the reported steps end with the iteration that made it false.
    For example, if the third of 100 votes wrongly makes the node a leader, the report omits the other 97:

        for voter, vote in monitored(is_not_leader, votes):
            node.deliver(voter, vote)
        expect(is_not_leader(), "n1 became the leader without a majority")
    """
    steps_at_failure = None
    for item in items:
        yield item
        if condition():
            steps_at_failure = None
        elif steps_at_failure is None:
            steps_so_far = trial().taken
            steps_at_failure = len(steps_so_far)
    if steps_at_failure is not None:
        trial().end_steps_at(steps_at_failure)


def failure_of(violation: Violation, example: Counterexample | None = None) -> CheckViolation:
    """Return the exception that fails a check for a violation in a run. `example` is the minimized run."""
    message = (example or violation).what
    return CheckViolation(message, example, look_at=violation.look_at, rule=violation.stated)
