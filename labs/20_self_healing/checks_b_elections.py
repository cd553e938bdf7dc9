"""Public checks for exercise 20.5. Every simulation also checks Election Safety."""

from __future__ import annotations

from collections.abc import Sequence

from given_b_elections import (
    MAX_TIMEOUT_MS,
    MIN_TIMEOUT_MS,
    RTT_SAMPLES,
    AppendEntries,
    FixedTimeoutRaft,
    Pong,
    election_count,
    failover_ms,
)

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Program

TIMING = "Ongaro & Ousterhout 2014, section 5.6"


class Follower:
    """A follower that measures RTTs, and restarts its election timer on a heartbeat."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "AdaptiveRaft", "n1", peers=("n2", "n3"))
        self.node.pass_ms(100_000)
        self.rtts: list[float] = []

    def expect_timeout_after(self, rtts: Sequence[float]) -> None:
        """Deliver pongs with these RTTs, then a heartbeat, and check the election timer."""
        for rtt in rtts:
            self.node.deliver("n2", Pong(100_000.0 - rtt))
        self.rtts = [*self.rtts, *rtts][-RTT_SAMPLES:]
        self.node.deliver("n2", AppendEntries(1))
        got = self.node.timers["election"][0] / 1_000
        kept = [round(rtt, 3) for rtt in self.node.observe()["rtts"]]
        expect_equal(
            kept,
            self.rtts,
            "election_timeout_ms modified self.rtts",
            look_at="operations that change a list in place, such as sort and remove",
            rule=Requirement("election_timeout_ms does not modify self.rtts"),
        )
        plausible = sorted(self.rtts)[1:-1] if len(self.rtts) >= 5 else sorted(self.rtts) or [0]
        low, high = (
            sorted((MIN_TIMEOUT_MS, 10 * rtt, MAX_TIMEOUT_MS))[1] for rtt in (plausible[0], plausible[-1])
        )
        wanted = f"{low:g}" if low == high else f"between {low:g} and {high:g}"
        expect(
            max(MIN_TIMEOUT_MS, low - 1) <= got <= min(MAX_TIMEOUT_MS, high + 1),
            f"with RTTs of {self.rtts} ms, the timeout is {got:g} ms, expected {wanted}",
            rule=Requirement("the timeout is ten times the typical RTT, within its limits", source=TIMING),
        )


@checks("20.5", "the timeout is ten RTTs, within its limits", points=2, source=TIMING)
def follows_the_rtt(program: Program) -> None:
    for rtts in ([], [2], [40], [14, 14], [16] * 3, [120] * 4, [490] * 5, [900] * 6, [16.7], [40.4] * 5):
        Follower(program).expect_timeout_after(rtts)
    for rtt in (0, MIN_TIMEOUT_MS, MAX_TIMEOUT_MS, 6_000, 60_000):  # the limits do not apply to the samples
        for count in (1, RTT_SAMPLES):
            Follower(program).expect_timeout_after([rtt] * count)


@checks("20.5", "a single outlier does not move the timeout", points=2)
def ignores_one_outlier(program: Program) -> None:
    for usual, outlier in ((4, 600), (40, 2_000), (300, 2)):
        for count, position in ((5, 4), (5, 0), (5, 2), (10, 9), (10, 5)):
            Follower(program).expect_timeout_after(
                [outlier if i == position else usual for i in range(count)]
            )
    rng = seeded_random()
    for count in range(5, RTT_SAMPLES + 1):
        for outlier in (2, 100, 2_000):
            rtts = [round(rng.uniform(80, 81), 1) for _ in range(count - 1)]
            rtts.insert(rng.randrange(count), outlier)
            Follower(program).expect_timeout_after(rtts)


@checks("20.5", "the timeout rises and falls with the network's latency", points=1)
def adapts_in_both_directions(program: Program) -> None:
    follower = Follower(program)
    for rtt in (20, 400, 30):
        follower.expect_timeout_after([rtt] * 5)
        follower.expect_timeout_after([rtt] * 5)


def static_twin(run: Simulation, link: Link) -> Simulation:
    """Return a new simulation with the same seed and links, and with the fixed timeout."""
    system = System.of(run.system.node_ids, "FixedTimeoutRaft")
    return Simulation(FixedTimeoutRaft, system, seed=run.seed, link=link)


@checks("20.5", "on fast links, failover is as quick as with the fixed timeout", points=1, fixed_seed=True)
def fails_over_quickly(program: Program) -> None:
    link = Link(delay_ms=(1, 5))

    def play(run: Simulation) -> None:
        adaptive, fixed = failover_ms(run), failover_ms(static_twin(run, link))
        expect(
            adaptive <= 1.2 * fixed,
            f"failover took {adaptive:g} ms, more than 1.2 times the {fixed:g} ms of the fixed timeout",
            look_at="the timeout for small RTTs",
        )

    scenarios(program, System.of(3, "AdaptiveRaft"), play, runs=4, link=link)


@checks(
    "20.5",
    "on slow links, there are a tenth as many elections as with the fixed timeout",
    points=2,
    source=TIMING,
    fixed_seed=True,
)
def avoids_spurious_elections(program: Program) -> None:
    link = Link(delay_ms=(150, 250))

    def elections(run: Simulation) -> int:
        during_warm_up = election_count(run.run(2_000))
        return election_count(run.run(12_000)) - during_warm_up

    def play(run: Simulation) -> None:
        adaptive, fixed = elections(run), elections(static_twin(run, link))
        expect(
            10 * adaptive <= fixed,
            f"with delays of 150 to 250 ms, the nodes started {adaptive} elections from second 2 to "
            f"second 12; with the fixed timeout, they started {fixed}",
            look_at="the timeout for large RTTs",
        )

    scenarios(program, System.of(3, "AdaptiveRaft"), play, runs=3, link=link)
