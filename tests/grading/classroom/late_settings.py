"""A ``course.toml`` with due dates and a late policy."""

from pathlib import Path

POLICY = """
[grading]
timezone = "Europe/Berlin"
[late]
percent_per_day = 10
grace_minutes = 15
max_percent = 25
[labs.90]
due = 2027-02-01T23:59:00
scale = 10
"""


def settings(more=""):
    Path("course.toml").write_text(POLICY + more, encoding="utf-8")
