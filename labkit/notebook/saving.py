"""A Jupyter server extension that removes dead widgets from course notebooks on save (docs/jupyter.md).

A widget's output may include a static picture or text as a fallback. If the widget's state is missing from
the file, JupyterLab ignores the fallback and says "model not found". JupyterLab itself drops that state once
the widget's kernel has ended (``get_state_sync`` in @jupyter-widgets/base-manager). References to widgets
without state are therefore removed.
"""

from __future__ import annotations

from typing import Any

from labkit.notebook.course.cells import RELEASED_ID

VIEW = "application/vnd.jupyter.widget-view+json"
STATE = "application/vnd.jupyter.widget-state+json"


def drop_dead_widgets(model: dict[str, Any], **_: Any) -> None:
    """Before a course notebook is saved, replace each widget that has no state with its static fallback."""
    notebook = model.get("content")
    if model.get("type") != "notebook" or not isinstance(notebook, dict) or not _is_course(notebook):
        return
    alive = notebook.get("metadata", {}).get("widgets", {}).get(STATE, {}).get("state", {})
    for cell in notebook.get("cells", []):
        for output in cell.get("outputs", []):
            data = output.get("data", {})
            if len(data) > 1 and VIEW in data and data[VIEW].get("model_id") not in alive:
                del data[VIEW]


def _is_course(notebook: dict[str, Any]) -> bool:
    """Whether any cell has a course id such as ``ex-01-3``, in its ``id`` field or nbgrader's metadata."""
    for cell in notebook.get("cells", []):
        nbgrader = cell.get("metadata", {}).get("nbgrader")
        ids = cell.get("id"), nbgrader.get("grade_id") if isinstance(nbgrader, dict) else None
        if any(isinstance(id, str) and RELEASED_ID.fullmatch(id) for id in ids):
            return True
    return False


def _jupyter_server_extension_points() -> list[dict[str, str]]:
    return [{"module": __name__}]


def _load_jupyter_server_extension(server: Any) -> None:
    """Register the pre-save hook. Assigning to ``pre_save_hook`` would replace the user's own hook."""
    server.contents_manager.register_pre_save_hook(drop_dead_widgets)
