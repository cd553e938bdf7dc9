"""Compile a program's *sections* (its cells and files), and keep reference solutions out of tracebacks.

A *reference solution* is the course's own answer to an exercise. It may run as a section of a learner's
program, but the learner must not see its source.
"""

from __future__ import annotations

import ast
import linecache
import types
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from labkit.loading.annotations import compile_statements
from labkit.loading.selection import select
from labkit.loading.statements import parsed, statements, uses
from labkit.nodes.source_files import file_name, label_of

REFERENCE = "reference solution"
"""The name prefix of sections whose source lines must never appear in a traceback."""


@dataclass(frozen=True, slots=True)
class Section:
    """One cell or file of a program. `name` is its file name in tracebacks."""

    name: str
    source: str


def main_file(sections: Sequence[Section | types.CodeType]) -> Section | None:
    """Return the section that holds a project's main file, or None if the program is in cells."""
    first = sections[0] if sections else None
    return first if isinstance(first, Section) and first.name.endswith(".py") else None


def run_text(source: str, name: str, namespace: dict[str, Any]) -> None:
    """Execute `source` in `namespace` so that tracebacks find its lines under `name`."""
    exec(_compiled(source, register_source(source, name)), namespace)


@lru_cache(maxsize=256)
def _compiled(source: str, name: str) -> types.CodeType:
    """Compile with a cache: every ``check(...)`` reloads the program, and most of it is unchanged."""
    return compile(source, name, "exec", dont_inherit=True)


def run_own_file(source: str, name: str, namespace: dict[str, Any]) -> None:
    """Like ``run_text``, for a learner's main file or module. See ``annotations`` for the difference."""
    exec(_compiled_own_file(source, register_source(source, name)), namespace)


@lru_cache(maxsize=256)
def _compiled_own_file(source: str, name: str) -> types.CodeType:
    return compile_statements(ast.parse(source, name).body, name)


@lru_cache(maxsize=256)
def compiled_cell(source: str, name: str) -> types.CodeType:
    """Compile the statements of a cell that always run, with a cache."""
    # ``uses`` caches the source, and returns nothing for invalid syntax. ``statements`` has no cache, so it
    # suits a reference solution, and it raises the SyntaxError.
    is_reference = label_of(name).startswith(REFERENCE)
    cached_statements = [] if is_reference else [use.statement for use in uses(source)]
    return compile_statements(cached_statements or statements(source).body, name)


def precompiled(sections: Sequence[Section]) -> list[Section | types.CodeType]:
    """Replace reference solutions with code objects, and clear the caches that may hold their source.

    The grader calls this before it forks the processes that run a learner's code, which must not be able
    to read a solution's source from memory.
    """
    result: list[Section | types.CodeType] = [
        compiled_cell(section.source, section.name) if section.name.startswith(REFERENCE) else section
        for section in sections
    ]
    compiled_cell.cache_clear()
    parsed.cache_clear()
    select(own_sources(result))  # fill the cache now, so that forked processes inherit it
    for section in result:
        if isinstance(section, Section) and uses(section.source):
            compiled_cell(section.source, section.name)
    return result


def precompile_files(files: Iterable[Section]) -> None:
    """Compile whole files now, so that forked processes inherit the result. Errors are reported on load."""
    for file in files:
        with suppress(SyntaxError, ValueError):
            _compiled_own_file(file.source, file.name)


def own_sources(sections: Iterable[Section | types.CodeType]) -> tuple[str, ...]:
    """Return each section's source. Reference solutions are replaced with "" to hide them from learners."""
    return tuple(
        section.source if isinstance(section, Section) and not section.name.startswith(REFERENCE) else ""
        for section in sections
    )


def register_source(source: str, name: str) -> str:
    """Register `source` for tracebacks, unless it is a reference solution. Return its file name."""
    file = file_name(name)
    if not name.startswith(REFERENCE):
        modified_time = None  # stops linecache from looking for the file on disk
        linecache.cache[file] = (len(source), modified_time, source.splitlines(keepends=True), file)
    return file
