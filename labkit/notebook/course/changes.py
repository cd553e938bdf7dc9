"""Generate the changes page, which shows the new text of cells that a course update could not replace.

An update never changes an edited cell, so a solved exercise keeps its old docstring. The update writes the
new docstring to ``NOTEBOOK-changes.md``. If the requirements have changed, the report of a failed check
refers the learner to that page.
"""

from __future__ import annotations

import ast
import re
import warnings
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from labkit.notebook.course.cells import Definition, exercise_of, kind_of, parameters

SUFFIX = "-changes.md"
KINDS = REWORDED, RELAXED, CHANGED = "reworded", "relaxed", "changed"
"""The ways in which a course update can affect an exercise's requirements, least serious first."""
EXPLANATIONS = {
    REWORDED: "Only the wording is new. The requirements are the same.",
    RELAXED: "More answers are allowed now. An answer that was correct is still correct.",
    CHANGED: "The requirements have changed, so compare your answer with them.",
}


class Change(NamedTuple):
    """How an exercise differs from the version that a learner solved."""

    kind: str
    notes: tuple[str, ...] = ()


def changes_path(notebook: Path) -> Path:
    """Return the path of a notebook's changes page."""
    return notebook.with_name(notebook.stem + SUFFIX)


def changes_text(
    notebook: str, sources: Mapping[str, str], changes: Mapping[str, Change] | None = None
) -> str:
    """Return the changes page for `notebook`, a file name. `sources` maps cell ids to their new text.

    `changes` classifies exercises by cell id. An exercise without an entry is classified as ``CHANGED``.
    """
    sections = [
        f"# Changes to {notebook}",
        "These cells changed in the course after you had edited them. Your notebook keeps your version; "
        "the current one is below. The checks test the current requirements. "
        "You can delete this page after reading it.",
    ]
    for id, source in sources.items():
        fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", source))])
        language = "markdown" if kind_of(id) == "text" else "python"
        if kind_of(id) == "ex":
            kind, notes = (changes or {}).get(id, Change(CHANGED))
            sections.append(_heading(exercise_of(id) or "") + ("" if kind == CHANGED else f" ({kind})"))
            if notes or kind != CHANGED:  # CHANGED without notes is the default, so omit its explanation
                sections.append(" ".join([EXPLANATIONS[kind], *notes]))
        else:
            sections.append(f"## Edited {kind_of(id)} cell")
        sections.append(f"{fence}{language}\n{source}\n{fence}")
    return "\n\n".join(sections) + "\n"


def changed_requirements(lab_folder: Path, exercise: str) -> str:
    """If the exercise's requirements changed, return a pointer to the changes page. Otherwise, return ""."""
    for page in sorted(lab_folder.glob(f"*{SUFFIX}")):
        with suppress(OSError):
            if _heading(exercise) in page.read_text(encoding="utf-8", errors="replace").splitlines():
                return f"the requirements of exercise {exercise} changed after you wrote it: see {page.name}."
    return ""


def has_requirements(answer: str, stub: str) -> bool:
    """Whether `answer` already has the names, parameters and docstrings of the functions in `stub`.

    >>> stub = 'def f(x):\\n    "Double x."\\n    ...'
    >>> has_requirements(stub.replace("...", "return 2 * x"), stub), has_requirements("def f(x): 1", stub)
    (True, False)
    """
    wanted = requirements_in(stub)
    return bool(wanted) and wanted <= requirements_in(answer)


def _heading(exercise: str) -> str:
    return f"## Exercise {exercise}"


def requirements_in(source: str) -> set[tuple[str, ...]]:
    """Return the name, docstring and parameters of each top-level definition, with whitespace normalized."""
    try:
        with warnings.catch_warnings(action="ignore"):  # the learner's code may contain invalid escapes
            body = ast.parse(source).body
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return set()
    return {
        (node.name, " ".join((ast.get_docstring(node) or "").split()), *parameters(node))
        for node in body
        if isinstance(node, Definition)
    }
