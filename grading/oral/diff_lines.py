"""Prepare the lines of a diff for a sheet: highlight the part that differs, and shorten long lines."""

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from grading.oral.changes.source_diff import DiffLine
from labkit.support.state.text import cut

CODE_WIDTH = 80
"""The number of characters of code that fit in a printed line."""
CODE_MAX = 200
"""A line with more characters than this is shortened."""
_TOKEN = re.compile(r"\w+|[<>=!]+|.")
"""A word, a comparison operator, or any other single character."""


class CodeLine(NamedTuple):
    """A line of a diff. Its text is split into the highlighted part, `marked`, and the parts around it."""

    sign: str
    """Either "-" (removed), "+" (added) or " " (context)."""
    number: int | None
    """The line's number in the original, unless it is added."""
    start: str
    marked: str = ""
    end: str = ""

    @property
    def text(self) -> str:
        """The whole line."""
        return self.start + self.marked + self.end


def excerpt(diff: Sequence[DiffLine], context: int) -> list[CodeLine]:
    """Return the changed lines and `context` lines around them, without blank lines or common indentation."""
    changed = [index for index, (sign, _, _) in enumerate(diff) if sign != " "]
    start = max(0, min(changed, default=0) - context)
    end = max(changed, default=0) + context + 1
    lines = [(sign, number, text) for sign, number, text in diff[start:end] if text.strip()]

    indent = min((len(text) - len(text.lstrip()) for _, _, text in lines), default=0)
    dedented = [(sign, number, text[indent:]) for sign, number, text in lines]
    return [_shortened(line) for line in marked(dedented)]


def marked(diff: Sequence[DiffLine]) -> list[CodeLine]:
    """Return the lines of a diff. If one line replaces another, mark the part in which they differ."""
    lines = [CodeLine(*line) for line in diff]
    changed = [line for line in lines if line.sign != " "]
    if [line.sign for line in changed] != ["-", "+"]:
        return lines
    old, new = changed
    if old.text == new.text:
        return lines

    prefix_length, suffix_length = _common_ends(old.text, new.text)
    return [_with_middle_marked(line, prefix_length, suffix_length) for line in lines]


def _common_ends(old: str, new: str) -> tuple[int, int]:
    """Return the lengths of two lines' common prefix and common suffix. Neither splits a token."""
    old_tokens = _TOKEN.findall(old)
    new_tokens = _TOKEN.findall(new)
    prefix = _common_start(old_tokens, new_tokens)
    suffix = _common_start(reversed(old_tokens[len(prefix) :]), reversed(new_tokens[len(prefix) :]))
    return len("".join(prefix)), len("".join(suffix))


def _common_start(first: Iterable[str], second: Iterable[str]) -> list[str]:
    common = []
    for token, other in zip(first, second, strict=False):
        if token != other:
            break
        common.append(token)
    return common


def _with_middle_marked(line: CodeLine, prefix_length: int, suffix_length: int) -> CodeLine:
    if line.sign == " ":
        return line
    text = line.text
    suffix_start = len(text) - suffix_length
    return line._replace(
        start=text[:prefix_length], marked=text[prefix_length:suffix_start], end=text[suffix_start:]
    )


def _shortened(line: CodeLine) -> CodeLine:
    if len(line.text) <= CODE_MAX:
        return line
    if line.marked or line.end:  # shorten the three parts separately, so that the difference stays visible
        limit = CODE_MAX // 3
        return line._replace(
            start=cut(line.start, limit), marked=cut(line.marked, limit), end=cut(line.end, limit)
        )
    limit = CODE_WIDTH if line.sign == " " else CODE_MAX
    return line._replace(start=cut(line.start, limit))
