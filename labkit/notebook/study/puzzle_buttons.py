"""List the buttons of a "find the failing schedule" question, for ``SchedulePractice``.

In such a question, a student builds a *schedule* of a protocol, one *move* at a time. There is a row of
buttons for each node or message that allows a move, and a last row without a label::

    {
        "S1": [("timeout", ("fire", "S1", "timeout"))],
        "#3 S1 → S2: Ping(1)": [("Deliver", ("deliver", 3)), ("Drop", ("drop", 3))],
        "": [("Undo", ("undo",)), ...],
    }
"""

from __future__ import annotations

from typing import Any

from labkit.notebook.study.practice_model import RESTART
from labkit.notebook.study.practice_schedule import Move, Schedule

Call = tuple[Any, ...]
"""The name of a method of `SchedulePractice`, followed by its arguments."""
Button = tuple[str, Call]
"""A button's label, and the call that a click makes. The widget receives it as a JSON array."""


def button_rows(schedule: Schedule) -> dict[str, list[Button]]:
    """Return the buttons by row label. Once a property is violated, no further moves are offered."""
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
