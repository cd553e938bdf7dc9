"""Adapt the course map and the glossary to a handout: its title, and only the labs that it has.

The *course map* is the page that lists the labs. If a handout lacks lab 09, the map loses its entries for
that lab, and a link such as ``[Raft](09_raft/)`` in running text becomes ``Raft``.
"""

import re
from collections.abc import Collection, Iterator
from pathlib import Path

from grading.authoring.course_map import write_map
from labkit.course.files.cell_digests import digest_of
from labkit.course.files.folder import lab_folders
from labkit.course.files.settings import read_course_settings

MAP = "README.md"
GLOSSARY = "GLOSSARY.md"
NOTICE = (
    "*This page lists the labs that your instructor has handed out so far. If a notebook says that you need "
    "another lab, you need only its ideas, and none of its answers.*"
)
PARTIAL_TEXT = "*Your instructor releases the labs week by week. Those without a link come later.*"
"""The notice in older handouts, which listed absent labs without their links."""

PASSAGE = re.compile(
    r"<!-- Only with labs: (?P<labs>[^>]*) -->\n+(?P<text>.*?)<!-- End of the passage\. -->\n*", re.DOTALL
)
"""Text that is shown only if the handout has all the listed labs."""
LINK_TO_LAB = re.compile(r"\[(?P<label>[^\]]*)\]\((?P<path>(?:notes/)?\d\d_[^)#]*)[^)]*\)")
"""A link to a lab or its notes, such as ``[Raft](09_raft/)`` or ``[terms](notes/09_raft.md#terms)``."""
ITEM = re.compile(r" *(?:\d+\.|[-*|]) ")
"""The start of a list item or a table row."""
LAB_COLUMN = re.compile(r"\| (?P<lab>\d\d)[a-z]? \|")
"""The start of a table row about one lab or notebook, such as ``| 09a |``."""
LINK_FROM_NOTEBOOK = re.compile(r"\]\(\.\./(\d\d_\w+)/")
"""Captures the lab's folder in a link such as ``[Raft](../09_raft/given.py)``."""
MARKUP = re.compile(r"[\\`*_<>\[\]&~#]")
"""A character with a special meaning in Markdown or HTML."""
ORIGIN = re.compile(
    r"(?P<text>.*)\n<!-- Adapted from (?P<fingerprint>\w+) to (?P<digest>\w+)\. -->\n", re.DOTALL
)
"""An adapted page ends with the fingerprint of the course's page and the digest of its own text."""


def adapt_pages(root: Path, stage: Path) -> None:
    """Rewrite the pages in `stage`, which is a copy of some or all labs of the course in `root`.

    Store the handout's settings in `stage` first, because they contain the title.
    """
    title = read_course_settings(stage).title
    is_partial = _lab_ids(stage) != _lab_ids(root)
    pages = (stage / "labs").glob("*.md" if is_partial else MAP)
    originals = {page: page.read_text(encoding="utf-8") for page in pages}
    if is_partial:
        write_map(stage, whole=root)

    for page, original in originals.items():
        text = _without_absent_labs(page, _lab_ids(stage)) if is_partial else original
        if title and page.name == MAP:
            text = _with_title(text, title)
        if text != original:
            origin = f"<!-- Adapted from {page_fingerprint(original)} to {digest_of(text)}. -->"
            page.write_text(f"{text}\n{origin}\n", encoding="utf-8")


def page_fingerprint(text: str) -> str:
    """Return a digest that is the same for a page of the course and for its unedited copy in any handout.

    An update compares these, so that a page does not count as changed just because more labs are released.
    """
    adapted = ORIGIN.fullmatch(text)
    if adapted and digest_of(adapted["text"]) == adapted["digest"]:
        return adapted["fingerprint"]

    # Ignore the ways in which the pages of older handouts differ: a notice, and missing links.
    without_notice = text.replace(f"{PARTIAL_TEXT}\n\n", "")
    return digest_of(LINK_TO_LAB.sub(r"\g<label>", without_notice))


def link_warnings(stage: Path) -> Iterator[str]:
    """Yield a warning for each link that an instructor has added from a notebook or note to an absent lab."""
    for path in sorted([*stage.glob("labs/*/*.ipynb"), *stage.glob("labs/notes/*.md")]):
        text = path.read_text(encoding="utf-8", errors="replace")
        for folder in sorted(set(LINK_FROM_NOTEBOOK.findall(text))):
            if not (stage / "labs" / folder).is_dir():
                yield (
                    f"Warning: {path.name} links to {folder}, which is not in the handout. "
                    "Hand out that lab too, or remove the link."
                )


def _lab_ids(course: Path) -> set[str]:
    return {folder.name[:2] for folder in lab_folders(course)}


def _without_absent_labs(page: Path, labs: Collection[str]) -> str:
    """Return a page's text without the passages, entries and links that need a lab outside `labs`."""

    def keep_or_drop(passage: re.Match[str]) -> str:
        has_all_labs = all(lab_id in labs for lab_id in passage["labs"].split())
        return passage["text"] if has_all_labs else ""

    def unlink_if_dead(link: re.Match[str]) -> str:
        return link["label"] if _is_dead(link, page) else link.group()

    lines = PASSAGE.sub(keep_or_drop, page.read_text(encoding="utf-8")).split("\n")
    if page.name == GLOSSARY:
        lines = list(_pruned_glossary(lines, page, labs))
    elif page.name == MAP:
        lines = [line for line in lines if not _offers_absent_lab(line, page)]
        lines.insert(1, f"\n{NOTICE}")  # below the heading
    return LINK_TO_LAB.sub(unlink_if_dead, "\n".join(lines))


def _is_dead(link: re.Match[str], page: Path) -> bool:
    return not (page.parent / link["path"]).exists()


def _offers_absent_lab(line: str, page: Path) -> bool:
    return bool(ITEM.match(line)) and any(_is_dead(link, page) for link in LINK_TO_LAB.finditer(line))


def _pruned_glossary(lines: list[str], page: Path, labs: Collection[str]) -> Iterator[str]:
    """Drop the table rows that start with an absent lab's number, and the dead links in the last column.

    A row of the form ``| term | definition | links |`` always stays, because other labs use the term too.
    """
    for line in lines:
        first_column = LAB_COLUMN.match(line)
        if first_column and first_column["lab"] not in labs:
            continue
        other_columns, _, last_column = line.rpartition(" | ")
        links = list(LINK_TO_LAB.finditer(last_column))
        if other_columns and links:
            present = ", ".join(link.group() for link in links if not _is_dead(link, page))
            yield f"{other_columns} | {present} |"
        else:
            yield line


def _with_title(text: str, title: str) -> str:
    """Replace the map's heading. The title is shown as it was typed, and not as Markdown or a formula."""
    single_line = " ".join(title.split())
    escaped = MARKUP.sub(lambda character: f"&#{ord(character.group())};", single_line)
    escaped = escaped.replace("$", "<span>&#36;</span>")
    body = text.partition("\n")[2] if text.startswith("# ") else f"\n{text}"
    return f"# {escaped}: the course map\n{body}"
