"""The commands that read a lab's stored answers, on a project."""

import json
import zipfile

import pytest

from grading.__main__ import main
from grading.authoring.kill_matrix import witnesses
from grading.teaching.sample import write_sample
from tests.testkit.mirror import FORGETFUL, REFERENCE, copy_project

BUGS = """
bug("91.1", misconception="subtracts", rejected_by="one_server",
    edits={"reference": [("account.total + amount", "account.total - amount")]})
bug("91.2", misconception="no copy", rejected_by="survives",
    edits={"reference": [("self.tell_mirror(Action.STORE)", "pass")]})
"""


@pytest.fixture
def lab(tmp_path):
    lab = copy_project(tmp_path)
    (lab.own / "wrong.py").write_text(BUGS)
    return lab


@pytest.fixture
def run(lab, capsys):
    def run(*arguments):
        return main(["--root", str(lab.lab.root), *map(str, arguments)]), "".join(capsys.readouterr())

    return run


def test_a_program_is_loaded_like_a_students_file(run, tmp_path):
    """The reference solution fills a constant in a loop, which runs only if its classes are answers."""
    assert run("project", "try", "91", "reference")[0] == run("project", "bugs", "91")[0] == 0
    (tmp_path / "other.py").write_text("class Other: ...")
    status, output = run("project", "try", "91", tmp_path / "other.py")
    assert (status, "other.py: mirror.py does not define class Server" in output) == (2, True)


def test_the_matrix_has_a_row_for_each_bug_with_the_checks_of_its_milestone(lab, run):
    rows = [line.split() for line in run("matrix", "91")[1].splitlines() if "[reference]" in line]
    assert [(row[0], row[-1]) for row in rows] == [("91.1", "X.."), ("91.2", "..X")]
    assert list(witnesses(lab).values()) == [["one_server"], ["survives"]]


@pytest.mark.parametrize("host", ["local", pytest.param("process", marks=pytest.mark.slow)])
def test_try_takes_a_file_of_bugs_or_a_program(lab, run, host, tmp_path):
    def tried(path):
        status, output = run("try", "91", "--answers", path, "--host", host, "--json")
        return status, [one["status"] for one in json.loads(output)]

    (tmp_path / "forgetful.py").write_text(FORGETFUL)
    assert tried(lab.own / "wrong.py") == (0, ["failed", "passed", "failed"])
    assert tried(lab.own / "programs" / "reference.py") == (0, ["passed"] * 3)
    assert tried(tmp_path / "forgetful.py") == (1, ["passed", "passed", "failed"])


def test_a_bug_that_names_no_check_is_not_mistaken_for_a_right_answer(lab, run):
    (lab.own / "wrong.py").write_text(BUGS.replace(' rejected_by="survives",', ""))
    status, output = run("try", "91", "--answers", lab.own / "wrong.py")
    assert (status, "wrong.py:5: design 'reference': rejected_by is missing" in output) == (2, True)


def test_mutants_refuses_a_project(run):
    status, output = run("mutants", "91")
    assert (status, "python -m grading project bugs 91" in output) == (2, True)


def test_a_sample_class_hands_in_right_programs_and_each_bug(lab, tmp_path):
    write_sample(lab, tmp_path / "class", 30)
    with zipfile.ZipFile(tmp_path / "class" / "submissions.zip") as archive:
        notebooks = [json.loads(archive.read(name)) for name in archive.namelist() if name.endswith(".ipynb")]
    programs = {"".join(c["source"]) for one in notebooks for c in one["cells"] if c["id"] == "ex-91-1"}
    assert REFERENCE.strip() in programs
    assert any("account.total - amount" in text for text in programs)
    assert any(
        "class Mirror" in text and "(Action.STORE)" not in text and "Copy" in text for text in programs
    )
