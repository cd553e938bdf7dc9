"""Store states of the correct server for exercise 28.2: ``python grading/labs/28_finding_bugs/record.py``.

The public checks cannot generate these states, because the generator would solve exercise 28.3.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from itertools import permutations
from random import Random
from typing import Any

from grading.content.course import open_lab
from labkit.testing import Bundle

RUNS = 1_000


def directed_schedules() -> Iterator[list[tuple[Any, ...]]]:
    """Reach the extremes that random schedules miss."""
    for f in ("read", "append"):
        # A client's first request enters the log after its second.
        late = [("hold", "c1", "n2", "Request"), ("cut", "c1", "n1"), (f, "c1"), ("wait", 1_100), ("heal",)]
        yield [*late, (f, "c1"), ("wait", 100), ("crash", "n1"), ("wait", 450), ("release",), ("wait", 200)]
    # n1 falls many views behind, with a long uncommitted log.
    stuck = [("hold", "n3", "n2", "DoViewChange"), ("hold", "n2", "n3", "DoViewChange")]
    appends = [("append", "c1")] * 25
    yield [("partition", "n1", "c1"), *stuck, *appends, ("wait", 26_000), ("release",), ("wait", 2_000)]
    # n3 falls many entries behind.
    yield [("partition", "n3"), *appends * 5, ("wait", 5_500)]


def random_schedule(given: Any, seed: int) -> list[tuple[Any, ...]]:
    """Use every kind of step. One schedule in ten is long, and one in seven has long outages."""
    rng = Random(seed)
    steps: list[tuple[Any, ...]] = []
    for _ in range(40 if seed % 10 == 0 else 10):
        if rng.random() < (0.2 if seed % 7 == 0 else 0.7):
            steps += [("heal",), *(("restart", server) for server in given.SERVERS)]
        for _ in range(rng.choice([1, 1, 2])):
            one, other = rng.sample(given.SERVERS, 2)
            client = rng.choice(given.CLIENTS)
            late = (rng.choice(["hold", "copy"]), one, other, rng.choice(given.MESSAGE_TYPES[2:]))
            late_request = (rng.choice(["hold", "copy"]), client, one, "Request")
            faults = [("crash", one), ("partition", one, client), ("cut", one, other), late]
            steps.append(rng.choice([*faults, *faults, late_request, ("partition", one), ("release",)]))
            steps.append((rng.choice(["append", "append", "read"]), rng.choice(given.CLIENTS)))
            steps.append(("wait", rng.choice([15, 25, 120, 325, 450, 800])))
    return steps + [("crash", server) for server in rng.sample(given.SERVERS, 3)]


def compare(one: int, other: int) -> int:
    return (one > other) - (one < other)


def is_ordered(log: tuple[str, ...], prefix: str) -> bool:
    numbers = [int(entry.removeprefix(prefix)) for entry in log if entry.startswith(prefix)]
    return numbers == sorted(numbers)


def features(given: Any, state: Any) -> Iterator[object]:
    """Describe a state by the relations that an invariant could test."""

    def role(server: Any) -> object:
        return server.view == server.normal_view, given.primary_of(server.view) == server.id

    def views(one: Any, other: Any) -> object:
        return compare(one.view, other.view), compare(one.normal_view, other.normal_view)

    def logs(one: Any, other: Any) -> object:
        agree = one.log[: len(other.log)] == other.log[: len(one.log)]
        return compare(len(one.log), len(other.log)), agree

    def commits(one: Any, other: Any) -> object:
        has_committed = other.log[: one.commit] == one.log[: one.commit]
        return compare(one.commit, other.commit), one.commit > len(other.log), has_committed

    for a, b, c in permutations(state):
        yield "pair", role(a), role(b), views(a, b), logs(a, b), commits(a, b), commits(b, a)
        yield "crashes", a.is_up, b.is_up, c.is_up, logs(a, b), commits(a, b)
        yield "logs", logs(a, b), logs(b, c), logs(a, c), commits(a, b)
        yield "views", role(a), role(b), role(c), views(a, b), views(b, c)
        yield (
            "moved",
            any(entry in b.log and b.log.index(entry) != i for i, entry in enumerate(a.log[: a.commit])),
        )
        yield "lag", (a.view - b.view).bit_length(), (a.view - a.normal_view).bit_length()
        yield "behind", (a.normal_view - b.normal_view).bit_length(), (a.commit - b.commit).bit_length()
        yield (
            "order",
            is_ordered(a.log, "c1.read"),
            is_ordered(a.log[: a.commit], "c1.read"),
            is_ordered(a.log[: a.commit], "v"),
        )
        yield "size", len(a.log).bit_length(), a.view.bit_length()
        yield "uncommitted", (len(a.log) - a.commit) // 3


def recorded_states() -> str:
    """Return, as JSON, the simplest state with each feature."""
    given: Any = Bundle(open_lab("28").lab.given_source).load().given
    schedules = [*directed_schedules(), *(random_schedule(given, seed) for seed in range(RUNS))]
    runs = (given.run_schedule(given.Server, schedule) for schedule in schedules)
    states = dict.fromkeys(state for run in runs for state in run.states)
    seen: set[object] = set()
    lines = []
    for state in sorted(states, key=lambda state: sum(len(one.log) + one.view for one in state)):
        assert all(one.log == one.saved_log for one in state)
        if new := set(features(given, state)) - seen:
            seen |= new
            row = [(one.is_up, one.view, one.normal_view, one.commit, " ".join(one.log)) for one in state]
            lines.append(json.dumps(row, separators=(",", ":")))
    return "[\n" + ",\n".join(lines) + "\n]\n"


if __name__ == "__main__":
    path = open_lab("28").lab.folder / "checks" / "correct_states.json"
    path.write_text(recorded_states(), encoding="utf-8")
