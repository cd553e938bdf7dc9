"""``init`` with a clone's grader sets up the class folder, and keeps what a class already depends on."""

import stat
from pathlib import Path

import pytest

from grading.classroom.configuration.settings import read_settings
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401

SHARED = '[grading]\nsecret = ".labkit/course-secret"\n'


@pytest.fixture
def clone(instructor):
    return write_files(instructor.lab.lab.root, {"grading/course.toml": SHARED})


def test_an_empty_folder_gets_its_own_settings_and_secret(instructor, clone):
    instructor.run("init")
    assert sorted(path.name for path in Path().iterdir()) == ["course-secret", "course.toml"]
    assert not (clone / ".labkit/course-secret").exists()
    assert read_settings(clone).secret == Path("course-secret").read_bytes().strip()


def test_a_class_that_used_the_clones_secret_keeps_its_seeds_and_due_dates(instructor, clone):
    policy = "[late]\npercent_per_day = 50\n[labs.90]\ndue = 2027-02-01T23:59:00Z"
    write_files(clone, {"grading/course.toml": SHARED + policy, ".labkit/course-secret": "hush\n"})
    instructor.submit("ada", "2027-02-02 12:00 UTC", **SOLVED)
    instructor.grade()
    printed = instructor.run("init")
    assert "It has the settings of" in printed
    assert "It is a copy of" in printed
    assert "0 graded, 1 unchanged" in instructor.grade()
    assert instructor.scores() == {"ada": 3}
    assert stat.S_IMODE(Path("course-secret").stat().st_mode) == 0o600
    assert (clone / ".labkit/course-secret").read_text() == "hush\n"


@pytest.mark.parametrize("options", [[], ["--settings", "course.toml"]])
def test_a_new_class_gets_a_new_secret_but_never_loses_one(instructor, clone, options):
    write_files(clone, {".labkit/course-secret": "hush\n"})
    instructor.run("init", *options)
    secret = read_settings(clone).secret
    assert len(secret) == 64
    assert "was kept" in instructor.run("init", *options)
    assert read_settings(clone).secret == secret


def test_the_grades_of_another_class_below_do_not_bring_the_clones_secret(instructor, clone):
    write_files(clone, {".labkit/course-secret": "hush\n"})
    write_files("last-year", {"course.toml": "", "grades/grades.jsonl": ""})
    instructor.run("init")
    assert len(read_settings(clone).secret) == 64


def test_the_clone_itself_can_still_be_the_class_folder(instructor, clone, monkeypatch):
    monkeypatch.chdir(clone)
    instructor.run("init")
    assert read_settings(clone).secret_file == clone / ".labkit/course-secret"
    assert not Path("course.toml").exists()
