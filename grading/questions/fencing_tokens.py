"""A question on *fencing tokens*: numbers that grow with each holder of a lock.

Once a server has served a request with token 14, it rejects a delayed write with token 12.
"""

from typing import NamedTuple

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
)
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question

_READ = 0
"""Stands in for the written value in a request that only reads."""


class _FencingResult(NamedTuple):
    """The numbers of the rejected requests, the server's final value, and the worked answer."""

    rejected: list[str]
    value: int
    notes: list[str]


def fencing_tokens(draw: Draw) -> Draft | None:
    """Ask which delayed requests of successive lock holders a storage server rejects."""
    clients = draw.variant_order("ABCD")
    sequence = draw.variant_values(draw.sample(range(11, 40), 4), range(11, 40))
    tokens = dict(sorted(zip(clients, sequence, strict=True)))
    requests = _draw_requests(draw, clients)
    stamped_requests = [[tokens[client], written] for client, written in requests]
    rejected, value, notes = _serve(stamped_requests)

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
        data={"requests": stamped_requests},
    )


def _draw_requests(draw: Draw, clients: list[str]) -> list[tuple[str, int]]:
    """Draw seven (client, written value) pairs. Most are writes, each with a different value."""
    requests = []
    for value in draw.sample(draw.variant_order(range(1, 10)), 7):
        client = draw.pick(clients)
        is_write = draw.chance(0.7)
        requests.append((client, value if is_write else _READ))
    return requests


def _serve(
    requests: list[list[int]], *, reads_fence: bool = True, tokens_reusable: bool = True
) -> _FencingResult:
    """Handle each [token, written value] in order. The defaults are the correct rules."""
    lowest_valid = 0
    value = 0
    rejected = []
    notes = []
    for row, (token, written) in enumerate(requests, 1):
        if token < lowest_valid:
            rejected.append(str(row))
            notes.append(f"Request {row} carries token {token}, but the server has seen {lowest_valid}.")
            continue
        if written != _READ:
            value = written
        if written != _READ or reads_fence:
            lowest_valid = token if tokens_reusable else token + 1
    return _FencingResult(rejected, value, notes)


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _only_writes_fence(question: Question) -> AnswersByPart:
    result = _serve(question.data["requests"], reads_fence=False)
    return {"a": result.rejected, "b": result.value}


def _tokens_work_once(question: Question) -> AnswersByPart:
    result = _serve(question.data["requests"], tokens_reusable=False)
    return {"a": result.rejected, "b": result.value}


def _last_write_wins(question: Question) -> AnswersByPart:
    writes = [written for _, written in question.data["requests"] if written != _READ]
    return {"b": writes[-1]}


FENCING_TOKENS = Kind(
    lab="27",
    sample=fencing_tokens,
    title="Locks and fencing tokens",
    minutes=4,
    points=3,
    misconceptions={
        "only a write fences off earlier holders": _only_writes_fence,
        "a token can be used only once": _tokens_work_once,
        "the last write wins": _last_write_wins,
    },
    # A scenario belongs to a case only if each misconception would cost exactly these points.
    cases=(
        QuestionCase(
            "a read fences off an earlier holder",
            points_lost_by={_only_writes_fence: 2, _tokens_work_once: 2, _last_write_wins: 1},
            hard=True,
        ),
        QuestionCase(
            "a read fences off an earlier holder, and the last write served reuses a token",
            points_lost_by={_only_writes_fence: 2, _tokens_work_once: 3, _last_write_wins: 1},
            hard=True,
        ),
        QuestionCase(
            "writes fence off the earlier holders",
            points_lost_by={_only_writes_fence: 0, _tokens_work_once: 2, _last_write_wins: 1},
        ),
    ),
)
