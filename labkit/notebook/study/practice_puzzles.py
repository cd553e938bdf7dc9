"""Practice for "find the failing schedule" questions, in a widget or a terminal.

A *puzzle* is one such question. The kit executes the student's steps, so any schedule that violates a
property solves it. A lab's puzzles are precomputed, and stored in its ``practice_schedules.json``.
"""

from __future__ import annotations

import base64
import hashlib
import json
import zlib
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from html import escape
from typing import Any, Self

from labkit.notebook.course.lab import CourseError, Lab, is_strict
from labkit.notebook.study.practice_display import WRAPPED, block_text
from labkit.notebook.study.practice_history import QuestionSequence
from labkit.notebook.study.practice_model import RESTART, Model
from labkit.notebook.study.practice_schedule import Schedule
from labkit.notebook.study.question_format import Block, Table
from labkit.state.text import text

PUZZLE_FILE = "practice_schedules.json"
FOR_PROJECTS = "For project 24, practise labs 01 and 04; for project 25, lab 09; for project 26, lab 12."
TASK = "Build a schedule that violates a property, or decide that the changed protocol is still safe."

Call = tuple[Any, ...]
"""The name of a method of `SchedulePractice`, followed by its arguments."""


@dataclass(frozen=True)
class Puzzle:
    """A changed protocol. `solution` has the moves of a shortest violation, and is empty if it is safe."""

    title: str
    model: Model
    explanation: str
    solution: list[list[Any]]

    @property
    def fingerprint(self) -> str:
        return hashlib.sha256(self.model.code.encode()).hexdigest()[:16]


def puzzle_text(puzzles: Iterable[Puzzle]) -> str:
    """Serialize puzzles for a lab's file. Compression prevents accidental spoilers."""
    packed = zlib.compress(json.dumps(list(map(asdict, puzzles))).encode(), 9)
    return json.dumps({"puzzles": base64.b64encode(packed).decode()}, indent=1) + "\n"


def has_puzzles(lab: Lab) -> bool:
    return (lab.folder / PUZZLE_FILE).is_file()


def read_puzzles(lab: Lab) -> list[Puzzle]:
    """Read a lab's puzzles. Raise CourseError if there are none, or if their file is damaged."""
    path = lab.folder / PUZZLE_FILE
    if not has_puzzles(lab):
        raise CourseError(
            f"lab {lab.id} has no schedule questions. Labs 01, 04, 05, 08, 09, 12 and 27 have them, in "
            f"{PUZZLE_FILE}; if that file is missing, run labkit lab to update the course. {FOR_PROJECTS}"
        )
    try:
        stored = json.loads(zlib.decompress(base64.b64decode(json.loads(path.read_bytes())["puzzles"])))
        return [Puzzle(**puzzle | {"model": Model(**puzzle["model"])}) for puzzle in stored]
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from None
    except (ValueError, KeyError, TypeError, zlib.error):
        raise CourseError(f"{path} is damaged. Replace it with a fresh copy from the course.") from None


