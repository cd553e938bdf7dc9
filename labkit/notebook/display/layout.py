"""The rows of a report, as text wrapped for a terminal and as HTML that wraps to fit its window."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable
from dataclasses import dataclass
from html import escape

from labkit.nodes.counterexample import DETAILS_MAX, Counterexample

TEXT_COLUMNS, LABEL_COLUMNS = 96, 16
STACKED_FROM = 60
"""If one step is longer than this, the results of all steps go below them, so that they line up."""
STYLE = "margin: 0.4em 0; white-space: pre-wrap; word-break: normal; overflow-wrap: anywhere"
FONT = "font-size: var(--jp-code-font-size, 13px)"


@dataclass(frozen=True)
class Line:
    """A line that is indented by `indent` columns."""

    text: str
    indent: int = 0

    def __str__(self) -> str:
        return _wrapped(" " * self.indent, self.text) if self.indent else self.text

    def html(self) -> str:
        """Render the line, with continuation lines indented a little further."""
        return f'<div style="padding-left: {self.indent + 2}ch; text-indent: -2ch">{escape(self.text)}</div>'


@dataclass(frozen=True)
class Field:
    """A row that consists of a label, such as "what happened", and a text value."""

    label: str
    text: str
    is_list: bool = False
    whole: str = ""
    """The complete text, if `text` is shortened. In HTML, a click shows it."""

    def __str__(self) -> str:
        head = f"  {self.label:<{LABEL_COLUMNS}}"
        if self.is_list:  # list items are never wrapped
            return head + self.text.replace("\n", "\n" + " " * len(head))
        return _wrapped(head, self.text)

    def html(self) -> str:
        """Render the field. The text moves below its label if there is no room beside it."""
        row = _pair(f"{self.label:<{LABEL_COLUMNS}}", self.text, indent=2, hang=2)
        return row + (
            Folded(" " * (LABEL_COLUMNS + 2) + "in full", (self.whole,)).html() if self.whole else ""
        )


@dataclass(frozen=True)
class Steps:
    """The steps of a counterexample. If `last` is set, only that many steps from the end are shown."""

    counterexample: Counterexample
    last: int | None = None
    details: int = DETAILS_MAX

    def __str__(self) -> str:
        return self.counterexample.steps_text(self.last, self.details)

    def html(self) -> str:
        """Render the steps. Results appear beside short steps, and otherwise below them."""
        steps = self.counterexample.numbered(self.last)
        heads = self.counterexample.heads(self.last)
        width = min(40, max(map(len, heads), default=0))
        is_stacked = any(len(head) > STACKED_FROM for head in heads)
        rows = [Line(self.counterexample.heading(self.last), 2).html()]
        for (number, formatted), head in zip(steps, heads, strict=True):
            details = "; ".join(formatted.details)
            rows.append(
                _pair(f"{number:>3}  {head:<{width}}  ", details, indent=2, hang=7, is_stacked=is_stacked)
            )
            rows += [Line(f"printed: {line}", 9).html() for line in formatted.printed]
        return "".join(rows)


@dataclass(frozen=True)
class Folded:
    """A collapsible line. In HTML, clicking it shows the `details`; plain text omits them."""

    text: str
    details: tuple[str, ...]

    def __str__(self) -> str:
        return self.text

    def html(self) -> str:
        """Render a ``<details>`` element. An ellipsis replaces its triangle, to keep ✓ and ✗ aligned."""
        style = "display: block; cursor: pointer; padding-left: 2ch; text-indent: -2ch"
        body = "".join(Line(line, 2).html() for line in self.details)
        return f'<details><summary style="{style}">{escape(self.text)} …</summary>{body}</details>'


Row = Line | Field | Steps | Folded


def as_html(rows: Iterable[Row]) -> str:
    """Render the rows as HTML in the notebook's code font size. Long lines wrap to fit the window."""
    body = "".join(row.html() for row in rows)
    return f'<pre style="{STYLE}; {FONT}">{body}</pre>' if body else ""


def _pair(label: str, text: str, *, indent: int, hang: int, is_stacked: bool = False) -> str:
    """Render a label and its text. If `is_stacked`, the text is always below the label, which is bold."""
    weight, basis = ("; font-weight: 600", "100%") if is_stacked else ("", "44ch")
    left = f'<div style="margin-left: -{hang}ch; padding-left: {hang}ch; text-indent: -{hang}ch{weight}">'
    right = f'<div style="flex: 1 1 {basis}; min-width: 0">{escape(text)}</div>' if text else ""
    row = f"display: flex; flex-wrap: wrap; padding-left: {indent + hang}ch"
    return f'<div style="{row}">{left}{escape(label)}</div>{right}</div>'


def _wrapped(head: str, text: str) -> str:
    first, *rest = text.splitlines() or [""]
    lines = [*(textwrap.wrap(first, TEXT_COLUMNS - len(head), break_long_words=False) or [""]), *rest]
    return "\n".join([head + lines[0], *(" " * len(head) + line for line in lines[1:])])
