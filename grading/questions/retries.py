"""Questions for labs 01 and 10: retries, duplicate detection and client sessions."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from grading.questions.drafting import Draft, Draw, Rule, integer, numbered, numbers, subset
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Question

FATES = {
    "request lost": "The request is lost.",
    "reply lost": "The request arrives, and the reply is lost.",
    "answered": "The request arrives, and so does the reply.",
    "restart": "The server crashes and restarts.",
}


def _counter(steps: list[dict[str, Any]], memory: str) -> tuple[int, list[str]]:
    """Return the server's final counter and the worked answer.

    `memory` describes the server's reply table: "absent", "volatile" or "durable".
    """
    latest, amounts, notes = 0, [], []
    for row, step in enumerate(steps, 1):
        if step["fate"] == "restart" and memory == "volatile":
            latest = 0
            notes.append(f"Step {row} erases the reply table.")
        elif step["fate"] in ("reply lost", "answered"):
            if memory == "absent" or step["number"] > latest:
                latest = step["number"]
                amounts.append(step["amount"])
                notes.append(f"Step {row} executes request {latest}.")
            else:
                notes.append(f"Step {row} is recognized as a duplicate.")
    return sum(amounts), [
        " ".join(notes),
        f"The counter is {' + '.join(map(str, amounts))} = {sum(amounts)}.",
    ]


def rpc_retries(draw: Draw) -> Draft | None:
    steps: list[dict[str, Any]] = []
    for number, amount in enumerate(draw.sample(draw.order(range(2, 10)), 3), 1):
        for _ in range(3):
            fate = draw.pick(["request lost", "reply lost", "reply lost", "answered"])
            steps.append({"number": number, "amount": amount, "fate": fate})
            if fate == "answered":
                break
    arrived = {step["number"] for step in steps if step["fate"] != "request lost"}
    if len(steps) != 7 or len(arrived) != 2 + draw.case // 3 % 2:
        return None
    steps.insert(draw.between(1, 6), {"number": None, "amount": None, "fate": "restart"})
    absent, volatile, durable = (_counter(steps, memory) for memory in ("absent", "volatile", "durable"))
    if absent[0] == volatile[0] or (volatile[0] == durable[0]) != (draw.case % 3 == 0):
        return None
    rows = [
        (
            f"request {step['number']}: add {step['amount']}" if step["number"] else "nothing",
            FATES[step["fate"]],
        )
        for step in steps
    ]
    return Draft(
        [
            "A server keeps a counter, initially 0, on stable storage. One client sends it three requests, "
            "one at a time. After a timeout the client resends the request with the same sequence number, "
            "and it gives up after three attempts. Each step finishes before the next one starts.",
            numbered(["step", "the client sends", "outcome"], rows),
            "A server can detect duplicates with a reply table. Give the final value of the counter for each "
            "of the three servers below.",
            Rule(
                "The reply table holds the sequence number and the reply of the client's latest request. "
                "The server executes a request only if the table is empty or the request has a higher number."
            ),
        ],
        [
            integer("The server has no duplicate detection.", *absent),
            integer("The server keeps its reply table only in memory.", *volatile),
            integer("The server saves its reply table atomically with the counter.", *durable),
        ],
        {"steps": steps},
    )


def _session_log(draw: Draw) -> list[dict[str, Any]]:
    log: list[dict[str, Any]] = []
    for duplicate in [False, False, *draw.shuffled([True] * 3 + [False] * 3)]:
        if duplicate:
            log.append(draw.pick(log))
            continue
        client, f = draw.pick(draw.order(["c1", "c2"])), draw.pick(["add", "add", "add", "get"])
        number = 1 + max((entry["number"] for entry in log if entry["client"] == client), default=0)
        amount = draw.pick(draw.order(range(2, 10))) * (f == "add")
        log.append({"client": client, "number": number, "f": f, "amount": amount})
    return log


def client_sessions(draw: Draw) -> Draft | None:
    log = _session_log(draw)
    start = value = draw.pick(draw.order(range(10)))
    sessions: dict[str, tuple[int, int, int]] = {}
    executed, notes, repeats = [], [], []
    for index, entry in enumerate(log, 1):
        client, number = entry["client"], entry["number"]
        latest, result, origin = sessions.get(client, (0, 0, 0))
        if number > latest:
            value += entry["amount"]
            sessions[client] = number, value, index
            executed.append(str(index))
            notes.append(f"Entry {index} is new for {client}, so it is executed and returns {value}.")
        else:
            notes.append(f"Entry {index} is skipped: {client}'s session is already at number {latest}.")
            if number == latest and result != value:
                repeats.append((index, origin, result, value))
    if not repeats or len(sessions) < 2:
        return None
    index, origin, result, current = draw.pick(repeats)
    rows = [(e["client"], e["number"], f"add {e['amount']}" if e["amount"] else "get") for e in log]
    added = [str(log[int(row) - 1]["amount"]) for row in executed if log[int(row) - 1]["amount"]]
    return Draft(
        [
            f"A store replicates one counter, initially {start}, with Raft. An add returns the new value, "
            "and a get returns the current value. Retries and delayed messages have put some commands into "
            "the log more than once. All of these entries are committed, and are applied in order.",
            numbered(["index", "client", "sequence number", "command"], rows),
            "The state machine uses client sessions to detect duplicates, both of adds and of gets.",
            Rule(
                "A session holds the client's highest executed sequence number and that command's result. "
                "Only commands with a higher number are executed. A duplicate of the latest command returns "
                "the saved result, and an older command returns nothing."
            ),
        ],
        [
            subset("Which entries are executed?", numbers(8), executed, notes, 1),
            integer(
                f"Which result does applying entry {index} return?",
                result,
                [
                    f"Entry {index} duplicates entry {origin}, its client's latest command at that point.",
                    f"It returns the saved result, {result}, although the counter is {current} by then.",
                ],
            ),
            integer(
                "What is the counter after entry 8?",
                value,
                [f"Only the executed adds count: {' + '.join([str(start), *added])} = {value}."],
            ),
        ],
        {"start": start, "log": log, "asked_index": index},
    )


def _sum_of_requests(question: Question, *fates: str) -> int:
    """Return the counter if each request with one of these outcomes is executed once."""
    return sum({step["amount"] for step in question.data["steps"] if step["fate"] in fates})


def _filtering(question: Question, is_new: Callable[[dict, list[dict]], bool]) -> dict[str, Any]:
    """Apply the log with another duplicate filter, which gets an entry and its client's executed entries."""
    executed: dict[int, dict[str, Any]] = {}
    for index, entry in enumerate(question.data["log"], 1):
        if is_new(entry, [old for old in executed.values() if old["client"] == entry["client"]]):
            executed[index] = entry
    return {"a": executed, "c": question.data["start"] + sum(e["amount"] for e in executed.values())}


