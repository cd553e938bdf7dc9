"""List the steps of a scenario in a few lines: each input, its effects in order, and the changes of state."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from dataclasses import fields, replace
from itertools import groupby
from typing import Any

from given import AppendEntries, AppendEntriesReply, Applied

from labkit.testing import (
    Describer,
    FormattedStep,
    Results,
    counted,
    effect_lines,
    events_of,
    readable,
    skipped_effects,
    skipped_note,
)

from .network import Step
from .script import TOO_SOON_MS, Script, is_private

LINES_MAX = 19
EFFECT_LINES_MAX = 6
COLUMNS = 120
INDENT = " " * 11
NUMBER = re.compile(r"-?[\d.]+")
"""Clocks and counters change all the time, so a new number alone does not make a step worth listing."""


def transcript(script: Script) -> tuple[str, ...]:
    """Return the lines of the latest steps that fit, without idle ticks and long repetitions."""
    groups = _grouped(script.steps[script.first_shown :])
    hidden_peer = "n3" if "n2" in script.servers else ""
    # A step that still repeats at the end is recent, however early it first occurred.
    oldest_first = sorted(range(len(groups)), key=lambda index: groups[index][-1].at_ms)
    blocks = {index: _lines(groups[index], hidden_peer) for index in oldest_first[-LINES_MAX:]}
    while len(blocks) > 1 and sum(map(len, blocks.values())) > LINES_MAX:
        del blocks[next(iter(blocks))]
    omitted = sum(len(group) for index, group in enumerate(groups) if index not in blocks)
    heading = [f"({counted(omitted, 'other step')} not shown)"] if omitted else []
    return (*heading, *(line for index in sorted(blocks) for line in blocks[index]))


def calls(script: Script) -> tuple[FormattedStep, ...]:
    """Return the same steps as records. Each group of repeats is represented by its last step."""
    order = {id(step): index for index, step in enumerate(script.steps)}
    groups = sorted(_grouped(script.steps[script.first_shown :]), key=lambda group: order[id(group[-1])])
    return tuple(map(_formatted, groups[-LINES_MAX:]))


def _formatted(group: list[Step]) -> FormattedStep:
    """Describe a group's last step. Of a step in which the server crashed, only some effects took place."""
    step = group[-1]
    formatted = step.call.describe()
    notes = [f"{len(group)} such steps since {group[0].at_ms:.0f} ms"] if len(group) > 1 else []
    if step.completed is not None:
        done = events_of(
            [effect for effect in step.effects[: step.completed] if effect[0] != "print"], step.node
        )
        results = Results(tuple(effect_lines(done, Describer())), hidden_changes=0)
        formatted = replace(formatted, step=replace(formatted.step, cut=len(done)), results=results)
        notes.append(skipped_note(skipped_effects(step.effects, len(done), step.node)))
    # A card omits facts, but here they report the entries that the server applies.
    effects = tuple(
        replace(line, kind="apply") if line.kind == "fact" else line for line in formatted.effects
    )
    return replace(
        formatted,
        results=formatted.results and replace(formatted.results, effects=effects),
        at_ms=round(step.at_ms),
        note="; ".join(filter(None, notes)),
    )


def _grouped(steps: list[Step]) -> list[list[Step]]:
    """Group the steps that have the same input and outputs. Of the idle timers, keep those that stop."""
    groups: dict[object, list[Step]] = {}
    for step in steps:
        record = step.call.record
        kinds = {effect[0] for effect in step.effects}
        changes = tuple(change for change in step.call.describe().changes if not NUMBER.fullmatch(change[2]))
        is_tick = (
            record.step.kind == "timer"
            and kinds - {"print", "save"} == {"set_timer"}
            and not changes
            and _is_frequent(step)
        )
        is_first_boot = record.step.kind == "start" and record.incarnation == 1 and "error" not in kinds
        if (is_tick or is_first_boot) and (groups or step is not steps[-1]):
            continue
        sends = tuple(_without_id(effect[2]) for effect in step.effects if effect[0] == "send")
        event = step.node, record.incarnation, record.step.source, _without_id(record.step.data)
        groups.setdefault((event, sends, frozenset(kinds), changes), []).append(step)
    return list(groups.values())


