"""Describe the results of a step (one handler call) for ``story``, in one row of an examiner's sheet.

The results are the step's effects (sends, saves, ...), its lost messages, and its changes to the state::

    ["sends n2 Ack(1)", "its Ack to n2 is lost", "state: log gains 'x1'"]

A failure is often about one lost or repeated write, here 'x1'. Changes that add or remove that value are
listed before the other changes.
"""

from __future__ import annotations

from collections.abc import Container, Iterator, Sequence

from grading.oral.wording import SheetWording, is_action
from labkit.diagnosis.run_step import RunStep
from labkit.nodes.background import own_effects
from labkit.nodes.effect_lines import shortened
from labkit.nodes.formatting import as_words, attribute_of, state_changes
from labkit.nodes.trace import Event
from labkit.nodes.wording import NO_EFFECT, NO_EFFECTS_OR_STATE, changes_left_out
from labkit.state.diff import StateChange, differences
from labkit.state.text import SHORT_MAX
from labkit.state.values import is_private, lookup

RESULTS_MAX = 140
"""The room for a row's results. Its most important effect and change are shown even if they need more."""
WANTED_MAX = 3
"""Up to this many effects that concern the failure are shown even if they do not fit."""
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

    The other arguments say what the failure is about, and therefore what to keep if room is short: replies to
    `clients`, changes to `attributes`, the written `value`, and these `entries` of a replicated log.
    """
    wording = SheetWording(value)
    effects = list(filter(is_action, own_effects(step.visible_event, step.effects)))
    wanted = list(_wanted_effects(effects, clients, entries, wording))
    lines = wording.lines(effects, wanted)
    changes, unlisted = _ranked_changes(step, attributes, wording)
    effects_min = min(WANTED_MAX, sum(effect in wanted for effect in effects))

    for effect_count, change_count in SIZES:
        texts = [line.text for line in shortened(lines, max(effect_count, effects_min))]
        texts += _describe_faults(step)
        texts += _describe_state(changes, change_count, unlisted)
        if len("; ".join(texts)) <= RESULTS_MAX:
            break

    if has_states(step):
        return texts or [NO_EFFECT]
    return [*texts, "(state not recorded)"] if texts else [NO_EFFECTS_OR_STATE]


def has_states(step: RunStep) -> bool:
    """Whether the states before and after a step were recorded."""
    return bool(step.attributes_before and step.attributes_after)


def changes_to_write(step: RunStep, wording: SheetWording) -> list[StateChange]:
    """Return the changes in which a step adds or removes the written value.

    If some are in the key-value store itself, only those count. Other changes count unless the node has the
    value both before and after: a request that only moves from one queue to another has not been lost.
    """
    if not (wording.written and has_states(step)):
        return []
    changes = filter(wording.occurrences_gained, differences(step.state_before, step.state_after))
    write_changes = [change for change in changes if not is_private(step.attributes_after, change.path)]
    stored = [change for change in write_changes if _is_stored_string(change, step)]
    if stored:
        return stored
    if write_changes and _keeps_write(step, wording):
        return []
    return write_changes


def _keeps_write(step: RunStep, wording: SheetWording) -> bool:
    """Whether the node has the written value somewhere, both before and after the step."""
    return (
        wording.occurrences_in(dict(step.attributes_before)) > 0
        and wording.occurrences_in(dict(step.attributes_after)) > 0
    )


def _is_stored_string(change: StateChange, step: RunStep) -> bool:
    """Whether a change is to a string in a dict, as the values of a key-value store are."""
    is_in_map = type(lookup(step.attributes_after, change.path[:-1])) is dict
    return is_in_map and str in (type(change.old), type(change.new))


def _wanted_effects(
    effects: Sequence[Event], clients: Container[str], entries: Container[object], wording: SheetWording
) -> Iterator[Event]:
    """Yield the replies to `clients` and the "apply" effects of the log entries that matter.

    An entry matters if it causes such a reply, is one of `entries`, or contains the written value.
    """
    latest_application: list[Event] = []
    for effect in effects:
        if effect.kind == "apply":
            latest_application = [effect]
            entry = effect.data[0]
            if entry in entries or wording.occurrences_in(effect.data):
                yield effect
        elif effect.kind == "send" and effect.peer in clients:
            yield from latest_application
            yield effect


def _ranked_changes(
    step: RunStep, attributes: Container[str], wording: SheetWording
) -> tuple[list[str], int]:
    """Return the descriptions of a step's changes by relevance, and the number of the other changes."""
    if not has_states(step):
        return [], 0
    write_changes = changes_to_write(step, wording)

    def affects_write(change: StateChange) -> bool:
        return wording.occurrences_gained(change) != 0

    summary = state_changes(step.state_before, step.state_after, is_hidden=affects_write)
    unlisted = summary.hidden - len(write_changes)  # those are described separately below
    preferred = []
    others = []
    for change in summary.listed:
        path, _, _ = change
        text = as_words(change)
        if len(text) > CHANGE_MAX and step.effects:
            unlisted += 1
        elif attribute_of(path) in attributes:
            preferred.append(text)
        else:
            others.append(text)
    about_write = [_describe_write_change(change, wording) for change in write_changes]
    return about_write + preferred + others, unlisted


def _describe_write_change(change: StateChange, wording: SheetWording) -> str:
    is_in_old_and_new = wording.occurrences_in(change.old) and wording.occurrences_in(change.new)
    copy = "a copy of " if is_in_old_and_new else ""
    if wording.occurrences_gained(change) > 0:
        return f"{change.name} gains {copy}{wording.written!r}"
    now = f" and is now {wording.value(change.new, SHORT_MAX)}" if isinstance(change.new, str) else ""
    return f"{change.name} loses {copy}{wording.written!r}{now}"


def _describe_faults(step: RunStep) -> Iterator[str]:
    crashes_in_handler = step.crash_after_effects is not None
    if crashes_in_handler:
        yield "crashes"
    receivers_by_class: dict[str, list[str]] = {}
    for drop in step.lost:
        receivers_by_class.setdefault(type(drop.data).__name__, []).append(drop.node)
    for message_class, receivers in receivers_by_class.items():
        names = ", ".join(dict.fromkeys(receivers))
        yield f"its {message_class} to {names} is lost"


def _describe_state(changes: Sequence[str], limit: int, unlisted: int) -> list[str]:
    """List up to `limit` changes in one text, and count the rest together with the `unlisted` ones."""
    omitted = unlisted + len(changes[limit:])
    if not changes:
        return [changes_left_out(omitted)] if omitted else []
    text = "state: " + ", ".join(changes[:limit])
    if omitted:
        text += f" {changes_left_out(omitted)}"
    return [text]
