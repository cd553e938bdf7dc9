"""Write the folder that Sphinx reads. Only the files that are named here can reach the website.

Each file keeps its path in the repository, so the links that work on GitHub also work on the website.
"""

import shutil
from collections.abc import Sequence
from pathlib import Path

import nbformat

from docs.website import OUTPUT_ASSETS, ROOT, notebooks, repository
from docs.website.navigation import (
    MANUAL_INDEX,
    lab_toctrees,
    manual_index,
    manual_pages,
    notebooks_of,
    notes_of,
    notes_toctree,
    toctree,
)

COPIED = (
    "README.md",
    "docs/*.md",
    "docs/pictures/*",
    "labs/README.md",
    "labs/GLOSSARY.md",
    "labs/figures/*.svg",
    "datasets/README.md",
    "datasets/*/README.md",
    "grading/labs/*/rival_tests.md",
)
CONTENT = Path(__file__).with_name("content")
"""The pages that exist only on the website."""
EXPLORER_NOTEBOOK = "[CAP explorer](07_cap_trade_offs/07a_stores.ipynb)"
EXPLORER_PAGE = '<a href="../try/cap/index.html">CAP explorer</a>'
"""In the course map, this replaces the link to the notebook, whose page has only a picture."""


def write_sources(source: Path, labs: Sequence[Path], cache: Path, address: str) -> None:
    """Write all pages to `source`, with the notebooks in `labs` and the repository's `address`."""
    shutil.copytree(CONTENT, source)
    copied = [path for pattern in COPIED for path in ROOT.glob(pattern)]
    for path in copied + notes_of(labs):
        shutil.copyfile(path, _place(source, path))
    for page in source.rglob("*.md"):
        text = page.read_text(encoding="utf-8").replace(EXPLORER_NOTEBOOK, EXPLORER_PAGE)
        page.write_text(repository.filled_in(text, address), encoding="utf-8")
    _write_navigation(source, labs)
    for path in (path for lab in labs for path in notebooks_of(lab)):
        print(f"Preparing {path.name}", flush=True)
        nbformat.write(notebooks.published(path, cache), _place(source, path))
    (source / OUTPUT_ASSETS).mkdir()
    notebooks.assets(source / OUTPUT_ASSETS)


def _write_navigation(source: Path, labs: Sequence[Path]) -> None:
    index = source / MANUAL_INDEX
    index.write_text(manual_index(index.read_text(encoding="utf-8"), manual_pages()), encoding="utf-8")
    cards = {path: path.parent.name for path in sorted(ROOT.glob("datasets/*/README.md"))}
    data = {ROOT / "datasets/README.md": "Data sets", **cards}
    with (source / "labs/README.md").open("a", encoding="utf-8") as course_map:
        course_map.write(lab_toctrees(labs) + notes_toctree(labs) + toctree(data, "Data"))
    for path in source.glob("grading/labs/*/*.md"):  # linked from the comparison, but not in the sidebar
        path.write_text("---\norphan: true\n---\n" + path.read_text(encoding="utf-8"), encoding="utf-8")


def _place(source: Path, path: Path) -> Path:
    """Return the place in `source` for a file of the repository, and create its folder."""
    place = source / path.relative_to(ROOT)
    place.parent.mkdir(parents=True, exist_ok=True)
    return place
