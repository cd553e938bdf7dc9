"""A kit that is too old for a handout changes nothing, says how to upgrade, and still opens the folder."""

from pathlib import Path

import pytest

from labkit.__main__ import main
from labkit.command import open as opening
from labkit.command import singleuser
from labkit.course.files.lab import load_lab
from labkit.course.files.minimum_kit import DECLARATION, declaration_text
from labkit.support.errors import CourseError
from tests.testkit.instructor import LAB, instructor, write_files  # noqa: F401
from tests.testkit.updates import lay, snapshot

HANDOUT, MINE = Path("handout"), Path("mine")
NEEDS = "need labkit 2099.01.02.0304 or newer"


@pytest.fixture(autouse=True)
def opened(instructor, monkeypatch, tmp_path):
    """Give a student last week's handout, and make this week's too new. Return the folders that open."""
    folders = []
    monkeypatch.setattr(opening, "_open", lambda labs, options: folders.append(labs.parent.name) or 0)
    monkeypatch.setattr(singleuser.tempfile, "tempdir", str(tmp_path))
    instructor.run("handout", HANDOUT)
    lay(HANDOUT, MINE)
    write_files(HANDOUT, {DECLARATION: 'all = "2099.01.02.0304"', "labs/new.md": ""})
    return folders


@pytest.mark.slow
@pytest.mark.parametrize("options", [["--from", "handout"], ["--from", "handout", "--downgrade"], []])
def test_the_folder_opens_unchanged(options, opened, monkeypatch, capsys):
    monkeypatch.setenv("LABKIT_SOURCE", "" if options else "handout")
    write_files(HANDOUT, {f"labs/{LAB}/project.json": "a future format"})
    before = snapshot(MINE)
    assert main(["lab", "mine", *options]) == 0
    printed = capsys.readouterr().out
    assert NEEDS in printed
    assert "To upgrade" in printed
    assert (opened, snapshot(MINE)) == (["mine"], before)


@pytest.mark.parametrize("arguments", [["new"], ["mine", "--fresh", f"{LAB}.ipynb"]])
def test_no_new_folder_or_fresh_notebook_is_written(arguments, opened, capsys):
    before = snapshot(Path())
    assert main(["lab", *arguments, "--from", "handout"]) == 2
    assert NEEDS in capsys.readouterr().err
    assert (opened, snapshot(Path())) == ([], before)


@pytest.mark.parametrize("content", [b"", b"\xff", b"all = 3", b'all = "soon"', b'all = "2027.1.2.3"', b"["])
def test_a_damaged_declaration_stops_the_update_but_not_the_checks(content, opened, capsys):
    (HANDOUT / DECLARATION).write_bytes(content)
    before = snapshot(MINE)
    assert main(["lab", "mine", "--from", "handout"]) == 0
    assert ".minimum_kit.toml is damaged" in capsys.readouterr().out
    assert (opened, snapshot(MINE)) == (["mine"], before)
    assert load_lab("90", HANDOUT).given_source


@pytest.mark.parametrize("version", ["", "0.1.0", "2100.1.1.0"])
def test_the_package_version_does_not_decide(version, monkeypatch):
    monkeypatch.setattr(opening, "installed_version", lambda: version)
    assert main(["lab", "new", "--from", "handout"]) == 2
    write_files(HANDOUT, {DECLARATION: declaration_text()})
    assert main(["lab", "new", "--from", "handout"]) == 0


def test_an_update_restores_a_damaged_declaration_in_the_folder():
    write_files(HANDOUT, {DECLARATION: declaration_text()})
    write_files(MINE, {DECLARATION: "["})
    assert lay(HANDOUT, MINE) == []
    assert (MINE / DECLARATION).read_text() == declaration_text()


@pytest.mark.parametrize("folder", ["mine", "new"])
def test_a_login_on_a_hub_shows_the_message(folder, monkeypatch):
    monkeypatch.setenv("LABKIT_SOURCE", "handout")
    monkeypatch.setenv("JUPYTERHUB_API_URL", "unused")
    page = singleuser.prepare(Path(folder))
    assert "Ask your instructor to upgrade labkit on this hub" in page.read_text()
    assert page.is_relative_to(folder) == (folder == "mine")
    assert not Path(folder, "labs/new.md").exists()


@pytest.mark.parametrize(
    ("arguments", "status"), [(["lab"], 0), (["check", "90"], 2), (["hand-in", "90"], 2)]
)
def test_a_handout_that_is_used_in_place_asks_for_an_upgrade(arguments, status, monkeypatch, capsys):
    monkeypatch.chdir(HANDOUT)
    assert main(arguments) == status
    assert NEEDS in "".join(capsys.readouterr())


def test_the_library_refuses_too():
    with pytest.raises(CourseError, match=NEEDS):
        lay(HANDOUT, MINE)
    with pytest.raises(CourseError, match=NEEDS):
        load_lab("90", HANDOUT).load_checks(None)
