"""Given code for exercise 20.7: load balancers, and a queueing model with periodic load reports."""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Callable, Sequence

from labkit import unwritten

Router = Callable[[tuple[int, ...], int, int], Sequence[int]]
"""Maps (reported loads, number of requests, seed) to a server for each request."""


class RandomBalancer:
    """The static baseline: it ignores the load reports."""

    def __init__(self, rng: random.Random) -> None:
        self.random = rng

    def pick_server(self, loads: tuple[int, ...]) -> int:
        return self.random.randrange(len(loads))

    @classmethod
    def route(cls, loads: tuple[int, ...], requests: int, seed: int) -> list[int]:
        """Route each request through a new balancer, as if there were many independent ones."""
        rng = random.Random(seed)
        picks = [cls(rng).pick_server(loads) for _ in range(requests)]
        for pick in picks:
            if type(pick) is not int or not 0 <= pick < len(loads):
                raise ValueError(
                    f"pick_server({loads}) returned {pick!r}; return an index from 0 to {len(loads) - 1}"
                )
        return picks


class LeastLoadedBalancer(RandomBalancer):
    """Picks a server with the shortest reported queue."""

    def pick_server(self, loads: tuple[int, ...]) -> int:
        least = min(loads)
        best = [i for i, load in enumerate(loads) if load == least]
        return self.random.choice(best)


class LoadBalancer(RandomBalancer):
    """Your load balancer."""

    pick_server = unwritten("20.7")


def route_requests(loads: tuple[int, ...], requests: int, seed: int) -> list[int]:
    """The Router of LoadBalancer, as a function that checks can call."""
    return LoadBalancer.route(loads, requests, seed)


def simulate_routing(
    router: Router,
    report_interval: float,
    seed: object = 0,
    *,
    speeds: Sequence[float] = (1,) * 10,
    utilization: float = 0.85,
    requests: int = 20_000,
) -> list[float]:
    """Return the sorted latencies of about `requests` Poisson arrivals at servers with FIFO queues.

    The unit of time is the mean service time, which is uniform between 0.5 and 1.5.
    """
    rng, rate = random.Random(f"routing {seed}"), utilization * sum(speeds)
    queues: list[deque[float]] = [deque() for _ in speeds]  # the finish times of queued requests
    latencies: list[float] = []
    report_time, arrival = 0.0, rng.expovariate(rate)
    while len(latencies) < requests:
        for queue in queues:
            while queue and queue[0] <= report_time:
                queue.popleft()
        report_time += report_interval
        batch = []
        while arrival < report_time:
            batch.append(arrival)
            arrival += rng.expovariate(rate)
        picks = router(tuple(map(len, queues)), len(batch), rng.getrandbits(32)) if batch else ()
        for time, server in zip(batch, picks, strict=True):
            queue = queues[server]
            queue.append(max(time, queue[-1] if queue else 0) + (0.5 + rng.random()) / speeds[server])
            latencies.append(queue[-1] - time)
    return sorted(latencies)


def p99(sorted_latencies: Sequence[float]) -> float:
    """Return the 99th percentile, by the nearest-rank method."""
    from labkit.figures import percentile

    return percentile(sorted_latencies, 99)
