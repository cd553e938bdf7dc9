"""`Driver`: runs a simulated system under the monitor, and offers the steps that scenarios are made of.

A scenario is a function of a Driver, and `drive` runs it. It *requires* only what the specification promises,
and *reaches* every other state: if a design avoids that state, the run ends without a failure.

    def scenario(driver):
        driver.join("g1")
        driver.call("append", "x3")
        lost = driver.drop(source="g1", to="g2")
        driver.join("g2")
        driver.reach("g1 sends something to g2", lambda: lost.messages)
        driver.repair()
        driver.read_back()

    drive(program, scenario, groups=(1, 3), clients="c1 c2")

The monitor's invariants and the judge of the store's history apply to every run.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Any
from weakref import WeakKeyDictionary

from given import CONTROLLER, Config, GroupId, group_of, is_log_message

from checks.histories import judge_store
from checks.limits import ADMIN_OPERATIONS, HEALTHY, PROGRESS_MS, SETTLING_MS_PER_CONFIG, kind_of, text_of
from checks.monitor import Monitor, mentions
from labkit import Link, NodeId, Operation, Simulation, System, Violation, expect, reach, scenarios
from labkit.nodes.program import Program
from labkit.runs.interception import Predicate, Rule
from labkit.runs.network import Stream

ADMIN = "a1"
"""The client that `Driver.admin` uses. Every system has it."""
EVENTS_PER_SERVER_MS = 0.4
"""The simulator's limit on events grows at this rate, which covers a design at the limits of idle cost."""

Condition = Callable[[], object]
Parties = str | Sequence[str] | None
"""Servers, clients or groups: one id, several, or None for all."""


