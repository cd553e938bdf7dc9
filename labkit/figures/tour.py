"""A tour as a figure: it steps through snapshots of the panel, without a kernel."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit.figures.assets import TOUR_SCRIPTS, TOUR_STYLES
from labkit.figures.display import Figure
from labkit.figures.ring import ring


class Slides(Figure):
    """The `snapshots` of a tour's panel, one before the first step and one after each step."""

    scripts = TOUR_SCRIPTS
    styles = TOUR_STYLES

    def __init__(self, snapshots: Sequence[dict[str, Any]], narration: str) -> None:
        self._snapshots, self._narration = snapshots, narration

    def svg(self) -> str:
        return ring(self._snapshots[0])

    def text(self) -> str:
        return self._narration

    def data(self) -> dict[str, Any]:
        return {"snapshots": self._snapshots}
