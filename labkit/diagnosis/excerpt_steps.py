"""Describe a step (handler call) for a failure report: its effects, its state changes, and its faults.

``format_with_notes`` formats each step of an ``Excerpt``, the few steps that explain a failed run. Faults
become notes beside the step, such as:

    LATE DUPLICATE (sent in step 12); LOST: its Ack to n1

Some labs supply a replicated log. There, a step may also *apply entries* of that log, and the log's internal
work (its *background*) is only counted.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial

from labkit.diagnosis.excerpt import Excerpt
from labkit.diagnosis.run_step import Applied, RunStep
from labkit.nodes.background import own_effects
from labkit.nodes.counterexample import FormattedStep
from labkit.nodes.effect_lines import BRIEF, Describer, EffectLine, effect_lines, shortened, skipped_note
from labkit.nodes.formatting import (
    ChangeSummary,
    ChangeText,
    attribute_of,
    change_phrase,
    first_state,
    state_changes,
)
from labkit.nodes.plain import counted
from labkit.nodes.printing import printed_by
from labkit.nodes.wording import STORES_SNAPSHOT
from labkit.state import diff
from labkit.state.text import brief, listed
from labkit.state.values import Text

EFFECTS_SHOWN = 4
LOSSES_SHOWN = 2
ENTRY_NOTES_SHOWN = 2
NOTE_VALUE_MAX = 40
"""The number of characters for an entry or a list of nodes in a note."""


def format_with_notes(step: RunStep, excerpt: Excerpt) -> FormattedStep:
    """Like ``format_step``, with notes on faults, the printed output and the leaders."""
    return replace(
        format_step(step, _changes(step, excerpt), partial(_has_priority, step, excerpt)),
        note="; ".join(_notes(step, excerpt)),
        printed=printed_by(step.requested_effects),
        leaders_before=step.leaders_before,
        leaders_after=step.leaders_after,
    )


def format_step(
    step: RunStep, state: ChangeSummary | None, is_wanted: Callable[[EffectLine], bool] = lambda _: False
) -> FormattedStep:
    """Describe a step's input, effects and time, together with these changes of its `state`.

    If there are too many effects to show, those for which `is_wanted` is true are preferred.
    """
    effects = own_effects(step.visible_event, step.effects)
    # The step's use of a supplied log, if any: it applies entries, or stores a snapshot.
    log_action = BRIEF.effect(step.visible_event) if step.visible_event.kind == "apply" else ""
    if step.is_background and step.snapshot_save:
        effects = [step.snapshot_save]
        log_action = STORES_SNAPSHOT
    lines = effect_lines(effects, Describer(attributes=step.attributes_after), is_wanted=is_wanted)
    return FormattedStep.of(
        step.schedule_step,
        shortened(lines, EFFECTS_SHOWN),
        state,
        step.message_id,
        application=log_action,
        background=step.background_effect_count,
        at_ms=step.at_ms,
        number=step.number,
    )


def _has_priority(step: RunStep, excerpt: Excerpt, line: EffectLine) -> bool:
    """Whether to prefer this effect, if the step has too many to show."""
    if line.kind == "apply":  # prefer the entries that changed the state
        return any(line.text == BRIEF.application([applied.entry]) for applied in step.main_entries)
    if line.kind == "set_timer":  # a timer may explain a lack of progress
        is_liveness_failure = not excerpt.is_safety_failure
        timers_never_fired = not step.timeouts
        postpones_timeout = step.visible_event.kind == "deliver" and timers_never_fired
        return is_liveness_failure and (step.is_restart or postpones_timeout)
    is_reply = step.event.peer in line.peers
    is_delivered_in_excerpt = any(shown.message_id in line.ids for shown in excerpt.steps)
    return is_reply or is_delivered_in_excerpt


def _changes(step: RunStep, excerpt: Excerpt) -> ChangeSummary | None:
    """List a step's changes: first those of values that the failure is about, and mere counters last."""
    if not step.has_state:
        return None
    if not step.previous:
        return first_state(step.state_after)
    subjects = excerpt.subjects
    subject_attributes = subjects.held_in(step.attributes_before) | subjects.held_in(step.attributes_after)

    def is_private_to_client(change: diff.StateChange) -> bool:
        return step.node not in excerpt.servers and str(change.path[0]).startswith("_")

    def most_relevant_first(change: ChangeText) -> tuple[bool, bool]:
        path, _, _ = change
        is_unrelated = attribute_of(path) not in subject_attributes
        is_counter = path in excerpt.tick_counters
        return is_unrelated, is_counter

    changes = state_changes(
        step.state_before,
        step.state_after,
        subjects.values,
        is_private_to_client,
        received=step.schedule_step.message,
    )
    lost_values = excerpt.failure.moves.dropped_by(step)
    losses = [change_phrase(brief(value), f"is gone from {step.node}") for value in lost_values]
    by_relevance = sorted(changes.listed, key=most_relevant_first)
    return ChangeSummary(listed=(*losses, *by_relevance), hidden=changes.hidden)


