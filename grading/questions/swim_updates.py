"""A question on the membership updates of SWIM (Das, Gupta and Motivala, 2002).

"n2 is suspect in incarnation 3" overrides "n2 is alive in incarnation 3", but not "alive in incarnation 4".
"""

from collections.abc import Callable
from typing import NamedTuple

from grading.questions.drafting import Draft, Draw, RuleParagraph, choice, integer, numbered, subset
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question

STATUSES = ["alive", "suspect", "dead"]
"""A member's possible statuses, from best to worst."""


class _SwimEntry(NamedTuple):
    """A claim about a member. It overrides any entry that compares as smaller."""

    incarnation: int
    """A counter that the member increments to refute a claim that it is suspect or dead."""
    severity: int = 0
    """An index into `STATUSES`."""

    @property
    def status(self) -> str:
        return STATUSES[self.severity]


class _SwimTable:
    """The membership table of n1. It records how it handles each numbered update, for the worked answers."""

    def __init__(self, incarnations: dict[str, int]) -> None:
        self.entries = {member: _SwimEntry(incarnation) for member, incarnation in incarnations.items()}
        self.overriding_rows: list[str] = []
        self.notes_on_others: list[str] = []
        self.notes_on_self: list[str] = []

    @property
    def incarnation(self) -> int:
        return self.entries["n1"].incarnation

    def hear_about_self(self, row: int, update: _SwimEntry) -> None:
        if update.status == "alive":
            outcome = "is ignored, because it says alive"
        elif update.incarnation < self.incarnation:
            outcome = "is ignored, because it is about an old incarnation"
        else:
            self.entries["n1"] = _SwimEntry(self.incarnation + 1)
            outcome = f"is refuted with incarnation {self.incarnation}"
        self.notes_on_self.append(f"Update {row} {outcome}.")

    def hear_about_other(self, row: int, member: str, update: _SwimEntry) -> None:
        entry = self.entries[member]
        if update > entry:
            self.entries[member] = update
            self.overriding_rows.append(str(row))
            outcome = "overrides"
        else:
            outcome = "does not override"
        self.notes_on_others.append(
            f"Update {row} ({update.status}, {update.incarnation}) {outcome} "
            f"the entry for {member} ({entry.status}, {entry.incarnation})."
        )


def swim_updates(draw: Draw) -> Draft | None:
    """Ask how member n1 handles nine updates about itself and two other members."""
    start = {
        member: draw.pick(draw.variant_order(range(1, 5))) + draw.variant_offset(4)
        for member in ("n1", "n2", "n3")
    }
    table = _SwimTable(start)
    updates = _draw_updates(draw, start, table)

    has_duplicates = len(set(map(tuple, updates))) < len(updates)
    if has_duplicates or not 2 <= len(table.overriding_rows) <= 4:
        return None
    refutations = table.incarnation - start["n1"]
    wanted_status, wanted_refutations = draw.targets(STATUSES, [0, 1, 2])
    if table.entries["n2"].status != wanted_status or refutations != wanted_refutations:
        return None
    return _draft(start, updates, table)


def _draw_updates(draw: Draw, start: dict[str, int], table: _SwimTable) -> list[list[object]]:
    """Draw the rows [member, status, incarnation], and apply each to `table`."""
    updates: list[list[object]] = []
    for row, member in enumerate(draw.shuffled(["n1"] * 3 + ["n2"] * 4 + ["n3"] * 2), 1):
        severity = draw.between(0, len(STATUSES) - 1)
        if member == "n1":
            # Only n1 increments its incarnation number, so no update about n1 can carry a higher number.
            update = _SwimEntry(table.incarnation - draw.pick([0, 0, 1]), severity)
            table.hear_about_self(row, update)
        else:
            update = _SwimEntry(start[member] + draw.between(0, 2), severity)
            table.hear_about_other(row, member, update)
        updates.append([member, update.status, update.incarnation])
    return updates


