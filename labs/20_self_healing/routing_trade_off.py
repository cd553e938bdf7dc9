"""Where a load balancer lands between tail latency with fresh reports and with stale ones."""

from __future__ import annotations

import random
from functools import cache, partial
from typing import Any, NamedTuple

from given_c_routing import Router, p99, simulate_routing

from labkit.figures import BAND, FAINT, INK, VIOLATION, enable, finished


class Tails(NamedTuple):
    """The p99 with reports every 0.5 service times, and with reports every 10."""

    fresh: float
    stale: float


LIMITS, GOALS = Tails(9, 16), Tails(4.5, 10)


def measure(router: Router) -> Tails:
    """Run the same two simulations as the checks of exercise 20.7."""
    return Tails(p99(simulate_routing(router, 0.5)), p99(simulate_routing(router, 10, requests=60_000)))


def goals_reached(tails: Tails) -> list[str]:
    """Return the goals that a balancer reaches while it stays within both limits."""
    if tails.fresh > LIMITS.fresh or tails.stale > LIMITS.stale:
        return []
    return [name for name, own, goal in zip(Tails._fields, tails, GOALS, strict=True) if own <= goal]


def _route_by_rank(greed: float, loads: tuple[int, ...], requests: int, seed: int) -> list[int]:
    ranked = sorted(loads, reverse=True)
    ranks = [(ranked.index(load), ranked.count(load)) for load in loads]
    weights = [((worse + tied) ** greed - worse**greed) / tied for worse, tied in ranks]
    return random.Random(seed).choices(range(len(loads)), weights, k=requests)


@cache
def benchmarks() -> tuple[Tails, ...]:
    """Measure a family of balancers, from one that ignores the reports to a very greedy one."""
    return tuple(measure(partial(_route_by_rank, greed)) for greed in (1, 1.15, 1.5, 1.9, 2.5, 4))


def chart(own: Tails) -> Any:
    """Draw your balancer among the benchmarks, with the limits shaded and the goals dotted."""
    alt, curve = enable(), benchmarks()
    names = {0: "random", len(curve) - 1: "very greedy"}
    rows = [{"name": names.get(n, ""), **tails._asdict(), "order": n} for n, tails in enumerate(curve)]
    yours = [{"name": "yours", **own._asdict()}]
    scale = {"type": "log", "nice": False}
    x = alt.X("fresh:Q", title="p99 with fresh reports (service times)", scale=scale | {"padding": 50})
    y = alt.Y("stale:Q", title="p99 with stale reports", scale=scale | {"padding": 25})
    x, y = x.axis(values=[4, 5, 6, 7, 9, 12, 16, 50, 100]), y.axis(values=[8, 10, 12, 16, 20, 50, 100])
    height = 260
    limits, goals = (alt.Chart({"values": [tails._asdict()]}) for tails in (LIMITS, GOALS))
    rule = goals.mark_rule(color=INK, strokeDash=[2, 3])
    layers = (
        limits.mark_rect(color=BAND, opacity=0.7).encode(x, y, x2=alt.value(0), y2=alt.value(height)),
        rule.encode(x),
        rule.encode(y),
        alt.Chart({"values": rows})
        .mark_line(color=FAINT, point={"color": FAINT})
        .encode(x, y, order="order:Q"),
        alt.Chart({"values": yours})
        .mark_point(shape="diamond", color=VIOLATION, size=140, filled=True, opacity=1)
        .encode(x, y),
        alt.Chart({"values": rows + yours}).mark_text(align="left", dx=16).encode(x, y, text="name:N"),
    )
    title = "Fresh against stale reports (shaded: within the limits; dotted: the goals)"
    return finished(alt.layer(*layers), yours + rows, title, height=height)
