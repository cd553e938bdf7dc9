"""``hand_in()`` and ``labkit hand-in`` write one file, and the grader finds in it what they report."""

import json
import os
import shutil
import time
import zipfile

import pytest

from grading.__main__ import main as grader
from grading.classroom.reading.notebooks import choose
from grading.content.course import all_labs, open_lab
from labkit.course.files.lab import load_lab
from labkit.course.program.hand_in_file import MANIFEST, ArchivedFile, is_manifest, notebooks_in, packed
from labkit.course.saved_work.hand_in_notebooks import LabNotebooks
from labkit.course.update.course_files import learners_files
from labkit.support.errors import CourseError
from tests.grading.classroom.graded_records import FULL, grade, points
from tests.labkit.course.saved_work.hand_in_folder import FILE, NOTEBOOK, folder, run, write  # noqa: F401
from tests.labkit.course.tiny_kernel import kernel, tiny  # noqa: F401
from tests.testkit.sample_class import save, with_answers
from tests.testkit.tiny import ADD, DOUBLE
from tests.testkit.top_level_cases import CALLS, TWICE

WRONG = DOUBLE.replace("2 *", "3 *")


def graded(tiny, file, tmp_path, lab_folder="90_tiny"):
    (tmp_path / "class" / "ada" / lab_folder).mkdir(parents=True)
    shutil.copy(file, tmp_path / "class" / "ada" / lab_folder / "upload (1).zip")
    return grade(tiny, tmp_path / "class", "--host", "local")["ada"]


def test_the_file_is_graded_as_it_was_reported(tiny, folder, write, run, tmp_path):
    write(NOTEBOOK, ex1=ADD, ex2=WRONG)
    status, output = run()
    assert status == 1
    assert "  ✓ 90.1\n  ✗ 90.2: fails 1 of 1 check\n  ✗ 90.E" in output
    assert "1 of 3 pass" in output
    assert "!" not in output
    record = graded(tiny, folder / FILE, tmp_path)
    assert (points(record), record["flags"]) == ({"90.1": 3, "90.2": 0, "90.E": 0}, [])


def test_a_file_in_a_misnamed_folder_is_recognized(tiny, folder, write, run, tmp_path):
    write(NOTEBOOK, ex1=ADD, ex2=DOUBLE)
    assert run("90")[0] == 0
    assert points(graded(tiny, folder / FILE, tmp_path, "week 1")) == FULL


def test_collect_accepts_the_file_under_a_students_name(tiny, write, run, tmp_path):
    path = write(NOTEBOOK, ex1=ADD, ex2=DOUBLE)
    run("--to", tmp_path / "in" / "ada.zip")
    command = ["--root", str(tiny.lab.root), "collect", str(tmp_path / "in"), "--to", str(tmp_path / "class")]
    assert grader([*command, "--lab", "90"]) == 0
    assert (tmp_path / "class" / "ada" / tiny.name / NOTEBOOK).read_bytes() == path.read_bytes()


def test_the_same_notebooks_give_the_same_bytes(folder, write, run, tmp_path):
    path = write(NOTEBOOK, ex1=ADD)
    run()
    os.utime(path, (1e9, 1e9))
    path.chmod(0o600)
    run("--to", tmp_path / "again.zip")
    assert (tmp_path / "again.zip").read_bytes() == (folder / FILE).read_bytes()
    assert notebooks_in(folder / FILE) == {NOTEBOOK: path.read_bytes()}
    assert is_manifest(zipfile.ZipFile(folder / FILE).read(MANIFEST))


def test_a_renamed_copy_with_answers_is_preferred_to_the_blank_original(folder, write, run):
    path = write("my work.ipynb", ex1=ADD, ex2=DOUBLE)
    status, output = run()
    assert (status, "!" in output) == (0, False)
    assert f"{NOTEBOOK}, from my work.ipynb" in output
    assert notebooks_in(folder / FILE) == {NOTEBOOK: path.read_bytes()}


