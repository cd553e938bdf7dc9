"""The server shows a link to the home page if there is one, and always stores the link to the map."""

import asyncio

import nbformat
import pytest
from jupyter_core.utils import ensure_async
from jupyter_server.services.contents.largefilemanager import AsyncLargeFileManager, LargeFileManager
from nbformat.sign import NotebookNotary
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from labkit.notebook import home_link
from labkit.notebook.course.folder import HOME_PAGE
from labkit.notebook.course.links import HOME_LINK, MAP_LINK

NAME = "labs/01_lab/01_lab.ipynb"


def result(call):
    return asyncio.run(ensure_async(call))


@pytest.mark.parametrize("kind", [LargeFileManager, AsyncLargeFileManager])
def test_the_link_changes_only_in_the_browser_and_outputs_stay_trusted(tmp_path, kind):
    manager = kind(root_dir=str(tmp_path), notary=NotebookNotary(db_file=":memory:", secret=b"test"))
    home_link.install(manager)
    cells = [
        new_markdown_cell(MAP_LINK, id="text-01-links_top_0"),
        new_markdown_cell(MAP_LINK + HOME_LINK, id="mine"),
        new_code_cell(outputs=[new_output("display_data", {"text/html": "<b>Passed</b>"})]),
    ]
    path = tmp_path / NAME
    path.parent.mkdir(parents=True)
    nbformat.write(new_notebook(cells=cells), path)
    stored = path.read_bytes()
    assert result(manager.get(NAME))["content"].cells[0].source == MAP_LINK

    (tmp_path / HOME_PAGE).touch()
    result(manager.trust_notebook(NAME))
    for _ in range(2):
        model = result(manager.get(NAME))
        links, mine, code = model["content"].cells
        assert links.source == HOME_LINK
        assert mine.source == MAP_LINK + HOME_LINK
        assert code.metadata.trusted
        result(manager.save(model, NAME))
        assert path.read_bytes() == stored
