"""Real nbgrader, set up as docs/grading.md says, grades a lab from a handout."""

import csv
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.content.course import ROOT, open_lab
from tests.testkit.instructor import lines, write_files
from tests.testkit.sample_class import save, with_answers

NBGRADER = shutil.which("nbgrader")


@pytest.mark.slow
@pytest.mark.skipif(NBGRADER is None, reason="needs nbgrader")
def test_an_untouched_notebook_gets_no_points_and_a_solved_one_gets_all(tmp_path):
    lab = open_lab("01")
    assert main(["handout", str(tmp_path / "handout"), "--labs", "01"]) == 0
    course = tmp_path / "course"
    shutil.copytree(tmp_path / "handout" / "labs" / lab.name, course / "source" / lab.name)
    (config,) = re.findall(
        r"```python\n(c\.ClearSolutions.*?)```", (ROOT / "docs/grading.md").read_text(), re.S
    )
    kernel = {
        "argv": [sys.executable, "-m", "ipykernel_launcher", "-f", "{connection_file}"],
        "display_name": "P",
    }
    write_files(
        course, {"nbgrader_config.py": config, "jupyter/kernels/python3/kernel.json": json.dumps(kernel)}
    )
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST")} | {
        "PATH": f"{Path(NBGRADER).parent}:{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "JUPYTER_PATH": str(course / "jupyter"),
        "LABKIT_CLUSTER": "subprocess",
    }

    def nbgrader(*arguments):
        done = subprocess.run(
            [NBGRADER, *arguments], cwd=course, env=environment, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stderr

    nbgrader("generate_assignment", lab.name)
    shutil.copytree(course / "release", course / "submitted" / "untouched")
    save(with_answers(lab, lambda cell: cell.solved), course / "submitted" / "solved" / lab.name)
    nbgrader("autograde", lab.name)
    nbgrader("export")
    rows = csv.DictReader(lines(course / "grades.csv"))
    points = sum(lab.points.values())
    assert {row["student_id"]: (float(row["score"]), float(row["max_score"])) for row in rows} == {
        "untouched": (0, points),
        "solved": (points, points),
    }
