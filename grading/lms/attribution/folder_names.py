"""Heuristics that distinguish students' names from section names, version labels and other folder names.

``collect`` needs them to find the student in a path such as ``submissions/Tutorial 3/ada/final/lab.ipynb``.
"""

import re
from collections.abc import Collection

from grading.classroom.people.names import words
from grading.lms.downloads.archives import ARCHIVE_SUFFIX

SECTION = re.compile(
    r"(?i)(?:section|tutorial|recitation|cohort)(?:[\W\d_].*|[a-z]\d*)?|(?:sec|tut)[\W_]*\d+"
    r"|(?:(?:mon|tues|wednes|thurs|fri)day|morning|afternoon|evening)"
    r"(?:[\W\d_]|[ap]m|morning|afternoon|evening|section|tutorial|group|lab)*[a-z]?\d*"
)
"""Matches the name of a class section, such as "Tutorial 3" or "Monday 2pm", but not "Monday Okafor"."""
WRAPPER = re.compile(
    r"(?i)(?:submitted|submissions|students|downloads?|export|homes?|late|on.?time|week|labs?|assignment)[\W\d_]*"
)
"""Matches the name of a folder around many submissions, such as "submissions" or "Week 3"."""
VERSION_WORD = re.compile(
    r"(?:final|old|older|new|newer|latest|backup|bak|copy|draft|version|v|attempt|try|first|second|last|fixed"
    r"|updated|my|work|labs?|src|code|notebooks?|submissions?|submitted|solutions?|answers?|hw|homework"
    r"|assignment|course|distributed|systems|untitled|original|part|hand|in|handin|resubmission|late"
    r"|project|files|documents|downloads|desktop)\d*"
)
"""Matches generic words that students use in file and folder names."""
DATE = re.compile(r"20\d\d(?:[01]\d[0-3]\d(?:\d{4}|\d{6})?)?")
"""Matches a year, a date or a time without separators: "2027", "20270201" or "202702012359"."""
COPY_SUFFIX = r"(?: ?\(\d+\)|-Copy\d+)*"
"""Matches the " (2)" or "-Copy1" that a browser or Jupyter adds to the name of a duplicate, if any."""
NOTEBOOK_ENDING = re.compile(rf"(?i){COPY_SUFFIX}(?:\.ipynb{COPY_SUFFIX})*(?:\.json|\.txt)?$")
"""Matches endings such as ".ipynb", " (2).ipynb" and "-Copy1.ipynb.json"."""
GENERIC_NAME = re.compile(r"(?i)lab\d\d-hand-in(?:-\d+)?|^(?:lab[ _-]?\d?\d?[a-g]??|untitled\d*)$")
"""Matches names that identify nobody, such as "lab04-hand-in", "Lab 4a" and "Untitled1"."""
LAB_ENDING = re.compile(r"(?i)[ _-]+(?:lab[ _-]?\d\d?[a-g]?|\d\d[a-g])$")
"""Matches endings such as "_lab4" and "-04a"."""
_LAB_OR_NOTEBOOK_NUMBER = re.compile(r"\d\d?[a-g]?")
"""Matches words such as "4" and "04a"."""


def is_class_folder(name: str) -> bool:
    """Return True if the name suggests that the folder holds several students' work, as a section does."""
    return bool(SECTION.fullmatch(name) or WRAPPER.fullmatch(name))


def may_identify(word: str) -> bool:
    """Return True if a lowercase word could be part of a person's name or ID.

    >>> [word for word in ("ada", "101", "v2", "04a", "2027", "20270201") if may_identify(word)]
    ['ada', '101']
    """
    is_generic = (
        VERSION_WORD.fullmatch(word) or DATE.fullmatch(word) or _LAB_OR_NOTEBOOK_NUMBER.fullmatch(word)
    )
    return not is_generic


def without_versions(name: str) -> str:
    """Normalize a name and remove version words such as "final" and "v2".

    >>> without_versions("Ada_final v2"), without_versions("student2")
    ('ada', 'student2')
    """
    return " ".join(word for word in words(name) if not VERSION_WORD.fullmatch(word))


def student_name_in(name: str, course_names: Collection[str]) -> str:
    """Extract the student's name from a file or folder name. `course_names` name the labs and notebooks.

    >>> [student_name_in(name, ["04a_views"]) for name in ("ada_04a_views (2).ipynb", "lab04-hand-in.zip")]
    ['ada', '']
    """
    stem = ARCHIVE_SUFFIX.sub("", name)
    stem = NOTEBOOK_ENDING.sub("", stem)
    # Remove the longest names first, in case one name contains another.
    for course_name in sorted(course_names, key=len, reverse=True):
        if stem == course_name:
            return ""
        if course_name != "labs":  # short enough to be part of a person's name
            stem = stem.replace(course_name, "")
    stem = GENERIC_NAME.sub("", stem)
    return LAB_ENDING.sub("", stem).strip(" _-")
