"""Hidden checks for lab 15d: more job sizes, worker counts and fault schedules."""

from __future__ import annotations

from checks_d_mapreduce import (
    FAULTY_JOB,
    JOB_INVARIANTS,
    LOSSY,
    expect_cheap_speedup,
    play_faulty_job,
    try_random_jobs,
)

from labkit import checks, scenarios
from labkit.testing import Program


@checks("15.10", "tasks are assigned and re-executed correctly in random jobs", points=3)
def assigns_in_random_jobs(program: Program) -> None:
    try_random_jobs(program, "Coordinator", 30, stale_reports=False)
    try_random_jobs(program, "EagerCoordinator", 20, stale_reports=False)


@checks("15.11", "late and duplicate reports are ignored in random jobs", points=2)
def commits_in_random_jobs(program: Program) -> None:
    try_random_jobs(program, "CommittingCoordinator", 40)


@checks(
    "15.12",
    "backups are valid in random jobs, and pay off with other worker counts",
    points=2,
    invariants=JOB_INVARIANTS,
)
def backs_up_in_random_jobs(program: Program) -> None:
    try_random_jobs(program, "BackupCoordinator", 40)
    for workers, slow in ((5, "w5"), (7, "")):
        expect_cheap_speedup(program, workers, slow)


@checks("15.M", "the job is correct under further fault schedules", points=3, invariants=JOB_INVARIANTS)
def matches_in_more_runs(program: Program) -> None:
    scenarios(program, FAULTY_JOB, play_faulty_job, runs=20, link=LOSSY, needs=("lost map output",))
