"""The memory and CPUs that this process may use, within the limits of its control groups.

A limit may be set on the process's own cgroup or on any ancestor: a container, a systemd service or
slice, a Slurm job.  The tightest one applies.  Both cgroup versions are read; see cgroups(7).
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple

PROC = Path("/proc")
UNLIMITED_BYTES = 1 << 60

_CGROUP_LINE = r"\d+:(?P<controllers>[^:]*):(?P<path>/.*)"
"""A line of /proc/self/cgroup: "4:cpu,cpuacct:/job" in v1, or "0::/job", without controllers, in v2."""
_MOUNT_LINE = r"\S+ \S+ \S+ (?P<root>\S+) (?P<mount_point>\S+) .* - (?P<type>cgroup2?) \S* (?P<options>\S+)"
"""A line of /proc/self/mountinfo that describes a cgroup file system, such as::

    35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate
"""


class _MemoryLimitFiles(NamedTuple):
    """The names of the files in which a cgroup reports one memory limit and its usage."""

    limit: str
    usage: str
    stat_prefix: str = ""
    """The prefix of the subtree totals in ``memory.stat``."""


MEMORY_FILES = (
    _MemoryLimitFiles("memory.max", "memory.current"),
    _MemoryLimitFiles("memory.high", "memory.current"),
    _MemoryLimitFiles("memory.limit_in_bytes", "memory.usage_in_bytes", stat_prefix="total_"),  # v1
)


def free_bytes() -> int:
    """Return how many bytes this process can still allocate. Reclaimable page cache counts as free."""
    available = re.search(r"MemAvailable: *(?P<kilobytes>\d+)", _read_or_empty(PROC / "meminfo"))
    free = int(available["kilobytes"]) * 1024 if available else UNLIMITED_BYTES

    for group in _cgroup_folders("memory"):
        for files in MEMORY_FILES:
            limit = _read_or_empty(group / files.limit)
            if limit.isdecimal():
                free = min(free, int(limit) - _used_bytes(group, files))
    return max(0, free)


def _used_bytes(group: Path, files: _MemoryLimitFiles) -> int:
    """Return a cgroup's memory usage, without its page cache."""
    usage = _read_or_empty(group / files.usage)
    usage_bytes = int(usage) if usage.isdecimal() else 0

    statistics = _read_or_empty(group / "memory.stat")
    # The page cache has two lines, such as "active_file 4096" and "inactive_file 8192".
    cache_sizes = re.findall(rf"^{files.stat_prefix}(?:in)?active_file (\d+)", statistics, re.MULTILINE)
    cache_bytes = sum(int(size) for size in cache_sizes)
    return max(0, usage_bytes - cache_bytes)


def cores() -> int:
    """Return the number of CPUs that this process can keep busy. The result is at least 1."""
    allowed = _schedulable_cpus()
    for group in _cgroup_folders("cpu"):
        v1_quota = _read_or_empty(group / "cpu.cfs_quota_us")
        v1_period = _read_or_empty(group / "cpu.cfs_period_us")
        limit = _read_or_empty(group / "cpu.max") or f"{v1_quota} {v1_period}"
        # "200000 100000" allows two CPUs. Without a limit, the quota is "max" or -1, which does not match.
        if match := re.fullmatch(r"(?P<quota>\d+) (?P<period>[1-9]\d*)", limit):
            allowed = min(allowed, int(match["quota"]) // int(match["period"]))
    return max(1, allowed)


def _schedulable_cpus() -> int:
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def _cgroup_folders(controller: str) -> Iterator[Path]:
    """Yield the directories of this process's cgroup and its visible ancestors, for cgroups v1 and v2."""
    for line in _read_or_empty(PROC / "self" / "cgroup").split("\n"):
        match = re.fullmatch(_CGROUP_LINE, line)
        if not match:
            continue
        is_v1 = bool(match["controllers"])
        if is_v1 and controller not in match["controllers"].split(","):
            continue

        path = PurePosixPath(match["path"])
        for root, mount_point in _mounts(controller if is_v1 else None):
            is_visible_in_mount = path.is_relative_to(root) and ".." not in path.parts
            if is_visible_in_mount:
                relative_path = path.relative_to(root)
                for group in (relative_path, *relative_path.parents):
                    yield Path(mount_point, group)


def _mounts(controller: str | None) -> Iterator[tuple[str, str]]:
    """Yield (root cgroup, mount point) for each mount of a cgroups v1 `controller`. Pass None for v2."""
    for line in _read_or_empty(PROC / "self" / "mountinfo").split("\n"):
        match = re.fullmatch(_MOUNT_LINE, line)
        if not match:
            continue
        v1_controllers = match["options"].split(",")
        is_v2 = match["type"] == "cgroup2"
        is_wanted = (controller in v1_controllers) if controller else is_v2
        if is_wanted:
            yield _unescaped(match["root"]), _unescaped(match["mount_point"])


def _unescaped(path: str) -> str:
    """Decode the octal escapes that mountinfo uses for spaces and backslashes."""
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), path)


def _read_or_empty(path: Path) -> str:
    try:
        return os.fsdecode(path.read_bytes()).strip()
    except (OSError, ValueError):
        return ""
