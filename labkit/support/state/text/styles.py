"""Format a value for a sentence, the debugger or a list.

All three functions wrap ``readable``, which is like ``repr`` but shortens its result to `limit` characters.

>>> print(brief("n1"))  # no quotes, for a sentence or a table cell
n1
>>> print(text("n1"))  # with quotes, for the debugger
'n1'
>>> print(comma_separated(["n1", "n2"], 20))  # no brackets, to follow a word such as "added"
'n1', 'n2'
"""

import re
from collections.abc import Iterable
from typing import Any

from labkit.support.state.text.atoms import abbreviate_digest, short_form_of
from labkit.support.state.text.fitting import format_up_to, readable
from labkit.support.state.text.groups import shown_fields
from labkit.support.state.text.limits import COMMA_WIDTH, FIELD_MIN, MESSAGE_MAX, VALUE_MAX
from labkit.support.state.text.strings import cut
from labkit.support.state.values import is_message

SUMMARY_MAX = 200
"""The most characters in a summary, which may abbreviate hashes and leave out a message's field names.

A caller that allows more characters has room for those details, so it gets them (``is_exact``).
"""

_BARE = re.compile(r"[\w.:#-]+( [\w.:#-]+)*|\w+: \w+\(.*\)")
"""Matches strings that need no quotes: "n1", "not found", or a formatted operation such as "c1: get(x)"."""


def brief(value: Any, limit: int | None = None) -> str:
    """Like ``readable``, but without quotes around a simple string, and with a default limit of one line."""
    if not limit:
        limit = _message_limit(value) if is_message(value) else VALUE_MAX
    is_bare = type(value) is str and _BARE.fullmatch(value)
    return cut(abbreviate_digest(value), limit) if is_bare else readable(value, limit)


def _message_limit(message: Any) -> int:
    """Return a length limit with room for every field of `message`, since any of them may reveal the bug.

    Each value is allowed up to FIELD_MIN characters, the shortest length to which ``readable`` cuts one.
    """
    if short_form_of(message):  # its class has a ``short_form`` method, whose text replaces the fields
        return MESSAGE_MAX
    needed = len(type(message).__name__)
    for label, value in shown_fields(message, is_exact=False):
        value_length = min(FIELD_MIN, len(format_up_to(value, FIELD_MIN)))
        needed += len(label) + value_length + COMMA_WIDTH
    return min(2 * MESSAGE_MAX, max(MESSAGE_MAX, needed))


def text(value: Any, limit: int = SUMMARY_MAX) -> str:
    """Format a value as a summary or, if `limit` is over SUMMARY_MAX characters, in full detail."""
    return readable(value, limit, is_exact=limit > SUMMARY_MAX)


def comma_separated(items: Iterable[Any], limit: int) -> str:
    """Format items with commas between them, and no brackets around them."""
    return readable(list(items), limit + len("[]"), is_exact=limit > SUMMARY_MAX)[1:-1]
