"""Questions for lab 27: fencing tokens, cache leases, and record append in GFS.

A *fencing token* is a number that grows with each holder of a lock, so that a server can reject earlier
holders. A *lease* lets a client read from its cache for a fixed time.

See Gray and Cheriton (1989) for leases, and Ghemawat, Gobioff and Leung (2003) for GFS.

For exams and practice, ``catalog.py`` calls the generators `fencing_tokens`, `cache_leases` and
`record_append`. Each draws a random scenario, and returns a question with parts (a), (b), ... and their
worked answers. If the scenario would make a poor question, it returns None and is called again. A
`RuleParagraph` is a paragraph that an exam may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from grading.questions.drafting import (
    Draft,
    Draw,
    RuleParagraph,
    integer,
    listing,
    numbered,
    numbers,
    subset,
    table,
    vector,
)
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Question

CHUNK_SIZE = 16
_READ = 0
"""Stands in for the written value in a request that only reads."""


def fencing_tokens(draw: Draw) -> Draft | None:
    """Ask which delayed requests of successive lock holders a storage server rejects."""
    clients = draw.variant_order("ABCD")
    sequence = draw.variant_values(draw.sample(range(11, 40), 4), range(11, 40))
    tokens = dict(sorted(zip(clients, sequence, strict=True)))
    requests = _draw_requests(draw, clients)

    highest_token = 0
    value = 0
    rejected = []
    notes = []
    for row, (client, written) in enumerate(requests, 1):
        if tokens[client] < highest_token:
            rejected.append(str(row))
            notes.append(
                f"Request {row} carries token {tokens[client]}, but the server has seen {highest_token}."
            )
        else:
            highest_token = tokens[client]
            if written != _READ:
                value = written

    active_clients = {client for client, _ in requests}
    served_no_write = value == 0
    if not 2 <= len(rejected) <= 4 or served_no_write or active_clients != set(clients):
        return None

    rows = [(client, "read" if written == _READ else f"write {written}") for client, written in requests]
    return Draft(
        body=[
            "Four clients queue for a ZooKeeper lock, each with one ephemeral sequential node. Each gets the "
            "lock when it is first in the queue, sends requests to a storage server, and loses the lock when "
            "its session expires. Its fencing token is its node's sequence number.",
            table(["client", *tokens], [["sequence number", *tokens.values()]]),
            "The server stores one value, initially 0, and never contacts ZooKeeper. It treats the tokens of "
            "reads and writes alike. After various delays, the requests arrive in the order of the table.",
            RuleParagraph(
                "The server rejects a request exactly if it has already served a read or a write from a "
                "later holder of the lock."
            ),
            numbered(["request", "client", "operation"], rows),
        ],
        parts=[
            subset(
                "Which requests does the server reject?",
                options=numbers(len(requests)),
                answer=rejected,
                steps=["The lock passes from lower to higher sequence numbers.", *notes],
            ),
            integer(
                "Which value does the server store at the end?",
                answer=value,
                steps=[f"Requests {listing(rejected)} have no effect. The last write served is {value}."],
            ),
        ],
        data={"requests": [[tokens[client], written] for client, written in requests]},
    )


def _draw_requests(draw: Draw, clients: list[str]) -> list[tuple[str, int]]:
    """Draw seven (client, written value) pairs. Most are writes, each with a different value."""
    requests = []
    for value in draw.sample(draw.variant_order(range(1, 10)), 7):
        client = draw.pick(clients)
        is_write = draw.chance(0.7)
        requests.append((client, value if is_write else _READ))
    return requests


def cache_leases(draw: Draw) -> Draft | None:
    """Ask which reads hit a leased cache, and how long a write must wait for unreachable clients."""
    lease_seconds = draw.between(8, 14)
    clients = draw.variant_order("ABC")
    shift = draw.variant_offset(30)
    reads = [(time + shift, draw.pick(clients)) for time in sorted(draw.sample(range(1, 30), 8))]

    expiry: dict[str, int] = {}
    hits = []
    notes = []
    for row, (time, client) in enumerate(reads, 1):
        if time == expiry.get(client):
            return None  # implementations differ on whether a lease is valid at the moment of its expiry
        if time < expiry.get(client, 0):
            hits.append(str(row))
            notes.append(f"Read {row} is a hit, because {client}'s lease lasts until {expiry[client]} s.")
        else:
            expiry[client] = time + lease_seconds
            notes.append(f"Read {row} is a miss, and {client} gets a lease until {expiry[client]} s.")
    if len(expiry) < len(clients) or not 2 <= len(hits) <= 4:
        return None

    arrival = max(time for time, _ in reads) + 1
    unreachable = sorted(draw.sample(clients, draw.between(1, 2)))
    completion_time = max(arrival, *(expiry[client] for client in unreachable))
    write_waits = completion_time > arrival
    write_should_wait = draw.answer_selector % 5 != 0
    if write_waits != write_should_wait:
        return None

    return Draft(
        body=[
            "Clients A, B and C cache one key, and their caches start empty. A client contacts the server "
            f"only when it must, and then gets the value and a new lease of {lease_seconds} s. "
            "Clocks are exact, and messages take no time. "
            "A lease is no longer valid at the moment at which it ends.",
            RuleParagraph(
                "A client with an unexpired lease reads from its cache, without contacting the server."
            ),
            numbered(["read", "time (s)", "client"], reads),
        ],
        parts=[
            subset("Which reads are cache hits?", numbers(len(reads)), hits, notes),
            integer(
                f"A write reaches the server at {arrival} s. From then on, the server grants no leases and "
                f"cannot reach {' or '.join(unreachable)}. A client that it can reach gives up its lease at "
                "once. What is the earliest time, in seconds, at which the server can complete the write "
                "without risking a stale read?",
                answer=completion_time,
                steps=[
                    "The server must wait until the leases of the unreachable clients have expired.",
                    *(f"{client}'s last lease ends at {expiry[client]} s." for client in unreachable),
                    f"The write arrives at {arrival} s, so it can complete at {completion_time} s.",
                ],
            ),
        ],
        data={
            "term": lease_seconds,
            "reads": [list(read) for read in reads],
            "arrival": arrival,
            "unreachable": unreachable,
        },
    )


class _AppendAttempt(NamedTuple):
    """An attempt to append a record. It fails if it is `missed_by` a secondary."""

    record: str
    size: int
    missed_by: str | None = None


class _FileLayout(NamedTuple):
    """The offsets of the successful attempts, the bytes of padding, and the worked answer."""

    offsets: list[int]
    padding: int
    notes: list[str]


def _draw_attempts(draw: Draw, secondaries: list[str], scale: int) -> list[_AppendAttempt]:
    """Append four records, each after up to two failures. As in GFS, none exceeds a quarter of a chunk."""
    attempts = []
    for record in "ABCD":
        size = draw.between(2, CHUNK_SIZE // 4) * scale
        failures = draw.pick([0, 0, 1, 1, 2])
        for _ in range(failures):
            attempts.append(_AppendAttempt(record, size, missed_by=draw.pick(secondaries)))
        attempts.append(_AppendAttempt(record, size))
    return attempts


def _lay_out(attempts: list[_AppendAttempt], chunk_size: int) -> _FileLayout:
    """Place the attempts one after another. A failed one takes up space too, and none spans two chunks."""
    end = 0
    padding = 0
    offsets = []
    notes = []
    for row, attempt in enumerate(attempts, 1):
        room = chunk_size - end % chunk_size
        if attempt.size > room:
            end += room
            padding += room
            notes.append(f"Attempt {row} does not fit, so the chunk is padded up to offset {end}.")
        if attempt.missed_by:
            notes.append(f"Attempt {row} starts at offset {end}, and fails.")
        else:
            notes.append(f"Attempt {row} starts at offset {end}, and succeeds.")
            offsets.append(end)
        end += attempt.size
    return _FileLayout(offsets, padding, notes)


def record_append(draw: Draw) -> Draft | None:
    """Ask for the offsets of retried appends, and for the duplicates that they leave on one replica."""
    secondaries = draw.variant_order(["S1", "S2"])
    scale = 1 + draw.variant_offset(4)
    chunk_size = CHUNK_SIZE * scale
    attempts = _draw_attempts(draw, secondaries, scale)
    layout = _lay_out(attempts, chunk_size)
    if not 6 <= len(attempts) <= 8 or layout.padding == 0:
        return None

    replica = draw.pick(secondaries)
    stored = [attempt.record for attempt in attempts if attempt.missed_by != replica]
    return Draft(
        body=[
            f"A client appends four records to an empty GFS file whose chunks hold {chunk_size} bytes. Every "
            "chunk has a primary and the secondaries S1 and S2. If a secondary misses a write, the attempt "
            "fails and the client retries. Moving on to a new chunk does not count as an attempt. File "
            "offsets start at 0, and records have no headers.",
            RuleParagraph(
                "The primary writes each attempt at the end of its own replica, and tells the secondaries to "
                "write at the same offset. A failed attempt is not undone. If a record does not fit into "
                "the rest of a chunk, all replicas pad that chunk, and the attempt takes place in the next "
                "one."
            ),
            numbered(
                ["attempt", "record", "bytes", "missed by"],
                ((record, size, missed_by or "nobody") for record, size, missed_by in attempts),
            ),
        ],
        parts=[
            vector(
                "Which file offsets does the client receive for A, B, C and D?",
                layout.offsets,
                layout.notes,
                points=2,
            ),
            subset(
                f"A reader scans the whole file on {replica}. Which records does it find more than once?",
                options="ABCD",
                answer=[record for record in stored if stored.count(record) > 1],
                steps=[
                    f"{replica} holds every attempt that reached it, even a failed one: {listing(stored)}."
                ],
                points=1,
            ),
        ],
        data={"attempts": [[attempt.size, attempt.missed_by] for attempt in attempts], "chunk": chunk_size},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _fencing_answers(
    question: Question, *, reads_fence: bool = True, tokens_reusable: bool = True
) -> dict[str, Any]:
    """Replay the requests. The options say whether a read's token counts, and whether a token works twice."""
    lowest_valid = 0
    value = 0
    rejected = []
    for row, (token, written) in enumerate(question.data["requests"], 1):
        if token < lowest_valid:
            rejected.append(row)
            continue
        if written != _READ:
            value = written
        if written != _READ or reads_fence:
            lowest_valid = token if tokens_reusable else token + 1
    return {"a": rejected, "b": value}


