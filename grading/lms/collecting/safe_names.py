"""Turn untrusted text, such as the name of a student or of an uploaded file, into a safe file name."""

import re
from collections.abc import Callable

from grading.classroom.people.names import is_printable
from grading.classroom.reading import fingerprints

NAME_BYTES_MAX = 150
HASH_CHARS = 8
UNSAFE_CHARACTER = re.compile(r'[/\\:*?"<>|]|^[.\s-]|[.\s]$')
"""Matches a character that is unsafe anywhere in a file name, at its start, or at its end."""


def safe_name(text: str) -> str:
    """Sanitize `text` for use as a file name. A name that was changed gets a hash suffix for uniqueness.

    >>> safe_name("Zoë O'Neill"), safe_name("../x")
    ("Zoë O'Neill", '_._x-f646b57e')
    """
    return _sanitized(text, is_printable)


def legacy_safe_name(text: str) -> str:
    """Return the name that earlier releases chose. They also replaced zero-width joiners."""
    return _sanitized(text, str.isprintable)


def short_hash(text: str) -> str:
    """Return a few hexadecimal digits that tell similar names apart."""
    return fingerprints.digest([text])[:HASH_CHARS]


def _sanitized(text: str, is_allowed: Callable[[str], bool]) -> str:
    name = "".join(character if is_allowed(character) else "_" for character in text)
    name = UNSAFE_CHARACTER.sub("_", name)
    name = name.encode()[:NAME_BYTES_MAX].decode(errors="ignore")
    # ``grade`` would take a folder named "submitted" to hold the whole class.
    is_usable = name == text and name not in ("", "submitted")
    return name if is_usable else f"{name}-{short_hash(text)}"
