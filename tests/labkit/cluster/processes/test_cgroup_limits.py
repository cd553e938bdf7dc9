"""Memory, CPU and thread limits, read from stand-ins for /proc and the cgroup file systems."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from labkit.cluster import ClusterError
from labkit.cluster.processes import limits
from labkit.cluster.processes.footprint import Footprint

MB = 1 << 20
V2 = "30 23 0:26 / FS/v2 rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate"
V1 = (
    "40 36 0:36 ROOT FS/memory rw,relatime - cgroup cgroup rw,memory\n"
    "41 36 0:37 ROOT FS/cpu,cpuacct rw,relatime shared:9 - cgroup cgroup rw,cpu,cpuacct\n"
    "42 36 0:38 ROOT FS/cpuset rw,relatime - cgroup cgroup rw,cpuset"
)
Machine = Callable[[str, str, dict[str, object]], tuple[int, int]]


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """Describe a machine with 8,000 MB and 16 CPUs; get the free megabytes and the usable CPUs."""
    monkeypatch.setattr(limits, "PROC", tmp_path)
    monkeypatch.delenv("MEM_LIMIT", raising=False)
    monkeypatch.delenv("CPU_LIMIT", raising=False)
    monkeypatch.setattr(os, "sched_getaffinity", lambda _pid: range(16), raising=False)

    def describe(cgroup: str, mounts: str, files: dict[str, object]) -> tuple[int, int]:
        written = {
            "meminfo": f"MemTotal: 99999999 kB\nMemAvailable:    {8000 << 10} kB",
            "self/cgroup": cgroup,
            "self/mountinfo": mounts.replace("FS", f"{tmp_path}/c\\040groups"),
            **{f"c groups/{name}": text for name, text in files.items()},
        }
        for name, text in written.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(f"{text}\n", encoding="utf-8")
        return limits.free_bytes() // MB, limits.cores()

    return describe


def test_a_machine_without_limits_is_fully_available(machine: Machine) -> None:
    files: dict[str, object] = {
        "v2/a/memory.max": "max",
        "v2/a/cpu.max": "max 100000",
        "memory/a/memory.limit_in_bytes": 9223372036854771712,
        "cpu,cpuacct/a/cpu.cfs_quota_us": -1,
        "cpu,cpuacct/a/cpu.cfs_period_us": 100000,
    }
    mounts = f"{V2}\n{V1.replace('ROOT', '/')}"
    assert machine("4:memory:/a\n3:cpu,cpuacct:/a\n0::/a", mounts, files) == (8000, 16)


def test_a_container_with_its_own_cgroup_namespace(machine: Machine) -> None:
    files = {"v2/memory.max": 512 * MB, "v2/memory.current": 100 * MB, "v2/cpu.max": "50000 100000"}
    assert machine("0::/", V2, files) == (412, 1)


@pytest.mark.parametrize("limit", ["memory.max", "memory.high"])
def test_the_tightest_limit_of_a_service_and_its_slices_applies(machine: Machine, limit: str) -> None:
    files = {
        f"v2/hub.slice/{limit}": 4000 * MB,
        "v2/hub.slice/memory.current": 3900 * MB,
        "v2/hub.slice/memory.stat": f"anon 7\ninactive_file {150 * MB}\nactive_file {50 * MB}",
        "v2/hub.slice/cpu.max": "800000 100000",
        "v2/hub.slice/ada.service/memory.max": 1000 * MB,
        "v2/hub.slice/ada.service/memory.current": 200 * MB,
        "v2/hub.slice/ada.service/cpu.max": "250000 100000",
        "v2/hub.slice/bob.service/memory.max": 1,
    }
    assert machine("0::/hub.slice/ada.service", V2, files) == (300, 2)


@pytest.mark.parametrize(
    ("root", "job"), [("/", "slurm/job_7/"), ("/slurm/job_7", "")], ids=["host", "docker"]
)
def test_version_1(machine: Machine, root: str, job: str) -> None:
    files = {
        f"memory/{job}memory.limit_in_bytes": 512 * MB,
        f"memory/{job}memory.usage_in_bytes": 300 * MB,
        f"memory/{job}memory.stat": f"inactive_file {7 * MB}\ntotal_inactive_file {100 * MB}",
        f"cpu,cpuacct/{job}cpu.cfs_quota_us": 300000,
        f"cpu,cpuacct/{job}cpu.cfs_period_us": 100000,
    }
    cgroup = "5:cpuset:/\n4:memory:/slurm/job_7/step_0\n3:cpu,cpuacct:/slurm/job_7/step_0\n0::/"
    assert machine(cgroup, V1.replace("ROOT", root), files) == (312, 3)


def test_a_group_over_its_limit_has_nothing_free(machine: Machine) -> None:
    assert machine("0::/", V2, {"v2/memory.high": MB, "v2/memory.current": 9 * MB}) == (0, 16)


@pytest.mark.parametrize(
    ("files", "workers"),
    [
        ({}, 16),
        ({"v2/cpu.max": "300000 100000"}, 3),
        ({"v2/memory.max": 1024 * MB, "v2/memory.current": 300 * MB}, 5),
        ({"v2/memory.max": 50 * MB}, 1),
        ({"v2/pids.max": 100, "v2/pids.current": 40}, 2),
        ({"v2/pids.max": "max", "v2/pids.current": 40}, 16),
    ],
)
def test_a_pool_fits_the_tightest_limit(machine: Machine, files: dict[str, object], workers: int) -> None:
    machine("0::/", V2, files)
    assert limits.worker_count(100 * MB, 10) == workers


def add_process(pid: object, **files: str) -> None:
    (limits.PROC / str(pid)).mkdir(exist_ok=True)
    for name, text in files.items():
        (limits.PROC / str(pid) / name).write_text(text)


@pytest.mark.usefixtures("machine")
@pytest.mark.parametrize(
    ("user", "uid_map", "free"),
    [(7, "0 0 99", 226), (0, "0 1000 1", 226), (0, "0 0 99", limits.UNLIMITED_THREADS)],
)
def test_the_process_limit_counts_the_threads_of_this_user(user: int, uid_map: str, free: int) -> None:
    add_process(
        "self", status=f"Uid:\t{user}", limits="Max processes   256   512   processes", uid_map=uid_map
    )
    for pid, owner in enumerate([user, user, 8]):
        add_process(pid, status=f"Uid:\t{owner}\t0\nThreads:\t15")
    assert limits.free_threads() == free


@pytest.mark.parametrize(
    ("memory", "cpus", "expected"),
    [
        (1000 * MB, "2.0", (700, 2)),
        (0, "0.5", (8000, 1)),
        ("1G", "nan", (8000, 16)),
        (4096, "-1", (8000, 16)),
    ],
)
def test_the_limits_that_jupyterhub_declares_cover_only_this_server(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, memory: object, cpus: str, expected: tuple[int, int]
) -> None:
    monkeypatch.setenv("MEM_LIMIT", str(memory))
    monkeypatch.setenv("CPU_LIMIT", cpus)
    kernel, other_kernel, server, other_server, hub = range(os.getpid(), os.getpid() + 5)
    for pid, parent in {kernel: server, other_kernel: server, server: hub, other_server: hub}.items():
        add_process(pid, status=f"PPid:\t{parent}\nRssAnon:\t 102400 kB", environ=f"MEM_LIMIT={memory}")
    assert machine("0::/", V2, {}) == expected


@pytest.mark.parametrize("hub_variable", [f"USER_MEM_LIMIT={1000 * MB}", "MEM_LIMIT=1G"])
def test_a_servers_usage_counts_shared_pages_once_and_excludes_the_hub(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, hub_variable: str
) -> None:
    monkeypatch.setenv("MEM_LIMIT", str(1000 * MB))
    server, hub, *forks = range(os.getpid(), os.getpid() + 12)
    add_process(hub, status="RssAnon:\t102400 kB", environ=f"A=1\0{hub_variable}\0")
    add_process(server, status=f"PPid:\t{hub}\nRssAnon:\t102400 kB")
    for pid in forks:
        add_process(pid, status=f"PPid:\t{server}\nRssAnon:\t102400 kB", smaps_rollup="Pss_Anon:  10240 kB")
    assert machine("0::/", V2, {}) == (800, 16)


def test_the_kernels_reclaimable_caches_count_as_free(machine: Machine) -> None:
    statistics = f"slab_reclaimable {300 * MB}\nslab_unreclaimable {10 * MB}\nslab {310 * MB}"
    files = {"v2/memory.max": 512 * MB, "v2/memory.current": 500 * MB, "v2/memory.stat": statistics}
    assert machine("0::/", V2, files) == (312, 16)


def test_swap_space_is_a_last_resort_and_raises_no_limit(machine: Machine) -> None:
    machine("0::/", V2, {"v2/memory.max": 512 * MB})
    (limits.PROC / "meminfo").write_text("MemAvailable:  102400 kB\nSwapFree:  4000000 kB")
    Footprint(200, 0).require("A cluster")
    with pytest.raises(ClusterError, match="only 100 MB"):
        Footprint(200, 0).require("Ray", alternative="Use plain processes.")
    with pytest.raises(ClusterError, match="only 512 MB"):
        Footprint(600, 0).require("A cluster")


TEXT = st.text("0123456789 :/.-\n\\²max", max_size=20)


@pytest.mark.slow
@settings(max_examples=50, suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow])
@given(TEXT, TEXT, TEXT, TEXT)
def test_any_file_contents_give_a_usable_answer(machine: Machine, a: str, b: str, c: str, d: str) -> None:
    files: dict[str, object] = {"v2/memory.max": b, "v2/memory.current": c, "v2/cpu.max": d}
    free, cores = machine(f"0::/\n0::/{a}\n{a}", f"{V2}\n{a}", files)
    assert 0 <= free <= 8000
    assert 1 <= cores <= 16
