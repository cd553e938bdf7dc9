"""One setting tells the website's readers where to get the course."""

import re
import subprocess

import pytest
import yaml

from docs.website import SiteError, build, repository
from docs.website.sources import write_sources
from tests.testkit.course_files import ROOT

ADDRESS = "https://example.org/uni/ds-2027"


def pages(folder, address):
    """Return the text of each Markdown page that Sphinx would read."""
    write_sources(folder / "source", [], folder / "cache", address)
    paths = folder.glob("source/**/*.md")
    return {path.relative_to(folder / "source").as_posix(): path.read_text("utf-8") for path in paths}


def test_an_address_replaces_every_placeholder(tmp_path):
    texts = pages(tmp_path, ADDRESS)
    assert [name for name, text in texts.items() if re.search(r"git\+URL|`URL`", text)] == []
    assert f"git clone {ADDRESS} labkit" in texts["index.md"]
    assert f'"git+{ADDRESS}#subdirectory=grading/package"' in texts["docs/grading.md"]


def test_without_an_address_each_page_that_needs_one_says_to_ask_the_instructor(tmp_path):
    texts = pages(tmp_path, "")
    explained = {name for name, text in texts.items() if repository.ASK_FOR_ADDRESS in text}
    assert explained == {name for name, text in texts.items() if "git+URL" in text} > {"docs/installing.md"}
    assert "Ask your instructor for the course" in texts["index.md"]
    assert "git clone" not in texts["index.md"]


@pytest.mark.parametrize("typed", [ADDRESS, f"{ADDRESS}/", f" {ADDRESS}\n"])
def test_an_address_is_tidied(typed):
    assert repository.checked(typed) == ADDRESS


@pytest.mark.parametrize(
    "address",
    [
        "example.org/uni/ds",
        "git@example.org:uni/ds.git",
        "https://ada:secret@example.org/uni/ds",
        "https://example.org/uni/ds?token=secret",
        "https://example.org",
        'https://example.org/uni/ds"><b>',
        "https://example.org/uni/$(ds)",
        "javascript:alert(1)",
    ],
)
def test_an_address_that_cannot_be_published_stops_the_build_at_once(tmp_path, address):
    with pytest.raises(SiteError, match="the repository's address must look like") as error:
        build.build_site(tmp_path / "site", tmp_path / "cache", ["00"], address)
    assert "secret" not in str(error.value)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("page", ["tree/main", "blob/main/README.md", "-/tree/main", "src/branch/main"])
def test_the_address_of_a_page_in_the_repository_is_refused(page):
    with pytest.raises(SiteError, match="is a page in a repository"):
        repository.checked(f"{ADDRESS}/{page}")


def test_the_workflow_passes_its_repository_to_the_build():
    steps = yaml.safe_load((ROOT / ".github/workflows/pages.yml").read_text())["jobs"]["build"]["steps"]
    (command,) = (step["run"] for step in steps if step.get("run", "").startswith("make site"))
    variables = "GITHUB_SERVER_URL=https://example.org GITHUB_REPOSITORY=uni/ds-2027"
    script = f"export {variables}; {command} PY=echo --old-file=.venv/site --silent"
    done = subprocess.run(["sh", "-c", script], cwd=ROOT, capture_output=True, text=True, check=True)
    assert done.stdout == f"-m docs.website --repository {ADDRESS}\n"
