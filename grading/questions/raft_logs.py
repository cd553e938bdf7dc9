"""Simulate a few terms of a Raft cluster, to get realistic logs for the election and commit questions.

See Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014).
A log is the list of its entries' terms. Here, S1's later term beats S2's longer log:

>>> logs = {"S1": [1, 3], "S2": [1, 2, 2], "S3": [1, 3], "S4": [1], "S5": [1]}
>>> voters_for(logs, "S2"), electable(logs, SERVERS)
(['S2', 'S4', 'S5'], ['S1', 'S2', 'S3'])
"""

from collections.abc import Callable
from typing import Any, TypedDict

from grading.questions.drafting import Draw

SERVERS = ["S1", "S2", "S3", "S4", "S5"]
MAJORITY = 3
Logs = dict[str, list[int]]
"""Each server's log, as the terms of its entries."""
INTRODUCTION = "The figure shows the logs of a Raft cluster of five servers. Each box gives an entry's term."


class TermRecord(TypedDict):
    """A leader's term: how many entries it appended, and up to which index it sent its log to followers."""

    term: int
    leader: str
    appended: int
    copied: dict[str, int]


LogRank = Callable[[list[int]], Any]
"""A sort key for logs. A server votes for a candidate whose log ranks at least as high as its own."""


def simulate_terms(draw: Draw, committed: int) -> tuple[Logs, list[TermRecord]]:
    """Simulate three leaders' terms, and return the resulting logs and a record of each term.

    Every server starts with `committed` entries of term 1.
    """
    logs = {server: [1] * committed for server in SERVERS}
    terms: list[TermRecord] = []
    # `draw` makes random choices. Its `variant_*` methods give each exam version its own names and values.
    servers = draw.variant_order(SERVERS)
    term_numbers = draw.variant_values(draw.sample(range(2, 7), 3), pool=range(2, 10))
    for term in sorted(term_numbers):
        leader = draw.pick(electable(logs, servers))
        appended = draw.between(1, 2)
        log = logs[leader] + [term] * appended
        logs[leader] = log

        followers = draw.sample([server for server in servers if server != leader], draw.between(0, 3))
        copied = {server: draw.between(committed + 1, len(log)) for server in followers}
        for server, length in copied.items():
            if common_length(logs[server], log) < length:
                logs[server] = log[:length]
        terms.append({"term": term, "leader": leader, "appended": appended, "copied": copied})
    return logs, terms


def last_term_and_length(log: list[int]) -> tuple[int, int]:
    return log[-1], len(log)


def voters_for(logs: Logs, candidate: str, rank: LogRank = last_term_and_length) -> list[str]:
    candidate_rank = rank(logs[candidate])
    return [server for server in SERVERS if rank(logs[server]) <= candidate_rank]


def electable(logs: Logs, candidates: list[str], rank: LogRank = last_term_and_length) -> list[str]:
    return [server for server in candidates if len(voters_for(logs, server, rank)) >= MAJORITY]


def count_distinct(logs: Logs) -> int:
    return len({tuple(log) for log in logs.values()})


def common_length(log: list[int], other: list[int]) -> int:
    """Return the length of the common prefix of two logs.

    By the Log Matching Property, logs with the same term at an index are identical up to that index.
    """
    return sum(a == b for a, b in zip(log, other, strict=False))
