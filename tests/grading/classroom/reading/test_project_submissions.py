"""A project from the hand-in to the feedback page, wherever the student has put the program."""

import json
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from grading.classroom.people.identity import read_origin
from grading.untrusted.sandbox import require
from labkit.__main__ import main as labkit
from labkit.course.program.projects.student_files import FILE_BYTES_MAX
from labkit.support.errors import CourseError
from tests.grading.classroom.project_submissions import ARCHIVE, NOTEBOOK, embedded, submit, teacher  # noqa: F401
from tests.grading.nbval.class_runs import run as run_nbval
from tests.testkit.instructor import write_files, write_zip
from tests.testkit.mirror import (
    BROKEN,
    FILE,
    FIRST_MILESTONE,
    FORGETFUL,
    NAME,
    RAISING,
    REFERENCE,
    line_of,
    notebook,
)

ROOT = Path(__file__).resolve().parents[4]


def graded(teacher):
    """Return each student's score and their flags, joined into one string."""
    teacher.grade()
    return {name: (one["score"], "; ".join(one["flags"])) for name, one in teacher.records().items()}


def hand_in(lab, capsys, files):
    """Run ``labkit hand-in`` with these files in the lab's folder. Return its status and output."""
    write_files(lab.lab.folder, files)
    status = labkit(["hand-in", str(lab.lab.folder), "--budget", "small"])
    return status, "".join(capsys.readouterr())


@pytest.mark.slow
def test_the_hand_in_embeds_the_file_and_leaves_the_students_notebook_alone(teacher, capsys):
    lab = teacher.lab
    status, printed = hand_in(lab, capsys, {FILE: FORGETFUL})
    assert (status, (lab.lab.folder / NOTEBOOK).read_text()) == (1, *lab.notebooks().values())
    assert f"  {FILE}, saved " in printed
    assert "  ✓ 91.1\n  ✗ 91.2: fails 1 of 2 checks" in printed
    shutil.copy(lab.lab.folder / ARCHIVE, "upload.zip")
    teacher.run("collect", "upload.zip", "--student", "ada")
    assert graded(teacher) == {"ada": (5, "")}
    teacher.run("feedback", "grades")
    (page,) = Path("grades").rglob("ada.html")
    assert f"<summary>{FILE}</summary>" in page.read_text()
    assert "def tell_mirror" in page.read_text()


@pytest.mark.parametrize(
    ("added", "cause"),
    [
        ("class Other(Node):\n    def __init__(self): pass", "Other defines __init__"),
        ("class Other(Node):\n    async def on_start(self): pass", "Other.on_start is async"),
    ],
)
def test_the_hand_in_names_a_cause_that_is_not_a_protocol_bug(teacher, capsys, added, cause):
    status, printed = hand_in(teacher.lab, capsys, {FILE: f"from labkit import Node\n{added}\n{REFERENCE}"})
    assert status == 1
    assert cause in next(line for line in printed.splitlines() if "✗" in line)


def test_the_hand_in_refuses_to_choose_between_two_programs(teacher, capsys):
    lab = teacher.lab
    status, printed = hand_in(lab, capsys, {FILE: REFERENCE, NOTEBOOK: notebook(lab, FORGETFUL)})
    assert (status, (lab.lab.folder / ARCHIVE).exists()) == (2, False)
    assert f"No hand-in file was written: your program is both in {FILE} and in the notebook" in printed


def test_the_hand_in_explains_that_the_file_need_not_be_named(teacher, capsys):
    write_files(teacher.lab.lab.folder, {FILE: REFERENCE})
    assert labkit(["hand-in", str(teacher.lab.lab.folder / FILE)]) == 2
    assert "a project's Python file is included automatically" in "".join(capsys.readouterr())


def test_the_hand_in_replaces_an_older_embedded_file_and_reports_a_syntax_error(teacher, capsys):
    lab = teacher.lab
    status, printed = hand_in(lab, capsys, {FILE: BROKEN, NOTEBOOK: embedded(lab, REFERENCE)})
    assert (status, f"! {FILE}, line {line_of(BROKEN, 'def added')}: SyntaxError" in printed) == (1, True)
    with zipfile.ZipFile(lab.lab.folder / ARCHIVE) as archive:
        assert archive.read(NOTEBOOK).decode() == embedded(lab, BROKEN)


