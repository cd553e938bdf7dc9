"""The website's navigation: labs are grouped by their ``lab.toml``, and the manual by ``docs/README.md``."""

import posixpath
import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from docs.website import ROOT, SiteError
from grading.authoring.course_map import HEADINGS
from labkit.course.files.notebook_file import read_notebook
from labkit.course.files.prerequisites import read_listing
from labkit.course.update.history import read_history
from labkit.course.update.notes import notes_for

MANUAL_INDEX = "docs/README.md"
PAGE_ROW = re.compile(r"\| *\[([^]]+)\]\(([^)#]+)\) *\| *(.*?) *\|")


class Page(NamedTuple):
    """A row of the manual's index. Its link is relative to ``docs/``."""

    title: str
    link: str
    description: str

    @property
    def path(self) -> str:
        """The page's path in the repository."""
        return posixpath.normpath(f"docs/{self.link}")


def lab_folders(ids: Sequence[str]) -> list[Path]:
    """Return the folders of the labs `ids`, or of all labs if it is empty."""
    folders = {path.parent.name[:2]: path.parent for path in sorted(ROOT.glob("labs/[0-9][0-9]_*/lab.toml"))}
    wanted = {id.zfill(2) for text in ids for id in text.split(",") if id}
    if unknown := sorted(wanted - folders.keys()):
        raise SiteError(
            f"there is no lab {unknown[0]!r}. Give numbers from {min(folders)} to {max(folders)}."
        )
    return [folder for id, folder in folders.items() if id in wanted or not wanted]


def notebooks_of(lab: Path) -> list[Path]:
    """Return a lab's generated notebooks, without any copies that someone left in its folder."""
    return [lab / name for name in sorted(read_history(lab)) if (lab / name).exists()]


def notes_of(labs: Sequence[Path]) -> list[Path]:
    """Return the notes that the labs' notebooks link to, and their pictures."""
    notebooks = [path.read_text(encoding="utf-8") for lab in labs for path in notebooks_of(lab)]
    names = [path.relative_to(ROOT).as_posix() for path in ROOT.glob("labs/notes/**/*")]
    return [ROOT / name for name in sorted(notes_for(notebooks, names))]


def notes_toctree(labs: Sequence[Path]) -> str:
    """Return the sidebar's list of notes, with titles such as "Notes for lab 09: Raft"."""
    titles = {}
    for path in notes_of(labs):
        if path.suffix == ".md":
            heading = path.read_text(encoding="utf-8").partition("\n")[0]
            titles[path] = heading.removeprefix("# ")
    return toctree(titles, "Notes")


def lab_toctrees(labs: Sequence[Path]) -> str:
    """Return the sidebar's lists of notebooks: the core, the projects and the electives."""
    text = ""
    for group, heading in HEADINGS.items():
        paths = [path for lab in labs if read_listing(lab).group == group for path in notebooks_of(lab)]
        text += toctree({path: _short_title(path) for path in paths}, heading)
    return text


def manual_pages() -> list[str]:
    """Return the paths of the manual's pages, without its index."""
    paths = {f"docs/{path.name}" for path in ROOT.glob("docs/*.md")}
    return sorted(paths - {MANUAL_INDEX})


def manual_groups(index: str, pages: Iterable[str]) -> dict[str, list[Page]]:
    """Map each heading in the text of the manual's index to its pages.

    Raises SiteError if one of `pages` is under no heading.
    """
    groups = {}
    for part in index.split("\n## ")[1:]:
        heading, _, table = part.partition("\n")
        groups[heading] = [Page(*row) for row in PAGE_ROW.findall(table)]
    if missing := sorted(set(pages) - {page.path for group in groups.values() for page in group}):
        raise SiteError(
            f"{MANUAL_INDEX} names no reader for {', '.join(missing)}. Add a row to one of its tables."
        )
    return groups


def manual_index(index: str, pages: Sequence[str]) -> str:
    """Return the manual's index with cards in place of its tables, and the sidebar's lists of `pages`."""
    text = index.partition("\n## ")[0]
    for heading, group in manual_groups(index, pages).items():
        text += f"\n## {heading}\n\n:::{{container}} cards compact\n"
        text += "".join(f"- [{page.title}]({page.link}) {page.description}\n" for page in group)
        # The other pages, such as the glossary, have their own place in the navigation.
        titles = {ROOT / page.path: page.title for page in group if page.path in pages}
        text += ":::\n" + toctree(titles, heading)
    return text


def toctree(titles: Mapping[Path, str], caption: str = "") -> str:
    """Return a Sphinx directive that lists these pages in the sidebar, or nothing if there are none."""
    if not titles:
        return ""
    options = [":hidden:", f":caption: {caption}"] if caption else [":hidden:"]
    entries = [f"{title} </{path.relative_to(ROOT).as_posix()}>" for path, title in titles.items()]
    return "\n".join(["", "```{toctree}", *options, "", *entries, "```", ""])


def _short_title(notebook: Path) -> str:
    """Return a title such as "09a: Raft leader election"."""
    return read_notebook(notebook)[0].source.partition("\n")[0].removeprefix("# ").removeprefix("Lab ")
