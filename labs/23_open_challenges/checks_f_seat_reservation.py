"""Public checks for challenge 23.6, seat reservation under partitions."""

from __future__ import annotations

from functools import partial
from random import Random

from checks import (
    FIVE_NODES,
    Call,
    Costs,
    Samples,
    brief,
    connect_clients,
    crash_for,
    crash_receivers,
    drive,
    end_faults,
    end_ms,
    finish_operations,
    partition_for,
    peer_messages,
    random_for,
    run_scenario,
    start_ms,
    succeeded,
    system_of,
)
from given import home_of
from given_f_seat_reservation import SEATS

from labkit import Link, NodeId, Operation, Requirement, Simulation, System, checks, expect, seeded_random
from labkit.testing import Program

SELL_OUT_MS, INTERVAL_MS = 20_000, 50
FIXED_DELAY_MS = 10
SEAT_LINK = Link(delay_ms=(5, 15), loss=0.05, duplication=0.05, tail=0.05, tail_ms=600)


def seat_system(popular: NodeId | None = None) -> System:
    """Return a system with eight clients, four of which use the popular node."""
    homes = FIVE_NODES + (popular or seeded_random().choice(FIVE_NODES),) * 3
    return system_of(FIVE_NODES, "SeatNode", "RetryingClient", homes)


def buy(_client: NodeId) -> Call:
    return "buy", None, None


def seats_sold(run: Simulation) -> int:
    return sum(operation.result is not None for operation in run.history)


def expect_no_double_sale(run: Simulation) -> None:
    buyers: dict[int, Operation] = {}
    for operation in (op for op in succeeded(run) if op.result is not None):
        client, seat = operation.client, operation.result
        expect(
            type(seat) is int and 0 <= seat < SEATS,
            f"{client} received {brief(seat)}, which is no seat",
            rule=Requirement("a purchase returns a seat number or None"),
        )
        buyer = buyers.setdefault(seat, operation)
        expect(
            buyer is operation,
            f"seat {seat} was sold twice: to {buyer.client} at {end_ms(buyer):.0f} ms, "
            f"and to {client} at {end_ms(operation):.0f} ms",
            about=[seat],
            safety=True,
            rule=Requirement("no seat is sold twice"),
        )


def expect_sell_out(run: Simulation, rng: Random) -> None:
    """End the faults, keep buying until sales stop, and check that every seat is accounted for."""
    end_faults(run)
    faults_ended_ms = run.now_ms
    finish_operations(run)
    indeterminate = sum(op.outcome != "ok" and start_ms(op) <= faults_ended_ms for op in run.history)
    before, sold = -1, seats_sold(run)
    while run.now_ms < faults_ended_ms + SELL_OUT_MS and (sold > before or sold + indeterminate < SEATS):
        drive(run, rng, 400, INTERVAL_MS, buy)
        before, sold = sold, seats_sold(run)
        if sold > SEATS:
            break
    expect_no_double_sale(run)
    unsold = sorted(set(range(SEATS)).difference(operation.result for operation in run.history))
    expect(
        len(unsold) <= indeterminate,
        f"20 s after the faults ended, no client has received {len(unsold)} of the seats, {brief(unsold)}, "
        f"but only {indeterminate} operations timed out during the faults",
        about=unsold[:1],
        rule=Requirement("every seat is sold once the faults end"),
    )


@checks("23.6", "duplicated and late messages neither sell a seat twice nor lose one", points=2)
def duplicated_messages(program: Program) -> None:
    def play(run: Simulation) -> None:
        rng = random_for(run)
        drive(run, rng, 4_000, INTERVAL_MS, buy)
        expect_sell_out(run, rng)

    link = Link(delay_ms=(5, 15), duplication=0.4, tail=0.2, tail_ms=600)
    run_scenario(program, seat_system(), play, runs=3, link=link)


