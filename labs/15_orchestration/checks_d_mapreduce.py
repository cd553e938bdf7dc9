"""Public checks for lab 15d."""

from __future__ import annotations

from random import Random
from typing import Any

from given_d_job import (
    BLOCKS_PER_FILE,
    COORDINATOR,
    FILE_STORE,
    Attempt,
    Heartbeat,
    Rename,
    RunTask,
    TaskDone,
    job_output,
    sequential_count,
)
from given_d_mapreduce import job_nodes

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    calm,
    checks,
    expect,
    expect_equal,
    node_harness,
    scenarios,
    seeded_random,
)
from labkit.testing import Program, trial

FAULT_TOLERANCE = "Dean & Ghemawat 2004, section 3.3"
BACKUP_TASKS = "Dean & Ghemawat 2004, section 3.6"
JOB_INVARIANTS = {
    "there is one committed attempt": Requirement("at most one attempt of a reduce task is committed"),
}


class CoordinatorTest:
    """Plays the workers of a job, and tracks which attempts are running and which tasks are complete."""

    def __init__(self, program: Program, role: str, maps: int, reduces: int, workers: int = 3) -> None:
        self.workers = [f"w{number}" for number in range(1, workers + 1)]
        peers, size = (FILE_STORE, *self.workers), {"size": (maps, reduces)}
        self.node = node_harness(program, role, COORDINATOR, peers=peers, storage=size)
        self.allows_backups = role.startswith(("Backup", "Duplicating", "Eager"))
        self.choosers = "assign_task and pick_backup_task" if role == "BackupCoordinator" else "assign_task"
        self.maps = [f"map-{index}" for index in range(maps)]
        self.reduces = [f"reduce-{index}" for index in range(reduces)]
        self.incarnations = dict.fromkeys(self.workers, 1)
        self.attempts: list[Attempt] = []
        self.running: dict[str, Attempt] = {}
        self.completed: dict[str, Attempt] = {}
        self.longest_ms: dict[str, float] = {}

    def runnable(self) -> list[str]:
        """Return the incomplete tasks of the current phase."""
        reduces = [task for task in self.reduces if task not in self.completed]
        return reduces and ([task for task in self.maps if task not in self.completed] or reduces)

    def attempts_of(self, task: str) -> list[Attempt]:
        return [attempt for attempt in self.running.values() if attempt.task == task]

    def age_ms(self, attempt: Attempt) -> float:
        return self.node.now_us / 1000 - attempt.started_ms

    def expect_idle(self, worker: str) -> None:
        for task in self.runnable():
            attempts = self.attempts_of(task)
            expect(
                attempts,
                f"{worker} got no task, but {task} is neither running nor complete",
                look_at="assign_task, and any state of your own that it reads",
                rule=Requirement("an idle worker gets a task if one is ready to run"),
            )
            first = attempts[0]
            if self.allows_backups and len(attempts) == 1 and first.kind in self.longest_ms:
                expect(
                    self.age_ms(first) <= 3 * self.longest_ms[first.kind],
                    f"{worker} got no backup task, but {task} has run for {self.age_ms(first):g} ms, and the "
                    f"slowest committed {first.kind} attempt took {self.longest_ms[first.kind]:g} ms",
                    rule=backs_up_stragglers,
                )

    def expect_assignment(self, worker: str, sent: list[Any]) -> None:
        attempt = next((one.attempt for one in sent if isinstance(one, RunTask)), None)
        if worker in self.running:
            expect(
                attempt == self.running[worker],
                f"{worker} was running {self.running[worker]}, but got {attempt}",
                rule=Requirement("a worker keeps its attempt until it reports it or fails"),
            )
            return
        if attempt is None:
            self.expect_idle(worker)
            return
        task, runnable = attempt.task, self.runnable()
        expect(
            attempt not in self.attempts,
            f"{attempt} has ended, but is still in self.running",
            rule=Requirement("an attempt that has ended is removed from self.running"),
        )
        expect(
            task not in self.completed,
            f"{worker} got {task}, which is already complete",
            look_at=self.choosers,
            rule=Requirement("a completed task is not assigned again"),
        )
        expect(
            task in runnable,
            f"{worker} got {task}, but the output of {', '.join(runnable)} is missing",
            look_at=self.choosers,
            rule=Requirement("reduce tasks wait for all map output"),
        )
        others = [one.worker for one in self.attempts_of(task)]
        expect(
            len(others) <= self.allows_backups,
            f"{worker} got {task}, which already runs on {others}",
            rule=Requirement("a running task is assigned again only as its single backup"),
        )
        self.running[worker] = attempt
        self.attempts.append(attempt)

    def expect_state(
        self, after: str, names: tuple[str, ...] = ("completed", "running"), look_at: str = ""
    ) -> None:
        view = self.node.observe()
        for name in names:
            actual, expected = dict(view[name]), getattr(self, name)
            for key in sorted({*actual, *expected}, key=str):
                expect_equal(
                    actual.get(key),
                    expected.get(key),
                    f"after {after}, self.{name}.get({key!r}) is wrong",
                    look_at=look_at,
                    rule=Requirement(
                        "the coordinator tracks the running attempts and available outputs",
                        source=FAULT_TOLERANCE,
                    ),
                )

    def heartbeat(self, *workers: str) -> None:
        for worker in workers or self.workers:
            self.expect_assignment(worker, self.node.deliver(worker, Heartbeat(self.incarnations[worker])))
        self.expect_state("the heartbeats")

    def fail(self, worker: str, restarts: bool = False) -> None:
        """Let the worker time out, or restart it before it does."""
        if ("silent", worker) not in self.node.timers:
            return
        self.running.pop(worker, None)
        self.completed = {
            task: one for task, one in self.completed.items() if one.kind == "reduce" or one.worker != worker
        }
        if restarts:
            self.incarnations[worker] += 1
            sent = self.node.deliver(worker, Heartbeat(self.incarnations[worker]))
            self.expect_state(f"the restart of {worker}", ("completed",), look_at="on_worker_failure")
            self.expect_assignment(worker, sent)
        else:
            self.node.fire(("silent", worker))
        self.expect_state(f"the failure of {worker}", look_at="on_worker_failure")

    def report(self, attempt: Attempt) -> None:
        """Deliver a completion report, which may be late or a duplicate."""
        is_running = self.running.get(attempt.worker) == attempt
        wins = is_running and attempt.task not in self.completed
        sent = self.node.deliver(attempt.worker, TaskDone(attempt))
        status = "the first to finish" if wins else "not the first to finish" if is_running else "not running"
        after = f"the report of attempt {attempt.number} of {attempt.task}, which was {status}"
        renamed = [one.attempt for one in sent if isinstance(one, Rename)]
        expected = [attempt] if wins and attempt.kind == "reduce" else []
        expect(
            renamed == expected,
            f"after {after}, commit was called for {renamed}, expected {expected}",
            rule=Requirement(
                "commit is called exactly for the winning attempt of a reduce task", source=FAULT_TOLERANCE
            ),
        )
        if wins:
            self.completed[attempt.task] = attempt
            self.longest_ms[attempt.kind] = max(self.longest_ms.get(attempt.kind, 0), self.age_ms(attempt))
        self.expect_state(after, ("completed",))
        if is_running:
            del self.running[attempt.worker]
            self.expect_assignment(attempt.worker, sent)
        self.expect_state(after)

    def finish(self, *workers: str) -> None:
        """Complete the current attempt of each of these workers that has one."""
        for worker in workers:
            if worker in self.running:
                self.report(self.running[worker])

    def losers(self) -> list[str]:
        """Return the workers that are running a task which another attempt has completed."""
        return [worker for worker, attempt in self.running.items() if attempt.task in self.completed]

    def wander(self, random: Random, steps: int, stale_reports: bool) -> None:
        """Apply heartbeats, completions and failures in random order."""
        for _ in range(steps):
            worker, draw = random.choice(self.workers), random.random()
            self.node.pass_ms(random.choice((10, 10, 30, 400)))
            if draw < 0.35:
                self.heartbeat(worker)
            elif draw < 0.75:
                if stale_reports or worker not in self.losers():
                    self.finish(worker)
            elif draw < 0.85:
                self.fail(worker, random.random() < 0.5)
            elif stale_reports and self.attempts:
                self.report(random.choice(self.attempts[-8:]))


