"""An instructor's pages for a synthetic class, written by the grader's own commands.

Feedback and oral sheets quote the submitted code, so the class hands in a toy project that is not in the
course. Its files are in ``auction/``, as text, because they can be imported only as part of a lab.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

from docs.website.demos.layout import HERE, ROOT, page

LAB = "90_auction"
LAB_FILES = {
    "source.txt": f"grading/labs/{LAB}/source.py",
    "reference.txt": f"grading/labs/{LAB}/programs/reference.py",
    "oral.toml": f"grading/labs/{LAB}/oral.toml",
    "given.txt": f"labs/{LAB}/given.py",
    "checks.txt": f"labs/{LAB}/checks.py",
}
SETTINGS = """\
[grading]
secret = "secret"
timezone = "UTC"

[late]
percent_per_day = 10

[labs.90]
due = 2027-02-22T23:59:00
"""
SECRET = "a throwaway secret for the website's sample class"

# Each mistake is an edit of the reference solution.
FORGETS_BIDS = "        self.storage.save(price=amount, bidder=bidder)\n", ""
FORGETS_CLOSING = "        self.storage.save(is_closed=True)\n", ""
ACCEPTS_TIES = "amount <= self.price", "amount < self.price"
ACCEPTS_LATE_BIDS = "self.is_closed or ", ""
SYNTAX_ERROR = "def on_close(self, seller):", "def on_close(self, seller)"
ON_TIME = "2027-02-22 18:30:00 UTC"
STUDENTS = {
    "student-01": (ON_TIME, []),
    "student-02": (ON_TIME, [FORGETS_BIDS]),
    "student-03": (ON_TIME, [FORGETS_CLOSING]),
    "student-04": ("2027-02-23 09:10:00 UTC", []),
    "student-05": (ON_TIME, [ACCEPTS_TIES, FORGETS_CLOSING]),
    "student-06": (ON_TIME, []),
    "student-07": ("2027-02-24 14:45:00 UTC", [FORGETS_BIDS, FORGETS_CLOSING]),
    "student-08": (ON_TIME, [ACCEPTS_LATE_BIDS]),
    "student-09": (ON_TIME, [SYNTAX_ERROR]),
    "student-10": (ON_TIME, [FORGETS_CLOSING]),
}
"""The submission time and the mistakes of each student."""

COMMANDS = {
    "grade": "grade submitted --out grades",
    "feedback": "feedback grades",
    "overview": "overview grades",
    "oral": "oral grades --lab 90 --student student-01",
}
EXAM = "exam --labs 02,05,07,09 --exclude schedules --title Midterm"
"""The schedule questions come from a bank that is reserved for exams. Students practise all other kinds."""
PRIVACY_WARNING = '<p class="detail">This page names students. Do not publish it.</p>'
"""The overview's warning does not apply to the sample class, whose students do not exist."""


def write(folder: Path) -> None:
    """Grade the class, and write its pages and an index of them to `folder`. This needs the sandbox."""
    with TemporaryDirectory() as temporary:
        work, real = Path(temporary, "sample"), Path(temporary, "real")
        course = work / "course"
        for name, path in LAB_FILES.items():
            _write(course / path, (HERE / "auction" / name).read_text(encoding="utf-8"))
        _grader(work, course, "build 90")
        _write(work / "course.toml", SETTINGS)
        _write(work / "secret", SECRET)
        for path, text in _submissions(course):
            _write(work / "submitted" / path, text)
        for command in COMMANDS.values():
            _grader(work, course, command)
        # The exam is about the real course, whose commands would reject the toy project's settings.
        _write(real / "secret", SECRET)
        _grader(real, ROOT, f"{EXAM} --seed-file secret")
        for source in work / "grades", real / "exams" / "midterm":
            for file in source.rglob("*.html"):
                html = file.read_text(encoding="utf-8").replace(PRIVACY_WARNING, "")
                _write(folder / file.relative_to(source), html)
    _write(folder / "index.html", page("classroom", commands=COMMANDS, exam=EXAM, students=len(STUDENTS)))


def _submissions(course: Path) -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each submitted file."""
    notebook = json.loads((course / "labs" / LAB / f"{LAB}.ipynb").read_text(encoding="utf-8"))
    answer = next(cell for cell in notebook["cells"] if cell["id"] == "ex-90-1")
    for student, (time, mistakes) in STUDENTS.items():
        answer["source"] = (course / LAB_FILES["reference.txt"]).read_text(encoding="utf-8")
        for old, new in mistakes:
            answer["source"] = answer["source"].replace(old, new)
        yield f"{student}/{LAB}/{LAB}.ipynb", json.dumps(notebook)
        yield f"{student}/{LAB}/timestamp.txt", time


def _grader(folder: Path, course: Path, command: str) -> None:
    """Run a grader command in the class folder. Raises RuntimeError with its output if it fails."""
    arguments = [sys.executable, "-m", "grading", "--root", str(course), *command.split()]
    result = subprocess.run(arguments, cwd=folder, capture_output=True, encoding="utf-8", errors="replace")
    if result.returncode:
        raise RuntimeError(f"For the sample class, `{command}` failed:\n{result.stdout}{result.stderr}")


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, encoding="utf-8")
