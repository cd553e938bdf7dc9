"""A question on retries and duplicate detection in remote procedure calls.

If the reply to "add 5" is lost and the client retries, a server without a reply table adds 10.
"""

from enum import Enum, auto
from typing import Any

from grading.questions.drafting import Draft, Draw, RuleParagraph, addition, integer, numbered
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Block, Part, Question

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


class _ReplyTable(Enum):
    """How a server remembers the requests that it has executed."""

    ABSENT = auto()
    VOLATILE = auto()
    DURABLE = auto()


def rpc_retries(draw: Draw) -> Draft | None:
    """Ask for a counter's value after retries and a restart, with and without duplicate detection."""
    restart_should_matter, wanted_arrivals = draw.targets([False, True, True], [2, 3])
    steps = _draw_attempts(draw)
    arrived = {step["number"] for step in steps if step["fate"] != "request lost"}
    if len(steps) != 7 or len(arrived) != wanted_arrivals:
        return None
    steps.insert(draw.between(1, 6), {"number": None, "amount": None, "fate": "restart"})

    absent = _counter_part("The server has no duplicate detection.", steps, _ReplyTable.ABSENT)
    volatile = _counter_part("The server keeps its reply table only in memory.", steps, _ReplyTable.VOLATILE)
    durable = _counter_part(
        "The server saves its reply table atomically with the counter.", steps, _ReplyTable.DURABLE
    )
    restart_matters = volatile.answer != durable.answer
    if absent.answer == volatile.answer or restart_matters != restart_should_matter:
        return None
    return Draft(_body(steps), [absent, volatile, durable], data={"steps": steps})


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


def _counter_part(prompt: str, steps: list[_RpcStep], reply_table: _ReplyTable) -> Part:
    """Ask for the final counter of one server, and work it out."""
    latest = 0
    amounts = []
    notes = []
    for row, step in enumerate(steps, 1):
        if step["fate"] == "restart" and reply_table is _ReplyTable.VOLATILE:
            latest = 0
            notes.append(f"Step {row} erases the reply table.")
        elif step["fate"] in ("reply lost", "answered"):
            if reply_table is _ReplyTable.ABSENT or step["number"] > latest:
                latest = step["number"]
                amounts.append(step["amount"])
                notes.append(f"Step {row} executes request {latest}.")
            else:
                notes.append(f"Step {row} is recognized as a duplicate.")
    return integer(prompt, sum(amounts), [" ".join(notes), f"The counter is {addition(amounts)}."])


def _body(steps: list[_RpcStep]) -> list[Block]:
    rows = []
    for step in steps:
        request = f"request {step['number']}: add {step['amount']}" if step["number"] else "nothing"
        rows.append((request, FATES[step["fate"]]))
    return [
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
    ]


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _reply_table_is_always_durable(question: Question) -> AnswersByPart:
    durable_table_part = question.parts[2]
    return {"b": durable_table_part.answer}


def _sum_of_requests(question: Question, *fates: str) -> int:
    """Return the counter if each request with one of these outcomes is executed once."""
    # Each request has a different amount, so the set drops exactly the retries.
    return sum({step["amount"] for step in question.data["steps"] if step["fate"] in fates})


def _only_answered_requests_run(question: Question) -> AnswersByPart:
    return {"c": _sum_of_requests(question, "answered")}


def _every_request_runs(question: Question) -> AnswersByPart:
    return {"c": _sum_of_requests(question, "request lost", "reply lost", "answered")}


RPC_RETRIES = Kind(
    lab="01",
    sample=rpc_retries,
    title="Retries and duplicate detection",
    minutes=5,
    points=3,
    also_for=("24",),
    misconceptions={
        "a reply table in memory survives a restart": _reply_table_is_always_durable,
        "a request without a reply was not executed": _only_answered_requests_run,
        "retries guarantee that a request is executed": _every_request_runs,
    },
    # An exam picks one case. A question belongs to it if each misconception loses exactly these points.
    cases=(
        QuestionCase(
            "a retry follows the restart, and one request never arrives",
            points_lost_by={
                _reply_table_is_always_durable: 1,
                _only_answered_requests_run: 1,
                _every_request_runs: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "a retry follows the restart, and the only unanswered request never arrives",
            points_lost_by={
                _reply_table_is_always_durable: 1,
                _only_answered_requests_run: 0,
                _every_request_runs: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "a retry follows the restart, and every request arrives",
            points_lost_by={
                _reply_table_is_always_durable: 1,
                _only_answered_requests_run: 1,
                _every_request_runs: 0,
            },
        ),
    ),
)
