"""Do what a new student does: install, run doctor and demo, copy the course, run lab 00 and check lab 01.

Usage: python .ci/student_path.py [ENVIRONMENT]

ENVIRONMENT is a virtual environment in which the course is already installed. Without it, one is created, and
the last steps install the grader and grade lab 01 without a sandbox, as on an instructor's laptop.
Clusters must be real processes, not recordings.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import venv
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[1]
IS_WINDOWS = sys.platform == "win32"
STEP_LIMIT_S = 900
RUN_LAB_00 = """
import sys, nbclient, nbformat
notebook = nbformat.read(sys.argv[1], as_version=4)
is_recorded = "type(cluster).__name__ == 'Recorded'"
notebook.cells.append(nbformat.v4.new_code_cell(f"assert not {is_recorded}"))
nbclient.execute(notebook, cwd=sys.argv[2], timeout=300)
"""
SOLVE_LAB_01 = """
import sys, nbformat
sys.path.append(sys.argv[2])  # last, so that labkit is the installed one
from grading.content.course import open_lab
from labkit.course.files.cells import exercise_of, kind_of
notebook, exercises = nbformat.read(sys.argv[1], as_version=4), open_lab("01").exercises
for cell in notebook.cells:
    if kind_of(cell.id) == "ex":
        cell.source = exercises[exercise_of(cell.id)].solved
nbformat.write(notebook, sys.argv[1])
"""


def follow(folder: Path, environment: Path | None) -> None:
    """Run every step in `folder`, and exit at the first one that fails."""
    programs = (environment or folder / "venv") / ("Scripts" if IS_WINDOWS else "bin")
    variables = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    variables |= {"JUPYTER_PREFER_ENV_PATH": "1", "BROWSER": "unused"}  # doctor expects a browser

    def step(title: str, program: str, *arguments: str | Path, status: int = 0) -> None:
        print(f"== {title}", flush=True)
        done = subprocess.run(
            [programs / program, *arguments], cwd=folder, env=variables, timeout=STEP_LIMIT_S
        )
        if done.returncode != status:
            sys.exit(f"FAILED: {title}: the exit status is {done.returncode}, not {status}")

    if environment is None:
        venv.create(programs.parent, with_pip=True, symlinks=not IS_WINDOWS)
        step("install", "python", "-m", "pip", "install", "--quiet", "-c", ROOT / "constraints.txt", ROOT)
    step("doctor", "labkit", "doctor")
    step("demo", "labkit", "demo")
    step("copy the course", "labkit", "lab", "my course", "--version")  # JupyterLab prints it and exits
    (lab_00,) = (folder / "my course" / "labs").glob("00_*/00_*.ipynb")
    step("run lab 00", "python", "-c", RUN_LAB_00, lab_00, lab_00.parent)
    (lab_01,) = (folder / "my course" / "labs").glob("01_*/01_*.ipynb")
    step("check lab 01 unsolved", "labkit", "check", lab_01, status=1)
    step("solve lab 01", "python", "-c", SOLVE_LAB_01, lab_01, ROOT)
    step("check lab 01 solved", "labkit", "check", lab_01)
    if environment is None:
        pip = ("python", "-m", "pip", "install", "--quiet", "-c", ROOT / "constraints.txt")
        step("install the grader", *pip, ROOT / "grading" / "package")
        step("hand in lab 01", "labkit", "hand-in", lab_01, "--to", folder / "download" / "ada.zip")
        step("collect lab 01", "labkit-grader", "collect", "download", "--lab", "01")
        host = "local" if IS_WINDOWS else "process"
        step("grade lab 01", "labkit-grader", "grade", "submitted", "--out", "grades", "--host", host)
        (record,) = json.loads((folder / "grades" / "grades.json").read_bytes())
        if record["score"] != record["max_score"]:
            sys.exit(f"FAILED: the reference solution earned {record['score']} of {record['max_score']}")


if __name__ == "__main__":
    with TemporaryDirectory(prefix="student-", ignore_cleanup_errors=True) as temporary:
        follow(Path(temporary), Path(sys.argv[1]).absolute() if sys.argv[1:] else None)
