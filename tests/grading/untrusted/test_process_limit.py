"""Limits on processes and files: other programs must not exhaust them, and reaching one costs no points."""

import errno
import socket
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from grading.untrusted import channel, launch
from grading.untrusted.channel import Template, Zygote
from labkit.loading.bundle import Bundle
from tests.grading.classroom.graded_records import FULL, grade, lab, points  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE, hand_in

REFUSING_HOST = """
import errno, os, runpy, sys
forks, real_fork = {{}}, os.fork

def fork():
    forks[os.getpid()] = number = forks.get(os.getpid(), 0) + 1
    if (len(forks), number) == {refused}:
        raise OSError(errno.EAGAIN, "Resource temporarily unavailable")
    return real_fork()

os.fork = fork
runpy.run_path(sys.argv[1], run_name="__main__")
"""
"""Runs ``host.py``, and refuses a fork, given by its depth and number. Root is exempt from the real limit."""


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


def assert_no_grade_until_retried(lab, folder, monkeypatch, advice):
    hand_in(lab, folder, "ada", ex1=ADD, ex2=DOUBLE)
    record = grade(lab, folder, "--jobs", "1", status=1)["ada"]
    assert (record["failed"], record["questions"]) == (True, {})
    assert advice in record["flags"][0].splitlines()[0]  # the line that ``grade`` prints

    monkeypatch.undo()
    record = grade(lab, folder, "--jobs", "1")["ada"]
    assert (points(record), record["flags"]) == (FULL, [])


@pytest.mark.slow
@pytest.mark.parametrize("refused", [(1, 1), (2, 1), (2, 2)], ids=["zygote", "loading", "in a check"])
def test_a_refused_fork_gives_no_grade(lab, tmp_path, monkeypatch, refused):
    def launch_refusing_host(argv, **options):
        code = REFUSING_HOST.format(refused=refused)
        return launch.launch([*argv[:3], "-c", code, *argv[3:]], **options)

    monkeypatch.setattr(channel, "launch", launch_refusing_host)
    assert_no_grade_until_retried(lab, tmp_path, monkeypatch, "ulimit -u")


@pytest.mark.slow
@pytest.mark.parametrize("refused", [1, 2], ids=["loading", "in a check"])
@pytest.mark.parametrize(
    "opener", [(socket, "socketpair"), (channel.ControlPipe, "_await_control")], ids=["socket", "proc"]
)
def test_a_refused_descriptor_gives_no_grade(lab, tmp_path, monkeypatch, refused, opener):
    forks, real_fork_node = Counter(), channel.ControlPipe.fork_node

    def refuse(*_arguments, **_options):
        raise OSError(errno.EMFILE, "Too many open files")

    def fork_node(pipe):
        forks[pipe] += 1
        with monkeypatch.context() as patch:
            if forks[pipe] == refused:
                patch.setattr(*opener, refuse)
            return real_fork_node(pipe)

    monkeypatch.setattr(channel.ControlPipe, "fork_node", fork_node)
    assert_no_grade_until_retried(lab, tmp_path, monkeypatch, "ulimit -n")
