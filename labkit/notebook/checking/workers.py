"""Run checks in worker processes, and stream the verdicts up to the first failure.

Each worker loads the program from source and runs one check at a time; the kernel only dispatches and
displays. Forking would be faster, but would copy a kernel whose other threads may hold locks. Verdicts are
yielded in the order of the checks, so that a report does not depend on which worker was faster.

The pool and a worker take turns to write one line, on the worker's stdin and stdout:

1. The pool sends ``[sys.path, job]``. The worker loads the program, and replies ``ready``.
2. The pool sends ``[index of a check, seed]``. The worker replies with the verdict as JSON. This repeats.
3. Before a verdict, the worker may send its progress in minimizing a counterexample, as a percentage. The
   pool acknowledges that with ``null``.
"""

from __future__ import annotations

import io
import json
import os
import sys
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, redirect_stdout, suppress
from functools import partial
from selectors import EVENT_READ, DefaultSelector
from typing import TYPE_CHECKING, Any

from labkit.cluster.environment import child_environment
from labkit.judging import minimize
from labkit.judging.explanation import seeks_cause_of_storm
from labkit.judging.parallel import decoded, encoded
from labkit.judging.verdict import Check, Verdict
from labkit.notebook.checking.suite import Job, Suite

if TYPE_CHECKING:
    from queue import SimpleQueue
    from subprocess import Popen

PROCESSES = 2
WORKER_CODE = "from labkit.notebook.checking import workers; workers.serve()"
DEATH_MESSAGE = "the process running this check died: your code made it exit, or used too much memory"
_DEATH_VERDICT = {
    "status": "failed",
    "what": DEATH_MESSAGE,
    "evidence": "",
    "counterexample": None,
    "printed": "",
}
"""The encoded verdict for a check whose worker process died."""

Task = tuple[Check, str]
"""A check, and the base seed to run it with."""


def verdicts(
    suite: Suite, tasks: Sequence[Task], processes: int | None = None
) -> Iterator[tuple[Verdict, str]]:
    """Yield each task's verdict and printed output, in order, up to and including the first failure.

    If that is a message storm (messages multiply without end), continue up to the first safety violation.

    On Windows, in a browser, or if a check needs a real cluster (which this process must manage), no workers
    are started, and the checks run in this process.
    """
    needs_cluster = any(check.runtime != "simulation" for check, _ in tasks)
    if sys.platform in ("win32", "emscripten") or needs_cluster:
        processes = 0
    elif processes is None:
        processes = PROCESSES

    requests = [(suite.checks.index(check), seed) for check, seed in tasks]
    failed: list[Verdict] = []
    with ExitStack() as stack:
        pool = _WorkerPool(suite.job, requests, stack, processes)
        for task_index, (check, seed) in enumerate(tasks):
            result = pool.wait_for(task_index)
            if result is None:  # there are no workers
                verdict, printed = with_output(partial(suite.run, check, seed))
            else:
                verdict = decoded(check, result, suite.program.classes)
                printed = result["printed"]
            yield verdict, printed

            if verdict.status == "failed":
                failed.append(verdict)
                if not seeks_cause_of_storm(failed):
                    return


def with_output(run: Callable[[], Verdict]) -> tuple[Verdict, str]:
    """Run a check, and return its verdict and its captured stdout."""
    with redirect_stdout(io.StringIO()) as printed:
        verdict = run()
        return verdict, printed.getvalue()


