"""Hash the scenario of a generated question, so that exams can avoid repeating one under other names.

``catalog.py`` calls `digest` with the `data` in which a question's generator describes its scenario. These
two sets of Raft logs differ only in server names and term numbers, so they count as the same scenario:

>>> first = {"logs": {"S1": [1, 2], "S2": [1]}}
>>> second = {"logs": {"S1": [1], "S2": [1, 5]}}
>>> digest("raft_election", first) == digest("raft_election", second)
True

What is hashed is a *canonical form*: the data without such arbitrary choices, and without details that only
the subquestions mention. Each `_*_form` function computes one, and its docstring shows the data that it
reads. Exams store the hashes, so the forms must not change.
"""

import hashlib
import json
from collections.abc import Callable, Iterable
from itertools import permutations, product
from typing import Any

Data = dict[str, Any]


def _anonymized(rows: Iterable[Iterable[object]], name_columns: list[int]) -> list[list[object]]:
    """Replace the strings in `name_columns` by "#0", "#1", ... in order of first appearance.

    >>> _anonymized([("crash", "n3"), ("crash", "n1"), ("restart", "n3")], name_columns=[1])
    [['crash', '#0'], ['crash', '#1'], ['restart', '#0']]
    """
    names: dict[str, str] = {}
    renamed_rows = [list(row) for row in rows]
    for row in renamed_rows:
        for column, cell in enumerate(row):
            if column in name_columns and isinstance(cell, str):
                row[column] = names.setdefault(cell, f"#{len(names)}")
    return renamed_rows


def _ranks(numbers: Iterable[int]) -> dict[int, int]:
    """Map each number to its position in ascending order.

    >>> _ranks([7, 2, 7, 4])
    {2: 0, 4: 1, 7: 2}
    """
    return {number: rank for rank, number in enumerate(sorted(set(numbers)))}


def _execution_form(data: Data) -> object:
    """Keep the shape of a space-time diagram: each process's event count, and where each message goes.

    Processes have no natural order, so try every order and take the smallest result. That minimum is the same
    however the processes were named.

    Data: {"processes": {process: [event, ...]}, "messages": [(send event, receive event), ...]}
    """
    candidates = []
    for processes in permutations(data["processes"].values()):
        position = {}
        for process, events in enumerate(processes):
            for index, event in enumerate(events):
                position[event] = (process, index)
        lengths = [len(events) for events in processes]
        messages = sorted((position[send], position[receive]) for send, receive in data["messages"])
        candidates.append((lengths, messages))
    return min(candidates)


def _swim_form(data: Data) -> object:
    """Count each member's incarnations from its initial one.

    Data: {"incarnations": {member: initial incarnation}, "updates": [(member, status, incarnation), ...]}
    """
    initial = data["incarnations"]
    return [
        (member, status, incarnation - initial[member]) for member, status, incarnation in data["updates"]
    ]


def _view_changes_form(data: Data) -> object:
    """Keep the events, with the initial primary renamed to "#0" and the initial backup to "#1".

    Data: {"primary": server, "backup": server, "events": [(action, server), ...]}
    """
    no_action = 0
    rows = [(no_action, data["primary"]), (no_action, data["backup"]), *data["events"]]
    return _anonymized(rows, name_columns=[1])


def _quorum_form(data: Data) -> object:
    """Keep the quorum sizes, and which writes each replica has received.

    Data: {"r": read quorum, "w": write quorum, "stored": [the replicas that received a write, ...]}
    """

    def writes_received(replica: str) -> list[bool]:
        return [replica in receivers for receivers in data["stored"]]

    replicas = {replica for receivers in data["stored"] for replica in receivers}
    return data["r"], data["w"], sorted(map(writes_received, replicas))


def _steps_form(data: Data) -> object:
    """Keep the steps, without the names of their actors and arguments.

    Data: {"steps": [(actor, action, argument, ...), ...]}, with steps such as ("A", "add", "milk")
    """
    return _anonymized(data["steps"], name_columns=[0, 2])


def _histories_form(data: Data) -> object:
    """Keep the histories, in any order and under any naming of the three clients and the keys x and y.

    Data: {name of a history: [operation, ...]}
    """
    namings = list(product(permutations(range(3)), "xy"))
    forms = []
    for operations in data.values():
        candidates = [_history_rows(operations, numbers, first_key) for numbers, first_key in namings]
        forms.append(min(candidates))
    return sorted(forms)


def _history_rows(operations: list[Data], client_numbers: tuple[int, ...], first_key: str) -> list[Any]:
    """Describe a history under one naming, in which client i becomes `client_numbers[i]`.

    An operation has a "client", a function "f" ("read" or "write"), a "key", a "value", a "start" and an
    "end". Its row leaves out the value, and identifies the write that produced the value instead.
    """

    def identity(op: Data) -> tuple[int, ...]:
        return client_numbers[op["client"]], op["start"], op["end"]

    write_of_value = {op["value"]: identity(op) for op in operations if op["f"] == "write"}
    rows = []
    for op in operations:
        write = write_of_value.get(op["value"], ())  # no write produced the initial value
        rows.append((identity(op), op["key"] == first_key, write))
    return sorted(rows)


