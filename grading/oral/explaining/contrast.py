"""Contrast what the submitted code and the changed code do in one handler call.

The result lists each version's effects. If the change moves a save after a send, and the node crashes between
the two, it reads::

    As submitted: saves log = (1,); crashes before it sends n2 Ack(1)
    As changed:   sends n2 Ack(1); crashes before it saves log = (1,)

If the node survives and the two states differ, each version also gets a text such as "ends with total = 3".

Removing a save makes no difference if the storage already holds those values, so the comparison also works
out what the node has saved before.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, TypedDict

from grading.oral.explaining.effect_wording import ranked_lines
from grading.oral.explaining.state_contrast import describe_final_state, state_differences
from grading.oral.explaining.wording import SheetWording, is_action, joined
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.trace import Event, events_of
from labkit.reports.background import Background, Foreground, without_repeated_input
from labkit.reports.effect_lines import shortened
from labkit.reports.formatting import as_words, changes
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.declaration import Snapshot
from labkit.support.state.state_change import StateChange
from labkit.support.state.values import MISSING, fields_of, is_same


class Contrast(TypedDict):
    """One step. Each version has the effects `before`, then its own, then those `after`."""

    before: list[str]
    submitted: list[str]
    changed: list[str]
    after: list[str]
    attributes: list[str]
    """The names of the attributes that differ afterwards."""
    unsaved: list[str]
    """The names of the values that only the submitted code saves."""
    new_messages: list[str]
    """The classes of the messages that only the changed code sends."""
    later: str
    """The first later step whose sends differ, or "". ``cause`` fills this in from ``later_difference``."""


class _Endings(NamedTuple):
    """The texts that follow the differing effects: first those of each version, then the shared ones."""

    changed: list[str]
    submitted: list[str]
    shared: list[str]


@dataclass(frozen=True, slots=True)
class CallComparison:
    """Compares the calls of two versions of a program."""

    wording: SheetWording = field(default_factory=SheetWording)
    background: Background | None = None
    """If the lab provides a replicated log, this recognizes the log's internals, which a sheet omits."""

    def contrast(
        self, changed: RunStep, submitted: RunStep, earlier: Iterable[RunStep] = ()
    ) -> Contrast | None:
        """Compare two calls that have the same input and the same state before. Return None if they agree.

        The `earlier` calls determine what the node's storage already holds.
        """
        submitted = _with_same_crash(submitted, changed)
        storage = storage_of(changed.event.node, earlier)
        differences = state_differences(changed, submitted, self.wording, self.background)
        changed_effects = self._effects(changed)
        submitted_effects = self._effects(submitted)
        if not differences and changed_effects == submitted_effects:
            # Look again, this time including the replicated log's own saves. The log saves the result of the
            # student's snapshot() method, so a change to that method shows nowhere else.
            changed_effects = self._effects(changed, log_saves=saved_differently(changed, submitted))
            submitted_effects = self._effects(submitted, log_saves=saved_differently(submitted, changed))
        if not differences and _are_equivalent(changed_effects, submitted_effects, storage):
            return None

        effects = EffectComparison(self.wording).describe(changed_effects, submitted_effects, storage)
        endings = self._endings(changed, submitted, effects.after, differences)
        return Contrast(
            before=effects.before,
            submitted=effects.submitted + endings.submitted,
            changed=effects.changed + endings.changed,
            after=endings.shared,
            attributes=list(dict.fromkeys(str(difference.path[0]) for difference in differences)),
            unsaved=effects.unsaved,
            new_messages=effects.new_messages,
            later="",
        )

    def later_difference(self, changed: Sequence[RunStep], submitted: Sequence[RunStep]) -> str:
        """Describe the first call in which two runs send different messages, or return "".

        A removed save, for example, shows only in what the node sends after a restart. Both runs start at the
        call that ``contrast`` already describes, so a difference in that call gives "" too.
        """
        comparison = EffectComparison(self.wording)
        restarted = set()
        for index, (changed_call, submitted_call) in enumerate(zip(changed, submitted, strict=False)):
            if changed_call.event != submitted_call.event:
                break
            difference = comparison.different_sends(
                self._effects(changed_call), self._effects(submitted_call)
            )
            if difference:
                if index == 0:
                    return ""
                when = "after its restart, " if changed_call.event.node in restarted else ""
                return f"{when}{self._describe_input(changed_call)}: {difference}"
            if index > 0 and changed_call.event.kind == "start":
                restarted.add(changed_call.event.node)
        return ""

    def _endings(
        self,
        changed: RunStep,
        submitted: RunStep,
        shared_effects: list[str],
        differences: Sequence[StateChange],
    ) -> _Endings:
        """Describe the rest of a call: its last `shared_effects`, a crash, and the `differences` in state."""
        changed_state = []
        submitted_state = []
        if differences:
            inverse = [change._replace(old=change.new, new=change.old) for change in differences]
            changed_state = [describe_final_state(differences, self.wording)]
            submitted_state = [describe_final_state(inverse, self.wording)]

        changed_crash = self._crash_texts(changed)
        submitted_crash = self._crash_texts(submitted)
        if changed_crash == submitted_crash:
            return _Endings(changed_state, submitted_state, shared=shared_effects + changed_crash)
        # Each version's crash must come after all of its effects.
        return _Endings(
            changed=shared_effects + changed_crash + changed_state,
            submitted=shared_effects + submitted_crash + submitted_state,
            shared=[],
        )

    def _describe_input(self, call: RunStep) -> str:
        return self.wording.input(self._foreground(call).input, self.background)

    def _foreground(self, call: RunStep, log_saves: Sequence[str] = ()) -> Foreground:
        """Return a call's input and effects without the log's internals, except its saves of `log_saves`."""
        effects = events_of(call.completed_effects, call.event.node)
        if self.background:
            return self.background.foreground(call.event, effects, log_saves)
        return Foreground(call.event, effects, hidden=0)

    def _effects(self, call: RunStep, log_saves: Sequence[str] = ()) -> list[Event]:
        """Return the effects that a sheet lists for a call.

        It omits prints, crashes, reports of the node's state, and an "apply" that only repeats the input.
        """
        foreground = self._foreground(call, log_saves)
        return list(filter(is_action, without_repeated_input(foreground.input, foreground.effects)))

    def _crash_texts(self, call: RunStep) -> list[str]:
        """Describe the crash within a call, if there is one, with the effects that it prevents."""
        if not call.crashes:
            return []
        done = self._foreground(call).effects
        without_crash = replace(call, crash_after_effects=None)
        intended = self._foreground(without_crash).effects
        skipped = list(filter(is_action, intended[len(done) :]))
        if not skipped:
            return ["crashes"]

        first, *others = ranked_lines(self.wording, skipped)
        text = f"crashes before it {first.text}"
        if others:
            omitted = sum(line.count for line in others)
            text += f" (and {counted(omitted, 'more effect')})"
        return [text]


