"""Put a run's events and values into words for the examiner's sheet of an oral check.

The sentences are those of labkit's reports, but a printed sheet has to shorten long values. A failure is
often about one write that was lost or applied twice, and shortening could cut out exactly that value. In that
case the text gets a note, as in ``Append(...) [with 'x1']``.
"""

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
"""The number of characters for a message or a log entry."""
VALUE_MAX = 50
"""The number of characters for any other value."""

# Patterns that match anywhere except between two word characters. Unlike \b, they also suit a value that
# starts or ends with punctuation.
_START_OF_VALUE = r"(?:(?<!\w)|(?=\W))"
_END_OF_VALUE = r"(?:(?<=\W)|(?!\w))"


@dataclass(frozen=True, slots=True)
class SheetWording:
    """Describes events briefly, without hiding the write that the failure is about."""

    written: str = ""
    """The value of the lost or repeated write, or "" if the failure is not about a write."""
    limit: int = MESSAGE_MAX
    """The number of characters for a message."""

    def copies_in(self, value: Any) -> int:
        """Count the occurrences of the written value anywhere in `value`."""
        if not self.written:
            return 0
        return self._copies_in_text(readable(value, is_exact=True))

    def copies_gained(self, change: Change) -> int:
        """Return how many occurrences of the written value a change adds. A loss is negative."""
        return self.copies_in(change.new) - self.copies_in(change.old)

    def value(self, value: Any, limit: int = VALUE_MAX) -> str:
        """Format a value in `limit` characters. If that hides the written value, name it afterwards."""
        text = readable(value, limit)
        copies = self.copies_in(value)
        copies_shown = self._copies_in_text(text)

        hides_repetition = isinstance(value, str) and copies > 1 and copies > copies_shown
        if hides_repetition:
            return f"{text} [with {self.written!r} {copies} times]"
        if copies and not copies_shown:
            return f"{text} [with {self.written!r}]"
        return text

    def message(self, message: Any) -> str:
        """Format a message or a log entry."""
        return self.value(message, self.limit)

    def input(self, event: Event, background: Background | None = None) -> str:
        """Describe the event that a handler receives.

        If the lab provides a replicated log, `background` identifies that log's internal messages and timers.
        They are not the student's, so they are not named.
        """
        if background and background.owns(event):
            return f"{event.node} handles an event of the given log"
        return Wording(self.message, self.message).sentence(event)

    def lines(
        self, effects: Sequence[Event], wanted: Sequence[Event] = (), storage: Mapping[str, Any] | None = None
    ) -> list[EffectLine]:
        """Describe a handler's effects (sends, saves, ...), in order.

        Each line has a rank, and a caller that lacks room keeps the lowest ranks. Those go to the `wanted`
        effects. Saved fields that the node's `storage` already holds are only counted.
        """
        describe = partial(self._effect, Describer(storage))
        lines = effect_lines(effects, describe, format_message=self.message)
        return _wanted_first(lines, effects, wanted)

    def _effect(self, describer: Describer, effect: Event) -> str:
        """Describe one effect. Saves and errors are left to the `describer`, which knows the storage."""
        if effect.kind not in ("save", "error"):
            return Wording(self.message, self.value).effect(effect)
        text = describer(effect)
        hides_write = self.copies_in(effect.data) and not self._copies_in_text(text)
        return f"{text} [with {self.written!r}]" if hides_write else text

    def _copies_in_text(self, text: str) -> int:
        """Match whole words, so that "1;" is not found in "11;"."""
        if not self.written:
            return 0
        as_printed = repr(self.written)[1:-1]  # with escapes, but without the quotes
        pattern = _START_OF_VALUE + re.escape(as_printed) + _END_OF_VALUE
        return len(re.findall(pattern, text))


def _wanted_first(
    lines: Sequence[EffectLine], effects: Sequence[Event], wanted: Sequence[Event]
) -> list[EffectLine]:
    """Renumber the lines' ranks, so that the lines of `wanted` effects rank before all others."""
    # Equal texts may stand for different effects, so match by position: a line covers `count` effects.
    remaining_effects = iter(effects)
    priorities = []
    for line in lines:
        covered = list(islice(remaining_effects, line.count))
        is_wanted = any(effect in wanted for effect in covered)
        priorities.append((not is_wanted, line.rank))

    best_first = sorted(priorities)
    ranks = [best_first.index(priority) for priority in priorities]
    return [replace(line, rank=rank) for line, rank in zip(lines, ranks, strict=True)]


def is_action(effect: Event) -> bool:
    """Whether a sheet lists an effect as something that the handler did.

    It omits prints, crashes, and the facts (inputs to invariants) that only restate the program's state.
    """
    if effect.kind == "fact":
        return is_report(*effect.data)
    return effect.kind not in ("print", "crash")


def joined(items: Sequence[str], limit: int) -> str:
    """Join the first item and as many more as fit in `limit` characters, and count the others."""
    shown = list(items)
    while len(shown) > 1 and len("; ".join(shown)) > limit:
        shown.pop()
    omitted = len(items) - len(shown)
    text = "; ".join(shown)
    return f"{text} (and {counted(omitted, 'other')})" if omitted else text
