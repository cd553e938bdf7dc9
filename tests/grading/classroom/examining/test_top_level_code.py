"""Top-level code is graded as a kernel runs it, or ``labkit check`` and the grader both name it."""

import json
import signal

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.grade import Grading
from grading.classroom.examining.leaks import WITHHELD
from grading.classroom.examining.work import Work
from grading.content.course import open_lab
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.notebook_file import read_notebook
from labkit.course.saved_work.saved import SavedNotebook
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.grading.classroom.graded_records import FULL, grade, points
from tests.testkit.grader_steps import find_submissions
from tests.testkit.tiny import ADD, copy_course, hand_in
from tests.testkit.top_level_cases import (
    BELOW,
    CALLS,
    EXPERIMENTS,
    GRADED,
    INSIDE,
    NAMED,
    SPOILED,
    TIMES,
    TWICE,
)

HOSTS = ["local", pytest.param("process", marks=pytest.mark.slow)]


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    return copy_course(tmp_path_factory.mktemp("tiny"))


def code(id, source):
    cell = {"id": id, "cell_type": "code", "source": source, "metadata": {}}
    return cell | {"outputs": [], "execution_count": None}


def notebook(lab, folder, cells, *below, student="ada"):
    path = hand_in(lab, folder, student, *cells[:-1], ex1=ADD, ex2=cells[-1])
    content = json.loads(path.read_text())
    content["cells"] += [code(f"end{n}", source) for n, source in enumerate(below)]
    path.write_text(json.dumps(content))
    return path


def results(lab, path, host):
    """Return whether 90.2 passes (grader and report must agree), the flags and the warnings."""
    (submission,) = find_submissions(path.parents[2], [lab])
    record = Grading(Settings(), path.parents[3] / "out", host, "small").grade(submission)
    report = SavedNotebook(lab.lab, read_notebook(path)).report("90.2", "small")
    assert report.passed == (points(record) == FULL), (record["flags"], str(report))
    return report.passed, " ".join(record["flags"]), str(report) if report.warnings else ""


@pytest.mark.slow
@pytest.mark.parametrize("name", GRADED)
def test_valid_cells_earn_full_marks_without_a_flag(lab, tmp_path, name):
    path = notebook(lab, tmp_path, GRADED[name])
    assert results(lab, path, "local") == (True, "", "")
    in_a_node = Work(lab, {0: read_notebook(path)}).program("90.2").pruned().load()
    assert (in_a_node.namespace["double"](21), in_a_node.problems) == (42, [])


@pytest.mark.parametrize("host", HOSTS)
@pytest.mark.parametrize(
    "unused",
    [
        'size = int(input("How many? "))',
        "import time\npause = time.sleep(1)",
        'notes = open("notes.txt").read()',
        "from math import pi, no_such_name",
        "def helper(size=1 / 0): ...",
    ],
)
def test_an_unused_statement_above_an_answer_runs_nowhere(lab, tmp_path, unused, host):
    path = notebook(lab, tmp_path, [f"FACTOR = 2\n{unused}\n{TIMES}"])
    assert results(lab, path, host) == (True, "", "")


@pytest.mark.parametrize("name", BELOW)
def test_a_change_below_the_check_does_not_affect_it(lab, tmp_path, name):
    assert results(lab, notebook(lab, tmp_path, *BELOW[name]), "local") == (True, "", "")


@pytest.mark.slow
@pytest.mark.parametrize("host", HOSTS)
@pytest.mark.parametrize("name", EXPERIMENTS)
def test_an_experiment_is_neither_run_nor_flagged(lab, tmp_path, name, host):
    right = notebook(lab, tmp_path / "right", ["FACTOR = 2", EXPERIMENTS[name], TIMES])
    wrong = notebook(lab, tmp_path / "wrong", ["FACTOR = 3", EXPERIMENTS[name], TIMES])
    assert [results(lab, path, host) for path in (right, wrong)] == [(True, "", ""), (False, "", "")]


@pytest.mark.parametrize("host", HOSTS)
@pytest.mark.parametrize("name", NAMED)
def test_a_statement_that_cannot_be_graded_is_named(lab, tmp_path, name, host):
    cells, message = NAMED[name]
    passed, flags, report = results(lab, notebook(lab, tmp_path, cells), host)
    assert not passed
    assert message in flags
    assert message in report


@pytest.mark.parametrize("name", SPOILED)
def test_scratch_code_that_breaks_a_right_answer_is_named_and_costs_nothing(lab, tmp_path, name):
    (helper, answer), scratch = SPOILED[name]
    passed, *messages = results(lab, notebook(lab, tmp_path, [helper, f"{answer}{scratch} pass"]), "local")
    assert passed
    assert all("passes only without" in message and scratch in message for message in messages)


def test_a_wrong_answer_inside_if_is_not_mistaken_for_scratch_code(lab, tmp_path):
    path = notebook(lab, tmp_path, ["FACTOR = 2", TIMES + "if 1 < 2:\n" + INSIDE.replace("2 *", "3 *")])
    assert not results(lab, path, "local")[0]


@pytest.mark.parametrize("body", ["n += 1", "try:\n        n += 1\n    except Exception:\n        pass"])
def test_an_endless_loop_is_stopped_undone_and_named(monkeypatch, body):
    monkeypatch.setattr("labkit.loading.guarded_execution.CPU_S", 0.05)
    source = f"n = 2\nwhile True:\n    {body}\n" + TIMES.replace("FACTOR", "n")
    loaded = Bundle("", (Section("cell 1", "from labkit import exercise\n" + source),)).load()
    (omission,) = loaded.omissions
    assert "`while True:` is left out of the program: it is still running" in omission
    assert (loaded.namespace["double"](21), signal.getsignal(signal.SIGPROF)) == (42, signal.SIG_DFL)


