"""Every reference protocol costs as much per operation in a long run as in a short one, and recovers."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any

import pytest

from labkit import Simulation, System
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.trace import ENDS
from tests.labs.loaded_labs import lab_of

pytestmark = pytest.mark.slow

Call = tuple[Any, ...]

GROWTH_MAX = 1.25
WARM_UP_MS = 1_000
"""Time for an election, or for the first view, before messages are counted."""
FAULT_MS = 500
LIMIT_MS = 60_000


@dataclass(frozen=True)
class Protocol:
    """A system under load. `calls` turns a unique value into one round of a client's operations."""

    lab: str
    name: str
    nodes: Mapping[str, str]
    client: str
    calls: Callable[[str], list[Call]]
    clients: int = 16
    rounds: int = 4
    """The length of the short run."""
    setup: Call = ()
    is_durable: bool = True
    """Whether the first node can be crashed and restarted. Otherwise, it is paused."""
    converges: str = ""
    """An attribute that must end up equal on all nodes."""


def group(role: str, prefix: str = "n", suffixes: str = "123") -> dict[str, str]:
    return {prefix + suffix: role for suffix in suffixes}


def one(f: str, key: object = None) -> Callable[[str], list[Call]]:
    return lambda value: [(f, key, value)]


def put_and_get(value: str) -> list[Call]:
    key = value.partition(".")[0]
    return [("put", key, value), ("get", key)]


def transfer(value: str) -> list[Call]:
    return [("txn", None, (("append", f"from {value}", -1), ("append", f"to {value}", 1)))]


def keystroke(value: str) -> list[Call]:
    return [("insert", 0, value[-1])]


def lock(_: str) -> list[Call]:
    return [("acquire", "/lock"), ("release", "/lock")]


VIEWS = {"vs": "ViewService"}
BANK = {"k1": "Coordinator"} | group("Participant", "s")
SHARDED = (
    group("ShardServer", "g1", "abc") | group("ShardServer", "g2", "abc") | group("Controller", "ctl", "abc")
)
GFS = group("Chunkserver", "cs", "1234") | {"master": "CloningMaster"}
PBFT = group("TidyReplica", suffixes="1234")
EDITORS = group("Editor", suffixes="12")
PROTOCOLS = (
    Protocol("04", "primary-backup", group("Store") | VIEWS, "StoreClient", one("put", "x")),
    Protocol("05", "ABD", group("Replica"), "RegisterClient", one("write")),
    Protocol("05", "sloppy", group("StandIn", suffixes="12345"), "SloppyStore", one("write")),
    Protocol("06", "siblings", group("Store"), "Writer", put_and_get, rounds=2, converges="data"),
    Protocol(
        "06", "editor", EDITORS, "Caller", keystroke, clients=2, rounds=20, is_durable=False, converges="text"
    ),
    Protocol("08", "Multi-Paxos", group("Replica"), "LogClient", one("append", "x")),
    Protocol("09", "Raft", group("DurableRaft"), "ShopClient", one("submit"), rounds=8),
    Protocol("10", "store", group("Store"), "Clerk", put_and_get),
    Protocol("11", "PBFT", PBFT, "Asker", one("write"), rounds=1, is_durable=False, converges="book"),
    Protocol("12", "2PC", BANK, "Payer", transfer, rounds=2),
    Protocol("13", "log", group("Broker", "b") | {"ctrl": "Controller"}, "Producer", one("produce")),
    Protocol("24", "primary-backup", group("Replica") | VIEWS, "StoreClient", one("put", "x")),
    Protocol("25", "Raft", group("Raft"), "KVClient", put_and_get),
    Protocol(
        "26", "sharded", SHARDED, "StoreClient", put_and_get, rounds=2, setup=("join", None, ("g1", "g2"))
    ),
    Protocol("27", "lock", {"zk": "ZooKeeper"}, "FairLock", lock, rounds=2, is_durable=False),
    Protocol("27", "GFS", GFS, "GfsClient", one("append", "sales"), rounds=2),
)
each_protocol = pytest.mark.parametrize(
    ("lab", "protocol"), [pytest.param(each.lab, each, id=f"{each.lab}-{each.name}") for each in PROTOCOLS]
)


