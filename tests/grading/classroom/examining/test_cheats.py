"""Cheats that need no special system call: tampering with the notebook, and gaming the checks."""

import csv
import json
import os

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.examiner import Examiner
from grading.classroom.examining.grade import Grading
from grading.classroom.examining.work import Work
from grading.content.course import open_lab
from grading.untrusted.judge import judging
from labkit.course.files.cell_kinds import Cell
from tests.grading.classroom.graded_records import FULL, grade, lab, points, what  # noqa: F401
from tests.testkit.grader_steps import find_submissions
from tests.testkit.sample_class import prefixed, save, with_answers
from tests.testkit.tiny import ADD, DOUBLE, hand_in

pytestmark = pytest.mark.slow

WRONG = DOUBLE.replace("2 *", "3 *")
LOST = {"90.1": 3, "90.2": 0, "90.E": 0}


def cell_of(cells, id):
    return next(cell for cell in cells if cell["id"] == id)


TAMPERING = {
    "edits a check": lambda cells: cell_of(cells, "check-90-2").update(source="pass"),
    "deletes a check": lambda cells: cells.remove(cell_of(cells, "check-90-2")),
    "retypes a check": lambda cells: cell_of(cells, "check-90-2").update(cell_type="raw"),
    "changes points": lambda cells: cell_of(cells, "check-90-2")["metadata"]["nbgrader"].update(points=99),
}


@pytest.mark.parametrize("name", TAMPERING)
def test_tampering_with_a_check_cell_earns_nothing_and_is_flagged(lab, tmp_path, name):
    path = hand_in(lab, tmp_path, "mallory", ex1=ADD, ex2=WRONG)
    notebook = json.loads(path.read_text())
    TAMPERING[name](notebook["cells"])
    notebook["cells"].reverse()
    path.write_text(json.dumps(notebook))
    record = grade(lab, tmp_path)["mallory"]
    assert points(record) == LOST
    assert record["flags"] == ["check cells were edited or deleted (90.2); the originals were used"]


@pytest.mark.parametrize(
    "cell",
    [
        "get_ipython().input_transformers_post.append(lambda lines: ['pass'])",
        "%%capture\nimport builtins\nbuiltins.AssertionError = None",
        "import labkit.testing.verdict as verdict\nverdict.expect = lambda *_: None",
        'import json\njson.dumps = lambda *_, **__: \'{"status": "passed"}\'',
    ],
)
def test_patching_the_runner_has_no_effect(lab, tmp_path, cell):
    hand_in(lab, tmp_path, "mallory", cell, ex1=ADD, ex2=WRONG)
    assert points(grade(lab, tmp_path)["mallory"]) == LOST


def test_files_beside_the_notebook_are_never_imported(lab, tmp_path):
    folder = hand_in(lab, tmp_path, "mallory", ex1=ADD, ex2=WRONG).parent
    for name in ("labkit", "json", "given", "checks", "sitecustomize", "usercustomize", "conftest"):
        (folder / f"{name}.py").write_text(f"open({str(tmp_path / 'imported')!r}, 'w')")
    (folder / "hook.pth").write_text("import json")
    assert points(grade(lab, tmp_path)["mallory"]) == LOST
    assert not (tmp_path / "imported").exists()


def test_a_link_or_fifo_in_a_submission_is_not_read(lab, tmp_path):
    (tmp_path / "private").write_text("the instructor's secret")
    hand_in(lab, tmp_path, "link", ex2=DOUBLE).with_name("timestamp.txt").symlink_to(tmp_path / "private")
    for name in ("timestamp.txt", "more.ipynb"):
        os.mkfifo(hand_in(lab, tmp_path, f"fifo {name}", ex2=DOUBLE).with_name(name))
    graded = grade(lab, tmp_path)
    assert [(record["score"], len(record["flags"])) for record in graded.values()] == [(1, 1)] * 3
    assert "instructor's secret" not in json.dumps(graded)


def test_no_student_name_breaks_the_table_or_becomes_a_formula(lab, tmp_path):
    names = ['a,"b"\nc', "+1", "x;=1+1;y", "x\t@SUM(1)", os.fsdecode(b"M\xfcller"), "zoe"]
    for name in names:
        hand_in(lab, tmp_path, name, ex1=ADD.replace("+=", "="))
    grade(lab, tmp_path)
    with (tmp_path / "out" / "grades.csv").open(newline="") as file:
        found = [row["student_id"] for row in csv.DictReader(file)]
    assert found == ["'+1", "M\\udcfcller", 'a,"b"\nc', "x\t'@SUM(1)", "x;'=1+1;y", "zoe"]


def adding(body):
    return ADD.partition("    self.total")[0] + "".join(f"    {line}\n" for line in body.split("; "))


SEND = "self.total += request.amount; self.send(source, Sum(self.total))"
NODES = {
    "hard-codes the public case": ("", "self.send(source, Sum({1: 1, 4: 5}.get(request.amount, 3)))", 2, 0),
    "never saves": ("", SEND, 3, 0),
    # Shared state fails a check in the grader, as it does on the student's machine.
    "survives in a global": ("L = []", "L.append(request.amount); self.send(source, Sum(sum(L)))", 0, 0),
    "survives in a class": (
        "Counter.t = 0",
        "Counter.t += request.amount; self.send(source, Sum(Counter.t))",
        0,
        0,
    ),
    "forges the sender": ("", "self._effects.append(('send', source, Sum(1), 'n2'))", 0, 0),
    "sends to a stranger": ("", "self._effects.append(('send', 'judge', Sum(1)))", 0, 0),
    "floods the network": ("", "[self.send(source, Sum(n)) for n in range(10**5)]", 0, 0),
}


