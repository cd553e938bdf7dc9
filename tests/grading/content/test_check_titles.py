"""Checks are identified by function name: rewording a title breaks no answers file, grade or replay."""

from __future__ import annotations

import ast
import csv
import json
from dataclasses import replace
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.answers import AnswersError, read_answers
from grading.authoring.attempt import try_answers
from grading.authoring.build import build
from grading.authoring.build import stale_files as stale
from grading.authoring.kill_matrix import witnesses
from grading.content.course import CourseLab, all_labs, open_lab
from grading.content.titles import TITLES_FILE
from grading.teaching.feedback import page
from labkit.notebook.checking.runner import check_bundle
from labkit.notebook.course.errors import CourseError
from tests.testkit.released_data import RELEASED, unpack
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


@pytest.mark.parametrize("key", ["doubles", "double is twice", "returns 2n"])
def test_rejected_by_accepts_the_function_name_and_both_titles(lab: CourseLab, key: str) -> None:
    path = lab.own / "wrong.py"
    replace_in(path, "double is twice", key)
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
    replace_in(path, "from grading.answers import", "from grading.authoring.answers import")
    assert [answer.sections for answer in read_answers(lab, path)] == expected


def test_an_unknown_key_is_an_error(lab: CourseLab) -> None:
    replace_in(lab.own / "wrong.py", "double is twice", "triples")
    with pytest.raises(AnswersError, match="is called 'triples'; use the name of its function"):
        read_answers(lab, lab.own / "wrong.py")


def test_the_column_keeps_the_first_title(lab: CourseLab, tmp_path: Path) -> None:
    assert stale(lab) == []
    build(lab)
    hand_in(lab, tmp_path, "ann", ex2=DOUBLE)
    grade = ["grade", str(tmp_path / "submitted"), "--out", str(tmp_path / "out"), "--host", "local"]
    assert main(["--root", str(lab.lab.root), *grade]) == 0
    (row,) = csv.DictReader((tmp_path / "out" / "grades.csv").read_text().splitlines())
    assert float(row["90.2 double is twice"]) == 1
    assert "90.2 returns 2n" not in row


@pytest.mark.parametrize("text", ["{", "[]", '{"doubles": 1}'])
def test_a_damaged_titles_file_is_an_error(lab: CourseLab, text: str) -> None:
    (lab.own / TITLES_FILE).write_text(text)
    with pytest.raises(CourseError, match="restore it from version control"):
        build(lab)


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


def released_checks(root: Path, lab: CourseLab) -> list[tuple[str, str, str]]:
    """The exercise, title and function name of each graded check, read from a release's files."""
    paths = [*root.glob(f"labs/{lab.name}/checks*.py"), *root.glob(f"grading/{lab.name}/**/hidden.py")]
    return [
        (ast.literal_eval(mark.args[0]), ast.literal_eval(mark.args[1]), function.name)
        for path in paths
        for function in ast.parse(path.read_text()).body
        for mark in getattr(function, "decorator_list", ())
        if ast.unparse(mark).startswith("checks(") and "runtime='cluster'" not in ast.unparse(mark)
    ]


@pytest.mark.slow
@pytest.mark.parametrize(("archive", "least"), [("course.tar.xz", 700), ("622ba01/course.tar.xz", 1000)])
def test_every_released_title_resolves_and_names_its_column(archive: str, least: int, tmp_path: Path) -> None:
    root, count = unpack(RELEASED / archive, tmp_path), 0
    for lab in map(open_lab, all_labs()):
        # Reword every title, so that only the recorded ones can match.
        vars(lab)["checks"] = [replace(check, title=f"new {check.name}") for check in lab.checks]
        current = {check.name: check for check in lab.checks}
        for exercise, title, name in released_checks(root, lab):
            assert name in lab.check_names_matching(title)
            assert lab.column(current[name]) == f"{exercise} {title}"
            count += 1
    assert count >= least


SPECIFIC = """@checks("90.2", "zero stays zero", points=1)
def keeps_zero(program):
    expect(program.call("double", 0) == 0, "double(0) is not 0", rule=Requirement("nothing is added"))


"""


@pytest.mark.slow
def test_reordering_checks_changes_the_feedback_but_not_the_columns(tmp_path: Path) -> None:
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
    assert header.index("90.2 double is twice") < header.index("90.2 zero stays zero")
    feedback = page(json.loads((tmp_path / "out" / "grades.json").read_text()), "Ada")
    assert feedback.index("nothing is added") < feedback.index("double is twice")
    assert "perhaps unrelated: exercise 90.2." in feedback.partition("sums survive a crash")[2]
    assert "fix that first" not in feedback
