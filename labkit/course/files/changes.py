"""Generate the changes page, which shows the new text of cells that a course update could not replace.

An update never changes an edited cell, so a solved exercise keeps its old docstring. The update writes the
new docstring to ``NOTEBOOK-changes.md``. If the requirements have changed, the report of a failed check
refers the learner to that page.
"""

import ast
import re
import warnings
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from labkit.course.files.cell_answers import Definition, parameters
from labkit.course.files.cell_kinds import exercise_of, kind_of

SUFFIX = "-changes.md"
REWORDED = "reworded"
RELAXED = "relaxed"
CHANGED = "changed"
KINDS = (REWORDED, RELAXED, CHANGED)
"""The ways in which a course update can affect an exercise's requirements, least serious first."""
EXPLANATIONS = {
    REWORDED: "Only the wording is new. The requirements are the same.",
    RELAXED: "More answers are allowed now. An answer that was correct is still correct.",
    CHANGED: "The requirements have changed, so compare your answer with them.",
}


class Change(NamedTuple):
    """How an exercise differs from the version that a learner solved."""

    kind: str
    """One of ``KINDS``."""
    notes: tuple[str, ...] = ()
    """Sentences that explain the change to the learner."""


def changes_path(notebook: Path) -> Path:
    return notebook.with_name(notebook.stem + SUFFIX)


def changes_text(
    notebook: str, sources: Mapping[str, str], changes: Mapping[str, Change] | None = None
) -> str:
    """Return the changes page for `notebook`, a file name. `sources` maps cell ids to their new text.

    `changes` classifies exercises by cell id. An exercise without an entry is classified as ``CHANGED``.
    """
    changes = changes or {}
    paragraphs = [
        f"# Changes to {notebook}",
        "These cells changed in the course after you had edited them. Your notebook keeps your version; "
        "the current one is below. The checks test the current requirements. "
        "You can delete this page after reading it.",
    ]
    for cell_id, source in sources.items():
        cell_kind = kind_of(cell_id)
        if cell_kind == "ex":
            change = changes.get(cell_id, Change(CHANGED))
            paragraphs += _describe_change(exercise_of(cell_id) or "", change)
        else:
            paragraphs.append(f"## Edited {cell_kind} cell")
        language = "markdown" if cell_kind == "text" else "python"
        paragraphs.append(_code_block(source, language))
    return "\n\n".join(paragraphs) + "\n"


def _describe_change(exercise: str, change: Change) -> list[str]:
    """Return an exercise's heading and explanation. A heading without a suffix means ``CHANGED``."""
    heading = _heading(exercise)
    explanation = " ".join([EXPLANATIONS[change.kind], *change.notes])
    if change.kind != CHANGED:
        return [f"{heading} ({change.kind})", explanation]
    if change.notes:
        return [heading, explanation]
    return [heading]  # CHANGED without notes is the default, so omit its explanation


def _code_block(source: str, language: str) -> str:
    """Return a Markdown code block whose fence is longer than any run of backticks in `source`."""
    longest_run = max(map(len, re.findall("`+", source)), default=0)
    fence = "`" * max(3, longest_run + 1)
    return f"{fence}{language}\n{source}\n{fence}"


def changed_requirements(lab_folder: Path, exercise: str) -> str:
    """If the exercise's requirements changed, return a pointer to the changes page. Otherwise, return ""."""
    for page in sorted(lab_folder.glob(f"*{SUFFIX}")):
        with suppress(OSError):
            lines = page.read_text(encoding="utf-8", errors="replace").splitlines()
            if _heading(exercise) in lines:  # a heading that ends in "(reworded)" or "(relaxed)" is no match
                return f"the requirements of exercise {exercise} changed after you wrote it: see {page.name}."
    return ""


def matches_stub(answer: str, stub: str) -> bool:
    """Whether `answer` already has the names, parameters and docstrings of the functions in `stub`.

    >>> stub = 'def f(x):\\n    "Double x."\\n    ...'
    >>> matches_stub(stub.replace("...", "return 2 * x"), stub), matches_stub("def f(x): 1", stub)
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
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return set()

    requirements: set[tuple[str, ...]] = set()
    for node in body:
        if isinstance(node, Definition):
            docstring = ast.get_docstring(node) or ""
            normalized = " ".join(docstring.split())
            requirements.add((node.name, normalized, *parameters(node)))
    return requirements
