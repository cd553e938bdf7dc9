"""From handout to a Canvas import file, with the commands of docs/teaching.md and the installed packages.

The class has 12 students, or as many as LABKIT_CLASS_SIZE says.
"""

import csv
import json
import os
import re
import shlex
import subprocess

import pytest

from grading.untrusted import sandbox
from tests.browser.installation import ROOT
from tests.project.installed_grader import grader, run  # noqa: F401
from tests.testkit.instructor import lines

SIZE = int(os.environ.get("LABKIT_CLASS_SIZE", "12"))
WEEK = re.search(r"## Every week\n\n```\n(.*?)```", (ROOT / "docs/teaching.md").read_text(), re.S)[1]
APPEAL = '\n[labs.01.adjustments]\n"Student 005" = { points = 2, comment = "Appeal accepted." }\n'


def scores(folder):
    rows = list(csv.reader(lines(folder / "import.csv")))[2:]
    return {int(row[0][-3:]): float(row[-1]) for row in rows if row[-1]}


@pytest.mark.slow
@pytest.mark.skipif(bool(sandbox.lacking()), reason="needs the sandbox")
def test_a_week_with_a_crash_late_work_an_extension_a_corrected_check_and_an_appeal(grader, tmp_path):
    def do(command, status=0):
        done = run(grader, folder if folder.exists() else tmp_path, *command)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout

    folder = tmp_path / "class"
    handout, collect, grade, overview, feedback, export = map(shlex.split, WEEK.splitlines())
    grade += ["--budget", "small"]
    do(["labkit-grader", "sample", "class", "--students", str(SIZE)])
    assert "has labs 00, 01, 02" in do(handout)
    assert f"{SIZE - 1} new" in do(collect)

    # Exercise 1.1 gets a check that rejects every answer.
    (hidden,) = grader.glob("lib/*/site-packages/grading/labs/01_*/hidden.py")
    correct = hidden.read_text()
    hidden.write_text(re.sub(r"(def echo_any_text\(.*\n)", r'\1    expect(False, "wrong")\n', correct))

    with subprocess.Popen(
        [grader / "bin" / grade[0], *grade[1:]], cwd=folder, stdout=subprocess.PIPE
    ) as first:
        for _ in range(SIZE // 3):
            first.stdout.readline()
        first.kill()
    graded, unchanged = map(int, re.search(r"(\d+) graded, (\d+) unchanged", do(grade)).groups())
    assert (graded + unchanged, graded > 0, unchanged >= SIZE // 3) == (SIZE - 1, True, True)
    printed = do(export, status=1)
    assert "left unchanged: Student 006" in printed
    assert "student007_48007/01_messages_and_failures: its late penalty would be a guess" in printed
    before = scores(folder)
    assert (before[1], before[5]) == (79, 0)

    hidden.write_text(correct)
    do(grade)
    changes = do(["labkit-grader", "diff", "grades", "--lab", "01"])
    assert "student001_48001/01_messages_and_failures: 79 -> 80 (the checks changed)" in changes
    assert f"Points changed in {SIZE - 3} of {SIZE - 1} regraded submissions" in changes

    with (folder / "course.toml").open("a") as file:
        file.write(APPEAL + '"Student 007" = { points = 0 }\n')
    assert "1 graded" in do([*grade, "--student", "Student 005", "--force"])
    do(export, status=2)  # the gradebook is older than the first export
    (folder / "gradebook.csv").touch()  # as if it were downloaded again
    for command in (overview, feedback, export):
        do(command)
    raw = {
        int(r["student"][7:10]): r["score"] for r in json.loads((folder / "grades/grades.json").read_text())
    }
    assert raw.pop(8) == 0, "a PDF has no grade to export"
    assert all(raw[student] for student in (1, 2, 3, 4))
    assert scores(folder) == pytest.approx(raw | {2: 0.9 * raw[2], 3: 0.8 * raw[3], 5: 2})
    pages = {path.stem[:10]: path.read_text() for path in (folder / "grades/feedback").iterdir()}
    assert len(pages) == SIZE - 1
    assert "your extension" in pages["student004"]
    assert "Appeal accepted." in pages["student005"]
    assert not [name for name, page in pages.items() if str(grader) in page or "<script" in page]
