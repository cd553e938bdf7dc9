"""Parse a student's typed answer to a practice question, for ``question_format.is_correct``.

The parsers are lenient about case, spacing and brackets:

>>> parse_integers("<1, 0 and 2>")
(1, 0, 2)
>>> sorted(parse_options("s1 and S 3", ["S1", "S2", "S3"], allow_empty=False))
['S1', 'S3']
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

NEGATIVE_OPTIONS = frozenset({"nobody", "no anomaly", "none of these"})
"""Multiple-choice options for which the student may also type "none"."""

_EMPTY_SETS = ("{}", "[]", "()", "∅")
_TOKEN = re.compile(
    r"[^\W\d_]+"  # letters
    r"|\d+"  # digits
    r"|[^\s,;()\[\]{}'\"‘’“”]"  # any other character, except separators, brackets and quotes
)


def parse_integers(text: str) -> tuple[int, ...] | None:
    """Parse a list such as "(1, 2)", "<1 2>" or "1 and 2". Return None if an item is not an integer."""
    unbracketed = re.sub(r"^[<⟨〈{](.*)[>⟩〉}]$", r"\1", text.removesuffix("."))
    items = re.findall(r"[^\s,;()\[\]'\"]+", unbracketed.replace(" and ", " "))
    if not all(re.fullmatch(r"[+-]?\d+", item) for item in items):
        return None
    return tuple(map(int, items))


def _words(text: str) -> list[str]:
    """Tokenize an answer, so that "S1" and "s 1" give the same tokens, but "1 2" and "12" do not."""
    return _TOKEN.findall(text.casefold().removesuffix("."))


def parse_options(text: str, options: Sequence[str], *, allow_empty: bool) -> set[str] | None:
    """Return the options named in `text`, or None if `text` is not a list of options."""
    words = _words(re.sub("-+>|→", " to ", text))
    says_none = words == ["none"]
    if allow_empty and (says_none or text.replace(" ", "") in _EMPTY_SETS):
        return set()
    negative_options = NEGATIVE_OPTIONS.intersection(options)
    if says_none and negative_options:
        return set(negative_options)
    return _match_options(words, options)


def _match_options(words: list[str], options: Iterable[str]) -> set[str] | None:
    """Read `words` as one or more options, always taking the longest that fits. Return None on failure."""
    spellings = {option: _words(option) for option in options}
    chosen = set()
    while words:
        fitting = [option for option, spelling in spellings.items() if words[: len(spelling)] == spelling]
        if fitting:
            longest = max(fitting, key=lambda option: len(spellings[option]))
            chosen.add(longest)
            words = words[len(spellings[longest]) :]
        elif words[0] == "and":
            words = words[1:]
        else:
            return None
    return chosen or None
