"""Render an exam's versions and answer keys as self-contained HTML pages. Every value is escaped.

Each question has *parts*, which are marked separately. A part's type says how it is answered: "text" in
prose, "choice" with one option, "subset" with a selection.
"""

from collections.abc import Sequence
from pathlib import Path
from string import ascii_lowercase
from xml.etree import ElementTree

import jinja2

from grading.exams.paper import Version
from grading.questions.catalog import KINDS
from grading.questions.kind import has_half_credit
from labkit.course.study.question_format import Block, Figure, Part, Question, Table
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.errors import CourseError

MAX_SHEET_ROWS = 36
"""The number of questions that fit on the answer sheet."""

# The ruled lines for a written answer.
LINES_PER_MINUTE = 1.2
MIN_LINES = 2
MAX_LINES = 26

# Text flows beside a table with at least this many rows, or a figure at most this many pixels wide.
MIN_ROWS_BESIDE_TEXT = 4
MAX_WIDTH_BESIDE_TEXT = 400


def pages(
    versions: Sequence[Version], title: str, duration: int, *, answer_sheet: bool = False
) -> dict[str, str]:
    """Return the HTML of each exam version, answer key and answer sheet, keyed by its path in the folder."""
    templates = {"exam": "exam.html", "keys/key": "key.html"}
    if answer_sheet:
        templates["answer-sheet"] = "answer_sheet.html"
        rows = sum(_is_short(question) for question in versions[0].questions)
        if not 1 <= rows <= MAX_SHEET_ROWS:
            raise CourseError(
                f"An answer sheet holds 1 to {MAX_SHEET_ROWS} questions with short answers, but this exam "
                f"has {rows}. Nothing was written. Omit --answer-sheet."
            )

    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(Path(__file__).with_name("templates")),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals.update(title=title, duration=duration, answer_sheet=answer_sheet)
    environment.globals.update(letters=ascii_lowercase, counted=counted, marking=marking, lines=_lines)
    environment.globals.update(layouts=_layouts)
    environment.tests.update(short=_is_short, narrow=_is_narrow)
    return {
        f"{name}-{version.letter}.html": environment.get_template(template).render(version=version)
        for name, template in templates.items()
        for version in versions
    }


def marking(part: Part) -> str:
    """Return the marking scheme for one part of a question, as printed in the answer key."""
    full = counted(part.points, "point")
    half = f"{part.points / 2:g}"
    if part.type == "text" and part.criteria:
        return f"up to {full}, by adding these criteria."
    if part.type == "text":
        return f"up to {full}."
    if part.type == "subset" and has_half_credit(part):
        return f"{full} for exactly this selection; {half} if one option is missing or extra; otherwise 0."
    if part.type == "subset":
        return f"{full} for exactly this selection; otherwise 0."
    if has_half_credit(part):
        return f"{full} if every number is right; {half} if one is wrong; otherwise 0."
    if part.type == "choice":
        return f"{full} for this option alone; otherwise 0."
    return f"{full} for this answer; {half} for the right method with one slip; otherwise 0."


def _is_short(question: Question) -> bool:
    """Whether every part is answered with numbers or options, and none with free text."""
    return all(part.type != "text" for part in question.parts)


def _layouts(questions: Sequence[Question]) -> list[str]:
    """Return the CSS class that places each question on its page.

    A generated question (its kind is in `KINDS`) takes half a page, or a whole one if it needs a written
    answer. The half pages come first, and are paired from the end, so that an odd one out shares the cover:
    three of them get ["", "new-page", ""]. The instructor's own questions follow freely.
    """
    half_pages = sum(question.kind in KINDS and _is_short(question) for question in questions)
    layouts = []
    for remaining in range(half_pages, 0, -1):
        starts_pair = remaining % 2 == 0
        layouts.append("new-page" if starts_pair else "")
    for question in questions[half_pages:]:
        layouts.append("whole-page" if question.kind in KINDS else "own")
    return layouts


def _is_narrow(block: Block) -> bool:
    """Whether a block is tall and narrow, so that text should flow beside it."""
    if isinstance(block, Figure):
        return int(ElementTree.fromstring(block.svg).attrib["width"]) <= MAX_WIDTH_BESIDE_TEXT
    return isinstance(block, Table) and len(block.rows) >= MIN_ROWS_BESIDE_TEXT


def _lines(question: Question, part: Part) -> int:
    """Return the number of ruled lines for a written answer, from the part's share of the time."""
    minutes = question.minutes * part.points / question.points
    return min(max(round(minutes * LINES_PER_MINUTE), MIN_LINES), MAX_LINES)
