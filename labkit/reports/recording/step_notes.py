"""Write the notes on faults that a failure report puts beside a step, such as:

    LATE DUPLICATE (sent in step 12)
    LOST: its Ack to n1

With a given log, a step may apply entries that earlier steps submitted. The notes are then about those
entries:

    REPEATED: n1 applied an equal entry in step 14
"""

from collections.abc import Iterator

from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.effect_lines import skipped_note
from labkit.reports.recording.run_step import Applied, RunStep
from labkit.support.state.text import brief, comma_separated
from labkit.support.state.values import Text

LOSSES_SHOWN = 2
ENTRY_NOTES_SHOWN = 2
NOTE_VALUE_MAX = 40
"""The number of characters for an entry or a list of nodes in a note."""


def fault_notes(step: RunStep) -> Iterator[str]:
    """Yield the notes on a step's input, on its lost messages, and on the consequences of a crash."""
    yield from timing_notes(step)
    yield from _loss_notes(step)
    if skipped := skipped_note(step.effects_lost_in_crash):
        yield skipped
    elif step.is_restart and all(effect.kind != "set_timer" for effect in step.effects):
        # Background effects are those of the lab's replicated log, which are not in `step.effects`.
        yield "sets no timer of its own" if step.background_effect_count else "sets no timer"


def timing_notes(step: RunStep, limit: int = ENTRY_NOTES_SHOWN) -> Iterator[str]:
    """Say whether a step's message, or one that led to its entries, was a duplicate or late."""
    if not step.applied:
        if timing := _timing_note(step):
            yield timing
        return

    # The main entries are those that may have changed the state or, if none did, all of them.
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
        yield f"LOST: its {name} to {comma_separated(nodes, NOTE_VALUE_MAX)}"
    if others := sum(len(receivers[name]) for name in classes[LOSSES_SHOWN:]):
        yield f"LOST: {counted(others, 'other message')}"
