"""Settings and fixtures for the tests that collect an LMS download."""

from pathlib import Path

import pytest

from tests.testkit.instructor import SOLVED, write_files, write_zip

SETTINGS = """
[grading]
timezone = "Europe/Berlin"
[late]
percent_per_day = 50
[labs.90]
due = 2027-02-01T23:59:00
"""
METADATA = """---
submission_301:
  :submitters:
  - :name: Zoë Müller
    :sid: 0123
    :email: Zoe@example.edu
  - :name: Ann Lee
    :sid:
    :email: ann@example.edu
  :created_at: 2027-02-01 22:58:00.123456000 Z
  :score: 0.0
submission_302:
  :submitters:
  - :name: Bo
    :email: bo@example.edu
  :created_at: 2027-02-01 15:30:00.000000000 -08:00
"""


@pytest.fixture(params=[write_zip, write_files], ids=["zip", "folder"])
def download(request):
    return lambda files: request.param("download", files)


@pytest.fixture
def full(instructor):
    Path("course.toml").write_text(SETTINGS)
    return instructor.notebook(**SOLVED)


def graded(instructor):
    instructor.grade()
    return instructor.scores()
