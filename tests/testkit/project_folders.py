"""A copy of a project lab with a student's program in it, and a way to run Python there."""

import os
import shutil
import subprocess
import sys

from grading.authoring.programs import designs
from grading.content.course import ROOT


def program_of(lab, design="reference"):
    return designs(lab)[design].read_text(encoding="utf-8")


def student_folder(lab, course, program):
    """Copy the lab into the new folder `course`, save `program` in it, and return the lab's folder."""
    ignored = shutil.ignore_patterns("__pycache__", ".labkit")
    folder = shutil.copytree(lab.lab.folder, course / "labs" / lab.name, ignore=ignored)
    (folder / lab.project.file).write_text(program, encoding="utf-8")
    return folder


def python(folder, *arguments):
    """Use a separate process, because every lab has a module named `given`."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("LABKIT_")}
    return subprocess.run(
        [sys.executable, *arguments],
        cwd=folder,
        env=environment | {"PYTHONPATH": str(ROOT), "PYTHONUTF8": "1"},
        encoding="utf-8",
        capture_output=True,
        check=False,
        timeout=300,
    )
