"""Draw a learner's overview as HTML, for the home page and for ``progress()``.

JupyterLab's Markdown viewer keeps only inline styles, without CSS variables. So text inherits the theme's
colour, and backgrounds are translucent. The HTML has no blank line, after which Markdown would apply again.
"""

from __future__ import annotations

import os
import re
import time
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from labkit.notebook.study.overview import LabOverview, Overview

DEFAULT_TITLE = "Distributed systems"
HEADINGS = {"core": "Core", "project": "Projects", "elective": "Electives"}
GUIDES = (
    ("Course map", "README.md", ""),
    ("Routes", "README.md", "#Routes"),
    ("Handing in", "README.md", "#Handing-in"),
    ("Troubleshooting", "README.md", "#Troubleshooting"),
    ("Glossary", "GLOSSARY.md", ""),
)
DETAILED_MAX = 4
"""Up to this number of labs fit on the first screen with their summaries and notebooks."""

BLUE = "#1a6fd0"
GREEN = "#1f8048"
GREY = "rgba(128,128,128,0.22)"
MUTED = "font-size:12px;opacity:0.8"
ROW = "display:flex;align-items:center;gap:10px"
SPREAD = "display:flex;flex-wrap:wrap;align-items:center;justify-content:space-between;gap:4px 20px"
INLINE = "display:flex;flex-wrap:wrap;gap:2px 16px;font-size:13px"
ONE_LINE = "width:100px;flex-grow:1;white-space:nowrap;overflow:hidden;text-overflow:ellipsis"
CARD = "margin:10px 0 4px;padding:12px 18px;border-radius:10px;background-color:rgba(60,140,240,0.09)"
BUTTON = f"padding:10px 26px;border-radius:8px;background-color:{BLUE};color:#fff;font-size:16px"
BADGE = "min-width:28px;line-height:28px;border-radius:14px;text-align:center;font-size:12px;font-weight:600"


@dataclass(frozen=True)
class OverviewHtml:
    """Draws `overview` with links that are relative to the folder `base`."""

    overview: Overview
    base: Path
    is_page: bool
    """Whether this is the home page, as opposed to a cell's output."""

    def render(self) -> str:
        title = self.overview.settings.title or DEFAULT_TITLE
        heading = self._heading("h1", "margin:0;font-size:24px", title)
        parts = [
            _div(SPREAD, heading, _div(INLINE, *self._guides())),
            _div(CARD, self._next_step()),
            _div(MUTED, self._timestamp()),
            *map(self._group, HEADINGS),
            self._grading(),
        ]
        style = "width:100%;max-width:980px;margin:0 auto;line-height:1.35;overflow-wrap:break-word"
        start = f'<div class="tex2jax_ignore mathjax_ignore" style="{style}">'
        return "\n".join([start, *filter(None, parts), "</div>"])

    def _guides(self) -> list[str]:
        labs = self.overview.labs[0].lab.root / "labs"
        return [self._link(labs / page, text, part) for text, page, part in GUIDES if (labs / page).is_file()]

    def _timestamp(self) -> str:
        action = "run this cell again"
        if self.is_page:
            action = "choose <b>File &gt; Reload Markdown File from Disk</b>"
        return f"Progress as of {time.strftime('%d %b %Y, %H:%M %Z')}. To see newer checks, {action}."

    def _next_step(self) -> str:
        if not self.overview.suggested:
            advice = "If you are in a class, remember to hand in each lab."
            return _div("", _div("font-size:18px;font-weight:600", "✓ You have finished your labs"), advice)
        lab = self.overview.suggested[0]
        title = f"Lab {lab.lab.id}: {lab.progress.listing.title}"
        status = _status(lab) if lab.progress.latest else self._introduction(lab)
        lines = [_div("font-size:18px;font-weight:600", _text(title)), _div("", _text(status))]
        if _cell_fragment(lab):
            advice = "After a restart, click your exercise and choose Run &gt; Run All Above Selected Cell."
            lines.append(_div(MUTED, advice))
        notebooks = self._notebooks(lab) if lab.progress.latest and not self._is_detailed else ""
        has_begun = any(other.progress.latest for other in self.overview.labs)
        label = "Continue" if has_begun else "Start"
        button = self._link(lab.entry, f"<b>{label} →</b>", _cell_fragment(lab), BUTTON)
        return _div(SPREAD, _div("width:300px;flex-grow:1", *lines), button) + notebooks

    def _introduction(self, lab: LabOverview) -> str:
        if self._is_detailed:  # the summary is shown below
            return "Run each cell with Shift+Enter, from top to bottom."
        return lab.progress.listing.summary

    @property
    def _is_detailed(self) -> bool:
        return len(self.overview.labs) <= DETAILED_MAX

    def _group(self, group: str) -> str:
        labs = [lab for lab in self.overview.labs if lab.progress.listing.group == group]
        if not labs:
            return ""
        has_groups = len(labs) < len(self.overview.labs)
        heading = self._heading("h2", "margin:0;font-size:15px", HEADINGS[group] if has_groups else "Labs")
        count = _div(MUTED, f"{sum(map(_is_finished, labs))} of {len(labs)} finished")
        header = _div(f"{SPREAD};margin:12px 0 6px", heading, count)
        if self._is_detailed:
            return header + "\n".join(map(self._details, labs))
        tiles = [*map(self._tile, labs), "", ""]  # empty tiles keep the last row in its columns
        cells = [_div("width:260px;flex-grow:1", tile) for tile in tiles]
        return header + _div("display:flex;flex-wrap:wrap;gap:0px 22px", "\n".join(cells))

    def _tile(self, lab: LabOverview) -> str:
        colour = GREEN if _is_finished(lab) else BLUE
        fill = f"{colour};color:#fff" if lab.progress.latest else GREY
        badge = _div(f"{BADGE};background-color:{fill}", lab.lab.id)
        size = "font-size:15px;font-weight:600" if self._is_detailed else "font-size:13px"
        title = _div(f"{ONE_LINE};{size}", _text(lab.progress.listing.title))
        count = _div("font-size:12px;white-space:nowrap", _count(lab))
        body = _div("flex-grow:1", _div(ROW, title, count), _bar(lab, colour))
        link = self._link(lab.entry, badge + body, style=f"{ROW};padding:3px 0")
        tooltip = f"{lab.progress.listing.title}. {lab.progress.listing.summary}"
        return f'<div title="{_text(tooltip)}">{link}</div>'

    def _details(self, lab: LabOverview) -> str:
        below = _div("margin:4px 0 0 38px", _text(lab.progress.listing.summary), self._notebooks(lab))
        style = f"margin-bottom:8px;padding:8px 18px 10px;border:1px solid {GREY};border-radius:10px"
        return _div(style, self._tile(lab), below)

    def _notebooks(self, lab: LabOverview) -> str:
        links = []
        for path in lab.notebooks:
            questions = lab.questions_in(path)
            label = _text(lab.topic_of(path))
            if questions and not any(map(lab.progress.is_open, questions)):
                label = f"✓ {label}"
            if path.name in self.overview.settings.optional:
                label += " (optional)"
            links.append(self._link(path, label))
        return _div(f"{INLINE};margin-top:4px", *links) if len(links) > 1 else ""

    def _grading(self) -> str:
        return _div(f"{MUTED};margin-top:10px", _text(" ".join(self.overview.grading_notes)))

    def _heading(self, tag: str, style: str, text: str) -> str:
        if not self.is_page:
            tag = "div"  # a heading in an output would enter the notebook's table of contents
        return f'<{tag} style="{style};font-weight:600;line-height:1.3">{_text(text)}</{tag}>'

    def _link(self, path: Path, html: str, fragment: str = "", style: str = "") -> str:
        relative = Path(os.path.relpath(path, self.base)).as_posix()
        return f'<a href="{quote(os.fsencode(relative))}{fragment}" style="{style}">{html}</a>'


