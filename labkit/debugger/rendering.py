"""Build the data that the debugger widget draws for the current *step*: one event with its effects.

``ViewState`` calls ``PageRenderer.page`` after each command. The page has the run's verdict, a diagram and a
list of the nearby steps, the current step's details, each node's state, and buttons for what-if actions such
as dropping a message. ``view_data`` documents every key. The browser treats strings as text, never as HTML.
"""

from __future__ import annotations

import base64
from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain, groupby, islice
from typing import Any

from labkit.debugger.branching import Action
from labkit.debugger.diagram import Diagram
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
    StepDetails,
    StepList,
    TreeRow,
)
from labkit.figures.assets import themed
from labkit.figures.replicas import Element, elements
from labkit.nodes.formatting import cut
from labkit.nodes.message import NodeId
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event
from labkit.nodes.wording import background_left_out
from labkit.runs.replica_state import protocol_tables
from labkit.state.conflicts import ConflictEvidence
from labkit.state.replicas import comparison
from labkit.state.tables import Table
from labkit.state.text import cut_message, text
from labkit.state.values import Path, is_private

# How many items the widget shows.
LISTED_STEPS = 11
MAX_NODES = 10
MAX_TIMERS = 20
MAX_LINES = 60
MAX_OPTIONS = 80

# How many characters it shows of each.
LISTED_LENGTH = 44
TIMER_LENGTH = 40
DETAIL_LENGTH = 600
LINE_LENGTH = 4 * DETAIL_LENGTH


