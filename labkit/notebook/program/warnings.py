"""Warnings for code that works in this kernel, but that the grader would see differently.

A check uses the code that the kernel has executed, whereas the grader reads only the saved notebook. A cell
may have been deleted or edited since it ran, two cells may define the same name, or a cell may import a file
that is not submitted.
"""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Container, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from labkit.loading.bundle import Bundle, Section, main_file, own_sources
from labkit.loading.cell_text import lines_of
from labkit.loading.moved import moved_modules
from labkit.loading.mutations import Mutations
from labkit.loading.selection import is_method, select
from labkit.loading.statements import ASSIGNMENTS, IMPORTS, answers_within, parsed, uses
from labkit.nodes.handle import is_given
from labkit.notebook.course.cells import (
    Cell,
    answered_in,
    is_in_program,
    kind_of,
    program_cells,
    read_notebook,
)
from labkit.notebook.program.run_order import RunOrder

LOCAL_MODULE = "{} is a local module, but only the notebook is graded. Copy its code into a cell."
FILE_READERS = frozenset(
    {"load", "loadtxt", "open", "read", "read_bytes", "read_csv", "read_json", "read_text"}
)
CLOCKS_DIFFER_S = 10
"""The tolerance for clock skew: a file on a network disk gets its timestamp from another machine."""


class Ran(NamedTuple):
    """An executed cell. `when` is the Unix time of execution, or None if it has no id in this notebook."""

    cell: Cell
    when: float | None


def program_warnings(
    executed: Iterable[Ran], file: Path | None, classes: Iterable[str] = ()
) -> Iterator[str]:
    """Yield a warning for each name or answer that the grader would see differently from this kernel.

    `file` is the saved notebook. `classes` names a project's required classes, which count as answers
    although they have no ``@exercise`` decorator.
    """
    executed, classes = list(executed), list(classes)
    program = [ran for ran in executed if program_cells([ran.cell])]
    parts = [part for ran in program for part in uses(ran.cell.source)]
    used = {name for part in parts if not isinstance(part.statement, ASSIGNMENTS) for name in part.read}
    nested = (part for ran in program for part in parsed(ran.cell.source).every if answers_within(part))
    used |= {*classes, *(name for part in nested for name in part.read)}
    given = {name for key, module in list(sys.modules.items()) if is_given(key) for name in vars(module)}
    yield from RunOrder([ran.cell for ran in executed], given).misplaced()
    # Ignore cells that ran without an id, because two versions of such a cell look like separate cells.
    known = [ran for ran in program if ran.when is not None]
    for name in sorted(_defined_twice(known) & used):
        yield f"{name} is defined in two cells, and only the last one counts. Remove or rename one."
    # Only a project's modules are handed in.
    for name in () if classes else local_imports([ran.cell for ran in program], Path()):
        yield LOCAL_MODULE.format(name)
    for cell in _changed_since_run(known, file):
        made = {name for part in parsed(cell.source).every for name in part.made}
        if answered := answered_in(cell.source):
            yield f"exercise {answered[0]} has changed since it ran. Run its cell again."
        elif lost := sorted(made & used):
            yield f"the cell that defines {lost[0]} was deleted or edited after it ran. Restore or run it."


def unused_return_value(sections: Iterable[Section], exercise: str, messages: Container[str]) -> str:
    """Return advice if the exercise's handler returns a message instead of sending it, or else ""."""
    parts = (p for one in sections if exercise in answered_in(one.source) for p in parsed(one.source).every)
    nested = (node for part in parts for node in ast.walk(part.statement))
    for function in (node for node in nested if isinstance(node, ast.FunctionDef)):
        made = (node.value for node in ast.walk(function) if isinstance(node, ast.Return))
        named = [ast.unparse(value.func) for value in made if isinstance(value, ast.Call)]
        if function.name.startswith("on_") and (lost := [name for name in named if name in messages]):
            return f"return {lost[0]}(...): a handler's return value is ignored; use self.send"
    return ""


