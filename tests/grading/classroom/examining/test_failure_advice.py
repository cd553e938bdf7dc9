"""The grader's advice for an exception, and its points for a program with an infinite loop."""

import pytest

from grading.classroom.records.record import checks_of
from tests.grading.classroom.project_submissions import NOTEBOOK, submit, teacher  # noqa: F401
from tests.testkit.mirror import FILE, FORGETFUL, RAISING, REFERENCE, line_of, notebook

pytestmark = pytest.mark.slow


def failures_of(teacher, program):
    """Grade `program`. Return its score and its failed checks."""
    submit("ada", {NOTEBOOK: notebook(teacher.lab), FILE: program})
    teacher.grade()
    record = teacher.records()["ada"]
    return record["score"], [check for _, check in checks_of(record) if check["status"] == "failed"]


def test_the_advice_for_an_exception_names_its_line(teacher):
    _, failed = failures_of(teacher, RAISING)
    assert failed[0]["look_at"].startswith(f"{FILE}, line {line_of(RAISING, 'account.sum')}, and")


def test_an_unrelated_load_error_does_not_replace_the_advice(teacher):
    _, failed = failures_of(teacher, f"{FORGETFUL}\nclass Unused:\n    size = 1 / 0\n")
    advice = {check.name: check.look_at for check in teacher.lab.checks}
    assert "ZeroDivisionError" in failed[0]["what"]
    assert failed[0].get("look_at", "") == advice[failed[0]["name"]]


def test_a_loop_in_the_first_milestone_does_not_cost_the_points_of_the_second(teacher):
    loop_if_alone = "        while not self.peers:\n            pass\n        self.tell_mirror(Action.FETCH)"
    score, failed = failures_of(
        teacher, REFERENCE.replace("        self.tell_mirror(Action.FETCH)", loop_if_alone)
    )
    assert [check["title"] for check in failed] == ["one server adds"]
    assert score == 6
