"""An update keeps file properties, refuses to downgrade, and reports every problem with its remedy."""

import errno
import json
import os
import stat
from pathlib import Path

import pytest

from labkit.__main__ import main
from labkit.command import open as opening
from labkit.course.update import files
from tests.testkit.updates import (
    LAB,
    NOTEBOOK,
    build_release,
    cells,
    editing,
    exercise_cells,
    index_of,
    own_cell,
    run_cell,
    run_update,
    snapshot,
    source,
    sources,
    strip,
    text_cell,
)

GIVEN = f"{LAB}/given.py"
CHANGES = f"{LAB}/01_messages_and_failures-changes.md"


def publish(course, title="Title", first="Return x.", second="Return y."):
    lab = [
        text_cell(title),
        run_cell("run = 1"),
        *exercise_cells("1.1", first),
        *exercise_cells("1.2", second),
    ]
    build_release(course, lab)
    (course / GIVEN).write_text(f"from labkit import Node  # {title}\n")


def solve(folder, id):
    with editing(folder / NOTEBOOK) as notebook:
        cell = notebook["cells"][index_of(notebook, id)]
        cell["source"] = source(cell).rpartition("raise")[0] + "return x"


@pytest.fixture
def course(tmp_path):
    publish(tmp_path / "course")
    return tmp_path / "course"


@pytest.fixture
def mine(course, tmp_path):
    run_update(course, tmp_path / "mine", "1")
    return tmp_path / "mine"


@pytest.fixture
def labkit_lab(course, mine, monkeypatch, capsys):
    """Runs the command on the learner's folder; returns its exit status and output."""
    monkeypatch.setattr(opening, "installed_course", lambda: course)
    monkeypatch.setattr(opening, "_open", lambda labs, options: 0)

    def run(*options):
        status = main(["lab", str(mine), *options])
        return status, "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize("name", [NOTEBOOK, GIVEN])
def test_a_symbolic_link_and_the_permissions_are_kept(course, mine, tmp_path, name):
    real = (mine / name).rename(tmp_path / Path(name).name)
    (mine / name).symlink_to(real)
    real.chmod(0o640)
    os.utime(real, (1, 1))
    if os.geteuid() == 0:
        os.chown(real, 1234, 4321)
    before = real.stat()
    publish(course, "Corrected")
    run_update(course, mine)
    after = real.stat()
    assert (mine / name).readlink() == real
    assert "Corrected" in real.read_text()
    assert (after.st_mode, after.st_uid, after.st_gid) == (before.st_mode, before.st_uid, before.st_gid)
    assert after.st_mtime > 1, "JupyterLab warns about a file that changed on disk by its time"


def test_the_backup_of_a_private_notebook_is_private(course, mine):
    (mine / NOTEBOOK).chmod(0o600)
    publish(course, "Corrected")
    run_update(course, mine)
    (backup,) = (mine / ".labkit" / "backups").rglob("*.ipynb")
    assert stat.S_IMODE(backup.stat().st_mode) == 0o600


def test_a_broken_link_is_reported_and_left_alone(course, mine, tmp_path):
    (mine / NOTEBOOK).unlink()
    (mine / NOTEBOOK).symlink_to(tmp_path / "unmounted" / "01.ipynb")
    (said,) = run_update(course, mine)
    assert "is a link to a missing file" in said
    assert (mine / NOTEBOOK).is_symlink()
    assert not (tmp_path / "unmounted").exists()


def test_an_older_kit_needs_the_downgrade_option(course, mine, tmp_path, labkit_lab, monkeypatch):
    newer = tmp_path / "newer"
    publish(newer, "Corrected")
    run_update(newer, mine, "2027.1.2.1000")
    before = snapshot(mine)
    monkeypatch.setattr(opening, "installed_version", lambda: "2027.1.2.955")
    status, said = labkit_lab()
    assert (status, snapshot(mine)) == (0, before)
    assert "updated by labkit 2027.1.2.1000, but the older 2027.1.2.955 is installed" in said
    labkit_lab("--downgrade")
    assert sources(mine / NOTEBOOK) == sources(course / NOTEBOOK)
    assert labkit_lab()[1] == f"The course is in {mine}\n"


