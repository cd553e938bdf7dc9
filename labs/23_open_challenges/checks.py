"""Workloads, faults and measurements that the checks of all seven challenges share.

The checks treat a design as a black box: they see its replies, and who sends messages to whom. One check of
each challenge also returns the costs of its runs, from which `scoring.py` computes the score.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from enum import Enum
from random import Random
from typing import Any

from given import home_of

from labkit import Link, NodeId, Operation, Requirement, Simulation, System, expect, is_message, scenarios
from labkit.testing import Event, Program

Costs = tuple[float, float]
"""The two costs of one run."""
Samples = list[list[Costs]]
"""The costs of the scored runs, in groups. The group with the worst mean determines the score."""
Call = tuple[str, Any, Any]

FIVE_NODES = ("n1", "n2", "n3", "n4", "n5")
CLIENT_DELAY_MS = 1
EFFECTS = ("send", "save", "sync", "set_timer", "cancel_timer")
INSPECTION_INTERVAL_MS = 5
UNUSUAL_STRINGS = ("", "a", "A", "a,b", "a b", "a:b|c;d", "a/b.c-d_e", "7", "07", "café\n")
"""Keys and values that break designs which parse, join or normalise strings."""


def system_of(
    nodes: Iterable[NodeId], role: str, client: str, homes: Iterable[NodeId], gap_ms: float = 0
) -> System:
    """Return a system with one idle client for each entry of `homes`."""
    workload = {f"c{number}@{home}": () for number, home in enumerate(homes, 1)}
    return System.of(nodes, role, client=client, workload=workload, gap_ms=gap_ms)


def run_scenario[T](
    program: Program, system: System, play: Callable[[Simulation], T], runs: int, link: Link | None = None
) -> list[T]:
    """Run a scenario as `scenarios` does, and return the result of each run."""
    results: list[T] = []
    scenarios(program, system, lambda run: results.append(play(run)), runs=runs, link=link, reducible=True)
    return results


def random_for(run: Simulation) -> Random:
    """Return a generator that depends only on the run's seed, so that a replay repeats the run."""
    return Random(f"{run.seed}/scenario")


# -- workloads ------------------------------------------------------------------------------------


def connect(run: Simulation, client: NodeId, node: NodeId) -> None:
    """Give a client a reliable link to a node."""
    for ends in (client, node), (node, client):
        delay_ms = (CLIENT_DELAY_MS, CLIENT_DELAY_MS)
        run.network.set_link(*ends, delay_ms=delay_ms, loss=0, duplication=0, tail=0)


def connect_clients(run: Simulation) -> None:
    """Give each client a reliable link to its home node."""
    for client in run.system.client_ids:
        connect(run, client, home_of(client))


def wait(run: Simulation, duration_ms: float, until: Callable[[], bool] | None = None) -> None:
    """Advance the run by `duration_ms`, or until the condition holds. Ends the scenario if a node raises."""
    if until:
        run.run_until(until, run.now_ms + duration_ms)
    else:
        run.run(run.now_ms + duration_ms)
    expect(run.violation is None, "the run has stopped")


def has_ended(operation: Operation) -> bool:
    """Return whether the client has received a reply or given up."""
    return operation.returned_us is not None


def attempt(run: Simulation, client: NodeId, f: str, key: Any = None, value: Any = None) -> Operation:
    """Run one operation while all other clients are idle, and stop at the moment when it ends."""
    operations, index = run.history.operations, len(run.history.operations)
    run.invoke(client, f, key, value)
    wait(run, 10_000, until=lambda: len(operations) > index and has_ended(operations[index]))
    return operations[index]


def call(run: Simulation, client: NodeId, f: str, key: Any = None, value: Any = None) -> Any:
    """Like `attempt`, but the operation must succeed. Returns its result."""
    operation = attempt(run, client, f, key, value)
    expect_reply(operation)
    return operation.result


def expect_reply(operation: Operation, circumstances: str = "") -> None:
    """Fail unless the operation has succeeded."""
    key = "" if operation.key is None else repr(operation.key)
    expect(
        operation.outcome == "ok",
        f"{operation.client} got no reply to {operation.f}({key}), "
        f"which it invoked at {start_ms(operation):.0f} ms{circumstances}",
        about=[operation, operation.key],
        rule=Requirement("an operation gets a reply unless a fault prevents it"),
    )


def busy_clients(run: Simulation) -> set[NodeId]:
    """Return the clients that are waiting for a reply."""
    latest: dict[NodeId, Operation] = {}
    for operation in reversed(run.history.operations):
        latest.setdefault(operation.client, operation)
        if len(latest) == len(run.system.clients):
            break
    return {client for client, operation in latest.items() if not has_ended(operation)}


