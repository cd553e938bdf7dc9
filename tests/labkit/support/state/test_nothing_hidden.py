"""A snapshot sees changes in unusual places, and a shortened value keeps the parts that identify it."""

from types import SimpleNamespace
from typing import ClassVar

import pytest

from labkit import Node, message
from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.node import make_node
from labkit.support.state.cells import ReplicaRow
from labkit.support.state.declaration import TABLE, Field, Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.keyed_table import table_by_key
from labkit.support.state.mismatch import mismatch
from labkit.support.state.text import brief, readable
from labkit.support.state.values import snapshot


@message
class Vote:
    slot: int
    ballot: int
    command: str


@message
class Shard:
    number: int

    def short_form(self):
        return f"Shard {self.number} (plan 1, empty)"


class Peer:
    def __init__(self):
        self.acks = 0


def table_of(entries, mentioned=()):
    field = Field("data", "data", TABLE)
    row = ReplicaRow("n1", "n1", field, entries, entries, entries, entries, {})
    return "\n".join(table_by_key(field, [row], mentioned, None).lines())


def test_a_change_to_a_class_attribute_belongs_to_the_node_that_made_it():
    class Server(Node):
        LIMITS: ClassVar = {"tries": 3}
        log: ClassVar = []

    ids = ("n1", "n2")
    nodes = {id: make_node(Server, id, ids, system=ids, storage={}, seed="") for id in ids}
    states = {id: snapshot_of(SimpleNamespace(node=nodes[id])) for id in ids}

    def step(id, *entries):
        before = states[id]
        nodes[id].log.extend(entries)
        states[id] = snapshot_of(SimpleNamespace(node=nodes[id]), before)
        return list(map(str, differences(before, states[id])))

    assert step("n1", 1) == ["Server.log: added 1"]
    assert step("n2") == []
    assert step("n2", 2) == ["Server.log: added 2"]
    assert step("n1") == []
    assert step("n1", 3) == ["Server.log: added 3"]
    assert list(states["n1"].attributes) == ["Server.log"]


@pytest.mark.parametrize("kind", [set, frozenset])
def test_a_change_to_an_object_in_a_set_is_seen(kind):
    peer = Peer()
    state = {"peers": kind([peer, Peer()])}
    before = snapshot(state)
    assert differences(Snapshot(before), Snapshot(snapshot(state, before))) == []
    peer.acks = 4
    [change] = differences(Snapshot(before), Snapshot(snapshot(state, before)))
    assert str(change) == "peers: removed Peer(acks=0) #2; added Peer(acks=4)"


def test_a_cell_shows_none_and_marks_omitted_parts():
    assert "cas u None 5.u" in table_of({1: ("cas", "u", (None, "5.u"))})
    assert "6 7 …" in table_of({1: tuple(range(9))})


def test_a_table_omits_columns_instead_of_cutting_every_cell():
    text = table_of({number: Shard(number) for number in range(6)})
    assert "Shard 5 (plan 1, empty)" in text
    assert "…" not in text
    assert "⋯" in text


def test_long_keys_do_not_squeeze_the_values():
    assert "0 c1.1 0" in table_of({f"/lock/{number:030}": (0, "c1.1", 0) for number in range(8)})


def test_a_short_form_with_little_room_keeps_its_beginning():
    assert readable(Shard(3), 12) == "Shard 3 (pl…"


def test_two_long_messages_are_both_shown():
    text = brief((Vote(1, 7, "x" * 90), Vote(2, 8, "y" * 90)), 110)
    assert "slot=1, ballot=7" in text
    assert "slot=2, ballot=8" in text


@pytest.mark.parametrize(("actual", "expected"), [((1,), (2,)), ((1,), (1, 2)), ((), (1,)), (set(), {1})])
def test_a_comparison_shows_python_syntax(actual, expected):
    lines = mismatch(actual, expected).replace(" ", "").split("\n")
    assert lines[:2] == f"expected:{expected}\nactual:{actual}".replace(" ", "").split("\n")


def test_a_path_that_the_message_names_gets_a_column():
    assert "/lock/29" in table_of({f"/lock/{number}": 0 for number in range(30)}, {"/lock/29"})