def _status(lab: LabOverview) -> str:
    question = lab.progress.next_question
    kind = "exercise" if question[-1].isdigit() else "check"
    if lab.progress.listing.group == "project":
        kind = "milestone"
    name = f"{kind} {question}"
    if lab.entry == lab.lab.folder:
        return f"Next is {name}, but its notebook is missing or damaged. See Troubleshooting."
    if len(lab.notebooks) > 1:
        name += f" ({lab.topic_of(lab.entry)})"
    if question in lab.progress.failing:
        return f"You stopped at {name}, which does not pass yet."
    return f"Next is {name}."


def _cell_fragment(lab: LabOverview) -> str:
    """Return the URL fragment of the cell at which the learner stopped, or "" for the notebook's top."""
    question = lab.progress.next_question
    kind = "check"
    if question not in lab.progress.failing:
        # Go to the preceding check, because the text below it introduces the question.
        questions = lab.questions_in(lab.entry)
        above = questions[: questions.index(question)]
        if not (above and lab.progress.latest):
            return ""
        question = above[-1]
    elif question[-1].isdigit() and lab.progress.listing.group != "project":
        kind = "ex"
    return f"#cell-id={kind}-{lab.lab.id}-{question.partition('.')[2]}"


def _is_finished(lab: LabOverview) -> bool:
    return lab.progress.is_started and all(lab.results) and not lab.progress.missing


def _count(lab: LabOverview) -> str:
    count = f"{sum(lab.results)}/{len(lab.results)}"
    if _is_finished(lab):
        return f"✓ {count}"
    return count if lab.progress.required else f"optional, {count}"


def _bar(lab: LabOverview, colour: str) -> str:
    """Draw a progress bar. The viewer would not let a ``<progress>`` element be coloured."""
    percent = 100 * sum(lab.results) // max(1, len(lab.results))
    shape = "height:4px;border-radius:2px"
    filled = _div(f"{shape};width:{percent}%;background-color:{colour}")
    return _div(f"{shape};margin-top:3px;background-color:{GREY}", filled)


def _div(style: str, *html: str) -> str:
    return f'<div style="{style}">{"".join(html)}</div>'


def _text(text: str) -> str:
    """Escape HTML, and the characters that JupyterLab interprets when it looks for formulas."""
    return re.sub(r"""[&<>"'$\\`@~]""", lambda match: f"&#{ord(match[0])};", " ".join(text.split()))
