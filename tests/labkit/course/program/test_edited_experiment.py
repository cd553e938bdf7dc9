"""A line below an edited experiment says so, and no unedited cell ever gets it."""

import json
from html import escape

import pytest

from labkit import _NEED_CELL_HISTORY
from labkit.course.files.cell_digests import cell_digest, checksum
from labkit.course.files.cell_kinds import Cell, kind_of
from labkit.course.files.notebook_file import read_notebook
from labkit.course.program import edited_experiment
from labkit.course.program.edited_experiment import NOTICE, show_if_edited
from labkit.loading.analysis.statements import names_defined_by, parsed
from tests.labkit.course.first_lab import ROOT, SETUP, course  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401

ID = "run-01-0a0a0a0a"
ORIGINAL = "nodes = 3\nprint(nodes, '<b>')"
EDITED = ORIGINAL.replace("3", "5")
RECORDS = ["stamp", "checksum", "history"]


def write(folder, source, released=ORIGINAL, records=RECORDS, name="01.ipynb"):
    """Save a notebook whose experiment has `source`, with the given `records` of its `released` text."""
    about = {"grade": False, "solution": False, "locked": True, "grade_id": ID}
    about["checksum"] = checksum(released, "code", about)
    cell = {"id": ID, "cell_type": "code", "source": source}
    cell["metadata"] = {"nbgrader": about} if "checksum" in records else {}
    metadata = {"labkit": {"cells": f"{ID}:{cell_digest(released)}"}} if "stamp" in records else {}
    folder.mkdir(parents=True, exist_ok=True)
    (folder / name).write_text(json.dumps({"nbformat": 4, "metadata": metadata, "cells": [cell]}))
    if "history" in records:
        history = {name: {"digests": {ID: cell_digest(released)}}}
        (folder / ".cell_history.json").write_text(json.dumps(history))
    return folder / name


@pytest.fixture
def shown(monkeypatch, tmp_path):
    """``shown(source, file)`` returns the HTML that is displayed below the cell, or ""."""
    monkeypatch.setenv("LABKIT_STRICT", "0")
    monkeypatch.setattr(edited_experiment, "installed_course", lambda: tmp_path / "installed")

    def run(source, file, id=ID):
        outputs = []
        monkeypatch.setattr("IPython.display.display", lambda data, **_: outputs.append(data["text/html"]))
        show_if_edited(Cell(id, source), file)
        return "".join(outputs)

    return run


@pytest.mark.parametrize("record", RECORDS)
def test_each_record_is_enough(shown, tmp_path, record):
    file = write(tmp_path, EDITED, records=[record])
    assert shown(EDITED, file) == f"<p>{NOTICE}</p>"
    assert shown(ORIGINAL, file) == ""
    assert shown(f"\n{ORIGINAL}  \n".replace("\n", "\r\n"), file) == ""


def test_an_unsaved_edit_unfolds_to_the_saved_original(shown, tmp_path):
    assert f"<pre>{escape(ORIGINAL)}</pre>" in shown(EDITED, write(tmp_path, ORIGINAL))


@pytest.mark.parametrize("place", ["installed/labs/01_first", ".ipynb_checkpoints"])
def test_only_the_notebooks_own_release_is_offered_as_the_original(shown, tmp_path, place):
    file = write(tmp_path, EDITED)
    write(tmp_path / place, "nodes = 4", released="nodes = 4")
    assert shown(EDITED, file) == f"<p>{NOTICE}</p>"
    write(tmp_path / place, ORIGINAL)
    assert escape(ORIGINAL) in shown(EDITED, file)


@pytest.mark.parametrize("record", RECORDS)
def test_an_older_or_adapted_cell_is_not_edited(shown, tmp_path, record):
    write(tmp_path / "installed/labs/01_first", ORIGINAL)
    write(tmp_path, ORIGINAL)  # leaves the history of another release
    assert shown(EDITED, write(tmp_path, EDITED, released=EDITED, records=[record])) == ""


@pytest.mark.parametrize("edit", [" \n", "\n\n", "  # three\n"])
def test_whitespace_and_comments_are_no_edit(shown, tmp_path, edit):
    assert shown(ORIGINAL.replace("\n", edit), write(tmp_path, ORIGINAL)) == ""


@pytest.mark.parametrize("id", ["4b1f0a77", "", "ex-01-1", "run-01-ffffffff"])
def test_other_cells_get_no_line(shown, tmp_path, id):
    assert shown(EDITED, write(tmp_path, ORIGINAL), id) == ""


@pytest.mark.parametrize("text", ["", "[]", '{"metadata": {"labkit": 1}, "cells": []}', '{"a": null}'])
def test_nothing_is_claimed_without_a_readable_record(shown, tmp_path, text):
    file = write(tmp_path, EDITED, records=[])
    assert shown(EDITED, file) == ""
    file.write_text(text)
    (tmp_path / ".cell_history.json").write_text(text)
    assert shown(EDITED, file) == ""


def test_a_renamed_notebook_is_found_in_the_working_directory(shown, tmp_path, monkeypatch):
    write(tmp_path, ORIGINAL, records=["stamp"])
    monkeypatch.chdir(tmp_path)
    assert escape(ORIGINAL) in shown(EDITED, None)


def test_a_grading_tool_gets_no_line(shown, tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_STRICT", "1")
    assert shown(EDITED, write(tmp_path, ORIGINAL)) == ""


@pytest.mark.slow
def test_no_released_experiment_gets_the_line(shown):
    files = sorted(ROOT.glob("labs/*/*.ipynb"))
    cells = [(cell, file) for file in files for cell in read_notebook(file) if kind_of(cell.id) != "text"]
    assert len(cells) > 1000
    assert [cell.id for cell, file in cells if shown(cell.source, file, cell.id)] == []


@pytest.mark.slow
def test_the_line_follows_the_output_even_after_an_exception(shell, tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("JPY_SESSION_NAME", str(write(tmp_path, ORIGINAL)))
    shell.run(SETUP, "setup-01-1")
    shell.run(EDITED, ID)
    assert capsys.readouterr().out == f"5 <b>\n{NOTICE}\n"
    with pytest.raises(ZeroDivisionError):
        shell.run("1 / 0", ID)
    assert capsys.readouterr().out.endswith(f"{NOTICE}\n")
    shell.run(ORIGINAL, ID)
    shell.run(EDITED, "a-pasted-copy")
    assert NOTICE not in capsys.readouterr().out


@pytest.mark.slow
def test_every_notebooks_setup_cell_starts_to_watch_its_cells():
    for path in ROOT.glob("labs/[0-9]*/*.ipynb"):
        setup = next(cell for cell in read_notebook(path) if kind_of(cell.id) == "setup")
        assert names_defined_by(parsed(setup.source).statements).intersection(_NEED_CELL_HISTORY), path.name
