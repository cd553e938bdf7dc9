"""Public checks for exercises 15.7 and 15.8, and for 15.L."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from random import Random

from given_c_overload import (
    RETRY_ALLOWANCE,
    RETRY_RATIO,
    RETRY_WINDOW_MS,
    STABILIZATION_WINDOW_MS,
    TIMEOUT_MS,
    TOLERANCE,
    Metrics,
    Request,
    Response,
    Scale,
    request_outcomes,
)

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    checks,
    expect,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Program, trial

HPA = 'Kubernetes documentation, "Horizontal Pod Autoscaling"'
METASTABLE = "Bronson et al. 2021"

SOME_RETRIES = Requirement("a failed request is retried if the budget allows it", source=METASTABLE)

# -- 15.7 ------------------------------------------------------------------------------------------


class AutoscalerTest:
    """Feeds metrics to an autoscaler, and tracks the replica count that it must choose."""

    def __init__(self, program: Program, target: int = 100, low: int = 1, high: int = 20) -> None:
        settings = {"settings": (target, low, high)}
        self.node = node_harness(program, "Autoscaler", "autoscaler", peers=("metrics",), storage=settings)
        self.target, self.low, self.high = target, low, high
        self.replicas = 0
        self.expiries: dict[int, int] = {}  # when each recommended count leaves the window

    def step(self, total: int, after_ms: int = 15_000, silent: int = 0) -> None:
        """Report `total` requests per second, spread over all but `silent` of the replicas."""
        self.node.pass_ms(after_ms + 0.001)  # so that no recommendation is exactly one window old
        capacity, reporting = self.replicas * self.target, max(0, self.replicas - silent)
        total += abs(abs(total - capacity) - TOLERANCE * capacity) < 1e-6  # nor a load exactly on the limit
        loads = [(total + place) // reporting for place in range(reporting)]
        total, missing = sum(loads), [None] * (self.replicas - reporting)
        needed = -(-total // self.target)
        if abs(total - capacity) <= TOLERANCE * capacity or (missing and needed < self.replicas):
            needed = self.replicas
        needed = sorted((self.low, needed, self.high))[1]
        self.expiries[needed] = self.node.now_us + STABILIZATION_WINDOW_MS * 1000
        expected = max(count for count, expiry in self.expiries.items() if expiry > self.node.now_us)
        self.node.deliver("metrics", Metrics((*missing, *loads)))
        actual = self.node.sent_to("metrics", Scale).replicas
        expect(
            actual == expected,
            f"{self.replicas} replicas ({len(missing)} without metrics) have a total load of {total}, with a "
            f"target of {self.target} each and limits of {self.low} and {self.high}. "
            f"The correct recommendation is {needed}, and the highest correct one in the window is "
            f"{expected}, but you returned {actual}",
            rule=Requirement("the replica count is the highest recommendation in the window", source=HPA),
        )
        self.replicas = expected

    def wander(self, random: Random, steps: int) -> None:
        """Apply small and large changes in load, at irregular intervals."""
        for _ in range(steps):
            factor = random.choice((0, 0.3, 0.6, 0.88, 0.898, 0.902, 1.098, 1.102, 1.12, 1.6, 3))
            after_ms = random.choice((1_000, 15_000, 100_000, 140_000, 290_000))
            silent = random.choice((0, 0, 0, 0, 0, 1, 2, self.replicas))
            self.step(round(self.replicas * self.target * factor), after_ms, silent)


@checks("15.7", "the autoscaler scales up at once, and ignores small fluctuations", points=2, source=HPA)
def scales_up_at_once(program: Program) -> None:
    test = AutoscalerTest(program)
    for total in (0, 420, 540, 460, 560, 1_000, 1_080, 920, 9_000):
        test.step(total)
    test = AutoscalerTest(program, 40, 3, 30)
    for total in (0, 800, 736, 864, 700, 0, 5_000):
        test.step(total, 2 * STABILIZATION_WINDOW_MS)
    for total in (1_801, 1_799, 2_199, 2_201):  # just inside and outside the tolerance of 20 replicas
        test = AutoscalerTest(program, 100, 1, 40)
        for load in (0, 2_000, total):
            test.step(load, 2 * STABILIZATION_WINDOW_MS)


@checks(
    "15.7",
    "the autoscaler scales down only after the stabilization window, and with complete metrics",
    points=3,
    source=HPA,
)
def scales_down_slowly(program: Program) -> None:
    test = AutoscalerTest(program)
    for total in (0, 900, 200, 600, 200, 200, 200, 200, 200, 200, 800):
        test.step(total, 70_000)
    for total, silent in ((200, 1), (0, 8), (1_200, 2), (100, 0)):
        test.step(total, 2 * STABILIZATION_WINDOW_MS, silent)
    test.step(700)
    for _ in range(40):
        test.step(100, 5_000)
    test.step(100, 99_000)
    test.step(100, 2_000)
    for total, silent in ((0, 9), (200, 1), (880, 0), (900, 0)):  # keeping the count is a recommendation too
        test = AutoscalerTest(program, 100, 1, 9)
        test.step(0)
        test.step(900)
        test.step(total, 200_000, silent)
        test.step(200, 200_000)
        test.step(200, 200_000)
    AutoscalerTest(program, 70, 2, 12).wander(seeded_random(), trial().count(150))


# -- 15.8 ------------------------------------------------------------------------------------------


class BudgetTest:
    """Lets a client's requests succeed or time out, and checks every retry against the budget."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "BudgetedClient", "client", peers=("server",))
        self.requests: list[int] = []
        self.retries: list[int] = []

    def request(self, after_ms: float, failures: int) -> int:
        """Start a request whose first `failures` attempts time out, and return its number of retries."""
        return self.finish(self.start(after_ms), failures)

    def start(self, after_ms: float) -> Request:
        self.node.pass_ms(after_ms)
        self.node.fire("arrival")
        self.requests.append(self.node.now_us)
        request: Request = self.node.sent[-1][1]
        return request

    def finish(self, request: Request, failures: int) -> int:
        for retries in range(failures):
            sent = self.node.fire(("timeout", request.number, request.attempt))
            if not sent:
                return retries
            request = sent[0]
            self.expect_within_budget()
        self.node.deliver("server", Response(request.number, request.attempt))
        return failures

    def expect_within_budget(self) -> None:
        self.retries.append(self.node.now_us)
        start_us = self.node.now_us - RETRY_WINDOW_MS * 1000
        retries = len(self.retries) - bisect_right(self.retries, start_us)
        requests = len(self.requests) - bisect_left(self.requests, start_us)
        limit = RETRY_ALLOWANCE + RETRY_RATIO * requests
        expect(
            retries <= limit + 1e-6,
            f"the last {RETRY_WINDOW_MS} ms had {requests} first attempts and {retries} retries, "
            f"expected at most {limit:g} retries",
            rule=limits_retries,
        )

    def traffic(self, count: int, gap_ms: float, failures: int) -> None:
        for _ in range(count):
            self.request(gap_ms, failures)

    def burst(self, count: int, wait_ms: float) -> None:
        """Start `count` requests, and let them all time out after `wait_ms` without new requests."""
        requests = [self.start(1) for _ in range(count)]
        self.node.pass_ms(wait_ms)
        for request in requests:
            self.finish(request, 2)

    def expect_rare_retries(self, count: int, gap_ms: float) -> None:
        """After a window without failures, let every 20th request fail once, and expect its retry."""
        self.traffic(40, RETRY_WINDOW_MS / 39, 0)
        for number in range(1, count + 1):
            self.traffic(19, gap_ms, 0)
            expect(
                self.request(gap_ms, 1),
                f"only every 20th request fails, but retry {number} was refused",
                rule=allows_rare_retries,
            )