@cache
def reference(lab_id: str) -> LocalProgram:
    lab = lab_of(lab_id)
    return LocalProgram(lab.program(lab.submitted(), ()).load().namespace)


class Load:
    """A run whose clients each invoke their next operation as soon as the previous one ends."""

    def __init__(self, program: LocalProgram, protocol: Protocol) -> None:
        self.protocol = protocol
        self.clients = [f"c{number}" for number in range(1, protocol.clients + 1)]
        system = System.of(protocol.nodes, client=protocol.client, workload=dict.fromkeys(self.clients, ()))
        self.run = Simulation(program, system, seed=1, events_max=200_000).run(WARM_UP_MS)
        self.submitted = 0
        if protocol.setup:
            self.submit("c1", [protocol.setup])
            self.wait(WARM_UP_MS)
        self.start(1)  # the clients find the leader
        self.finish()

    def submit(self, client: str, calls: list[Call]) -> None:
        for call in calls:
            self.run.invoke(client, *call)
        self.submitted += len(calls)

    def start(self, rounds: int) -> None:
        for client in self.clients * rounds:
            self.submit(client, self.protocol.calls(f"{client}.{self.submitted}"))

    def wait(self, ms: float) -> None:
        self.run.run(self.run.now_ms + ms)
        assert self.run.violation is None

    def finish(self) -> None:
        deadline_ms = self.run.now_ms + LIMIT_MS
        while (ended := len(self.run.trace.of_kind(*ENDS))) < self.submitted:
            assert self.run.now_ms < deadline_ms, f"only {ended} of {self.submitted} operations ended"
            self.wait(20)

    def messages_per_operation(self, rounds: int) -> float:
        """Run more rounds, whose operations must all succeed, and return their cost."""
        first = self.submitted
        sent = len(self.run.trace.of_kind("send"))
        self.start(rounds)
        self.finish()
        operations = self.run.history.operations[first:]
        assert {op.outcome for op in operations} == {"ok"}
        return (len(self.run.trace.of_kind("send")) - sent) / len(operations)


@each_protocol
def test_messages_per_operation_stay_flat_in_a_run_ten_times_as_long(lab: str, protocol: Protocol) -> None:
    short = Load(reference(lab), protocol).messages_per_operation(protocol.rounds)
    load = Load(reference(lab), protocol)
    long = load.messages_per_operation(10 * protocol.rounds)
    assert long <= GROWTH_MAX * short
    assert_converges(load)


@each_protocol
def test_operations_succeed_again_after_the_faults_end(lab: str, protocol: Protocol) -> None:
    load = Load(reference(lab), protocol)
    run = load.run
    first, *_ = protocol.nodes
    *_, last = protocol.nodes
    stop, restart = (run.crash, run.restart) if protocol.is_durable else (run.pause, run.resume)
    faults = (
        (lambda: stop(first), lambda: restart(first)),
        (lambda: run.isolate(last), run.heal),
        (lambda: run.set_link(loss=0.1), lambda: run.set_link(loss=0)),
    )
    for begin, end in faults:
        load.start(protocol.rounds)
        load.wait(15)
        begin()
        load.wait(FAULT_MS)
        end()
        load.finish()
    load.wait(WARM_UP_MS)
    load.messages_per_operation(protocol.rounds)
    assert_converges(load)


@pytest.mark.lab("27")
def test_releasing_a_lock_of_an_expired_session_fails() -> None:
    system = System.of({"zk": "ZooKeeper"}, client="FairLock", workload={"c1": [("acquire", "/lock")]})
    run = Simulation(reference("27"), system)
    run.at(100, run.isolate, "c1").at(1_000, run.heal).run(1_500)
    for f in ("release", "acquire", "release"):
        run.invoke("c1", f, "/lock")
    assert [op.outcome for op in run.run(2_000).history] == ["ok", "fail", "ok", "ok"]


def assert_converges(load: Load) -> None:
    if attribute := load.protocol.converges:
        load.wait(1_000)
        first, *others = (load.run.observe(node)[attribute] for node in load.protocol.nodes)
        assert all(other == first for other in others)
