"""Hidden checks for lab 10c: random states, sizes and waiting clients, and a store that combines all
parts.
"""

from __future__ import annotations

from checks import (
    LOSSY,
    done,
    expect_all_done,
    expect_done,
    expect_leader,
    expect_same_data,
    leads,
    mend,
    play_all,
    replies,
    split,
    told,
)
from checks import RULES as ANY_RESULT
from checks_c_snapshots import (
    LONG,
    ROLE,
    RULES,
    SNAPSHOT_INVARIANTS,
    busy,
    entries,
    expect_short_logs,
    expect_snapshot,
    hear,
    held,
    in_snapshot,
    overtaken,
    replica,
    snapshot,
    store_of,
    through,
)
from given import GROWTH, LOG_BYTES, AppendEntries, LogEntry
from hidden import OneStore, any_command

from labkit import System, Walk, checks, expect, expect_equal, seeded_random, walks


def any_day(draw, count, clients):
    """So many commands, copies among them, and what they come to."""
    said, numbers, model = [], dict.fromkeys(clients, 0), OneStore()
    for _ in range(count):
        if said and draw.random() < 0.3:
            command = draw.choice(said)
        else:
            _, f, key, value = any_command(draw)
            client = draw.choice(clients)
            numbers[client] += draw.choice((1, 1, 2))
            command = client, numbers[client], f, key, value
        said.append(command)
        model.carry_out(command)
    return said, model


@checks("10.9", "the snapshot is complete after random commands", points=2)
def any_state(program):
    draw = seeded_random()
    for _ in range(20):
        said, model = any_day(draw, 8, ("c1", "c2", "c3", "c4")[: draw.randint(1, 4)])
        node = replica(program, "CountingStore")
        hear(node, *said)
        wanted, got = (model.data, model.best), in_snapshot(node)
        expect_equal(got, wanted, f"the log contained {told(said)}; the snapshot is wrong")


@checks("10.10", "a restored store detects random duplicates", points=3)
def any_restore(program):
    draw = seeded_random()
    for _ in range(20):
        said, model = any_day(draw, 8, ("c1", "c2", "c3"))
        node = replica(program, "CountingStore", {"snapshot": snapshot(8, model.data, model.best), "log": ()})
        for _ in range(6):
            command = draw.choice(said)
            wanted = model.carry_out(command)
            hear(node, command)
            got = node.observe()["last_result"]
            story = (
                f"n1 restored a snapshot taken after {told(said)}, and then applied a duplicate of "
                f"{told([command])}"
            )
            expect(got == wanted, f"{story}; execute returned {got!r}, expected {wanted!r}")
            expect_equal(held(node), (model.data, model.best), f"{story}; its data and sessions are wrong")


@checks("10.11", "is_due is correct for random log and snapshot sizes", points=3)
def any_sizes(program):
    draw = seeded_random()
    for _ in range(40):
        size, count = draw.randint(150, 2_000), draw.randint(2, 12)
        bound = max(LOG_BYTES, GROWTH * size)
        log = draw.choice((bound // 3, bound - 60, bound + 60, 2 * bound))
        node = replica(program, ROLE, {"snapshot": store_of(size), "log": ()})
        news = tuple(LogEntry(1, command) for command in entries(log, count))
        later = tuple(LogEntry(1, command) for command in entries(draw.choice((100, 3 * bound)), 3))
        node.deliver("n3", AppendEntries(1, "n3", 8, 1, (*news, *later), 8 + count))
        story = (
            f"n1 has a snapshot of {size} bytes up to index 8, then {count} applied entries totalling "
            f"{log} bytes, then three unapplied entries"
        )
        expect_snapshot(node, log > bound, story, since=8)


@checks("10.12", "waiting clients get the right replies for random session tables", points=3)
def any_skipped(program):
    draw = seeded_random()
    for _ in range(40):
        calls, numbers = [], {"c1": 0, "c2": 0}
        for _ in range(draw.randint(1, 7)):
            client, f, key, value = any_command(draw)
            numbers[client] += 1
            calls.append((client, numbers[client], f, key, value))
        index = draw.randint(1, 9)
        table = {c: (draw.randint(1, 6), draw.choice((None, True, False, "a"))) for c in ("c1", "c2") if draw.random() < 0.8}
        node = overtaken(program, calls, index, table)
        expect_told(node, calls, index, table)


def expect_told(node, calls, index, table):
    """Who waited for an entry up to `index` heard what the table says, once; all others wait."""
    story = (
        f"as leader, n1 appended {told(calls)}. Then it installed a snapshot up to index {index} with "
        f"the sessions {table}"
    )
    for client in ("c1", "c2"):
        last, result = table.get(client, (0, None))
        mine = [number for name, number, *_ in calls[:index] if name == client]
        wanted = sorted((number, number == last, repr(result if number == last else None)) for number in mine)
        heard = sorted((reply.number, reply.done, repr(reply.result)) for reply in replies(node, client))
        expect(
            heard == wanted, f"{story}; {client} received (number, done, result) = {heard}, expected {wanted}"
        )
    left = set(dict(node.observe()["waiting"]))
    expect(
        left == set(range(index + 1, len(calls) + 1)),
        f"{story}; self.waiting has the indexes {sorted(left)}, expected only those after the snapshot",
    )


@checks(
    "10.C",
    "the store is linearizable with snapshots for random cluster sizes and faults",
    points=3,
    invariants=SNAPSHOT_INVARIANTS,
)
def any_trouble_with_snapshots(program):
    draw = seeded_random()
    for _ in range(4):
        through(
            program, nodes=draw.choice((3, 5)), clients=draw.randint(2, 8), each=draw.randint(4, 10), runs=3,
            link=LOSSY, cuts=True, crashes=True, keys=("u", "v", "w")[: draw.randint(1, 3)],
        )  # fmt: skip


@checks("10.C", "leases and snapshots work together in one store", points=3, invariants=SNAPSHOT_INVARIANTS)
def complete_store(program):
    work = {"writer": [("append", "x", f"v{n};") for n in range(120)], "reader": [("get", "x")] * 200}

    def script(run):
        run.is_directed = True
        for friends in (0, 1, 0):
            expect_leader(run, "the network is connected")
            old = leads(run)
            split(run, old, *[id for id in run.system.node_ids if id != old][:friends], "reader")
            expect_done(
                run,
                len(done(run, "writer")) + 25,
                f"the leader {old} was partitioned away with a reader",
                "writer",
            )
            run.heal()
            run.run(run.now_ms + 200)
        mend(run)
        expect_all_done(run, "the partition has healed")
        expect_same_data(run, "the partition has healed")
        expect_short_logs(run, "the partition has healed")

    play_all(program, System.of(5, "CompleteStore", client="Clerk", workload=work, gap_ms=10), script, runs=4, needs=("partition",), rules=ANY_RESULT)


@checks(
    "10.C",
    "no command is executed twice under longer random schedules with more clients",
    points=2,
    invariants=SNAPSHOT_INVARIANTS,
)
def longer_orders_with_snapshots(program):
    for clients, each in ((2, 10), (3, 6)):
        limits = Walk(steps_max=420, restarts=3, cuts=2, duplicates=True, timers=30, demotions=8)
        walks(program, busy(clients=clients, each=each, fill=3 * LONG), count=60, limits=limits, **RULES)
