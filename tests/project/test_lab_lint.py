"""New labs are type-checked and linted, and type checkers see the kit's public names."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from grading.authoring.new import write_skeleton

ROOT = Path(__file__).resolve().parents[2]
GIVEN = "from labkit import message\n\n\n@message\nclass Ping:\n    number: int\n"
HIDDEN = "from given import Ping\n\nFIRST = Ping(1)\n"
FILES = {
    "labs/14_new/given.py": GIVEN,
    "grading/labs/14_new/a_first/hidden.py": HIDDEN,
    "grading/labs/14_new/b_second/hidden.py": HIDDEN,
    "labs/15_next/given.py": "def double(number: int) -> int:\n    return 2 * number\n",
    "labs/13_old/given.py": "def double( number ):\n    return 2 * number\n",
}


def run(folder, files, *command):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    shutil.copy(ROOT / "pyproject.toml", folder)
    return subprocess.run([sys.executable, *command], cwd=folder, capture_output=True, text=True)


@pytest.mark.slow
def test_each_new_lab_is_type_checked_on_its_own(tmp_path):
    script = str(ROOT / ".ci" / "lint_labs.py")
    done = run(tmp_path, FILES, script)
    assert (done.returncode, done.stdout) == (0, "lab 14: no issues\nlab 15: no issues\n")
    mistakes = {
        "grading/labs/14_new/b_second/hidden.py": HIDDEN.replace("1", '"one"'),
        "labs/15_next/given.py": FILES["labs/13_old/given.py"],
        "grading/labs/13_old/note_examples.py": "def example(program):\n    return program\n",
        "labs/13_old/tours.py": "def step(run):\n    return run\n",
    }
    done = run(tmp_path, mistakes, script)
    assert done.returncode == 1
    assert 'grading/labs/14_new/b_second/hidden.py:3: error: Argument 1 to "Ping"' in done.stdout
    assert "labs/15_next/given.py:1: error: Function is missing a type annotation" in done.stdout
    assert "labs/13_old/tours.py:1: error: Function is missing a type annotation" in done.stdout
    assert (
        "grading/labs/13_old/note_examples.py:1: error: Function is missing a type annotation" in done.stdout
    )
    assert "1 file would be reformatted" in done.stdout
    done = run(tmp_path, {}, script, "99")
    assert (done.returncode, done.stderr[:18]) == (2, "There is no lab 99")


@pytest.mark.slow
def test_the_skeleton_of_a_new_lab_passes_every_lint(tmp_path):
    list(write_skeleton("24_my_lab", tmp_path))
    for command in ([str(ROOT / ".ci" / "lint_labs.py")], ["-m", "ruff", "check"]):
        done = run(tmp_path, {}, *command)
        assert done.returncode == 0, done.stdout


@pytest.mark.parametrize("name", ["labs/{}_lab/checks.py", "grading/labs/{}_lab/a_part/hidden.py"])
def test_the_lint_exceptions_of_older_labs_do_not_apply_to_new_ones(tmp_path, name):
    files = {name.format(id): f"TEXT = {'long ' * 30!r}\n" for id in ("09", "13", "14", "20")}
    done = run(tmp_path, files, "-m", "ruff", "check", "--output-format=concise")
    reported = [line.partition(":")[0] for line in done.stdout.splitlines() if "E501" in line]
    assert reported == [name.format("14"), name.format("20")]


@pytest.mark.slow
def test_the_packages_of_a_lab_are_type_checked(tmp_path):
    files = {f"labs/14_new/{package}/__init__.py": "" for package in ("checks", "support")}
    files |= {"labs/14_new/given.py": GIVEN, "labs/14_new/checks/driver.py": HIDDEN}
    files["labs/14_new/support/chart.py"] = "from checks.driver import FIRST\n\nLABEL: str = FIRST.number\n"
    done = run(tmp_path, files, str(ROOT / ".ci" / "lint_labs.py"))
    assert "labs/14_new/support/chart.py:3: error: Incompatible types" in done.stdout
    assert "Found 1 error" in done.stdout
