"""``labkit-grader exam`` writes reproducible, private exams whose keys match them."""

import json
import os
import re
import shutil
import subprocess
from html import escape
from pathlib import Path

import pytest

from grading.content.course import ROOT
from grading.exams import paper
from grading.exams.planning import choose_kinds, eligible
from grading.exams.printing import marking, pages
from grading.questions.catalog import generate, kinds_of
from labkit.course.study.question_format import PRACTICE_FILE, Part, read_practice
from labkit.support.errors import CourseError
from tests.grading.exams.exam_folders import EXAM, SECRET, exam_command, files, seed  # noqa: F401
from tests.testkit.instructor import write_files

pytestmark = pytest.mark.slow

CORE = [f"{number:02}" for number in (*range(1, 14), 27)]


def used(folder):
    return set(json.loads(Path(folder, "used-questions.json").read_text())["fingerprints"])


def test_the_same_command_gives_the_same_self_contained_files(exam):
    assert "Wrote 2 versions" in exam("--versions", 2)
    written = files(EXAM)
    pages = {"exam-A.html", "exam-B.html", "keys/key-A.html", "keys/key-B.html"}
    assert written.keys() == {*pages, ".gitignore", "used-questions.json"}
    assert "Nothing changed" in exam("--versions", 2)
    exam("--versions", 2, "--out", "again")
    assert files("again/labs-09") == files(EXAM) == written
    for text in written.values():
        assert SECRET not in text
        assert not re.search(r'<script|<link|url\(|(src|href)="(?!data:)', text)


def test_adding_versions_keeps_the_earlier_ones(exam):
    exam()
    first = files(EXAM)["exam-A.html"]
    exam("--versions", 3)
    assert files(EXAM)["exam-A.html"] == first
    assert len({files(EXAM)[f"exam-{letter}.html"].split("<section")[1] for letter in "ABC"}) == 3


def test_another_name_title_or_secret_gives_other_questions(exam):
    Path("other-secret").write_text("another secret")
    choices = [(), ("--name", "resit"), ("--title", "Midterm 2"), ("--seed-file", "other-secret")]
    for number, options in enumerate(choices):
        exam(*options, "--out", f"out{number}")
    drawn = [used(folder) for folder in Path().glob("out?/*")]
    assert len(set().union(*drawn)) == len(choices) * len(kinds_of("09"))


def test_an_exam_avoids_the_questions_of_its_neighbours(exam):
    exam()
    EXAM.rename("exams/last-year")
    exam()
    assert not used(EXAM) & used("exams/last-year")
    Path("exams/last-year/used-questions.json").write_text("[]")
    assert "is damaged" in exam("--name", "resit", status=2)


def test_a_reprint_is_the_same_whatever_happens_to_other_exams(exam):
    exam()
    EXAM.rename("exams/last-year")  # the next exam has the same seeds, and must skip these questions
    exam()
    exam("--name", "resit")
    assert "Nothing changed" in exam()
    shutil.copytree(EXAM, "exams/backup")
    assert "Nothing changed" in exam("--force")
    shutil.rmtree("exams/last-year")
    assert "Nothing changed" in exam("--force")


def slots(name):
    record = json.loads(Path("exams", name, "used-questions.json").read_text())
    return [tuple(slot) for slot in record["provenance"]["slots"]]


def test_a_final_repeats_no_case_a_resit_keeps_its_kinds_and_neither_changes_a_reprint(exam):
    midterm = ("--labs", "01,02,04,05,07,08,24", "--minutes", 90)
    final = ("--labs", "01,02,04,05,07,08,12,24-27", "--minutes", 180)
    exam(*midterm, "--name", "midterm")
    assert "same case" not in exam(*final, "--name", "final")
    assert not set(slots("midterm")) & set(slots("final"))
    assert "isolation_anomalies" in dict(slots("final"))
    exam(*midterm, "--name", "midterm-resit")
    assert "has the same case of" in exam(*final, "--name", "final-resit")
    for name, options in (("midterm", midterm), ("final", final)):
        assert list(dict(slots(f"{name}-resit"))) == list(dict(slots(name)))
        assert not set(slots(f"{name}-resit")) & set(slots(name))
        assert "Nothing changed" in exam(*options, "--name", name)
    shutil.rmtree("exams/midterm")
    assert "Nothing changed" in exam(*final, "--name", "final")


