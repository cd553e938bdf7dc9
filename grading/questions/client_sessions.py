"""A question on client sessions, which let a replicated state machine skip duplicates in its log.

With the log "c1 adds 2, c2 adds 3, c1's add again", the third entry returns 2, although the counter is 5.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple, TypedDict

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
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question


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


def client_sessions(draw: Draw) -> Draft | None:
    """Ask how a state machine with client sessions applies a log that has duplicates."""
    log = _draw_log(draw)
    start = draw.pick(draw.variant_order(range(10)))
    machine = _CounterMachine(start)
    for index, entry in enumerate(log, 1):
        machine.apply(index, entry)
    if not machine.stale_duplicates or len(machine.sessions) < 2:
        return None
    return _draft(log, start, machine, asked=draw.pick(machine.stale_duplicates))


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


@dataclass
class _CounterMachine:
    """A counter with client sessions. It records how it handles each entry, for the worked answers."""

    value: int
    sessions: dict[str, _ClientSession] = field(default_factory=dict)
    executed: dict[int, _LoggedCommand] = field(default_factory=dict)
    """The entries that were not duplicates, by log index."""
    stale_duplicates: list[_StaleDuplicate] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def apply(self, index: int, entry: _LoggedCommand) -> None:
        client = entry["client"]
        session = self.sessions.get(client, _ClientSession())
        latest = session.number
        if entry["number"] > latest:
            self.value += entry["amount"]
            self.sessions[client] = _ClientSession(entry["number"], self.value, index)
            self.executed[index] = entry
            self.notes.append(
                f"Entry {index} is new for {client}, so it is executed and returns {self.value}."
            )
        else:
            self.notes.append(f"Entry {index} is skipped: {client}'s session is already at number {latest}.")
            if entry["number"] == latest and session.result != self.value:
                self.stale_duplicates.append(_StaleDuplicate(index, session, self.value))


def _draft(log: list[_LoggedCommand], start: int, machine: _CounterMachine, asked: _StaleDuplicate) -> Draft:
    executed = [str(index) for index in machine.executed]
    added = [entry["amount"] for entry in machine.executed.values() if entry["f"] == "add"]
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
            subset("Which entries are executed?", numbers(8), executed, machine.notes, points=1),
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
                answer=machine.value,
                steps=[f"Only the executed adds count: {addition([start, *added])}."],
            ),
        ],
        data={"start": start, "log": log, "asked_index": asked.log_index},
    )


def _log_row(entry: _LoggedCommand) -> list[object]:
    command = f"add {entry['amount']}" if entry["f"] == "add" else "get"
    return [entry["client"], entry["number"], command]


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_filter(
    question: Question, is_new: Callable[[_LoggedCommand, list[_LoggedCommand]], bool]
) -> AnswersByPart:
    """Apply the log with another duplicate filter, which gets an entry and its client's executed entries."""
    executed: dict[int, _LoggedCommand] = {}
    for index, entry in enumerate(question.data["log"], 1):
        if is_new(entry, [old for old in executed.values() if old["client"] == entry["client"]]):
            executed[index] = entry
    return {"a": executed, "c": question.data["start"] + sum(entry["amount"] for entry in executed.values())}


def _only_latest_is_duplicate(question: Question) -> AnswersByPart:
    return _answers_with_filter(question, lambda entry, executed: entry not in executed[-1:])


def _gets_always_run(question: Question) -> AnswersByPart:
    return _answers_with_filter(
        question, lambda entry, executed: entry["f"] == "get" or entry not in executed
    )


CLIENT_SESSIONS = Kind(
    lab="10",
    sample=client_sessions,
    title="Client sessions",
    minutes=4,
    points=3,
    also_for=("25", "26"),
    misconceptions={
        "only the latest command can be a duplicate": _only_latest_is_duplicate,
        "a get is always executed": _gets_always_run,
    },
    cases=(
        QuestionCase(
            "an old add and a get are both duplicated",
            points_lost_by={_only_latest_is_duplicate: 2, _gets_always_run: 0.5},
            hard=True,
        ),
        QuestionCase(
            "one duplicate is an old add, and two are gets",
            points_lost_by={_only_latest_is_duplicate: 2, _gets_always_run: 1},
            hard=True,
        ),
        QuestionCase(
            "an old add is duplicated after a newer command",
            points_lost_by={_only_latest_is_duplicate: 1.5, _gets_always_run: 0},
        ),
    ),
)
