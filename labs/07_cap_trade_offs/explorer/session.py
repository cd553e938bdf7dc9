"""Two stores that receive the same requests and suffer the same partitions.

An action runs both stores for about a second, while every region keeps reading in the background.
Between actions the session's clock stops. Actions are generators that yield after each tick, so the
same code runs instantly in the simulator and in real time on Ray.
"""

from __future__ import annotations

import math
import statistics
import time
from bisect import bisect_right
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from labkit import Operation

from . import availability, metrics
from .deployment import FIRST_PRICE, Deployment, StoreError
from .metrics import Report, Request
from .regions import NAMES, Link, checked, components, listed
from .scene import Held, Scene
from .stores import AP_STORE, CP_STORE, StoreLike

TICK_MS = 50
READ_EVERY_MS = 250
ACTION_MS = 1000
ACTION_LIMIT_MS = 10_000
"""An action ends after this time even if a client neither answers nor gives up."""

Ticks = Iterator[None]


@dataclass(frozen=True)
class Contender:
    """A store with the name and the one-line description that the explorer shows."""

    name: str
    description: str
    store: StoreLike


DEMO_CP = Contender("CP store", "waits for a majority (3 of 5)", CP_STORE)
DEMO_AP = Contender("AP store", "answers from the local replica", AP_STORE)


class Partition(NamedTuple):
    """A period in which the regions formed the same groups. It ends at infinity if they still do."""

    groups: list[tuple[str, ...]]
    start_ms: float
    end_ms: float


class Side:
    """One of the two stores, with its requests placed on the session's clock."""

    def __init__(self, contender: Contender, on: str) -> None:
        self.name, self.description = contender.name, contender.description
        self.subject = f"The {self.name.removesuffix(' store')} store"
        self.deployment = Deployment(self.subject, contender.store, on)
        self.store = contender.store

    def initialize(self) -> None:
        """Start from the first price, with nothing measured yet."""
        self.deployment.initialize()
        self.requests: list[Request] = []
        self.overdue: set[int] = set()
        """The indexes of the requests that count as failed even if a later healing lets them finish."""
        self.last_request: tuple[str, str | None] = "", None
        """The region and the written value of the user's latest request to this store."""
        self._finished: dict[Operation, Request] = {}
        self._marked: list[tuple[str, int]] = []
        self._starts: list[tuple[float, float]] = []
        self.measure(0)
        held = self._held()
        self.scene = Scene(held, held)

    def begin_action(self) -> None:
        """Keep the map as it is until the action has ended."""
        held = self._held()
        self.scene = Scene(held, held, is_running=True)
        self.began_us = round(self.deployment.now_ms * 1000)

    def end_action(self, now_ms: float, partition: Partition | None, is_request: bool) -> None:
        """Bring `report` and `scene` up to date."""
        for index, each in enumerate(self.requests):
            if each.status == "pending" and each.latency_ms >= metrics.LONGEST_WAIT_MS:
                self.overdue.add(index)
        lost_before = self.report.lost_values or ()
        self.measure(now_ms, partition)
        lost = tuple(value for value in self.report.lost_values or () if value not in lost_before)
        self.scene = Scene(self.scene.before, self._held(), lost=lost)
        if not is_request:
            self.scene.trace_repair(self.deployment, self.began_us)
        elif request := self.user_requests[-1]:
            self.scene.trace_request(self.operation_of(request), self.deployment, self.store, self.began_us)

    def operation_of(self, request: Request) -> Operation:
        """The entry of the store's history for one of `requests`."""
        return self.deployment.operations[1 + self.requests.index(request)]

    def resume(self, session_ms: float) -> None:
        """Note that the session's clock starts again now."""
        self._starts.append((self.deployment.now_ms, session_ms))

    def submit(self, region: str, value: str | None) -> None:
        """Submit a request of the user, as opposed to a background read."""
        self.last_request = region, value
        self._marked.append((region, self.deployment.submitted(region)))
        self.deployment.submit(region, value)

    def advance(self) -> float:
        """Run for one tick, and return the session time that the store has reached."""
        self.deployment.advance(TICK_MS)
        now_ms = self.deployment.now_ms
        operations = self.deployment.operations
        writes = [op for op in operations if op.f == "write"]
        self.requests = [
            self._finished.get(op) or self._classify(op, writes, now_ms) for op in operations[1:]
        ]
        return self._session_ms(now_ms)

    @property
    def user_requests(self) -> list[Request | None]:
        """The user's requests in order; None for one that has not reached its client yet."""
        local = {region: [each for each in self.requests if each.region == region] for region in NAMES}
        return [local[at][index] if index < len(local[at]) else None for at, index in self._marked]

    @property
    def replicas(self) -> dict[str, str]:
        """The value of each region's replica, as text."""
        nothing = "–" if self.deployment.shows_values else "?"
        return {region: " ".join(values) or nothing for region, values in self.deployment.replicas.items()}

    @property
    def stale_replicas(self) -> list[str]:
        """The regions whose replica holds only values that are out of date."""
        writes = [op for op in self.deployment.operations if op.f == "write"]
        return [
            region
            for region, values in self.deployment.replicas.items()
            if values and all(metrics.is_stale(value, math.inf, writes) for value in values)
        ]

    def measure(self, now_ms: float, partition: Partition | None = None) -> None:
        """Bring `report` up to date. Only a `partition` gives it an availability."""
        groups, cut_ms, healed_ms = partition or Partition([], 0, 0)
        sides = availability.by_side(self.requests, groups, cut_ms, min(healed_ms, now_ms))
        store = self.deployment
        latencies = [each.latency_ms for each in self.requests if each.status != "pending"]
        lost = metrics.lost_values(store.operations, store.snapshots, store.run.trace)
        self.report = Report(
            availability=availability.lowest(sides),
            mean_ms=statistics.fmean(latencies) if latencies else None,
            p50_ms=metrics.percentile(latencies, 50),
            p99_ms=metrics.percentile(latencies, 99),
            stale_reads=sum(each.status == "stale" for each in self.requests),
            lost_values=lost if store.shows_values else None,
            linearizable=metrics.linearizable(store.operations),
            replicas=self.replicas,
            sides=sides,
        )

    def _held(self) -> dict[str, Held]:
        stale = self.stale_replicas
        return {region: Held(value, region in stale) for region, value in self.replicas.items()}

    def _classify(self, op: Operation, writes: list[Operation], now_ms: float) -> Request:
        raw = metrics.request_of(op, writes, now_ms)
        request = replace(raw, start_ms=self._session_ms(raw.start_ms), end_ms=self._session_ms(raw.end_ms))
        if request.status != "pending":
            self._finished[op] = request
        return request

    def _session_ms(self, store_ms: float) -> float:
        index = max(0, bisect_right(self._starts, (store_ms, math.inf)) - 1)
        began_ms, session_ms = self._starts[index]
        limit_ms = self._starts[index + 1][1] if index + 1 < len(self._starts) else math.inf
        return min(limit_ms, session_ms + store_ms - began_ms)


