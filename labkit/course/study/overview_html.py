"""Render a learner's progress as HTML, for the home page (``HOME.md``) and for ``progress()`` in a notebook.

From top to bottom, it has a title bar, a card with the next step, a timestamp, the list of labs, and notes on
the instructor's changes to the grading.

JupyterLab's Markdown viewer keeps only inline styles, without CSS variables. To suit both light and dark
themes, text inherits the theme's colour, and backgrounds are translucent.
"""

import os
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

from labkit.course.files.cell_kinds import is_part
from labkit.course.study.overview import LabOverview, Overview
from labkit.nodes.plain_data.plain_text import listed
from labkit.support.shell import in_vs_code
from labkit.testing.display.outline import PROVISIONAL, PROVISIONAL_MARK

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
    advice = "" if page.is_home_page else " To see newer checks, run this cell again."
    return div(f"Progress as of {now}.{advice}", style=MUTED_STYLE)


def _grading_notes(overview: Overview) -> str:
    notes = " ".join(overview.grading_notes)
    return div(escape_text(notes), style=f"{MUTED_STYLE};margin-top:10px")


# -- Shared colours, styles and elements -----------------------------------------------------------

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
            if questions and not any(map(lab.progress.is_open, questions)):
                mark = "✓" if all(map(lab.progress.is_solved, questions)) else PROVISIONAL_MARK
                label = f"{mark} {label}"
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


# -- The card that says where to continue ----------------------------------------------------------

CARD_STYLE = "margin:10px 0 4px;padding:12px 18px;border-radius:10px;background-color:rgba(60,140,240,0.09)"
HEADLINE_STYLE = "font-size:18px;font-weight:600"
BUTTON_STYLE = f"padding:10px 26px;border-radius:8px;background-color:{BLUE};color:#fff;font-size:16px"


def next_step_card(page: OverviewPage) -> str:
    """Render the best suggested lab, and a button that opens it.

    For example::

        Lab 09: Raft
        You stopped at exercise 9.5, which does not pass yet.        [Continue →]

    A lab's ``next_notebook`` has its next question, or is the lab's folder if that notebook is missing.
    """
    if not page.overview.suggested:
        headline = div("✓ You have finished your labs", style=HEADLINE_STYLE)
        content = div(headline, "If you are in a class, remember to hand in each lab.")
        return div(content, style=CARD_STYLE)

    lab = page.overview.suggested[0]
    content = div(_description(page, lab), _open_button(page, lab), style=LEFT_AND_RIGHT_STYLE)
    if lab.has_run_check and not page.shows_lab_details:  # the details would repeat these links
        content += page.notebook_links(lab)
    return div(content, style=CARD_STYLE)


def _description(page: OverviewPage, lab: LabOverview) -> str:
    title = f"Lab {lab.lab.id}: {lab.progress.listing.title}"
    if lab.has_run_check:
        subtitle = _status(lab)
    elif page.shows_lab_details:  # the details include the summary
        subtitle = "Run each cell with Shift+Enter, from top to bottom."
    else:
        subtitle = lab.progress.listing.summary

    lines = [div(escape_text(title), style=HEADLINE_STYLE), div(escape_text(subtitle))]
    resumes_mid_notebook = bool(_resume_fragment(lab))
    if resumes_mid_notebook:
        advice = "After a restart, click your exercise and choose Run &gt; Run All Above Selected Cell."
        lines.append(div(advice, style=MUTED_STYLE))
    return div(*lines, style="width:300px;flex-grow:1")


def _open_button(page: OverviewPage, lab: LabOverview) -> str:
    has_begun_course = any(other.has_run_check for other in page.overview.labs)
    label = "Continue" if has_begun_course else "Start"
    return page.link(
        lab.next_notebook, f"<b>{label} →</b>", fragment=_resume_fragment(lab), style=BUTTON_STYLE
    )


def _status(lab: LabOverview) -> str:
    """Return a sentence that says where the learner continues in a lab."""
    question = lab.progress.next_question
    name = f"{_question_kind(lab, question)} {question}"
    if lab.next_notebook == lab.lab.folder:
        return f"Next is {name}, but its notebook is missing or damaged. See Troubleshooting."
    if len(lab.notebooks) > 1:
        name += f" ({lab.topic_of(lab.next_notebook)})"
    if question in lab.progress.failing:
        return f"You stopped at {name}, which does not pass yet."
    if lab.provisional:
        verb = "is" if len(lab.provisional) == 1 else "are"
        return f"Next is {name}. {PROVISIONAL_MARK} {listed(lab.provisional)} {verb} {PROVISIONAL}."
    return f"Next is {name}."


def _resume_fragment(lab: LabOverview) -> str:
    """Return the URL fragment of the cell at which the learner stopped, or "" for the notebook's top."""
    if in_vs_code():  # with a fragment, it opens the notebook with empty code cells
        return ""
    question = lab.progress.next_question
    if question in lab.progress.failing:
        cell_kind = "ex" if _question_kind(lab, question) == "exercise" else "check"
        return _cell_fragment(lab, cell_kind, question)

    # Go to the preceding check, because the text below it introduces the question.
    questions = lab.questions_in(lab.next_notebook)
    above = questions[: questions.index(question)]
    if above and lab.has_run_check:
        return _cell_fragment(lab, "check", above[-1])
    return ""


