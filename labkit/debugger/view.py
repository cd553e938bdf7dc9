"""The debugger widget's view model: ``look`` describes what to draw, and ``apply`` handles a command.

All strings are plain text. The script in ``figures/js/debugger.js`` only draws them and reports clicks.
A *link* is a number that stands for a callback: the browser sends it back on a click, with the *serial*
number of the rendering. The *filter* selects the *stops*: the steps that the widget lists and moves between.
"""

from __future__ import annotations

import base64
from bisect import bisect_left
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import chain, groupby, islice
from typing import Any

from labkit.debugger.branching import Action
from labkit.debugger.diagram import Diagram
from labkit.debugger.session import Session
from labkit.debugger.state_tree import StateTree, TreeMemory
from labkit.debugger.steps import Step, StepResults
from labkit.debugger.timeline import Timeline
from labkit.figures.assets import image, themed
from labkit.figures.replicas import Element, elements
from labkit.figures.theme import clean
from labkit.nodes.formatting import cut
from labkit.nodes.message import NodeId
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event
from labkit.nodes.wording import background_left_out
from labkit.runs.replica_state import protocol_tables
from labkit.state.conflicts import Evidence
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

FILTERS = {"step": "all steps", "fault": "faults", "loss": "lost messages", "print": "prints"}
STATIC_TEXT_STYLE = "max-height: 24em; overflow: auto; white-space: pre-wrap; word-break: normal"
"""The CSS for the static text that is shown when the widget is not available."""
SEARCH = " search"
"""The name of the filter for search results. The leading space prevents a collision with a node id."""