class Driver:
    """One run of a scenario. Time advances only through this class, so the monitor sees every event."""

    def __init__(self, run: Simulation, monitor: Monitor) -> None:
        self.run, self.monitor = run, monitor
        self.servers = list(run.system.node_ids)
        self.groups = [group for group in dict.fromkeys(map(group_of, self.servers)) if group != CONTROLLER]
        self.clients = [id for id in run.system.client_ids if id != ADMIN]
        self.random = Stream(run.seed, "scenario")
        self.keys: dict[str, None] = {}
        """The keys that operations have used so far."""
        self._settled = 0
        self._invoked = Counter[NodeId]()
        self._started: dict[NodeId, list[int]] = {id: [] for id in run.system.client_ids}
        self._seen = self._tokens = 0
        self._rules: list[Rule] = []

    # -- time --------------------------------------------------------------------------------------

    def until(self, condition: Condition, within_ms: float) -> bool:
        """Run until `condition()` is true, for at most `within_ms`. Return whether it is true."""
        run, end_ms = self.run, self.run.now_ms + within_ms
        run._events_max = 30_000 + round(end_ms * EVENTS_PER_SERVER_MS * len(self.servers))
        run.run_until(lambda: self._is_violated() or bool(condition()), end_ms)
        expect(not self._is_violated(), "an invariant is violated")  # the report shows the violation itself
        return bool(condition())

    def wait(self, duration_ms: float) -> None:
        self.until(bool, duration_ms)

    def reach(self, goal: str, condition: Condition, within_ms: float = 3_000) -> None:
        """Run until `condition()` is true, or else end this run without a failure."""
        self.until(condition, within_ms)
        reach(self.run, goal, condition, within_ms=0)

    @property
    def settling_ms(self) -> int:
        """The settling time, given the configurations since the last call of `settle`."""
        return PROGRESS_MS + SETTLING_MS_PER_CONFIG * (self.config.number - self._settled)

    def settle(self) -> None:
        """Wait until the latest configuration is settled. The system must be healthy."""
        self.finish(ADMIN)
        self.wait(self.settling_ms)
        self._settled = self.config.number

    def _is_violated(self) -> bool:
        if self.run.violation is None:
            self.run.violation = self.monitor.scan()
        return self.run.violation is not None

    # -- groups and configurations -----------------------------------------------------------------

    def members(self, parties: Parties) -> list[NodeId]:
        """Return the servers and clients that these ids name."""
        everyone = [*self.servers, *self.run.system.client_ids]
        if parties is None:
            return everyone
        names = [parties] if isinstance(parties, str) else parties
        return [id for id in everyone if id in names or (id in self.servers and group_of(id) in names)]

    def leader(self, group: GroupId) -> NodeId:
        """Return the last replica that acted as the group's primary. It may be down or deposed."""
        return self.monitor.leaders.get(group, (0, f"{group}a"))[1]

    @property
    def config(self) -> Config:
        """The latest configuration that the controller has told a client."""
        return self.monitor.configs[-1]

    def shards_of(self, group: GroupId) -> list[int]:
        return [shard for shard, owner in enumerate(self.config.shards) if owner == group]

    def key_of(self, group: GroupId, name: str = "x") -> str:
        """Return a key in the first shard that `group` owns."""
        return f"{name}{self.shards_of(group)[0]}"

    def admin(self, f: str, key: Any = None, value: Any = None, when: str = "") -> Any:
        """Require that the controller completes a command, and return its result."""
        return self.call(f, key, value, client=ADMIN, within_ms=PROGRESS_MS, when=when).result

    def join(self, *groups: GroupId) -> Any:
        return self.admin("join", None, groups)

    def leave(self, *groups: GroupId) -> Any:
        return self.admin("leave", None, groups)

    def move(self, shard: int, group: GroupId) -> Any:
        return self.admin("move", shard, group)

    # -- clients -----------------------------------------------------------------------------------

    def token(self) -> str:
        """Return a unique value such as "v7. ". No token is part of another, so it can serve as a marker."""
        self._tokens += 1
        return f"v{self._tokens}. "

    def invoke(self, client: NodeId, f: str, key: Any = None, value: Any = None) -> Any:
        """Queue an operation, and return its value. A put or append gets a `token` by default.

        So does a step of a transaction: invoke("c1", "txn", None, [("append", "x1"), ("get", "y2")]).
        """
        if kind_of(f) == "txn":
            value = tuple((step[0], step[1], self._value(*step)) for step in value)
        elif kind_of(f) not in ADMIN_OPERATIONS:
            value = self._value(kind_of(f), key, value)
        self._invoked[client] += 1
        self.run.invoke(client, f, key, value)
        return value

    def _value(self, f: str, key: str, value: Any = None) -> Any:
        self.keys.update(dict.fromkeys((key, value[0]) if f == "transfer" else (key,)))
        return self.token() if value is None and f != "get" else value

    def operations(self, client: NodeId) -> list[Operation]:
        """Return the operations that `client` has started."""
        return [self.run.history.operations[id] for id in self._ids(client)]

    def _ids(self, client: NodeId) -> list[int]:
        operations = self.run.history.operations
        while self._seen < len(operations):
            self._started[operations[self._seen].client].append(self._seen)
            self._seen += 1
        return self._started[client]

    def pending(self, *clients: NodeId) -> int:
        """Count the operations of these clients that are queued or in flight."""
        count = 0
        for client in clients:
            started = self._ids(client)
            in_flight = bool(started) and self.run.history.operations[started[-1]].returned is None
            count += self._invoked[client] - len(started) + in_flight
        return count

    def finish(self, *clients: NodeId, within_ms: float | None = None, when: str = "") -> None:
        """Require that *each* queued operation of these clients completes in time. Default: all clients.

        The limit is the settling time by default. It counts from now, or from the operation's invocation.
        """
        clients, start_ms = clients or (ADMIN, *self.clients), self.run.now_ms
        for client in clients:
            while left := self.pending(client):
                limit_ms = within_ms or self.settling_ms
                self.until(lambda: self._in_flight(client), 10)  # noqa: B023
                invoked_ms = max(
                    [start_ms, *((one.invoked_us or 0) / 1000 for one in self._in_flight(client))]
                )
                time_left_ms = max(0, invoked_ms + limit_ms - self.run.now_ms)
                if not self.until(lambda: self.pending(client) < left, time_left_ms):  # noqa: B023
                    self._fail_stuck([client], f"did not complete within {limit_ms:,.0f} ms", when)

    def finish_contended(self, *clients: NodeId, within_ms: float, when: str = "") -> None:
        """Like `finish`, but require only that *some* operation completes every `within_ms`."""
        clients = clients or tuple(self.clients)
        while left := self.pending(*clients):
            if not self.until(lambda: self.pending(*clients) < left, within_ms):
                self._fail_stuck(clients, f"waited for {within_ms:,.0f} ms, and no operation completed", when)

    def _in_flight(self, client: NodeId) -> list[Operation]:
        last = [self.run.history.operations[id] for id in self._ids(client)[-1:]]
        return [operation for operation in last if operation.returned is None]

    def _fail_stuck(self, clients: Iterable[NodeId], what: str, when: str) -> None:
        stuck = [operation for client in clients for operation in self._in_flight(client)]
        names = " and ".join(str(operation).removesuffix(" (unknown)") for operation in stuck[:3])
        expect(
            False,
            f"progress: {names} {what} {when or 'in a healthy system'}",
            "what the servers are waiting for, and who sends it again after a loss, a crash or a new leader",
            about=stuck[:3],
        )

    def call(
        self,
        f: str,
        key: Any = None,
        value: Any = None,
        *,
        client: NodeId = "c1",
        within_ms: float | None = None,
        when: str = "",
    ) -> Operation:
        """Require that a client completes one operation, and return it."""
        self.invoke(client, f, key, value)
        self.finish(client, within_ms=within_ms, when=when)
        return self.operations(client)[-1]

    def read_back(self, client: NodeId = "c1", when: str = "") -> None:
        """Require a get of every key used so far, so that the history shows lost and repeated writes."""
        for key in list(self.keys):
            self.invoke(client, "get", key)
        self.finish(client, when=when)

    # -- faults ------------------------------------------------------------------------------------

    def crash(self, *parties: str) -> None:
        """Crash these servers or whole groups. A client that crashes must never be restarted."""
        for id in self.members(parties):
            self.run.crash(id)

    def restart(self, *parties: str) -> None:
        for id in self.members(parties):
            self.run.restart(id)

    def reboot(self, *parties: str) -> None:
        self.crash(*parties)
        self.restart(*parties)

    def disconnect(self, side: Parties, other: Parties = None) -> None:
        """Cut the links between two sides in both directions, by default from `side` to everyone else."""
        inside = self.members(side)
        if outside := [id for id in self.members(other) if id not in inside]:
            self.run.partition(inside, outside)

    def depose(self, group: GroupId) -> NodeId:
        """Cut a leader off from its group only, and wait for its successor. Return the old leader.

        The group stays available. The old leader believes that it leads until it has failed to commit for
        400 ms. Clients and other groups can still reach it.
        """
        old = self.leader(group)
        self.disconnect(old, group)
        self.until(lambda: self.leader(group) != old, 3_000)
        expect(
            group in self.monitor.leaders,
            f"each server embeds a ReplicatedLog, but no replica of {group} has led one",
            "whether on_start creates the given log and calls its start()",
        )
        self.reach("a group changes its leader", lambda: self.leader(group) != old, 0)
        return old

    def selection(
        self, source: Parties = None, to: Parties = None, kinds: Any = object, marker: str = ""
    ) -> tuple[Predicate, str]:
        """Return a predicate for the simulator's rules, and its description. It skips the log's messages."""
        senders, receivers = frozenset(self.members(source)), frozenset(self.members(to))

        def selects(sender: NodeId, receiver: NodeId, message: Any) -> bool:
            is_match = sender in senders and receiver in receivers and isinstance(message, kinds)
            return is_match and not is_log_message(message) and (not marker or mentions(message, marker))

        names = " and ".join(kind.__name__ for kind in (kinds if isinstance(kinds, tuple) else (kinds,)))
        parts = ["messages" if kinds is object else names, f"with {marker!r}" if marker else ""]
        for word, parties in ("from", source), ("to", to):
            if parties is not None:
                parts.append(f"{word} {parties if isinstance(parties, str) else ', '.join(parties)}")
        return selects, " ".join(filter(None, parts))

    def drop(self, source: Parties = None, to: Parties = None, **filters: Any) -> Rule:
        """Drop the messages of a `selection` until the rule's `lift`, or `repair`."""
        return self.track(self.run.drop(*self.selection(source, to, **filters)))

    def hold(self, source: Parties = None, to: Parties = None, *, copy: bool = False, **filters: Any) -> Rule:
        """Like `drop`, but keep the messages until `release`. With `copy`, also deliver them now."""
        return self.track(self.run.hold(*self.selection(source, to, **filters), copy=copy))

    def track(self, rule: Rule) -> Rule:
        """Make `repair` lift a rule that the scenario created with `self.run`."""
        self._rules.append(rule)
        return rule

    def repair(self) -> None:
        """Make the system healthy: lift all rules, restore all links, and resume or restart all servers.

        Held messages stay held until their rule's `release`.
        """
        while self._rules:
            self._rules.pop().lift()
        self.run.heal()
        self.run.set_link(delay_ms=HEALTHY.delay_ms, loss=0, duplication=0, tail=0)
        for id in self.servers:
            self.run.crash_within(id, None)
            self.run.resume(id)
            self.run.restart(id)

    # -- state -------------------------------------------------------------------------------------

    def storage_text(self, server: NodeId) -> str:
        """Return a server's storage as JSON: `len` measures it, and `in` finds a marker."""
        return text_of(tuple(self.monitor.storage[server].values()))

    def attributes_text(self, server: NodeId) -> str:
        """Return a running server's attributes as JSON. They include its store, but not its log."""
        return text_of(tuple(self.run.handle(server).attributes().values()))


