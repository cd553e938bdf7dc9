"""Colours, styles and HTML elements that the parts of the learner's home page share.

JupyterLab's Markdown viewer keeps only inline styles, without CSS variables. To suit both light and dark
themes, text inherits the theme's colour, and backgrounds are translucent.
"""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from labkit.notebook.study.overview import LabOverview, Overview

BLUE = "#1a6fd0"
GREEN = "#1f8048"
GREY = "rgba(128,128,128,0.22)"

MUTED_STYLE = "font-size:12px;opacity:0.8"
LEFT_AND_RIGHT_STYLE = (
    "display:flex;flex-wrap:wrap;align-items:center;justify-content:space-between;gap:4px 20px"
)
LINK_ROW_STYLE = "display:flex;flex-wrap:wrap;gap:2px 16px;font-size:13px"

DETAILED_LABS_MAX = 4
"""Up to this number of labs fit on the first screen with their summaries and notebooks."""


@dataclass(frozen=True)
class OverviewPage:
    """A learner's progress, and where it is displayed. The methods render elements that depend on both."""

    overview: Overview
    base: Path
    """The folder that links are relative to."""
    is_home_page: bool
    """Whether this is ``HOME.md``, as opposed to the output of ``progress()`` in a notebook."""

    @property
    def shows_lab_details(self) -> bool:
        """Whether the list of labs has room for their summaries and notebooks."""
        return len(self.overview.labs) <= DETAILED_LABS_MAX

    def heading(self, text: str, *, tag: str, style: str) -> str:
        if not self.is_home_page:
            tag = "div"  # a heading in an output would enter the notebook's table of contents
        return f'<{tag} style="{style};font-weight:600;line-height:1.3">{escape_text(text)}</{tag}>'

    def link(self, path: Path, html: str, *, fragment: str = "", style: str = "") -> str:
        relative = Path(os.path.relpath(path, self.base)).as_posix()
        url = quote(os.fsencode(relative)) + fragment
        return f'<a href="{url}" style="{style}">{html}</a>'

    def notebook_links(self, lab: LabOverview) -> str:
        """Render a link to each of the lab's notebooks, or nothing if it has only one."""
        links = []
        for path in lab.notebooks:
            questions = lab.questions_in(path)
            label = escape_text(lab.topic_of(path))
            is_solved = questions and not any(map(lab.progress.is_open, questions))
            if is_solved:
                label = f"✓ {label}"
            if path.name in self.overview.settings.optional:
                label += " (optional)"
            links.append(self.link(path, label))
        return div(*links, style=f"{LINK_ROW_STYLE};margin-top:4px") if len(links) > 1 else ""


def div(*children: str, style: str = "") -> str:
    """Wrap pieces of HTML in a ``<div>``. They are not escaped."""
    return f'<div style="{style}">{"".join(children)}</div>'


def escape_text(text: str) -> str:
    """Escape HTML, and the characters that JupyterLab interprets when it looks for formulas."""
    single_line = " ".join(text.split())
    return re.sub(r"""[&<>"'$\\`@~]""", lambda match: f"&#{ord(match[0])};", single_line)
