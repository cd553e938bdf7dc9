"""The READMEs and the docs agree with the repository: pictures, links, counts and the API reference."""

import importlib.util
import re
from pathlib import Path

import pytest

from grading.content.course import all_labs, open_lab
from tests.project.links import is_valid_link

ROOT = Path(__file__).resolve().parents[2]
PAGES = [ROOT / "README.md", *sorted([*ROOT.glob("labs/*.md"), *ROOT.glob("docs/*.md")])]
LINK = re.compile(r'\]\(([^)]+)\)|<img src="([^"]+)"')
PROSE = {page: re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text()) for page in PAGES}
LINKS = sorted({(page, link or image) for page in PAGES for link, image in LINK.findall(PROSE[page])})
TARGETS = {
    one or other
    for page in PAGES
    for one, other in re.findall(r"^make ([a-z][\w.-]*)|`make ([a-z][\w.-]*)", page.read_text(), re.MULTILINE)
}


def test_the_readme_picture_is_up_to_date():
    spec = importlib.util.spec_from_file_location("make", ROOT / "labs" / "figures" / "make.py")
    make = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(make)
    assert (ROOT / "labs" / "figures" / "two_espressos.svg").read_text() == make.picture() + "\n"


@pytest.mark.parametrize(("page", "link"), LINKS, ids=lambda part: getattr(part, "name", part))
def test_links_lead_to_files_headings_or_web_pages(page, link):
    assert is_valid_link(page, link)


def test_the_link_check_distinguishes_valid_links_from_broken_ones():
    good = ["#limits", "docs/updating.md#which-folder", "https://example.org/a#b", "LICENSE"]
    broken = ["#no-limits", "docs/updating.md#limits", "docs/none.md#limits", "htps://example.org"]
    assert [link for link in good + broken if is_valid_link(ROOT / "README.md", link)] == good


def test_the_readme_links_to_an_index_of_every_page_of_the_docs():
    assert (ROOT / "README.md", "docs/README.md") in LINKS
    index = ROOT / "docs" / "README.md"
    listed = {link for page, link in LINKS if page == index}
    assert {page.name for page in ROOT.glob("docs/*.md") if page != index} <= listed


@pytest.mark.slow
def test_the_readme_has_the_current_counts_of_labs_notebooks_and_exercises():
    labs = [open_lab(id) for id in all_labs()]
    counts = len(labs), sum(len(lab.parts) for lab in labs), sum(len(lab.exercises) for lab in labs)
    assert "{} labs, {} notebooks, {} exercises".format(*counts) in (ROOT / "README.md").read_text()


@pytest.mark.parametrize("target", sorted(TARGETS))
def test_make_targets_exist(target):
    assert re.search(rf"^{target}:", (ROOT / "Makefile").read_text(), flags=re.MULTILINE)


def test_the_labs_readme_links_to_every_notebook():
    labs = ROOT / "labs"
    notebooks = {str(path.relative_to(labs)) for path in labs.glob("*/*.ipynb")}
    assert notebooks == set(re.findall(r"\]\(([^)]+\.ipynb)\)", (labs / "README.md").read_text()))
