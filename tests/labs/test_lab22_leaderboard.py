"""The entries that lab 22a's leaderboard ships with."""

import runpy
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


@pytest.mark.slow
def test_the_recorded_entries_match_a_fresh_measurement():
    record = runpy.run_path(str(ROOT / "grading" / "labs" / "22_capstone" / "record.py"))
    recorded = (record["LAB"] / "recorded" / "leaderboard.jsonl").read_text(encoding="utf-8")
    advice = "run: python grading/labs/22_capstone/record.py leaderboard"
    assert record["leaderboard_lines"]() == recorded, advice
