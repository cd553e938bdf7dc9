"""The feedback pages and the class overview."""

import base64
import html
import json
import re
import zipfile
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest

from grading.classroom.records.explanation import for_student
from grading.classroom.results import read_results
from grading.content.course import ROOT
from grading.teaching.feedback import write_pages
from grading.teaching.overview import _first_failure, checks_frame
from labkit.course.checking.runner import check_bundle
from labkit.loading.sections import Section
from tests.testkit.cards import text_of
from tests.testkit.instructor import FORGETFUL, SOLVED, instructor, write_files, write_zip  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE

MARKUP = "<script>alert(1)</script><img src=x onerror=alert(1)>"


class Page(HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.source, self.elements = Path(path).read_text(encoding="utf-8"), []
        self.text = " ".join(html.unescape(re.sub(r"<[^>]*>", " ", self.source)).split())
        self.feed(self.source)

    def handle_starttag(self, tag, attributes):
        self.elements.append((tag, dict(attributes)))

    def all(self, wanted):
        return [attributes for tag, attributes in self.elements if tag == wanted]

    def is_inert(self):
        pairs = [pair for _, attributes in self.elements for pair in attributes.items()]
        targets = [value for name, value in pairs if name in ("src", "href")]
        has_code = self.all("script") or any(name.startswith("on") for name, _ in pairs)
        return not has_code and all(
            target.startswith(("data:", "#", "overview_pages/")) for target in targets
        )


def content(url):
    return base64.b64decode(url.partition(",")[2]).decode()


def test_a_page_shows_the_failure_and_its_file_replays(instructor):
    instructor.submit("ada", ex1=FORGETFUL)
    instructor.submit("bob", **SOLVED)
    instructor.grade()
    assert "2 pages" in instructor.run("feedback", "grades")
    page = Page("grades/feedback/ada.html")
    for text in (
        "0 of 6 points",
        "n1 answered 4 and not 5",
        "Exercise 90.2 0 of 1 not answered",
    ):
        assert text in page.text
    assert "Add(4)" in text_of(Path("grades/feedback/ada.html").read_text(encoding="utf-8"))
    assert "bob" not in page.text
    order = [
        "checks passed",
        "Broken rule",
        "What happened",
        "Look at",
        "To replay it",
        "State change",
    ]
    places = [page.text.index(text) for text in order]
    assert places == sorted(places)
    link = next(link for link in page.all("a") if "download" in link)
    assert f'replay("90.1", file="{link["download"]}")' in page.text
    Path(link["download"]).write_text(content(link["href"]))
    lab = instructor.lab
    for answer, passes in ((FORGETFUL, False), (ADD, True)):
        program = lab.program([*lab.submitted(), Section("exercise 90.1", answer)], ["90.1"])
        assert check_bundle(lab.lab, program, "90.1", file=Path(link["download"])).passed == passes


@pytest.mark.slow
def test_student_text_stays_text_and_paths_and_solutions_stay_out(instructor):
    own_message = "from labkit import message\n@message\nclass Own:\n    text: str\n\n"
    sends = ADD.replace("Sum(self.total)", f"Own({MARKUP!r})")
    raises = DOUBLE.replace(
        "return 2 * number", f"import labkit; raise KeyError({MARKUP!r}, labkit.__file__)"
    )
    student = "<img src=x onerror=alert(1)>"
    instructor.submit(student, ex1=own_message + sends, ex2=raises)
    write_files(".", {"course.toml": f'[labs.90.adjustments]\n"{student}" = {{ comment = "{MARKUP}" }}'})
    instructor.grade("--host", "process")
    assert str(ROOT) in json.dumps(instructor.records())
    instructor.run("feedback", "grades")
    instructor.run("overview", "grades")
    page = Page(f"grades/feedback/{student}.html")
    assert page.is_inert()
    assert Page("grades/overview.html").is_inert()
    assert page.text.count(MARKUP) >= 3
    assert "'__init__.py'" in page.text
    embedded = "".join(map(content, re.findall(r'"(data:[^"]*,[^"]+)"', page.source)))
    assert "Own(" in page.text  # the table of inputs shows the student's message
    for private in (str(ROOT), str(Path.cwd()), "2 * number"):
        assert private not in page.text + embedded


def test_only_paths_are_shortened():
    what = f'File "/srv/other host/lib/x.py", {Path.cwd()}/grades/a.json, key "/a/b", seed 1/2/3'
    shown = for_student({"flags": [what.replace("other host", "other")], "questions": {}})["flags"]
    assert shown == ['File "x.py", a.json, key "/a/b", seed 1/2/3']
    assert (
        "Traceback" not in for_student({"flags": ["Traceback"], "questions": {}, "failed": True})["flags"][0]
    )


def test_the_archive_has_the_names_that_the_services_expect(instructor):
    for name in ("leeann_LATE_12_901_a.ipynb", "Bo Li_72_assignsubmission_file/a.ipynb"):
        instructor.run("collect", write_zip("d.zip", {name: instructor.notebook()}))
    instructor.grade()
    instructor.run("feedback", "grades", "--zip", "feedback.zip")
    with zipfile.ZipFile("feedback.zip") as archive:
        assert archive.namelist() == [
            "Bo Li_72_assignsubmission_file_feedback.html",
            "leeann_12_901_feedback.html",
        ]


@pytest.mark.slow
def test_the_overview_counts_scores_failures_and_missing_students(instructor):
    answers = {"ada": SOLVED, "bob": {"ex1": FORGETFUL}, "cy": {"ex1": FORGETFUL, "ex2": DOUBLE}, "di": {}}
    for student, written in answers.items():
        instructor.submit(student, **written)
    write_files(".", {"roster.csv": "\ufeffNAME;login\n\nA;ADA\nB;bob\nC;cy\nDi Do;di\nEd Ek;ed\n"})
    instructor.grade()
    instructor.run("overview", "grades", "--roster", "roster.csv")
    page = Page("grades/overview.html")
    assert "90 3 2 0 1 1 2.3 6" in page.text, "started, not started, late, flagged, median, mean, maximum"
    assert "Di Do no exercise written Ed Ek no submission" in page.text
    scores, failures = page.all("img")
    assert scores["alt"] == "Students by score: 1 from 0 to 0.6, 1 from 0.6 to 1.2, 1 from 5.4 to 6."
    assert "90.1 the answer is the sum so far: 2" in failures["alt"]
    assert "90.1 the answer is the sum so far" in content(failures["src"])
    assert set(checks_frame(read_results(Path("grades"))).student) == {"ada", "bob", "cy"}


@pytest.mark.slow
def test_the_overview_lists_each_student_and_links_to_their_page(instructor):
    settings = '[grading]\ntimezone = "UTC"\n[late]\npercent_per_day = 10\n[labs.90]\ndue = 2027-02-01\n'
    write_files(".", {"course.toml": settings + "[labs.90.extensions]\nnobody = 2027-02-01"})
    instructor.submit("ada", "2027-02-03 12:00", **SOLVED)
    instructor.submit("z #1?", ex1=ADD)
    instructor.grade()
    instructor.run("overview", "grades")
    page = Page("grades/overview.html")
    rows = (
        "z #1? 3 provisional, and not exported 90.2: not answered "
        "the submission time is unknown, so no late penalty was applied ada 4.8 2 days late \u22121.2"
    )
    assert rows in page.text, "flagged students come first"
    assert "'nobody' in [labs.90.extensions] matches no student" in page.text
    links = [unquote(urlsplit(link["href"]).path) for link in page.all("a")]
    first, second = (Page(Path("grades", link)).text for link in links if link)
    assert "Feedback for z #1?" in first
    assert "time is unknown" not in first, "the policy's flags are for the instructor"
    assert "Feedback for ada" in second


def test_a_page_has_the_students_name_their_code_and_comments_on_questions(instructor):
    code = f"{FORGETFUL}\n    # </pre>{MARKUP}"
    instructor.run("collect", write_zip("d.zip", {"leeann_12_901_a.ipynb": instructor.notebook(ex1=code)}))
    override = '[labs.90.adjustments.12.questions]\n"90.1" = { points = 2, comment = "Almost <b>." }'
    write_files(".", {"course.toml": override, "roster.csv": 'Student,ID,Section\n"Lee, Ann",12,A'})
    instructor.grade()
    instructor.run("feedback", "grades", "--roster", "roster.csv")
    page = Page("grades/feedback/leeann_12.html")
    assert "Feedback for Lee, Ann" in page.text
    assert "Exercise 90.1 2 of 3 set by your instructor; the checks gave 0" in page.text
    assert "From your instructor: Almost <b>." in page.text
    assert "Total 2 of 6" in page.text
    assert page.is_inert()
    assert {html.unescape(text) for text in re.findall(r">(@exercise.*?)</pre>", page.source, re.S)} == {code}


@pytest.mark.slow
def test_the_overview_shows_who_is_stuck(instructor):
    instructor.submit("ada", **SOLVED)
    instructor.submit("bob", ex1=ADD)
    instructor.submit("zoe", ex1=FORGETFUL)
    instructor.grade()
    instructor.run("overview", "grades")
    page = Page("grades/overview.html")
    assert "zoe 0 90.1: the answer is the sum so far bob 3 90.2: not answered ada 6" in page.text
    assert re.findall(r'class="number low">(\d+)', page.source) == ["0"]


def test_the_first_failure_follows_the_order_of_the_exercises():
    blank = {"points": 0, "max": 1, "checks": [{"status": "unwritten"}]}
    record = {"flags": [], "questions": dict.fromkeys(["2.10", "2.3", "2.C"], blank)}
    assert _first_failure(record) == "2.3: not answered"


def test_the_overview_of_a_class_that_has_not_started(instructor):
    instructor.submit("ada")
    instructor.grade()
    instructor.run("overview", "grades")
    assert "ada no exercise written" in Page("grades/overview.html").text


def test_a_part_that_passes_without_points_says_why(instructor, tmp_path):
    instructor.submit("bob", **SOLVED)
    instructor.grade()
    (record,) = read_results(Path("grades"))
    check = {**record["questions"]["90.1"]["checks"][0], "points": 0.0}
    record["questions"] = {"90.A": {"points": 0.0, "max": check["max"], "checks": [check]}}
    page = Page(write_pages([record], tmp_path)["bob"])
    assert "all checks passed, but they earn points only if an exercise in this notebook does" in page.text


@pytest.mark.slow
def test_a_page_names_the_line_of_a_slip(instructor):
    below_stub = DOUBLE.replace(
        "    return", '    raise NotImplementedError("Exercise 90.2: write it")\n    return'
    )
    instructor.submit("ada", ex1=ADD.replace("+=", "=="), ex2=below_stub)
    instructor.grade()
    instructor.run("feedback", "grades")
    text = Page("grades/feedback/ada.html").text
    assert "exercise 90.1, line 3: this comparison has no effect" in text
    assert "not answered: exercise 90.2, line 3 still raises NotImplementedError" in text
