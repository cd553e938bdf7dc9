"""Remove a student's top-level experiments, so that a failed check can be retried without them.

Suppose that an answer reads ``PEERS``, which makes that name needed::

    the student's cell          the cell for the retry
    PEERS = ["n1", "n2"]        PEERS = ["n1", "n2"]
    PEERS.append("n9")          pass
    last = PEERS.pop()          pass
    import my_patches           pass
"""

import ast
from collections.abc import Iterator, Mapping, Set
from dataclasses import replace

from labkit.course.program.projects.cell_imports import needed_imports
from labkit.course.program.projects.imports import find_modules
from labkit.loading.analysis.effects import ANSWER
from labkit.loading.analysis.mutations import Mutations
from labkit.loading.analysis.selection import Choice, select
from labkit.loading.analysis.statement_kinds import IMPORTS, imported_names
from labkit.loading.analysis.statements import parsed, rewritten, statements_in
from labkit.loading.bundle import Bundle
from labkit.loading.cell_loading import quote_line
from labkit.loading.module_calls import sources_by_module
from labkit.loading.sections import Section, main_file, own_sources

QUOTES_MAX = 3
"""The maximum number of statements that a warning quotes."""


def without_scratch_code(bundle: Bundle) -> tuple[Bundle, str] | None:
    """Return the cleaned bundle and the warning to show if only it passes, or None if nothing is removed."""
    bundle, import_quotes = _without_optional_modules(bundle)
    bundle, mutation_quotes = _without_mutations(bundle)
    quotes = import_quotes + mutation_quotes
    if not quotes:
        return None
    listed = ", ".join(quotes[:QUOTES_MAX])
    warning = (
        "the answer passes only without top-level code that changes a name it uses "
        f"({listed}). Delete that code, or use other names in it."
    )
    return bundle, warning


def _without_optional_modules(bundle: Bundle) -> tuple[Bundle, list[str]]:
    """Remove the modules that no answer needs, and their imports. Also return a quotation of each import."""
    if not bundle.modules:
        return bundle, []
    if main_file(bundle.sections) is not None:  # a project that is written in a .py file instead of cells
        return bundle, []

    module_sources = sources_by_module(bundle.modules)
    read_module = module_sources.get
    direct_imports = needed_imports(bundle.sections, read_module)
    needed = find_modules(direct_imports, read_module, cells=bundle.sections)  # follows their imports too
    optional = module_sources.keys() - sources_by_module(needed.modules).keys()

    sections = []
    quotes = []
    for cell in bundle.sections:
        replacements = {}
        for item in parsed(cell.source).statements:
            if isinstance(item.statement, IMPORTS) and optional.issuperset(imported_names(item.statement)):
                replacements[item.statement] = "pass"
                quotes.append(quote_line(cell.name, cell.source, item.statement.lineno))
        sections.append(Section(cell.name, rewritten(cell.source, replacements)))

    if not quotes:
        return bundle, []
    return replace(bundle, sections=tuple(sections), modules=needed.modules), quotes


def _without_mutations(bundle: Bundle) -> tuple[Bundle, list[str]]:
    """Remove the statements that change a needed name. Also return a quotation of each."""
    sources = own_sources(bundle.sections)  # a reference solution counts as "", so it is left as it is
    selection = select(sources)  # which names are needed, and which statements run when the program loads
    mutations = Mutations(statements_in(sources))

    sections = []
    quotes = []
    for section, source, choices in zip(bundle.sections, sources, selection.choices, strict=True):
        scratch = [
            *_scratch_actions(source, choices),
            *_scratch_assignments(source, selection.needed, mutations),
        ]
        quotes += [quote_line(section.name, source, statement.lineno) for statement in scratch]
        sections.append(Section(section.name, rewritten(section.source, dict.fromkeys(scratch, "pass"))))
    return replace(bundle, sections=tuple(sections)), quotes


def _scratch_actions(source: str, choices: Mapping[int, Choice]) -> Iterator[ast.stmt]:
    """Yield calls and loops such as ``PEERS.append("n9")``.

    Loading a program skips such a statement unless it changes a needed name, so yield those that it runs.
    `choices` maps a statement's index in the cell to the decision to run or skip it.
    """
    for index, choice in choices.items():
        is_run = choice.statement_to_run is not None
        if is_run and not _defines_answer(choice.changed):
            yield parsed(source).statements[index].statement


def _scratch_assignments(source: str, needed: Set[str], mutations: Mutations) -> Iterator[ast.stmt]:
    """Yield assignments to an unneeded variable that mutate a needed one, such as ``last = PEERS.pop()``."""
    for item in parsed(source).always_loaded:  # imports, definitions and assignments
        assigns_variable = isinstance(item.statement, ast.Assign) and item.defined_names
        if not assigns_variable or item.defined_names & needed:
            continue
        changed = mutations.changed(item)
        if changed & needed and not _defines_answer(changed):
            yield item.statement


def _defines_answer(changed_names: Set[str]) -> bool:
    """Whether a statement uses ``@exercise``. If so, its changed names include the marker ANSWER."""
    return ANSWER in changed_names
