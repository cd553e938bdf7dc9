"""Shorten the answers of an examiner's sheet until they fit on two printed pages.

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
from grading.oral.results import RESULTS_MAX
from grading.oral.story import Row
from grading.oral.wording import joined
from labkit.nodes.legacy_text import without_remarks
from labkit.state.text import cut

LINES = 134
"""The lines of two pages, without the title, the introduction, the scale and some slack at the page break."""
TEXT_WIDTH, ROW_WIDTH, CODE_WIDTH = 128, 116, 110
CHANGE_LINES, QUESTION_LINES, ROW_SPACING = 4, 1, 0.1
"""The lines for headings and margins."""
MARK_WIDTHS = {"first": 38, "violation": 14, "decisive": 14}
ROWS_MAX, ROWS_WANTED, ROWS_MIN = 15, 8, 3
CONTRAST_MAX, REPORT_MAX, CODE_MAX = 330, 230, 200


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
    contrast_max: int = CONTRAST_MAX

    def __post_init__(self) -> None:
        self.rows_shown = min(self.rows_shown, len(self.change["rows"]))

    @property
    def contrast(self) -> dict[str, str]:
        """The texts of the decisive step."""
        contrast, limit = self.change["contrast"], self.contrast_max
        return {
            "values": joined(self.change["values"], limit),
            "submitted": joined(contrast["submitted"], limit),
            "changed": joined(contrast["changed"], limit),
            "both": joined(contrast["both"], limit * 2 // 3),
            "later": contrast["later"] if limit == CONTRAST_MAX else "",
        }

    @property
    def report(self) -> str:
        """The first line of the check's message, unless the harm says the same."""
        is_about_history = self.change["is_about_history"] and self.change["harm"] not in ("", NO_PROGRESS)
        if is_about_history:
            return ""
        what = self.change.get("report") or without_remarks(self.change["check"]["what"])
        return cut(what.partition("\n")[0], REPORT_MAX)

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
        return [(row, _results(row)) for row in rows]

    @property
    def height(self) -> float:
        """The estimated number of lines."""
        change = self.change
        harm = change["harm_text"] + change["harm"] if change["harm"] else " " * (TEXT_WIDTH + 20)
        texts = [f"{harm}{'':90}", f"{change['invariant'] or ' ' * 35}{self.report}{'':45}"]
        rows = [
            f"{row['event']}: {results}{'':{MARK_WIDTHS.get(row['mark'], 0)}}" for row, results in self.rows
        ]
        contrast = [
            f"{'':24}{text}"
            for name, text in self.contrast.items()
            if text or name in ("submitted", "changed")
        ]
        code = ["".join(line[2:]) for line in self.diff]
        return (
            CHANGE_LINES
            + _lines(texts, TEXT_WIDTH)
            + _lines([*rows, *contrast], ROW_WIDTH)
            + ROW_SPACING * len(rows)
            + _lines(code, CODE_WIDTH)
            + (not change["is_first"])
        )


def _results(row: Row) -> str:
    if row.get("is_shortened"):
        return "; ".join(row["results"])
    return joined(row["results"], RESULTS_MAX)


def fitted(changes: Sequence[ChangeQuestion], questions: Sequence[Question]) -> list[Answer]:
    """Return the answers. Leave out the least relevant rows and the outer lines of code, as far as needed."""
    answers = [Answer(change) for change in changes]
    texts = [text for one in questions for text in (f"{'':18}{one.text}", f"{'':16}{one.answer}")]
    room = LINES - _lines(texts, TEXT_WIDTH) - QUESTION_LINES * len(questions)
    for rows_min, context_min in (ROWS_WANTED + 3, 3), (ROWS_WANTED, 2), (ROWS_WANTED - 2, 1), (ROWS_MIN, 0):
        while sum(one.height for one in answers) > room:
            if long := [one for one in answers if one.rows_shown > rows_min]:
                max(long, key=lambda one: one.rows_shown).rows_shown -= 1
            elif wide := [one for one in answers if one.context > context_min]:
                max(wide, key=lambda one: one.context).context -= 1
            else:
                break
    if sum(one.height for one in answers) > room:
        for one in answers:
            one.contrast_max //= 2
    return answers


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
