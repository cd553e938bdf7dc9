"""Lab 24, shared by all checks: measurements of a program's costs, and their limits."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from statistics import mean
from typing import NamedTuple

from given import VIEW_SERVICE, Ping

from checks.driver import RECOVERY_MS, WRITERS, Driver
from checks.monitor import largest_field, size_of
from labkit import Operation, expect
from labkit.testing import DATA, KIND, NODE, PEER

BUSY_CLIENTS = WRITERS[:3]


class Figures(dict[str, float]):
    """Measurements by name. `culprits` says, for some of them, what contributes the most."""

    def __init__(self, values: dict[str, float], culprits: dict[str, str] | None = None) -> None:
        super().__init__(values)
        self.culprits = culprits or {}


class Limit(NamedTuple):
    """The upper bound that a property sets on one figure."""

    property: str
    most: int
    look_at: str


LATENCY, FAILOVER = "mean latency of an operation (ms)", "time to fail over (ms)"
MESSAGES, BYTES = "replica messages per operation", "replica bytes per operation"
IDLE_MESSAGES, IDLE_BYTES = "replica messages per idle second", "replica bytes per idle second"
PING_GAP, PING_RATE = "longest time without a ping (ms)", "messages per second to the view service"
MEMORY = "size of a server's attributes (bytes)"
LIMITS = {
    PING_GAP: Limit(
        "1.3 (pings)", 150, "the ping timer: is it set again in every role, and never postponed?"
    ),
    PING_RATE: Limit("1.3 (pings)", 25, "which handlers send to the view service"),
    MEMORY: Limit(
        "1.4 (bounded memory)", 5_000, "what grows with every operation, and when it can be deleted"
    ),
    LATENCY: Limit("2.3 (cost of an operation)", 75, "which timer an operation waits for"),
    MESSAGES: Limit("2.3 (cost of an operation)", 6, "what is sent again although it was not lost"),
    BYTES: Limit("2.3 (cost of an operation)", 2_000, "what a message carries that its receiver already has"),
    IDLE_MESSAGES: Limit("2.4 (cost of being idle)", 50, "when retransmission stops"),
    IDLE_BYTES: Limit("2.4 (cost of being idle)", 5_000, "when retransmission stops"),
    FAILOVER: Limit("1.2 (progress)", RECOVERY_MS, "what a new primary waits for"),
}
RATES, RATE_TOLERANCE = (PING_RATE, IDLE_MESSAGES, IDLE_BYTES), 1.05
"""A rate is measured over a second or two, which can contain one round of messages more than its share."""


def expect_within_limits(figures: Figures) -> None:
    """Fail the check if a figure exceeds its limit."""
    for name, value in figures.items():
        limit = LIMITS[name]
        what = f"property {limit.property}: {name}: {round(value, 2):,}; the limit is {limit.most:,}"
        if name in figures.culprits:
            what += f"; {figures.culprits[name]}"
        expect(value <= limit.most * (RATE_TOLERANCE if name in RATES else 1), what, limit.look_at)


def ping_figures(driver: Driver, since_ms: float = 0) -> Figures:
    """The worst gap between pings in the run so far, and the highest rate of any server after `since_ms`."""
    latest: dict[str, int] = {}
    sent: Counter[str] = Counter()
    gaps = [0]
    for time_us, kind, node, peer, data, _ in driver.run.trace.rows:
        if node not in driver.servers:
            continue
        if kind == "start":
            latest[node] = time_us
        elif kind == "crash":
            gaps.append(time_us - latest.pop(node))
        elif kind == "send" and peer == VIEW_SERVICE:
            sent[node] += time_us >= since_ms * 1000
            if isinstance(data, Ping):
                gaps.append(time_us - latest[node])
                latest[node] = time_us
    gaps += [driver.run.now_us - time_us for time_us in latest.values()]
    seconds = max(1, (driver.run.now_ms - since_ms) / 1000)
    return Figures({PING_GAP: max(gaps) / 1000, PING_RATE: max(sent.values(), default=0) / seconds})


def _replica_traffic(driver: Driver, first_row: int, messages: str, size: str, per: int) -> Figures:
    """Measure the `messages` between replicas and their `size` from this row on, each divided by `per`."""
    counts: Counter[str] = Counter()
    sizes: Counter[str] = Counter()
    for row in driver.run.trace.rows[first_row:]:
        if row[KIND] == "send" and row[NODE] in driver.servers and row[PEER] in driver.servers:
            counts[type(row[DATA]).__name__] += 1
            sizes[type(row[DATA]).__name__] += size_of(row[DATA])
    culprits = {
        figure: f"{counts[name]:,} {name} messages make up {amount / amounts.total():.0%} of that"
        for figure, amounts in ((messages, counts), (size, sizes))
        for name, amount in amounts.most_common(1)
    }
    return Figures({messages: counts.total() / per, size: sizes.total() / per}, culprits)


def _latencies_ms(operations: Iterable[Operation]) -> list[float]:
    return [(op.returned_us - (op.invoked_us or 0)) / 1000 for op in operations if op.returned_us]


def busy_figures(driver: Driver) -> Figures:
    """Fill the store with 10 kB, and measure 180 operations of three clients."""
    for number in range(10):
        driver.invoke(BUSY_CLIENTS[number % 3], "put", f"large{number}", str(number) * 1_000)
    driver.expect_progress()
    first_row, first_operation, start_ms = len(driver.run.trace), driver.state.invoked, driver.run.now_ms
    for number in range(180):
        f, key = driver.random.choice(("put", "put", "get")), driver.random.choice("abcd")
        driver.invoke(BUSY_CLIENTS[number % 3], f, key, f"{number:0100}" if f == "put" else None)
    driver.expect_progress()
    traffic = _replica_traffic(driver, first_row, MESSAGES, BYTES, per=180)
    latency = mean(_latencies_ms(list(driver.run.history)[first_operation:]) or [0])
    return Figures(ping_figures(driver, start_ms) | {LATENCY: latency} | traffic, traffic.culprits)


def idle_figures(driver: Driver) -> Figures:
    """Wait for a second, and measure the next two."""
    driver.wait(1_000)
    first_row, start_ms = len(driver.run.trace), driver.run.now_ms
    driver.wait(2_000)
    traffic = _replica_traffic(driver, first_row, IDLE_MESSAGES, IDLE_BYTES, per=2)
    return Figures(ping_figures(driver, start_ms) | traffic, traffic.culprits)


def memory_figures(driver: Driver) -> Figures:
    """Run 1,200 operations on four small keys. Measure the largest server before and after duplicates."""
    copies = driver.hold(
        where=lambda a, b, _: a != VIEW_SERVICE and b in driver.servers and driver.random.chance(0.2),
        what="some messages to servers",
        copy=True,
    )
    for number in range(1_200):
        turn, client = divmod(number, 3)
        f = ("put", "get", "append", "get")[
            turn % 4
        ]  # a client appends only after it has overwritten the key
        driver.invoke(BUSY_CLIENTS[client], f, "abcd"[turn // 4 % 4], None if f == "get" else f"{number:010}")
    driver.expect_progress()
    copies.lift()
    driver.wait(1_000)
    after_workload = _largest_server(driver)
    driver.replay(copies)
    size, culprit = max(after_workload, _size_after_backlog(driver))
    return Figures({MEMORY: size}, {MEMORY: culprit})


def _largest_server(driver: Driver) -> tuple[int, str]:
    """The size of the largest server's attributes, and a description of the largest one."""
    states = [driver.run.handle(id).attributes() for id in driver.servers if driver.run.is_up(id)]
    return max(
        (size_of(tuple(state.items())), largest_field({name: size_of(state[name]) for name in state}))
        for state in states
    )


def _size_after_backlog(driver: Driver) -> tuple[int, str]:
    """Measure after a second, or later if the size is too high but falling as a queue drains."""
    driver.wait(0)
    size, _ = _largest_server(driver)
    while True:
        driver.wait(1_000)
        before = size
        size, culprit = _largest_server(driver)
        if size <= LIMITS[MEMORY].most or size >= before:
            return size, culprit


def failover_figures(driver: Driver) -> Figures:
    """Crash the primary, and measure how long the next operation takes."""
    driver.load(2)
    driver.recover()
    driver.fail_over()
    driver.calm()
    driver.invoke(WRITERS[0], "append", "x")
    driver.expect_progress()
    return Figures({FAILOVER: max(_latencies_ms(driver.run.history), default=0)})
