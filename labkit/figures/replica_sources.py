"""Read the nodes' state from a simulation, a cluster, a recording, a debugger or a dict.

``compare_replicas`` and the cluster panel show the result. Sources are recognized by their methods, since
this package may not import their classes.
"""

from collections.abc import Mapping
from typing import Any

from labkit.nodes.capture.node_state import RULES, snapshot_of
from labkit.nodes.capture.observed_state import observed_snapshot
from labkit.nodes.message import NodeId
from labkit.support.state.replica_rows import Replica
from labkit.support.state.values import snapshot


def replicas_in(source: Any) -> Mapping[NodeId, Replica]:
    """Return a copy of each node's state. Raises TypeError for an unsupported `source`."""
    if hasattr(source, "replicas"):  # a debugger
        return dict(source.replicas())
    if isinstance(source, Mapping) and all(isinstance(state, Mapping) for state in source.values()):
        return {str(node_id): _replica_of_dict(state) for node_id, state in source.items()}
    if hasattr(source, "observe") and hasattr(source, "system"):
        return _observed_replicas(source)
    raise TypeError(
        f"cannot compare the replicas of a {type(source).__name__}; pass a run, a cluster, a debugger, "
        'or a dict such as {"n1": {"log": [...]}, "n2": {"log": [...]}}'
    )


def _replica_of_dict(state: Mapping[Any, Any]) -> Replica:
    attributes = {str(name): value for name, value in state.items()}
    return Replica(snapshot(attributes, rules=RULES))


def _observed_replicas(source: Any) -> dict[NodeId, Replica]:
    """Return each server's state in a simulation, a cluster or a recording."""
    node_ids = source.system.node_ids
    down = {node_id for node_id in node_ids if hasattr(source, "is_up") and not source.is_up(node_id)}
    replicas = {}
    for node_id in node_ids:
        if node_id in down:
            replicas[node_id] = replica_of(source, node_id, observed={}, status="down")
        else:
            replicas[node_id] = replica_of(source, node_id, source.observe(node_id))
    return replicas


def replica_of(source: Any, id: NodeId, observed: Mapping[str, Any], status: str = "up") -> Replica:
    """Return a node's state in a simulation, a cluster or a recording.

    `observed` holds the attributes that ``source.observe(id)`` returned. `status` is "up", "down" or
    "paused". A node that is down has only its stored values.
    """
    storage = source.storage(id) if hasattr(source, "storage") else {}
    if status != "down" and hasattr(source, "handle"):  # the node runs in this process, so read it directly
        return Replica.of(snapshot_of(source.handle(id)), storage, status)
    state = observed_snapshot(source, id, {} if status == "down" else observed, storage)
    return Replica.of(state, storage, status)
