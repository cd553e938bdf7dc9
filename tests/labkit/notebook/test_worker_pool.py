"""The worker pool outlives a worker that dies between checks."""

from __future__ import annotations

from contextlib import ExitStack
from types import SimpleNamespace

from labkit.notebook.checking import workers

ECHO_WORKER = "input(); print('ready', flush=True)\nwhile True: print(input(), flush=True)"


def test_an_idle_worker_may_die_while_another_is_busy(monkeypatch):
    monkeypatch.setattr(workers, "WORKER_CODE", ECHO_WORKER)
    with ExitStack() as stack:
        pool = workers._WorkerPool(SimpleNamespace(encoded=list), [(0, "a"), (1, "b")], stack, processes=2)
        idle, busy = pool._busy
        for process in (idle, busy, idle):  # both get a task, and one finishes it
            pool._receive(process, awaited=0)
        idle.kill()
        idle.wait()
        assert pool.wait_for(0) == [0, "a"]
        assert pool.wait_for(1) == [1, "b"]
