"""``grade --nbval``: also run the submission in a real Jupyter kernel, without a sandbox.

The kernel's results never affect the score. A submission is flagged for review if the kernel and the grader
disagree about a public check.
"""

from __future__ import annotations

import csv
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from grading.classroom.configuration.weights import Weights
from grading.classroom.reading.submissions import Submission
from grading.classroom.records.record import QuestionResult
from grading.content.course import CourseLab

CELL_TIMEOUT_S = 30
WHOLE_TIMEOUT_S = 1800
OUTPUT_CHARS_SHOWN = 300


def run_nbval(
    submission: Submission,
    lab: CourseLab,
    questions: dict[str, QuestionResult],
    out: Path,
    weights: Weights | None = None,
) -> list[str]:
    """Run the notebooks with nbval. Return a flag for each question on which nbval and the grader differ."""
    out = out.resolve()
    table = out / "nbval" / f"{submission.student}-{submission.assignment}.csv"
    table.parent.mkdir(parents=True, exist_ok=True)
    table.unlink(missing_ok=True)
    junit_file = table.with_suffix(".xml")
    settings = table.with_suffix(".toml")
    settings.write_text(_settings_text(weights or Weights()), encoding="utf-8")

    notebooks = [notebook.path.resolve() for notebook in submission.notebooks]
    command = [
        *(sys.executable, "-m", "pytest", "-q", "-p", "grading.nbval.plugin", "--nbval-lax"),
        *("--noconftest", "-p", "no:cacheprovider", "--rootdir", str(out), "-c", "/dev/null"),
        *("--nbval-cell-timeout", str(CELL_TIMEOUT_S), "--points-csv", str(table)),
        *("--junitxml", str(junit_file), f"--lab-settings={settings}"),
        *("--course", str(lab.lab.root.resolve()), *map(str, notebooks)),
    ]
    try:
        process = subprocess.run(
            command,
            cwd=Path(__file__).resolve().parents[3],
            env=os.environ | {"TMPDIR": tempfile.gettempdir()},  # the run's scratch folder, deleted after it
            capture_output=True,
            timeout=WHOLE_TIMEOUT_S,
        )
    except subprocess.TimeoutExpired:
        return [f"nbval did not finish within {WHOLE_TIMEOUT_S} s"]
    finally:
        settings.unlink(missing_ok=True)

    if not table.exists():
        output = (process.stdout + process.stderr).decode(errors="replace")
        return [f"nbval did not run: {output[-OUTPUT_CHARS_SHOWN:]}"]
    with table.open(encoding="utf-8", newline="") as file:
        passed = {row["question"]: row["outcome"] == "passed" for row in csv.DictReader(file)}
    return list(_differences(passed, questions, _failing_prerequisites(junit_file)))


def _settings_text(weights: Weights) -> str:
    """Return a ``course.toml`` with only these weights. The class's file may be on another machine."""
    points = [f'"{question}" = {value}' for question, value in weights.points.items()]
    return "\n".join(["[course]", f"optional = {list(weights.optional)}", "[points]", *points])


def _failing_prerequisites(junit_file: Path) -> dict[str, str]:
    """Read from a JUnit file which failing exercises each question uses."""
    prerequisites = {}
    for case in ElementTree.parse(junit_file).iter("testcase"):
        for element in case.findall("properties/property[@name='uses_failing']"):
            question = case.attrib["name"].removeprefix("check ")
            prerequisites[question] = element.attrib["value"]
    return prerequisites


def _differences(
    passed_in_kernel: dict[str, bool],
    questions: dict[str, QuestionResult],
    failing_prerequisites: dict[str, str],
) -> Iterator[str]:
    for question, result in questions.items():
        public_checks = [check for check in result["checks"] if check["public"]]
        if not public_checks or question not in passed_in_kernel:
            continue
        passed_in_grader = all(check["status"] == "passed" for check in public_checks)
        if passed_in_kernel[question] == passed_in_grader:
            continue

        if passed_in_grader:
            flag = f"{question} does not pass in the notebook, but passes in the grader"
        else:
            flag = f"{question} passes in the notebook, but does not pass in the grader"
        if question in failing_prerequisites:
            flag += f"; in the notebook it uses {failing_prerequisites[question]}, which also failed"
        yield flag
