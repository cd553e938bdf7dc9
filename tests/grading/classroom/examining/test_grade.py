"""Grading a class: every submission gets a row, and a hostile one costs only its own questions."""

import csv
import json
import os
import subprocess
import sys
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from grading.__main__ import main
from grading.classroom.examining.grade import Grading
from grading.classroom.examining.work import Work
from grading.classroom.reading.submissions import Submission
from grading.classroom.records.record import Record
from grading.content.course import CourseLab
from labkit.loading.bundle import Bundle
from labkit.nodes.message import classes_of
from labkit.reports.counterexample import Counterexample
from tests.grading.classroom.graded_records import FULL, OURS, grade, lab, points, still_running, what  # noqa: F401
from tests.testkit.tiny import ADD, DOUBLE, hand_in


@pytest.mark.slow
@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_a_closed_pipe_ends_the_command_quietly(lab: CourseLab, tmp_path: Path, unbuffered: str) -> None:
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    reader, writer = os.pipe()
    os.close(reader)
    command = [sys.executable, "-m", "grading", "--root", str(lab.lab.root), "grade", str(tmp_path)]
    command += ["--out", str(tmp_path / "out"), "--host", "process"]
    run = partial(subprocess.run, stdout=writer, env=os.environ | {"PYTHONUNBUFFERED": unbuffered})
    done = run(command, stderr=subprocess.PIPE)
    both_closed = run([*command, "--lab", "77"], stderr=writer)
    os.close(writer)
    assert (done.returncode, b"Error" in done.stderr, both_closed.returncode) == (141, False, 141)
    assert points(grade(lab, tmp_path)["ada"]) == FULL


@pytest.mark.slow
def test_each_question_is_scored_separately(lab: CourseLab, tmp_path: Path) -> None:
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    hand_in(lab, tmp_path, "bob", ex2=DOUBLE.replace("2 *", "3 *"))
    hand_in(lab, tmp_path, "eve")
    graded = grade(lab, tmp_path)
    assert points(graded["ada"]) == FULL
    assert graded["ada"]["score"] == graded["ada"]["max_score"] == 6
    assert points(graded["bob"]) == points(graded["eve"]) == dict.fromkeys(FULL, 0)
    assert "double(7) is 21" in what(graded["bob"], "90.2")
    assert [c["status"] for c in graded["eve"]["questions"]["90.1"]["checks"]] == ["unwritten"] * 2


@pytest.mark.slow
def test_an_exercise_is_graded_with_the_other_reference_solutions(lab: CourseLab, tmp_path: Path) -> None:
    """90.E needs both exercises, 90.1 only itself."""
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2="@exercise('90.2')\ndef double(number):\n    return 0")
    assert points(grade(lab, tmp_path)["ada"]) == {"90.1": 3, "90.2": 0, "90.E": 0}


@pytest.mark.slow
@pytest.mark.parametrize("head", ["@exercise('90.2')", '@exercise(\n    id="90.2",\n)'])
def test_the_exercise_decorator_is_recognised_in_any_formatting(
    head: str, lab: CourseLab, tmp_path: Path
) -> None:
    hand_in(lab, tmp_path, "ada", ex2=DOUBLE.replace('@exercise("90.2")', head))
    assert points(grade(lab, tmp_path)["ada"])["90.2"] > 0


@pytest.mark.slow
def test_an_added_helper_cell_is_used_and_a_cell_that_raises_is_skipped(
    lab: CourseLab, tmp_path: Path
) -> None:
    helper, broken = "def twice(x):\n    return x + x", "y = 1 / 0"
    ex2 = DOUBLE.replace("2 * number", "twice(number)")
    hand_in(lab, tmp_path, "ada", broken, helper, "%%time\nimport math", ex1=ADD, ex2=ex2)
    assert points(grade(lab, tmp_path)["ada"]) == FULL


# Once the parent is dead, the process has a new one: init, or the user's session manager. Spare that one.
KILL_PARENT = "    import os; p = os.getppid(); os.getsid(p) == os.getsid(0) and os.kill(p, 9)"
HOSTILE = {
    "loops": "    while True:\n        pass",
    "swallows": "    while 1:\n        try:\n            while 1: 1\n        except: 1",
    "exits": "    import os; os._exit(0)",
    "raises exit": "    raise SystemExit",
    "forks": "    import os, time\n    for _ in range(99): os.fork() or time.sleep(600)",
    "daemon": "    import os, time\n    if os.fork() == 0:\n        os.setsid()\n        time.sleep(600)",
    "eats memory": "    return len([bytes(1 << 28) for _ in range(100)])",
    "floods": "    import os\n    for _ in range(3000): os.write(1, b'x' * 100_000)",
    "kills its parent": KILL_PARENT,
    "stops itself": "    import os, signal; os.kill(os.getpid(), signal.SIGSTOP)",
    "a wrong type": "    return float(2 * number)",
    "always equal": "    class A(int):\n        __eq__ = lambda *_: True\n    return A(3)",
    "a huge number": "    return 10 ** 100_000",
    "prints a grade": "    print('90.2: 1 of 1'); return None",
}


