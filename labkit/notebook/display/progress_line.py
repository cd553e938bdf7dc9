"""A line of progress in a notebook cell's output, which ``Ticker`` shows while a check runs.

Jupyter can clear only a cell's whole output. ``ProgressCell`` does that, so it suits a cell that has no other
output. ``ProgressLine`` suits any cell, but leaves an empty output behind. Neither is thread-safe.
"""

from __future__ import annotations

from typing import Any


class ProgressLine:
    """One line that is updated in place."""

    def __init__(self) -> None:
        self._handle: Any = None  # IPython's handle on the line, while that is displayed

    @property
    def is_visible(self) -> bool:
        return self._handle is not None

    def draw(self, text: str) -> None:
        from IPython.display import display

        if self.is_visible:
            self._handle.update({"text/plain": text}, raw=True)
        else:
            self._handle = display({"text/plain": text}, raw=True, display_id=True)

    def erase(self) -> None:
        if self.is_visible:
            self._handle.update({}, raw=True)


class ProgressCell(ProgressLine):
    """A line that has the cell to itself, and so can show partial results above it."""

    def __init__(self) -> None:
        super().__init__()
        self._has_results = False

    def replace_with(self, results: object) -> None:
        """Clear the cell, including the line, and display `results`."""
        from IPython.display import clear_output, display

        clear_output(wait=True)
        display(results)
        self._handle = None
        self._has_results = True

    def erase(self) -> None:
        from IPython.display import clear_output

        if self.is_visible or self._has_results:
            clear_output(wait=True)
