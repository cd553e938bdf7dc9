"""Explain a failed check by a variable that has another value in the kernel than in the graded program.

The loader skips statements that seem to be experiments, and so misses an indirect change such as
``config.makers.append(EchoReply)``. This only gives advice, and changes no verdict.
"""

import reprlib
from collections.abc import Iterator, Mapping
from typing import Any

from labkit.loading.analysis.selection import select
from labkit.loading.analysis.statements import names_defined_by, statements_in
from labkit.loading.bundle import Bundle
from labkit.loading.sections import own_sources
from labkit.nodes.plain_data.classes import SCALARS
from labkit.nodes.plain_data.plain_text import counted

CONTAINERS = frozenset({list, tuple, dict, set, frozenset})
DEPTH_MAX = 4
"""Containers are compared down to this depth, which also ends a cycle."""


def differing_variables(bundle: Bundle, kernel: Mapping[str, Any]) -> Iterator[str]:
    """Yield a warning for each plain variable that the answers need, and whose two values differ."""
    sources = own_sources(bundle.sections)
    needed = select(sources).needed & names_defined_by(statements_in(sources))
    names = [name for name in sorted(needed & kernel.keys()) if type(kernel[name]) in SCALARS | CONTAINERS]
    graded = bundle.load().namespace if names else {}
    for name in filter(graded.__contains__, names):
        if _comparable(kernel[name]) != _comparable(graded[name]):
            yield (
                f"{name} {_difference(kernel[name], graded[name])} in the graded program. If the kernel's "
                f"value is the right one, build it in one assignment, {name} = ..., above your answer."
            )


def _comparable(value: Any, depth: int = 0) -> object:
    """Return a form in which equal values are equal, although each program has its own classes."""
    if type(value) in SCALARS:
        return value if value == value else "nan"
    if type(value) not in CONTAINERS or depth == DEPTH_MAX:
        return getattr(value, "__name__", type(value).__name__)
    items = value.items() if isinstance(value, dict) else value
    collection = tuple if isinstance(value, list | tuple) else frozenset
    return collection(_comparable(item, depth + 1) for item in items)


def _difference(in_kernel: Any, graded: Any) -> str:
    are_containers = type(in_kernel) in CONTAINERS and type(graded) in CONTAINERS
    if are_containers and len(in_kernel) != len(graded):
        return f"has {counted(len(in_kernel), 'item')} in your kernel, but {len(graded):,}"
    return f"is {reprlib.repr(in_kernel)} in your kernel, but {reprlib.repr(graded)}"
