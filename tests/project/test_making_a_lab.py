"""The first steps of docs/making_a_lab.md end with passing tests, and its check for a project works."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.labs.glossary import TERMS, words

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs" / "making_a_lab.md").read_text(encoding="utf-8")
STEPS = PAGE.partition("\n## ")[0]
NOT_COPIED = shutil.ignore_patterns(".git", ".venv", ".labkit", ".*_cache", "build", "released", "recorded")
TESTS = ("tests/project/test_readme.py", "tests/labs/test_glossary.py")
"""The tests that compare a page with the list of labs. test_new.py checks the skeleton itself."""


def replace(path, pattern, replacement):
    text, count = re.subn(pattern, replacement, path.read_text(encoding="utf-8"), count=1, flags=re.MULTILINE)
    assert count == 1, f"{pattern} is not in {path.name}"
    path.write_text(text, encoding="utf-8")


@pytest.mark.slow
def test_the_pages_agree_with_the_course_after_the_first_steps(tmp_path):
    clone = shutil.copytree(ROOT, tmp_path / "clone", ignore=NOT_COPIED)
    environment = {**os.environ, "PYTHONPATH": str(clone), "LABKIT_PASSED": ""}

    def python(*arguments):
        command = [sys.executable, *arguments]
        done = subprocess.run(command, cwd=clone, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr

    last = max(path.name[:2] for path in ROOT.glob("labs/[0-9][0-9]_*"))
    example = re.search(r"grading new (\d\d)_", STEPS)[1]
    steps = re.sub(rf"\b{example}(?!\d)", str(int(last) + 1), STEPS)
    python(*re.search(r"^python (-m grading new \w+)", steps, re.MULTILINE)[1].split())

    (term_row,) = re.findall(r"^(\|.*\|)$", steps, re.MULTILINE)
    following = next(term for term, _, _ in TERMS if words(term) > words(term_row.split("|")[1]))
    replace(clone / "labs" / "GLOSSARY.md", rf"^\| {re.escape(following)} \|", rf"{term_row}\n\g<0>")
    python("-m", "pytest", "-q", *TESTS)


@pytest.mark.slow
def test_the_example_check_accepts_raft_and_rejects_one_that_executes_retries(tmp_path):
    name = "25_raft_project"
    lab = shutil.copytree(ROOT / "labs" / name, tmp_path / "labs" / name)
    example, *_ = re.findall(r"(?s)```python\n(.*?)```", PAGE.partition("## Write a project's check")[2])
    (lab / "checks" / "example.py").write_text(example, encoding="utf-8")
    shutil.copy(ROOT / "grading" / "labs" / name / "programs" / "reference.py", lab / "raft.py")

    def check():
        command = [sys.executable, "-m", "labkit", "check", "25.4", "-k", "retried_once"]
        return subprocess.run(command, cwd=lab, capture_output=True, encoding="utf-8").stdout

    assert "1 of 1 passed" in check()
    replace(lab / "raft.py", r"self\.sessions\.get\(command\.client, \(0, None\)\)", "0, None")
    assert "a get then returned 'aa" in check()
