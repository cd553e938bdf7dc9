"""Write the HTML pages for each marker.

The ``marks`` command creates a folder to send to each marker, so all links in the folder are relative::

    marks/lab24-Ann/
        24-design-Ann.csv   Ann's mark sheet for the item "24-design" (written by ``marking``)
        index.html          the work of the students on her mark sheets (written here)
        rubric.html         the grading criteria (written here)
        oral/               the pages for her oral checks (written by ``marker_oral_sheets``)
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import mistune

from grading.classroom.adjusting.mark_sheets import PAGE_SUFFIX, item_of, lab_of_folder
from grading.classroom.configuration.course_settings import Settings
from grading.classroom.records.explanation import for_student
from grading.classroom.records.record import Record
from grading.teaching.feedback import lab_title
from grading.teaching.marker_listing import (
    INDEX,
    Listing,
    folders_of,
    read_listing,
    sheets_in_folder,
    students_on,
    write_html,
)
from grading.teaching.pages import render
from labkit.notebook.course.document import DocumentFigure
from labkit.notebook.course.markdown_blocks import blocks_in

RUBRIC = "rubric.html"


def write_pages(
    settings: Settings, lab: str, records: Sequence[Record], names: Mapping[str, str], rubric: str = ""
) -> None:
    """Write each marker's page with the latest submissions, and the `rubric`, which is Markdown.

    `lab` is an id such as "24". Each record is the result of grading one submission automatically. `names`
    maps student ids to display names. If `rubric` is "", no rubric page is written.
    """
    # The students on each mark sheet: {Path("lab24-Ann/24-design-Ann.csv"): {"ada": "Ada Okafor"}}
    listing = read_listing(settings, lab, records)
    title = lab_title(records[0]["assignment"]) if records else f"Lab {lab}"
    items = {item.id: item for item in settings.items(lab)}

    def write_work_page(path: Path, sheets: Listing, *, is_index: bool) -> None:
        """Show the work of the students on `sheets`. `is_index` is true for a folder's index.html."""
        students = students_on(sheets)
        sheet_links = []
        for sheet_path in sheets:
            link = (settings.marks_folder / sheet_path).relative_to(path.parent)
            sheet_links.append((link, items[item_of(sheet_path)]))
        page = render(
            "marking.html",
            title=title,
            sheets=sheet_links,
            records=[_for_marker(record) for record in records if record["student"] in students],
            names=names,
            blocks_of=blocks_of,  # the template calls it to lay out a design document
            has_rubric=is_index and bool(rubric),
            is_index=is_index,
        )
        write_html(path, page)

    for folder in folders_of(settings, lab):
        write_work_page(folder / INDEX, sheets_in_folder(listing, folder), is_index=True)
        if rubric:
            _write_rubric(folder, title, rubric)

    # A mark sheet outside the markers' folders has no index.html, so it gets a page next to it.
    for sheet_path, students in listing.items():
        is_in_marker_folder = bool(lab_of_folder(sheet_path))
        if not is_in_marker_folder:
            page_path = (settings.marks_folder / sheet_path).with_suffix(PAGE_SUFFIX)
            write_work_page(page_path, {sheet_path: students}, is_index=False)


def _write_rubric(folder: Path, title: str, rubric: str) -> None:
    to_html = mistune.create_markdown(escape=True, plugins=["table"])
    without_heading = re.sub(r"\A# .*", "", rubric)
    body = to_html(without_heading)
    write_html(folder / RUBRIC, render("rubric.html", title=title, body=body))


def _for_marker(record: Record) -> Record:
    """Copy a record without the flags that could name other students.

    Keep the flags that the student sees, and the flags about marks. A flag about a mark starts with the
    item's title, as in "Lab 24 oral: ...".
    """
    item_prefixes = tuple(f"{item['title']}: " for item in record.get("items", {}).values())
    flags_about_marks = [flag for flag in record["flags"] if flag.startswith(item_prefixes)]
    shown = record.copy()
    shown["flags"] = [*for_student(record)["flags"], *flags_about_marks]
    return shown


