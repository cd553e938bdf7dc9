"""The grader grades what is in the notebook, or flags the cause by name."""

import json

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.examiner import NO_CREDIT
from grading.classroom.examining.grade import Grading
from grading.content.course import all_labs, open_lab
from tests.grading.classroom.graded_records import FULL, grade, lab, points  # noqa: F401
from tests.testkit.grader_steps import find_submissions
from tests.testkit.sample_class import save, with_answers
from tests.testkit.tiny import ADD, DOUBLE, hand_in

TWICE = "def twice(x):\n    return x + x\n"
USES_TWICE = DOUBLE.replace("2 * number", "twice(number)")
LOST = {"90.1": 3, "90.2": 0, "90.E": 0}
BOTH = {"ex1": ADD, "ex2": DOUBLE}


def without_decorator(answer):
    return answer.partition("\n")[2]


CASES = {
    "two exercises in one cell": ([], {"ex1": ADD + DOUBLE}, FULL, ""),
    "answers in swapped cells": ([], {"ex1": DOUBLE, "ex2": ADD}, FULL, ""),
    "answers in a new cell above the stubs": ([ADD + DOUBLE], {}, FULL, ""),
    "a helper in another exercise's cell": ([], {"ex1": ADD + TWICE, "ex2": USES_TWICE}, FULL, ""),
    "a method without its decorator": ([], BOTH | {"ex1": without_decorator(ADD)}, FULL, "90.1 lost its @"),
    "a function without its decorator": ([without_decorator(DOUBLE)], {"ex1": ADD}, FULL, "90.2 lost its @"),
    "an annotation that names a later definition": (
        [],
        BOTH | {"ex2": DOUBLE.replace("(number)", "(number: Number)") + "Number = int"},
        FULL,
        "",
    ),
    "an annotation that names nothing": (
        [],
        BOTH | {"ex2": DOUBLE.replace("(number)", "(number: Optional[int])")},
        FULL,
        "",
    ),
    "a constant whose annotation names nothing": (
        ["TWO: Final[int] = 2"],
        BOTH | {"ex2": DOUBLE.replace("2 *", "TWO *")},
        FULL,
        "",
    ),
    "two answers": ([DOUBLE.replace("2 *", "3 *")], BOTH, FULL, "90.2 has 2 different answers"),
    "a newer release": (['@exercise("90.3", into=New)\ndef f(self): 1'], BOTH, FULL, "newer release"),
    "a syntax error": ([], BOTH | {"ex2": DOUBLE.replace(":", "")}, LOST, "90.2 has a syntax error, line 2"),
    "a draft under a cell magic": ([f"%%script false\n{DOUBLE}"], BOTH, FULL, ""),
    "a draft with a syntax error": ([DOUBLE.replace(":", "")], BOTH, FULL, ""),
    "only an answer under a cell magic": ([f"%%script false\n{DOUBLE}"], {"ex1": ADD}, LOST, "a cell magic"),
    "a deleted helper": ([], BOTH | {"ex2": USES_TWICE}, LOST, "uses twice, which no code cell defines"),
    "a local module": (["from my_tools import twice"], BOTH | {"ex2": USES_TWICE}, LOST, "imports my_tools"),
    "an unused local module": (["import my_tools\n" + TWICE], BOTH | {"ex2": USES_TWICE}, FULL, ""),
    **{
        f"a helper below {magic!r}": ([f"{magic}\n{TWICE}"], BOTH | {"ex2": USES_TWICE}, FULL, "")
        for magic in ("!echo it's", "files = !ls", "%%time", "!echo a \\\n  b", "len?", "%who\nx = (5\n% 2)")
    },
}


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_an_accidental_mistake_is_graded_or_flagged(lab, tmp_path, name):
    own, written, expected, flag = CASES[name]
    hand_in(lab, tmp_path, "ada", *own, **written).with_name("my_tools.py").write_text(TWICE)
    record = grade(lab, tmp_path)["ada"]
    assert points(record) == expected
    assert flag in " ".join(record["flags"])
    assert bool(record["flags"]) == bool(flag)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("prefix", "change", "flag"),
    [
        ("ex-90-2", {"cell_type": "markdown"}, "exercise 90.2 is in a Markdown cell; it was graded as code"),
        ("ex-90-2", {"cell_type": "markdown", "source": f"```python\n{DOUBLE}```"}, "in a Markdown cell"),
        ("ex-90-2", {"cell_type": "raw"}, "exercise 90.2 is in a raw cell"),
        ("setup", {"source": "pass"}, ""),
        ("own", {"id": "setup-90-00000000"}, ""),  # an older release's setup, or an edited one
    ],
)
def test_a_changed_cell_does_not_cost_points(lab, tmp_path, prefix, change, flag):
    path = hand_in(lab, tmp_path, "ada", "from math import floor", **BOTH)
    notebook = json.loads(path.read_text().replace("request.amount", "floor(request.amount)"))
    next(cell for cell in notebook["cells"] if cell["id"].startswith(prefix)).update(change)
    path.write_text(json.dumps(notebook))
    record = grade(lab, tmp_path)["ada"]
    assert (points(record), bool(record["flags"])) == (FULL, bool(flag))
    assert flag in " ".join(record["flags"])


