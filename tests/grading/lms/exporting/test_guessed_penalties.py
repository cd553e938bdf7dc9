"""A grade whose late penalty would be a guess is left out of an export, until the instructor settles it."""

import csv
import json
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from grading.classroom.adjusting.policy import Policy
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.configuration.settings import ASSUMED_UTC
from grading.classroom.results import students_of
from grading.content.course import open_lab
from labkit.course.files.cell_digests import HISTORY_FILE, cell_digest
from tests.testkit.instructor import LAB, SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.tiny import ADD

DUE = datetime(2027, 2, 1, 12, tzinfo=UTC)
DAY, HOUR = timedelta(days=1), timedelta(hours=1)
MARKED_LATE = {"service": "canvas", "marked_late": True}
FILE = {"time_source": "file"}


def record(submitted, origin=(), lab="01", score=10, **more):
    result = {"student": "ada", "assignment": f"{lab}_lab", "score": score, "max_score": 10, "flags": []}
    timestamp = submitted.isoformat() if submitted else None
    return result | {"timestamp": timestamp, "questions": {"1.1": {}}, "origin": dict(origin)} | more


def applied(*records, due=DUE, slip_days=0, **entries):
    """Return the last record, after applying the policy to all of them."""
    labs = (("01", {"due": due, **entries}), ("02", {"due": DUE + 7 * DAY}))
    policy = Policy(
        Settings(labs=labs, late_policy=LatePolicy(10, slip_days=slip_days)), students_of(records)
    )
    return [policy.apply(one) for one in records][-1]


@pytest.mark.parametrize(
    ("submission", "due", "cause"),
    [
        (record(None), DUE, "time is unknown"),
        (record(None, MARKED_LATE), DUE, "gives no time"),
        (record(None, has_unreadable_time=True), DUE, "cannot be read"),
        (record(DUE - DAY, MARKED_LATE), DUE, "is the times file current?"),
        (record(DUE + HOUR), DUE.replace(tzinfo=ASSUMED_UTC), "set timezone"),
        (record(DUE + 365 * DAY), DUE, "check both years"),
        (record(DUE + HOUR, {"due": "2 days"}), DUE, "add the extension"),
        (record(DUE.replace(hour=23, minute=59, second=59, microsecond=999999)), DUE, "only the day"),
        (record(DUE + HOUR, FILE), DUE, "last saved after the due date"),
        (record(DUE + HOUR, FILE | {"changed_after": (DUE - HOUR).isoformat()}), DUE, "last saved after"),
    ],
)
def test_a_guess_names_its_cause_and_an_adjustment_settles_it(submission, due, cause):
    (guess,) = applied(submission, due=due)["penalty_guesses"]
    assert cause in guess
    assert "penalty_guesses" not in applied(submission, due=due, adjustments={"ada": {"points": 0}})
    assert "penalty_guesses" not in applied(submission | {"score": 0}, due=due)


@pytest.mark.parametrize(
    ("submission", "due", "penalty"),
    [
        (record(None), None, 0),
        (record(None, MARKED_LATE), None, 0),
        (record(None, {"service": "canvas"}), DUE, 0),
        (record(None, {"service": "canvas"}, has_unreadable_time=True), DUE, 0),
        (record(DUE - DAY, MARKED_LATE | {"due": (DUE - 2 * DAY).isoformat()}), DUE, 0),
        (record(DUE - DAY), DUE.replace(tzinfo=ASSUMED_UTC), 0),
        (record(DUE + HOUR, has_assumed_zone=True), DUE.replace(tzinfo=ASSUMED_UTC), 1),
        (record(DUE + HOUR, {"service": "canvas"}), DUE, 1),
        (record(DUE, FILE), DUE, 0),
        (record(DUE + HOUR, FILE | {"changed_after": DUE.isoformat()}), DUE, 1),
    ],
)
def test_a_known_penalty_is_no_guess(submission, due, penalty):
    result = applied(submission, due=due)
    assert (result["penalty"], "penalty_guesses" in result) == (penalty, False)


@pytest.mark.parametrize(("slip_days", "is_guess"), [(2, True), (3, False)])
def test_slip_days_carry_a_guess_into_a_later_lab_only_if_they_may_run_out(slip_days, is_guess):
    first, second = record(DUE + HOUR, FILE), record(DUE + 9 * DAY, lab="02")
    assert "penalty_guesses" not in applied(first, slip_days=slip_days)
    assert ("penalty_guesses" in applied(first, second, slip_days=slip_days)) == is_guess