@dataclass
class PageRenderer:
    """Describes the current step of `debugger`, with the user's display settings."""

    debugger: Session
    step_filter: StepFilter
    tree_memory: TreeMemory
    """Remembers which values the user has expanded."""
    shows_private: bool
    """Whether to show the internals of the code that the lab supplies."""
    register_callback: Callable[[Callable[[], object]], CallbackId]
    """Takes the function that a click should call, and returns an id for the browser."""

    def page(self) -> DebuggerPage:
        """Return everything that the widget shows."""
        debugger = self.debugger
        timeline = self.debugger.timeline
        diagram = Diagram(timeline, debugger.position)
        # Reaching an exercise that is not written yet ends the run, but is not shown as a failure.
        has_failed = timeline.violation is not None and not timeline.violation.is_unwritten

        return {
            "verdict": cut_message(debugger.verdict, DETAIL_LENGTH),
            "hasFailed": has_failed,
            "failedAt": timeline.failed_at,
            "origins": [
                (origin.when, origin.text, timeline.index(origin.step)) for origin in debugger.origins
            ],
            "notes": debugger.notes,
            "position": debugger.position,
            "count": len(timeline.steps),
            "number": str(debugger.step.number),
            "last": str(timeline.steps[-1].number),
            "filters": list(self.step_filter.labels(timeline).items()),
            "filter": self.step_filter.name,
            "showsPrivate": self.shows_private,
            "picture": base64.b64encode(themed(diagram.svg()).encode()).decode(),
            "alt": f"{diagram.scene.title}. Space-time diagram of {diagram.scene.summary()}.",
            "columns": [
                (index, left, width, repr(timeline.steps[index])) for index, left, width in diagram.columns()
            ],
            "list": self._step_list(),
            "step": self._step_details(debugger.step),
            "replicas": self._replicas(),
            "nodes": [self._node_panel(node) for node in self._shown_nodes()],
            "options": self._action_buttons(),
            "canBranch": timeline.setup is not None,
            "isBranch": debugger.branch_point is not None,
            "line": debugger.line,
        }

    def _replicas(self) -> Element | None:
        """Return the tables that compare the servers' states, if there is anything to compare."""
        timeline = self.debugger.timeline
        step = self.debugger.step
        failure_message = timeline.violation.what if timeline.violation else ""

        def lab_tables() -> Sequence[Table]:
            if timeline.setup is None:
                return []
            steps_so_far = islice(timeline.steps, self.debugger.position + 1)
            events = chain.from_iterable(earlier.events for earlier in steps_so_far)
            return protocol_tables(timeline.setup.judge, timeline.setup.system, events, failure_message)

        title = f"Replicas after step {step.number}"
        about = f"{step.node} {failure_message}"  # the tables give priority to what this text names
        tables = comparison(title, self.debugger.replicas(), about, lab_tables, self._evidence())
        return elements(tables) if tables else None

    def _evidence(self) -> ConflictEvidence:
        """Return the values to highlight as violating the invariant. Before the violation, there are none."""
        timeline = self.debugger.timeline
        if self.debugger.position < _violation_position(timeline):
            return ConflictEvidence()
        return timeline.evidence

    def _step_list(self) -> StepList:
        """List the steps around the current one that match the filter."""
        matches = self.step_filter.positions(self.debugger)
        steps = self.debugger.timeline.steps
        middle = bisect_left(matches, self.debugger.position)
        first = max(0, min(middle - LISTED_STEPS // 2, len(matches) - LISTED_STEPS))
        shown = matches[first : first + LISTED_STEPS]

        rows = []
        for index in shown:
            step = steps[index]
            rows.append((index, str(step.number), _time(step), step.title(LISTED_LENGTH)))
        caption = f"{first + 1:,} to {first + len(shown):,} of {len(matches):,}" if shown else "none"
        return {"rows": rows, "caption": "" if self.step_filter.name == ALL_STEPS else caption}

    def _step_details(self, step: Step) -> StepDetails:
        """Return the details of one step: its event, its changes and its effects."""
        timeline = self.debugger.timeline
        event = step.event
        results = step.results(with_background=self.shows_private)
        changes = self._change_lines(step.node, results)
        is_message = step.foreground.input.kind in ("deliver", "drop")
        sent = timeline.sends.get((event.peer, event.id)) if is_message else None
        notes = [
            *timeline.notes_on(step),
            _overflow_note(len(changes) - MAX_LINES, len(results.effects) - MAX_LINES),
        ]
        if results.background:  # the number of hidden results, from a replicated log that the lab supplies
            notes.append(background_left_out(results.background))

        heading = f"Step {step.number}"
        if step.time_ms is not None:
            heading += f" at {_time(step)}"
        return {
            "heading": heading,
            "title": step.title(LINE_LENGTH),
            "sentAt": str(timeline.steps[sent.position].number) if sent else None,
            "changes": changes[:MAX_LINES],
            "effects": [self._effect(step, effect) for effect in results.effects[:MAX_LINES]],
            "more": " ".join(filter(None, notes)),
        }

    def _change_lines(self, node: NodeId, results: StepResults) -> list[str]:
        shown = [change for change in results.changes if not self._is_hidden(node, change.path)]
        lines = [change.describe(DETAIL_LENGTH) for change in shown]
        if hidden := len(results.changes) - len(shown):
            lines.append(f"({counted(hidden, 'change')} to private fields)")
        return lines + [f"storage {change.describe(DETAIL_LENGTH)}" for change in results.storage_changes]

    def _effect(self, step: Step, effect: Event) -> tuple[str, CallbackId | None]:
        """Return an effect's line and, for a sent message, a callback that goes to its delivery."""
        line = cut(step.describe_effect(effect, DETAIL_LENGTH), LINE_LENGTH)
        if effect.kind != "send":
            return line, None
        return line, self.register_callback(partial(self.debugger.to_delivery, effect.id))

    def _is_hidden(self, node: NodeId, path: Path) -> bool:
        """Whether to hide the value at `path`, because it is private to code that the lab supplies."""
        if self.shows_private or not any(isinstance(key, str) and key.startswith("_") for key in path):
            return False
        return is_private(self.debugger.timeline.state(node, self.debugger.position).attributes, path)

    def _shown_nodes(self) -> list[NodeId]:
        """Return the nodes to display, leaving out those that never take a step.

        In a large system, prefer the current step's nodes, and the node that the filter names, if any.
        """
        timeline = self.debugger.timeline
        step = self.debugger.step
        wanted = {*timeline.nodes_near([step], MAX_NODES)[:MAX_NODES], step.node, self.step_filter.name}
        return [node for node in timeline.nodes if node in wanted and timeline.of_node(node)]

    def _node_panel(self, node: NodeId) -> NodePanel:
        """Return a node's status, attributes, storage and timers after the current step."""
        state = self.debugger.timeline.state(node, self.debugger.position)
        attributes = {} if state.status == "down" else state.snapshot.attributes
        # Hide only top-level attributes. A user who expands an object sees all its fields.
        visible = {name: value for name, value in attributes.items() if not self._is_hidden(node, (name,))}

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

    def _action_buttons(self) -> list[tuple[str, list[ButtonData]]]:
        """Return the what-if buttons, grouped by the message, timer or node that they act on.

        If there are too many, the buttons for the oldest messages are omitted.
        """

        def button(action: Action) -> ButtonData:
            return action.method.capitalize(), self.register_callback(partial(self.debugger.act, action))

        newest = self.debugger.options()[-2 * MAX_OPTIONS :]  # a message has two actions: deliver and drop
        groups = groupby(newest, key=lambda action: action.subject)
        return [(subject, list(map(button, actions))) for subject, actions in groups]


def _violation_position(timeline: Timeline) -> int:
    """Return the index of the step from which the invariant is violated or, if unknown, of the last step."""
    if timeline.failed_at is not None:
        return timeline.failed_at
    # The violation was found after the run. If possible, date it to when its last offending value was set.
    offending_values = timeline.violation.marks if timeline.violation else ()
    are_all_in_trace = all(value.row is not None for value in offending_values)
    if offending_values and are_all_in_trace:
        return max((timeline.index(origin.step) for origin in timeline.evidence.origins), default=0)
    return len(timeline.steps) - 1


def _time(step: Step) -> str:
    return "" if step.time_ms is None else f"{step.time_ms:,.1f} ms"


def _overflow_note(changes: int, effects: int) -> str:
    """Count the changes and effects that the page has no room for."""
    counts = {"more change": changes, "more effect": effects}
    texts = [counted(count, noun) for noun, count in counts.items() if count > 0]
    if not texts:
        return ""
    return f"Left out: {' and '.join(texts)}. In Python, step.full_text has them all."
