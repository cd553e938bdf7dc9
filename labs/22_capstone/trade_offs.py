"""Where a deployment lands among the alternatives, for its placement and for its timeouts."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cache
from itertools import combinations
from typing import Any, NamedTuple

import pandas
from given import CLIENT_REGIONS, CONTINENT_OF, SLO
from given_a_store import DeploymentConfig
from given_a_world import config_error, round_trips_ms

from labkit.figures import BAND, FAINT, INK, VIOLATION, enable, finished


class Latencies(NamedTuple):
    """Latencies without faults, in ms: the slowest or the mean over the client regions."""

    slowest_order: float
    mean_order: float
    slowest_menu: float


GOALS = Latencies(slowest_order=300, mean_order=210, slowest_menu=40)
YOURS = {"shape": "diamond", "color": VIOLATION, "size": 140, "filled": True, "opacity": 1}


@cache
def _trips() -> dict[tuple[str, str], float]:
    return round_trips_ms(CONTINENT_OF)


def _latencies(replicas: Sequence[str], leader: str) -> Latencies:
    trips = _trips()
    commit_ms = sorted(trips[leader, replica] for replica in replicas)[len(replicas) // 2]
    orders = [trips[client, leader] + commit_ms for client in CLIENT_REGIONS]
    menus = [min(trips[client, replica] for replica in replicas) for client in CLIENT_REGIONS]
    return Latencies(max(orders), sum(orders) / len(orders), max(menus))


def estimate(config: DeploymentConfig) -> Latencies:
    """Compute a placement's latencies from the round-trip times. Raises ValueError if it is invalid."""
    if error := config_error(config):
        raise ValueError(error)
    return _latencies(config.replicas, config.preferred_leader)


def _survives_a_continent(replicas: Sequence[str]) -> bool:
    return len(replicas) == 5 and max(Counter(map(CONTINENT_OF.get, replicas)).values()) <= 2


def _is_within_slo(own: Latencies) -> bool:
    return own.slowest_order < SLO.order_p50_ms and own.slowest_menu < SLO.menu_p50_ms


@cache
def alternatives() -> tuple[Latencies, ...]:
    """Return the distinct latencies of all placements that survive a continent and are within the SLO."""
    nearby = [
        {one for one in CONTINENT_OF if _trips()[client, one] < SLO.menu_p50_ms} for client in CLIENT_REGIONS
    ]
    found = {
        _latencies(replicas, leader)
        for replicas in combinations(CONTINENT_OF, 5)
        if all(regions.intersection(replicas) for regions in nearby) and _survives_a_continent(replicas)
        for leader in replicas
    }
    return tuple(sorted(filter(_is_within_slo, found)))


def goals_reached(own: Latencies) -> list[str]:
    """Return the names of the latencies that are within their goals."""
    return [name for name, ms, goal in zip(Latencies._fields, own, GOALS, strict=True) if ms <= goal]


def verdict(config: DeploymentConfig) -> str:
    """Describe a placement's latencies, and the goal that it reaches or the requirement that it misses."""
    own = estimate(config)
    numbers = ", ".join(f"{name} {ms:.0f} ms" for name, ms in own._asdict().items())
    if not _survives_a_continent(config.replicas):
        return f"{numbers}\nYou need five replicas that keep a majority when any continent is lost."
    if not _is_within_slo(own):
        return f"{numbers}\nOrders must stay below {SLO.order_p50_ms} ms, menus below {SLO.menu_p50_ms} ms."
    return f"{numbers}\nGoal reached: {', '.join(goals_reached(own)) or 'none yet'}"


def placement_chart(config: DeploymentConfig) -> Any:
    """Draw your placement among all those within the SLO, with the goals dotted."""
    alt, own = enable(), estimate(config)
    others, goals, yours = (
        alt.Chart({"values": [one._asdict() for one in group]}) for group in (alternatives(), [GOALS], [own])
    )
    scale, rule = {"zero": False, "padding": 15}, goals.mark_rule(color=INK, strokeDash=[2, 3])
    x, panels = alt.X("slowest_order:Q", title="slowest_order (ms)", scale=scale), []
    for name in ("mean_order", "slowest_menu"):
        y = alt.Y(f"{name}:Q", title=f"{name} (ms)", scale=scale)
        dots = others.mark_circle(color=FAINT, size=18, opacity=1), yours.mark_point(**YOURS)
        layers = rule.encode(x), rule.encode(y), *(one.encode(x, y) for one in dots)
        panels.append(alt.layer(*layers, width=235, height=220))
    title = "Your placement (diamond), the others within the SLO, and the goals (dotted)"
    return finished(alt.hconcat(*panels), [own._asdict()], title)


def timeout_chart(records: Sequence[Mapping[str, Any]]) -> Any:
    """Draw the worst cost and availability of each "design", one of which is "yours"."""
    alt, cost, late = enable(), "messages per operation", "missed deadlines (%)"
    worst = pandas.DataFrame(records).groupby("design", sort=False)[[cost, late]].max()
    rows = worst.clip(upper=100).reset_index().to_dict("records")  # a message storm has an infinite cost
    x = alt.X(f"{cost}:Q", scale={"zero": False, "padding": 40})
    y, height = alt.Y(f"{late}:Q", scale={"padding": 20, "nice": False}), 240
    limits = alt.Chart({"values": [{cost: SLO.messages_per_operation, late: 100 - 100 * SLO.availability}]})
    others, yours = (
        alt.Chart({"values": [row for row in rows if (row["design"] == "yours") == is_own]}).encode(x, y)
        for is_own in (False, True)
    )
    chart = alt.layer(
        limits.mark_rect(color=BAND, opacity=0.7).encode(x, y, x2=alt.value(0), y2=alt.value(height)),
        others.mark_circle(color=FAINT, size=50, opacity=1),
        others.mark_text(align="left", dx=6, dy=-9, color=INK).encode(text="design:N"),
        yours.mark_point(**YOURS),
        yours.mark_text(align="right", dx=-10, color=INK).encode(text="design:N"),
    )
    return finished(chart, rows, "Availability against cost (shaded: within the SLO)", height=height)
