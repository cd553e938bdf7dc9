"""Read the text and figures that a marker gets. ``hand_in()`` and the grader share this, so they agree.

A *marker* is the person who grades a student's written work, such as a design document. The marker sees only
the pictures that are stored in the notebook, as attachments of a cell or as data URLs.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple, TypedDict
from urllib.parse import unquote

from labkit.notebook.course.cells import Cell
from labkit.notebook.course.links import without_links
from labkit.notebook.course.pictures import WRONG_FORMAT, decode_picture

PROSE_CHARS_MAX = 100_000
FIGURES_MAX = 50
FIGURES_BYTES_MAX = 5_000_000
NAME_CHARS_MAX = 100

ATTACHMENT = "attachment:"
DATA_URL = re.compile(
    r"data:[\w/.+;=-]{0,80};base64,"
    r"([a-z0-9+/=%\r\n]++(?=[)\"'>])"  # the data may span lines if a bracket or a quote ends it
    r"|[a-z0-9+/=%]+)",
    re.IGNORECASE,
)
CODE_BLOCK = r"""
    ^[ \t]*+(?:(?:[-+*]|\d++[.)])[ \t]++)?  # a block may begin a list item
    (?P<fence>`{3,}+(?![^\n]*`)|~{3,}+)     # the opening fence
    (?s:.*?)
    (?:^[ \t]*+(?P=fence)|\Z)               # the closing fence, or the end of the text
"""
IMAGE = re.compile(
    CODE_BLOCK
    + r"""
    | (?<!`)(?P<ticks>`++).{1,1000}?(?P=ticks)  # inline code
    | <!--(?s:.{0,2000}?)-->                    # an HTML comment
    | \\.                                       # an escaped character

    # A Markdown image: ![alt](target), ![alt][label] or ![alt]
    | !\[(?P<alt>(?:\\.|[^\\\[\]]|\[[^\[\]]*+\])*)\]
      (?: \((?P<target>(?:[^()]|\([^()]*+\))*)\) | \[(?P<label>[^\[\]]*+)\] )?

    # An HTML image: <img src="..."> or <svg>
    | <img\s(?:(?:"[^"]*+"|'[^']*+'|[^<>"'])*?\s)?  # a quoted attribute may contain < or >
      src\s*=\s*(?P<src>"[^"]*+"|'[^']*+'|[^\s<>]++)[^<>]*+>?
    | (?P<svg><svg\b[^<>]*+>)
    """,
    re.VERBOSE | re.MULTILINE | re.IGNORECASE,
)
"""Matches an image. It also consumes code, comments and escapes, so that markup inside them is skipped."""
LINK_DEFINITION = re.compile(r"^ {0,3}\[([^\[\]]+)\]:\s*(\S.{0,500})", re.MULTILINE)
"""Matches ``[label]: target``."""
LINK_TITLE = re.compile(r"""\s(?:"[^"]*"|'[^']*')$""")
"""Matches the quoted title that may follow a link's target."""


class Figure(TypedDict):
    """A picture whose markup is ``prose[cell][start:end]``. It has either a data `url` or a `problem`."""

    cell: int
    start: int
    end: int
    name: str
    url: str
    problem: str


class _Reference(NamedTuple):
    """The markup of an image: its offsets in the cell's text, its URL and its alternative text."""

    start: int
    end: int
    target: str
    description: str


class Document:
    """The text of a student's own Markdown and raw `cells`, and their figures, within the size limits."""

    def __init__(self, cells: Iterable[Cell]) -> None:
        self.prose: list[str] = []
        self.figures: list[Figure] = []
        self._chars_left = PROSE_CHARS_MAX  # negative once the text has been cut
        self._bytes_left = FIGURES_BYTES_MAX
        for cell in cells:
            if without_links(cell.source) and self._chars_left >= 0:
                self._add(cell)

    def warnings(self) -> Iterator[str]:
        """Yield a warning for the student about each part that the marker will not see."""
        for figure in self.figures:
            if figure["problem"]:
                yield (
                    f"Your marker will not see the picture {figure['name']!r}: {figure['problem']}. "
                    "Paste a small PNG or JPEG into the Markdown cell instead."
                )
        if self._chars_left < 0:
            yield f"Your marker will see only {PROSE_CHARS_MAX:,} characters of your text. Shorten it."

    def _add(self, cell: Cell) -> None:
        text, attachments = _with_data_urls_attached(cell)
        shown = text[: self._chars_left]
        if cell.cell_type == "markdown":
            for reference in _references(shown):
                self.figures.append(self._figure(reference, attachments))
        self._chars_left -= len(text)
        if self._chars_left < 0:
            shown += "\n[The rest is too long to show. Open the notebook.]"
        self.prose.append(shown)

    def _figure(self, reference: _Reference, attachments: Mapping[str, str]) -> Figure:
        name = reference.target.removeprefix(ATTACHMENT)[:NAME_CHARS_MAX]
        is_in_cell = reference.target.startswith((ATTACHMENT, "data:"))
        if is_in_cell and reference.description:
            name = reference.description
        figure = Figure(
            cell=len(self.prose), start=reference.start, end=reference.end, name=name, url="", problem=""
        )
        try:
            figure["url"] = self._url(reference.target, attachments)
        except ValueError as error:
            figure["problem"] = str(error)
        return figure

    def _url(self, target: str, attachments: Mapping[str, str]) -> str:
        """Return a picture's data URL, and count its size. Raises ValueError if it cannot be shown."""
        if target.startswith("data:"):
            raise ValueError(WRONG_FORMAT)
        if not target.startswith(ATTACHMENT):
            raise ValueError("it is a link to a file or a web address, and is not stored in the notebook")
        name = target.removeprefix(ATTACHMENT)
        encoded = attachments.get(name, attachments.get(unquote(name)))
        if encoded is None:
            raise ValueError("its cell has no such attachment")
        if len(self.figures) >= FIGURES_MAX:
            raise ValueError(f"there are more than {FIGURES_MAX} pictures")
        picture = decode_picture(encoded)
        if len(picture.data) > self._bytes_left:
            raise ValueError(f"the pictures together exceed the limit of {FIGURES_BYTES_MAX:,} bytes")
        self._bytes_left -= len(picture.data)
        return picture.url


def _with_data_urls_attached(cell: Cell) -> tuple[str, dict[str, str]]:
    """Return a cell's text and attachments. Data URLs become attachments, so they do not count as text."""
    attachments = dict(cell.attachments)

    def attach(match: re.Match[str]) -> str:
        name = f"data-url-{len(attachments) + 1}"
        attachments[name] = unquote(match[1])
        return ATTACHMENT + name

    return DATA_URL.sub(attach, without_links(cell.source)), attachments


def _references(text: str) -> Iterator[_Reference]:
    """Yield the images in Markdown text, including those in HTML tags."""
    definitions = {label.casefold(): target for label, target in LINK_DEFINITION.findall(text)}
    for match in IMAGE.finditer(text):
        if match["svg"]:
            yield _Reference(*match.span(), "data:image/svg+xml", "<svg>")
        elif match["src"]:
            yield _Reference(*match.span(), match["src"].strip("\"'"), "")
        elif match["alt"] is not None:
            label = match["label"] or match["alt"]
            if link := match["target"] or definitions.get(label.casefold()):
                target = LINK_TITLE.sub("", link.strip()).strip("<> ")
                yield _Reference(*match.span(), target, match["alt"])
