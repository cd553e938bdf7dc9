"""``labkit lab`` copies the course once and then updates it cell by cell, without losing student work."""

import json
import shutil
from pathlib import Path
from typing import Any

import nbformat
import pytest

from labkit.command import open as opening
from labkit.course.files.notebook_file import read_notebook
from labkit.course.update.course_files import learners_files
from labkit.course.update.folder import renew
from labkit.support.errors import CourseError
from tests.testkit.updates import lay

NOTEBOOK = "labs/01_letters/01_letters.ipynb"
CHECKS = "labs/01_letters/checks.py"
FIRST = {
    "text-01-a": "# Letters",
    "setup-01-b": "from given import *",
    "run-01-c": "run = simulate(Letters)",
    "ex-01-1": '@exercise("1.1")\ndef send(): ...',
    "check-01-1": 'check("1.1")',
    "ex-01-2": '@exercise("1.2")\ndef receive(): ...',
}


def write(path: Path, cells: dict[str, str], **more: Any) -> None:
    """Write a notebook with these cells, by id. `more` sets further fields of every cell."""
    code: dict[str, Any] = {"cell_type": "code", "metadata": {}, "outputs": [], "execution_count": None}
    raw = [code | {"id": id, "source": text} | more for id, text in cells.items()]
    metadata = json.loads(path.read_text())["metadata"] if path.exists() else {}  # Jupyter preserves it
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"cells": raw, "metadata": metadata, "nbformat": 4, "nbformat_minor": 5}))


def texts(path: Path) -> list[str]:
    return [cell.source for cell in read_notebook(path)]


@pytest.fixture
def course(tmp_path: Path) -> Path:
    """A release with one lab."""
    course = tmp_path / "release"
    write(course / NOTEBOOK, FIRST)
    (course / CHECKS).write_text("old checks")
    (course / "datasets" / "tea").mkdir(parents=True)
    (course / "datasets" / "tea" / "tea.csv").write_text("a,b")
    return course


@pytest.fixture
def mine(course: Path, tmp_path: Path) -> Path:
    """A student's folder: 1.1 is answered, a new cell follows it, and all cells have been run."""
    folder = tmp_path / "mine"
    assert lay(course, folder) == []
    answered = dict(list(FIRST.items())[:4]) | {"ex-01-1": "my answer", "0815": "my own"} | FIRST
    write(folder / NOTEBOOK, answered | {"ex-01-1": "my answer"}, execution_count=7)
    return folder


def test_the_copy_contains_only_student_files(course: Path, tmp_path: Path) -> None:
    for unwanted in ("labs/01_letters/answers.json", "labs/01_letters/__pycache__/checks.pyc"):
        (course / unwanted).parent.mkdir(exist_ok=True)
        (course / unwanted).write_text("x")
    (course / "grading").mkdir()
    (course / "grading" / "source.py").write_text("x")
    lay(course, tmp_path / "new")
    laid = {path.relative_to(tmp_path / "new").as_posix() for path in (tmp_path / "new").rglob("*.*")}
    assert laid - {".labkit", ".labkit/course.json"} == {NOTEBOOK, CHECKS, "datasets/tea/tea.csv"}


def test_a_second_update_changes_nothing(course: Path, mine: Path) -> None:
    files = [path for path in mine.rglob("*.*") if path.is_file()]
    before = [(path.read_bytes(), path.stat().st_mtime_ns) for path in files]
    assert lay(course, mine) == []
    assert [(path.read_bytes(), path.stat().st_mtime_ns) for path in files] == before


def test_an_update_keeps_answers_and_added_cells(course: Path, mine: Path) -> None:
    write(course / NOTEBOOK, FIRST | {"run-01-c": "run = simulate(Letters, seed=2)", "ex-01-1": "clearer"})
    assert lay(course, mine) == [
        "01_letters.ipynb: 1 cell updated",
        "01_letters.ipynb: the requirements of exercise 1.1 have changed. Your code was kept; "
        "the new text is in 01_letters-changes.md.",
    ]
    assert texts(mine / NOTEBOOK) == [
        "# Letters", "from given import *", "run = simulate(Letters, seed=2)", "my answer", "my own",
        'check("1.1")', FIRST["ex-01-2"],
    ]  # fmt: skip
    ran = [cell["execution_count"] for cell in json.loads((mine / NOTEBOOK).read_text())["cells"]]
    assert ran == [7, 7, None, 7, 7, 7, 7], "outputs stay where the text is the same"
    assert lay(course, mine) == []


