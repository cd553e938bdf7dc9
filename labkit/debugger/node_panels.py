"""Build the debugger's panel for each node, with its current status, attributes, storage and timers."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import islice
from typing import Any

from labkit.debugger.diagram import nodes_near
from labkit.debugger.session import Session
from labkit.debugger.state_tree import StateTree, TreeMemory
from labkit.debugger.view_data import NodePanel, RegisterCallback, TreeRow
from labkit.nodes.message import NodeId
from labkit.state.text import text
from labkit.state.values import Path, is_private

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
