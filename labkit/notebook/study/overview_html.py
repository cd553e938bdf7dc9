"""Render a learner's progress as HTML, for the home page (``HOME.md``) and for ``progress()`` in a notebook.

From top to bottom, it has a title bar, a card with the next step, a timestamp, the list of labs, and notes on
the instructor's changes to the grading.
"""

from __future__ import annotations

import time
from pathlib import Path

from labkit.notebook.study.overview import Overview
from labkit.notebook.study.overview_card import next_step_card
from labkit.notebook.study.overview_elements import (
    LEFT_AND_RIGHT_STYLE,
    LINK_ROW_STYLE,
    MUTED_STYLE,
    OverviewPage,
    div,
    escape_text,
)
from labkit.notebook.study.overview_labs import lab_groups

DEFAULT_TITLE = "Distributed systems"
GUIDES = (
    ("Course map", "README.md", ""),
    ("Routes", "README.md", "#Routes"),
    ("Handing in", "README.md", "#Handing-in"),
    ("Troubleshooting", "README.md", "#Troubleshooting"),
    ("Glossary", "GLOSSARY.md", ""),
)
"""The links beside the title. Each has a label, a file in ``labs/`` and a URL fragment."""
PAGE_STYLE = "width:100%;max-width:980px;margin:0 auto;line-height:1.35;overflow-wrap:break-word"


def render_overview(overview: Overview, base: Path, *, is_home_page: bool) -> str:
    """Return the HTML, with links that are relative to the folder `base`.

    It has no blank line, because Markdown would end the HTML block there.
    """
    page = OverviewPage(overview, base, is_home_page)
    lines = [
        f'<div class="tex2jax_ignore mathjax_ignore" style="{PAGE_STYLE}">',
        _title_bar(page),
        next_step_card(page),
        _timestamp(page),
        *lab_groups(page),
        _grading_notes(overview),
        "</div>",
    ]
    return "\n".join(lines)


def _title_bar(page: OverviewPage) -> str:
    title = page.overview.settings.title or DEFAULT_TITLE
    heading = page.heading(title, tag="h1", style="margin:0;font-size:24px")
    return div(heading, _guide_links(page), style=LEFT_AND_RIGHT_STYLE)


def _guide_links(page: OverviewPage) -> str:
    course_root = page.overview.labs[0].lab.root
    links = []
    for label, file_name, fragment in GUIDES:
        path = course_root / "labs" / file_name
        if path.is_file():
            links.append(page.link(path, label, fragment=fragment))
    return div(*links, style=LINK_ROW_STYLE)


def _timestamp(page: OverviewPage) -> str:
    now = time.strftime("%d %b %Y, %H:%M %Z")
    action = "run this cell again"
    if page.is_home_page:
        action = "choose <b>File &gt; Reload Markdown File from Disk</b>"
    return div(f"Progress as of {now}. To see newer checks, {action}.", style=MUTED_STYLE)


def _grading_notes(overview: Overview) -> str:
    notes = " ".join(overview.grading_notes)
    return div(escape_text(notes), style=f"{MUTED_STYLE};margin-top:10px")
