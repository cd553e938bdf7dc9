"""Compile a program's sections, and keep reference solutions out of tracebacks.

A reference solution may run as a section of a learner's program, but the learner must not see its source.
"""

import ast
import linecache
import types
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any

from labkit.loading.analysis.statements import parsed, statements
from labkit.loading.renamed import with_current_imports
from labkit.support.interpreter.source_files import file_name, label_of

REFERENCE = "reference solution"
"""The name prefix of sections whose source lines must never appear in a traceback."""


@dataclass(frozen=True, slots=True)
class Section:
    """One cell or file of a program. `name` is its file name in tracebacks. Old imports are migrated."""

    name: str
    source: str
    written: str = field(default="", compare=False, repr=False)
    """The learner's text, for tracebacks and debuggers, if `source` is a pruned copy of it."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "source", with_current_imports(self.source))

    def running(self, source: str) -> Section:
        """Return a copy that runs `source`, which has the same line numbers, but still shows this text."""
        return self if source == self.source else Section(self.name, source, self.written or self.source)

    @property
    def is_reference(self) -> bool:
        return self.name.startswith(REFERENCE)


def main_file(sections: Sequence[Section | types.CodeType]) -> Section | None:
    """Return the section that holds a project's main file, or None if the program is in cells."""
    first = sections[0] if sections else None
    return first if isinstance(first, Section) and first.name.endswith(".py") else None


def own_sources(sections: Iterable[Section | types.CodeType]) -> tuple[str, ...]:
    """Return each section's source. Reference solutions are replaced with "" to hide them from learners."""
    return tuple(
        section.source if isinstance(section, Section) and not section.is_reference else ""
        for section in sections
    )


def run_text(source: str, name: str, namespace: dict[str, Any]) -> None:
    """Execute `source` in `namespace` so that tracebacks find its lines under `name`."""
    exec(_compiled_verbatim(source, register_source(source, name)), namespace)


@lru_cache(maxsize=256)
def _compiled_verbatim(source: str, name: str) -> types.CodeType:
    """Compile with a cache: every ``check(...)`` reloads the program, and most of it is unchanged."""
    return compile(source, name, "exec", dont_inherit=True)


def run_own_file(source: str, name: str, namespace: dict[str, Any]) -> None:
    """Like ``run_text``, for a learner's main file or module. Its annotations may name undefined types."""
    exec(compiled_own_file(source, register_source(source, name)), namespace)


def compile_statements(body: Sequence[ast.stmt], name: str) -> types.CodeType:
    """Compile the statements of a learner's cell or file. `name` is the file name in tracebacks."""
    return compile(ast.Module(list(body)), name, "exec", dont_inherit=True)


@lru_cache(maxsize=256)
def compiled_own_file(source: str, name: str) -> types.CodeType:
    """Compile every statement of a learner's file, with a cache."""
    return compile_statements(ast.parse(source, name).body, name)


@lru_cache(maxsize=256)
def compiled_cell(source: str, name: str) -> types.CodeType:
    """Compile only a cell's imports, definitions and assignments, with a cache."""
    is_reference = label_of(name).startswith(REFERENCE)
    if not is_reference:  # ``parsed`` would keep the solution's source in its cache
        body = [top_level.statement for top_level in parsed(source).always_loaded]
        if body:
            return compile_statements(body, name)
    return compile_statements(statements(source).body, name)  # unlike ``parsed``, this raises SyntaxError


def register_source(source: str, name: str) -> str:
    """Register `source` for tracebacks, unless it is a reference solution. Return its file name."""
    file = file_name(name)
    if not name.startswith(REFERENCE):
        modified_time = None  # stops linecache from looking for the file on disk
        linecache.cache[file] = (len(source), modified_time, source.splitlines(keepends=True), file)
    return file
