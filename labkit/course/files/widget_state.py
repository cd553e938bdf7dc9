"""Remove dead widgets from a course notebook when it is saved or handed in.

A widget's output may include a static picture or text as a fallback. If the widget's state is missing from
the file, JupyterLab ignores the fallback and says "model not found". JupyterLab itself drops that state once
the widget's kernel has ended (``get_state_sync`` in @jupyter-widgets/base-manager). Such a *dead* widget is
therefore removed from its output, which leaves the fallback. If no output uses the saved state, the state is
removed too. labkit's own widgets do not need it, because they render into plain HTML outputs.
"""

import json
from contextlib import suppress
from typing import Any

from labkit.course.files.cell_kinds import RELEASED_ID

VIEW = "application/vnd.jupyter.widget-view+json"
STATE = "application/vnd.jupyter.widget-state+json"


def drop_dead_widgets(model: dict[str, Any], **_: Any) -> None:
    """Before a course notebook is saved, replace each widget that has no state with its static fallback.

    `model` is Jupyter's description of the file: ``{"type": "notebook", "content": <the notebook>}``.
    """
    notebook = model.get("content")
    if model.get("type") != "notebook" or not isinstance(notebook, dict) or not _is_course_notebook(notebook):
        return

    metadata = notebook.get("metadata", {})
    widget_states = metadata.get("widgets", {}).get(STATE, {}).get("state", {})
    outputs = _widget_outputs(notebook)
    dead_outputs = [data for data in outputs if data[VIEW].get("model_id") not in widget_states]
    for data in dead_outputs:
        has_fallback = len(data) > 1  # any MIME type besides VIEW
        if has_fallback:
            del data[VIEW]
    is_state_unused = len(dead_outputs) == len(outputs)
    if is_state_unused:
        metadata.pop("widgets", None)


def _widget_outputs(notebook: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the data, keyed by MIME type, of each output that shows a widget."""
    outputs = []
    for cell in notebook.get("cells", []):
        for output in cell.get("outputs", []):
            if VIEW in output.get("data", {}):
                outputs.append(output["data"])
    return outputs


def without_widget_state(data: bytes) -> bytes:
    """Return the content of a notebook file without its widget state."""
    notebook = json.loads(data)
    metadata = notebook.get("metadata")
    if not isinstance(metadata, dict) or "widgets" not in metadata:
        return data
    del metadata["widgets"]
    with suppress(AttributeError, TypeError):  # malformed outputs must not prevent a hand-in
        drop_dead_widgets({"type": "notebook", "content": notebook})
    return json.dumps(notebook, indent=1).encode()


def _is_course_notebook(notebook: dict[str, Any]) -> bool:
    """Whether any cell has a course id such as ``ex-01-3``, in its ``id`` field or nbgrader's metadata."""
    for cell in notebook.get("cells", []):
        nbgrader = cell.get("metadata", {}).get("nbgrader")
        ids = [cell.get("id")]
        if isinstance(nbgrader, dict):
            ids.append(nbgrader.get("grade_id"))
        if any(isinstance(cell_id, str) and RELEASED_ID.fullmatch(cell_id) for cell_id in ids):
            return True
    return False
