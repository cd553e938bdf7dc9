"""Format the report of ``check(...)`` as HTML, for a notebook. ``Outline`` decides what the report says.

The HTML needs no script or kernel, and stays readable if its styles are removed. A failure fits on the
screen, unless its message is very long: its steps get only the room that the text leaves.
"""

import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from html import escape
from itertools import starmap
from math import inf

from labkit.figures.assets import module, stylesheet
from labkit.figures.html_tree import folded
from labkit.support.shell import cell_id, notebook_shell
from labkit.support.state.text import cut_message
from labkit.testing.display.outline import MARKS, Outline
from labkit.testing.display.verdict_fields import (
    BROKEN_RULE,
    CHECK_HEADING,
    LOOK_AT,
    NOT_TESTED,
    PROBLEM,
    REFERENCE,
    WHAT_MAX,
    ReportField,
    also_broken,
    command,
    evidence_of,
    scenario_fields,
)
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.explanation import broken_rule

SIGN_CLASSES = {"✓": "lk-pass", "✗": "lk-fail", "?": "lk-warning", "○": "lk-hint", "◐": "lk-so-far"}
"""The CSS class for each sign of a result."""
HEIGHT_MAX = 450
"""After Shift+Enter in a window of 800 pixels, JupyterLab shows this much of an output."""
FRAME_HEIGHT = 98
"""The pixels for the card's padding, its result, the line above its steps and its row of folds."""
FIELD_CLASSES = {
    BROKEN_RULE: "lk-rule",
    PROBLEM: "lk-rule",
    NOT_TESTED: "lk-rule lk-untested",
    LOOK_AT: "lk-advice",
    REFERENCE: "lk-hint",
}
LINE_SIZES = {"lk-rule": (70, 21, 18), "lk-advice": (82, 18.2, 6), "": (92, 18.2, 6)}
"""For a field's first CSS class: the characters on a line, and the pixels of a line and of the padding."""
TEST_NAME = re.compile(r"\([A-Z]\w+\)$")
"""Matches a name such as "(BasicAgree)" at the end of a check's title."""
REPORT_CLASSES = "lk lk-report mathjax_ignore tex2jax_ignore"
"""The last two turn MathJax off: a dollar sign in a learner's value must not start a formula."""
SHOW_TOP = """
const card = document.currentScript?.previousElementSibling;
if (card) for (const part of [card, card.firstElementChild]) scrollToNewOutput(part, "nearest");
"""
"""The script that scrolls just enough to show the card or, if that is too tall, its top."""


def as_html(report: Outline, button: str = "") -> str:
    """Return the report. `button` is the HTML of the button that opens the debugger."""
    style = stylesheet("base") + stylesheet("report")
    if report.example:
        style += stylesheet("replicas")
    parts = _with_failures(report, button) if report.has_failed else _without_failures(report)
    plain_class = "" if report.has_failed else " lk-plain"
    card = f'<style>{style}</style><div class="{REPORT_CLASSES}{plain_class}">{"".join(parts)}</div>'
    if report.has_failed and cell_id(notebook_shell()):  # only an interactive front end sends the id
        return f"{card}<script>(() => {{\n{module(('guide',))}{SHOW_TOP}}})()</script>"
    return card


def _without_failures(report: Outline) -> Iterator[str]:
    """Yield a report without failures: one line, which unfolds to list the passed checks."""
    line = f"{_mark(report.mark)} {escape(report.result)}"
    if report.passes:
        yield f'<details class="lk-result"><summary>{line}</summary>{_list_of_passes(report)}</details>'
    else:
        yield f'<div class="lk-result">{line}</div>'
    yield from map(_note, report.footnotes)
    yield from map(_warning, report.other_warnings)
    yield _handler_output(report)


def _with_failures(report: Outline, button: str) -> Iterator[str]:
    """Yield a report that explains one failure within HEIGHT_MAX, and ends with a row of folds."""
    from labkit.figures.diagrams import failure  # imported late: only a failure needs it

    scenario = report.broken_rules[0] if report.broken_rules else None
    fields = scenario_fields(scenario) if scenario else report.explanation
    shown = [field for field in fields if field.label != REFERENCE]
    if not report.whole:
        shown = [ReportField(label, cut_message(text, WHAT_MAX)) for label, text in shown]
    warnings = [(PROBLEM, warning) for warning in report.warnings]  # none is taller than such a field
    room = HEIGHT_MAX - FRAME_HEIGHT - sum(starmap(_text_height, [*shown, *warnings]))

    yield from map(_warning, report.first_warnings)
    yield f'<div class="lk-result">{_mark(report.mark)} <b>{escape(report.result)}</b></div>'
    yield _fields(shown)
    if scenario:
        yield failure.last_steps([("", call) for call in scenario.calls], room)
    elif report.example:
        yield failure.first_screen(report.example, inf if report.may_scroll else room)
    yield from map(_warning, report.other_warnings)

    yield '<div class="lk-next">'
    if cut_fields := [field for field in fields if field not in shown and field.label != REFERENCE]:
        yield folded("The whole message", _fields(cut_fields))
    if scenario:
        yield from _scenario_folds(report, button)
        yield _reference(fields, commands=())
    else:
        yield from _run_folds(report, button)
    yield _handler_output(report)
    yield _other_checks(report)
    yield "</div>"