def _paxos_form(data: Data) -> object:
    """Keep the acceptors' states, with only the relative order of ballots, and without the values' names.

    Data: {"acceptors": {name: {"promised": ballot, "ballot": accepted ballot, "value": value or None}}}
    """
    states = data["acceptors"].values()
    promised = [state["promised"] for state in states]
    accepted = [state["ballot"] for state in states]
    rank = _ranks([0, *promised, *accepted])  # ballot 0 stands for none, and always gets rank 0
    no_value = 0
    rows = [(rank[state["ballot"]], rank[state["promised"]], state["value"] or no_value) for state in states]
    return _anonymized(sorted(rows), name_columns=[2])


def _raft_form(data: Data) -> object:
    """Keep the logs, with only the relative order of terms.

    Data: {"logs": {server: [term of an entry, ...]}}
    """
    logs = data["logs"].values()
    rank = _ranks(term for log in logs for term in log)
    ranked_logs = []
    for log in logs:
        ranked_logs.append([rank[term] for term in log])
    return sorted(ranked_logs)


def _sessions_form(data: Data) -> object:
    """Keep the logged commands, without the clients' names.

    Data: {"log": [{"client": name, "number": sequence number, "amount": amount to add}, ...]}
    """
    rows = [(entry["client"], entry["number"], entry["amount"]) for entry in data["log"]]
    return _anonymized(rows, name_columns=[0])


def _pbft_form(data: Data) -> object:
    """Keep the Prepare messages, relative to the pre-prepare of the primary, which is renamed to "#0".

    Data: {"primary": replica, "view": current view, "number": sequence number of the pre-prepare,
           "prepares": [(sender, view, sequence number, request digest), ...]}
    """
    rows = [[data["primary"]]]
    for sender, view, number, request_digest in data["prepares"]:
        rows.append([sender, view - data["view"], number - data["number"], request_digest])
    return _anonymized(rows, name_columns=[0])


def _two_phase_commit_form(data: Data) -> object:
    """Keep each transaction's records, in the order of participants that gives the smallest result.

    Data: {"logs": {transaction: {participant: its latest record, such as "prepared"}}}
    """
    candidates = []
    for first, second, third in permutations(["P1", "P2", "P3"]):
        candidates.append(sorted([log[first], log[second], log[third]] for log in data["logs"].values()))
    return min(candidates)


def _high_watermark_form(data: Data) -> object:
    """Keep the offsets and events, with the followers renamed in the order of their initial offsets.

    Data: {"log_end": offset, "offsets": {follower: offset}, "events": [(action, follower, offset), ...]}
    """
    fetched = sorted((offset, follower) for follower, offset in data["offsets"].items())
    return data["log_end"], _anonymized([*fetched, *data["events"]], name_columns=[1])


def _fencing_form(data: Data) -> object:
    """Keep the relative order of the fencing tokens, and whether each request is a write.

    Data: {"requests": [(token, written value or 0 for a read), ...]}
    """
    rank = _ranks(token for token, _ in data["requests"])
    return [(rank[token], bool(written)) for token, written in data["requests"]]


def _ring_form(data: Data) -> object:
    """Keep the positions on a hash ring, without the servers' names.

    Data: {"tokens": [(position, server), ...], "keys": {key: position}}
    """
    return _anonymized(data["tokens"], name_columns=[1]), data["keys"]


def _leases_form(data: Data) -> object:
    """Keep the timing of cached reads, without the clients' names.

    Data: {"term": duration of a lease, "reads": [(time, client), ...]}
    """
    return data["term"], _anonymized(data["reads"], name_columns=[1])


def _record_append_form(data: Data) -> object:
    """Keep the attempts to append a record, without the replicas' names.

    Data: {"attempts": [(size, the replica that missed the write or None), ...]}
    """
    return _anonymized(data["attempts"], name_columns=[1])


FORMS: dict[str, Callable[[Data], object]] = {
    "rpc_retries": lambda data: data["steps"],
    "vector_clocks": _execution_form,
    "consistent_cuts": _execution_form,
    "swim_updates": _swim_form,
    "view_changes": _view_changes_form,
    "quorum_reads": _quorum_form,
    "counter_merge": _steps_form,
    "or_set_merge": _steps_form,
    "consistency_models": _histories_form,
    "paxos_proposer": _paxos_form,
    "raft_election": _raft_form,
    "raft_commit": _raft_form,
    "client_sessions": _sessions_form,
    "pbft_quorums": _pbft_form,
    "hash_ring": _ring_form,
    "two_phase_commit": _two_phase_commit_form,
    "isolation_anomalies": _steps_form,
    "high_watermark": _high_watermark_form,
    "event_time_windows": lambda data: (data["bound"], data["lateness"], data["events"]),
    "fencing_tokens": _fencing_form,
    "cache_leases": _leases_form,
    "record_append": _record_append_form,
}
"""The canonical form for each kind of question. A kind is named after the function that generates it."""


def digest(kind: str, data: Data) -> str:
    """Hash a question's canonical form. The same scenario has the same hash in every kind of question.

    A kind without an entry in `FORMS` is identified by all of its data, including the names.
    """
    form = FORMS[kind](data) if kind in FORMS else [kind, data]
    return hashlib.sha256(json.dumps(form, sort_keys=True).encode()).hexdigest()[:16]
