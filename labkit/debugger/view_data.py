"""The data that the debugger widget draws. ``rendering`` builds it, and ``figures/js/debugger.js`` reads it.

It is sent as JSON, so keys are in camel case.
"""

from collections.abc import Callable
from typing import TypedDict

from labkit.figures.html_tree import Element

CallbackId = int
"""Identifies a Python callback. The browser sends it back when the user clicks."""
ButtonData = tuple[str, CallbackId]
"""A button's label and callback."""


class TreeRow(TypedDict):
    """One value in the expandable tree of a node's attributes or storage."""

    key: str  # identifies the row across renderings
    name: str
    depth: int
    value: str
    isChanged: bool  # by the current step
    isOpen: bool  # the row is expanded
    toggle: CallbackId | None  # expands or collapses it
    history: CallbackId  # goes to the value's last change


class NodePanel(TypedDict):
    """A node after the current step."""

    id: str
    status: str  # "up", "down", "paused" or "not started"
    isCurrent: bool  # the step happened at this node
    state: list[TreeRow]
    storage: list[TreeRow]
    timers: str


class StepList(TypedDict):
    """The nearby steps that match the user's filter."""

    rows: list[tuple[int, str, str, str]]  # position, number, time, title
    caption: str  # such as "1 to 11 of 40"


class StepDetails(TypedDict):
    heading: str  # such as "Step 12 at 30.0 ms"
    title: str  # describes the event
    sentAt: str | None  # the number of the step that sent the message
    changes: list[str]
    effects: list[tuple[str, CallbackId | None]]  # a sent message has a callback that goes to its delivery
    more: str  # notes, such as how much was left out


class DebuggerPage(TypedDict):
    """Everything that an open debugger shows."""

    # The result of the run
    verdict: str
    hasFailed: bool
    failedAt: int | None  # the position of the step that violated an invariant
    origins: list[tuple[str, str, int]]  # where each offending value was set: label, text, position
    notes: list[str]

    # Navigation
    position: int
    count: int  # of all steps
    number: str
    last: str  # the last step's number
    filters: list[tuple[str, str]]  # name, label
    filter: str  # the selected name
    showsPrivate: bool  # the internals of the code that the lab supplies are shown

    # The space-time diagram
    picture: str  # SVG in Base64
    alt: str
    columns: list[tuple[int, float, float, str]]  # clickable areas: position, left edge, width, tooltip

    # What-if actions, such as dropping a message
    options: list[tuple[str, list[ButtonData]]]  # a message, timer or node, and its buttons
    canBranch: bool  # the run can be executed again
    isBranch: bool  # the user has taken such an action
    line: str  # Python code that leads to the current step

    # The current step
    step: StepDetails
    replicas: Element | None  # tables that compare the servers
    nodes: list[NodePanel]
    list: StepList


RegisterCallback = Callable[[Callable[[], object]], CallbackId]
"""Takes the function that a click should call, and returns an id for the browser."""
