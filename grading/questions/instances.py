"""Detect questions that present the same scenario, so that exams can avoid repeating a scenario.

Each question's raw data is reduced to a canonical form. The form ignores the names of servers, clients, keys
and values, and keeps only the relative order of terms and ballots. It also omits details that appear only in
the question's parts (its subquestions).
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable
from itertools import permutations, product
from typing import Any

Data = dict[str, Any]


def _renamed(rows: Iterable[Iterable[Any]], *columns: int) -> list[list[Any]]:
    """Return the rows with the names in `columns` replaced by "#0", "#1", ... in order of appearance."""
    names: dict[str, str] = {}
    return [
        [
            names.setdefault(cell, f"#{len(names)}") if i in columns and isinstance(cell, str) else cell
            for i, cell in enumerate(row)
        ]
        for row in rows
    ]


def _ranks(numbers: Iterable[int]) -> dict[int, int]:
    return {number: rank for rank, number in enumerate(sorted(set(numbers)))}


def _execution(data: Data) -> object:
    def form(lines: tuple[list[str], ...]) -> tuple[list[int], list[Any]]:
        place = {event: (i, j) for i, line in enumerate(lines) for j, event in enumerate(line)}
        return list(map(len, lines)), sorted((place[send], place[to]) for send, to in data["messages"])

    return min(map(form, permutations(data["processes"].values())))


def _quorums(data: Data) -> object:
    replicas = {name for names in data["stored"] for name in names}
    return data["r"], data["w"], sorted([name in names for names in data["stored"]] for name in replicas)


def _history(ops: list[Data]) -> list[Any]:
    writer = {op["value"]: op for op in ops if op["f"] == "write"}

    def form(clients: tuple[int, ...], first_key: str) -> list[Any]:
        def place(op: Data | None) -> tuple[int, ...]:
            return (clients[op["client"]], op["start"], op["end"]) if op else ()

        return sorted((place(op), op["key"] == first_key, place(writer.get(op["value"]))) for op in ops)

    return min(form(*labels) for labels in product(permutations(range(3)), "xy"))


def _acceptors(data: Data) -> object:
    states = data["acceptors"].values()
    rank = _ranks([0, *(state[field] for state in states for field in ("promised", "ballot"))])
    return _renamed(sorted((rank[s["ballot"]], rank[s["promised"]], s["value"] or 0) for s in states), 2)


def _logs(data: Data) -> object:
    rank = _ranks(term for log in data["logs"].values() for term in log)
    return sorted([rank[term] for term in log] for log in data["logs"].values())


def _records(data: Data) -> object:
    logs = data["logs"].values()
    return min(sorted([log[p] for p in order] for log in logs) for order in permutations(["P1", "P2", "P3"]))


def _fetches(data: Data) -> object:
    fetched = sorted((offset, name) for name, offset in data["offsets"].items())
    return data["log_end"], _renamed([*fetched, *data["events"]], 1)


def _fenced_requests(data: Data) -> object:
    rank = _ranks(token for token, _ in data["requests"])
    return [(rank[token], bool(written)) for token, written in data["requests"]]


FORMS: dict[str, Callable[[Data], object]] = {
    "rpc_retries": lambda d: d["steps"],
    "vector_clocks": _execution,
    "consistent_cuts": _execution,
    "swim_updates": lambda d: [(m, status, n - d["incarnations"][m]) for m, status, n in d["updates"]],
    "view_changes": lambda d: _renamed([(0, d["primary"]), (0, d["backup"]), *d["events"]], 1),
    "quorum_reads": _quorums,
    "counter_merge": lambda d: _renamed(d["steps"], 0, 2),
    "or_set_merge": lambda d: _renamed(d["steps"], 0, 2),
    "consistency_models": lambda d: sorted(map(_history, d.values())),
    "paxos_proposer": _acceptors,
    "raft_election": _logs,
    "raft_commit": _logs,
    "client_sessions": lambda d: _renamed(((e["client"], e["number"], e["amount"]) for e in d["log"]), 0),
    "pbft_quorums": lambda d: _renamed(
        [(d["primary"],), *((by, v - d["view"], n - d["number"], x) for by, v, n, x in d["prepares"])], 0
    ),
    "hash_ring": lambda d: (_renamed(d["tokens"], 1), d["keys"]),
    "two_phase_commit": _records,
    "isolation_anomalies": lambda d: _renamed(d["steps"], 0, 2),
    "high_watermark": _fetches,
    "event_time_windows": lambda d: (d["bound"], d["lateness"], d["events"]),
    "fencing_tokens": _fenced_requests,
    "cache_leases": lambda d: (d["term"], _renamed(d["reads"], 1)),
    "record_append": lambda d: _renamed(d["attempts"], 1),
}


def digest(kind: str, data: Data) -> str:
    """Hash a question's canonical form. The same scenario has the same hash in every kind of question.

    A kind without an entry in `FORMS` is identified by all of its data, including the names.
    """
    form = FORMS[kind](data) if kind in FORMS else [kind, data]
    return hashlib.sha256(json.dumps(form, sort_keys=True).encode()).hexdigest()[:16]
