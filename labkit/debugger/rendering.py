"""Build the data that the debugger widget draws for the current *step*: one event with its effects.

``ViewState`` calls ``PageRenderer.page`` after each command. The page has the run's verdict, a diagram and a
list of the nearby steps, the current step's details, each node's state, and buttons for what-if actions such
as dropping a message. ``view_data`` documents every key. The browser treats strings as text, never as HTML.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass
from functools import partial
from itertools import groupby

from labkit.debugger.branching import Action
from labkit.debugger.diagram import Diagram
from labkit.debugger.node_panels import NodePanelRenderer
from labkit.debugger.replica_panel import replica_panel
from labkit.debugger.session import Session
from labkit.debugger.state_tree import TreeMemory
from labkit.debugger.step_filter import StepFilter
from labkit.debugger.step_panels import DETAIL_LENGTH, step_details, step_list
from labkit.debugger.view_data import ButtonData, DebuggerPage, RegisterCallback
from labkit.figures.assets import themed
from labkit.state.text import cut_message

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
