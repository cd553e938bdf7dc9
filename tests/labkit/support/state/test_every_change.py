"""``differences`` is empty only if the state is unchanged, also through the sandbox's codec."""

import random
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from itertools import count
from typing import Any, NamedTuple

import pytest

from grading.untrusted.state_codec import decoded, encoded
from labkit import Node, compare_replicas, message, simulate
from labkit.support.state.declaration import Show, Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import compare
from labkit.support.state.text import readable
from labkit.support.state.values import lookup, snapshot


class Snap(NamedTuple):
    index: int
    data: Any


@dataclass(slots=True)
class AlwaysEqual:
    part: Any = field(compare=False)


@message
class Vote:
    value: Any


def with_offset(base, offset, items=()):
    container = type("Log", (base,), {})(items)
    container.offset = offset
    return container


def replacing(old, new):
    return lambda: [old], lambda box: box.__setitem__(0, new)


CHANGES = [
    replacing(1, True),
    replacing(0, 0.0),
    replacing((1, 2), (True, 2)),
    replacing({1}, {True}),
    replacing({1: 0}, {True: 0}),
    replacing(Vote(1), Vote(True)),
    replacing([], ()),
    replacing((1, 2), Snap(1, 2)),
    replacing(float("nan"), 1.0),
    replacing("x" * 9_000 + "a" + "x" * 9_000, "x" * 18_001),
    (lambda: bytearray(500), lambda data: data.__setitem__(250, 1)),
    (lambda: list(range(500)), lambda items: items.__setitem__(1, True)),
    (lambda: deque([1, 2]), deque.rotate),
    (lambda: with_offset(OrderedDict, 0, {"a": 1, "b": 2}), lambda cache: cache.move_to_end("a")),
    (lambda: defaultdict(list), lambda table: table["read"]),
    (Counter, lambda votes: votes.update("a")),
    (lambda: AlwaysEqual(1), lambda record: delattr(record, "part")),
    (count, next),
    (lambda: [{"term": 1} for _ in range(20)], lambda log: log[9].update(term=True)),
    (lambda: [[1] for _ in range(20)], lambda rows: rows[0].append(rows[1].pop())),
]
WRAPPERS = [
    lambda part: [0, part],
    lambda part: (part, 0),
    lambda part: {"key": part},
    lambda part: deque([part]),
    lambda part: Snap(0, part),
    lambda part: with_offset(list, 0, [part]),
    lambda part: with_offset(dict, part, {"offset": 0}),
    lambda part: with_offset(set, part),
    AlwaysEqual,
]
BOTH_WAYS = pytest.mark.parametrize("send", [lambda state: state, lambda state: decoded(encoded(state))])


@pytest.mark.slow
@BOTH_WAYS
@pytest.mark.parametrize("number", range(len(CHANGES)))
def test_a_change_is_seen_at_any_depth_and_nothing_else_is(number, send):
    make, change = CHANGES[number]
    rng = random.Random(number)
    for depth in (0, 1, 1, 2, 2, 3, 3, 5, 9, 25):
        value = inner = make()
        for wrap in rng.choices(WRAPPERS, k=depth):
            value = wrap(value)
        before = Snapshot(snapshot({"v": value}))
        assert differences(send(before), send(Snapshot(snapshot({"v": value})))) == []
        change(inner)
        after = Snapshot(snapshot({"v": value}, before.attributes))
        assert differences(send(before), send(after))


@BOTH_WAYS
@pytest.mark.parametrize("base", [list, dict, set, deque])
def test_a_container_shows_its_attributes(base, send):
    before, after = (send(Snapshot(snapshot({"log": with_offset(base, offset)}))) for offset in (0, 7))
    (change,) = differences(before, after)
    assert str(change) == "log.offset: 0 → 7"
    assert lookup(after.attributes, change.path) == lookup(after.attributes, ("log", "offset")) == 7
    assert readable(after.attributes["log"]).endswith(", offset=7)")


@BOTH_WAYS
def test_declarations_reach_into_named_tuples_and_containers(send):
    show = Show()
    show.log("log", first_index=8)
    show.field("snap.index")
    show.table("snap.data", agrees=True)
    replicas = {}
    for id in ("n1", "n2"):
        state = snapshot({"snap": Snap(7, {"x": id}), "log": with_offset(list, 7, ["tea"])})
        replicas[id] = Replica.of(send(Snapshot(state, show.display())), {})
    tables = compare(replicas)
    assert [table[1][1] for table in tables] == ["8", "snap.index", "x", "log.offset"]
    assert tables[2].note == "first difference at key x"


def test_compare_replicas_names_a_misspelt_declaration():
    class Server(Node):
        def on_start(self):
            self.snap = Snap(0, {})
            self.pending = None

        def __display__(self, show):
            for name in ("snap.index", "snap.indx", "pending.key", "trem"):
                show.field(name)

    assert "declares 'snap.indx', 'trem', which" in repr(compare_replicas(simulate(Server)))
