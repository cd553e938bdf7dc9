"""Checks of exercise 28.1. Each begins with the valid histories, so that a false alarm fails them all."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import cache

from given import Server
from given_observations import Op, Ops
from given_schedules import single_faults
from given_simulation import run_schedule

from checks import example_histories as examples
from checks.generated_histories import corrupted, random_history, small_histories
from checks.linearizability import is_linearizable
from checks.oracles import finding_of
from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program

NO_FALSE_ALARM = Requirement("a linearizable history is never reported")
LONG_HISTORY = 120
LISTED_MAX = 10


def listing(history: Ops) -> str:
    """Format a history as code that the learner can paste into a cell."""
    if len(history) > LISTED_MAX:
        return f"The history has {len(history)} operations, too many to list."
    rows = [f"    Op{(op.client, op.f, op.value, op.result, op.invoked, op.returned)}," for op in history]
    return "\n".join(["history = (  # client, f, value, result, invoked, returned", *rows, ")"])


def is_misjudged(program: Program, history: Ops) -> bool:
    return bool(finding_of(program, "find_anomaly", history, listing)) == is_linearizable(history)


def without(history: Ops, removed: Op) -> Ops:
    """Remove an operation, and its value from all reads."""
    return tuple(
        replace(op, result=op.result and tuple(value for value in op.result if value != removed.value))
        for op in history
        if op.invoked != removed.invoked
    )


def expect_verdict(program: Program, history: Ops, reason: str = "") -> None:
    if not is_misjudged(program, history):
        return
    if not reason:  # a generated history, which may be longer than necessary
        for op in reversed(history):
            if is_misjudged(program, shorter := without(history, op)):
                history = shorter
    finding = finding_of(program, "find_anomaly", history, listing)
    detail = (f": {reason}" if reason else "") + f"\n{listing(history)}"
    if is_linearizable(history):
        what = f"find_anomaly returned {finding!r}, but this history is linearizable{detail}"
        expect(False, what, rule=NO_FALSE_ALARM)
    else:
        expect(False, f"find_anomaly returned None, but this history is not linearizable{detail}")


def expect_cases(program: Program, cases: examples.Cases) -> None:
    for reason, history in cases.items():
        expect_verdict(program, tuple(history), reason)


@cache
def correct_histories() -> list[Ops]:
    return [run_schedule(Server, schedule, records_states=False).ops for schedule in single_faults()]


def expect_no_false_alarm(program: Program) -> None:
    expect_cases(program, examples.LINEARIZABLE)
    for history in correct_histories():
        expect_verdict(program, history, "it comes from the correct server")


def expect_random_verdicts(program: Program, sizes: Iterable[int], repeats: int) -> None:
    expect_no_false_alarm(program)
    rng = seeded_random()
    for size in sizes:
        for _ in range(repeats):
            history = random_history(rng, size)
            expect_verdict(program, history)
            expect_verdict(program, corrupted(rng, history))
            expect_verdict(program, random_history(rng, size, slack=1.5))


@checks("28.1", NO_FALSE_ALARM.title, points=1)
def accepts_linearizable_histories(program: Program) -> None:
    expect_no_false_alarm(program)


@checks("28.1", "reads that no order of the appends explains are reported", points=2)
def reports_impossible_lists(program: Program) -> None:
    expect_no_false_alarm(program)
    expect_cases(program, examples.IMPOSSIBLE_LISTS)


@checks("28.1", "a violation of real-time order is reported", points=2)
def reports_real_time_violations(program: Program) -> None:
    expect_no_false_alarm(program)
    expect_cases(program, examples.REAL_TIME_VIOLATIONS)


@checks("28.1", "every overlap of a few operations gets the right verdict", points=2)
def judges_small_histories(program: Program) -> None:
    expect_no_false_alarm(program)
    for history in small_histories():
        expect_verdict(program, history)


@checks("28.1", "random histories get the right verdict", points=1, fixed_seed=True)
def judges_random_histories(program: Program) -> None:
    expect_random_verdicts(program, range(3, 9), repeats=80)


@checks(
    "28.1",
    f"a history of {LONG_HISTORY} operations gets the right verdict in time",
    points=1,
    fixed_seed=True,
)
def judges_long_histories(program: Program) -> None:
    expect_random_verdicts(program, [LONG_HISTORY], repeats=6)
