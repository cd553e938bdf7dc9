"""Build the data that the debugger widget draws for the current step.

``ViewState`` calls ``PageRenderer.page`` after each command. The page has the run's verdict, a diagram and a
list of the nearby steps, the current step's details, each node's state, and buttons for what-if actions such
as dropping a message. ``view_data`` documents every key. The browser treats strings as text, never as HTML.
"""

import base64
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain, groupby, islice
from typing import Any

from labkit.debugger.branching import Action
from labkit.debugger.diagram import Diagram, nodes_near
from labkit.debugger.session import Session
from labkit.debugger.state_tree import StateTree, TreeMemory
from labkit.debugger.step_filter import ALL_STEPS, StepFilter
from labkit.debugger.steps import Step, StepResults
from labkit.debugger.timeline import Timeline
from labkit.debugger.view_data import (
    ButtonData,
    CallbackId,
    DebuggerPage,
    NodePanel,
    RegisterCallback,
    StepDetails,
    StepList,
    TreeRow,
)
from labkit.figures.assets import themed
from labkit.figures.html_tree import Element
from labkit.figures.replicas import elements
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.text.wording import background_left_out
from labkit.nodes.trace import Event
from labkit.reports.shrinking.replica_state import protocol_tables
from labkit.support.state.conflicts import ConflictEvidence
from labkit.support.state.node_table import Table
from labkit.support.state.replicas import titled_comparison
from labkit.support.state.text import cut, cut_message, text
from labkit.support.state.values import Path, is_private

MAX_OPTIONS = 80
"""About how many messages get what-if buttons."""


@dataclass
class PageRenderer:
    """Describes the current step of `debugger`, with the user's display settings."""

    debugger: Session
    step_filter: StepFilter
    tree_memory: TreeMemory
    """Remembers which values the user has expanded."""
    shows_private: bool
    """Whether to show the internals of the code that the lab supplies."""
    register_callback: RegisterCallback
    """Takes the function that a click should call, and returns an id for the browser."""

    def page(self) -> DebuggerPage:
        """Return everything that the widget shows."""
        debugger = self.debugger
        timeline = self.debugger.timeline
        diagram = Diagram(timeline, debugger.position)
        node_panels = NodePanelRenderer(
            debugger, self.tree_memory, self.shows_private, self.register_callback
        )
        # Reaching an exercise that is not written yet ends the run, but is not shown as a failure.
        has_failed = timeline.violation is not None and not timeline.violation.is_unwritten

        return {
            # The verdict, with links to the steps that set the offending values
            "verdict": cut_message(debugger.verdict, DETAIL_LENGTH),
            "hasFailed": has_failed,
            "failedAt": timeline.failed_at,
            "origins": [
                (origin.when, origin.text, timeline.index(origin.step)) for origin in debugger.origins
            ],
            "notes": debugger.notes,
            # Navigation
            "position": debugger.position,
            "count": len(timeline.steps),
            "number": str(debugger.step.number),
            "last": str(timeline.steps[-1].number),
            "filters": list(self.step_filter.labels(timeline).items()),
            "filter": self.step_filter.name,
            "showsPrivate": self.shows_private,
            # The diagram, with a clickable column for each step
            "picture": base64.b64encode(themed(diagram.svg()).encode()).decode(),
            "alt": f"{diagram.scene.title}. Space-time diagram of {diagram.scene.summary()}.",
            "columns": [
                (index, left, width, repr(timeline.steps[index])) for index, left, width in diagram.columns()
            ],
            # The panels
            "list": step_list(debugger, self.step_filter),
            "step": step_details(debugger, self.register_callback, shows_private=self.shows_private),
            "replicas": replica_panel(debugger),
            "nodes": node_panels.panels(self.step_filter.name),
            # What-if branches, and the line of Python that reproduces this session
            "options": self._action_buttons(),
            "canBranch": timeline.setup is not None,
            "isBranch": debugger.branch_point is not None,
            "line": debugger.line,
        }

    def _action_buttons(self) -> list[tuple[str, list[ButtonData]]]:
        """Return the what-if buttons, grouped by the message, timer or node that they act on.

        If there are too many, the buttons for the oldest messages are omitted.
        """

        def button(action: Action) -> ButtonData:
            return action.method.capitalize(), self.register_callback(partial(self.debugger.act, action))

        newest = self.debugger.options()[-2 * MAX_OPTIONS :]  # a message has two actions: deliver and drop
        groups = groupby(newest, key=lambda action: action.subject)
        return [(subject, list(map(button, actions))) for subject, actions in groups]


