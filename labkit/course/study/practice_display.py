"""Render a practice question and its result as plain text, static HTML or widget state.

``practice.Practice`` calls these functions with itself as the state.
"""

from collections.abc import Iterator
from html import escape
from string import ascii_lowercase
from typing import Any, NamedTuple, Protocol

from labkit.course.files.lab_contents import Lab
from labkit.course.study.question_format import Block, Figure, Listing, Question, Table

WRAP_STYLE = "white-space: pre-wrap; overflow-wrap: anywhere; margin: 0.6em 0"


class MarkedAnswer(NamedTuple):
    """The student's answer to one part, and whether it is correct."""

    typed: str
    is_correct: bool


class PracticeState(Protocol):
    """A practice cell's display state. Submitting answers sets `marks`, or `problems` for invalid input."""

    lab: Lab
    questions: list[Question]
    number: int
    """The number of the current question, counted from 1."""
    notice: str
    """A sentence to show above the question, or ""."""
    has_schedules: bool
    """Whether the lab also has "find the failing schedule" questions."""
    marks: list[MarkedAnswer]
    problems: dict[int, str]
    """Maps the index of each unparsable answer to its error message."""

    @property
    def question(self) -> Question: ...


def as_text(state: PracticeState) -> str:
    """Render the question as plain text. Each figure is replaced by its description."""
    body = map(block_text, state.question.body)
    return "\n\n".join(filter(None, [state.notice, _heading(state), *body, *_paragraphs(state)]))


def as_html(state: PracticeState) -> str:
    """Render the question as static HTML, for a notebook without widgets or without a kernel."""
    notice = f"<p>{escape(state.notice)}</p>" if state.notice else ""
    parts = "".join(f'<p style="{WRAP_STYLE}">{escape(text)}</p>' for text in _paragraphs(state))
    content = f"{notice}<p><b>{escape(_heading(state))}</b></p>{state.question.body_html()}{parts}"
    return f'<div class="tex2jax_ignore mathjax_ignore">{content}</div>'


def widget_state(state: PracticeState) -> dict[str, Any]:
    """The state for js/practice.js. It omits the solutions until the student's answers are graded."""
    parts = [
        {"prompt": _prompt(state, index), "type": part.type, "options": list(part.options)}
        for index, part in enumerate(state.question.parts)
    ]
    return {
        "number": state.number,
        "heading": _heading(state),
        "notice": state.notice,
        "body": state.question.body_html(),
        "parts": parts,
        "feedback": [_feedback(state, index) for index in range(len(parts))],
        "summary": _summary(state),
        "marked": bool(state.marks),
        "footer": _footer(state),
    }


def _heading(state: PracticeState) -> str:
    return f"Lab {state.lab.id}, question {state.number} of {len(state.questions)}: {state.question.title}"


def _prompt(state: PracticeState, index: int) -> str:
    part = state.question.parts[index]
    return f"({ascii_lowercase[index]}) {part.prompt} {part.instruction}"


def _feedback(state: PracticeState, index: int) -> str:
    if not state.marks:
        return state.problems.get(index, "")
    part = state.question.parts[index]
    mark = state.marks[index]
    if mark.is_correct:
        return f"✓ Correct: {part.answer_text}\n{part.explanation}"
    return f"✗ You answered: {mark.typed}\nThe correct answer is: {part.answer_text}\n{part.explanation}"


def _summary(state: PracticeState) -> str:
    if state.marks:
        correct = sum(mark.is_correct for mark in state.marks)
        return f"{correct} of {len(state.marks)} parts correct."
    if state.problems:
        letters = ", ".join(f"({ascii_lowercase[index]})" for index in state.problems)
        return f"Nothing was checked yet. Complete or retype {letters}, then try again."
    return ""


def _footer(state: PracticeState) -> str:
    if not state.has_schedules:
        return ""
    call = f'practice("{state.lab.id}", schedules=True)'
    return f"To look for failing schedules in a changed protocol, run {call}."


def _paragraphs(state: PracticeState) -> Iterator[str]:
    """Yield a paragraph for each question part and its feedback, then the command to run next."""
    for index, part in enumerate(state.question.parts):
        options = f"Options: {', '.join(part.options)}" if part.options else ""
        yield "\n".join(filter(None, [_prompt(state, index), options, _feedback(state, index)]))
    if state.marks:
        step = f'For another question, run practice("{state.lab.id}").'
    else:
        blanks = ", ".join('"..."' for _ in state.question.parts)
        step = f'To answer, run practice("{state.lab.id}", {state.number}, answer=[{blanks}]).'
    yield f"{_summary(state)} {step} {_footer(state)}".strip()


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
