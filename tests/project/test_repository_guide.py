"""``.gitattributes``, the README of ``grading/`` and ``docs/architecture.md`` match the repository."""

import re
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

import pytest

from grading.authoring.build import generated_files
from grading.content.course import ROOT, open_lab
from tests.project.links import is_valid_link

ARCHITECTURE = (ROOT / "docs" / "architecture.md").read_text(encoding="utf-8")
README = ROOT / "grading" / "README.md"
PATH = re.compile(r"`([\w.-]*/[\w./*-]*|\w+\.(?:py|js|css|md|toml))`")


def names_of(*patterns: str) -> set[str]:
    paths = (path for pattern in patterns for path in ROOT.glob(pattern))
    return {path.relative_to(ROOT).as_posix() for path in paths if path.is_file()}


def marked_as_generated(names: Iterable[str], folder: Path) -> set[str]:
    """Ask Git in a new repository, because an unpacked archive of the course has none."""
    subprocess.run(["git", "init", "--quiet"], cwd=folder, check=True, capture_output=True)
    shutil.copy(ROOT / ".gitattributes", folder)
    command = ["git", "check-attr", "--stdin", "-z", "linguist-generated"]
    fields = subprocess.check_output(command, cwd=folder, input="\0".join(names), encoding="utf-8").split(
        "\0"
    )
    return {name for name, value in zip(fields[:-1:3], fields[2::3], strict=True) if value == "set"}


@pytest.mark.parametrize(("id", "root"), [("00", ROOT), ("91", ROOT / "tests/data/project_course")])
def test_the_files_that_the_build_writes_are_marked_as_generated(id: str, root: Path, tmp_path: Path) -> None:
    written = {path.relative_to(root).as_posix() for path in generated_files(open_lab(id, root))} | {
        "docs/kit.md"
    }
    assert any(name.endswith(".ipynb") for name in written)
    assert marked_as_generated(written, tmp_path) == written


@pytest.mark.parametrize("pattern", ["labs/*/recorded/**/*", "labs/*/practice*.json", "datasets/*/*.csv"])
def test_recordings_practice_files_and_data_are_marked_as_generated(pattern: str, tmp_path: Path) -> None:
    names = names_of(pattern)
    assert names
    assert marked_as_generated(names, tmp_path) == names


def test_no_source_is_marked_as_generated(tmp_path: Path) -> None:
    folders, suffixes = ("labs", "grading", "docs", "datasets"), (".py", ".md", ".toml", ".js", ".css")
    sources = {name for name in names_of(*(f"{one}/**/*" for one in folders)) if name.endswith(suffixes)}
    sources |= names_of("labs/*/reworded_predictions.json")
    assert {"grading/labs/09_raft/b_log/source.py", "labs/09_raft/given.py", "labs/README.md"} <= sources
    assert marked_as_generated(sources, tmp_path) == {"docs/kit.md", "docs/kit_authors.md"}


def test_the_readme_of_grading_lists_exactly_its_tool_folders() -> None:
    table = README.read_text(encoding="utf-8").partition("| Purpose | Folders |")[2]
    tools = {path.name for path in README.parent.glob("[a-z]*/")} - {"labs"}
    assert set(re.findall(r"`(\w+)`", table)) == tools


def test_the_links_in_the_readme_of_grading_work() -> None:
    links = re.findall(r"\]\(([^)]+)\)", README.read_text(encoding="utf-8"))
    assert links
    assert [link for link in links if not is_valid_link(README, link)] == []


def missing_paths(page: str) -> list[str]:
    """A path starts at the repository's root, at ``labkit/`` or at ``grading/``. NN is a lab's number."""
    starts = (ROOT, ROOT / "labkit", ROOT / "grading")
    patterns = (path.replace("NN_name", "[0-9][0-9]_*") for path in PATH.findall(page))
    return [pattern for pattern in patterns if not any(any(start.glob(pattern)) for start in starts)]


def test_every_path_on_the_architecture_page_exists() -> None:
    assert missing_paths(ARCHITECTURE) == []


@pytest.mark.parametrize(
    ("top", "pattern", "others"),
    [
        ("labkit", "*/**/*.py", set()),
        ("grading", "*/**/*.py", {"labs", "package", "skeleton"}),
        ("tests", "*/*.py", {"data", "grading", "labkit"}),
    ],
)
def test_every_folder_has_its_line_on_the_architecture_page(top: str, pattern: str, others: set[str]) -> None:
    names = names_of(f"{top}/{pattern}") - names_of("grading/labs/**/*")
    folders = {Path(name).parent.relative_to(top).as_posix() for name in names}
    section = ARCHITECTURE.partition(f"### `{top}`\n")[2].partition("\n#")[0]
    assert sorted(re.findall(r"(?m)^ *- `([\w/]+)`: \S", section)) == sorted(folders | others)


def test_a_moved_file_and_a_file_without_its_folder_count_as_missing() -> None:
    page = "`runs/network.py`, `nodes/shrink.py`, `shrink.py`, `labs/NN_name/`, `tests/none/`, `self.send`"
    assert missing_paths(page) == ["nodes/shrink.py", "shrink.py", "tests/none/"]


def test_the_architecture_page_names_the_file_with_the_checks_of_its_example() -> None:
    (name,) = re.findall(r"`(labs/09_raft/checks\w*\.py)`", ARCHITECTURE)
    assert re.search(r'@checks\(\s*"9\.5"', (ROOT / name).read_text(encoding="utf-8"))
