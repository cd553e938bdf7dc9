"""Labs from before the first interface version get one message, and an update replaces all of them."""

import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from labkit import progress
from labkit.__main__ import main
from labkit.command import open as opening
from labkit.command import singleuser
from labkit.command.server import FIRST_PAGE, prepare_start_page
from labkit.course.files import minimum_kit
from labkit.course.files.lab import load_lab
from labkit.course.files.minimum_kit import DECLARATION, KitMismatch, has_old_labs, kit_problem
from labkit.course.program import exercise
from labkit.course.update import folder as updater
from labkit.course.update import folder_update
from tests.testkit.instructor import LAB, instructor, write_files  # noqa: F401
from tests.testkit.updates import Killed, killed_at_write, lay, snapshot

HANDOUT, MINE = Path("handout"), Path("mine")
OLD = 'all = "2027.01.01.1112"\n01 = "2027.01.03.0922"\n'
OLD_GIVEN = "from labkit.runs.explorer import Walk\n"
TOO_OLD = "written for an older labkit"
NEW_HANDOUT = "Ask your instructor for a new handout"


@pytest.fixture(autouse=True)
def opened(instructor, monkeypatch, tmp_path):
    """Install the test course, and write a handout of it. Return the folders that open."""
    folders = []
    monkeypatch.setattr(opening, "_open", lambda labs, *options: folders.append(labs) or 0)
    monkeypatch.setattr(singleuser.tempfile, "tempdir", str(tmp_path))
    instructor.run("handout", HANDOUT)
    course = write_files(instructor.lab.lab.root, {DECLARATION: minimum_kit.declaration_text()})
    monkeypatch.setattr(opening, "installed_course", lambda: course)
    monkeypatch.setattr(updater, "installed_course", lambda: course)
    monkeypatch.setattr(minimum_kit, "installed_course", lambda: course)
    return folders


@pytest.fixture
def course(instructor):
    return instructor.lab.lab.root


def copy_as_old(source, folder=MINE):
    """Copy a course as an earlier release would have, with given code that no longer loads."""
    current = {path: path.read_bytes() for path in source.glob("labs/*/given.py")}
    for path, content in current.items():
        path.write_bytes(content + OLD_GIVEN.encode())
    lay(source, folder)
    for path, content in current.items():
        path.write_bytes(content)
    write_files(folder, {DECLARATION: OLD})


def run(capsys, *arguments, status=0):
    assert main(list(arguments)) == status
    return "".join(capsys.readouterr())


@pytest.mark.parametrize("options", [[], ["--copy-only"]])
def test_a_copy_of_an_old_handout_opens_with_one_message(options, opened, capsys):
    copy_as_old(HANDOUT)
    before = snapshot(MINE)
    printed = run(capsys, "lab", "mine", *options)
    assert printed.count("labkit lab --from HANDOUT") == printed.count(NEW_HANDOUT) == 1
    assert (len(opened), snapshot(MINE)) == (0 if options else 1, before)

    assert TOO_OLD not in run(capsys, "lab", "mine", "--from", "handout")
    assert OLD_GIVEN not in load_lab("90", MINE).given_source


def test_no_fresh_notebook_is_put_among_old_labs(capsys):
    copy_as_old(HANDOUT)
    before = snapshot(MINE)
    assert run(capsys, "lab", "mine", "--fresh", f"{LAB}.ipynb", status=2).count(NEW_HANDOUT) == 1
    assert snapshot(MINE) == before


@pytest.mark.parametrize("has_declaration", [True, False])
@pytest.mark.parametrize("options", [[], ["--downgrade"]])
def test_an_old_handout_does_not_replace_current_labs(options, has_declaration, opened, capsys):
    lay(HANDOUT, MINE)
    write_files(HANDOUT, {DECLARATION: OLD, "labs/old.md": ""})
    if not has_declaration:
        (HANDOUT / DECLARATION).unlink()
    before = snapshot(Path())
    assert run(capsys, "lab", "mine", "--from", "handout", *options).count(NEW_HANDOUT) == 1
    assert NEW_HANDOUT in run(capsys, "lab", "new", "--from", "handout", status=2)
    assert (len(opened), snapshot(Path())) == (1, before)


@pytest.mark.parametrize("has_declaration", [True, False])
@pytest.mark.parametrize("command", ["check", "hand-in"])
def test_a_command_in_an_old_copy_says_to_update_it(command, has_declaration, course, monkeypatch, capsys):
    copy_as_old(course)
    if not has_declaration:
        (MINE / DECLARATION).unlink()
    monkeypatch.chdir(MINE)
    assert run(capsys, command, "90", status=2).count("To update them, run: labkit lab") == 1
    assert TOO_OLD not in run(capsys, "lab")
    assert kit_problem(Path()) == ""


def test_the_first_cell_of_an_old_notebook_shows_only_the_message(course, monkeypatch):
    copy_as_old(course)
    monkeypatch.chdir(MINE / "labs" / LAB)
    monkeypatch.setattr(exercise, "notebook_shell", SimpleNamespace)
    with pytest.raises(KitMismatch, match=TOO_OLD) as raised:
        exercise.record_cells()
    assert raised.value._render_traceback_() == [str(raised.value)]