class _WorkerPool:
    """A pool of worker processes that run checks. Closing `stack` kills all workers, even busy ones.

    `requests` has the message for each task: the index of its check in the suite, and its seed. A task is
    identified by its own index in `requests`.
    """

    def __init__(
        self, job: Job, requests: Sequence[tuple[int, str]], stack: ExitStack, processes: int
    ) -> None:
        self._unassigned = deque(enumerate(requests))
        self._results: dict[int, dict[str, Any]] = {}
        self._busy: dict[Popen[str], int | None] = {}  # each worker's task index; None while it loads
        self._selector = stack.enter_context(DefaultSelector())
        for _ in requests[:processes]:  # no more workers than tasks
            process = stack.enter_context(_started())
            stack.callback(process.kill)
            assert process.stdout is not None
            self._selector.register(process.stdout, EVENT_READ, data=process)
            self._send(process, task_index=None, message=[sys.path, job.encoded()])

    def wait_for(self, task_index: int) -> dict[str, Any] | None:
        """Wait for a task and return its encoded verdict, or None if no workers remain."""
        while task_index not in self._results and self._busy:
            for key, _ in self._selector.select():
                self._receive(process=key.data, awaited=task_index)
        return self._results.pop(task_index, None)

    def _receive(self, process: Popen[str], awaited: int) -> None:
        """Handle one line from a worker: a progress update, "ready", a verdict or EOF.

        A worker waits for a reply after each line. Otherwise a second line could sit in the read buffer,
        where ``select`` would not see it. Progress is shown only for the task with the index `awaited`.
        """
        assert process.stdout is not None
        task_index = self._busy.pop(process, None)
        line = process.stdout.readline()

        is_progress_update = line.strip().isdigit()
        if is_progress_update:
            report_progress = minimize.progress.get()
            if task_index == awaited and report_progress:
                report_progress(int(line))
            self._send(process, task_index, message=None)  # the acknowledgement
            return

        has_exited = not line
        if task_index is not None:  # otherwise the worker was loading or idle, and the line is "ready" or EOF
            self._results[task_index] = _DEATH_VERDICT if has_exited else json.loads(line)

        if has_exited:
            self._selector.unregister(process.stdout)
        elif self._unassigned:
            next_index, request = self._unassigned.popleft()
            self._send(process, next_index, request)

    def _send(self, process: Popen[str], task_index: int | None, message: object) -> None:
        """Send a line of JSON to a worker, and mark the worker as busy with the task."""
        assert process.stdin is not None
        self._busy[process] = task_index
        with suppress(BrokenPipeError):  # the worker has exited; _receive will read its EOF
            process.stdin.write(json.dumps(message) + "\n")
            process.stdin.flush()


def _started() -> Popen[str]:
    """Start a worker process that imports this copy of labkit."""
    import subprocess  # imported late: this module must also load in a browser (Pyodide)

    return subprocess.Popen(
        [sys.executable, "-P", "-c", WORKER_CODE],  # -P: a file in the lab's folder must not replace a module
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
        encoding="utf-8",
        env=child_environment(),
    )


def serve() -> None:
    """Run a worker. Stdin supplies the job, then the index and seed of each check. Verdicts go to stdout."""
    from queue import SimpleQueue
    from threading import Thread

    requests: SimpleQueue[Any] = SimpleQueue()
    Thread(target=_read_requests, args=(requests,), daemon=True).start()

    stdout_fd = 1
    responses = os.fdopen(os.dup(stdout_fd), "w", encoding="utf-8")
    os.dup2(os.open(os.devnull, os.O_WRONLY), stdout_fd)  # keep other output out of the verdict stream

    import_path, encoded_job = requests.get()
    sys.path[:] = import_path
    suite = Suite(Job.from_encoded(encoded_job))

    def report_progress(percent: int) -> None:
        print(percent, file=responses, flush=True)
        requests.get()  # the acknowledgement

    minimize.progress.set(report_progress)
    print("ready", file=responses, flush=True)
    while True:
        check_index, seed = requests.get()
        verdict, printed = with_output(partial(suite.run, suite.checks[check_index], seed))
        print(json.dumps({**encoded(verdict), "printed": printed}), file=responses, flush=True)


def _read_requests(requests: SimpleQueue[Any]) -> None:
    """Queue requests from stdin. Exit the process at EOF, even if the main thread is in an infinite loop."""
    for line in sys.stdin:
        requests.put(json.loads(line))
    os._exit(0)
