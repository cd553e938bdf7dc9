"""A snapshot changes if, and only if, something in its value does."""

from collections import OrderedDict, deque, namedtuple
from dataclasses import dataclass
from random import Random

import pytest

from labkit.loading.mistakes.snapshots import snapshot

Pair = namedtuple("Pair", "first second")


@dataclass
class Box:
    content: object


@dataclass(slots=True)
class Slotted:
    content: object


WRAPPERS = [
    list,
    tuple,
    deque,
    lambda parts: dict(enumerate(parts)),
    lambda parts: {(index,): part for index, part in enumerate(parts)},
    lambda parts: OrderedDict(enumerate(parts)),
    lambda parts: Pair(parts[0], parts[1:]),
    Box,
    Slotted,
]


def grown(rng, depth, lists):
    """Return a random structure with shared parts and cycles. Collect its innermost lists in `lists`."""
    if depth == 0:
        if lists and rng.random() < 0.2:
            return rng.choice(lists)
        lists.append([rng.randrange(3) for _ in range(rng.randrange(3))])
        return lists[-1]
    parts = [grown(rng, rng.randrange(depth), lists) for _ in range(rng.randint(1, 4))]
    value = rng.choice(WRAPPERS)([*parts, "text"])
    if rng.random() < 0.1:
        rng.choice(lists).append(value)
    return value


@pytest.mark.parametrize("seed", range(10))
def test_every_change_deep_in_a_random_structure_shows(seed):
    lists = []
    value = [grown(Random(f"{seed}/{part}"), 4, lists) for part in range(5)]
    before = snapshot(value)
    for inner in lists:
        inner.append(0)
        assert snapshot(value) != before
        inner.pop()
        assert snapshot(value) == before


def test_moving_an_item_to_the_next_list_shows():
    table = {"a": [1, 2], "b": [3]}
    before = snapshot(table)
    table["b"].insert(0, table["a"].pop())
    assert snapshot(table) != before


@pytest.mark.parametrize("kind", [Box, Slotted])
def test_assigning_a_field_shows(kind):
    table = [kind(1), kind(2)]
    before = snapshot(table)
    table[1].content = 3
    assert snapshot(table) != before


def test_reordering_an_ordered_dict_shows():
    recent = OrderedDict(a=1, b=2)
    before = snapshot(recent)
    recent.move_to_end("a")
    assert snapshot(recent) != before
