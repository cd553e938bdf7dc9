"""Public checks for lab 22b. They use scripted responses and a simulated Redis, so they need no server."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from given import percentile
from given_b_faults import (
    LOST_WRITES_WANTED,
    SETTINGS,
    Fault,
    Prediction,
    Response,
    heal,
    lost_writes,
    partition,
    schedule_error,
    surviving_keys,
)
from given_b_redis_model import simulate_redis

from labkit import Requirement, checks, expect
from labkit.testing import Program

STORES = ("etcd", "redis", "postgresql")
REDIS_DOCS = "Redis documentation, replication and WAIT"

OUTCOME_RULES = {
    "ok": Requirement('a request that was fully acknowledged is "ok"'),
    "fail": Requirement('an unsuccessful request that cannot have taken effect is "fail"'),
    "info": Requirement('an unacknowledged write that may have taken effect is "info"'),
}
VALID_PREDICTION = Requirement("durability_setting returns a Prediction for one of SETTINGS")


def expect_outcome(program: Program, expected: str, store: str, is_write: bool = True, **fields: Any) -> None:
    response = Response(store, is_write, **fields)
    outcome = program.call("classify_outcome", response)
    details = "".join(f", {name}={value!r}" for name, value in fields.items())
    expect(
        outcome == expected,
        f"for a {'write' if is_write else 'read'} ({store}{details}), "
        f"your classify_outcome returned {outcome!r}, expected {expected!r}",
        rule=OUTCOME_RULES[expected],
    )


@checks("22.5", "a request without an error is ok", points=1)
def successes(program: Program) -> None:
    for store in STORES:
        for is_write in (True, False):
            expect_outcome(program, "ok", store, is_write, commit_sent=store == "postgresql")


@checks("22.5", "a write that may have taken effect is indeterminate", points=3)
def indeterminate_writes(program: Program) -> None:
    for error in ("timeout", "reset"):
        expect_outcome(program, "info", "etcd", network_error=error)
        expect_outcome(program, "info", "redis", network_error=error)
    for store, code in (
        ("etcd", "503"),
        ("etcd", "504"),
        ("etcd", "408"),
        ("redis", "UNBLOCKED"),
        ("redis", "ERR"),
    ):
        expect_outcome(program, "info", store, code=code)


@checks("22.5", "a write that was never sent or was rejected has failed", points=2)
def definite_failures(program: Program) -> None:
    for store in STORES:
        expect_outcome(program, "fail", store, network_error="refused")
    for store, code in (("etcd", "400"), ("redis", "READONLY"), ("redis", "NOREPLICAS")):
        expect_outcome(program, "fail", store, code=code)


@checks("22.5", "a read with any error has failed", points=2)
def failed_reads(program: Program) -> None:
    for store in STORES:
        for error in ("timeout", "reset"):
            expect_outcome(
                program, "fail", store, False, network_error=error, commit_sent=store == "postgresql"
            )
        expect_outcome(program, "fail", store, False, network_error="refused")
    expect_outcome(program, "fail", "etcd", False, code="503")
    expect_outcome(program, "fail", "postgresql", False, code="57P01", commit_sent=True)


@checks("22.5", "a transaction can be indeterminate only once COMMIT has been sent", points=2)
def transactions(program: Program) -> None:
    for commit_sent, outcome in ((False, "fail"), (True, "info")):
        for error in ("timeout", "reset"):
            expect_outcome(program, outcome, "postgresql", network_error=error, commit_sent=commit_sent)
        for code in ("57P01", "40003"):
            expect_outcome(program, outcome, "postgresql", code=code, commit_sent=commit_sent)
        for code in ("40001", "40P01"):
            expect_outcome(program, "fail", "postgresql", code=code, commit_sent=commit_sent)


@checks("22.5", "a write that WAIT found on too few replicas is indeterminate", points=2, source=REDIS_DOCS)
def wait_results(program: Program) -> None:
    for wanted, acked, outcome in ((1, 0, "info"), (2, 1, "info"), (1, 1, "ok"), (1, 2, "ok")):
        expect_outcome(program, outcome, "redis", replicas_wanted=wanted, replicas_acked=acked)
    expect_outcome(program, "fail", "redis", code="READONLY", replicas_wanted=1)
    expect_outcome(program, "fail", "redis", network_error="refused", replicas_wanted=1)


def losing_schedule(program: Program) -> Sequence[Fault]:
    """Return the learner's schedule, if it is valid and loses enough writes with the default settings."""
    schedule: Sequence[Fault] = program.call("fault_schedule")
    expect(
        not schedule_error(schedule),
        schedule_error(schedule),
        look_at="fault_schedule",
        rule=Requirement("the fault schedule is valid"),
    )
    lost = len(lost_writes(simulate_redis(schedule)))
    expect(
        lost >= LOST_WRITES_WANTED,
        f"the schedule lost {lost} acknowledged writes; it must lose at least {LOST_WRITES_WANTED}",
        look_at="fault_schedule: which server acknowledges writes that the final primary never receives?",
        rule=loses_acknowledged_writes,
    )
    return schedule


@checks("22.6", "the schedule makes Redis lose acknowledged writes", points=4, source=REDIS_DOCS)
def loses_acknowledged_writes(program: Program) -> None:
    losing_schedule(program)


@VALID_PREDICTION
def valid_prediction(program: Program) -> Prediction:
    prediction: Prediction = program.call("durability_setting")
    expect(isinstance(prediction, Prediction), f"expected a Prediction, but got {prediction!r}")
    expect(prediction.setting in SETTINGS, f"{prediction.setting!r} is not one of {SETTINGS}")
    return prediction


@checks("22.7", "with the setting, your schedule loses no acknowledged write", points=2, source=REDIS_DOCS)
def setting_prevents_loss(program: Program) -> None:
    setting = valid_prediction(program).setting
    lost = len(lost_writes(simulate_redis(losing_schedule(program), setting)))
    expect(not lost, f"with {setting}, {lost} acknowledged writes were still lost")


@checks("22.7", "the predictions about the setting are correct", points=2, source=REDIS_DOCS)
def predictions_hold(program: Program) -> None:
    prediction = valid_prediction(program)
    default_ms, latency_ms = (
        percentile(
            ((op.end_ms or 0) - op.start_ms for op in simulate_redis((), setting) if op.f == "put"), 50
        )
        for setting in (None, prediction.setting)
    )
    expect(
        prediction.slower_without_faults == (latency_ms > default_ms),
        f"slower_without_faults is wrong: a write took {latency_ms:g} ms, and {default_ms:g} ms by default",
    )
    ops = simulate_redis([partition(100), heal(2_000)], prediction.setting)
    writes = [op for op in ops if op.f == "put" and 150 < op.start_ms < 1_700]
    acknowledged = sum(op.outcome == "ok" for op in writes)
    expect(
        prediction.acknowledges_without_replica == bool(acknowledged),
        f"acknowledges_without_replica is wrong: {acknowledged} writes were acknowledged during a partition",
    )
    survivors = len(surviving_keys(ops) & {op.key for op in writes if op.outcome != "ok"})
    expect(
        prediction.unacknowledged_writes_can_survive == bool(survivors),
        f"unacknowledged_writes_can_survive is wrong: the final reads found {survivors} such writes",
    )
