"""Find syntax that the oldest supported Python cannot parse, whichever Python runs the search."""

from __future__ import annotations

import ast
import io
import re
import sys
import tokenize
import warnings
from collections.abc import Iterator
from typing import NamedTuple

from labkit.loading.cell_text import as_python, lines_of

OLDEST = 11
"""The oldest supported Python. Here, a version is the minor number: 11 stands for Python 3.11."""
RUNNING = sys.version_info.minor
F_STRING = "an f-string with its own quotes, a backslash, a comment or a line break inside the braces"
FEATURES = (
    (r"^\s*type\s+\w+\s*[=\[]", "a `type` statement", 12),
    (r"^\s*(?:async\s+)?(?:def|class)\s+\w+\s*\[", "a list of type parameters", 12),
    (r"""^\s*except\*?\s+[\w.]+\s*,[\w.,\s]*:""", "`except A, B` without parentheses", 14),
    (r"""(?i)(?<![\w"'\\])(?:t|rt|tr)["']""", "a t-string", 14),
    (r"^\s*lazy\s+(?:import|from)\b", "a lazy import", 15),
)
"""Patterns that name the feature in a line that does not parse, each with the version that added it."""
OPEN_FIELD = r"""(?i)\b(?:f|fr|rf)("{3}|'{3}|["'])(?:(?!\1).)*\{(?:(?!\1)[^}])*(?:\1.*\}|\\|$)"""
"""Matches an f-string whose braces contain its closing quote, a backslash or the end of the line."""
REMEDIES = {
    F_STRING: "Assign the expression to a variable first.",
    "a `type` statement": "Use a plain assignment.",
    "a list of type parameters": "Use typing.TypeVar.",
    "`except A, B` without parentheses": "Add the parentheses.",
}
LINE_CHARS_MAX = 500
"""The patterns backtrack, so they see only the start of a longer line."""


class Feature(NamedTuple):
    """A use of syntax that exists only from Python 3.`since`."""

    line: int
    name: str
    since: int


def newer_syntax(source: str) -> Iterator[Feature]:
    """Yield uses of newer syntax in a cell or file. A parser stops at an error, so there may be more.

    >>> list(newer_syntax("x = 1\\ntype Key = str"))
    [Feature(line=2, name='a `type` statement', since=12)]
    """
    try:
        with warnings.catch_warnings(action="ignore"):
            text, _ = as_python(source)
    except SyntaxError as error:
        number = error.lineno or 1
        line = "".join(lines_of(source)[number - 1 : number])  # "" if the error is past the last line
        features = _features_in(line, number, with_f_strings=True)
        if error.msg.startswith("f-string expression part cannot include"):  # only Python 3.11 says this
            features.append(Feature(number, F_STRING, 12))
        yield from [feature for feature in features if feature.since > RUNNING][:1]
    except (ValueError, RecursionError, MemoryError):  # loading the program reports these
        return
    else:
        if RUNNING > OLDEST:
            yield from _rejected_by_oldest(text)
            yield from _newer_f_strings(text)


def _features_in(line: str, number: int, *, with_f_strings: bool = False) -> list[Feature]:
    patterns = [*FEATURES, (OPEN_FIELD, F_STRING, 12)] if with_f_strings else FEATURES
    start = line[:LINE_CHARS_MAX]
    return [Feature(number, name, since) for pattern, name, since in patterns if re.search(pattern, start)]


def _rejected_by_oldest(text: str) -> Iterator[Feature]:
    """Yield the first feature in valid code that the oldest grammar lacks."""
    if not (error := _error_in(text, OLDEST)):
        return
    # The parser may notice a feature only at the end of its block, so search upwards.
    last = error.lineno or 1
    above = reversed(list(enumerate(lines_of(text)[:last], 1)))
    since = next((version for version in range(OLDEST, RUNNING) if not _error_in(text, version)), RUNNING)
    named = (feature for number, line in above for feature in _features_in(line, number))
    yield next(named, Feature(last, "this syntax", since))


def _error_in(text: str, version: int) -> SyntaxError | None:
    try:
        with warnings.catch_warnings(action="ignore"):
            ast.parse(text, feature_version=(3, version))
    except SyntaxError as error:
        return error
    return None


def _newer_f_strings(text: str) -> Iterator[Feature]:
    """Yield the f-strings that need PEP 701, which ``ast.parse`` accepts for every ``feature_version``."""
    quotes: list[str] = []  # those of the f-strings that are open, outermost first
    for token in tokenize.generate_tokens(io.StringIO(text).readline):
        kind = tokenize.tok_name[token.type]
        # A nested f-string's own text is inside the braces of the outer f-strings, but not inside its own.
        enclosing = quotes[:-1] if kind in ("FSTRING_MIDDLE", "FSTRING_END") else quotes
        has_line_break = "\n" in token.string and any(len(quote) == 1 for quote in enclosing)
        is_forbidden = kind == "COMMENT" or any(part in token.string for part in ("\\", *enclosing))
        if enclosing and (has_line_break or is_forbidden):
            yield Feature(token.start[0], F_STRING, 12)
        if kind == "FSTRING_START":
            quotes.append(token.string.lstrip("fFrR"))
        elif kind == "FSTRING_END":
            quotes.pop()