def try_random_jobs(program: Program, role: str, jobs: int, stale_reports: bool = True) -> None:
    random = seeded_random()
    for _ in range(trial().count(jobs)):
        test = CoordinatorTest(
            program, role, random.randint(1, 6), random.randint(1, 4), random.randint(2, 5)
        )
        test.wander(random, 60, stale_reports)


@checks(
    "15.10",
    "tasks run in parallel, and reduce tasks wait for all map output",
    points=2,
    source="Dean & Ghemawat 2004, section 3.1",
)
def assigns_tasks_in_phases(program: Program) -> None:
    for maps, reduces in ((2, 1), (5, 4)):
        test = CoordinatorTest(program, "Coordinator", maps, reduces)
        while test.runnable():
            test.heartbeat()
            test.finish("w3", "w2", "w1")


@checks(
    "15.10", "after a failure, exactly the work that was lost runs again", points=3, source=FAULT_TOLERANCE
)
def re_executes_lost_work(program: Program) -> None:
    test = CoordinatorTest(program, "Coordinator", 4, 4)
    test.heartbeat()
    test.fail("w3")
    test.finish("w1", "w2", "w1", "w2")
    test.heartbeat("w1", "w2")
    test.finish("w1")
    test.fail("w1", restarts=True)
    test.heartbeat()
    test.finish("w1", "w3")
    test.fail("w2")
    test = CoordinatorTest(program, "Coordinator", 2, 1, 2)
    test.heartbeat()
    test.finish("w1")
    test.fail("w1")
    test.finish("w2")
    for failed in ("w1", "w2"):  # two attempts of each task: one fails before or after the other finishes
        for finishes_first in (False, True):
            test = CoordinatorTest(program, "EagerCoordinator", 1, 2, 4)
            test.heartbeat("w1", "w2")
            if finishes_first:
                test.finish("w1")
                test.heartbeat("w3", "w4")
                test.finish("w3")
            test.fail(failed)
            test.heartbeat()
            for worker in ("w4", "w3"):
                test.fail(worker)
    try_random_jobs(program, "Coordinator", 12, stale_reports=False)
    try_random_jobs(program, "EagerCoordinator", 8, stale_reports=False)


