"""The ``oral`` command, from graded submissions of a small project to the sheets."""

import json
import re
import shutil
from pathlib import Path

import pytest

from grading.classroom.people.identity import origin_path
from grading.oral import command, preparation
from grading.untrusted import sandbox
from labkit.course.program.projects.embedding import with_embedded
from tests.testkit.instructor import Instructor, write_files
from tests.testkit.mirror import BROKEN, FIRST_MILESTONE, NAME, REFERENCE, copy_project, notebook

needs_sandbox = pytest.mark.skipif(bool(sandbox.lacking()), reason="this machine cannot create a sandbox")

BANK = "grading_events = 50_000\n" + "".join(
    f'[[question]]\nmilestone = "91.{1 + n % 2}"\ntext = "Question {n}?"\nanswer = "Model {n}."\n'
    for n in range(10)
)
SHEETS = Path("grades/oral/91")
SECRET = ("--seed-file", "secret")


@pytest.fixture
def teacher(tmp_path, capsys, monkeypatch):
    (tmp_path / "class").mkdir()
    monkeypatch.chdir(tmp_path / "class")
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    teacher = Instructor(tmp_path / "other", capsys)
    teacher.lab = copy_project(tmp_path)
    (teacher.lab.own / "oral.toml").write_text(BANK)
    Path("secret").write_text("the secret of this course")
    return teacher


def submit(teacher, student, program, *, in_file=False, **origin):
    lab, folder = teacher.lab, Path("submitted", student, NAME)
    text = with_embedded(lab.project, notebook(lab).encode(), program).decode() if in_file else None
    write_files(folder, {f"{NAME}.ipynb": text or notebook(lab, program)})
    if origin:
        origin_path(folder).write_text(json.dumps(origin))


def oral(teacher, *options, status=0):
    return teacher.run("oral", "grades", "--lab", "91", *SECRET, *options, status=status)


def sheets():
    return {str(path.relative_to(SHEETS)): path.read_text() for path in sorted(SHEETS.rglob("*.html"))}


@needs_sandbox
@pytest.mark.slow
def test_a_class_gets_sheets_with_answers_only_for_the_examiner(teacher):
    marked = re.sub(r"(?m)^( +self\..*)$", r'\1; "<script>"  # a hint', REFERENCE)
    submit(teacher, "ada", marked, name="<b>Ada</b>")
    submit(teacher, "bo", REFERENCE, in_file=True, group="Team 1")
    submit(teacher, "cy", REFERENCE, in_file=True, group="Team 1")
    submit(teacher, "dee", FIRST_MILESTONE)
    submit(teacher, "eve", BROKEN)
    Path("submitted/fay").mkdir()
    teacher.grade("--lab", "91")
    printed = oral(teacher, "--jobs", "2")
    assert "bo, cy: 1 change, 4 questions from the bank   ! the search tried" in printed
    assert "eve: 0 changes, 5 questions from the bank   ! the program passes no public check" in printed
    assert "SyntaxError" in next(line for line in printed.splitlines() if line.startswith("eve:"))
    assert "fay: no sheets, because no program was graded" in printed
    pages = sheets()
    assert [*pages] == [
        f"{to}/{id}.html" for to in ("examiner", "student") for id in ("ada", "bo", "dee", "eve")
    ]
    assert "(mirror.py)" in pages["student/bo.html"]
    assert "(milestone 91.2)" in pages["examiner/bo.html"]
    assert "dee: 0 changes" in printed  # every change to this program fails without a fault
    assert "Only 0 of 3 changes were found" in pages["examiner/eve.html"]
    assert "_labkit" not in pages["examiner/dee.html"]
    shown, answers = pages["student/ada.html"], pages["examiner/ada.html"]
    seed = json.loads((SHEETS / "examiner/.searches/ada.json").read_text())["changes"][0]["check"]
    for private in (
        "the sums are",
        "As changed",
        "The submitted program",
        "Model ",
        'class="lk-views',
        "data:application",
        "Counterexample:",
    ):
        assert (private in shown, private in answers) == (False, True), private
    assert seed["counterexample"]["seed"].partition("/")[0] not in shown
    assert ("a hint" in shown, "a hint" in answers.partition('class="screen"')[0]) == (False, False)
    for page in shown, answers:
        assert page.count("Question ") == 5 - page.count("What can go wrong now?")
        assert "&lt;script&gt;" in page
        assert "&lt;b&gt;Ada" in page
        assert "<script" not in page
        assert "<b>Ada" not in page