def _is_frequent(step: Step) -> bool:
    """Whether the step sets only timers that are too short for an election timeout."""
    return all(effect[2] < TOO_SOON_MS * 1000 for effect in step.effects if effect[0] == "set_timer")


def _without_id(message: Any) -> Any:
    return (
        replace(message, request_id=0) if isinstance(message, AppendEntries | AppendEntriesReply) else message
    )


def _lines(group: list[Step], hidden_peer: str) -> list[str]:
    step = group[0]
    repeats = f" ({len(group)} times, until {group[-1].at_ms:.0f} ms)" if len(group) > 1 else ""
    lines = _wrapped(f"{step.at_ms:4.0f} ms  ", _input(step) + repeats)
    effects = [text for text, _ in groupby(_effects(step, hidden_peer))]
    state = "; ".join(step.call.describe().change_texts(8))
    if effects or not state:
        lines += _packed(effects or ["no effect"])
    if state:
        label = "state, the first time" if repeats else "state"
        lines += _wrapped(INDENT, f"{label}: {state}", max_lines=2)
    return lines


def _packed(effects: list[str]) -> list[str]:
    """Put as many whole effects on each line as fit."""
    rows = [effects[0]]
    for effect in effects[1:]:
        if len(f"{INDENT}{rows[-1]}; {effect}") <= COLUMNS:
            rows[-1] += f"; {effect}"
        else:
            rows.append(effect)
    lines = [line for row in rows for line in _wrapped(INDENT, row)]
    return lines if len(lines) <= EFFECT_LINES_MAX else [*lines[: EFFECT_LINES_MAX - 1], f"{INDENT}…"]


def _wrapped(head: str, text: str, max_lines: int = 3) -> list[str]:
    return textwrap.wrap(
        text,
        COLUMNS,
        initial_indent=head,
        subsequent_indent=INDENT + "  ",
        max_lines=max_lines,
        placeholder=" …",
    )


def _input(step: Step) -> str:
    record = step.call.record
    if record.step.kind == "deliver":
        return f"{record.step.source} → {step.node}  {_message(record.step.data)}"
    if record.step.kind == "timer":
        return f"{step.node}'s timer {readable(record.step.data, 40)} fires"
    if record.incarnation == 1:
        return f"{step.node} starts"
    return f"{step.node} restarts with the storage {readable(record.storage, 160)}"


def _effects(step: Step, hidden_peer: str) -> Iterator[str]:
    sends = [effect[1:] for effect in step.effects[: step.completed] if effect[0] == "send"]
    for position, effect in enumerate(step.effects):
        if step.completed is not None and position >= step.completed:
            if effect[0] == "save":
                yield f"NOT DONE: saves {', '.join(effect[1])}"
            continue
        match effect:
            case "send", peer, message:
                peers = dict.fromkeys(to for to, other in sends if _without_id(other) == _without_id(message))
                if peer == next(iter(peers)):
                    text = type(message).__name__ if list(peers) == [hidden_peer] else _message(message)
                    yield f"sends {', '.join(peers)} {text}"
            case "save", values:
                yield f"saves {', '.join(values)}"
            case "set_timer", name, _, _:
                yield f"sets timer {readable(name, 40)}"
            case "cancel_timer", name:
                yield f"cancels timer {readable(name, 40)}"
            case "fact", _, Applied() as report:
                yield f"{'applies' if report.executed else 'skips'} entry {report.index}"
            case "error", _:
                yield "raises the exception"
        if position + 1 == step.completed:
            yield "CRASHES"


def _message(message: Any) -> str:
    """Format a message with the names of its fields. Omit the sender's id, and unused optional fields."""
    if is_private(message):
        return readable(message, 80)
    parts = []
    for field in fields(message):
        value = getattr(message, field.name)
        is_acknowledgement = field.name == "match_index" and getattr(message, "success", True)
        repeats_sender = field.name in ("candidate_id", "leader_id") and hasattr(message, "term")
        if is_acknowledgement or not (repeats_sender or value == field.default):
            parts.append(f"{field.name}={readable(value, 90)}")
    return f"{type(message).__name__}({', '.join(parts)})"