def test_a_copy_with_other_answers_is_named_and_can_be_chosen(folder, write, run):
    write(NOTEBOOK, ex1=ADD, ex2=WRONG)
    write("Copy1.ipynb", ex1=ADD, ex2=DOUBLE)
    status, output = run()
    assert status == 1
    assert f"! Copy1.ipynb has different answers from {NOTEBOOK}" in output
    assert run("Copy1.ipynb")[0] == 0
    assert run("Copy1.ipynb", NOTEBOOK) == (
        2,
        f"You named several copies of {NOTEBOOK}. Name only the one to hand in.\n",
    )


def test_a_helper_file_fails_as_it_will_in_the_grader(folder, write, run, monkeypatch):
    monkeypatch.syspath_prepend(folder)
    (folder / "my_helpers.py").write_text(TWICE)
    write(NOTEBOOK, "from my_helpers import twice", ex1=ADD, ex2=CALLS)
    output = run()[1]
    assert "✓ 90.1\n  ✗ 90.2" in output
    assert "this code imports my_helpers, which the grader does not allow" in output


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["nothing.ipynb"], "is neither a lab's number"),
        (["7"], "there is no lab '07'"),
        (["90", "01"], "holds one lab, but you named labs 01 and 90"),
        (["given.py"], "given.py is not a notebook"),
        (["--to", NOTEBOOK], "neither a folder nor a name that ends in .zip"),
        (["--to", "given.py/x.zip"], "cannot be written"),
    ],
)
def test_a_wrong_argument_is_explained_and_nothing_is_written(folder, run, arguments, message):
    before = {path: path.read_bytes() for path in folder.glob("*.*")}
    status, output = run(*arguments)
    assert (status, message in output) == (2, True)
    assert {path: path.read_bytes() for path in folder.glob("*.*")} == before


def test_a_damaged_notebook_is_named(folder, run):
    (folder / NOTEBOOK).write_text("{")
    status, output = run()
    assert (status, (folder / FILE).exists()) == (2, False)
    assert f"{NOTEBOOK} is not a notebook: it is not JSON" in output


def test_a_file_that_cannot_be_opened_does_not_stop_the_hand_in(folder, write, run):
    write(NOTEBOOK, ex1=ADD, ex2=DOUBLE)
    (folder / "loop.ipynb").symlink_to("loop.ipynb")
    status, output = run()
    assert (status, "! Not included: loop.ipynb cannot be read" in output) == (0, True)


def test_unsaved_answers_stop_the_hand_in_until_they_are_saved(folder, write, kernel, monkeypatch, capsys):
    monkeypatch.setenv("JPY_SESSION_NAME", str(folder / NOTEBOOK))
    os.utime(write(NOTEBOOK, ex1=ADD, ex2=WRONG), (time.time() - 5,) * 2)
    kernel.run("scratch = 1\nfrom labkit import hand_in", "own")
    kernel.run(DOUBLE, "ex-90-2")
    with pytest.raises(CourseError, match="unsaved changes to exercise 90.2"):
        kernel.run("hand_in(budget='small')")
    assert not (folder / FILE).exists()
    os.utime(write(NOTEBOOK, ex1=ADD, ex2=DOUBLE), (time.time() - 5,) * 2)
    kernel.run("hand_in(budget='small')")
    assert "3 of 3 pass" in capsys.readouterr().out


def test_an_answer_that_passed_in_another_kernel_but_is_not_saved_is_named(folder, kernel, run, monkeypatch):
    kernel.run(DOUBLE, "ex-90-2")
    kernel.run('check("90.2")', "check-90-2")
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})
    assert f"! {NOTEBOOK} has another answer to 90.2 than the one that passed." in run()[1]


def test_a_notebook_that_is_being_graded_writes_nothing(folder, kernel, monkeypatch):
    monkeypatch.setenv("LABKIT_STRICT", "1")
    kernel.run("from labkit import hand_in; hand_in()")
    assert not (folder / FILE).exists()


