"""A scripted trace of Raft's normal case, which can be drawn before any server is written."""

from __future__ import annotations

from given import (
    AppendEntries,
    AppendEntriesReply,
    ClientReply,
    ClientRequest,
    Command,
    LogEntry,
    RequestVote,
    RequestVoteReply,
)

from labkit.testing import Trace, scripted


def election_and_put() -> Trace:
    """Return a trace in which n1 wins term 1 and commits one put, without waiting for n3."""
    put = Command("c1", 1, "put", "x", "1")
    ask, vote = RequestVote(1, "n1", 0, 0), RequestVoteReply(1, True)
    replicate = AppendEntries(1, "n1", 0, 0, (LogEntry(1, put),), 0)
    acknowledge = AppendEntriesReply(1, True, 1)
    heartbeat = AppendEntries(1, "n1", 1, 1, (), 1)
    return scripted(
        ("n1", "n2", "n3", "c1"),
        [
            (0, "n1", "n2", ask),
            (0, "n1", "n3", ask),
            (5, "n2", "n1", vote),
            (5, "n3", "n1", vote),
            (10, "c1", "n1", ClientRequest(put)),
            (15, "n1", "n2", replicate),
            (15, "n1", "n3", replicate),
            (20, "n2", "n1", acknowledge),
            (25, "n1", "c1", ClientReply(1)),
            (27, "n3", "n1", acknowledge),
            (40, "n1", "n2", heartbeat),
            (40, "n1", "n3", heartbeat),
        ],
    )
