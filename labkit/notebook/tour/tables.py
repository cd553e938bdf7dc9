"""Prepare the state of a tour's nodes and clients for the tables in the cluster panel.

A ``Replica`` is a snapshot of one node's state, and a ``Show`` collects the fields to display. A tour may
choose those fields with a `display` function, or derive the state from the messages with a *monitor*.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress

from labkit.figures.panel_nodes import LEADERS
from labkit.nodes.message import NodeId
from labkit.notebook.tour.run import State
from labkit.state.conflicts import Conflict, Mark, Moment, evidence_for
from labkit.state.declaration import Show, Snapshot
from labkit.state.replicas import Replica


def monitored(replica: Replica, derived: State) -> Replica:
    """Add the state that a monitor has derived to a replica, and display all of that state."""
    show = Show()
    for name in derived:
        show.field(name)
    is_leader = derived.get("role") in LEADERS
    show.leads(is_leader)
    return Replica(
        {**replica.attributes, **derived}, storage={}, status=replica.status, display=show.display()
    )


def labelled_as_disk(replica: Replica) -> Replica:
    """Label the row of a crashed member as the contents of its disk."""
    return replica._replace(status="on disk") if replica.status == "down" else replica


def marked_cells(marks: Iterable[Mark], replicas: Mapping[NodeId, Replica]) -> list[Conflict]:
    """Return the table cells to highlight as wrong, which `marks` name, with their current values."""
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


def displayed(id: NodeId, replica: Replica, display: Callable[[NodeId, State, Show], None]) -> Replica:
    """Apply a script's `display` to a replica. A process reports a dict as pairs, so those are converted."""
    show = Show()
    state = dict(replica.attributes)
    # A node that is down or still starting lacks attributes, and a wrong program may have any value in them.
    with suppress(LookupError, AttributeError, TypeError, ValueError):
        display(id, {**replica.storage, **state}, show)

    for field in show.display().fields.values():
        if field.is_dict and field.name in state:
            with suppress(TypeError, ValueError):
                state[field.name] = dict(state[field.name])
    return replica._replace(attributes=state, display=show.display())