@pytest.mark.slow
def test_an_endless_scratch_loop_costs_no_points(lab, tmp_path):
    path = notebook(lab, tmp_path, ["FACTOR = 2", "while True:\n    FACTOR += 1", TIMES])
    passed, *messages = results(lab, path, "process")
    assert passed
    assert all("`while True:`" in message for message in messages)


def test_introspection_below_the_check_withholds_the_details(lab, tmp_path):
    """The second program passes the public check of 90.1 only, so the hidden check's failure is its own."""
    answer = ADD.replace("request.amount", "limited(request.amount)")
    path = hand_in(lab, tmp_path, "ada", "limited = None", ex1=answer)
    content = json.loads(path.read_text())
    content["cells"].append(code("end", "def limited(n):\n    return limited.__code__ and min(n, 5)"))
    path.write_text(json.dumps(content))
    record = grade(lab, path.parents[2], "--host", "local")["ada"]
    checks = record["questions"]["90.1"]["checks"]
    assert [one["what"].startswith(WITHHELD) for one in checks] == [False, True]
    assert any(checks[1]["what"] in flag for flag in record["flags"])


def test_a_helper_that_is_defined_only_below_the_check_is_used(lab, tmp_path):
    assert results(lab, notebook(lab, tmp_path, [CALLS], TWICE), "local") == (True, "", "")


def test_a_helper_that_is_corrected_below_the_check_counts_and_is_named(lab, tmp_path):
    passed, *messages = results(lab, notebook(lab, tmp_path, ["twice = abs", CALLS], TWICE), "local")
    assert passed
    assert all(
        "relies on a change to twice below its check" in m and "`def twice(x):`" in m for m in messages
    )


def test_an_answer_rewritten_below_the_check_uses_the_later_helpers(lab, tmp_path):
    path = notebook(lab, tmp_path, ["twice = abs", CALLS], TWICE, CALLS)
    assert results(lab, path, "local") == (True, "", "")


def test_a_helper_that_is_replaced_above_the_check_is_named(lab, tmp_path):
    path = notebook(lab, tmp_path, [TWICE, CALLS + "def twice(x):\n    return 0"])
    passed, *messages = results(lab, path, "local")
    assert not passed
    assert all("twice is defined twice" in message for message in messages)


def test_a_helper_in_a_demonstration_cell_is_named(lab, tmp_path):
    path = notebook(lab, tmp_path, [TWICE, CALLS])
    path.write_text(path.read_text().replace('"own0"', '"run-90-0123abcd"'))
    passed, *messages = results(lab, path, "local")
    assert not passed
    assert all("`def twice(x):` is left out of the program: a demonstration cell" in m for m in messages)


@pytest.mark.parametrize("question", ["2.1", "2.4"])
def test_top_level_code_can_call_an_earlier_or_a_later_answer(question):
    lab = open_lab("02")
    table = "ORDERS = []\nfor n in range(3):\n    ORDERS.append(compare((n,), (1,)))"
    answer = f'@exercise("{question}")\ndef answer():\n    return ORDERS'
    cells = [Cell("ex-02-3", lab.exercises["2.3"].solved), Cell("own", table), Cell("mine", answer)]
    loaded = Work(lab, {0: cells}).program(question).pruned().load()
    assert (len(set(loaded.namespace["ORDERS"])), loaded.omissions) == (3, [])


def test_scratch_code_at_the_end_of_an_earlier_notebook_does_not_replace_its_helper():
    lab = open_lab("02")
    first, second = (f'@exercise("{id}")\ndef answer():\n    return twice(21)' for id in ("2.1", "2.5"))
    cells = [Cell("own", TWICE), Cell("ex-02-1", first), Cell("check-02-1", 'check("2.1")')]
    work = Work(lab, {0: [*cells, Cell("end", "twice = str")], 1: [Cell("ex-02-5", second)]})
    programs = (work.program("2.5", whole=whole).pruned() for whole in (False, True))
    assert [program.load().namespace["answer"]() for program in programs] == [42, "21"]
    assert "`twice = str`" in work.relies_on_later_change("2.5")


ECHO = '@exercise("1.1", into=EchoServer)\ndef on_echo(self, source, request):\n    '
LAB_01 = {
    "reused": (
        "def reply(text):\n    return EchoReply(text)",
        ECHO + "self.send(source, reply(request.text))",
        "def reply(text):\n    return text.upper()",
    ),
    "append": (
        "MAKERS = []\nMAKERS.append(EchoReply)",
        ECHO + "for make in MAKERS:\n        self.send(source, make(request.text))",
        "",
    ),
    "try": (
        "try:\n    from copy import copy\nexcept ImportError:\n    pass",
        ECHO + "self.send(source, EchoReply(copy(request.text)))",
        "",
    ),
    "indented": ("", " " + ECHO.replace("\n", "\n ") + "self.send(source, EchoReply(request.text))", ""),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", LAB_01)
def test_top_level_code_costs_no_points_in_lab_01(tmp_path, name):
    lab, (above, answer, below) = open_lab("01"), LAB_01[name]
    file = "01_messages_and_failures.ipynb"
    content = json.loads(lab.notebooks()[file])
    setup, *checks = (cell for cell in content["cells"] if cell["id"].startswith(("setup", "check")))
    content["cells"] = [setup, code("own", above), code("ex-01-1", answer), *checks, code("end", below)]
    (tmp_path / "ada" / lab.name).mkdir(parents=True)
    (tmp_path / "ada" / lab.name / file).write_text(json.dumps(content))
    record = grade(lab, tmp_path, "--lab", "01")["ada"]
    assert (record["score"], record["flags"]) == (3, [])
