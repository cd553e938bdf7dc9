"""Draw a counterexample as HTML for a report or a feedback page.

The most useful view is shown, and the others are *folded* into ``<details>`` elements:

- A test of one node shows a diagram if the node receives a message, its last inputs, and its state.
- A run of several nodes shows a diagram. Their state is above it if that holds the *conflict*, the values
  that violate the invariant (two nodes with ``role = leader``, say).

A run may also have *evidence* on why it stalled, and *key steps*, the few most relevant to the
failure. The *essentials* of the state are the first few fields that the nodes' ``__display__`` selects.
The markup needs no script; report.css styles it.
"""

from __future__ import annotations

import warnings
from collections.abc import Iterator
from html import escape

from labkit.figures.diagrams.failure_diagram import KEY_STEPS_SHOWN
from labkit.figures.diagrams.spacetime import counterexample_picture
from labkit.figures.html_tree import folded
from labkit.figures.replicas import tables_html
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.run_summary import FINAL_STATE, MINIMIZED
from labkit.reports.step_listing import Numbered, heads
from labkit.state.tables import Comparison, ValueOrigin

HEADINGS = "Step", "Input", "What the node did"
STATE_MAX = 240
"""The number of characters for a step's state changes. Further changes are counted."""
INPUTS_SHOWN = 3
"""A test of one node shows this many of its last inputs. The earlier ones are folded."""


def failure_html(example: Counterexample, last: int | None, *, show_steps: bool = False) -> str:
    """Return the views of `example`. `show_steps` unfolds the list of steps.

    `last` limits the number of steps in the diagram. With None, it has them all.
    """
    views = (
        _single_node_views(example, show_steps)
        if example.is_unit_test
        else _run_views(example, last, show_steps)
    )
    return f'<div class="lk-views">{"".join(views)}{_other_state(example)}</div>'


def _single_node_views(example: Counterexample, show_steps: bool) -> Iterator[str]:
    """Yield the views of a test of one node: its diagram, its inputs, then its state."""
    if any(step.kind == "deliver" for step in example.schedule):
        yield _diagram(example, None)
    rows = _step_rows(example.numbered())
    shown = len(rows) if show_steps else INPUTS_SHOWN
    input_count = example.events
    if omitted := max(0, input_count - len(rows)):
        yield f'<div class="lk-caption">Not shown: {omitted:,} of the {input_count:,} inputs</div>'
    if earlier := rows[:-shown]:
        yield folded(counted(len(earlier), "earlier input"), _table(earlier))
    yield _table(rows[-shown:])
    essentials = example.replicas.essentials() if example.replicas else None
    if essentials:
        yield _state_tables(essentials)


def _run_views(example: Counterexample, last: int | None, show_steps: bool) -> Iterator[str]:
    """Yield the views of a run of several nodes, from top to bottom."""
    yield from (_labelled_text(label, text) for label, text in example.evidence)
    key_steps = example.key_steps(KEY_STEPS_SHOWN)
    if key_steps and not _picture_suffices(example):
        yield f'<div class="lk-caption">{escape(example.key_heading.capitalize())}</div>'
        yield _table(_step_rows(key_steps))

    picture, folded_picture = _pictures(example, last)
    summary_rows = {
        label: _labelled_text(label, text) for label, text in example.summary if label != FINAL_STATE
    }
    minimized = summary_rows.pop(MINIMIZED, "")  # how the run was shortened; shown with the steps
    yield picture
    yield from summary_rows.values()
    yield folded_picture

    steps = minimized + _table(_step_rows(example.numbered()))
    yield folded(example.heading().capitalize(), steps, is_open=show_steps)


def _picture_suffices(example: Counterexample) -> bool:
    """Whether this is a schedule with no named steps, or one whose marked conflict links to them."""
    if example.ranking:
        return False
    return not example.named_steps or bool(example.replicas and _has_conflict(example.replicas))


def _diagram(example: Counterexample, last: int | None) -> str:
    try:
        image = counterexample_picture(example, last=last or len(example.steps))
    except Exception as error:  # the rest of the report must still appear
        warnings.warn(f"labkit could not draw a diagram: {error!r}", RuntimeWarning, stacklevel=1)
        return "<p>The diagram could not be drawn. This is a bug in labkit.</p>"
    return image and f'<div class="lk-scrolls" tabindex="0" role="group" aria-label="Diagram">{image}</div>'


def _pictures(example: Counterexample, last: int | None) -> tuple[str, str]:
    """Return the pictures to show, and the replicas' state if it is folded."""
    diagram = _diagram(example, last)
    replicas = example.replicas
    essentials = None if replicas is None else replicas.essentials()
    if replicas is None or essentials is None:
        return diagram, ""

    state = _state_tables(essentials) + "".join(_origin(example, origin) for origin in replicas.origins)
    if not diagram or _has_conflict(essentials):
        return state + diagram, ""
    return diagram, folded(f"State of the nodes: {', '.join(essentials.field_names)}", state)


def _has_conflict(comparison: Comparison) -> bool:
    return any(cell.is_conflict for table in comparison.tables for cell in table.cells)


def _state_tables(comparison: Comparison) -> str:
    return f'<div class="lk-caption">{escape(comparison.title)}</div>{tables_html(comparison)}'


def _origin(example: Counterexample, origin: ValueOrigin) -> str:
    """Say when a conflicting value was set. A click shows that step, if the counterexample has it."""
    text = f"{origin.when.capitalize()}: {origin.text}"
    position = example.position_of(origin.step)
    if not position:
        return f"<div>{escape(text)}</div>"
    rows = _step_rows(example.numbered())
    return folded(text, _table([rows[position - 1]]))


def _other_state(example: Counterexample) -> str:
    """Return the folded view of the state that the main tables leave out, or ""."""
    others = example.replicas.others() if example.replicas else None
    final = "".join(_labelled_text(label, text) for label, text in example.summary if label == FINAL_STATE)
    if others is None:
        return folded("Other state", final) if final else ""
    return folded(f"Other state: {counted(len(others.field_names), 'field')}", tables_html(others) + final)


def _labelled_text(label: str, text: str) -> str:
    return f'<div class="lk-field lk-lines"><b>{label.capitalize()} </b><div>{escape(text)}</div></div>'


def _step_rows(steps: Numbered) -> list[str]:
    rows = []
    for (number, step), input_text in zip(steps, heads(steps), strict=True):
        effects = [*step.effect_texts, *(f"printed: {line}" for line in step.printed)]
        step_input = _lines(input_text.split("\n"))
        cells = f"<td>{step_input}</td><td>{_lines(effects)}{_changes(step)}</td>"
        rows.append(f'<tr><th scope="row">{number}</th>{cells}</tr>')
    return rows


def _lines(lines: list[str]) -> str:
    return "".join(f"<div>{escape(line)}</div>\n" for line in lines)


def _changes(step: FormattedStep) -> str:
    """Show as many of a step's state changes as fit in STATE_MAX characters, but at least one."""
    count = len(step.changes)
    while count > 1 and len(step.state_text(count)) > STATE_MAX:
        count -= 1
    text = step.state_text(count)
    return f'<div class="lk-step-state">{escape(text)}</div>' if text else ""


def _table(rows: list[str]) -> str:
    head = "".join(f'<th scope="col">{heading}</th>' for heading in HEADINGS)
    return (
        f'<table class="lk-step-table"><thead><tr>{head}</tr></thead><tbody>{"".join(rows)}</tbody></table>'
    )
