"""The unfinished runs that the search keeps, and its choice of the next one to extend.

Runs are grouped by *situation*, such as "one server adopted x, then another adopted y, and nothing is
decided". A rare situation is chosen as often as a common one. Within a situation, the same holds for each
run's rarest shape of transition.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import groupby
from random import Random
from typing import NamedTuple

from checks.state_machines import Event, State, Values
from labkit import NodeId
from labkit.testing import ScheduleStep

RUNS_PER_BUCKET = 5
CONTESTED_WEIGHT = 5
"""How much more often a situation is chosen if it has competing values."""
STEPS_PER_ATTEMPT = 3
"""How much an attempt adds to a run's length. Each usually raises a ballot, which makes all states new."""


class Decision(NamedTuple):
    server: NodeId
    value: str


@dataclass(slots=True)
class PartialRun:
    """The state of all servers and of the network after `steps`, each of which is an event and its cut."""

    states: dict[NodeId, State]
    incarnations: dict[NodeId, int]
    has_arrived: dict[Event, bool]
    """For each message between servers so far. Any of them may still arrive, or arrive again."""
    in_flight: list[Event] = field(default_factory=list)  # the messages that are not delayed
    group: tuple[NodeId, ...] = ()  # the servers that can receive messages now
    steps: tuple[tuple[Event, int | None], ...] = ()
    attempts: int = 0  # how often a request or a timeout has started an exchange of messages
    adoptions: tuple[tuple[NodeId, Values], ...] = ()  # each server's latest one, the newest last
    circulating: Values = frozenset()  # the proposals that servers have sent each other
    decision: Decision | None = None  # the first one
    rarest_shape: object = None

    def copy(self) -> PartialRun:
        # This is a hot path, and ``dataclasses.replace`` is several times slower.
        return PartialRun(
            self.states.copy(), self.incarnations.copy(), self.has_arrived.copy(), self.in_flight.copy(),
            self.group, self.steps, self.attempts, self.adoptions, self.circulating, self.decision,
            self.rarest_shape,
        )  # fmt: skip

    @property
    def length(self) -> int:
        return len(self.steps) + STEPS_PER_ATTEMPT * self.attempts

    @property
    def last_server(self) -> NodeId:
        """The server that took the last step."""
        event, _ = self.steps[-1]
        return event.server

    def schedule(self) -> list[ScheduleStep]:
        return [ScheduleStep(one.kind, one.server, one.source, one.data, cut) for one, cut in self.steps]


class Situation(NamedTuple):
    """A summary of a run that names no server and no value."""

    adoptions: tuple[tuple[int, bool], ...]
    """For each series of adoptions of one value: the value's number, and whether a majority took part."""
    is_decided: bool
    circulating_count: int  # 2 stands for more, too
    is_contested: bool


def situation_of(run: PartialRun) -> Situation:
    numbers = {frozenset({run.decision.value}): 0} if run.decision else {}
    adopted = [numbers.setdefault(values, len(numbers)) for _, values in run.adoptions]
    series = tuple((number, 2 * len(list(same)) > len(run.states)) for number, same in groupby(adopted))
    return Situation(series, run.decision is not None, min(len(run.circulating), 2), len(numbers) > 1)


Bucket = list[PartialRun]


class Archive:
    """Keeps a few short runs of each kind, beginning with `first`."""

    def __init__(self, first: PartialRun, rng: Random) -> None:
        self._rng = rng
        self._buckets: dict[object, Bucket] = {}
        self._by_situation: dict[Situation, list[Bucket]] = {}
        self._weighted: list[list[Bucket]] = [[[first]]]  # each situation's buckets, repeated by its weight

    def choose(self) -> PartialRun:
        """Return a copy of a run to extend."""
        buckets = self._rng.choice(self._weighted)
        return self._rng.choice(self._rng.choice(buckets)).copy()

    def offer(self, run: PartialRun) -> None:
        """Keep a copy of the run. It may replace a similar run that is not much shorter."""
        bucket = self._bucket_of(run)
        index = self._rng.randrange(RUNS_PER_BUCKET)
        if index >= len(bucket):
            bucket.append(run.copy())
        elif run.length <= bucket[index].length + 1:
            bucket[index] = run.copy()

    def _bucket_of(self, run: PartialRun) -> Bucket:
        situation = situation_of(run)
        if situation not in self._by_situation:
            buckets = self._by_situation[situation] = []
            self._weighted += [buckets] * (CONTESTED_WEIGHT if situation.is_contested else 1)

        has_restart = max(run.incarnations.values()) > 1
        key = situation, run.rarest_shape, has_restart
        if key not in self._buckets:
            self._buckets[key] = []
            self._by_situation[situation].append(self._buckets[key])
        return self._buckets[key]
