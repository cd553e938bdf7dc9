"""Practice for "find the failing schedule" questions, or puzzles, in a widget or a terminal.

With the puzzle's own names for nodes and events, a session looks like this::

    q = practice("09", schedules=True)  # a SchedulePractice
    q.fire("S1", "timeout").deliver(1)  # two steps, or *moves*
    q.safe()                            # or answer that the change is harmless

The steps are executed, so any schedule that violates a property solves the puzzle. A lab's puzzles are
precomputed, and stored in its ``practice_schedules.json``.
"""

import hashlib
import json
import zlib
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from html import escape
from typing import Any, Self

from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict
from labkit.course.study.practice_display import WRAP_STYLE, block_text
from labkit.course.study.practice_history import QuestionSequence
from labkit.course.study.practice_model import RESTART, ProtocolModel
from labkit.course.study.practice_schedule import Move, Schedule
from labkit.course.study.question_format import Block, Table, blocks_html, pack_json, unpack_json
from labkit.support.errors import CourseError
from labkit.support.state.text import text

PUZZLE_FILE = "practice_schedules.json"
ADVICE_FOR_PROJECTS = (
    "For project 24, practise labs 01 and 04; for project 25, lab 09; for project 26, lab 12."
)
TASK = "Build a schedule that violates a property, or decide that the changed protocol is still safe."


@dataclass(frozen=True)
class Puzzle:
    """A changed protocol. `solution` has the moves of a shortest violation, and is empty if it is safe."""

    title: str
    model: ProtocolModel
    explanation: str
    solution: list[list[Any]]

    @property
    def is_safe(self) -> bool:
        return not self.solution

    @property
    def fingerprint(self) -> str:
        """The puzzle's key in the student's history. Unlike its number, it survives a reordering."""
        return hashlib.sha256(self.model.code.encode()).hexdigest()[:16]


def puzzle_text(puzzles: Iterable[Puzzle]) -> str:
    """Serialize puzzles for a lab's file. Compression prevents accidental spoilers."""
    packed = pack_json([asdict(puzzle) for puzzle in puzzles])
    return json.dumps({"puzzles": packed}, indent=1) + "\n"


def has_puzzles(lab: Lab) -> bool:
    return (lab.folder / PUZZLE_FILE).is_file()


def read_puzzles(lab: Lab) -> list[Puzzle]:
    """Read a lab's puzzles. Raise CourseError if there are none, or if their file is damaged."""
    path = lab.folder / PUZZLE_FILE
    if not has_puzzles(lab):
        raise CourseError(
            f"lab {lab.id} has no schedule questions. Labs 01, 04, 05, 08, 09, 12 and 27 have them, in "
            f"{PUZZLE_FILE}; if that file is missing, run labkit lab to update the course. "
            f"{ADVICE_FOR_PROJECTS}"
        )
    try:
        packed = json.loads(path.read_bytes())["puzzles"]
        return [_decode_puzzle(stored) for stored in unpack_json(packed)]
    except OSError as error:
        raise CourseError(f"{path} cannot be read: {error.strerror}") from None
    except ValueError, KeyError, TypeError, zlib.error:
        raise CourseError(f"{path} is damaged. Replace it with a fresh copy from the course.") from None


def _decode_puzzle(stored: dict[str, Any]) -> Puzzle:
    fields: dict[str, Any] = stored | {"model": ProtocolModel(**stored["model"])}
    return Puzzle(**fields)