@checks(
    "15.11", "duplicate reports and reports from failed workers are ignored", points=3, source=FAULT_TOLERANCE
)
def ignores_stale_reports(program: Program) -> None:
    for kind in ("map", "reduce"):
        test = CoordinatorTest(program, "CommittingCoordinator", 1, 2)
        if kind == "reduce":
            test.heartbeat("w3")
            test.finish("w3")
        test.heartbeat("w1")
        test.fail("w1")
        test.report(test.attempts[-1])
        test.heartbeat("w1")
        test.fail("w1", restarts=True)
        test.report(test.attempts[-2])
        test.fail("w1")
        test.heartbeat("w2")
        winner = test.attempts[-1]
        for attempt in (winner, winner, test.attempts[-2]):
            test.report(attempt)
        test.fail("w2", restarts=True)
        test.report(winner)
    try_random_jobs(program, "CommittingCoordinator", 12)


@checks(
    "15.11",
    "of two concurrent attempts, only the first to finish is committed",
    points=3,
    source=FAULT_TOLERANCE,
)
def commits_one_attempt(program: Program) -> None:
    for order in (("w1", "w2"), ("w2", "w1")):
        test = CoordinatorTest(program, "DuplicatingCoordinator", 1, 1, 2)
        while test.runnable():
            test.heartbeat()
            for attempt in [test.running[worker] for worker in order]:
                test.report(attempt)
    random = seeded_random()
    for _ in range(trial().count(8)):
        test = CoordinatorTest(program, "DuplicatingCoordinator", 3, 3, 5)
        test.wander(random, 60, True)


