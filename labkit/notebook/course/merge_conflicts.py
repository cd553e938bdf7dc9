"""Read the markers that git leaves in a file with a merge conflict (git-merge(1))."""

from __future__ import annotations

import re

MARKER = re.compile(r"^(<{7}|\|{7}|={7}|>{7})(?: [^\n]*|\r)?(?:\n|\Z)", re.MULTILINE)
START, MIDDLE, END = "<" * 7, "=" * 7, ">" * 7
"""The markers before the first version, before the second version, and after both."""


def first_marker(text: str) -> int:
    """Return the number of the line on which the first conflict begins, or 0 if there is none."""
    start = next((found for found in MARKER.finditer(text) if found[1] == START), None)
    return text.count("\n", 0, start.start()) + 1 if start else 0


def versions(text: str) -> tuple[str, str]:
    """Return the text with the first version of every conflict, and with the second.

    Either may be the user's own, since ``git rebase`` and ``git stash pop`` put theirs second.
    """
    before, *rest = MARKER.split(text)
    pieces = list(zip(rest[::2], rest[1::2], strict=True))
    first, second = (
        before + "".join(piece for marker, piece in pieces if marker in (side, END))
        for side in (START, MIDDLE)
    )
    return first, second