class View:
    """The state of one debugger widget.

    Opening the widget calls `open_debugger`. The view then works on a copy of the returned debugger.
    """

    def __init__(self, open_debugger: Callable[[], Session]) -> None:
        self._open = open_debugger
        self.debugger: Session
        self._is_open = False
        self._filter = "step"
        self._query = ""
        self._notice = ""
        self._cached_stops: Sequence[int] = ()
        self._cached_stops_key: object = None
        self._shows_private = False
        self._links: list[Callable[[], object]] = []
        self._serial = 0
        self._tree_memory = TreeMemory()

    def apply(self, command: Mapping[str, Any]) -> None:
        """Execute a command from the browser. Any error is displayed as a notice in the view."""
        self._notice = ""
        try:
            self._apply(command["name"], command.get("value"), command.get("serial"))
        except Exception as error:  # nobody would see a traceback from a widget's callback
            message = str(error) if isinstance(error, ValueError) else f"{type(error).__name__}: {error}"
            self._notice = message

    def _apply(self, name: str, value: Any, serial: int | None) -> None:
        match name:
            case "open":
                self.debugger = self._open().copy()
                self._is_open = True
            case "link" if serial == self._serial:  # ignore clicks on a stale rendering
                self._links[value]()
            case "move":
                self._move_to_stop(value)
            case "fault":
                self._move_to_fault(value)
            case "position":
                last_position = len(self.debugger.timeline.steps) - 1
                self.debugger.position = max(0, min(int(value), last_position))
            case "filter":
                self._filter = value
            case "private":
                self._shows_private = bool(value)
            case "search":
                self._search(value)
            case "rerun":
                self.debugger = self.debugger.rerun()
            case "goto" | "run":
                getattr(self.debugger, name)(value)
            case "to_send" | "original":
                getattr(self.debugger, name)()

    def _move_to_stop(self, direction: int) -> None:
        target = "match" if self._filter == SEARCH else self.debugger.name_of(self._filter)
        self.debugger.move(self._stops(), direction, target)

    def _move_to_fault(self, direction: int) -> None:
        if direction > 0:
            self.debugger.forward("fault")
        else:
            self.debugger.back("fault")

    def _search(self, query: str) -> None:
        self._filter = SEARCH if query.strip() else "step"
        self._query = query
        if self._filter == SEARCH and self._stops():
            self.debugger.position = self._stops()[0]

    def _stops(self) -> Sequence[int]:
        """Return the indexes of the steps that match the current filter."""
        key = self.debugger.timeline, self._filter, self._query
        if self._cached_stops_key != key:
            if self._filter == SEARCH:
                self._cached_stops = self.debugger.matches(self._query)
            else:
                self._cached_stops = self.debugger.stops(self._filter)
            self._cached_stops_key = key
        return self._cached_stops

    def _link(self, action: Callable[..., object], *arguments: object) -> int:
        """Register a callback, and return the number that the browser sends to invoke it."""
        self._links.append(partial(action, *arguments))
        return len(self._links) - 1

    def look(self) -> dict[str, Any]:
        """Return all the data that the widget displays, in JSON-serializable form."""
        self._links = []
        self._serial += 1
        self._tree_memory.begin_rendering()

        common = {"serial": self._serial, "notice": self._notice, "isOpen": self._is_open}
        if not self._is_open:
            return common
        debugger = self.debugger
        timeline = self.debugger.timeline
        diagram = Diagram(timeline, debugger.position)

        return common | {
            "verdict": cut_message(debugger.verdict, DETAIL_LENGTH),
            "hasFailed": timeline.violation is not None and not timeline.violation.is_unwritten,
            "failedAt": timeline.failed_at,
            "origins": [
                (origin.when, origin.text, timeline.index(origin.step)) for origin in debugger.origins
            ],
            "notes": debugger.notes,
            "position": debugger.position,
            "count": len(timeline.steps),
            "number": str(debugger.step.number),
            "last": str(timeline.steps[-1].number),
            "filters": list(self._filter_labels().items()),
            "filter": self._filter,
            "showsPrivate": self._shows_private,
            "picture": base64.b64encode(themed(diagram.svg()).encode()).decode(),
            "alt": f"{diagram.scene.title}. Space-time diagram of {diagram.scene.summary()}.",
            "columns": [
                (index, left, width, repr(timeline.steps[index])) for index, left, width in diagram.columns()
            ],
            "list": self._step_list(),
            "step": self._step_details(debugger.step),
            "replicas": self._replicas(),
            "nodes": [self._node_panel(node) for node in self._shown_nodes()],
            "options": self._options(),
            "canBranch": timeline.setup is not None,
            "isBranch": debugger.branch_point is not None,
            "line": debugger.line,
        }

    def _filter_labels(self) -> dict[str, str]:
        timeline = self.debugger.timeline
        labels = FILTERS | {node: f"steps of {node}" for node in timeline.nodes}
        if timeline.background:
            labels["protocol"] = "steps of your protocol"
        if self._query.strip():
            labels[SEARCH] = "search results"
        return labels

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
        about = f"{step.node} {failure_message}"
        tables = comparison(title, self.debugger.replicas(), about, lab_tables, self._evidence())
        return elements(tables) if tables else None

    def _evidence(self) -> Evidence:
        """Return the values to mark. Before the violation, none of them violates the invariant yet."""
        timeline = self.debugger.timeline
        if self.debugger.position < _violation_position(timeline):
            return Evidence()
        return timeline.evidence

    def _step_list(self) -> dict[str, Any]:
        """Return the list of the stops around the current step."""
        stops = self._stops()
        steps = self.debugger.timeline.steps
        middle = bisect_left(stops, self.debugger.position)
        first = max(0, min(middle - LISTED_STEPS // 2, len(stops) - LISTED_STEPS))
        shown = stops[first : first + LISTED_STEPS]

        rows = []
        for index in shown:
            step = steps[index]
            rows.append((index, str(step.number), _time(step), step.title(LISTED_LENGTH)))
        caption = f"{first + 1:,} to {first + len(shown):,} of {len(stops):,}" if shown else "none"
        return {"rows": rows, "caption": "" if self._filter == "step" else caption}

    def _step_details(self, step: Step) -> dict[str, Any]:
        """Return the details of one step: its event, its changes and its effects."""
        timeline = self.debugger.timeline
        event = step.event
        results = step.results(with_background=self._shows_private)
        changes = self._change_lines(step.node, results)
        is_message = step.foreground.input.kind in ("deliver", "drop")
        sent = timeline.sends.get((event.peer, event.id)) if is_message else None
        notes = [
            *timeline.notes_on(step),
            _left_out(len(changes) - MAX_LINES, len(results.effects) - MAX_LINES),
        ]
        if results.background:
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

    def _effect(self, step: Step, effect: Event) -> tuple[str, int | None]:
        """Return an effect's line and, for a message, the link to its delivery."""
        line = cut(step.describe_effect(effect, DETAIL_LENGTH), LINE_LENGTH)
        link = self._link(self.debugger.to_delivery, effect.id) if effect.kind == "send" else None
        return line, link

    def _is_hidden(self, node: NodeId, path: Path) -> bool:
        """Whether an attribute's path is private to the given code, and the user has not asked for those."""
        if self._shows_private or not any(isinstance(key, str) and key.startswith("_") for key in path):
            return False
        return is_private(self.debugger.timeline.state(node, self.debugger.position).attributes, path)

    def _shown_nodes(self) -> list[NodeId]:
        """Return the nodes to display: those from ``nodes_near``, plus any node selected in the filter."""
        timeline = self.debugger.timeline
        step = self.debugger.step
        wanted = {*timeline.nodes_near([step], MAX_NODES)[:MAX_NODES], step.node, self._filter}
        return [node for node in timeline.nodes if node in wanted and timeline.of_node(node)]

    def _node_panel(self, node: NodeId) -> dict[str, Any]:
        """Return a node's status, attributes, storage and timers after the current step."""
        state = self.debugger.timeline.state(node, self.debugger.position)
        attributes = {} if state.status == "down" else state.snapshot.attributes
        # Expanding an object asks for all its fields, so only attributes are hidden.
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

    def _rows(self, node: NodeId, fields: Mapping[str, Any], *, is_storage: bool) -> list[dict[str, Any]]:
        """Return the table rows for a node's attributes or storage."""
        tree = StateTree(self.debugger, node, self._tree_memory, self._link, is_storage=is_storage)
        rows: list[dict[str, Any]] = []
        for name, value in fields.items():
            rows.extend(tree.rows(path=(name,), label=name, value=value))
        return rows

    def _options(self) -> list[tuple[str, list[tuple[str, int]]]]:
        """Return the what-if buttons, grouped by the message, timer or node that they act on.

        If there are too many, the buttons for the oldest messages are omitted.
        """

        def button(action: Action) -> tuple[str, int]:
            return action.method.capitalize(), self._link(self.debugger.act, action)

        newest = self.debugger.options()[-2 * MAX_OPTIONS :]  # a message has two actions: deliver and drop
        groups = groupby(newest, key=lambda action: action.subject)
        return [(subject, list(map(button, actions))) for subject, actions in groups]


def _violation_position(timeline: Timeline) -> int:
    """Return the index of the step from which the invariant is violated or, if unknown, of the last step."""
    if timeline.failed_at is not None:
        return timeline.failed_at
    marks = timeline.violation.marks if timeline.violation else ()
    if marks and all(mark.row is not None for mark in marks):  # it is known when each value was set
        return max((timeline.index(origin.step) for origin in timeline.evidence.origins), default=0)
    return len(timeline.steps) - 1


def _time(step: Step) -> str:
    return "" if step.time_ms is None else f"{step.time_ms:,.1f} ms"


def mimebundle(debugger: Session) -> Any:
    """Return the MIME bundle of the debugger widget, with a static fallback for saved notebooks."""
    diagram = Diagram(debugger.timeline, debugger.position)
    svg = diagram.svg()
    summary = repr(debugger)
    other_formats = {"image/svg+xml": svg, "text/plain": summary}
    try:
        from labkit.figures.live import debugger_view
    except ImportError:  # no anywidget
        return other_formats
    view = View(lambda: debugger)
    view.apply({"name": "open"})
    static_html = (
        image(svg, f"Space-time diagram. {diagram.scene.title}.")
        + f'<pre style="{STATIC_TEXT_STYLE}">{clean(summary)}</pre>'
    )
    return debugger_view(view).bundle(static_html, other_formats)


def button_html(open_debugger: Callable[[], Session]) -> str:
    """Return the HTML for a button that opens a debugger, or "" if widgets cannot be embedded in HTML."""
    try:
        from labkit.figures.live import debugger_view, place_in_html
    except ImportError:  # no anywidget
        return ""
    return place_in_html(lambda: debugger_view(View(open_debugger)))


def _left_out(changes: int, effects: int) -> str:
    """Count the changes and effects that the page has no room for."""
    counts = {"more change": changes, "more effect": effects}
    texts = [counted(count, noun) for noun, count in counts.items() if count > 0]
    if not texts:
        return ""
    return f"Left out: {' and '.join(texts)}. In Python, step.full_text has them all."
