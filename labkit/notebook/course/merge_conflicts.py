"""Read the markers that git leaves in a file with a merge conflict (git-merge(1))."""

from __future__ import annotations

import re

MARKER = re.compile(r"^(<{7}|\|{7}|={7}|>{7})(?: [^\n]*|\r)?(?:\n|\Z)", re.MULTILINE)
START, END = "<" * 7, ">" * 7
"""Our side of a conflict follows START, up to the next marker. The text that was merged follows END."""


def first_marker(text: str) -> int:
    """Return the number of the line on which the first conflict begins, or 0 if there is none."""
    start = next((found for found in MARKER.finditer(text) if found[1] == START), None)
    return text.count("\n", 0, start.start()) + 1 if start else 0


def our_side(text: str) -> str:
    """Resolve every conflict in favour of the branch that is checked out."""
    first, *rest = MARKER.split(text)
    pieces = zip(rest[::2], rest[1::2], strict=True)
    return first + "".join(piece for marker, piece in pieces if marker in (START, END))
