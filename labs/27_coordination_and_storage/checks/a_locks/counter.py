"""Public checks for exercise 27.1, the atomic counter."""

from __future__ import annotations

import re
from collections import Counter
from itertools import product
from typing import Any

from given_a_api import COUNTER_PATHS, ZOOKEEPER, GetData, SetData

from checks.a_locks.harness import (
    DELIVERED,
    LOSSES,
    POSITIONS_MAX,
    RANDOM_FATES,
    RECIPES,
    REPLY_LOST,
    REQUEST_LOST,
    Schedule,
)
from labkit import Operation, Requirement, checks, seeded_random
from labkit.testing import Program, trial

INVOICES, ORDERS = COUNTER_PATHS
OWN_ZNODE = Requirement("increment sends only GetData and SetData, on the counter's own path")
NEVER_WAITS = Requirement("increment never waits for another client")
RETURNS_VALUE = Requirement("increment never gives up, and returns the new value as an integer")
SEQUENTIAL = Requirement("successive increments of one counter return 1, 2, 3 and so on")


class Counters(Schedule):
    """Checks that results are distinct, respect real-time order, and never exceed the number of calls."""

    def __init__(self, program: Program, ids: tuple[str, ...] = ("c1", "c11")) -> None:
        super().__init__(program, "AtomicCounter", ids)
        self.started = Counter[str]()
        self.results: dict[str, dict[int, str]] = {path: {} for path in COUNTER_PATHS}
        self.highest_at_start: dict[str, int] = {}

    def begin(self, id: str, path: str = INVOICES) -> None:
        self.started[path] += 1
        self.highest_at_start[id] = max(self.results[path], default=0)
        self.start(id, "increment", path)

    def step(self, id: str, fate: str = DELIVERED) -> None:
        if packet := self.in_flight.get(id):
            request, path = packet.body, self.calls[id].key
            is_allowed = isinstance(request, GetData | SetData) and request.path == path
            self.require(
                is_allowed, f"{id} sent {request}; use only GetData and SetData on {path}", OWN_ZNODE
            )
        super().step(id, fate)

    def finish(self, *ids: str) -> None:
        self.run(*ids)
        for id in ids:
            self.require(
                id not in self.calls,
                f"{id} waits for an event instead of finishing its increment",
                NEVER_WAITS,
            )

    def increment(self, id: str, path: str = INVOICES, times: int = 1) -> None:
        for _ in range(times):
            self.begin(id, path)
            self.finish(id)

    def returned(self, id: str, call: Operation, result: Any) -> None:
        what, results = f"{id}'s increment of {call.key} returned {result!r}", self.results[call.key]
        before, calls = self.highest_at_start[id], self.started[call.key]
        self.require(type(result) is int, f"{what}, not an integer", RETURNS_VALUE)
        self.require(result not in results, f"{what}, which a call by {results.get(result)} also returned")
        self.require(result > before, f"{what}, but the counter was already {before} before the call")
        self.require(result <= calls, f"{what}, but the number of calls so far is {calls}")
        results[result] = id

    def data_size(self, id: str) -> int:
        """The length of the client's latest write, counting each number of up to 8 digits as one."""
        requests = [packet.body for packet in self.clients[id].all_sent_to(ZOOKEEPER)]
        written = [request.data for request in requests if isinstance(request, SetData)]
        return len(re.sub(r"\d{1,8}", "0", repr(written[-1:])))


def random_increments(program: Program, runs: int) -> None:
    draw = seeded_random()
    for number in range(trial().count(runs)):
        ids = ("c1", "c11", "c2", "c3")[: draw.randint(2, 4)]
        run = Counters(program, ids)
        for id in draw.choices(ids, range(1, len(ids) + 1), k=80):
            if id not in run.calls:
                run.begin(id, draw.choice((INVOICES, INVOICES, ORDERS)))
            elif number % 2 and draw.random() < 0.08:
                draw.choice((run.restart, run.expire))(id)
            else:
                run.step(id, draw.choice(RANDOM_FATES))
        run.finish(*ids)
        for path in COUNTER_PATHS:
            run.increment("c1", path)


@checks(
    "27.1",
    "concurrent increments return 1, 2, 3 and so on",
    points=2,
    source=RECIPES,
    look_at="what happens if another client writes between your read and your write",
)
def counter_is_atomic(program: Program) -> None:
    run = Counters(program, ("c1", "c11", "c2"))
    for path in (INVOICES, ORDERS, INVOICES):
        with SEQUENTIAL:
            run.increment("c1", path, times=2)
        for id in run.clients:
            run.begin(id, path)
        run.finish(*run.clients)
    run = Counters(program)
    run.begin("c1")
    for _ in range(64):
        run.step("c1")
        run.increment("c11")
    run.finish("c1")


@checks(
    "27.1",
    "an increment counts once, whether its request or its reply is lost",
    points=3,
    look_at="how a client can tell whether its write took effect, even after others have written",
)
def counter_survives_connection_loss(program: Program) -> None:
    cases = [*product(LOSSES, (0, 1), (0,)), *product(LOSSES[:2], (0, 2), (1,)), ((REPLY_LOST,), 20, 0)]
    for losses, overtaking, earlier in cases:
        for position in range(POSITIONS_MAX):
            run = Counters(program)
            run.increment("c1", times=earlier)
            run.begin("c1")
            run.steps("c1", [DELIVERED] * position)
            if "c1" not in run.calls:
                break
            run.steps("c1", losses)
            run.increment("c11", times=overtaking)
            run.finish("c1")
            run.increment("c1")
    others = [f"c{number}" for number in range(1, 12)]
    run = Counters(program, (*others, "c12"))
    run.begin("c12")
    run.steps("c12", (DELIVERED, REPLY_LOST))
    for id in others:
        run.increment(id)
    run.increment("c1", times=54)
    run.finish("c12")


@checks(
    "27.1",
    "a call in a new session is not mistaken for an earlier call",
    points=1,
    look_at="whether the identifier of a call can repeat after a restart",
)
def counter_survives_new_sessions(program: Program) -> None:
    for end, first, second in product(
        ("restart", "expire"), (DELIVERED, REPLY_LOST), (DELIVERED, REQUEST_LOST)
    ):
        run = Counters(program)
        run.begin("c1")
        run.steps("c1", (DELIVERED, first))
        getattr(run, end)("c1")
        run.increment("c11")
        run.fates["c1"] = [DELIVERED, second]
        run.increment("c1", times=2)


@checks(
    "27.1",
    "the znode does not grow with the number of calls",
    points=1,
    look_at="which of a client's calls can still have an unknown outcome",
)
def counter_stays_small(program: Program) -> None:
    run, sizes = Counters(program), []
    for times in (3, 15):
        run.increment("c11", times=times)
        run.increment("c1", times=times)
        sizes.append(run.data_size("c1"))
    growth = sizes[1] / sizes[0]
    run.require(
        growth < 2, f"with two clients, the data is {growth:.1f} times as large after 36 calls as after 6"
    )


@checks("27.1", "the counter is correct under random schedules and faults", points=1)
def counter_in_random_schedules(program: Program) -> None:
    random_increments(program, 8)
