"""Questions for labs 01 and 10: retries, duplicate detection and client sessions.

For exams and practice, ``catalog.py`` calls the generators `rpc_retries` and `client_sessions`. Each draws a
random scenario, and returns a question with parts (a), (b), ... and their worked answers. If the scenario
would make a poor question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam
may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypedDict

from grading.questions.drafting import (
    Draft,
    Draw,
    RuleParagraph,
    addition,
    integer,
    numbered,
    numbers,
    subset,
)
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Question

FATES = {
    "request lost": "The request is lost.",
    "reply lost": "The request arrives, and the reply is lost.",
    "answered": "The request arrives, and so does the reply.",
    "restart": "The server crashes and restarts.",
}
_MAX_ATTEMPTS = 3

_RpcStep = dict[str, Any]
"""An attempt: its request's sequence "number", its "amount", and its "fate", which is a key of `FATES`.

A restart is also a step, whose number and amount are None.
"""


def _final_counter(steps: list[_RpcStep], reply_table: str) -> tuple[int, list[str]]:
    """Return the server's final counter and the worked answer.

    `reply_table` says how the server remembers executed requests: "absent", "volatile" or "durable".
    """
    latest = 0
    amounts = []
    notes = []
    for row, step in enumerate(steps, 1):
        if step["fate"] == "restart" and reply_table == "volatile":
            latest = 0
            notes.append(f"Step {row} erases the reply table.")
        elif step["fate"] in ("reply lost", "answered"):
            if reply_table == "absent" or step["number"] > latest:
                latest = step["number"]
                amounts.append(step["amount"])
                notes.append(f"Step {row} executes request {latest}.")
            else:
                notes.append(f"Step {row} is recognized as a duplicate.")
    return sum(amounts), [" ".join(notes), f"The counter is {addition(amounts)}."]


def _draw_attempts(draw: Draw) -> list[_RpcStep]:
    """Send three requests, and retry each until it is answered or the client gives up."""
    steps: list[_RpcStep] = []
    for number, amount in enumerate(draw.sample(draw.variant_order(range(2, 10)), 3), 1):
        for _ in range(_MAX_ATTEMPTS):
            fate = draw.pick(["request lost", "reply lost", "reply lost", "answered"])
            steps.append({"number": number, "amount": amount, "fate": fate})
            if fate == "answered":
                break
    return steps


def rpc_retries(draw: Draw) -> Draft | None:
    """Ask for a counter's value after retries and a restart, with and without duplicate detection."""
    steps = _draw_attempts(draw)
    arrived = {step["number"] for step in steps if step["fate"] != "request lost"}
    # Dividing by 3 makes this choice independent of `restart_should_matter` below.
    wanted_arrivals = 2 + (draw.answer_selector // 3) % 2
    if len(steps) != 7 or len(arrived) != wanted_arrivals:
        return None
    steps.insert(draw.between(1, 6), {"number": None, "amount": None, "fate": "restart"})

    absent_counter, absent_notes = _final_counter(steps, reply_table="absent")
    volatile_counter, volatile_notes = _final_counter(steps, reply_table="volatile")
    durable_counter, durable_notes = _final_counter(steps, reply_table="durable")
    restart_matters = volatile_counter != durable_counter
    restart_should_matter = draw.answer_selector % 3 != 0
    if absent_counter == volatile_counter or restart_matters != restart_should_matter:
        return None

    rows = []
    for step in steps:
        request = f"request {step['number']}: add {step['amount']}" if step["number"] else "nothing"
        rows.append((request, FATES[step["fate"]]))
    return Draft(
        body=[
            "A server keeps a counter, initially 0, on stable storage. One client sends it three requests, "
            "one at a time. After a timeout the client resends the request with the same sequence number, "
            "and it gives up after three attempts. Each step finishes before the next one starts.",
            numbered(["step", "the client sends", "outcome"], rows),
            "A server can detect duplicates with a reply table. Give the final value of the counter for each "
            "of the three servers below.",
            RuleParagraph(
                "The reply table holds the sequence number and the reply of the client's latest request. "
                "The server executes a request only if the table is empty or the request has a higher number."
            ),
        ],
        parts=[
            integer("The server has no duplicate detection.", absent_counter, absent_notes),
            integer("The server keeps its reply table only in memory.", volatile_counter, volatile_notes),
            integer(
                "The server saves its reply table atomically with the counter.",
                durable_counter,
                durable_notes,
            ),
        ],
        data={"steps": steps},
    )


class _LoggedCommand(TypedDict):
    """A log entry. `number` is its sequence number, and `f` is "add" or "get". A get has the amount 0."""

    client: str
    number: int
    f: str
    amount: int


class _ClientSession(NamedTuple):
    """A client's latest executed command."""

    number: int = 0
    result: int = 0
    log_index: int = 0


class _StaleDuplicate(NamedTuple):
    """A duplicate entry that returns its session's saved result, although the counter has changed."""

    log_index: int
    session: _ClientSession
    counter: int


def _draw_log(draw: Draw) -> list[_LoggedCommand]:
    """Draw eight entries, three of which duplicate earlier ones."""
    log: list[_LoggedCommand] = []
    for is_duplicate in [False, False, *draw.shuffled([True] * 3 + [False] * 3)]:
        if is_duplicate:
            log.append(draw.pick(log))
            continue
        client = draw.pick(draw.variant_order(["c1", "c2"]))
        function = draw.pick(["add", "add", "add", "get"])
        number = 1 + max((entry["number"] for entry in log if entry["client"] == client), default=0)
        amount = draw.pick(draw.variant_order(range(2, 10)))
        if function == "get":
            amount = 0
        log.append(_LoggedCommand(client=client, number=number, f=function, amount=amount))
    return log


def _log_row(entry: _LoggedCommand) -> list[object]:
    command = f"add {entry['amount']}" if entry["f"] == "add" else "get"
    return [entry["client"], entry["number"], command]


def client_sessions(draw: Draw) -> Draft | None:
    """Ask how a state machine with client sessions applies a log that has duplicates."""
    log = _draw_log(draw)
    start = draw.pick(draw.variant_order(range(10)))

    value = start
    sessions: dict[str, _ClientSession] = {}
    executed = []
    added = []
    stale_duplicates = []
    notes = []
    for index, entry in enumerate(log, 1):
        client = entry["client"]
        session = sessions.get(client, _ClientSession())
        latest = session.number
        if entry["number"] > latest:
            if entry["f"] == "add":
                value += entry["amount"]
                added.append(entry["amount"])
            sessions[client] = _ClientSession(entry["number"], value, index)
            executed.append(str(index))
            notes.append(f"Entry {index} is new for {client}, so it is executed and returns {value}.")
        else:
            notes.append(f"Entry {index} is skipped: {client}'s session is already at number {latest}.")
            if entry["number"] == latest and session.result != value:
                stale_duplicates.append(_StaleDuplicate(index, session, value))
    if not stale_duplicates or len(sessions) < 2:
        return None

    asked = draw.pick(stale_duplicates)
    rows = [_log_row(entry) for entry in log]
    return Draft(
        body=[
            f"A store replicates one counter, initially {start}, with Raft. An add returns the new value, "
            "and a get returns the current value. Retries and delayed messages have put some commands into "
            "the log more than once. All of these entries are committed, and are applied in order.",
            numbered(["index", "client", "sequence number", "command"], rows),
            "The state machine uses client sessions to detect duplicates, both of adds and of gets.",
            RuleParagraph(
                "A session holds the client's highest executed sequence number and that command's result. "
                "Only commands with a higher number are executed. A duplicate of the latest command returns "
                "the saved result, and an older command returns nothing."
            ),
        ],
        parts=[
            subset("Which entries are executed?", numbers(8), executed, notes, points=1),
            integer(
                f"Which result does applying entry {asked.log_index} return?",
                answer=asked.session.result,
                steps=[
                    f"Entry {asked.log_index} duplicates entry {asked.session.log_index}, "
                    "its client's latest command at that point.",
                    f"It returns the saved result, {asked.session.result}, "
                    f"although the counter is {asked.counter} by then.",
                ],
            ),
            integer(
                "What is the counter after entry 8?",
                answer=value,
                steps=[f"Only the executed adds count: {addition([start, *added])}."],
            ),
        ],
        data={"start": start, "log": log, "asked_index": asked.log_index},
    )


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _reply_table_is_always_durable(question: Question) -> dict[str, Any]:
    durable_table_part = question.parts[2]
    return {"b": durable_table_part.answer}


def _sum_of_requests(question: Question, *fates: str) -> int:
    """Return the counter if each request with one of these outcomes is executed once."""
    # Each request has a different amount, so the set drops exactly the retries.
    return sum({step["amount"] for step in question.data["steps"] if step["fate"] in fates})


def _answers_with_filter(
    question: Question, is_new: Callable[[_LoggedCommand, list[_LoggedCommand]], bool]
) -> dict[str, Any]:
    """Apply the log with another duplicate filter, which gets an entry and its client's executed entries."""
    executed: dict[int, _LoggedCommand] = {}
    for index, entry in enumerate(question.data["log"], 1):
        if is_new(entry, [old for old in executed.values() if old["client"] == entry["client"]]):
            executed[index] = entry
    return {"a": executed, "c": question.data["start"] + sum(entry["amount"] for entry in executed.values())}


# The catalog's entries. A case's `losses` are the points that each misconception, in order, must cost.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="01",
        sample=rpc_retries,
        title="Retries and duplicate detection",
        minutes=5,
        points=3,
        also_for=("24",),
        misconceptions={
            "a reply table in memory survives a restart": _reply_table_is_always_durable,
            "a request without a reply was not executed": lambda q: {"c": _sum_of_requests(q, "answered")},
            "retries guarantee that a request is executed": lambda q: {
                "c": _sum_of_requests(q, "request lost", "reply lost", "answered")
            },
        },
        cases=(
            QuestionCase(
                "a retry follows the restart, and one request never arrives", losses=(1, 1, 1), hard=True
            ),
            QuestionCase(
                "a retry follows the restart, and the only unanswered request never arrives",
                losses=(1, 0, 1),
                hard=True,
            ),
            QuestionCase("a retry follows the restart, and every request arrives", losses=(1, 1, 0)),
        ),
    ),
    Kind(
        lab="10",
        sample=client_sessions,
        title="Client sessions",
        minutes=4,
        points=3,
        also_for=("25", "26"),
        misconceptions={
            "only the latest command can be a duplicate": lambda q: _answers_with_filter(
                q, lambda entry, executed: entry not in executed[-1:]
            ),
            "a get is always executed": lambda q: _answers_with_filter(
                q, lambda entry, executed: entry["f"] == "get" or entry not in executed
            ),
        },
        cases=(
            QuestionCase("an old add and a get are both duplicated", losses=(2, 0.5), hard=True),
            QuestionCase("one duplicate is an old add, and two are gets", losses=(2, 1), hard=True),
            QuestionCase("an old add is duplicated after a newer command", losses=(1.5, 0)),
        ),
    ),
)
