"""Extract the text and pictures of a student's written work, such as a design document, from notebook cells.

The grader shows the result to the *marker*, the person who grades that work. ``hand_in()`` uses the same
code to warn the student about anything that the marker will not see.

>>> document = Document([Cell("a1", "My design: ![log](log.png)", "markdown")])
>>> document.prose
['My design: ![log](log.png)']
>>> document.figures[0]["problem"]
'it is a link to a file or a web address, and is not stored in the notebook'

Only pictures that are stored in the notebook can be shown, as attachments of a cell or as data URLs.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import TypedDict
from urllib.parse import unquote

from labkit.course.files.cell_kinds import Cell
from labkit.course.files.links import without_links
from labkit.course.files.markdown_images import MarkdownImage, images_in
from labkit.course.files.pictures import WRONG_FORMAT, ImageFile, decode_picture

PROSE_CHARS_MAX = 100_000
FIGURES_MAX = 50
FIGURES_BYTES_MAX = 5_000_000
NAME_CHARS_MAX = 100

ATTACHMENT = "attachment:"
"""The prefix by which Jupyter refers to a picture that was pasted into a cell: ``attachment:image.png``."""
DATA_URL = re.compile(
    r"data:[\w/.+;=-]{0,80};base64,"
    r"([a-z0-9+/=%\r\n]++(?=[)\"'>])"  # the data may span lines if a bracket or a quote ends it
    r"|[a-z0-9+/=%]+)",
    re.IGNORECASE,
)
"""Matches a URL such as ``data:image/png;base64,iVBOR...``, and captures the data after the comma."""


class DocumentFigure(TypedDict):
    """A picture in ``document.prose[cell]``."""

    cell: int
    name: str
    url: str
    """The picture as a data URL, or "" if it cannot be shown."""
    problem: str
    """The reason why it cannot be shown, or ""."""


class Document:
    """The text of a student's own Markdown and raw `cells`, and their figures, within the size limits."""

    def __init__(self, cells: Iterable[Cell]) -> None:
        self.prose: list[str] = []
        """The text of each cell that is not empty."""
        self.figures: list[DocumentFigure] = []
        self._text_length = 0  # before truncation
        self._picture_bytes = 0

        for cell in cells:
            text = without_links(cell.source)  # the course's navigation links are not the student's text
            if text and not self._is_truncated:
                self._add_cell(cell, text)

    def warnings(self) -> Iterator[str]:
        """Yield a warning for the student about each part that the marker will not see."""
        for figure in self.figures:
            if figure["problem"]:
                yield (
                    f"Your marker will not see the picture {figure['name']!r}: {figure['problem']}. "
                    "Paste a small PNG or JPEG into the Markdown cell instead."
                )
        if self._is_truncated:
            yield f"Your marker will see only {PROSE_CHARS_MAX:,} characters of your text. Shorten it."

    @property
    def _is_truncated(self) -> bool:
        return self._text_length > PROSE_CHARS_MAX

    def _add_cell(self, cell: Cell, text: str) -> None:
        text, attachments = _data_urls_to_attachments(text, cell.attachments)
        visible_text = text[: PROSE_CHARS_MAX - self._text_length]
        self._text_length += len(text)

        if cell.cell_type == "markdown":
            for image in images_in(visible_text):
                self._add_figure(image, attachments, cell_index=len(self.prose))

        if self._is_truncated:
            visible_text += "\n[The rest is too long to show. Open the notebook.]"
        self.prose.append(visible_text)

    def _add_figure(self, image: MarkdownImage, attachments: Mapping[str, str], cell_index: int) -> None:
        name = _figure_name(image)
        figure = DocumentFigure(cell=cell_index, name=name, url="", problem="")
        try:
            encoded = _find_attachment(image.target, attachments)
            picture = self._decode_within_limits(encoded)
        except ValueError as error:
            figure["problem"] = str(error)
        else:
            figure["url"] = picture.url
            self._picture_bytes += len(picture.data)
        self.figures.append(figure)

    def _decode_within_limits(self, encoded: str) -> ImageFile:
        """Decode a picture. Raises ValueError if it is invalid, or if the document has no room for it."""
        if len(self.figures) >= FIGURES_MAX:
            raise ValueError(f"there are more than {FIGURES_MAX} pictures")
        picture = decode_picture(encoded)
        if self._picture_bytes + len(picture.data) > FIGURES_BYTES_MAX:
            raise ValueError(f"the pictures together exceed the limit of {FIGURES_BYTES_MAX:,} bytes")
        return picture


def _data_urls_to_attachments(text: str, existing: Iterable[tuple[str, str]]) -> tuple[str, dict[str, str]]:
    """Replace each Base64 data URL by a link to a new attachment, so that its data does not count as text.

    Return the new text, and the data of the `existing` and the new attachments by name.
    """
    attachments = dict(existing)

    def attach(match: re.Match[str]) -> str:
        name = f"data-url-{len(attachments) + 1}"
        attachments[name] = unquote(match[1])
        return ATTACHMENT + name

    new_text = DATA_URL.sub(attach, text)
    return new_text, attachments


def _find_attachment(target: str, attachments: Mapping[str, str]) -> str:
    """Return the Base64 data that an image's URL refers to. Raises ValueError if the cell lacks it."""
    if target.startswith("data:"):  # Base64 ones have become attachments, so this is text, such as SVG
        raise ValueError(WRONG_FORMAT)
    if not target.startswith(ATTACHMENT):
        raise ValueError("it is a link to a file or a web address, and is not stored in the notebook")
    name = target.removeprefix(ATTACHMENT)
    encoded = attachments.get(name, attachments.get(unquote(name)))
    if encoded is None:
        raise ValueError("its cell has no such attachment")
    return encoded


def _figure_name(image: MarkdownImage) -> str:
    """Name a stored picture by its alternative text if it has one, and any other picture by its URL."""
    is_stored_in_cell = image.target.startswith((ATTACHMENT, "data:"))
    if is_stored_in_cell and image.description:
        return image.description
    return image.target.removeprefix(ATTACHMENT)[:NAME_CHARS_MAX]