# -- Laying out a design document ------------------------------------------------------------------

TABLE = re.compile(
    r"""
    ^(?=.*\|)(?=.*\w).++\n                      # the header:    | fault | result |
    (?=[ \t:|]*+-)(?=[ \t:-]*+\|)[ \t\r:|-]++$  # the rule:      |:------|--------|
    (?:\n(?=.*\|).++)*                          # the body rows: | crash | safe   |
    """,
    re.VERBOSE | re.MULTILINE,
)
"""Matches a Markdown table."""
ROW = re.compile(r"^[ \t]*\|?(.*\S|)", re.MULTILINE)
"""Captures a row without its leading pipe and its trailing whitespace."""
TABLE_CELL = re.compile(r"(?!$)((?:\\.|[^|])*)\|?")
"""Captures the text up to the next pipe that is not escaped."""

Content = list[str | DocumentFigure]
"""The text and figures of a passage or a table cell, in reading order."""


class Block(NamedTuple):
    """Running text, or else the rows of a table, with its header first."""

    content: Content
    rows: list[list[Content]]
    prompt: str = ""
    """The lab's text that the following blocks answer, as escaped HTML."""


class _WithoutLinks(mistune.HTMLRenderer):
    """Render only the text of links and images, because their targets are not in a marker's folder."""

    def link(self, text: str, url: str, title: str | None = None) -> str:
        return text

    def image(self, text: str, url: str, title: str | None = None) -> str:
        return text


def _prompt_html(prompt: str) -> str:
    return str(mistune.create_markdown(renderer=_WithoutLinks(escape=True), plugins=["table"])(prompt))


def blocks_of(record: Record) -> Iterator[Block]:
    """Yield the blocks of a record's document, in order.

    Tables and figures are drawn, and the rest stays as typed. The record's ``prose`` has the text of each
    Markdown cell. Its ``figures`` has the images in order, each with the number of its cell and its span in
    that cell's text.
    """
    prompts = dict(enumerate(record.get("prompts", ())))
    for cell_number, text in enumerate(record.get("prose", ())):
        if prompt := prompts.get(cell_number):
            yield Block(content=[], rows=[], prompt=_prompt_html(prompt))
        figures = [figure for figure in record.get("figures", ()) if figure["cell"] == cell_number]
        start = 0
        for match in _tables(text):
            yield Block(content=_content(text, figures, start, match.start()), rows=[])
            header, _rule, *body = _rows(text, figures, match.start(), match.end())
            yield Block(content=[], rows=[header, *body])
            start = match.end()
        yield Block(content=_content(text, figures, start, len(text)), rows=[])


def _tables(text: str) -> Iterator[re.Match[str]]:
    """Find the tables between the code blocks."""
    start = 0
    for block in blocks_in(text):
        if block.is_code:
            yield from TABLE.finditer(text, start, block.start)
            start = block.end
    yield from TABLE.finditer(text, start)


def _rows(text: str, figures: Sequence[DocumentFigure], start: int, end: int) -> Iterator[list[Content]]:
    """Yield the cells of each row of the table in ``text[start:end]``."""
    for row in ROW.finditer(text, start, end):
        cells = TABLE_CELL.finditer(text, *row.span(1))
        yield [_content(text, figures, *cell.span(1)) for cell in cells]


def _content(text: str, figures: Sequence[DocumentFigure], start: int, end: int) -> Content:
    """Split ``text[start:end]`` into its figures and the text between them."""
    parts: Content = []
    first = bisect_left(figures, start, key=lambda figure: figure["start"])
    last = bisect_left(figures, end, key=lambda figure: figure["start"])
    for figure in figures[first:last]:
        parts += [text[start : figure["start"]].strip("\n"), figure]
        start = figure["end"]
    parts.append(text[start:end].strip("\n"))
    return [part for part in parts if not isinstance(part, str) or part.strip()]
