"""Assemble the description of a step in an excerpt.

    part      example                    source
    input     n2 receives Put from n1    the step's event
    changes   version: 2 → 3             ``relevant_changes``
    effects   sends n1 Ack(3)            the step's effects; ``_has_priority`` chooses if there are many
    note      LOST: its Ack to n1        ``fault_notes``

A given log's background is only counted. If a step applies entries of that log, its ``visible_event`` is that
application, rather than the log's internal message.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial

from labkit.nodes.capture.printing import printed_by
from labkit.nodes.text.wording import STORES_SNAPSHOT
from labkit.nodes.trace import Event
from labkit.reports.background import without_repeated_input
from labkit.reports.diagnosis.ranking.excerpt import Excerpt
from labkit.reports.effect_lines import BRIEF, Describer, EffectLine, effect_lines, shortened
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.formatting import (
    ChangeSummary,
    ChangeText,
    attribute_of,
    change_phrase,
    first_state,
    state_changes,
)
from labkit.reports.recording.run_step import RunStep
from labkit.reports.recording.step_notes import fault_notes
from labkit.support.state import state_change
from labkit.support.state.text import brief

EFFECTS_SHOWN = 4


def format_with_notes(step: RunStep, excerpt: Excerpt) -> FormattedStep:
    """Like ``format_step``, with notes on faults, the printed output and the leaders."""
    notes = list(fault_notes(step))
    if step in excerpt.cycle:  # the failure is an endless cycle of messages
        notes.insert(0, f"CYCLE {excerpt.cycle.index(step) + 1} of {len(excerpt.cycle)}")
    return replace(
        format_step(step, relevant_changes(step, excerpt), partial(_has_priority, step, excerpt)),
        note="; ".join(notes),
        printed=printed_by(step.requested_effects),  # unlike ``effects``, not cut short by a crash
        leaders_before=step.leaders_before,
        leaders_after=step.leaders_after,
    )


def format_step(
    step: RunStep, state: ChangeSummary | None, is_wanted: Callable[[EffectLine], bool] = lambda _: False
) -> FormattedStep:
    """Describe a step's input, effects and time, together with these changes of its `state`.

    If there are too many effects to show, those for which `is_wanted` is true are preferred.
    """
    log_action, effects = _log_action_and_effects(step)
    lines = effect_lines(effects, Describer(attributes=step.attributes_after), is_wanted=is_wanted)
    return FormattedStep.of(
        step.schedule_step,
        shortened(lines, EFFECTS_SHOWN),
        state,
        step.message_id,
        application=log_action,  # if not empty, it is shown as the step's input
        background=step.background_effect_count,
        at_ms=step.at_ms,
        number=step.number,
    )


def _log_action_and_effects(step: RunStep) -> tuple[str, Sequence[Event]]:
    """Return the text for the step's use of a supplied log ("" if there is none), and the effects to list."""
    if step.is_background and step.snapshot_save:
        return STORES_SNAPSHOT, [step.snapshot_save]
    # ``BRIEF`` turns events into short texts. An entry that is shown as the input is not listed as an effect.
    log_action = BRIEF.effect(step.visible_event) if step.visible_event.kind == "apply" else ""
    return log_action, without_repeated_input(step.visible_event, step.effects)


def _has_priority(step: RunStep, excerpt: Excerpt, line: EffectLine) -> bool:
    """Whether to prefer this effect, if the step has too many to show."""
    if line.kind == "apply":  # prefer the step's *main* log entries: those that may have changed the state
        main_entry_texts = (BRIEF.application([applied.entry]) for applied in step.main_entries)
        return line.text in main_entry_texts
    if line.kind == "set_timer":  # a timer may explain a lack of progress
        is_liveness_failure = not excerpt.is_safety_failure
        timers_never_fired = not step.timeouts  # the later steps in which the timers set here fired
        # For example, each heartbeat resets an election timer before it can fire.
        postpones_timeout = step.visible_event.kind == "deliver" and timers_never_fired
        return is_liveness_failure and (step.is_restart or postpones_timeout)
    is_reply = step.event.peer in line.peers
    is_delivered_in_excerpt = any(shown.message_id in line.ids for shown in excerpt.steps)
    return is_reply or is_delivered_in_excerpt


def relevant_changes(step: RunStep, excerpt: Excerpt) -> ChangeSummary | None:
    """Return the changes of one of the steps in `excerpt`, or None if no states were recorded.

    The most relevant come first. If the failure is about the lost write c1-3, the order is:

    1. the loss itself: "c1-3 is gone from n2";
    2. changes to the attributes that hold or held c1-3, such as the log;
    3. other changes, ending with the counters that periodic timers update.
    """
    if not step.has_changes_recorded:
        return None
    if not step.previous:
        return first_state(step.state_after)
    subjects = excerpt.subjects
    subject_attributes = subjects.held_in(step.attributes_before) | subjects.held_in(step.attributes_after)

    def is_private_to_client(change: state_change.StateChange) -> bool:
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
