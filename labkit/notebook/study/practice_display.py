"""Render a practice question and its result as plain text, static HTML or widget state."""

from __future__ import annotations

from collections.abc import Iterator
from html import escape
from string import ascii_lowercase
from typing import Any, NamedTuple, Protocol

from labkit.notebook.course.lab import Lab
from labkit.notebook.study.question_format import Block, Figure, Listing, Question, Table

WRAPPED = "white-space: pre-wrap; overflow-wrap: anywhere; margin: 0.6em 0"


class Mark(NamedTuple):
    """The student's answer to one part, and whether it is correct."""

    typed: str
    is_correct: bool


class Shown(Protocol):
    """A practice cell's display state. Submitting answers sets `marks`, or `problems` for invalid input."""

    lab: Lab
    questions: list[Question]
    number: int
    """The number of the current question, counted from 1."""
    notice: str
    """A sentence to show above the question, or ""."""
    has_schedules: bool
    """Whether the lab also has "find the failing schedule" questions."""
    marks: list[Mark]
    problems: dict[int, str]
    """Maps the index of each unparsable answer to its error message."""

    @property
    def question(self) -> Question: ...


def as_text(shown: Shown) -> str:
    """Render the question as plain text. Each figure is replaced by its description."""
    body = map(block_text, shown.question.body)
    return "\n\n".join(filter(None, [shown.notice, _heading(shown), *body, *_paragraphs(shown)]))


def as_html(shown: Shown) -> str:
    """Render the question as static HTML, for a notebook without widgets or without a kernel."""
    notice = f"<p>{escape(shown.notice)}</p>" if shown.notice else ""
    parts = "".join(f'<p style="{WRAPPED}">{escape(text)}</p>' for text in _paragraphs(shown))
    content = f"{notice}<p><b>{escape(_heading(shown))}</b></p>{shown.question.body_html()}{parts}"
    return f'<div class="tex2jax_ignore mathjax_ignore">{content}</div>'


def widget_state(shown: Shown) -> dict[str, Any]:
    """The state for js/practice.js. It omits the solutions until the student's answers are graded."""
    parts = [
        {"prompt": _prompt(shown, index), "type": part.type, "options": list(part.options)}
        for index, part in enumerate(shown.question.parts)
    ]
    return {
        "number": shown.number,
        "heading": _heading(shown),
        "notice": shown.notice,
        "body": shown.question.body_html(),
        "parts": parts,
        "feedback": [_feedback(shown, index) for index in range(len(parts))],
        "summary": _summary(shown),
        "marked": bool(shown.marks),
        "footer": _footer(shown),
    }


def _heading(shown: Shown) -> str:
    return f"Lab {shown.lab.id}, question {shown.number} of {len(shown.questions)}: {shown.question.title}"


def _prompt(shown: Shown, index: int) -> str:
    part = shown.question.parts[index]
    return f"({ascii_lowercase[index]}) {part.prompt} {part.instruction}"


def _feedback(shown: Shown, index: int) -> str:
    if not shown.marks:
        return shown.problems.get(index, "")
    part = shown.question.parts[index]
    mark = shown.marks[index]
    if mark.is_correct:
        return f"✓ Correct: {part.answer_text}\n{part.explanation}"
    return f"✗ You answered: {mark.typed}\nThe correct answer is: {part.answer_text}\n{part.explanation}"


def _summary(shown: Shown) -> str:
    if shown.marks:
        correct = sum(mark.is_correct for mark in shown.marks)
        return f"{correct} of {len(shown.marks)} parts correct."
    if shown.problems:
        letters = ", ".join(f"({ascii_lowercase[index]})" for index in shown.problems)
        return f"Nothing was checked yet. Complete or retype {letters}, then try again."
    return ""


def _footer(shown: Shown) -> str:
    if not shown.has_schedules:
        return ""
    call = f'practice("{shown.lab.id}", schedules=True)'
    return f"To look for failing schedules in a changed protocol, run {call}."


def _paragraphs(shown: Shown) -> Iterator[str]:
    """Yield a paragraph for each question part and its feedback, then the command to run next."""
    for index, part in enumerate(shown.question.parts):
        options = f"Options: {', '.join(part.options)}" if part.options else ""
        yield "\n".join(filter(None, [_prompt(shown, index), options, _feedback(shown, index)]))
    if shown.marks:
        step = f'For another question, run practice("{shown.lab.id}").'
    else:
        blanks = ", ".join('"..."' for _ in shown.question.parts)
        step = f'To answer, run practice("{shown.lab.id}", {shown.number}, answer=[{blanks}]).'
    yield f"{_summary(shown)} {step} {_footer(shown)}".strip()


def block_text(block: Block) -> str:
    """Render one block of a question's body as plain text."""
    if isinstance(block, str):
        return block
    if isinstance(block, Figure):
        return f"[Figure: {block.description}]"
    if isinstance(block, Listing):
        return "\n".join(block.lines())
    return _table_text(block)


def _table_text(table: Table) -> str:
    rows = [table.header, *table.rows]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = []
    for row in rows:
        padded = [cell.ljust(width) for cell, width in zip(row, widths, strict=True)]
        lines.append("  ".join(padded).rstrip())
    return "\n".join(lines)