def test_an_edit_follows_its_cell_when_an_insertion_shifts_the_ids(course: Path, mine: Path) -> None:
    """Ids of text and run cells are positional: the edited cell's id changes from c to d."""
    write(mine / NOTEBOOK, FIRST | {"run-01-c": "run = simulate(Letters, seed=99)"}, execution_count=7)
    moved = {"run-01-c": "look(Letters)", "run-01-d": FIRST["run-01-c"]}
    write(course / NOTEBOOK, {"text-01-a": "# Letters", "setup-01-b": FIRST["setup-01-b"]} | moved)
    assert lay(course, mine) == ["01_letters.ipynb: 1 cell added, 3 cells removed"]
    assert texts(mine / NOTEBOOK) == [
        "# Letters", "from given import *", "look(Letters)", "run = simulate(Letters, seed=99)",
    ]  # fmt: skip


def test_a_deleted_cell_is_not_restored(course: Path, mine: Path) -> None:
    write(mine / NOTEBOOK, {id: text for id, text in FIRST.items() if id != "run-01-c"})
    write(course / NOTEBOOK, FIRST | {"text-01-a": "# Letters, and what becomes of them"})
    assert lay(course, mine) == ["01_letters.ipynb: 1 cell updated"]
    assert FIRST["run-01-c"] not in texts(mine / NOTEBOOK)


def test_an_answer_is_kept_when_its_exercise_is_removed(course: Path, mine: Path) -> None:
    write(course / NOTEBOOK, {"text-01-a": "# Letters", "ex-01-2": FIRST["ex-01-2"]})
    lay(course, mine)
    assert texts(mine / NOTEBOOK) == ["# Letters", "my answer", "my own", FIRST["ex-01-2"]]


def test_a_damaged_record_does_not_change_the_merge(course: Path, mine: Path) -> None:
    (mine / ".labkit" / "course.json").write_text("{")
    write(course / NOTEBOOK, FIRST | {"text-01-a": "# Mail", "text-01-z": "The end."})
    assert lay(course, mine) == ["01_letters.ipynb: 1 cell updated, 1 cell added"]
    assert texts(mine / NOTEBOOK)[:5:3] == ["# Mail", "my answer"]


def test_a_notebook_saved_without_cell_ids_is_updated(course: Path, mine: Path) -> None:
    """A front end that saves format 4.4 drops the cell ids but keeps nbgrader's grade ids."""
    notebook = json.loads((mine / NOTEBOOK).read_text()) | {"nbformat_minor": 4}
    for cell in notebook["cells"]:
        id = cell.pop("id")
        cell["metadata"] = {"nbgrader": {"grade_id": id}} if id in FIRST else {}
    (mine / NOTEBOOK).write_text(json.dumps(notebook))
    write(course / NOTEBOOK, FIRST | {"text-01-a": "# Mail"})
    assert lay(course, mine) == ["01_letters.ipynb: 1 cell updated"]
    assert texts(mine / NOTEBOOK)[:5:3] == ["# Mail", "my answer"]
    nbformat.validate(json.loads((mine / NOTEBOOK).read_text()))


def test_new_labs_are_added_and_obsolete_files_are_removed(course: Path, mine: Path) -> None:
    write(course / "labs/02_clocks/02_clocks.ipynb", {"text-02-a": "# Clocks"})
    (course / CHECKS).rename(course / "labs/01_letters/checks_b.py")
    assert lay(course, mine) == ["New: labs/02_clocks/02_clocks.ipynb"]
    assert not (mine / CHECKS).exists()


def test_an_obsolete_file_is_kept_if_the_student_edited_it(course: Path, mine: Path) -> None:
    (mine / CHECKS).write_text("my checks")
    (course / CHECKS).unlink()
    assert lay(course, mine) == [
        f"{CHECKS} is no longer part of the course. It was kept; delete it when you like."
    ]
    assert lay(course, mine) == []
    assert (mine / CHECKS).read_text() == "my checks"


def test_an_edited_file_is_backed_up_next_to_the_new_version(course: Path, mine: Path) -> None:
    (mine / CHECKS).write_text("my checks")
    assert lay(course, mine) == []
    (course / CHECKS).write_text("new checks")
    (said,) = lay(course, mine)
    assert said.startswith(f"{CHECKS} has a new version. Yours is saved as checks.py.old; copy over")
    assert ((mine / CHECKS).read_text(), (mine / f"{CHECKS}.old").read_text()) == ("new checks", "my checks")


def test_a_damaged_notebook_is_not_updated_until_it_is_repaired(course: Path, mine: Path) -> None:
    whole = (mine / NOTEBOOK).read_bytes()
    (mine / NOTEBOOK).write_bytes(whole[:99])
    write(course / NOTEBOOK, FIRST | {"text-01-a": "# Mail"})
    (said,) = lay(course, mine)
    assert said.startswith("01_letters.ipynb is not a notebook: it is not JSON.")
    assert (mine / NOTEBOOK).read_bytes() == whole[:99]
    (mine / NOTEBOOK).write_bytes(whole)
    assert lay(course, mine) == ["01_letters.ipynb: 1 cell updated"]


