"""Condense a long counterexample to the steps that are relevant to its failure message."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from labkit.nodes.counterexample import FormattedStep
from labkit.nodes.formatting import attribute_of
from labkit.nodes.plain import counted, words
from labkit.nodes.trace import ENDS

SHOWN, CONDENSED_MAX = 12, 25
"""The number of steps shown by default, and the maximum number kept after condensing."""

TAIL_MAX = 4
"""The maximum number of steps kept after the last step that is relevant to the failure message."""

_NAMES = re.compile(r"""'([^']+)'|"([^"]+)"|(\([^()]+\))|\b([a-z]+\d+[-./:]\w+)""")


def names_in(what: str) -> tuple[str, ...]:
    """Extract the quoted strings, ids such as c2.7, and tuples from a failure message."""
    return tuple(dict.fromkeys(name for found in _NAMES.findall(what) for name in found if name))


def naming(names: Iterable[str]) -> re.Pattern[str]:
    """Compile a pattern that matches any of these names as a whole word."""
    return re.compile(rf"(?<![\w.-])(?:{'|'.join(map(re.escape, names)) or '(?!)'})(?![\w-])")


def _text(formatted: FormattedStep) -> str:
    effects = [line.text for line in formatted.effects if line.kind in ("send", "save", *ENDS)]
    return " ".join([words(formatted.step.data), *map(" ".join, formatted.changes), *effects])


def condensed(steps: Sequence[FormattedStep], what: str) -> tuple[FormattedStep, ...]:
    """Collapse repeated steps. If too many remain, keep only the relevant steps and the last few steps.

    A step is relevant if it mentions a name from the failure message `what`. The final step is always kept.
    """
    if len(steps) <= SHOWN:
        return tuple(steps)
    names = naming(names_in(what))
    relevant = [place for place, formatted in enumerate(steps) if names.search(_text(formatted))]
    steps = _with_short_tail(steps, relevant[-1]) if relevant else steps
    kept = {*relevant[:2], *relevant[-1:], len(steps) - 1}
    rows = [
        _Row(formatted, (_form(formatted), place if place in kept else None))
        for place, formatted in enumerate(steps)
    ]
    for length in (1, 2, 3, 4):
        rows = _folded(rows, length)
    shown = [row.formatted for row in rows]
    if len(shown) > CONDENSED_MAX and relevant:
        early = [one for one in shown[:-SHOWN] if one.step.kind == "start" or names.search(_text(one))]
        shown = early + shown[-SHOWN:]
    return tuple(shown[-CONDENSED_MAX:])


def _with_short_tail(steps: Sequence[FormattedStep], last_relevant: int) -> Sequence[FormattedStep]:
    """Keep only the last ``TAIL_MAX`` steps after index `last_relevant`, and note how many are omitted.

    The bug may be at either end of the gap: some checks fail at once, and others only after a long run.
    """
    omitted = len(steps) - last_relevant - 1 - TAIL_MAX
    if omitted <= 0:
        return steps
    noted = _with_note(steps[last_relevant], f"then {counted(omitted, 'step')} not shown")
    return [*steps[:last_relevant], noted, *steps[-TAIL_MAX:]]


def _with_note(formatted: FormattedStep, note: str) -> FormattedStep:
    return replace(formatted, note="; ".join(filter(None, [formatted.note, note])))


class _Row(NamedTuple):
    """A step, the key that identifies its repetitions (``form``), and the number of steps it represents."""

    formatted: FormattedStep
    form: Any
    times: int = 1


def _form(formatted: FormattedStep) -> tuple[Any, ...]:
    """Return a key that is equal for similar steps: same node, kinds of effect and changed attributes."""
    kinds = ((line.kind, line.message_class) for line in formatted.effects)
    changed = frozenset(attribute_of(path) for path, _, _ in formatted.changes)
    return formatted.step.kind, formatted.step.node, type(formatted.step.data), changed, tuple(kinds)


def _folded(rows: list[_Row], length: int) -> list[_Row]:
    """Replace consecutive repetitions of a block of `length` steps with the first block and a count."""
    forms, found, place = [row.form for row in rows], list[_Row](), 0
    while place < len(rows):
        end = place + length
        while forms[end : end + length] == forms[place : place + length]:
            end += length
        if end - place < length + 3:
            found.append(rows[place])
            place += 1
            continue
        more = sum(row.times for row in rows[place + length : end])
        *first, last = rows[place : place + length]
        kinds = "this kind" if length == 1 else f"these {length} kinds"
        note = f"then {more:,} more steps of {kinds}, not shown"
        found += [*first, _Row(_with_note(last.formatted, note), last.form, last.times + more)]
        place = end
    return found
