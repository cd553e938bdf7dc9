"""The server shows a link to the home page if there is one, and always stores the link to the map."""

import asyncio

import nbformat
import pytest
from jupyter_core.utils import ensure_async
from jupyter_server.services.contents.largefilemanager import AsyncLargeFileManager, LargeFileManager
from nbformat.sign import MemorySignatureStore, NotebookNotary
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from labkit.course.files.folder import HOME_PAGE
from labkit.course.files.links import HOME_LINK, MAP_LINK
from labkit.course.study import home_link

NAME = "labs/01_lab/01_lab.ipynb"


def result(call):
    return asyncio.run(ensure_async(call))


@pytest.mark.parametrize("kind", [LargeFileManager, AsyncLargeFileManager])
def test_the_link_changes_only_in_the_browser_and_outputs_stay_trusted(tmp_path, kind):
    manager = kind(
        root_dir=str(tmp_path), notary=NotebookNotary(store_factory=MemorySignatureStore, secret=b"test")
    )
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


@pytest.fixture
def course(tmp_path):
    """A handout without lab 02, in which lab 03 is an elective and lab 27 has two notebooks."""
    notebooks = {
        NAME: ("core", MAP_LINK),
        "labs/03_lab/03_lab.ipynb": ("elective", MAP_LINK),
        "labs/27_lab/27a_first.ipynb": ("core", f"{MAP_LINK} · [Next: B →](27b_b.ipynb)"),
        "labs/27_lab/27a_first-Copy1.ipynb": ("core", MAP_LINK),
        "labs/27_lab/27b_b.ipynb": ("core", f"{MAP_LINK}\n\nMy design"),
    }
    for name, (group, links) in notebooks.items():
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.with_name("lab.toml").write_text(f'title = "A <b>]"\ngroup = "{group}"')
        nbformat.write(new_notebook(cells=[new_markdown_cell(links, id="text-01-links_top_0")]), path)
    notary = NotebookNotary(store_factory=MemorySignatureStore, secret=b"test")
    manager = LargeFileManager(root_dir=str(tmp_path), notary=notary)
    home_link.install(manager)
    return manager


@pytest.mark.parametrize(
    ("name", "after_home"),
    [
        (NAME, " · [Next lab: 27 A &#60;b&#62;&#93; →](../27_lab/27a_first.ipynb)"),
        ("labs/27_lab/27a_first.ipynb", " · [Next: B →](27b_b.ipynb)"),
        (
            "labs/27_lab/27b_b.ipynb",
            " · [Next lab: 03 A &#60;b&#62;&#93; →](../03_lab/03_lab.ipynb)\n\nMy design",
        ),
        ("labs/03_lab/03_lab.ipynb", ""),
    ],
)
def test_the_last_notebook_links_to_the_next_lab_that_the_student_has(tmp_path, course, name, after_home):
    stored = (tmp_path / name).read_bytes()
    model = course.get(name)
    assert model["content"].cells[0].source == MAP_LINK + after_home
    course.save(model, name)
    assert (tmp_path / name).read_bytes() == stored


def test_a_notebook_opens_even_if_another_lab_has_a_broken_listing(tmp_path, course):
    (tmp_path / "labs/27_lab/lab.toml").write_text("title =")
    assert course.get(NAME)["content"].cells[0].source == MAP_LINK
