"""The ``Figure`` base class, which renders to a MIME bundle of interactive HTML, static SVG and text.

The HTML output contains the static image and a script that replaces it with the interactive view. It needs no
kernel, widget state or network, so it works in a saved notebook and in an exported page. If scripts are
blocked, the image remains.
"""

import hashlib
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar

from labkit.figures.assets import NO_MATH
from labkit.figures.assets import image as image
from labkit.figures.assets import module as module
from labkit.figures.assets import stylesheet as stylesheet

PAGE = '<!doctype html>\n<html lang="en"><meta charset="utf-8"><title>labkit</title>\n<body>\n{}\n'


class Figure:
    """Base class of figures. Subclasses implement ``svg`` and ``text``, and may override ``alt``.

    An interactive figure also implements ``data``, and lists the js/ files that it needs in ``scripts``.
    """

    scripts: ClassVar[tuple[str, ...]] = ()
    styles: ClassVar[tuple[str, ...]] = ()
    """The stylesheets that the interactive view needs, besides the shared one."""
    nothing = ""
    """The reason why there is nothing to draw. If set, this message is shown instead of the figure."""

    def svg(self) -> str:
        """Return the static image as self-contained SVG."""
        raise NotImplementedError

    def text(self) -> str:
        """Return a plain-text version of the figure."""
        raise NotImplementedError

    def alt(self) -> str:
        """Return the image's alt text: by default, the first line of ``text()``."""
        return self.text().partition("\n")[0]

    def data(self) -> dict[str, Any]:
        """Return the JSON-serializable data for the interactive view."""
        raise NotImplementedError

    def still(self) -> str:
        """Return the HTML that is shown without scripts: by default, the static image."""
        return image(self.svg(), self.alt())

    def html(self) -> str:
        """Return HTML with the static image and a script that replaces the image with an interactive view."""
        return embedded(self.scripts, self.data(), self.still(), self.styles)

    def save(self, path: str | Path) -> Path:
        """Save the figure as an SVG image, or as an interactive page if `path` ends in .html."""
        target = Path(path)
        page = PAGE.format(self.html()) if target.suffix == ".html" else self.svg()
        target.write_text(page, encoding="utf-8")
        return target

    def widget(self) -> Any:
        """Return the figure as a widget. This requires anywidget.

        The widget's ``chosen`` attribute tracks the user's selection.
        """
        from labkit.figures.live import linked

        return linked(self)

    def __str__(self) -> str:
        return self.nothing or self.text()

    __repr__ = __str__

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        if self.nothing:
            return {"text/plain": self.nothing}
        # JupyterLab shrinks an image in HTML to fit the page, but cuts off a bare SVG output.
        view = self.html() if self.scripts else self.still()
        return {"text/html": view, "image/svg+xml": self.svg(), "text/plain": self.text()}


def nothing_yet(source: Any) -> str:
    """Return a placeholder message if an unwritten exercise stopped the run, otherwise ""."""
    if exercise := getattr(source, "unwritten", ""):  # `source` is the history of a stopped run
        return f"Nothing to draw yet: exercise {exercise} is not written."
    violation: Any = getattr(source, "violation", None)
    if not getattr(violation, "is_unwritten", False):
        return ""
    subject = f"exercise {violation.exercise}" if violation.exercise else "an exercise"
    return f"Nothing to draw yet: {subject} is not written."


def embedded(
    scripts: tuple[str, ...], data: Mapping[str, Any], still: str, styles: tuple[str, ...] = ()
) -> str:
    """Return deterministic HTML that shows `still`, or the interactive view of `data` if scripts run."""
    figure_id = hashlib.sha256(script_text(data).encode()).hexdigest()[:12]
    css = stylesheet() + "".join(map(stylesheet, styles))
    arguments = f"{script_text(figure_id)}, {script_text(data)}, {script_text(css)}"
    return (
        f'<div class="lk-figure {NO_MATH}" data-lk="{figure_id}">{still}</div>\n'
        f'<script type="module">\n{module(scripts)}\nmount({arguments}, render);\n</script>'
    )


def script_text(value: Any) -> str:
    """Serialize `value`, which may hold user text, as JSON that is safe inside a ``<script>`` element."""
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=True, default=str)
    return text.replace("<", "\\u003c").replace(">", "\\u003e").replace("&", "\\u0026")
