"""The process limit of a submission counts all threads of the user, so other programs must not exhaust it."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from grading.untrusted import channel, launch
from grading.untrusted.channel import Template, Zygote
from labkit.loading.bundle import Bundle


@contextmanager
def idle_threads(count: int) -> Iterator[None]:
    """Stand in for another program of the same user, such as a browser or Ray."""
    done = threading.Event()
    threads = [threading.Thread(target=done.wait) for _ in range(count)]
    try:
        for thread in threads:
            thread.start()
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()


@pytest.mark.skipif(not Path("/proc/self/task").exists(), reason="needs /proc")
def test_the_users_threads_are_counted_again_for_each_submission(monkeypatch: pytest.MonkeyPatch) -> None:
    launch.processes_allowed()
    monkeypatch.setattr("psutil.Process.num_threads", lambda _process: 10**6)
    assert launch.processes_allowed() > 10**6


@pytest.mark.slow
def test_a_submission_can_fork_after_another_program_has_started(monkeypatch: pytest.MonkeyPatch) -> None:
    """Root is exempt from the limit, so the test also checks the number that the template is given."""
    started, counted = [], launch.processes_allowed()

    def spy(argv, **options):
        started.append(argv)
        return launch.launch(argv, **options)

    monkeypatch.setattr(channel, "launch", spy)
    monkeypatch.setattr(channel, "processes_allowed", lambda: counted)
    with Template() as template:
        Zygote(template, Bundle()).kill()
        with idle_threads(200):
            Zygote(template, Bundle()).kill()
    (argv,) = started
    assert int(argv[-1]) > counted + 200
