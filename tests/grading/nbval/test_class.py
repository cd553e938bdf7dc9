"""Grading a class with pytest: the judge, the table of students, parallel runs and saved outputs."""

import json
import re
import subprocess
import sys

import pytest

from grading.authoring.execute import execute, executed_path
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.configuration.settings import read_adaptation
from grading.classroom.examining.grade import Grading
from grading.content.course import ROOT, open_lab
from grading.teaching.handouts.handout_settings import summary_lines
from grading.untrusted import sandbox
from tests.grading.nbval.class_runs import run
from tests.testkit.grader_steps import find_submissions
from tests.testkit.sample_class import cells_of, prefixed, save, save_hand_in, with_answers
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

pytestmark = pytest.mark.slow
DOCUMENTED = DOUBLE.replace("    return", '    "Return twice the number."\n    return')
WRONG_DOUBLE = DOUBLE.replace("2 *", "3 *")


@pytest.fixture
def lab(tmp_path):
    return copy_course(tmp_path)


@pytest.fixture
def small_class(lab, tmp_path):
    folder = hand_in(lab, tmp_path, "ada@example.org", ex1=ADD, ex2=DOUBLE).parent
    for name in ("conftest.py", "test_mine.py"):
        (folder / name).write_text("import os; os._exit(7)")
    path = hand_in(lab, tmp_path, "=bob [2]", "1 / 0", ex1=ADD, ex2=WRONG_DOUBLE)
    save_hand_in({path.name: json.loads(path.read_text())}, path.parents[1] / "lab90-hand-in.zip")
    path.unlink()
    (tmp_path / "submitted" / "cat").mkdir()
    return tmp_path


def test_the_output_ends_with_a_line_for_each_student_also_in_parallel(small_class):
    serial = run(small_class, "--points-csv", "serial.csv")
    assert serial.totals == {"'=bob [2]": "3", "ada@example.org": "6", "cat": "0"}, serial.text
    assert serial.rows["ada@example.org"] == {
        "student": "ada@example.org", "name": "", "90.1": "3", "90.2": "1", "90.E": "2",
        "total": "6", "max_points": "6", "flags": "",
    }  # fmt: skip
    assert serial.text.splitlines()[-4:-1] == [
        "=bob [2]             3 of   6  ! cell 4 of 90_tiny.ipynb fails in the kernel",
        "ada@example.org      6 of   6",
        "cat                  0 of   6  ! nothing handed in: the folder is empty or cannot be read",
    ]
    parallel = run(small_class, "-n", "2", "--dist", "loadscope", "--points-csv", "parallel.csv")
    assert parallel.rows == serial.rows
    assert (small_class / "parallel.csv").read_text() == (small_class / "serial.csv").read_text()


@pytest.mark.parametrize(
    "options", ["-n 2", "-n 2 --dist worksteal", "-n 2 --dist each", "-d --tx 2*popen", "-k check"]
)
def test_no_way_to_divide_the_cells_fails_a_right_answer(lab, tmp_path, options):
    hand_in(lab, tmp_path, "ada", "TWO = 2", ex1=ADD, ex2=DOUBLE.replace("2 *", "TWO *"))
    result = run(tmp_path, "-v", *options.split())
    assert (result.status, result.totals) == (0, {"ada": "6"}), result.text
    for kind in ("(?!check)", "check"):  # the cells share a kernel, and the checks a judge
        workers = set(re.findall(rf"\[(gw\d)\].*PASSED.*::{kind}", result.text))
        assert len(workers) == {"-n 2 --dist each": 2, "-k check": 0}.get(options, 1)


def test_a_check_that_did_not_run_is_not_a_zero(small_class):
    row = run(small_class, "-x").rows["ada@example.org"]
    assert (row["90.1"], row["total"]) == ("", "")
    assert "these checks did not run: 90.1, 90.2, 90.E" in row["flags"]


