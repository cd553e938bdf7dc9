"""The tests of ``check("26.3", on="ray")`` and ``check("26.5", on="ray")``."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from checks.driver import ADMIN, system_of
from checks.histories import judge_store
from checks.limits import CONTENTION_MS, PROGRESS_MS, SETTLING_MS_PER_CONFIG
from checks.monitor import Monitor
from labkit import System, Violation
from labkit.testing import ClusterTest

Call = tuple[str, Any, Any]

CLIENTS = ("c1", "c2")
OPERATIONS = 300
KEYS = ("x0", "x9", "x4")
CHANGES = (("join", "g1"), ("join", "g2"), ("leave", "g1"), ("join", "g1"), ("leave", "g2"), ("join", "g2"))
QUERIES_PER_CHANGE = 9
"""The administrator's queries spread its changes over the time of the faults."""
SETTLING_MS = 2 * PROGRESS_MS + len(CHANGES) * SETTLING_MS_PER_CONFIG
"""The time for the administrator's remaining commands, and then for the last configuration to settle."""


def judge(run: Any) -> Violation | None:
    return Monitor(run).scan() or judge_store(run)


def system(operation: Callable[[int, str], Call]) -> System:
    """Return a system whose shards move between a group of three and a group of one.

    `operation` gets the number of a client's operation, and a unique value that it may append.
    """
    queries = [("query", None, None)] * QUERIES_PER_CHANGE
    workload = {ADMIN: tuple(call for f, group in CHANGES for call in [(f, None, (group,)), *queries])}
    for client in CLIENTS:
        workload[client] = tuple(operation(turn, f"{client}.{turn} ") for turn in range(OPERATIONS))
    return replace(system_of((3, 1), 1, CLIENTS), workload=tuple(workload.items()), gap_ms=100)


def single_key_operation(turn: int, value: str) -> Call:
    key = KEYS[turn % len(KEYS)]
    return ("get", key, None) if turn % 2 else ("append", key, value)


def transaction(turn: int, value: str) -> Call:
    keys = KEYS[turn % len(KEYS)], KEYS[(turn + 1) % len(KEYS)]
    return "txn", None, tuple(("get", key, None) if turn % 2 else ("append", key, value) for key in keys)


def no_transaction(run: Any, since_ms: float) -> str:
    """Under contention, one client may starve while the other makes progress."""
    completed = (one for one in run.history if one.client in CLIENTS and one.outcome == "ok")
    return (
        "" if any(one.invoked_us > since_ms * 1000 for one in completed) else "no new transaction completed"
    )


MIGRATION = ClusterTest(
    "26.3",
    lambda: system(single_key_operation),
    judge,
    within_ms=SETTLING_MS + PROGRESS_MS,
)
TRANSACTIONS = ClusterTest(
    "26.5",
    lambda: system(transaction),
    judge,
    unrecovered=no_transaction,
    within_ms=SETTLING_MS + (len(CLIENTS) + 1) * CONTENTION_MS,  # the pending transactions, and a new one
)
