"""A ``Cell`` of a table that compares replicas, and its notation in a terminal.

>>> cell = Cell("put x", tag="term 2", is_committed=True, is_changed=True)
>>> cell_text(cell, limit=20)
'[t2 put x]*'
>>> legend_for([cell])
'[committed], changed in this step*'
"""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.support.state.text import cut

LEGIBLE_WIDTH = 8
"""In a terminal, a log entry that would be cut below this width shows only its term."""


class Cell(NamedTuple):
    """One value, with its whole text in `detail`.

    The numbers in `tag` select its colour. A tag of two words, such as "term 3", is also displayed.
    `is_conflict` marks a value that violates an invariant.
    """

    text: str = ""
    tag: str = ""
    detail: str = ""
    is_committed: bool = False
    is_changed: bool = False
    is_conflict: bool = False

    @property
    def short_tag(self) -> str:
        """The tag as it is displayed: "t3" for "term 3", and nothing for a single word."""
        name, _, number = self.tag.rpartition(" ")
        return name[0] + number if name else ""


def cell_text(cell: Cell, limit: int) -> str:
    """Format a cell for a terminal, with the signs that ``legend_for`` explains."""
    if cell.short_tag and limit < LEGIBLE_WIDTH:
        text = cell.short_tag
    else:
        text = join_present(" ", cell.short_tag, cut(cell.text, limit))

    if cell.is_committed:
        text = f"[{text}]"
    if cell.is_conflict:
        text = f"!{text}"
    if cell.is_changed:
        text = f"{text}*"
    return text


def legend_for(cells: Sequence[Cell]) -> str:
    """Explain the signs that occur in the text of `cells`."""
    signs = []
    if any(cell.is_conflict for cell in cells):
        signs.append("!violates the rule")
    if any(cell.is_committed for cell in cells):
        signs.append("[committed]")
    if any(cell.is_changed for cell in cells):
        signs.append("changed in this step*")
    return ", ".join(signs)


def join_present(separator: str, *parts: str) -> str:
    """Join the parts that are not empty."""
    return separator.join(filter(None, parts))
