"""Describe how a node's state differs between the submitted program and the changed one.

If the change makes a counter add a duplicate request, the sheet says "ends with total = 3" for one version
and "ends with total = 6" for the other.

A ``StateChange`` is one difference between two states: a path such as ``("log", 3)``, and an old and a new
value. If it ``is_items``, these are only the items that a collection lost and gained.
"""

from collections import Counter
from collections.abc import Sequence
from itertools import chain

from grading.oral.explaining.wording import SheetWording
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.background import Background
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.declaration import Snapshot
from labkit.support.state.diff import differences
from labkit.support.state.state_change import StateChange
from labkit.support.state.text import brief
from labkit.support.state.values import MISSING, is_private, is_same

DIFFERENCES_MAX = 3
"""A sheet lists this many differences in state, and counts the rest."""


def state_differences(
    changed: RunStep, submitted: RunStep, wording: SheetWording, background: Background | None
) -> list[StateChange]:
    """Return how the states after two handler calls differ. The new values are those of `changed`.

    Differences in the write that the failure is about come first. Private attributes are left out, and so is
    the `background`: the internals of a replicated log that the lab provides.
    """
    if changed.crashes:  # the crash discards the state
        return []
    attributes = changed.state_after.attributes
    visible = []
    for difference in differences(submitted.state_after, changed.state_after):
        is_in_log = background and background.owns_path(attributes, difference.path)
        if not is_in_log and not is_private(attributes, difference.path):
            visible.append(difference)

    def is_about_failing_write(difference: StateChange) -> bool:
        return wording.occurrences_in(difference.new) != wording.occurrences_in(difference.old)

    visible.sort(key=is_about_failing_write, reverse=True)
    return _alternating_attributes(visible)


def describe_final_state(ranked_differences: Sequence[StateChange], wording: SheetWording) -> str:
    """Describe the new values of `ranked_differences`, as in "ends with total = 6"."""
    text = ", ".join(
        _describe_new_value(difference, wording) for difference in ranked_differences[:DIFFERENCES_MAX]
    )
    omitted = len(ranked_differences) - DIFFERENCES_MAX
    if omitted > 0:
        text += f" (and {counted(omitted, 'more difference')})"
    return f"ends with {text}"


def _describe_new_value(difference: StateChange, wording: SheetWording) -> str:
    if difference.new is MISSING:
        return f"no {difference.name}"
    if not difference.is_items:
        return f"{difference.name} = {wording.value(difference.new)}"
    if difference.new:
        return f"the extra {wording.value(list(difference.new))} in {difference.name}"
    return f"{counted(len(difference.old), 'item')} fewer in {difference.name}"


def lasting_differences(changed: Snapshot, submitted: Snapshot, changed_at_end: Snapshot) -> list[str]:
    """Describe the values that only the changed program has after a step, and still has when its run ends."""
    at_end = {difference.name: difference.new for difference in differences(submitted, changed_at_end)}
    texts = []
    additions_first = sorted(
        differences(submitted, changed), key=lambda difference: difference.old is not MISSING
    )
    for difference in additions_first:
        sets_whole_value = not difference.is_items and difference.new is not MISSING
        is_printable = sets_whole_value and not is_private(changed_at_end.attributes, difference.path)
        if is_printable and is_same(at_end.get(difference.name, MISSING), difference.new):
            texts.append(f"{difference.name} = {brief(difference.new)}")
    return texts


def _alternating_attributes(ranked_differences: Sequence[StateChange]) -> list[StateChange]:
    """Put each attribute's first difference before any attribute's second, so that none hides another."""
    counts: Counter[object] = Counter()
    rounds: dict[int, list[StateChange]] = {}
    for difference in ranked_differences:
        attribute = difference.path[0]
        counts[attribute] += 1
        rounds.setdefault(counts[attribute], []).append(difference)
    return list(chain.from_iterable(rounds.values()))
