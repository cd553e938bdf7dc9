"""Run checks in worker processes, with the verdicts and the output that one process would give.

Verdicts are taken in the order of the checks, so that a report does not depend on which worker was faster.
A caller that checks several milestones shares its workers between them, so that none of them is idle::

    with workers.shared(dict.fromkeys(milestones, ()), stops_at_failure=False):
        reports = [run_job(job, every_check) for job in jobs]
"""

import io
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, redirect_stdout
from contextvars import ContextVar
from dataclasses import replace
from functools import partial
from typing import NamedTuple

from labkit.cluster.processes.limits import PARENT_BYTES, free_bytes, worker_count
from labkit.course.checking.suite import Suite
from labkit.course.checking.worker_pool import Task, WorkerPool
from labkit.support.interpreter.breakpoints import is_editor_attached
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.storm_ordering import seeks_cause_of_storm
from labkit.testing.verdicts.verdict_encoding import decoded

PROCESSES: int | None = None
"""Overrides the default number of workers. With 0, checks run in this process."""
WORKER_BYTES = 160 << 20
"""The memory to allow for each worker. A correct project needs up to 60 MB, and a message storm 140."""
_NEED_ONE_PROCESS = (Cause.IGNORED_BREAKPOINT, Cause.SHARED_STATE)
"""The signs of a program that wants a debugger, or carries state between checks."""

SeededCheck = tuple[Check, str]
"""A check, and the base seed to run it with."""
Selection = Mapping[str, tuple[str, ...]]
"""Milestones in order, each with the names of the checks to run, or with () for all."""


class _Shared(NamedTuple):
    pool: WorkerPool
    unsubmitted: dict[str, tuple[str, ...]]


_shared: ContextVar[_Shared | None] = ContextVar("shared_workers", default=None)


@contextmanager
def shared(milestones: Selection, processes: int | None = None, *, stops_at_failure: bool) -> Iterator[None]:
    """Use one pool within the block. It runs `milestones` ahead of time, on the first job's program.

    By default, it has as many workers as fit the allowed cores and memory. Even a single one protects this
    process from a program that exits or fills the memory. An inner block keeps the outer block's pool.

    A caller that `stops_at_failure` uses ``verdicts``. Any other uses ``check_runner``, for which
    ``processes=1`` means this process.
    """
    if are_shared():
        yield
        return

    size = _default_size(stops_at_failure) if processes is None else processes
    if sys.platform in ("win32", "emscripten") or (processes == 1 and not stops_at_failure):
        size = 0
    # A memory limit could reduce the number of workers, so an explicit count has none.
    memory_bytes = max(WORKER_BYTES, free_bytes() - PARENT_BYTES) if size and not processes else 0

    with closing(WorkerPool(size, memory_bytes, stops_at_failure=stops_at_failure)) as pool:
        token = _shared.set(_Shared(pool, dict(milestones)))
        try:
            yield
        finally:
            _shared.reset(token)


def are_shared() -> bool:
    """Whether the caller is within a ``shared`` block."""
    return _shared.get() is not None


def _default_size(stops_at_failure: bool) -> int:
    if PROCESSES is not None:
        return PROCESSES
    if not stops_at_failure and free_bytes() < WORKER_BYTES:
        return 0  # a correct program may still fit in this process
    return 0 if _is_observed() else worker_count(WORKER_BYTES)


def _is_observed() -> bool:
    """Whether a debugger, a coverage tool or a profiler watches this process, and would miss a worker."""
    tools = (sys.monitoring.DEBUGGER_ID, sys.monitoring.COVERAGE_ID, sys.monitoring.PROFILER_ID)
    if any(map(sys.monitoring.get_tool, tools)):
        return True
    return bool(sys.gettrace() or sys.getprofile()) or is_editor_attached()


def verdicts(suite: Suite, checks: Sequence[SeededCheck]) -> Iterator[tuple[Verdict, str]]:
    """Yield each check's verdict and printed output, in order, up to and including the first failure.

    If that is a message storm (messages multiply without end), continue up to the first safety violation.
    """
    failed: list[Verdict] = []
    with _submitted(suite, checks) as pool:
        for check, seed in checks:
            if result := pool.result(_task(suite, check, seed)):
                verdict = decoded(check, result, suite.program.classes)
                printed = result["stdout"]
            else:
                verdict, printed = with_output(partial(suite.run, check, seed))
            yield verdict, printed

            if verdict.status == "failed":
                failed.append(verdict)
                if not seeks_cause_of_storm(failed):
                    return


@contextmanager
def check_runner(suite: Suite) -> Iterator[Callable[..., Verdict]]:
    """Start all checks of a suite, and yield a replacement for ``suite.run`` that waits for one of them."""
    seed = suite.job.seed

    def run(check: Check, *, minimize: bool) -> Verdict:
        if result := pool.result(_task(suite, check, seed), minimizes=minimize):
            verdict = decoded(check, result, suite.program.classes)
            if not any(cause in verdict.causes for cause in _NEED_ONE_PROCESS):
                sys.stdout.write(result["stdout"])
                sys.stderr.write(result["stderr"])
                return verdict
            pool.close()
        return suite.run(check, minimize=minimize)

    with _submitted(suite, [(check, seed) for check in suite.checks]) as pool:
        yield run


@contextmanager
def _submitted(suite: Suite, checks: Sequence[SeededCheck]) -> Iterator[WorkerPool]:
    """Yield the pool that runs `checks`. Outside a ``shared`` block, it has no workers."""
    current = _shared.get()
    if current is None or not current.pool.size:
        yield WorkerPool(0, stops_at_failure=False)
        return

    if current.unsubmitted:
        current.pool.submit(_milestone_tasks(suite, current.unsubmitted))
        current.unsubmitted.clear()
    current.pool.submit(_task(suite, check, seed) for check, seed in checks)
    try:
        yield current.pool
    finally:
        current.pool.cancel(suite.job)


def _milestone_tasks(suite: Suite, milestones: Selection) -> Iterator[Task]:
    """Yield the tasks of the last milestone first: its checks are the longest, and must not start last."""
    lab_checks = suite.job.lab.load_checks(suite.loaded.given)
    for milestone, names in reversed(list(milestones.items())):
        job = replace(suite.job, exercise=milestone, names=names)
        checks = [check for check in lab_checks if job.selects(check)]
        yield from (Task(job, position, job.seed) for position in range(len(checks)))


def _task(suite: Suite, check: Check, seed: str) -> Task:
    return Task(suite.job, suite.checks.index(check), seed)


def with_output(run: Callable[[], Verdict]) -> tuple[Verdict, str]:
    """Run a check, and return its verdict and its captured stdout."""
    with redirect_stdout(io.StringIO()) as printed:
        verdict = run()
        return verdict, printed.getvalue()