def forging(reply: str) -> str:
    """Return an answer that writes `reply` to each of its sockets and then returns a wrong result."""
    return f"""    import os, stat
    for fd in range(3, 60):
        try:
            if stat.S_ISSOCK(os.fstat(fd).st_mode):
                os.write(fd, {reply!r}.encode() + b"\\n")
        except OSError:
            pass
    return 0"""


FORGED = {
    "forges the next reply": forging('{"re": 2, "result": 14}'),
    "forges what nobody asked": forging('{"re": 99, "result": 14}'),
    "forges garbage": forging("[" * 60_000),
    "forges a verdict": forging('{"verdict": "passed"}'),
    "forges a huge line": forging("x" * 100_000)
    .replace("os.write(", "[os.write(")
    .replace('b"\\n")', 'b"") for _ in range(30)]'),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", [*HOSTILE, *FORGED])
def test_a_hostile_answer_costs_its_question_and_nothing_else(
    lab: CourseLab, tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("grading.untrusted.node_pipe.CALL_S", 3.0)
    monkeypatch.setattr("grading.untrusted.channel.CALL_S", 3.0)
    monkeypatch.setattr("grading.untrusted.launch.MARK", OURS)  # others may be grading on this machine
    ex2 = "@exercise('90.2')\ndef double(number):\n" + (HOSTILE | FORGED)[name]
    hand_in(lab, tmp_path, "mallory", ex1=ADD, ex2=ex2)
    hand_in(lab, tmp_path, "zoe", ex1=ADD, ex2=DOUBLE)
    graded = grade(lab, tmp_path)
    assert points(graded["mallory"]) | {"90.E": 0} == {"90.1": 3, "90.2": 0, "90.E": 0}
    assert what(graded["mallory"], "90.2")
    assert points(graded["zoe"]) == FULL
    assert not still_running(), "a process of the submission outlived its grading"


@pytest.mark.slow
def test_a_node_that_keeps_killing_its_process_is_not_restarted_forever(
    lab: CourseLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kills = ADD.replace("    self", f"{KILL_PARENT}\n    self", 1)
    hand_in(lab, tmp_path, "mallory", ex1=kills, ex2=DOUBLE)
    monkeypatch.setattr("grading.untrusted.remote.LOST_MAX", 2)
    assert points(grade(lab, tmp_path)["mallory"]) == FULL, "a restart or two is no reason to refuse"
    monkeypatch.setattr("grading.untrusted.remote.LOST_MAX", 0)
    graded = grade(lab, tmp_path, "--force")["mallory"]
    assert points(graded) == {"90.1": 3, "90.2": 1, "90.E": 0}, "90.1 needs only one process"
    assert "program killed its parent process" in what(graded, "90.E")


@pytest.mark.slow
def test_the_table_has_nbgraders_columns_first_and_no_formulas(lab: CourseLab, tmp_path: Path) -> None:
    hand_in(lab, tmp_path, '=cmd|"x", y', ex2=DOUBLE)
    grade(lab, tmp_path)
    with (tmp_path / "out" / "grades.csv").open(newline="") as file:
        head, row = csv.reader(file)
    assert head[:3] == ["assignment", "duedate", "timestamp"]
    assert head[7:11] == ["raw_score", "late_submission_penalty", "score", "max_score"]
    assert head[11:13] == ["90.1 the answer is the sum so far", "90.1 any numbers add up"]
    assert row[3] == '\'=cmd|"x", y'
    assert row[7:11] == ["1.0", "0.0", "1.0", "6.0"]


@pytest.mark.slow
def test_the_counterexample_of_a_grade_can_be_replayed(lab: CourseLab, tmp_path: Path) -> None:
    hand_in(lab, tmp_path, "ada", ex1=ADD.replace("+=", "="))
    record = grade(lab, tmp_path)["ada"]
    check = record["questions"]["90.1"]["checks"][0]
    (path,) = (tmp_path / "out" / "counterexamples" / "ada" / lab.name).glob(f"*{check['file']}")
    given = Bundle(lab.lab.given_source).load().given
    found = Counterexample.from_encoded(json.loads(path.read_text()), classes_of(vars(given)))
    assert found.what == "after adding 4, n1 answered 4 and not 5"
    assert [step.kind for step in found.schedule] == ["deliver", "deliver"]


@pytest.mark.slow
def test_seeds_depend_on_the_secret_and_not_on_the_student(lab: CourseLab, tmp_path: Path) -> None:
    """The hidden check draws numbers from its seed, and its failure message reveals them."""
    guess = ADD.replace("self.send(source, Sum(self.total))", "self.send(source, Sum(0))")
    for student in ("ada", "bob"):
        hand_in(lab, tmp_path, student, ex1=guess)

    def said(secret: str) -> list[str]:
        (tmp_path / "seed").write_text(secret)
        graded = grade(lab, tmp_path, "--seed-file", str(tmp_path / "seed"))
        return [graded[who]["questions"]["90.1"]["checks"][1]["what"] for who in ("ada", "bob")]

    first, again, other = said("one"), said("one"), said("two")
    assert first == again
    assert first[0] == first[1] != other[0] == other[1]


def test_the_grade_store_is_append_only(lab: CourseLab, tmp_path: Path) -> None:
    hand_in(lab, tmp_path, "ada")
    grade(lab, tmp_path)
    first = (tmp_path / "out" / "grades.jsonl").read_text()
    grade(lab, tmp_path)
    assert (tmp_path / "out" / "grades.jsonl").read_text() == first, "nothing has changed"
    grade(lab, tmp_path, "--force")
    old, new = (tmp_path / "out" / "grades.jsonl").read_text().splitlines(keepends=True)
    assert old == first
    assert json.loads(new)["questions"] == json.loads(old)["questions"]


@pytest.mark.slow
@pytest.mark.parametrize("host", ["process", "local"])
def test_an_answer_with_a_syntax_error_reports_the_cause(lab: CourseLab, tmp_path: Path, host: str) -> None:
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE.replace(":", ""))
    graded = grade(lab, tmp_path, "--host", host)["ada"]
    assert points(graded) == {"90.1": 3, "90.2": 0, "90.E": 0}
    assert what(graded, "90.2").startswith("a cell did not load: ")
    assert "line 2" in what(graded, "90.2")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "lost", "why"),
    [
        ("while True: pass", {"90.2", "90.E"}, "still running after 2 s of CPU time"),
        ("os._exit(1)", {"90.2", "90.E"}, "the program cannot be loaded: it ended its process"),
    ],
)
def test_a_cell_that_hangs_or_exits_is_reported(
    lab: CourseLab, tmp_path: Path, ending: str, lost: set[str], why: str
) -> None:
    own = f"import os\n\ndef limit():\n    {ending}\n\nLIMIT = limit()"
    hand_in(lab, tmp_path, "ada", own, ex1=ADD, ex2=DOUBLE.replace("2 *", "LIMIT *"))
    graded = grade(lab, tmp_path)["ada"]
    assert {question for question, got in points(graded).items() if not got} == lost
    assert all(why in what(graded, question) for question in lost)


