"""Reports name each state change by its path."""

from __future__ import annotations

import random
from collections import defaultdict, deque
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

import pytest

from labkit import message
from labkit.nodes.formatting import as_words, attribute_of, changes
from labkit.nodes.handle import view

LONG = "a value that is too long to be shown beside any other one"
MANY = {f"k{number}": LONG for number in range(20)}


class Role(Enum):
    LEADER = "leader"
    BACKUP = "backup"


@dataclass
class Book:
    locks: Any = field(default_factory=dict)
    role: Role = Role.BACKUP


class WithoutRepr:
    def __init__(self, locks):
        self.locks = locks


class Store:
    def __init__(self, data):
        self._data = data

    def __repr__(self):
        return f"Store({self._data})"


@message
class Entry:
    term: int
    text: str = ""


@message
class Shard:
    number: int
    items: tuple = ()

    def short_form(self):
        return f"shard {self.number}"


def shown(before, after, **options):
    """Describe how the attribute ``s`` changed, from the snapshots that a handle would take."""
    old, new = ({"s": view(value, set())} for value in (before, after))
    return "; ".join(map(as_words, changes(old, new, **options)))


@pytest.mark.parametrize(
    ("wrap", "path"),
    [
        (lambda locks: {6: {"locks": locks, "data": MANY}}, "s[6]['locks']"),
        (lambda locks: [{}, MANY, locks], "s[2]"),
        (lambda locks: (LONG, [1, locks, 3]), "s[1][1]"),
        (lambda locks: {("c1", 8): Book(locks)}, "s[('c1', 8)].locks"),
        (lambda locks: Book([Book(MANY), Book(locks)]), "s.locks[1].locks"),
        (lambda locks: Book(defaultdict(int, locks)), "s.locks"),
        (lambda locks: deque([MANY, locks, MANY]), "s[1]"),
        (lambda locks: WithoutRepr({6: locks}), "s.locks[6]"),
        (lambda locks: Store({5: MANY, 6: locks}), "s[6]"),
        (lambda locks: Shard(6, tuple(locks.items())), "s.items"),
        (lambda locks: Book(Shard(6, tuple(locks.items()))), "s.locks.items"),
    ],
)
def test_an_entry_that_is_added_changed_or_removed_is_shown_by_its_path(wrap, path):
    without, first, second = wrap(MANY), wrap(MANY | {"x6": 1}), wrap(MANY | {"x6": 2})
    assert shown(without, first) == f"{path}['x6'] = 1"
    assert shown(first, second) == f"{path}['x6'] 1→2"
    assert shown(second, without) == f"{path}['x6'] 2→(removed)"
    assert attribute_of(path) == "s"


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (1, 2, "s 1→2"),
        (None, "n1", "s = n1"),
        ((1, "n1"), (2, "n1"), "s (1, 'n1')→(2, 'n1')"),
        (Entry(1), Entry(2), "s Entry(1)→Entry(2)"),
        (Shard(1), Shard(2, (1,)), "s shard 1→shard 2"),
        ({3: ((1, "a"), ("b", 2))}, {3: ((1, "c"), ("b", 2))}, "s[3] = ((1, 'c'), ('b', 2))"),
        (dict.fromkeys("abcd", 0), dict.fromkeys("abcd", 1), "s = (('a', 1), ('b', 1), ('c', 1), ('d', 1))"),
        (None, Book(), "s = Book(locks={}, role=<Role.BACKUP: 'backup'>)"),
        (Book(), Store({}), "s = Store({})"),
    ],
)
def test_a_short_value_is_shown_whole(before, after, text):
    assert shown(before, after) == text


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (Book(), Book(role=Role.LEADER), "s.role = <Role.LEADER: 'leader'>"),
        ([Entry(1, LONG)] * 3, [Entry(1, LONG), Entry(2, LONG), Entry(1, LONG)], "s[1].term 1→2"),
        ([Entry(1, LONG)], [Entry(2, LONG), Entry(3)], "s[0].term 1→2; s + Entry(3)"),
        (Book([LONG]), Book([LONG, 7]), "s.locks + 7"),
        (Book(set(range(30))), Book(set(range(1, 31))), "s.locks - 0; s.locks + 30"),
        (Book(frozenset(range(30))), Book(frozenset(range(31))), "s.locks + 30"),
        ({"x": None}, {}, "s['x'] = (removed)"),
        ({}, {"x": None}, "s['x'] = None"),
        (Store({"a', (": '}:"\\', "b": 1}), Store({"a', (": '}:"\\', "b": 2}), "s['b'] 1→2"),
        (Store({"a": 1, "b": 2}), Store({"b": 2, "a": 1}), ""),
    ],
)
def test_only_the_changed_part_is_shown(before, after, text):
    assert shown(before, after) == text


def test_of_many_changes_those_about_the_failure_come_first():
    before, after = Store(dict.fromkeys(MANY, 0)), Store(dict.fromkeys(MANY, 1))
    assert shown(before, after, about=["k17"]) == (
        "s['k17'] 0→1; s['k0'] 0→1; s['k1'] 0→1; s has 17 more changes"
    )


def test_a_repr_is_never_evaluated_and_may_be_malformed_or_deep():
    assert shown("A(x=1 / 0)", "A(x=2 / 0)") == "s.x 1 / 0→2 / 0"
    assert shown("A(x=[1)", "A(x=[2)") == "s A(x=[1)→A(x=[2)"
    assert len(shown(*(f"{'A(x=' * 2_000}{value}{')' * 2_000}" for value in (1, 2)))) < 120
    generator, pieces = random.Random(0), [*"()[]{}<>,:'\"\\ 1", "x=", "B("]
    for _ in range(1_000):
        old, new = (f"A({''.join(generator.choices(pieces, k=generator.randrange(6)))})" for _ in range(2))
        assert all(attribute_of(path) == "s" for path, _, _ in changes({"s": old}, {"s": new}))
