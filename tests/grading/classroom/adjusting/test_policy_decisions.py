"""Slip days, points for one question, and flags for a policy that rests on a guess."""

import csv
import json
import random
import re
from datetime import UTC, datetime, timedelta

import pytest

from grading.classroom.adjusting.policy import Policy
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.lateness import LatePolicy
from grading.classroom.configuration.settings import read_settings
from grading.classroom.records.record import final_score
from grading.classroom.results import students_of
from grading.content.course import ROOT
from grading.teaching.class_folder import default_settings
from tests.grading.classroom.late_settings import POLICY, settings
from tests.testkit.instructor import SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.tiny import ADD

DUE = datetime(2027, 2, 1, tzinfo=UTC)


def flags(instructor):
    return {student: "; ".join(record["flags"]) for student, record in instructor.records().items()}


def test_an_extension_never_shortens_the_deadline(instructor):
    settings("[labs.90.extensions]\nada = 2027-01-28\ncem = 2027-01-28")
    for student, time in {"ada": "2027-01-31", "ben": "2027-01-31", "cem": "2027-02-02"}.items():
        instructor.submit(student, f"{time} 12:00", **SOLVED)
    assert "'ada' in [labs.90.extensions] is before the lab's due date" in instructor.grade()
    assert instructor.scores() == {"ada": 60, "ben": 60, "cem": 54}
    assert [student for student, text in flags(instructor).items() if "was ignored" in text] == ["ada", "cem"]


def test_an_extension_does_not_create_a_deadline(instructor):
    write_files(".", {"course.toml": "[late]\npercent_per_day = 10\n[labs.90.extensions]\nada = 2027-01-28"})
    instructor.submit("ada", "2027-02-02 12:00 UTC", **SOLVED)
    assert "[labs.90] has no due date" in instructor.grade()
    assert instructor.scores() == {"ada": 6}
    assert "a lab without a due date" in flags(instructor)["ada"]


@pytest.mark.parametrize(
    ("policy", "flag"),
    [
        (POLICY + '[labs.90.adjustments]\n"Ada Okafur" = { points = 1 }', "is it meant for this student?"),
        (POLICY + '[labs.90.adjustments]\n"aokafor@example.edu" = { points = 1 }', "matches nobody"),
        (POLICY + '[labs.90.extensions]\n"Okafor Ada" = 2027-02-09', "in another order"),
        (POLICY + '[labs.90.adjustments]\n"Ada Okafor" = { points = 60 }', "above the maximum of 60"),
        (POLICY + '[labs.90.adjustments]\n"Ada Okafor" = { points = -60 }', "was set to 0"),
    ],
)
def test_a_suspicious_entry_flags_only_its_student(instructor, policy, flag):
    write_files(".", {"course.toml": policy})
    for student in ("Ada Okafor", "Ben Berg"):
        instructor.submit(student, "2027-02-02 12:00", ex1=ADD)
    assert flag in instructor.grade()
    assert flag in flags(instructor)["Ada Okafor"]
    assert flags(instructor)["Ben Berg"] == ""


def test_an_unmatched_extension_flags_every_penalty_that_it_could_change(instructor):
    write_files(".", {"course.toml": POLICY + '[labs.90.extensions]\n"Ada Okafur" = 2027-02-09'})
    for student, day in (("Ada Okafor", "02-02"), ("Ben Berg", "02-02"), ("Cem", "01-31")):
        instructor.submit(student, f"2027-{day} 12:00", ex1=ADD)
    instructor.grade()
    flagged = {student for student, text in flags(instructor).items() if "was not applied" in text}
    assert flagged == {"Ada Okafor", "Ben Berg"}


def test_a_students_own_entry_beats_one_that_only_resembles_it(instructor):
    settings('[labs.90.adjustments]\n"Wei Li" = { points = 9 }\n"Li Wei" = { points = 1 }')
    instructor.submit("Li Wei", "2027-02-01 12:00", ex1=ADD)
    assert "'Wei Li' in [labs.90.adjustments] matches no student" in instructor.grade()
    assert (instructor.scores(), flags(instructor)) == ({"Li Wei": 31}, {"Li Wei": ""})


