"""The theme that all figures share: colours, dash patterns and text helpers.

Colour identifies the node. The palette is based on Okabe-Ito. It omits yellow (hard to see on white) and
vermilion (too close to the red reserved for violations). It adds three colours that colour-blind readers can
distinguish. Message types and commit status are shown by dashes, shapes and text, so readers can recognize
them without colour.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterable, Sequence

NODE_COLOURS = ("#E69F00", "#56B4E9", "#009E73", "#0072B2", "#CC79A7", "#A0C060", "#C06000", "#A080FF")
"""Eight colours for nodes that colour-blind readers can distinguish."""
CLIENT_COLOUR = "#6B6B6B"
"""The grey of all clients."""
VIOLATION = "#C8102E"
"""The red that is reserved for invariant violations."""
INK, FAINT, PAPER, BAND = "#222222", "#8A8A8A", "#FFFFFF", "#E4E4E4"
"""The colours of text and lines, of grey details, of the background, and of fault bands."""
DIM = 0.45
"""The opacity of de-emphasized elements."""
DASHES = ("", "7 3", "2 3", "9 3 2 3", "12 4", "2 2 6 2", "4 4", "1 4")
"""Dash patterns, assigned to message types in order of first use. Patterns repeat if they run out."""

_UNPRINTABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f\ud800-\udfff\ufffe\uffff]")


def node_colours(nodes: Sequence[str]) -> list[str]:
    """Return each node's colour. Clients (names that start with "c" and a digit) are grey.

    If there are more servers than colours, all get the same colour, because reusing colours would be
    misleading.
    """
    servers = [name for name in nodes if not re.match(r"c\d", name)]
    colours = NODE_COLOURS if len(servers) <= len(NODE_COLOURS) else NODE_COLOURS[3:4] * len(servers)
    known = dict(zip(servers, colours, strict=False))
    return [known.get(name, CLIENT_COLOUR) for name in nodes]


def stacked(labels: Iterable[tuple[float, str]]) -> list[int]:
    """Assign a row to each (x in pixels, text) label so that no labels overlap."""
    ends: list[float] = []
    rows = []
    for start, text in labels:
        row = next((row for row, end in enumerate(ends) if end <= start), len(ends))
        ends[row : row + 1] = [start + 6.5 * len(text) + 6]
        rows.append(row)
    return rows


def clean(text: object) -> str:
    """Escape text for use in HTML or SVG content or a quoted attribute, replacing unprintable characters."""
    return html.escape(_UNPRINTABLE.sub("\ufffd", str(text)), quote=True)


def clip(text: str, limit: int) -> str:
    """Collapse `text` to one line, and truncate it to `limit` characters with an ellipsis."""
    text = " ".join(text.split())
    return text if len(text) <= limit else text[: max(0, limit - 1)] + "…"