def test_a_notebook_from_a_newer_kit_is_not_downgraded(course, mine, tmp_path):
    publish(tmp_path / "newer", "Corrected")
    run_update(tmp_path / "newer", tmp_path / "laptop", "3")
    (mine / NOTEBOOK).write_bytes((tmp_path / "laptop" / NOTEBOOK).read_bytes())
    (said,) = run_update(course, mine, "2")
    assert "comes from labkit 3, but the older 2 is installed" in said
    assert sources(mine / NOTEBOOK)[0] == "Corrected"


def test_problems_are_shown_however_many_routine_messages_there_are(course, mine, labkit_lab):
    (mine / GIVEN).write_text("mine")
    (mine / NOTEBOOK).write_bytes(b"")
    publish(course, "Corrected")
    for number in range(20):
        (course / "labs" / f"00_{number}.ipynb").write_bytes((course / NOTEBOOK).read_bytes())
    _, said = labkit_lab()
    assert "and 10 more notebooks" in said
    assert "Yours is saved as given.py.old" in said
    assert "it is empty" in said


@pytest.mark.parametrize("content", [b"", b"{", b"[]", b'{"nbformat": 4, "cells": []}', b"\xff\x00\x01"])
def test_a_damaged_notebook_is_reported_every_time_with_its_backup(course, mine, labkit_lab, content):
    publish(course, "Corrected")
    labkit_lab()
    (backup,) = (mine / ".labkit" / "backups").rglob("*.ipynb")
    (mine / NOTEBOOK).write_bytes(content)
    for _ in range(2):
        _, said = labkit_lab()
        assert f"The latest backup is {backup}. For a fresh copy, run: labkit lab --fresh" in said
        assert not any(advice in said for advice in ("Save it again", "Hand in")), "meant for submissions"
        assert (mine / NOTEBOOK).read_bytes() == content
    labkit_lab("--fresh", str(mine / NOTEBOOK))
    assert sources(mine / NOTEBOOK) == sources(course / NOTEBOOK)


