"""The codec between judge and node round-trips exactly, and decodes any bytes only to plain data."""

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from grading.untrusted import base_codec, codec
from grading.untrusted.codec import Codec, NodeCodec
from labkit.nodes.message import encode
from labkit.nodes.plain_data.plain import DECODED_NESTING_MAX, DEPTH_MAX, NotPlainData
from labkit.support.interpreter.frozen_dict import IS_BUILT_IN
from tests.grading.untrusted.codec_classes import CLASSES, Box, Count, Level, Role

LEAVES = st.one_of(
    st.sampled_from([None, True, False, 0, 1, 1.0, -0.0, Role.LEADER, Level.LOW, "leader", 1 << 64]),
    st.integers(-(1 << 200), 1 << 200),
    st.floats(allow_nan=False, allow_infinity=False),
    st.text(max_size=5),
    st.binary(max_size=5),
)
VALUES = st.recursive(
    LEAVES,
    lambda inner: st.lists(inner, max_size=3).map(tuple) | st.frozensets(inner, max_size=3) | inner.map(Box),
    max_leaves=12,
)


def received(receiver, data):
    return receiver.checked(receiver.unpack(data))


@pytest.mark.slow
@pytest.mark.parametrize("cache_bytes", [codec.CACHE_BYTES_MAX, 200])
@given(values=st.lists(VALUES, max_size=6))
def test_values_round_trip_with_their_exact_types(cache_bytes, values):
    """1, 1.0, True and Level.LOW are equal, so a cache must not confuse them."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(codec, "CACHE_BYTES_MAX", cache_bytes)
        patch.setattr("grading.untrusted.base_codec.CACHE_BYTES_MAX", cache_bytes)
        sender, judge, receiver = NodeCodec(CLASSES), Codec(CLASSES), NodeCodec(CLASSES)
        for value in values * 2:
            forwarded = judge.pack(received(judge, sender.pack(value)))
            assert encode(receiver.unpack(forwarded)) == encode(value)


@pytest.mark.slow
@given(VALUES)
def test_a_nodes_codec_encodes_like_the_judges(value):
    """A program without an IntEnum or a StrEnum gets a packer that does not require exact types."""
    data = Codec(CLASSES).pack(value)
    classes = {name: cls for name, cls in CLASSES.items() if name.encode() in data}
    assert NodeCodec(classes).pack(value) == data
    assert encode(NodeCodec(classes).unpack(data)) == encode(value)


@pytest.mark.slow
@given(VALUES | st.just(tuple(map(Count, range(17)))), st.data())
def test_damaged_bytes_give_plain_data_or_a_value_error(value, data):
    damaged = bytearray(Codec(CLASSES).pack(value))
    damaged[data.draw(st.integers(0, len(damaged) - 1))] = data.draw(st.integers(0, 255))
    try:
        result = received(Codec(CLASSES), bytes(damaged))
    except ValueError:
        return
    assert encode(received(Codec(CLASSES), Codec(CLASSES).pack(result))) == encode(result)


def extension(code, *parts):
    return msgpack.ExtType(code, msgpack.packb(parts))


def nested(wrap, depth):
    value = 0
    for _ in range(depth):
        value = wrap(value)
    return value


INVALID = {
    "NaN": float("nan"),
    "NaN in a message": extension(codec.MESSAGE, "Box", float("nan")),
    "NaN in a map": {"a": float("nan")},
    "a timestamp as a key": {msgpack.Timestamp(1): 1},
    "deep maps": nested(lambda value: {"k": value}, 100),
    "a timestamp": msgpack.Timestamp(1),
    "an unknown class": extension(codec.MESSAGE, "eval", "1"),
    "an enum as a message": extension(codec.MESSAGE, "Role", "leader"),
    "a message as an enum": extension(base_codec.ENUM, "Box", "content"),
    "a missing field": extension(codec.MESSAGE, "Box"),
    "a field of the wrong type": extension(codec.MESSAGE, "Count", True),
    "a huge integer": extension(base_codec.BIG_INT, "f" * 100_000),
    "an unknown extension": extension(9, "Box", 1),
    "infinity among tuples": [[1, ["a"]], [[float("inf")]]],
    "deep entries": [[nested(lambda value: extension(codec.MESSAGE, "Box", value), 80)] * 17],
    "deep tuples": nested(lambda value: [value], 200),
    "deep messages": nested(lambda value: extension(codec.MESSAGE, "Box", value), 2000),
}
if not IS_BUILT_IN:  # with Python 3.15, a map is a frozendict
    INVALID["a map"] = {"a": 1}
    INVALID["an empty map"] = [{}]
    INVALID["a map beside a message"] = [[extension(codec.MESSAGE, "Count", 1)], [[{}]]]


@pytest.mark.parametrize("name", INVALID)
def test_invalid_encodings_are_rejected(name):
    with pytest.raises(ValueError):  # noqa: PT011  msgpack words some of them
        received(Codec(CLASSES), msgpack.packb(INVALID[name]))


@pytest.mark.parametrize(("core", "levels"), [(0, 0), (1.5, 0), ([], 1), (extension(base_codec.SET, [1]), 3)])
def test_the_depth_limit_is_exact(core, levels):
    value = core
    for _ in range(DECODED_NESTING_MAX - levels):
        value = [value, "sibling"]
    assert received(Codec(CLASSES), msgpack.packb(value))[1] == "sibling"
    with pytest.raises(ValueError, match="nested too deeply"):
        received(Codec(CLASSES), msgpack.packb([value]))


def test_depth_cannot_be_built_up_through_the_cache():
    receiver, value, accepted = Codec(CLASSES), 0, 0
    with pytest.raises(ValueError, match="nested too deeply"):  # noqa: PT012
        for accepted in range(200):  # noqa: B007
            value = extension(codec.MESSAGE, "Box", value)
            received(receiver, msgpack.packb(value))
    assert accepted == DEPTH_MAX


def test_a_subclass_of_a_plain_type_cannot_be_sent():
    with pytest.raises(NotPlainData):
        Codec(CLASSES).pack(type("AlwaysEqual", (int,), {})(3))


@pytest.mark.parametrize("text", ["nan", "inf", "-inf"])
def test_the_error_names_a_float_that_is_not_finite(text: str) -> None:
    with pytest.raises(ValueError, match=f"the float {text} is not plain data"):
        codec.Codec({}).checked(float(text))
