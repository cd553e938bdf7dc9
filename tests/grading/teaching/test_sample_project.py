"""The sample class's project goes from the download to the gradebook, with the commands that it prints."""

import ast
import csv
import re
import shlex
import shutil
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.teaching.command import PROJECT_STEPS
from grading.untrusted import sandbox
from tests.testkit.instructor import lines

STEPS = [shlex.split(line) for line in PROJECT_STEPS.splitlines() if line.startswith("  ")]


@pytest.mark.slow
@pytest.mark.lab("24")
def test_the_sample_project_reaches_the_gradebook_with_its_marks(tmp_path, monkeypatch):
    assert main(["sample", str(tmp_path / "class")]) == 0
    monkeypatch.chdir(tmp_path / "class")
    for program, *arguments in STEPS:
        if program == "cp":
            blank = sorted(path.relative_to("marks") for path in Path("marks").rglob("*.csv"))
            assert blank == sorted(path.relative_to("filled-in") for path in Path("filled-in").rglob("*.csv"))
            shutil.copytree(*arguments[-2:], dirs_exist_ok=True)
        elif arguments[0] == "oral":  # one student is enough, since each takes as long as a grading
            assert main([*arguments, "--student", "student002_48002"]) == (2 if sandbox.lacking() else 0)
        else:
            quick = ["--host", "local", "--budget", "small", "--jobs", "1"] if arguments[0] == "grade" else []
            assert main([*arguments, *quick]) == 0
    header, _, *rows = (row[5:] for row in csv.reader(lines("import.csv")))
    assert header == ["Lab 24 (78)", "Lab 24 design document (79)", "Lab 24 oral check (80)"]
    assert rows[:3] == [["100", "18", "5"], ["100", "16.5", "4"], ["100", "11", "1"]]
    assert (0 < float(rows[3][0]) < 100, rows[3][1:], rows[4:]) == (True, ["0", ""], [])
    page = Path("marks/lab24-Ann/index.html").read_text()
    rendered, typed = re.subn(r"(?s)The document as typed.*?</details>", "", page)
    without_questions, questions = re.subn(r"(?s)From the lab:.*?</blockquote>", "", rendered)
    assert (typed, questions, without_questions.count("My design document")) == (2, 2, 2)
    if not sandbox.lacking():
        shown, answers = (
            Path("grades/oral/24", to, "student002_48002.html").read_text() for to in ("student", "examiner")
        )
        assert "Oral check: Student 002" in shown
        assert Path("marks/lab24-Ben/oral/examiner/student002_48002.html").read_text() == answers
        assert [page.count("What can go wrong now?") for page in (shown, answers)] == [3, 3]
        assert [page.count("Violated property") for page in (shown, answers)] == [0, 3]
    original, copy = (Path(f"similarity/submissions/student00{n}_4800{n}.py").read_text() for n in (2, 3))
    shapes = [[type(node) for node in ast.walk(ast.parse(text))] for text in (original, copy)]
    assert (original != copy, shapes[0]) == (True, shapes[1])
