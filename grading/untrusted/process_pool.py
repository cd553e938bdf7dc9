"""Run tasks in parallel processes, for the ``--jobs`` option of ``grade``, ``oral`` and ``soak``.

Each worker has its own share of the cores, if there are enough and the system supports CPU affinity.
No worker outlives Ctrl-C, an error or the death of its parent.
The workers are not sandboxed: a task that runs a student's code starts the sandbox itself.
"""

from __future__ import annotations

import multiprocessing
import os
import signal
import sys
import tempfile
import threading
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from itertools import islice
from queue import SimpleQueue
from typing import TYPE_CHECKING, Any

from grading.untrusted.affinity import use_share_of_cores
from labkit.cluster.processes.limits import JOB_BYTES, JOB_THREADS, worker_count

if TYPE_CHECKING:
    from multiprocessing.sharedctypes import Synchronized

TASKS_PER_PROCESS = 2
"""The limit on tasks in flight: one that runs, and one that is ready to follow it."""
DEFAULT_JOBS_MAX = 61
"""``ProcessPoolExecutor`` accepts no more workers on Windows."""
DEFAULT_JOBS_HELP = "(default: as many as fit the cores and the memory)"


class WorkerLost(Exception):
    """A worker process died. The results that were already delivered are intact."""


def default_jobs() -> int:
    """Return the number of workers to use without ``--jobs``."""
    return min(worker_count(JOB_BYTES, JOB_THREADS), DEFAULT_JOBS_MAX)


def map_in_processes[Task, Result](
    function: Callable[[Task], Result], tasks: Iterable[Task], jobs: int
) -> Generator[Result]:
    """Yield the result of each task in completion order. Each process gets one copy of `function`."""
    if jobs == 1:
        yield from map(function, tasks)
        return

    unrelated_children = set(multiprocessing.active_children())
    pending = iter(tasks)
    context = multiprocessing.get_context("spawn")
    scratch = tempfile.gettempdir()
    with _safe_import_path():  # this starts multiprocessing's resource tracker
        started_count = context.Value("i", 0)  # an integer in shared memory
    setup = function, scratch, started_count, jobs
    with ProcessPoolExecutor(jobs, context, initializer=_start, initargs=setup) as pool:
        # Ctrl-C within ``futures.wait`` can leave the futures locked, so that the pool never shuts down.
        finished: SimpleQueue[Future[Result]] = SimpleQueue()
        try:
            in_flight = _submit(pool, list(islice(pending, TASKS_PER_PROCESS * jobs)), finished)
            while in_flight:
                yield finished.get().result()
                in_flight -= 1
                in_flight += _submit(pool, list(islice(pending, 1)), finished)
        except BrokenProcessPool:
            raise WorkerLost("A worker process was killed. If memory ran out, use fewer --jobs.") from None
        except BaseException:
            for process in multiprocessing.active_children():
                if process not in unrelated_children:
                    process.kill()
            raise


def _submit(pool: ProcessPoolExecutor, tasks: list[Any], finished: SimpleQueue[Future[Any]]) -> int:
    """Submit tasks, and return their number. Each one's future is put in `finished` when it is done."""
    with starting_workers(), _safe_import_path():  # submitting may start a process
        for task in tasks:
            pool.submit(_call, task).add_done_callback(finished.put)
    return len(tasks)


@contextmanager
def _safe_import_path() -> Iterator[None]:
    """Keep a Python that starts in the block from importing a student's file in the current folder."""
    before = os.environ.get("PYTHONSAFEPATH", "")  # empty means off
    os.environ["PYTHONSAFEPATH"] = "1"
    try:
        yield
    finally:
        os.environ["PYTHONSAFEPATH"] = before


_function: Callable[[Any], Any]
"""In a worker process, the function that runs each task. It is sent once, so it keeps its caches."""


def _start(function: Callable[[Any], Any], scratch: str, started: Synchronized[int], jobs: int) -> None:
    """Set up a worker process. `started` counts the workers, so that each takes its own share of cores."""
    global _function
    _function = function
    tempfile.tempdir = scratch
    ignore_sigint_in_worker()  # leaves Ctrl-C to the parent
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    with started.get_lock():
        use_share_of_cores(started.value, jobs)
        started.value += 1


def _exit_with_parent() -> None:
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(1)


def _call(task: Any) -> Any:
    return _function(task)


@contextmanager
def starting_workers() -> Iterator[None]:
    """Postpone Ctrl-C within the block, and in its child processes until ``ignore_sigint_in_worker``.

    Otherwise a worker that is still importing its modules would print a traceback.
    """
    _mask_sigint("SIG_BLOCK")
    try:
        yield
    finally:
        _mask_sigint("SIG_UNBLOCK")


def ignore_sigint_in_worker() -> None:
    """Leave Ctrl-C to the parent process, which receives it too and stops its workers."""
    signal.signal(signal.SIGINT, lambda *_: None)  # the worker's own children would inherit SIG_IGN
    _mask_sigint("SIG_UNBLOCK")


def _mask_sigint(how: str) -> None:
    """Block or unblock SIGINT. `how` is the name of a constant, because Windows lacks the constants."""
    if sys.platform != "win32":
        signal.pthread_sigmask(getattr(signal, how), {signal.SIGINT})
