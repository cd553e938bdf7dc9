"""Reports name each state change by its path."""

from collections import defaultdict, deque
from dataclasses import dataclass, field
from enum import Enum
from typing import Any

import pytest

from labkit import message
from labkit.reports.formatting import as_words, attribute_of, changes
from labkit.support.state.declaration import Show, Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.values import snapshot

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
    old, new = (Snapshot({"s": snapshot(value)}) for value in (before, after))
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
        (lambda locks: Store({5: MANY, 6: locks}), "s._data[6]"),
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
        (dict.fromkeys("abcd", 0), dict.fromkeys("abcd", 1), "s = {'a': 1, 'b': 1, 'c': 1, 'd': 1}"),
        (None, Book(), "s = Book(locks={}, role=backup)"),
        (Book(), Store({}), "s = Store(_data={})"),
    ],
)
def test_a_short_value_is_shown_whole(before, after, text):
    assert shown(before, after) == text


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (Book(), Book(role=Role.LEADER), "s.role backup→leader"),
        ([Entry(1, LONG)] * 3, [Entry(1, LONG), Entry(2, LONG), Entry(1, LONG)], "s[1].term 1→2"),
        (Shard(6, (LONG, 1)), Shard(6, (LONG, 2)), "s.items[1] 1→2"),
        (
            [Entry(1, LONG)],
            [Entry(2, LONG), Entry(3)],
            f"s - Entry(1, {LONG!r}); s + Entry(2, {LONG!r}), Entry(3)",
        ),
        (Book([LONG]), Book([LONG, 7]), "s.locks + 7"),
        (Book(set(range(30))), Book(set(range(1, 31))), "s.locks - 0; s.locks + 30"),
        (Book(frozenset(range(30))), Book(frozenset(range(31))), "s.locks + 30"),
        ({"x": None}, {}, "s['x'] = (removed)"),
        ({}, {"x": None}, "s['x'] = None"),
        (Store({"a', (": '}:"\\', "b": 1}), Store({"a', (": '}:"\\', "b": 2}), "s._data['b'] 1→2"),
        (Store({"a": 1, "b": 2}), Store({"b": 2, "a": 1}), "s._data = {'b': 2, 'a': 1}"),
    ],
)
def test_only_the_changed_part_is_shown(before, after, text):
    assert shown(before, after) == text


def test_of_many_changes_those_about_the_failure_come_first():
    before, after = Store(dict.fromkeys(MANY, 0)), Store(dict.fromkeys(MANY, 1))
    assert shown(before, after, about=["k17"]) == (
        "s._data['k17'] 0→1; s._data['k0'] 0→1; s._data['k1'] 0→1; s has 17 more changes"
    )


def test_a_string_that_looks_like_an_object_is_only_a_string():
    assert shown("A(x=1)", "A(x=2)") == "s 'A(x=1)'→'A(x=2)'"


def log_state(first_index, *terms):
    show = Show()
    show.log("log", first_index=first_index)
    return Snapshot({"log": tuple(map(Entry, terms))}, show.display())


@pytest.mark.parametrize(
    ("after", "lines"),
    [
        (log_state(1, 1, 1, 2, 3), ["log[4] = Entry(3)"]),
        (log_state(1, 1, 3), ["log[2]: Entry(1) → Entry(3)", "log[3]: removed (was Entry(2))"]),
        (log_state(3, 2, 2), ["log[1..2]: removed Entry(1), Entry(1)", "log[4] = Entry(2)"]),
    ],
)
def test_the_changes_of_a_declared_log_use_its_indexes(after, lines):
    assert list(map(str, differences(log_state(1, 1, 1, 2), after))) == lines


def test_a_graph_in_which_all_objects_refer_to_each_other_is_copied_once():
    books = [Book() for _ in range(25)]
    for book in books:
        book.locks = list(books)
    assert len(snapshot(books)) == 25


def test_an_object_that_raises_does_not_hide_the_other_attributes():
    class Broken(list):
        def __iter__(self):
            raise RuntimeError

    assert snapshot({"bad": Broken([1]), "good": [1]}) == {
        "bad": "<Broken that cannot be shown>",
        "good": [1],
    }
