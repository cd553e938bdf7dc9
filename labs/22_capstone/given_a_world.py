"""Given code for lab 22a: simulate a deployment, with measured link delays, clients and faults."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from given import CLIENT_REGIONS, CONTINENT_OF, CONTINENTS, Incident, Op
from given_a_store import GIVE_UP_MS, MAX_CLOCK_SKEW_MS, DeploymentConfig, GeoClient, Role, region_of

from labkit import Node, NodeId, Simulation, System, Violation, message
from labkit.testing import LocalHandle, LocalProgram, Stream, one_way_ms

if TYPE_CHECKING:
    from labkit.testing import Handle, Program

LOAD_STARTS_MS = 3_000
RUN_MS = 60_000
RECOVERY_MS = 4_000
"""How long an incident lasts after its fault has ended."""
ARRIVAL_INTERVAL_MS = 500
SLOWDOWN_MS = 150
EVENTS_MAX = 40_000
OPERATION_MIX = ("order", "menu get") * 4 + ("order", "menu put")


@message
class Outage:
    """A fault in a schedule.

    - "partition" cuts the continent `target` off from the others.
    - "slow" adds SLOWDOWN_MS to every message that enters or leaves it.
    - "crash" stops a replica on that continent, and restarts it at `end_ms`.

    The target "leader" stands for the current leader and its continent.
    If `end_ms` is None, the fault is permanent.
    """

    kind: str
    target: str
    start_ms: float
    end_ms: float | None


PUBLIC_SCHEDULES = (
    (Outage("partition", "leader", 12_000, 20_000), Outage("crash", "leader", 38_000, 46_000)),
    (Outage("slow", "leader", 12_000, 20_000), Outage("crash", "leader", 42_000, None)),
    (Outage("crash", "leader", 12_000, 20_000), Outage("partition", "Asia", 38_000, 46_000)),
)


def random_schedule(seed: str, number: int) -> tuple[Outage, ...]:
    """Return two faults at random times. Consecutive numbers cover every kind and continent."""
    chance = Stream(seed, f"schedule {number}")
    continents = sorted({CONTINENT_OF[region] for region in CLIENT_REGIONS})
    first, second = chance.between(10_000, 16_000), chance.between(36_000, 42_000)
    kind, lasts = (("crash", True), ("slow", True), ("crash", False))[number % 3]
    target = "leader" if number % 3 == 0 else chance.choice(["leader", *continents])
    return (
        Outage("partition", continents[number % 4], first, first + chance.between(7_000, 9_000)),
        Outage(kind, target, second, second + chance.between(5_000, 9_000) if lasts else None),
    )


def round_trips_ms(regions: Iterable[str]) -> dict[tuple[str, str], float]:
    """Return the round-trip time between every two of these regions. Within a region it is 2 ms."""
    places = {region: region for region in regions}
    between = {pair: 2 * delay for pair, delay in one_way_ms(places).items()}
    return between | {(region, region): 2 for region in places}


def config_error(config: object) -> str:
    """Return the reason why a configuration cannot be simulated, or "" if it can."""
    if not isinstance(config, DeploymentConfig):
        return f"expected a DeploymentConfig, but got {config!r}"
    if unknown := [region for region in config.replicas if region not in CONTINENT_OF]:
        return f"{unknown[0]!r} is not a region; see CONTINENTS"
    if len(set(config.replicas)) < len(config.replicas):
        return f"two replicas share a region: {config.replicas}"
    if config.preferred_leader not in config.replicas:
        return f"the preferred leader, {config.preferred_leader!r}, is not one of the replicas"
    shortest, longest = config.election_timeout_ms
    if not all(
        1 <= ms <= RUN_MS for ms in (config.heartbeat_ms, config.client_timeout_ms, shortest, longest)
    ):
        return f"the heartbeat interval and every timeout must be between 1 and {RUN_MS} ms"
    if shortest > longest:
        return f"election_timeout_ms is {config.election_timeout_ms}; put the minimum first"
    if not 0 <= config.backoff_ms <= RUN_MS or config.max_attempts < 1:
        return f"backoff_ms must be between 0 and {RUN_MS}, and max_attempts at least 1"
    return ""


@dataclass(frozen=True)
class Report:
    """The result of a simulation. `violation` is the invariant violation that stopped it, if any."""

    history: tuple[Op, ...]
    incidents: tuple[Incident, ...]
    now_ms: float
    messages: int
    leaders: tuple[tuple[float, NodeId], ...]
    """The time and the winner of each election."""
    violation: Violation | None


class _ConfiguredHandle:
    """A node that finds the deployment's settings on its disk."""

    def __init__(self, handle: Handle, settings: Mapping[str, Any]) -> None:
        self._handle, self._settings = handle, settings
        self.deliver, self.fire = handle.deliver, handle.fire

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> Any:
        return self._handle.start({**storage, **self._settings}, life, now_us)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._handle, name)


