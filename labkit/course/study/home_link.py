"""Link a notebook to the student's home page and next lab while it is open in JupyterLab.

The home page is generated, so it is missing on GitHub and in a new copy of the course. The next lab depends
on which labs the student has. Notebook files therefore link only to the course map. The server changes the
links when it sends a notebook to the browser, and restores them on save.
"""

import inspect
import re
from collections.abc import Awaitable
from functools import wraps
from pathlib import Path
from typing import Any

from labkit.course.files.folder import HOME_PAGE, lab_folders
from labkit.course.files.lab_files import notebooks_of
from labkit.course.files.links import HOME_LINK, LINKS, LINKS_ID, MAP_LINK, SEPARATOR
from labkit.course.files.prerequisites import GROUPS, read_listing
from labkit.support.errors import CourseError

Model = dict[str, Any]
"""A file in Jupyter's contents API."""
NEXT_LAB_LINK = re.compile(rf"{SEPARATOR}\[Next lab: [^\[\]\n]*\]\([\w./-]+\)")
NOT_PLAIN_TEXT = re.compile(r"[^\w ,.:()-]|_")
"""A character of a title that Markdown might interpret."""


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
    lab = Path(root, model["path"]).parent
    if (lab.parent / HOME_PAGE.name).is_file():
        _replace(cells, MAP_LINK, HOME_LINK)
    for cell in cells:
        links = LINKS.search("".join(cell.get("source", "")))
        if links and "[Next" not in links[0]:  # the lab's last notebook
            _replace([cell], links[0], links[0] + _next_lab_link(lab))
    return model


def _next_lab_link(lab: Path) -> str:
    """Return a separator and a link to the lab that follows `lab` on the course map, or "" if none does."""
    try:
        listings = {folder: read_listing(folder) for folder in lab_folders(lab.parent.parent)}
    except CourseError:  # the notebook must still open; ``progress()`` reports the error
        return ""
    if lab not in listings:
        return ""
    labs = sorted(listings, key=lambda folder: GROUPS.index(listings[folder].group))
    for folder in labs[labs.index(lab) + 1 :]:
        number = folder.name[:2]
        first_prefixes = (f"{number}_", f"{number}a_")
        names = [path.name for path in notebooks_of(number, folder) if path.name.startswith(first_prefixes)]
        if names:
            title = NOT_PLAIN_TEXT.sub(lambda match: f"&#{ord(match[0])};", listings[folder].title)
            link = f"{SEPARATOR}[Next lab: {number} {title} →](../{folder.name}/{names[0]})"
            return link if NEXT_LAB_LINK.fullmatch(link) else ""  # saving must be able to remove it
    return ""


def _link_to_map(model: Model, **_: Any) -> None:
    cells = _navigation_cells(model)
    _replace(cells, HOME_LINK, MAP_LINK)
    for cell in cells:
        cell["source"] = NEXT_LAB_LINK.sub("", cell["source"])


def _navigation_cells(model: Model) -> list[dict[str, Any]]:
    notebook = model.get("content")
    if model.get("type") != "notebook" or not isinstance(notebook, dict):
        return []
    return [cell for cell in notebook.get("cells", []) if LINKS_ID.fullmatch(str(cell.get("id")))]


def _replace(cells: list[dict[str, Any]], old: str, new: str) -> None:
    for cell in cells:
        cell["source"] = "".join(cell.get("source", "")).replace(old, new)
