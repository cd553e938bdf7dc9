"""Each core lab has notes, whose examples are current and whose links work."""

import re

import pytest

from grading.authoring.course_map import course_map
from grading.authoring.notes import EXAMPLE, generated_files
from grading.content.course import ROOT, open_lab
from labkit.course.files.links import without_links
from labkit.course.files.notebook_file import read_notebook

NOTES = ROOT / "labs" / "notes"
FOLDERS = {path.name[:2]: path for path in ROOT.glob("labs/[0-9][0-9]_*")}
CORE = [f"{number:02}" for number in (*range(1, 14), 27)]
LOCAL_LINK = re.compile(r"\]\((?!https?:)([^)]+)\)")
PYTHON = re.compile(r"(?im)^ *(?:(?:```|~~~) *i?py|def \w+\(|class \w+[(:]|self\.\w+)")
each_core_lab = pytest.mark.parametrize("id", CORE)


def page_of(id):
    return NOTES / f"{FOLDERS[id].name}.md"


def links_to_notes(notebook):
    prose = "\n".join(
        without_links(cell.source) for cell in read_notebook(notebook) if cell.cell_type == "markdown"
    )
    return {link for link in LOCAL_LINK.findall(prose) if "notes/" in link}


@each_core_lab
def test_the_notes_have_a_title_and_examples_but_no_python(id):
    text = page_of(id).read_text(encoding="utf-8")
    assert text.startswith(f"# Notes for lab {id}: ")
    assert 0 < len(EXAMPLE.findall(text)) == text.count("<!-- example")
    assert PYTHON.findall(text) == []


@pytest.mark.slow
@each_core_lab
def test_the_examples_are_current(id):
    for path, text in generated_files(open_lab(id)).items():
        assert path.read_text(encoding="utf-8") == text, f"run python -m grading.authoring.notes {id}"


@each_core_lab
def test_the_notes_link_to_all_their_pictures_and_to_no_other_file(id):
    links = LOCAL_LINK.findall(page_of(id).read_text(encoding="utf-8"))
    assert {NOTES / link for link in links} == set(NOTES.glob(f"figures/{id}_*.svg"))


def test_every_page_and_picture_belongs_to_a_lab():
    pages = set(NOTES.glob("*.md"))
    assert pages <= {page_of(id) for id in FOLDERS}
    pictures = {path for page in pages for path in NOTES.glob(f"figures/{page.name[:2]}_*.svg")}
    assert set(NOTES.glob("figures/[!.]*")) == pictures


@each_core_lab
def test_every_notebook_links_to_the_notes_of_its_lab(id):
    link = f"../notes/{page_of(id).name}"
    for path in FOLDERS[id].glob("*.ipynb"):
        assert link in {target.partition("#")[0] for target in links_to_notes(path)}, path.name


def test_each_link_to_the_notes_names_a_heading_that_every_renderer_spells_alike():
    for notebook in ROOT.glob("labs/*/*.ipynb"):
        for link in links_to_notes(notebook):
            path, _, anchor = link.partition("#")
            if path.endswith(".md"):
                text = (notebook.parent / path).read_text(encoding="utf-8")
                headings = re.findall(r"(?m)^##+ ([\w -]+)$", text)
                assert [heading.replace(" ", "-") for heading in headings].count(anchor) == 1, link


def test_no_link_to_the_notes_is_dead():
    """A notebook may show a picture of the notes that it links to, because a handout then has both."""
    for notebook in ROOT.glob("labs/*/*.ipynb"):
        targets = {(notebook.parent / link.partition("#")[0]).resolve() for link in links_to_notes(notebook)}
        assert [path for path in targets if not path.is_file()] == [], notebook
        assert {page_of(path.name[:2]) for path in targets} <= targets, notebook


def test_the_course_map_lists_the_notes_of_each_lab():
    rows = dict(re.findall(r"(?m)^\| \[?(\d\d) (.*)", course_map(ROOT)))
    assert [id for id in CORE if f"](notes/{page_of(id).name})" not in rows[id]] == []
    assert "](notes/09_raft.md)" in rows["25"]
