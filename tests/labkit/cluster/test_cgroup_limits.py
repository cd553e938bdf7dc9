"""Memory and CPU limits, read from stand-ins for /proc and the cgroup file systems."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from labkit.cluster import limits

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


TEXT = st.text("0123456789 :/.-\n\\²max", max_size=20)


@pytest.mark.slow
@settings(max_examples=50, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(TEXT, TEXT, TEXT, TEXT)
def test_any_file_contents_give_a_usable_answer(machine: Machine, a: str, b: str, c: str, d: str) -> None:
    files: dict[str, object] = {"v2/memory.max": b, "v2/memory.current": c, "v2/cpu.max": d}
    free, cores = machine(f"0::/\n0::/{a}\n{a}", f"{V2}\n{a}", files)
    assert 0 <= free <= 8000
    assert 1 <= cores <= 16
