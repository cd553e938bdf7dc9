"""Fuzzy matching of personal names, allowing for case, accents, punctuation and word order.

The grader uses it to recognize the same student in file names, the roster and the course settings.
"""

import re
import unicodedata
from collections.abc import Iterable
from enum import IntEnum

JOINERS = "\u200c\u200d"
"""The zero-width non-joiner and joiner, which are part of the spelling in Persian and in Indic scripts."""
OPTIONAL_MARKS = re.compile(
    r"[\u0300-\u036f\u1ab0-\u1aff\u1dc0-\u1dff\ufe20-\ufe2f"  # Latin, Greek and Cyrillic accents
    r"\u0590-\u08ff"  # Hebrew, Arabic and Syriac vowel points
    rf"\ufe00-\ufe0f\U000e0100-\U000e01ef{JOINERS}]"  # these only select the shape of a letter
)
"""Matches the marks that a name is often written without. Others, such as Thai vowels, distinguish names."""


class Strength(IntEnum):
    """The strength of the evidence that two descriptions refer to the same person, weakest first."""

    NONE = 0
    GUESS = 1
    """The names match only if the words are reordered, as in "Li Wei" and "Wei Li"."""
    FAMILY_NAME_UNCLEAR = 2
    """The words match, but either may be the family name, as in "okaforada" and "Ada Okafor"."""
    SPELLING = 3
    """The names differ only in accents, punctuation or format ("Family, Given" versus "Given Family")."""
    NAME = 4
    """The names are identical, apart from case and spacing."""
    ALIAS = 5
    """An exact match on an alias from the roster, or on an ID of unknown kind."""
    ID = 6


def word_characters(text: str) -> str:
    r"""Return ``\w`` plus the combining marks (accents, vowel signs) in `text`, for a regex character class.

    ``\w`` alone would split words at these marks.
    """
    return r"\w" + "".join(sorted(filter(_is_mark, set(text))))


def _is_mark(character: str) -> bool:
    return character in JOINERS or unicodedata.category(character).startswith("M")


def is_printable(character: str) -> bool:
    """Like ``str.isprintable``, but accept the joiners."""
    return character.isprintable() or character in JOINERS


def words(text: str) -> list[str]:
    """Split a name into lowercase words without accents."""
    decomposed = unicodedata.normalize("NFKD", text).replace("_", " ")
    plain = "".join(c for c in decomposed if not (_is_mark(c) and OPTIONAL_MARKS.match(c)))
    return re.findall(rf"\w[{word_characters(plain)}]*", plain.casefold())


def folded(text: str) -> str:
    """Normalize a string's case, whitespace and Unicode form."""
    return " ".join(unicodedata.normalize("NFC", text).casefold().split())


def keys(texts: Iterable[str]) -> set[str]:
    """Return lookup keys for names. The keys ignore case, accents, punctuation and word rotation.

    >>> bool(keys(["Müller, Zoë"]) & keys(["zoe muller"]) & keys(["mullerzoe"]))
    True
    """
    lookup_keys = set()
    for text in texts:
        parts = words(text)
        is_email_or_number = "@" in text or not any(map(str.isalpha, text))
        if is_email_or_number:
            lookup_keys.add(folded(text))
        else:
            for start in range(len(parts)):
                rotated = parts[start:] + parts[:start]
                lookup_keys.add("".join(rotated))
    return lookup_keys - {""}


def compare_names(one: str, other: str) -> Strength:
    """Return the strength of the match between two names.

    >>> for name in ("Li Wei", "weili", "Wei Li", "liwei", "Li"):
    ...     print(name, "->", compare_names("Wei, Li", name).name)
    Li Wei -> SPELLING
    weili -> SPELLING
    Wei Li -> FAMILY_NAME_UNCLEAR
    liwei -> GUESS
    Li -> NONE
    """
    if folded(one) == folded(other):
        return Strength.NAME if folded(one) else Strength.NONE
    if keys([one]).isdisjoint(keys([other])):
        return Strength.NONE

    is_same_order = "".join(words(one)) == "".join(words(other))
    # A single word may come from a Canvas file name, which puts the family name first: "weili".
    if len(words(one)) == 1 or len(words(other)) == 1:
        # "Wei, Li" also puts the family name first, so it should match without reordering.
        if "," in one + other:
            return Strength.SPELLING if is_same_order else Strength.GUESS
        are_both_single_words = len(words(one)) == len(words(other))
        return Strength.SPELLING if are_both_single_words else Strength.FAMILY_NAME_UNCLEAR
    if _given_name_first(one) == _given_name_first(other):  # "Wei, Li" and "Li Wei"
        return Strength.SPELLING
    # "Wei, Li" and "Wei Li" are in the same order, but the second does not show which is the family name.
    return Strength.FAMILY_NAME_UNCLEAR if is_same_order else Strength.GUESS


def overlap(one: str, other: str) -> bool:
    """Return True if two names share a word, as they usually do after a name change.

    >>> overlap("okaforada", "Ada Smith"), overlap("Team A", "Ada Okafor")
    (True, False)
    """
    return bool(compare_names(one, other)) or _has_word_of(other, one) or _has_word_of(one, other)


def _has_word_of(name: str, other: str) -> bool:
    """Whether `name` contains a word of `other` that is more than an initial."""
    name_words = words(name)
    may_be_concatenated = len(name_words) == 1  # as in "okaforada"
    for word in words(other):
        if len(word) > 1 and word in name_words:
            return True
        if len(word) > 2 and may_be_concatenated and word in name_words[0]:
            return True
    return False


def _given_name_first(name: str) -> str:
    family, _, given = name.partition(",")
    return "".join(words(given) + words(family))
