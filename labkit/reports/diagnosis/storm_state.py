"""Show the nodes' state at the start of a message storm:

    after the first round of the cycle (step 31)
    n1: next_index['n2'] = 4; term = 2; role = leader
    n2: term = 2; role = follower

Space is limited, so each node's most relevant attributes come first. The ``Excerpt`` supplies the steps that
the report shows, and the subject values.
"""

import textwrap
from collections.abc import Sequence
from itertools import chain

from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.recording.run_step import RunStep, State
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import SHORT_MAX, brief
from labkit.support.state.values import is_same, public

NODES_SHOWN = 3
"""The number of nodes whose state is shown for a message storm."""
STATE_MAX = 150
"""The number of characters for a value that one node stores about another."""
STORM_STATE_LINES = 4
STORM_STATE_COLUMNS = 100
"""The space for one node's state at the beginning of a message storm."""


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
    holding_subjects = excerpt.subjects.held_in(state)
    changed = chain.from_iterable(map(_changed_attributes, excerpt.ranked))
    names = [*holding_subjects, *changed, *state]

    def is_tick_counter(name: str) -> bool:
        return name in excerpt.tick_counters and type(state.get(name)) is int

    return sorted(dict.fromkeys(names), key=is_tick_counter)


def _changed_attributes(step: RunStep) -> list[str]:
    if step.is_first_boot:
        return []
    before = step.attributes_before
    return [name for name, value in step.attributes_after.items() if not is_same(before.get(name), value)]
