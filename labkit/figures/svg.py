"""SVG drawing primitives, which return markup as strings.

Attribute values and text are escaped here, so callers must not escape them. The exceptions are the `content`
of `tag` and the `parts` of `picture`, which must already be markup.

A primitive's `look` holds further SVG attributes, such as ``fill_opacity=0.5``.
"""

import math
import textwrap
from collections.abc import Iterable
from typing import Any

from labkit.figures.theme import INK, PAPER, clean

HALO: dict[str, Any] = {"stroke": PAPER, "stroke_width": 2.5, "paint_order": "stroke"}
"""A white outline that keeps text legible on top of lines."""


def tag(name: str, content: Iterable[str] | str = "", /, **attributes: Any) -> str:
    """Return an SVG or HTML element. Attributes are escaped, but `content` must already be markup.

    Underscores in attribute names become hyphens: ``stroke_width=2``.
    """
    opening = name
    for key, value in attributes.items():
        if value is not None and value != "":
            attribute_name = key.strip("_").replace("_", "-")
            opening += f' {attribute_name}="{_attribute(value)}"'
    inner = content if isinstance(content, str) else "".join(content)
    return f"<{opening}>{inner}</{name}>" if inner else f"<{opening}/>"


def picture(parts: Iterable[str], width: int, height: float, title: str, about: str) -> str:
    """Return a complete SVG document. Its white background keeps it legible on a page of any colour."""
    head = tag("title", clean(title)) + tag("desc", clean(about))
    size = {"viewBox": f"0 0 {width} {height}", "width": width, "height": height, "role": "img"}
    paper = tag("rect", width="100%", height="100%", fill=PAPER)
    look = {"xmlns": "http://www.w3.org/2000/svg", "font_family": "system-ui, sans-serif", **size}
    return tag("svg", [head, paper, *parts], **look)


def heading(title: str, width: int) -> str:
    """Draw the title of a picture in one or two lines, within the top 36 pixels."""
    margins = 16
    character_width = 8
    lines = textwrap.wrap(title, (width - margins) // character_width, max_lines=2, placeholder="…")
    top = 18 if len(lines) == 1 else 15
    look = {"font_weight": "bold", "font_size": 13}
    return "".join(text_at(8, top + 16 * row, text, anchor="", **look) for row, text in enumerate(lines))


def line(
    x1: float, y1: float, x2: float, y2: float, stroke: str = INK, width: float = 1.0, **look: Any
) -> str:
    """Draw a straight line."""
    return tag("line", x1=x1, y1=y1, x2=x2, y2=y2, stroke=stroke, stroke_width=width, **look)


def path(data: str, width: float = 1.8, *, fill: str = "none", stroke: str = INK, **look: Any) -> str:
    """Draw an SVG path. With a `width` of 0, only the fill is drawn."""
    return tag("path", d=data, fill=fill, stroke=stroke if width else None, stroke_width=width, **look)


def arrow_head(x1: float, y1: float, x2: float, y2: float, side_length: float = 8) -> str:
    """Return the path data of an arrowhead at (x2, y2), pointing away from (x1, y1)."""
    angle = math.atan2(y2 - y1, x2 - x1)
    spread = 0.4  # between the shaft and each side, in radians
    corners = [
        (x2 - side_length * math.cos(side_angle), y2 - side_length * math.sin(side_angle))
        for side_angle in (angle - spread, angle + spread)
    ]
    return f"M{x2:.1f} {y2:.1f}" + "".join(f"L{x:.1f} {y:.1f}" for x, y in corners) + "Z"


def cross(x: float, y: float, half: float, width: float = 1.8, *, stroke: str = INK) -> str:
    """Draw an X centred on (x, y), which marks a lost message or a cut link. `half` is half its size."""
    size = 2 * half
    strokes = f"l{size} {size}m0 -{size}l-{size} {size}"
    return path(f"M{x - half:.1f} {y - half:.1f}{strokes}", width, stroke=stroke)


def rect(x: float, y: float, width: float, height: float, fill: str, **look: Any) -> str:
    """Draw a rectangle, at least 2 pixels wide so that it is visible."""
    return tag("rect", x=x, y=y, width=max(2.0, width), height=height, fill=fill, **look)


def circle(x: float, y: float, radius: float, fill: str = INK, **look: Any) -> str:
    """Draw a circle, filled by default."""
    return tag("circle", cx=x, cy=y, r=radius, fill=fill, **look)


def text_at(x: float, y: float, text: object, anchor: str = "", **look: Any) -> str:
    """Draw one line of text at (x, y). The text is left-aligned unless `anchor` is "middle" or "end"."""
    attributes = {"fill": INK, "font_size": 11, "text_anchor": anchor, **look}
    return tag("text", clean(text), x=float(x), y=float(y), **attributes)


def _attribute(value: object) -> str:
    return f"{value:.1f}".removesuffix(".0") if isinstance(value, float) else clean(value)
