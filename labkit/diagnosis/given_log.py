"""Rewrite a run's steps (handler calls) in terms of the student's protocol, if it runs on a given log.

A *given log* is a replicated log that the lab supplies. The student's code *submits* entries to it, and each
replica of the same *group* later *applies* them. The log's own messages, timers and state are its
*background*. They would bury the student's part of the run, so a report hides them.

For example, a follower receives one of the log's messages, applies a Put, and acknowledges the message.
After ``hide_given_log``, that step's input is the Put, its cause is the step that submitted the Put, and the
acknowledgement is only counted.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import repeat
from typing import Any

from labkit.diagnosis.run_step import Applied, RunStep
from labkit.nodes.background import Background
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.state.diff import changed_keys
from labkit.state.values import Instance

DEPTH_MAX = 3
"""How deep in a node's objects the log is looked for."""


def hide_given_log(steps: Sequence[RunStep], background: Background) -> None:
    """Remove the log's own effects and state, and link each application of an entry to its submission."""
    entries = _Entries(background)
    for step in steps:
        entries.add_saves(step)
        _hide_background(step, background)
        entries.link(step)


def _hide_background(step: RunStep, background: Background) -> None:
    """Strip the log's own events and state from `step`. If nothing remains, mark it as background."""
    step.visible_event, step.effects, step.background_effect_count = background.foreground(
        step.event, step.effects
    )
    step.effects_lost_in_crash = background.foreground(step.visible_event, step.effects_lost_in_crash).effects
    step.lost = [drop for drop in step.lost if not background.owns(drop)]
    step.deliveries = [later for later in step.deliveries if not background.owns(later.event)]
    step.timeouts = [later for later in step.timeouts if not background.owns(later.event)]

    attributes = _without_log(step.attributes_after, background, DEPTH_MAX)
    step.state_after = step.state_after._replace(attributes=attributes)

    if background.owns(step.event):
        step.is_duplicate = False
        step.is_late = False
        step.is_background = not step.effects and step.keeps_state


class _Entries:
    """Follows each entry from the step that submits it to the steps that apply it."""

    def __init__(self, background: Background) -> None:
        self._background = background
        self._storage: dict[NodeId, dict[str, Any]] = defaultdict(dict)
        self._submitters: dict[tuple[str, int, Any], RunStep] = {}
        """Maps (group, log index, entry) to the step that submitted the entry."""
        self._first_applied: dict[tuple[str, Any], tuple[int, RunStep]] = {}
        """Maps (group, entry) to the log index and the step at which the entry first took effect."""

    def add_saves(self, step: RunStep) -> None:
        """Track the node's storage, which shows the log's last index, and note a saved snapshot on `step`."""
        for effect in step.effects:
            if effect.kind != "save":
                continue
            self._storage[step.node].update(effect.data)
            if saved := effect.data.get(self._background.snapshot):
                step.snapshot_save = effect._replace(data={"snapshot": getattr(saved, "state", saved)})

    def link(self, step: RunStep) -> None:
        """Record the entries that `step` submits, and link those that it applies to their submissions."""
        group, last_index = self._background.position(step.node, self._storage[step.node])
        submitted = [effect.data for effect in step.effects if effect.kind == "submit"]
        # The step has appended these entries, so they are the last ones in the log.
        first_index = last_index - len(submitted) + 1
        for index, entry in enumerate(submitted, first_index):
            self._submitters[group, index, entry] = step

        applications = [effect for effect in step.effects if effect.kind == "apply"]
        keeps_state_flags = self._whether_entries_keep_state(step)
        for application, keeps_state in zip(applications, keeps_state_flags, strict=False):
            self._link_application(step, group, application, keeps_state)

    def _whether_entries_keep_state(self, step: RunStep) -> Iterator[bool]:
        """Yield, for each entry that a step applies, whether it is known to change no state."""
        before = step.attributes_before
        for state in step.entry_states:
            after = _without_log(state.attributes, self._background, DEPTH_MAX)
            yield not changed_keys(before, after)
            before = after
        # Without a state for each entry, only the effect of the whole step is known.
        yield from repeat(bool(step.attributes_before) and step.keeps_state)

    def _link_application(self, step: RunStep, group: str, application: Event, keeps_state: bool) -> None:
        """Add an entry to ``step.applied``, and make its submission the cause of `step`."""
        (entry,) = application.data
        index = application.id
        if not keeps_state:  # the retry of a rejected entry is no repetition
            self._first_applied.setdefault((group, entry), (index, step))
        first_index, first_step = self._first_applied.get((group, entry), (index, step))
        is_repetition = first_index < index  # at the same index, it is only another replica's application
        earlier = first_step if is_repetition else None

        submitter = self._submitters.get((group, index, entry))
        step.applied.append(Applied(entry, submitter, earlier, keeps_state))
        if submitter is None:
            return
        step.cause = submitter
        if submitter.node == step.node and step not in submitter.deliveries:
            submitter.deliveries.append(step)


def _without_log(value: Any, background: Background, depth: int) -> Any:
    """Return a snapshot of an object, without the fields that hold the log."""
    if depth == 0 or not isinstance(value, Instance):
        return value
    fields = {
        name: _without_log(part, background, depth - 1)
        for name, part in value.items()
        if not background.is_log(part)
    }
    is_unchanged = len(fields) == len(value) and all(fields[name] is value[name] for name in fields)
    return value if is_unchanged else Instance(fields, value.class_name, value.private)