@needs_sandbox
@pytest.mark.slow
def test_a_second_run_searches_only_what_is_missing_or_has_changed(teacher, monkeypatch):
    for student in "ada", "bo":
        submit(teacher, student, REFERENCE)
    teacher.grade()
    prepare = preparation.Preparer.prepare

    def interrupted(self, task):
        if task.location.student == "bo":
            raise KeyboardInterrupt
        return prepare(self, task)

    with monkeypatch.context() as patch:
        patch.setattr(preparation.Preparer, "prepare", interrupted)
        assert "Run the same command to resume" in oral(teacher, status=1)
    lines = [line for line in oral(teacher).splitlines() if line.startswith(("ada:", "bo:"))]
    assert [line.endswith("(unchanged)") for line in lines] == [True, False]
    first = sheets()
    assert "(unchanged)" not in oral(teacher, "--force", "--student", "ada")
    assert sheets() == first

    submit(teacher, "bo", BROKEN)
    assert "has changed since it was graded" in oral(teacher, status=2)
    teacher.grade()
    assert "bo: 0 changes" in oral(teacher)

    Path("secret").write_text("the secret of another course")
    shutil.copytree(".", "../moved")
    shutil.rmtree("submitted")
    monkeypatch.chdir("../moved")
    assert "ada: 1 change" in oral(teacher)
    assert sheets()["student/ada.html"] != first["student/ada.html"]

    Path("submitted/bo", NAME, f"{NAME}.ipynb").write_text("not a notebook")
    teacher.grade()
    assert "bo: no sheets" in oral(teacher)
    assert [*sheets()] == ["examiner/ada.html", "student/ada.html"]


@needs_sandbox
@pytest.mark.slow
def test_a_second_attempt_has_other_lines_and_questions_and_keeps_the_first(teacher):
    for student in "ada", "bo":
        submit(teacher, student, REFERENCE)
    teacher.grade()
    second = "--student", "ada", "--attempt", "2"
    assert "attempt 1 has none" in oral(teacher, *second, status=1)
    submit(teacher, "bo", BROKEN)  # another student's ungraded work is no obstacle
    oral(teacher, "--student", "ada")
    first = sheets()
    oral(teacher, *second)
    pages = sheets()
    assert first.items() < pages.items()
    assert pages.keys() - first.keys() == {"student/ada.attempt-2.html", "examiner/ada.attempt-2.html"}
    for pattern in r"Question \d+", r'class="removed"> *(\d+)':
        old, new = (set(re.findall(pattern, pages[f"student/ada{to}.html"])) for to in ("", ".attempt-2"))
        assert old
        assert old.isdisjoint(new)
    assert pages["student/ada.attempt-2.html"].count("<h2>") == 5
    assert "Replace it there with this one" in pages["examiner/ada.attempt-2.html"]
    assert "(unchanged)" in oral(teacher, *second)
    Path("secret").write_text("a secret that would choose other questions")
    assert "the sheets are kept" in oral(teacher, "--student", "ada", "--force")
    assert sheets() == pages
    assert "has changed since it was graded" in oral(teacher, "--student", "bo", status=2)


def test_gradescope_groups_share_a_sheet_unless_their_code_differs():
    def record(student, timestamp, digest):
        return {
            "student": student,
            "timestamp": timestamp,
            "digest": digest,
            "origin": {"service": "gradescope"},
        }

    records = [
        record("ada", "9:00", "a"),
        record("bo", "9:00", "a"),
        record("cy", "9:01", "a"),
        record("dee", "9:00", "b"),
    ]
    teams = [[one["student"] for one in team] for team in command._teams(records)]
    assert teams == [["ada", "bo"], ["cy"], ["dee"]]


def test_without_a_secret_nothing_is_written(teacher):
    assert "need the course's secret" in teacher.run("oral", "grades", "--lab", "91", status=2)
    assert not Path("grades").exists()


@pytest.mark.slow
def test_without_a_sandbox_no_program_is_run(teacher, monkeypatch):
    submit(teacher, "ada", REFERENCE)
    teacher.grade()
    monkeypatch.setattr(sandbox, "lacking", lambda: "bubblewrap is not installed")
    assert "only in the sandbox" in oral(teacher, status=2)
    assert not SHEETS.exists()
