"""The labs' sources are in ``grading/labs/``, and nowhere else."""

import shlex
import subprocess
from pathlib import Path

import pytest

from grading.__main__ import main
from grading.content.course import ROOT, all_labs, open_lab
from labkit.course.files.folder import is_course, lab_folders
from labkit.course.files.lab import lab_around, load_lab
from labkit.course.files.location import course_root
from labkit.support.errors import CourseError
from tests.testkit.tiny import ADD, DOUBLE, copy_course, hand_in

MOVE = "git mv grading/90_tiny grading/labs/"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return copy_course(tmp_path)


def write(path):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()


@pytest.mark.slow
@pytest.mark.parametrize(
    "command", ["build", "build 90", "new 41_other", "handout handout", "grade submitted --out grades"]
)
def test_a_command_refuses_a_lab_in_the_old_place(lab, command, tmp_path, capsys):
    hand_in(lab, tmp_path / "submitted", "ada", ex1=ADD, ex2=DOUBLE)
    lab.own.rename(lab.lab.root / "grading" / lab.name)
    assert main(["--root", str(lab.lab.root), *command.split()]) == 2
    assert MOVE in capsys.readouterr().err
    assert not [*tmp_path.glob("grades/grades.*"), *tmp_path.glob("handout/*")]


@pytest.mark.parametrize("has_sources_folder", [True, False])
def test_the_advised_commands_move_the_lab(lab, has_sources_folder):
    root = lab.lab.root
    lab.own.rename(root / "grading" / lab.name)
    if not has_sources_folder:
        lab.own.parent.rmdir()
    with pytest.raises(CourseError) as refusal:
        all_labs(root)
    for command in ("git init", "git add -A", *str(refusal.value).splitlines()[1:]):
        subprocess.run(shlex.split(command), cwd=root, check=True, capture_output=True)
    assert open_lab("90", root).own == lab.own


def test_a_hidden_check_that_was_left_behind_is_not_ignored(lab):
    write(lab.lab.root / "grading/90_tiny/b_more/hidden.py")
    with pytest.raises(CourseError, match="Move the files in grading/90_tiny to grading/labs/90_tiny"):
        open_lab("90", lab.lab.root)


@pytest.mark.parametrize("name", ["b_more/__pycache__/hidden.pyc", ".DS_Store", ".ipynb_checkpoints/a.py"])
def test_caches_in_the_old_place_are_no_lab(lab, name):
    write(lab.lab.root / "grading/90_tiny" / name)
    assert all_labs(lab.lab.root) == ["90"]


@pytest.mark.parametrize("folder", ["grading", "grading/labs", "grading/labs/09_raft/b_log"])
def test_the_course_is_found_from_inside_the_sources(folder, monkeypatch):
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    monkeypatch.chdir(ROOT / folder)
    assert course_root() == ROOT
    assert load_lab("09").folder == ROOT / "labs/09_raft"
    assert lab_around(Path.cwd()) is None
    assert lab_folders(Path()) == []


def test_the_grading_folder_is_no_course_even_if_a_source_looks_like_given_code(lab):
    (lab.own / "given_draft.py").write_text("import labkit\n")
    assert not is_course(lab.lab.root / "grading")


def test_a_course_may_be_called_grading(lab, tmp_path):
    assert is_course(lab.lab.root.rename(tmp_path / "grading"))
