"""Read the markers that git leaves in a file with a merge conflict (git-merge(1))."""

import re

MARKER = re.compile(r"^(<{7}|\|{7}|={7}|>{7})(?: [^\n]*|\r)?(?:\n|\Z)", re.MULTILINE)
"""Matches a whole marker line, such as ``<<<<<<< HEAD``, and captures the marker without its label."""
START = "<" * 7  # before the first version
MIDDLE = "=" * 7  # before the second version
END = ">" * 7  # after both


def first_marker(text: str) -> int:
    """Return the number of the line on which the first conflict begins, or 0 if there is none."""
    if START not in text:  # much faster than the pattern, and each check searches all given code
        return 0
    for match in MARKER.finditer(text):
        if match[1] == START:
            return text.count("\n", 0, match.start()) + 1
    return 0


def conflict_sides(text: str) -> tuple[str, str]:
    """Return the text with the first version of every conflict, and with the second.

    The user's own version comes first after a merge, but second after ``git rebase`` or ``git stash pop``.
    """
    return _version_after(START, text), _version_after(MIDDLE, text)


def _version_after(opening_marker: str, text: str) -> str:
    """Resolve every conflict in favour of the version that follows `opening_marker`."""
    beginning, *rest = MARKER.split(text)  # `rest` alternates between a marker and the text after it
    pieces = [beginning]
    for marker, piece in zip(rest[::2], rest[1::2], strict=True):
        if marker in (opening_marker, END):
            pieces.append(piece)
    return "".join(pieces)
