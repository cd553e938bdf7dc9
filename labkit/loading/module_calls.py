"""Find the top-level statements that change a module which the learner wrote for a project lab.

Suppose that a cell calls ``handlers.install()``, which fills a table in the learner's ``handlers.py``. The
loader analyses only cells, sees no effect, and leaves the call out. The table is then full in the notebook
but empty in a check. ``left_out_calls`` warns about such a statement.
"""

import ast
from collections.abc import Iterator, Sequence

from labkit.loading.analysis.load_safety import EXPERIMENT_API
from labkit.loading.analysis.module_changes import ImportScope, changes_module, is_registered_by_module
from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statement_kinds import DEFINITIONS, first_line
from labkit.loading.analysis.statements import parsed, statements_in
from labkit.loading.cell_loading import Omission, omission_warning
from labkit.loading.sections import Section

REASON = (
    "a cell's top-level code does not run in a node if it only changes one of your modules. "
    "If your nodes need it, move it to the top level of that module"
)


def left_out_calls(cells: Sequence[Section], modules: Sequence[Section]) -> Iterator[Omission]:
    """Yield a warning for each statement of `cells` that is left out, although it may change `modules`."""
    cell_sources = tuple(section.source for section in cells)
    scope = ImportScope(statements_in(cell_sources), sources_by_module(modules))
    # For each cell, the indexes of the statements besides ``always_loaded`` that the loader runs or reports.
    selected_by_cell = select(cell_sources).choices

    for section, selected in zip(cells, selected_by_cell, strict=True):
        cell = parsed(section.source)
        for index, top_level in enumerate(cell.statements):
            is_handled_by_loader = top_level in cell.always_loaded or index in selected
            if is_handled_by_loader:
                continue
            starts_experiment = bool(top_level.read_immediately & EXPERIMENT_API)  # such as Simulation
            if starts_experiment:
                continue
            if changes_module(top_level.statement, scope):
                yield omission_warning(section.name, section.source, first_line(top_level.statement), REASON)


def changes_on_import(module: Section, others: Sequence[Section]) -> bool:
    """Whether the top-level code of `module` may change one of the `others`."""
    statements = parsed(module.source).statements
    scope = ImportScope(statements, sources_by_module(others))

    def changes_others(statement: ast.stmt) -> bool:
        if isinstance(statement, DEFINITIONS):
            return is_registered_by_module(statement, scope)
        return changes_module(statement, scope)

    return any(changes_others(top_level.statement) for top_level in statements)


def sources_by_module(files: Sequence[Section]) -> dict[str, str]:
    """Map the name by which each file is imported to its source."""
    return {file.name.removesuffix(".py"): file.source for file in files}
