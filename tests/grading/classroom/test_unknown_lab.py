"""Work for a lab of the instructor's fork has no total under the installed grader, which names the remedy."""

import shutil
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.content.course import open_lab
from tests.grading.nbval.class_runs import run as run_nbval
from tests.testkit.instructor import SOLVED, instructor, write_files  # noqa: F401

pytestmark = pytest.mark.slow


def test_nbval_gives_no_total_even_beside_a_known_lab(instructor):
    instructor.submit("ada", **SOLVED)
    instructor.submit("bob", **SOLVED)
    write_files("submitted/bob/00_start_here", open_lab("00").notebooks())
    result = run_nbval(Path.cwd())
    assert result.totals == {"ada": "", "bob": ""}, result.text
    assert all("--course FORK" in row["flags"] for row in result.rows.values())

    assert "--course FORK" in run_nbval(Path.cwd(), "--only-lab", "90").text
    shutil.rmtree("submitted/bob")
    assert run_nbval(Path.cwd(), "--course", str(instructor.lab.lab.root)).totals == {"ada": "6"}


def test_the_commands_name_the_option(instructor, capsys):
    instructor.submit("ada", **SOLVED)
    grade = ["grade", "submitted", "--out", "grades", "--host", "local"]
    for command in (grade, [*grade, "--lab", "90"], ["collect", "submitted", "--to", "collected"]):
        main(command)
        assert "--root FORK" in "".join(capsys.readouterr()), command
    assert not any(row["score"] for row in instructor.table().values())

    write_files(".", {"course.toml": "[labs.90]\nscale = 2"})
    assert main(grade) == 2
    assert "--root FORK" in capsys.readouterr().err
