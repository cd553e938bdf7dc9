"""Public checks for challenge 23.2, unique and roughly ordered IDs."""

from __future__ import annotations

from bisect import bisect_right
from random import Random

from checks import (
    CLIENT_DELAY_MS,
    EFFECTS,
    FIVE_NODES,
    Call,
    Costs,
    Samples,
    attempt,
    brief,
    busy_clients,
    call,
    connect_clients,
    crash_for,
    crash_in_handler,
    drive,
    effects_until_reply,
    end_ms,
    expect_reply,
    finish_operations,
    partition_for,
    peer_messages,
    random_for,
    run_scenario,
    start_ms,
    succeeded,
    system_of,
    wait,
)
from given import home_of

from labkit import Link, NodeId, Operation, Requirement, Simulation, checks, expect
from labkit.testing import Program

MAX_SKEW_MS = 400
ID_SYSTEM = system_of(FIVE_NODES, "IdNode", "RetryingClient", FIVE_NODES)
ID_LINK = Link(delay_ms=(1, 10))


def generate(_client: NodeId) -> Call:
    return "generate", None, None


def expect_valid_ids(run: Simulation) -> None:
    """Check availability, uniqueness and each client's order."""
    finish_operations(run)
    outages = run.trace.of_kind("crash", "start")
    for operation in (op for op in run.history if op.outcome != "ok"):
        home, start, end = home_of(operation.client), start_ms(operation), end_ms(operation)
        if not any(e.node == home and e.time_us and start <= e.time_us / 1000 <= end for e in outages):
            expect_reply(operation, ", although its home node was up")
    owners: dict[int, Operation] = {}
    latest: dict[NodeId, Operation] = {}
    for operation in succeeded(run):
        client, new = operation.client, operation.result
        expect(
            type(new) is int and 0 <= new < 2**64,
            f"{client} received {brief(new)}, not a 64-bit ID",
            rule=Requirement("an ID is an unsigned 64-bit integer"),
        )
        owner = owners.setdefault(new, operation)
        twice = f"ID {new} was issued twice: to {owner.client}, and then to {client}"
        expect(
            owner is operation,
            twice,
            about=[operation, owner],
            safety=True,
            rule=Requirement("no ID is issued twice"),
        )
        if last := latest.get(client):
            decreased = f"{client} received ID {new} after ID {last.result}"
            expect(
                new > last.result,
                decreased,
                about=[operation, last],
                safety=True,
                rule=Requirement("each client's IDs increase"),
            )
        latest[client] = operation


def mean_ordering_error_ms(operations: list[Operation]) -> float:
    """Return how long, on average, a higher ID had been received before each ID."""
    records: list[Operation] = []
    total = 0.0
    for operation in operations:
        index = bisect_right(records, operation.result, key=lambda record: record.result)
        if index == len(records):
            records.append(operation)
        else:
            total += end_ms(operation) - end_ms(records[index])
    return total / len(operations)


def jump_clock(run: Simulation, node: NodeId, at_ms: float, skew_ms: float) -> None:
    """Schedule a jump of a node's clock."""
    run.at(at_ms, lambda: run.set_clock(node, skew_ms=skew_ms))


def skew_clocks(run: Simulation, rng: Random) -> None:
    """Spread the five clocks evenly over the permitted range."""
    for rank, node in enumerate(rng.sample(FIVE_NODES, 5)):
        run.set_clock(node, skew_ms=rank * MAX_SKEW_MS / 4)


def saved_after_reply(run: Simulation, node: NodeId, position: int) -> int:
    """Return the number of effects up to a reply that a save followed in the same handler, or 0."""
    count = replied = 0
    for _, kind, actor, peer, _, _ in run.trace.rows[position:]:
        if actor != node:
            continue
        if kind in ("start", "deliver", "timer"):
            count = replied = 0
        elif kind == "save" and replied:
            return replied
        elif kind in EFFECTS:
            count += 1
            if kind == "send" and home_of(peer) == node:
                replied = count
    return 0


def crash_before_late_saves(run: Simulation) -> None:
    """Find the first request after a restart that saves after its reply. Repeat, and crash in between."""
    connect_clients(run)
    client = random_for(run).choice(run.system.client_ids)
    node = home_of(client)

    def restart() -> None:
        run.crash(node)
        run.restart(node)

    def first_late_save() -> tuple[int, int]:
        started = run.now_ms
        for number in range(1_100):
            position = len(run.trace.rows)
            call(run, client, "generate")
            if (effects := saved_after_reply(run, node, position)) or run.now_ms > started + 3_000:
                return number, effects
        return 0, 0

    call(run, client, "generate")
    restart()
    earlier_requests, effects = first_late_save()
    if effects:
        restart()
        for _ in range(earlier_requests):
            call(run, client, "generate")
        run.set_clock(node, skew_ms=MAX_SKEW_MS)
        crash_in_handler(run, node, run.now_ms + CLIENT_DELAY_MS, effects)
        jump_clock(run, node, run.now_ms + 2 * CLIENT_DELAY_MS, 0)
        attempt(run, client, "generate")
        wait(run, 10)
        call(run, client, "generate")
    expect_valid_ids(run)


