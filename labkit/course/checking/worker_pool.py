"""Start, feed and stop the processes that run checks. ``worker_process`` describes their protocol.

The caller asks for results one by one. The task that it waits for gets the first free worker, and the other
workers run queued tasks ahead of time. Forking would be faster than starting interpreters, but would copy a
kernel whose other threads may hold locks.

A worker that dies may have been killed from outside, or have exceeded its share of the memory. So the pool
starts again with half as many workers. If a check's worker dies twice while it runs alone, the check fails,
unless the machine may be at fault: then the pool raises ``NotEnoughMemory``, and there is no verdict.
"""

from __future__ import annotations

import json
import signal
import sys
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from selectors import EVENT_READ, DefaultSelector
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.cluster.processes.environment import child_environment
from labkit.cluster.processes.limits import MEGABYTE, OVER_LIMIT_STATUS, UNLIMITED_BYTES, free_bytes
from labkit.course.checking.suite import Job
from labkit.nodes.facts import STORM
from labkit.support.errors import CourseError
from labkit.testing.seeded_runs import minimize
from labkit.testing.verdicts.evidence import Cause

if TYPE_CHECKING:
    from subprocess import Popen

    from labkit.course.checking.worker_process import Request

WORKER_CODE = "from labkit.course.checking.worker_process import serve; serve({bytes_max})"
AMPLE_BYTES = 768 * MEGABYTE
"""A program that exceeds this much is at fault on any machine. It is the grader's limit for a process."""
DEATH_MESSAGE = "the process running this check died: your code made it exit, or used too much memory"
_DEATH_RESULT = {
    "status": "failed",
    "what": DEATH_MESSAGE,
    "evidence": "",
    "counterexample": None,
    "causes": {Cause.NEVER_RETURNED.value: DEATH_MESSAGE},  # so the caller does not run the program itself
    "stdout": "",
    "stderr": "",
}


class NotEnoughMemory(CourseError):
    """A check could not finish on this machine. Notebooks show the message without a traceback."""


class Task(NamedTuple):
    """The check at `position` in a job, and the base seed to run it with."""

    job: Job
    position: int
    seed: str


@dataclass
class _Worker:
    process: Popen[str]
    task: Task | None = None
    minimizes: bool = True
    is_ready: bool = False

    def send(self, message: Request | None) -> None:
        assert self.process.stdin is not None
        with suppress(BrokenPipeError):  # the worker has exited, and the pool will read its EOF
            self.process.stdin.write(json.dumps(message) + "\n")
            self.process.stdin.flush()

    def send_task(self) -> None:
        assert self.task is not None
        request: Request = {
            "import_path": list(map(str, sys.path)),
            "job": self.task.job.encoded(),
            "position": self.task.position,
            "seed": self.task.seed,
            "minimize": self.minimizes,
        }
        self.send(request)