@pytest.mark.parametrize(
    ("data", "message"),
    [
        (b"not an archive", "damaged, or not a zip archive"),
        (packed("90", [ArchivedFile(NOTEBOOK, "", b"{}" * 99)])[:-30], "damaged"),
        (b"PK\x05\x06" + bytes(18), "not created by hand_in"),
        (packed("90", [ArchivedFile("../../x.ipynb", "", b"{")]), "x.ipynb is not a notebook"),
    ],
    ids=["text", "truncated", "another archive", "a path as a name"],
)
def test_the_grader_names_an_archive_that_it_cannot_use(tiny, tmp_path, data, message):
    (tmp_path / "upload.zip").write_bytes(data)
    with pytest.raises(ValueError, match=message):
        choose(tiny, tmp_path)


def test_a_hand_in_file_is_never_copied_to_other_students(tiny, folder, write, run):
    write(NOTEBOOK, ex1=ADD)
    run()
    assert (folder / FILE).exists()
    assert folder / FILE not in learners_files(tiny.lab.root).values()


@pytest.mark.slow
@pytest.mark.parametrize("id", all_labs())
def test_every_question_of_a_lab_is_in_exactly_one_notebook(id):
    lab = load_lab(id)
    listed = [question for questions in LabNotebooks(lab).questions.values() for question in questions]
    assert sorted(listed) == sorted(lab.questions())


@pytest.mark.slow
def test_a_lab_with_several_notebooks_is_one_file_and_a_missing_one_is_named(tmp_path, monkeypatch, run):
    lab = open_lab("02")
    folder = shutil.copytree(lab.lab.folder, tmp_path / "labs" / lab.name)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})
    save(with_answers(lab, lambda cell: cell.solved), folder)
    first, second = lab.cells_by_notebook
    (folder / second).rename(folder / "final.ipynb")
    status, output = run("2")
    assert (status, "!" in output) == (0, False), output
    assert list(notebooks_in(folder / "lab02-hand-in.zip")) == [first, second]
    manifest = json.loads(zipfile.ZipFile(folder / "lab02-hand-in.zip").read(MANIFEST))
    assert [one["source"] for one in manifest["files"]] == [first, "final.ipynb"]
    (folder / "final.ipynb").unlink()
    status, output = run("2")
    assert (status, f"! {second} is missing" in output) == (0, True)  # the first notebook is finished
    save(with_answers(lab, lambda cell: cell.solved), folder)
    (folder / first).unlink()
    status, output = run("2")
    assert (status, f"! {first} is missing" in output) == (1, True)


@pytest.mark.slow
def test_a_later_notebook_is_checked_with_the_handed_in_answers_if_none_are_saved(tmp_path, monkeypatch, run):
    lab = open_lab("04")
    folder = shutil.copytree(lab.lab.folder, tmp_path / "labs" / lab.name)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setattr("labkit.course.program.exercise.recorder._cells", {})
    monkeypatch.setattr("labkit.course.program.reference_solutions.course_sources", lambda _lab: [])
    save(with_answers(lab, lambda cell: cell.solved), folder)
    assert "use_answers(" in (folder / list(lab.cells_by_notebook)[1]).read_text()
    status, output = run("4")
    assert (status, "!" in output) == (0, False), output


def test_widget_state_is_left_out_of_the_file(folder, write, run):
    path = write(NOTEBOOK, ex1=ADD, ex2=DOUBLE)
    notebook = json.loads(path.read_bytes())
    path.write_text(json.dumps(notebook | {"metadata": notebook["metadata"] | {"widgets": {"old": "state"}}}))
    before = path.read_bytes()
    run()
    assert json.loads(notebooks_in(folder / FILE)[NOTEBOOK]) == notebook
    assert path.read_bytes() == before
