"""Remove a student's top-level experiments, so that a failed check can be retried without them.

For example, a student tries ``PEERS.pop()`` in a cell, and so breaks an *answer* (a definition marked
``@exercise``) that reads ``PEERS``. The statement is replaced with ``pass``, and a warning quotes it.

A *bundle* is the program's source, with a section for each cell. A name is *needed* if an answer uses it.
"""

from __future__ import annotations

import ast
from collections.abc import Set
from dataclasses import replace

from labkit.loading.bundle import Bundle, Section, own_sources
from labkit.loading.cell_loading import quote_line
from labkit.loading.mutations import ANSWER, Mutations
from labkit.loading.selection import select
from labkit.loading.statements import (
    Uses,
    parsed,
    rewritten,
    statements_in,
)
from labkit.notebook.program.cell_imports import without_optional_modules

QUOTES_MAX = 3
"""The maximum number of statements that a warning quotes."""


def without_scratch_code(bundle: Bundle) -> tuple[Bundle, str] | None:
    """Remove top-level scratch code, such as loops, calls and imports, that changes what the answers use.

    A student may experiment after an answer has passed, and break the answer by accident. Return (cleaned
    bundle, warning), or None if there is nothing to remove. The warning applies when the cleaned bundle
    passes but the original fails.
    """
    bundle, quotes = without_optional_modules(bundle)
    sources = own_sources(bundle.sections)
    selection = select(sources)
    mutations = Mutations(statements_in(sources))

    sections = []
    for section, source, choices in zip(bundle.sections, sources, selection.choices, strict=True):
        cell = parsed(source)
        scratch = []
        for index, choice in choices.items():  # loops, calls and others that do not run by default
            if choice.run and ANSWER not in choice.changed:
                scratch.append(cell.statements[index].statement)
        for use in cell.always_loaded:
            if _is_scratch_assignment(use, selection.needed, mutations):
                scratch.append(use.statement)
        quotes += [quote_line(section.name, source, statement.lineno) for statement in scratch]
        sections.append(Section(section.name, rewritten(section.source, dict.fromkeys(scratch, "pass"))))

    if not quotes:
        return None
    listed = ", ".join(quotes[:QUOTES_MAX])
    warning = (
        "the answer passes only without top-level code that changes a name it uses "
        f"({listed}). Delete that code, or use other names in it."
    )
    return replace(bundle, sections=tuple(sections)), warning


def _is_scratch_assignment(use: Uses, needed: Set[str], mutations: Mutations) -> bool:
    """Whether an assignment to an unused variable mutates a needed one, as in ``last = table.pop()``."""
    assigns_variable = isinstance(use.statement, ast.Assign) and use.defined_names
    if not assigns_variable or use.defined_names & needed:
        return False
    changed = mutations.changed(use)
    marks_an_answer = ANSWER in changed
    return bool(changed & needed) and not marks_an_answer