class _Deployment:
    """A program whose replicas are the ones under test, and whose clients are always the given ones."""

    def __init__(self, program: Program, settings: Mapping[str, Any]) -> None:
        self._program, self._settings = program, settings
        self.classes, self.call = program.classes, program.call

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Any:
        if role == "GeoClient":
            return _ConfiguredHandle(LocalHandle(GeoClient, id, peers, system, seed), self._settings)
        return _ConfiguredHandle(self._program.handle(role, id, peers, system, seed), self._settings)


class _World:
    """One simulation, with its load generator and its nemesis."""

    def __init__(
        self, program: Program, role: str, config: DeploymentConfig, seed: str, rush_hour: str | None
    ) -> None:
        self.replicas, self.seed = config.replicas, seed
        self.round_trips = round_trips_ms((*config.replicas, *CLIENT_REGIONS))
        by_distance = tuple(
            (
                region,
                tuple(id for _, id in sorted((self.round_trips[region, id], id) for id in self.replicas)),
            )
            for region in CLIENT_REGIONS
        )
        self.intervals = dict.fromkeys(CLIENT_REGIONS, ARRIVAL_INTERVAL_MS * (8 if rush_hour else 1))
        if rush_hour:
            self.intervals[rush_hour] = ARRIVAL_INTERVAL_MS // 2
        self.pools = {  # more clients than can be busy at once, because each gives up after GIVE_UP_MS
            region: [f"{region} #{n + 1}" for n in range(GIVE_UP_MS // interval + 2)]
            for region, interval in self.intervals.items()
        }
        self.clients = [client for pool in self.pools.values() for client in pool]
        system = System.of(
            self.replicas, role, client="GeoClient", workload=dict.fromkeys(self.clients, ()), gap_ms=0
        )
        deployment: Any = _Deployment(program, {"config": config, "by_distance": by_distance})
        self.run = Simulation(deployment, system, seed=seed, events_max=EVENTS_MAX)
        self.incidents: list[Incident] = []
        self.values = itertools.count(1)
        self.set_delays()
        clocks = Stream(seed, "clocks")
        for id in self.replicas:
            self.run.set_clock(id, skew_ms=clocks.between(0, MAX_CLOCK_SKEW_MS))

    def set_delays(self, slow: Sequence[str] = ()) -> None:
        for replica, other in itertools.product(self.replicas, (*self.replicas, *self.clients)):
            crosses_border = (replica in slow) != (region_of(other) in slow)
            delay = self.round_trips[replica, region_of(other)] / 2 + SLOWDOWN_MS * crosses_border
            for ends in ((replica, other), (other, replica)):
                self.run.network.set_link(*ends, delay_ms=(delay, delay + 1))

    def schedule_load(self, until_ms: float, closed_loop: bool) -> None:
        for offset, (region, interval) in enumerate(self.intervals.items()):
            chance = Stream(self.seed, f"load in {region}")
            for n, slot_ms in enumerate(range(LOAD_STARTS_MS, int(until_ms), interval)):
                kind = OPERATION_MIX[(n + 2 * offset) % len(OPERATION_MIX)]
                if kind == "order":
                    f, key = chance.choice(("put", "get")), f"order:{chance.below(4)}"
                else:
                    f, key = kind.removeprefix("menu "), "menu:today"
                self.run.at(slot_ms + chance.below(interval), self.arrive, region, f, key, closed_loop)

    def arrive(self, region: str, f: str, key: str, closed_loop: bool) -> None:
        """Give an operation to an idle client. A closed loop has one client, and drops the rest."""
        recent = self.run.history.operations[-2 * len(self.clients) :]
        busy = {op.client for op in recent if op.returned_us is None}
        idle = [client for client in self.pools[region][: 1 if closed_loop else None] if client not in busy]
        if idle:
            self.run.invoke(idle[0], f, key, f"v{next(self.values)}" if f == "put" else None)

    def leader(self) -> NodeId:
        views = {id: self.run.observe(id) for id in self.replicas}
        terms = {id: view["current_term"] for id, view in views.items() if view.get("role") is Role.LEADER}
        return max(terms, key=terms.__getitem__, default=self.replicas[0])

    def inject(self, outage: Outage, until_ms: float) -> None:
        leader = self.leader() if outage.target == "leader" else None
        continent = CONTINENT_OF[leader] if leader else outage.target
        regions = CONTINENTS[continent]
        partitioned: tuple[str, ...] = ()
        repair: tuple[Any, ...]
        if outage.kind == "partition":
            members = (*self.replicas, *self.clients)
            inside = [id for id in members if region_of(id) in regions]
            self.run.partition(inside, [id for id in members if id not in inside])
            partitioned = tuple(region for region in CLIENT_REGIONS if region in regions)
            description, repair = f"{continent} partitioned", (self.run.heal,)
        elif outage.kind == "slow":
            self.set_delays(slow=regions)
            description, repair = f"{continent} slow", (self.set_delays,)
        else:
            victim = leader or next((id for id in self.replicas if id in regions), self.replicas[0])
            self.run.crash(victim)
            description, repair = f"{victim} down", (self.run.restart, victim)
        if outage.end_ms is not None:
            self.run.at(outage.end_ms, *repair)
        end_ms = until_ms if outage.end_ms is None else outage.end_ms + RECOVERY_MS
        self.incidents.append(Incident(description, outage.start_ms, end_ms, partitioned))

    def report(self) -> Report:
        history = tuple(
            Op(
                op.client,
                region_of(op.client),
                op.f,
                op.key,
                op.value,
                op.result,
                op.outcome,
                (op.invoked_us or 0) / 1000,
                None if op.returned_us is None else op.returned_us / 1000,
            )
            for op in self.run.history
        )
        rows = self.run.trace.rows
        leaders = tuple(
            (row[0] / 1000, row[2]) for row in rows if row[1] == "fact" and row[4][0][0] == "leader of term"
        )
        messages = sum(row[1] == "send" for row in rows)
        return Report(history, tuple(self.incidents), self.run.now_ms, messages, leaders, self.run.violation)


def simulate_deployment(
    store: type[Node] | tuple[Program, str],
    config: DeploymentConfig,
    schedule: Sequence[Outage] = (),
    *,
    seed: object = 0,
    until_ms: float = RUN_MS,
    closed_loop: bool = False,
    rush_hour: str | None = None,
) -> Report:
    """Run replicas of the class `store` under a fault schedule, and report what the clients saw.

    Each client region starts two operations per second, whether or not earlier ones have ended.
    With `closed_loop`, it starts none while one is in flight. With `rush_hour`, that region is twice
    as busy and the others are eight times quieter.

    Raises ValueError for an invalid configuration or schedule.
    """
    if error := config_error(config):
        raise ValueError(error)
    if rush_hour not in (None, *CLIENT_REGIONS):
        raise ValueError(f"rush_hour is {rush_hour!r}; use one of {CLIENT_REGIONS}")
    for outage in schedule:
        if outage.kind not in ("partition", "slow", "crash") or outage.target not in ("leader", *CONTINENTS):
            raise ValueError(f"{outage} has an unknown kind or target; see help(Outage)")
        if outage.end_ms is not None and outage.end_ms < outage.start_ms:
            raise ValueError(f"{outage} ends before it starts")
    program, role = store if isinstance(store, tuple) else (LocalProgram.of(store), store.__name__)
    world = _World(program, role, config, str(seed), rush_hour)
    with closing(world.run):
        world.schedule_load(until_ms, closed_loop)
        for outage in schedule:
            world.run.at(outage.start_ms, world.inject, outage, until_ms)
        world.run.run(until_ms)
        return world.report()