@pytest.mark.slow
def test_a_demonstration_cell_of_another_release_is_not_part_of_the_program(lab, tmp_path):
    path = hand_in(lab, tmp_path, "ada", TWICE, "def twice(x): return 0", ex1=ADD, ex2=USES_TWICE)
    path.write_text(path.read_text().replace('"own1"', '"run-90-0123abcd"'))
    assert points(grade(lab, tmp_path)["ada"]) == FULL


def graded(id, folder, answer, host="process"):
    lab = open_lab(id)
    save(with_answers(lab, answer), folder / "ada" / lab.name)
    (submission,) = find_submissions(folder, [lab])
    return Grading(Settings(), folder / "out", host, "soak").grade(submission)


LABS = [id for id in all_labs() if id != "00"]  # it has no exercises


QUICK_LABS = ("01", "02", "24")


@pytest.mark.parametrize("host", ["local", pytest.param("process", marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    "id", [pytest.param(id, marks=() if id in QUICK_LABS else pytest.mark.slow) for id in LABS]
)
def test_the_reference_solutions_get_full_marks(id, host, tmp_path):
    record = graded(id, tmp_path, lambda cell: cell.solved, host)
    checks = [check for question in record["questions"].values() for check in question["checks"]]
    assert [(check["name"], check["what"]) for check in checks if check["status"] != "passed"] == []
    assert (record["score"], record["flags"]) == (record["max_score"], [])


def returning_none(cell):
    lines = cell.released.splitlines()
    return "\n".join("    return None" if "raise NotImplementedError" in line else line for line in lines)


@pytest.mark.slow
@pytest.mark.parametrize("id", LABS)
def test_return_none_everywhere_scores_zero(id, tmp_path):
    record = graded(id, tmp_path, returning_none, "local")
    assert not record.get("failed")
    assert {question: got for question, got in points(record).items() if got} == {}


@pytest.mark.slow
def test_a_check_that_a_no_op_passes_earns_points_only_with_another_check(tmp_path):
    first = ("1.1", "1.2", "1.3", "1.4")
    record = graded(
        "01", tmp_path, lambda cell: returning_none(cell) if cell.name in first else cell.released
    )
    passed = [c for q in record["questions"].values() for c in q["checks"] if c["status"] == "passed"]
    assert {check["what"] for check in passed} == {NO_CREDIT}
    assert record["score"] == 0


@pytest.mark.slow
def test_a_later_solution_is_loaded_only_for_the_check_that_cannot_run_without_it(lab, tmp_path):
    with (lab.lab.folder / "given.py").open("a") as given:
        given.write("\nfrom labkit import unwritten\ndouble = unwritten('90.2')\n")
    with (lab.own / "hidden.py").open("a") as hidden:
        hidden.write("\n@checks('90.1', 'needs 90.2', points=4)\ndef needs(p):\n    p.call('double', 1)\n")
    hand_in(lab, tmp_path, "ada", ex1=ADD)
    hand_in(lab, tmp_path, "mallory", ex1=ADD.replace("request.amount", "double(request.amount) // 2"))
    ada, mallory = (record["questions"]["90.1"]["checks"] for record in grade(lab, tmp_path).values())
    assert [check["status"] for check in ada] == ["passed"] * 3
    assert "passed" not in [check["status"] for check in mallory[:2]]
