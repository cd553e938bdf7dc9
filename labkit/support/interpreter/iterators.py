"""Make ``itertools.count`` and ``itertools.cycle`` work with ``copy`` and ``pickle``, once this is imported.

Nodes use them for request ids and to try servers in turn. Snapshots, model checking and clusters must copy a
node's state, and Python cannot copy these two.
"""

import ast
import copy
import copyreg
import gc
import itertools
import operator
from typing import Any

type Recipe = tuple[Any, ...]
"""The result of ``__reduce__``: a constructor, its arguments, and up to three more parts."""


def recipe_of(value: Any) -> Recipe:
    """Return the recipe from which ``copy`` would rebuild `value`, with None for each part that it lacks."""
    reduce: Any = copyreg.dispatch_table.get(type(value))
    recipe = reduce(value) if reduce else value.__reduce_ex__(4)
    return (*recipe, None, None, None)[:5]


def restore_state(instance: Any, state: Any) -> None:
    """Set an object's state as ``pickle`` does: with its ``__setstate__``, or attribute by attribute."""
    if hasattr(type(instance), "__setstate__"):
        instance.__setstate__(state)
        return
    has_slots = isinstance(state, tuple) and len(state) == 2
    attributes, slots = state if has_slots else (state, None)
    for name, value in {**(attributes or {}), **(slots or {})}.items():
        object.__setattr__(instance, name, value)


def _reduce_count(counter: itertools.count[Any]) -> Recipe:
    """Read the position and the step from a text such as "count(3, 2)"."""
    try:
        arguments = ast.literal_eval(f"[{repr(counter).removeprefix('count(').removesuffix(')')}]")
    except ValueError, SyntaxError:
        raise TypeError(f"cannot copy {counter!r}") from None
    return itertools.count, tuple(arguments)


def _reduce_cycle(cycle: itertools.cycle[Any]) -> Recipe:
    """Return a cycle that starts with the next item. `cycle` stays at its position."""
    *sources, seen = (part for part in gc.get_referents(cycle) if part is not itertools.cycle)
    if not sources:  # it has read all of its items, so a whole round leads back to this position
        return itertools.cycle, (list(itertools.islice(cycle, len(seen))),)
    if operator.length_hint(sources[0], -1) < 0:
        raise TypeError("cannot copy a cycle over an iterator of unknown length")
    return itertools.cycle, ([*copy.copy(sources[0]), *seen],)


copyreg.pickle(itertools.count, _reduce_count)
copyreg.pickle(itertools.cycle, _reduce_cycle)