def _are_equivalent(changed: list[Event], submitted: list[Event], storage: Mapping[str, Any]) -> bool:
    return without_repeated_saves(changed, storage) == without_repeated_saves(submitted, storage)


def _with_same_crash(submitted: RunStep, changed: RunStep) -> RunStep:
    """Return the submitted call, crashing before the same effects as the changed call if that is possible.

    The simulator crashes a node after a number of effects. Suppose that it does so after one::

        submitted:  save, CRASH, send
        changed:    send, CRASH

    Removing the save would seem to add a message, so the submitted call's crash is moved after its send.
    """
    if changed.crash_after_effects is None:
        return submitted
    skipped = changed.counted_effects[changed.crash_after_effects :]
    effects = submitted.counted_effects
    cut = len(effects) - len(skipped)
    return replace(submitted, crash_after_effects=cut) if effects[cut:] == skipped else submitted


# -- Comparing the effects -------------------------------------------------------------------------

# How many effects a sheet lists in each part of a contrast. It counts the rest.
DIFFERING_MAX = 3
SHARED_MAX = 1
LATER_SENDS_MAX = 1


class EffectDiff(NamedTuple):
    """The effects in words. Each version has those `before`, then its own, then those `after`.

    If the submitted code saves its log and then replies, and the changed code only replies::

        before:    []
        submitted: ["saves log = (1,)"]
        changed:   []
        after:     ["sends n2 Ack(1)"]
        unsaved:   ["log"]
    """

    before: list[str]
    submitted: list[str]
    changed: list[str]
    after: list[str]
    unsaved: list[str]
    """The names of the values that only the submitted code saves."""
    new_messages: list[str]
    """The classes of the messages that only the changed code sends."""


class _SplitEffects(NamedTuple):
    prefix: list[Event]
    changed: list[Event]
    submitted: list[Event]
    suffix: list[Event]


def _split(changed: list[Event], submitted: list[Event]) -> _SplitEffects:
    """Split two lists of effects into a common prefix, the differing middles, and a common suffix."""
    prefix_length = _common_prefix_length(changed, submitted)
    suffix_length = _common_prefix_length(changed[prefix_length:][::-1], submitted[prefix_length:][::-1])
    return _SplitEffects(
        prefix=changed[:prefix_length],
        changed=changed[prefix_length : len(changed) - suffix_length],
        submitted=submitted[prefix_length : len(submitted) - suffix_length],
        suffix=changed[len(changed) - suffix_length :],
    )