def test_the_hand_in_prefers_the_copy_of_the_notebook_that_has_the_program(teacher, capsys):
    status, printed = hand_in(teacher.lab, capsys, {"copy.ipynb": notebook(teacher.lab, REFERENCE)})
    assert (status, f"{NOTEBOOK}, from copy.ipynb" in printed) == (0, True)


@pytest.mark.parametrize("name", [NOTEBOOK, FILE])
def test_labkit_check_reads_the_file_beside_the_notebook(teacher, capsys, name):
    write_files(teacher.lab.lab.folder, {FILE: FIRST_MILESTONE})
    assert labkit(["check", str(teacher.lab.lab.folder / name)]) == 1
    assert capsys.readouterr().out.endswith("1 of 2 passed\n")


@pytest.mark.slow
def test_a_syntax_error_in_a_cell_is_flagged_once(teacher):
    submit("ada", {NOTEBOOK: notebook(teacher.lab, BROKEN)})
    score, flags = graded(teacher)["ada"]
    assert (score, flags.count(f"line {line_of(BROKEN, 'def added')}: ")) == (0, 1)


@pytest.mark.slow
def test_every_way_of_submitting_gets_its_points_or_a_flag(teacher):
    lab, blank = teacher.lab, notebook(teacher.lab)
    helpers, _, nodes = REFERENCE.partition("class Server")
    cases = {
        "cell": ({NOTEBOOK: notebook(lab, REFERENCE)}, 10, ""),
        "cells": ({NOTEBOOK: notebook(lab, above=[helpers, "class Server" + nodes])}, 10, ""),
        "below": (
            {NOTEBOOK: notebook(lab, "class Server" + nodes, above=[helpers], below=["INITIAL = 0"])},
            10,
            "",
        ),
        "embedded": ({NOTEBOOK: embedded(lab, REFERENCE)}, 10, ""),
        "beside": ({NOTEBOOK: blank, FILE: REFERENCE}, 10, ""),
        "twice": ({NOTEBOOK: embedded(lab, REFERENCE), FILE: REFERENCE.replace("\n", "\r\n")}, 10, ""),
        "unfinished": ({NOTEBOOK: embedded(lab, FIRST_MILESTONE)}, 4, ""),
        "idle": ({NOTEBOOK: notebook(lab, "from labkit import Node\nclass Server(Node): x = 1")}, 0, ""),
        "undefined": (
            {NOTEBOOK: notebook(lab, "class Server(Nod): x = 1")},
            0,
            "91.1, 91.2: uses Nod, which",
        ),
        "starter": ({NOTEBOOK: blank}, 0, f"If the student worked in {FILE}, ask for that file"),
        "renamed": ({NOTEBOOK: blank, "mirror-1.py": REFERENCE}, 10, f"mirror-1.py was read as {FILE}"),
        "differs": (
            {NOTEBOOK: embedded(lab, FORGETFUL), FILE: REFERENCE},
            5,
            "differs from the embedded copy",
        ),
        "both": ({NOTEBOOK: notebook(lab, FORGETFUL), FILE: REFERENCE}, 5, "the cells were graded"),
        "syntax": ({NOTEBOOK: embedded(lab, BROKEN)}, 0, f"{FILE}, line {line_of(BROKEN, 'def added')}: Syn"),
        "huge": ({NOTEBOOK: blank, FILE: REFERENCE + "#" * FILE_BYTES_MAX}, 0, "the limit is 200,000 bytes"),
        "huge2": ({NOTEBOOK: embedded(lab, REFERENCE + "#" * FILE_BYTES_MAX)}, 0, "over 200,000 characters"),
        "module": (
            {
                NOTEBOOK: embedded(
                    lab,
                    "from mine import *\n" + helpers[helpers.index("from data") :] + "class Server" + nodes,
                )
            },
            0,
            "imports mine",
        ),
        "alone": ({FILE: REFERENCE}, 0, f"{FILE} was not graded; add the lab's notebook"),
    }
    for student, (files, _, _) in cases.items():
        submit(student, files)
    results = graded(teacher)
    for student, (_, score, flag) in cases.items():
        assert (results[student][0], bool(results[student][1])) == (score, bool(flag)), (
            student,
            results[student],
        )
        assert flag in results[student][1], student
    checks = teacher.records()["starter"]["questions"]["91.2"]["checks"]
    assert {(check["status"], check["what"]) for check in checks} == {("unwritten", "not written yet")}


