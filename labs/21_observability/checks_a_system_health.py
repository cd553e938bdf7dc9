"""Public checks for the store in lab 21a: small tables with one pitfall each, then generated months."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from checks import Result, Row, Table, analyse, model, variants
from given import DAY_S

from labkit import checks, seeded_random
from labkit.testing import Program

INTERVAL_S = 1800


def node_table(*rows: dict[str, Any]) -> Table:
    """Return a store_nodes table, with defaults for the columns that a row leaves out."""
    header = model("store_nodes").COLUMNS
    defaults = dict.fromkeys(header.split(","), 0) | {
        "node": "n1",
        "up": 1,
        "config": "v1",
        "state_hash": "aa",
    }
    return header, [tuple((defaults | row).values()) for row in rows]


def store_months(count: int) -> Iterator[tuple[str, Any, list[Any]]]:
    """Yield a description, the store and the incidents of months that differ in size and in incidents."""
    for number in variants(count):
        size = (5, 3, 5, 7, 3)[number % 5]
        diverged = min((2, 1, 0, 1)[number % 4], size // 2)
        seed = str(seeded_random(number).random())
        store, incidents = model("store_nodes").generate(
            seed, size, number % 3 != 1, (number + 2) % 3, diverged
        )
        yield f"in a generated month with {size} nodes", store, incidents


def nodes_of(store: Any) -> Table:
    return model("store_nodes").COLUMNS, store.nodes


# -- 21.1 ------------------------------------------------------------------------------------------


def tolerance_of(program: Program, case: str, intervals: Sequence[str], requests: Sequence[Row]) -> Result:
    """Each interval has a character per node: its `up`, or "-" for no row.

    A request row is (interval, requests, succeeded, p99).
    """
    nodes = node_table(
        *(
            {"time_s": INTERVAL_S * number, "node": "abcdefg"[place], "up": int(up)}
            for number, states in enumerate(intervals)
            for place, up in enumerate(states)
            if up != "-"
        )
    )
    rows: list[Row] = []
    for number, count, succeeded, p99 in requests:
        region = "asia" if rows and rows[-1][0] == INTERVAL_S * number else "europe"
        rows.append((INTERVAL_S * number, region, count, succeeded, 10, p99))
    return analyse(program, "fault_tolerance", case, nodes, (model("store_nodes").REQUEST_COLUMNS, rows))


@checks("21.1", "a node is down if it reports up = 0 or has no row", points=1)
def missing_rows_count_as_down(program: Program) -> None:
    requests = [(0, 100, 100, 30), (1, 100, 99, 40), (2, 100, 50, 50), (3, 100, 0, 60)]
    for case, intervals in (
        ("nodes report up = 0", ("111", "101", "001", "000")),
        ("nodes stop reporting, and the last interval has no node rows", ("111", "1-1", "-01", "---")),
        ("no interval has a row from every node", ("11-", "-11", "1--", "0--")),
    ):
        wanted = {1: 0.995, 2: 0.5, 3: 0} if "111" not in intervals else {0: 1, 1: 0.99, 2: 0.5, 3: 0}
        tolerance_of(program, case, intervals, requests)["success_rate"].matches(wanted, 0.001)


@checks("21.1", "the success rate is over requests, and the p99 bound is the largest p99", points=1)
def rates_are_over_requests(program: Program) -> None:
    requests = [
        (0, 9000, 9000, 30),
        (0, 990, 990, 50),
        (1, 10, 0, 400),
        (2, 500, 495, 90),
        (2, 1500, 1500, 70),
    ]
    result = tolerance_of(program, "one interval has only ten requests", ("111", "111", "110"), requests)
    result["success_rate"].matches({0: 0.999, 1: 0.9975}, 0.001)
    result["p99_bound_ms"].matches({0: 400, 1: 90})


@checks("21.1", "the tolerated failures end before the first success rate below 99%", points=1)
def tolerated_failures(program: Program) -> None:
    for case, intervals, succeeded, wanted in (
        ("exactly 99% succeed with one node down", ("111", "110", "100"), (1000, 990, 0), 1),
        ("98.9% succeed with one node down", ("111", "110", "100"), (1000, 989, 0), 0),
        ("requests fail with one node down, but not with two", ("111", "110", "100"), (1000, 900, 1000), 0),
        ("requests fail even with no node down", ("111", "110"), (900, 1000), 0),
        ("only one of five nodes ever fails", ("11111", "11110"), (1000, 1000), 1),
        ("no interval has exactly one node down", ("11111", "11100", "11000"), (1000, 1000, 0), 2),
        ("requests succeed with two of three nodes down", ("111", "110", "100"), (1000, 1000, 995), 2),
        ("requests succeed even though no node reports", ("11", "10", "--"), (1000, 1000, 1000), 2),
        ("some node is always down", ("1110", "1100", "1000"), (1000, 1000, 0), 2),
        ("some node is always down, and requests always fail", ("1110", "1100"), (900, 0), 0),
    ):
        requests = [(number, 1000, count, 30) for number, count in enumerate(succeeded)]
        tolerance_of(program, case, intervals, requests)["tolerated"].equals(wanted)


def check_random_outages(program: Program) -> None:
    """Try small tables with random outages, in clusters of 1 to 7 nodes."""
    rng = seeded_random()
    for size in [*range(1, 8)] * 3:
        counts = [rng.randint(0, size) for _ in range(6)]
        intervals = ["".join(rng.sample([*"1" * (size - n), *rng.choices("0-", k=n)], size)) for n in counts]
        intervals[0] = intervals[0].replace("-", "0")  # every node appears at least once
        permille = {down: rng.choice((1000, 1000, 1000, 995, 980, 0)) for down in counts}
        requests = [(n, 1000, permille[down], 10 * rng.randint(3, 99)) for n, down in enumerate(counts)]
        case = (
            f"`up` is {' '.join(intervals)} (- for no row), {[row[2] for row in requests]} of 1,000 "
            f"requests succeed, and p99 is {[row[3] for row in requests]}"
        )
        result = replace(tolerance_of(program, case, intervals, requests), tables="")
        result["success_rate"].matches({down: count / 1000 for down, count in permille.items()}, 0.001)
        result["p99_bound_ms"].matches(
            {down: max(row[3] for row in requests if counts[row[0]] == down) for down in permille}
        )
        first_bad = min((down for down, count in permille.items() if count < 990), default=size + 1)
        result["tolerated"].equals(max((down for down in permille if down < first_bad), default=0))


def check_tolerance_months(program: Program, count: int) -> None:
    for case, store, _ in store_months(count):
        table = model("store_nodes").REQUEST_COLUMNS, store.requests
        result = analyse(program, "fault_tolerance", case, nodes_of(store), table)
        groups: dict[int, list[Row]] = {}
        for row in store.requests:
            groups.setdefault(store.down_counts[row[0]], []).append(row)
        rates = {
            down: sum(row[3] for row in rows) / sum(row[2] for row in rows) for down, rows in groups.items()
        }
        result["success_rate"].matches(rates, 0.001)
        result["p99_bound_ms"].matches({down: max(row[5] for row in rows) for down, rows in groups.items()})
        result["tolerated"].equals(len(store.names) // 2)


@checks("21.1", "fault tolerance is correct in generated months and random outages", points=1)
def tolerance_in_generated_months(program: Program) -> None:
    check_tolerance_months(program, 3)
    check_random_outages(program)


# -- 21.2 ------------------------------------------------------------------------------------------


def change_day(
    program: Program, case: str, factors: Sequence[float], shift_day: int = 99, noise: float = 0
) -> Result:
    """Return the change day reported for a table with two intervals a day and these daily cost factors."""
    rng, rows = seeded_random(case), []
    for day, factor in enumerate(factors):
        for number, (small, large) in enumerate(((900, 50), (300, 150))):
            large *= 4 if day >= shift_day else 1
            counts = {
                "small_writes": small,
                "large_writes": large,
                "messages": round(factor * (4 * small + 16 * large) * rng.uniform(1 - noise, 1 + noise)),
            }
            rows.append({"time_s": day * DAY_S + number * DAY_S // 2, **counts})
    return analyse(program, "replication_health", case, node_table(*rows))["change_day"]


def check_cost_histories(program: Program) -> None:
    """Combine early and late changes with noise, an expensive day and a mix shift."""
    for days, day, factor, expensive_day, shift_day in (
        (8, 4, 1.2, None, None),
        (10, 4, 1.2, 5, None),
        (12, 4, 3, 7, 9),
        (12, 8, 1.2, 5, 2),
        (16, 6, 1.2, 11, 6),
        (30, 4, 1.2, 25, 15),
        (30, 26, 1.2, 4, 10),
        (30, 15, 1.2, 25, None),
        (45, 41, 1.2, 20, 5),
        (9, None, 1, 4, None),
        (45, None, 1, 40, 41),
    ):
        factors = [
            (factor if day and one >= day else 1) * (1.6 if one == expensive_day else 1)
            for one in range(days)
        ]
        events = [f"costs rise by {factor - 1:.0%} on day {day}" if day else "costs never rise for good"]
        if expensive_day:
            events.append(f"day {expensive_day} is expensive")
        if shift_day:
            events.append(f"the mix shifts on day {shift_day}")
        case = f"in {days} days with 2% noise, {', and '.join(events)}"
        result = change_day(program, case, factors, shift_day or days, noise=0.02)
        replace(result, tables="").is_near(day, 1)


@checks("21.2", "noise and one expensive day are not a change point", points=1)
def one_bad_day_is_no_change(program: Program) -> None:
    change_day(program, "costs vary by 2%", [1, 0.98, 1, 0.99, 0.98, 1, 1.02, 1, 1.01, 1.02]).equals(None)
    for day in (4, 7):
        factors = [1.6 if one == day else 1 for one in range(12)]
        change_day(program, f"only day {day} is expensive", factors).equals(None)


@checks("21.2", "a lasting rise in cost is a change point", points=1)
def cost_increase_is_found(program: Program) -> None:
    for day, factor in ((4, 1.2), (8, 1.2), (6, 2)):
        case = f"both costs rise by {factor - 1:.0%} on day {day}"
        change_day(program, case, [1] * day + [factor] * (12 - day)).is_near(day, 1)
    case = "day 4 is expensive, and costs rise for good on day 8"
    change_day(program, case, [1, 1, 1, 1, 1.6, 1, 1, 1, 1.2, 1.2, 1.2, 1.2]).is_near(8, 1)
    check_cost_histories(program)


@checks("21.2", "a mix shift is not a change point", points=1)
def mix_shift_is_no_change(program: Program) -> None:
    case = "large writes become more frequent on day 6, at the same cost"
    change_day(program, case, [1] * 12, shift_day=6).equals(None)
    case = "large writes become more frequent on day 4, and costs rise on day 8"
    change_day(program, case, [1] * 8 + [1.2] * 4, shift_day=4).is_near(8, 1)


def diverged_of(program: Program, case: str, intervals: Sequence[str]) -> Result:
    """Return the nodes reported as diverged if these intervals occur in twelve otherwise uneventful days.

    An interval has a word per node: a digit for its index, a letter for its hash, and "-" if up = 0.
    """
    rows, shown = [], []
    for number in range(24):
        is_special = 10 <= number < 10 + len(intervals)
        states = intervals[number - 10].split() if is_special else ["9a"] * len(intervals[0].split())
        base = 100 if is_special else 10 * number
        small, large = (300, 150) if number % 2 else (900, 50)
        work = {"small_writes": small, "large_writes": large, "messages": 4 * small + 16 * large}
        for place, (index, digest, *down) in enumerate(map(tuple, states)):
            row = {"time_s": number * DAY_S // 2, "node": f"n{place + 1}", "up": int(not down)}
            row |= {"applied_index": base + int(index), "state_hash": f"{digest}{base + int(index)}"}
            rows.append(row | work | {"leader_s": DAY_S // 2} if place == 0 else row)
        if is_special:
            shown.append(", ".join(f"n{n} (10{s[0]}, {s[1]}10{s[0]})" for n, s in enumerate(states, 1)))
    described = f"{case} (indexes and hashes, by interval: {'; then '.join(shown)})"
    return analyse(program, "replication_health", described, node_table(*rows))["diverged"]


def check_random_divergence(program: Program) -> None:
    """Try three intervals in which 2 to 7 replicas advance, stall and disagree at random."""
    rng = seeded_random()
    for size in [*range(2, 8)] * 2:
        indexes, intervals, wanted = [0] * size, [], set()
        for _ in range(3):
            indexes = [index + rng.randint(0, 1) for index in indexes]
            states = [(index, rng.choice("aaaxy")) for index in indexes]
            for (index, digest), votes in Counter(states).items():
                if 2 * votes > indexes.count(index):
                    wanted |= {f"n{n}" for n, s in enumerate(states, 1) if s[0] == index and s[1] != digest}
            intervals.append(" ".join(f"{index}{digest}" for index, digest in states))
        diverged_of(program, "replicas lag and disagree at random", intervals).has_items(sorted(wanted))


@checks("21.2", "a replica has diverged if a majority at the same index has another hash", points=1)
def divergence_needs_equal_index(program: Program) -> None:
    for case, states, wanted in (
        ("n3 lags behind, and has not diverged", "9a 9a 7b", []),
        ("n1 differs from the others", "9x 9a 9a", ["n1"]),
        ("two nodes disagree, so neither has a majority", "9a 9x 7b", []),
        ("two of four nodes are not a majority", "9a 9a 9x 9y", []),
        ("two nodes have diverged", "9a 9x 9a 9y 9a", ["n2", "n4"]),
        ("n5 differs from the other nodes that lag behind", "9a 9a 7b 7b 7x", ["n5"]),
        ("n3 is down, and its last known hash differs", "9a 9a 9x-", ["n3"]),
        ("n2 is down, but its last known hash makes a majority", "9a 9a- 9x", ["n3"]),
        ("the leader, n1, and n2 share a hash that differs", "9x 9x 9a 9a 9a", ["n1", "n2"]),
        ("nodes differ at two indexes at once", "9a 9a 9x 7b 7b 7y", ["n3", "n6"]),
        ("two pairs of nodes disagree", "9a 9a 9x 9x", []),
    ):
        diverged_of(program, case, [states]).has_items(wanted)
    for case, intervals, wanted in (
        ("n3 stays behind with another hash", ("7a 7a 7x", "8a 8a 7x", "9a 9a 7x", "9a 9a 7x"), ["n3"]),
        ("n3 reaches an index only after the others have left it", ("8a 8a 7b", "9c 9c 8x"), []),
        ("n1 and n2 differ in different intervals", ("8x 8a 8a", "9a 9y 9a"), ["n1", "n2"]),
    ):
        diverged_of(program, case, intervals).has_items(wanted)
    check_random_divergence(program)


def sampled_nodes(store: Any, incidents: Sequence[Any]) -> Table:
    """Return every fourth interval, and all of each divergence, so that plain loops are fast enough."""
    spans = [range(one.start, one.end) for one in incidents if one.type == "divergence"]
    header, rows = nodes_of(store)
    return header, [row for row in rows if row[0] % (4 * INTERVAL_S) == 0 or any(row[0] in s for s in spans)]


def check_replication_months(program: Program, count: int) -> None:
    for case, store, incidents in store_months(count):
        days = {one.type: one.start // DAY_S for one in incidents}
        described = (
            f"{case}, a mix shift on day {days['mix_shift']} and packet loss on day {days['packet_loss']}"
        )
        result = analyse(program, "replication_health", described, sampled_nodes(store, incidents))
        result["change_day"].is_near(days.get("cost_increase"), 1)
        result["diverged"].has_items([one.location for one in incidents if one.type == "divergence"])


@checks("21.2", "replication health is correct in three generated months", points=1)
def replication_in_generated_months(program: Program) -> None:
    check_replication_months(program, 3)
