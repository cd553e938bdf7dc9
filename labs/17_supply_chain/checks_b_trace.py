"""Public checks for exercise 17.5."""

from __future__ import annotations

import csv
import json
from collections.abc import Iterable, Mapping
from itertools import product
from random import Random
from typing import Any

from given_b_trace import TraceEvent

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, dataset_path

Rows = tuple[tuple[Any, ...], ...]
KINDS = ("pack", "mix", "split", "rework", "harvest", "ship", "receive", "sell", "waste")


def mixes(edges: Iterable[tuple[str, str]]) -> Rows:
    """Return one event for each (input lot, output lot)."""
    return tuple((0, "mix", "packer", source, target, 1) for source, target in edges)


def expect_traces(program: Program, rows: Rows, wanted: Mapping[tuple[str, str], Iterable[str]]) -> list[int]:
    """Compare the result for each (lot, direction), and return the number of steps that each took."""
    results = program.call("run_traces", rows, tuple(wanted))
    links = [
        f"{row[3]} -> {row[4]} ({row[1]}, minute {row[0]}, {row[5]} kg)"
        if len(rows) <= 2
        else f"{row[3]} -> {row[4]}"
        for row in rows
        if row[3] and row[4]
    ]
    context = f". The links are {', '.join(links)}" if len(links) <= 12 else ""
    for ((lot, direction), lots), (got, _) in zip(wanted.items(), results, strict=True):
        call = f"trace_lot(events, {lot!r}, {direction!r})"
        expect(
            isinstance(got, frozenset | tuple),
            f"{call} returned {got!r}, expected a set of lot ids",
            rule=Requirement("trace_lot returns a set of lot ids"),
        )
        missing, extra = sorted(set(lots) - set(got)), sorted(set(got) - set(lots), key=str)
        expect(
            not missing,
            f"{call} misses {len(missing)} of the lots, such as {missing[:5]}{context}",
            rule=Requirement("a trace finds every lot that is reachable in its direction"),
        )
        expect(
            not extra,
            f"{call} has {len(extra)} too many, such as {extra[:5]}{context}",
            rule=Requirement("a trace has only reachable lots, and excludes the starting lot"),
        )
    return [steps for _, steps in results]


@checks("17.5", "a trace follows every link in one direction", points=2)
def traces_small_graph(program: Program) -> None:
    rows = (
        (0, "harvest", "farm", "", "A", 9),
        (1, "ship", "farm", "A", "", 9),
        (90, "pack", "packer", "A", "P", 9),
        *mixes([("P", "M"), ("B", "M"), ("C", "M"), ("C", "N"), ("M", "X"), ("M", "Y")]),
        (7, "sell", "shop", "X", "", 1),
    )
    wanted = {
        ("X", "backward"): "MPABC",
        ("A", "forward"): "PMXY",
        ("M", "forward"): "XY",
        ("N", "backward"): "C",
        ("A", "backward"): "",
        ("X", "forward"): "",
        ("unknown", "forward"): "",
    }
    expect_traces(program, rows, wanted)


@checks("17.5", "a trace terminates on a cycle, and excludes the starting lot", points=2)
def handles_rework(program: Program) -> None:
    rows = mixes([("A", "B"), ("B", "C"), ("C", "D"), ("D", "B"), ("C", "E"), ("E", "E")])
    wanted = {
        ("A", "forward"): "BCDE",
        ("B", "forward"): "CDE",
        ("D", "backward"): "ABC",
        ("E", "forward"): "",
    }
    expect_traces(program, rows, wanted)


def expect_random_graph(program: Program, draw: Random, size: int) -> None:
    """Trace every lot of a graph that may have cycles, repeated links and events that link nothing."""
    lots = [f"L{number}" for number in range(size)]
    ends = [(draw.choice([*lots, ""]), draw.choice([*lots, ""])) for _ in range(size + size // 2)]
    rows = tuple(
        (draw.randrange(9), draw.choice(KINDS), draw.choice(("farm", "shop")), *pair, draw.randrange(3))
        for pair in ends
    )
    paths = set(ends)
    for middle in lots:
        paths |= {(a, b) for a in lots for b in lots if (a, middle) in paths and (middle, b) in paths}
    wanted = {(a, "forward"): {b for b in lots if (a, b) in paths} - {a} for a in lots}
    wanted |= {(b, "backward"): {a for a in lots if (a, b) in paths} - {b} for b in lots}
    expect_traces(program, rows, wanted)


@checks("17.5", "a link counts whatever its kind, time or weight", points=2)
def follows_every_link(program: Program) -> None:
    for kind, minute, kg in product(KINDS, (0, 5, 99_999), (0, 1, 9_999)):
        rows = ((5, "pack", "farm", "A", "B", 1), (minute, kind, "shop", "B", "C", kg))
        expect_traces(program, rows, {("A", "forward"): "BC", ("C", "backward"): "AB"})
    draw = seeded_random()
    for size in range(3, 13):
        expect_random_graph(program, draw, size)


@checks("17.5", "traces in the mango season are exact, despite its missing and late entries", points=3)
def traces_the_season(program: Program) -> None:
    path = dataset_path("mango_season")
    with path.open(encoding="utf-8", newline="") as file:
        rows = tuple(
            tuple(int(row[name]) if name in ("minute", "kg") else row[name] for name in TraceEvent._fields)
            for row in csv.DictReader(file)
        )
    traces = json.loads(path.with_name("labels.json").read_text(encoding="utf-8"))["traces"]
    wanted = {(lot, direction): lots for lot, both in traces.items() for direction, lots in both.items()}
    expect_traces(program, rows, wanted)


def ladder(rungs: int) -> list[tuple[str, str]]:
    """Split a lot in two and mix the halves again, `rungs` times."""
    return [
        edge
        for n in range(rungs)
        for half in "ab"
        for edge in ((f"L{n}", f"L{n}{half}"), (f"L{n}{half}", f"L{n + 1}"))
    ]


@checks("17.5", "the work is linear in the events of the lots that are found", points=2)
def takes_linear_time(program: Program) -> None:
    def steps(rungs: int, unrelated: int = 0) -> int:
        edges = ladder(rungs)
        lots, last = {lot for edge in edges for lot in edge}, f"L{rungs}"
        rows = mixes([*edges, *((f"U{n}", f"V{n}") for n in range(unrelated))])
        wanted = {("L0", "forward"): lots - {"L0"}, (last, "backward"): lots - {last}}
        return sum(expect_traces(program, rows, wanted))

    small, large, padded = steps(4), steps(80), steps(4, 300)
    expect(large <= 30 * small, f"16 events took {small} steps, and 20 times as many took {large}")
    expect(
        padded == small,
        f"300 unrelated events changed the number of steps from {small} to {padded}",
        look_at="any loop over all events",
    )
