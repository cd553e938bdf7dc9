"""The website's navigation, its handling of links, and the errors of a build."""

import os
import re
import subprocess

import pytest
import yaml

from docs.website import SiteError, build
from docs.website.demos import DEMOS
from docs.website.links import broken_links
from docs.website.navigation import (
    MANUAL_INDEX,
    lab_folders,
    lab_toctrees,
    manual_groups,
    manual_index,
    manual_pages,
    notes_of,
    notes_toctree,
)
from docs.website.sources import CONTENT
from tests.testkit.course_files import NOTEBOOKS, ROOT

INDEX = """# Manual

| [Early](early.md) | Before the first heading |

## For learners

| page | contents |
|---|---|
| [A](a.md) | About `a` |
| [Glossary](../labs/GLOSSARY.md) | The terms |
"""


def test_the_index_names_one_reader_for_every_page_of_the_manual():
    groups = manual_groups((ROOT / MANUAL_INDEX).read_text(encoding="utf-8"), manual_pages())
    listed = [page.path for group in groups.values() for page in group if page.path.startswith("docs/")]
    assert sorted([*listed, MANUAL_INDEX]) == sorted(f"docs/{path.name}" for path in ROOT.glob("docs/*.md"))


def test_a_page_in_no_group_is_an_error():
    rows = [("A", "a.md", "About `a`"), ("Glossary", "../labs/GLOSSARY.md", "The terms")]
    assert manual_groups(INDEX, ["docs/a.md"]) == {"For learners": rows}
    with pytest.raises(SiteError, match="docs/README.md names no reader for docs/early.md, docs/new.md"):
        manual_groups(INDEX, ["docs/a.md", "docs/early.md", "docs/new.md"])


def test_every_row_of_the_index_is_a_card_but_only_the_manual_is_in_its_sidebar():
    text = manual_index(INDEX, ["docs/a.md"])
    assert text.startswith("# Manual\n")
    assert "- [A](a.md) About `a`\n- [Glossary](../labs/GLOSSARY.md) The terms\n" in text
    assert re.findall(r"(?m)^(.+) <(.+)>$", text) == [("A", "/docs/a.md")]


@pytest.mark.slow
def test_the_sidebar_lists_every_notebook_once_with_the_core_first():
    text = lab_toctrees(lab_folders([]))
    assert sorted(re.findall(r"(?m)^\d\d[a-z]?: .+ </labs/\w+/(.+)>$", text)) == NOTEBOOKS
    assert re.findall(":caption: (.+)", text) == ["Core", "Projects", "Electives"]
    assert text.index("27a_") < text.index("Projects") < text.index("24_") < text.index("14a_")


def test_a_website_has_only_the_notes_that_its_labs_link_to():
    project = lab_folders(["25"])
    assert {path.name[:2] for path in notes_of(project)} == {"09", "10"}
    assert {path.suffix for path in notes_of(project)} == {".md", ".svg"}
    assert "\nNotes for lab 09: Raft </labs/notes/09_raft.md>\n" in notes_toctree(project)
    assert notes_toctree([]) == ""


def test_every_demonstration_has_a_page_for_the_search_index():
    assert {path.parent.name for path in CONTENT.glob("try/*/index.md")} == set(DEMOS)


def test_labs_are_chosen_by_number():
    assert [folder.name[:2] for folder in lab_folders(["9", "00", "09"])] == ["00", "09"]
    assert lab_folders(["0,9,", "01"]) == lab_folders(["00", "01", "09"])
    with pytest.raises(SiteError, match="there is no lab '99'"):
        lab_folders(["00", "99"])


def test_a_build_does_not_replace_a_folder_with_other_files(tmp_path):
    (tmp_path / "out").mkdir()
    (tmp_path / "out/thesis.tex").write_text("mine")
    for out in ("out", "out/thesis.tex"):
        with pytest.raises(SiteError, match="is not an earlier build"):
            build.build_site(tmp_path / out, tmp_path / "cache")
    assert (tmp_path / "out/thesis.tex").read_text() == "mine"


def test_a_missing_sandbox_is_reported_before_any_notebook_is_executed(generator, tmp_path, monkeypatch):
    def fail(*_):
        raise RuntimeError("bwrap is not installed")

    monkeypatch.setattr(build.demos, "build", fail)
    monkeypatch.setattr(build, "write_sources", lambda *_: pytest.fail("notebooks were executed"))
    with pytest.raises(SiteError, match="bwrap is not installed"):
        build.build_site(tmp_path / "site", tmp_path / "cache")


def test_the_cache_cannot_be_inside_the_website(tmp_path):
    with pytest.raises(SiteError, match="the cache contains solutions"):
        build.build_site(tmp_path, tmp_path / "cache")


@pytest.mark.parametrize(
    ("html", "problem"),
    [
        ('<a href="../b.html?q=1#a%20b">', None),
        ('<a href="#">', None),
        ('<a href="https://example.org/paper">', None),
        ('<img src="data:image/png;base64,AAAA">', None),
        ('<a href="b.html">', "does not exist"),
        ('<img src="none.png">', "does not exist"),
        ('<a href="../b.html#none">', "has no such anchor"),
        ('<svg><use xlink:href="#none"/></svg>', "has no such anchor"),
        ('<a href="/b.html">', "leaves the website's folder"),
        ('<a href="../../site.html">', "leaves the website's folder"),
        ('<script src="https://example.org/a.js"></script>', "is not on this website"),
        ('<link href="//example.org/font.css">', "is not on this website"),
    ],
)
def test_the_link_check(tmp_path, html, problem):
    (tmp_path / "folder").mkdir()
    (tmp_path / "folder/a.html").write_text(html)
    (tmp_path / "b.html").write_text('<p id="a b">')
    url = re.search('"(.*?)"', html)[1]
    assert broken_links(tmp_path) == ([f"folder/a.html: {url} {problem}"] if problem else [])


