"""A table for the notebook, as HTML and as text."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from html import escape

from labkit.figures import NO_MATH, stylesheet

STYLE = """
.lk.lk-hunt { overflow-x: auto; }
.lk.lk-hunt table { width: 100%; margin: 6px 0; border-collapse: collapse; table-layout: auto;
  font: inherit; }
.lk.lk-hunt table :is(th, td) { padding: 4px 8px; border-bottom: 1px solid var(--lk-edge); max-width: none;
  background: var(--lk-tone-fill, var(--lk-paper)); color: var(--lk-tone, var(--lk-ink));
  text-align: left; vertical-align: top; white-space: pre-line; }
.lk.lk-hunt table td.lk-hint { color: var(--lk-soft); }
.lk.lk-hunt table td:is(.lk-pass, .lk-fail) { font-weight: 600; }
.lk.lk-hunt .lk-note { margin-top: 4px; overflow-wrap: anywhere; }
"""


@dataclass(frozen=True)
class Cell:
    text: str
    tone: str = "text"  # or one of the kit's classes: "pass", "fail", "warning" or "hint"


@dataclass(frozen=True, repr=False)
class Table:
    title: str
    header: Sequence[str]
    rows: Sequence[Sequence[Cell]]
    notes: Sequence[str]
    finding: str = ""

    def __repr__(self) -> str:
        rows = [self.header, *([cell.text for cell in row] for row in self.rows)]
        lines = ["; ".join(row).replace("\n", " ") for row in rows]
        return "\n".join(filter(None, [self.title, self.finding, *lines, *self.notes]))

    def _repr_html_(self) -> str:
        header = "".join(f'<th scope="col">{escape(text)}</th>' for text in self.header)
        body = "".join(f"<tr>{''.join(map(_cell_html, row))}</tr>" for row in self.rows)
        notes = "".join(f'<div class="lk-note">{escape(note)}</div>' for note in self.notes)
        finding = f'<div class="lk-note lk-callout">{escape(self.finding)}</div>' if self.finding else ""
        return (
            f'<style>{stylesheet("base")}{STYLE}</style><div class="lk lk-hunt {NO_MATH}">'
            f'<div class="lk-title">{escape(self.title)}</div>{finding}'
            f"<table><thead><tr>{header}</tr></thead><tbody>{body}</tbody></table>{notes}</div>"
        )


def _cell_html(cell: Cell) -> str:
    return f'<td class="lk-{cell.tone}">{escape(cell.text)}</td>'
