"""List the steps of a scenario in a few lines: each input, its effects in order, and the changes of state."""

from __future__ import annotations

import re
import textwrap
from collections import Counter
from collections.abc import Iterator
from dataclasses import fields, replace
from itertools import groupby
from typing import Any

from given import AppendEntries, AppendEntriesReply, Applied

from labkit.testing import (
    Describer,
    FormattedStep,
    Results,
    RunStep,
    counted,
    describe_step,
    effect_lines,
    events_of,
    readable,
    skipped_effects,
    skipped_note,
)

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
    oldest_first = sorted(range(len(groups)), key=lambda index: groups[index][-1].time_us)
    blocks = {index: _lines(groups[index], hidden_peer) for index in oldest_first[-LINES_MAX:]}
    while len(blocks) > 1 and sum(map(len, blocks.values())) > LINES_MAX:
        del blocks[next(iter(blocks))]
    omitted = sum(len(group) for index, group in enumerate(groups) if index not in blocks)
    heading = [f"({counted(omitted, 'other step')} not shown)"] if omitted else []
    return (*heading, *(line for index in sorted(blocks) for line in blocks[index]))


def calls(script: Script) -> tuple[FormattedStep, ...]:
    """Return the same steps as records. Each group of repeats is represented by its last step."""
    order = {step: index for index, step in enumerate(script.steps)}
    groups = sorted(_grouped(script.steps[script.first_shown :]), key=lambda group: order[group[-1]])
    return tuple(map(_formatted, groups[-LINES_MAX:]))


def _formatted(group: list[RunStep]) -> FormattedStep:
    """Describe a group's last step. Of a step in which the server crashed, only some effects took place."""
    step = group[-1]
    formatted = describe_step(step)
    notes = [f"{len(group)} such steps since {_ms(group[0])} ms"] if len(group) > 1 else []
    if step.crashes:
        done = effect_lines(events_of(step.completed_effects, step.node), Describer())
        formatted = replace(formatted, results=Results(tuple(done), hidden_changes=0))
        notes.append(skipped_note(skipped_effects(step.counted_effects, step.crash_after_effects, step.node)))
    # A card omits facts, but here they report the entries that the server applies.
    effects = tuple(
        replace(line, kind="apply") if line.kind == "fact" else line for line in formatted.effects
    )
    return replace(
        formatted,
        results=formatted.results and replace(formatted.results, effects=effects),
        at_ms=_ms(step),
        note="; ".join(filter(None, notes)),
    )


def _grouped(steps: list[RunStep]) -> list[list[RunStep]]:
    """Group the steps that have the same input and outputs. Of the idle timers, keep those that stop."""
    groups: dict[object, list[RunStep]] = {}
    boots = Counter[str]()
    for step in steps:
        boots[step.node] += step.event.kind == "start"
        kinds = {effect[0] for effect in step.requested_effects}
        changes = tuple(change for change in describe_step(step).changes if not NUMBER.fullmatch(change[2]))
        is_tick = (
            step.event.kind == "timer"
            and kinds - {"print", "save"} == {"set_timer"}
            and not changes
            and _is_frequent(step)
        )
        is_first_boot = step.is_first_boot and "error" not in kinds
        if (is_tick or is_first_boot) and (groups or step is not steps[-1]):
            continue
        sends = tuple(_without_id(effect[2]) for effect in step.requested_effects if effect[0] == "send")
        event = step.node, boots[step.node], step.event.peer, _without_id(step.event.data)
        groups.setdefault((event, sends, frozenset(kinds), changes), []).append(step)
    return list(groups.values())


def _is_frequent(step: RunStep) -> bool:
    """Whether the step sets only timers that are too short for an election timeout."""
    return all(
        effect[2] < TOO_SOON_MS * 1000 for effect in step.requested_effects if effect[0] == "set_timer"
    )


def _ms(step: RunStep) -> int:
    return round(step.time_us / 1000)


def _without_id(message: Any) -> Any:
    return (
        replace(message, request_id=0) if isinstance(message, AppendEntries | AppendEntriesReply) else message
    )


def _lines(group: list[RunStep], hidden_peer: str) -> list[str]:
    step = group[0]
    repeats = f" ({len(group)} times, until {_ms(group[-1])} ms)" if len(group) > 1 else ""
    lines = _wrapped(f"{_ms(step):4} ms  ", _input(step) + repeats)
    effects = [text for text, _ in groupby(_effects(step, hidden_peer))]
    state = "; ".join(describe_step(step).change_texts(8))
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


def _input(step: RunStep) -> str:
    if step.event.kind == "deliver":
        return f"{step.event.peer} → {step.node}  {_message(step.event.data)}"
    if step.event.kind == "timer":
        return f"{step.node}'s timer {readable(step.event.data, 40)} fires"
    if step.is_first_boot:
        return f"{step.node} starts"
    return f"{step.node} restarts with the storage {readable(step.storage_before, 160)}"


def _effects(step: RunStep, hidden_peer: str) -> Iterator[str]:
    sends = [effect[1:] for effect in step.completed_effects if effect[0] == "send"]
    for effect in step.completed_effects:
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
    if step.crashes:
        yield "CRASHES"
        skipped = step.counted_effects[step.crash_after_effects :]
        yield from (f"NOT DONE: saves {', '.join(effect[1])}" for effect in skipped if effect[0] == "save")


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
