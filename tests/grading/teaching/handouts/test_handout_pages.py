"""In a handout of selected labs, no link is dead and no page offers an absent lab."""

import json
import re
import shutil
from dataclasses import asdict
from html import unescape

import pytest
from markdown_it import MarkdownIt

from grading.content.course import ROOT, all_labs
from grading.teaching.handouts.handout import hand_out
from grading.teaching.handouts.handout_conflicts import HandoutConflict
from grading.teaching.handouts.handout_pages import PASSAGE, adapt_pages, link_warnings, page_fingerprint
from grading.teaching.handouts.handout_source import SOURCE_FILE
from labkit.course.files.notebook_file import read_notebook
from labkit.course.files.settings import SETTINGS_FILE, CourseSettings
from tests.testkit.instructor import write_files
from tests.testkit.updates import lay

MARKDOWN = MarkdownIt().enable("table")
LAB_NUMBER = re.compile(r"(?<![\w.])([012]\d)[a-g]?\b(?![ -](?:hour|minute))")


def text_of(page):
    if page.suffix == ".md":
        return page.read_text(encoding="utf-8")
    return "\n\n".join(cell.source for cell in read_notebook(page) if cell.cell_type == "markdown")


def anchors(page):
    return {heading.replace(" ", "-") for heading in re.findall(r"(?m)^#+ (.*)", text_of(page))}


def dead_links(tree):
    """Yield the links that a server with the root folder `tree` cannot open."""
    for page in [*tree.rglob("*.md"), *tree.rglob("*.ipynb")]:
        for link in re.findall(r'(?:href|src)="([^":]+)"', MARKDOWN.render(text_of(page))):
            path, _, anchor = link.partition("#")
            target = (page.parent / (path or page.name)).resolve()
            is_served = target.is_file() and target.is_relative_to(tree)
            if not is_served or (anchor and anchor not in anchors(target)):
                yield page.name, link


def labs_on_map(course):
    """Return the labs that the map names, apart from its tables' descriptions and hours."""
    text = text_of(course / "labs/README.md").partition("## How a notebook works")[0]
    text = re.sub(r"(?m)^\|(.*)\|.*\|(.*)\|.*\|$", r"\1\2", text)
    return set(LAB_NUMBER.findall(text))


@pytest.mark.slow
@pytest.mark.parametrize("labs", ["00", "01 05 09", "24", "25", "26", "01 02 03 18", " ".join(all_labs())])
def test_the_pages_offer_exactly_the_labs_of_the_handout(tmp_path, labs):
    messages = list(hand_out(ROOT, tmp_path, labs.split(), []))
    present = {path.name[:2] for path in tmp_path.glob("labs/[0-9]*")}
    assert [text for text in messages if text.startswith("Warning")] == []
    assert [*dead_links(tmp_path / "labs"), *dead_links(tmp_path / "datasets")] == []
    assert labs_on_map(tmp_path) == present
    glossary = text_of(tmp_path / "labs/GLOSSARY.md")
    assert set(re.findall(r"\| \[?(\d\d)[a-g]?(?:\]| \|)", glossary)) <= present
    assert "| znode | A node in" in glossary


def test_each_route_declares_the_labs_that_it_names():
    passages = dict(PASSAGE.findall(text_of(ROOT / "labs/README.md")))
    assert passages.pop("all").startswith("**Everything")
    for declared, text in passages.items():
        named = LAB_NUMBER.findall(text.replace("This route skips lab 06", ""))
        assert set(named) - {"00"} == set(declared.split())


@pytest.mark.slow
@pytest.mark.parametrize("knows_its_source", [True, False])
def test_adding_a_lab_extends_the_map_and_leaves_a_students_work_alone(tmp_path, knows_its_source):
    handout = tmp_path / "handout"
    mine = tmp_path / "mine"
    list(hand_out(ROOT, handout, ["01,09"], []))
    lay(handout, mine)
    assert "\n    - [09 Raft]" in text_of(mine / "labs/README.md")  # below 01, in place of the absent 05
    (path,) = mine.glob("labs/01_*/01_*.ipynb")
    notebook = json.loads(path.read_bytes())
    for cell in notebook["cells"]:
        cell["source"].append("\n# mine")
    path.write_text(json.dumps(notebook))
    if not knows_its_source:
        (handout / SOURCE_FILE).unlink()

    messages = list(hand_out(ROOT, handout, ["02,07"], []))
    expected = re.compile(r"Also handing|Students need|Lab \d\d has \d+ points\.$")
    assert [text for text in messages[:-1] if not expected.match(text)] == []
    assert "Lab 07 has 91 points." in messages
    assert {text.partition(":")[0] for text in lay(handout, mine)} == {"New"}
    assert json.loads(path.read_bytes()) == notebook
    assert list(dead_links(mine / "labs")) == []
    assert labs_on_map(mine) == {path.name[:2] for path in mine.glob("labs/[0-9]*")}
    assert "**An evening" in text_of(mine / "labs/README.md")


@pytest.mark.slow
@pytest.mark.parametrize("has_record", [True, False])
def test_an_edit_of_the_handouts_map_is_not_replaced(tmp_path, has_record):
    list(hand_out(ROOT, tmp_path, ["00"], []))
    page = tmp_path / "labs/README.md"
    page.write_text(text_of(page).replace("## Routes", "## Our plan"), encoding="utf-8")
    if not has_record:
        shutil.rmtree(tmp_path / ".labkit")
    with pytest.raises(HandoutConflict, match="README.md"):
        list(hand_out(ROOT, tmp_path, ["01"], []))


@pytest.mark.parametrize("title", ["CS 425: Systèmes répartis", r"<b>A</b> *&amp;* [x](y) \1 `C#`"])
def test_the_heading_shows_the_title_as_text(tmp_path, title):
    original = "# Old\n\nText\n"
    write_files(tmp_path, {"labs/README.md": original})
    (tmp_path / SETTINGS_FILE).write_text(json.dumps(asdict(CourseSettings(title))))
    adapt_pages(tmp_path, tmp_path)
    text = text_of(tmp_path / "labs/README.md")
    heading = re.match(r"<h1>([^<]*)</h1>\n<p>Text</p>", MARKDOWN.render(text))
    assert unescape(heading[1]) == f"{title}: the course map"
    assert page_fingerprint(text) == page_fingerprint(original)


def test_an_added_link_to_an_absent_lab_is_reported(tmp_path):
    write_files(tmp_path, {"labs/01_a/01_a.ipynb": "[a](../01_a/01_a.ipynb) [b](../02_b/02_b.ipynb)"})
    (warning,) = link_warnings(tmp_path)
    assert "01_a.ipynb links to 02_b" in warning
