"""Heuristics that distinguish students' names from section names, version labels and other folder names."""

from __future__ import annotations

import re

from grading.classroom.names import words

SECTION = re.compile(
    r"(?i)(?:section|tutorial|recitation|cohort)(?:[\W\d_].*|[a-z]\d*)?|(?:sec|tut)[\W_]*\d+"
    r"|(?:(?:mon|tues|wednes|thurs|fri)day|morning|afternoon|evening)"
    r"(?:[\W\d_]|[ap]m|morning|afternoon|evening|section|tutorial|group|lab)*[a-z]?\d*"
)
"""Matches the name of a class section, such as "Tutorial 3" or "Monday 2pm", but not "Monday Okafor"."""
WRAPPER = re.compile(
    r"(?i)(?:submitted|submissions|students|downloads?|export|homes?|late|on.?time|week|labs?|assignment)[\W\d_]*"
)
VERSION_WORD = re.compile(
    r"(?:final|old|older|new|newer|latest|backup|bak|copy|draft|version|v|attempt|try|first|second|last|fixed"
    r"|updated|my|work|labs?|src|code|notebooks?|submissions?|submitted|solutions?|answers?|hw|homework"
    r"|assignment|course|distributed|systems|untitled|original|part|hand|in|handin|resubmission|late"
    r"|project|files|documents|downloads|desktop)\d*"
)
"""Matches generic words that students use in file and folder names."""
DATE = re.compile(r"20\d\d(?:[01]\d[0-3]\d(?:\d{4}|\d{6})?)?")


def is_class_folder(name: str) -> bool:
    """Return True if the name suggests that the folder holds several students' work, as a section does."""
    return bool(SECTION.fullmatch(name) or WRAPPER.fullmatch(name))


def may_identify(word: str) -> bool:
    """Return True if a lowercase word could be part of a person's name or ID.

    >>> [word for word in ("ada", "101", "v2", "04a", "2027", "20270201") if may_identify(word)]
    ['ada', '101']
    """
    return not (VERSION_WORD.fullmatch(word) or DATE.fullmatch(word) or re.fullmatch(r"\d\d?[a-g]?", word))


def without_versions(name: str) -> str:
    """Normalize a name and remove version words such as "final" and "v2".

    >>> without_versions("Ada_final v2"), without_versions("student2")
    ('ada', 'student2')
    """
    return " ".join(word for word in words(name) if not VERSION_WORD.fullmatch(word))
