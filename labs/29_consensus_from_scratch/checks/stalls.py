"""Describe a server's messages while its client waited in vain, for the report of that failure."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from labkit import NodeId, Simulation
from labkit.testing import brief

TYPES_SHOWN = 2


def describe_stall(run: Simulation, server: NodeId, since_ms: float) -> list[str]:
    """Return two lines, on what `server` has sent to other servers since `since_ms`, and received from them.

    They show, for example, that its rounds climb while nobody answers.
    """
    peers = set(run.system.node_ids) - {server}
    sent, received = [], []
    for event in run.trace:
        if event.node == server and event.peer in peers and (event.time_us or 0) >= since_ms * 1000:
            if event.kind == "send":
                sent.append(event.data)
            elif event.kind == "deliver":
                received.append(event.data)
    return [
        f"In that time, {server} sent other servers {summary(sent)}.",
        f"It received from them {summary(received)}." if received else "It received nothing from them.",
    ]


def summary(messages: list[Any]) -> str:
    """Abbreviate the different messages of the most frequent types, as in "Ask(1), Ask(2), …, Ask(40)"."""
    by_type: dict[str, list[Any]] = defaultdict(list)
    for message in dict.fromkeys(messages):
        by_type[type(message).__name__].append(message)

    parts = []
    for series in sorted(by_type.values(), key=len, reverse=True)[:TYPES_SHOWN]:
        texts = [brief(message) for message in series]
        parts.append(", ".join(texts if len(texts) <= 3 else [*texts[:2], "…", texts[-1]]))
    if len(by_type) > TYPES_SHOWN:
        parts.append("and other messages")
    return "; ".join(parts) or "nothing"
