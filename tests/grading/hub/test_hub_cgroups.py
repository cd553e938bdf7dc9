"""Finding and creating cgroups, in a folder that imitates the kernel's files and its rules for cgroup v2."""

import errno
import os
import sys
from pathlib import Path

import pytest

from grading.hub import cgroups
from grading.hub.command import set_up_cgroups

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs Linux")
UNIT = "system.slice/hub.service"
PREFIX = Path("/srv/labkit")
FILES = {
    "memory": ["memory.max", "memory.swap.max", "memory.events"],
    "cpu": ["cpu.max"],
    "pids": ["pids.max"],
}
V2_MOUNT = "35 24 0:30 / /sys/fs/cgroup rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate\n"


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(text.encode())


@pytest.fixture
def unit(tmp_path, monkeypatch):
    """The v2 cgroup that this process appears to be in."""
    own = tmp_path / "sys/fs/cgroup" / UNIT
    write(tmp_path, {"proc/self/cgroup": f"0::/{UNIT}\n", "proc/self/mountinfo": V2_MOUNT})
    core = {"cgroup.type": "domain", "cgroup.procs": "", "cgroup.subtree_control": ""}
    write(
        own, core | {"cgroup.procs": f"{os.getpid()}\n", "cgroup.controllers": "cpuset cpu io memory pids\n"}
    )
    mkdir = Path.mkdir

    def create(folder, *arguments, **options):
        is_new = folder.is_relative_to(own) and not folder.exists()
        mkdir(folder, *arguments, **options)
        if is_new:
            enabled = (folder.parent / "cgroup.subtree_control").read_text().replace("+", "")
            limits = {file: "max" for name in enabled.split() for file in FILES[name]}
            write(folder, core | limits | {"cgroup.controllers": enabled})

    def write_text(path, text):
        if not path.exists():  # nobody can create a file in a cgroup
            raise OSError(errno.EACCES, "Permission denied", str(path))
        if path.name == "cgroup.subtree_control":
            assert set(text.replace("+", "").split()) <= set(
                path.with_name("cgroup.controllers").read_text().split()
            )
            if path.with_name("cgroup.procs").read_text():
                raise OSError(errno.EBUSY, "Device or resource busy")
        if path.name == "cgroup.procs":
            assert not path.with_name("cgroup.subtree_control").read_text(), (
                "an inner cgroup has no processes"
            )
            for procs in own.rglob("cgroup.procs"):
                procs.write_bytes(procs.read_bytes().replace(b"%d\n" % os.getpid(), b""))
            text = f"{int(text) or os.getpid()}\n"
        path.write_bytes(text.encode())

    monkeypatch.setattr(Path, "mkdir", create)
    monkeypatch.setattr(Path, "write_text", write_text)
    return own


def test_with_v2_the_hub_moves_to_a_leaf_and_each_student_gets_limits(unit, tmp_path):
    parent = cgroups.create_parent("class", tmp_path)
    assert parent == dict.fromkeys(["memory", "cpu", "pids"], unit / "class")
    assert (unit / "labkit-hub/cgroup.procs").read_text() == f"{os.getpid()}\n"
    group = cgroups.create_student(parent, "ada", memory=2**30, cores=1.5, tasks=99)
    cgroups.join(group)
    expected = {"memory.max": "1073741824", "memory.swap.max": "0", "cpu.max": "150000 100000"}
    expected |= {"pids.max": "99", "cgroup.procs": f"{os.getpid()}\n"}
    assert {name: (unit / "class/student-ada" / name).read_text() for name in expected} == expected
    assert cgroups.oom_counter(group["memory"]) == unit / "class/student-ada/memory.events"
    unlimited = cgroups.create_student(parent, "bob", memory=0, cores=0, tasks=99)["cpu"]
    assert [(unlimited / name).read_text() for name in ("memory.max", "cpu.max")] == ["max", "max"]


def test_a_cgroup_that_has_other_processes_is_left_unchanged(unit, tmp_path, capsys):
    write(unit, {"cgroup.procs": f"1\n{os.getpid()}\n"})
    assert set_up_cgroups(PREFIX, tmp_path) == {}
    assert "with other processes" in capsys.readouterr().err
    assert [path for path in unit.iterdir() if path.is_dir()] == []


def test_under_systemd_only_a_delegated_cgroup_is_used(unit, tmp_path, capsys, monkeypatch):
    (tmp_path / "run/systemd/system").mkdir(parents=True)
    assert set_up_cgroups(PREFIX, tmp_path) == {}
    warning = capsys.readouterr().err
    assert [text in warning for text in ("not delegated", "polling", "CPU", "Delegate=yes")] == [True] * 4
    assert [path for path in unit.iterdir() if path.is_dir()] == []
    monkeypatch.setattr(os, "getxattr", lambda path, name: b"1" if path == unit else b"0")
    assert list(set_up_cgroups(PREFIX, tmp_path)) == ["memory", "cpu", "pids"]
    assert capsys.readouterr().err == ""


def test_the_warning_names_only_the_limit_whose_controller_is_missing(unit, tmp_path, capsys):
    write(unit, {"cgroup.controllers": "cpu pids\n"})
    assert list(set_up_cgroups(PREFIX, tmp_path)) == ["cpu", "pids"]
    warning = capsys.readouterr().err
    assert ("polling" in warning, "CPU" in warning) == (True, False)


def test_a_read_only_or_absent_cgroup_file_system_gives_a_warning(unit, tmp_path, capsys, monkeypatch):
    def refuse(path, **_):
        raise OSError(errno.EROFS, "Read-only file system", str(path))

    monkeypatch.setattr(Path, "mkdir", refuse)
    for root, reason in [(tmp_path, "Read-only file system"), (tmp_path / "empty", "No such file")]:
        assert set_up_cgroups(PREFIX, root) == {}
        assert reason in capsys.readouterr().err


def test_v1_hierarchies_are_found_in_a_container_and_two_hubs_do_not_share_a_cgroup(tmp_path):
    mounts = """\
20 1 0:5 / /proc rw - proc  rw
30 25 0:26 /box /sys/fs/cgroup/cpu,cpuacct rw master:7 - cgroup cgroup rw,cpu,cpuacct
31 25 0:27 /box /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
32 25 0:28 /other /sys/fs/cgroup/pids rw - cgroup cgroup rw,pids
"""
    own = "3:pids:/box\n2:memory:/box/a:b\n1:cpu,cpuacct:/box\n0::/\n"
    write(tmp_path, {"proc/self/cgroup": own, "proc/self/mountinfo": mounts})
    top = tmp_path / "sys/fs/cgroup"
    write(top, {f"{name}/cgroup.procs": "1\n" for name in ("cpu,cpuacct", "memory/a:b", "pids")})
    parent = set_up_cgroups(PREFIX, tmp_path)
    found = {name: Path(folder).parent for name, folder in parent.items()}
    assert found == {"memory": top / "memory/a:b", "cpu": top / "cpu,cpuacct"}
    stale = Path(parent["memory"], "student-ada")
    stale.mkdir()
    assert set_up_cgroups(Path("/srv/other"), tmp_path) != parent
    assert stale.exists()
    assert set_up_cgroups(PREFIX, tmp_path) == parent
    assert not stale.exists()
