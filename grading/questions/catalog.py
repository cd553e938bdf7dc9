"""The catalog of question kinds, and the function that generates a question from a kind and a seed."""

from __future__ import annotations

from itertools import count

from grading.questions import (
    clocks,
    crdts,
    failing_schedules,
    histories,
    instances,
    isolation,
    membership,
    paxos,
    quorums,
    raft,
    retries,
    sharding,
    storage,
    streams,
)
from grading.questions.drafting import Draw
from grading.questions.kind import Kind
from labkit.notebook.study.question_format import Question

KINDS = {
    kind.name: kind
    for kind in (
        Kind("01", retries.rpc_retries, "Retries and duplicate detection", 5, 3),
        Kind("02", clocks.vector_clocks, "Lamport and vector timestamps", 6, 5),
        Kind("02", clocks.consistent_cuts, "Consistent cuts", 6, 4),
        Kind("03", membership.swim_updates, "SWIM membership updates", 5, 4),
        Kind("04", membership.view_changes, "Views and failover", 6, 4),
        Kind("05", quorums.quorum_reads, "Quorum reads", 7, 5),
        Kind("06", crdts.counter_merge, "Merging PN-counters", 5, 3),
        Kind("06", crdts.or_set_merge, "Merging OR-sets", 6, 4),
        Kind("07", histories.consistency_models, "Consistency models", 8, 4),
        Kind("08", paxos.paxos_proposer, "Paxos proposers and acceptors", 5, 4),
        Kind("09", raft.raft_election, "Raft elections", 5, 4),
        Kind("09", raft.raft_commit, "Raft's commit rule", 4, 3),
        Kind("10", retries.client_sessions, "Client sessions", 4, 3),
        Kind("11", quorums.pbft_quorums, "PBFT quorums", 6, 4),
        Kind("12", sharding.hash_ring, "Consistent hashing", 4, 4),
        Kind("12", sharding.two_phase_commit, "Recovery in two-phase commit", 5, 4),
        Kind("12", isolation.isolation_anomalies, "Isolation anomalies", 7, 4),
        Kind("13", streams.high_watermark, "The high watermark", 4, 3),
        Kind("13", streams.event_time_windows, "Event-time windows", 6, 4),
        Kind("27", storage.fencing_tokens, "Locks and fencing tokens", 4, 3),
        Kind("27", storage.cache_leases, "Cache leases", 5, 3),
        Kind("27", storage.record_append, "Record append in GFS", 5, 3),
        *failing_schedules.KINDS,
    )
}


def kinds_of(lab: str) -> list[Kind]:
    """Return the kinds of question for a lab such as "09", or [] if it has none."""
    return [kind for kind in KINDS.values() if kind.lab == lab]


def generate(kind: str, seed: int | str, case: str = "") -> Question:
    """Generate a question from `kind` and `seed`, identically on every platform and Python version.

    `case` is the name of one of the kind's cases. Without it, the generator is free to produce any instance.
    """
    if kind not in KINDS:
        raise ValueError(f"There is no kind of question named {kind!r}. The kinds are: {', '.join(KINDS)}.")
    found = KINDS[kind]
    if not case:
        return _instance(found, Draw(f"{kind} {seed}"))
    cases = {one.name: one for one in found.cases}
    if case not in cases:
        raise ValueError(f"{kind} has no case named {case!r}. Its cases are: {'; '.join(cases)}.")
    candidates = (_instance(found, Draw(f"{kind} {seed} {attempt}", case)) for attempt in count())
    return next(q for q in candidates if cases[case].fits(q) and found.losses(q) == cases[case].losses)


def _instance(kind: Kind, draw: Draw) -> Question:
    while (draft := kind.sample(draw)) is None:
        pass
    body, parts = tuple(draft.body), tuple(draft.parts)
    instance = instances.digest(kind.name, draft.data)
    return Question(kind.name, kind.lab, kind.title, kind.minutes, body, parts, draft.data, instance)
