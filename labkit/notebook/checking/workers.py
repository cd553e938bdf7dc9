"""Run checks in worker processes, and stream the verdicts up to the first failure.

Each worker loads the program from source and runs one check at a time; the kernel only dispatches and
displays. Forking would be faster, but would copy a kernel whose other threads may hold locks. Verdicts are
yielded in the order of the checks, so that a report does not depend on which worker was faster.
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
from pathlib import Path
from selectors import EVENT_READ, DefaultSelector
from typing import Any

from labkit.judging import minimize
from labkit.judging.explanation import seeks_cause_of_storm
from labkit.judging.parallel import decoded, encoded
from labkit.judging.verdict import Check, Verdict
from labkit.notebook.checking.suite import Job, Suite

PROCESSES = 2
PROGRAM = "from labkit.notebook.checking import workers; workers.serve()"
ENDED = {
    "status": "failed",
    "what": "the process running this check died: your code made it exit, or used too much memory",
    "evidence": "", "counterexample": None, "printed": "",
}  # fmt: skip
"""The encoded verdict for a check whose worker process died."""

Task = tuple[Check, str]
"""A check, and the base seed to run it with."""


def verdicts(
    suite: Suite, tasks: Sequence[Task], processes: int | None = None
) -> Iterator[tuple[Verdict, str]]:
    """Yield each task's verdict and printed output, in order, up to and including the first failure.

    If that is a message storm, continue up to the first violation of a safety property.

    On Windows, in a browser, or if a check needs a real cluster (which this process must manage), no workers
    are started, and the checks run in this process.
    """
    if sys.platform in ("win32", "emscripten") or any(check.runtime != "simulation" for check, _ in tasks):
        processes = 0
    requests = [(suite.checks.index(check), seed) for check, seed in tasks]
    failed: list[Verdict] = []
    with ExitStack() as stack:
        pool = _WorkerPool(suite.job, requests, stack, PROCESSES if processes is None else processes)
        for index, (check, seed) in enumerate(tasks):
            result = pool.result(index)
            if result is None:
                verdict, printed = with_output(partial(suite.run, check, seed))
            else:
                verdict, printed = decoded(check, result, suite.program.classes), result["printed"]
            yield verdict, printed
            if verdict.status == "failed":
                failed.append(verdict)
                if not seeks_cause_of_storm(failed):
                    return


def with_output(run: Callable[[], Verdict]) -> tuple[Verdict, str]:
    """Run a check, and return its verdict and its captured stdout."""
    with redirect_stdout(io.StringIO()) as printed:
        return run(), printed.getvalue()


class _WorkerPool:
    """A pool of worker processes that run checks. Closing `stack` kills all workers, even busy ones."""

    def __init__(
        self, job: Job, requests: Sequence[tuple[int, str]], stack: ExitStack, processes: int
    ) -> None:
        self._unassigned = deque(enumerate(requests))
        self._results: dict[int, dict[str, Any]] = {}
        self._busy: dict[Any, int | None] = {}  # each worker's task index; None while it loads
        self._ready = stack.enter_context(DefaultSelector())
        for _ in requests[:processes]:
            process = stack.enter_context(_started())
            stack.callback(process.kill)
            self._ready.register(process.stdout, EVENT_READ, process)
            self._send(process, None, [sys.path, job.encoded()])

    def result(self, index: int) -> dict[str, Any] | None:
        """Wait for task number `index` and return its encoded verdict, or None if no workers remain."""
        while index not in self._results and self._busy:
            for key, _ in self._ready.select():
                self._receive(key.data, index)
        return self._results.pop(index, None)

    def _receive(self, process: Any, awaited: int) -> None:
        """Handle one line from a worker: a progress update, "ready", a verdict or EOF.

        A worker waits for a reply after each line. Otherwise a second line could sit in the read buffer,
        where ``select`` would not see it.
        """
        index, line = self._busy.pop(process), process.stdout.readline()
        if line.strip().isdigit():  # minimization progress, in percent
            if index == awaited and (report := minimize.progress.get()):
                report(int(line))
            self._send(process, index, None)
            return
        if index is not None:
            self._results[index] = json.loads(line) if line else ENDED
        if not line:
            self._ready.unregister(process.stdout)
        elif self._unassigned:
            self._send(process, *self._unassigned.popleft())

    def _send(self, process: Any, index: int | None, value: Any) -> None:
        """Send `value` to a worker, and mark the worker as busy with the task at index `index`."""
        self._busy[process] = index
        with suppress(BrokenPipeError):  # the worker has exited; _receive will read its EOF
            process.stdin.write(json.dumps(value) + "\n")
            process.stdin.flush()


def _started() -> Any:
    import subprocess  # imported late: this module must also load in a browser (Pyodide)

    path = os.pathsep.join([str(Path(__file__).parents[3]), os.environ.get("PYTHONPATH", "")])
    return subprocess.Popen(
        [sys.executable, "-P", "-c", PROGRAM],  # -P: a file in the lab's folder must not replace a module
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, encoding="utf-8",
        env={**os.environ, "PYTHONPATH": path.strip(os.pathsep)},
    )  # fmt: skip


def serve() -> None:
    """Run a worker. Stdin supplies the job, then the index and seed of each check. Verdicts go to stdout."""
    from queue import SimpleQueue
    from threading import Thread

    requests: SimpleQueue[Any] = SimpleQueue()
    Thread(target=_read_requests, args=(requests,), daemon=True).start()
    responses = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # keep other output out of the verdict stream
    sys.path[:], job = requests.get()
    suite = Suite(Job.from_encoded(job))

    def report(percent: int) -> None:
        print(percent, file=responses, flush=True)
        requests.get()

    minimize.progress.set(report)
    print("ready", file=responses, flush=True)
    while True:
        index, seed = requests.get()
        verdict, printed = with_output(partial(suite.run, suite.checks[index], seed))
        print(json.dumps({**encoded(verdict), "printed": printed}), file=responses, flush=True)


def _read_requests(requests: Any) -> None:
    """Queue requests from stdin. Exit the process at EOF, even if the main thread is in an infinite loop."""
    for line in sys.stdin:
        requests.put(json.loads(line))
    os._exit(0)
