"""Every notebook has navigation links, which are never taken for a student's text."""

import json
import re

import pytest

from grading.classroom.reading.submitted_notebook import own_documents, read
from grading.content.course import ROOT, all_labs, open_lab
from labkit.course.files.cell_digests import cell_digest
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.document import Document
from labkit.course.files.links import LINKS_ID, without_links
from labkit.course.files.notebook_file import read_notebook
from labkit.course.update.cells import DigestedCell, cells_of
from labkit.course.update.merge import merge

PROJECT = ROOT / "labs/25_raft_project/25_raft_project.ipynb"
BORROWED_NOTES = {"24": ["04"], "25": ["09", "10"], "26": ["10", "12"], "29": ["08"]}


@pytest.fixture(scope="module")
def project():
    return open_lab("25")


@pytest.mark.parametrize("id", all_labs())
def test_a_notebook_links_home_to_its_notes_and_to_its_neighbours(id):
    lab = open_lab(id)
    paths = [lab.lab.folder / name for name in lab.cells_by_notebook]
    pages = sorted(ROOT.glob("labs/notes/*.md"))
    notes = [f"../notes/{page.name}" for page in pages if page.name[:2] in BORROWED_NOTES.get(id, [id])]
    for number, path in enumerate(paths):
        title, top, *_, bottom = read_notebook(path)
        neighbours = [other.name for index, other in enumerate(paths) if abs(index - number) == 1]
        assert title.source.startswith("# Lab "), f"the title of {path.name} must begin with 'Lab {id}'"
        assert re.findall(r"\]\((.*?)\)", top.source) == ["../README.md", *notes, *neighbours]
        assert bottom.source == top.source
        assert without_links(top.source) == ""
        assert set(re.findall(r"\]\(\.\./(\d\d)_", path.read_text(encoding="utf-8"))) <= {"00"}


@pytest.mark.parametrize("home", ["README.md", "HOME.md"])
@pytest.mark.parametrize("edit", ["{links}\n\n{text}", "{text}\n{links}", "{links} {text}"])
@pytest.mark.parametrize("text", ["", "My design follows [Notes](../notes/09_raft.md)."])
def test_only_the_students_text_in_the_last_cell_is_a_document(tmp_path, project, home, edit, text):
    notebook = json.loads(PROJECT.read_bytes())
    last = notebook["cells"][-1]
    last["source"] = edit.format(links=last["source"][0].replace("README.md", home), text=text)
    path = tmp_path / PROJECT.name
    path.write_text(json.dumps(notebook))
    expected = [text] if text else []
    assert Document([Cell(last["id"], last["source"], "markdown")]).prose == expected
    assert own_documents(project, read(project, path)) == set(expected)


def test_an_update_adds_the_links_below_a_document_at_the_end():
    new = cells_of(PROJECT)
    old = [cell for cell in new if not LINKS_ID.fullmatch(cell.id)]
    document = DigestedCell(
        "mine", cell_digest("My design"), {"cell_type": "markdown", "source": "My design"}
    )
    merged = merge([*old, document], new, {cell.id: cell.digest for cell in old})
    assert merged.added == [new[1].id, new[-1].id]
    assert merged.conflicts == []
    assert merged.cells[-2]["source"] == "My design"


@pytest.mark.parametrize(
    ("pattern", "is_optional"), [("01_*/01_*", True), ("07_*/07b_*", True), ("07_*/07a_*", False)]
)
def test_a_link_to_an_optional_notebook_says_so(pattern, is_optional):
    (path,) = ROOT.glob(f"labs/{pattern}.ipynb")
    assert ("(optional) →" in read_notebook(path)[-1].source) == is_optional


@pytest.mark.parametrize("id", all_labs())
def test_every_notebook_imports_hand_in_and_a_graded_one_explains_it(id):
    for part in open_lab(id).parts:
        assert any("hand_in" in cell.text for cell in part.cells if cell.kind == "setup")
        if part.of_kind("check") and not part.is_optional:
            assert sum("hand_in()" in cell.text for cell in part.cells) == 1
