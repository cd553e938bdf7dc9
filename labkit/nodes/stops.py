"""Track the unwritten exercises at which runs have stopped, so that a notebook can name them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

_exercises: dict[str, None] = {}


def exercise_in(message: str) -> str:
    """Return the exercise id in a stub's error message, or "" if there is none.

    >>> exercise_in("Exercise 5.10: write it here"), exercise_in("abstract method")
    ('5.10', '')
    """
    found = re.search(r"\bexercise (\d{1,2}\.\d{1,2})\b", message, re.IGNORECASE)
    return found[1] if found else ""


def report(message: str) -> None:
    """Record that a run stopped at a stub. `message` is the text of the stub's NotImplementedError."""
    if exercise := exercise_in(message):
        _exercises[exercise] = None


def take() -> list[str]:
    """Return and clear the exercises at which runs have stopped."""
    found = list(_exercises)
    _exercises.clear()
    return found


@contextmanager
def ignored() -> Iterator[None]:
    """Discard the exercises recorded within the block, for callers that report them in another way."""
    before = dict(_exercises)
    try:
        yield
    finally:
        _exercises.clear()
        _exercises.update(before)
