"""Describe a failed simulation: selected steps, the point at which progress stopped, and the final state.

An ``Excerpt`` selects the steps. Its *subject values* are the values that the failure is about, such as a
key.
"""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.fault_list import milliseconds
from labkit.diagnosis.step_recorder import RunStep, State
from labkit.nodes.counterexample import FormattedStep, Step
from labkit.nodes.formatting import attribute_of, brief, changes, other_messages, sendings
from labkit.nodes.handle import view
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted
from labkit.nodes.printing import printed_by
from labkit.nodes.trace import Event
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.declaration import Snapshot
from labkit.state.text import SHORT_MAX, VALUE_MAX, listed, readable
from labkit.state.values import Text, is_same, public

SENDS_SHOWN, NODES_SHOWN, STATE_MAX = 2, 3, 150
STORM_STATE_LINES, STORM_STATE_COLUMNS = 4, 100
"""The space for one node's state at the beginning of a message storm."""


def formatted_step(step: RunStep, excerpt: Excerpt) -> FormattedStep:
    """Describe one step for the report: its state changes, its effects, and the faults that hit it."""
    event = step.event
    gone = [(brief(value), "", f"is gone from {step.node}") for value in excerpt.dropped_by(step)]
    news = changes(step.state_before, step.state, about=excerpt.subjects.values) if step.previous else ()
    if step.node not in excerpt.servers:  # hide a client's private attributes
        news = tuple(change for change in news if not change[0].startswith("_"))
    holders = excerpt.subjects.held_in(step.before) | excerpt.subjects.held_in(step.after)
    news = tuple(
        sorted(news, key=lambda one: (attribute_of(one[0]) not in holders, one[0] in excerpt.counters))
    )
    data = () if event.kind == "start" and not step.is_restart else event.data
    return FormattedStep(
        Step(event.kind, step.node, event.peer, data, step.cut),
        (*gone, *news),
        tuple(_results(step, excerpt)),
        "; ".join([*_cycle_note(step, excerpt), *_fault_notes(step)]),
        round((event.time_us or 0) / 1000, 1),
        printed_by(step.intended),
        step.number,
        step.leaders_before,
        step.leaders_after,
    )


def _cycle_note(step: RunStep, excerpt: Excerpt) -> Iterator[str]:
    if step in excerpt.cycle:
        yield f"CYCLE {excerpt.cycle.index(step) + 1} of {len(excerpt.cycle)}"


def _fault_notes(step: RunStep) -> Iterator[str]:
    if step.is_duplicate:
        yield "DUPLICATE"
    receivers: dict[str, list[str]] = {}
    for one in step.lost:
        receivers.setdefault(type(one.data).__name__, []).append(one.node)
    for name, ids in list(receivers.items())[:2]:
        yield f"LOST: its {name} to {_names(sorted(set(ids)), 40)}"
    skipped = [] if step.cut is None else [one for one in step.intended if one[0] != "print"][step.cut :]
    if texts := [text for text in map(_effect, skipped) if text]:
        yield f"NOT DONE: {', '.join(texts[:3])}"


def _results(step: RunStep, excerpt: Excerpt) -> Iterator[str]:
    sent = sendings((one.peer or "", one.data) for one in step.effects if one.kind == "send")
    awaited = {step.event.peer, *(one.node for one in step.deliveries if one in excerpt.steps)}
    shown = sorted(sent, key=lambda one: awaited.isdisjoint(one.peers))[:SENDS_SHOWN]
    yield from (one for one in sent if one in shown)  # prefer a reply, and messages that the excerpt delivers
    if omitted := [one for one in sent if one not in shown]:
        yield other_messages(omitted)
    if saved := _saved([one.data for one in step.effects if one.kind == "save"]):
        yield f"saves {saved}"
    timers = [brief(one.data[0]) for one in step.effects if one.kind == "set_timer"]
    # A run can stall because messages keep postponing a timeout.
    postpones = step.event.kind == "deliver" and timers and not (step.timeouts or excerpt.is_unsafe)
    if step.is_restart or postpones:
        yield f"sets timer {', '.join(timers[:3])}" if timers else "sets no timer"
    for one in step.effects:
        if one.kind in ("ok", "fail", "info"):
            yield {"ok": f"completes with {brief(one.data)}", "fail": "fails", "info": "gives up"}[one.kind]
        elif one.kind == "error":
            yield f"raises {one.data.partition(':')[0]}"
    is_unchanged = step.after and step.keeps_state and step.cut is None
    if is_unchanged and not (step.effects or step.is_restart):
        yield "no effect"


def _saved(saves: Sequence[dict[str, Any]]) -> str:
    return _names(list(dict.fromkeys(name for fields in saves for name in fields)), 60)


def _names(names: Sequence[str], limit: int) -> str:
    """Join names with commas. If they do not fit, count those in the middle."""
    return listed(map(Text, names), limit)


def _effect(effect: tuple[Any, ...]) -> str:
    if effect[0] == "send":
        return f"send {effect[1]} {brief(effect[2])}"
    if effect[0] == "save":
        return f"save {_saved([effect[1]])}"
    return f"set timer {brief(effect[1])}" if effect[0] == "set_timer" else ""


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
