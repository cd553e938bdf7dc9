"""Late penalties, extensions and adjustments."""

import random
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from grading.classroom.reading.timestamps import CLOCKS, DATES, parse_time
from tests.grading.classroom.late_settings import settings
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401
from tests.testkit.tiny import ADD


@pytest.mark.slow
def test_the_penalty_grows_with_each_started_day_up_to_the_cap(instructor):
    settings()
    expected = {
        "2027-02-01 23:59:00": 60,
        "2027-02-02 00:14:00": 60,
        "2027-02-02 00:14:01": 54,
        "2027-02-01 23:15:00 UTC": 54,
        "2027-02-02 23:59:00": 54,
        "2027-02-02 23:59:01": 48,
        "2027-03-01 12:00:00": 45,
    }
    for time in expected:
        instructor.submit(time, time, **SOLVED)
    assert "54 of 60 (1 day late: -6)" in instructor.grade()
    assert instructor.scores() == expected


@pytest.mark.slow
def test_extensions_and_adjustments_need_no_regrade_and_survive_one(instructor):
    settings()
    for student in ("Zoë Müller", "bob", "eve"):
        instructor.submit(student, "2027-02-03 12:00", ex1=ADD)
    instructor.grade()
    settings("""
        [labs.90.extensions]
        "muller, zoe" = 2027-02-03
        "someone else" = 2027-02-03
        [labs.90.adjustments]
        bob = { points = 2.5, comment = "Appeal accepted." }
        eve = { points = -99 }
    """)
    assert "course.toml has changed" in instructor.run("export", "nbgrader", "grades", "--to", "x", status=2)
    printed = instructor.grade()
    assert "0 graded, 3 unchanged" in printed
    assert "'someone else' in [labs.90.extensions] matches no student" in printed
    assert instructor.scores() == {"Zoë Müller": 30, "bob": 26.5, "eve": 0}
    instructor.submit("bob", "2027-02-03 12:00", **SOLVED)
    instructor.grade("--force")
    table = instructor.table()
    columns = ("raw_score", "late_submission_penalty", "score", "adjustment", "comment")
    assert [table["bob"][name] for name in columns] == ["62.5", "12.0", "50.5", "2.5", "Appeal accepted."]
    assert table["Zoë Müller"]["duedate"] == "2027-02-03T23:59:59.999999+01:00"


def test_an_entry_that_fits_two_students_is_refused_before_grading(instructor):
    settings('[labs.90.adjustments]\n"lee ann" = { points = 1 }')
    instructor.submit("Ann Lee")
    instructor.submit("ann.lee")
    assert "could be Ann Lee or ann.lee" in instructor.grade(status=2)
    assert not Path("grades/grades.jsonl").exists()


@pytest.mark.parametrize(
    ("time", "flag"),
    [
        ("", "the submission time is unknown"),
        ("03/02/2027 12:00", "with the day or with the month, so no late penalty was applied; write it as"),
        ("2/13/27 20:15", "which has a two-digit year"),
        ("0001-01-01 00:00:00 CET", "which is not a time"),
        ("2027-02-01 12:00 IST", "which has the unknown time zone IST"),
    ],
)
def test_an_uncertain_submission_time_is_flagged_once(instructor, time, flag):
    settings()
    instructor.submit("ada", time, **SOLVED)
    instructor.grade()
    (found,) = instructor.records()["ada"]["flags"]
    assert flag in found
    assert instructor.scores() == {"ada": 60}


def test_parsing_a_time_without_any_zone_gives_a_warning():
    assert "names no time zone" in parse_time("2027-02-01 12:00")[1]


def test_every_supported_time_format_round_trips():
    generator, zone = random.Random(1), ZoneInfo("America/Chicago")
    for _ in range(100):
        when = datetime(2027, 4, 1, tzinfo=zone) + timedelta(hours=generator.randrange(4000))
        text = when.strftime(f"{generator.choice(DATES)}, {generator.choice(CLOCKS)}")
        assert parse_time(text, zone) == (when.astimezone(UTC), ""), text


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[late]\npercent = 10", "did you mean"),
        ("[late]\npercent_per_day = 110", "cannot be more than 100"),
        ('[late]\npercent_per_day = "10%"', "must be a number"),
        ('[grading]\nlate = "zero"\n[late]\npercent_per_day = 10', "remove the key late"),
        ('[grading]\nlate = "10% a day"', "a [late] table"),
        ('[grading]\ntimezone = "Berlin"', "a name such as"),
        ('[labs.90.extensions]\nada = "Friday"', "'ada' in [labs.90.extensions] is 'Friday'"),
        ("[labs.90.adjustments]\nada = 2", "must be a table"),
        ('[labs.90.adjustments]\nada = { points = "2" }', "must be a number"),
    ],
)
def test_a_mistake_in_the_policy_is_named(instructor, text, said):
    write_files(".", {"course.toml": text})
    assert said in instructor.grade(status=2)
