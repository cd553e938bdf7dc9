"""HTML as a tree of tuples, which can be sent to a widget as JSON, or converted to markup.

>>> markup(element("p", "1 < 2", kind="note"))
'<p class="note">1 &lt; 2</p>'
"""

from html import escape
from typing import NamedTuple

from labkit.figures.theme import clean


class Element(NamedTuple):
    """An HTML element. Its attribute values and its strings are plain text."""

    name: str
    attributes: dict[str, str]
    children: tuple[Element | str, ...]


def element(name: str, *children: Element | str, kind: str = "", **attributes: str) -> Element:
    """Return an element whose class is `kind`. Empty attributes are left out."""
    attributes["class"] = kind
    return Element(name, {key: value for key, value in attributes.items() if value}, children)


def markup(part: Element | str) -> str:
    """Return the HTML of an element or a text."""
    if isinstance(part, str):
        return clean(part)
    tag, attributes, children = part  # a list, if it was read from JSON
    opening = tag + "".join(f' {name}="{clean(value)}"' for name, value in attributes.items())
    return f"<{opening}>{''.join(map(markup, children))}</{tag}>"


def folded(summary: str, html: str, *, is_open: bool = False) -> str:
    """Return `html` folded under the text `summary`."""
    state = " open" if is_open else ""
    return f'<details class="lk-fold"{state}><summary>{escape(summary)}</summary>{html}</details>'
