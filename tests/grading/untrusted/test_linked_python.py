"""A Python that is reached through symbolic links runs in the sandbox, which shows only those links."""

import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from grading.untrusted import sandbox
from tests.grading.untrusted.markers import needs_sandbox
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401

pytestmark = [pytest.mark.slow, needs_sandbox]

PYTHON = Path(sys.executable).resolve()
LAYOUTS = {
    "a link": {"bin/python": PYTHON},
    "a relative chain": {"bin/python": "../empty/../other/python", "other/python": PYTHON},
    "linked folders": {"bin/python": f"../current/bin/{PYTHON.name}", "current": PYTHON.parents[1]},
}


@pytest.mark.parametrize("environment", ["venv", "linked"])
@pytest.mark.parametrize("layout", LAYOUTS)
def test_correct_work_gets_full_points(instructor, tmp_path, monkeypatch, layout, environment):
    for name in ("bin", "empty", "other"):
        (tmp_path / name).mkdir()
    for name, target in (LAYOUTS[layout] | {"linked": tmp_path / "venv"}).items():
        (tmp_path / name).symlink_to(target)
    subprocess.run([tmp_path / "bin/python", "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    (libraries,) = tmp_path.glob("venv/lib/*/site-packages")
    (libraries / "grader.pth").write_text(f"{sandbox.ROOT}\n{sysconfig.get_path('purelib')}\n")
    monkeypatch.setenv("TMPDIR", str(tmp_path / "empty"))
    instructor.submit("ada", **SOLVED)
    grader = [tmp_path / environment / "bin/python", "-m", "grading", "--root", instructor.lab.lab.root]
    subprocess.run([*grader, "grade", "submitted", "--out", "grades"], check=True)
    assert instructor.scores() == {"ada": 6}


def test_a_link_exposes_neither_its_neighbours_nor_a_hidden_folder(tmp_path, monkeypatch):
    write_files(tmp_path, {"bin/notes": "", "venv/library": "", "venv/grades/ada": ""})
    (tmp_path / "bin/python").symlink_to(PYTHON)
    (tmp_path / "linked").symlink_to("venv")
    monkeypatch.setattr(sys, "executable", str(tmp_path / "bin/python"))
    monkeypatch.setattr(sys, "prefix", str(tmp_path / "linked"))
    find = ["/usr/bin/find", "-L", str(tmp_path), "-type", "f", "-printf", "%P "]
    with sandbox.hiding(tmp_path / "linked/grades"), sandbox.open_seccomp_filter() as rules:
        command = sandbox.sandboxed(find, tmp_path / "scratch", rules.fileno())
        found = subprocess.check_output(command, pass_fds=[rules.fileno()], text=True)
    assert sorted(found.split()) == ["bin/python", "linked/library", "venv/library"]


def test_a_python_that_cannot_start_is_refused_before_any_grade(instructor, tmp_path, monkeypatch):
    write_files(tmp_path, {"python": f'#!/bin/sh\nexec {sys.executable} "$@"\n'})
    (tmp_path / "python").chmod(0o755)
    monkeypatch.setattr(sys, "executable", str(tmp_path / "python"))
    monkeypatch.setattr(sandbox, "lacking", sandbox.lacking.__wrapped__)
    for student in ("ada", "ben"):
        instructor.submit(student, **SOLVED)
    output = instructor.run("grade", "submitted", "--out", "grades", status=2)
    assert output.count("Python does not start in the sandbox") == 1
    assert "new virtual environment" in output
    assert not Path("grades").exists()
