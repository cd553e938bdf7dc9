"""Point a notebook's home link at the student's home page while the notebook is open in JupyterLab.

The home page is generated, so it is missing on GitHub and in a new copy of the course. Notebook files
therefore link to the course map. The server replaces that link when it sends a notebook to the browser, and
restores it on save.
"""

from __future__ import annotations

import inspect
from collections.abc import Awaitable
from functools import wraps
from pathlib import Path
from typing import Any

from labkit.notebook.course.folder import HOME_PAGE
from labkit.notebook.course.links import HOME_LINK, LINKS_ID, MAP_LINK

Model = dict[str, Any]
"""A file in Jupyter's contents API."""


def install(manager: Any) -> None:
    """Extend a contents manager. Jupyter has no hook for reading a file, so this wraps ``get``."""
    read = manager.get
    sign = manager.check_and_sign

    async def when_read(pending: Awaitable[Model]) -> Model:
        return _link_to_home(await pending, manager.root_dir)

    @wraps(read)
    def get(*args: Any, **kwargs: Any) -> Model | Awaitable[Model]:
        model = read(*args, **kwargs)
        if inspect.isawaitable(model):
            return when_read(model)
        return _link_to_home(model, manager.root_dir)

    def check_and_sign(notebook: Any, *args: Any, **kwargs: Any) -> None:
        # "Trust Notebook" signs the result of ``get``, but the signature must match the file.
        _link_to_map({"type": "notebook", "content": notebook})
        sign(notebook, *args, **kwargs)

    manager.get = get
    manager.check_and_sign = check_and_sign
    manager.register_pre_save_hook(_link_to_map)


def _link_to_home(model: Model, root: str) -> Model:
    cells = _navigation_cells(model)
    if not cells:
        return model
    labs_folder = Path(root, model["path"]).parent.parent
    if (labs_folder / HOME_PAGE.name).is_file():
        _replace(cells, MAP_LINK, HOME_LINK)
    return model


def _link_to_map(model: Model, **_: Any) -> None:
    _replace(_navigation_cells(model), HOME_LINK, MAP_LINK)


def _navigation_cells(model: Model) -> list[dict[str, Any]]:
    notebook = model.get("content")
    if model.get("type") != "notebook" or not isinstance(notebook, dict):
        return []
    return [cell for cell in notebook.get("cells", []) if LINKS_ID.fullmatch(str(cell.get("id")))]


def _replace(cells: list[dict[str, Any]], old: str, new: str) -> None:
    for cell in cells:
        cell["source"] = "".join(cell.get("source", "")).replace(old, new)