def system_of(groups: Sequence[int], controller: int, clients: Sequence[NodeId]) -> System:
    """Return a system with groups g1, g2, ... of these sizes. Its clients have no operations yet."""
    nodes = [(f"{CONTROLLER}{letter}", "Controller") for letter in "abc"[:controller]]
    for number, size in enumerate(groups, 1):
        nodes += [(f"g{number}{letter}", "ShardServer") for letter in "abc"[:size]]
    return System(tuple(nodes), tuple((id, "StoreClient") for id in (ADMIN, *clients)), gap_ms=1)


def drive(
    program: Program,
    scenario: Callable[[Driver], None],
    *,
    groups: Sequence[int] = (1, 1),
    controller: int = 1,
    clients: str = "c1",
    runs: int = 1,
    link: Link = HEALTHY,
    given_log: bool = True,
) -> None:
    """Run `scenario` `runs` times. `groups` and `controller` are numbers of replicas.

    Pass `given_log=False` for a program with a log of its own, which sends the monitor no reports.
    """
    monitors: WeakKeyDictionary[Any, Monitor] = WeakKeyDictionary()

    def monitor_of(run: Any) -> Monitor:
        if run not in monitors:
            monitors[run] = Monitor(run, given_log)
        return monitors[run]

    def judge(run: Any) -> Violation | None:
        return monitor_of(run).scan() or judge_store(run)

    system = system_of(groups, controller, clients.split())
    scenarios(
        program, system, lambda run: scenario(Driver(run, monitor_of(run))), runs=runs, link=link, judge=judge
    )
