"""``TourPanel``: a cluster panel that shows the nodes in the way that a tour's script asks for.

The plain ``Panel`` shows each node's own attributes. A script can change that:

- Its ``monitor`` derives each node's state from the messages, for example that n1 leads because it sends
  heartbeats. A project needs this, since the learner chooses the attributes' names.
- Its ``display`` chooses the fields to show.

The subclass ``LiveTour`` adds the steps.
"""

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import asdict
from typing import Any

from labkit.cluster import Cluster
from labkit.course.tour.failure import conflict_sides
from labkit.course.tour.run import State
from labkit.course.tour.script import STATE_ERRORS, Script
from labkit.figures.cluster_panel.form_rules import FormRules
from labkit.figures.cluster_panel.node_summary import LEADERS
from labkit.figures.cluster_panel.panel import Panel
from labkit.figures.cluster_panel.panel_nodes import state_tables
from labkit.figures.html_tree import Element
from labkit.nodes.handles import stops
from labkit.nodes.message import NodeId
from labkit.support.state.conflicts import Conflict, Mark, Moment, evidence_for
from labkit.support.state.declaration import Show, Snapshot
from labkit.support.state.replica_rows import Replica
from labkit.support.state.values.copying import snapshot


class TourPanel(Panel):
    """A panel of `cluster`, with the tables that `script` asks for."""

    def __init__(self, cluster: Cluster, script: Script) -> None:
        rules = FormRules(script.operations, script.field_labels) if script.operations else None
        super().__init__(cluster, shown=script.shown, example=script.example, rules=rules)
        self._script = script
        self.clear_failures()

    def clear_failures(self) -> None:
        """Undo all calls of ``show_failure``."""
        self._has_failed_step = False
        self.marked_cells: list[Conflict] = []
        self.latest_marks: list[Mark] = []

    def show_failure(self, marks: Iterable[Mark]) -> None:
        """Note that a step has failed, and highlight the wrong values, which `marks` name."""
        self._has_failed_step = True
        self.latest_marks = list(marks)
        sides = conflict_sides(self.latest_marks)
        wrong = [mark for mark in self.latest_marks if mark not in sides]
        self.marked_cells += marked_cells(wrong, self._replicas())

    def states(self, ids: Iterable[NodeId] = ()) -> dict[NodeId, State]:
        """Return the state of those `ids` (by default, all shown) that are up, from the monitor if any."""
        up = [node_id for node_id in ids or self.nodes if self.cluster.is_up(node_id)]
        monitor = self._script.monitor
        observed = monitor(self.cluster) if monitor else self.cluster.observations(*up)
        return {node_id: observed[node_id] for node_id in up if observed.get(node_id)}

    def slider_values(self) -> dict[str, float]:
        """Return the mean delay and loss rate of the links. Steps change them too, not only sliders."""
        link = asdict(self._script.link)
        for method, endpoints, settings in self.cluster.link_changes:
            sets_all_links = method == "set_link" and not all(endpoints)  # an omitted endpoint is None
            if sets_all_links:
                link |= settings
        return {"delay_ms": sum(link["delay_ms"]) / 2, "loss": link["loss"]}

    def snapshot(self) -> dict[str, Any]:
        """Return the panel's state for a recording, without the event log and the animations."""
        with stops.ignored():  # the tour itself reports an unwritten exercise
            frame = self._next_state(self.public_replicas())
        return frame | {"lines": [], "flights": [], "actions": [], "link": {**self.link}, "isOver": False}

    def public_replicas(self) -> dict[str, Replica]:
        """Return the members' state for cards and recordings.

        With a monitor, the nodes' own attributes are left out, as they could reveal a project's solution.
        """
        with stops.ignored():
            if self._script.monitor is None:
                return self._replicas()
            self._read_trace()  # updates ``self.status``
            empty = {node_id: Replica(attributes={}, status=self.status[node_id]) for node_id in self.nodes}
            replicas = apply_script(empty, self._script, self.cluster)
            return {node_id: _copy_of(replica) for node_id, replica in replicas.items()}

    # To refresh, Panel reads ``_replicas()``, and passes them to ``_next_state``. That builds a *frame*, the
    # JSON object that the widget draws, with the help of ``_tables``. A tour adjusts all three.

    def _replicas(self) -> dict[str, Replica]:
        self._read_trace()
        return apply_script(super()._replicas(), self._script, self.cluster)

    def _tables(self, replicas: dict[str, Replica]) -> Element | None:
        if self._script.monitor_reads_disks:
            replicas = {node_id: labelled_as_disk(replica) for node_id, replica in replicas.items()}
        return state_tables(replicas, self.members, self._script.heading, self.marked_cells)

    def _next_state(self, replicas: dict[str, Replica]) -> dict[str, Any]:
        frame = super()._next_state(replicas)
        if self._has_failed_step:
            frame["violation"] = ""  # the narration already says what went wrong
        return frame


# -- Preparing the members' state for the panel's tables -------------------------------------------


def apply_script(replicas: dict[str, Replica], script: Script, cluster: Cluster) -> dict[str, Replica]:
    """Add the state from the script's ``monitor``, and let its ``display`` choose the fields to show."""
    if script.monitor:
        derived = script.monitor(cluster)
        replicas = {
            node_id: _with_monitor_state(replica, derived.get(node_id, {}))
            for node_id, replica in replicas.items()
        }
    if script.display:
        replicas = {
            node_id: with_display(node_id, replica, script.display) for node_id, replica in replicas.items()
        }
    return replicas


def _with_monitor_state(replica: Replica, derived: State) -> Replica:
    """Add the state that a monitor has derived to a replica, and display all of that state."""
    show = Show()
    for name in derived:
        show.field(name)
    is_leader = derived.get("role") in LEADERS
    show.leads(is_leader)
    return Replica(
        {**replica.attributes, **derived}, storage={}, status=replica.status, display=show.display()
    )


def _copy_of(replica: Replica) -> Replica:
    """Copy the state from a monitor, which may reuse its objects. They keep their classes if possible."""
    attributes = {}
    for name, value in replica.attributes.items():
        try:
            attributes[name] = deepcopy(value)
        except Exception:  # such as the result of ``dict.keys()``
            attributes[name] = snapshot(value)
    return replica._replace(attributes=attributes)


def with_display(
    id: NodeId, replica: Replica, choose_fields: Callable[[NodeId, State, Show], None]
) -> Replica:
    """Return the replica with the fields to show that a script's function chooses."""
    show = Show()
    with suppress(*STATE_ERRORS):
        choose_fields(id, {**replica.storage, **replica.attributes}, show)
    return replica._replace(display=show.display())


def labelled_as_disk(replica: Replica) -> Replica:
    """Label the row of a crashed member as the contents of its disk."""
    return replica._replace(status="on disk") if replica.status == "down" else replica


def marked_cells(marks: Iterable[Mark], replicas: Mapping[NodeId, Replica]) -> list[Conflict]:
    """Look up the table cells that `marks` name as wrong, and return them with their current values."""
    # ``evidence_for`` searches a history of states. Give it one that consists of only the current states.
    moments = [
        Moment(
            step=0,
            row=0,
            node=node_id,
            state=Snapshot({**replica.storage, **replica.attributes}, replica.display),
        )
        for node_id, replica in replicas.items()
    ]
    return list(evidence_for(list(marks), moments).conflicts)
