"""Rewrite a run's steps in terms of the student's protocol, if it runs on a given log.

The background would bury the student's part of the run. A ``Background`` object recognizes it: ``owns`` tests
one event, and ``foreground`` returns the student's part of a step.

For example, a follower receives one of the log's messages, applies a Put, and acknowledges the message.
After ``hide_given_log``, that step's input is the Put, its cause is the step that submitted the Put, and the
acknowledgement is only counted.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event
from labkit.reports.background import Background
from labkit.reports.recording.run_step import Applied, RunStep, State
from labkit.support.state.state_change import changed_keys
from labkit.support.state.values import Instance

DEPTH_MAX = 3
"""How deep in a node's objects the log is looked for."""


def hide_given_log(steps: Sequence[RunStep], background: Background) -> None:
    """Remove the log's own effects and state, and link each application of an entry to its submission."""
    # Submissions and applications are matched by log position. A submitted entry is at the end of the log,
    # which only the log's saves reveal, so read those before they are hidden.
    log_ends = _log_ends(steps, background)
    for step in steps:
        _hide_background(step, background)

    linker = EntryLinker()
    for step in steps:
        states = [_without_log(state.attributes, background, DEPTH_MAX) for state in step.entry_states]
        linker.link(step, log_ends[step], states)


def _log_ends(steps: Sequence[RunStep], background: Background) -> dict[RunStep, LogPosition]:
    """Return the last position in the node's log after each step, as its storage shows it."""
    storage: dict[NodeId, dict[str, Any]] = defaultdict(dict)
    log_ends = {}
    for step in steps:
        for effect in step.effects:
            if effect.kind == "save":
                storage[step.node].update(effect.data)
        log_ends[step] = LogPosition(*background.position(step.node, storage[step.node]))
    return log_ends


def _hide_background(step: RunStep, background: Background) -> None:
    """Strip the log's own events and state from `step`. If nothing remains, mark it as background."""
    step.snapshot_save = _compaction_save(step.effects, background)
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
        # The log's own message is hidden, so the report must not call it duplicated or late.
        step.is_duplicate = False
        step.is_late = False
        step.is_background = not step.effects and step.keeps_attributes


def _compaction_save(effects: Sequence[Event], background: Background) -> Event | None:
    """Return the last save of a log compaction snapshot, reduced to the student's state in it."""
    storage_key = background.snapshot
    for effect in reversed(effects):
        if effect.kind == "save" and (saved := effect.data.get(storage_key)):
            save: Event = effect._replace(data={"snapshot": getattr(saved, "state", saved)})
            return save
    return None


def _without_log(value: Any, background: Background, depth: int) -> Any:
    """Return a recorded copy of an object (an ``Instance``), without the fields that hold the log."""
    if depth == 0 or not isinstance(value, Instance):
        return value
    fields = {
        name: _without_log(part, background, depth - 1)
        for name, part in value.items()
        if not background.is_log(part)
    }
    is_unchanged = len(fields) == len(value) and all(fields[name] is value[name] for name in fields)
    return value if is_unchanged else Instance(fields, value.class_name, value.private)


class LogPosition(NamedTuple):
    """An index in the log that a `group` of replicas shares."""

    group: str
    log_index: int


class _FirstApplication(NamedTuple):
    log_index: int
    step: RunStep


class EntryLinker:
    """Links each log entry's submission to its applications. Pass a run's steps in the order they ran.

    Suppose that the leader submits a Put in step 10, and three replicas apply it in steps 14, 17 and 18. Each
    of those steps lists the Put in ``applied``, and has step 10 as its ``cause``. If a retry puts an equal
    entry at a later index, its applications refer to step 14 as the ``earlier`` one.
    """

    def __init__(self) -> None:
        self._submitters: dict[tuple[LogPosition, Any], RunStep] = {}
        """Maps (position, entry) to the step that submitted the entry."""
        self._first_applied: dict[tuple[str, Any], _FirstApplication] = {}
        """Maps (group, entry) to the application at which the entry first took effect."""

    def link(self, step: RunStep, log_end: LogPosition, entry_states: Sequence[State]) -> None:
        """Record the entries that `step` submits, and link those that it applies to their submissions.

        `log_end` is the last position in the node's log after the step. `entry_states` has the node's
        attributes after each applied entry, if they were recorded.
        """
        group, last_index = log_end
        submitted = [effect.data for effect in step.effects if effect.kind == "submit"]
        # The step has appended these entries, so they are the last ones in the log.
        first_index = last_index - len(submitted) + 1
        for index, entry in enumerate(submitted, first_index):
            self._submitters[LogPosition(group, index), entry] = step

        applications = [effect for effect in step.effects if effect.kind == "apply"]
        for number, application in enumerate(applications):
            keeps_state = _entry_keeps_state(step, number, entry_states)
            self._link_application(step, group, application, keeps_state)

    def _link_application(self, step: RunStep, group: str, application: Event, keeps_state: bool) -> None:
        """Add an entry to ``step.applied``, and make its submission the cause of `step`."""
        (entry,) = application.data
        index = application.id
        if not keeps_state:  # an entry that changed nothing may be retried without counting as a repetition
            self._first_applied.setdefault((group, entry), _FirstApplication(index, step))
        first_index, first_step = self._first_applied.get((group, entry), (index, step))
        is_repetition = first_index < index  # at the same index, it is only another replica's application
        earlier = first_step if is_repetition else None

        submitter = self._submitters.get((LogPosition(group, index), entry))
        step.applied.append(Applied(entry, submitter, earlier, keeps_state))
        if submitter is None:
            return
        step.cause = submitter
        if submitter.node == step.node and step not in submitter.deliveries:
            submitter.deliveries.append(step)


def _entry_keeps_state(step: RunStep, number: int, entry_states: Sequence[State]) -> bool:
    """Whether the step's entry with this `number`, counted from 0, is known to change no state."""
    if number >= len(entry_states):  # only the effect of the whole step is known
        return bool(step.attributes_before) and step.keeps_attributes
    before = entry_states[number - 1] if number else step.attributes_before
    return not changed_keys(before, entry_states[number])
