"""The memory and CPUs that this process may use, within the limits of its control groups.

A limit may be set on the process's own cgroup or on any ancestor: a container, a systemd service or
slice, a Slurm job.  The tightest one applies.  Both cgroup versions are read; see cgroups(7).
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path, PurePosixPath

PROC = Path("/proc")
MEMORY_FILES = (
    ("memory.max", "memory.current", ""),
    ("memory.high", "memory.current", ""),
    ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_"),
)
"""For each cgroup memory limit: (limit file, usage file, prefix of the subtree totals in ``memory.stat``)."""


def free_bytes() -> int:
    """Return how many bytes this process can still allocate. Reclaimable page cache counts as free."""
    found = re.search(r"MemAvailable: *(\d+)", _text(PROC / "meminfo"))
    free = [int(found[1]) << 10 if found else 1 << 60]
    for group in _groups("memory"):
        for limit_file, usage_file, prefix in MEMORY_FILES:
            limit = _text(group / limit_file)
            if limit.isdecimal():
                usage = _text(group / usage_file)
                cache = re.findall(rf"^{prefix}(?:in)?active_file (\d+)", _text(group / "memory.stat"), re.M)
                used = (int(usage) if usage.isdecimal() else 0) - sum(map(int, cache))
                free.append(int(limit) - max(0, used))
    return max(0, min(free))


def cores() -> int:
    """Return the number of CPUs that this process can keep busy. The result is at least 1."""
    allowed = [len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1]
    for group in _groups("cpu"):
        version_1 = f"{_text(group / 'cpu.cfs_quota_us')} {_text(group / 'cpu.cfs_period_us')}"
        if found := re.fullmatch(r"(\d+) ([1-9]\d*)", _text(group / "cpu.max") or version_1):
            allowed.append(int(found[1]) // int(found[2]))
    return max(1, min(allowed))


def _groups(controller: str) -> Iterator[Path]:
    """Yield the directories of this process's cgroup and its visible ancestors, for cgroups v1 and v2."""
    for line in _text(PROC / "self" / "cgroup").split("\n"):
        found = re.fullmatch(r"\d+:([^:]*):(/.*)", line)
        if not found or (found[1] and controller not in found[1].split(",")):
            continue
        own = PurePosixPath(found[2])
        for root, mount_point in _mounts(controller if found[1] else ""):
            if own.is_relative_to(root) and ".." not in own.parts:
                below = own.relative_to(root)
                yield from (Path(mount_point, group) for group in (below, *below.parents))


def _mounts(controller: str) -> Iterator[tuple[str, str]]:
    """Yield (root cgroup, mount point) for each mount of a cgroups v1 `controller`. Pass "" for v2."""
    for line in _text(PROC / "self" / "mountinfo").split("\n"):
        found = re.fullmatch(r"\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S* (\S+)", line)
        if found and (controller in found[4].split(",") if controller else found[3] == "cgroup2"):
            yield _unescaped(found[1]), _unescaped(found[2])


def _unescaped(path: str) -> str:
    """Decode the octal escapes that mountinfo uses for spaces and backslashes."""
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), path)


def _text(path: Path) -> str:
    try:
        return os.fsdecode(path.read_bytes()).strip()
    except (OSError, ValueError):
        return ""
