"""The memory, CPUs and threads that this process may use, and the number of workers that fit them.

A limit may be set on the process's own cgroup or on any ancestor: a container, a systemd service or
slice, a Slurm job.  The tightest one applies.  Both cgroup versions are read; see cgroups(7).
So are ``ulimit -u``, and the variables MEM_LIMIT and CPU_LIMIT, in which JupyterHub declares its limits.
"""

import os
import re
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple

PROC = Path("/proc")
MEGABYTE = 1 << 20
UNLIMITED_BYTES = 1 << 60
UNLIMITED_THREADS = 1 << 15
DECLARED_BYTES_MIN = 32 * MEGABYTE
"""No server runs in less. A smaller MEM_LIMIT is another program's variable, in another unit."""
PARENT_BYTES = 128 * MEGABYTE
PARENT_THREADS = 32
"""A pool leaves this much memory and this many threads to its parent, which may go on to draw a chart."""
JOB_BYTES = 1024 * MEGABYTE
JOB_THREADS = 192
"""The size of a worker that grades or runs nbval. It exceeds the peaks in docs/performance.md."""
OVER_LIMIT_STATUS = 86
"""The exit status of a worker that has exceeded its share of the memory."""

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


def worker_count(
    bytes_each: int, threads_each: int = 4, *, reserved_bytes: int = 0, reserved_threads: int = 0
) -> int:
    """Return how many workers of that size fit the allowed cores, memory and threads, and at least 1.

    This is the default size of every pool. The reserved amounts are for other processes that will start too.
    """
    by_memory = (free_bytes() - PARENT_BYTES - reserved_bytes) // bytes_each
    by_threads = (free_threads() - PARENT_THREADS - reserved_threads) // threads_each
    return max(1, min(cores(), by_memory, by_threads))


def free_bytes(*, with_swap: bool = False) -> int:
    """Return how many bytes this process can still allocate. Reclaimable caches count as free.

    `with_swap` adds the free swap space to the machine's memory, but not to any limit.
    """
    meminfo = _read_or_empty(PROC / "meminfo")
    free = _status_field(meminfo, "MemAvailable") * 1024 if "MemAvailable:" in meminfo else UNLIMITED_BYTES
    if with_swap:
        free += _status_field(meminfo, "SwapFree") * 1024

    enforced_limit = UNLIMITED_BYTES
    for group in _cgroup_folders("memory"):
        for files in MEMORY_FILES:
            limit = _read_or_empty(group / files.limit)
            if limit.isdecimal():
                free = min(free, int(limit) - _used_bytes(group, files))
                enforced_limit = min(enforced_limit, int(limit))

    declared_limit = int(_declared_limit("MEM_LIMIT"))
    if DECLARED_BYTES_MIN <= declared_limit < enforced_limit:
        free = min(free, declared_limit - _server_bytes())
    return max(0, free)


def _declared_limit(variable: str) -> float:
    """Return the number in one of JupyterHub's environment variables, or 0 if there is none."""
    text = os.environ.get(variable, "")
    return float(text) if re.fullmatch(r"\d{1,18}(\.\d+)?", text) else 0


def _server_bytes() -> int:
    """Return the memory of the first ancestor that was given MEM_LIMIT, and of its descendants."""
    parents = {pid: _status_field(status, "PPid") for pid, status in _process_statuses().items()}
    server = os.getpid()
    while server in parents and _has_our_mem_limit(parents[server]):
        server = parents[server]

    family = [server]
    for member in family:
        family += [pid for pid, parent in parents.items() if parent == member]
    return sum(map(_proportional_bytes, family))


def _has_our_mem_limit(pid: int) -> bool:
    return f"MEM_LIMIT={os.environ['MEM_LIMIT']}" in _read_or_empty(PROC / str(pid) / "environ").split("\0")


def _proportional_bytes(pid: int) -> int:
    """Like ``private_bytes``, but divide the pages that forked processes share among them."""
    kilobytes = _status_field(_read_or_empty(PROC / str(pid) / "smaps_rollup"), "Pss_Anon")
    return kilobytes * 1024 or private_bytes(pid)


def _used_bytes(group: Path, files: _MemoryLimitFiles) -> int:
    """Return a cgroup's memory usage, without its page cache and the kernel's reclaimable caches."""
    usage = _read_or_empty(group / files.usage)
    usage_bytes = int(usage) if usage.isdecimal() else 0

    statistics = _read_or_empty(group / "memory.stat")
    # The page cache has two lines, such as "active_file 4096" and "inactive_file 8192".
    caches = "active_file|inactive_file|slab_reclaimable"
    cache_sizes = re.findall(rf"^{files.stat_prefix}(?:{caches}) (\d+)", statistics, re.MULTILINE)
    cache_bytes = sum(int(size) for size in cache_sizes)
    return max(0, usage_bytes - cache_bytes)


def free_threads() -> int:
    """Return how many more threads can start. Linux counts each process as one of them."""
    free = _free_user_threads()
    for group in _cgroup_folders("pids"):
        limit = _read_or_empty(group / "pids.max")
        used = _read_or_empty(group / "pids.current")
        if limit.isdecimal() and used.isdecimal():
            free = min(free, int(limit) - int(used))
    return max(0, free)


def _free_user_threads() -> int:
    """Return the remainder of ``ulimit -u`` (RLIMIT_NPROC), which counts all threads of this user."""
    limit = re.search(r"Max processes +(?P<soft>\d+)", _read_or_empty(PROC / "self" / "limits"))
    if not limit or int(limit["soft"]) >= UNLIMITED_THREADS:
        return UNLIMITED_THREADS

    user = _status_field(_read_or_empty(PROC / "self" / "status"), "Uid")
    is_host_root = user == 0 and _read_or_empty(PROC / "self" / "uid_map").split()[:2] == ["0", "0"]
    if is_host_root:  # exempt, unlike the root of a rootless container
        return UNLIMITED_THREADS
    own = [status for status in _process_statuses().values() if _status_field(status, "Uid") == user]
    return int(limit["soft"]) - sum(_status_field(status, "Threads") for status in own)


def private_bytes(pid: int) -> int:
    """Return the private memory of a process, or 0 if it is unknown."""
    return _status_field(_read_or_empty(PROC / str(pid) / "status"), "RssAnon") * 1024


def _process_statuses() -> dict[int, str]:
    return {int(folder.name): _read_or_empty(folder / "status") for folder in PROC.glob("[0-9]*")}


def _status_field(status: str, name: str) -> int:
    """Return the first number of a field in a file such as /proc/PID/status, or 0 if it is missing."""
    match = re.search(rf"^{name}:\s*(\d+)", status, re.MULTILINE)
    return int(match[1]) if match else 0


def cores() -> int:
    """Return the number of CPUs that this process can keep busy. The result is at least 1."""
    allowed = _schedulable_cpus()
    if declared_limit := _declared_limit("CPU_LIMIT"):
        allowed = min(allowed, int(declared_limit))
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
    except OSError, ValueError:
        return ""
