"""Warnings for code that works in this kernel, but that the grader would see differently.

A check uses the code that the kernel has executed, whereas the grader reads only the saved notebook. A cell
may have been deleted or edited since it ran, two cells may define the same name, or a cell may import a file
that is not submitted.
"""

from __future__ import annotations

import ast
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from labkit.loading.analysis.exercise_markers import answers_within
from labkit.loading.analysis.statement_kinds import ASSIGNMENTS
from labkit.loading.analysis.statements import names_defined_by, names_read_by, parsed
from labkit.nodes.tracebacks import is_given
from labkit.notebook.course.cell_answers import answered_in
from labkit.notebook.course.cell_kinds import OWN, Cell, kind_of
from labkit.notebook.course.cells import is_in_program, program_cells
from labkit.notebook.program.answer_copies import (
    conflicting_copies,
    copy_warnings,
    last_definitions,
    overridden_names,
)
from labkit.notebook.program.executed_cells import ExecutedCell, SavedCells
from labkit.notebook.program.python_versions.local_files import LOCAL_MODULE, local_imports
from labkit.notebook.program.run_order import RunOrder


def program_warnings(
    executed: Iterable[ExecutedCell], file: Path | None, classes: Iterable[str] = ()
) -> Iterator[str]:
    """Yield a warning for each name or answer that the grader would see differently from this kernel.

    `file` is the saved notebook. `classes` names a project's required classes, which count as answers
    although they have no ``@exercise`` decorator.
    """
    executed = list(executed)
    classes = list(classes)
    program = [ran for ran in executed if _is_graded(ran.cell)]
    cells = [ran.cell for ran in program]
    used = _used_names(cells).union(classes)

    # Warn of names that only an IPython magic or an ungraded cell defines.
    yield from RunOrder([ran.cell for ran in executed], _given_names()).ungraded_definition_warnings()

    # Ignore cells that ran without an id, because two versions of such a cell look like separate cells.
    identified = [ran for ran in program if ran.has_id]
    saved = SavedCells.read(file)
    notebook = saved.with_edits(executed)
    yield from copy_warnings(notebook, classes)

    code = list(filter(is_in_program, notebook))
    helpers = [cell for cell in code if kind_of(cell.id) == OWN and not answered_in(cell.source)]
    repeated = _defined_twice(ran.cell for ran in identified) | _defined_twice(helpers)
    repeated = (repeated & used).union(overridden_names(code, used))
    for name in sorted(repeated.difference(*conflicting_copies(code, classes).values())):
        yield (
            f"{name} is defined in two cells, and only the last one counts. Remove or rename one, "
            "and save the notebook."
        )

    is_project = bool(classes)
    if not is_project:  # only a project's modules are handed in
        for name in local_imports(cells, Path()):
            yield LOCAL_MODULE.format(name)

    changed = (ran.cell for ran in program if saved.changed_since_run(ran))
    yield from dict.fromkeys(_changed_cell_warnings(changed, used))  # merged copies have the same warning


def _is_graded(cell: Cell) -> bool:
    """Whether the grader loads the cell. For example, it loads an exercise's cell but not a check's."""
    return bool(program_cells([cell]))


def _used_names(cells: Iterable[Cell]) -> set[str]:
    """Return the global names that the functions, classes and answers of the cells read."""
    names: set[str] = set()
    for cell in cells:
        code = parsed(cell.source)
        # ``always_loaded`` has the top-level imports, functions, classes and assignments.
        definitions = (item for item in code.always_loaded if not isinstance(item.statement, ASSIGNMENTS))
        names |= names_read_by(definitions)
        # An answer may also be nested in another statement, such as an ``if``.
        names |= names_read_by(item for item in code.statements if answers_within(item))
    return names


def _given_names() -> set[str]:
    """Return the names in the lab's provided modules that this kernel has imported."""
    names: set[str] = set()
    for module_name, module in list(sys.modules.items()):
        if is_given(module_name):
            names.update(vars(module))
    return names


def _changed_cell_warnings(changed_cells: Iterable[Cell], used: set[str]) -> Iterator[str]:
    for cell in changed_cells:
        defined = names_defined_by(parsed(cell.source).statements)
        if answered := answered_in(cell.source):
            yield f"exercise {answered[0]} has changed since it ran. Run its cell again."
        elif lost := sorted(defined & used):
            yield f"the cell that defines {lost[0]} was deleted or edited after it ran. Restore or run it."


def _defined_twice(cells: Iterable[Cell]) -> set[str]:
    """Return the names that two cells define with different code."""
    versions: dict[str, set[str]] = {}
    for cell in cells:
        for name, statement in last_definitions(cell).items():
            versions.setdefault(name, set()).add(ast.unparse(statement))
    return {name for name, texts in versions.items() if len(texts) > 1}