def test_each_key_follows_the_order_of_its_version(exam):
    exam("--versions", 2)
    titles = {name: re.findall(r"<h2><span>(.*?)</span>", text) for name, text in files(EXAM).items()}
    assert titles["exam-A.html"] == titles["keys/key-A.html"] != titles["exam-B.html"]
    assert titles["exam-B.html"] == titles["keys/key-B.html"]


def test_practice_questions_are_skipped_until_the_kind_is_exhausted(monkeypatch):
    shipped = read_practice(ROOT / "labs" / "09_raft" / PRACTICE_FILE)[0]
    fresh = generate(shipped.kind, "not a practice seed")
    stream = iter([shipped, fresh])
    monkeypatch.setattr(paper, "variants", lambda *_: iter([next(stream, fresh)]))
    assert paper.draw([shipped.kind], 1, seed, [])[0].questions == (fresh,)
    monkeypatch.setattr(paper, "MAX_DRAWS", 3)
    with pytest.raises(CourseError, match="too few unused questions"):
        paper.draw([shipped.kind] * 2, 1, seed, [])


def test_versions_have_one_structure_and_only_keys_have_the_answers():
    versions = paper.draw([kind.name for kind in choose_kinds(eligible(CORE), CORE, None)], 2, seed, [])
    shapes = [[(q.kind, q.minutes, [p.points for p in q.parts]) for q in v.questions] for v in versions]
    assert shapes[0] == shapes[1]
    written = pages(versions, "Final", 180)
    for version in versions:
        sheet, key = written[f"exam-{version.letter}.html"], written[f"keys/key-{version.letter}.html"]
        assert version.code in sheet
        assert version.code in key
        parts = [part for question in version.questions for part in question.parts]
        answers = re.findall(r"(?s)(?:<b>Answer: |Model answer:</b> )(.*?)</", key)
        assert answers == [as_html(part.answer_text) for part in parts]
        blocks = [block for question in version.questions for block in question.body]
        assert all((as_html(block) if isinstance(block, str) else block.html()) in sheet for block in blocks)
        assert all(as_html(part.prompt) in sheet for part in parts)
        assert all(as_html(part.explanation) in key for part in parts)
        assert not any(as_html(part.explanation) in sheet for part in parts)


def as_html(text):
    return escape(text).replace("&#x27;", "&#39;").replace("&quot;", "&#34;")


@pytest.mark.parametrize("duration", [75, 90, 120, 600])
def test_the_questions_fit_the_duration_and_cover_every_lab(duration):
    kinds = choose_kinds(eligible(CORE[:7]), CORE[:7], duration)
    assert sum(kind.minutes for kind in kinds) <= duration
    assert sorted({kind.lab for kind in kinds}) == CORE[:7]
    assert len(kinds) > 7
    assert all(kinds.count(kind) <= (len(kind.cases) if kind.reasoning else 2) for kind in kinds)


def test_partial_credit_needs_enough_options():
    assert "1 if one option" in marking(Part("?", "subset", ("a",), "", tuple("abcd"), points=2))
    assert "if one option" not in marking(Part("?", "subset", ("a",), "", tuple("abc"), points=2))


def test_the_title_stays_text_and_does_not_change_a_named_exam(exam):
    title = '</title></style><script>"{{ 7 * 7 }}" & Prüfung'
    exam("--name", "first", "--minutes", 45, "--title", title)
    for name in ("exam-A.html", "keys/key-A.html"):
        text = files("exams/first")[name]
        assert "<script>" not in text
        assert as_html(title) in text
        assert "45 minutes" in text
    before = used("exams/first")
    exam("--name", "first", "--minutes", 45, "--title", "Corrected", "--force")
    assert used("exams/first") == before


