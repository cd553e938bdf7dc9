"""A command works on the student's files wherever they are, or says that it found none."""

import json
import re
import shutil
import subprocess
import sys

import pytest

from grading.content.course import open_lab
from labkit import load_project
from labkit.__main__ import main
from labkit.command import open as opening
from labkit.course.checking import workers
from labkit.course.checking.check import check
from labkit.course.files import lab as labs
from labkit.course.files import location
from labkit.course.files.cell_digests import digest_of
from labkit.course.files.datasets import dataset_path
from labkit.course.files.folder import RECORD
from labkit.course.files.lab import load_lab
from labkit.course.program import answers, progress_file
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.hand_in_file import notebooks_in
from labkit.support.errors import CourseError
from tests.testkit.course_files import ROOT
from tests.testkit.mirror import FILE, FORGETFUL, NAME, REFERENCE, copy_project, notebook
from tests.testkit.sample_class import save, with_answers
from tests.testkit.updates import snapshot

NOTEBOOK, ARCHIVE = f"{NAME}.ipynb", "lab91-hand-in.zip"


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    return copy_project(tmp_path_factory.mktemp("built"))


@pytest.fixture
def home(built, tmp_path, monkeypatch):
    """An empty home folder of a student who has installed the package, which no command may change."""
    package = tmp_path / "site-packages" / "labkit" / "course"
    shutil.copytree(built.lab.folder, package / "labs" / NAME)
    (home := tmp_path / "home").mkdir()
    monkeypatch.setattr(location, "PACKED", package)
    monkeypatch.setattr(workers, "PROCESSES", 0)
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setenv("HOME", str(home))
    for name in ("LABKIT_ROOT", "LABKIT_STRICT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.delitem(sys.modules, "given", raising=False)
    monkeypatch.chdir(home)
    recorder.__init__()
    before = snapshot(package)
    yield home
    recorder.__init__()
    sys.modules.pop("given", None)
    assert snapshot(package) == before


@pytest.fixture
def copy(built, home):
    """Copy the lab's folder to a path below the home folder, with a program in it."""

    def copy(name, program=REFERENCE):
        folder = shutil.copytree(built.lab.folder, home / name)
        if program:
            (folder / FILE).write_text(program)
        return folder

    return copy


@pytest.fixture
def run(capsys, monkeypatch):
    def run(folder, *arguments):
        monkeypatch.chdir(folder)
        return main([*map(str, arguments)]), "".join(capsys.readouterr())

    return run


def handed_in(folder):
    """Return the source of the last cell of the notebook that was handed in."""
    return "".join(json.loads(notebooks_in(folder / ARCHIVE)[NOTEBOOK])["cells"][-1]["source"])


@pytest.mark.slow
@pytest.mark.parametrize("name", [NAME, "team", "2026 project", "labs/team", "12_december", f"a/labs/{NAME}"])
@pytest.mark.parametrize("lab", [["91"], []])
def test_a_copied_folder_is_checked_and_handed_in_under_any_name(copy, run, name, lab):
    folder = copy(name)
    (folder / "tests").mkdir()
    assert run(folder / "tests", "check", *lab)[0] == 0
    status, output = run(folder, "hand-in", *lab)
    assert (status, "!" in output) == (0, False)
    assert handed_in(folder).endswith(REFERENCE)
    (folder / FILE).write_text(FORGETFUL)
    assert run(folder, "check", "91.2")[0] == 1
    assert run(folder, "check", "91.2", "--replay")[0] == 1


@pytest.mark.slow
def test_a_replay_prints_every_step_or_those_of_one_node(copy, run):
    folder = copy("team", FORGETFUL)
    run(folder, "check", "91.2")
    replay = "check", "91.2", "--replay"
    every = re.findall(r"(?m)^step \w+[^:]*: (\w+)", run(folder, *replay, "--all-steps")[1])
    of_n1 = re.findall(r"(?m)^step \w+[^:]*: (n\d|c\d)", run(folder, *replay, "--node", "n1")[1])
    assert len(every) > every.count("n1") > 0
    assert of_n1 == ["n1"] * every.count("n1")
    status, output = run(folder, *replay, "--node", "nobody")
    assert (status, "has no node 'nobody'" in output) == (2, True)


def test_a_copy_without_its_hidden_files_is_handed_in(copy, run):
    folder = copy("team")
    for path in folder.glob(".*.json"):
        path.unlink()
    assert run(folder, "hand-in")[0] == 0


@pytest.mark.parametrize("is_in_cells", [False, True])
def test_a_test_in_a_copied_folder_loads_the_students_program(built, copy, monkeypatch, is_in_cells):
    folder = copy("team", "" if is_in_cells else REFERENCE)
    if is_in_cells:
        (folder / "ours.ipynb").write_text(notebook(built, REFERENCE))
    monkeypatch.chdir(folder)
    assert hasattr(load_project(), "added")


def test_a_notebook_in_a_copied_folder_saves_its_progress_there_and_out_of_git(
    copy, run, monkeypatch, capsys
):
    monkeypatch.chdir(folder := copy("team"))
    recorder.note("from given import *", "setup-91-1")
    assert check("91.1").passed
    capsys.readouterr()
    assert (folder / ".labkit" / ".gitignore").read_text() == "*\n"
    assert run(folder, "progress")[1].splitlines()[2].split()[:2] == ["team", "●○"]


def test_a_submitted_copy_of_the_checks_does_not_count_in_strict_mode(copy, monkeypatch):
    monkeypatch.chdir(copy("submitted/ada"))
    monkeypatch.setenv("LABKIT_STRICT", "1")
    assert load_lab("91").is_packaged


def test_labkit_lab_opens_a_copied_folder_as_it_is(copy, run, monkeypatch):
    folder, opened = copy("team"), []
    monkeypatch.setattr(opening, "_open", lambda *arguments: opened.append(arguments) or 0)
    before = snapshot(folder)
    assert run(folder, "lab")[0] == 0
    assert (opened, snapshot(folder)) == ([(folder, [], NOTEBOOK)], before)


@pytest.mark.parametrize("command", ["check", "hand-in"])
def test_a_command_that_finds_no_work_says_so(home, run, command):
    for folder in (home, location.PACKED, location.PACKED / "labs" / NAME):
        status, output = run(folder, command, "91")
        assert (status, output.startswith(f"No work on lab 91 was found in {folder}.")) == (2, True)
    status, output = run(home, command, location.PACKED / "labs" / NAME / NOTEBOOK)
    assert (status, "is part of the installed package" in output) == (2, True)
    assert not list(home.rglob("*.zip"))


def test_a_script_outside_a_labs_folder_does_not_load_the_starter_code(home, monkeypatch):
    (home / NAME).mkdir()
    monkeypatch.chdir(home / NAME)
    with pytest.raises(CourseError, match="no folder of lab 91 was found"):
        load_project()


def test_the_checks_are_listed_without_any_work(home, run):
    assert run(home, "check", "91", "--list")[1].startswith("91.1")
    assert run(home, "progress")[1].startswith(f"No course folder was found in {home}.")


def test_the_starter_code_is_not_called_complete(copy, run):
    status, output = run(copy("team", ""), "hand-in")
    assert (status, "complete" in output, "Upload" in output) == (1, False, False)
    assert "has only the starter code" in output


@pytest.mark.slow
def test_the_students_own_files_are_enough(built, home, run):
    (folder := home / "mine").mkdir()
    (folder / FILE).write_text(REFERENCE)
    assert run(folder, "check", "91")[0] == 0
    assert run(home, "check", folder / FILE)[0] == 0
    (folder / "final.ipynb").write_text(notebook(built))
    assert run(home, "check", "91", folder / "final.ipynb")[0] == 0
    assert run(home, "hand-in", folder / "final.ipynb")[0] == 0
    assert handed_in(folder).endswith(REFERENCE)
    assert "inside the installed package" in run(folder, "hand-in", "91", "--to", location.PACKED)[1]


def test_the_only_copy_below_is_used_and_several_are_listed(copy, home, run):
    copy("team")
    assert run(home, "check", "91")[0] == 0
    copy("other")
    status, output = run(home, "hand-in", "91")
    assert (status, "several copies of lab 91 here: other, team" in output) == (2, True)
    assert run(home, "hand-in", "team")[0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("command", ["check", "hand-in"])
def test_a_copy_beside_the_course_is_used_from_inside_and_named_from_outside(copy, home, run, command):
    copy(f"distributed-systems/labs/{NAME}", FORGETFUL)
    for name in ("team", "distributed-systems/team", "distributed-systems/labs/91_team"):
        assert run(copy(name), command, "91")[0] == 0
    status, output = run(home, command, "91")
    assert (status, f"! {home / 'team'} also has work on lab 91" in output) == (1, True)


@pytest.mark.slow
@pytest.mark.parametrize("is_whole_folder", [False, True])
def test_a_backup_in_labs_does_not_hide_the_lab(built, copy, home, run, is_whole_folder):
    folder = copy(f"labs/{NAME}")
    (home / "labs" / "91_a_note.txt").touch()
    if is_whole_folder:
        copy("labs/91_backup", FORGETFUL)
    else:
        (home / "labs" / "91_backup").mkdir()
        (home / "labs" / "91_backup" / NOTEBOOK).write_text(notebook(built, FORGETFUL))
    for arguments in (["check", "91"], ["check", folder / NOTEBOOK], ["hand-in", "91"]):
        status, output = run(home, *arguments)
        assert (status, "!" in output) == (0, False)
    assert run(home, "check", f"labs/91_backup/{NOTEBOOK}")[0] == 1
    assert run(home, "progress")[1].splitlines()[2].startswith(NAME)


def test_a_data_set_is_found_in_a_repository_that_has_only_one_lab(copy, home, monkeypatch):
    monkeypatch.chdir(copy(f"labs/{NAME}"))
    monkeypatch.setattr(location, "PACKED", ROOT)
    assert dataset_path("region_round_trips").is_relative_to(ROOT)


def test_a_script_that_is_named_like_the_labs_files_is_not_run(copy, run):
    folder = copy("team")
    for name in ("checksum.py", "givens.py", "given_old.py"):
        (folder / name).write_text("raise SystemExit('this is a script')")
    failing = (
        "from labkit import checks, expect\n@checks('91.1', 'my own rule')\ndef mine(_): expect(False, 'no')"
    )
    assert run(folder, "check", "91.1")[0] == 0
    for name in ("checks_mine.py", "checks2.py"):
        (folder / name).write_text(failing)
        assert "broken rule     my own rule" in run(folder, "check", "91.1")[1]
        (folder / name).unlink()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["team", f"course/labs/{NAME}"])
def test_an_edit_of_the_given_code_is_named_but_reformatting_is_not(copy, home, run, name):
    given = copy(name) / "given.py"
    released = given.read_text()
    customized = released + "SET_BY_THE_INSTRUCTOR = 1\n"
    (record := home / "course" / RECORD).parent.mkdir(parents=True)
    record.write_text(json.dumps({"known": {f"labs/{NAME}/given.py": {"": [digest_of(customized)]}}}))
    texts = {
        f"# a comment\n{released}\n": False,
        released + "import math\n": True,
        released + "TICK = 90\n": True,
    }
    for text, is_named in (texts | {customized: name == "team"}).items():
        given.write_text(text)
        output = run(given.parent, "hand-in")[1]
        assert ("! Your edit of given.py was ignored" in output, "the 1 warning" in output) == (is_named,) * 2


def test_a_refused_hand_in_names_the_earlier_file(copy, run):
    folder = copy("team")
    run(folder, "hand-in")
    (folder / FILE).write_text("#" * 300_000)
    assert f"{ARCHIVE} is from an earlier hand-in" in run(folder, "hand-in")[1]


def merge(folder, name, ours, theirs, style):
    """Leave git's own conflict markers in the file `name`."""
    (folder / "theirs").write_text(theirs)
    shutil.copy(folder / name, folder / "base")
    (folder / name).write_text(ours)
    command = ["git", "-c", f"merge.conflictStyle={style}", "merge-file", name, "base", "theirs"]
    assert subprocess.run(command, cwd=folder, check=False).returncode > 0


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
@pytest.mark.parametrize(("style", "newline"), [("merge", "\n"), ("diff3", "\r\n")])
def test_a_merge_conflict_in_the_notebook_stops_only_a_program_in_cells(copy, run, style, newline):
    folder = copy("team")
    text = (folder / NOTEBOOK).read_text()
    ours, theirs = (text.replace('"execution_count": null', f'"execution_count": {n}') for n in (1, 2))
    merge(folder, NOTEBOOK, ours, theirs, style)
    (folder / NOTEBOOK).write_text((folder / NOTEBOOK).read_text(), newline=newline)
    for command in ("check", "hand-in"):
        status, output = run(folder, command)
        assert (status, output.count("unresolved git merge conflict"), "missing" in output) == (0, 1, False)
    assert handed_in(folder).endswith(REFERENCE)
    assert hasattr(load_project(), "added")

    (folder / FILE).unlink()
    for command in ("check", "hand-in"):
        status, output = run(folder, command)
        assert (status, "unresolved git merge conflict" in output, "missing" in output) == (2, True, False)
    with pytest.raises(CourseError, match="unresolved git merge conflict"):
        load_project()


@pytest.mark.skipif(not shutil.which("git"), reason="needs git")
def test_a_conflict_in_the_notebooks_text_stops_the_hand_in_but_not_the_checks(copy, run):
    folder = copy("team")
    text = (folder / NOTEBOOK).read_text()
    merge(folder, NOTEBOOK, *(text.replace("# Lab 91", f"# {who} 91") for who in ("Ada", "Bob")), "merge")
    for named in ([NOTEBOOK], []):
        assert run(folder, "check", *named)[0] == 0
        status, output = run(folder, "hand-in", *named)
        assert (status, "unresolved git merge conflict" in output) == (2, True)
        assert not (folder / ARCHIVE).exists()


def test_a_merge_conflict_in_a_python_file_is_named(copy, run):
    folder = copy("team", "import enum\n<<<<<<< HEAD\nx = 1\n=======\nx = 2\n>>>>>>> main\n" + REFERENCE)
    assert f"{FILE}, line 2: this is an unresolved git merge conflict" in run(folder, "check")[1]
    with (folder / "given.py").open("a") as given:
        given.write("<<<<<<< HEAD\n=======\n>>>>>>> main\n")
    assert "given.py has an unresolved git merge conflict" in run(folder, "check")[1]


def test_a_copy_without_the_projects_definition_is_still_a_project(copy, run):
    folder = copy("team")
    (folder / "project.json").unlink()
    assert run(folder, "hand-in", "91")[0] == 0
    assert handed_in(folder).endswith(REFERENCE)


def test_a_named_folder_with_work_is_the_one_that_is_used(built, copy, home, run):
    copy(f"labs/{NAME}", FORGETFUL)
    (folder := home / "labs" / "mine").mkdir()
    (folder / NOTEBOOK).write_text(notebook(built, REFERENCE))
    assert run(folder, "check", ".", "91.2")[0] == 0
    assert run(home, "hand-in", "91", folder)[0] == 0
    assert (folder / ARCHIVE).exists()


def test_a_copy_keeps_the_answers_that_were_saved_before(copy, home, monkeypatch):
    original = labs.Lab("91", copy(f"course/labs/{NAME}"))
    progress_file.remember(original, "passed", "91.1", "in the course")
    progress_file.remember(load_lab("91"), "passed", "91.1", "with the package")
    for name, expected in {"course/labs/mine": "in the course", "team": "with the package"}.items():
        monkeypatch.chdir(copy(name))
        assert answers.kept(load_lab("91"))["passed"] == {"91.1": expected}


def test_a_copy_builds_on_the_labs_of_the_course_beside_it(copy, home, monkeypatch):
    earlier = copy("distributed-systems/labs/90_earlier")
    monkeypatch.chdir(copy("team"))
    assert load_lab("90").folder == earlier


@pytest.mark.slow
def test_lab_21_finds_its_data_in_a_copied_folder(tmp_path, run):
    lab = open_lab("21")
    folder = shutil.copytree(lab.lab.folder, tmp_path / "team")
    save(with_answers(lab, lambda cell: cell.solved), folder)
    assert run(folder, "check", "21.1", "--budget", "small")[0] == 0


@pytest.mark.slow
def test_a_later_notebook_is_checked_with_a_partners_earlier_answers(tmp_path, run, monkeypatch):
    lab = open_lab("04")
    folder = shutil.copytree(lab.lab.folder, tmp_path / "team")
    monkeypatch.setattr("labkit.course.program.reference_solutions.course_sources", lambda _lab: [])
    save(with_answers(lab, lambda cell: cell.solved), folder)
    last = [id for id in lab.lab.questions() if not id[-1].isdigit()][-1]
    status, output = run(folder, "check", last, "--budget", "small")
    assert status == 0, output
