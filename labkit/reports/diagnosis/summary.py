"""Say which servers hold a failure's subject values at the end of the run, for the failure report.

For a lost write of "c1-3":

    c1-3: in the memory of n1, n2, in the storage of no node

``subjects.held_in(state)`` finds the attributes that contain such a value.
"""

from collections.abc import Sequence

from labkit.nodes.inspection.views import view
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.recording.run_step import State
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import brief

NODES_NAMED_MAX = 6
"""A longer list of nodes is only counted."""


def describe_value_holders(run: ScriptedSimulation, excerpt: Excerpt, states: dict[str, Snapshot]) -> str:
    """Say which servers hold the subject values at the end of the run, or "" if no step had one."""
    steps_with_subject_values = excerpt.failure.moves.steps
    if not steps_with_subject_values:
        return ""
    subjects = excerpt.subjects
    servers = [node for node in run.trace.nodes if node in excerpt.servers and node in states]
    in_memory = [node for node in servers if run.is_up(node) and subjects.held_in(states[node].attributes)]
    in_storage = [node for node in servers if subjects.held_in(_stored(run, node))]
    values = " or ".join(map(brief, subjects.values))
    return f"{values}: in the memory of {_node_list(in_memory)}, in the storage of {_node_list(in_storage)}"


def _stored(run: ScriptedSimulation, node: str) -> State:
    """Return a node's storage, except integers. A field's name may be a subject value, so it is included."""
    return {name: (name, view(value)) for name, value in run.storage(node).items() if type(value) is not int}


def _node_list(nodes: Sequence[str]) -> str:
    if not nodes:
        return "no node"
    return ", ".join(nodes) if len(nodes) <= NODES_NAMED_MAX else counted(len(nodes), "node")