def test_only_force_replaces_an_exam_and_it_removes_stale_versions(exam):
    exam("--versions", 2)
    write_files(EXAM, {"keys/key-A.html": "edited", "notes.txt": "mine"})
    before = files(EXAM)
    assert "key-A.html already exists with different content" in exam("--versions", 3, status=2)
    assert files(EXAM) == before
    exam("--force")
    after = files(EXAM)
    assert before.keys() - after.keys() == {"exam-B.html", "keys/key-B.html"}
    assert "Answer key" in after["keys/key-A.html"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--labs", "07-01"), "'07-01' is not a lab or a range"),
        (("--labs", "01-99"), "'01-99' is not a lab or a range"),
        (("--labs", ""), "'' is not a lab or a range"),
        (("--labs", "12-15"), "no exam questions for lab 14, 15"),
        (("--labs", "00-07"), "no exam questions for lab 00"),
        (("--kinds", "zab"), "no kind of question named 'zab'. They have raft_election"),
        (("--exclude", "swim_updates"), "no kind of question named 'swim_updates'"),
        (("--kinds", "raft_commit", "--exclude", "raft_commit"), "No kind of question is left"),
        (("--weights", "raft_commit=0"), "a number from 1 to 9"),
        (("--weights", "zab=2"), "no kind of question named 'zab'"),
        (("--append", "missing.toml"), "missing.toml cannot be read"),
        (("--kinds", "schedules", "--answer-sheet"), "but this exam has 0"),
        (("--versions", 0), "--versions must be between 1 and 26"),
        (("--versions", 27), "--versions must be between 1 and 26"),
        (("--minutes", 0), "--minutes must be between 1 and 600"),
        (("--minutes", 1), "Allow more time"),
        (("--name", "../up"), "--name must have"),
        (("--title", " "), "--title must have"),
        (("--title", "a\udcffb"), "not valid UTF-8"),
        (("--title", "x" * 100), "Add a short --name"),
        (("--seed-file", "missing"), "cannot be read"),
        (("--out", "course.toml"), "course.toml"),
    ],
)
def test_bad_input_is_explained_and_writes_nothing(exam, options, message):
    assert message in exam(*options, status=2)
    assert files(".").keys() == {"course.toml", "course-secret"}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_an_empty_or_missing_secret_is_refused(exam, encoding):
    Path("course-secret").write_bytes("\r\n".encode(encoding))
    assert "needs the course's secret" in exam(status=2)
    Path("course-secret").unlink()
    assert "needs the course's secret" in exam(status=2)
    assert not Path("exams").exists()


@pytest.mark.parametrize("out", ["handout", "handout/new/deep", "link", "clone/labs", "clone/grading/x"])
def test_folders_that_reach_students_are_refused(exam, out):
    write_files(".", {"handout/labs/.handout": "", "clone/labs/01_rpc/given.py": "import labkit"})
    Path("link").symlink_to("handout")
    before = files(".")
    assert "Students could get an exam" in exam("--out", out, "--force", status=2)
    assert files(".") == before


def test_a_folder_with_other_content_is_refused(exam):
    write_files("grades", {"grades.csv": ""})
    assert "is not an exam's folder" in exam("--out", ".", "--name", "grades", "--force", status=2)


def test_git_and_other_users_cannot_see_an_exam(exam):
    def git(*arguments):
        return subprocess.run(["git", *arguments], check=True, capture_output=True, text=True).stdout

    git("init", "-q")
    exam()
    git("add", "--all")
    assert git("ls-files", "exams") == ""
    assert os.name == "nt" or EXAM.stat().st_mode & 0o077 == 0
    git("add", "--force", "exams")
    assert "Git tracks files in it" in exam("--force", status=2)
