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

The monitor's invariants and the judge of the store's history apply to every run. Missing progress is reported
only if the trace shows that the specification guaranteed it; see `Driver.is_overdue`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

from given import CONTROLLER, ClientReply, Config, GroupId, group_of, is_log_message

import labkit
from checks.guarantees import Guarantees, Period, Settling
from checks.histories import judge_store
from checks.limits import ADMIN_OPERATIONS, HEALTHY, PROGRESS_MS, SETTLING_MS_PER_CONFIG, kind_of, text_of
from checks.monitor import Monitor, mentions
from checks.shard_view import shard_table
from checks.stalls import held_entries, repeated_messages
from labkit import Link, NodeId, Operation, Requirement, Simulation, System, expect, reach
from labkit.testing import Condition, NotExercised, Parties, Predicate, Program, Rule, Series, trial

PROGRESS = Requirement("progress: an operation completes if the groups that it needs are available")
ADMIN = "a1"
"""The client that `Driver.admin` uses. Every system has it."""
EVENTS_PER_SERVER_MS = 0.4
"""The simulator's limit on events grows at this rate, which covers a design at the limits of idle cost."""

checks = partial(labkit.checks, order=lambda nodes: nodes)
"""Declares a check that runs its smallest clusters first, since their failures are the easiest to read."""


