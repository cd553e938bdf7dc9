"""Create a control group (cgroup) for each student of a JupyterHub, with cgroup v2 or v1.

All cgroups are created below the cgroup in which the hub was started:

    labkit-hub/                 the hub itself (v2 only, where an inner cgroup cannot contain processes)
    labkit-ID/student-NAME/     one student's server and everything that it starts

Sibling cgroups have equal CPU weights by default, so students share the CPU fairly without further setup.

Sources: admin-guide/cgroup-v2.rst and cgroup-v1/memory.rst in the Linux documentation, and systemd's
CGROUP_DELEGATION.md. This file runs as root, and imports only the standard library.
"""

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

CONTROLLERS = ("memory", "cpu", "pids")
UNIFIED = ""
"""The dictionary key for the cgroup v2 hierarchy, whose controller field in /proc/self/cgroup is empty."""
CPU_PERIOD_US = 100_000
CPU_QUOTA_MIN_US = 1000
DELEGATION_MARKS = ("trusted.delegate", "user.delegate")
"""The extended attributes with which systemd marks a cgroup that a service may manage itself."""

Cgroups = Mapping[str, Path]
"""Maps each controller to a cgroup's folder. With cgroup v2, all controllers share one folder."""


class CgroupError(Exception):
    """The hub cannot use cgroups. The message says why."""


class _CgroupMount(NamedTuple):
    """A mount of a cgroup hierarchy. A container may see only a `subtree` of the hierarchy."""

    hierarchy: str
    """A controller's name, or UNIFIED."""
    subtree: str
    mount_point: str


def current(root: Path = Path("/")) -> dict[str, Path]:
    """Return this process's cgroup in each mounted hierarchy. `root` is the file system's root.

    Raises CgroupError if systemd manages the machine and has not delegated the cgroup to this process.
    """
    paths = _paths_in_hierarchies(root)
    folders = {}
    for mount in _mounts(root):
        path = paths.get(mount.hierarchy)
        if path is None or not path.is_relative_to(mount.subtree) or ".." in path.parts:
            continue
        folder = root / mount.mount_point.lstrip("/") / path.relative_to(mount.subtree)
        if (folder / "cgroup.procs").exists():
            folders[mount.hierarchy] = folder

    has_systemd = (root / "run/systemd/system").is_dir()
    if has_systemd and not (UNIFIED in folders and _is_delegated(folders[UNIFIED])):
        raise CgroupError("systemd has not delegated a cgroup to the hub")
    return folders


def create_parent(name: str, root: Path = Path("/")) -> dict[str, Path]:
    """Create the parent of all students' cgroups, for the controllers that this machine has."""
    parent: dict[str, Path] = {}
    try:
        hub = current(root)
        v2_controllers = _v2_controllers(hub)
        for controller in CONTROLLERS:
            if controller in v2_controllers:
                parent[controller] = hub[UNIFIED] / name
            elif controller in hub:
                parent[controller] = hub[controller] / name
        if not parent:
            raise CgroupError("no cgroup controller is available")

        if v2_controllers:
            _move_to_leaf(hub[UNIFIED])
            _enable(hub[UNIFIED], v2_controllers)
        _create(parent)
        if v2_controllers:
            _enable(hub[UNIFIED] / name, v2_controllers)
    except OSError as error:
        remove(parent)
        subject = error.filename or "cgroups"
        raise CgroupError(f"{subject}: {error.strerror}") from error
    return parent


def create_student(parent: Cgroups, name: str, *, memory: int, cores: float, tasks: int) -> dict[str, Path]:
    """Create a student's cgroup. `memory` is in bytes. For `memory` and `cores`, 0 means no limit."""
    group = {controller: folder / f"student-{name}" for controller, folder in parent.items()}
    try:
        _create(group)
        if memory and "memory" in group:
            _limit_memory(group["memory"], memory)
        if cores and "cpu" in group:
            _limit_cpu(group["cpu"], cores)
        if "pids" in group:
            (group["pids"] / "pids.max").write_text(str(tasks))
    except OSError:
        remove(group)
        raise
    return group


def join(group: Cgroups) -> None:
    """Move this process into the cgroup. Child processes started afterwards inherit the cgroup."""
    for folder in _distinct_folders(group):
        (folder / "cgroup.procs").write_text("0")  # 0 denotes the writing process, in any PID namespace


def oom_counter(folder: Path) -> Path:
    """Return the path of the file whose ``oom_kill N`` line counts the cgroup's out-of-memory kills."""
    return folder / ("memory.events" if _is_v2(folder) else "memory.oom_control")


