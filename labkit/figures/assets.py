"""The scripts, stylesheets and inline images that both HTML outputs and widgets embed."""

import base64
import re
from functools import cache
from pathlib import Path

from labkit.figures.theme import clean, on_dark

_HERE = Path(__file__).parent
DIAGRAM_SCRIPTS = ("core", "scene", "paint", "signs", "labels", "steps", "spacetime", "pointer")
TOUR_SCRIPTS = ("core", "guide", "panel", "tour")
TOUR_STYLES = ("replicas", "guide")
NO_MATH = "mathjax_ignore tex2jax_ignore"
"""The classes that keep Jupyter from typesetting the text between two dollar signs as a formula."""


@cache
def module(scripts: tuple[str, ...]) -> str:
    """Concatenate the named files from js/ into one JavaScript module. The files share one scope."""
    return "\n".join((_HERE / "js" / f"{name}.js").read_text(encoding="utf-8") for name in scripts)


@cache
def stylesheet(name: str = "figures") -> str:
    """Return the named stylesheet. By default, return the stylesheet shared by all views."""
    css = (_HERE / f"{name}.css").read_text(encoding="utf-8")
    return stylesheet("base") + css if name == "figures" else css


def all_stylesheets() -> str:
    """Return the stylesheets of all views, with the shared one first."""
    others = sorted({path.stem for path in _HERE.glob("*.css")} - {"base", "figures"})
    return stylesheet() + "".join(map(stylesheet, others))


def image(svg: str, alt: str) -> str:
    """Return an ``<img>`` element that embeds `svg` as a data URL."""
    data = base64.b64encode(svg.encode()).decode()
    return f'<img alt="{clean(alt)}" src="data:image/svg+xml;base64,{data}">'


def themed_image(svg: str, alt: str) -> str:
    """Return an ``<img>`` element of `svg` that follows the theme of the ``.lk`` element around it."""
    return image(themed(svg), alt).replace("<img", '<img class="lk-picture"', 1)


def themed(svg: str) -> str:
    """Add the dark theme's colours to `svg`. An image uses them if its ``color-scheme`` is dark."""
    # Each attribute such as fill="#1A2B3C" gets a CSS rule that overrides it.
    used_colours = sorted(set(re.findall(r' (fill|stroke)="(#[0-9A-F]{6})"', svg)))
    rules = "".join(f'[{name}="{colour}"]{{{name}:{on_dark(colour)}}}' for name, colour in used_colours)
    return f"{svg.removesuffix('</svg>')}<style>@media (prefers-color-scheme:dark){{{rules}}}</style></svg>"
