"""The methods in which a node's ``self.random`` differs from ``random.Random``.

Times are floats, so ``randint`` and ``randrange`` accept a float that is a whole number. ``binomialvariate``
has an algorithm of its own, on which stored counterexamples depend.
"""

import operator
from numbers import Number
from random import Random
from typing import Any


def randrange(self: Random, start: Any, stop: Any = None, step: Any = 1) -> int:
    """Choose an item of ``range(start, stop, step)``. A whole number may be a float."""
    return Random.randrange(self, _as_int(start), None if stop is None else _as_int(stop), _as_int(step))


def randint(self: Random, a: Any, b: Any) -> int:
    """Choose an integer from `a` to `b`, both included. A whole number may be a float."""
    return Random.randrange(self, _as_int(a), _as_int(b) + 1)


def _as_int(number: Any) -> int:
    """Convert a whole number of any type."""
    if hasattr(number, "__index__"):
        return operator.index(number)
    if issubclass(type(number), Number) and number % 1 == 0:
        return int(number)
    raise TypeError(f"randint and randrange need whole numbers, not {number!r}. Round it, or use uniform.")


def binomialvariate(self: Random, n: int = 1, p: float = 0.5) -> int:
    """Count the successes in `n` trials that each have the probability `p`."""
    if n < 0 or not 0 <= p <= 1:
        raise ValueError(f"binomialvariate needs n >= 0 and 0 <= p <= 1, not n={n!r} and p={p!r}")
    return sum(self.random() < p for _ in range(n))


METHODS = (randrange, randint, binomialvariate)


def portable[Generator: type[Random]](cls: Generator) -> Generator:
    """Class decorator that gives a subclass of ``random.Random`` the methods of this module."""
    for method in METHODS:
        setattr(cls, method.__name__, method)
    return cls