@pytest.fixture
def build_page(generator, tmp_path, monkeypatch):
    """Return a function that builds a website from one Markdown text, and returns its front page."""

    def build_page(markdown, address=""):
        def write_sources(source, *_):
            (source / "_outputs").mkdir(parents=True)
            (source / "index.md").write_text(
                f"# Get the course\n\n{markdown}\n\n```{{toctree}}\ntry\ndocs/accessibility\n```\n"
            )
            (source / "docs").mkdir()
            (source / "docs/accessibility.md").write_text("# Accessibility\n")
            (source / "try.md").write_text("# Other\n\n## 1. A lost reply\n")

        monkeypatch.setattr(build, "write_sources", write_sources)
        monkeypatch.setattr(build.demos, "build", lambda *_: None)
        build.build_site(tmp_path / "site", tmp_path / "cache", address=address)
        return (tmp_path / "site/index.html").read_text(encoding="utf-8")

    return build_page


@pytest.mark.slow
@pytest.mark.xdist_group("website")  # that worker has collected the needles
@pytest.mark.parametrize("address", ["https://example.org/uni/ds", ""])
def test_the_header_links_to_the_repository_or_to_the_instructions(build_page, address):
    links = re.findall(r'class="get-the-course" href="(.*?)"', build_page("Text", address))
    assert set(links) == {address or "#get-the-course"}


@pytest.mark.slow
def test_source_links_become_text_anchors_resolve_and_formulas_need_no_script(build_page):
    html = build_page(
        "[the hints](labs/09_raft/hints.json), [the grader](grading/__init__.py), [the data](datasets), "
        "[GitHub's anchor](try.md#1-a-lost-reply), [Jupyter's anchor](try.md#1.-A-lost-reply), $2^{256}$"
        ", [on this page](#Ways-in)\n\n## Ways in"
    )
    assert re.search(r'href="#ways-in">(<span[^>]*>)?on this page', html)
    assert "<span>the hints</span>, <span>the grader</span>, <span>the data</span>" in html
    assert (
        len(re.findall(r'href="try.html#[\w-]*a-lost-reply"><span[^>]*>\w+(?:\'|&#39;)s anchor', html)) == 2
    )
    assert "<msup><mn>2</mn>" in html
    assert not re.search(r'(?i)src="(https?:|//|[^"]*mathjax)', html)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("markdown", "names"),
    [
        ("[a](x.md) [b](try.md#no-heading) [c](labs/y.py) ![d](z.png)", "'x.md' no-heading y.py z.png"),
        ('Raw <a href="none.html">HTML</a>', "none.html"),
    ],
    ids=["Markdown", "HTML"],
)
def test_a_broken_link_fails_the_build_and_keeps_the_earlier_website(build_page, tmp_path, markdown, names):
    (tmp_path / "site").mkdir()
    (tmp_path / "site" / build.MARKER).touch()
    with pytest.raises(SiteError) as error:
        build_page(markdown)
    assert [name for name in names.split() if name not in str(error.value)] == []
    assert os.listdir(tmp_path / "site") == [build.MARKER]


@pytest.mark.slow
@pytest.mark.xdist_group("website")  # that worker has collected the needles
def test_a_build_replaces_an_earlier_one_unless_files_were_added_to_it(build_page, tmp_path):
    build_page("First")
    (tmp_path / "site/_static/CNAME").write_text("mine")
    with pytest.raises(SiteError, match="did not write, such as _static/CNAME"):
        build_page("Second")
    (tmp_path / "site/_static/CNAME").unlink()
    assert "Third" in build_page("Third")


@pytest.mark.slow
@pytest.mark.xdist_group("website")  # that worker has collected the needles
def test_a_leak_fails_the_build(build_page, tmp_path):
    with pytest.raises(SiteError, match=r"searchindex\.js contains the solution of 25\.1"):
        build_page("Call `reset_election_timer`.")
    assert not (tmp_path / "site").exists()


def dry_run(*arguments):
    """Return the commands that make would run in a fresh clone."""
    command = ["make", "--dry-run", "--always-make", *arguments]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout


def test_only_make_site_and_the_full_check_install_the_generator():
    assert "-m docs.website 00 01\n" in dry_run("site", "LABS=00 01")
    targets = ("lab", "test", "lint", "site", "check-all")
    assert [target for target in targets if "'.[site]'" in dry_run(target)] == ["site", "check-all"]


def test_the_workflow_publishes_the_website_and_not_its_cache():
    steps = yaml.safe_load((ROOT / ".github/workflows/pages.yml").read_text())["jobs"]["build"]["steps"]
    paths = {step["uses"].partition("@")[0]: step["with"].get("path") for step in steps if "with" in step}
    assert paths["actions/upload-pages-artifact"] == "build/site"
    assert paths["actions/cache"] == "build/site-cache"