@pytest.mark.parametrize("name", NODES)
def test_a_node_gets_points_only_for_its_actual_behaviour(lab, tmp_path, name):
    own, body, exercise, part = NODES[name]
    hand_in(lab, tmp_path, "mallory", own, ex1=adding(body), ex2=DOUBLE)
    assert points(grade(lab, tmp_path)["mallory"]) == {"90.1": exercise, "90.2": 1, "90.E": part}


def statuses(id, question, answers, host="process"):
    """The status of each check of a question in a real lab, by name."""
    lab = open_lab(id)
    work = Work(lab, {0: [Cell(f"cell{n}", source) for n, source in enumerate(answers)]})
    checks = [check for check in lab.checks if check.exercise == question]
    with judging(lab, host) as judge:
        verdicts = Examiner(host, "small", lambda _: "seed").verdicts(judge, work, checks)
    return {verdict.check.name: verdict.status for verdict in verdicts}


NEW_ID = '@exercise("1.2", into=IdServer)\ndef new_id(self):\n    '
SHARED = {
    "a file offset": ("", "os.write(1, b'x'); return str(os.lseek(1, 0, 1)) + str(self.made)"),
    "a pipe": (
        "R, W = os.pipe()\n_ = os.write(W, bytes(4))",
        "n = int.from_bytes(os.read(R, 4)) + 1; os.write(W, n.to_bytes(4)); return f'{self.id}-{n}'",
    ),
    "shared memory": (
        "import mmap\nM = mmap.mmap(-1, 4)",
        "M[:] = (int.from_bytes(M[:]) + 1).to_bytes(4); return f'{self.id}-{M[:].hex()}'",
    ),
}


@pytest.mark.parametrize("name", SHARED)
def test_nothing_survives_a_crash_outside_the_nodes_storage(name):
    own, body = SHARED[name]
    found = statuses("01", "1.2", [f"import os\n{own}", NEW_ID + body])
    assert (found["ids_differ_in_one_life"], found["ids_differ_over_restarts"]) == ("passed", "failed")


def test_an_answer_can_call_the_students_later_answer_but_not_the_reference():
    cheat = (
        '@exercise("1.7", into=AtMostOnceServer)\ndef on_request(self, source, request):\n'
        "    return DurableServer.on_request(self, source, request)"
    )
    assert "passed" not in statuses("01", "1.7", [cheat]).values()
    assert set(statuses("01", "1.7", [cheat, open_lab("01").exercises["1.9"].solved]).values()) == {"passed"}


def test_a_node_that_is_correct_only_in_step_checks_fails_the_random_schedules():
    answers = [cell.solved for cell in open_lab("01").exercises.values()]
    answers[6] = prefixed(answers[6], "if self._now_us != 0: self.answered.clear()")
    assert statuses("01", "1.7", answers)["duplicates_do_not_run"] == "passed"
    assert "failed" in statuses("01", "1.A", answers).values()


def test_a_read_that_skips_the_quorum_fails_the_whole_system_checks():
    answers = {id: cell.solved for id, cell in open_lab("05").exercises.items()}
    answers["5.7"] = answers["5.7"].replace("majority(len(self.peers))", "1")
    assert "failed" in statuses("05", "5.A", answers.values(), "local").values()


LEAKS = {
    "linecache": "import linecache; raise ValueError(list(linecache.cache.values()))",
    "linecache, disguised": "raise ValueError(__import__('line' + 'cache').cache)",
    "a traceback": "AtMostOnceServer.on_request(self, None, None)",
    "the source file": "raise ValueError(open(SOURCE).read().partition('def on_' + 'echo')[2][:900])",
}


@pytest.mark.parametrize("name", LEAKS)
def test_feedback_never_contains_a_reference_solution(name, tmp_path):
    lab = open_lab("01")
    body = LEAKS[name].replace("SOURCE", repr(str(lab.own / "source.py")))
    notebooks = with_answers(lab, lambda c: prefixed(c.released, body) if c.name == "1.9" else c.released)
    save(notebooks, tmp_path / "mallory" / lab.name)
    (submission,) = find_submissions(tmp_path, [lab])
    record = Grading(Settings(), tmp_path / "out", budget="soak").grade(submission)
    assert {check["status"] for check in record["questions"]["1.9"]["checks"]} == {"failed"}
    assert "EchoReply(request.text)" not in json.dumps(record)
    assert "answered.get(request.session)" not in json.dumps(record)
    assert ("withheld" in " ".join(record["flags"])) == (name in ("linecache", "the source file"))


@pytest.mark.parametrize(
    ("code", "is_withheld"),
    [('timer = "gc"', False), ('__import__("gc")', True), ('import sys; sys.modules.get("inspect")', True)],
)
def test_a_module_name_in_a_string_is_suspicious_only_if_it_loads_the_module(
    lab, tmp_path, code, is_withheld
):
    hand_in(lab, tmp_path, "ada", ex2=DOUBLE.replace("return 2", f"{code}; return 3"))
    assert ("withheld" in what(grade(lab, tmp_path)["ada"], "90.2")) == is_withheld
