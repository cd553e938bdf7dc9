"""A sheet's wording: the kit's words, within a sheet's room, and always with the affected write."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from typing import Any

from labkit.nodes.background import Background
from labkit.nodes.effect_lines import Describer, EffectLine, effect_lines
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event
from labkit.nodes.wording import Wording, is_report
from labkit.state.diff import Change
from labkit.state.text import readable

MESSAGE_MAX = 90
VALUE_MAX = 50


@dataclass(frozen=True, slots=True)
class SheetWording:
    """Describes events, with `limit` characters for a message. `written` is the lost or repeated value."""

    written: str = ""
    limit: int = MESSAGE_MAX

    def copies_in(self, value: Any) -> int:
        """Count the occurrences of the written value anywhere in `value`."""
        return self._copies_in_text(readable(value, is_exact=True)) if self.written else 0

    def copies_gained(self, change: Change) -> int:
        """Return how many occurrences of the written value a change adds. A loss is negative."""
        return self.copies_in(change.new) - self.copies_in(change.old)

    def value(self, value: Any, limit: int = VALUE_MAX) -> str:
        """Format a value. If that hides the written value, name it afterwards."""
        text = readable(value, limit)
        copies = self.copies_in(value)
        shown = self._copies_in_text(text)
        if isinstance(value, str) and copies > max(1, shown):
            return f"{text} [with {self.written!r} {copies} times]"
        return f"{text} [with {self.written!r}]" if copies and not shown else text

    def message(self, message: Any) -> str:
        """Format a message or a log entry."""
        return self.value(message, self.limit)

    def input(self, event: Event, background: Background | None = None) -> str:
        """Describe the input of a step, without naming a message or a timer of the `background`."""
        if background and background.owns(event):
            return f"{event.node} handles an event of the given log"
        return Wording(self.message, self.message).sentence(event)

    def lines(
        self, effects: Sequence[Event], wanted: Sequence[Event] = (), storage: Mapping[str, Any] | None = None
    ) -> list[EffectLine]:
        """Describe effects in order, and rank the `wanted` ones first.

        Saved fields that the node's `storage` already holds are only counted.
        """
        describe = partial(self._effect, Describer(storage))
        lines = effect_lines(effects, describe, format_message=self.message)
        return _wanted_first(lines, effects, wanted)

    def _effect(self, describer: Describer, effect: Event) -> str:
        if effect.kind not in ("save", "error"):
            return Wording(self.message, self.value).effect(effect)
        text = describer(effect)
        hides_write = self.copies_in(effect.data) and not self._copies_in_text(text)
        return f"{text} [with {self.written!r}]" if hides_write else text

    def _copies_in_text(self, text: str) -> int:
        """Match whole words, so that "1;" is not found in "11;"."""
        if not self.written:
            return 0
        escaped = re.escape(repr(self.written)[1:-1])
        return len(re.findall(rf"(?:(?<!\w)|(?=\W)){escaped}(?:(?<=\W)|(?!\w))", text))


def _wanted_first(
    lines: Sequence[EffectLine], effects: Sequence[Event], wanted: Sequence[Event]
) -> list[EffectLine]:
    """Rank the lines of `wanted` effects before all others. Equal texts may stand for different effects."""
    remaining = iter(effects)
    keys = []
    for line in lines:
        own = list(islice(remaining, line.count))
        keys.append((all(effect not in wanted for effect in own), line.rank))
    order = sorted(keys)
    return [replace(line, rank=order.index(key)) for line, key in zip(lines, keys, strict=True)]


def is_action(effect: Event) -> bool:
    """Whether a handler did this. A program's own facts only restate its state."""
    if effect.kind == "fact":
        return is_report(*effect.data)
    return effect.kind not in ("print", "crash")


def joined(items: Sequence[str], limit: int) -> str:
    """Join the first item and as many more as fit in `limit` characters, and count the others."""
    kept = list(items)
    while len(kept) > 1 and len("; ".join(kept)) > limit:
        kept.pop()
    omitted = len(items) - len(kept)
    text = "; ".join(kept)
    return f"{text} (and {counted(omitted, 'other')})" if omitted else text
