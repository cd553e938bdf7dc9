"""The debugger widget's view model: ``look`` describes what to draw, and ``apply`` handles a command.

All strings are plain text. The script in ``figures/js/debugger.js`` only draws them and reports clicks.
"""

from __future__ import annotations

import base64
from bisect import bisect_left
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import groupby, islice
from typing import Any

from labkit.debugger.branching import Action
from labkit.debugger.diagram import Diagram
from labkit.debugger.session import Session
from labkit.debugger.steps import Step, StepResults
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
from labkit.state.declaration import LOG
from labkit.state.diff import subscript
from labkit.state.replicas import comparison
from labkit.state.text import cut_message, text
from labkit.state.values import Path, is_private, parts_of

LISTED_STEPS, MAX_NODES, MAX_ENTRIES, MAX_LINES, MAX_OPTIONS = 11, 10, 100, 60, 80
LISTED_LENGTH, VALUE_LENGTH, DETAIL_LENGTH = 44, 140, 600
FILTERS = {"step": "all steps", "fault": "faults", "loss": "lost messages", "print": "prints"}
STILL = "max-height: 24em; overflow: auto; white-space: pre-wrap; word-break: normal"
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
        self._filter, self._query, self._notice = "step", "", ""
        self._listed: tuple[Any, Sequence[int]] = None, ()
        self._expanded: set[tuple[NodeId, bool, Path]] = set()
        self._shows_private = False
        self._links: list[Callable[[], object]] = []
        self._serial = 0
        self._texts: dict[int, tuple[Any, str]] = {}
        self._earlier_texts = self._texts

    def apply(self, command: Mapping[str, Any]) -> None:
        """Execute a command from the browser. Any error is displayed as a notice in the view."""
        self._notice = ""
        try:
            self._apply(command["name"], command.get("value"), command.get("serial"))
        except Exception as error:  # nobody would see a traceback from a widget's callback
            message = str(error) if isinstance(error, ValueError) else f"{type(error).__name__}: {error}"
            self._notice = message

    def _apply(self, name: str, value: Any, serial: int | None) -> None:
        if name == "open":
            self.debugger, self._is_open = self._open().copy(), True
        elif name == "link" and serial == self._serial:  # ignore clicks on a stale rendering
            self._links[value]()
        elif name == "move":
            what = "match" if self._filter == SEARCH else self.debugger.name_of(self._filter)
            self.debugger.move(self._stops(), value, what)
        elif name == "fault":
            (self.debugger.forward if value > 0 else self.debugger.back)("fault")
        elif name == "position":
            self.debugger.position = max(0, min(int(value), len(self.debugger.timeline.steps) - 1))
        elif name == "filter":
            self._filter = value
        elif name == "private":
            self._shows_private = bool(value)
        elif name == "search":
            self._search(value)
        elif name == "rerun":
            self.debugger = self.debugger.rerun()
        elif name in ("goto", "run"):
            getattr(self.debugger, name)(value)
        elif name in ("to_send", "original"):
            getattr(self.debugger, name)()

    def _search(self, query: str) -> None:
        self._query, self._filter = query, SEARCH if query.strip() else "step"
        if query.strip() and (stops := self._stops()):
            self.debugger.position = stops[0]

    def _stops(self) -> Sequence[int]:
        """Return the indexes of the steps that match the current filter."""
        key = self.debugger.timeline, self._filter, self._query
        if self._listed[0] != key:
            is_search = self._filter == SEARCH
            self._listed = (
                key,
                self.debugger.matches(self._query) if is_search else self.debugger.stops(key[1]),
            )
        return self._listed[1]

    def _link(self, action: Callable[..., object], *arguments: Any, **named: Any) -> int:
        """Register a callback, and return the number that the browser sends to invoke it."""
        self._links.append(partial(action, *arguments, **named))
        return len(self._links) - 1

    def look(self) -> dict[str, Any]:
        """Return all the data that the widget displays, in JSON-serializable form."""
        self._links, self._serial = [], self._serial + 1
        self._earlier_texts, self._texts = self._texts, {}
        common = {"serial": self._serial, "notice": self._notice, "isOpen": self._is_open}
        if not self._is_open:
            return common
        debugger, timeline = self.debugger, self.debugger.timeline
        diagram = Diagram(timeline, debugger.position)
        filters = FILTERS | {id: f"steps of {id}" for id in timeline.nodes}
        if timeline.background:
            filters["protocol"] = "steps of your protocol"
        return common | {
            "verdict": cut_message(debugger.verdict, DETAIL_LENGTH),
            "hasFailed": timeline.violation is not None and not timeline.violation.is_unwritten,
            "failedAt": timeline.failed_at,
            "origins": [(one.when, one.text, timeline.index(one.step)) for one in debugger.origins],
            "notes": debugger.notes,
            "position": debugger.position,
            "count": len(timeline.steps),
            "number": str(debugger.step.number),
            "last": str(timeline.steps[-1].number),
            "filters": list((filters | ({SEARCH: "search results"} if self._query.strip() else {})).items()),
            "filter": self._filter,
            "showsPrivate": self._shows_private,
            "picture": base64.b64encode(themed(diagram.svg()).encode()).decode(),
            "alt": f"{diagram.scene.title}. Space-time diagram of {diagram.scene.summary()}.",
            "columns": [(*column, repr(timeline.steps[column[0]])) for column in diagram.columns()],
            "list": self._list(),
            "step": self._step(debugger.step),
            "replicas": self._replicas(),
            "nodes": [self._node(id) for id in self._shown_nodes()],
            "options": self._options(),
            "canBranch": timeline.setup is not None,
            "isBranch": debugger.branch_point is not None,
            "line": debugger.line,
        }

    def _replicas(self) -> Element | None:
        timeline, step = self.debugger.timeline, self.debugger.step
        rows = (row for one in islice(timeline.steps, self.debugger.position + 1) for row in one.events)
        setup, what = timeline.setup, timeline.violation.what if timeline.violation else ""
        found = comparison(
            f"Replicas after step {step.number}",
            self.debugger.replicas(),
            f"{step.node} {what}",
            lambda: protocol_tables(setup.judge, setup.system, rows, what) if setup else [],
            self._evidence(),
        )
        return found and elements(found)

    def _evidence(self) -> Evidence:
        """Return the values to mark. Before the violation, none of them violates the invariant yet."""
        timeline = self.debugger.timeline
        rows = [mark.row for mark in timeline.violation.marks] if timeline.violation else []
        if timeline.failed_at is not None:
            violated_at = timeline.failed_at
        elif rows and None not in rows:
            violated_at = max(
                (timeline.index(origin.step) for origin in timeline.evidence.origins), default=0
            )
        else:
            violated_at = len(timeline.steps) - 1
        return timeline.evidence if self.debugger.position >= violated_at else Evidence()

    def _list(self) -> dict[str, Any]:
        stops, steps = self._stops(), self.debugger.timeline.steps
        middle = bisect_left(stops, self.debugger.position)
        first = max(0, min(middle - LISTED_STEPS // 2, len(stops) - LISTED_STEPS))
        shown = stops[first : first + LISTED_STEPS]
        rows = [(i, str(steps[i].number), _time(steps[i]), steps[i].title(LISTED_LENGTH)) for i in shown]
        caption = f"{first + 1:,} to {first + len(shown):,} of {len(stops):,}" if shown else "none"
        return {"rows": rows, "caption": "" if self._filter == "step" else caption}

    def _step(self, step: Step) -> dict[str, Any]:
        timeline = self.debugger.timeline
        event = step.event
        results = step.results(with_background=self._shows_private)
        changes = self._change_lines(step.node, results)
        is_message = step.foreground.input.kind in ("deliver", "drop")
        sent = timeline.sends.get((event.peer, event.id)) if is_message else None
        more = [
            *timeline.notes_on(step),
            _left_out(len(changes) - MAX_LINES, len(results.effects) - MAX_LINES),
        ]
        if results.background:
            more.append(background_left_out(results.background))
        return {
            "heading": f"Step {step.number}" + (f" at {_time(step)}" if step.time_ms is not None else ""),
            "title": step.title(4 * DETAIL_LENGTH),
            "sentAt": sent and str(timeline.steps[sent[0]].number),
            "changes": changes[:MAX_LINES],
            "effects": [self._effect(step, effect) for effect in results.effects[:MAX_LINES]],
            "more": " ".join(filter(None, more)),
        }

    def _change_lines(self, node: NodeId, results: StepResults) -> list[str]:
        shown = [change for change in results.changes if not self._is_hidden(node, change.path)]
        lines = [change.describe(DETAIL_LENGTH) for change in shown]
        if hidden := len(results.changes) - len(shown):
            lines.append(f"({counted(hidden, 'change')} to private fields)")
        return lines + [f"storage {change.describe(DETAIL_LENGTH)}" for change in results.storage_changes]

    def _effect(self, step: Step, effect: Event) -> tuple[str, Any]:
        """Return an effect's line and, for a message, the link to its delivery."""
        line = cut(step.describe_effect(effect, DETAIL_LENGTH), 4 * DETAIL_LENGTH)
        return line, self._link(self.debugger.to_delivery, effect.id) if effect.kind == "send" else None

    def _is_hidden(self, node: NodeId, path: Path) -> bool:
        """Whether an attribute's path is private to the given code, and the user has not asked for those."""
        if self._shows_private or not any(isinstance(key, str) and key.startswith("_") for key in path):
            return False
        return is_private(self.debugger.timeline.state(node, self.debugger.position).attributes, path)

    def _shown_nodes(self) -> list[NodeId]:
        """Return the nodes to display: those from ``nodes_near``, plus any node selected in the filter."""
        timeline, step = self.debugger.timeline, self.debugger.step
        wanted = {*timeline.nodes_near([step], MAX_NODES)[:MAX_NODES], step.node, self._filter}
        return [id for id in timeline.nodes if id in wanted and timeline.of_node(id)]

    def _node(self, id: NodeId) -> dict[str, Any]:
        step, state = self.debugger.step, self.debugger.timeline.state(id, self.debugger.position)
        sections = []
        for is_storage, fields in enumerate(
            (state.attributes if state.status != "down" else {}, state.storage)
        ):
            changes = (step.storage_changes if is_storage else step.changes) if step.node == id else []
            changed = {change.path[:end] for change in changes for end in range(1, len(change.path) + 1)}
            rows = (
                row
                for name, value in (fields or {}).items()
                for row in self._rows(id, bool(is_storage), (name,), name, value, changed)
            )
            sections.append(list(rows))
        timers = ", ".join(text(name, 40) for name in islice(state.timers, 20))
        return {
            "id": id, "status": state.status, "isCurrent": step.node == id,
            "state": sections[0], "storage": sections[1], "timers": timers + ", …" * (len(state.timers) > 20),
        }  # fmt: skip

    def _rows(
        self, node: NodeId, is_storage: bool, path: Path, name: str, value: Any, changed: set[Path]
    ) -> Iterator[dict[str, Any]]:
        """Yield the table row for `value`. If that row is expanded, also yield rows for the nested values."""
        if not is_storage and len(path) == 1 and self._is_hidden(node, path):
            return  # expanding an object asks for all its fields, so only attributes are hidden
        key = node, is_storage, path
        is_open = key in self._expanded
        has_parts = bool(value if type(value) in (dict, list, tuple) else parts_of(value))
        shown = self._text(value)
        parts = list(parts_of(value).items()) if is_open and has_parts else []
        yield {
            "key": f"{node} {is_storage} {path!r}", "name": name, "depth": len(path) - 1,
            "value": _count(parts) if parts else text(value, 20 * DETAIL_LENGTH) if is_open else shown,
            "isChanged": path in changed, "isOpen": is_open,
            "toggle": self._link(self._expanded.symmetric_difference_update, [key])
            if has_parts or "…" in shown else None,
            "history": self._link(self.debugger.last_change, node, *path, storage=is_storage),
        }  # fmt: skip
        first = self._first_index(node, path) if parts and isinstance(value, list | tuple) else None
        for part, item in parts[-MAX_ENTRIES:]:
            label = (
                subscript(value, part) if first is None or type(part) is not int else f"index {first + part}"
            )
            yield from self._rows(node, is_storage, (*path, part), label, item, changed)

    def _first_index(self, node: NodeId, path: Path) -> int | None:
        """Return the first index of the log at `path`, or None if the node declares no log there."""
        fields = self.debugger.timeline.state(node, self.debugger.position).display.fields.values()
        return next((field.first_index for field in fields if field.kind == LOG and field.path == path), None)

    def _text(self, value: Any) -> str:
        """Format a value. Snapshots share the values that a step leaves unchanged, so reuse their texts."""
        known = self._earlier_texts.get(id(value)) or (value, text(value, VALUE_LENGTH))
        self._texts[id(value)] = known  # holding the value keeps its id unique
        return known[1]

    def _options(self) -> list[Any]:
        """Return the what-if buttons, grouped by the message, timer or node that they act on.

        If there are too many, the buttons for the oldest messages are omitted.
        """

        def button(action: Action) -> tuple[str, int]:
            return action.method.capitalize(), self._link(self.debugger.act, action)

        groups = groupby(self.debugger.options()[-2 * MAX_OPTIONS :], key=lambda action: action.subject)
        return [(subject, [button(action) for action in actions]) for subject, actions in groups]


def _count(parts: list[Any]) -> str:
    return counted(len(parts), "item") + f", the last {MAX_ENTRIES} shown" * (len(parts) > MAX_ENTRIES)


def _time(step: Step) -> str:
    return "" if step.time_ms is None else f"{step.time_ms:,.1f} ms"


def mimebundle(debugger: Session) -> Any:
    """Return the MIME bundle of the debugger widget, with a static fallback for saved notebooks."""
    diagram = Diagram(debugger.timeline, debugger.position)
    svg, summary = diagram.svg(), repr(debugger)
    beside = {"image/svg+xml": svg, "text/plain": summary}
    try:
        from labkit.figures.live import debugger_view
    except ImportError:  # no anywidget
        return beside
    view = View(lambda: debugger)
    view.apply({"name": "open"})
    still = (
        image(svg, f"Space-time diagram. {diagram.scene.title}.")
        + f'<pre style="{STILL}">{clean(summary)}</pre>'
    )
    return debugger_view(view).bundle(still, beside)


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
