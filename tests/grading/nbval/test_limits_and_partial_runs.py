"""No notebook holds up a class under nbval, and no partial run loses a total."""

import csv
import shutil
import signal
import subprocess
import sys

import pytest

from tests.grading.nbval.class_runs import run
from tests.testkit.instructor import write_files
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

pytestmark = pytest.mark.slow
COMMAND = [sys.executable, "-m", "pytest", "-c", "/dev/null", "--rootdir", ".", "--nbval-lax"]
COMMAND += ["--course", "course", "--students-csv", "scores.csv", "--points-csv", "points.csv"]
RETRYING = (
    "import time\nwhile True:\n    try:\n        print('again')\n        time.sleep(0.1)\n    except: pass"
)
BACKGROUND = "import threading\ndef chatter():\n    while True: print('x' * 100)\n"
BACKGROUND += "threading.Thread(target=chatter, daemon=True).start()"


@pytest.fixture
def lab(tmp_path):
    return copy_course(tmp_path)


@pytest.mark.parametrize(
    ("cell", "seconds", "message"),
    [
        (RETRYING, 5, "Timeout of 5 seconds exceeded"),
        ("while True: print('x' * 10_000)", 100, "output exceeded 20,000,000 characters"),
        ("while True: display('x' * 100_000)", 100, "output exceeded 20,000,000 characters"),
        ("print('✓' * 50_000_000)", 100, "output exceeded 20,000,000 characters"),
        ("display({'text/html': 'x' * 100_000_000}, raw=True)", 100, "waiting for output"),
        ("raise ValueError('x' * 3_000_000)", 100, "characters are left out"),
    ],
    ids=[
        "ignores interrupts",
        "prints",
        "displays",
        "one huge print",
        "one huge message",
        "a huge exception",
    ],
)
def test_a_cell_that_exceeds_a_limit_is_only_flagged(lab, tmp_path, cell, seconds, message):
    hand_in(lab, tmp_path, "ada", cell, ex1=ADD, ex2=DOUBLE)
    result = run(tmp_path, "--nbval-cell-timeout", str(seconds))
    assert result.totals == {"ada": "6"}, result.text
    assert result.rows["ada"]["flags"] == "cell 4 of 90_tiny.ipynb fails in the kernel"
    assert message in result.text
    assert len(result.text) < 100_000


def test_much_output_within_the_limit_is_not_flagged(lab, tmp_path):
    cells = ["for n in range(3000): print(n, flush=True)", "print('x' * 5_000_000)"]
    hand_in(lab, tmp_path, "ada", *cells, "for n in range(3000): display(n)", ex1=ADD, ex2=DOUBLE)
    result = run(tmp_path)
    assert (result.status, result.totals) == (0, {"ada": "6"}), result.text