# -- Home directories, with real file times --------------------------------------------------------


def save(student, text):
    time.sleep(0.02)  # a file's time may lag behind the clock
    write_files(f"home/{student}/course", {".labkit/lock": "", f"labs/{LAB}/{LAB}.ipynb": text})


def reach_the_deadline():
    due = datetime.now(UTC).isoformat()
    Path("course.toml").write_text(f"[late]\npercent_per_day = 50\n[labs.90]\ndue = {due}\n")


def collect(instructor, *options):
    instructor.run("collect", "home", "--homes", *options)


def exported(instructor, status=0):
    instructor.grade()
    instructor.run("export", "nbgrader", "grades", "--to", "out.csv", status=status)
    return {row["student_id"]: float(row["score"]) for row in csv.DictReader(lines("out.csv"))}


@pytest.mark.slow
def test_work_that_differs_from_a_collection_at_the_deadline_is_late(instructor):
    solved = instructor.notebook(**SOLVED)
    save("ada", solved)
    save("ben", instructor.notebook(ex1=ADD))
    collect(instructor)
    reach_the_deadline()
    collect(instructor)  # finds nothing new
    save("ada", solved + "\n")
    save("ben", solved)
    save("cem", solved)  # had no home directory at the deadline
    for _ in range(2):
        collect(instructor)
        assert exported(instructor) == {"ada": 6, "ben": 3, "cem": 3}
        save("ben", solved + "\n")


@pytest.mark.slow
@pytest.mark.parametrize(("delay", "score"), [(-HOUR, 6), (HOUR, 3)])
def test_without_such_a_collection_the_times_file_settles_a_late_file_time(instructor, delay, score):
    solved = instructor.notebook(**SOLVED)
    save("ada", solved)
    save("ben", instructor.notebook(ex1=ADD))
    collect(instructor)
    reach_the_deadline()
    save("ben", solved)
    collect(instructor)
    assert exported(instructor, status=1) == {"ada": 6}

    save("ben", solved + "\n")
    Path("times.csv").write_text(f"Name,Time\nben,{(datetime.now(UTC) + delay).isoformat()}")
    for options in (("--times", "times.csv"), ()):
        collect(instructor, *options)
        assert exported(instructor) == {"ada": 6, "ben": score}


@pytest.mark.slow
def test_an_update_after_the_deadline_is_not_new_work(instructor):
    current = json.loads(instructor.notebook(**SOLVED))
    (setup, *_) = (cell for cell in current["cells"] if cell["id"].startswith("setup"))
    old_setup = "".join(setup["source"]) + "\nimport math"
    history_file = open_lab("90", instructor.lab.lab.root).lab.folder / HISTORY_FILE
    digest = cell_digest("".join(setup["source"]))
    history = history_file.read_text()
    assert f'"{digest}"' in history
    history_file.write_text(history.replace(f'"{digest}"', f'"{cell_digest(old_setup)} {digest}"'))

    def version(setup_source, imports):
        cells = [cell | {"source": setup_source} if cell is setup else cell for cell in current["cells"]]
        own = {"id": "own", "cell_type": "code", "metadata": {}, "source": f"{imports}\nLIMIT = 3"}
        return json.dumps(current | {"cells": [*cells, own]})

    save("ada", version(old_setup, "from labkit import dice\nif False: import scorecard"))
    reach_the_deadline()
    collect(instructor)
    imports = "from labkit import seeded_random as dice\nif False: import support.scorecard as scorecard"
    save("ada", version(setup["source"], imports))
    collect(instructor)
    assert exported(instructor) == {"ada": 6}


@pytest.mark.slow
def test_new_answers_with_an_old_times_file_are_left_out(instructor):
    write_files(".", {"course.toml": "[late]\npercent_per_day = 50\n[labs.90]\ndue = 2027-02-01T23:59:00Z"})
    Path("times.csv").write_text("Name,Time\nada,2027-02-01T10:00Z")
    for answers in ({"ex1": ADD}, SOLVED, SOLVED):
        instructor.run(
            "collect",
            write_files("in", {"ada.ipynb": instructor.notebook(**answers)}),
            "--times",
            "times.csv",
        )
    assert exported(instructor, status=1) == {}
    Path("times.csv").write_text("Name,Time\nada,2027-02-02T10:00Z")
    instructor.run("collect", "in", "--times", "times.csv")
    assert exported(instructor) == {"ada": 3}