def _notes(step: RunStep, excerpt: Excerpt) -> Iterator[str]:
    """Yield a step's place in an endless cycle of messages, its message faults, and what a crash cost it."""
    if step in excerpt.cycle:
        yield f"CYCLE {excerpt.cycle.index(step) + 1} of {len(excerpt.cycle)}"
    yield from timing_notes(step)
    yield from _loss_notes(step)
    if skipped := skipped_note(step.effects_lost_in_crash):
        yield skipped
    elif step.is_restart and all(effect.kind != "set_timer" for effect in step.effects):
        yield "sets no timer of its own" if step.background_effect_count else "sets no timer"


def timing_notes(step: RunStep, limit: int = ENTRY_NOTES_SHOWN) -> Iterator[str]:
    """Say whether a step's message, or one that led to its entries, was a duplicate or late."""
    if not step.applied:
        if timing := _timing_note(step):
            yield timing
        return

    notes = [_entry_note(applied, is_alone=len(step.applied) == 1) for applied in step.main_entries]
    notes = list(filter(None, notes))
    yield from notes[:limit]
    if others := len(notes[limit:]):
        yield f"({counted(others, 'such note')} not shown)"


def _timing_note(delivery: RunStep) -> str:
    if delivery.is_late and delivery.cause:
        fault = "LATE DUPLICATE" if delivery.is_duplicate else "LATE"
        return f"{fault} (sent in step {delivery.cause.number})"
    return "DUPLICATE" if delivery.is_duplicate else ""


def _entry_note(applied: Applied, *, is_alone: bool) -> str:
    """Say whether an entry came late or twice. Name the entry, unless it is the only one of its step."""
    parts = []
    arrival = applied.submitted
    if arrival and (timing := _timing_note(arrival)):
        parts.append(f"submitted on a message from {arrival.event.peer}: {timing}")
    if applied.earlier:
        parts.append(
            f"REPEATED: {applied.earlier.node} applied an equal entry in step {applied.earlier.number}"
        )
    text = ", ".join(parts)
    if is_alone or not text:
        return text
    return f"{brief(applied.entry, NOTE_VALUE_MAX)} {text}"


def _loss_notes(step: RunStep) -> Iterator[str]:
    """Yield notes on the step's lost messages, grouped by their class."""
    receivers: dict[str, list[str]] = {}
    for drop in {drop.id: drop for drop in step.lost}.values():  # a duplicated message may be lost twice
        receivers.setdefault(type(drop.data).__name__, []).append(drop.node)
    classes = list(receivers)
    for name in classes[:LOSSES_SHOWN]:
        nodes = [Text(node) for node in sorted(set(receivers[name]))]
        yield f"LOST: its {name} to {listed(nodes, NOTE_VALUE_MAX)}"
    if others := sum(len(receivers[name]) for name in classes[LOSSES_SHOWN:]):
        yield f"LOST: {counted(others, 'other message')}"
