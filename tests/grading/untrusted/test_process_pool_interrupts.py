"""Ctrl-C must not leave a process pool's locks held, because the pool could then never shut down."""

import signal
import threading
from concurrent.futures import Future

import pytest

from grading.untrusted.process_pool import map_in_processes


@pytest.mark.slow
def test_an_unfinished_task_is_locked_only_while_ctrl_c_is_postponed(monkeypatch):
    exposed = []

    class WatchedFuture(Future):
        def __getattribute__(self, name):
            is_main = threading.current_thread() is threading.main_thread()
            if name == "_condition" and is_main and self._state != "FINISHED":
                exposed.append(signal.SIGINT not in signal.pthread_sigmask(signal.SIG_BLOCK, []))
            return super().__getattribute__(name)

    monkeypatch.setattr("concurrent.futures._base.Future", WatchedFuture)
    assert sorted(map_in_processes(abs, range(-9, 0), 2)) == list(range(1, 10))
    assert set(exposed) == {False}