class WorkerPool:
    """Up to `size` workers, which start on demand and share `memory_bytes` (0 is no limit).

    After a job's first counterexample, its queued tasks are dropped if the caller `stops_at_failure`, and
    otherwise run without minimization. Both only anticipate the caller: ``result`` returns what it asks for.
    """

    def __init__(self, size: int, memory_bytes: int = 0, *, stops_at_failure: bool) -> None:
        self.size = size
        self._memory_bytes = memory_bytes
        self._stops_at_failure = stops_at_failure
        self._workers: list[_Worker] = []
        self._queue: deque[Task] = deque()
        self._assigned: set[Task] = set()
        self._results: dict[tuple[Task, bool], dict[str, Any]] = {}  # by task, and whether it minimized
        self._failed_jobs: set[Job] = set()
        self._died_alone: set[Task] = set()

    def submit(self, tasks: Iterable[Task]) -> None:
        """Queue tasks whose results will probably be needed."""
        self._queue.extend(tasks)

    def result(self, task: Task, *, minimizes: bool = True) -> dict[str, Any] | None:
        """Wait for a task's encoded verdict and output. Return None if no worker can run it."""
        while self.size and (task, minimizes) not in self._results:
            if all(worker.task != task for worker in self._workers) and self._has_room():
                self._assign(task, minimizes)
            self._assign_queued()
            if worker := self._next_to_reply():
                self._receive(worker, awaited=task)
        self._results.pop((task, not minimizes), None)
        return self._results.pop((task, minimizes), None)

    def cancel(self, job: Job) -> None:
        """Drop a job's tasks, including those that are running."""
        self._queue = deque(task for task in self._queue if task.job != job)
        self._kill([worker for worker in self._workers if worker.task and worker.task.job == job])

    def close(self) -> None:
        """Kill all workers, even busy ones, and discard their results."""
        self._restart(size=0)
        self._results.clear()

    def _has_room(self) -> bool:
        return sum(worker.task is not None for worker in self._workers) < self.size

    def _assign_queued(self) -> None:
        while self._queue and self._has_room():
            task = self._queue.popleft()
            follows_failure = task.job in self._failed_jobs
            is_unneeded = follows_failure and self._stops_at_failure
            if task not in self._assigned and not is_unneeded:
                self._assign(task, minimizes=not follows_failure)

    def _assign(self, task: Task, minimizes: bool) -> None:
        worker = next((worker for worker in self._workers if worker.task is None), None)
        if worker is None:
            try:
                worker = _Worker(_started(self._memory_bytes // self.size))
            except OSError:  # as at the limit on processes
                self.size = len(self._workers)
                return
            self._workers.append(worker)
        self._assigned.add(task)
        worker.task = task
        worker.minimizes = minimizes
        if worker.is_ready:
            worker.send_task()

    def _next_to_reply(self) -> _Worker | None:
        """Wait until a busy worker has written a line or exited. Return None if none is busy."""
        with DefaultSelector() as selector:
            for worker in self._workers:
                if worker.task and worker.process.stdout:
                    selector.register(worker.process.stdout, EVENT_READ, data=worker)
            events = selector.select() if selector.get_map() else []
        return next((key.data for key, _ in events), None)

    def _receive(self, worker: _Worker, awaited: Task) -> None:
        """Handle one line from a worker. Progress is shown only for the `awaited` task.

        A worker waits for a reply after each line. Otherwise a second line could sit in the read buffer,
        where ``select`` would not see it.
        """
        assert worker.process.stdout is not None
        assert worker.task is not None
        try:
            message = json.loads(worker.process.stdout.readline())
        except ValueError:  # EOF, possibly in the middle of a line
            self._recover(worker, worker.task)
            return

        match message:
            case "ready":
                worker.is_ready = True
                worker.send_task()
            case int(percent):
                if worker.task == awaited and (report_progress := minimize.progress.get()):
                    report_progress(percent)
                worker.send(None)
            case None:
                self.close()
            case result:
                self._record(worker.task, result, worker.minimizes)
                worker.task = None

    def _record(self, task: Task, result: dict[str, Any], minimized: bool) -> None:
        self._results[task, minimized] = result
        if result["counterexample"] is None:  # minimization made no difference
            self._results[task, not minimized] = result
        elif result["counterexample"]["rule"] != STORM:
            self._failed_jobs.add(task.job)

    def _recover(self, worker: _Worker, task: Task) -> None:
        """Continue after the death of the `worker` that had `task`."""
        shortage = self._shortage(_exit_status(worker.process))
        cannot_start = not worker.is_ready and not shortage
        if self.size > 1 or cannot_start:
            self._restart(self.size // 2)
            return

        self._kill(list(self._workers))
        if task not in self._died_alone:
            self._died_alone.add(task)
        elif shortage:
            raise NotEnoughMemory(
                f"{task.job.exercise} was not checked: {shortage}. Shut down other notebooks' kernels to "
                "free more, and check again. If that does not help, look for data that grows without limit."
            ) from None
        else:
            self._record(task, _DEATH_RESULT, minimized=True)

    def _shortage(self, exit_status: int | None) -> str:
        """Describe the lack of memory that explains a worker's exit, or return "" if none does."""
        if exit_status == OVER_LIMIT_STATUS and 0 < self._memory_bytes < AMPLE_BYTES:
            return f"it needs more than the {self._memory_bytes // MEGABYTE} MB of memory that are available"
        if exit_status in (-signal.SIGKILL, -signal.SIGTERM):  # some out-of-memory daemons send SIGTERM
            free = free_bytes()
            amount = f" ({free // MEGABYTE} MB are free)" if free < UNLIMITED_BYTES else ""
            return f"its process was killed twice, probably for lack of memory{amount}"
        return ""

    def _restart(self, size: int) -> None:
        """Kill all workers, and queue their tasks again for `size` new ones."""
        unfinished = [worker.task for worker in self._workers if worker.task]
        self._kill(list(self._workers))
        self._assigned.difference_update(unfinished)
        self._queue.extendleft(unfinished)
        self.size = size

    def _kill(self, workers: list[_Worker]) -> None:
        for worker in workers:
            worker.process.kill()
        for worker in workers:
            with suppress(BrokenPipeError), worker.process:  # closes the pipes, and waits for the exit
                self._workers.remove(worker)


def _exit_status(process: Popen[str]) -> int | None:
    """Wait for a worker whose pipe has closed. Return None if it is still running."""
    from subprocess import TimeoutExpired  # imported late, as in ``_started``

    try:
        return process.wait(timeout=5)
    except TimeoutExpired:
        return None


def _started(bytes_max: int) -> Popen[str]:
    """Start a worker process that imports this copy of labkit."""
    import subprocess  # imported late: this module must also load in a browser (Pyodide)

    return subprocess.Popen(
        # -P: a file in the lab's folder must not replace a module
        [sys.executable, "-P", "-c", WORKER_CODE.format(bytes_max=bytes_max)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        encoding="utf-8",
        env=child_environment() | {"PYTHONIOENCODING": "utf-8:backslashreplace"},
    )