def test_a_thread_that_prints_forever_holds_up_nobody(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", BACKGROUND, ex1=ADD, ex2=DOUBLE)
    result = run(tmp_path, "--nbval-cell-timeout", "5")
    assert result.totals == {"ada": "6"}, result.text


def test_many_slow_cells_share_the_notebooks_time(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", *(f"__import__('time').sleep(1)  # {n}" for n in range(500)), ex2=DOUBLE)
    write_files(tmp_path, {"hurry.py": "from grading.nbval import notebook\nnotebook.STARTING_S = 0"})
    result = run(tmp_path, "--nbval-cell-timeout", "3", "-p", "hurry")
    assert result.totals == {"ada": "1"}, result.text
    assert "used up its time in the kernel" in result.rows["ada"]["flags"]


def grade(folder, *options):
    done = subprocess.run([*COMMAND, *options], cwd=folder, capture_output=True, text=True)
    return done.stdout + done.stderr


def totals(folder):
    rows = csv.DictReader((folder / "scores.csv").read_text().splitlines())
    return {row["student"]: row["total"] for row in rows}


def test_partial_runs_keep_the_totals_and_regrade_one_student(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD)
    hand_in(lab, tmp_path, "bob", ex1=ADD, ex2=DOUBLE)
    grade(tmp_path, "submitted")
    assert totals(tmp_path) == {"ada": "3", "bob": "6"}
    tables = [tmp_path / "scores.csv", tmp_path / "points.csv"]
    complete = [table.read_text() for table in tables]

    for options in (["-x"], ["--lf"], ["-k", "90.1", "-n", "2"], ["-k", "nobody"], ["--setup-plan"]):
        printed = grade(tmp_path, "submitted", *options)
        assert [table.read_text() for table in tables] == complete, printed

    interruptible = ["env", "--default-signal=INT", *COMMAND, "submitted", "-v"]  # even in a background job
    with subprocess.Popen(interruptible, cwd=tmp_path, stdout=subprocess.PIPE) as process:
        next(line for line in process.stdout if b"check 90.1 PASSED" in line)
        process.send_signal(signal.SIGINT)
        assert b"keeps the earlier rows" in process.stdout.read()
    assert [table.read_text() for table in tables] == complete

    shutil.rmtree(tmp_path / "submitted/ada")
    hand_in(lab, tmp_path, "ada", ex1=ADD, ex2=DOUBLE)
    assert "not graded in this run: bob" in grade(tmp_path, "submitted", "-k", "ada/")
    assert totals(tmp_path) == {"ada": "6", "bob": "6"}

    (tmp_path / "submitted/ada/90_tiny/90_tiny.ipynb").write_text("{")
    grade(tmp_path, "submitted")
    assert totals(tmp_path) == {"ada": "", "bob": "6"}, "a complete run replaces every total"


def test_a_partial_run_does_not_replace_another_labs_table(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD)
    earlier = "student,name,1.1,total,max_points,flags\nada,,3,3,3,\n"
    write_files(tmp_path, {"scores.csv": earlier})
    assert "scores.csv was not changed" in grade(tmp_path, "submitted", "-k", "90.1")
    assert (tmp_path / "scores.csv").read_text() == earlier


def test_one_students_folder_does_not_replace_a_table_with_more_labs(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD)
    hand_in(lab, tmp_path, "bob", ex1=ADD, ex2=DOUBLE)
    earlier = "student,name,1.1,90.1,total,max_points,flags\nada,,,1,1,6,\nbob,,3,1,4,9,\n"
    write_files(tmp_path, {"scores.csv": earlier})
    assert "Name the folder of the whole class" in grade(tmp_path, "submitted/ada")
    assert (tmp_path / "scores.csv").read_text() == earlier
    grade(tmp_path, "submitted")
    assert totals(tmp_path) == {"ada": "3", "bob": "6"}


def test_the_documented_options_ignore_a_students_pytest_ini(lab, tmp_path):
    hand_in(lab, tmp_path, "ada", ex1=ADD)
    files = {"pytest.ini": "[pytest]\npythonpath = .\naddopts = -p mine", "mine.py": "open('loaded', 'w')"}
    write_files(tmp_path / "submitted/ada", files)
    printed = grade(tmp_path, "submitted/ada")
    assert (totals(tmp_path), (tmp_path / "loaded").exists()) == ({"ada": "3"}, False), printed


def test_other_users_home_directories_are_skipped(lab, tmp_path):
    notebook = hand_in(lab, tmp_path, "ada", ex1=ADD).read_text()
    files = {f"{name}/.bashrc": "" for name in ("ada", "admin", "eve")}
    files |= {"ada/distributed-systems/labs/90_tiny/90_tiny.ipynb": notebook, "eve/thesis.pdf": ""}
    files |= {"eve/plots.ipynb": '{"nbformat": 4, "cells": []}', "backup/notes.txt": ""}
    write_files(tmp_path / "home", files)
    printed = grade(tmp_path, "home")
    assert totals(tmp_path) == {"ada": "3"}, printed
    assert "which have no lab: admin, backup, eve" in printed
