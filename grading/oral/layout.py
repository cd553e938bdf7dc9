"""Shorten the answers of an examiner's sheet to fill two printed pages, or three if they need more.

Heights are estimated in lines of text. The constants match the print styles in ``examiner.html``, for the
width of A4 and the height of US Letter.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import NamedTuple

from grading.oral.bank import Question
from grading.oral.candidates import CONTEXT_LINES, DiffLine
from grading.oral.harm import NO_PROGRESS
from grading.oral.preparation import ChangeQuestion
from grading.oral.story import Row
from grading.oral.wording import joined
from labkit.state.text import cut

PAGE_LINES = 60
"""The lines of a page, without some slack at the page break."""
FIXED_LINES = 14
"""The lines of the title, the introduction and the scale."""
TEXT_WIDTH = 116
ROW_WIDTH = 100
CONTRAST_WIDTH = 86
CODE_WIDTH = 80
CHANGE_LINES = 2.6
QUESTION_LINES = 0.6
ROW_SPACING = 0.1
"""The lines for headings and margins."""
MARK_WIDTHS = {"first": 38, "violation": 14, "decisive": 14}
ROWS_MAX = 10
CUTS = (ROWS_MAX, 3), (8, 2), (6, 1), (5, 1)
"""The numbers of rows and of context lines to which the answers are cut in turn. Essential rows stay."""
VALUES_MAX = 240
REPORT_MAX = 230
CODE_MAX = 200


class Code(NamedTuple):
    """A line of a diff. `marked` is the part in which it differs from its counterpart."""

    sign: str
    number: int | None
    start: str
    marked: str = ""
    end: str = ""


@dataclass
class Answer:
    """The printed part of a change's answer."""

    change: ChangeQuestion
    context: int = CONTEXT_LINES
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
        absent = "(nothing here)" if contrast["before"] or contrast["after"] else "(no effects)"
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
        is_about_history = self.change["is_about_history"] and self.change["harm"] not in ("", NO_PROGRESS)
        if is_about_history:
            return ""
        return cut(self.change["report"].partition("\n")[0], REPORT_MAX)

    @property
    def follows_violation(self) -> bool:
        """Whether the property is violated before the decisive step."""
        marks = (row["mark"] for row in self.change["rows"])
        return "violation" in takewhile(lambda mark: mark != "decisive", marks)

    @property
    def diff(self) -> list[Code]:
        """The changed lines with their context, without the common indentation."""
        lines = self.change["diff"]
        changed = [place for place, (sign, _, _) in enumerate(lines) if sign != " "] or [0]
        lines = lines[max(0, changed[0] - self.context) : changed[-1] + self.context + 1]
        lines = [line for line in lines if line[2].strip()]
        indent = min((len(text) - len(text.lstrip()) for _, _, text in lines), default=0)
        return [*map(_shortened, marked([(sign, number, text[indent:]) for sign, number, text in lines]))]

    @property
    def rows(self) -> list[tuple[Row, str]]:
        """The most relevant rows, each with its results as one text."""
        rows = (row for row in self.change["rows"] if row["rank"] < self.rows_shown)
        return [(row, "; ".join(row["results"])) for row in rows]

    @property
    def height(self) -> float:
        """The estimated number of lines."""
        change = self.change
        harm = change["harm_text"] + change["harm"] if change["harm"] else " " * (TEXT_WIDTH + 20)
        texts = [f"{harm}{'':18}", f"{change['invariant'] or ' ' * 35}{self.report}{'':40}"]
        rows = [
            f"{row['event']}: {results}{'':{MARK_WIDTHS.get(row['mark'], 0)}}" for row, results in self.rows
        ]
        code = ["".join(line[2:]) for line in self.diff]
        return (
            CHANGE_LINES
            + _lines(texts, TEXT_WIDTH)
            + _lines(rows, ROW_WIDTH)
            + _lines(self.contrast.values(), CONTRAST_WIDTH)
            + ROW_SPACING * len(rows)
            + _lines(code, CODE_WIDTH)
            + (not change["is_first"])
        )


def fitted(changes: Sequence[ChangeQuestion], questions: Sequence[Question]) -> list[Answer]:
    """Return the answers. Leave out the least relevant rows and the outer lines of code, as far as needed."""
    taken = FIXED_LINES + sum(map(_question_height, questions))
    for pages in 2, 3:
        answers = [Answer(change) for change in changes]
        if _shorten(answers, pages * PAGE_LINES - taken):
            break
    return answers


def _question_height(question: Question) -> float:
    return QUESTION_LINES + _lines([f"{'':18}{question.text}", f"{'':16}{question.answer}"], TEXT_WIDTH)


def _shorten(answers: Sequence[Answer], room: float) -> bool:
    """Shorten the answers in place, and return whether they fit."""
    for rows_min, context_min in CUTS:
        while sum(answer.height for answer in answers) > room and answers:
            longest = max(answers, key=lambda answer: (answer.has_spare_row, answer.rows_shown))
            widest = max(answers, key=lambda answer: answer.context)
            if longest.has_spare_row and longest.rows_shown > rows_min:
                longest.rows_shown -= 1
            elif widest.context > context_min:
                widest.context -= 1
            else:
                break
    return sum(answer.height for answer in answers) <= room


def marked(diff: Sequence[DiffLine]) -> list[Code]:
    """If one line replaces another, mark the part in which they differ."""
    pair = [text for sign, _, text in diff if sign != " "]
    is_replacement = [sign for sign, _, _ in diff if sign != " "] == ["-", "+"]
    if not is_replacement or pair[0] == pair[1]:
        return [Code(*line) for line in diff]
    old, new = (re.findall(r"\w+|[<>=!]+|.", text) for text in pair)
    before = _common_start(old, new)
    after = _common_start(old[len(before) :][::-1], new[len(before) :][::-1])
    start, end = len("".join(before)), len("".join(after))
    return [
        Code(sign, number, text[:start], text[start : len(text) - end], text[len(text) - end :])
        if sign != " "
        else Code(sign, number, text)
        for sign, number, text in diff
    ]


def _common_start(first: Sequence[str], second: Sequence[str]) -> list[str]:
    return [
        token for token, _ in takewhile(lambda pair: pair[0] == pair[1], zip(first, second, strict=False))
    ]


def _shortened(line: Code) -> Code:
    if len("".join(line[2:])) <= CODE_MAX:
        return line
    if not (line.marked or line.end):
        return line._replace(start=cut(line.start, CODE_WIDTH if line.sign == " " else CODE_MAX))
    return Code(
        line.sign, line.number, *(cut(part, CODE_MAX // 3) for part in (line.start, line.marked, line.end))
    )


def _lines(texts: Iterable[str], width: int) -> int:
    return sum(math.ceil(len(text) / width) or 1 for text in texts)
