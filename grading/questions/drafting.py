"""Helpers for question generators: seeded random choices, and constructors for subquestions and tables.

A generator takes a `Draw` and returns a `Draft`. A subquestion is a `Part`, whose constructor is named for
the type of its answer. The `steps` of a part are the lines of its worked answer.
"""

from __future__ import annotations

import hashlib
import random
from collections.abc import Container, Iterable
from typing import Any, NamedTuple, TypeVar

from labkit.notebook.study.question_format import Block, Part, Table

T = TypeVar("T")


class Draw:
    """Seeded random choices. They use only ``random()``, whose output is stable across Python versions.

    `case` is a random number drawn once per question. A generator uses it to choose the type of answer first,
    and then samples until an instance fits. Otherwise, rejection sampling would favour common answers.
    `case_name` is the named case that an exam has asked for, or "" if any case will do.

    The versions of an exam replay the same draws, each with its own `variant`. The variant affects only
    `order`, `shift` and `respaced`, which a generator uses for names and values that do not change the
    reasoning. Without a variant, these three change nothing.
    """

    def __init__(self, seed: str, case_name: str = "") -> None:
        self.case_name = case_name
        self.variant = ""
        self.source = random.Random(int.from_bytes(hashlib.sha256(seed.encode()).digest()))
        # 3600 has many divisors, so remainders such as `case % 5` are uniformly distributed.
        self.case = self.between(0, 3599)

    def between(self, low: int, high: int) -> int:
        """Return a random integer from `low` to `high`, inclusive."""
        return low + int(self.source.random() * (high - low + 1))

    def chance(self, probability: float) -> bool:
        return self.source.random() < probability

    def pick(self, items: Iterable[T]) -> T:
        pool = list(items)
        return pool[self.between(0, len(pool) - 1)]

    def sample(self, items: Iterable[T], count: int) -> list[T]:
        pool = list(items)
        return [pool.pop(self.between(0, len(pool) - 1)) for _ in range(count)]

    def shuffled(self, items: Iterable[T]) -> list[T]:
        pool = list(items)
        return self.sample(pool, len(pool))

    def order(self, items: Iterable[T]) -> list[T]:
        """Return the items in this variant's order. A draw from the result is therefore renamed."""
        pool = list(items)
        if not self.variant:
            return pool
        return Draw(f"{self.variant} {pool}").shuffled(pool)

    def shift(self, limit: int) -> int:
        """Return this variant's offset from 0 to `limit`."""
        return self.order(range(limit + 1))[0]

    def respaced(self, values: list[int], pool: Iterable[int]) -> list[int]:
        """Replace distinct values with others from `pool` that have the same relative order."""
        if not self.variant:
            return list(values)
        replacements = sorted(self.order(pool)[: len(values)])
        ascending = sorted(values)
        return [replacements[ascending.index(value)] for value in values]


class Draft(NamedTuple):
    """A generated question's content. To reject a sampled instance, a generator returns None instead."""

    body: list[Block]
    parts: list[Part]
    data: dict[str, Any]
    """The scenario as plain data, used to detect duplicates and to compute the answers of misconceptions."""


class Rule(str):
    """A paragraph that states a rule which students should know. An exam can omit it.

    The question must remain unambiguous without it, so conventions and assumptions are ordinary paragraphs.
    """

    __slots__ = ()


def free_text(
    prompt: str, answer: str, criteria: Iterable[tuple[float, str]], steps: Iterable[str] = ()
) -> Part:
    """Return a part that a person marks. It is worth the sum of its criteria, which must be an integer."""
    listed = tuple(criteria)
    points = sum(points for points, _ in listed)
    if points != int(points):
        raise ValueError(f"The criteria of {prompt!r} add up to {points} points, which is not an integer.")
    return Part(prompt, "text", answer, "\n".join(steps), points=int(points), criteria=listed)


def integer(prompt: str, answer: int, steps: Iterable[str], points: int = 1) -> Part:
    return Part(prompt, "integer", answer, "\n".join(steps), points=points)


def vector(prompt: str, answer: Iterable[int], steps: Iterable[str], points: int = 1) -> Part:
    return Part(prompt, "vector", tuple(answer), "\n".join(steps), points=points)


def choice(prompt: str, options: Iterable[str], answer: str, steps: Iterable[str], points: int = 1) -> Part:
    return Part(prompt, "choice", answer, "\n".join(steps), tuple(options), points)


def subset(
    prompt: str, options: Iterable[str], answer: Container[str], steps: Iterable[str], points: int = 2
) -> Part:
    """Return a multiple selection. Items of `answer` that are not among the options are ignored."""
    offered = tuple(options)
    chosen = tuple(option for option in offered if option in answer)
    return Part(prompt, "subset", chosen, "\n".join(steps), offered, points)


def table(header: Iterable[str], rows: Iterable[Iterable[object]]) -> Table:
    return Table(tuple(header), tuple(tuple(map(str, row)) for row in rows))


def numbered(header: Iterable[str], rows: Iterable[Iterable[object]]) -> Table:
    """Return a table with an extra first column of row numbers, starting at 1."""
    return table(header, ((number, *row) for number, row in enumerate(rows, 1)))


def numbers(count: int) -> list[str]:
    """Return the strings "1" to `count`, as answer options that refer to the rows of a numbered table."""
    return [str(number) for number in range(1, count + 1)]


def listing(items: Iterable[object], empty: str = "none") -> str:
    """Join items with commas and a final "and".

    >>> listing("abc"), listing("a"), listing("")
    ('a, b and c', 'a', 'none')
    """
    words = list(map(str, items))
    leading = ", ".join(words[:-1])
    last = words[-1] if words else ""
    if leading and last:
        return f"{leading} and {last}"
    return leading or last or empty


def addition(terms: Iterable[int]) -> str:
    """Write out a sum.

    >>> addition([1, 2, 4])
    '1 + 2 + 4 = 7'
    """
    summands = list(terms)
    expression = " + ".join(map(str, summands))
    return f"{expression} = {sum(summands)}"
