"""Later work in a home directory never lowers an on-time grade. An upload counts, with a flag if it does."""

import csv
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest

from grading.classroom.adjusting.policy import Policy
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.results import students_of, submission_folder
from tests.testkit.instructor import FORGETFUL, LAB, SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.tiny import ADD

DUE = datetime(2027, 2, 1, 12, tzinfo=UTC)
DAY = timedelta(days=1)
DUE_DAYS = {"01": 0, "02": 7}


def submission(lab, *versions, is_from_home=True):
    """Return a lab's record. Each version is (days after the due date, score)."""
    due = DUE + DUE_DAYS[lab] * DAY
    records = []
    for position, (days, score) in enumerate(versions):
        time = (due + days * DAY).isoformat()
        record = {"student": "ada", "assignment": f"{lab}_lab", "score": score, "max_score": 10, "flags": []}
        record |= {"timestamp": time, "questions": {"1.1": {}}, "files_digest": "", "backup": str(position)}
        record["version"] = {"position": position, "saved": time, "is_from_home": is_from_home}
        if is_from_home:
            record["origin"] = {"time_source": "file", "changed_after": due.isoformat()}
        records.append(record)
    return records[-1] | {"other_versions": records[:-1]}


def applied(*records, slip_days=0):
    labs = tuple((lab, {"due": DUE + days * DAY}) for lab, days in DUE_DAYS.items())
    policy = Policy(
        Settings(labs=labs, late_policy=LatePolicy(10, slip_days=slip_days)), students_of(records)
    )
    for record in records:
        policy.register(record)
    results = [policy.apply(record) for record in records]
    assert [policy.apply(result) for result in results] == results
    assert not any("penalty_guesses" in result for result in results)
    return results


def outcomes(*records, slip_days=0):
    """Return each lab's (final score, slip days used)."""
    results = applied(*records, slip_days=slip_days)
    return [(result["score"] - result["penalty"], result.get("slip_days", 0)) for result in results]


@pytest.mark.parametrize(
    ("versions", "slip_days", "expected"),
    [
        ([(0, 10), (1, 10)], 0, (10, 0)),
        ([(0, 10), (1, 10)], 3, (10, 0)),
        ([(0, 10), (1, 0)], 3, (10, 0)),
        ([(0, 9), (1, 10)], 0, (9, 0)),
        ([(0, 9), (1, 10)], 3, (10, 1)),
        ([(0, 5), (1, 10), (2, 10), (3, 0)], 0, (9, 0)),
        ([(0, 5), (1, 10), (2, 10), (3, 0)], 3, (10, 1)),
        ([(-2, 10), (-1, 5), (6, 10)], 0, (5, 0)),
        ([(1, 10), (2, 10)], 0, (9, 0)),
    ],
)
def test_late_work_counts_only_if_it_earns_more(versions, slip_days, expected):
    assert outcomes(submission("01", *versions), slip_days=slip_days) == [expected]


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ([(0, 5), (2, 10)], [(0, 10)], [(10, 2), (10, 0)]),
        ([(0, 9), (2, 10)], [(2, 10)], [(9, 0), (10, 2)]),
        ([(0, 5), (2, 10)], [(0, 0), (2, 10)], [(8, 0), (10, 2)]),
        ([(0, 5), (2, 10)], [(1, 10)], [(9, 1), (10, 1)]),
        ([(0, 5), (10, 10)], [(0, 5), (2, 10)], [(5, 0), (10, 2)]),
        ([(0, 5), (2, 10)], [(0, 5), (2, 10)], [(10, 2), (8, 0)]),
        ([(10, 10)], [(2, 10)], [(0, 0), (10, 2)]),
        ([(12, 10)], [(6, 10)], [(0, 0), (6, 2)]),
        ([(2, 10)], [(2, 10)], [(10, 2), (8, 0)]),
    ],
)
def test_late_work_takes_no_slip_days_from_another_lab(first, second, expected):
    assert outcomes(submission("01", *first), submission("02", *second), slip_days=2) == expected


