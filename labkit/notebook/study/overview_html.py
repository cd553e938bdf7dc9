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

from labkit.notebook.course.cells import is_part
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
"""The links beside the title. Each has a label, a page in ``labs/`` and a URL fragment."""
DETAILED_MAX = 4
"""Up to this number of labs fit on the first screen with their summaries and notebooks."""

BLUE = "#1a6fd0"
GREEN = "#1f8048"
GREY = "rgba(128,128,128,0.22)"

# Inline styles.
HEADLINE = "font-size:18px;font-weight:600"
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
        """Draw the title, a card with the next step, and the labs of each group."""
        title = self.overview.settings.title or DEFAULT_TITLE
        heading = self._heading("h1", "margin:0;font-size:24px", title)
        parts = [
            _div(SPREAD, heading, _div(INLINE, *self._guide_links())),
            _div(CARD, self._next_step()),
            _div(MUTED, self._timestamp()),
            *map(self._group, HEADINGS),
            self._grading_notes(),
        ]
        style = "width:100%;max-width:980px;margin:0 auto;line-height:1.35;overflow-wrap:break-word"
        start = f'<div class="tex2jax_ignore mathjax_ignore" style="{style}">'
        return "\n".join([start, *filter(None, parts), "</div>"])

    def _guide_links(self) -> list[str]:
        labs_folder = self.overview.labs[0].lab.root / "labs"
        links = []
        for label, page, fragment in GUIDES:
            if (labs_folder / page).is_file():
                links.append(self._link(labs_folder / page, label, fragment))
        return links

    def _timestamp(self) -> str:
        action = "run this cell again"
        if self.is_page:
            action = "choose <b>File &gt; Reload Markdown File from Disk</b>"
        return f"Progress as of {time.strftime('%d %b %Y, %H:%M %Z')}. To see newer checks, {action}."

    def _next_step(self) -> str:
        """Draw the content of the card: the suggested lab, and a button that opens it."""
        if not self.overview.suggested:
            advice = "If you are in a class, remember to hand in each lab."
            return _div("", _div(HEADLINE, "✓ You have finished your labs"), advice)

        lab = self.overview.suggested[0]
        title = f"Lab {lab.lab.id}: {lab.progress.listing.title}"
        status = _status(lab) if _has_run_check(lab) else self._introduction(lab)
        lines = [_div(HEADLINE, _escape(title)), _div("", _escape(status))]
        if _cell_fragment(lab):
            advice = "After a restart, click your exercise and choose Run &gt; Run All Above Selected Cell."
            lines.append(_div(MUTED, advice))

        description = _div("width:300px;flex-grow:1", *lines)
        html = _div(SPREAD, description, self._open_button(lab))
        if _has_run_check(lab) and not self._is_detailed:
            html += self._notebook_links(lab)
        return html

    def _open_button(self, lab: LabOverview) -> str:
        has_begun_course = any(map(_has_run_check, self.overview.labs))
        label = "Continue" if has_begun_course else "Start"
        return self._link(lab.entry, f"<b>{label} →</b>", _cell_fragment(lab), BUTTON)

    def _introduction(self, lab: LabOverview) -> str:
        if self._is_detailed:  # the summary is shown below
            return "Run each cell with Shift+Enter, from top to bottom."
        return lab.progress.listing.summary

    @property
    def _is_detailed(self) -> bool:
        return len(self.overview.labs) <= DETAILED_MAX

    def _group(self, group: str) -> str:
        """Draw the labs of a group such as "core": in detail if the course has few labs, or as a grid."""
        labs = [lab for lab in self.overview.labs if lab.progress.listing.group == group]
        if not labs:
            return ""

        has_groups = len(labs) < len(self.overview.labs)
        heading = self._heading("h2", "margin:0;font-size:15px", HEADINGS[group] if has_groups else "Labs")
        finished = sum(_is_finished(lab) for lab in labs)
        count = _div(MUTED, f"{finished} of {len(labs)} finished")
        header = _div(f"{SPREAD};margin:12px 0 6px", heading, count)

        if self._is_detailed:
            return header + "\n".join(map(self._details, labs))
        tiles = [*map(self._tile, labs), "", ""]  # empty tiles keep the last row in its columns
        cells = [_div("width:260px;flex-grow:1", tile) for tile in tiles]
        return header + _div("display:flex;flex-wrap:wrap;gap:0px 22px", "\n".join(cells))

    def _tile(self, lab: LabOverview) -> str:
        """Draw a link to a lab, with its number in a badge, its title and a progress bar."""
        colour = GREEN if _is_finished(lab) else BLUE
        fill = f"{colour};color:#fff" if _has_run_check(lab) else GREY
        badge = _div(f"{BADGE};background-color:{fill}", lab.lab.id)

        size = "font-size:15px;font-weight:600" if self._is_detailed else "font-size:13px"
        title = _div(f"{ONE_LINE};{size}", _escape(lab.progress.listing.title))
        count = _div("font-size:12px;white-space:nowrap", _passed_count(lab))
        body = _div("flex-grow:1", _div(ROW, title, count), _bar(lab, colour))

        link = self._link(lab.entry, badge + body, style=f"{ROW};padding:3px 0")
        tooltip = f"{lab.progress.listing.title}. {lab.progress.listing.summary}"
        return f'<div title="{_escape(tooltip)}">{link}</div>'

    def _details(self, lab: LabOverview) -> str:
        """Draw a box with a lab's tile, summary and notebooks."""
        below = _div("margin:4px 0 0 38px", _escape(lab.progress.listing.summary), self._notebook_links(lab))
        style = f"margin-bottom:8px;padding:8px 18px 10px;border:1px solid {GREY};border-radius:10px"
        return _div(style, self._tile(lab), below)

    def _notebook_links(self, lab: LabOverview) -> str:
        """Draw a link to each of the lab's notebooks, or nothing if it has only one."""
        links = []
        for path in lab.notebooks:
            questions = lab.questions_in(path)
            label = _escape(lab.topic_of(path))
            is_solved = questions and not any(map(lab.progress.is_open, questions))
            if is_solved:
                label = f"✓ {label}"
            if path.name in self.overview.settings.optional:
                label += " (optional)"
            links.append(self._link(path, label))
        return _div(f"{INLINE};margin-top:4px", *links) if len(links) > 1 else ""

    def _grading_notes(self) -> str:
        return _div(f"{MUTED};margin-top:10px", _escape(" ".join(self.overview.grading_notes)))

    def _heading(self, tag: str, style: str, text: str) -> str:
        if not self.is_page:
            tag = "div"  # a heading in an output would enter the notebook's table of contents
        return f'<{tag} style="{style};font-weight:600;line-height:1.3">{_escape(text)}</{tag}>'

    def _link(self, path: Path, html: str, fragment: str = "", style: str = "") -> str:
        relative = Path(os.path.relpath(path, self.base)).as_posix()
        url = quote(os.fsencode(relative)) + fragment
        return f'<a href="{url}" style="{style}">{html}</a>'


