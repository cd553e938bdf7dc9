"""How the workers of ``--jobs`` divide the cores."""

import os
import time

import pytest

from grading.untrusted.affinity import use_share_of_cores
from grading.untrusted.process_pool import default_jobs, map_in_processes


@pytest.mark.parametrize(
    ("jobs", "shares"), [(2, [{1, 6}, {4}]), (3, [{1}, {4}, {6}]), (4, [])], ids=["2", "3", "too many"]
)
def test_the_allowed_cores_are_divided_if_there_are_enough(monkeypatch, jobs, shares):
    found = []
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {6, 1, 4}, raising=False)
    monkeypatch.setattr(os, "sched_setaffinity", lambda _, cores: found.append(cores), raising=False)
    for number in range(jobs):
        use_share_of_cores(number, jobs)
    assert found == shares


def cores_of_worker(folder):
    """Wait until two workers have a task, and return this one's cores."""
    (folder / str(os.getpid())).touch()
    while len(list(folder.iterdir())) < 2:
        time.sleep(0.01)
    return sorted(os.sched_getaffinity(0))


@pytest.mark.slow
@pytest.mark.skipif(not hasattr(os, "sched_getaffinity"), reason="needs CPU affinity")
def test_two_workers_have_different_cores(tmp_path):
    cores = sorted(os.sched_getaffinity(0))
    found = sorted(map_in_processes(cores_of_worker, [tmp_path] * 2, 2))
    assert found == [cores[::2], cores[1::2] or cores]


@pytest.mark.parametrize(("gigabytes", "jobs"), [(1, 1), (4, 3), (512, 61)])
def test_the_default_number_of_jobs_fits_the_memory(
    gigabytes: int, jobs: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("grading.untrusted.process_pool.DEFAULT_JOBS_MAX", 61)
    monkeypatch.setattr("labkit.cluster.processes.limits.cores", lambda: 64)
    monkeypatch.setattr("labkit.cluster.processes.limits.free_threads", lambda: 30_000)
    monkeypatch.setattr("labkit.cluster.processes.limits.free_bytes", lambda: gigabytes << 30)
    assert default_jobs() == jobs
