"""A frozendict is plain data. On Python 3.14, these tests use its stand-in, as a file from 3.15 does."""

import json
from functools import reduce
from types import GenericAlias

import pytest

from grading.untrusted.codec import Codec, NodeCodec
from labkit import Client, Node, message, simulate
from labkit.cluster.host.codec import pack, unpack
from labkit.nodes.inspection.containers import flatten, rebuild
from labkit.nodes.inspection.views import view
from labkit.nodes.message import canonical, decode, encode
from labkit.nodes.plain_data.copying import copied
from labkit.nodes.plain_data.plain import BYTES_MAX, NotPlainData, plain, size_estimate
from labkit.runs.network import corrupted
from labkit.runs.random_stream import Stream
from labkit.support.interpreter.frozen_dict import IS_BUILT_IN, FrozenDict
from labkit.support.state.text import readable
from labkit.support.state.values import snapshot

Counts = GenericAlias(FrozenDict, (str, int))


def frozen(**items: object) -> FrozenDict:
    return FrozenDict(items.items())


@message
class Clock:
    counts: Counts


CLASSES = {"Clock": Clock}
VALUE = FrozenDict(
    [
        ("z", (2**70, 0.5)),
        (frozen(k=b""), Clock(frozen(n2=1, n1=2))),
        (1, frozen()),
        ("tag", frozen(set=(1,))),
    ]
)
CODECS = {
    "in process": copied,
    "JSON": lambda value: decode(json.loads(canonical(encode(value))), CLASSES),
    "cluster": lambda value: unpack(pack(value), CLASSES),
}
if IS_BUILT_IN:  # the sandbox reads no stored values
    JUDGE, NODE = Codec(CLASSES), NodeCodec(CLASSES)
    CODECS["from the sandbox"] = lambda value: JUDGE.checked(JUDGE.unpack(NODE.pack(value)))
    CODECS["to the sandbox"] = lambda value: NODE.unpack(JUDGE.pack(value))


@pytest.mark.parametrize("codec", CODECS)
def test_it_arrives_with_its_type_and_order(codec: str) -> None:
    received = CODECS[codec](VALUE)
    assert received is not VALUE
    assert (received, hash(received), repr(received)) == (VALUE, hash(VALUE), repr(VALUE))


def test_its_stored_form_opens_on_every_python() -> None:
    value = decode({"dict": ["b", 1, "a", [2]]}, {})
    assert repr(value) == "frozendict({'b': 1, 'a': (2,)})"
    with pytest.raises(ValueError, match="incomplete"):
        decode({"dict": ["b"]}, {})


@pytest.mark.parametrize(
    ("value", "reason"),
    [
        (frozen(log=[]), "Use a tuple"),
        (FrozenDict([(object(), 1)]), "holds a object"),
        (reduce(lambda inner, _: frozen(k=inner), range(60), 0), "nested too deeply"),
    ],
    ids=["value", "key", "depth"],
)
def test_its_contents_must_be_plain(value: object, reason: str) -> None:
    with pytest.raises(NotPlainData, match=reason):
        plain(value)


def test_its_contents_count_towards_the_size_limit() -> None:
    assert size_estimate(frozen(k="x" * BYTES_MAX)) > BYTES_MAX


@pytest.mark.parametrize(
    ("counts", "reason"),
    [(frozen(a="1"), "declared as"), ((("a", 1),), "declared as"), (frozen(a=True), "a bool does not count")],
)
def test_a_field_checks_its_keys_and_values(counts: object, reason: str) -> None:
    with pytest.raises(NotPlainData, match=reason):
        Clock(counts)


def test_one_with_mutable_values_is_copied_for_checks_and_views() -> None:
    value = frozen(b=[1], a=frozen(c=2))
    seen, shown, observed = view(value), snapshot(value), rebuild(*flatten(value))
    value["b"].append(2)
    assert seen == (("a", frozen(c=2)), ("b", (1,)))
    assert readable(shown, 100) == "{'b': [1], 'a': {'c': 2}}"
    assert repr(observed) == "frozendict({'b': [1], 'a': frozendict({'c': 2})})"


def test_a_message_shows_its_items() -> None:
    clock = Clock(frozen(n2=1, n1=2))
    assert repr(clock) == "Clock(counts={'n2': 1, 'n1': 2})"
    assert readable(clock, 100) == "Clock({'n2': 1, 'n1': 2})"


def test_corruption_changes_a_value() -> None:
    assert corrupted(frozen(a=0), Stream(0, "test")) == frozen(a=1)


def test_a_fact_and_a_result_may_be_one() -> None:
    class Server(Node):
        def facts(self):
            return [(frozen(slot=1), frozen(owner=self.id))]

    class Reader(Client):
        def on_invoke(self, operation):
            self.complete(operation, frozen(read=operation.value))

    run = simulate(Server, 1, client=Reader, workload={"c1": [("read", "k", frozen(a=1))]})
    assert [operation.result for operation in run.history] == [frozen(read=frozen(a=1))]
    assert '"value": [["read", [["a", 1]]]]' in run.history.to_lines()
    assert "{'owner': 'n1'}" in simulate(Server, 2).violation.what
