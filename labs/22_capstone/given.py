"""Given code for lab 22: the SLO, the operations that it is measured on, and the consistency checkers."""

from __future__ import annotations

import math  # noqa: F401 (answers get it through `from given import *`)
from collections.abc import Iterable

from labkit import History, KeyValue, check_linearizable, message
from labkit.consistency import Judgement, check_bounded_staleness

CONTINENTS = {
    "Africa": ("South Africa North",),
    "Asia": (
        "Central India",
        "East Asia",
        "Japan East",
        "Korea Central",
        "Qatar Central",
        "Southeast Asia",
        "UAE North",
    ),
    "Australia": ("Australia East",),
    "Europe": (
        "France Central",
        "Germany West Central",
        "Italy North",
        "North Europe",
        "Norway East",
        "Sweden Central",
        "Switzerland North",
        "UK South",
        "West Europe",
    ),
    "North America": ("Canada Central", "Central US", "East US", "South Central US", "West US"),
    "South America": ("Brazil South",),
}
CONTINENT_OF = {region: continent for continent, regions in CONTINENTS.items() for region in regions}
CLIENT_REGIONS = ("West Europe", "East US", "Brazil South", "Japan East", "Southeast Asia")

OBJECTIVES = ("availability", "order_latency", "menu_latency", "order_consistency", "menu_staleness")
"""The objectives that can be evaluated from a client history. The sixth, cost, needs the servers' traffic."""

CHECKER_BUDGET = 5_000
"""The number of states that the linearizability checker may explore before it answers "unknown"."""


@message
class ServiceLevelObjective:
    """The thresholds of the SLO. Times are in milliseconds."""

    availability: float
    deadline_ms: float
    order_p50_ms: float
    order_p99_ms: float
    menu_p50_ms: float
    staleness_ms: float
    messages_per_operation: float


SLO = ServiceLevelObjective(
    availability=0.95,
    deadline_ms=2_000,
    order_p50_ms=350,
    order_p99_ms=1_000,
    menu_p50_ms=100,
    staleness_ms=5_000,
    messages_per_operation=15,
)


@message
class Op:
    """One operation, as its client saw it.

    `f` is "get" or "put", and `key` starts with "order:" or "menu:".
    `outcome` is "ok", "fail" (it had no effect) or "info" (unknown).
    `end_ms` is when the client got its response or gave up. For an
    operation that is still pending, it is None and `outcome` is "info".
    """

    client: str
    region: str
    f: str
    key: str
    value: str | None
    result: str | None
    outcome: str
    start_ms: float
    end_ms: float | None


@message
class Incident:
    """A fault, including the time that the store is allowed for recovery.

    `partitioned` lists the client regions that the fault cut off, if any.
    """

    description: str
    start_ms: float
    end_ms: float
    partitioned: tuple[str, ...] = ()

    def overlaps(self, op: Op) -> bool:
        """Is this incident active between op's start and its deadline?"""
        return self.start_ms - SLO.deadline_ms < op.start_ms < self.end_ms


def percentile(values: Iterable[float], p: int) -> float:
    """Return the p-th percentile by the nearest-rank method, or 0 if there are no values."""
    from labkit.figures import charts

    return charts.percentile(list(values) or [0], p)


def to_history(ops: Iterable[Op]) -> History:
    """Convert operations to the History that the kit's checkers and figures take."""
    listed = list(ops)
    events = [(op.start_ms, False, index) for index, op in enumerate(listed)]
    events += [(op.end_ms, True, index) for index, op in enumerate(listed) if op.end_ms is not None]
    history, ids = History(), dict[int, int]()
    for time_ms, is_response, index in sorted(events):  # a tie counts as an overlap
        op, time_us = listed[index], round(time_ms * 1000)
        if not is_response:
            ids[index] = history.invoke(op.client, op.f, op.key, op.value, time_us=time_us).id
        elif op.outcome == "ok":
            history.ok(ids[index], op.result, time_us=time_us)
        elif op.outcome == "fail":
            history.fail(ids[index], time_us=time_us)
        else:
            history.info(ids[index], time_us=time_us)
    return history


def check_orders(ops: Iterable[Op]) -> Judgement:
    """Check that the operations on order:* are linearizable. Ignores other keys."""
    orders = to_history(op for op in ops if op.key.startswith("order:"))
    return check_linearizable(orders, KeyValue(), budget=CHECKER_BUDGET)


def check_menu(ops: Iterable[Op]) -> Judgement:
    """Check that no read of menu:* was staler than the SLO allows. Ignores other keys."""
    menu = to_history(op for op in ops if op.key.startswith("menu:"))
    return check_bounded_staleness(menu, ms=SLO.staleness_ms)