@checks("15.8", "retries stay within the budget", points=3, source=METASTABLE)
def limits_retries(program: Program) -> None:
    test = BudgetTest(program)
    test.traffic(60, 10, 2)
    expect(test.retries, "the first 60 requests timed out, and none was retried", rule=SOME_RETRIES)
    test.traffic(300, 100, 0)
    test.traffic(20, 100, 2)
    test.request(3 * RETRY_WINDOW_MS, 0)
    test.traffic(90, 300, 2)
    test = BudgetTest(program)
    test.request(RETRY_WINDOW_MS - 200, 0)
    test.traffic(40, 10, 2)
    test = BudgetTest(program)
    test.traffic(60, 1, 0)
    test.node.pass_ms(RETRY_WINDOW_MS - 150)
    test.burst(20, TIMEOUT_MS)  # the first 60 requests leave the window before these time out
    for wait_ms in (RETRY_WINDOW_MS - 500, 400):  # retries count for a whole window
        test.node.pass_ms(wait_ms)
        test.burst(10, 20)


@checks("15.8", "occasional failures are retried", points=2, source=METASTABLE)
def allows_rare_retries(program: Program) -> None:
    test = BudgetTest(program)
    for number in range(1, 6):
        expect(test.request(1, 1), f"a new client refused retry {number}, but must allow its first 5")
    test.traffic(120, 5, 2)
    test.expect_rare_retries(16, 10)


