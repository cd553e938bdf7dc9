"""Summarize the nodes' state for the report of a failed simulation.

``whereabouts`` locates the *subject values*, which the failure is about, such as a lost write:

    'c1-3': in the memory of n1, n2, in the storage of no node

``storm_state_lines`` shows the state at the start of a *message storm*, an endless cycle of messages. Both
take an ``Excerpt``, which holds the steps (handler calls) that the report shows.
"""

from __future__ import annotations

import textwrap
from collections.abc import Sequence

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.run_step import State
from labkit.nodes.formatting import brief
from labkit.nodes.handle import view
from labkit.nodes.plain import counted
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.declaration import Snapshot
from labkit.state.text import SHORT_MAX
from labkit.state.values import is_same, public

NODES_SHOWN = 3
"""The number of nodes whose state is shown for a message storm."""
NODES_NAMED_MAX = 6
"""A longer list of nodes is only counted."""
STATE_MAX = 150
"""The number of characters for a value that one node stores about another."""
STORM_STATE_LINES = 4
STORM_STATE_COLUMNS = 100
"""The space for one node's state at the beginning of a message storm."""


def whereabouts(run: ScriptedSimulation, excerpt: Excerpt, states: dict[str, Snapshot]) -> str:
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


def storm_state_lines(excerpt: Excerpt, states: dict[str, Snapshot]) -> list[str]:
    """Format the states of the nodes in a storm's cycle, starting with what each stores about the others."""
    nodes = list(dict.fromkeys(step.node for step in excerpt.cycle))[:NODES_SHOWN]
    lines = [f"after the first round of the cycle (step {excerpt.cycle[-1].number})"]
    for node in nodes:
        peers = [peer for peer in nodes if peer != node]
        assignments = _assignments(public(states[node].attributes), peers, excerpt)
        text = f"{node}: " + "; ".join(assignments)
        lines += textwrap.wrap(
            text, STORM_STATE_COLUMNS, subsequent_indent="    ", max_lines=STORM_STATE_LINES, placeholder=" …"
        )
    return lines


def _assignments(state: State, peers: Sequence[str], excerpt: Excerpt) -> list[str]:
    """Format a state as "name = value": the entries about `peers`, then short values, then long ones."""
    about_peers = []
    others = []
    for name in _by_relevance(state, excerpt):
        if name not in state:
            continue
        value = state[name]
        keys = [peer for peer in peers if type(value) is dict and peer in value]
        if keys:
            about_peers += [f"{name}[{peer!r}] = {brief(value[peer], STATE_MAX)}" for peer in keys]
        else:
            others.append(f"{name} = {brief(value, STORM_STATE_COLUMNS)}")

    others.sort(key=lambda assignment: len(assignment) > SHORT_MAX)
    return about_peers + others


def _by_relevance(state: State, excerpt: Excerpt) -> list[str]:
    """Order attribute names: those with a subject value, then those that the excerpt changes, then others.

    Counters that periodic timers update come last.
    """
    names = list(excerpt.subjects.held_in(state))
    for step in excerpt.ranked:
        if not step.is_first_boot:
            names += [
                name
                for name in step.attributes_after
                if not is_same(step.attributes_before.get(name), step.attributes_after[name])
            ]
    names.extend(state)

    def is_tick_counter(name: str) -> bool:
        return name in excerpt.tick_counters and type(state.get(name)) is int

    return sorted(dict.fromkeys(names), key=is_tick_counter)


def _stored(run: ScriptedSimulation, node: str) -> State:
    """Return a node's storage, except integers. A field's name may be a subject value, so it is included."""
    return {name: (name, view(value)) for name, value in run.storage(node).items() if type(value) is not int}


def _node_list(nodes: Sequence[str]) -> str:
    if not nodes:
        return "no node"
    return ", ".join(nodes) if len(nodes) <= NODES_NAMED_MAX else counted(len(nodes), "node")