class SchedulePractice(QuestionSequence):
    """The current puzzle and the student's schedule. The methods for students can be chained.

    The base class keeps the student's history, and the current puzzle's ``number``, counted from 1.
    """

    def __init__(self, lab: Lab) -> None:
        self.questions = read_puzzles(lab)
        super().__init__(lab, [puzzle.fingerprint for puzzle in self.questions])
        self._serial = 0  # counts the states sent to the widget, to recognize a click on an old one
        self.schedule = Schedule(self.question.model)
        self.feedback = ""
        """The response to the student's latest answer, or ""."""

    @property
    def question(self) -> Puzzle:
        return self.questions[self.number - 1]

    def show(self, number: int, notice: str = "") -> None:
        super().show(number, notice)
        self.reset()

    def _restore(self, answer: Any) -> None:
        # The schedule itself starts empty, so that a cell that takes steps can run again.
        if isinstance(answer, str):
            self.notice = f"Your latest answer: {answer}"

    # -- for students ---------------------------------------------------------------------------

    def fire(self, node: str, event: str) -> Self:
        """Let `node` run the handler of an event that needs no message, such as "timeout"."""
        return self._take_step("fire", node, event)

    def deliver(self, message: int) -> Self:
        """Deliver the message with this number. A second delivery is a duplicate."""
        return self._take_step("deliver", message)

    def drop(self, message: int) -> Self:
        """Lose the message with this number."""
        return self._take_step("drop", message)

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
        self.schedule = Schedule(self.question.model)
        self.feedback = ""
        return self

    def safe(self) -> Self:
        """Answer that no schedule violates a property."""
        if self.question.is_safe:
            self._reveal_explanation(
                "✓ Correct: the change is harmless. Compare your argument with this one.",
                answer="It is safe. ✓ Correct.",
            )
        else:
            self.feedback = "✗ Some schedule violates a property. Keep looking, or see the solution."
            self._record_seen(answered=False, answer="It is safe. ✗ Incorrect.")
        return self

    def solution(self) -> Self:
        """Show a shortest failing schedule in place of yours, or else the reason why none exists."""
        if self.question.is_safe:
            self._reveal_explanation("The change is harmless.")
            return self
        self.reset()
        for move in self.question.solution:
            self.schedule.take(*move)
        self._reveal_explanation(f"This is a shortest schedule that violates {self._violated_names()}.")
        return self

    def next(self) -> Self:
        """Go to another question."""
        self.show_next()
        return self

    def _take_step(self, *move: Any) -> Self:
        if self.schedule.violated:
            raise ValueError("the schedule has already violated a property; undo a step to try another")
        try:
            self.schedule.take(*move)
        except ValueError as error:
            raise ValueError(f"{error}. {self._usage()}") from None
        self.feedback = ""
        if self.schedule.violated:
            steps = f"The shortest violation takes {len(self.question.solution)} steps."
            verdict = f"✓ Correct: your schedule violates {self._violated_names()}."
            self._reveal_explanation(f"{verdict} {steps}", answer=" ".join([*self.schedule.lines(), verdict]))
        return self

    def _violated_names(self) -> str:
        return " and ".join(f"“{name}”" for name in self.schedule.violated)

    def _reveal_explanation(self, verdict: str, answer: str | None = None) -> None:
        self.feedback = f"{verdict}\n{self.question.explanation}"
        self._record_seen(answered=True, answer=answer)

    # -- display --------------------------------------------------------------------------------

    def _heading(self) -> str:
        return f"Lab {self.lab.id}, schedule {self.number} of {len(self.questions)}: {self.question.title}"

    def _progress(self) -> list[Block]:
        """Return the steps so far, and the nodes' current variables."""
        rows = []
        for node_id, state in self.schedule.states.items():
            variables = "; ".join(f"{name} = {text(value)}" for name, value in state.items())
            rows.append((node_id, variables))
        return [*self.schedule.lines(), Table(("Node", "Current variables"), tuple(rows))]

    def look(self) -> dict[str, Any]:
        """Return the next state for the widget (js/practice.js) to draw, under a new serial number.

        It omits the solution until the student has answered or asked.
        """
        self._serial += 1
        return {
            "number": self.number,
            "serial": self._serial,
            "heading": self._heading(),
            "notice": self.notice,
            "body": blocks_html([*self.question.model.statement(), TASK]),
            "progress": blocks_html(self._progress()),
            "rows": list(button_rows(self.schedule).items()),
            "summary": self.feedback,
        }

    def apply(self, command: Mapping[str, Any]) -> None:
        """Handle a click in the widget, such as ``{"call": ["deliver", 3], "serial": 7}``.

        The click is ignored unless it is on a button of the latest state that ``look`` returned.
        """
        call = tuple(command["call"])
        method, *arguments = call
        if command["serial"] == self._serial and call in offered_calls(self.schedule):
            getattr(self, method)(*arguments)

    def _usage(self) -> str:
        """List the possible calls for a student without widgets."""
        lines = [f'With q = practice("{self.lab.id}", {self.number}, schedules=True), you can now call:']
        for row_label, buttons in button_rows(self.schedule).items():
            calls = "  ".join(call_source(call) for _label, call in buttons)
            is_message = row_label.startswith("#")  # as in "#3 S1 → S2: Ping(1)"
            remark = row_label if is_message else ""
            lines.append(f"  {calls:<28} {remark}".rstrip())
        return "\n".join(lines)

    def __repr__(self) -> str:
        model = self.question.model
        statement: list[Block] = [*model.statement(), TASK]
        if self.schedule.moves or self.feedback:  # the student has begun, so repeat only the essentials
            statement = [model.listing(), model.property_table()]
        progress = "\n".join(map(block_text, self._progress()))
        parts = [self.notice, self._heading(), *map(block_text, statement), progress, self.feedback]
        return "\n\n".join(filter(None, [*parts, self._usage()]))

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        style = f"{WRAP_STYLE}; font-size: 90%"
        page = f'<pre class="tex2jax_ignore mathjax_ignore" style="{style}">{escape(repr(self))}</pre>'
        static = {"text/plain": repr(self), "text/html": page}
        if is_strict():  # an automated run, in which nobody clicks
            return static
        from labkit.figures.widgets import practice_view  # imported late: only a notebook needs widgets

        return practice_view(self, static)


