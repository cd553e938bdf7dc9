"""Shorten the answers of an examiner's sheet to fill two printed pages, or three if they need more.

An answer explains one change to the student's program. It has the diff, the *harm* that a client sees, the
violated property, and a table of events. In that table, the *decisive* step is the one that causes the
failure, and its *contrast* says what the code does there with and without the change.

Heights are estimated in lines of text. The constants match the print styles in ``examiner.html``, for the
width of A4 and the height of US Letter.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

from grading.oral.bank import BankQuestion
from grading.oral.candidates import CONTEXT_LINES
from grading.oral.diff_lines import CODE_WIDTH, CodeLine, excerpt
from grading.oral.harm import NO_PROGRESS
from grading.oral.preparation import ChangeQuestion
from grading.oral.story import TimelineRow
from grading.oral.wording import joined
from labkit.state.text import cut

PAGE_LINES = 60
"""The lines of a page, without some slack at the page break."""
FIXED_LINES = 14
"""The lines of the title, the introduction and the scale."""

# The lines that headings and margins add to a change, to a question from the bank, and to a table row.
CHANGE_LINES = 2.6
QUESTION_LINES = 0.6
ROW_SPACING = 0.1

# The characters that fit in one line of a paragraph, of a table row, and of the contrast.
TEXT_WIDTH = 116
ROW_WIDTH = 100
CONTRAST_WIDTH = 86

# The characters to allow for the template's own words.
HARM_LABEL = 18  # "A client sees"
NO_HARM_NOTE = TEXT_WIDTH + 20  # "Only the violation below was seen. ..."
PROPERTY_LABEL = 40  # "Violated property: ... The check reports:"
NO_INVARIANT_NOTE = 35  # "(its scenario need not be the cause)"
QUESTION_LABEL = 18  # "4. Your design."
ANSWER_LABEL = 16  # "Model answer."
MARK_LABELS = {"first": 38, "violation": 14, "decisive": 14}  # the note after a highlighted row

# The most characters for the values that the changed code reads, and for the check's message.
VALUES_MAX = 240
REPORT_MAX = 230

ROWS_MAX = 10


class AnswerSize(NamedTuple):
    """The number of an answer's table rows, and of the unchanged lines on each side of its diff."""

    rows: int
    context: int


SIZES = (
    AnswerSize(rows=ROWS_MAX, context=3),
    AnswerSize(rows=8, context=2),
    AnswerSize(rows=6, context=1),
    AnswerSize(rows=5, context=1),
)
"""The sizes to which the answers are cut in turn, until they fit. Essential rows always stay."""