@checks("23.2", "IDs are unique when requests arrive in the same millisecond", points=2)
def simultaneous_requests(program: Program) -> None:
    def play(run: Simulation) -> None:
        connect_clients(run)
        for client in run.system.client_ids * 12:
            run.invoke(client, "generate")
        wait(run, 50)
        expect_valid_ids(run)

    homes = FIVE_NODES + ("n2",) * 11
    run_scenario(
        program, system_of(FIVE_NODES, "IdNode", "RetryingClient", homes), play, runs=1, link=ID_LINK
    )


@checks("23.2", "IDs stay unique and increasing after a crash that sets the clock back", points=2)
def crash_and_clock_jump(program: Program) -> None:
    def play(run: Simulation) -> None:
        connect_clients(run)
        client = random_for(run).choice(run.system.client_ids)
        node = home_of(client)
        for idle_ms, count in (0, 1), (0, 0), (1_500, 0), (1_500, 3), (0, 20), (0, 1_100):
            wait(run, idle_ms)
            run.set_clock(node, skew_ms=MAX_SKEW_MS)
            started = run.now_ms
            for _ in range(count):
                if run.now_ms < started + 4_000:
                    call(run, client, "generate")
            crash_in_handler(run, node, run.now_ms + CLIENT_DELAY_MS, effects_until_reply(run, node))
            jump_clock(run, node, run.now_ms + 2 * CLIENT_DELAY_MS, 0)
            attempt(run, client, "generate")
            wait(run, 10)
            call(run, client, "generate")
        expect_valid_ids(run)

    run_scenario(program, ID_SYSTEM, play, runs=2, link=ID_LINK)
    run_scenario(program, ID_SYSTEM, crash_before_late_saves, runs=1, link=ID_LINK)


@checks("23.2", "IDs stay unique and increasing under heavy load while a clock is behind", points=1)
def load_after_clock_jump(program: Program) -> None:
    def play(run: Simulation) -> None:
        connect_clients(run)
        run.set_clock("n2", skew_ms=MAX_SKEW_MS)
        call(run, run.system.client_ids[0], "generate")
        run.set_clock("n2", skew_ms=0)
        for _ in range(200):
            for client in sorted(set(run.system.client_ids) - busy_clients(run)):
                run.invoke(client, "generate")
            wait(run, 2 * CLIENT_DELAY_MS + 0.01)
        expect_valid_ids(run)

    run_scenario(program, system_of(FIVE_NODES, "IdNode", "RetryingClient", ("n2",) * 6), play, 1, ID_LINK)


@checks("23.2", "a partitioned node keeps issuing IDs, also after a restart", points=2)
def partitioned_nodes(program: Program) -> None:
    def play(run: Simulation) -> None:
        rng = random_for(run)
        connect_clients(run)
        skew_clocks(run, rng)
        run.at(rng.choice((0, 300)), run.partition, *FIVE_NODES)
        for node in FIVE_NODES:
            jump_clock(run, node, rng.uniform(300, 1_500), 0)
            crash_for(run, node, rng.uniform(1_700, 1_900), 20)
        drive(run, rng, 3_000, 50, generate)
        expect_valid_ids(run)

    run_scenario(program, ID_SYSTEM, play, runs=2, link=ID_LINK)


@checks("23.2", "IDs are valid under skew, a crash and a partition (the scored runs)", points=1)
def scored_ids(program: Program) -> Samples:
    def play(run: Simulation) -> Costs:
        rng = random_for(run)
        connect_clients(run)
        skew_clocks(run, rng)
        partition_for(run, rng.sample(FIVE_NODES, 2), rng.uniform(1_000, 2_000), 500)
        node, crash_ms = rng.choice(FIVE_NODES), rng.uniform(3_000, 4_000)
        crash_for(run, node, crash_ms, 200)
        jump_clock(run, node, crash_ms, rng.uniform(0, MAX_SKEW_MS))
        drive(run, rng, 5_000, 50, generate)
        expect_valid_ids(run)
        issued = succeeded(run)
        overhead = len(peer_messages(run)) + len(run.trace.of_kind("save"))
        return mean_ordering_error_ms(issued), overhead / len(issued)

    return [run_scenario(program, ID_SYSTEM, play, 5, ID_LINK)]