@pytest.mark.slow
def test_all_milestones_grade_the_same_version_of_a_program(teacher):
    content = json.loads(notebook(teacher.lab, REFERENCE, below=[RAISING]))
    cells = content["cells"]
    cells.insert([cell["id"] for cell in cells].index("check-91-2"), cells.pop())
    submit("ada", {NOTEBOOK: json.dumps(content)})
    assert graded(teacher)["ada"][0] == 0


def test_a_base_class_may_be_in_a_cell_below_the_class_that_needs_it(teacher, capsys):
    helpers, _, nodes = REFERENCE.partition("class Server(Node)")
    text = notebook(teacher.lab, f"class Server(Base){nodes}", below=[f"{helpers}class Base(Node): pass"])
    submit("ada", {NOTEBOOK: text})
    assert graded(teacher) == {"ada": (10, "")}
    assert hand_in(teacher.lab, capsys, {NOTEBOOK: text})[0] == 0


def test_a_later_cell_that_reuses_a_builtin_or_given_name_does_not_delay_the_program(teacher):
    program = REFERENCE.replace("from given import Add, Sum", "").replace(
        "= {}", "= dict(total=Sum(0).total)"
    )
    submit("ada", {NOTEBOOK: notebook(teacher.lab, program, below=["dict = Sum = None"])})
    assert graded(teacher) == {"ada": (10, "")}


@pytest.mark.slow
def test_two_versions_of_a_class_are_flagged_but_an_extension_is_not(teacher):
    lab = teacher.lab
    submit("twice", {NOTEBOOK: notebook(lab, FORGETFUL, above=[REFERENCE])})
    submit("extends", {NOTEBOOK: notebook(lab, REFERENCE, below=["class Server(Server): x = 1"])})
    submit("starter", {NOTEBOOK: notebook(lab, below=[REFERENCE.replace("Server(Node)", "Server(Server)")])})
    results = graded(teacher)
    flag = "class Server has different definitions in the notebook; check that the intended one was graded"
    flag += "; 91.2: Server is defined twice, and only the last one counts "
    flag += "(the cell of exercise 91.1, line 37: `class Server(Node):`)."
    assert (results["twice"], results["extends"], results["starter"][0]) == ((5, flag), (10, ""), 10)


def test_a_changed_file_is_graded_again(teacher):
    submit("ada", {NOTEBOOK: notebook(teacher.lab), FILE: FORGETFUL})
    assert graded(teacher) == {"ada": (5, "")}
    submit("ada", {FILE: REFERENCE})
    assert graded(teacher) == {"ada": (10, "")}


def test_collect_keeps_a_file_that_was_uploaded_beside_the_notebook(teacher):
    lab, blank = teacher.lab, notebook(teacher.lab)
    own = {f"labs/{NAME}/{NOTEBOOK}": blank, f"labs/{NAME}/{FILE}": REFERENCE, "notes.py": "x = 1"}
    write_zip("inner.zip", own | {"labs/04_other/servers.py": FORGETFUL})
    files = {f"ada_48001_9000001_{NOTEBOOK}": blank, f"ada_48001_9000002_{FILE}": REFERENCE}
    files |= {
        f"bob_48002_9000003_{NOTEBOOK}": embedded(lab, FORGETFUL),
        "bob_48002_9000004_mirror-2.py": REFERENCE,
    }
    files |= {"cy_48003_9000005_work.zip": Path("inner.zip").read_bytes()}
    assert "5 files: 5 collected" in teacher.run("collect", write_zip("submissions.zip", files))
    ada, bob, cy = graded(teacher).values()
    assert (ada, cy, bob[0]) == ((10, ""), (10, ""), 5)
    assert "mirror-2.py was not graded: it differs from the embedded copy" in bob[1]