@pytest.mark.parametrize("failing_write", range(1, 7))
def test_a_full_disk_is_reported_and_leaves_no_temporary_file(
    course, mine, labkit_lab, monkeypatch, failing_write
):
    solve(mine, "ex-01-1")
    answer, calls = sources(mine / NOTEBOOK)[2], []
    publish(course, "Corrected")

    def fsync(_descriptor):
        calls.append(1)
        if len(calls) >= failing_write:
            raise OSError(errno.ENOSPC, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", fsync)
        status, said = labkit_lab()
    assert status == 2
    assert "No space left on device. None of your work was lost. Free some disk space" in said
    assert not list(mine.rglob(f"*{files.TEMPORARY}"))
    assert labkit_lab()[0] == 0
    assert sources(mine / NOTEBOOK)[:3] == ["Corrected", "run = 1", answer]
    assert not list(mine.rglob("*.old"))


def test_a_file_that_cannot_be_written_does_not_stop_the_rest(course, mine):
    for name in "01234":
        (course / LAB / name).touch()
        (mine / LAB / name).mkdir()
    publish(course, "Corrected")
    _, said = run_update(course, mine)
    assert said.startswith(f"Could not update {LAB}/0, {LAB}/1, {LAB}/2 and 2 other files: Is a directory.")
    assert "Corrected" in (mine / GIVEN).read_text()


def test_a_notebook_saved_during_the_update_is_not_overwritten(course, mine, monkeypatch):
    write = files.write

    def save_after_the_backup(path, content, **options):
        write(path, content, **options)
        if "backups" in path.parts:
            solve(mine, "ex-01-1")

    monkeypatch.setattr(files, "write", save_after_the_backup)
    publish(course, "Corrected")
    (said,) = run_update(course, mine)
    assert "was saved during the update" in said
    assert sources(mine / NOTEBOOK)[2].endswith("return x")


def test_an_unrecognisable_notebook_is_left_intact_with_a_message(course, mine):
    with editing(mine / NOTEBOOK) as notebook:
        notebook["cells"] = [own_cell("a", "print(1)"), own_cell("b", "print(2)")]
        strip(notebook)
    before = (mine / NOTEBOOK).read_bytes()
    (said,) = run_update(course, mine)
    assert "was not updated: it has no cell ids from the course" in said
    assert (mine / NOTEBOOK).read_bytes() == before


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_notebook_saved_on_windows_is_updated(course, mine, encoding):
    notebook = json.loads((mine / NOTEBOOK).read_bytes())
    for cell in notebook["cells"]:
        cell["source"] = source(cell).replace("\n", "\r\n") + "\r\n"
    notebook["cells"].append(own_cell("mine", "é \ud800"))
    (mine / NOTEBOOK).write_text(json.dumps(notebook), encoding=encoding)
    publish(course, first="Return 2x.")
    assert run_update(course, mine) == ["01_messages_and_failures.ipynb: 1 cell updated"]
    assert sources(mine / NOTEBOOK)[2::4] == [sources(course / NOTEBOOK)[2], "é \ud800"]


def test_cells_that_the_learner_moved_stay_until_the_notebook_is_updated(course, mine):
    with editing(mine / NOTEBOOK) as notebook:
        notebook["cells"].reverse()
    before = (mine / NOTEBOOK).read_bytes()
    assert run_update(course, mine) == []
    assert (mine / NOTEBOOK).read_bytes() == before


def test_a_cell_that_was_cut_and_pasted_is_still_the_released_one(course, mine):
    with editing(mine / NOTEBOOK) as notebook:
        notebook["cells"].append(notebook["cells"].pop(0) | {"id": "pasted"})
    publish(course, "Corrected")
    run_update(course, mine)
    assert cells(mine / NOTEBOOK) == cells(course / NOTEBOOK)


def test_changed_requirements_are_listed_until_the_answer_has_them(course, mine):
    solve(mine, "ex-01-1")
    solve(mine, "ex-01-2")
    publish(course, first="Return 2x.")
    assert "exercise 1.1 have changed" in run_update(course, mine)[1]
    publish(course, first="Return 2x.", second="Return ```2y```.")
    assert "exercise 1.2 have changed" in run_update(course, mine)[1]
    page = (mine / CHANGES).read_text()
    assert "## Exercise 1.1\n\n```python" in page
    assert "## Exercise 1.2\n\n````python" in page
    (mine / NOTEBOOK).write_text(
        (mine / NOTEBOOK).read_text().replace("Return x.", "Return 2x.").replace("n y.", "n ```2y```.")
    )
    publish(course, "Corrected", "Return 2x.", "Return ```2y```.")
    assert run_update(course, mine) == ["01_messages_and_failures.ipynb: 1 cell updated"]
    assert not (mine / CHANGES).exists()


def test_a_fresh_copy_has_no_changed_requirements(course, mine, labkit_lab):
    solve(mine, "ex-01-1")
    publish(course, first="Return 2x.")
    assert "have changed" in labkit_lab("--fresh", NOTEBOOK)[1]
    assert not (mine / CHANGES).exists()
    assert ["Return 2x." in page.read_text() for page in (mine / ".labkit").rglob("*.md")] == [True]


def test_a_rewrapped_docstring_is_not_a_changed_requirement(course, mine):
    solve(mine, "ex-01-1")
    publish(course, first="Return\n    x.")
    assert run_update(course, mine) == ["01_messages_and_failures.ipynb: updated"]


def test_an_edited_cell_that_the_course_removes_is_kept_and_unlocked(course, mine):
    solve(mine, "ex-01-2")
    build_release(course, [text_cell("Title"), *exercise_cells("1.1", "Return x.")])
    assert "kept 1 edited cell that the course no longer has" in run_update(course, mine)[1]
    last = cells(mine / NOTEBOOK)[-1]
    assert source(last).endswith("return x")
    assert not {"deletable", "nbgrader"} & last["metadata"].keys()


def test_a_record_cannot_make_the_update_delete_other_files(course, mine, tmp_path):
    (tmp_path / "thesis.py").write_bytes((mine / GIVEN).read_bytes())
    with editing(mine / ".labkit" / "course.json") as record:
        for name in ("labs/../../thesis.py", str(tmp_path / "thesis.py")):
            record["known"][name] = record["known"][GIVEN]
    run_update(course, mine)
    assert (tmp_path / "thesis.py").exists()