class Session:
    """The state of the explorer: two stores, the links that are cut, and a clock."""

    def __init__(self, cp: Contender = DEMO_CP, ap: Contender = DEMO_AP, on: str = "simulator") -> None:
        if on not in ("simulator", "ray", "processes"):
            raise ValueError(
                f'on must be "simulator" or "ray" (or "processes", which needs no Ray), not {on!r}.'
            )
        self.contenders, self.on, self.is_closed = (cp, ap), on, False
        self.sides: list[Side] = []
        try:
            self.reset()
        except BaseException:
            self.close()
            raise

    def reset(self) -> None:
        """Start again from the first price. Ray's processes are reused, because they are slow to start."""
        self.require_open()
        if self.on == "simulator":
            self.sides.clear()
        for contender in self.contenders[len(self.sides) :]:
            self.sides.append(Side(contender, self.on))
        for side in self.sides:
            side.initialize()
        self.now_ms, self.price = 0.0, FIRST_PRICE
        self.network_changes: list[tuple[float, frozenset[Link]]] = [(0.0, frozenset())]
        self.pauses: dict[float, float] = {}
        """The start and the end of each action without background reads."""
        self.last_request: tuple[str, str | None] | None = None
        """The region and the written value of the latest action, if that was a read or a write."""

    @property
    def cuts(self) -> frozenset[Link]:
        """The links that are cut now."""
        return self.network_changes[-1][1]

    @property
    def partition(self) -> Partition | None:
        """The current partition, or else the latest one."""
        periods: list[Partition] = []
        for time_ms, cuts in self.network_changes:
            if periods and periods[-1].groups == components(cuts):
                continue
            if periods:
                periods[-1] = periods[-1]._replace(end_ms=time_ms)
            periods.append(Partition(components(cuts), time_ms, math.inf))
        return next((each for each in reversed(periods) if len(each.groups) > 1), None)

    @property
    def next_value(self) -> str:
        """The value that the next write will store."""
        return f"€{self.price + 1}"

    def outcome(self, side: Side) -> Request | None:
        """What became of the latest action in one store, if it was a read or a write."""
        return side.user_requests[-1] if self.last_request else None

    def read(self, region: str) -> Ticks:
        """Read from both stores in a region."""
        yield from self._play((checked(region), None))

    def write(self, region: str, *, background_reads: bool = True, reading: Collection[Side] = ()) -> Ticks:
        """Write the next price to both stores in a region. The stores in `reading` get a read instead."""
        request = checked(region), self.next_value
        self.price += 1
        yield from self._play(request, background_reads, reading)

    def write_then_read(self, writer: str, reader: str) -> Ticks:
        """Write the next price. In each store, read in another region as soon as that write has ended."""
        self.require_open()
        start_ms, value = self.now_ms, self.next_value
        self.price += 1
        self.last_request = writer, value
        for side in self.sides:
            side.resume(start_ms)
            side.begin_action()
            side.submit(writer, value)
            side.deployment.await_response(writer, ACTION_LIMIT_MS)
            side.submit(reader, None)
        self.last_request = reader, None
        longest_ms = max(side.deployment.now_ms - side.began_us / 1000 for side in self.sides)
        for side in self.sides:  # a simulated store whose write was faster has to catch up
            side.deployment.advance(max(0, side.began_us / 1000 + longest_ms - side.deployment.now_ms))
        yield from self._run(start_ms, {})

    def set_cuts(self, cuts: frozenset[Link]) -> Ticks:
        """Cut exactly these links."""
        self.require_open()
        for side in self.sides:
            side.begin_action()
            side.deployment.set_cuts(cuts)
        self.network_changes.append((self.now_ms, cuts))
        self.last_request = None
        yield  # on Ray, a change takes effect after one tick
        yield from self._play(None)

    def finish(self, ticks: Ticks) -> None:
        """Run an action to its end: instantly in the simulator, in real time on Ray."""
        for _ in ticks:
            if self.on != "simulator":
                time.sleep(TICK_MS / 1000)

    def describe_network(self) -> str:
        """Say whether the cut links amount to a partition."""
        largest, *others = components(self.cuts)
        if len(others) == 1:
            verb = "is" if len(others[0]) == 1 else "are"
            return f"Partition: {listed(others[0])} {verb} cut off from {listed(largest)}."
        if others:
            return f"Partition into {len(others) + 1} groups: {'; '.join(map(listed, [largest, *others]))}."
        if not self.cuts:
            return "All links are up."
        count = "1 link is" if len(self.cuts) == 1 else f"{len(self.cuts)} links are"
        return (
            f"{count} cut, but values can still travel through other regions (a partial partition). "
            "To cut a region off, cut all its links or press Isolate."
        )

    def close(self) -> None:
        """Stop both stores. The measurements remain readable."""
        self.is_closed = True
        for side in self.sides:
            side.deployment.close()

    def require_open(self) -> None:
        """Raise StoreError if the session is closed."""
        if self.is_closed:
            raise StoreError("This explorer has stopped. Run its cell again to start a new one.")

    def _play(
        self,
        request: tuple[str, str | None] | None,
        background_reads: bool = True,
        reading: Collection[Side] = (),
    ) -> Ticks:
        self.require_open()
        start_ms, self.last_request = self.now_ms, request
        due = {(side, region): start_ms for side in self.sides for region in NAMES}
        for side in self.sides:
            side.resume(start_ms)
            if request:
                region, value = request
                side.begin_action()
                side.submit(region, None if side in reading else value)
                due[side, region] += READ_EVERY_MS
        yield from self._run(start_ms, due if background_reads else {})

    def _run(self, start_ms: float, due: dict[tuple[Side, str], float]) -> Ticks:
        """Finish an action. `due` has the time of each region's next background read."""
        while self._continues(self.now_ms - start_ms):
            for (side, region), due_ms in due.items():
                if due_ms <= self.now_ms < start_ms + ACTION_MS and side.deployment.is_idle(region):
                    side.deployment.submit(region)
                    due[side, region] = self.now_ms + READ_EVERY_MS
            self.now_ms = max([side.advance() for side in self.sides])
            if not due:
                self.pauses[start_ms] = self.now_ms
            yield
        for side in self.sides:
            side.end_action(self.now_ms, self.partition, is_request=self.last_request is not None)

    def _continues(self, elapsed_ms: float) -> bool:
        is_busy = any(side.deployment.is_busy for side in self.sides)
        return elapsed_ms < (ACTION_LIMIT_MS if is_busy else ACTION_MS)
