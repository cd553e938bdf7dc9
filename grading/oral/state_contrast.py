"""Describe how a node's state differs between a student's *submitted* program and a slightly *changed* one.

The texts are for the examiner's sheet of an oral check. If the change makes a counter add a duplicate
request, the sheet says "ends with total = 3" for one version and "ends with total = 6" for the other.

A ``StateChange`` is one difference between two states: a path such as ``("log", 3)``, and an old and a new
value. If it ``is_items``, these are only the items that a collection lost and gained.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import chain

from grading.oral.runs import HandlerCall
from grading.oral.wording import SheetWording
from labkit.nodes.background import Background
from labkit.nodes.plain import counted
from labkit.state.declaration import Snapshot
from labkit.state.diff import StateChange, differences
from labkit.state.text import brief
from labkit.state.values import MISSING, is_private, is_same

DIFFERENCES_MAX = 3
"""A sheet lists this many differences in state, and counts the rest."""


def state_differences(
    changed: HandlerCall, submitted: HandlerCall, wording: SheetWording, background: Background | None
) -> list[StateChange]:
    """Return how the states after two handler calls differ. The new values are those of `changed`.

    Differences in the write that the failure is about come first. Private attributes are left out, and so is
    the `background`: the internals of a replicated log that the lab provides.
    """
    if changed.crashes:  # the crash discards the state
        return []
    attributes = changed.state.attributes
    visible = []
    for change in differences(submitted.state, changed.state):
        is_in_log = background and background.owns_path(attributes, change.path)
        if not is_in_log and not is_private(attributes, change.path):
            visible.append(change)
    visible.sort(key=lambda change: not wording.occurrences_gained(change))
    return _alternating_attributes(visible)


def describe_final_state(changes: Sequence[StateChange], wording: SheetWording) -> str:
    """Describe the new values of `changes`, as in "ends with total = 6"."""
    text = ", ".join(_describe_new_value(change, wording) for change in changes[:DIFFERENCES_MAX])
    omitted = len(changes) - DIFFERENCES_MAX
    if omitted > 0:
        text += f" (and {counted(omitted, 'more difference')})"
    return f"ends with {text}"


def _describe_new_value(change: StateChange, wording: SheetWording) -> str:
    if change.new is MISSING:
        return f"no {change.name}"
    if not change.is_items:
        return f"{change.name} = {wording.value(change.new)}"
    if change.new:
        return f"the extra {wording.value(list(change.new))} in {change.name}"
    return f"{counted(len(change.old), 'item')} fewer in {change.name}"


def lasting_differences(submitted: Snapshot, changed: Snapshot, final: Snapshot) -> list[str]:
    """Describe the values in which `changed` differs from `submitted`, and which `final` still has."""
    at_end = {change.name: change.new for change in differences(submitted, final)}
    texts = []
    additions_first = sorted(differences(submitted, changed), key=lambda change: change.old is not MISSING)
    for change in additions_first:
        sets_whole_value = not change.is_items and change.new is not MISSING
        is_printable = sets_whole_value and not is_private(final.attributes, change.path)
        if is_printable and is_same(at_end.get(change.name, MISSING), change.new):
            texts.append(f"{change.name} = {brief(change.new)}")
    return texts


def _alternating_attributes(state_changes: Sequence[StateChange]) -> list[StateChange]:
    """Put each attribute's first change before any attribute's second, so that none hides another."""
    counts: Counter[object] = Counter()
    rounds: dict[int, list[StateChange]] = {}
    for change in state_changes:
        attribute = change.path[0]
        counts[attribute] += 1
        rounds.setdefault(counts[attribute], []).append(change)
    return list(chain.from_iterable(rounds.values()))
