"""Compile a program before the grader forks the processes that run it.

The processes inherit the compiler's caches, which saves time. They run a learner's code, so those caches must
not hold the source of a reference solution.
"""

import types
from collections.abc import Iterable, Sequence
from contextlib import suppress

from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statements import parsed
from labkit.loading.sections import Section, compiled_cell, compiled_own_file, own_sources


def precompiled(sections: Sequence[Section]) -> list[Section | types.CodeType]:
    """Replace reference solutions with code objects, and leave only the learner's cells in the caches."""
    result = [_compile_if_reference(section) for section in sections]
    _clear_source_caches()
    _warm_caches(result)
    return result


def _compile_if_reference(section: Section) -> Section | types.CodeType:
    return compiled_cell(section.source, section.name) if section.is_reference else section


def _clear_source_caches() -> None:
    compiled_cell.cache_clear()
    parsed.cache_clear()


def _warm_caches(sections: Sequence[Section | types.CodeType]) -> None:
    """Call the cached functions that loading these sections will call."""
    select(own_sources(sections))
    for section in sections:
        if isinstance(section, Section) and parsed(section.source).always_loaded:
            compiled_cell(section.source, section.name)


def precompile_files(files: Iterable[Section]) -> None:
    """Compile whole files now, so that forked processes inherit the result. Errors are reported on load."""
    for file in files:
        with suppress(SyntaxError, ValueError):
            compiled_own_file(file.source, file.name)
