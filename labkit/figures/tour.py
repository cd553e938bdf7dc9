"""A tour without a kernel: slides that step through snapshots of the panel, and a static transcript."""

from collections.abc import Sequence
from typing import Any

from labkit.figures.assets import NO_MATH, TOUR_SCRIPTS, TOUR_STYLES, image
from labkit.figures.display import Figure
from labkit.figures.guide import Guide
from labkit.figures.html_tree import markup
from labkit.figures.ring import ClusterFigure
from labkit.figures.theme import clean


class Slides(Figure):
    """The `snapshots` of a tour's panel, one before the first step and one after each step."""

    scripts = TOUR_SCRIPTS
    styles = TOUR_STYLES

    def __init__(
        self, snapshots: Sequence[dict[str, Any]], narration: str, guide: Guide | None = None
    ) -> None:
        self._guide = guide
        self._snapshots = snapshots
        self._narration = narration

    def svg(self) -> str:
        return self._transcript().svg()

    def still(self) -> str:
        return self._transcript().still()

    def _transcript(self) -> Transcript:
        return Transcript(self._snapshots[-1], self._narration, self._snapshots, self._guide)

    def text(self) -> str:
        return self._narration

    def data(self) -> dict[str, Any]:
        return {"snapshots": self._snapshots}


class Transcript(ClusterFigure):
    """A tour's `narration` so far, and the pictures of its `slides`, or else of the cluster's `state`."""

    def __init__(
        self,
        state: dict[str, Any],
        narration: str,
        slides: Sequence[dict[str, Any]] = (),
        guide: Guide | None = None,
    ) -> None:
        super().__init__(state)
        self._guide = guide
        self._narration = narration
        self._pictures = [slide.get("picture") for slide in slides[1:]]

    def text(self) -> str:
        return self._narration

    def svg(self) -> str:
        images = [svg for picture in self._pictures if picture for svg in picture["images"]]
        return images[-1] if images else super().svg()

    def still(self) -> str:
        if not any(self._pictures):
            return narration_html(self._narration) + super().still()
        if not self._guide:
            parts = [narration_html(self._narration)]
            for number, picture in enumerate(self._pictures, 1):
                parts.append(_step_html(f"Step {number}", [], picture))
            return "".join(parts)

        title = self._narration.partition("\n")[0]
        parts = [narration_html(f"{title}\n{self._guide.caveat}" if self._guide.has_caveat() else title)]
        for step, picture in zip(self._guide.steps, self._pictures, strict=False):
            parts.append(_step_html(step.title, [step.text, *step.notes], picture))
        return "".join(parts)


def _step_html(title: str, paragraphs: Sequence[str], picture: dict[str, Any] | None) -> str:
    parts = [narration_html("\n".join([title, *paragraphs]))]
    if picture:
        parts += [image(svg, f"The picture of {title}") for svg in picture["images"]]
        parts += [markup(picture["tables"] or ""), f"<p>{clean(picture['caption'])}</p>"]
    return "".join(parts)


def narration_html(narration: str) -> str:
    """Return a paragraph for each line of `narration`. The first line is the title."""
    title, *lines = map(clean, narration.split("\n"))
    paragraphs = "".join(f"<p>{line}</p>" for line in lines if line)
    return f'<div class="{NO_MATH}"><p><b>{title}</b></p>{paragraphs}</div>'
