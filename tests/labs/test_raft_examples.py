"""The recorded runs that lab 09 shows before its exercises match the reference solution."""

import json
import runpy
from pathlib import Path

import pytest

pytestmark = pytest.mark.lab("09")

RECORD = Path(__file__).resolve().parents[2] / "grading" / "labs" / "09_raft" / "record.py"


@pytest.mark.slow
def test_the_recordings_are_up_to_date() -> None:
    script = runpy.run_path(str(RECORD))
    current = json.loads(json.dumps(script["recordings"]()))
    stored = json.loads(script["PATH"].read_text(encoding="utf-8"))
    assert current == stored, "run python grading/labs/09_raft/record.py"
