"""Benchmark what the kit's watch for shared state and for the wall clock costs a learner's own test.

Each figure is the least CPU time of seven runs, and the cases take turns. A client looks up each of its 600
operations in a global table that no node modifies.
"""

import io
import sys
import time
from contextlib import redirect_stdout
from dataclasses import dataclass

from labkit import Client, Node, Register, linearizable, message, simulate, walks

ENTRIES = 20_000
SLOWDOWN_MAX = 2
ROUNDS = 7
WORKLOAD = {"c1": [("write", "x", n) for n in range(300)], "c2": [("read", "x")] * 300}
ROUTES = {}


@dataclass(frozen=True)
class Route:
    server: str
    weight: int


class Address:
    def __init__(self, server, weight):
        self.server = server
        self.weight = weight


TABLES = {
    "no table": {},
    "strings": {f"key {n}": "n1" for n in range(ENTRIES)},
    "tuples": {f"key {n}": ("n1", n) for n in range(ENTRIES)},
    "lists": {f"key {n}": ["n1", n] for n in range(ENTRIES)},
    "dataclasses": {f"key {n}": Route("n1", n) for n in range(ENTRIES)},
    "objects": {f"key {n}": Address("n1", n) for n in range(ENTRIES)},
}


@message
class Call:
    f: str
    value: int | None
    client: str


class Replica(Node):
    value = None

    def on_message(self, source, call):
        if call.f == "write":
            self.value = call.value
        to = "n2" if self.id == "n1" and call.f == "write" else call.client
        self.send(to, Call(call.f, self.value, call.client))


class Printing(Replica):
    def on_message(self, source, call):
        print(self.id, call.f)
        super().on_message(source, call)


class Stamping(Replica):
    def on_message(self, source, call):
        print(time.time(), call.f)
        super().on_message(source, call)


class User(Client):
    def on_invoke(self, operation):
        self.operation = operation
        ROUTES.get(operation.key)
        self.send("n1" if operation.f == "write" else "n2", Call(operation.f, operation.value, self.id))

    def on_message(self, source, reply):
        self.complete(self.operation, reply.value)


def simulate_with(table):
    globals()["ROUTES"] = table
    run = simulate(Replica, 2, client=User, workload=WORKLOAD, fifo=True)
    assert run.violation is None
    assert len(run.history) == 600


def walk_with(role):
    workload = {client: operations[:5] for client, operations in WORKLOAD.items()}
    with redirect_stdout(io.StringIO()):
        assert walks(role, 2, client=User, workload=workload, fifo=True, judge=linearizable(Register()))


def slowdowns(function, cases):
    """Print and return each case's time as a multiple of the first one's."""
    times = {name: [] for name in cases}
    for _ in range(ROUNDS):
        for name, case in cases.items():
            began = time.process_time()
            function(case)
            times[name].append(time.process_time() - began)
    first, *_ = least = [min(seconds) for seconds in times.values()]
    for name, seconds in zip(cases, least, strict=True):
        print(f"  {name:<14}{seconds * 1000:7.1f} ms {seconds / first:6.2f} times")
    return [seconds / first for seconds in least]


if __name__ == "__main__":
    print("walks of a server that prints")
    slowdowns(walk_with, {"its id": Printing, "the time": Stamping})
    print(f"simulate with a table of {ENTRIES:,} entries (target: at most {SLOWDOWN_MAX} times)")
    worst = max(slowdowns(simulate_with, TABLES))
    simulate_with({n: ("n1", n) for n in range(1_000_000)})  # no handler is accused of hanging
    sys.exit(worst > SLOWDOWN_MAX)
