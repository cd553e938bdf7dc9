"""The public check of part 27.F: the whole file system under faults."""

from __future__ import annotations

from functools import partial
from random import Random

from given_c_api import GFS_MASTER, REPLICATION_GOAL
from given_c_master import gfs_nodes

from checks.progress import within_limit
from labkit import Link, Requirement, Simulation, System, calm, checks, expect, scenarios
from labkit.testing import Program

SERVERS = ("cs1", "cs2", "cs3", "cs4")
CLIENTS = ("c1", "c2", "c3")


def settled(run: Simulation, operations: int) -> bool:
    locations = run.observe(GFS_MASTER).get("locations", ())
    replicated = all(len(servers) >= REPLICATION_GOAL for _, servers in locations)
    return replicated and sum(one.outcome == "ok" for one in run.history) == operations


def settle(run: Simulation, operations: int, lost: str = "") -> None:
    """Require that all operations complete and all chunks are replicated, without the chunkserver `lost`."""
    expect(
        within_limit(run, lambda: settled(run, operations), 6_000, absent=[lost]),
        f"6 s after the last fault, {sum(one.outcome == 'ok' for one in run.history)} of {operations} "
        "operations have completed, and the replicas are "
        f"{dict(run.observe(GFS_MASTER).get('locations', ()))}; expected all operations, and "
        f"{REPLICATION_GOAL} replicas of each chunk",
        rule=Requirement("after the faults, all operations complete and lost replicas are replaced"),
    )


def expect_complete_reads(program: Program, run: Simulation) -> None:
    appends = [one for one in run.history if one.f == "append"]
    for read in (one for one in run.history if one.f == "get"):
        found = program.call("read_records", tuple(read.result))
        expect(isinstance(found, tuple), f"read_records returned {found!r}, expected a list")
        for payload in found:
            expect(
                any(payload == one.value.encode() for one in appends),
                f"{read.client} read {payload!r}, which nobody appended",
            )
            expect(found.count(payload) == 1, f"{read.client} read {payload!r} more than once")
        for append in appends:
            if append.returned is not None and append.returned < read.invoked:
                expect(
                    append.value.encode() in found,
                    f"{read.client}'s read lacks {append.value!r}, which was acknowledged before the "
                    "read began",
                    about=(append, read),
                )


def run_outages(program: Program, run: Simulation) -> None:
    """Restart a chunkserver and the master while clients append, and then lose a chunkserver for good."""
    random = Random(str(run.seed))
    restarted, lost = random.sample(SERVERS[:3], 2)
    for index in range(9):
        at_ms = 20 if index < 2 else random.uniform(200, 1_400)
        run.at(at_ms, run.invoke, CLIENTS[index % 3], "append", "sales", str(index) * random.randint(1, 8))
    run.at(random.uniform(150, 400), run.crash, restarted).at(1_500, run.restart, restarted)
    crash_ms = random.uniform(1_000, 1_500)
    run.at(crash_ms, run.crash, GFS_MASTER).at(crash_ms + 20, run.restart, GFS_MASTER)
    run.run(1_700)
    calm(run)
    for client in CLIENTS:
        run.invoke(client, "get", "sales")
    settle(run.run(2_000), 12)
    run.crash(lost)
    settle(run.run(run.now_ms + 600), 12, lost)
    for client in (*CLIENTS, "c4"):
        run.invoke(client, "get", "sales")
    settle(run, 16, lost)
    expect_complete_reads(program, run)


def try_outages(program: Program, runs: int) -> None:
    system = System.of(
        gfs_nodes("CloningMaster", len(SERVERS)),
        client="GfsClient",
        workload=dict.fromkeys((*CLIENTS, "c4"), ()),
    )
    link = Link(delay_ms=(1, 10), loss=0.05, duplication=0.05, tail=0.02, tail_ms=300)
    scenarios(program, system, partial(run_outages, program), runs=runs, link=link)


@checks("27.F", "reads return every acknowledged record once, and lost replicas are replaced", points=3)
def file_system_keeps_records(program: Program) -> None:
    try_outages(program, 6)
