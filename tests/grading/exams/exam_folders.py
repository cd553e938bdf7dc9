"""Run ``labkit-grader exam`` in a temporary class folder, and read what it wrote."""

from pathlib import Path

import pytest

from grading.__main__ import main
from tests.testkit.instructor import write_files

SECRET = "0123456789abcdef-a-secret"
EXAM = Path("exams", "labs-09")


@pytest.fixture(name="exam")
def exam_command(tmp_path, monkeypatch, capsys):
    """Run the command in a class folder, by default for lab 09, and return what it printed."""
    monkeypatch.chdir(tmp_path)
    write_files(".", {"course.toml": '[grading]\nsecret = "course-secret"\n', "course-secret": SECRET})

    def run(*options, status=0):
        found = main(["exam", "--labs", "09", *map(str, options)])
        printed = "".join(capsys.readouterr())
        assert found == status, printed
        assert SECRET not in printed
        return printed

    return run


def files(folder):
    found = (path for path in Path(folder).rglob("*") if path.is_file())
    return {path.relative_to(folder).as_posix(): path.read_text(encoding="utf-8") for path in found}


def seed(*names):
    return "/".join(names)
