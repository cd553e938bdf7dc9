"""The commands find the course folder under any name, and never mistake another course for it."""

import os
import shutil

import pytest

from labkit.__main__ import main
from labkit.command import open as opening
from labkit.course.files.lab import load_lab
from labkit.course.files.location import course_root
from labkit.course.program import answers, progress_file
from tests.testkit.updates import LAB, NOTEBOOK, ROOT, copy_lab, snapshot


@pytest.fixture
def home(tmp_path, monkeypatch):
    (tmp_path / "home").mkdir()
    monkeypatch.chdir(tmp_path / "home")
    monkeypatch.delenv("LABKIT_ROOT", raising=False)
    return tmp_path / "home"


@pytest.fixture
def opened(home, tmp_path, monkeypatch):
    """The course folder and the options of each JupyterLab that would have been started."""
    calls = []
    course = copy_lab(ROOT, tmp_path / "package")
    (course / "labs" / "README.md").write_text("Distributed systems")
    monkeypatch.setattr(opening, "installed_course", lambda: course)
    monkeypatch.setattr(opening, "_open", lambda labs, options: calls.append((labs.parent, options)) or 0)
    return calls


@pytest.fixture
def chemistry(home):
    """Another course with a similar layout."""
    (home / "labs" / "01_intro").mkdir(parents=True)
    (home / "labs" / "README.md").write_text("Chemistry")
    (home / "labs" / "01_intro" / "checks.py").write_text("import numpy")
    shutil.copy(ROOT / NOTEBOOK, home / "labs" / "01_intro" / "01_intro.ipynb")
    return home


@pytest.mark.parametrize("below", [".", "labs/01_intro"])
def test_another_course_here_or_above_is_left_alone(chemistry, opened, monkeypatch, below):
    before = snapshot(chemistry)
    monkeypatch.chdir(chemistry / below)
    assert course_root() == ROOT
    assert main(["lab"]) == 0
    assert opened == [(chemistry / below / "distributed-systems", [])]
    shutil.rmtree(opened[0][0])
    assert snapshot(chemistry) == before


@pytest.mark.parametrize("by_variable", [False, True])
def test_another_course_is_refused_even_if_it_is_named(chemistry, opened, monkeypatch, capsys, by_variable):
    before = snapshot(chemistry)
    if by_variable:
        monkeypatch.setenv("LABKIT_ROOT", str(chemistry))
    assert main(["lab"] if by_variable else ["lab", "."]) == 2
    assert "is not a copy of this course, and it already contains labs/01_intro" in capsys.readouterr().err
    assert (opened, snapshot(chemistry)) == ([], before)


def test_a_course_that_borrowed_one_lab_is_opened_without_an_update(chemistry, opened, capsys):
    before = snapshot(copy_lab(ROOT, chemistry))
    assert main(["lab"]) == 0
    assert "opened without an update" in capsys.readouterr().out
    assert (opened, snapshot(chemistry)) == ([(chemistry, [])], before)


def test_a_copy_made_by_hand_is_updated(home, opened):
    copy_lab(ROOT, home)
    assert main(["lab"]) == 0
    assert (home / "labs" / "README.md").read_text() == "Distributed systems"


def test_a_lab_without_checks_is_an_error_and_not_zero_of_zero_passed(chemistry, monkeypatch, capsys):
    monkeypatch.setenv("LABKIT_ROOT", str(chemistry))
    assert main(["check", "labs/01_intro/01_intro.ipynb"]) == 2
    out, err = capsys.readouterr()
    assert "passed" not in out
    assert "has no checks" in err


def test_a_renamed_course_folder_is_found(home, opened, capsys):
    main(["lab"])
    renamed = (home / "distributed-systems").rename(home / "CS 438")
    progress_file.remember(load_lab("01", renamed), "passed", "1.1", "digest")
    assert main(["lab"]) == 0
    assert opened[-1] == (renamed, [])
    assert list(home.iterdir()) == [renamed]
    assert main(["progress"]) == 0
    assert "Next: 1.2" in capsys.readouterr().out


@pytest.mark.parametrize("command", ["lab", "progress"])
def test_several_renamed_copies_are_listed_instead_of_guessed(home, opened, capsys, command):
    main(["lab", "autumn"])
    main(["lab", "spring"])
    assert main([command]) == 2
    assert "several copies of the course here: autumn, spring" in capsys.readouterr().err
    assert not (home / "distributed-systems").exists()


@pytest.mark.parametrize(
    ("words", "folder", "options"),
    [
        ("--no-browser mine", "mine", "--no-browser"),
        ("mine --no-browser", "mine", "--no-browser"),
        ("--port 8899 mine --no-browser", "mine", "--port 8899 --no-browser"),
        ("--port=8899 mine", "mine", "--port=8899"),
        ("-y --ServerApp.ip localhost mine", "mine", "-y --ServerApp.ip localhost"),
        ("--no-browser --port 8899", "distributed-systems", "--no-browser --port 8899"),
        ("--no-browser notes.ipynb", "distributed-systems", "--no-browser notes.ipynb"),
    ],
)
def test_the_folder_may_come_before_or_after_the_options(home, opened, words, folder, options):
    (home / "notes.ipynb").touch()
    assert main(["lab", *words.split()]) == 0
    assert opened == [(home / folder, options.split())]


def test_the_solutions_are_found_wherever_they_are_importable(home, tmp_path, monkeypatch):
    lab = load_lab("01", copy_lab(ROOT, home))
    assert answers.find(lab, "1.1")[0] == answers.NOBODY
    folder = tmp_path / "user-site" / "labkit_solutions" / LAB.removeprefix("labs/")
    folder.mkdir(parents=True)
    shutil.copy(ROOT / "grading" / "labs" / folder.name / "source.py", folder)
    monkeypatch.syspath_prepend(tmp_path / "user-site")
    assert answers.find(lab, "1.1")[0] == answers.COURSE


def test_copy_only_copies_and_updates_without_a_server(home, opened):
    assert main(["lab", "--copy-only", "my course"]) == 0
    (home / "my course" / NOTEBOOK).unlink()
    assert main(["lab", "--copy-only"]) == 0
    assert (home / "my course" / NOTEBOOK).exists()
    assert opened == []


@pytest.mark.parametrize(
    ("words", "cause"), [(["."], "not a copy of this course"), (["--port=1"], "--port=1")]
)
def test_copy_only_says_why_it_does_nothing(chemistry, opened, capsys, words, cause):
    before = snapshot(chemistry)
    assert main(["lab", "--copy-only", *words]) == 2
    assert cause in capsys.readouterr().err
    assert (snapshot(chemistry), opened) == (before, [])


@pytest.mark.parametrize(("case", "mode"), [("new", 0o700), ("existing", 0o755), ("on a hub", 0o700)])
def test_only_a_new_folder_is_made_private(home, opened, monkeypatch, case, mode):
    folder = home / "term" / "course"
    monkeypatch.delenv("JUPYTERHUB_API_URL", raising=False)
    umask = os.umask(0o022)
    try:
        if case == "existing":
            folder.mkdir(parents=True)
        if case == "on a hub":
            monkeypatch.setenv("JUPYTERHUB_API_URL", "set by the hub")
        assert main(["lab", str(folder)]) == 0
    finally:
        os.umask(umask)
    assert opened == [(folder, [])]
    assert [path.stat().st_mode & 0o777 for path in (folder, folder.parent)] == [mode, 0o755]