def test_a_due_date_with_an_uncertain_zone_or_year_is_flagged(instructor):
    write_files(".", {"course.toml": POLICY.replace('timezone = "Europe/Berlin"', "")})
    for student, time in {"early": "2027-01-30", "close": "2027-02-02", "far": "2026-02-01"}.items():
        instructor.submit(student, f"{time} 03:00 UTC", ex1=ADD)
    instructor.grade()
    found = flags(instructor)
    assert (found["early"], "UTC was assumed" in found["close"], "years" in found["far"]) == ("", True, True)


@pytest.mark.slow
def test_an_adjustment_is_flagged_after_the_submission_changes(instructor):
    entry = '[labs.90.adjustments]\nada = { points = 3, comment = "Appeal" }'
    write_files(".", {"course.toml": entry})
    instructor.submit("ada")
    instructor.grade()
    instructor.submit("ada", ex1=ADD)
    for _ in range(2):
        instructor.grade()
        assert "gave 0 when points were given by hand, and now give 3" in flags(instructor)["ada"]
    write_files(".", {"course.toml": entry.replace("Appeal", "Confirmed")})
    instructor.grade()
    assert flags(instructor) == {"ada": ""}


def test_a_change_of_policy_is_printed_stored_and_listed_by_diff(instructor):
    settings()
    for student in ("ada", "ben"):
        instructor.submit(student, "2027-02-03 12:00", ex1=ADD)
    instructor.grade()
    entry = '[labs.90.adjustments.ada]\npoints = 1\nquestions."90.2" = { points = 10, comment = "Fine." }'
    settings(entry)
    printed = instructor.grade()
    assert "ada/90_tiny: 33 of 60 (90.2 set to 10) (2 days late: -8) (adjustment: +1)   (was 24)" in printed
    assert "The settings changed 1 score." in printed
    settings(entry.replace("Fine", "Good"))
    assert "changed 1 score" not in instructor.grade()
    assert instructor.run("diff", "grades").splitlines()[:-1] == [
        "ada/90_tiny: 24 -> 33 (the settings changed)",
        "  90.2 set by hand: 0 -> 10",
        "  late penalty: 6 -> 8",
        "  adjustment: 0 -> 1",
    ]
    stored = json.loads(lines("grades/grades.jsonl")[-1])
    assert stored == instructor.records()["ada"] | {"graded_at": stored["graded_at"]}
    assert [instructor.table()["ada"][name] for name in ("raw_score", "score")] == ["41.0", "33.0"]
    ada, _ = csv.DictReader(lines("grades/summary.csv"))
    assert [ada[name] for name in ("score", "comment", "90.1", "90.2")] == [
        "33.0",
        "90.2: Good.",
        "30.0",
        "10",
    ]
    first = next(csv.DictReader(lines("grades/checks.csv")))
    assert first["points"] == instructor.table()["ada"][first["grades_csv_column"]]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ('[labs.90.adjustments.ada.questions]\n"90.7" = { points = 1 }', "the lab has 90.1, 90.2, 90.E"),
        ('[labs.90.adjustments.ada.questions]\n"90.1" = { points = 4 }', "must be from 0 to 3"),
        ("[labs.90.adjustments.ada.questions]\n90.1 = { points = 1 }", "write it in quotes"),
        ("[late]\nslip_days = 1.5", "a whole number of days"),
        ("[labs.90]\nmax_slip_days = -1", "a whole number of days"),
        ("[grading]\n[grading]", "may appear only once"),
    ],
)
def test_a_mistake_in_a_question_or_in_slip_days_is_named(instructor, text, said):
    write_files(".", {"course.toml": text})
    assert said in instructor.grade(status=2)


def test_slip_days_are_used_before_the_penalty(instructor):
    write_files(".", {"course.toml": POLICY.replace("[late]", "[late]\nslip_days = 2")})
    for student, day in {"ada": 1, "ben": 2, "cem": 4}.items():
        instructor.submit(student, f"2027-02-0{day} 12:00", **SOLVED)
    assert "54 of 60 (3 days late, 2 slip days used: -6)" in instructor.grade()
    assert instructor.scores() == {"ada": 60, "ben": 60, "cem": 54}
    assert [record["slip_days_left"] for record in instructor.records().values()] == [2, 1, 0]