@dataclass(frozen=True, slots=True)
class EffectComparison:
    """Describes how the changed code's effects differ from the submitted code's."""

    wording: SheetWording

    def describe(
        self, changed: list[Event], submitted: list[Event], storage: Mapping[str, Any]
    ) -> EffectDiff:
        """Diff two lists of effects. `storage` has the values that the node had saved before the call."""
        split = _split(changed, submitted)
        only_changed = _without(split.changed, split.submitted)
        only_submitted = _without(split.submitted, split.changed)
        storage_after_prefix = {**storage, **saved_fields(split.prefix)}
        return EffectDiff(
            before=self._describe_shared(
                split.prefix, storage, leads_to_difference=bool(split.changed or split.submitted)
            ),
            submitted=self._describe(
                split.submitted, DIFFERING_MAX, wanted=only_submitted, storage=storage_after_prefix
            ),
            changed=[
                *self._describe(
                    split.changed, DIFFERING_MAX, wanted=only_changed, storage=storage_after_prefix
                ),
                *self._hidden_differences(only_changed, only_submitted),
            ],
            after=self._describe_shared(split.suffix, storage={}),
            unsaved=updated_names(saved_fields(only_submitted), storage_after_prefix),
            new_messages=[type(effect.data).__name__ for effect in only_changed if effect.kind == "send"],
        )

    def different_sends(self, changed: Sequence[Event], submitted: Sequence[Event]) -> str:
        """Describe the messages that only one version sends, or return "" if there are none."""
        changed = [effect for effect in changed if effect.kind == "send"]
        submitted = [effect for effect in submitted if effect.kind == "send"]
        only_changed = _without(changed, submitted)
        only_submitted = _without(submitted, changed)

        texts = []
        for version, sends in [("submitted", only_submitted), ("changed", only_changed)]:
            if sends:
                actions = ", ".join(self._describe(sends, LATER_SENDS_MAX))
                texts.append(f"only as {version}, it {actions}")
        texts += self._hidden_differences(only_changed, only_submitted)
        return "; ".join(texts)

    def _describe_shared(
        self, effects: Sequence[Event], storage: Mapping[str, Any], *, leads_to_difference: bool = False
    ) -> list[str]:
        """Describe effects that both versions have.

        On a replicated log, an "apply" effect names a log entry, and the effects after it result from that
        entry. Name the last entry if the differing effects follow it. Otherwise, only count the effects.
        """
        last_application = [effect for effect in effects if effect.kind == "apply"][-1:]
        limit = 0 if last_application and not leads_to_difference else SHARED_MAX
        return self._describe(effects, limit, wanted=last_application, storage=storage)

    def _describe(
        self,
        effects: Sequence[Event],
        limit: int,
        wanted: Sequence[Event] = (),
        storage: Mapping[str, Any] | None = None,
    ) -> list[str]:
        """Describe up to `limit` effects, preferably the `wanted` ones, and count the others."""
        return [line.text for line in shortened(ranked_lines(self.wording, effects, wanted, storage), limit)]

    def _describe_one(self, effect: Event) -> str:
        return self._describe([effect], limit=1)[0]

    def _hidden_differences(self, changed: Sequence[Event], submitted: Sequence[Event]) -> list[str]:
        """If two different messages or saves look the same once shortened, say how the first pair differs."""
        originals = {
            self._describe_one(effect): effect for effect in submitted if effect.kind in ("send", "save")
        }
        for effect in changed:
            original = originals.get(self._describe_one(effect))
            if original is None:
                continue
            texts = [as_words(change) for change in changes(_content(original), _content(effect))]
            if texts:
                return [f"(unlike the submitted {effect.kind}: {joined(texts, self.wording.limit)})"]
        return []


def _content(effect: Event) -> Snapshot:
    """Return the fields of a save or of a message, in a form that can be diffed."""
    return Snapshot(effect.data if effect.kind == "save" else fields_of(effect.data))


def _common_prefix_length(first: Sequence[Event], second: Sequence[Event]) -> int:
    length = min(len(first), len(second))
    return next((index for index in range(length) if first[index] != second[index]), length)


def _without(effects: Sequence[Event], others: Sequence[Event]) -> list[Event]:
    """Return `effects` with one occurrence of each of `others` removed."""
    remaining = list(effects)
    for effect in others:
        if effect in remaining:
            remaining.remove(effect)
    return remaining


# -- Reconstructing stable storage -----------------------------------------------------------------


def saved_fields(effects: Iterable[Event]) -> dict[str, Any]:
    """Return the last value that `effects` save under each name. A save's data is like ``{"term": 2}``."""
    fields: dict[str, Any] = {}
    for effect in effects:
        if effect.kind == "save":
            fields.update(effect.data)
    return fields


def storage_of(node: str, calls: Iterable[RunStep]) -> dict[str, Any]:
    """Return the contents of a node's storage after `calls`, if it was empty before."""
    storage: dict[str, Any] = {}
    for call in calls:
        if call.event.node == node:
            storage |= saved_fields(events_of(call.completed_effects, node))
    return storage


def updated_names(fields: Mapping[str, Any], storage: Mapping[str, Any]) -> list[str]:
    """Return the names of the `fields` that `storage` lacks, or holds with another value."""
    return [name for name, value in fields.items() if not is_same(storage.get(name, MISSING), value)]


def saved_differently(call: RunStep, other: RunStep) -> list[str]:
    """Return the names that `call` saves, and that `other` does not save with the same value."""
    node = call.event.node
    return updated_names(storage_of(node, [call]), storage_of(node, [other]))


def without_repeated_saves(effects: Sequence[Event], storage: Mapping[str, Any]) -> list[Event]:
    """Return `effects` without the saves that leave the storage as it is."""
    remaining: list[Event] = []
    for effect in effects:
        if effect.kind != "save" or updated_names(effect.data, {**storage, **saved_fields(remaining)}):
            remaining.append(effect)
    return remaining
