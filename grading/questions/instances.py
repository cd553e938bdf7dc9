"""Detect questions that present the same scenario, so that exams can avoid repeating a scenario.

Each question's raw data is reduced to a canonical form. The form ignores the names of servers, clients, keys
and values, and keeps only the relative order of terms and ballots. It also omits details that appear only in
the question's parts (its subquestions). Where names have no natural order, the form is the minimum over all
ways to assign them. Exams store hashes of these forms, so the forms must not change.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable
from itertools import permutations, product
from typing import Any

Data = dict[str, Any]


def _renamed(rows: Iterable[Iterable[object]], columns: list[int]) -> list[list[object]]:
    """Return the rows with the names in `columns` replaced by "#0", "#1", ... in order of appearance."""
    names: dict[str, str] = {}
    renamed_rows = [list(row) for row in rows]
    for row in renamed_rows:
        for column, cell in enumerate(row):
            if column in columns and isinstance(cell, str):
                row[column] = names.setdefault(cell, f"#{len(names)}")
    return renamed_rows


def _ranks(numbers: Iterable[int]) -> dict[int, int]:
    """Map the lowest number to 0, the next one to 1, and so on."""
    return {number: rank for rank, number in enumerate(sorted(set(numbers)))}


def _execution(data: Data) -> object:
    """Keep the number of events of each process, and the positions of each message's send and receive."""
    forms = []
    for processes in permutations(data["processes"].values()):
        position = {}
        for process, events in enumerate(processes):
            for index, event in enumerate(events):
                position[event] = (process, index)
        lengths = [len(events) for events in processes]
        messages = sorted((position[send], position[receive]) for send, receive in data["messages"])
        forms.append((lengths, messages))
    return min(forms)


def _swim_updates(data: Data) -> object:
    """Count each member's incarnations from its initial one."""
    initial = data["incarnations"]
    return [
        (member, status, incarnation - initial[member]) for member, status, incarnation in data["updates"]
    ]


def _view_events(data: Data) -> object:
    """Put the initial primary and backup before the (action, server) events, so that they are named first."""
    rows = [(0, data["primary"]), (0, data["backup"]), *data["events"]]
    return _renamed(rows, columns=[1])


def _quorums(data: Data) -> object:
    """Keep the quorum sizes, and which writes each replica has received."""

    def writes_received(replica: str) -> list[bool]:
        return [replica in receivers for receivers in data["stored"]]

    replicas = {replica for receivers in data["stored"] for replica in receivers}
    return data["r"], data["w"], sorted(map(writes_received, replicas))


def _steps(data: Data) -> object:
    """Rename the actors and arguments of steps that start with (actor, action, argument)."""
    return _renamed(data["steps"], columns=[0, 2])


def _history(ops: list[Data]) -> list[Any]:
    """Keep each operation's client, times and key, and identify its value by the write that produced it."""
    write_of = {op["value"]: op for op in ops if op["f"] == "write"}

    def position(op: Data | None, clients: tuple[int, ...]) -> tuple[int, ...]:
        return (clients[op["client"]], op["start"], op["end"]) if op else ()

    forms = []
    for clients, first_key in product(permutations(range(3)), "xy"):
        rows = []
        for op in ops:
            write = write_of.get(op["value"])
            rows.append((position(op, clients), op["key"] == first_key, position(write, clients)))
        forms.append(sorted(rows))
    return min(forms)


def _acceptors(data: Data) -> object:
    states = data["acceptors"].values()
    promised = [state["promised"] for state in states]
    accepted = [state["ballot"] for state in states]
    rank = _ranks([0, *promised, *accepted])
    rows = [(rank[state["ballot"]], rank[state["promised"]], state["value"] or 0) for state in states]
    return _renamed(sorted(rows), columns=[2])


def _raft_logs(data: Data) -> object:
    logs = data["logs"].values()
    rank = _ranks(term for log in logs for term in log)
    ranked_logs = []
    for log in logs:
        ranked_logs.append([rank[term] for term in log])
    return sorted(ranked_logs)


def _session_log(data: Data) -> object:
    rows = [(entry["client"], entry["number"], entry["amount"]) for entry in data["log"]]
    return _renamed(rows, columns=[0])


def _prepares(data: Data) -> object:
    """Name the primary first, and make views and sequence numbers relative to those of its pre-prepare."""
    rows = [[data["primary"]]]
    for sender, view, number, request_digest in data["prepares"]:
        rows.append([sender, view - data["view"], number - data["number"], request_digest])
    return _renamed(rows, columns=[0])


def _participant_records(data: Data) -> object:
    forms = []
    for first, second, third in permutations(["P1", "P2", "P3"]):
        forms.append(sorted([log[first], log[second], log[third]] for log in data["logs"].values()))
    return min(forms)


def _fetches(data: Data) -> object:
    """Name the followers in the order of their initial offsets."""
    fetched = sorted((offset, follower) for follower, offset in data["offsets"].items())
    return data["log_end"], _renamed([*fetched, *data["events"]], columns=[1])


def _fenced_requests(data: Data) -> object:
    rank = _ranks(token for token, _ in data["requests"])
    return [(rank[token], bool(written)) for token, written in data["requests"]]


FORMS: dict[str, Callable[[Data], object]] = {
    "rpc_retries": lambda data: data["steps"],
    "vector_clocks": _execution,
    "consistent_cuts": _execution,
    "swim_updates": _swim_updates,
    "view_changes": _view_events,
    "quorum_reads": _quorums,
    "counter_merge": _steps,
    "or_set_merge": _steps,
    "consistency_models": lambda data: sorted(map(_history, data.values())),
    "paxos_proposer": _acceptors,
    "raft_election": _raft_logs,
    "raft_commit": _raft_logs,
    "client_sessions": _session_log,
    "pbft_quorums": _prepares,
    "hash_ring": lambda data: (_renamed(data["tokens"], columns=[1]), data["keys"]),
    "two_phase_commit": _participant_records,
    "isolation_anomalies": _steps,
    "high_watermark": _fetches,
    "event_time_windows": lambda data: (data["bound"], data["lateness"], data["events"]),
    "fencing_tokens": _fenced_requests,
    "cache_leases": lambda data: (data["term"], _renamed(data["reads"], columns=[1])),
    "record_append": lambda data: _renamed(data["attempts"], columns=[1]),
}
"""The canonical form for each kind of question. The generator of the same name produces the data."""


def digest(kind: str, data: Data) -> str:
    """Hash a question's canonical form. The same scenario has the same hash in every kind of question.

    A kind without an entry in `FORMS` is identified by all of its data, including the names.
    """
    form = FORMS[kind](data) if kind in FORMS else [kind, data]
    return hashlib.sha256(json.dumps(form, sort_keys=True).encode()).hexdigest()[:16]