def _last_write_wins(question: Question) -> dict[str, Any]:
    writes = [written for _, written in question.data["requests"] if written != _READ]
    return {"b": writes[-1]}


def _lease_answers(
    question: Question, waits_for: Iterable[str], *, hits_renew: bool = False
) -> dict[str, Any]:
    """Replay the reads, and let the write wait for the leases of the clients in `waits_for`."""
    expiry = dict.fromkeys("ABC", 0)
    hits = []
    for row, (time, client) in enumerate(question.data["reads"], 1):
        is_hit = time < expiry[client]
        if is_hit:
            hits.append(row)
        if hits_renew or not is_hit:
            expiry[client] = time + question.data["term"]
    return {"a": hits, "b": max(question.data["arrival"], *(expiry[client] for client in waits_for))}


def _append_answers(
    question: Question, *, undoes_failures: bool = False, pads_chunks: bool = True
) -> dict[str, Any]:
    """Replay the attempts. The options say whether GFS undoes a failed one, and whether it pads chunks."""
    chunk_size = question.data["chunk"]
    end = 0
    offsets = []
    for size, missed_by in question.data["attempts"]:
        room = chunk_size - end % chunk_size
        if pads_chunks and size > room:
            end += room
        if missed_by and undoes_failures:
            continue
        if not missed_by:
            offsets.append(end)
        end += size
    if undoes_failures:
        return {"a": offsets, "b": []}  # no duplicates remain
    return {"a": offsets}


