"""Describe the changes to a node's state, for the steps of a failure report.

``diff.differences`` compares two snapshots of a node. This module selects the results to list, and turns each
into a ``ChangeText``, a triple of strings that starts with the *path* of the changed value::

    ("term", "1", "2")                  the old and the new value
    ("locks['x']", "None", "7")         a new key: its old value is ABSENT, which reads "None"
    ("log", "", "has 5 more changes")   a phrase in place of values, from ``change_phrase``

``state_changes`` returns the triples and a count of the omitted changes. ``changes`` returns only triples:

>>> before, after = Snapshot({"term": 1, "locks": {}}), Snapshot({"term": 2, "locks": {"x": 7}})
>>> [as_words(change) for change in changes(before, after)]
['term 1→2', "locks['x'] = 7"]

``readable`` formats a value. ``brief`` also limits it to a line, and drops a simple string's quotes.
``SHORT_MAX``, ``VALUE_MAX`` and ``MESSAGE_MAX`` are lengths of such text, in characters.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from itertools import chain, groupby
from typing import Any, NamedTuple

from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.plain_data.plain_text import counted
from labkit.support.state import diff, state_change
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import (
    MESSAGE_MAX,
    SHORT_MAX,
    VALUE_MAX,
    comma_separated,
    fits,
    readable,
    short_form_of,
)
from labkit.support.state.text import brief as brief
from labkit.support.state.text import cut as cut
from labkit.support.state.values import MISSING, Text, fields_of, is_private, is_unchanged

PATHS_MAX = 3
"""How many changes are listed for an attribute that has many."""

_NON_STRING_LITERAL = re.compile(r"-?[\d.]+|None|True|False")

ChangeText = tuple[str, str, str]
"""(path, old value, new value), or the result of ``change_phrase``. Counterexamples store this form."""
ABSENT = "None"
"""The old value in the change for a new attribute or key. It looks like a real None."""
REMOVED = "(removed)"
"""The new value in the change for a key that was deleted from a map."""


class ChangeSummary(NamedTuple):
    """The changes that a report lists for a step, and the number of its other changes."""

    listed: tuple[ChangeText, ...]
    hidden: int


def is_long(value: Any) -> bool:
    """Whether `value` is a message that is too long to show whole, and has no ``short_form()`` method."""
    return is_message(value) and not short_form_of(value) and not fits(value, MESSAGE_MAX)


def state_changes(
    before: Snapshot,
    after: Snapshot,
    about: Iterable[Any] = (),
    is_hidden: Callable[[state_change.StateChange], bool] = lambda _: False,
    *,
    received: Any = None,
) -> ChangeSummary:
    """Describe a step's changes, and count those that are private, hidden by the caller, or too many.

    If an attribute has too many changes to list, those that mention a value in `about` are listed first.
    If the step stores the message that it `received`, that message is not spelled out again.
    """
    all_changes = diff.differences(before, after)
    shown = [
        change for change in all_changes if not is_hidden(change) and not _is_private(change, before, after)
    ]
    shown = [_abbreviate_received(received, change) for change in shown]
    hidden = len(all_changes) - len(shown)

    descriptions: list[ChangeText] = []
    for _, (texts, omitted) in _describe_by_attribute(shown, before, after, about):
        descriptions += texts
        hidden += omitted
    return ChangeSummary(tuple(descriptions), hidden)


def first_state(state: Snapshot) -> ChangeSummary:
    """Return the changes of a node's first boot, which sets every attribute. They are only counted."""
    return ChangeSummary(listed=(), hidden=len(state.attributes))


def changes(before: Snapshot, after: Snapshot, about: Iterable[Any] = ()) -> tuple[ChangeText, ...]:
    """Describe the changes to a node's attributes, except to private fields of code that the lab provides.

    In place of the total that ``state_changes`` returns, this adds lines such as "log has 5 more changes".

    >>> changes(Snapshot({"term": 1, "locks": {}}), Snapshot({"term": 2, "locks": {"x": 7}}))
    (('term', '1', '2'), ("locks['x']", 'None', '7'))
    """
    shown = [change for change in diff.differences(before, after) if not _is_private(change, before, after)]
    descriptions: list[ChangeText] = []
    for name, (texts, omitted) in _describe_by_attribute(shown, before, after, about):
        descriptions += texts
        if omitted:
            descriptions.append(change_phrase(name, f"has {counted(omitted, 'more change')}"))
    return tuple(descriptions)


def difference(message: Any, earlier: Any) -> str:
    """Compare two messages of the same class, and return a text such as ``term 1→2, index 4→5``."""
    field_changes = changes(Snapshot(fields_of(earlier)), Snapshot(fields_of(message)))
    return ", ".join(map(as_words, field_changes))


