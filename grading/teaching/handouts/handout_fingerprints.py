r"""Compare versions of a course file, so that the ``handout`` command reports only real changes to a lab.

A handout adapts pages, adds notes to notebooks and withholds hints. None of that changes a lab, and neither
do line endings:

>>> have_same_content("given.py", b"x = 1\r\n", b"x = 1\n")
True
"""

import json
from collections.abc import Mapping

from grading.teaching.handouts.handout_pages import page_fingerprint
from grading.teaching.handouts.handout_setting_notes import NOTE_ID
from grading.teaching.handouts.withheld_hints import PLACEHOLDER
from labkit.course.files.cell_digests import cell_digest, digest_of
from labkit.course.files.lab_contents import HINTS_FILE, WITHHELD_KEY
from labkit.course.update.stamp import read_stamp

DAMAGED_JSON = (ValueError, LookupError, TypeError, AttributeError)
"""The exceptions from reading JSON that is invalid or has an unexpected structure."""


def have_same_content(name: str, old: bytes, new: bytes) -> bool:
    """Whether two versions of the file `name` differ at most in a handout's adaptations."""
    if fingerprint(name, old) == fingerprint(name, new):
        return True
    return name.endswith(HINTS_FILE) and _have_same_hints(old, new)


def fingerprint(name: str, content: bytes) -> str:
    """Return a digest that is the same for a file of the course and for its copy in any handout.

    Their bytes can differ, because a handout adapts pages and notebooks to its labs and settings.
    """
    if name.endswith(".ipynb"):
        return digest_of(" ".join(released_cells(content).values()))
    content = content.replace(b"\r\n", b"\n")
    if name.endswith(".md"):
        return page_fingerprint(content.decode(errors="surrogateescape"))
    return digest_of(content)


def released_cells(content: bytes) -> Mapping[str, str]:
    """Return the digests of a notebook's cells before any edits, by id, or {} if the notebook is damaged."""
    try:
        notebook = json.loads(content)
        digests = read_stamp(notebook).cells  # the digests that were stored in the notebook
        if not digests:
            digests = {cell["id"]: cell_digest("".join(cell["source"])) for cell in notebook["cells"]}
        # Skip the cells that a handout adds to announce a setting, such as "this notebook is optional".
        return {cell_id: digest for cell_id, digest in digests.items() if NOTE_ID not in cell_id}
    except DAMAGED_JSON:
        return {}


def _have_same_hints(old: bytes, new: bytes) -> bool:
    """Whether two hints files differ only in which hints they withhold."""
    try:
        before = json.loads(old)
        after = json.loads(new)
        exercises = (before.keys() | after.keys()) - {WITHHELD_KEY}
        for exercise in exercises:
            for old_hint, new_hint in zip(before[exercise], after[exercise], strict=True):
                is_withheld = PLACEHOLDER in (old_hint, new_hint)
                if old_hint != new_hint and not is_withheld:
                    return False
    except DAMAGED_JSON:
        return False
    return True