@pytest.mark.parametrize(
    ("late_score", "slip_days", "is_named"), [(10, 2, True), (10, 4, False), (5, 2, False)]
)
def test_the_note_names_a_later_lab_that_needs_the_slip_days(late_score, slip_days, is_named):
    first, _ = applied(
        submission("01", (0, 5), (2, late_score)), submission("02", (2, 10)), slip_days=slip_days
    )
    assert first["version_note"].endswith("; slip days went to lab 02 instead") == is_named


def test_an_upload_counts_and_spends_slip_days_even_if_it_earns_less():
    assert outcomes(submission("01", (0, 10), (2, 5), is_from_home=False), slip_days=1) == [(4.5, 1)]


class Hub:
    """Home directories, with a clock that the test sets in days after the due date."""

    def __init__(self, instructor, monkeypatch):
        self.instructor, self._saved = instructor, {}
        monkeypatch.setattr("grading.lms.downloads.homes._changed", lambda path: self._saved[path.parts[-5]])
        self._clock = SimpleNamespace(now=datetime.now, fromisoformat=datetime.fromisoformat)
        monkeypatch.setattr("grading.lms.collecting.home_log.datetime", self._clock)
        self.configure()

    def configure(self, more="", due=DUE):
        late = '[grading]\ntimezone = "UTC"\n[late]\npercent_per_day = 10\n'
        Path("course.toml").write_text(f"{late}[labs.90]\ndue = {due.isoformat()}\n{more}")

    def save(self, student, days, **answers):
        self._saved[student] = DUE + days * DAY
        files = {".labkit/lock": "", f"labs/{LAB}/{LAB}.ipynb": self.instructor.notebook(**answers)}
        write_files(f"home/{student}/course", files)

    def collect(self, days, *options):
        self._clock.now = lambda _zone: DUE + days * DAY
        return self.instructor.run("collect", "home", "--homes", *options)

    def exported(self, *options, status=0):
        self.instructor.grade(*options)
        self.instructor.run("export", "nbgrader", "grades", "--to", "out.csv", status=status)
        return {row["student_id"]: float(row["score"]) for row in csv.DictReader(lines("out.csv"))}


@pytest.fixture
def hub(instructor, monkeypatch):
    return Hub(instructor, monkeypatch)


PRINTING = SOLVED | {"ex1": ADD + "\nprint('hello')"}


@pytest.mark.slow
@pytest.mark.parametrize("is_graded_in_between", [True, False])
def test_every_output_has_the_version_that_counts(hub, instructor, is_graded_in_between):
    for student, answers in (("ada", SOLVED), ("ben", SOLVED), ("cem", {"ex1": ADD})):
        hub.save(student, -1, **answers)
    hub.collect(0)
    if is_graded_in_between:
        assert hub.exported() == {"ada": 6, "ben": 6, "cem": 3}
    for student, answers in (("ada", PRINTING), ("ben", {"ex1": FORGETFUL}), ("cem", SOLVED)):
        hub.save(student, 1, **answers)
    assert "ben will be flagged if this version counts" in hub.collect(1.5)
    assert hub.exported() == instructor.scores() == {"ada": 6, "ben": 6, "cem": 5.4}
    assert not any(record["flags"] for record in instructor.records().values())

    history = lines("grades/grades.jsonl")
    assert "0 graded, 3 unchanged." in instructor.grade()
    assert lines("grades/grades.jsonl") == history
    if is_graded_in_between:
        assert f"cem/{LAB}: 3 -> 5.4 (another version counts)" in instructor.run("diff", "grades")
        assert "Points changed in 1 of 3" in instructor.run("diff", "grades")

    instructor.run("overview", "grades")
    note = "the on-time version of 2027-01-31 12:00 UTC counts; the late version of 2027-02-02 12:00 UTC"
    for name in ("summary.csv", "overview.html", "overview_pages/ada.html"):
        assert f"{note} would earn 5.4 after its penalty" in Path("grades", name).read_text()
    assert "hello" not in Path("grades/overview_pages/ada.html").read_text()
    folder = submission_folder(Path("grades"), instructor.records()["ada"])
    assert "hello" not in (folder / f"{LAB}.ipynb").read_text()

    hub.save("cem", 2, ex1=FORGETFUL)
    hub.collect(2.5)
    assert "is new or has changed" in instructor.run("feedback", "grades", status=2)
    assert hub.exported() == hub.exported("--force") == {"ada": 6, "ben": 6, "cem": 5.4}