@pytest.mark.skipif(bool(sandbox.lacking()), reason="needs a sandbox")
def test_the_judge_has_the_sandbox_the_settings_and_the_leak_filter_of_grade(lab, tmp_path):
    (tmp_path / "course.toml").write_text("[labs.90]\nscale = 2")
    fool = "from labkit.testing import LocalProgram as P\nsetattr(P, 'call', lambda s, f, n: 2 * n)"
    hand_in(lab, tmp_path, "fools", fool, ex1=ADD, ex2=WRONG_DOUBLE)
    hand_in(lab, tmp_path, "reads", ex2=prefixed(DOCUMENTED, f"open({str(tmp_path / 'course.toml')!r})"))
    hand_in(
        lab, tmp_path, "quotes", ex2=prefixed(DOCUMENTED, "import linecache; raise KeyError(linecache.cache)")
    )
    hand_in(lab, tmp_path, "dist", ex1=prefixed(ADD, "assert abs(request.amount) < 9"), ex2=DOUBLE)
    result = run(tmp_path)
    assert result.totals == {"dist": "10", "fools": "6", "quotes": "0", "reads": "0"}, result.text
    assert result.rows["dist"]["max_points"] == "12"
    assert "details withheld" in result.rows["quotes"]["flags"]
    assert result.rows["dist"]["90.1"] == "4"  # of 6: it fails only the hidden check


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ([], "--lab-host"),
        (["--points-csv", "absent/points.csv"], "cannot be written"),
        (["--only-lab", "77"], "77"),
        (["--ignore", "submitted/ada"], "No submission was found"),
        (["absent"], "absent is neither"),
    ],
)
def test_a_run_that_cannot_work_stops_before_any_notebook_runs(lab, tmp_path, options, message):
    hand_in(lab, tmp_path, "ada", f"open({str(tmp_path / 'ran')!r}, 'w')")
    result = run(tmp_path, *options, PATH="")
    assert (result.status, result.rows) == (pytest.ExitCode.USAGE_ERROR, {})
    assert message in result.text
    assert not (tmp_path / "ran").exists()


def test_no_file_of_a_class_of_one_runs_and_the_kernel_cannot_reach_the_class(lab, tmp_path):
    private, marker = tmp_path / "private.txt", tmp_path / "marker"
    private.write_text("text")
    write = f"open({str(marker)!r}, 'w')"
    cells = f"open({str(private)!r})", write, "bytearray(3 << 30)", "open('mine', 'w'); bytearray(1 << 26)"
    path = hand_in(lab, tmp_path, "ada", *cells, ex1=ADD, ex2=DOUBLE)
    for name in ("conftest.py", "test_mine.py", "grading.py"):
        for folder in path.parents[:3]:
            (folder / name).write_text(write)
    command = [sys.executable, "-m", "pytest", "--nbval-lax", "submitted", "--course=course"]
    text = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    assert re.findall(r"! cell (\d)", text) == ["4", "5", "6"], text
    assert "ada      6 of   6" in text
    assert not marker.exists()


def test_a_kernel_with_too_many_threads_is_stopped(lab, tmp_path):
    start = "import threading as t, time\nt.stack_size(1 << 18)\nfor _ in range({}): t.Timer(9, id).start()\n"
    cells = (f"{start.format(count)}time.sleep(1.5)" for count in (20, 600))
    hand_in(lab, tmp_path, "ada", *cells, ex1=ADD, ex2=DOUBLE)
    result = run(tmp_path)
    assert result.rows["ada"]["flags"] == "cell 5 of 90_tiny.ipynb fails in the kernel", result.text
    assert "512 processes and threads" in result.text


def test_pytests_defaults_hide_no_student_and_run_no_students_tests(lab, tmp_path):
    for student in ("build", "eve", "left out"):
        hand_in(lab, tmp_path, student, ex2=DOUBLE)
    for name in ("eve/pyvenv.cfg", "venv/pyvenv.cfg", "cat/test_mine.py"):
        (tmp_path / "submitted" / name).parent.mkdir(exist_ok=True)
        (tmp_path / "submitted" / name).write_text("import os; os._exit(7)")
    assert run(tmp_path, "--ignore", "submitted/left out").totals == {"build": "1", "cat": "0", "eve": "1"}


def test_a_notebook_that_the_kernel_cannot_run_is_judged_and_flagged(lab, tmp_path):
    path = hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    path.write_text(path.read_text().replace('["setup"]', "[{}]"))
    row = run(tmp_path).rows["ada"]
    assert row["total"] == "6"
    assert "cannot be run in the kernel" in row["flags"]


def test_the_courses_pytest_ini_is_harmless_but_a_students_own_options_are_refused(lab, tmp_path):
    folders = [hand_in(lab, tmp_path, student).parent for student in ("ada", "bob")]
    command = [sys.executable, "-m", "pytest", "--nbval-lax", "--collect-only", "--course=course", *folders]
    settings = folders[0].with_name("pytest.ini")
    settings.write_bytes((ROOT / "labs" / "pytest.ini").read_bytes())
    assert subprocess.run(command, cwd=tmp_path).returncode == 0
    settings.write_text("[pytest]\naddopts = -x")
    assert b"may be a student's file" in subprocess.run(command, cwd=tmp_path, capture_output=True).stderr