@dataclass
class PrintedAnswer:
    """The printed part of a change's answer. The template reads its properties."""

    change: ChangeQuestion
    context: int = CONTEXT_LINES
    """The number of unchanged lines on each side of the diff."""
    rows_shown: int = ROWS_MAX

    def __post_init__(self) -> None:
        self.rows_shown = min(self.rows_shown, len(self.change["rows"]))

    @property
    def has_spare_row(self) -> bool:
        """Whether the answer can be judged without its least relevant row."""
        return self.rows_shown > self.change["rows_min"]

    @property
    def contrast(self) -> dict[str, str]:
        """The texts of the decisive step, by their labels."""
        contrast = self.change["contrast"]
        has_shared_effects = bool(contrast["before"] or contrast["after"])
        absent = "(nothing here)" if has_shared_effects else "(no effects)"
        texts = {
            "Values": joined(self.change["values"], VALUES_MAX),
            "First, in both": "; ".join(contrast["before"]),
            "As submitted": "; ".join(contrast["submitted"]) or absent,
            "As changed": "; ".join(contrast["changed"]) or absent,
            "Then, in both": "; ".join(contrast["after"]),
            "A later step": contrast["later"],
        }
        return {label: text for label, text in texts.items() if text}

    @property
    def report(self) -> str:
        """The first line of the check's message, unless the harm says the same."""
        shows_wrong_result = self.change["harm"] not in ("", NO_PROGRESS)
        reports_client_results = self.change["is_about_history"]
        if reports_client_results and shows_wrong_result:
            return ""
        first_line = self.change["report"].partition("\n")[0]
        return cut(first_line, REPORT_MAX)

    @property
    def follows_violation(self) -> bool:
        """Whether the property is violated before the decisive step."""
        marks = (row["mark"] for row in self.change["rows"])
        return "violation" in takewhile(lambda mark: mark != "decisive", marks)

    @property
    def diff(self) -> list[CodeLine]:
        """The changed lines with their context, without the common indentation."""
        return excerpt(self.change["diff"], self.context)

    @property
    def rows(self) -> list[tuple[TimelineRow, str]]:
        """The most relevant rows, each with its results as one text."""
        rows = (row for row in self.change["rows"] if row["rank"] < self.rows_shown)
        return [(row, "; ".join(row["results"])) for row in rows]

    @property
    def height(self) -> float:
        """The estimated number of lines."""
        row_lengths = [_row_length(row, results) for row, results in self.rows]
        contrast_lengths = [len(text) for text in self.contrast.values()]
        code_lengths = [len(line.text) for line in self.diff]
        note_lines = 0 if self.change["is_first"] else 1  # "The changed code also runs earlier"
        return (
            CHANGE_LINES
            + _wrapped_lines([self._harm_length(), self._property_length()], TEXT_WIDTH)
            + _wrapped_lines(row_lengths, ROW_WIDTH)
            + _wrapped_lines(contrast_lengths, CONTRAST_WIDTH)
            + ROW_SPACING * len(row_lengths)
            + _wrapped_lines(code_lengths, CODE_WIDTH)
            + note_lines
        )

    def _harm_length(self) -> int:
        if not self.change["harm"]:
            return HARM_LABEL + NO_HARM_NOTE
        return HARM_LABEL + len(self.change["harm"]) + len(self.change["harm_text"])

    def _property_length(self) -> int:
        invariant = self.change["invariant"]
        name_length = len(invariant) if invariant else NO_INVARIANT_NOTE
        return PROPERTY_LABEL + name_length + len(self.report)


def fitted(changes: Sequence[ChangeQuestion], questions: Sequence[BankQuestion]) -> list[PrintedAnswer]:
    """Return the answers. Leave out the least relevant rows and the outer lines of code, as far as needed."""
    other_lines = FIXED_LINES + sum(_question_height(question) for question in questions)
    for pages in 2, 3:
        room = pages * PAGE_LINES - other_lines
        answers = [PrintedAnswer(change) for change in changes]
        for size in SIZES:
            _shorten(answers, room, size)
        if _total_height(answers) <= room:
            break
    return answers


def _shorten(answers: Sequence[PrintedAnswer], room: float, smallest: AnswerSize) -> None:
    """Shorten the answers in place, until they fit in `room` lines or have reached the `smallest` size."""
    while answers and _total_height(answers) > room:
        most_rows = max(answers, key=lambda answer: (answer.has_spare_row, answer.rows_shown))
        most_context = max(answers, key=lambda answer: answer.context)
        if most_rows.has_spare_row and most_rows.rows_shown > smallest.rows:
            most_rows.rows_shown -= 1
        elif most_context.context > smallest.context:
            most_context.context -= 1
        else:
            return


def _total_height(answers: Sequence[PrintedAnswer]) -> float:
    return sum(answer.height for answer in answers)


def _question_height(question: BankQuestion) -> float:
    lengths = [QUESTION_LABEL + len(question.text), ANSWER_LABEL + len(question.answer)]
    return QUESTION_LINES + _wrapped_lines(lengths, TEXT_WIDTH)


def _row_length(row: TimelineRow, results: str) -> int:
    return len(f"{row['event']}: {results}") + MARK_LABELS.get(row["mark"], 0)


def _wrapped_lines(lengths: Iterable[int], width: int) -> int:
    """Count the lines that paragraphs of these `lengths` take, at `width` characters a line."""
    return sum(max(1, math.ceil(length / width)) for length in lengths)
