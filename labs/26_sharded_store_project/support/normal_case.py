"""Scripted traces of a migration and a transaction, which can be drawn before any server is written.

Each group is drawn as one line. The messages between groups are illustrations: students design their own.
"""

from __future__ import annotations

from given import (
    ClientReply,
    ClientRequest,
    Command,
    Config,
    Query,
    ShardData,
    Transaction,
    Transfer,
    WrongGroup,
)

from labkit import message
from labkit.testing import Trace, scripted


@message
class Prepare:
    key: str

    __label__ = "Prepare {0.key}"


@message
class VoteYes:
    value: str

    __label__ = "VoteYes\n{0.value}"


@message
class Commit:
    key: str
    value: str

    __label__ = "Commit\n{0.key} = {0.value}"


@message
class Acknowledge:
    pass


def migration() -> Trace:
    """Return a trace in which shard 3 moves from g1 to g2, and a client follows it."""
    config = Config(2, ("g1",) * 3 + ("g2",) * 7, ("g1", "g2"))
    get = ClientRequest(Command("c1", 2, "get", "x3"))
    return scripted(
        ("ctl", "g1", "g2", "c1"),
        [
            (0, "ctl", "g1", config),
            (2, "ctl", "g2", config),
            (10, "g1", "g2", ShardData(3, 1, (("x3", "a"),))),
            (18, "c1", "g1", get),
            (25, "g1", "c1", WrongGroup(2)),
            (32, "c1", "ctl", ClientRequest(Query("c1", 2))),
            (39, "ctl", "c1", ClientReply(2, config)),
            (46, "c1", "g2", get),
            (53, "g2", "c1", ClientReply(2, "a")),
        ],
    )


def transfer() -> Trace:
    """Return a trace in which g1 coordinates a transfer from one of its keys to one of g2's."""
    return scripted(
        ("g1", "g2", "c1"),
        [
            (0, "c1", "g1", ClientRequest(Transaction("c1", 3, (Transfer("a1", "b7", 10),)))),
            (9, "g1", "g2", Prepare("b7")),
            (18, "g2", "g1", VoteYes("50")),
            (27, "g1", "c1", ClientReply(3, (True,))),
            (32, "g1", "g2", Commit("b7", "60")),
            (41, "g2", "g1", Acknowledge()),
        ],
    )