def own_cell(source):
    return {"id": "mine", "cell_type": "code", "source": source, "metadata": {}}


@pytest.mark.lab("01")
def test_one_mistake_costs_once_and_the_points_are_those_of_grade(tmp_path):
    lab = open_lab("01")
    wrong = {"1.1": "return", "1.3": "if request.f == 'append': return None"}
    notebooks = with_answers(lab, lambda cell: prefixed(cell.solved, wrong.get(cell.name, "pass")))
    notebook = notebooks["01_messages_and_failures.ipynb"]
    notebook["cells"] = [cell for cell in notebook["cells"] if not cell["id"].startswith("cluster")]
    notebook["cells"].insert(9, own_cell("print(run.history)"))  # a demonstration defines run
    save(notebooks, tmp_path / "submitted" / "ada" / lab.name)

    (submission,) = find_submissions(tmp_path / "submitted", [lab])
    record = Grading(Settings(), tmp_path / "out", budget="small").grade(submission)
    result = run(tmp_path, "--lab-budget", "small", "-v")
    row = result.rows["ada"]
    assert (float(row["1.7"]), row["flags"]) == (lab.points["1.7"], "")
    assert 0 < float(row["1.3"]) < lab.points["1.3"]
    for id, question in record["questions"].items():
        assert float(row[id]) == question["points"]
    assert "::chart" not in result.text


@pytest.mark.lab("05")
def test_the_notebooks_of_a_lab_add_up_and_a_missing_one_is_named(tmp_path):
    lab, solved = open_lab("05"), ("5.1", "5.6")
    notebooks = with_answers(lab, lambda cell: cell.solved if cell.name in solved else cell.released)
    del notebooks["05c_sloppy.ipynb"]
    save_hand_in(notebooks, tmp_path / "submitted" / "ada" / "lab05-hand-in.zip")
    row = run(tmp_path).rows["ada"]
    assert float(row["total"]) == lab.points["5.1"] + lab.points["5.6"]
    assert float(row["max_points"]) == sum(lab.points.values())
    assert row["flags"].count("05c_sloppy.ipynb") == 1


@pytest.mark.lab("01")
def test_saved_outputs_are_compared_unless_they_vary_by_design(tmp_path):
    lab = open_lab("01")
    name = "01_messages_and_failures.ipynb"
    text = lab.notebooks(solved=True)[name]
    execute(lab, name, text, "as a learner", strict=False, cluster="subprocess")
    saved = executed_path(lab, "as a learner", name).read_text(encoding="utf-8")
    notebooks = {name: json.loads(saved.replace("Your guess: none yet", "Your guess: yes"))}
    charts = [cell for cell in cells_of(notebooks) if cell["id"].startswith("chart")]
    chart = next(cell for cell in charts if "reveal(" not in "".join(cell["source"]))  # guesses vary
    chart["outputs"][0]["text"] = "another output"
    save(notebooks, tmp_path / "submitted" / "ada")
    result = run(tmp_path, mode="--nbval")
    assert result.totals == {"ada": "80"}
    assert re.findall(r"(?m)^FAILED \S+::(\w+)", result.text) == ["chart"], result.text


