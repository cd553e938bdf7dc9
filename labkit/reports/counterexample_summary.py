"""Condense a long counterexample to the steps that are relevant to its failure message.

A step is *relevant* if it mentions a name from the failure message, such as a key or a request id.

``condensed`` is the entry point. For example, it reduces 40 heartbeats in a row to the first one, with the
note "then 39 more steps of this kind, not shown".
"""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from labkit.nodes.plain_data.plain_text import counted, words
from labkit.nodes.trace import ENDS
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import attribute_of

SHOWN = 12
"""The number of steps shown by default."""

CONDENSED_MAX = 25
"""The maximum number of steps kept after condensing."""

TAIL_MAX = 4
"""The maximum number of steps kept after the last step that is relevant to the failure message."""

_BLOCK_LENGTHS = (1, 2, 3, 4)
"""The lengths of the repeated blocks of steps that are looked for, in this order."""

_FOLDED_MIN = 3
"""Repetitions are replaced by a count only if that saves at least this many rows."""

_NAMES = re.compile(
    r"""
    '([^']+)' | "([^"]+)"       # a quoted string
    | (\([^()]+\))              # a tuple
    | \b([a-z]+\d+[-./:]\w+)    # an id such as c2.7
    """,
    re.VERBOSE,
)
_MATCHES_NOTHING = "(?!)"


def values_mentioned_in(what: str) -> tuple[str, ...]:
    """Extract the quoted strings, ids such as c2.7, and tuples from a failure message.

    >>> values_mentioned_in("request c2.7 read 'x' at version (1, 2)")
    ('c2.7', 'x', '(1, 2)')
    """
    names = ["".join(groups) for groups in _NAMES.findall(what)]  # all groups but one are empty
    return tuple(dict.fromkeys(names))


def whole_word_pattern(names: Iterable[str]) -> re.Pattern[str]:
    """Compile a pattern that matches any of these names as a whole word.

    The pattern for "x" matches in "reads x.", but not in "max", "self.x" or "x-1".
    """
    alternatives = "|".join(map(re.escape, names)) or _MATCHES_NOTHING
    return re.compile(rf"(?<![\w.-])(?:{alternatives})(?![\w-])")


def _mentions(formatted: FormattedStep, names: re.Pattern[str]) -> bool:
    """Whether one of the `names` occurs in a step's input, state changes, sends, saves or results."""
    changes = [" ".join(change) for change in formatted.changes]
    effects = [line.text for line in formatted.effects if line.kind in ("send", "save", *ENDS)]
    text = " ".join([words(formatted.step.data), *changes, *effects])
    return names.search(text) is not None


def condensed(steps: Sequence[FormattedStep], what: str) -> tuple[FormattedStep, ...]:
    """Collapse repeated steps. If too many remain, keep only the relevant steps and the last few steps.

    A step is relevant if it mentions a name from the failure message `what`. The final step is always kept.
    """
    if len(steps) <= SHOWN:
        return tuple(steps)

    names = whole_word_pattern(values_mentioned_in(what))
    relevant = [index for index, formatted in enumerate(steps) if _mentions(formatted, names)]
    if relevant:
        steps = _with_short_tail(steps, relevant[-1])

    # Never fold the first two relevant steps, the last relevant step, or the final step.
    protected = {*relevant[:2], *relevant[-1:], len(steps) - 1}
    shown = _without_repetitions(steps, protected)

    if len(shown) > CONDENSED_MAX and relevant:
        early = [
            formatted
            for formatted in shown[:-SHOWN]
            if formatted.step.kind == "start" or _mentions(formatted, names)
        ]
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
    """A step, the `key` that it shares with its repetitions, and the number of steps that it represents."""

    formatted: FormattedStep
    key: object
    step_count: int = 1


def _without_repetitions(steps: Sequence[FormattedStep], protected: set[int]) -> list[FormattedStep]:
    """Fold repeated blocks of similar steps. A step with a `protected` index is similar to no other."""
    rows = []
    for index, formatted in enumerate(steps):
        key = index if index in protected else _similarity_key(formatted)
        rows.append(_Row(formatted, key))
    for length in _BLOCK_LENGTHS:
        rows = _folded(rows, length)
    return [row.formatted for row in rows]


def _similarity_key(formatted: FormattedStep) -> tuple[Any, ...]:
    """Return a key that is equal for similar steps: same node, kinds of effect and changed attributes."""
    kinds = ((line.kind, line.message_class) for line in formatted.effects)
    changed = frozenset(attribute_of(path) for path, _, _ in formatted.changes)
    return formatted.step.kind, formatted.step.node, type(formatted.step.data), changed, tuple(kinds)


def _folded(rows: list[_Row], length: int) -> list[_Row]:
    """Replace consecutive repetitions of a block of `length` steps with the first block and a count."""
    keys = [row.key for row in rows]
    folded = []
    start = 0
    while start < len(rows):
        block_end = start + length
        repeats_end = block_end
        while keys[repeats_end : repeats_end + length] == keys[start:block_end]:
            repeats_end += length

        repeats = rows[block_end:repeats_end]
        if len(repeats) >= _FOLDED_MIN:
            folded += _with_repeat_count(rows[start:block_end], repeats)
            start = repeats_end
        else:
            folded.append(rows[start])
            start += 1
    return folded


def _with_repeat_count(block: list[_Row], repeats: list[_Row]) -> list[_Row]:
    """Return `block`, with a note on its last row that stands for the `repeats`."""
    omitted = sum(row.step_count for row in repeats)
    kinds = "this kind" if len(block) == 1 else f"these {len(block)} kinds"
    last = block[-1]
    noted = _with_note(last.formatted, f"then {omitted:,} more steps of {kinds}, not shown")
    return [*block[:-1], _Row(noted, last.key, last.step_count + omitted)]
