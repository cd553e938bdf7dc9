"""Public checks for challenge 23.3, broadcast across datacenters."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from itertools import cycle, permutations
from statistics import fmean

from checks import (
    CLIENT_DELAY_MS,
    UNUSUAL_STRINGS,
    Call,
    Costs,
    Samples,
    attempt,
    brief,
    call,
    connect,
    crash_for,
    crash_in_handler,
    crash_receivers,
    drive,
    effects_until_reply,
    end_faults,
    expect_reply,
    finish_operations,
    partition_for,
    peer_messages,
    random_for,
    run_scenario,
    start_ms,
    system_of,
    wait,
)
from given import home_of
from given_c_wide_area_broadcast import DATACENTERS, datacenter_of

from labkit import Link, NodeId, Operation, Requirement, Simulation, System, checks, expect
from labkit.testing import Program

NODES = tuple(f"{datacenter}{number}" for datacenter in DATACENTERS for number in range(1, 6))
HOMES = ("br1", "eu2", "jp3", "sg4", "us5")
PROBE = "probe"
WIDE_AREA = Link(delay_ms=(80, 120))
WIDE_AREA_COST = 10
DEADLINE_MS, REPLY_ALLOWANCE_MS = 6_000, 1_200


def broadcast_system(homes: tuple[NodeId, ...]) -> System:
    """Return a system with the probe, and one writer for each entry of `homes`."""
    system = system_of(NODES, "BroadcastNode", "RetryingClient", homes)
    return replace(system, clients=(*system.clients, (PROBE, "ProbeClient")))


BROADCAST_SYSTEM = broadcast_system(HOMES)


def nodes_in(datacenter: str) -> list[NodeId]:
    return [node for node in NODES if datacenter_of(node) == datacenter]


class Broadcasts:
    """The workload of one run, and what the probe has read so far."""

    def __init__(self, run: Simulation) -> None:
        self.run, self.rng = run, random_for(run)
        self.writers = [client for client in run.system.client_ids if client != PROBE]
        self.submitted: set[str] = set()
        self.latest: dict[NodeId, frozenset[str]] = {}
        self.first_read_ms: dict[NodeId, dict[str, float]] = {node: {} for node in NODES}
        self._position = 0
        for datacenter in DATACENTERS:
            for ends in permutations(nodes_in(datacenter), 2):
                run.network.set_link(*ends, delay_ms=(5, 10))
        for client in self.writers:
            connect(run, client, home_of(client))
        for node in NODES:
            connect(run, PROBE, node)
        call(run, self.rng.choice(self.writers), *self.new_broadcast())

    def new_broadcast(self) -> Call:
        value = f"v{self.rng.randrange(100, 1000)}x{len(self.submitted)}"
        self.submitted.add(value)
        return "broadcast", None, value

    def write(self, duration_ms: float, interval_ms: float) -> None:
        """Let each writer broadcast once per interval."""
        drive(
            self.run,
            self.rng,
            duration_ms,
            interval_ms,
            lambda c: None if c == PROBE else self.new_broadcast(),
        )

    def lose_messages(self) -> None:
        """Lose 2% of the messages between nodes."""
        self.run.network.set_link(loss=0.02)
        for client in self.writers:
            connect(self.run, client, home_of(client))
        for node in NODES:
            connect(self.run, PROBE, node)

    def acknowledged(self) -> list[Operation]:
        return [op for op in self.run.history if op.f == "broadcast" and op.outcome == "ok"]

    def collect_reads(self) -> None:
        """Validate and record the replies that the probe has received since the last call."""
        rows = self.run.trace.rows
        for time_us, kind, receiver, node, reply, _ in rows[self._position :]:
            if kind != "deliver" or receiver != PROBE:
                continue
            if not isinstance(reply.result, tuple | frozenset):
                expect(
                    False,
                    f"a read at {node} returned {brief(reply.result)}, not a tuple or frozenset",
                    rule=Requirement("a read returns a tuple or a frozenset"),
                )
            values = self.latest[node] = frozenset(reply.result)
            for value in sorted(values.difference(self.first_read_ms[node]), key=repr):
                if value not in self.submitted:
                    expect(
                        False,
                        f"a read at {node} returned {brief(value)}, which nobody has broadcast",
                        rule=Requirement("a read returns only values that were broadcast"),
                    )
                self.first_read_ms[node][value] = time_us / 1000
        self._position = len(rows)

    def expect_delivery(self, poll_ms: float = 400) -> None:
        """End the faults, and read at every node until all of them return every acknowledged value."""
        run = self.run
        end_faults(run)
        deadline_ms = run.now_ms + DEADLINE_MS + REPLY_ALLOWANCE_MS
        finish_operations(run)
        self.collect_reads()
        self.latest.clear()
        wanted = frozenset(op.value for op in self.acknowledged())
        behind = list(NODES)
        while behind and run.now_ms < deadline_ms:
            run.invoke(PROBE, "read")
            wait(run, poll_ms)
            self.collect_reads()
            behind = [node for node in NODES if not wanted <= self.latest.get(node, frozenset())]
        for node in behind:
            expect(
                node in self.latest,
                f"{node} does not reply to reads",
                rule=Requirement("every node replies to reads"),
            )
            missing = min(wanted - self.latest[node])
            expect(
                False,
                f"{missing!r} was acknowledged, but {node} lacks it 6 s after the faults ended",
                rule=Requirement("every acknowledged value reaches every node once the faults end"),
            )


@checks("23.3", "values cross a partition after it heals, even if their origin has restarted", points=2)
def isolated_datacenter(program: Program) -> None:
    def play(run: Simulation) -> None:
        broadcasts = Broadcasts(run)
        start = run.now_ms
        partition_for(run, nodes_in(broadcasts.rng.choice(DATACENTERS)), start, 4_000)
        for home in broadcasts.rng.sample(HOMES, 3):
            crash_for(run, home, start + 1_000, 100)
        broadcasts.write(400, 200)
        wait(run, 3_600)
        broadcasts.expect_delivery()

    run_scenario(program, BROADCAST_SYSTEM, play, runs=1, link=WIDE_AREA)


@checks("23.3", "acknowledged values survive crashes of any nodes", points=2)
def crashed_nodes(program: Program) -> None:
    def play(run: Simulation) -> None:
        broadcasts = Broadcasts(run)
        client = run.history.operations[0].client
        home, bystanders = home_of(client), [node for node in NODES if node not in HOMES]

        # The origin crashes just after its reply, and none of its messages get through.
        partition_for(run, [home], run.now_ms, 300)
        crash_in_handler(run, home, run.now_ms + CLIENT_DELAY_MS, effects_until_reply(run, home))
        attempt(run, client, *broadcasts.new_broadcast())
        wait(run, 300)
        for node in broadcasts.rng.sample(bystanders, 10):
            run.crash(node)
        broadcasts.write(200, 200)
        wait(run, 800)
        for node in NODES:  # the nodes that still owe values to the crashed ones
            run.crash(node)
        wait(run, 150)
        broadcasts.expect_delivery()

        for victims in bystanders, NODES:
            for node in victims:
                run.crash(node)
            wait(run, 150)
            broadcasts.expect_delivery()
        call(run, client, *broadcasts.new_broadcast())
        broadcasts.expect_delivery()

    run_scenario(program, BROADCAST_SYSTEM, play, runs=1, link=WIDE_AREA)


@checks("23.3", "values from clients that share a node survive crashes in the middle of a handler", points=2)
def crashes_while_receiving(program: Program) -> None:
    def delay_ms(sender: NodeId, receiver: NodeId) -> float:
        return 10 if datacenter_of(sender) == datacenter_of(receiver) else 100

    def play(run: Simulation) -> None:
        broadcasts = Broadcasts(run)
        rng, crashes = broadcasts.rng, Counter[NodeId]()
        broadcasts.submitted.update(UNUSUAL_STRINGS)
        for client, value in zip(cycle(broadcasts.writers), (*UNUSUAL_STRINGS, "a")):
            run.invoke(client, "broadcast", None, value)
        finish_operations(run)
        for operation in run.history:
            expect_reply(operation, ", although there was no fault")
        broadcasts.expect_delivery()

        def effects(sender: NodeId, receiver: NodeId) -> int:
            if sender not in NODES or crashes[receiver] == 3 or rng.random() < 0.5:
                return 0
            crashes[receiver] += 1
            return rng.choice((1, 1, 2, 3))

        for ends in permutations(NODES, 2):
            run.network.set_link(*ends, delay_ms=(delay_ms(*ends),) * 2)
        crash_receivers(run, 1_000, delay_ms, effects)
        broadcasts.write(400, 200)
        wait(run, 750)
        broadcasts.expect_delivery()

    run_scenario(program, broadcast_system(("br1", "jp3", "jp3", "jp3", "us2")), play, 1, WIDE_AREA)


@checks(
    "23.3", "every node gets every value despite loss, crashes and a partition (the scored runs)", points=2
)
def scored_broadcasts(program: Program) -> Samples:
    def play(run: Simulation) -> Costs:
        broadcasts = Broadcasts(run)
        rng, start = broadcasts.rng, run.now_ms
        broadcasts.lose_messages()
        partition_for(run, nodes_in(rng.choice(DATACENTERS)), start + rng.uniform(500, 2_000), 500)
        for node in rng.sample(NODES, 2):
            crash_for(run, node, start + rng.uniform(500, 2_000), 500)
        for offset_ms in range(0, 3_000, 100):
            run.at(start + offset_ms, run.invoke, PROBE, "read")
        broadcasts.write(3_000, 200)
        broadcasts.expect_delivery(poll_ms=100)

        acknowledged, first_reads = broadcasts.acknowledged(), broadcasts.first_read_ms.values()
        cost = sum(
            1 if datacenter_of(send.node) == datacenter_of(send.peer or "") else WIDE_AREA_COST
            for send in peer_messages(run)
        )
        delay_ms = fmean(reads[op.value] - start_ms(op) for op in acknowledged for reads in first_reads)
        return cost / len(acknowledged), delay_ms / 1000

    return [run_scenario(program, BROADCAST_SYSTEM, play, 3, WIDE_AREA)]