def test_a_reweighted_question_has_all_of_its_points(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    (tmp_path / "course.toml").write_text("[points]\n90.1 = 10\n90.2 = 0")
    result = run(tmp_path)
    assert "ada     12 of  12\n" in result.text
    assert result.rows["ada"] == {
        "student": "ada", "name": "", "90.1": "10", "90.2": "0", "90.E": "2",
        "total": "12", "max_points": "12", "flags": "",
    }  # fmt: skip


def test_an_optional_notebook_is_neither_run_nor_flagged(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", "1 / 0")
    (tmp_path / "other.toml").write_text('[course]\noptional = ["90"]')
    result = run(tmp_path, "--lab-settings", "other.toml")
    assert result.status == pytest.ExitCode.NO_TESTS_COLLECTED
    assert "Optional, and not run: 90_tiny.ipynb\n" in result.text
    assert "  ! " not in result.text


def test_the_points_add_up_to_the_total_that_the_handout_announces(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    settings = tmp_path / "course.toml"
    settings.write_text("[points]\n90.1 = 20\n90.2 = 0\n[labs.90]\nscale = 0.5")
    result = run(tmp_path, "-q")
    row = result.rows["ada"]
    assert (row["90.1"], row["90.2"], row["total"], result.status) == ("10", "0", row["max_points"], 0)
    (announced,) = summary_lines({"90": lab}, read_adaptation(lab.lab.root, settings))
    assert f"has {row['total']} points" in announced
    assert f"Settings: {settings} (budget hidden)\n" in result.text


def test_the_classs_settings_apply_and_invalid_ones_stop_the_run(lab, tmp_path):
    hand_in(lab, tmp_path, "ada")
    (tmp_path / "course.toml").write_text('[grading]\nbudget = "small"')
    assert "(budget small)" in run(tmp_path, "--collect-only").text
    (tmp_path / "course.toml").write_text('[grading]\nbudget = "smal"')
    result = run(tmp_path)
    assert (result.status, "budget is 'smal'" in result.text) == (pytest.ExitCode.USAGE_ERROR, True)


def test_only_the_cells_that_exit_are_flagged_and_no_cell_times_out(lab, tmp_path):
    exits = [
        "import os, sys\nONE = 1\nexit()",
        "quit()",
        "sys.exit(0)",
        "os._exit(0)",
        "get_ipython().kernel.do_shutdown(True)",
    ]
    leftovers = ['d = debug("90.1")\nTWO = 2 * ONE', "d.goto(3)\nimport time; time.sleep(0.2 * TWO)"]
    answer = DOUBLE.replace("2 *", "TWO *") + 'replay("90.2")'
    hand_in(lab, tmp_path, "ada", *exits, *leftovers, ex1=ADD, ex2=answer)
    result = run(tmp_path)
    flags = "; ".join(f"cell {number} of 90_tiny.ipynb fails in the kernel" for number in range(4, 9))
    assert (result.totals, result.rows["ada"]["flags"]) == ({"ada": "6"}, flags), result.text
    assert "The kernel died" in result.text
    assert "Timeout" not in result.text


@pytest.mark.parametrize(
    ("layout", "arguments"),
    [
        ("{}/work/lab.ipynb", "class"),
        ("{}/work/lab.ipynb", "class/*"),
        ("{}/work/lab.ipynb", "class/*/work/*.ipynb"),
        ("{}.ipynb", "class"),
        ("{}.ipynb", "class/*"),
    ],
)
def test_a_class_is_collected_without_any_conftest(lab, tmp_path, layout, arguments):
    for student in ("ada", "tester"):
        path = tmp_path / "class" / layout.format(student)
        path.parent.mkdir(parents=True, exist_ok=True)
        hand_in(lab, tmp_path, student).rename(path)
        for folder in path.parents[: layout.count("/") or 1]:
            for name in ("conftest.py", "test_mine.py", "__init__.py"):
                (folder / name).write_text("import os; os._exit(7)")
    command = [sys.executable, "-m", "pytest", "--nbval-lax", "--collect-only", "--course=course"]
    done = subprocess.run([*command, *tmp_path.glob(arguments)], cwd=tmp_path, capture_output=True, text=True)
    assert (done.returncode, done.stdout.count("check 90.1")) == (0, 2), done.stdout + done.stderr


@pytest.mark.lab("01")
def test_reweighted_points_keep_the_proportions_of_partial_credit(tmp_path):
    lab = open_lab("01")
    wrong = prefixed(lab.exercises["1.3"].solved, "if request.f == 'append': return None")
    notebooks = with_answers(lab, lambda cell: wrong if cell.name == "1.3" else cell.released)
    save(notebooks, tmp_path / "submitted" / "ada" / lab.name)
    (tmp_path / "course.toml").write_text("[points]\n1.3 = 21")
    result = run(tmp_path, "--lab-budget", "small", "-k", "check")
    (submission,) = find_submissions(tmp_path / "submitted", [lab])
    question = Grading(Settings(), tmp_path / "out", budget="small").grade(submission)["questions"]["1.3"]
    assert 0 < float(result.totals["ada"]) == pytest.approx(21 * question["points"] / question["max"])


@pytest.mark.lab("01")
def test_a_class_that_exceeds_the_limit_on_open_files_gets_rows_without_totals(tmp_path):
    lab = open_lab("01")  # the checks of 1.2 need more than 100 processes, each with a socket
    save(with_answers(lab, lambda cell: cell.solved), tmp_path / "submitted" / "ada" / lab.name)
    launcher = ["sh", "-c", 'ulimit -n 80 && exec "$@"', "sh"]
    result = run(tmp_path, "--lab-budget", "small", "-k", "check", launcher=launcher)
    assert result.totals == {"ada": ""}, result.text
    assert "Raise the limit on open files" in result.text


def test_a_run_that_selects_nothing_writes_no_table(small_class):
    assert run(small_class, "-k", "mistyped").rows == {}