KINDS = (
    Kind(
        "01",
        rpc_retries,
        "Retries and duplicate detection",
        minutes=5,
        points=3,
        also_for=("24",),
        misconceptions={
            "a reply table in memory survives a restart": lambda q: {"b": q.parts[2].answer},
            "a request without a reply was not executed": lambda q: {"c": _sum_of_requests(q, "answered")},
            "retries guarantee that a request is executed": lambda q: {
                "c": _sum_of_requests(q, "request lost", "reply lost", "answered")
            },
        },
        cases=(
            Case("a retry follows the restart, and one request never arrives", (1, 1, 1), hard=True),
            Case(
                "a retry follows the restart, and the only unanswered request never arrives",
                (1, 0, 1),
                hard=True,
            ),
            Case("a retry follows the restart, and every request arrives", (1, 1, 0)),
        ),
    ),
    Kind(
        "10",
        client_sessions,
        "Client sessions",
        minutes=4,
        points=3,
        also_for=("25", "26"),
        misconceptions={
            "only the latest command can be a duplicate": lambda q: _filtering(
                q, lambda entry, executed: entry not in executed[-1:]
            ),
            "a get is always executed": lambda q: _filtering(
                q, lambda entry, executed: entry["f"] == "get" or entry not in executed
            ),
        },
        cases=(
            Case("an old add and a get are both duplicated", (2, 0.5), hard=True),
            Case("one duplicate is an old add, and two are gets", (2, 1), hard=True),
            Case("an old add is duplicated after a newer command", (1.5, 0)),
        ),
    ),
)