class Driver(labkit.Driver):
    """The kit's driver, with groups, configurations and transactions. A group's id stands for its servers.

    Time advances only through this class, so the monitor sees every event. A client that crashes must never
    be restarted.
    """

    monitor: Monitor

    def __init__(self, run: Simulation, monitor: Monitor) -> None:
        super().__init__(run, monitor)
        self.healthy_delay_ms = HEALTHY.delay_ms
        self.groups = [group for group in dict.fromkeys(map(group_of, self.servers)) if group != CONTROLLER]
        self.clients = [id for id in run.system.client_ids if id != ADMIN]
        self.keys: dict[str, None] = {}
        """The keys that operations have used so far."""
        self.settlings: list[Settling] = []
        """The calls of `settle` so far."""
        self._tokens = 0

    # -- time --------------------------------------------------------------------------------------

    def until(self, condition: Condition, within_ms: float) -> bool:
        """Run until `condition()` is true, for at most `within_ms`. Return whether it is true."""
        end_ms = self.run.now_ms + within_ms
        self.run.events_max = 30_000 + round(end_ms * EVENTS_PER_SERVER_MS * len(self.servers))
        return super().until(condition, within_ms)

    @property
    def settling_ms(self) -> int:
        """The settling time, given the configurations since the last call of `settle`."""
        settled = self.settlings[-1].number if self.settlings else 0
        return PROGRESS_MS + SETTLING_MS_PER_CONFIG * (self.config.number - settled)

    @property
    def progress_ms(self) -> float:
        """The default limit for one operation is the settling time."""
        return self.settling_ms

    def settle(self) -> None:
        """Wait until the latest configuration is settled. The system must be healthy."""
        self.finish(ADMIN)
        start_ms = self.run.now_ms
        self.wait(self.settling_ms)
        self.settlings.append(Settling(self.config.number, start_ms, self.run.now_ms))

    def is_overdue(
        self,
        condition: Condition,
        deadline: Callable[[Guarantees], float | None],
        start_ms: float,
        clients: Sequence[NodeId] = (),
    ) -> bool:
        """Whether the program is to blame that `condition()` is false, after a wait that began at `start_ms`.

        `deadline` selects the guarantee. If the trace shows that it expires later, wait until then. If faults
        have suspended it, repair the system, resume `clients`, and wait for the full limit again. The rest of
        the scenario depends on those faults, so a success then ends the run with a missed goal.
        """
        is_repaired = False
        while not condition():
            deadline_ms = deadline(Guarantees(self.run, self.monitor.configs, self.settlings, start_ms))
            if deadline_ms is not None:
                if round(deadline_ms * 1000) <= self.run.now_us:
                    return True
                self.until(condition, deadline_ms - self.run.now_ms)
            elif is_repaired:
                if trial().is_own_test:
                    return True  # for example, it has crashed its client, or no group has joined
                raise NotExercised(
                    "the scenario could not keep the system healthy, so it cannot judge progress. "
                    "This is a fault in the check; please tell your instructor"
                )
            else:
                self._end_all_faults(clients)
                is_repaired, start_ms = True, self.run.now_ms
                self.until(condition, PROGRESS_MS)
        if is_repaired:
            reach(self.run, "progress before the faults are repaired", bool, within_ms=0)
        return False

    def is_stuck(self, condition: Condition, clients: Sequence[NodeId], start_ms: float) -> bool:
        """Like `is_overdue`, for a condition that holds once one of these clients has its answer."""
        if not any(self.in_flight(id) for id in clients) and all(map(self._is_running, clients)):
            return not condition()  # the minimizer has omitted the operation
        return self.is_overdue(condition, lambda limits: limits.completion(clients), start_ms, clients)

    def _is_running(self, id: NodeId) -> bool:
        return id not in Period(self.run, self.run.now_ms).uptime.stopped

    def _end_all_faults(self, clients: Sequence[NodeId]) -> None:
        for rule in list(self.run._rules):  # `repair` knows only the rules that were tracked
            rule.lift()
        self.repair()
        for client in clients:
            self.run.resume(client)

    # -- groups and configurations -----------------------------------------------------------------

    def members(self, parties: Parties) -> list[NodeId]:
        """Return the servers and clients that these ids name."""
        everyone = super().members(None)
        if parties is None:
            return everyone
        names = [parties] if isinstance(parties, str) else parties
        groups = CONTROLLER, *self.groups
        ids = super().members([name for name in names if name not in groups])
        return [id for id in everyone if id in ids or (id in self.servers and group_of(id) in names)]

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
        return super().invoke(client, f, key, value)

    def _value(self, f: str, key: str, value: Any = None) -> Any:
        self.keys.update(dict.fromkeys((key, value[0]) if f == "transfer" else (key,)))
        return self.token() if value is None and f != "get" else value

    def finish_contended(self, *clients: NodeId, within_ms: float, when: str = "") -> None:
        """Like `finish`, but require only that *some* operation completes every `within_ms`."""
        clients = clients or tuple(self.clients)

        def has_progressed() -> bool:
            return self.pending(*clients) < left

        while left := self.pending(*clients):
            start_ms = self.run.now_ms
            if self.until(has_progressed, within_ms):
                continue
            if within_ms < PROGRESS_MS or self.is_stuck(has_progressed, clients, start_ms):
                what = f"waited for {within_ms:,.0f} ms, and no operation completed"
                self._fail_progress(clients, what, when)

    def _ends_operation(self, client: NodeId, start_ms: float, limit_ms: float) -> bool:
        """A limit below those of the specification is a test's own, and applies whatever the faults."""
        left = self.pending(client)
        return super()._ends_operation(client, start_ms, limit_ms) or (
            limit_ms >= PROGRESS_MS
            and not self.is_stuck(lambda: self.pending(client) < left, [client], start_ms)
        )

    def _fail_stuck(self, client: NodeId, limit_ms: float, when: str) -> None:
        self._fail_progress([client], f"did not complete within {limit_ms:,.0f} ms", when)

    def _fail_progress(self, clients: Iterable[NodeId], what: str, when: str) -> None:
        stuck = [operation for client in clients if (operation := self.in_flight(client))]
        names = " and ".join(str(operation).removesuffix(" (unknown)") for operation in stuck[:3])
        headline = f"progress: {names} {what} {when or 'in a healthy system'}"
        expect(
            False,
            "\n  ".join([headline, *self._describe_stall(stuck)]),
            "what the servers are waiting for, and who sends it again after a loss, a crash or a new leader",
            rule=PROGRESS,
            about=stuck[:3],
        )

    def _describe_stall(self, stuck: Sequence[Operation]) -> list[str]:
        """In a run with transactions, list the groups' entries on these keys, and their repeated messages."""
        if not stuck or not any(kind_of(operation.f) == "txn" for operation in self.run.history):
            return []
        invoked_ms = max(operation.invoked_us or 0 for operation in stuck) / 1000
        since_ms = max(invoked_ms, self.run.now_ms - PROGRESS_MS)
        lines = repeated_messages(self.run, stuck, since_ms)
        if trial().budget != "public":  # the servers' state could reveal the operations of a hidden check
            return lines
        states = {group: self.attributes(self.leader(group)) for group in self.groups}
        return held_entries(self.run, stuck, states) + lines

    def read_back(self, client: NodeId = "c1", when: str = "") -> None:
        """Require a get of every key used so far, so that the history shows lost and repeated writes."""
        for key in list(self.keys):
            self.invoke(client, "get", key)
        self.finish(client, when=when)

    # -- faults ------------------------------------------------------------------------------------

    def depose(self, group: GroupId) -> NodeId:
        """Cut a leader off from its group only, and wait for its successor. Return the old leader.

        The group stays available. The old leader believes that it leads until it has failed to commit for
        400 ms. Clients and other groups can still reach it.
        """
        old = self.leader(group)
        self.partition(old, group)
        self.until(lambda: self.leader(group) != old, 3_000)
        expect(
            group in self.monitor.leaders,
            f"each server embeds a ReplicatedLog, but no replica of {group} has led one",
            "whether on_start creates the given log and calls its start()",
        )
        self.reach("a group changes its leader", lambda: self.leader(group) != old, 0)
        return old

    def drop_replies(self, client: NodeId) -> Rule:
        """Drop the results of the get, put, append or transaction that `client` is waiting for.

        Any server may repeat the reply to an earlier command, so the class of a message is not enough.
        """
        return self.drop(
            self.groups,
            client,
            kinds=ClientReply,
            where=lambda source, _, reply: self.monitor.command_of(source, client, reply) is not None,
            what=f"replies to {client}",
        )

    def selection(
        self, source: Parties = None, to: Parties = None, *, marker: str = "", **filters: Any
    ) -> tuple[Predicate, str]:
        """Like the kit's selection, but skip the log's messages, and those without a given `marker`."""
        is_selected, what = super().selection(source, to, **filters)

        def selects(sender: NodeId, receiver: NodeId, message: Any) -> object:
            if is_log_message(message) or not is_selected(sender, receiver, message):
                return False
            return not marker or mentions(message, marker)

        return selects, f"{what} with {marker!r}" if marker else what

    # -- state -------------------------------------------------------------------------------------

    def attributes(self, server: NodeId) -> dict[str, Any]:
        """Return a server's attributes as plain data. They include its store, but not its log."""
        return self.run.handle(server).attributes() if self.run.is_up(server) else {}

    def storage_text(self, server: NodeId) -> str:
        """Return a server's storage as JSON: `len` measures it, and `in` finds a marker."""
        return text_of(tuple(self.monitor.storage[server].values()))

    def attributes_text(self, server: NodeId) -> str:
        """Return a server's attributes as JSON."""
        return text_of(tuple(self.attributes(server).values()))


def system_of(groups: Sequence[int], controller: int, clients: Sequence[NodeId]) -> System:
    """Return a system with groups g1, g2, ... of these sizes. Its clients have no operations yet."""
    nodes = [(f"{CONTROLLER}{letter}", "Controller") for letter in "abc"[:controller]]
    for number, size in enumerate(groups, 1):
        nodes += [(f"g{number}{letter}", "ShardServer") for letter in "abc"[:size]]
    return System(tuple(nodes), tuple((id, "StoreClient") for id in (ADMIN, *clients)), gap_ms=1)


def drive(
    program: Program,
    scenario: Callable[[Driver], None] | Series,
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
    system, monitor = system_of(groups, controller, clients.split()), partial(Monitor, given_log=given_log)
    labkit.drive(
        program,
        system,
        scenario,
        runs=runs,
        link=link,
        judge=judge_store,
        monitor=monitor,
        driver=Driver,
        view=shard_table,
    )
