"""Editing the course in a fork, and merging a later release into it."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest

from grading.__main__ import main
from labkit.course.files.notebook_file import read_notebook
from tests.testkit.tiny import copy_course


class Clone:
    def __init__(self, folder: Path) -> None:
        self.lab = copy_course(folder)
        self.root = self.lab.lab.root
        self.source = self.lab.own / "source.py"

    def git(self, command: str, status: int = 0) -> None:
        words = shlex.split(f"git -c user.name=Ada -c user.email=ada@example.org {command}")
        done = subprocess.run(words, cwd=self.root, capture_output=True, text=True)
        assert done.returncode == status, done.stdout + done.stderr

    def build(self, *flags: str) -> int:
        return main(["--root", str(self.root), "build", "90", *flags])

    def commit(self, *flags: str) -> None:
        assert self.build(*flags) == 0
        self.git("add -A")
        self.git("commit -m Edit")

    def insert(self, text: str, before: str) -> None:
        self.source.write_text(self.source.read_text().replace(before, text + before, 1))

    def follow(self, advice: str) -> None:
        for command in re.findall(r"(?m)^  git (.*)", advice):
            self.git(command)

    def cells(self) -> dict[str, str]:
        (notebook,) = self.lab.lab.folder.glob("*.ipynb")
        return {cell.id: cell.source for cell in read_notebook(notebook)}


@pytest.fixture
def clone(tmp_path: Path) -> Clone:
    clone = Clone(tmp_path)
    (clone.root / ".gitignore").write_text("__pycache__\n")
    clone.git("init -b release")
    clone.commit()
    clone.git("branch fork")
    return clone


def test_the_advice_resolves_a_merge_in_which_both_sides_reworded_an_exercise(clone, capsys):
    docstring = re.search(r'(?s)exercise=90\.2.*?"""(.*?""")', clone.source.read_text())[1]
    for branch in ("release", "fork"):
        clone.git(f"switch {branch}")
        clone.insert(f"In the {branch}: ", before=docstring)
        clone.commit("--reworded", "90.2")
    handed_out = clone.cells()
    clone.git("merge release", status=1)

    assert clone.build() == 2
    advice = capsys.readouterr().err
    line = clone.source.read_text().splitlines().index("<<<<<<< HEAD") + 1
    assert f"grading/labs/{clone.lab.name}/source.py:{line}\n" in advice
    clone.follow(advice)
    clone.git(f"checkout --ours grading/labs/{clone.lab.name}/source.py")
    clone.commit("--reworded", "90.2")
    assert clone.cells() == handed_out


@pytest.mark.slow
@pytest.mark.parametrize("exercises", [("90.1", "90.2"), ("90.2", "90.1")])
def test_a_forks_new_cell_keeps_an_id_that_the_release_also_used(clone, capsys, exercises):
    for branch, exercise in zip(("release", "fork"), exercises, strict=True):
        clone.git(f"switch {branch}")
        clone.insert(f"# %% [markdown]\n# New in the {branch}.\n\n", before=f"# %% check={exercise}")
        clone.commit()
    handed_out = clone.cells()
    clone.git("merge --no-edit release")

    assert clone.build() == 2
    clone.follow(capsys.readouterr().err)
    clone.commit()
    assert handed_out.items() < clone.cells().items()
    assert "New in the release." in clone.cells().values()


@pytest.mark.parametrize("name", ["checks.py", "given.py", "hidden.py"])
def test_a_conflicted_file_is_named_without_advice_to_delete_it(clone, capsys, name):
    (path,) = clone.root.glob(f"**/labs/{clone.lab.name}/{name}")
    path.write_text(f"<<<<<<< HEAD\n{path.read_text()}=======\n>>>>>>> release\n")
    assert clone.build() == 2
    advice = capsys.readouterr().err
    assert "Git merge" in advice
    assert f"{clone.lab.name}/{name}" in advice
    assert "delete" not in advice


def test_the_build_overwrites_conflicted_hints(clone):
    path = clone.lab.lab.folder / "hints.json"
    hints = path.read_text()
    path.write_text(f"<<<<<<< HEAD\n{hints}=======\n>>>>>>> release\n")
    assert clone.build() == 0
    assert path.read_text() == hints


def test_all_checks_of_a_dropped_exercise_are_listed_with_their_lines(clone, capsys):
    places = []
    for path in (clone.lab.lab.folder / "checks.py", clone.lab.own / "hidden.py"):
        lines = [*path.read_text().splitlines(), '@checks("90.7", "dropped")']
        path.write_text("\n".join([*lines, f"def left_in_{path.stem}(program): ..."]))
        places.append(f"  {path}:{len(lines)}: left_in_{path.stem}")
    assert clone.build() == 2
    assert capsys.readouterr().err.splitlines()[1:] == places


def test_an_error_in_a_source_names_its_lab(clone, capsys):
    clone.insert("# %% unknown\nx = 1\n\n", before="# %% check=90.1")
    assert clone.build() == 2
    assert capsys.readouterr().err.startswith(f"In {clone.lab.own}:\nsource.py:")