# -- the widget's buttons --------------------------------------------------------------------------

Call = tuple[Any, ...]
"""The name of a method of `SchedulePractice`, followed by its arguments."""
Button = tuple[str, Call]
"""A button's label, and the call that a click makes. The widget receives it as a JSON array."""


def button_rows(schedule: Schedule) -> dict[str, list[Button]]:
    """Return the buttons by row label. Once a property is violated, no further moves are offered.

    There is a row of buttons for each node or message that allows a move, and a last row without a label::

        {
            "S1": [("timeout", ("fire", "S1", "timeout"))],
            "#3 S1 → S2: Ping(1)": [("Deliver", ("deliver", 3)), ("Drop", ("drop", 3))],
            "": [("Undo", ("undo",)), ...],
        }
    """
    rows: dict[str, list[Button]] = {}
    if not schedule.violated:
        for move, row_label in schedule.options().items():
            rows.setdefault(row_label, []).append(_move_button(schedule, move))
    rows[""] = _control_buttons(schedule)
    return rows


def offered_calls(schedule: Schedule) -> list[Call]:
    """Return the calls of all current buttons."""
    calls: list[Call] = []
    for buttons in button_rows(schedule).values():
        calls += [call for _label, call in buttons]
    return calls


def _move_button(schedule: Schedule, move: Move) -> Button:
    """Return the button for a move, which has the same form as a ``Call``."""
    method, *arguments = move
    if method == "fire":  # an event that needs no message
        node, event = arguments
        if event == RESTART:
            return "Crash and restart", ("crash", node)
        return event, move

    label = method.capitalize()
    if move in schedule.moves:
        label += " again"
    return label, move


def _control_buttons(schedule: Schedule) -> list[Button]:
    methods = {}
    if schedule.moves:
        methods["Undo"] = "undo"
        methods["Start over"] = "reset"
    if not schedule.violated:
        methods["It is safe"] = "safe"
    methods["Show the solution"] = "solution"
    methods["Next question"] = "next"
    return [(label, (method,)) for label, method in methods.items()]


def call_source(call: Call) -> str:
    """Return a call as the student would type it, such as ``q.deliver(3)``."""
    method, *arguments = call
    argument_list = ", ".join(map(repr, arguments))
    return f"q.{method}({argument_list})"
