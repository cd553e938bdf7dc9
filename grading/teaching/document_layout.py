"""Lay out a student's document for the marker: tables and figures are drawn, and the rest stays as typed."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from grading.classroom.record import Record
from labkit.notebook.course.document import CODE_BLOCK, Figure

TABLE = re.compile(
    CODE_BLOCK
    + r"""
    | ^(?P<table>
        (?=.*\|)(?=.*\w).++\n                       # the header
        (?=[ \t:|]*+-)(?=[ \t:-]*+\|)[ \t\r:|-]++$  # the rule below it
        (?:\n(?=.*\|).++)*
    )
    """,
    re.VERBOSE | re.MULTILINE,
)
ROW = re.compile(r"^[ \t]*\|?(.*\S|)", re.MULTILINE)
TABLE_CELL = re.compile(r"(?!$)((?:\\.|[^|])*)\|?")

Content = list[str | Figure]


class Block(NamedTuple):
    """Running text, or else the rows of a table, with its header first."""

    content: Content
    rows: list[list[Content]]


def blocks_of(record: Record) -> Iterator[Block]:
    """Yield the blocks of a record's document, in order."""
    for number, text in enumerate(record.get("prose", ())):
        figures = [figure for figure in record.get("figures", ()) if figure["cell"] == number]
        start = 0
        for found in TABLE.finditer(text):
            if found["table"]:
                yield Block(_content(text, figures, start, found.start()), [])
                header, _rule, *body = _rows(text, figures, *found.span())
                yield Block([], [header, *body])
                start = found.end()
        yield Block(_content(text, figures, start, len(text)), [])


def _rows(text: str, figures: Sequence[Figure], start: int, end: int) -> Iterator[list[Content]]:
    for row in ROW.finditer(text, start, end):
        cells = TABLE_CELL.finditer(text, *row.span(1))
        yield [_content(text, figures, *cell.span(1)) for cell in cells]


def _content(text: str, figures: Sequence[Figure], start: int, end: int) -> Content:
    """Split ``text[start:end]`` into its figures and the text between them."""
    parts: Content = []
    first, last = (bisect_left(figures, at, key=lambda figure: figure["start"]) for at in (start, end))
    for figure in figures[first:last]:
        parts += [text[start : figure["start"]].strip("\n"), figure]
        start = figure["end"]
    parts.append(text[start:end].strip("\n"))
    return [part for part in parts if not isinstance(part, str) or part.strip()]