def test_a_fresh_copy_backs_up_the_old_notebook(course: Path, mine: Path) -> None:
    old = texts(mine / NOTEBOOK)
    assert "your version is saved as 01_letters-old.ipynb" in renew(course, mine, Path("01_letters.ipynb"))
    assert texts(mine / NOTEBOOK) == list(FIRST.values())
    assert texts(mine / "labs/01_letters/01_letters-old.ipynb") == old
    assert renew(course, mine, Path("01_letters.ipynb")).endswith("is already a fresh copy.")
    write(mine / NOTEBOOK, {"0816": "a second try"})
    assert "01_letters-old2.ipynb" in renew(course, mine, Path("01_letters.ipynb"))
    with pytest.raises(CourseError, match=r"no notebook '02.ipynb'. Use a name such as 01_letters.ipynb"):
        renew(course, mine, Path("02.ipynb"))


# -- the command ----------------------------------------------------------------------------------


@pytest.fixture
def opened(course: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """The folder and the options of each JupyterLab that would have been started."""
    calls: list[Any] = []
    monkeypatch.setattr(opening, "installed_course", lambda: course)
    monkeypatch.setattr(opening, "_open", lambda labs, options: calls.append((labs, options)) or 0)
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    (tmp_path / "home").mkdir()
    monkeypatch.chdir(tmp_path / "home")
    return calls


def test_labkit_lab_copies_the_course_here_and_finds_it_again(
    opened: list[Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = tmp_path / "home" / "distributed-systems"
    assert opening.main([]) == 0
    assert capsys.readouterr().out == f"The course is now in {folder}\n"
    monkeypatch.chdir(folder / "labs" / "01_letters")
    opening.main(["--no-browser", "--port", "8899"])
    assert capsys.readouterr().out == f"The course is in {folder}\n"
    opening.main([str(tmp_path / "other"), "--debug"])
    assert opened == [
        (folder / "labs", []),
        (folder / "labs", ["--no-browser", "--port", "8899"]),
        (tmp_path / "other" / "labs", ["--debug"]),
    ]


def test_an_unwritable_folder_is_rejected_with_a_suggested_command(opened: list[Any], tmp_path: Path) -> None:
    (tmp_path / "home" / "distributed-systems").write_text("a file")
    with pytest.raises(CourseError, match=r"cannot be written to .*\. Name a folder: labkit lab FOLDER"):
        opening.main([])
    assert opened == []


def test_a_long_list_of_updates_is_truncated(
    opened: list[Any], course: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    opening.main([])
    for number in range(10, 50):
        write(course / f"labs/{number}_x/{number}_x.ipynb", {"0815": "news"})
    capsys.readouterr()
    opening.main([])
    said = capsys.readouterr().out.splitlines()
    assert said[1:3] == ["New: labs/10_x/10_x.ipynb", "New: labs/11_x/11_x.ipynb"]
    assert said[11:] == ["and 30 more notebooks added or updated"]


def test_a_git_clone_is_opened_without_an_update(opened: list[Any], course: Path, tmp_path: Path) -> None:
    clone = tmp_path / "clone"
    shutil.copytree(course, clone)
    (clone / "grading").mkdir()
    (clone / "grading" / "__main__.py").touch()
    write(course / NOTEBOOK, {"text-01-a": "another release"})
    opening.main([str(clone)])
    assert texts(clone / NOTEBOOK) == list(FIRST.values())
    assert not (clone / ".labkit").exists()
    with pytest.raises(CourseError, match="git restore"):
        opening.main([str(clone), "--fresh", NOTEBOOK])


def test_fresh_finds_the_enclosing_course_and_does_not_start_jupyterlab(
    opened: list[Any], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    opening.main([str(tmp_path / "far")])
    write(tmp_path / "far" / NOTEBOOK, {"0815": "mine"})
    opening.main(["--fresh", str(tmp_path / "far" / NOTEBOOK)])
    assert "01_letters-old.ipynb" in capsys.readouterr().out
    assert len(opened) == 1


def test_on_a_hub_the_course_is_copied_and_no_second_jupyterlab_is_started(
    course: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(opening, "installed_course", lambda: course)
    monkeypatch.setenv("JUPYTERHUB_API_URL", "http://127.0.0.1:1")
    assert opening.main([str(tmp_path / "mine")]) == 0
    assert (tmp_path / "mine" / NOTEBOOK).exists()
    assert f"open {tmp_path / 'mine' / 'labs' / 'HOME.md'}" in capsys.readouterr().out


def test_fresh_outside_a_course_folder_copies_nothing(opened: list[Any], tmp_path: Path) -> None:
    with pytest.raises(CourseError, match=r"01_letters.ipynb is not in a course folder"):
        opening.main(["--fresh", "01_letters.ipynb"])
    assert list((tmp_path / "home").iterdir()) == []


def test_students_get_the_labs_and_datasets_folders_of_the_repository() -> None:
    names = learners_files(Path(__file__).resolve().parents[4])
    assert {name.split("/")[0] for name in names} == {"labs", "datasets"}
    assert sum(name.endswith(".ipynb") for name in names) > 20
