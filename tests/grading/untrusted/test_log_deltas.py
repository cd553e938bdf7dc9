"""The judge rebuilds every save exactly from a log's new entries, and rejects a delta that does not fit."""

import random

import pytest

from grading.untrusted import log_deltas
from grading.untrusted.codec import Codec, NodeCodec
from grading.untrusted.log_deltas import compressed, expanded
from grading.untrusted.reply_validation import Expected, read_effects
from labkit.nodes.message import encode
from tests.grading.untrusted.codec_classes import CLASSES, Box


def received(effects, logs):
    judge = Codec(CLASSES)
    raw = judge.unpack(NodeCodec(CLASSES).pack(effects))
    return expanded(read_effects(raw, Expected((), (), judge.checked)), logs)


@pytest.mark.parametrize("seed", range(5))
def test_a_log_round_trips_while_it_grows_and_is_truncated_compacted_and_overwritten(seed):
    chance, log, sent, known = random.Random(seed), (), {}, {}
    for _ in range(100):
        new = tuple(chance.choices([1, True, 1.0, Box(1), Box(True)], k=6))  # equal values that differ
        cut = chance.randint(0, len(log))
        log = chance.choice(
            [log, log + new, log + new, log[:cut], log[cut:], log[:cut] + new + log[cut + 6 :]]
        )
        fields = {"term": cut, chance.choice(["log", "log", "other"]): log}
        ((kind, saved),) = received([compressed(fields, sent)], known)
        assert (kind, repr(encode(tuple(saved.items())))) == ("save", repr(encode(tuple(fields.items()))))


def test_saving_a_log_again_sends_only_its_new_entries():
    log, sent = tuple(map(Box, range(1000))), {}
    compressed({"log": log}, sent)
    assert compressed({"log": (*log, Box(0))}, sent) == ["append", [["log", (Box(0),)]], [["log", 1000]]]


@pytest.mark.parametrize(
    ("value", "name", "count"),
    [((), "log", 4), ((), "log", -1), ((), "log", True), ((), "log", "1"), ((), "other", 0), ("a", "log", 1)],
)
def test_a_delta_must_continue_the_judges_copy(value, name, count):
    with pytest.raises(ValueError, match="does not continue its log"):
        received([["append", [["log", value]], [[name, count]]]], {"log": (1, 2, 3)})


def test_a_short_reply_cannot_expand_without_limit(monkeypatch):
    monkeypatch.setattr(log_deltas, "LINE_BYTES_MAX", 1000)
    effect, logs = ["append", [["log", (0,)]], [["log", 100]]], {"log": (0,) * 100}
    assert len(received([effect] * 10, logs)) == 10
    with pytest.raises(ValueError, match="more than 1,000 log entries"):
        received([effect] * 11, logs)
