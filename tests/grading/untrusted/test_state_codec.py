"""The judge displays a sandboxed node's snapshot, and treats it as untrusted data."""

import json
import random
import re
from collections import namedtuple
from dataclasses import dataclass

import pytest

from grading.untrusted.remote_handle import RemoteHandle
from grading.untrusted.state_codec import VALUES_MAX, decoded, encoded
from labkit.figures.replicas import html
from labkit.nodes.handles.program import ProgramError
from labkit.nodes.plain_data.plain import plain
from labkit.reports.formatting import changes
from labkit.support.state.declaration import Show, Snapshot
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import compare
from labkit.support.state.tables import Comparison
from labkit.support.state.text import readable
from labkit.support.state.values import Instance, snapshot

Point = namedtuple("Point", "x y")
MARKUP = '"><script>\x1b[2J'
LEAVES = (
    None,
    True,
    0,
    -1,
    1 << 70,
    1.5,
    float("inf"),
    b"x",
    "",
    "log",
    "a.b",
    MARKUP,
    "x" * 500,
    frozenset({1}),
)
TAGS = ("text", "object", "dict", "list", "tuple", "set", "frozenset", "value", "table", "log")


@dataclass
class Box:
    content: object


def declared(attributes) -> Snapshot:
    show = Show()
    show.log("log", first_index=3, commit_index=4, facts=["entry"])
    show.table("data", agrees=True)
    show.leads(True)
    return Snapshot(snapshot(Instance(attributes, private=frozenset({"_id"}))), show.display())


def random_value(generator: random.Random, depth: int):
    if not depth or generator.random() < 0.3:
        return generator.choice(LEAVES)
    items = [random_value(generator, depth - 1) for _ in range(generator.randrange(4))]
    keys = generator.sample(LEAVES, len(items))
    return generator.choice([items, tuple(items), dict(zip(keys, items, strict=True)), set(keys), Box(items)])


def corrupted(generator: random.Random, raw):
    """Replace, drop or repeat random parts of an encoded value."""
    if generator.random() < 0.03:
        return generator.choice([*LEAVES, *TAGS, (), (raw, raw)])
    if type(raw) is not tuple:
        return raw
    return tuple(corrupted(generator, part) for part in raw if generator.random() > 0.01)


def random_state(generator: random.Random) -> Snapshot:
    return declared({name: random_value(generator, 3) for name in ("log", "data", "other", "_id")})


def test_a_snapshot_arrives_with_its_types_and_its_declaration():
    generator = random.Random(1)
    for _ in range(100):
        state = random_state(generator)
        again = decoded(encoded(state))
        assert again == state
        assert readable(again.attributes) == readable(state.attributes)


def test_what_is_not_plain_data_arrives_as_text_or_as_an_object():
    values = encoded(declared({"by": {Point(1, 2): len, Box: Point(3, 4)}, "nan": float("nan")}))
    plain(tuple(values.items()))
    shown = readable(dict(decoded(values).attributes))
    assert re.fullmatch(
        r"\{'by': \{Point\(x=1, y=2\): <len>, .*Box.*: Point\(x=3, y=4\)\}, 'nan': nan\}", shown
    )


@pytest.mark.slow
def test_a_corrupted_snapshot_is_ignored_or_displayed_safely():
    generator, accepted = random.Random(2), 0
    for _ in range(600):
        before, after = (
            decoded(
                {name: corrupted(generator, raw) for name, raw in encoded(random_state(generator)).items()}
            )
            for _ in range(2)
        )
        accepted += bool(after.attributes)
        replicas = {"n1": Replica.of(after, {}, before=before), "n2": Replica.of(before, {})}
        found = Comparison("Replicas", compare(replicas))
        text = found.text() + "".join(part for change in changes(before, after) for part in change)
        assert "\x1b" not in text
        assert "<script" not in html(found)
        assert len(json.dumps(found.encoded())) < 100_000
    assert 60 < accepted < 540


@pytest.mark.slow
def test_an_oversized_snapshot_is_bounded_on_both_sides():
    arrived = decoded(encoded(declared({"big": list(range(VALUES_MAX + 1)), "term": 3})))
    assert arrived.attributes == {"big": "(too large to show)", "term": 3}
    deep = 0
    for _ in range(100):
        deep = ("list", deep)
    for raw in (("list", *range(VALUES_MAX + 1)), deep):
        assert decoded({"": ((), (), False), "big": raw}) == Snapshot()


def test_a_reply_that_is_not_plain_data_gives_an_empty_snapshot():
    class Unreadable(RemoteHandle):
        def __init__(self):
            pass

        def _look(self, request):
            raise ProgramError(f"n1 sent a malformed {request}")

    assert Unreadable().snapshot() == Snapshot()