# -- The servers' states side by side --------------------------------------------------------------


def replica_panel(debugger: Session) -> Element | None:
    """Return the tables that compare the servers' states, if there is anything to compare.

    Once an invariant is violated, the panel highlights the offending values, such as the roles of two
    leaders.
    """
    timeline = debugger.timeline
    step = debugger.step
    failure_message = timeline.violation.what if timeline.violation else ""

    def lab_tables() -> Sequence[Table]:
        """Return the lab's own tables. A check's judge builds them in ``view``."""
        if timeline.setup is None:
            return []
        steps_so_far = islice(timeline.steps, debugger.position + 1)
        events = chain.from_iterable(earlier.events for earlier in steps_so_far)
        return protocol_tables(timeline.setup.judge, timeline.setup.system, events, failure_message)

    title = f"Replicas after step {step.number}"
    about = f"{step.node} {failure_message}"  # the tables give priority to what this text names
    tables = titled_comparison(
        title, debugger.replicas(), about, lab_tables, _evidence(timeline, debugger.position)
    )
    return elements(tables) if tables else None


def _evidence(timeline: Timeline, position: int) -> ConflictEvidence:
    """Return the values to highlight as violating the invariant. Before the violation, there are none."""
    if position < _violation_position(timeline):
        return ConflictEvidence()
    return timeline.evidence


def _violation_position(timeline: Timeline) -> int:
    """Return the index of the first step at which to highlight the offending values."""
    if timeline.failed_at is not None:
        return timeline.failed_at

    # The violation was found after the run. Each of its *marks* names an offending value, either at a given
    # row of the trace or, without a row, at the end of the run.
    marks = timeline.violation.marks if timeline.violation else ()
    if not marks or any(mark.row is None for mark in marks):
        return len(timeline.steps) - 1

    # A mark's *origin* is the step that set its value or made its claim. Wait for the last one found.
    return max((timeline.index(origin.step) for origin in timeline.evidence.origins), default=0)


# -- The list of steps, and the current step -------------------------------------------------------

# How many items the widget shows.
LISTED_STEPS = 11
MAX_LINES = 60

# How many characters it shows of each.
LISTED_LENGTH = 44
DETAIL_LENGTH = 600
LINE_LENGTH = 4 * DETAIL_LENGTH


