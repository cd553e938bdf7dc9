"""Runs with faults and unusual messages, for the tests of message diagrams."""

import random
from functools import cache

from labkit import message
from labkit.course.study.scripted_runs import scripted
from labkit.nodes.trace import Trace
from tests.browser.elections import cluster
from tests.labkit.figures.sample_runs import HOSTILE

NODES = "n1", "n2", "n3"


@message
class Say:
    text: str

    __label__ = "{0.text}"


@cache
def faulty_run(seed, until_ms=1200):
    choose = random.Random(seed)
    delay_ms = choose.choice([(5, 5), (1, 10), (1, 70)])
    loss, duplication = choose.choice([0, 0.15]), choose.choice([0, 0.1])
    run = cluster(nodes=3, calls=3, seed=seed, delay_ms=delay_ms, loss=loss, duplication=duplication)
    alone, *rest = choose.sample(run.trace.nodes, 5)
    cut_ms, crash_ms = choose.randrange(until_ms // 2), choose.randrange(until_ms)
    run.at(cut_ms, run.partition, (alone,), tuple(rest)).at(cut_ms + until_ms // 3, run.heal)
    run.at(crash_ms, run.crash, "n2").at(crash_ms + 120, run.restart, "n2")
    return run.run(until_ms)


def sent(ms, source, destination, text, *fates):
    """Return the rows of a timer that sends a message. Its copies meet their `fates` 1 ms apart."""
    rows = [
        (ms * 1000, "timer", source, None, "beat", 0),
        (ms * 1000, "send", source, destination, Say(text), ms),
    ]
    return rows + [
        ((ms + n) * 1000, fate, destination, source, Say(text), ms) for n, fate in enumerate(fates, 1)
    ]


def net(ms, change):
    return [(ms * 1000, "net", "", None, change, 0)]


def trace_of(*parts):
    return Trace(NODES, [row for part in parts for row in part])


UNTIDY = {
    "markup": (lambda: trace_of(sent(1, "n1", "n2", "<b>$x$ & {0}</b>", "deliver")), "<b>$x$ & {0}</b>"),
    "long label": (lambda: trace_of(sent(1, "n1", "n2", "x" * 5000, "deliver")), "x" * 28 + "…"),
    "long names": (lambda: scripted(("W" * 90, HOSTILE), [(0, "W" * 90, HOSTILE, Say("hi"))]), "hi"),
    "to oneself": (
        lambda: trace_of(sent(1, "n1", "n1", "me", "deliver"), sent(5, "n3", "n3", "x", "drop")),
        "me",
    ),
    "duplicate": (lambda: trace_of(sent(1, "n1", "n2", "hi", "deliver", "deliver")), "(duplicate)"),
    "in flight": (lambda: trace_of(sent(1, "n1", "n2", "hi")), "still in flight"),
    "one-way cut": (
        lambda: trace_of(
            net(0, "n1 ✗ n2"), sent(1, "n1", "n2", "a", "drop"), sent(5, "n2", "n1", "b", "deliver")
        ),
        "cut: n1 → n2",
    ),
    "three sides": (lambda: trace_of(net(0, "n1 | n2 | n3"), sent(1, "n3", "n1", "a", "drop")), "partition"),
    "only a crash": (lambda: trace_of([(5, "crash", "n2", None, None, 0)]), "crash"),
    "pause": (lambda: trace_of([(5, "pause", "n2", None, None, 0)]), "paused"),
    "sent earlier": (lambda: trace_of(sent(1, "n1", "n2", "hi", "deliver")[2:]), "Not shown: 1 message."),
    "no events": (trace_of, "n3"),
    "unknown node": (lambda: trace_of(sent(1, "n1", "n9", "hi")), "Not shown: 1 message, 1 other event."),
    "no class": (lambda: scripted(NODES, [(0, "n1", "n2", ("ping", 1))]), "message"),
}
