"""Saving answers, with full or read-only disks and with any front end's cell ids."""

import errno
import json
import re
import shutil
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import nbformat
import pytest
from nbclient import NotebookClient

from grading.content.course import open_lab
from labkit.course.checking.check import check
from labkit.course.files.lab import load_lab
from labkit.course.program import progress_file
from labkit.course.program.answers import OWN, find
from labkit.course.program.progress_file import kept
from labkit.course.study.help import progress, solution
from labkit.support.errors import CourseError
from tests.labkit.course.file_modes import file_modes_enforced
from tests.labkit.course.first_lab import LAB, ROOT, course, notebook, solutions  # noqa: F401

VSCODE = "vscode-notebook-cell:/home/ada/labs/01.ipynb#W5sZmlsZQ%3D%3D"


@pytest.fixture(autouse=True)
def reset_state(monkeypatch):
    """Disable nbgrader mode and reset the messages that are printed only once."""
    monkeypatch.delenv("NBGRADER_EXECUTION", raising=False)
    progress_file._print_once.cache_clear()


@contextmanager
def read_only(folder):
    """Make the folder read-only, for root too."""
    everything = [folder, *folder.rglob("*")]
    modes = {path: path.stat().st_mode for path in everything}
    for path in everything:
        path.chmod(0o555 if path.is_dir() else 0o444)
    try:
        with file_modes_enforced():
            with pytest.raises(PermissionError):
                (folder / "probe").touch()
            yield
    finally:
        for path, mode in modes.items():
            path.chmod(mode)


@pytest.fixture
def shared_course(course, monkeypatch):
    """A course and an empty home directory that all users can access, unlike pytest's own folders."""
    with TemporaryDirectory() as name:
        place = Path(name)
        place.chmod(0o755)
        (place / "home").mkdir()
        (place / "home").chmod(0o777)
        shutil.copytree(course, place / "course")
        (place / "course").chmod(0o755)
        monkeypatch.setenv("HOME", str(place / "home"))
        monkeypatch.setenv("LABKIT_ROOT", str(place / "course"))
        yield place / "course"


PASSED = "✓ Exercise 1.1: all 2 checks passed\n"
"""The output of ``pass_first``."""


def pass_first(notebook, id="ex-01-1"):
    notebook(id, solutions()["1.1"])
    assert check("1.1").passed


@pytest.mark.slow
@pytest.mark.parametrize("id", ["ex-01-1", "4b1f0a77", VSCODE, None, "", "run-01-c8cc3143"])
def test_an_answer_is_saved_regardless_of_the_front_ends_cell_id(notebook, id):
    notebook("another" if id else None, "def helper(x):\n    return x")
    pass_first(notebook, id)
    whose, (helper, answer) = find(load_lab("01"), "1.1")
    assert (whose, answer.id, answer.source) == (OWN, "ex-01-1", solutions()["1.1"])
    assert helper.source.startswith("def helper")


@pytest.mark.slow
def test_two_answers_in_one_cell_are_both_saved(notebook):
    notebook(VSCODE, solutions()["1.1"] + "\n" + solutions()["1.2"])
    assert check("1.1").passed
    assert check("1.2").passed
    assert kept(load_lab("01"))["answers"].keys() == {"1.1", "1.2"}


@pytest.mark.slow
def test_answers_are_saved_without_file_locking_support(notebook, monkeypatch, capsys):
    def refuse(*_):
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(progress_file.fcntl, "flock", refuse)
    pass_first(notebook)
    assert "1.1" in kept(load_lab("01"))["answers"]
    assert capsys.readouterr().out == PASSED


@pytest.mark.slow
def test_a_full_disk_is_reported_once_and_leaves_no_temporary_file(notebook, course, monkeypatch, capsys):
    def half(record, file, **how):
        file.write(json.dumps(record, **how)[:9])
        file.flush()
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(json, "dump", half)
    pass_first(notebook)
    folder = course / ".labkit" / "answers"
    said = f"Your answers cannot be saved in {folder} (No space left on device).\n"
    assert capsys.readouterr().out == said + PASSED
    assert [path.name for path in folder.iterdir()] == ["lock"]


@pytest.mark.slow
def test_a_read_only_course_saves_answers_in_the_home_directory(notebook, shared_course, capsys):
    with read_only(shared_course):
        pass_first(notebook)
        assert find(load_lab("01"), "1.1")[0] == OWN
        assert "●○○" in repr(progress())
    assert capsys.readouterr().out == PASSED
    assert len(list((shared_course.parent / "home").rglob("01.json"))) == 1
    assert not (shared_course / ".labkit").exists()


@pytest.mark.slow
def test_read_only_answers_are_loaded_and_new_ones_are_saved_in_the_home_directory(notebook, shared_course):
    pass_first(notebook)
    with read_only(shared_course / ".labkit"):
        assert "●○○" in repr(progress())
        notebook("ex-01-2", solutions()["1.2"])
        assert check("1.2").passed
        assert "●●○" in repr(progress())


@pytest.mark.slow
def test_unreadable_answers_are_reported(notebook, monkeypatch, capsys):
    pass_first(notebook)

    def refuse(path, **_):
        raise PermissionError(errno.EACCES, "Permission denied", str(path))

    with monkeypatch.context() as patched:
        patched.setattr(Path, "read_bytes", refuse)
        assert kept(load_lab("01"))["passed"] == {}
    assert "01.json (Permission denied).\n" in capsys.readouterr().out


# -- nbgrader ------------------------------------------------------------------------------------


def points(cell):
    """Mimic ``nbgrader.utils.determine_grade``: a check cell gets full points unless it has an error."""
    for output in cell.outputs:
        if output.output_type == "error" or output.get("name") == "stderr":
            return 0
        if output.output_type == "execute_result":
            text = output.data["text/plain"]
            return float(text) if re.fullmatch(r"[\d.]+", text) else cell.metadata.nbgrader.points
    return cell.metadata.nbgrader.points


@pytest.mark.slow
@pytest.mark.parametrize(("why", "solved"), [("autograde", False), ("autograde", True), ("validate", False)])
def test_nbgrader_gives_points_only_for_passing_checks(course, monkeypatch, why, solved):
    monkeypatch.setenv("NBGRADER_EXECUTION", why)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    lab = open_lab("01")
    text = lab.notebooks(solved=solved)["01_messages_and_failures.ipynb"]
    notebook = nbformat.reads(text, as_version=4)
    wanted = ("setup-01-93c39f3e", "ex-01-1", "check-01-1", "ex-01-2", "check-01-2")
    notebook.cells = [cell for cell in notebook.cells if cell.id in wanted]
    place = {"metadata": {"path": str(course / "labs" / LAB)}}
    NotebookClient(notebook, allow_errors=True, kernel_name="python3", resources=place).execute()
    found = [points(cell) for cell in notebook.cells if cell.id.startswith("check-")]
    assert found == ([3, 7] if solved else [0, 0])


@pytest.mark.slow
def test_nbgrader_does_not_see_the_answers_of_the_previous_student(notebook, monkeypatch):
    pass_first(notebook)
    monkeypatch.setenv("NBGRADER_EXECUTION", "autograde")
    assert find(load_lab("01"), "1.1")[0] != OWN
    with pytest.raises(CourseError, match="try exercise 1.1 first"):
        solution("1.1")
    notebook("ex-01-2", solutions()["1.2"])
    check("1.2")
    monkeypatch.delenv("NBGRADER_EXECUTION")
    assert kept(load_lab("01"))["answers"].keys() == {"1.1"}
