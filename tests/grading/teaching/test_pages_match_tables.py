"""The overview, the feedback and the markers' pages agree with ``summary.csv`` and with each other."""

import csv
import html
import re
import shutil
from pathlib import Path

from grading.classroom.results import read_results
from grading.teaching import feedback, overview
from grading.teaching.marker_folders import cells_of
from tests.testkit.instructor import (  # noqa: F401
    FORGETFUL,
    LAB,
    SOLVED,
    instructor,
    lines,
    write_files,
    write_zip,
)

LATE = '[grading]\ntimezone = "UTC"\n[late]\npercent_per_day = 10\n[labs.90]\ndue = 2027-02-01\n'


def text_of(path):
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", Path(path).read_text(encoding="utf-8"))).split())


def summary():
    return {row["student_id"]: row for row in csv.DictReader(lines("grades/summary.csv"))}


def test_an_untouched_notebook_is_late_and_scores_zero_but_a_pdf_has_no_grade(instructor):
    write_files(".", {"course.toml": LATE, f"submitted/bob/{LAB}/lab.pdf": "%PDF"})
    instructor.submit("ada", "2027-02-03 12:00")
    instructor.grade()
    instructor.run("overview", "grades")
    assert {student: row["score"] for student, row in summary().items()} == {"ada": "0.0", "bob": ""}
    assert "Maximum 90 0 2 1 " in text_of("grades/overview.html"), "started, not started, late"
    assert "bob no readable notebook" in text_of("grades/overview.html")
    assert "0 of 6 points" in text_of("grades/overview_pages/ada.html")
    page = text_of("grades/overview_pages/bob.html")
    assert ("no grade" in page, "0 of 6" in page) == (True, False)


def test_grade_prints_no_score_for_work_that_has_no_grade(instructor):
    write_files(".", {f"submitted/bob/{LAB}/lab.pdf": "%PDF"})
    instructor.submit("ada")
    printed = instructor.grade()
    assert f"ada/{LAB}: 0 of 6" in printed
    assert f"bob/{LAB}: no grade " in printed


def test_namesakes_who_have_not_started_are_shown_with_their_ids(instructor):
    roster = 'Student,ID,Section\n"Lee, Ann",11,A\n"Lee, Ann",12,A\n"Lee, Ann",13,A\n"Ek, Ed",14,A\n'
    write_files(".", {"roster.csv": roster})
    files = {
        "leeann_11_901_a.ipynb": instructor.notebook(**SOLVED),
        "leeann_12_902_a.ipynb": instructor.notebook(),
    }
    instructor.run("collect", write_zip("d.zip", files))
    instructor.grade()
    instructor.run("overview", "grades", "--roster", "roster.csv")
    expected = "Ek, Ed no submission Lee, Ann 13 no submission Lee, Ann leeann_12 no exercise written"
    assert expected in text_of("grades/overview.html")


def test_the_chart_names_the_failure_that_the_feedback_shows_first(instructor):
    instructor.submit("ada", ex1=FORGETFUL)
    instructor.grade()
    (record,) = read_results(Path("grades"))
    feedback.failed_checks(record["questions"]["90.1"]["checks"])[0]["rule"] = "self.total keeps the sum"
    assert "self.total keeps the sum" in feedback.page([record])
    assert "failures. 90.1 self.total keeps the sum: 1." in overview.page([record], None)


def test_listings_have_line_numbers_and_prompts_are_rendered(instructor):
    instructor.submit("ada", **SOLVED)
    instructor.grade()
    (record,) = read_results(Path("grades"))
    record["code"] = [{"exercises": ["90.1"], "source": "a = 1\n\nb = 2\n", "title": "Program"}]
    page = feedback.page([record])
    assert (">1\n2\n3</pre>" in page, "<summary>Program</summary>" in page) == (True, True)

    record["prose"], record["prompts"] = ["Mine"], ["**Why?** See [the notes](../notes.md) <script>"]
    assert next(cells_of(record)).prompt == "<p><strong>Why?</strong> See the notes &lt;script&gt;</p>\n"


def test_an_entry_for_a_numbered_address_flags_only_a_student_with_that_number(instructor):
    entries = '"u108@uni.edu" = { points = 1 }\n"uu102@uni.edu" = { points = 1 }'
    write_files(".", {"course.toml": f"[labs.90.adjustments]\n{entries}"})
    for student in ("u101@uni.edu", "u102@uni.edu"):
        instructor.submit(student, **SOLVED)
    instructor.grade()
    assert [row["flags"].count("meant for this student") for row in summary().values()] == [0, 1]


def test_a_student_who_skipped_a_lab_is_listed_once_under_their_name(instructor):
    write_files(".", {"roster.csv": 'Student,ID,Section\n"Lee, Ann",11,A\n"Ek, Ed",14,A\n'})
    instructor.run("collect", write_zip("d.zip", {"leeann_11_901_a.ipynb": instructor.notebook(**SOLVED)}))
    instructor.grade()
    instructor.run("new", "91_second")
    instructor.grade("--lab", "91", status=1)
    tables = Path("grades/grades.json").read_text()
    instructor.run("overview", "grades", "--lab", "91", "--roster", "roster.csv")
    page = text_of("grades/overview.html")
    assert "Maximum 91 0 2 " in page
    assert "Ek, Ed no submission Lee, Ann no submission" in page
    instructor.grade("--lab", "91", status=1)
    assert Path("grades/grades.json").read_text() == tables


def test_forgetting_a_student_deletes_only_their_pages(instructor):
    for student in ("ada", "bob"):
        instructor.submit(student, **SOLVED)
    instructor.grade()
    instructor.run("feedback", "grades")
    instructor.run("overview", "grades")
    shutil.rmtree("submitted/bob")
    instructor.grade("--forget", "bob")
    assert [path.name for path in Path("grades").rglob("*.html")] == ["ada.html", "ada.html"]
