"""Checks of exercises 28.3 to 28.6. They have no randomness, so grading repeats the notebook's verdict."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

from given import SERVERS, Server
from given_observations import Ops
from given_schedules import Schedule, ScheduleError, validate_schedule
from given_simulation import run_schedule
from given_suspects import SuspectD, SuspectF, SuspectG, SuspectH, SuspectI

from checks.linearizability import is_linearizable
from labkit import Requirement, checks, expect
from labkit.testing import Program

SEEDS = range(200)
DISTINCT_MIN = 100
EXPOSURES_MIN = 10
DIRECTED_STEPS_MAX = 25

VALID = Requirement("a schedule has valid steps, and stays within the limits")
REPRODUCIBLE = Requirement("the same seed gives the same schedule")
VARIED = Requirement("different seeds give different schedules")


@contextmanager
def valid_result_of(call: str) -> Iterator[None]:
    """Turn a ScheduleError into a failure that names the call which returned the schedule."""
    try:
        yield
    except ScheduleError as error:
        expect(False, f"{call}: {error}", rule=VALID)


def generated_schedules(program: Program) -> dict[int, Schedule]:
    schedules = {seed: program.call("nemesis", seed) for seed in SEEDS}
    for seed, schedule in schedules.items():
        with valid_result_of(f"nemesis({seed})"):
            validate_schedule(schedule)
    for seed in reversed(SEEDS):
        expect(
            program.call("nemesis", seed) == schedules[seed],
            f"two calls of nemesis({seed}) returned different schedules",
            look_at="nemesis: create Random(seed) inside it, and draw every choice from that",
            rule=REPRODUCIBLE,
        )
    distinct = len(set(schedules.values()))
    expect(
        distinct >= DISTINCT_MIN,
        f"{len(SEEDS)} seeds must give at least {DISTINCT_MIN} different schedules, but gave {distinct}",
        rule=VARIED,
    )
    return schedules


def responses(ops: Ops) -> str:
    """Count the operations that got a response. Without those, no history can show a bug."""
    invoked = Counter(op.f for op in ops)
    answered = Counter(op.f for op in ops if op.returned is not None)
    counts = [f"{answered[f]:,} of {invoked[f]:,} {f}s" for f in ("append", "read")]
    return f"{' and '.join(counts)} got a response" if invoked["read"] else "no client began a read"


def expect_exposed_at_random(program: Program, suspect: type[Server]) -> None:
    exposures = views = 0
    ops: Ops = ()
    for seed, schedule in generated_schedules(program).items():
        with valid_result_of(f"nemesis({seed})"):
            run = run_schedule(suspect, schedule, records_states=False)
        history = run.ops
        exposures += not is_linearizable(history)
        if exposures == EXPOSURES_MIN:
            return
        ops += history
        views += max(run.storage(server).get("normal_view", 0) for server in SERVERS)
    expect(
        False,
        f"{suspect.__name__} survived: {exposures} of {len(SEEDS)} schedules expose it, "
        f"and {EXPOSURES_MIN} must. "
        f"The average run ended in view {views / len(SEEDS):.1f}, and {responses(ops)}",
        look_at="timeline(Server, nemesis(0)): how many view changes have operations before and after them? "
        "Change the generator's design or length, not its seeds",
    )


def expect_exposed_by(program: Program, function: str, suspect: type[Server]) -> None:
    schedule = program.call(function)
    with valid_result_of(f"{function}()"):
        validate_schedule(schedule, DIRECTED_STEPS_MAX)
        run = run_schedule(suspect, schedule, records_states=False)
    unfinished = "".join(f". The run ended while {client} was waiting" for client in run.waiting_clients())
    expect(
        not is_linearizable(run.ops),
        f"{suspect.__name__} survived: its history is linearizable, and {responses(run.ops)}{unfinished}",
        look_at=f"timeline({suspect.__name__}, {function}()), for the first step that differs from your plan",
    )


@checks("28.3", "the random schedules must expose SuspectF", points=4)
def nemesis_exposes_f(program: Program) -> None:
    expect_exposed_at_random(program, SuspectF)


@checks("28.3", "the random schedules must expose SuspectG", points=4)
def nemesis_exposes_g(program: Program) -> None:
    expect_exposed_at_random(program, SuspectG)


@checks("28.4", "the schedule must expose SuspectD", points=4)
def schedule_exposes_d(program: Program) -> None:
    expect_exposed_by(program, "schedule_for_d", SuspectD)


@checks("28.5", "the schedule must expose SuspectH", points=5)
def schedule_exposes_h(program: Program) -> None:
    expect_exposed_by(program, "schedule_for_h", SuspectH)


@checks("28.6", "the schedule must expose SuspectI", points=6)
def schedule_exposes_i(program: Program) -> None:
    expect_exposed_by(program, "schedule_for_i", SuspectI)
