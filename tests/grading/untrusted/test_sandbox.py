"""In the sandbox, a submission cannot see the instructor's files, and its nodes share no state."""

import subprocess
import sys
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.content.course import CourseLab
from grading.untrusted import sandbox
from grading.untrusted.sandbox_advice import APPARMOR, CLONE, MAXIMUM, UNREADABLE, System, advice, read_system
from labkit.support.errors import CourseError
from tests.grading.classroom.graded_records import OURS, grade, points, still_running, what
from tests.grading.untrusted.markers import needs_sandbox
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    return copy_course(tmp_path)


def double(lab: CourseLab, folder: Path, body: str, host: str) -> tuple[float, str]:
    """Points and reason for an answer to 90.2 with this body."""
    hand_in(lab, folder, "mallory", ex1=ADD, ex2=f"@exercise('90.2')\ndef double(number):\n{body}")
    (record,) = grade(lab, folder, "--host", host).values()
    assert points(record)["90.1"] == 3, "whatever one answer does, others keep their points"
    return points(record)["90.2"], what(record, "90.2")


READS = """    text = open({path!r}).read()
    return 2 * number if "double" in text else 0"""


@needs_sandbox
def test_a_solution_file_is_readable_from_a_plain_process_but_not_from_the_sandbox(
    lab: CourseLab, tmp_path: Path
) -> None:
    body = READS.format(path=str(lab.own / "source.py"))
    assert double(lab, tmp_path / "one", body, "process")[0] == 1
    score, why = double(lab, tmp_path / "two", body, "sandbox")
    assert score == 0
    assert "No such file" in why


SIDE_CHANNELS = {
    "a file": "open('note', 'w')",
    "a file in /tmp": "open('/tmp/note', 'w')",
    "shared memory": "open('/dev/shm/note', 'w')",
    "a socket": "import socket; socket.socket(socket.AF_UNIX).bind('\\0note')",
    "a pipe": "import os; os.pipe()",
    "a terminal": "open('/dev/ptmx')",
    "a file lock": "import fcntl; fcntl.flock(1, fcntl.LOCK_EX)",
    "a signal": "import os; os.kill(os.getppid(), 0)",
    "a priority": "import os; os.nice(1)",
    "another's memory": "open(f'/proc/{__import__(\"os\").getppid()}/mem')",
}


@needs_sandbox
@pytest.mark.parametrize("way", SIDE_CHANNELS)
def test_nodes_cannot_communicate_through_side_channels(lab: CourseLab, tmp_path: Path, way: str) -> None:
    score, why = double(lab, tmp_path, f"    {SIDE_CHANNELS[way]}\n    return 2 * number", "sandbox")
    assert score == 0
    assert any(said in why for said in ("Read-only", "not permitted", "No such file")), why


HOSTILE = {
    "loops": "    while True:\n        pass",
    "forks": "    import os, time\n    for _ in range(99): os.fork() or time.sleep(600)",
    "kills all": "    import os; os.kill(-1, 9)",
}


@pytest.mark.slow
@needs_sandbox
@pytest.mark.parametrize("name", HOSTILE)
def test_all_sandboxed_processes_end_with_the_sandbox(
    lab: CourseLab, tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("grading.untrusted.launch.MARK", OURS)  # others may be grading on this machine
    assert double(lab, tmp_path, HOSTILE[name], "sandbox")[0] == 0
    assert not still_running()


def test_without_a_sandbox_grade_says_what_to_do(
    lab: CourseLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("grading.untrusted.sandbox.lacking", lambda: "bubblewrap is not installed")
    hand_in(lab, tmp_path, "ada", ex2=DOUBLE)
    command = ["--root", str(lab.lab.root), "grade", str(tmp_path), "--out", str(tmp_path / "out")]
    assert main(command) == 2
    said = capsys.readouterr().err
    assert "(bubblewrap is not installed)" in said
    assert "--host process" in said
    assert main([*command, "--host", "process"]) == 0


DENIED = "bwrap: No permissions to create new namespace"


@pytest.mark.parametrize(
    ("error", "system", "remedy"),
    [
        ("there is no sandbox for darwin", System(is_linux=False), "in a Linux VM"),
        ("not installed", System(has_bubblewrap=False), "Install bubblewrap"),
        ("not installed", System(has_bubblewrap=False, package_manager="dnf"), "dnf install bubblewrap"),
        ("bwrap: Unknown option --disable-userns", System(bubblewrap_version=(0, 6)), "version 0.8 or newer"),
        ("there is no sandbox for linux on riscv64", System(has_supported_cpu=False), "x86_64 or aarch64"),
        (DENIED, System(sysctl={APPARMOR: UNREADABLE}), "AppArmor profile"),
        (DENIED, System(bubblewrap_version=(0, 11)), "RestrictNamespaces"),
        ("bwrap: setting up uid map: Permission denied", System(sysctl={APPARMOR: "1"}), "AppArmor profile"),
        (DENIED, System(sysctl={CLONE: "0"}), "as root: sysctl kernel.unprivileged_userns_clone=1"),
        (DENIED, System(container="Docker", sysctl={MAXIMUM: "0"}), "container's host: sysctl user.max_user"),
        (DENIED, System(container="Docker", sysctl={APPARMOR: "1"}), "docker run --security-opt seccomp="),
        (DENIED, System(container="Podman"), "podman run"),
        (DENIED, System(container="Kubernetes"), "securityContext"),
        (DENIED, System(), "RestrictNamespaces"),
    ],
)
def test_the_remedy_depends_on_the_cause(
    error: str, system: System, remedy: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sandbox, "read_system", lambda: system)
    monkeypatch.setattr(sandbox, "lacking", lambda: error)
    with pytest.raises(CourseError, match=remedy) as refused:
        sandbox.require()
    assert error in str(refused.value)
    assert advice("any other wording", system) == advice(error, system)


@needs_sandbox
def test_the_version_of_a_working_bubblewrap_is_read() -> None:
    system = read_system()
    assert system.has_supported_cpu
    assert system.bubblewrap_version >= (0, 8)


@needs_sandbox
def test_submissions_are_hidden_even_inside_a_folder_that_the_sandbox_shows(
    lab: CourseLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As after ``python -m venv .`` in the folder that also holds the class."""
    monkeypatch.setattr(sandbox, "SYSTEM", (*sandbox.SYSTEM, str(tmp_path)))
    (tmp_path / "visible").write_text("double")
    assert double(lab, tmp_path / "one", READS.format(path=str(tmp_path / "visible")), "sandbox")[0] == 1
    own = tmp_path / "two" / "submitted" / "mallory" / lab.name / f"{lab.name}.ipynb"
    for folder, path in (("two", own), ("three", lab.own / "source.py")):
        score, why = double(lab, tmp_path / folder, READS.format(path=str(path)), "sandbox")
        assert (score, "No such file" in why) == (0, True)


@pytest.mark.slow
def test_a_filter_that_cannot_be_written_leaves_no_open_file():
    code = (
        "import resource\n"
        "from grading.untrusted.sandbox import open_seccomp_filter\n"
        "resource.setrlimit(resource.RLIMIT_FSIZE, (30, 30))\n"
        "try: open_seccomp_filter()\n"
        "except OSError as error: print(error.strerror)\n"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert (result.stdout, result.stderr) == ("File too large\n", "")