def data_file_warnings(bundle: Bundle, folder: Path) -> Iterator[str]:
    """Yield a warning for each file that the program reads from the lab's `folder` or the current one."""
    sources = own_sources(bundle.sections)
    needed = select(sources).needed
    parts = [use for one in bundle.modules for use in parsed(one.source).every]
    for use in (use for source in sources for use in parsed(source).every):
        is_needed = use.made & needed or answers_within(use)
        parts += [use] if is_needed or (bundle.modules and main_file(bundle.sections)) else []
    nodes = [node for use in parts for node in ast.walk(use.statement)]
    calls = (node.func for node in nodes if isinstance(node, ast.Call))
    if FILE_READERS.isdisjoint(getattr(call, "id", getattr(call, "attr", "")) for call in calls):
        return
    texts = (node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str))
    written = set(map(_written_file, nodes))
    for name in dict.fromkeys(texts):
        if name not in written and any(os.path.isfile(place / name) for place in (folder, Path())):
            yield (
                f"Your program reads {name}, but data files are not handed in, so it fails in the grader. "
                "Write the data as constants in your code."
            )


def _written_file(node: ast.AST) -> str:
    """Return the file name in a call such as ``open("debug.txt", "a")``, or "" for any other node."""
    match node:
        case ast.Call(ast.Name("open"), [ast.Constant(str(name)), ast.Constant(str(mode))]) if (
            "r" not in mode
        ):
            return name
    return ""


def unsaved(executed: Sequence[Ran], files: Sequence[Path]) -> str:
    """Detect unsaved work: code that ran after the last save and is missing from `files`.

    Return the name of the first affected exercise or variable, or "" if there is none. A variable counts only
    if an answer needs it.
    """
    saved = max(file.stat().st_mtime for file in files)
    saved_sources = [_text(cell) for file in files for cell in read_notebook(file)]
    program = [ran for ran in executed if is_in_program(ran.cell) and kind_of(ran.cell.id) != "setup"]
    needed = select(tuple(ran.cell.source for ran in program)).needed - {"*"}
    mutations = Mutations(use for ran in program for use in parsed(ran.cell.source).every)
    for ran in program:
        if ran.when and ran.when > saved and _text(ran.cell) not in saved_sources:
            names = (use.made | mutations.changed(use) for use in parsed(ran.cell.source).every)
            answered = [f"exercise {id}" for id in answered_in(ran.cell.source)]
            if found := answered or sorted(needed & set().union(*names)):
                return found[0]
    return ""


def _text(cell: Cell) -> list[str]:
    return lines_of(cell.source.strip())


def local_imports(cells: Sequence[Cell], folder: Path) -> dict[str, list[ast.stmt]]:
    """Find the answers' dependencies in `folder`. Return the import statements, grouped by module name."""
    program = list(filter(is_in_program, cells))
    needed = select(tuple(cell.source for cell in program)).needed
    moved = moved_modules(folder)
    own = (use for cell in program if kind_of(cell.id) != "setup" for use in parsed(cell.source).every)
    found: dict[str, list[ast.stmt]] = {}
    for use in (use for use in own if use.made & needed or answers_within(use)):
        for node in (node for node in ast.walk(use.statement) if isinstance(node, IMPORTS)):
            modules = (
                [one.name for one in node.names] if isinstance(node, ast.Import) else [node.module or ""]
            )
            for name in (module.partition(".")[0] for module in modules):
                is_local = (folder / f"{name}.py").is_file() or (folder / name / "__init__.py").is_file()
                if name not in ("", "labkit") and (is_local or name in moved) and not is_given(name):
                    found.setdefault(name, []).append(node)
    return found


def _defined_twice(program: Iterable[Ran]) -> set[str]:
    texts: dict[str, set[str]] = {}
    for ran in program:
        parts = [part for part in uses(ran.cell.source) if not isinstance(part.statement, IMPORTS)]
        last = {name: p for p in parts if not is_method(p.statement) for name in p.made - p.needed}
        # `last` omits statements such as ``n += 1`` or ``f = cache(f)``, which only update a definition.
        for name, part in last.items():
            texts.setdefault(name, set()).add(ast.unparse(part.statement))
    return {name for name, different in texts.items() if len(different) > 1}


def _changed_since_run(program: Iterable[Ran], file: Path | None) -> Iterator[Cell]:
    """Yield the cells that were deleted or edited after they ran, according to the saved notebook."""
    if file is None:
        return
    try:
        saved, saved_sources = file.stat().st_mtime, {cell.source.strip() for cell in read_notebook(file)}
    except (OSError, ValueError):  # the file is being saved, or is too large
        return
    for cell, when in program:
        if (when or 0) + CLOCKS_DIFFER_S < saved and cell.source.strip() not in saved_sources:
            yield cell


# Released names.
returned_in_vain = unused_return_value
doubts = program_warnings
