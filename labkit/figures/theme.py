"""The theme that all figures share: colours, dash patterns and text helpers.

Colour identifies the node, and depends only on its name. The hues are based on Okabe-Ito, darkened so that a
line has a contrast of 3:1 on paper and on a fault band. Red is reserved for violations. Message types and
commit status are shown by dashes, shapes and text, so readers can recognize them without colour.

In a short run's diagram, a message is dashed only while it is in flight. A tinted line marks a leader.
"""

import hashlib
import html
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple

NODE_COLOURS = ("#CF7301", "#388FD2", "#079F65", "#2549B8", "#862F73", "#3F5F01", "#9A54FF", "#B87E3F")
"""Eight colours for nodes that colour-blind readers can distinguish."""
CLIENT_COLOUR = "#6B6B6B"
"""The grey of all clients."""
VIOLATION = "#C8102E"
"""The red that is reserved for invariant violations."""
INK = "#222222"
"""The colour of text and lines."""
FAINT = "#8A8A8A"
"""The grey of minor details."""
SOFT = "#57606A"
"""The grey of secondary text."""
CHANGED = "#FFF0C7"
SUCCEEDED = "#E1F5EF"
WRONG = "#FDE7E5"
"""The backgrounds of a changed value, a successful request and a wrong state."""
PAPER = "#FFFFFF"
"""The colour of the background."""
BAND = "#E4E4E4"
"""The colour of a fault band, which shades the interval of a fault."""
WASH = "#EEF2F6"
"""The background of a partition in a space-time diagram."""
HIGHLIGHT = "#CFE6F7"
"""The background of the current step in a space-time diagram."""
TIMER_BAR = "#D9B25F"
"""The colour of a running timer in a message diagram."""
TINT = 0.22
"""The opacity of a node's colour behind its line while it leads."""
DIM = 0.45
"""The opacity of de-emphasized elements."""
DASHES = ("", "7 3", "2 3", "9 3 2 3", "14 4", "2 2 2 2 8 2", "4 4", "5 2 5 6")
"""The dash patterns of message types."""
CHARACTER_WIDTH = 6.5
"""The approximate width of a label's character, in pixels."""

# Control characters other than tabs and line breaks, lone surrogates, and two noncharacters.
_UNPRINTABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f\ud800-\udfff\ufffe\uffff]")
_PALETTE = (*NODE_COLOURS, "#007C89", "#C2569B", "#50688C", "#7A4A21")
_COLOURS_OF_UNNUMBERED = ("#8A8A00", *_PALETTE[len(NODE_COLOURS) :])
# With these salts, few of the names that occur together in a lab have the same hash.
_NODE_SALT = 182
_MESSAGE_SALT = 3634
_ON_DARK = {
    SOFT: "#A9B3BE",
    CHANGED: "#54410F",
    SUCCEEDED: "#12312B",
    WRONG: "#3F1C1B",
    PAPER: "#14171B",
    INK: "#E9EDF1",
    VIOLATION: "#FF8D85",
    BAND: "#30363D",
    WASH: "#252C34",
    HIGHLIGHT: "#16304A",
}
"""The dark theme's colours, as in base.css."""


def node_colour(name: str) -> str:
    """Return a node's colour, which depends only on its name.

    n1 to n8 have the NODE_COLOURS, and clients (c1, c2, ...) are grey. Other numbered nodes, such as s1 and
    s2, have consecutive colours. A name without a number never has the colour of n1 to n7.
    """
    prefix = _family(name)
    is_unnumbered = prefix == name
    if is_unnumbered:
        return _COLOURS_OF_UNNUMBERED[_hash(name, _NODE_SALT) % len(_COLOURS_OF_UNNUMBERED)]
    if prefix == "c":
        return CLIENT_COLOUR
    first = 0 if prefix == "n" else _hash(prefix, _NODE_SALT)
    number = int(name.removeprefix(prefix)[-9:])  # int() rejects a very long string of digits
    return _PALETTE[(first + number - 1) % len(_PALETTE)]


def node_colours(nodes: Sequence[str]) -> list[str]:
    """Return the colour of each node in a figure. Clients (c1, c2, ...) are grey.

    Each node has its ``node_colour``, unless two would clash. Nodes with the same prefix are a *family*, and
    the larger family keeps its colours: among s1, s2 and r1, it is r1 that takes a free colour, if any.
    """
    colours = {name: node_colour(name) for name in nodes}
    free = [colour for colour in (*_PALETTE, _COLOURS_OF_UNNUMBERED[0]) if colour not in colours.values()]
    family_sizes = Counter(map(_family, colours))
    taken = set()
    by_priority = sorted(colours, key=lambda name: (-family_sizes[_family(name)], len(name), name))
    for name in by_priority:
        if colours[name] in taken and free:
            colours[name] = free.pop(0)
        elif colours[name] != CLIENT_COLOUR:
            taken.add(colours[name])
    return [colours[name] for name in nodes]


def _family(name: str) -> str:
    """Return a node's name without its number."""
    return name.rstrip("0123456789")


def on_dark(colour: str) -> str:
    """Return the dark theme's version of a colour. Like js/core.js, it mixes a node's colour with white."""
    lighter = (round(0.75 * channel + 0.25 * 255) for channel in bytes.fromhex(colour[1:]))
    return _ON_DARK.get(colour) or f"#{bytes(lighter).hex().upper()}"


class MessageLine(NamedTuple):
    """How a message type is drawn: its dash pattern, and whether its arrowhead is hollow."""

    dashes: str
    is_hollow: bool


def message_lines(types: Iterable[str]) -> dict[str, MessageLine]:
    """Derive each message type's line from its name. "XReply" has the dashes of "X", and a hollow head.

    If two requests in one figure would get the same dashes, the later name takes the next free pattern.
    """
    requests = {name: name.removesuffix("Reply") or "Request" for name in types}
    patterns: dict[str, str] = {}
    for request in sorted(set(requests.values())):
        first = _hash(request, _MESSAGE_SALT) % len(DASHES)
        free = [dashes for dashes in DASHES[first:] + DASHES[:first] if dashes not in patterns.values()]
        patterns[request] = free[0] if free else DASHES[first]
    return {
        name: MessageLine(patterns[request], is_hollow=name != request) for name, request in requests.items()
    }


def _hash(name: str, salt: int) -> int:
    return hashlib.sha256(f"{salt}{name}".encode(errors="replace")).digest()[0]


def assign_label_rows(labels: Iterable[tuple[float, str]]) -> list[int]:
    """Assign a row to each (x in pixels, text) label so that no labels overlap."""
    row_ends: dict[int, float] = {}  # the x coordinate from which each row is free
    rows = []
    for start, text in labels:
        row = 0
        while row in row_ends and row_ends[row] > start:
            row += 1
        row_ends[row] = start + CHARACTER_WIDTH * len(text) + 6
        rows.append(row)
    return rows


def clean(text: object) -> str:
    """Escape text for use in HTML or SVG content or a quoted attribute, replacing unprintable characters."""
    return html.escape(_UNPRINTABLE.sub("\ufffd", str(text)), quote=True)


def clip(text: str, limit: int) -> str:
    """Collapse `text` to one line, and truncate it to `limit` characters with an ellipsis."""
    text = " ".join(text.split())
    return text if len(text) <= limit else text[: max(0, limit - 1)] + "…"
