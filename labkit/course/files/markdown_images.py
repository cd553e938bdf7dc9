"""Find the images in a student's Markdown, and render it as HTML that is safe to show.

>>> images_in("See ![the log](log.png), but not `![this](code.png)`.")
[MarkdownImage(target='log.png', description='the log')]
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from html import escape
from html.parser import HTMLParser
from typing import Any, NamedTuple


class MarkdownImage(NamedTuple):
    """An image's URL and its alternative text."""

    target: str
    description: str


def images_in(text: str) -> list[MarkdownImage]:
    """Return the images in Markdown text, including those in HTML tags."""
    images = []

    def note(image: MarkdownImage) -> str:
        images.append(image)
        return ""

    as_html(text, note)
    return images


def as_html(text: str, draw: Callable[[MarkdownImage], str]) -> str:
    """Render `text`, with the HTML from `draw` for each image. Links and the student's HTML stay as typed."""
    from markdown_it import MarkdownIt  # only projects need it

    def image(_: Any, tokens: Sequence[Any], index: int, *__: Any) -> str:
        return draw(MarkdownImage(tokens[index].attrs["src"], tokens[index].content))

    def html(_: Any, tokens: Sequence[Any], index: int, *__: Any) -> str:
        typed = escape(tokens[index].content)
        images = "".join(map(draw, _ImageTags(tokens[index].content).images))
        return f"<pre>{typed}</pre>{images}" if tokens[index].block else images or typed

    parser: Any = MarkdownIt("commonmark", {"breaks": True}).enable("table").disable(["link", "autolink"])
    parser.validateLink = lambda _: True  # no URL reaches the page, so `draw` may see each one as typed
    parser.normalizeLink = str
    for token_type, render in {"image": image, "html_inline": html, "html_block": html}.items():
        parser.add_render_rule(token_type, render)
    return str(parser.render(text))


class _ImageTags(HTMLParser):
    """The images in a piece of HTML."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.images: list[MarkdownImage] = []
        with suppress(AssertionError):  # some versions of Python raise it for a malformed "<![..."
            self.feed(html)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag == "img" and (source := dict(attrs).get("src")):
            self.images.append(MarkdownImage(source, description=""))
        elif tag == "svg":  # inline SVG has no URL, so the target only names its format
            self.images.append(MarkdownImage("data:image/svg+xml", description="<svg>"))
