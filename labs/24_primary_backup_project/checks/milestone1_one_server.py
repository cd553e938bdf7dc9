"""Lab 24, milestone 1: exactly-once operations on one server, in bounded memory."""

from __future__ import annotations

from functools import partial

from given import Request

from checks.driver import WRITERS, Driver, checks, run_scenario
from checks.limits import expect_within_limits, memory_figures, ping_figures
from checks.unchanged_writes import duplicate_of_unchanged_put
from labkit.testing import Program

on_one_server = partial(run_scenario, milestone=1, servers=1)


def every_command(driver: Driver) -> None:
    for f, key, value in [
        ("get", "a", None),
        ("put", "a", "1"),
        ("get", "a", None),
        ("append", "a", "2"),
        ("append", "a", "2"),
        ("get", "a", None),
        ("append", "b", ""),
        ("get", "b", None),
        ("put", "a", ""),
        ("get", "a", None),
    ]:
        driver.invoke("c1", f, key, value)
    driver.expect_progress()
    driver.load(12)


def lost_replies(driver: Driver) -> None:
    driver.lose_reply("c1", driver.random.choice(("append", "put")))
    driver.load(3, WRITERS[1:])
    driver.wait(150, 400)


def late_requests(driver: Driver, others: int, idle_ms: int) -> None:
    """Deliver copies of some requests after their clients have moved on, and after `others` of c4's."""
    copies = driver.hold(
        where=lambda _a, _b, m: isinstance(m, Request) and driver.random.chance(0.5),
        what="some requests",
        copy=True,
    )
    driver.load(12)
    driver.expect_progress()
    copies.lift()
    driver.load(others, ["c4"])
    driver.expect_progress()
    driver.wait(idle_ms)
    driver.replay(copies)
    driver.load(1)


def lossy_clients(driver: Driver, loss: float = 0.25) -> None:
    driver.degrade(loss)
    driver.load(12)
    driver.wait(1_000, 2_000)


def abandoned_request(driver: Driver) -> None:
    """A client gives up on an operation, whose request arrives after the next operation, or never."""
    driver.load(1)
    driver.recover()
    held = driver.hold(where=lambda a, _, m: a == "c1" and isinstance(m, Request), what="requests from c1")
    driver.invoke("c1", "append", "x")
    driver.wait(1_020)
    driver.calm()
    driver.expect_replies(2, ["c1"])
    driver.replay(held)
    driver.load(2)


def busy_then_idle(driver: Driver) -> None:
    driver.load(60)
    driver.expect_progress()
    expect_within_limits(ping_figures(driver))
    start_ms = driver.run.now_ms
    driver.wait(2_000)
    expect_within_limits(ping_figures(driver, start_ms))


def long_workload(driver: Driver) -> None:
    expect_within_limits(memory_figures(driver))


@checks(
    "24.1",
    "the primary serves get, put and append",
    points=3,
    look_at="the first ping, the ViewReply, and the Reply to each Request",
)
def serves_requests(program: Program) -> None:
    on_one_server(program, every_command, runs=3)


@checks(
    "24.1",
    "operations take effect exactly once, although messages are lost, duplicated and late",
    points=7,
    source='Birrell and Nelson, "Implementing Remote Procedure Calls" (1984)',
    look_at="how the server recognizes a request that it has executed, and what it replies to it",
)
def exactly_once(program: Program) -> None:
    on_one_server(program, lost_replies, runs=6)
    on_one_server(program, late_requests, 0, 0, runs=6)
    on_one_server(program, late_requests, 150, 30_000, runs=1)
    on_one_server(program, lossy_clients, runs=9)
    on_one_server(program, abandoned_request, runs=3, client="ImpatientClient")
    on_one_server(program, duplicate_of_unchanged_put, runs=1)


@checks(
    "24.1",
    "a server pings regularly, whether it is busy or idle",
    points=3,
    look_at="the ping timer, and every other send to the view service",
)
def pings_regularly(program: Program) -> None:
    on_one_server(program, busy_then_idle, runs=1)


@checks(
    "24.1",
    "memory does not grow with the number of operations",
    points=4,
    look_at="what grows with every operation, and when it can be deleted",
)
def bounded_memory(program: Program) -> None:
    on_one_server(program, long_workload, runs=1)
