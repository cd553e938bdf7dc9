"""Checks are identified by function name: rewording a title breaks no answers file, grade or replay."""

import csv
import json
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.answers import AnswersError, read_answers
from grading.authoring.attempt import try_answers
from grading.authoring.build import build
from grading.authoring.kill_matrix import witnesses
from grading.content.course import CourseLab, open_lab
from grading.teaching.feedback import page
from labkit.course.checking.runner import check_bundle
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in


def replace_in(path: Path, old: str, new: str) -> None:
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    """A built lab in which the title "double is twice" has then been reworded."""
    built = copy_course(tmp_path)
    replace_in(built.lab.folder / "checks.py", "double is twice", "returns 2n")
    return CourseLab(built.lab, built.own)


def test_rejected_by_names_the_function_of_a_reworded_check(lab: CourseLab) -> None:
    path = lab.own / "wrong.py"
    *_, tried = try_answers(lab, path, host="local", only_named=True)
    assert (tried.check, tried.status, tried.expected, tried.ok) == ("doubles", "failed", "returns 2n", True)
    assert "doubles" in witnesses(lab)["90.2 double is square"]
    replace_in(path, "number * number", "number + number")
    *_, tried = try_answers(lab, path, host="local", only_named=True)
    assert not tried.ok


def test_neither_import_of_the_decorator_becomes_part_of_an_answer(lab: CourseLab) -> None:
    path = lab.own / "wrong.py"
    expected = [answer.sections for answer in read_answers(lab, path)]
    assert "grading" not in "".join(section.source for sections in expected for section in sections)
    replace_in(path, "from grading.authoring.answers import", "from grading.answers import")
    assert [answer.sections for answer in read_answers(lab, path)] == expected


@pytest.mark.parametrize("key", ["triples", "returns 2n"])
def test_anything_but_a_function_name_is_an_error(lab: CourseLab, key: str) -> None:
    replace_in(lab.own / "wrong.py", '"doubles"', f'"{key}"')
    with pytest.raises(AnswersError, match=f"is called '{key}'; use the name of its function"):
        read_answers(lab, lab.own / "wrong.py")


@pytest.mark.slow
def test_a_saved_counterexample_still_fails_after_rewording(tmp_path: Path) -> None:
    for name in ("labs", "grading"):
        (tmp_path / name).mkdir()
    assert main(["--root", str(tmp_path), "new", "05_museum"]) == 0
    lab = open_lab("05", tmp_path)
    bundle = read_answers(lab, lab.own / "wrong.py")[0].bundle(lab)
    verdicts = check_bundle(lab.lab, bundle, "5.C", budget="small").verdicts
    replace_in(lab.lab.folder / "checks.py", "the count is durable", "no guest is lost")
    replace_in(lab.lab.folder / "checks.py", "guest numbers are unique", "no duplicates")
    for verdict in verdicts:
        path = verdict.counterexample.save(tmp_path / "saved")
        (replayed,) = check_bundle(lab.lab, bundle, "5.C", file=path).verdicts
        assert (replayed.check.name, replayed.status) == (verdict.check.name, "failed")
    assert len(verdicts) == 2


SPECIFIC = """@checks("90.2", "zero stays zero", points=1)
def keeps_zero(program):
    expect(program.call("double", 0) == 0, "double(0) is not 0", rule=Requirement("nothing is added"))


"""


@pytest.mark.slow
def test_reordering_checks_changes_the_feedback_and_the_columns(tmp_path: Path) -> None:
    built = copy_course(tmp_path)
    path, general, part = built.lab.folder / "checks.py", '@checks("90.2", "double', '@checks("90.E"'
    replace_in(path, "import checks,", "import Requirement, checks,")
    replace_in(path, part, SPECIFIC + part)
    build(CourseLab(built.lab, built.own))
    replace_in(path, SPECIFIC, "")
    replace_in(path, general, SPECIFIC + general)
    hand_in(built, tmp_path, "ada", ex1=ADD, ex2=DOUBLE.replace("2 * number", "2 + number"))

    grade = ["grade", str(tmp_path / "submitted"), "--out", str(tmp_path / "out"), "--host", "local"]
    assert main(["--root", str(built.lab.root), *grade]) == 0
    header = next(csv.reader((tmp_path / "out" / "grades.csv").read_text().splitlines()))
    assert header.index("90.2 double is twice") > header.index("90.2 zero stays zero")
    feedback = page(json.loads((tmp_path / "out" / "grades.json").read_text()), "Ada")
    assert feedback.index("nothing is added") < feedback.index("double is twice")
    assert "perhaps unrelated: exercise 90.2." in feedback.partition("sums survive a crash")[2]
    assert "fix that first" not in feedback