def _cell_fragment(lab: LabOverview, cell_kind: str, question: str) -> str:
    """Return a fragment such as ``#cell-id=ex-09-5``, for the exercise cell of question 9.5."""
    suffix = question.partition(".")[2]
    return f"#cell-id={cell_kind}-{lab.lab.id}-{suffix}"


def _question_kind(lab: LabOverview, question: str) -> str:
    """Return the word for a question: "exercise" for 9.5, "check" for 9.E, or "milestone" in a project."""
    if lab.progress.listing.group == "project":
        return "milestone"
    return "check" if is_part(question) else "exercise"


# -- The list of labs ------------------------------------------------------------------------------

GROUP_TITLES = {"core": "Core", "project": "Projects", "elective": "Electives"}

ROW_STYLE = "display:flex;align-items:center;gap:10px"
ELLIPSIS_STYLE = "width:100px;flex-grow:1;white-space:nowrap;overflow:hidden;text-overflow:ellipsis"
BOX_STYLE = f"margin-bottom:8px;padding:8px 18px 10px;border:1px solid {GREY};border-radius:10px"
BADGE_STYLE = (
    "min-width:28px;line-height:28px;border-radius:14px;text-align:center;font-size:12px;font-weight:600"
)


def lab_groups(page: OverviewPage) -> Iterator[str]:
    """Yield the HTML of each group that has any labs.

    Each lab has a *tile*: a link with its number, its title and a progress bar. Tiles normally form a grid.
    In a course with few labs, each tile is in a box instead, together with the lab's summary and notebooks.
    """
    for group, title in GROUP_TITLES.items():
        labs = [lab for lab in page.overview.labs if lab.progress.listing.group == group]
        if not labs:
            continue

        is_only_group = len(labs) == len(page.overview.labs)
        header = _group_header(page, "Labs" if is_only_group else title, labs)
        if page.shows_lab_details:
            yield header + "\n".join(_box(page, lab) for lab in labs)
        else:
            yield header + _grid(page, labs)


def _group_header(page: OverviewPage, title: str, labs: list[LabOverview]) -> str:
    heading = page.heading(title, tag="h2", style="margin:0;font-size:15px")
    finished = sum(lab.is_finished for lab in labs)
    count = div(f"{finished} of {len(labs)} finished", style=MUTED_STYLE)
    return div(heading, count, style=f"{LEFT_AND_RIGHT_STYLE};margin:12px 0 6px")


def _grid(page: OverviewPage, labs: list[LabOverview]) -> str:
    tiles = [_tile(page, lab) for lab in labs]
    tiles += ["", ""]  # a row has up to three tiles; fill the last row, or its tiles would stretch
    cells = [div(tile, style="width:260px;flex-grow:1") for tile in tiles]
    return div("\n".join(cells), style="display:flex;flex-wrap:wrap;gap:0px 22px")


def _box(page: OverviewPage, lab: LabOverview) -> str:
    summary = escape_text(lab.progress.listing.summary)
    details = div(summary, page.notebook_links(lab), style="margin:4px 0 0 38px")
    return div(_tile(page, lab), details, style=BOX_STYLE)


def _tile(page: OverviewPage, lab: LabOverview) -> str:
    listing = lab.progress.listing
    colour = GREEN if lab.is_finished else BLUE
    font = "font-size:15px;font-weight:600" if page.shows_lab_details else "font-size:13px"

    title = div(escape_text(listing.title), style=f"{ELLIPSIS_STYLE};{font}")
    count = div(_passed_count(lab), style="font-size:12px;white-space:nowrap")
    title_row = div(title, count, style=ROW_STYLE)
    body = div(title_row, _progress_bar(lab, colour), style="flex-grow:1")

    link = page.link(lab.next_notebook, _number_badge(lab, colour) + body, style=f"{ROW_STYLE};padding:3px 0")
    tooltip = escape_text(f"{listing.title}. {listing.summary}")
    if lab.provisional:
        tooltip += f" {PROVISIONAL_MARK}: {PROVISIONAL}."
    return f'<div title="{tooltip}">{link}</div>'


def _number_badge(lab: LabOverview, colour: str) -> str:
    colours = f"background-color:{colour};color:#fff" if lab.has_run_check else f"background-color:{GREY}"
    return div(lab.lab.id, style=f"{BADGE_STYLE};{colours}")


def _passed_count(lab: LabOverview) -> str:
    """Return how many of the lab's questions have passed, such as "3/8"."""
    count = f"{sum(lab.results)}/{len(lab.results)}"
    if lab.is_finished:
        return f"✓ {count}"
    if lab.provisional:
        count += f" {PROVISIONAL_MARK} {len(lab.provisional)}"
    return count if lab.progress.graded else f"optional, {count}"


def _progress_bar(lab: LabOverview, colour: str) -> str:
    """Render a bar from two divs. JupyterLab's viewer would not let a ``<progress>`` element be coloured."""
    percent = 100 * sum(lab.results) // max(1, len(lab.results))
    shape = "height:4px;border-radius:2px"
    filled = div(style=f"{shape};width:{percent}%;background-color:{colour}")
    return div(filled, style=f"{shape};margin-top:3px;background-color:{GREY}")
