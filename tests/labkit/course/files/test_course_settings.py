"""The kit reads the settings that a handout carries."""

import json

import pytest

from labkit.course.files.settings import SETTINGS_FILE, CourseSettings, read_course_settings
from labkit.support.errors import CourseError

STORED = {"title": "CS 425", "optional": {"05c_sloppy.ipynb": ["5.9", "5.10"]}, "points": {"5.1": 0}}


def course_with(folder, text):
    (folder / "labs").mkdir()
    (folder / SETTINGS_FILE).write_text(text)
    return folder


def test_a_course_without_settings_has_the_defaults(tmp_path):
    assert read_course_settings(tmp_path) == CourseSettings()


def test_keys_of_later_versions_are_ignored(tmp_path):
    settings = read_course_settings(course_with(tmp_path, json.dumps(STORED | {"later": 1})))
    assert settings == CourseSettings(**STORED)
    assert settings.optional_questions == {"5.9", "5.10"}


WRONG = [{"title": 1}, {"optional": ["05c"]}, {"optional": {"05c": "5.9"}}, {"points": {"5.1": "2"}}]


@pytest.mark.parametrize("text", ["", "[]", "{}", *(json.dumps(STORED | wrong) for wrong in WRONG)])
def test_a_damaged_file_is_named(tmp_path, text):
    with pytest.raises(CourseError, match=r"settings\.json is damaged"):
        read_course_settings(course_with(tmp_path, text))
