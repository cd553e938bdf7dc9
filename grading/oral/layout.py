"""Shorten the answers on the examiner's sheet to fit two printed pages, or else three.

An answer has the change's diff, the harm, the failed check's message, the contrast and a table of events. Two
parts can shrink: the table, and the unchanged lines around the diff.

Heights are estimated in lines of text. The constants match the print styles in ``examiner.html``, for the
height of US Letter and the width of A4.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

from grading.oral.change_question import ChangeQuestion
from grading.oral.changes.bank import BankQuestion
from grading.oral.changes.harm import NO_PROGRESS
from grading.oral.changes.source_diff import CONTEXT_LINES
from grading.oral.diff_lines import CODE_WIDTH, CodeLine, excerpt
from grading.oral.explaining.story_rows import TimelineRow
from grading.oral.explaining.wording import joined
from labkit.support.state.text import cut

# -- Selecting the printed parts -------------------------------------------------------------------

VALUES_MAX = 240
"""The most characters for the values that the changed code reads."""
REPORT_MAX = 230
"""The most characters for the failed check's message."""
ROWS_MAX = 10


@dataclass
class PrintedAnswer:
    """The printed part of a change's answer. The template reads its properties."""

    change: ChangeQuestion
    """The change and its complete answer, as a TypedDict."""
    context: int = CONTEXT_LINES
    """The number of unchanged lines on each side of the diff."""
    rows_shown: int = ROWS_MAX
    """The number of table rows to print. ``_shorten`` lowers it to save space."""

    def __post_init__(self) -> None:
        self.rows_shown = min(self.rows_shown, len(self.change["rows"]))

    @property
    def has_spare_row(self) -> bool:
        """Whether more rows are shown than the minimum that the examiner needs."""
        return self.rows_shown > self.change["rows_min"]

    @property
    def contrast(self) -> dict[str, str]:
        """A comparison of the decisive step with and without the change, as {label: text}.

        Both programs have the effects "before", then their own ("submitted" or "changed"), then those
        "after". If the change removes a save, the result could be::

            {"As submitted": "saves count = 1", "As changed": "(nothing here)",
             "Then, in both": "sends n1 Ack()"}
        """
        effects = self.change["contrast"]
        has_shared_effects = bool(effects["before"] or effects["after"])
        placeholder = "(nothing here)" if has_shared_effects else "(no effects)"
        texts = {
            "Values": joined(self.change["values"], VALUES_MAX),
            "First, in both": "; ".join(effects["before"]),
            "As submitted": "; ".join(effects["submitted"]) or placeholder,
            "As changed": "; ".join(effects["changed"]) or placeholder,
            "Then, in both": "; ".join(effects["after"]),
            "A later step": effects["later"],  # the first later step whose sends differ
        }
        return {label: text for label, text in texts.items() if text}

    @property
    def report(self) -> str:
        """The first line of the failed check's message, or "" if it would repeat the harm to the clients."""
        harm = self.change["harm"]  # such as "a lost write", or "" if no client saw any harm
        client_saw_wrong_result = harm not in ("", NO_PROGRESS)
        message_is_about_client_results = self.change["is_about_history"]  # as for linearizability
        if message_is_about_client_results and client_saw_wrong_result:
            return ""
        first_line = self.change["report"].partition("\n")[0]
        return cut(first_line, REPORT_MAX)

    @property
    def follows_violation(self) -> bool:
        """Whether the decisive step comes after the row in which the invariant is violated."""
        earlier_rows = takewhile(lambda row: row["mark"] != "decisive", self.change["rows"])
        return any(row["mark"] == "violation" for row in earlier_rows)

    @property
    def diff(self) -> list[CodeLine]:
        """The changed lines with their context, without the common indentation."""
        return excerpt(self.change["diff"], self.context)

    @property
    def rows(self) -> list[tuple[TimelineRow, str]]:
        """A (row, text of its results) pair for each printed row. Rank 0 is the most relevant row."""
        rows = (row for row in self.change["rows"] if row["rank"] < self.rows_shown)
        return [(row, "; ".join(row["results"])) for row in rows]


# -- Fitting the pages -----------------------------------------------------------------------------

PAGE_LINES = 60
"""The lines of a page, without some slack at the page break."""
FIXED_LINES = 14
"""The lines of the title, the introduction and the scale."""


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


def answers_fitted_to_pages(
    changes: Sequence[ChangeQuestion], questions: Sequence[BankQuestion]
) -> list[PrintedAnswer]:
    """Return the answer to each of the `changes`, shortened to leave room for the general `questions`."""
    other_lines = FIXED_LINES + sum(question_height(question) for question in questions)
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
    return sum(answer_height(answer) for answer in answers)


# -- Estimating heights ----------------------------------------------------------------------------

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


def answer_height(answer: PrintedAnswer) -> float:
    """Estimate the lines of the answer on one change: its paragraphs, table of events, and diff."""
    row_lengths = [_row_length(row, results) for row, results in answer.rows]
    contrast_lengths = [len(text) for text in answer.contrast.values()]
    code_lengths = [len(line.text) for line in answer.diff]
    note_lines = 0 if answer.change["is_first"] else 1  # "The changed code also runs earlier"
    return (
        CHANGE_LINES
        + _wrapped_lines([_harm_length(answer), _property_length(answer)], TEXT_WIDTH)
        + _wrapped_lines(row_lengths, ROW_WIDTH)
        + _wrapped_lines(contrast_lengths, CONTRAST_WIDTH)
        + ROW_SPACING * len(row_lengths)
        + _wrapped_lines(code_lengths, CODE_WIDTH)
        + note_lines
    )


def _harm_length(answer: PrintedAnswer) -> int:
    if not answer.change["harm"]:
        return HARM_LABEL + NO_HARM_NOTE
    return HARM_LABEL + len(answer.change["harm"]) + len(answer.change["harm_text"])


def _property_length(answer: PrintedAnswer) -> int:
    invariant = answer.change["invariant"]
    name_length = len(invariant) if invariant else NO_INVARIANT_NOTE
    return PROPERTY_LABEL + name_length + len(answer.report)


def question_height(question: BankQuestion) -> float:
    """Estimate the lines of a question from the bank, with its model answer."""
    lengths = [QUESTION_LABEL + len(question.text), ANSWER_LABEL + len(question.answer)]
    return QUESTION_LINES + _wrapped_lines(lengths, TEXT_WIDTH)


def _row_length(row: TimelineRow, results: str) -> int:
    return len(f"{row['event']}: {results}") + MARK_LABELS.get(row["mark"], 0)


def _wrapped_lines(lengths: Iterable[int], width: int) -> int:
    """Count the lines that paragraphs of these `lengths` take, at `width` characters a line."""
    return sum(max(1, math.ceil(length / width)) for length in lengths)
