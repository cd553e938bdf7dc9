"""Diff a student's source against a changed copy. Comments are omitted: they could give the answer away."""

import difflib
import io
import tokenize
from collections.abc import Sequence
from contextlib import suppress

CONTEXT_LINES = 4
"""The number of unchanged lines on each side of a diff."""

DiffLine = tuple[str, int | None, str]
"""A sign ("-", "+" or " "), the line's number in the original unless it is added, and its text.

It is not a named record, because it comes back from JSON as a list.
"""


def diff_around(original: str, changed: str, line_indexes: range) -> list[DiffLine]:
    r"""Return the diff of the lines at `line_indexes` in the original, with some context.

    >>> diff_around("x = 1\nsave(x)  # before the reply", "x = 1\npass", range(1, 2))
    [(' ', 1, 'x = 1'), ('-', 2, 'save(x)'), ('+', None, 'pass')]
    """
    old = lines_without_comments(original)
    new = lines_without_comments(changed)
    start = max(0, line_indexes.start - CONTEXT_LINES)
    old_end = min(len(old), line_indexes.stop + CONTEXT_LINES)
    new_end = old_end + len(new) - len(old)
    return _diff(old[start:old_end], new[start:new_end], first_number=start + 1)


def _diff(old: Sequence[str], new: Sequence[str], first_number: int) -> list[DiffLine]:
    lines: list[DiffLine] = []
    for tag, old_start, old_end, new_start, new_end in difflib.SequenceMatcher(a=old, b=new).get_opcodes():
        sign = " " if tag == "equal" else "-"
        lines += [(sign, first_number + index, old[index]) for index in range(old_start, old_end)]
        if tag != "equal":
            lines += [("+", None, text) for text in new[new_start:new_end]]
    return lines


def lines_without_comments(source: str) -> list[str]:
    """Split a source into lines, and strip their comments."""
    lines = source.split("\n")
    with suppress(tokenize.TokenError, SyntaxError):
        for token in tokenize.generate_tokens(io.StringIO(source).readline):
            if token.type == tokenize.COMMENT:
                number, column = token.start
                lines[number - 1] = lines[number - 1][:column].rstrip()
    return lines