def expect_repeated_backups(program: Program, kind: str) -> None:
    """Let one task straggle while its attempts fail in turn, so that it needs one backup after another."""
    test = CoordinatorTest(program, "BackupCoordinator", 2 if kind == "map" else 1, 2, 4)
    test.heartbeat("w1")
    if kind == "reduce":
        test.node.pass_ms(100)
        test.finish("w1")
    test.heartbeat("w2")
    test.node.pass_ms(100)
    test.finish("w1")
    for failed in (-1, 0, 0, -1, 0):
        test.node.pass_ms(301)
        test.heartbeat("w2", "w3", "w4")
        attempts = [one for one in test.attempts_of(test.runnable()[0]) if one.worker != "w1"]
        test.fail(attempts[failed].worker)
    test.node.pass_ms(301)
    test.heartbeat()


@checks("15.12", "a straggling map or reduce attempt gets one backup", points=3, source=BACKUP_TASKS)
def backs_up_stragglers(program: Program) -> None:
    for task_ms in (20, 5_000):
        test = CoordinatorTest(program, "BackupCoordinator", 3, 3, 8)
        test.node.pass_ms(60_000)
        for _ in ("map", "reduce"):
            test.heartbeat()
            first, *stragglers = (test.attempts_of(task)[0] for task in test.runnable())
            test.node.pass_ms(task_ms)
            test.report(first)
            test.node.pass_ms(2 * task_ms + 1)
            test.heartbeat()
            test.node.pass_ms(20 * task_ms)
            test.heartbeat()
            if first.kind == "map":
                for attempt in stragglers:
                    test.report(test.attempts_of(attempt.task)[-1])
        backups = [test.attempts_of(attempt.task)[-1].worker for attempt in stragglers]
        for worker in (*backups, first.worker, *test.workers[:3]):
            test.fail(worker)
            test.heartbeat()
    for kind in ("map", "reduce"):
        expect_repeated_backups(program, kind)
    try_random_jobs(program, "BackupCoordinator", 16)


def run_job(run: Simulation, until_ms: float) -> dict[str, Any]:
    """Run until the job finishes, check its output, and return the coordinator's state."""
    while run.violation is None and run.now_ms < until_ms:
        run.run(run.now_ms + 100)
        if run.observe(COORDINATOR)["finished_ms"] is not None:
            break
    view = run.observe(COORDINATOR)
    expect(
        view["finished_ms"] is not None,
        f"the job has not finished after {until_ms:g} ms; {len(view['completed'])} of 16 tasks are complete",
        rule=Requirement("the job finishes"),
    )
    expect(
        job_output(run.observe(FILE_STORE)) == sequential_count(),
        "the output differs from a sequential run",
        rule=Requirement("the job's output matches a sequential run"),
    )
    return view


def backups_in(view: dict[str, Any]) -> list[str]:
    """Describe each attempt after a task's first, with the time for which the task had been running."""
    firsts: dict[str, Attempt] = {}
    return [
        f"{attempt.task} after {attempt.started_ms - first.started_ms:.0f} ms"
        for attempt, _, _ in view["attempts"]
        if (first := firsts.setdefault(attempt.task, attempt)) != attempt
    ]


