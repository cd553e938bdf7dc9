"""The steps of a CRDT question: three replicas update their own copies, and merge each other's."""

from collections.abc import Iterable
from typing import NamedTuple

from grading.questions.drafting import numbered
from labkit.course.study.question_format import Table

REPLICAS = ["A", "B", "C"]


class CrdtStep(NamedTuple):
    """An update such as ("A", "add", "milk"), or a merge such as ("B", "merge", "A")."""

    replica: str
    action: str
    argument: int | str
    """An amount, an element, or the replica whose state is merged."""

    def describe(self) -> str:
        verbs = {
            "add": "adds",
            "remove": "removes",
            "increment": "increments by",
            "decrement": "decrements by",
        }
        if self.action == "merge":
            return f"{self.replica} merges the current state of {self.argument} into its own."
        return f"{self.replica} {verbs[self.action]} {self.argument}."


def steps_table(steps: Iterable[CrdtStep]) -> Table:
    """Return the numbered table that a question prints."""
    return numbered(["step", "event"], ([step.describe()] for step in steps))
