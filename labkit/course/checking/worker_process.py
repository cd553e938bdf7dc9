"""The main loop of a worker process, which loads a program from source and runs one check at a time.

The worker and its ``WorkerPool`` take turns to write one line of JSON, on the worker's stdout and stdin:

1. The worker sends ``"ready"``.
2. The pool sends a ``Request``. The worker replies with the encoded verdict and the check's output, or with
   ``null`` if it cannot load the checks. This repeats.
3. Before a verdict, the worker may send its progress in minimizing a counterexample, as a percentage. The
   pool acknowledges that with ``null``.
"""

import json
import os
import signal
import sys
from queue import SimpleQueue
from tempfile import TemporaryFile
from threading import Thread
from typing import Any, TextIO, TypedDict

from labkit.cluster.processes.limits import OVER_LIMIT_STATUS
from labkit.course.checking.suite import Job, Suite
from labkit.support.interpreter import breakpoints
from labkit.testing.seeded_runs import minimize
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.verdict_encoding import encoded

MEMORY_PERIOD_S = 0.004
"""The CPU time between two measurements of the worker's memory."""


class Request(TypedDict):
    """The message that asks a worker to run one check."""

    import_path: list[str]
    job: list[Any]
    position: int  # in the job's checks
    seed: str
    minimize: bool


@breakpoints.managed()
def serve(bytes_max: int) -> None:
    """Answer requests until stdin is closed, or the process uses more than `bytes_max` (0 is no limit)."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent receives Ctrl-C too, and kills its workers
    if bytes_max:
        _exit_above(bytes_max)
    requests: SimpleQueue[Any] = SimpleQueue()
    Thread(target=_read_requests, args=(requests,), daemon=True).start()
    responses = os.fdopen(os.dup(sys.stdout.fileno()), "w", encoding="utf-8")
    streams = {"stdout": sys.stdout, "stderr": sys.stderr}
    for stream in streams.values():
        with TemporaryFile() as file:
            os.dup2(file.fileno(), stream.fileno())

    def exchange(message: object) -> Any:
        print(json.dumps(message), file=responses, flush=True)
        return requests.get()

    def take_output() -> dict[str, str]:
        return {name: _take_text(stream) for name, stream in streams.items()}

    minimize.progress.set(exchange)
    suite: Suite | None = None
    request: Request = exchange("ready")
    while True:
        job = Job.from_encoded(request["job"])
        if suite is None or suite.job != job:
            sys.path[:] = request["import_path"]
            try:
                suite = Suite(job)
            except Exception:  # the parent has loaded the same job, so it runs the check itself
                request = exchange(None)
                continue
            take_output()  # the parent has shown what the program prints while it loads

        verdict = suite.run(suite.checks[request["position"]], request["seed"], minimize=request["minimize"])
        if Cause.SHARED_STATE in verdict.causes:
            suite = None  # the next request may be for an earlier check, which must not see the change
        request = exchange({**encoded(verdict), **take_output()})


def _read_requests(requests: SimpleQueue[Any]) -> None:
    """Queue requests from stdin. Exit the process at EOF, even if the main thread is in an infinite loop."""
    try:
        with open(os.dup(sys.stdin.fileno()), encoding="utf-8") as lines:  # ``exit()`` closes ``sys.stdin``
            for line in lines:
                requests.put(json.loads(line))
    finally:
        os._exit(0)


def _take_text(stream: TextIO) -> str:
    """Return the text in the temporary file behind `stream`, and empty the file."""
    stream.flush()
    with open(stream.fileno(), "r+b", buffering=0, closefd=False) as file:
        file.seek(0)
        content = file.readall()
        file.seek(0)
        file.truncate()
    return content.decode(stream.encoding, errors="replace")


def _exit_above(bytes_max: int) -> None:
    """On Linux, exit as soon as the resident memory exceeds `bytes_max`.

    A resource limit would raise MemoryError in the learner's code instead, which would change the verdict.
    """
    try:
        statistics = os.open("/proc/self/statm", os.O_RDONLY)
    except OSError:
        return
    pages_max = bytes_max // os.sysconf("SC_PAGE_SIZE")

    def measure(*_: object) -> None:
        resident_pages = int(os.pread(statistics, 100, 0).split()[1])
        if resident_pages > pages_max:
            os._exit(OVER_LIMIT_STATUS)

    signal.signal(signal.SIGVTALRM, measure)  # the time limits use the other two timers
    signal.setitimer(signal.ITIMER_VIRTUAL, MEMORY_PERIOD_S, MEMORY_PERIOD_S)
