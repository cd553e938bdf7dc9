"""Summarize the state in a failed simulation: where its subject values are, and how a storm began.

An ``Excerpt`` selects the steps. Its *subject values* are the values that the failure is about, such as a
key.
"""

from __future__ import annotations

import textwrap
from collections.abc import Sequence

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.excerpt_steps import formatted_step
from labkit.diagnosis.run_step import State
from labkit.nodes.formatting import brief
from labkit.nodes.handle import view
from labkit.nodes.plain import counted
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.declaration import Snapshot
from labkit.state.text import SHORT_MAX
from labkit.state.values import is_same, public

NODES_SHOWN = 3
STATE_MAX = 150
STORM_STATE_LINES, STORM_STATE_COLUMNS = 4, 100
"""The space for one node's state at the beginning of a message storm."""


def whereabouts(run: ScriptedSimulation, excerpt: Excerpt, states: dict[str, Snapshot]) -> str:
    """Say which servers hold the subject values at the end of the run. Return "" if none of them moved."""
    if not excerpt.moves:
        return ""
    subjects = excerpt.subjects
    servers = [id for id in run.trace.nodes if id in excerpt.servers and id in states]
    holders = [id for id in servers if run.is_up(id) and subjects.held_in(states[id].attributes)]
    stored = [id for id in servers if subjects.held_in(_stored(run, id))]
    values = " or ".join(map(brief, subjects.values))
    return f"{values}: in the memory of {_some(holders)}, in the storage of {_some(stored)}"


def storm_state_lines(excerpt: Excerpt, states: dict[str, Snapshot]) -> list[str]:
    """Format the states of the nodes in a storm's cycle, starting with what each stores about the others."""
    nodes = list(dict.fromkeys(step.node for step in excerpt.cycle))[:NODES_SHOWN]
    lines = [f"after the first round of the cycle (step {excerpt.cycle[-1].number})"]
    for id in nodes:
        state, about_peers, others = public(states[id].attributes), list[str](), list[str]()
        for name in (name for name in _by_relevance(state, excerpt) if name in state):
            value = state[name]
            peers = [peer for peer in nodes if peer != id and type(value) is dict and peer in value]
            about_peers += [f"{name}[{peer!r}] = {brief(value[peer], STATE_MAX)}" for peer in peers]
            others += [] if peers else [f"{name} = {brief(value, STORM_STATE_COLUMNS)}"]
        text = f"{id}: {'; '.join(about_peers + sorted(others, key=lambda one: len(one) > SHORT_MAX))}"
        lines += textwrap.wrap(
            text, STORM_STATE_COLUMNS, subsequent_indent="    ", max_lines=STORM_STATE_LINES, placeholder=" …"
        )
    return lines


def _by_relevance(state: State, excerpt: Excerpt) -> list[str]:
    """Order attribute names: those with a subject value, then those that the excerpt changes, then others.

    Tick counters come last.
    """
    names = list(excerpt.subjects.held_in(state))
    for step in excerpt.ranked:
        if step.previous:
            names += [name for name in step.after if not is_same(step.before.get(name), step.after[name])]
    return sorted(
        dict.fromkeys([*names, *state]),
        key=lambda name: name in excerpt.counters and type(state.get(name)) is int,
    )


def _stored(run: ScriptedSimulation, id: str) -> State:
    return {name: (name, view(value)) for name, value in run.storage(id).items() if type(value) is not int}


def _some(ids: Sequence[str]) -> str:
    if not ids:
        return "no node"
    return ", ".join(ids) if len(ids) <= 6 else counted(len(ids), "node")


told_step = formatted_step  # the released name