def step_list(debugger: Session, step_filter: StepFilter) -> StepList:
    """List the steps around the current one that match the filter."""
    matches = step_filter.positions(debugger)
    steps = debugger.timeline.steps
    middle = bisect_left(matches, debugger.position)
    first = max(0, min(middle - LISTED_STEPS // 2, len(matches) - LISTED_STEPS))
    shown = matches[first : first + LISTED_STEPS]

    rows = []
    for index in shown:
        step = steps[index]
        rows.append((index, str(step.number), _time(step), step.title(LISTED_LENGTH)))
    caption = f"{first + 1:,} to {first + len(shown):,} of {len(matches):,}" if shown else "none"
    return {"rows": rows, "caption": "" if step_filter.name == ALL_STEPS else caption}


def step_details(
    debugger: Session, register_callback: RegisterCallback, *, shows_private: bool
) -> StepDetails:
    """Describe the current step. If `shows_private`, include the internals of code that the lab supplies."""
    step = debugger.step
    timeline = debugger.timeline
    event = step.event
    results = step.results(with_background=shows_private)
    changes = _change_lines(debugger, results, shows_private)
    is_message = step.foreground.input.kind in ("deliver", "drop")
    sent = timeline.sends.get((event.peer, event.id)) if is_message else None
    notes = [
        *timeline.notes_on(step),
        _overflow_note(len(changes) - MAX_LINES, len(results.effects) - MAX_LINES),
    ]
    if results.hidden_count:  # the internal work of a replicated log that the lab supplies
        notes.append(background_left_out(results.hidden_count))

    heading = f"Step {step.number}"
    if step.time_ms is not None:
        heading += f" at {_time(step)}"
    return {
        "heading": heading,
        "title": step.title(LINE_LENGTH),
        "sentAt": str(timeline.steps[sent.step_index].number) if sent else None,
        "changes": changes[:MAX_LINES],
        "effects": [_effect(debugger, effect, register_callback) for effect in results.effects[:MAX_LINES]],
        "more": " ".join(filter(None, notes)),
    }


def _change_lines(debugger: Session, results: StepResults, shows_private: bool) -> list[str]:
    node = debugger.step.node
    shown = [
        change
        for change in results.changes
        if shows_private or not is_lab_internal(debugger, node, change.path)
    ]
    lines = [change.describe(DETAIL_LENGTH) for change in shown]
    if hidden := len(results.changes) - len(shown):
        lines.append(f"({counted(hidden, 'change')} to private fields)")
    return lines + [f"storage {change.describe(DETAIL_LENGTH)}" for change in results.storage_changes]


def _effect(
    debugger: Session, effect: Event, register_callback: RegisterCallback
) -> tuple[str, CallbackId | None]:
    """Return an effect's line and, for a sent message, a callback that goes to its delivery."""
    line = cut(debugger.step.describe_effect(effect, DETAIL_LENGTH), LINE_LENGTH)
    if effect.kind != "send":
        return line, None
    return line, register_callback(partial(debugger.to_delivery, effect.id))


def _time(step: Step) -> str:
    return "" if step.time_ms is None else f"{step.time_ms:,.1f} ms"


def _overflow_note(changes: int, effects: int) -> str:
    """Count the changes and effects that the page has no room for."""
    counts = {"more change": changes, "more effect": effects}
    texts = [counted(count, noun) for noun, count in counts.items() if count > 0]
    if not texts:
        return ""
    return f"Left out: {' and '.join(texts)}. In Python, step.full_text has them all."


# -- The panel of each node ------------------------------------------------------------------------

MAX_NODES = 10
MAX_TIMERS = 20
TIMER_LENGTH = 40  # characters


@dataclass
class NodePanelRenderer:
    """Describes the nodes of `debugger`, with the user's display settings."""

    debugger: Session
    tree_memory: TreeMemory
    """Remembers which values the user has expanded."""
    shows_private: bool
    """Whether to show the internals of the code that the lab supplies."""
    register_callback: RegisterCallback

    def panels(self, filter_name: str) -> list[NodePanel]:
        """Return the panels, leaving out the nodes that never take a step.

        With more than ``MAX_NODES`` nodes, show only a selection around the current step. `filter_name` is
        the name by which the user filters the steps. If it is a node's id, that node is shown too.
        """
        timeline = self.debugger.timeline
        step = self.debugger.step
        nearby = nodes_near(timeline, [step], MAX_NODES)  # may exceed the limit, as for a broadcast
        wanted = {*nearby[:MAX_NODES], step.node, filter_name}
        with_steps = [node for node in timeline.nodes if node in wanted and timeline.of_node(node)]
        return [self._node_panel(node) for node in with_steps]

    def _node_panel(self, node: NodeId) -> NodePanel:
        """Return a node's status, attributes, storage and timers after the current step."""
        state = self.debugger.timeline.state(node, self.debugger.position)
        attributes = {} if state.status == "down" else state.snapshot.attributes
        # Hide only top-level attributes. A user who expands an object sees all its fields.
        visible = {
            name: value
            for name, value in attributes.items()
            if self.shows_private or not is_lab_internal(self.debugger, node, (name,))
        }

        timers = [text(name, TIMER_LENGTH) for name in islice(state.timers, MAX_TIMERS)]
        if len(state.timers) > MAX_TIMERS:
            timers.append("…")
        return {
            "id": node,
            "status": state.status,
            "isCurrent": self.debugger.step.node == node,
            "state": self._rows(node, visible, is_storage=False),
            "storage": self._rows(node, state.storage, is_storage=True),
            "timers": ", ".join(timers),
        }

    def _rows(self, node: NodeId, fields: Mapping[str, Any], *, is_storage: bool) -> list[TreeRow]:
        """Return the table rows for a node's attributes or storage."""
        tree = StateTree(self.debugger, node, self.tree_memory, self.register_callback, is_storage=is_storage)
        rows: list[TreeRow] = []
        for name, value in fields.items():
            rows.extend(tree.rows(path=(name,), label=name, value=value))
        return rows


def is_lab_internal(debugger: Session, node: NodeId, path: Path) -> bool:
    """Whether the node's value at `path` is private to code that the lab supplies.

    `path` lists attribute names and keys, such as ``("log", "_entries")`` for ``self.log._entries``.
    """
    if not any(isinstance(key, str) and key.startswith("_") for key in path):
        return False
    return is_private(debugger.timeline.state(node, debugger.position).attributes, path)
