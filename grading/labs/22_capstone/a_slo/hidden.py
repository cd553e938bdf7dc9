"""Hidden checks for lab 22a: random cases of the same requirements."""

from __future__ import annotations

from checks import NOW_MS, expect_missed, healthy, ops, stale_read
from checks_a_store import STATES, Leadership, Replica
from given import CLIENT_REGIONS, Incident, Op

from labkit import checks, expect, seeded_random
from labkit.testing import Program, trial


@checks("22.1", "exactly the planted violations are found in random histories", points=3)
def planted_violations(program: Program) -> None:
    chance = seeded_random()
    for _ in range(trial().count(60)):
        first, second, third = chance.sample(CLIENT_REGIONS, 3)
        incidents = [
            Incident("crash", 38_000, 46_000),
            Incident("partition", 40_000, 50_000, (first, second)),
            Incident("partition", 60_000, 70_000, (third,)),
        ]
        chance.shuffle(incidents)
        history = healthy(count=1) + ops(5, None, region=third, start_ms=NOW_MS - chance.randrange(2_000))
        history += ops(5, None, region=second, start_ms=chance.randrange(38_001, 50_000))
        history += ops(5, 1_900, region=first, start_ms=chance.randrange(58_001, 70_000))
        region = chance.choice(CLIENT_REGIONS)
        plants: dict[str, list[Op]] = {
            "availability": ops(2, 9, region=first, outcome=chance.choice(("fail", "info")), start_ms=65_000),
            "order_latency": ops(
                1, chance.randrange(1_001, 2_001), "order put", region=region, start_ms=80_000
            ),
            "menu_latency": ops(2, chance.randrange(101, 2_001), "menu get", region=region, start_ms=52_000),
            "order_consistency": stale_read("order:a", 5, region, at_ms=42_000),
            "menu_staleness": stale_read("menu:a", 6_000, region, at_ms=42_000),
        }
        missed = [name for name in plants if chance.random() < 0.4]
        history += [op for name in missed for op in plants[name]]
        expect_missed(
            program, f"a history that violates {', '.join(missed) or 'nothing'}", history, missed, incidents
        )


@checks("22.3", "leadership follows random shifts and ignores random bursts", points=3)
def random_load(program: Program) -> None:
    chance = seeded_random()
    for size in (3, 5, 7):
        cluster = Leadership(program, size, f"n{chance.randint(1, size)}")
        for _ in range(trial().count(12)):
            busiest, scale = chance.randrange(size), chance.choice((1, 10, 1_000))
            is_sustained, before = chance.random() < 0.5, len(cluster.transfers)
            expected = [id for id in [cluster.replicas[busiest]] if is_sustained and id != cluster.leader]
            for _ in range(12 if is_sustained else chance.randint(1, 3)):
                counts = [0 if n == busiest else chance.randint(0, 4 * scale) for n in range(size)]
                counts[busiest] = max(1, (3 * sum(counts) + 1) // 2) * chance.choice((1, 1, 20))
                cluster.feed(counts)
            for _ in range(chance.randint(12, 15)):
                cluster.feed([chance.randint(3 * scale, 4 * scale) for _ in range(size)])
            load = "a minute" if is_sustained else "a burst"
            moves = cluster.transfers[before:]
            expect(
                moves == expected,
                f"{load} of load at n{busiest + 1} moved leadership to {moves}, not {expected}",
            )


@checks("22.4", "a replica decides correctly for random bounds, skews and safe times", points=3)
def random_reads(program: Program) -> None:
    chance, replica = seeded_random(), Replica(program)
    for _ in range(trial().count(200)):
        bound = chance.choice((800, 5_000, 40_000))
        skew = chance.randrange(bound // 4)
        age = chance.choice(
            (None, chance.randint(-skew, bound // 2), chance.randint(bound // 2, bound + skew))
        )
        key = chance.choice(("menu:today", "menu:drinks", "menu:none", "order:1"))
        locally: bool | None = False
        if age is not None and key != "order:1" and age + skew <= bound:
            locally = True if 2 * age <= bound else None
        replica.expect_read(locally, age, key, state=chance.choice(STATES), bound_ms=bound, skew_ms=skew)