def drive(
    run: Simulation,
    rng: Random,
    duration_ms: float,
    interval_ms: float,
    next_call: Callable[[NodeId], Call | None],
) -> None:
    """In each interval, let every idle client start an operation at a random moment."""
    for _ in range(round(duration_ms / interval_ms)):
        busy = busy_clients(run)
        for client in run.system.client_ids:
            if client not in busy and (operation := next_call(client)):
                run.at(run.now_ms + rng.uniform(0, 0.9 * interval_ms), run.invoke, client, *operation)
        wait(run, interval_ms)


def finish_operations(run: Simulation) -> None:
    """Advance until no client is waiting."""
    wait(run, 0)
    while busy_clients(run):
        wait(run, 20)


# -- faults ---------------------------------------------------------------------------------------


def crash_for(run: Simulation, node: NodeId, at_ms: float, duration_ms: float) -> None:
    """Schedule a crash and the restart after it."""
    run.at(at_ms, run.crash, node).at(at_ms + duration_ms, run.restart, node)


def partition_for(run: Simulation, side: Iterable[NodeId], at_ms: float, duration_ms: float) -> None:
    """Schedule a partition between `side` and the other nodes. Clients still reach their home nodes."""
    inside = sorted(side)
    outside = [node for node in run.system.node_ids if node not in inside]
    run.at(at_ms, run.partition, inside, outside).at(at_ms + duration_ms, run.heal)


def crash_in_handler(run: Simulation, node: NodeId, arrival_ms: float, effects: int) -> None:
    """Crash a node after `effects` effects of handling the message that arrives then, and restart it."""
    run.at(arrival_ms - 0.001, run.crash_within, node, effects)
    run.at(arrival_ms + 0.001, run.crash_within, node, None)
    run.at(arrival_ms + 5, run.restart, node)


def crash_receivers(
    run: Simulation,
    duration_ms: int,
    delay_ms: Callable[[NodeId, NodeId], float],
    effects: Callable[[NodeId, NodeId], int],
) -> None:
    """For `duration_ms`, crash nodes in the middle of handling messages, whose delays must be fixed.

    Both functions take a message's sender and receiver. `effects` returns the number of effects after which
    the receiver crashes, or 0 to spare it.
    """
    position, nodes = len(run.trace.rows), set(run.system.node_ids)

    def inspect() -> None:
        nonlocal position
        for time_us, kind, sender, receiver, _, _ in run.trace.rows[position:]:
            if (
                kind == "send"
                and receiver in nodes
                and sender != receiver
                and (count := effects(sender, receiver))
            ):
                crash_in_handler(run, receiver, time_us / 1000 + delay_ms(sender, receiver), count)
        position = len(run.trace.rows)

    for offset_ms in range(0, duration_ms, INSPECTION_INTERVAL_MS):
        run.at(run.now_ms + offset_ms, inspect)


def effects_until_reply(run: Simulation, node: NodeId) -> int:
    """Return how many effects the node's latest replying handler had, up to and including the reply."""
    count, found = 0, 1
    for event in run.trace:
        if event.node != node:
            continue
        if event.kind in ("start", "deliver", "timer"):
            count = 0
        elif event.kind in EFFECTS:
            count += 1
            if event.kind == "send" and home_of(event.peer or "") == node:
                found = count
    return found


def end_faults(run: Simulation) -> None:
    """Heal the network, make all links reliable, and restart every crashed node."""
    run.heal()
    run.network.set_link(loss=0, duplication=0, tail=0)
    for node in run.system.node_ids:
        run.restart(node)


# -- measurements ---------------------------------------------------------------------------------


def start_ms(operation: Operation) -> float:
    """Return when an operation was invoked."""
    return (operation.invoked_us or 0) / 1000


def end_ms(operation: Operation) -> float:
    """Return when an operation got its reply, or its client gave up."""
    return (operation.returned_us or 0) / 1000


def succeeded(run: Simulation) -> list[Operation]:
    """Return the operations that got a reply, in the order of the replies."""
    return sorted((op for op in run.history if op.outcome == "ok"), key=lambda op: op.returned or 0)


def peer_messages(run: Simulation) -> list[Event]:
    """Return the messages that nodes have sent to other nodes, including the lost ones."""
    nodes = set(run.system.node_ids)
    sends = run.trace.of_kind("send")
    return [
        event for event in sends if event.node in nodes and event.peer in nodes and event.peer != event.node
    ]


def size_of(value: Any) -> int:
    """Return the size of plain data in bytes. The names of message classes and their fields are free."""
    if isinstance(value, Enum) or value is None:
        return 1
    if isinstance(value, int):
        return max(1, (value.bit_length() + (value < 0) + 7) // 8)
    if isinstance(value, float):
        return 8
    if isinstance(value, str | bytes):
        return 1 + len(value.encode() if isinstance(value, str) else value)
    items = [getattr(value, name) for name in value.__message_fields__] if is_message(value) else value
    return 1 + sum(map(size_of, items))


def brief(value: Any) -> str:
    """Return the start of a value's repr, for a failure message."""
    text = repr(value)
    return text if len(text) <= 40 else f"{text[:37]}..."