def _status(lab: LabOverview) -> str:
    """Return a sentence that says where the learner continues in a lab."""
    question = lab.progress.next_question
    name = f"{_question_kind(lab, question)} {question}"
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
    if question in lab.progress.failing:
        cell_kind = "ex" if _question_kind(lab, question) == "exercise" else "check"
        return _fragment(lab, cell_kind, question)

    # Go to the preceding check, because the text below it introduces the question.
    questions = lab.questions_in(lab.entry)
    above = questions[: questions.index(question)]
    if above and _has_run_check(lab):
        return _fragment(lab, "check", above[-1])
    return ""


def _fragment(lab: LabOverview, cell_kind: str, question: str) -> str:
    """Return a fragment such as ``#cell-id=ex-09-5``, for the exercise cell of question 9.5."""
    suffix = question.partition(".")[2]
    return f"#cell-id={cell_kind}-{lab.lab.id}-{suffix}"


def _question_kind(lab: LabOverview, question: str) -> str:
    if lab.progress.listing.group == "project":
        return "milestone"
    return "check" if is_part(question) else "exercise"


def _has_run_check(lab: LabOverview) -> bool:
    return bool(lab.progress.latest)


def _is_finished(lab: LabOverview) -> bool:
    return lab.progress.is_started and all(lab.results) and not lab.progress.missing


def _passed_count(lab: LabOverview) -> str:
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


def _escape(text: str) -> str:
    """Escape HTML, and the characters that JupyterLab interprets when it looks for formulas."""
    single_line = " ".join(text.split())
    return re.sub(r"""[&<>"'$\\`@~]""", lambda match: f"&#{ord(match[0])};", single_line)
