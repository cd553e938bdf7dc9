"""Choose the *key steps*, the few handler calls that a failure report shows first.

They are the *symptom*, which is the step in which the failure became visible, and its likeliest causes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice

from labkit.diagnosis.run_step import RunStep
from labkit.diagnosis.step_selection import StepSelection
from labkit.diagnosis.suspicion import Suspicion
from labkit.state.diff import StateChange, differences
from labkit.state.values import MISSING, Path, lookup

KEY_STEPS_MAX = 5
SHARED_PREFIX_MIN = 3
"""A string that keeps this many of its first characters is a version of the old one, not a new value."""


def key_steps(symptom: RunStep | None, suspicion: Suspicion, others: Sequence[RunStep]) -> list[RunStep]:
    """Return the key steps, most relevant first.

    A run that merely stopped making progress has no `symptom`. `others` fill any places that remain.
    """
    selection = StepSelection(suspicion.queue(), capacity=KEY_STEPS_MAX, accepts=_is_informative)
    if symptom:
        selection.chosen.append(symptom)
        # Alternate between the general ranking and the signs of three particular bugs: a lost append,
        # a faulty state transfer, and state that was not persisted.
        first_lost_append = islice(filter(_loses_appended_text, suspicion.steps), 1)
        selection.add(first_lost_append, quota=1)
        selection.add_suspicious(quota=1)
        selection.add(_origin_of_changed_value(symptom), quota=1)
        selection.add_suspicious(quota=1)
        selection.add(_last_lossy_restart(suspicion.steps), quota=1)
    selection.add_suspicious(quota=KEY_STEPS_MAX)
    selection.add(others, quota=KEY_STEPS_MAX)
    return [step if step is symptom else _at_leader(step) for step in selection.chosen]


def _is_informative(step: RunStep, chosen: Sequence[RunStep]) -> bool:
    """Skip timers that only update counters, and steps that repeat a chosen one on another replica."""
    return not step.is_tick and not any(step.is_replica_of(other) for other in chosen)


def _loses_appended_text(step: RunStep) -> bool:
    """Whether a step replaces a string by an older version of it, or by one that has diverged from it."""
    if step.is_restart or step.keeps_state:
        return False
    return any(map(_is_reverted, differences(step.state_before, step.state_after)))


def _is_reverted(change: StateChange) -> bool:
    """True for "a;b;c;" to "a;b;" or to "a;b;d;". False for an append, or for an unrelated string."""
    if type(change.old) is not str or type(change.new) is not str:
        return False
    begins_alike = change.new.startswith(change.old[:SHARED_PREFIX_MIN])
    return begins_alike and not change.new.startswith(change.old)


def _origin_of_changed_value(step: RunStep) -> Iterator[RunStep]:
    """Yield the node's latest step that created a value that `step` changes, as a state transfer does."""
    paths = [change.path for change in differences(step.state_before, step.state_after)]
    earlier = step.previous
    while earlier and not earlier.is_first_boot:
        if any(_creates(earlier, path) for path in paths):
            yield earlier
            return
        earlier = earlier.previous


def _creates(step: RunStep, path: Path) -> bool:
    return (
        lookup(step.attributes_before, path) is MISSING and lookup(step.attributes_after, path) is not MISSING
    )


def _last_lossy_restart(steps: Sequence[RunStep]) -> list[RunStep]:
    """Return the last restart that did not restore the node's state, in a list of at most one."""
    return [step for step in steps if step.is_restart and not step.keeps_state][-1:]


def _at_leader(step: RunStep) -> RunStep:
    """Prefer the leader's application of an entry, which has the reply, to a backup's later one."""
    submission = step.cause  # the step in which the leader submitted the entry to the replicated log
    consequences = submission.deliveries if submission else []
    return next(filter(step.is_replica_of, consequences), step)