def _text_height(label: str, text: str) -> float:
    """Estimate the height of a field. Only its first line wraps."""
    columns, line_height, padding = LINE_SIZES[FIELD_CLASSES.get(label, "").partition(" ")[0]]
    first, *further = text.split("\n")
    return padding * (1 + bool(further)) + line_height * (len(textwrap.wrap(first, columns)) + len(further))


def _run_folds(report: Outline, button: str) -> Iterator[str]:
    """Yield the debugger's button, and the folds on the check's own run."""
    from labkit.figures.diagrams.failure import folds

    yield button
    if report.example:
        yield from folds(report.example, show_steps=report.whole or report.steps_have_output)
    yield _reference(report.explanation, report.commands)


def _scenario_folds(report: Outline, button: str) -> Iterator[str]:
    """Yield the scenario's steps, the other broken rules, and the check's own failure with its debugger."""
    from labkit.figures.diagrams.failure import PAGE_ROOM, first_screen

    scenario, *others = report.broken_rules
    yield folded("Steps", _aligned("\n".join(scenario.steps)))
    if others:
        yield folded("Other broken rules", _fields(map(also_broken, others)))
    parts = [
        f'<div class="lk-result">{CHECK_HEADING}</div>',
        _fields(field for field in report.explanation if field.label != REFERENCE),
        first_screen(report.example, PAGE_ROOM) if report.example else "",
        f'<div class="lk-next">{"".join(_run_folds(report, button))}</div>',
    ]
    yield folded("The check's own run", "".join(parts))


def _reference(fields: Iterable[ReportField], commands: Sequence[ReportField]) -> str:
    """Return the fold with the rule's source and the calls of ``debug`` and ``replay``, or ""."""
    source = _fields(field for field in fields if field.label == REFERENCE)
    if not commands:
        return source and folded("Reference", source)
    calls = " or ".join(f"<code>{escape(call)}</code>" for _, call in commands)
    return folded("Reference and replay" if source else "Replay", source + _field("in a cell", calls))


def _fields(fields: Iterable[ReportField]) -> str:
    """Format labelled fields, such as "Broken rule" and "What happened"."""
    return "".join(
        _field(label, _check_title(text) if label == BROKEN_RULE else _message(text))
        for label, text in fields
    )


def _field(label: str, html: str) -> str:
    kind = FIELD_CLASSES.get(label, "")
    return f'<div class="lk-field {kind}"><b>{label.capitalize()} </b><div>{html}</div></div>'


def _other_checks(report: Outline) -> str:
    """Return the fold with the other failures, the passes and the checks that did not run, or ""."""
    failures = _list(map(_listed_failure, report.further)) if report.further else ""
    passes = _list_of_passes(report) if report.passes else ""
    html = failures + passes + "".join(map(_note, report.footnotes))
    return html and folded("Other checks", html, is_open=report.first is None)


def _check_title(title: str) -> str:
    """Format a title. The name of a similar test in another course, such as "(BasicAgree)", is set small."""
    return TEST_NAME.sub(r'<span class="lk-caption">\g<0></span>', escape(title))


def _message(text: str) -> str:
    """Format a message. Its further lines are a traceback or a table, so they keep their alignment."""
    first, _, rest = text.partition("\n")
    return escape(first) + (rest and _aligned(rest))


def _aligned(text: str) -> str:
    return f'<pre class="lk-aligned" tabindex="0">{escape(text)}</pre>'


def _listed_failure(verdict: Verdict) -> str:
    """Format a failure that the report lists, but does not explain."""
    title = "" if verdict.status == "failed" else f"<b>{escape(broken_rule(verdict))}</b><br>"
    replay = f"<code>{escape(command('replay', verdict))}</code>" if verdict.counterexample else ""
    shown = cut_message(verdict.what, WHAT_MAX)
    whole = folded("The whole message", _message(verdict.what)) if shown != verdict.what else ""
    return f"<li><div>{_mark(MARKS[verdict.status])} {title}{_message(shown)}{whole}</div>{replay}</li>"


def _list_of_passes(report: Outline) -> str:
    broken = {broken_rule(verdict) for verdict in report.failures if verdict.status == "failed"}

    def item(verdict: Verdict) -> str:
        if verdict.check.title in broken:
            note = _note("This check's own cases passed, but another check found the rule broken.")
            return f"<li>{escape(verdict.check.title)}{note}</li>"
        notes = "".join(map(_note, evidence_of(verdict)))
        mark = report.mark if report.is_provisional and verdict.skipped_for else MARKS["passed"]
        return f"<li>{_mark(mark)} {escape(verdict.check.title)}{notes}</li>"

    return _list(map(item, report.passes))


def _list(items: Iterable[str]) -> str:
    return f'<ul class="lk-checks">{"".join(items)}</ul>'


def _handler_output(report: Outline) -> str:
    if report.printed is None:
        return ""
    steps = ("\n  printed: ".join([step, *lines]) for step, lines in report.printed.steps)
    text = escape("\n".join(steps))
    return folded(report.printed.heading, f"<pre>{text}</pre>", is_open=True)


def _mark(sign: str) -> str:
    return f'<b class="lk-mark {SIGN_CLASSES[sign]}">{sign}</b>'


def _note(text: str) -> str:
    return f'<div class="lk-hint">{_with_code(text)}</div>'


def _warning(text: str) -> str:
    return f'<div class="lk-callout lk-warning">! {_with_code(text)}</div>'


def _with_code(text: str) -> str:
    """Escape a text, and set the parts between backticks as code."""
    return re.sub(r"`([^`\n]+)`", r"<code>\1</code>", escape(text))
