"""Helpers for question generators: seeded random choices, and constructors for subquestions and tables.

A generator is a function that takes a `Draw` and returns a `Draft`, for example:

    def majority(draw: Draw) -> Draft:
        n = draw.between(3, 9)
        part = integer("How many are a majority?", answer=n // 2 + 1, steps=["More than half are needed."])
        return Draft(body=[f"A cluster has {n} servers."], parts=[part], data={"n": n})

A subquestion is a `Part`, whose constructor is named for the type of its answer. Its `steps` are the lines of
its worked answer.
"""

import hashlib
import random
from collections.abc import Container, Iterable, Sequence
from typing import Any, NamedTuple

from labkit.course.study.question_format import Block, Part, Table


class Draw:
    """Seeded random choices. They use only ``random()``, whose output is stable across Python versions.

    All versions of an exam make the same choices, and so get the same scenario. Only the `variant_*` methods
    differ between versions. For example, ``draw.pick(draw.variant_order("ABC"))`` picks the same position in
    every version, but may find another name there.
    """

    def __init__(self, seed: str, case_name: str = "") -> None:
        self.source = random.Random(int.from_bytes(hashlib.sha256(seed.encode()).digest()))

        self.case_name = case_name
        """The situation that an exam wants the question to show, or "" if any will do."""

        self.variant = ""
        """The seed of the `variant_*` methods, set by `catalog.variants`. If empty, they change nothing."""

        self.answer_selector = self.between(0, 3599)
        """The number behind `target`. Its 3600 values divide evenly among most small numbers of options."""

    def target[T](self, options: Sequence[T]) -> T:
        """Choose the sort of answer beforehand. Unlike `pick`, this gives the same option on every call.

        The generator then rejects scenarios until one has that answer, so that common answers do not crowd
        out rare ones. Two targets are independent if their numbers of options have no common divisor.
        """
        return options[self.answer_selector % len(options)]

    def targets[T, U](self, first: Sequence[T], second: Sequence[U]) -> tuple[T, U]:
        """Choose two independent targets, whatever their numbers of options."""
        quotient, remainder = divmod(self.answer_selector, len(first))
        return first[remainder], second[quotient % len(second)]

    def between(self, low: int, high: int) -> int:
        """Return a random integer from `low` to `high`, inclusive."""
        return low + int(self.source.random() * (high - low + 1))

    def chance(self, probability: float) -> bool:
        return self.source.random() < probability

    def pick[T](self, items: Iterable[T]) -> T:
        pool = list(items)
        return pool[self.between(0, len(pool) - 1)]

    def sample[T](self, items: Iterable[T], count: int) -> list[T]:
        pool = list(items)
        return [pool.pop(self.between(0, len(pool) - 1)) for _ in range(count)]

    def shuffled[T](self, items: Iterable[T]) -> list[T]:
        pool = list(items)
        return self.sample(pool, len(pool))

    def variant_order[T](self, items: Iterable[T]) -> list[T]:
        """Return the items, shuffled in a way that depends only on them and on the variant."""
        pool = list(items)
        if not self.variant:
            return pool
        return Draw(f"{self.variant} {pool}").shuffled(pool)

    def variant_offset(self, limit: int) -> int:
        """Return this variant's offset from 0 to `limit`."""
        return self.variant_order(range(limit + 1))[0]

    def variant_values(self, values: list[int], pool: Iterable[int]) -> list[int]:
        """Replace distinct values with this variant's values from `pool`, in the same relative order.

        For example, the ballots [5, 2, 3] might become [9, 1, 6].
        """
        if not self.variant:
            return list(values)
        replacements = sorted(self.variant_order(pool)[: len(values)])
        ascending = sorted(values)
        return [replacements[ascending.index(value)] for value in values]


class Draft(NamedTuple):
    """A generated question's content. To reject a sampled instance, a generator returns None instead."""

    body: list[Block]
    parts: list[Part]
    data: dict[str, Any]
    """The scenario as JSON-compatible values, used to detect duplicates and to work out wrong answers."""


class RuleParagraph(str):
    """A paragraph that states a rule which students should know. An exam can omit it.

    The question must remain unambiguous without it, so conventions and assumptions are ordinary paragraphs.
    """

    __slots__ = ()


def free_text(
    prompt: str, answer: str, criteria: Iterable[tuple[float, str]], steps: Iterable[str] = ()
) -> Part:
    """Return a part that a person grades.

    Each criterion is (points, what an answer needs to earn them). The points must add up to an integer.
    """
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
