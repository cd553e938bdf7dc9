"""No example or message about a due date moves the deadline out of the course's time zone."""

import re
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from grading.classroom.configuration.settings import read_settings
from grading.content.course import ROOT
from grading.teaching.class_folder import default_settings
from labkit.support.errors import CourseError

TIME = r"\d{4}-\d\d-\d\dT[\d:+Z-]*[\dZ]"
DEADLINE = datetime(2027, 2, 1, 23, 59, tzinfo=ZoneInfo("America/Chicago"))


def due(text, folder):
    file = Path(folder, "course.toml")
    file.write_text(f'[grading]\ntimezone = "America/Chicago"\n[labs.01]\ndue = {text}\n')
    return read_settings(ROOT, file=file).due("01")


def test_the_examples_are_in_the_courses_zone(tmp_path):
    pages = [path.read_text(encoding="utf-8") for path in ROOT.glob("docs/*.md")]
    examples = re.findall(rf"= ({TIME})", "\n".join([default_settings(), *pages]))
    assert len(examples) >= 3
    assert {due(example, tmp_path).tzinfo for example in examples} == {DEADLINE.tzinfo}


@pytest.mark.parametrize("mistake", ["2027-02-01T23:59", '"2027-02-01T23:59"', '"2027-02-01T23:59:00"'])
def test_following_an_errors_advice_gives_the_intended_deadline(mistake, tmp_path):
    with pytest.raises(CourseError) as error:
        due(mistake, tmp_path)
    assert due(re.findall(TIME, str(error.value))[-1], tmp_path) == DEADLINE


def test_an_offset_that_the_instructor_writes_counts(tmp_path):
    assert due("2027-02-01T23:59:00+01:00", tmp_path) == DEADLINE.replace(hour=16)
