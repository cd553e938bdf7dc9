"""Ctrl-C must not leave a process pool's locks held, because the pool could then never shut down."""

import signal
import threading
from concurrent.futures import Future

import pytest

from grading.authoring import project_soak
from grading.classroom.workers import map_in_processes


@pytest.mark.slow
@pytest.mark.parametrize(
    "run",
    [lambda tasks: project_soak._run_units(tasks, 2), lambda tasks: map_in_processes(abs, tasks, 2)],
    ids=["soak", "grade"],
)
def test_an_unfinished_task_is_locked_only_while_ctrl_c_is_postponed(monkeypatch, run):
    exposed = []

    class WatchedFuture(Future):
        def __getattribute__(self, name):
            is_main = threading.current_thread() is threading.main_thread()
            if name == "_condition" and is_main and self._state != "FINISHED":
                exposed.append(signal.SIGINT not in signal.pthread_sigmask(signal.SIG_BLOCK, []))
            return super().__getattribute__(name)

    monkeypatch.setattr("concurrent.futures._base.Future", WatchedFuture)
    monkeypatch.setattr(project_soak, "_run", abs)
    assert sorted(run(range(-9, 0))) == list(range(1, 10))
    assert set(exposed) == {False}
