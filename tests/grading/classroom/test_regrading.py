"""Resuming, regrading, grading in parallel, and comparing two runs."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

from grading.classroom.records.store import exclusive_run
from grading.untrusted import sandbox
from tests.testkit.instructor import FORGETFUL, LAB, SOLVED, instructor, lines, write_files  # noqa: F401
from tests.testkit.released_data import read_released
from tests.testkit.tiny import ADD, DOUBLE

HOST = "process" if sandbox.lacking() else "sandbox"


@pytest.fixture
def three(instructor):
    instructor.submit("ada", **SOLVED)
    instructor.submit("bob", ex1=FORGETFUL, ex2=DOUBLE)
    instructor.submit("eve", ex1=ADD)
    return instructor


def test_only_a_changed_submission_is_graded_again(three):
    assert "3 graded, 0 unchanged" in three.grade()
    assert "0 graded, 3 unchanged" in three.grade()
    three.submit("bob", **SOLVED)
    assert "1 graded, 2 unchanged" in three.grade()
    assert three.scores() == {"ada": 6, "bob": 6, "eve": 3}
    assert three.run("diff", "grades").startswith("bob/90_tiny: 1 -> 6 (the submission changed)")


def test_a_change_of_the_lab_is_not_blamed_on_the_submission(three):
    three.grade()
    for path in (*three.lab.own.glob("source.py"), three.lab.lab.folder / "checks.py"):
        text = path.read_text().replace("from given import", "import math\nfrom given import")
        path.write_text(text.replace("points=1", "points=2"))
    before = three.records()["ada"]
    three.grade()
    assert three.records()["ada"]["digest"] != before["digest"]  # her setup cell is no longer the lab's
    assert "(the checks changed)" in three.run("diff", "grades").splitlines()[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "options"),
    [
        ({"course.toml": "[labs.90]\nscale = 2"}, []),
        ({"course.toml": "[limits]\ncheck_s = 50"}, []),
        ({"key": "hush"}, ["--seed-file", "key"]),
        ({}, ["--budget", "small"]),
    ],
)
def test_everything_that_can_change_a_grade_causes_a_regrade(three, files, options):
    three.grade()
    write_files(".", files)
    assert "3 graded, 0 unchanged" in three.grade(*options)


@pytest.mark.slow
def test_regrading_one_student_keeps_the_others(three):
    three.grade()
    three.submit("eve", **SOLVED)
    assert "1 graded, 0 unchanged" in three.grade("--student", "Bob", "--force")
    assert three.scores() == {"ada": 6, "bob": 1, "eve": 3}
    three.submit("bob", folder="appeal", **SOLVED)
    Path("appeal/ada").mkdir()
    three.grade("--lab", "90", folder="appeal")
    assert three.scores() == {"ada": 6, "bob": 6, "eve": 3}
    assert "No student matches 'zoe'" in three.grade("--student", "zoe", status=2)


@pytest.mark.slow
def test_diff_names_the_students_and_the_check_that_was_changed(three):
    three.grade()
    assert three.run("diff", "grades") == "Points changed in 0 of 0 regraded submissions.\n"
    hidden = three.lab.own / "hidden.py"
    text = hidden.read_text()
    hidden.write_text(f'{text}\n\n@checks("90.2", "always true", points=4)\ndef extra(program):\n    pass\n')
    assert "3 graded" in three.grade()
    assert three.run("diff", "grades").splitlines() == [
        "ada/90_tiny: 6 -> 10 (the checks changed)",
        "  90.2 always true: 0 -> 4 (new check)",
        "bob/90_tiny: 1 -> 5 (the checks changed)",
        "  90.2 always true: 0 -> 4 (new check)",
        "Points changed in 2 of 3 regraded submissions.",
    ]


def test_a_half_written_record_is_graded_again(three):
    three.grade()
    store, before = Path("grades/grades.jsonl"), Path("grades/grades.json").read_bytes()
    store.write_bytes(store.read_bytes()[:-40])
    assert "1 graded, 2 unchanged" in three.grade()
    assert "0 graded, 3 unchanged" in three.grade()
    assert Path("grades/grades.json").read_bytes() == before


@pytest.mark.slow
def test_grades_of_the_first_release_stay_in_the_table(three):
    released = read_released("graded/grades.jsonl").decode()
    write_files("grades", {"grades.jsonl": released})
    three.grade()
    assert len(lines("grades/grades.csv")) == 1 + 3 + len(released.splitlines())
    three.run("feedback", "grades", "--lab", "01")


@pytest.mark.parametrize("files", [{}, {"ada_1_2345_90_tiny.ipynb": "{}"}, {"submission_1/x.ipynb": "{}"}])
def test_nothing_gradable_is_a_failure(instructor, files):
    Path("submitted").mkdir()
    write_files("submitted", files)
    assert "run labkit-grader collect" in instructor.grade(status=1)


def test_a_stray_file_loses_its_row_when_it_is_removed(three):
    write_files("submitted", {"notes.txt": ""})
    three.grade()
    assert "notes.txt" in three.table()
    Path("submitted/notes.txt").unlink()
    three.grade()
    assert list(three.table()) == ["ada", "bob", "eve"]


def test_two_runs_cannot_write_to_one_folder(three):
    with exclusive_run(Path("grades")):
        assert "Another run is grading" in three.grade(status=2)


def test_a_run_in_a_copy_keeps_the_temporary_files_of_a_run_in_the_original(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with exclusive_run(tmp_path / "original"):
        work = Path(tempfile.mkdtemp())
        shutil.copytree(tmp_path / "original", tmp_path / "copy")
        tempfile.tempdir = str(tmp_path)  # as in a new process
        with exclusive_run(tmp_path / "copy"):
            assert work.is_dir()
        assert work.is_dir()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["copy", "original"]


@pytest.mark.parametrize("folder", [LAB, "homework"])
def test_a_copy_of_a_class_folder_depends_only_on_its_own_submissions(instructor, monkeypatch, folder):
    notebook = f"ada/{folder}/lab.ipynb"
    write_files("submitted", {notebook: instructor.notebook(**SOLVED)})
    instructor.grade()
    shutil.copytree(".", "../copy")
    write_files("submitted", {notebook: instructor.notebook(ex1=ADD)})
    monkeypatch.chdir("../copy")
    instructor.run("feedback", "grades")
    write_files("submitted", {notebook: instructor.notebook(ex1=ADD)})
    changed = Path("submitted/ada", folder).resolve()
    assert f"{changed} is new or has changed" in instructor.run("feedback", "grades", status=2)


def tables():
    return {path: path.read_bytes() for path in Path("grades").rglob("*") if path.suffix in (".json", ".csv")}


@pytest.mark.slow
def test_two_jobs_write_the_same_files_as_one(three):
    three.grade("--host", HOST)
    alone = tables()
    Path("grades").rename("alone")
    three.grade("--host", HOST, "--jobs", "2")
    assert tables() == alone
    assert any("counterexamples" in path.parts for path in alone)


def command(instructor, *options):
    grade = ["grade", "submitted", "--out", "grades", "--host", HOST, *options]
    return [sys.executable, "-m", "grading", "--root", str(instructor.lab.lab.root), *grade]


@pytest.mark.slow
@pytest.mark.ray
def test_ray_tasks_write_the_same_files_as_one_process(three):
    three.grade("--host", HOST)
    alone = tables()
    Path("grades").rename("alone")
    done = subprocess.run(command(three, "--ray"), capture_output=True, text=True)
    assert "Graded on Ray: 3 on " in done.stdout, done.stdout + done.stderr
    assert tables() == alone


def using(folder):
    """The processes that have this folder in their environment."""
    found = []
    for path in Path("/proc").glob("[0-9]*/environ"):
        try:
            found += [path.parent.name] * (str(folder).encode() in path.read_bytes())
        except OSError:
            continue
    return [pid for pid in found if int(pid) != os.getpid()]


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
@pytest.mark.parametrize("how", [signal.SIGKILL, signal.SIGINT], ids=["killed", "Ctrl-C"])
def test_a_stopped_run_leaves_nothing_behind_and_resumes(instructor, tmp_path, how):
    for number in range(12):
        instructor.submit(f"s{number}", **SOLVED)
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    options = {"env": os.environ | {"TMPDIR": str(scratch)}, "text": True, "stderr": subprocess.STDOUT}
    with subprocess.Popen(
        command(instructor, "-j2"), stdout=subprocess.PIPE, process_group=0, **options
    ) as run:
        next(line for line in run.stdout if "6 of 6" in line)
        (os.kill if how == signal.SIGKILL else os.killpg)(run.pid, how)
        assert "Traceback" not in run.stdout.read()
    deadline = time.monotonic() + 60
    while using(scratch) and time.monotonic() < deadline:
        time.sleep(0.1)
    assert using(scratch) == []
    done = len(lines("grades/grades.jsonl"))
    assert 1 <= done < 12
    assert "did not finish" in instructor.run("feedback", "grades", status=2)
    resumed = subprocess.run(command(instructor, "-j2"), stdout=subprocess.PIPE, check=True, **options)
    assert f"{12 - done} graded, {done} unchanged" in resumed.stdout
    assert list(instructor.scores().values()) == [6] * 12
    assert list(scratch.iterdir()) == []
