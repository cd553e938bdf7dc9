"""The pre-save hook of a Jupyter server that has the course's settings."""

import json

import pytest
from jupyter_server.services.contents.filemanager import FileContentsManager
from nbformat.sign import MemorySignatureStore
from traitlets.config import Config

from labkit.course.files.widget_state import STATE, VIEW

SETTINGS = {"ContentsManager": {"pre_save_hook": "labkit.course.files.widget_state.drop_dead_widgets"}}
"""How older config files name the hook.  test_jupyter.py tests it as a server extension."""
SIGNATURES = {"NotebookNotary": {"store_factory": MemorySignatureStore}}
"""The default store is a SQLite file that nobody closes, which is a ResourceWarning."""
DEAD = {VIEW: {"model_id": "dead"}, "text/plain": "a slider"}


def saved(folder, outputs, state, id="run-01-a", metadata=None):
    """Save a notebook through a server with the hook; return the MIME types of each saved output."""
    cell = {"cell_type": "code", "id": id, "metadata": metadata or {}, "source": "", "execution_count": 1}
    cell["outputs"] = [{"output_type": "display_data", "metadata": {}, "data": data} for data in outputs]
    widgets = {"widgets": {STATE: {"version_major": 2, "version_minor": 0, "state": state}}}
    content = {
        "cells": [cell],
        "metadata": widgets if state is not None else {},
        "nbformat": 4,
        "nbformat_minor": 5,
    }
    server = FileContentsManager(root_dir=str(folder), config=Config(SETTINGS | SIGNATURES))
    server.save({"type": "notebook", "content": content}, "a.ipynb")
    (cell,) = json.loads((folder / "a.ipynb").read_text())["cells"]
    return [set(output["data"]) for output in cell["outputs"]]


@pytest.mark.parametrize("state", [None, {}, {"other": {}}])
def test_a_widget_without_saved_state_is_replaced_by_its_static_output(tmp_path, state):
    view = {VIEW: {"model_id": "dead"}}
    outputs = [view | {"image/svg+xml": "<svg/>", "text/plain": "five nodes"}, view, {"text/plain": "1"}]
    assert saved(tmp_path, outputs, state) == [{"image/svg+xml", "text/plain"}, {VIEW}, {"text/plain"}]


def test_a_widget_with_saved_state_is_kept(tmp_path):
    alive = {VIEW: {"model_id": "alive"}, "text/plain": "a slider"}
    assert saved(tmp_path, [alive], {"alive": {}}) == [{VIEW, "text/plain"}]


def test_a_text_file_is_saved_unchanged(tmp_path):
    server = FileContentsManager(root_dir=str(tmp_path), config=Config(SETTINGS | SIGNATURES))
    server.save({"type": "file", "format": "text", "content": "cells"}, "a.txt")
    assert (tmp_path / "a.txt").read_text() == "cells"


def test_an_unrelated_notebook_is_saved_unchanged(tmp_path):
    assert saved(tmp_path, [DEAD], None, id="4b1f0a77") == [{VIEW, "text/plain"}]
    theirs = {"nbgrader": {"grade_id": "cell-1234"}}
    assert saved(tmp_path, [DEAD], None, id="4b1f0a77", metadata=theirs) == [{VIEW, "text/plain"}]


def test_a_course_notebook_with_new_cell_ids_is_recognised_by_its_metadata(tmp_path):
    ours = {"nbgrader": {"grade_id": "ex-01-3"}}
    assert saved(tmp_path, [DEAD], None, id="4b1f0a77", metadata=ours) == [{"text/plain"}]


@pytest.mark.parametrize(("shown", "is_kept"), [("slider", True), ("other", False)])
def test_widget_state_is_kept_only_if_an_output_needs_it(tmp_path, shown, is_kept):
    saved(tmp_path, [{VIEW: {"model_id": shown}}], {"slider": {}})
    assert (STATE in (tmp_path / "a.ipynb").read_text()) == is_kept
