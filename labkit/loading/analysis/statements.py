"""Parse a notebook cell into its top-level statements, each with the global names that it defines and reads.

>>> cell = parsed("QUORUM = SIZE // 2 + 1; print(QUORUM)")
>>> assignment, call = cell.statements
>>> assignment.defined_names, assignment.read
(frozenset({'QUORUM'}), frozenset({'SIZE'}))
>>> cell.always_loaded == (assignment,)
True

Imports, definitions and assignments are loaded by default. ``selection`` decides on the other statements.
"""

import ast
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from weakref import WeakValueDictionary

from labkit.loading.analysis.cell_text import as_python
from labkit.loading.analysis.def_use import TopLevelStatement, analyse
from labkit.loading.analysis.statement_kinds import first_line, is_always_loaded


@dataclass(frozen=True)
class Parsed:
    """An analysed cell or file."""

    text: str
    """The source as plain Python, without IPython syntax."""
    statements: tuple[TopLevelStatement, ...]
    """All top-level statements, in order."""
    always_loaded: tuple[TopLevelStatement, ...]
    """The imports, definitions and assignments that satisfy ``is_always_loaded``."""


_in_use: WeakValueDictionary[str, Parsed] = WeakValueDictionary()
"""The results that a ``Selection`` still holds. A program may have more cells than fit in the cache."""


@lru_cache(maxsize=256)  # each edit adds a syntax tree, of about 2 kB a line
def parsed(source: str) -> Parsed:
    """Parse and analyze a cell. The result has no statements if the cell is not valid Python."""
    return _in_use.get(source) or _in_use.setdefault(source, _parse(source))


def _parse(source: str) -> Parsed:
    try:
        text, tree = as_python(source)
        analysed = tuple(filter(None, map(analyse, tree.body)))
    except Exception:  # invalid syntax or excessive nesting, which is reported when the cell loads
        return Parsed(source, statements=(), always_loaded=())
    return Parsed(
        text, analysed, tuple(top_level for top_level in analysed if is_always_loaded(top_level.statement))
    )


def statements_in(sources: Iterable[str]) -> list[TopLevelStatement]:
    """Return all top-level statements of several cells or files, in order."""
    return [top_level for source in sources for top_level in parsed(source).statements]


def names_defined_by(code: Iterable[TopLevelStatement]) -> set[str]:
    """Return the global names that any of these statements defines."""
    return {name for top_level in code for name in top_level.defined_names}


def names_read_by(code: Iterable[TopLevelStatement]) -> set[str]:
    """Return the global names that any of these statements reads, immediately or in a function."""
    return {name for top_level in code for name in top_level.read}


def uses(source: str) -> tuple[TopLevelStatement, ...]:
    """Return a cell's imports, definitions and assignments that are always loaded."""
    return parsed(source).always_loaded


def statements(source: str) -> ast.Module:
    """Return the syntax tree of the statements that are always loaded.

    Unlike ``parsed``, this caches nothing, and raises SyntaxError if the cell is not valid Python.
    """
    _, tree = as_python(source)
    return ast.Module([statement for statement in tree.body if is_always_loaded(statement)], type_ignores=[])


def rewritten[Located: ast.stmt | ast.expr](source: str, replacements: Mapping[Located, str]) -> str:
    """Replace non-overlapping syntax nodes in `source` with one-line strings, preserving line numbers."""
    if not replacements:
        return source

    lines = [line.encode() for line in parsed(source).text.split("\n")]  # column offsets count bytes
    # Replace from the end, so that the offsets of the remaining nodes stay valid.
    for node in sorted(replacements, key=lambda node: (node.lineno, node.col_offset), reverse=True):
        first = first_line(node) - 1
        last = (node.end_lineno or node.lineno) - 1
        before = lines[first][: node.col_offset]
        after = lines[last][node.end_col_offset :]
        blank_lines = [b""] * (last - first)
        lines[first : last + 1] = [before + replacements[node].encode() + after, *blank_lines]
    return b"\n".join(lines).decode()
