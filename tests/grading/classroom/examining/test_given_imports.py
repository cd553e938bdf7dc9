"""The flag of a program that relies on an import added to the given code names that cause."""

import pytest

from grading.classroom.examining.flags import EDITED_GIVEN
from tests.grading.classroom.graded_records import grade
from tests.testkit.instructor import write_files
from tests.testkit.mirror import FILE, NAME, REFERENCE, copy_project, notebook
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

pytestmark = pytest.mark.slow

USES = [
    ("", "deque()"),
    ("EMPTY = deque()", "len(EMPTY)"),
    ("class Queue(deque): pass", "Queue()"),
    ("from given import deque", "deque()"),
    ("import given", "given.deque()"),
]


@pytest.mark.parametrize(("setup", "use"), USES)
def test_in_a_guided_lab(tmp_path, setup, use):
    lab = copy_course(tmp_path)
    hand_in(lab, tmp_path, "ada", setup, ex1=ADD, ex2=DOUBLE.replace("return", f"{use}; return"))
    (record,) = grade(lab, tmp_path, "--host", "process").values()
    assert EDITED_GIVEN in " ".join(record["flags"])


@pytest.mark.parametrize(("setup", "use"), USES)
def test_in_a_project(tmp_path, setup, use):
    lab = copy_project(tmp_path)
    header = "def added(account, amount):"
    program = REFERENCE.replace(header, f"{setup}\n{header}\n    {use}")
    write_files(tmp_path / "submitted/ada" / NAME, {"a.ipynb": notebook(lab), FILE: program})
    (record,) = grade(lab, tmp_path, "--host", "process").values()
    assert EDITED_GIVEN in " ".join(record["flags"])