def expect_cheap_speedup(program: Program, workers: int, slow: str) -> None:
    """Compare a job with and without backups. Message delays are fixed, so the seed has no effect."""
    link, setting = Link(delay_ms=(2, 2)), f"with {workers} workers, {'one' if slow else 'none'} of them slow"
    limit_ms = float("inf")
    if slow:
        baseline = Simulation(program, System.of(job_nodes("NaiveCoordinator", workers, slow)), link=link)
        limit_ms = run_job(baseline, 6_000)["finished_ms"] / 2
        baseline.close()

    views: list[dict[str, Any]] = []
    system = System.of(job_nodes("BackupCoordinator", workers, slow))
    scenarios(program, system, lambda run: views.append(run_job(run, 6_000)), runs=1, link=link)
    trial().taken.clear()  # no single step explains a total
    for view in views:
        took_ms, backups = view["finished_ms"], backups_in(view)
        started = f"Backups: {', '.join(backups[:6]) or 'none'}{', ...' * (len(backups) > 6)}"
        expect(
            took_ms <= limit_ms,
            f"{setting}, the job took {took_ms:.0f} ms, expected at most {limit_ms:.0f}. {started}",
            look_at="which attempts get a backup, and how soon",
        )
        expect(
            len(backups) <= 4,
            f"{setting}, {len(backups)} backups ran, expected at most 4. {started}",
            look_at="how you tell a straggler from a normal attempt",
        )


@checks(
    "15.12",
    "backups halve the duration of a job with a straggler, and add few attempts",
    points=3,
    source=BACKUP_TASKS,
    invariants=JOB_INVARIANTS,
)
def backups_pay_off(program: Program) -> None:
    for workers, slow in ((4, "w2"), (5, "w5"), (8, "w1"), (7, ""), (8, "")):
        expect_cheap_speedup(program, workers, slow)


def play_faulty_job(run: Simulation) -> None:
    """Pause a worker past its timeout, crash two others, and delay the report of a reduce attempt."""
    random = Random(str(run.seed))
    paused, restarted, crashed = random.sample(("w1", "w2", "w3", "w4"), 3)
    pause_ms, crash_ms = random.uniform(100, 1_200), random.uniform(300, 700)
    run.at(pause_ms, run.pause, paused).at(pause_ms + 600, run.resume, paused)
    run.at(crash_ms, run.crash, restarted).at(crash_ms + random.choice((20, 600)), run.restart, restarted)
    run.run(1).run_until(lambda: run.observe(crashed).get("step") == "shuffle", 3_000)
    run.crash(crashed)
    late = random.choice((paused, restarted))
    run.run_until(lambda: run.observe(late).get("step") == "write", run.now_ms + 2_500)
    run.set_link(late, COORDINATOR, delay_ms=(600, 800))
    run.run(max(run.now_ms + 1_000, 2_000))
    calm(run, only=[node for node in run.system.node_ids if node != crashed])
    attempts = run_job(run, run.now_ms + 8_000)["attempts"]
    for name, blocks in run.observe(FILE_STORE)["files"]:
        expect(
            name.startswith("tmp/") or len(blocks) == BLOCKS_PER_FILE,
            f"the number of blocks in {name} is {len(blocks)}, expected {BLOCKS_PER_FILE}",
            rule=Requirement("an output file is complete once it has its final name", source=FAULT_TOLERANCE),
        )
    reported = {event.data.attempt for event in run.trace.of_kind("send") if isinstance(event.data, TaskDone)}
    lost = [
        one for one, _, outcome in attempts if outcome == "lost" and one.kind == "map" and one in reported
    ]
    run.faults["lost map output"] += len(lost)
    run.faults["duplicate attempt"] += len(reported) - len({attempt.task for attempt in reported})


FAULTY_JOB = System.of(job_nodes("BackupCoordinator"))
LOSSY = Link(delay_ms=(1, 10), loss=0.05, duplication=0.1, tail=0.03, tail_ms=600)


@checks(
    "15.M",
    "the job matches a sequential run despite crashes, pauses, loss and duplication",
    points=5,
    source=FAULT_TOLERANCE,
    invariants=JOB_INVARIANTS,
)
def matches_sequential_run(program: Program) -> None:
    scenarios(
        program,
        FAULTY_JOB,
        play_faulty_job,
        runs=12,
        link=LOSSY,
        needs=("lost map output", "duplicate attempt"),
    )
