"""Reduce a student's notebook to the code that the grader will have, for the checks of a hand-in.

On the student's machine, a notebook can depend on two things that are not submitted:

- Local modules. A statement such as ``import my_helpers`` is replaced by ``pass``. Project labs are the
  exception, because their modules are handed in.
- Stored code. When an answer passes, labkit stores it with its helper functions, and a later notebook loads
  it with ``use_answers``. A helper that the student has since deleted from the notebooks is removed.
"""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from functools import partial

from labkit.command.notebook_file import NotebookFile
from labkit.command.saved import SavedNotebook
from labkit.loading.selection import select
from labkit.loading.statements import parsed, rewritten
from labkit.notebook.course.cells import Cell, answered_in, is_in_program
from labkit.notebook.course.lab import Lab
from labkit.notebook.program.earlier import with_earlier, with_unsaved_answers
from labkit.notebook.program.warnings import local_imports


def unavailable_imports(file: NotebookFile) -> dict[str, list[ast.stmt]]:
    """Map each module that the grader will lack to the statements that import it."""
    if file.program:  # a project's modules are handed in
        return {}
    return local_imports(file.cells, file.path.parent)


def as_graded(lab: Lab, submitted: Sequence[NotebookFile], file: NotebookFile) -> SavedNotebook:
    """Return `file` as the grader sees it: without local modules, and with the earlier notebooks' answers."""
    imports: set[ast.stmt] = set()
    for statements in unavailable_imports(file).values():
        imports.update(statements)
    cells = [_without_statements(cell, imports) for cell in file.cells]
    add_earlier_answers = partial(_with_earlier_answers, lab, file.cells_before(submitted))
    return SavedNotebook(lab, cells, add_earlier_answers, file.program)


def _with_earlier_answers(lab: Lab, earlier: Sequence[Cell], cells: Sequence[Cell]) -> list[Cell]:
    """Return `cells` plus the answers that their ``use_answers`` calls load from earlier notebooks.

    `earlier` holds the cells of the preceding submitted notebooks. The stored code is corrected in two ways:

    - A stored helper that `cells` need is removed if neither `cells` nor `earlier` define it.
    - If an answer was never stored but appears in `earlier`, then `earlier` is prepended.
    """
    program = [cell for cell in cells if is_in_program(cell)]
    needed_names = select(tuple(cell.source for cell in program)).needed
    missing_names = needed_names - _names_defined_in([*earlier, *program])

    completed = []
    for cell in with_earlier(cells, lab.root):
        has_stored_helpers = cell not in cells and not answered_in(cell.source)
        completed.append(_without_definitions(cell, missing_names) if has_stored_helpers else cell)
    return with_unsaved_answers(earlier, completed)


def _names_defined_in(cells: Iterable[Cell]) -> set[str]:
    names: set[str] = set()
    for cell in cells:
        for top_level in parsed(cell.source).statements:
            names |= top_level.defined_names
    return names


def _without_definitions(cell: Cell, names: frozenset[str]) -> Cell:
    """Return `cell` without the top-level statements that define any of `names`."""
    definitions = [
        top_level.statement for top_level in parsed(cell.source).statements if top_level.defined_names & names
    ]
    return _without_statements(cell, definitions)


def _without_statements(cell: Cell, statements: Collection[ast.stmt]) -> Cell:
    """Return `cell` with each of `statements` replaced by ``pass``."""
    replacements = {}
    if statements:
        for top_level in parsed(cell.source).statements:
            for node in ast.walk(top_level.statement):
                if isinstance(node, ast.stmt) and node in statements:
                    replacements[node] = "pass"
    return replace(cell, source=rewritten(cell.source, replacements))
