"""Describe the results of a step in one row of an examiner's sheet."""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence

from grading.oral.wording import SheetWording, is_action
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.background import own_effects
from labkit.nodes.effect_lines import shortened
from labkit.nodes.formatting import as_words, attribute_of, state_changes
from labkit.nodes.trace import Event
from labkit.nodes.wording import NO_EFFECT, NO_EFFECTS_OR_STATE, changes_left_out
from labkit.state.diff import Change, differences
from labkit.state.text import SHORT_MAX
from labkit.state.values import is_private, lookup

RESULTS_MAX = 140
"""The room for a row's results. Its most important effect and change are shown even if they need more."""
WANTED_MAX = 3
CHANGE_MAX = 60
"""A longer change is only counted, if the step has effects to show."""
SIZES = (4, 2), (3, 2), (3, 1), (2, 1), (1, 1)
"""The numbers of effects and of changes to try, until they fit."""


def results_of(
    step: RunStep,
    clients: Container[str],
    attributes: Container[str],
    value: str,
    entries: Container[object] = (),
) -> list[str]:
    """Return a step's effects in order, its lost messages and its changes. Count what does not fit.

    Replies to `clients` and the log `entries` are kept first, as are changes to `attributes` and to `value`.
    """
    wording = SheetWording(value)
    effects = list(filter(is_action, own_effects(step.input, step.effects)))
    wanted = list(_wanted(effects, clients, entries, wording))
    lines = wording.lines(effects, wanted)
    changes, hidden = _changes(step, attributes, wording)
    least = min(WANTED_MAX, sum(effect in wanted for effect in effects))
    for effect_count, change_count in SIZES:
        texts = [line.text for line in shortened(lines, max(effect_count, least))]
        texts += _faults(step)
        texts += _state(changes, change_count, hidden)
        if len("; ".join(texts)) <= RESULTS_MAX:
            break
    if has_states(step):
        return texts or [NO_EFFECT]
    return [*texts, "(state not recorded)"] if texts else [NO_EFFECTS_OR_STATE]


def has_states(step: RunStep) -> bool:
    """Whether the states before and after a step were recorded."""
    return bool(step.before and step.after)


def moves_in(step: RunStep, wording: SheetWording) -> list[Change]:
    """Return the changes in which a stored string, or else the node as a whole, gains or loses the write.

    A request that only moves from one queue to another has not been lost.
    """
    if not (wording.written and has_states(step)):
        return []
    changes = filter(wording.copies_gained, differences(step.state_before, step.state))
    moves = [change for change in changes if not is_private(step.after, change.path)]
    stored = [move for move in moves if _is_stored_string(move, step)]
    if stored or not moves:
        return stored
    keeps_copy = wording.copies_in(dict(step.before)) and wording.copies_in(dict(step.after))
    return [] if keeps_copy else moves


def _is_stored_string(change: Change, step: RunStep) -> bool:
    is_in_map = type(lookup(step.after, change.path[:-1])) is dict
    return is_in_map and str in (type(change.old), type(change.new))


def _wanted(
    effects: Sequence[Event], clients: Container[str], entries: Container[object], wording: SheetWording
) -> Iterator[Event]:
    """Yield the replies to `clients` with the entries that cause them, and other relevant entries."""
    application: list[Event] = []
    for effect in effects:
        if effect.kind == "apply":
            application = [effect]
            if effect.data[0] in entries or wording.copies_in(effect.data):
                yield effect
        elif effect.kind == "send" and effect.peer in clients:
            yield from application
            yield effect


def _changes(step: RunStep, attributes: Container[str], wording: SheetWording) -> tuple[list[str], int]:
    """Return the descriptions of a step's changes by relevance, and the number of the other changes."""
    if not has_states(step):
        return [], 0
    moves = moves_in(step, wording)

    def is_hidden(change: Change) -> bool:
        return bool(wording.copies_gained(change))

    state = state_changes(step.state_before, step.state, is_hidden=is_hidden)
    others = sorted(state.listed, key=lambda change: attribute_of(change[0]) not in attributes)
    texts = [text for text in map(as_words, others) if len(text) <= CHANGE_MAX or not step.effects]
    hidden = state.hidden - len(moves) + len(others) - len(texts)
    return [_move(move, wording) for move in moves] + texts, hidden


def _move(change: Change, wording: SheetWording) -> str:
    has_both = wording.copies_in(change.old) and wording.copies_in(change.new)
    copy = "a copy of " if has_both else ""
    if wording.copies_gained(change) > 0:
        return f"{change.name} gains {copy}{wording.written!r}"
    now = f" and is now {wording.value(change.new, SHORT_MAX)}" if isinstance(change.new, str) else ""
    return f"{change.name} loses {copy}{wording.written!r}{now}"


def _faults(step: RunStep) -> Iterator[str]:
    if step.cut is not None:
        yield "crashes"
    receivers: dict[str, dict[str, None]] = {}
    for drop in step.lost:
        receivers.setdefault(type(drop.data).__name__, {})[drop.node] = None
    for name, ids in receivers.items():
        yield f"its {name} to {', '.join(ids)} is lost"


def _state(changes: Sequence[str], limit: int, hidden: int) -> list[str]:
    texts = [", ".join(changes[:limit])] if changes else []
    if others := hidden + len(changes[limit:]):
        texts.append(changes_left_out(others))
    return [f"state: {' '.join(texts)}"] if changes else texts
