"""Caches whose keys are a program's classes or functions. They are emptied for each new program.

A class keeps its whole program alive, and every check loads the program again. Weak references would free it
too, but these caches are read for every message and event, where a weak lookup is too slow.
"""

from collections.abc import Callable
from functools import cache
from typing import Any

_clear_functions: list[Callable[[], None]] = []


def class_cache[Result](function: Callable[[Any], Result]) -> Callable[[Any], Result]:
    """Like ``functools.cache``, until the next ``clear_class_caches``."""
    cached = cache(function)
    _clear_functions.append(cached.cache_clear)
    return cached


def class_set() -> set[type]:
    """Return a new set, which ``clear_class_caches`` empties."""
    classes: set[type] = set()
    _clear_functions.append(classes.clear)
    return classes


def clear_class_caches() -> None:
    """Let go of earlier programs. One that is still in use fills the caches again."""
    for clear in _clear_functions:
        clear()
