"""Read a project's ``oral.toml``, which configures its oral checks.

The file has the settings of the search, and the bank of general questions::

    grading_events = 390_000    # sets the search's budget, in simulated events

    [clients]
    roles = ["StoreClient"]
    key = "x0"
    progress_ms = 8_000

    [[question]]
    milestone = "26.1"
    text = "How does your controller rebalance when a group joins?"
    answer = "..."
"""

import random
import tomllib
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from grading.content.course import CourseLab
from labkit.support.errors import CourseError
from labkit.support.interpreter.decoding import read_text

FILE = "oral.toml"
SHEET_QUESTIONS = 5
"""The number of questions on a sheet. The bank provides those that are not about a change."""
GRADINGS = 5
"""A student's budget is this many times the file's ``grading_events``."""


@dataclass(frozen=True, slots=True)
class BankQuestion:
    """A question about one milestone, with its model answer."""

    milestone: str
    text: str
    answer: str


@dataclass(frozen=True, slots=True)
class Clients:
    """The ``[clients]`` settings.

    When a changed program violates an invariant, the search continues the run to see if a client notices.
    A client whose class is named in `roles` appends to `key`, reads it back, and waits up to `progress_ms`
    for each result.
    """

    roles: Sequence[str] = ()
    key: str = ""
    progress_ms: int = 5_000


@dataclass(frozen=True, slots=True)
class Bank:
    """The contents of ``oral.toml``. `budget` is the number of events for each student."""

    questions: tuple[BankQuestion, ...]
    budget: int
    skipped_checks: tuple[str, ...]
    """The names of the public checks that the search does not use."""
    synonyms: Mapping[str, str]
    """Maps an invariant's name to that of the property it tests."""
    clients: Clients = field(default_factory=Clients)

    def draw(
        self, count: int, milestones: Collection[str], seed: str, earlier: Collection[BankQuestion] = ()
    ) -> list[BankQuestion]:
        """Choose questions. Prefer those about `milestones`, and spread them over different milestones.

        A question of an `earlier` attempt is repeated only if no other one is left.
        """
        remaining = list(self.questions)
        random.Random(seed).shuffle(remaining)
        chosen: list[BankQuestion] = []

        def drawbacks(question: BankQuestion) -> tuple[int, ...]:
            same_milestone = sum(other.milestone == question.milestone for other in chosen)
            return question in earlier, question.milestone not in milestones, same_milestone

        for _ in range(count):
            best = min(remaining, key=drawbacks)
            remaining.remove(best)
            chosen.append(best)
        return sorted(chosen, key=self.questions.index)


def read_bank(lab: CourseLab) -> Bank:
    """Read a project's bank. Raises CourseError if it is missing or invalid."""
    path = lab.own / FILE
    if not path.exists():
        raise CourseError(
            f"Lab {lab.id} has no oral checks. They need a project with a question bank, {path}."
        )
    try:
        return _parse_bank(tomllib.loads(read_text(path)), lab)
    except ValueError as error:
        raise CourseError(f"{path} is invalid: {error}") from None


def _parse_bank(raw: dict[str, Any], lab: CourseLab) -> Bank:
    events = raw.pop("grading_events", None)
    entries = raw.pop("question", [])
    skipped = raw.pop("skipped_checks", [])
    synonyms = raw.pop("synonyms", {})
    clients = _parse_clients(raw.pop("clients", {}))

    if raw:
        raise ValueError(f"it has the unknown key {next(iter(raw))!r}")
    if type(events) is not int or events < 1:
        raise ValueError("grading_events must be a positive whole number")
    if not isinstance(skipped, list) or not all(str(name) in lab.public for name in skipped):
        raise ValueError("skipped_checks must be a list of the function names of public checks")
    if not _is_table_of_strings(synonyms):
        raise ValueError("[synonyms] must map names of invariants to names of properties")
    if not isinstance(entries, list) or len(entries) < SHEET_QUESTIONS:
        raise ValueError(f"it needs at least {SHEET_QUESTIONS} [[question]] tables")

    questions = tuple(_parse_question(number, entry, lab) for number, entry in enumerate(entries, start=1))
    return Bank(questions, GRADINGS * events, tuple(skipped), synonyms, clients)


def _parse_clients(table: Any) -> Clients:
    match table:
        case {"roles": [*roles], "key": str(key), "progress_ms": int(limit), **rest} if (
            limit > 0 and not rest
        ):
            return Clients(tuple(map(str, roles)), key, limit)
        case {**entries} if not entries:
            return Clients()
    raise ValueError("[clients] must have exactly a list roles, a string key and a positive progress_ms")


def _is_table_of_strings(table: Any) -> bool:
    return isinstance(table, dict) and all(isinstance(value, str) for value in table.values())


def _parse_question(number: int, entry: Any, lab: CourseLab) -> BankQuestion:
    has_keys = isinstance(entry, dict) and entry.keys() == {"milestone", "text", "answer"}
    if not has_keys or not all(isinstance(value, str) and value.strip() for value in entry.values()):
        raise ValueError(f"question {number} must have exactly the strings milestone, text and answer")
    milestones = lab.points.keys()
    if entry["milestone"] not in milestones:
        raise ValueError(f"the milestone of question {number} must be one of {', '.join(milestones)}")
    return BankQuestion(**{key: " ".join(value.split()) for key, value in entry.items()})