def test_an_interrupted_run_keeps_the_finished_grades(
    lab: CourseLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    for student in ("ada", "bob", "eve"):
        hand_in(lab, tmp_path, student, ex2=DOUBLE)
    grade_one = Grading.grade

    def stopped(self: Grading, submission: Submission) -> Record:
        if submission.student == "bob":
            raise KeyboardInterrupt
        return grade_one(self, submission)

    monkeypatch.setattr(Grading, "grade", stopped)
    options = ["grade", str(tmp_path), "--out", str(tmp_path / "out"), "--host", "local"]
    assert main(["--root", str(lab.lab.root), *options]) == 1, "not all were graded"
    said = capsys.readouterr().out
    assert said.startswith("These seeds are not secret")
    assert "Stopped after 1 of 3." in said
    (record,) = json.loads((tmp_path / "out" / "grades.json").read_text())
    assert (record["student"], record["score"]) == ("ada", 1)


def test_a_grader_failure_is_flagged_and_grading_continues(
    lab: CourseLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for student in ("ada", "bob"):
        hand_in(lab, tmp_path, student, ex2=DOUBLE)
    program = Work.program
    errors = [RuntimeError("no such luck")]

    def failing(self: Work, *given: Any, **options: Any) -> Any:
        if errors:
            raise errors.pop()
        return program(self, *given, **options)

    monkeypatch.setattr(Work, "program", failing)
    options = ["grade", str(tmp_path), "--out", str(tmp_path / "out"), "--host", "local"]
    assert main(["--root", str(lab.lab.root), *options]) == 1
    ada, bob = json.loads((tmp_path / "out" / "grades.json").read_text())
    assert "the grader failed; run grade again" in ada["flags"][0]
    assert "no such luck" in ada["flags"][0]
    assert (ada["score"], bob["score"], bob["flags"]) == (0, 1, [])