@pytest.mark.slow
def test_an_extension_or_another_due_date_changes_the_choice(hub, instructor):
    hub.save("ada", -1, ex1=ADD)
    hub.save("ben", -1, **SOLVED)
    hub.collect(0)
    hub.save("ada", 6, **SOLVED)
    hub.save("ben", 6, ex1=ADD)
    hub.collect(7)
    assert hub.exported() == {"ada": 3, "ben": 6}
    hub.configure("[labs.90.extensions]\nnobody = 2027-02-09")
    assert hub.exported(status=1) == {"ben": 6}
    hub.configure("[labs.90.extensions]\nada = 2027-02-09\nben = 2027-02-09")
    assert "0 graded" in instructor.grade()
    assert hub.exported() == {"ada": 6, "ben": 6}

    hub.configure(due=DUE + 7 * DAY)
    assert hub.exported() == {"ada": 6, "ben": 3}
    hub.configure("[labs.90.adjustments]\nben = { points = -1 }")
    instructor.grade("--student", "ada")
    assert "ben/90_tiny was graded with a later due date" in instructor.run("feedback", "grades", status=2)
    assert hub.exported() == {"ada": 3, "ben": 5}


@pytest.mark.slow
def test_without_a_collection_at_the_deadline_only_better_work_is_a_guess(hub, instructor):
    hub.save("cem", -2, **SOLVED)
    hub.save("ada", -2, **SOLVED)
    hub.save("ben", -2, ex1=ADD)
    hub.collect(-1)
    hub.save("ada", 1, **PRINTING)
    hub.save("ben", 1, **SOLVED)
    hub.save("cem", 1, ex1=ADD)
    hub.collect(2)
    assert hub.exported(status=1) == {"ada": 6, "cem": 6}
    assert instructor.records()["ada"]["flags"] == []
    assert "no collection shows the work at the deadline" in instructor.records()["cem"]["flags"][0]
    Path("times.csv").write_text("Name,Time\nada,2027-02-02T10:00Z\nben,2027-02-02T10:00Z")
    for options in (("--times", "times.csv"), ()):
        hub.collect(3, *options)
        assert hub.exported() == {"ada": 6, "ben": 5.4, "cem": 6}


@pytest.mark.slow
def test_an_untouched_lab_is_no_submission(hub, instructor):
    hub.save("ada", -1, **SOLVED)
    hub.save("ben", -1)
    hub.collect(0)
    hub.save("ada", 1)
    hub.save("ben", 1, **SOLVED)
    hub.save("cem", 1)
    hub.save("dee", 1, ex1="def broken(")
    write_files("home", {"ubuntu/.bashrc": ""})
    assert "! ubuntu" not in hub.collect(2)
    assert hub.exported() == {"ada": 6, "ben": 5.4, "dee": 0}
    record = instructor.records()["cem"]
    assert "days_late" not in record
    assert record["flags"] == ["nothing handed in: the lab in the home directory is untouched"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "second", "day", "score", "is_flagged"),
    [
        (SOLVED, PRINTING, "02", 5.4, True),
        (SOLVED, {"ex1": ADD}, "01", 3, True),
        ({"ex1": ADD}, SOLVED, "02", 5.4, False),
        (SOLVED, PRINTING, "01", 6, False),
    ],
)
def test_an_upload_that_lowers_the_grade_is_flagged(hub, instructor, first, second, day, score, is_flagged):
    for answers, time in ((first, "01T09"), (second, f"{day}T10")):
        Path("times.csv").write_text(f"Name,Time\nada,2027-02-{time}:00Z")
        write_files("in", {"ada.ipynb": instructor.notebook(**answers)})
        instructor.run("collect", "in", "--times", "times.csv")
    assert hub.exported() == {"ada": score}
    assert (f"lowers the grade from 6 to {score}" in json.dumps(instructor.records())) == is_flagged
