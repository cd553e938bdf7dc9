"""Select the top-level statements that matter to the grader, so that warnings can ignore experiments::

    import numpy            # critical: if it fails, the rest of its cell is skipped
    LIMIT = 3               # graded and critical: the answer reads it
    @exercise("9.1")        # graded and critical: the *answer* itself
    def full(log): return len(log) > LIMIT
    print(full([]))         # neither: the grader does not run it

A *bundle* is the program's source: a *section* for each cell or main file, and the student's modules.
A ``Uses`` is a statement with the global names that it defines and reads.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator, Mapping, Sequence, Set

from labkit.loading.bundle import REFERENCE, Bundle, Section, main_file, own_sources
from labkit.loading.selection import Choice, select
from labkit.loading.statements import Uses, answers_within, parsed, statements_in


def affects_answer(use: Uses, needed: Set[str]) -> bool:
    """Whether a top-level statement defines a name that answers depend on, or contains an answer."""
    return bool(use.defined_names & needed or answers_within(use))


def graded_statements(bundle: Bundle) -> list[Uses]:
    """Return the statements of the program's modules, and those of its sections that may affect an answer."""
    sources = own_sources(bundle.sections)
    needed = select(sources).needed
    # A main file with modules is imported like them. Without modules, it is loaded selectively, like a cell.
    main_runs_whole = bundle.modules and main_file(bundle.sections)

    statements = statements_in(module.source for module in bundle.modules)
    for use in statements_in(sources):
        if affects_answer(use, needed) or main_runs_whole:
            statements.append(use)
    return statements


def critical_statements(bundle: Bundle) -> Iterator[tuple[Section, list[ast.stmt]]]:
    """Yield the student's sections, each with the statements whose failure could break an answer."""
    sections = [section for section in bundle.sections if not section.name.startswith(REFERENCE)]
    selection = select(tuple(section.source for section in sections))
    for section, choices in zip(sections, selection.choices, strict=True):
        yield section, [use.statement for use in _critical_in(section, choices, selection.needed)]
    for module in bundle.modules:
        yield module, [use.statement for use in parsed(module.source).statements]


def _critical_in(section: Section, choices: Mapping[int, Choice], needed_names: Set[str]) -> Sequence[Uses]:
    """Return the statements of one section whose failure could break an answer.

    `needed_names` are the names that answers depend on. `choices` tells, by index, which statements the
    loader runs besides imports, definitions and assignments.
    """
    cell = parsed(section.source)
    is_main_file = section.name.endswith(".py")
    if is_main_file:
        return cell.statements

    needed = [use for use in cell.statements if affects_answer(use, needed_names)]
    if section.name.startswith("setup"):  # the grader also loads the lab's original setup cell
        return needed

    chosen = [cell.statements[index] for index, choice in choices.items() if choice.statement_to_run]
    if not needed and not chosen:
        return []
    # An error skips the rest of its cell, so every statement that runs matters.
    return [use for use in cell.statements if use in cell.always_loaded or use in chosen]