def _every_retry_is_a_duplicate(question: Question) -> dict[str, Any]:
    pending = list("ABCD")
    retried = set()
    for _, missed_by in question.data["attempts"]:
        if missed_by:
            retried.add(pending[0])
        else:
            pending.pop(0)
    return {"b": sorted(retried)}


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="27",
        sample=fencing_tokens,
        title="Locks and fencing tokens",
        minutes=4,
        points=3,
        misconceptions={
            "only a write fences off earlier holders": lambda q: _fencing_answers(q, reads_fence=False),
            "a token can be used only once": lambda q: _fencing_answers(q, tokens_reusable=False),
            "the last write wins": _last_write_wins,
        },
        cases=(
            QuestionCase("a read fences off an earlier holder", losses=(2, 2, 1), hard=True),
            QuestionCase(
                "a read fences off an earlier holder, and the last write served reuses a token",
                losses=(2, 3, 1),
                hard=True,
            ),
            QuestionCase("writes fence off the earlier holders", losses=(0, 2, 1)),
        ),
    ),
    Kind(
        lab="27",
        sample=cache_leases,
        title="Cache leases",
        minutes=5,
        points=3,
        misconceptions={
            "a write need not wait for a lease": lambda q: {"b": q.data["arrival"]},
            "a write waits for every lease": lambda q: _lease_answers(q, waits_for="ABC"),
            "a cache hit renews the lease": lambda q: _lease_answers(
                q, waits_for=q.data["unreachable"], hits_renew=True
            ),
        },
        cases=(
            QuestionCase(
                "the write waits for an unreachable client, but not for a later lease",
                losses=(1, 1, 1),
                hard=True,
            ),
            QuestionCase(
                "the write waits for the latest lease, and cache hits extend no lease",
                losses=(1, 0, 2),
                hard=True,
            ),
            QuestionCase("the leases of the unreachable clients have expired", losses=(0, 1, 1)),
        ),
    ),
    Kind(
        lab="27",
        sample=record_append,
        title="Record append in GFS",
        minutes=5,
        points=3,
        weight=1,
        misconceptions={
            "a failed attempt is undone": lambda q: _append_answers(q, undoes_failures=True),
            "a record can span two chunks": lambda q: _append_answers(q, pads_chunks=False),
            "all replicas hold the same bytes": _every_retry_is_a_duplicate,
        },
        cases=(
            QuestionCase(
                "the replica that is read has missed a failed attempt", losses=(2.5, 2, 0.5), hard=True
            ),
            QuestionCase(
                "the replica that is read has missed the failed attempts of several records",
                losses=(2.5, 2, 1),
                hard=True,
            ),
            QuestionCase(
                "the replica that is read has a duplicate of every retried record", losses=(3, 2, 0)
            ),
        ),
    ),
)
