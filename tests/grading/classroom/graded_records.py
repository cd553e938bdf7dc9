"""Grade submissions to lab 90, and read the records."""

import json
import os
from pathlib import Path
from typing import Any

import psutil
import pytest

from grading.__main__ import main
from grading.content.course import CourseLab
from tests.testkit.tiny import copy_course

FULL = {"90.1": 3.0, "90.2": 1.0, "90.E": 2.0}


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    return copy_course(tmp_path)


def grade(lab: CourseLab, folder: Path, *options: str, status: int = 0) -> dict[str, Any]:
    """Grade everything under `folder`, in plain processes by default. Return the records by student."""
    out = folder / "out"
    course = ["--root", str(lab.lab.root)]
    assert main([*course, "grade", str(folder), "--out", str(out), "--host", "process", *options]) == status
    return {record["student"]: record for record in json.loads((out / "grades.json").read_text())}


def points(record: dict[str, Any]) -> dict[str, float]:
    return {question: about["points"] for question, about in record["questions"].items()}


def what(record: dict[str, Any], question: str) -> str:
    return " ".join(check["what"] for check in record["questions"][question]["checks"])


OURS = f"LABKIT_SUBMISSION_OF_{os.getpid()}"


def still_running() -> list[str]:
    """Processes of this test's submissions that are alive."""
    processes = psutil.process_iter(["environ"], ad_value={})
    return [str(process) for process in processes if OURS in process.info["environ"]]
