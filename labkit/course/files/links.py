"""Recognize the navigation links that the build puts at the top and the bottom of each notebook."""

import re

from labkit.course.files.folder import HOME_PAGE

MAP_LINK = "[Home](../README.md)"
"""The home link as it is stored. It leads to the course map, which every copy of the course has."""
HOME_LINK = f"[Home](../{HOME_PAGE.name})"
"""The home link as labkit's server shows it, if the student has a home page."""
SEPARATOR = " · "
LINKS = re.compile(
    rf"(?:{re.escape(MAP_LINK)}|{re.escape(HOME_LINK)})"
    rf"(?:{SEPARATOR}\[(?:Notes|← Previous|Next)[^\[\]\n]*\]\([\w./-]+\))*"
)
"""Matches the home link, and any links after it to the notes and to the previous and next notebooks."""
LINKS_ID = re.compile(r"text-\d\d-links_\w+")
"""Matches the id of a cell with navigation links."""


def without_links(text: str) -> str:
    """Return a cell's text without the navigation links, and without surrounding whitespace.

    >>> without_links("[Home](../README.md) · [Notes](../notes/09_raft.md) My design")
    'My design'
    """
    return LINKS.sub("", text).strip()