def _draft(start: dict[str, int], updates: list[list[object]], table: _SwimTable) -> Draft:
    n2_entry = table.entries["n2"]
    about_others = [str(row) for row, (member, _, _) in enumerate(updates, 1) if member != "n1"]
    return Draft(
        body=[
            f"Member n1 of a SWIM group is in incarnation {start['n1']}. Its table says that n2 is alive in "
            f"incarnation {start['n2']}, and that n3 is alive in incarnation {start['n3']}. It receives "
            "these updates in order, and none of its timers fires.",
            numbered(["update", "about", "status", "incarnation"], updates),
            "As in the lab, an update with a higher incarnation overrides even the status dead, and one "
            "with a lower incarnation is always ignored. A member increments its own incarnation by 1, and "
            "only when it must.",
            RuleParagraph(
                "An update about another member overrides the table's entry if it has a higher incarnation, "
                "or the same incarnation and a worse status. Dead is worse than suspect, which is worse than "
                "alive. If an update says that n1 itself is suspect or dead in its current incarnation, n1 "
                "refutes it by incrementing its incarnation. It ignores all other updates about itself."
            ),
        ],
        parts=[
            subset(
                "Which updates override an entry for n2 or n3?",
                about_others,
                table.overriding_rows,
                table.notes_on_others,
            ),
            choice(
                "What is the final status of n2 in the table?",
                options=STATUSES,
                answer=n2_entry.status,
                steps=[
                    f"The highest incarnation of n2 is {n2_entry.incarnation}, and its worst status there is "
                    f"{n2_entry.status}."
                ],
            ),
            integer(
                "What is the final incarnation of n1?",
                answer=table.incarnation,
                steps=[*table.notes_on_self, f"So n1 ends in incarnation {table.incarnation}."],
            ),
        ],
        data={"incarnations": start, "updates": updates},
    )


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_override_rule(
    question: Question, overrides: Callable[[_SwimEntry, _SwimEntry], bool]
) -> AnswersByPart:
    """Apply SWIM updates with another rule, which compares a new and an old entry."""
    entries = {member: _SwimEntry(number) for member, number in question.data["incarnations"].items()}
    accepted = []
    for row, (member, status, number) in enumerate(question.data["updates"], 1):
        update = _SwimEntry(number, STATUSES.index(status))
        if member != "n1" and overrides(update, entries[member]):
            entries[member] = update
            accepted.append(row)
    return {"a": accepted, "b": entries["n2"].status}


def _refuting_everything(question: Question) -> AnswersByPart:
    suspicions = sum(member == "n1" and status != "alive" for member, status, _ in question.data["updates"])
    return {"c": question.data["incarnations"]["n1"] + suspicions}


def _latest_wins(question: Question) -> AnswersByPart:
    return _answers_with_override_rule(question, lambda new, old: new != old)


def _status_is_ignored(question: Question) -> AnswersByPart:
    return _answers_with_override_rule(question, lambda new, old: new.incarnation > old.incarnation)


def _dead_is_final(question: Question) -> AnswersByPart:
    return _answers_with_override_rule(question, lambda new, old: new > old and old.status != "dead")


SWIM_UPDATES = Kind(
    lab="03",
    sample=swim_updates,
    title="SWIM membership updates",
    minutes=5,
    points=4,
    weight=1,
    misconceptions={
        "the latest update wins": _latest_wins,
        "only a higher incarnation overrides": _status_is_ignored,
        "dead is final": _dead_is_final,
        "a member refutes even an outdated suspicion": _refuting_everything,
    },
    cases=(
        QuestionCase(
            "a dead member returns, and a suspicion is outdated",
            points_lost_by={
                _latest_wins: 2,
                _status_is_ignored: 1,
                _dead_is_final: 2,
                _refuting_everything: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "a dead member returns, and an outdated update arrives last",
            points_lost_by={
                _latest_wins: 3,
                _status_is_ignored: 1,
                _dead_is_final: 2,
                _refuting_everything: 1,
            },
            hard=True,
        ),
        QuestionCase(
            "an outdated update arrives last",
            points_lost_by={
                _latest_wins: 3,
                _status_is_ignored: 1,
                _dead_is_final: 0,
                _refuting_everything: 1,
            },
        ),
    ),
)
