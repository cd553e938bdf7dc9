"""Summarize a failed simulation: the point at which progress stopped, and the final state.

An ``Excerpt`` selects the steps. Its *subject values* are the values that the failure is about, such as a
key.
"""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Sequence
from typing import Any

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.excerpt_steps import formatted_step
from labkit.diagnosis.fault_list import milliseconds
from labkit.diagnosis.step_recorder import RunStep, State
from labkit.nodes.counterexample import Step
from labkit.nodes.formatting import brief
from labkit.nodes.handle import view
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.declaration import Snapshot
from labkit.state.text import SHORT_MAX, VALUE_MAX, listed, readable
from labkit.state.values import Text, is_same, public

NODES_SHOWN = 3
STATE_MAX = 150
STORM_STATE_LINES, STORM_STATE_COLUMNS = 4, 100
"""The space for one node's state at the beginning of a message storm."""


def _names(names: Sequence[str], limit: int) -> str:
    """Join names with commas. If they do not fit, count those in the middle."""
    return listed(map(Text, names), limit)


def progress_line(run: ScriptedSimulation, excerpt: Excerpt) -> str:
    """Describe where a run stopped making progress.

    Return "" if the failure is a safety violation, or if the run made progress until near its end.
    """
    if excerpt.is_unsafe:
        return ""
    for operation in excerpt.operations[:1]:
        if operation.outcome != "ok" and (path := excerpt.path_of(operation)):
            return _stalled(operation, path)
    active = excerpt.moves or [step for step in excerpt.all if step.changes_state]
    if not active or run.now_us - (last_us := active[-1].event.time_us or 0) < max(1, run.now_us // 4):
        return ""
    if active[-1].node not in excerpt.servers:  # the value has reached a client
        return ""
    last, values = active[-1], ", ".join(map(brief, excerpt.subjects.values))
    what = f"no node gained, moved or dropped {values}" if excerpt.moves else "no node changed its state"
    rest = excerpt.all[last.number :]
    kinds = Counter(_kind(step.event) for step in rest).most_common(3)
    others = f"; after that, mostly {', '.join(f'{n:,} × {kind}' for kind, n in kinds)}"
    return f"{what} after {milliseconds(last_us)} (step {last.number}, at {last.node})" + (
        others if rest else "; no message was in flight and no timer fired"
    )


def _stalled(operation: Operation, path: Sequence[RunStep]) -> str:
    call = str(Step("invoke", operation.client, None, (operation.f, operation.key, operation.value)))
    last, lost = path[-1], sum(len(step.lost) for step in path)
    ending = "its messages were lost" if last.lost else "it sent nothing" if not last.deliveries else ""
    delivered = sum(step.event.kind == "deliver" for step in path)
    return (
        f"{call}, invoked at {milliseconds(operation.invoked_us)}, got no result. "
        f"Its first attempt led to {counted(delivered, 'message')} delivered and {lost} lost. "
        + (
            f"The last step was at {last.node}, at {milliseconds(last.event.time_us)}: {ending}"
            if ending
            else ""
        )
    ).rstrip(". ")


def _kind(event: Event) -> str:
    if event.kind == "deliver":
        return type(event.data).__name__
    return f"timer {brief(event.data, 20)}" if event.kind == "timer" else event.kind


def state_lines(run: ScriptedSimulation, excerpt: Excerpt, states: dict[str, Snapshot]) -> list[str]:
    """Format the final states of the nodes involved in the failure.

    Attributes that hold a subject value come first, followed by those that the excerpt's steps changed.
    """
    subjects, servers = excerpt.subjects, [id for id in run.trace.nodes if id in excerpt.servers]
    final = {id: state.attributes for id, state in states.items()}
    holders = [id for id in servers if run.is_up(id) and subjects.held_in(final.get(id, {}))]
    involved = [*subjects.nodes[:2], excerpt.focus.node, *holders[:1], *(s.node for s in excerpt.ranked)]
    nodes = [id for id in dict.fromkeys(involved) if id in servers and id in final]
    lines = []
    if excerpt.moves:
        values = ", ".join(map(brief, subjects.values))
        stored = [id for id in servers if subjects.held_in(_stored(run, id))]
        lines.append(f"{values}: in the memory of {_some(holders)}, in the storage of {_some(stored)}")
    for id in nodes[:NODES_SHOWN]:
        lines.append(_state_line(run, excerpt, id, final[id]) if run.is_up(id) else f"{id} is down")
    return lines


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


def _state_line(run: ScriptedSimulation, excerpt: Excerpt, id: str, state: State) -> str:
    """Format as many of one node's attributes as fit on a line, and then its timers."""
    shown = public(state)
    names = [name for name in _by_relevance(state, excerpt) if name in shown]
    texts = [_attribute(name, shown[name], excerpt) for name in names]
    while len(texts) > 1 and len("; ".join(texts)) > STATE_MAX - 30:
        texts.pop()
    if len(texts) < len(names):
        texts.append("…")
    timers = _names(list(map(brief, run.timers(id))), 40)
    texts.append(f"timers: {timers}" if timers else "no timer is set")
    return f"{id}: {'; '.join(texts)}"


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


def _attribute(name: str, value: Any, excerpt: Excerpt) -> str:
    """Format an attribute.

    For a dict that contains a subject value, show only the first matching entry.
    """
    for key, item in value.items() if type(value) is dict else ():
        if excerpt.subjects.within((key, item)):
            return f"{name}[{readable(key, 24)}] = {brief(item, VALUE_MAX)}"
    return f"{name} = {brief(value, 44)}"


def _stored(run: ScriptedSimulation, id: str) -> State:
    return {name: (name, view(value)) for name, value in run.storage(id).items() if type(value) is not int}


def _some(ids: Sequence[str]) -> str:
    if not ids:
        return "no node"
    return ", ".join(ids) if len(ids) <= 6 else counted(len(ids), "node")


told_step = formatted_step  # the released name
