"""Select the parts of a model answer that are printed on the examiner's sheet for an oral check.

An answer explains one change to the student's program. It has the diff, the *harm* that a client sees, the
violated property, and a table of events. In that table, the *decisive* step is the one that causes the
failure, and its *contrast* says what the code does there with and without the change.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import takewhile

from grading.oral.change_question import ChangeQuestion
from grading.oral.diff_lines import CodeLine, excerpt
from grading.oral.harm import NO_PROGRESS
from grading.oral.source_diff import CONTEXT_LINES
from grading.oral.story_rows import TimelineRow
from grading.oral.wording import joined
from labkit.state.text import cut

# The most characters for the values that the changed code reads, and for the check's message.
VALUES_MAX = 240
REPORT_MAX = 230

ROWS_MAX = 10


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
