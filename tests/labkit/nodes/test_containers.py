"""A node's containers keep their types on the way from its process, and in a recording."""

import json
from collections import Counter, OrderedDict, defaultdict, deque, namedtuple

import pytest

from labkit import Node, message, start_cluster
from labkit.cluster import load_recording
from labkit.cluster.host.codec import pack, unpack
from labkit.nodes.inspection.containers import flatten_state, rebuild_state
from labkit.nodes.inspection.views import view
from labkit.nodes.plain_data.plain import BYTES_MAX


@message
class Vote:
    term: int


def sent(value):
    return rebuild_state(*unpack(pack(flatten_state({"value": value})), {"Vote": Vote}))["value"]


@pytest.mark.parametrize(
    "value",
    [
        [],
        {},
        set(),
        {"b": 1, "a": 2},
        {(1, "n1"): {"votes": {Vote(1)}, "log": [(1, [2]), ()]}},
        (("b", 1), ("a", 2)),
        frozenset({1}),
        deque([[1]]),
        Counter("abb"),
        OrderedDict(b=1, a=2),
        defaultdict(set, a={1}),
        [float("inf")],
    ],
    ids=repr,
)
def test_a_container_keeps_its_type_and_order(value):
    assert repr(sent(value)) == repr(value)


def test_other_types_become_the_nearest_plain_ones():
    pair = namedtuple("pair", "left right")
    value = [pair(1, [2]), defaultdict(lambda: 1, a=2), object()]
    assert repr(sent(value)) == "[(1, [2]), {'a': 2}, '<object object>']"


def test_a_cycle_is_cut_off():
    value = [1]
    value += [value, value]
    assert sent(value) == view(value) == (1, "...", "...")


@pytest.mark.slow
def test_an_oversized_container_becomes_text():
    assert sent(["x" * (BYTES_MAX + 1)]).endswith(" ...")


class Holder(Node):
    def on_start(self):
        self.held = {"printer": ["c1"]}
        self.votes = {Vote(1)}


@pytest.mark.slow
def test_a_cluster_and_its_recording_give_the_types_of_the_node(tmp_path):
    expected = "{'held': {'printer': ['c1']}, 'votes': {Vote(term=1)}}"
    cluster = start_cluster(Holder, 1, launcher="subprocess", until_ms=50)
    cluster.observe("n1")["held"].clear()
    assert repr(cluster.observe("n1")) == expected

    path = tmp_path / "run.json"
    cluster.save_recording(path)
    assert repr(load_recording(path, {"Vote": Vote}).observe("n1")) == expected

    document = json.loads(path.read_text())
    del document["shapes"]
    path.write_text(json.dumps(document))
    assert load_recording(path, {"Vote": Vote}).observe("n1")["held"] == (("printer", ("c1",)),)
