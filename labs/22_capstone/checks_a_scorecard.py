"""The measurements behind the checks and the leaderboard of lab 22a. They do not use exercise 22.1."""

from __future__ import annotations

import math
from collections import defaultdict
from typing import NamedTuple

from given import SLO, check_menu, check_orders, percentile
from given_a_world import Report

from labkit.testing import STORM


class Indicator(NamedTuple):
    """One SLI of a run, in the region where it was worst."""

    objective: str
    name: str
    value: float
    limit: float
    region: str

    @property
    def margin(self) -> float:
        """The unused fraction of the limit. It is negative if the objective was missed."""
        return 1 - self.value / self.limit

    def __str__(self) -> str:
        return f"{self.name} in {self.region}: {self.value:.1f} (limit: {self.limit:g})"


def indicators(report: Report) -> list[Indicator]:
    """Return the performance SLIs of a run. For all of them, lower is better."""
    samples: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for op in report.history:
        overlapping = [incident for incident in report.incidents if incident.overlaps(op)]
        is_young = op.end_ms is None and report.now_ms - op.start_ms < SLO.deadline_ms
        if is_young or any(op.region in incident.partitioned for incident in overlapping):
            continue
        latency = op.end_ms - op.start_ms if op.end_ms is not None and op.outcome == "ok" else math.inf
        samples["all"][op.region].append(latency)
        if not overlapping and (op.f == "get" or op.key.startswith("order:")):
            samples[op.key.partition(":")[0]][op.region].append(latency)

    def worst(kind: str, p: int) -> tuple[float, str]:
        by_region = [(percentile(values, p), region) for region, values in samples[kind].items()]
        return max(by_region, default=(0, "all regions"))

    late = [
        (100 * sum(latency > SLO.deadline_ms for latency in values) / len(values), region)
        for region, values in samples["all"].items()
    ]
    cost = math.inf if is_storm(report) else report.messages / max(1, len(report.history))
    measured = (
        (
            "availability",
            "missed deadlines (%)",
            max(late, default=(0, "all regions")),
            round(100 - 100 * SLO.availability, 6),
        ),
        ("order_latency", "order p50 (ms)", worst("order", 50), SLO.order_p50_ms),
        ("order_latency", "order p99 (ms)", worst("order", 99), SLO.order_p99_ms),
        ("menu_latency", "menu p50 (ms)", worst("menu", 50), SLO.menu_p50_ms),
        ("cost", "messages per operation", (cost, "all regions"), SLO.messages_per_operation),
    )
    return [
        Indicator(objective, name, value, limit, region)
        for objective, name, (value, region), limit in measured
    ]


def is_storm(report: Report) -> bool:
    """Was the run stopped because it sent too many messages?"""
    return report.violation is not None and report.violation.rule == STORM


def safety_violations(report: Report) -> dict[str, str]:
    """Return the consistency objectives that a run missed, each with the evidence."""
    judgements = {
        "order_consistency": check_orders(report.history),
        "menu_staleness": check_menu(report.history),
    }
    found = {name: judgement.reason for name, judgement in judgements.items() if judgement.verdict != "ok"}
    if report.violation is not None and not is_storm(report):
        found["order_consistency"] = f"the run stopped at {report.now_ms:.0f} ms: {report.violation.what}"
    return found


def missed_objectives(report: Report) -> dict[str, str]:
    """Return all the objectives that a run missed, each with the evidence."""
    return safety_violations(report) | {
        one.objective: str(one) for one in indicators(report) if one.margin < 0
    }