def _abbreviate_received(received: Any, change: state_change.StateChange) -> state_change.StateChange:
    """If the new value is the long message that was just received, replace it with a reference to that."""
    if is_message(received) and is_unchanged(change.new, received) and not fits(received, SHORT_MAX):
        return change._replace(new=Text(f"the received {type(received).__name__}"))
    return change


def _describe_by_attribute(
    shown: Iterable[state_change.StateChange], before: Snapshot, after: Snapshot, about: Iterable[Any]
) -> Iterator[tuple[str, ChangeSummary]]:
    """Yield each changed attribute's name with its changes.

    If there are many, a short attribute is shown whole, and a long one by its most relevant changes.
    """
    for name, group in groupby(shown, key=lambda change: change.path[0]):
        texts = list(chain.from_iterable(map(_describe_change, group)))
        new = after.attributes.get(name)
        if len(texts) > PATHS_MAX and fits(new, VALUE_MAX):
            whole = name, _value_text(before.attributes.get(name)), _value_text(new)
            yield name, ChangeSummary((whole,), hidden=0)
        elif len(texts) > PATHS_MAX + 1:  # counting a single change would save no room
            most_relevant = _by_relevance(texts, about)[:PATHS_MAX]
            yield name, ChangeSummary(tuple(most_relevant), hidden=len(texts) - PATHS_MAX)
        else:
            yield name, ChangeSummary(tuple(texts), hidden=0)


def _by_relevance(texts: list[ChangeText], about: Iterable[Any]) -> list[ChangeText]:
    """Move the changes that mention a value in `about` to the front."""
    # A bare number would match too much text, so a value other than a string counts only as a key.
    wanted = [readable(value) if isinstance(value, str) else f"[{readable(value)}]" for value in about]

    def is_unrelated(change: ChangeText) -> bool:
        return not any(text in " ".join(change) for text in wanted)

    return sorted(texts, key=is_unrelated)


def _is_private(change: state_change.StateChange, before: Snapshot, after: Snapshot) -> bool:
    return is_private(before.attributes, change.path) or is_private(after.attributes, change.path)


def _describe_change(change: state_change.StateChange) -> Iterator[ChangeText]:
    """Describe one change. For a collection, describe its removed and its added items separately."""
    if lost := _lost_ending(change.old, change.new):
        yield change_phrase(change.name, f"loses its ending {readable(lost, VALUE_MAX)}")
        return
    if not change.is_items:  # `old` and `new` are whole values, not lists of removed and added items
        before = _value_text(change.old)
        after = REMOVED if change.new is MISSING else _value_text(change.new)
        yield change.name, before, after
        return
    for sign, items in (("-", change.old), ("+", change.new)):
        if items:
            limit = MESSAGE_MAX if is_message(items[-1]) else VALUE_MAX
            yield change_phrase(change.name, f"{sign} {comma_separated(items, limit)}")


def _lost_ending(old: Any, new: Any) -> str:
    """Return what a long string has lost at its end. Its new value alone would not show that."""
    is_long_string = type(old) is type(new) is str and len(new) > SHORT_MAX // 2
    return old.removeprefix(new) if is_long_string and old.startswith(new) else ""


def _value_text(value: Any) -> str:
    if value is MISSING:
        return ABSENT
    # `brief` omits a string's quotes, but the string "12" must not look like the number.
    looks_like_another_type = isinstance(value, str) and _NON_STRING_LITERAL.fullmatch(value)
    return readable(value, VALUE_MAX) if looks_like_another_type else str(brief(value))


def change_phrase(subject: str, phrase: str) -> ChangeText:
    """Describe a change that has no old and new value to show.

    >>> as_words(change_phrase("log", "has 5 more changes"))
    'log has 5 more changes'
    """
    return subject, "", phrase


def as_words(change: ChangeText) -> str:
    """Format a change as ``term 1→2``, or as ``term = 2`` if the old value is None or the text is long.

    >>> as_words(("term", "1", "2"))
    'term 1→2'
    >>> as_words(("locks['x']", ABSENT, "7"))
    "locks['x'] = 7"
    """
    name, before, after = change
    is_phrase = not before
    if is_phrase:
        return f"{name} {after}"
    is_short = before != ABSENT and len(before) + len(after) <= SHORT_MAX
    return f"{name} {before}→{after}" if is_short else f"{name} = {after}"


def attribute_of(path: str) -> str:
    """Return the attribute at which a change's path starts: ``books`` for ``books[6].locks``."""
    return path.partition("[")[0].partition(".")[0]
