"""Move the kit's scripts and styles out of the outputs, into files that all pages share.

In a notebook, each figure carries its own copy of about 70 kB of JavaScript and CSS.
"""

import json
import re
from pathlib import Path
from typing import Any

from labkit.figures import listing
from labkit.figures.assets import module, stylesheet
from labkit.figures.diagrams.history import HistoryFigure
from labkit.figures.diagrams.spacetime import SpaceTime
from labkit.figures.display import script_text
from labkit.figures.tour import Slides

VIEWS = {"spacetime": SpaceTime.scripts, "history": HistoryFigure.scripts, "tour": Slides.scripts}
"""The figures that are interactive without a kernel, and the files in labkit/figures/js that they need."""
PYGMENTS_STYLE = re.compile(r"<style>pre \{ line-height.*?</style>", re.DOTALL)
"""IPython's colours for a listing. The website's theme has its own."""
MOUNT = """\
(() => {{
"use strict";
{code}
const mountAll = () => {{
  for (const figure of document.querySelectorAll('script[data-lk-view="{view}"]')) {{
    const [name, data] = JSON.parse(figure.textContent);
    mount(name, data, "", render);
  }}
}};
if (document.readyState === "loading") document.addEventListener("DOMContentLoaded", mountAll);
else mountAll();
}})();
"""
"""A classic script, because browsers do not load modules into a page that is opened as a file."""


def assets(folder: Path) -> list[str]:
    """Write the CSS and JavaScript that the outputs need to `folder`, and return the files' names."""
    styles = [
        stylesheet(),
        stylesheet("replicas"),
        stylesheet("guide"),
        listing.STYLE.removeprefix("<style>").removesuffix("</style>"),
        Path(__file__).with_name("outputs.css").read_text(encoding="utf-8"),
    ]
    scripts = [MOUNT.format(code=module(files), view=view) for view, files in VIEWS.items()]
    texts = {"outputs.css": "\n".join(styles), "outputs.js": "\n".join(scripts)}
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in texts.items():
        (folder / name).write_text(text, encoding="utf-8")
    return list(texts)


def without_assets(html: str) -> str:
    """Remove what ``assets`` provides from an HTML output. A figure's script becomes a JSON element."""
    for view, files in VIEWS.items():
        start = f'<script type="module">\n{module(files)}\nmount('
        html = html.replace(start, f'<script type="application/json" data-lk-view="{view}">[')
    for css in (stylesheet(), stylesheet() + "".join(map(stylesheet, Slides.styles))):
        html = html.replace(f", {script_text(css)}, render);\n</script>", "]</script>")
    html = html.replace(" Your guess: none yet.", "")  # in a tour's narration
    html = html.replace(f"<style>{stylesheet('replicas')}</style>", "").replace(listing.STYLE, "")
    return PYGMENTS_STYLE.sub("", html)


def diagram_data(html: str) -> list[dict[str, Any]]:
    """Return the ``SpaceTime.data()`` of each space-time diagram in a result of ``without_assets``."""
    return [json.loads(text)[1] for text in re.findall(r'data-lk-view="spacetime">([^<]*)', html)]