class SchedulePractice(QuestionSequence):
    """The current puzzle and the student's schedule. The methods for students can be chained."""

    def __init__(self, lab: Lab) -> None:
        self.questions = read_puzzles(lab)
        super().__init__(lab, [puzzle.fingerprint for puzzle in self.questions])
        self._serial = 0
        self.reset()

    @property
    def question(self) -> Puzzle:
        return self.questions[self.number - 1]

    def show(self, number: int, notice: str = "") -> None:
        super().show(number, notice)
        self.reset()

    # -- for students ---------------------------------------------------------------------------

    def fire(self, node: str, event: str) -> Self:
        """Let `node` run the handler of an event that needs no message, such as "timeout"."""
        return self._take("fire", node, event)

    def deliver(self, message: int) -> Self:
        """Deliver the message with this number. A second delivery is a duplicate."""
        return self._take("deliver", message)

    def drop(self, message: int) -> Self:
        """Lose the message with this number."""
        return self._take("drop", message)

    def crash(self, node: str) -> Self:
        """Crash `node` and restart it."""
        return self.fire(node, RESTART)

    def undo(self) -> Self:
        """Take back the latest step."""
        self.schedule.undo()
        self.feedback = ""
        return self

    def reset(self) -> Self:
        """Take back all steps."""
        self.schedule, self.feedback = Schedule(self.question.model), ""
        return self

    def safe(self) -> Self:
        """Answer that no schedule violates a property."""
        if self.question.solution:
            self.feedback = "✗ Some schedule violates a property. Keep looking, or see the solution."
        else:
            self._conclude("✓ Correct: the change is harmless. Compare your argument with this one.")
        return self

    def solution(self) -> Self:
        """Show a shortest failing schedule in place of yours, or else the reason why none exists."""
        if not self.question.solution:
            self._conclude("The change is harmless.")
            return self
        self.reset()
        for move in self.question.solution:
            self.schedule.take(*move)
        self._conclude(f"This is a shortest schedule that violates {self._violated()}.")
        return self

    def next(self) -> Self:
        """Go to another question."""
        self.show_next()
        return self

    def _take(self, *move: Any) -> Self:
        if self.schedule.violated:
            raise ValueError("the schedule has already violated a property; undo a step to try another")
        try:
            self.schedule.take(*move)
        except ValueError as error:
            raise ValueError(f"{error}. {self._calls()}") from None
        self.feedback = ""
        if self.schedule.violated:
            steps = f"The shortest violation takes {len(self.question.solution)} steps."
            self._conclude(f"✓ Correct: your schedule violates {self._violated()}. {steps}")
        return self

    def _violated(self) -> str:
        return " and ".join(f"“{name}”" for name in self.schedule.violated)

    def _conclude(self, verdict: str) -> None:
        self.feedback = f"{verdict}\n{self.question.explanation}"
        self._record(answered=True)

    # -- display --------------------------------------------------------------------------------

    def _heading(self) -> str:
        return f"Lab {self.lab.id}, schedule {self.number} of {len(self.questions)}: {self.question.title}"

    def _progress(self) -> list[Block]:
        """Return the steps so far, and the nodes' current variables."""
        variables = tuple(
            (id, "; ".join(f"{name} = {text(value)}" for name, value in state.items()))
            for id, state in self.schedule.states.items()
        )
        return [*self.schedule.lines(), Table(("Node", "Current variables"), variables)]

    def _rows(self) -> dict[str, list[tuple[str, Call]]]:
        """Return each button's text and call, grouped by the node or message that it acts on."""
        rows: dict[str, list[tuple[str, Call]]] = {}
        for move, subject in () if self.schedule.violated else self.schedule.options().items():
            if move[0] != "fire":
                button = move[0].capitalize() + " again" * (move in self.schedule.moves), move
            else:
                button = ("Crash and restart", ("crash", subject)) if move[2] == RESTART else (move[2], move)
            rows.setdefault(subject, []).append(button)
        rows[""] = [("Undo", ("undo",)), ("Start over", ("reset",))] if self.schedule.moves else []
        rows[""] += [] if self.schedule.violated else [("It is safe", ("safe",))]
        rows[""] += [("Show the solution", ("solution",)), ("Next question", ("next",))]
        return rows

    def look(self) -> dict[str, Any]:
        """The state for js/practice.js. It omits the solution until the student has answered or asked."""
        self._serial += 1
        return {
            "number": self.number,
            "serial": self._serial,
            "heading": self._heading(),
            "notice": self.notice,
            "body": _html([*self.question.model.statement(), TASK]),
            "progress": _html(self._progress()),
            "rows": list(self._rows().items()),
            "summary": self.feedback,
        }

    def apply(self, command: Mapping[str, Any]) -> None:
        """Handle a click in the widget. A click on a button that is no longer current is ignored."""
        method, *arguments = call = tuple(command["call"])
        offered = [offer for buttons in self._rows().values() for _, offer in buttons]
        if command["serial"] == self._serial and call in offered:
            getattr(self, method)(*arguments)

    def _calls(self) -> str:
        """List the possible calls for a student without widgets."""
        lines = [f'With q = practice("{self.lab.id}", {self.number}, schedules=True), you can now call:']
        for subject, buttons in self._rows().items():
            calls = (f"q.{method}({', '.join(map(repr, given))})" for _, (method, *given) in buttons)
            lines.append(f"  {'  '.join(calls):<28} {subject * subject.startswith('#')}".rstrip())
        return "\n".join(lines)

    def __repr__(self) -> str:
        model = self.question.model
        statement: list[Block] = [*model.statement(), TASK]
        if self.schedule.moves or self.feedback:
            statement = [model.listing(), model.property_table()]
        progress = "\n".join(map(block_text, self._progress()))
        parts = [self.notice, self._heading(), *map(block_text, statement), progress, self.feedback]
        return "\n\n".join(filter(None, [*parts, self._calls()]))

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        style = f"{WRAPPED}; font-size: 90%"
        page = f'<pre class="tex2jax_ignore mathjax_ignore" style="{style}">{escape(repr(self))}</pre>'
        static = {"text/plain": repr(self), "text/html": page}
        if is_strict():
            return static
        from labkit.figures.widgets import practice_view  # imported late: only a notebook needs widgets

        return practice_view(self, static)


def _html(blocks: Iterable[Block]) -> str:
    return "".join(f"<p>{escape(block)}</p>" if isinstance(block, str) else block.html() for block in blocks)
