"""The grader says what to install in an environment that has only the students' packages."""

import subprocess
import sys

import pytest

from tests.testkit.course_files import ROOT

pytestmark = pytest.mark.slow


def help_without(module: str) -> subprocess.CompletedProcess[str]:
    code = f"import sys, grading; sys.modules[{module!r}] = None; sys.exit(grading.command())"
    command = [sys.executable, "-c", code, "--help"]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)


def test_a_missing_dependency_gets_one_line() -> None:
    done = help_without("tqdm")
    assert done.returncode == 1
    assert done.stderr == "The grader needs tqdm; see docs/grading.md. In a clone, run: make .venv/dev\n"


def test_a_missing_module_of_the_grader_keeps_its_traceback() -> None:
    assert "Traceback" in help_without("grading.oral.command").stderr