def test_progress_in_an_old_copy_gives_the_same_message_whatever_its_listings_hold(
    course, monkeypatch, capsys
):
    copy_as_old(course)
    write_files(MINE, {f"labs/{LAB}/lab.toml": '[moved]\nold = "new"\n'})
    monkeypatch.chdir(MINE / "labs" / LAB)
    with pytest.raises(KitMismatch, match=TOO_OLD):
        progress()
    assert prepare_start_page(Path.cwd().parent) == FIRST_PAGE
    assert capsys.readouterr().err == ""


def test_a_hub_opens_an_old_folder_with_one_message(monkeypatch):
    copy_as_old(HANDOUT)
    write_files(HANDOUT, {DECLARATION: OLD})
    monkeypatch.setenv("LABKIT_SOURCE", "handout")
    monkeypatch.setenv("JUPYTERHUB_API_URL", "unused")
    page = singleuser.prepare(MINE)
    assert page.is_relative_to(MINE)
    assert page.read_text().count(f"{NEW_HANDOUT} on this hub") == 1


def test_a_standalone_lab_is_refused_only_if_an_import_is_missing(course, opened, capsys):
    alone = Path(shutil.copytree(course / "labs" / LAB, "alone")).resolve()
    assert "another version" not in run(capsys, "lab", "alone")
    given = load_lab("90", alone).given_source

    write_files(alone, {"given.py": given + OLD_GIVEN})
    assert run(capsys, "lab", "alone").count("given.py imports labkit.runs.explorer.Walk") == 1
    assert opened == [alone, alone]
    with pytest.raises(KitMismatch, match="Run labkit lab outside this folder"):
        load_lab("90", alone).load_checks(None)


def test_an_old_lab_that_no_update_replaces_is_refused_alone():
    copy_as_old(HANDOUT)
    write_files(MINE, {"labs/40_own/given.py": OLD_GIVEN, "labs/41_own/given.py": "from labkit import Node"})
    lay(HANDOUT, MINE)
    assert all(load_lab(number, MINE).given_source for number in ("41", "90"))
    with pytest.raises(KitMismatch, match=NEW_HANDOUT):
        load_lab("40", MINE).load_checks(None)


@pytest.mark.parametrize("old_code", [OLD_GIVEN, f"def later():\n    {OLD_GIVEN}"])
def test_an_old_file_in_a_current_folder_is_named_and_set_aside(old_code, course):
    lay(course, MINE)
    given = MINE / "labs" / LAB / "given.py"
    current = given.read_text()
    given.write_text(current + old_code)
    with pytest.raises(KitMismatch, match=r"given.py imports labkit.runs.explorer.Walk.*run: labkit lab"):
        load_lab("90", MINE).load_checks(None)

    (notice,) = lay(course, MINE)
    assert "Yours is saved as given.py.old" in notice
    assert (given.read_text(), given.with_suffix(".py.old").read_text()) == (current, current + old_code)


@pytest.mark.parametrize("edit", ["from labkit.runs.network import Link\n", f"NOTE = '''\n{OLD_GIVEN}'''\n"])
def test_an_edit_that_runs_is_neither_refused_nor_replaced(edit, course):
    lay(course, MINE)
    given = MINE / "labs" / LAB / "given.py"
    given.write_text(given.read_text() + edit)
    assert lay(course, MINE) == []
    assert load_lab("90", MINE).given_source.endswith(edit)


def test_an_old_lab_is_repaired_after_an_early_kit_has_copied_the_new_declaration(course):
    write_files(course, {"labs/91_other/given.py": "import labkit\n"})
    copy_as_old(course)
    write_files(MINE, {DECLARATION: minimum_kit.declaration_text()})
    lay(HANDOUT, MINE)
    assert load_lab("91", MINE).given_source == "import labkit\n"


def test_an_own_file_that_cannot_be_migrated_does_not_block_the_labs(monkeypatch):
    copy_as_old(HANDOUT)
    write_files(MINE, {f"labs/{LAB}/mine.py": "from labkit import dice"})

    def refuse(*_):
        raise PermissionError(13, "Permission denied")

    monkeypatch.setattr(folder_update, "back_up", refuse)
    (notice,) = lay(HANDOUT, MINE)
    assert "mine.py: Permission denied" in notice
    assert load_lab("90", MINE).given_source


@pytest.mark.parametrize("killed_at", [0, 2, 3])
def test_a_partial_handout_also_updates_the_other_old_labs(killed_at, course):
    write_files(course, {"labs/91_other/given.py": "import labkit\n", "labs/91_other/dropped.json": ""})
    copy_as_old(course)
    (course / "labs/91_other/dropped.json").unlink()
    write_files(MINE, {"labs/91_other/mine.py": "from labkit import dice"})
    if killed_at:
        with killed_at_write(killed_at), pytest.raises(Killed):
            lay(HANDOUT, MINE)
        assert has_old_labs(MINE)

    lay(HANDOUT, MINE)
    assert kit_problem(MINE) == ""
    assert snapshot(MINE / "labs/91_other") == {
        "given.py": b"import labkit\n",
        "mine.py": b"from labkit import seeded_random as dice",
    }
    write_files(course, {"labs/91_other/given.py": "import labkit  # a later version\n"})
    lay(HANDOUT, MINE)
    assert load_lab("91", MINE).given_source == "import labkit\n"  # a lab that runs stays as it is
