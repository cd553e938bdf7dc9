"""Format the steps of a counterexample as the rows of a report, each with a label beside its text.

A step has three forms:

- A *brief row* has a line for the input and one for the results. Longer text ends in "…".
- The *box* of a test's last step has a row each for its input, output and state change.
- A *whole row* has everything that was recorded.

A report must fit on a screen without the help of a script, so each part comes with its estimated height.
The estimates follow report.css, for a width of 830 pixels: a JupyterLab window of 1280 with its sidebar open.
"""

import re
import textwrap
from collections.abc import Iterable, Sequence
from html import escape
from typing import NamedTuple

from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.text import wording
from labkit.reports.effect_lines import EFFECTS_MAX, shortened
from labkit.reports.formatted_step import FormattedStep
from labkit.support.state.text import MESSAGE_MAX, brief, readable, short_form_of
from labkit.support.state.values import fields_of

COLUMNS = 94
"""The number of characters on a line of code."""
LINE_HEIGHT = 17
ROW_PADDING = 4
BOX_PADDING = 7
WHOLE_INPUT_MAX = 1_000
ARROW = "⇒"
NOT_RECORDED = "not recorded"
_CLASS_NAME = re.compile(r"\b[A-Z]\w+(?=\()")
_FIELD_NAME = re.compile(r"\b\w+=")


class Block(NamedTuple):
    """A part of a report, and its estimated height in pixels."""

    html: str = ""
    height: float = 0


def stacked(blocks: Iterable[Block]) -> Block:
    """Put the blocks below one another."""
    parts = list(blocks)
    return Block("".join(part.html for part in parts), sum(part.height for part in parts))


def clipped(text: str, limit: int = COLUMNS) -> str:
    """Replace the end of a text that is longer than `limit` by "…"."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


def text_line(text: str, kind: str = "") -> Block:
    """Format a line with the CSS class `kind`. The names of classes are bold, and those of fields faint."""
    html = _FIELD_NAME.sub(r"<i>\g<0></i>", escape(text))
    html = _CLASS_NAME.sub(r"<b>\g<0></b>", html).replace(ARROW, f"<span>{ARROW}</span>")
    return Block(f'<div class="{kind}">{html}</div>', LINE_HEIGHT * len(textwrap.wrap(text, COLUMNS)))


def row(label: str, lines: Iterable[Block], kind: str = "") -> Block:
    """Put `lines` beside their label. A row without text is left out."""
    text = stacked(line for line in lines if line.height)
    if not text.html:
        return Block()
    html = f"<b><span>{escape(label)}</span> </b><div>{text.html}</div>"
    return Block(f'<div class="lk-field lk-row {kind}">{html}</div>', text.height + ROW_PADDING)


def box(rows: Iterable[Block]) -> Block:
    """Group these rows in a box. Its colour is neutral, because they need not show the mistake."""
    content = stacked(rows)
    return Block(f'<div class="lk-box">{content.html}</div>', content.height + BOX_PADDING)


def whole_row(label: str, step: FormattedStep, comparison: str = "") -> Block:
    """Show all that was recorded about a step. `comparison` tells its message from an earlier one."""
    printed = (f"printed: {line}" for line in step.printed)
    results = [comparison, *step.effect_texts, *printed, step.state_text(len(step.changes))]
    lines = [text_line(text, "lk-hint") for text in results]
    return row(label, [text_line(_input(step, WHOLE_INPUT_MAX)), *lines], "lk-whole")


def brief_row(label: str, step: FormattedStep, claim: str = "") -> Block:
    """Show a step in a few lines. `claim` is what the invariant says of it, and replaces its results."""
    given, results = _input(step, COLUMNS), claim or _results(step)
    lines = [text_line(given), text_line(results, "lk-claim" if claim else "lk-hint")]
    if len(f"{given} {results}") <= COLUMNS:
        lines = [Block(f'<div class="lk-joined">{stacked(lines).html}</div>', LINE_HEIGHT)]
    return row(label, [*lines, text_line(step.note, "lk-note")])


def last_step_box(label: str, step: FormattedStep, unchanged: Sequence[str], room: float) -> Block:
    """Show a step as input, output and state change, with as many details as fit in `room` pixels."""
    boxes = (_step_box(label, step, unchanged, limit) for limit in range(EFFECTS_MAX, 1, -1))
    return next((each for each in boxes if each.height <= room), None) or _step_box(label, step, (), 1)


def _step_box(label: str, step: FormattedStep, unchanged: Sequence[str], limit: int) -> Block:
    """Return the box with at most `limit` effects, changes and lines of input."""
    effects = [line.text for line in shortened(step.effects, limit, omits_facts=True)]
    if step.results is None:  # a legacy step has only its sends
        effects = [step.missing_effects_note, *effects] if effects else [NOT_RECORDED]
    elif step.results.background:
        effects.append(wording.background_left_out(step.results.background))
    changes = "; ".join(step.change_texts(limit)) or ("none" if step.records_state else NOT_RECORDED)
    output = [clipped(text, limit * COLUMNS) for text in effects if text] or ["none"]
    return box(
        [
            row(label, [text_line(_input(step, min(limit, 3) * COLUMNS)), text_line(step.note, "lk-note")]),
            row("Output", map(text_line, output)),
            row("State change", [text_line(changes)]),
            row("Unchanged", [text_line(clipped("; ".join(unchanged)))]),
        ]
    )


def _input(step: FormattedStep, limit: int) -> str:
    """Describe a step's input in `limit` characters, with the name of each field if there is room."""
    message = step.step.message
    if not is_message(message):
        return clipped(str(step), limit)
    # A placeholder class, whose fields have no names, has a short form too.
    text = step.text(short_form_of(message) or _with_field_names(message))
    if len(text) <= limit:
        return text
    room = limit - len(step.text(" "))  # for the message, so that the time and a crash still fit
    return clipped(step.text(brief(message, max(room, limit // 2))), limit)


def _with_field_names(message: object) -> str:
    fields = (f"{name}={readable(value, 2 * MESSAGE_MAX)}" for name, value in fields_of(message).items())
    return f"{type(message).__name__}({', '.join(fields)})"


def _results(step: FormattedStep) -> str:
    """Describe a step's main effect and its state changes on one line. Each gets at least half of it."""
    limit = 1 if step.step.cut is None else 2  # a crash ranks first, but the input already names it
    lines = shortened(step.effects, limit, omits_facts=True)
    texts = [line.text for line in lines if not line.is_gap and line.kind != "crash"]
    effects = "; ".join(filter(None, [step.missing_effects_note, *texts]))
    more = "; …" if any(line.is_gap for line in lines) else ""
    changes = "; ".join(step.change_texts())

    room = COLUMNS - len(f"{ARROW} ; {more}")
    shown = clipped(effects, max(room - len(changes), room // 2))
    text = "; ".join(filter(None, [shown, changes]))
    return text and clipped(f"{ARROW} {text}{more}")
