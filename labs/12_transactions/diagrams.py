"""Lab 12: space-time diagrams of each protocol's normal case, and a summary of the cluster run.

The diagrams are scripted, so they need no exercise.  The notebooks' claims compare them with real runs.
"""

from __future__ import annotations

from typing import Any

from given import Confirmed, Plan, Shard
from given_b_two_phase_commit import Decision, Prepare, Submit, Vote

from labkit.testing import Event, Trace

DELAY_US = 5_000

Message = tuple[str, str, Any]
"""(sender, receiver, message)"""


def _scripted(
    nodes: tuple[str, ...],
    operation: tuple[str, Any, Any],
    *rounds: list[Message],
    saves: dict[tuple[int, str], Any],
) -> Trace:
    """Build a trace in which each round of messages is sent when the previous round arrives.

    The first node starts by invoking `operation`.
    `saves` maps (round, node) to what that node persists on receiving the round's messages.
    """
    events = [Event(0, "invoke", nodes[0], None, operation)]
    arriving: list[tuple[int, Message]] = []
    count = 0
    for index, messages in enumerate([*rounds, []]):
        now, sent = index * DELAY_US, list(enumerate(messages, count + 1))
        count += len(messages)
        for node in nodes:
            events += [Event(now, "deliver", node, m[0], m[2], id) for id, m in arriving if m[1] == node]
            if (index - 1, node) in saves:
                events.append(Event(now, "save", node, None, saves[index - 1, node]))
            events += [Event(now, "send", node, m[1], m[2], id) for id, m in sent if m[0] == node]
        arriving = sent
    return Trace(nodes, list(events))


def handoff() -> Trace:
    """The shard controller r1 moves shard 0 from s1 to s2."""
    plan = Plan(2, ("s2", "s1", "s1", "s1", "s1", "s1"))
    return _scripted(
        ("r1", "s1", "s2"),
        ("plan", None, plan.owners),
        [("r1", "s1", plan), ("r1", "s2", plan)],
        [("s1", "s2", Shard(2, 0, (), ()))],
        [("s2", "s1", Confirmed(2, 0))],
        saves={
            (0, "s1"): {"shard 0": "leaving"},
            (1, "s2"): {"shard 0": "home"},
            (2, "s1"): {"shard 0": "gone"},
        },
    )


def two_phase_commit() -> Trace:
    """The coordinator k1 commits a transfer between accounts on s1 and s2."""
    id, writes = "k1/c1.1", {"s2": ("ana", -100), "s1": ("ben", 100)}
    return _scripted(
        ("c1", "k1", "s1", "s2"),
        ("transfer", None, 100),
        [("c1", "k1", Submit(id, 0, (), tuple(writes.values())))],
        [("k1", shard, Prepare(id, 0, (), (write,))) for shard, write in writes.items()],
        [(shard, "k1", Vote(id, True)) for shard in writes],
        [("k1", node, Decision(id, 1)) for node in ("c1", *writes)],
        saves={
            **{(1, shard): {id: "prepared"} for shard in writes},
            (2, "k1"): {id: "committed"},
            **{(3, shard): {id: "committed"} for shard in writes},
        },
    )


def messages(trace: Trace) -> set[Message]:
    """Return every message that was sent in a trace."""
    return {(event.node, event.peer, event.data) for event in trace.of_kind("send")}