@pytest.mark.slow
def test_the_documented_policy_can_be_appended_to_a_new_course_toml(tmp_path):
    page = (ROOT / "docs/teaching.md").read_text(encoding="utf-8")
    block = re.search(r"```toml\n(.*?)```", page, re.S)[1]
    uncommented = re.sub(r'(?m)^# (?=\[|"|\w+ = )', "", default_settings())
    for text in (default_settings() + block, uncommented):
        (tmp_path / "course.toml").write_text(text, encoding="utf-8")
        found = read_settings(ROOT, file=tmp_path / "course.toml")
        assert (found.late_policy.slip_days, found.max_slip_days("01")) == (3, 2)


@pytest.mark.slow
def test_the_sample_class_has_four_flags_to_review(instructor, monkeypatch):
    instructor.run("sample", "sample", "--lab", "90")
    monkeypatch.chdir("sample")
    instructor.run("collect", "submissions.zip", "--lab", "90", "--times", "times.csv")
    printed = instructor.grade()
    flagged = {student[:10]: text for student, text in flags(instructor).items() if text}
    assert list(flagged) == ["student005", "student007", "student008", "student009"]
    causes = ("no exercise is answered", "gives no time", ".pdf", "Markdown")
    for cause, text in zip(causes, flagged.values(), strict=True):
        assert cause in text
        assert cause in printed


def record(lab, submitted, score):
    questions = {"1.1": {"points": score, "max": 100, "checks": []}}
    result = {"student": "ada", "assignment": f"{lab}_lab", "score": score, "max_score": 100, "flags": []}
    return result | {"timestamp": submitted.isoformat(), "questions": questions}


@pytest.mark.slow
def test_slip_days_are_spent_in_the_order_of_the_due_dates_whatever_the_order_of_grading():
    generator = random.Random(44)
    for _ in range(200):
        total, labs, records, expected = generator.randrange(6), [], [], {}
        left = total
        for week, lab in enumerate(generator.sample(["01", "02", "03", "04"], 4)):
            due, cap = DUE + timedelta(weeks=week), generator.randrange(4)
            days, extension, score = (
                generator.randrange(5),
                generator.randint(-2, 2),
                generator.choice([0, 100]),
            )
            extensions = {"ada": due + timedelta(days=extension)}
            labs.append((lab, {"due": due, "max_slip_days": cap, "extensions": extensions}))
            records.append(record(lab, due + timedelta(days=days, hours=-1), score))
            for _ in range(days - max(extension, 0) if score else 0):
                if left and cap:
                    left, cap = left - 1, cap - 1
                else:
                    score -= 10
            expected[lab] = score
        generator.shuffle(records)
        policy = Policy(
            Settings(labs=tuple(labs), late_policy=LatePolicy(10, slip_days=total)), students_of(records)
        )
        for one in records:
            policy.register(one)
        applied = [policy.apply(one) for one in records]
        assert {one["assignment"][:2]: final_score(one) for one in applied} == expected
        assert [policy.apply(one, one) for one in applied] == applied


def test_slip_days_are_flagged_if_an_earlier_lab_was_graded_elsewhere():
    labs = (("01", {"due": DUE - timedelta(weeks=1)}), ("02", {"due": DUE}))
    late = record("02", DUE + timedelta(hours=1), 100)
    policy = Policy(Settings(labs=labs, late_policy=LatePolicy(10, slip_days=1)), students_of([late]))
    (flag,) = policy.apply(late)["flags"]
    assert "no grades of lab 01" in flag


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "due_zone", "time_zone", "warnings", "flag"),
    [
        ("", "", "", 1, ""),
        ("", "Z", "", 1, "the submission time"),
        ("", "", " UTC", 1, "the due date"),
        ("", "Z", "+01:00", 0, ""),
        ('timezone = "UTC"', "Z", "", 0, ""),
    ],
)
def test_a_missing_zone_gets_one_warning_and_flags_only_the_penalties_that_depend_on_it(
    instructor, setting, due_zone, time_zone, warnings, flag
):
    policy = POLICY.replace('timezone = "Europe/Berlin"', setting).replace(":59:00", f":59:00{due_zone}")
    write_files(".", {"course.toml": policy})
    instructor.submit("early", f"2027-01-30 03:00{time_zone}", ex1=ADD)
    instructor.submit("close", f"2027-02-02 03:00{time_zone}", ex1=ADD)
    for _ in range(2):  # the second run reads the stored records
        before_grading = instructor.grade().partition("/90_tiny")[0]
        assert before_grading.count("read as UTC") == warnings
        found = flags(instructor)
        assert (found["early"], found["close"].partition(" has no time zone")[0]) == ("", flag)