@pytest.mark.parametrize("is_embedded", [True, False])
def test_a_file_that_is_uploaded_later_sets_the_time_only_if_it_is_graded(teacher, is_embedded):
    first = embedded(teacher.lab, FORGETFUL) if is_embedded else notebook(teacher.lab)
    files = {f"ada_48001_9000001_{NOTEBOOK}": first, f"ada_LATE_48001_9000002_{FILE}": REFERENCE}
    teacher.run("collect", write_zip("submissions.zip", files))
    ((score, flags),) = graded(teacher).values()
    (folder,) = Path("submitted").glob(f"*/{NAME}")
    assert (score, read_origin(folder).marked_late) == ((5, False) if is_embedded else (10, True))
    assert ("so an earlier one counts" in flags) == is_embedded


@pytest.mark.slow
def test_collect_reads_the_file_in_a_home_directory_and_dates_the_work_by_it(teacher):
    course = Path("home", "ada", "course")
    shutil.copytree(teacher.lab.lab.root / "labs", course / "labs")
    (course / ".labkit").mkdir()
    times = []
    for text, score in ((FORGETFUL, 5), (REFERENCE, 10)):
        write_files(course / "labs" / NAME, {FILE: text})
        teacher.run("collect", "home")
        assert graded(teacher) == {"ada": (score, "")}
        times.append(Path("submitted", "ada", NAME, "timestamp.txt").read_text())
    assert times[0] < times[1]


@pytest.mark.slow
def test_the_sandbox_and_nbval_give_the_same_partial_credit(teacher, capsys):
    try:
        require()
    except CourseError as error:
        pytest.skip(str(error))
    lab = teacher.lab
    hand_in(lab, capsys, {FILE: FIRST_MILESTONE})
    Path("submitted", "zipped", NAME).mkdir(parents=True)
    shutil.copy(lab.lab.folder / ARCHIVE, Path("submitted", "zipped", NAME))
    helpers, _, mirror = REFERENCE.partition("class Mirror")
    submit("cell", {NOTEBOOK: notebook(lab, helpers, below=[f"class Mirror{mirror}", "INITIAL = None"])})
    submit("raises", {NOTEBOOK: notebook(lab), FILE: RAISING})
    teacher.run("grade", "submitted", "--out", "grades", "--host", "sandbox")
    totals = run_nbval(Path.cwd(), "--course", str(lab.lab.root)).totals
    expected = {"cell": [4, 6], "raises": [0, 0], "zipped": [4, 0]}
    for student, record in teacher.records().items():
        assert [question["points"] for question in record["questions"].values()] == expected.pop(student)
        assert float(totals[student]) == record["score"]
        assert record["flags"] == []
    what = teacher.records()["raises"]["questions"]["91.1"]["checks"][0]["what"]
    assert f"{FILE}, line {line_of(RAISING, 'account.sum')}, in added" in what
    assert expected == {}


@pytest.mark.slow
def test_plain_nbval_finds_the_embedded_file_and_runs_the_whole_page(teacher):
    folder = teacher.lab.lab.folder
    (folder / NOTEBOOK).write_text(embedded(teacher.lab, REFERENCE))
    program = (
        "import sys, pathlib, pytest, labkit.command.nbval_plugin as plugin\n"
        f"plugin.installed_course = lambda: pathlib.Path({str(teacher.lab.lab.root)!r})\n"
        "sys.exit(pytest.main(['--nbval-lax', '-p', 'no:labkit', '-c', '/dev/null', '--rootdir', '.', "
        f"'--noconftest', {NOTEBOOK!r}], [plugin]))"
    )
    environment = {"PYTHONPATH": str(ROOT), "LABKIT_CLUSTER": "subprocess", "HOME": str(folder)}
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=folder, env=environment, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout[-3000:]
    assert not (folder / FILE).exists()