# -- 15.L ------------------------------------------------------------------------------------------

ONE_SERVER = System.of({"client": "BudgetedClient", "server": "QueueingServer"})
FOUR_REPLICAS = System.of(
    {"balancer": "EjectingBalancer"} | {f"r{n}": "QueueingServer" for n in (1, 2, 3, 4)}
)
LAN = Link(delay_ms=(1, 3))


def expect_success_rate(run: Simulation, start_ms: float, end_ms: float, rate: float, when: str) -> None:
    run.run(end_ms + 700)
    outcomes = [ok for time_ms, ok in request_outcomes(run.trace) if start_ms <= time_ms < end_ms]
    expect(
        outcomes and sum(outcomes) >= rate * len(outcomes),
        f"{when}, {sum(outcomes)} of {len(outcomes)} requests succeeded, expected at least {rate:.0%}",
    )


def expect_recovery(program: Program, pause_at_ms: float) -> None:
    """Pause the server for half a second, and expect goodput to recover."""

    def play(run: Simulation) -> None:
        end_ms = pause_at_ms + 500
        run.at(pause_at_ms, run.pause, "server").at(end_ms, run.resume, "server")
        expect_success_rate(run, end_ms + 8_000, end_ms + 9_000, 0.95, "8 s after the pause")
        expect(
            any(event.data.attempt > 1 for event in run.trace.of_kind("send")),
            "no request was retried",
            rule=SOME_RETRIES,
        )

    scenarios(program, ONE_SERVER, play, runs=1, link=LAN, needs=("pause",))


@checks("15.L", "goodput recovers after a pause", points=3, source=METASTABLE)
def recovers_from_overload(program: Program) -> None:
    expect_recovery(program, 2_000)


@checks(
    "15.L",
    "a crashed replica fails few requests, and gets traffic again after its restart",
    points=3,
    source='Envoy documentation, "Outlier detection"',
)
def routes_around_a_crash(program: Program) -> None:
    def play(run: Simulation) -> None:
        run.at(100, run.crash, "r2").at(4_500, run.restart, "r2")
        expect_success_rate(run, 2_000, 4_500, 0.95, "while r2 was down")
        run.run(11_000)
        served = sum(event.node == "r2" for event in run.trace.of_kind("send"))
        expect(served >= 10, f"r2 restarted 6.5 s ago, but has served only {served} requests")

    scenarios(program, FOUR_REPLICAS, play, runs=1, link=LAN, needs=("restart",))
