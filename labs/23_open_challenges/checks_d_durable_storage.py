"""Public checks for challenge 23.4, durable storage with low overhead."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import partial
from itertools import combinations, cycle, permutations

from checks import (
    UNUSUAL_STRINGS,
    Costs,
    Samples,
    brief,
    call,
    connect_clients,
    expect_reply,
    finish_operations,
    peer_messages,
    random_for,
    run_scenario,
    size_of,
    system_of,
    wait,
)
from given import home_of

from labkit import Link, NodeId, Requirement, Simulation, checks, expect
from labkit.testing import Program

SIX_NODES = ("n1", "n2", "n3", "n4", "n5", "n6")
VALUE_BYTES = 600
REPAIR_MS, DOWNTIME_MS = 2_500, 50
STORAGE_SYSTEM = system_of(SIX_NODES, "StorageNode", "PersistentClient", SIX_NODES)
STORAGE_LINK = Link(delay_ms=(1, 20), loss=0.02)


class Store:
    """The workload of one run, and the values that have been acknowledged."""

    def __init__(self, run: Simulation) -> None:
        self.run, self.rng = run, random_for(run)
        self.values: dict[str, bytes] = {}
        self._wiped_at = dict.fromkeys(SIX_NODES, 0)
        connect_clients(run)

    def put(self, value: bytes | None = None) -> str:
        """Store a value, by default a random one, under a new key through a random node."""
        key = f"k{len(self.values)}{self.rng.randrange(10, 100)}"
        self.values[key] = value or self.rng.randbytes(VALUE_BYTES)
        call(self.run, self.rng.choice(self.run.system.client_ids), "put", key, self.values[key])
        return key

    def expect_readable(self, keys: Iterable[str], nodes: Collection[NodeId]) -> None:
        for key in keys:
            for client in (one for one in self.run.system.client_ids if home_of(one) in nodes):
                self.expect_value(client, key, call(self.run, client, "get", key))

    def expect_value(self, client: NodeId, key: str, result: object) -> None:
        if result != self.values[key]:
            what = f"get({key!r}) at {home_of(client)} returned {brief(result)}, not the acknowledged value"
            gets = [op for op in self.run.history if (op.client, op.key) == (client, key)]
            expect(
                False, what, about=[*gets[-1:], key], rule=Requirement("a get returns the acknowledged value")
            )

    def expect_all_readable(self) -> None:
        """Read each value at one random node."""
        for key in self.values:
            self.expect_readable([key], [self.rng.choice(SIX_NODES)])

    def lose_disks(self, nodes: Collection[NodeId], *, power_failure: bool = False) -> None:
        """Replace these nodes' disks. In a power failure, all other nodes restart as well."""
        for node in SIX_NODES:
            if node in nodes:
                self.run.crash(node, disk="wiped")
                self._wiped_at[node] = len(self.run.trace)
            elif power_failure:
                self.run.crash(node)
        wait(self.run, DOWNTIME_MS)
        for node in SIX_NODES:
            self.run.restart(node)

    def disk_bytes(self) -> dict[NodeId, int]:
        """Return the size of each disk's current contents, including the names of the saved fields."""
        disks: dict[NodeId, dict[str, object]] = {node: {} for node in SIX_NODES}
        for position, (_, kind, node, _, fields, _) in enumerate(self.run.trace.rows):
            if kind == "save" and position >= self._wiped_at[node]:
                disks[node].update(fields)
        return {node: sum(map(size_of, (*disk, *disk.values()))) for node, disk in disks.items()}


@checks("23.4", "a value survives two disk failures at the moment when it is acknowledged", points=3)
def failure_at_acknowledgement(program: Program) -> None:
    def play(run: Simulation, slow_nodes: int) -> None:
        store = Store(run)
        slow = store.rng.sample(SIX_NODES, slow_nodes)
        for source, destination in permutations(SIX_NODES, 2):
            delay_ms = (20, 20) if destination in slow else (1, 2)
            run.network.set_link(source, destination, delay_ms=delay_ms)
        store.put()
        sizes = store.disk_bytes()
        fullest = sorted(store.rng.sample(SIX_NODES, 6), key=lambda node: -sizes[node])[:2]
        store.lose_disks(fullest, power_failure=True)
        store.expect_readable(store.values, SIX_NODES)

    for count in 1, 2, 3:
        run_scenario(program, STORAGE_SYSTEM, partial(play, slow_nodes=count), runs=8, link=STORAGE_LINK)


@checks("23.4", "concurrent operations succeed, with any keys and with clients that share a node", points=1)
def concurrent_operations(program: Program) -> None:
    def play(run: Simulation) -> None:
        store, clients = Store(run), run.system.client_ids
        contents = [store.rng.randbytes(VALUE_BYTES) for _ in UNUSUAL_STRINGS[1:]]
        store.values = dict(zip(UNUSUAL_STRINGS, cycle(contents)))  # two keys have the same value
        for client, (key, value) in zip(cycle(clients), store.values.items()):
            run.invoke(client, "put", key, value)
        finish_operations(run)
        store.lose_disks(store.rng.sample(SIX_NODES, 2), power_failure=True)
        for key in store.values:  # two clients of n2 ask for the same key, and the third for another
            for client, wanted in zip(clients, (key, key, "a"), strict=False):
                run.invoke(client, "get", wanted)
        finish_operations(run)
        for operation in run.history:
            expect_reply(operation)
            if operation.f == "get":
                store.expect_value(operation.client, operation.key, operation.result)

    system = system_of(SIX_NODES, "StorageNode", "PersistentClient", ("n2", "n2", "n2", "n5"))
    run_scenario(program, system, play, runs=8, link=STORAGE_LINK)


@checks("23.4", "values survive two rounds of disk failures and a power failure (the scored runs)", points=2)
def scored_storage(program: Program) -> Samples:
    def play(run: Simulation) -> Costs:
        store = Store(run)
        nodes, sizes = store.rng.sample(SIX_NODES, 4), []
        for _ in range(12):
            store.put()
        for pair in nodes[:2], nodes[2:]:
            wait(run, REPAIR_MS)
            sizes.append(sum(store.disk_bytes().values()))
            store.lose_disks(pair, power_failure=True)
        store.expect_all_readable()
        data_bytes = VALUE_BYTES * len(store.values)
        return max(sizes) / data_bytes, sum(size_of(send.data) for send in peer_messages(run)) / data_bytes

    return [run_scenario(program, STORAGE_SYSTEM, play, 3, STORAGE_LINK)]


@checks("23.4", "values survive the loss of every pair of disks in turn, 2.5 s apart", points=2)
def repeated_disk_failures(program: Program) -> None:
    def play(run: Simulation) -> None:
        store = Store(run)
        for value in None, None, bytes(VALUE_BYTES), b"\0" + b"\xff" * (VALUE_BYTES - 2) + b"\0":
            store.put(value)
        for pair in store.rng.sample(list(combinations(SIX_NODES, 2)), 15):
            store.lose_disks(pair, power_failure=store.rng.random() < 0.3)
            wait(run, REPAIR_MS)
        store.expect_readable(store.values, SIX_NODES)

    run_scenario(program, STORAGE_SYSTEM, play, runs=3, link=STORAGE_LINK)