def remove(group: Cgroups) -> None:
    """Remove the cgroup and its descendants. Any cgroup that still contains a process is left in place."""
    for top in _distinct_folders(group):
        for folder, _, _ in os.walk(top, topdown=False):
            with suppress(OSError):
                os.rmdir(folder)


def _distinct_folders(group: Cgroups) -> Iterable[Path]:
    return dict.fromkeys(group.values())


def _paths_in_hierarchies(root: Path) -> dict[str, Path]:
    """Return the path of this process's cgroup within each hierarchy."""
    paths: dict[str, Path] = {}
    for line in (root / "proc/self/cgroup").read_text().splitlines():
        # A line looks like "4:cpu,cpuacct:/user.slice" with v1, and "0::/user.slice" with v2.
        _, controllers, path = line.split(":", 2)
        paths |= dict.fromkeys(controllers.split(","), Path(path))
    return paths


def _mounts(root: Path) -> Iterator[_CgroupMount]:
    for line in (root / "proc/self/mountinfo").read_text(errors="replace").splitlines():
        # The format is: ID PARENT DEVICE SUBTREE MOUNT_POINT ... - TYPE SOURCE OPTIONS
        mount_fields, _, filesystem_fields = line.partition(" - ")
        subtree, mount_point = mount_fields.split(" ")[3:5]
        filesystem, _, options = filesystem_fields.split(" ")[:3]
        if filesystem == "cgroup2":
            yield _CgroupMount(UNIFIED, subtree, mount_point)
        elif filesystem == "cgroup":  # v1 lists the controllers among the options
            for option in options.split(","):
                yield _CgroupMount(option, subtree, mount_point)


def _v2_controllers(group: Cgroups) -> list[str]:
    """Return those of CONTROLLERS that the cgroup v2 hierarchy offers."""
    if UNIFIED not in group:
        return []
    available = (group[UNIFIED] / "cgroup.controllers").read_text().split()
    return [controller for controller in CONTROLLERS if controller in available]


def _create(group: Cgroups) -> None:
    remove(group)  # a cgroup left over from a killed hub would still have its old limits
    for folder in _distinct_folders(group):
        folder.mkdir(exist_ok=True)
        folder.chmod(0o755)  # override the umask: the student's server must read the OOM counter


def _move_to_leaf(folder: Path) -> None:
    """Move this process from the cgroup `folder` into a child cgroup.

    With v2, a non-root cgroup must contain no processes before it can enable controllers for its children.
    """
    is_root = not (folder / "cgroup.type").exists()
    if not is_root and set((folder / "cgroup.procs").read_text().split()) != {str(os.getpid())}:
        raise CgroupError(f"the hub shares the cgroup {folder} with other processes")
    (folder / "labkit-hub").mkdir(exist_ok=True)
    join({UNIFIED: folder / "labkit-hub"})


def _enable(folder: Path, controllers: Iterable[str]) -> None:
    (folder / "cgroup.subtree_control").write_text(" ".join(f"+{name}" for name in controllers))


def _limit_memory(folder: Path, limit: int) -> None:
    """Set the memory limit and a swap limit, so that a runaway process cannot fill the swap space."""
    if _is_v2(folder):
        memory_file = "memory.max"
        swap_file = "memory.swap.max"
        swap_limit = 0
    else:  # memsw counts memory and swap together, and must be set second
        memory_file = "memory.limit_in_bytes"
        swap_file = "memory.memsw.limit_in_bytes"
        swap_limit = limit
    (folder / memory_file).write_text(str(limit))
    if (folder / swap_file).exists():  # this file exists only if swap accounting is enabled
        (folder / swap_file).write_text(str(swap_limit))


def _limit_cpu(folder: Path, cores: float) -> None:
    quota = max(CPU_QUOTA_MIN_US, round(cores * CPU_PERIOD_US))
    if _is_v2(folder):
        (folder / "cpu.max").write_text(f"{quota} {CPU_PERIOD_US}")
    else:
        (folder / "cpu.cfs_period_us").write_text(str(CPU_PERIOD_US))
        (folder / "cpu.cfs_quota_us").write_text(str(quota))


def _is_v2(folder: Path) -> bool:
    return (folder / "cgroup.controllers").exists()


def _is_delegated(folder: Path) -> bool:
    """Return True if systemd has delegated this cgroup, as it does for a unit with ``Delegate=yes``."""
    for attribute in DELEGATION_MARKS:
        with suppress(OSError):
            return os.getxattr(folder, attribute) == b"1"
    return False
