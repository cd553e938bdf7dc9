"""Random faults and workloads, and the measurements of cost that several milestones share."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence

from given import CONTROLLER, is_log_message

from checks.driver import ADMIN, Driver
from checks.limits import (
    IDLE_ENTRIES_PER_GROUP_S,
    IDLE_MESSAGES_PER_GROUP_S,
    IDLE_MS,
    IDLE_TIMERS_PER_SERVER_S,
    LATENCY_MS,
)
from labkit import Operation, expect
from labkit.testing import DATA, KIND, NODE, elapsed_ms

OPERATIONS = ("get", "get", "append", "append", "put")


def random_fault(driver: Driver) -> None:
    """Inject one fault of the fault model, in a random group or the controller."""
    run, random = driver.run, driver.random
    run.is_directed = False
    groups = [CONTROLLER, *driver.groups]
    group = random.choice(groups)
    leader, server = driver.leader(group), random.choice(driver.members(group))
    match random.below(9):
        case 0:
            run.crash(leader)
        case 1:
            driver.reboot(group)
        case 2:
            run.crash_within(random.choice((leader, server)), random.below(5))
        case 3:
            driver.partition(leader, group)
        case 4:
            driver.partition(random.choice((group, server)))
        case 5:
            driver.drop(group, random.choice([*groups, *driver.clients, ADMIN]))
        case 6:
            run.pause(leader)
        case 7:
            run.set_link(loss=0.15, duplication=0.15, tail=0.1, tail_ms=700)
        case _:
            driver.reboot(server)


def random_faults(driver: Driver, each_round: Callable[[], None], rounds: int) -> None:
    """Alternate faults and repairs. `each_round` queues operations. The system ends up healthy."""
    random = driver.random
    for _ in range(rounds):
        each_round()
        for _ in range(random.between(1, 2)):
            driver.wait(random.between(0, 30))
            random_fault(driver)
        driver.wait(random.choice((40, 150, 600, 800)))
        if random.chance(0.7):
            driver.repair()
            driver.wait(random.between(0, 200))
    driver.repair()


def queue_operations(
    driver: Driver, keys: Sequence[str], each: int = 3, operations: Sequence[str] = OPERATIONS
) -> None:
    """Queue random single-key operations, until every client has `each` of them pending."""
    for client in driver.clients:
        for _ in range(each - driver.pending(client)):
            driver.invoke(client, driver.random.choice(operations), driver.random.choice(keys))


def expect_fast(operation: Operation, when: str) -> None:
    """Require that a completed operation met the latency limit."""
    latency_ms = elapsed_ms(operation)
    expect(
        latency_ms <= LATENCY_MS,
        f"latency: {operation} took {latency_ms:.0f} ms {when}, and the limit is {LATENCY_MS} ms",
        "whether the leader submits a request when it arrives, and replies when the entry is applied",
        about=[operation],
    )


def expect_idle(driver: Driver) -> None:
    """Require the limits on idle cost. The configuration must be settled, with no operation pending."""
    rows, reports = driver.run.trace.rows, driver.monitor.reports
    first_row, applied = len(rows), sum(map(len, reports.values()))
    driver.wait(IDLE_MS)
    seconds, window = IDLE_MS / 1000, rows[first_row:]
    sent = Counter(
        type(row[DATA]).__name__ for row in window if row[KIND] == "send" and not is_log_message(row[DATA])
    )
    timers = Counter(
        row[NODE] for row in window if row[KIND] == "timer" and not str(row[DATA]).startswith("vr_")
    )
    entries = sum(map(len, reports.values())) - applied
    kinds = ", ".join(name for name, _ in sent.most_common(2))
    costs = [
        (
            sent.total() / len(driver.groups),
            IDLE_MESSAGES_PER_GROUP_S,
            f"messages per group (mostly {kinds})",
        ),
        (entries / len(driver.groups), IDLE_ENTRIES_PER_GROUP_S, "log entries per group"),
        *((count, IDLE_TIMERS_PER_SERVER_S, f"timers on {id}") for id, count in timers.most_common(1)),
    ]
    for count, limit, what in costs:
        expect(
            count <= limit * seconds * 1.1,  # a window can catch one more round than the average
            f"idle cost: without operations, each second has {count / seconds:.0f} {what}; "
            f"the limit is {limit}",
            "how often servers poll and retry, whether only leaders do, and when they stop",
        )
