"""The ``labkit`` commands ``check``, ``progress``, ``demo`` and ``doctor``."""

import asyncio
import importlib.util
import json
import os
import platform
import shutil
import sys
import webbrowser
from collections import namedtuple
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from packaging.requirements import Requirement

from grading.content.course import open_lab
from labkit.__main__ import main
from labkit.cluster.processes import footprint, ray_refusals, session
from labkit.command import doctor, machines
from labkit.command.server import SETTINGS, arguments
from labkit.course.files import location
from labkit.course.files.lab import load_lab
from labkit.course.program import progress_file
from tests.project.project_metadata import PROJECT

ROOT = Path(__file__).resolve().parents[3]


# -- check, progress, demo --------------------------------------------------------------------------


def solved(id: str, name: str, folder: Path) -> Path:
    """Write a notebook with the reference solutions to a folder outside the repository."""
    path = folder / name
    path.write_text(open_lab(id).notebooks(solved=True)[name])
    return path


@pytest.mark.slow
@pytest.mark.parametrize(
    ("id", "name", "count"), [("07", "07b_tunable.ipynb", 6), ("00", "00_start_here.ipynb", 1)]
)
def test_a_solved_notebook_passes_the_checks_that_it_contains(
    id: str, name: str, count: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Part 7b has 6 of the lab's 10 questions; lab 00's only check is expected to fail."""
    assert main(["check", "--budget", "small", str(solved(id, name, tmp_path))]) == 0
    assert capsys.readouterr().out.endswith(f"{count} of {count} passed\n")


@pytest.mark.slow
def test_a_notebook_is_checked_in_its_enclosing_course_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """Earlier answers come from the notebook's course folder, whatever the working directory is."""
    folder = tmp_path / "mine" / "labs" / "04_primary_backup"
    shutil.copytree(ROOT / "labs" / "04_primary_backup", folder)
    monkeypatch.chdir(ROOT)
    assert main(["check", "--budget", "small", str(solved("04", "04b_replication.ipynb", folder))]) == 1
    assert "waits for 4." in capsys.readouterr().out, "nobody has written 4a there"


@pytest.mark.slow
def test_a_notebook_that_belongs_to_no_lab_is_rejected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    path = solved("07", "07b_tunable.ipynb", tmp_path).rename(tmp_path / "my answers.ipynb")
    assert main(["check", str(path)]) == 2
    assert "my answers.ipynb belongs to" in capsys.readouterr().err


@pytest.mark.slow
def test_progress_suggests_the_question_after_the_last_passed_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    shutil.copytree(ROOT / "labs", tmp_path / "distributed-systems" / "labs")
    folder = tmp_path / "distributed-systems" / "labs" / "07_cap_trade_offs"
    shutil.copy(folder / "07b_tunable.ipynb", folder / "07b_tunable-old.ipynb")
    monkeypatch.chdir(tmp_path)
    assert main(["progress"]) == 0
    assert capsys.readouterr().out.startswith("Next: 0.C, in 00_start_here.ipynb\n")
    progress_file.remember(load_lab("07", tmp_path / "distributed-systems"), "passed", "7.5", "digest")
    main(["progress"])
    assert capsys.readouterr().out.startswith("Next: 7.6, in 07b_tunable.ipynb\n")


def test_the_packaged_course_is_used_outside_a_course_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The installed package contains a course, whose state is saved in the home directory."""
    packed = tmp_path / "site-packages" / "labkit" / "course" / "bundled"
    monkeypatch.setattr(location, "KIT_FOLDER", packed.parents[1])
    (packed / "labs" / "00_start_here").mkdir(parents=True)
    monkeypatch.setattr(location, "PACKED", packed)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir("/")
    assert load_lab("00").root == packed
    assert load_lab("00").own_folder == tmp_path / ".labkit" / "course"
    shutil.rmtree(packed)
    assert main(["demo"]) == 2, "a sentence, no traceback"


# -- doctor -----------------------------------------------------------------------------------------


@pytest.fixture
def healthy(monkeypatch: pytest.MonkeyPatch) -> pytest.MonkeyPatch:
    """A machine with no problems."""
    monkeypatch.setattr(webbrowser, "get", lambda: None)
    monkeypatch.setattr(doctor, "find_spec", lambda _name: True)
    monkeypatch.setattr(doctor, "run_preflight_checks", lambda _address: None)
    monkeypatch.setattr(shutil, "which", lambda _tool: "/usr/bin/it")
    monkeypatch.setattr(shutil, "disk_usage", lambda _path: Usage(1 << 40))
    monkeypatch.delenv("JUPYTERHUB_API_URL", raising=False)
    return monkeypatch


Usage = namedtuple("Usage", "free")


def run_doctor(capsys: pytest.CaptureFixture[str]) -> tuple[int, list[str]]:
    """The status of ``labkit doctor``, and its lines after the first."""
    status = main(["doctor"])
    return status, capsys.readouterr().out.splitlines()[1:]


def test_the_doctor_finds_no_problems_on_a_healthy_machine(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    status, (_, found) = run_doctor(capsys)
    assert (status, found) == (0, "- no problems found")


def test_the_doctor_reports_each_missing_dependency_on_its_own_line(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def no_browser() -> None:
        raise webbrowser.Error

    healthy.setattr(webbrowser, "get", no_browser)
    healthy.setattr(doctor, "find_spec", lambda name: None if name == "pandas" else True)
    status, (_, *found) = run_doctor(capsys)
    assert status == 1
    assert [line.split()[1] for line in found] == ["pandas:", "no"]


@pytest.mark.parametrize(
    ("system", "tools"), [("linux", ["bwrap", "chromium", "node"]), ("darwin", ["chromium", "node"])]
)
def test_the_doctor_lists_the_tools_of_the_grader_and_the_tests_as_optional(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], system: str, tools: list[str]
) -> None:
    healthy.setattr(shutil, "which", lambda _tool: None)
    healthy.setattr(sys, "platform", system)
    status, (_, verdict, *optional) = run_doctor(capsys)
    assert (status, verdict) == (0, "- no problems found")
    assert [line.split()[:2] for line in optional] == [["optional:", tool] for tool in tools]


def test_the_doctor_passes_in_a_container_with_little_shared_memory_and_no_browser(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def no_browser() -> None:
        raise webbrowser.Error

    healthy.setattr(webbrowser, "get", no_browser)
    healthy.setattr(doctor, "this_machine", lambda: machines.MACHINES["linux"])  # one that has Ray
    healthy.setattr(
        shutil, "disk_usage", lambda path: Usage(64 << 20 if path == Path("/dev/shm") else 1 << 40)
    )
    status, (_, found, note) = run_doctor(capsys)
    assert (status, found) == (0, "- no problems found")
    assert note.startswith("note: no browser")


def test_the_doctor_reports_a_full_disk_and_a_read_only_course(
    healthy: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    healthy.setenv("LABKIT_ROOT", str(tmp_path))
    healthy.setattr(shutil, "disk_usage", lambda path: Usage(0 if path == tmp_path else 1 << 40))
    healthy.setattr(os, "access", lambda path, _mode: path != tmp_path)
    status, (_, full, locked) = run_doctor(capsys)
    assert status == 1
    assert full.startswith(f"- The disk that holds {tmp_path} is nearly full")
    assert locked.startswith(f"- {tmp_path} is read-only")


def test_the_doctor_does_not_require_a_browser_on_a_hub(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    healthy.setenv("JUPYTERHUB_API_URL", "http://127.0.0.1:1")
    healthy.delattr(webbrowser, "get")
    status, (_, found) = run_doctor(capsys)
    assert (status, found) == (0, "- no problems found")


def test_native_windows_uses_plain_processes_and_says_that_ray_needs_wsl(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    asyncio.new_event_loop().close()  # on first use, asyncio imports the event loop of ``sys.platform``
    healthy.setattr(sys, "platform", "win32")
    healthy.setattr("labkit.cluster.host.windows.IS_WINDOWS", True)
    healthy.setattr(session, "_sessions", [SimpleNamespace(folder=ROOT)])
    healthy.delattr(os, "getuid")
    status, (row, _) = run_doctor(capsys)
    assert status == 0
    assert "plain processes, without Ray (tested under Wine)" in row
    assert "--allow-root" not in arguments(ROOT / "labs")
    healthy.setattr("labkit.cluster.processes.launchers._running", {})
    assert main(["demo", "--launcher", "ray"]) == 2
    assert "Ray only inside WSL2" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("system", "processor", "release", "python", "row"),
    [
        ("linux", "x86_64", "6.1.0-debian", (3, 14), "linux"),
        ("linux", "aarch64", "6.1.0-debian", (3, 15), "linux new"),
        ("linux", "x86_64", "5.15.90.1-microsoft-standard-WSL2", (3, 12), "wsl"),
        ("darwin", "arm64", "25.0", (3, 13), "darwin"),
        ("darwin", "x86_64", "25.0", (3, 13), "darwin intel"),
        ("win32", "AMD64", "11", (3, 15), "win32"),  # Ray has a wheel for 3.14, but it is not usable here
    ],
)
def test_the_platform_table_agrees_with_the_ray_dependency_marker(
    system: str, processor: str, release: str, python: Any, row: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("JUPYTERHUB_API_URL", raising=False)
    monkeypatch.setattr(sys, "platform", system)
    monkeypatch.setattr(sys, "version_info", python)
    monkeypatch.setattr(platform, "machine", lambda: processor)
    monkeypatch.setattr(platform, "release", lambda: release)
    found = machines.this_machine()
    assert found == machines.MACHINES[row]
    (ray,) = (one for one in map(Requirement, PROJECT["dependencies"]) if one.name == "ray")
    version = ".".join(map(str, python))
    about = {"python_version": version, "sys_platform": system, "platform_machine": processor}
    assert ray.marker is not None
    assert ray.marker.evaluate(about) == (found.clusters == machines.RAY)


def test_the_doctor_names_an_unlisted_platform(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    healthy.setattr(sys, "platform", "freebsd14")
    healthy.setattr(platform, "release", lambda: "14.1-RELEASE")
    assert doctor.main() == 0
    first, clusters, _ = capsys.readouterr().out.splitlines()
    assert f"({sys.executable})" in first
    assert first.endswith("freebsd14")
    assert "not a supported platform" in clusters


def test_the_documented_platform_table_matches_the_code() -> None:
    assert machines.table() in (ROOT / "docs" / "machines.md").read_text()


def test_the_doctor_reports_why_ray_cannot_start_without_notebook_advice(
    healthy: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    healthy.setattr(doctor, "this_machine", lambda: machines.MACHINES["linux"])  # one that has Ray
    healthy.setattr(doctor, "run_preflight_checks", ray_refusals.run_preflight_checks)
    find_spec = importlib.util.find_spec
    healthy.setattr(importlib.util, "find_spec", lambda name, *rest: name == "ray" or find_spec(name, *rest))
    healthy.delitem(sys.modules, "ray", raising=False)  # another test may have started it here
    healthy.setattr(footprint, "free_bytes", lambda **_: 100 << 20)
    status, (_, found) = run_doctor(capsys)
    assert status == 1
    assert "100 MB are free" in found
    assert found.endswith("Until then, clusters run as plain processes.")


def test_the_start_page_exists() -> None:
    """The JupyterLab settings also select a viewer that renders it."""
    overrides = json.loads((SETTINGS / "labconfig" / "default_setting_overrides.json").read_text())
    assert overrides["@jupyterlab/docmanager-extension:plugin"]["defaultViewers"]["markdown"]
    first = arguments(ROOT / "labs")[1].partition("/lab/tree/")[2]
    assert (ROOT / "labs" / first).read_text().startswith("# Distributed systems")