@checks("23.6", "a late copy of a rejected request takes no seat", points=1)
def late_copy_of_a_rejected_request(program: Program) -> None:
    def play(run: Simulation) -> None:
        """Exhaust an isolated node, then let it obtain seats while copies of its rejections are in flight."""
        rng, clients = random_for(run), run.system.client_ids
        popular = home_of(clients[-1])
        local = [client for client in clients if home_of(client) == popular]
        connect_clients(run)
        partition_for(run, [popular], 0, 1_200)
        drive(run, rng, 1_000, 10, lambda client: buy(client) if client in local else None)
        for client in local[1:]:
            run.network.set_link(client, popular, duplication=1, tail=0.5, tail_ms=600)
        drive(run, rng, 200, 10, lambda client: buy(client) if client in local else None)
        drive(run, rng, 700, 10, lambda client: buy(client) if client == local[0] else None)
        expect_sell_out(run, rng)

    run_scenario(program, seat_system(), play, runs=2, link=Link(delay_ms=(5, 15)))


@checks("23.6", "lost messages and a partition neither sell a seat twice nor lose one", points=2)
def lost_messages(program: Program) -> None:
    def play(run: Simulation) -> None:
        rng = random_for(run)
        connect_clients(run)
        partition_for(run, rng.sample(FIVE_NODES, 2), rng.uniform(0, 1_200), 1_000)
        drive(run, rng, 2_500, INTERVAL_MS, buy)
        expect_sell_out(run, rng)

    run_scenario(program, seat_system(), play, runs=2, link=Link(delay_ms=(5, 15), loss=0.25))


@checks("23.6", "every seat is sold once under mixed faults (the scored runs)", points=1)
def scored_sales(program: Program) -> Samples:
    systems = map(seat_system, FIVE_NODES)
    return [
        [costs for system in systems for costs in run_scenario(program, system, scored_sale, 1, SEAT_LINK)]
    ]


def scored_sale(run: Simulation) -> Costs:
    """Send as many requests as there are seats, so that every rejection is a false one."""
    rng, clients = random_for(run), run.system.client_ids
    for earliest_ms in 2_000, 10_000:
        partition_for(run, rng.sample(FIVE_NODES, 2), earliest_ms + rng.uniform(0, 2_000), 5_000)
    crash_for(run, rng.choice(FIVE_NODES), rng.uniform(1_000, 15_000), 2_000)
    remaining = {client: len(range(index, SEATS, len(clients))) for index, client in enumerate(clients)}

    def next_call(client: NodeId) -> Call | None:
        remaining[client] -= 1
        return buy(client) if remaining[client] >= 0 else None

    while max(remaining.values()) > 0:
        drive(run, rng, 500, 500, next_call)
    finish_operations(run)
    sold, messages = seats_sold(run), len(peer_messages(run))
    expect_sell_out(run, rng)
    return 100 * (SEATS - sold) / SEATS, messages / max(1, sold)


@checks("23.6", "crashes in the middle of a handler neither sell a seat twice nor lose one", points=2)
def crashes_in_handlers(program: Program) -> None:
    def play(run: Simulation, probabilities: tuple[float, float]) -> None:
        rng = random_for(run)
        on_request, on_peer_message = probabilities

        def effects(sender: NodeId, _receiver: NodeId) -> int:
            probability = on_request if home_of(sender) else on_peer_message
            return rng.choice((1, 1, 2, 3)) if rng.random() < probability else 0

        crash_receivers(run, 3_000, lambda _sender, _receiver: FIXED_DELAY_MS, effects)
        drive(run, rng, 3_050, INTERVAL_MS, buy)
        expect_sell_out(run, rng)

    link = Link(delay_ms=(FIXED_DELAY_MS, FIXED_DELAY_MS))
    for probabilities in (0.05, 0.1), (0, 0.4):
        run_scenario(program, seat_system(), partial(play, probabilities=probabilities), runs=2, link=link)
