"""Put a run's events and values into words for the examiner's sheet of an oral check.

A printed sheet has to shorten long values. But a failure is often about one write that was lost or applied
twice, and shortening could remove exactly that value. ``SheetWording`` then adds a note:

>>> wording = SheetWording(written="x1")
>>> wording.value("a x1 b")
"'a x1 b'"
>>> wording.value("a " * 50 + "x1" + " b" * 50, limit=20)
"'a a a a a… b b b b' [with 'x1']"
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.text.wording import Wording, is_report
from labkit.nodes.trace import Event
from labkit.reports.background import Background
from labkit.support.state.text import readable

MESSAGE_MAX = 90
"""The number of characters for a message or a log entry."""
VALUE_MAX = 50
"""The number of characters for any other value."""

# Matches anywhere except between two word characters. \b would not match after the ";" in "1; 2;".
_NOT_WITHIN_WORD = r"(?!(?<=\w)\w)"


@dataclass(frozen=True, slots=True)
class SheetWording:
    """Describes events briefly, without hiding the write that the failure is about."""

    written: str = ""
    """The value of the lost or repeated write, or "" if the failure is not about a write."""
    limit: int = MESSAGE_MAX
    """The number of characters for a message."""

    def occurrences_in(self, value: Any) -> int:
        """Count the occurrences of the written value anywhere in `value`."""
        if not self.written:
            return 0
        return self.occurrences_in_text(readable(value, is_exact=True))

    def value(self, value: Any, limit: int = VALUE_MAX) -> str:
        """Format a value in `limit` characters. If that hides the written value, name it afterwards."""
        text = readable(value, limit)
        count = self.occurrences_in(value)
        count_shown = self.occurrences_in_text(text)

        hides_repetition = isinstance(value, str) and count > 1 and count > count_shown
        if hides_repetition:
            return f"{text} [with {self.written!r} {count} times]"
        if count and not count_shown:
            return f"{text} [with {self.written!r}]"
        return text

    def message(self, message: Any) -> str:
        """Format a message or a log entry."""
        return self.value(message, self.limit)

    def input(self, event: Event, background: Background | None = None) -> str:
        """Describe the event that a handler receives, as in "n1 receives Ack(1) from n2".

        Some labs give students a replicated log to build on. `background` then recognizes that log's internal
        messages and timers. The student did not write those, so they are not named.
        """
        if background and background.owns(event):
            return f"{event.node} handles an event of the given log"
        return Wording(message=self.message, value=self.message).sentence(event)

    def occurrences_in_text(self, text: str) -> int:
        """Count the written value in `text`. Only whole words count, so "1;" is not found in "11;"."""
        if not self.written:
            return 0
        as_printed = repr(self.written)[1:-1]  # with escapes, but without the quotes
        pattern = _NOT_WITHIN_WORD + re.escape(as_printed) + _NOT_WITHIN_WORD
        return len(re.findall(pattern, text))


def is_action(effect: Event) -> bool:
    """Whether a sheet lists an effect as something that the handler did.

    A "fact" is a (key, value) pair that a node publishes for the checks. It is listed if it reports an event,
    but not if it only restates the node's state, such as who the primary is.
    """
    if effect.kind == "fact":
        key, value = effect.data
        return is_report(key, value)
    return effect.kind not in ("print", "crash")


def joined(items: Sequence[str], limit: int) -> str:
    """Join the first item and as many more as fit in `limit` characters, and count the others.

    >>> joined(["one", "two", "three"], limit=10)
    'one; two (and 1 other)'
    """
    shown = list(items)
    while len(shown) > 1 and len("; ".join(shown)) > limit:
        shown.pop()
    omitted = len(items) - len(shown)
    text = "; ".join(shown)
    return f"{text} (and {counted(omitted, 'other')})" if omitted else text
