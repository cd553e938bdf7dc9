"""Find the notes that belong with a set of notebooks.

A lab's *notes* are Markdown pages and their figures, which are copied along with the notebooks that link to
them. They are in ``labs/notes/`` and not in the lab's folder, so that a project can use them without the lab.
"""

import re
from collections.abc import Iterable

# For example: labs/notes/09_raft.md or labs/notes/figures/09_roles.svg
NOTES_FILE = re.compile(r"labs/notes/(?:(\d\d)_\w+\.md|figures/(\d\d)_\w+\.svg)")
# The target of a Markdown link, as in [the notes](../notes/09_raft.md#elections)
NOTES_LINK = re.compile(r"\]\(\.\./(notes/\d\d_\w+\.md)[#)]")


def lab_of_notes(name: str) -> str:
    """Return the number of the lab whose notes include the course file `name`, or "" for any other file.

    >>> lab_of_notes("labs/notes/figures/09_roles.svg"), lab_of_notes("labs/09_raft/given.py")
    ('09', '')
    """
    match = NOTES_FILE.fullmatch(name)
    if match is None:
        return ""
    return match[1] or match[2]


def linked_notes(notebooks: Iterable[str]) -> list[str]:
    """Return the pages of notes that these notebook texts link to, relative to the course.

    >>> linked_notes(["See [the notes](../notes/09_raft.md)."])
    ['labs/notes/09_raft.md']
    """
    return sorted({f"labs/{link}" for text in notebooks for link in NOTES_LINK.findall(text)})


def notes_for(notebooks: Iterable[str], names: Iterable[str]) -> set[str]:
    """Select from the course files `names` the notes that `notebooks` link to, and their pictures."""
    labs = {lab_of_notes(page) for page in linked_notes(notebooks)}
    return {name for name in names if lab_of_notes(name) in labs}
