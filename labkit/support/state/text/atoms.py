"""Format the values that are displayed in one piece, such as numbers, strings and enum members.

A message is among them if it has a *short form*: a method ``short_form()`` whose text replaces its fields.
*Exact* formatting uses neither short forms nor abbreviations:

>>> digest = "ab" * 32
>>> print(atomic_text(digest, is_exact=False))
'abababab…'
>>> atomic_text(digest, is_exact=True) == repr(digest)
True
"""

import re
from enum import Enum
from typing import Any

from labkit.support.state.text.limits import SHORT_MAX
from labkit.support.state.text.strings import printable
from labkit.support.state.values import as_text, is_message

DECIMAL_BITS_MAX = 10_000
"""A larger integer is shown in hexadecimal, because ``repr`` limits the number of digits."""
UNNAMED = "__unnamed_fields__"
"""Marks a placeholder message class, whose field names are made up. Its ``short_form`` is always used."""
_DIGEST = re.compile("[0-9a-f]{64,}")
"""Matches a hash or a signature in hexadecimal, at least as long as a SHA-256 digest."""


def atomic_text(value: Any, is_exact: bool) -> str:
    """Return the text of a common scalar, or a message's short form. Return "" for any other value."""
    if value is None or type(value) is bool:
        return repr(value)
    if type(value) is int:
        return hex(value) if value.bit_length() > DECIMAL_BITS_MAX else repr(value)
    if type(value) is str:
        return repr(value if is_exact else abbreviate_digest(value))
    if not is_exact and type(value) is bytes and len(value) > SHORT_MAX:
        return f"<{len(value)} bytes: {value[:3].hex()}…{value[-2:].hex()}>"
    is_spelled_out = is_exact and is_message(value) and not hasattr(type(value), UNNAMED)
    return "" if is_spelled_out else short_form_of(value)


def short_form_of(message: Any) -> str:
    """Return the message's ``short_form()`` on one line, or "" if that method is missing or raises."""
    try:
        text = message.short_form() if hasattr(message, "short_form") else ""
    except Exception:
        return ""
    return printable(" ".join(text.split())) if isinstance(text, str) else ""


def opaque_text(value: Any) -> str:
    """Return an enum member's value or name, or the ``repr`` of any other value without parts."""
    if not isinstance(value, Enum):
        return str(as_text(value))
    if isinstance(value._value_, str):
        return value._value_
    return value._name_ or str(value._value_)  # an empty flag has no name


def abbreviate_digest(text: str) -> str:
    """Shorten a hexadecimal hash or signature, which would otherwise crowd out the other fields."""
    return f"{text[:8]}…" if _DIGEST.fullmatch(text) else text
