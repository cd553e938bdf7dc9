"""Questions for lab 27: fencing tokens, cache leases, and record append in GFS.

See Gray and Cheriton (1989) for leases, and Ghemawat, Gobioff and Leung (2003) for GFS.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from grading.questions.drafting import (
    Draft,
    Draw,
    Rule,
    integer,
    listing,
    numbered,
    numbers,
    subset,
    table,
    vector,
)
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

CHUNK_SIZE = 16


def fencing_tokens(draw: Draw) -> Draft | None:
    clients, sequence = draw.order("ABCD"), draw.respaced(draw.sample(range(11, 40), 4), range(11, 40))
    tokens = dict(sorted(zip(clients, sequence, strict=True)))
    values = draw.sample(draw.order(range(1, 10)), 7)
    requests = [(draw.pick(clients), n if draw.chance(0.7) else 0) for n in values]
    highest, value, rejected, notes = 0, 0, [], []
    for row, (client, written) in enumerate(requests, 1):
        if tokens[client] < highest:
            rejected.append(str(row))
            notes.append(f"Request {row} carries token {tokens[client]}, but the server has seen {highest}.")
        else:
            highest, value = tokens[client], written or value
    if not 2 <= len(rejected) <= 4 or not value or len({client for client, _ in requests}) < 4:
        return None
    return Draft(
        [
            "Four clients queue for a ZooKeeper lock, each with one ephemeral sequential node. Each gets the "
            "lock when it is first in the queue, sends requests to a storage server, and loses the lock when "
            "its session expires. Its fencing token is its node's sequence number.",
            table(["client", *tokens], [["sequence number", *tokens.values()]]),
            "The server stores one value, initially 0, and never contacts ZooKeeper. It treats the tokens of "
            "reads and writes alike. After various delays, the requests arrive in the order of the table.",
            Rule(
                "The server rejects a request exactly if it has already served a read or a write from a "
                "later holder of the lock."
            ),
            numbered(
                ["request", "client", "operation"],
                ((client, f"write {written}" if written else "read") for client, written in requests),
            ),
        ],
        [
            subset(
                "Which requests does the server reject?",
                numbers(len(requests)),
                rejected,
                ["The lock passes from lower to higher sequence numbers.", *notes],
            ),
            integer(
                "Which value does the server store at the end?",
                value,
                [f"Requests {listing(rejected)} have no effect. The last write served is {value}."],
            ),
        ],
        {"requests": [[tokens[client], written] for client, written in requests]},
    )


def cache_leases(draw: Draw) -> Draft | None:
    term = draw.between(8, 14)
    clients, shift = draw.order("ABC"), draw.shift(30)
    reads = [(time + shift, draw.pick(clients)) for time in sorted(draw.sample(range(1, 30), 8))]
    expiry: dict[str, int] = {}
    hits, notes = [], []
    for row, (time, client) in enumerate(reads, 1):
        if time == expiry.get(client):
            return None  # implementations differ on whether a lease is valid at the moment of its expiry
        if time < expiry.get(client, 0):
            hits.append(str(row))
            notes.append(f"Read {row} is a hit, because {client}'s lease lasts until {expiry[client]} s.")
        else:
            expiry[client] = time + term
            notes.append(f"Read {row} is a miss, and {client} gets a lease until {expiry[client]} s.")
    if len(expiry) < 3 or not 2 <= len(hits) <= 4:
        return None
    arrival, unreachable = reads[-1][0] + 1, sorted(draw.sample(clients, draw.between(1, 2)))
    applied = max(arrival, *(expiry[client] for client in unreachable))
    if (applied == arrival) != (draw.case % 5 == 0):
        return None
    return Draft(
        [
            "Clients A, B and C cache one key, and their caches start empty. A client contacts the server "
            f"only when it must, and then gets the value and a new lease of {term} s. Clocks are exact, and "
            "messages take no time. A lease is no longer valid at the moment at which it ends.",
            Rule("A client with an unexpired lease reads from its cache, without contacting the server."),
            numbered(["read", "time (s)", "client"], reads),
        ],
        [
            subset("Which reads are cache hits?", numbers(len(reads)), hits, notes),
            integer(
                f"A write reaches the server at {arrival} s. From then on, the server grants no leases and "
                f"cannot reach {' or '.join(unreachable)}. A client that it can reach gives up its lease at "
                "once. What is the earliest time, in seconds, at which the server can complete the write "
                "without risking a stale read?",
                applied,
                [
                    "The server must wait until the leases of the unreachable clients have expired.",
                    *(f"{client}'s last lease ends at {expiry[client]} s." for client in unreachable),
                    f"The write arrives at {arrival} s, so it can complete at {applied} s.",
                ],
            ),
        ],
        {
            "term": term,
            "reads": [list(read) for read in reads],
            "arrival": arrival,
            "unreachable": unreachable,
        },
    )


def record_append(draw: Draw) -> Draft | None:
    attempts, secondaries, scale = [], draw.order(["S1", "S2"]), 1 + draw.shift(4)
    chunk = CHUNK_SIZE * scale
    for record in "ABCD":
        size = draw.between(2, CHUNK_SIZE // 4) * scale
        missed = [draw.pick(secondaries) for _ in range(draw.pick([0, 0, 1, 1, 2]))]
        attempts += [(record, size, secondary) for secondary in [*missed, ""]]
    end, padding, offsets, notes = 0, 0, [], []
    for row, (_, size, failed) in enumerate(attempts, 1):
        if size > (room := chunk - end % chunk):
            end, padding = end + room, padding + room
            notes.append(f"Attempt {row} does not fit, so the chunk is padded up to offset {end}.")
        notes.append(f"Attempt {row} starts at offset {end}, and {'fails' if failed else 'succeeds'}.")
        offsets += [] if failed else [end]
        end += size
    if not (6 <= len(attempts) <= 8 and padding):
        return None
    replica = draw.pick(secondaries)
    stored = [record for record, _, failed in attempts if failed != replica]
    return Draft(
        [
            f"A client appends four records to an empty GFS file whose chunks hold {chunk} bytes. Every "
            "chunk has a primary and the secondaries S1 and S2. If a secondary misses a write, the attempt "
            "fails and the client retries. Moving on to a new chunk does not count as an attempt. File "
            "offsets start at 0, and records have no headers.",
            Rule(
                "The primary writes each attempt at the end of its own replica, and tells the secondaries to "
                "write at the same offset. A failed attempt is not undone. If a record does not fit into "
                "the rest of a chunk, all replicas pad that chunk, and the attempt takes place in the next "
                "one."
            ),
            numbered(
                ["attempt", "record", "bytes", "missed by"],
                ((record, size, failed or "nobody") for record, size, failed in attempts),
            ),
        ],
        [
            vector("Which file offsets does the client receive for A, B, C and D?", offsets, notes, 2),
            subset(
                f"A reader scans the whole file on {replica}. Which records does it find more than once?",
                "ABCD",
                [record for record in stored if stored.count(record) > 1],
                [f"{replica} holds every attempt that reached it, even a failed one: {listing(stored)}."],
                1,
            ),
        ],
        {"attempts": [[size, failed or None] for _, size, failed in attempts], "chunk": chunk},
    )


def _fencing(question: Question, *, reads_fence: bool = True, reusable: bool = True) -> dict[str, Any]:
    lowest_valid, value, rejected = 0, 0, []
    for row, (token, written) in enumerate(question.data["requests"], 1):
        if token < lowest_valid:
            rejected.append(row)
        elif written or reads_fence:
            lowest_valid, value = token if reusable else token + 1, written or value
    return {"a": rejected, "b": value}


def _leasing(question: Question, waits_for: Iterable[str], *, hits_renew: bool = False) -> dict[str, Any]:
    expiry, hits = dict.fromkeys("ABC", 0), []
    for row, (time, client) in enumerate(question.data["reads"], 1):
        if is_hit := time < expiry[client]:
            hits.append(row)
        if hits_renew or not is_hit:
            expiry[client] = time + question.data["term"]
    return {"a": hits, "b": max(question.data["arrival"], *(expiry[client] for client in waits_for))}


def _appending(question: Question, *, undoes: bool = False, pads: bool = True) -> dict[str, Any]:
    end, offsets, chunk = 0, [], question.data["chunk"]
    for size, failed in question.data["attempts"]:
        if pads and size > (room := chunk - end % chunk):
            end += room
        offsets += [] if failed else [end]
        end += 0 if failed and undoes else size
    return {"a": offsets, "b": []} if undoes else {"a": offsets}


def _every_retry_is_a_duplicate(question: Question) -> dict[str, Any]:
    successes = [0, *(row for row, (_, failed) in enumerate(question.data["attempts"], 1) if not failed)]
    return {"b": [record for i, record in enumerate("ABCD") if successes[i + 1] - successes[i] > 1]}


KINDS = (
    Kind(
        "27",
        fencing_tokens,
        "Locks and fencing tokens",
        minutes=4,
        points=3,
        misconceptions={
            "only a write fences off earlier holders": lambda q: _fencing(q, reads_fence=False),
            "a token can be used only once": lambda q: _fencing(q, reusable=False),
            "the last write wins": lambda q: {"b": [value for _, value in q.data["requests"] if value][-1]},
        },
        cases=(
            Case("a read fences off an earlier holder", (2, 2, 1), hard=True),
            Case(
                "a read fences off an earlier holder, and the last write served reuses a token",
                (2, 3, 1),
                hard=True,
            ),
            Case("writes fence off the earlier holders", (0, 2, 1)),
        ),
    ),
    Kind(
        "27",
        cache_leases,
        "Cache leases",
        minutes=5,
        points=3,
        misconceptions={
            "a write need not wait for a lease": lambda q: {"b": q.data["arrival"]},
            "a write waits for every lease": lambda q: _leasing(q, "ABC"),
            "a cache hit renews the lease": lambda q: _leasing(q, q.data["unreachable"], hits_renew=True),
        },
        cases=(
            Case(
                "the write waits for an unreachable client, but not for a later lease", (1, 1, 1), hard=True
            ),
            Case(
                "the write waits for the latest lease, and cache hits extend no lease", (1, 0, 2), hard=True
            ),
            Case("the leases of the unreachable clients have expired", (0, 1, 1)),
        ),
    ),
    Kind(
        "27",
        record_append,
        "Record append in GFS",
        minutes=5,
        points=3,
        weight=1,
        misconceptions={
            "a failed attempt is undone": lambda q: _appending(q, undoes=True),
            "a record can span two chunks": lambda q: _appending(q, pads=False),
            "all replicas hold the same bytes": _every_retry_is_a_duplicate,
        },
        cases=(
            Case("the replica that is read has missed a failed attempt", (2.5, 2, 0.5), hard=True),
            Case(
                "the replica that is read has missed the failed attempts of several records",
                (2.5, 2, 1),
                hard=True,
            ),
            Case("the replica that is read has a duplicate of every retried record", (3, 2, 0)),
        ),
    ),
)
