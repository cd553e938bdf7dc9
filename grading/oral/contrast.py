"""Contrast what the submitted and the changed code do in one handler call.

An oral check asks about a small change to a student's program. The examiner's sheet shows one call twice: as
*submitted* (``old`` below) and as *changed* (``new``). It lists the call's *effects*, such as sends and
saves, and the state in which the node ends. Some projects run on a *given log*, a replicated log that the lab
provides. That log's own work, the *background*, is left out; the rest is the *foreground*.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from typing import Any, TypedDict

from grading.oral.runs import Call
from grading.oral.wording import SheetWording, is_action, joined
from labkit.nodes.background import Background, Foreground, own_effects
from labkit.nodes.effect_lines import shortened
from labkit.nodes.formatting import as_words, changes
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event, events_of
from labkit.state.declaration import Snapshot
from labkit.state.diff import Change, differences
from labkit.state.text import brief
from labkit.state.values import MISSING, fields_of, is_private, is_same

# How many items a sheet lists: of one version's own effects, of shared effects, and of differences in state.
EFFECTS_SHOWN = 3
SHARED_SHOWN = 1
STATE_SHOWN = 3


class Contrast(TypedDict):
    """One step. Each version has the effects `before`, then its own, then those `after`, in that order."""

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
    """If the step sends the same messages in both versions, a later step that does not."""


@dataclass(frozen=True, slots=True)
class Comparison:
    """Compares the calls of two versions of a program, without a given log's `background`."""

    wording: SheetWording = field(default_factory=SheetWording)
    background: Background | None = None

    def contrast(self, changed: Call, submitted: Call, earlier: Iterable[Call] = ()) -> Contrast | None:
        """Compare two calls that have the same input and the same state before. Return None if they agree.

        The `earlier` calls determine what the node's storage already holds.
        """
        submitted = _with_same_crash(submitted, changed)
        storage = _storage_of(changed.event.node, earlier)
        state_changes = self._state_differences(changed, submitted)
        new = self._effects(changed)
        old = self._effects(submitted)
        if not state_changes:
            if new == old:  # the change may be in snapshot(), whose result the log saves
                new = self._effects(changed, _saved_differently(changed, submitted))
                old = self._effects(submitted, _saved_differently(submitted, changed))
            if _without_repeated_saves(new, storage) == _without_repeated_saves(old, storage):
                return None

        contrast = self._contrast_effects(new, old, storage)
        self._add_crashes(contrast, changed, submitted)
        if state_changes:
            contrast["changed"].append(self._final_state(state_changes))
            contrast["submitted"].append(self._final_state([_reversed(change) for change in state_changes]))
            contrast["attributes"] = list(dict.fromkeys(str(change.path[0]) for change in state_changes))
        return contrast

    def later_difference(self, changed: Sequence[Call], submitted: Sequence[Call]) -> str:
        """Describe the first call in which two runs send different messages, unless it is the very first."""
        restarted = set()
        for index, (new, old) in enumerate(zip(changed, submitted, strict=False)):
            if new.event != old.event:
                break
            if difference := self._different_sends(new, old):
                if index == 0:
                    return ""
                when = "after its restart, " if new.event.node in restarted else ""
                return f"{when}{self._input(new)}: {difference}"
            if index > 0 and new.event.kind == "start":
                restarted.add(new.event.node)
        return ""

    def _add_crashes(self, contrast: Contrast, changed: Call, submitted: Call) -> None:
        new_crash = self._crash_texts(changed)
        old_crash = self._crash_texts(submitted)
        if new_crash == old_crash:
            contrast["after"] += new_crash
            return
        # Each version's crash must come after all of its effects.
        contrast["changed"] += contrast["after"] + new_crash
        contrast["submitted"] += contrast["after"] + old_crash
        contrast["after"] = []

    def _input(self, call: Call) -> str:
        return self.wording.input(self._foreground(call).input, self.background)

    def _foreground(self, call: Call, log_saves: Sequence[str] = ()) -> Foreground:
        effects = events_of(call.done, call.event.node)
        if self.background:
            return self.background.foreground(call.event, effects, log_saves)
        return Foreground(call.event, effects, hidden=0)

    def _different_sends(self, changed: Call, submitted: Call) -> str:
        new = [effect for effect in self._effects(changed) if effect.kind == "send"]
        old = [effect for effect in self._effects(submitted) if effect.kind == "send"]
        only_new = _without(new, old)
        only_old = _without(old, new)

        texts = []
        for version, sends in [("submitted", only_old), ("changed", only_new)]:
            if sends:
                actions = ", ".join(self._texts(sends, SHARED_SHOWN))
                texts.append(f"only as {version}, it {actions}")
        texts += self._hidden_differences(only_new, only_old)
        return "; ".join(texts)

    def _effects(self, call: Call, log_saves: Sequence[str] = ()) -> list[Event]:
        """Return a call's own effects, and a given log's saves of the names in `log_saves`."""
        shown = self._foreground(call, log_saves)
        return list(filter(is_action, own_effects(shown.input, shown.effects)))

    def _contrast_effects(self, new: list[Event], old: list[Event], storage: Mapping[str, Any]) -> Contrast:
        """Split two lists of effects into a common prefix, the differing middles, and a common suffix."""
        prefix_length = _common_prefix_length(new, old)
        suffix_length = _common_prefix_length(new[prefix_length:][::-1], old[prefix_length:][::-1])
        before = new[:prefix_length]
        after = new[len(new) - suffix_length :]
        new = new[prefix_length : len(new) - suffix_length]
        old = old[prefix_length : len(old) - suffix_length]

        only_new = _without(new, old)
        only_old = _without(old, new)
        stored = {**storage, **_saved_fields(before)}
        return Contrast(
            before=self._shared(before, storage, leads_to_difference=bool(new or old)),
            submitted=self._texts(old, EFFECTS_SHOWN, only_old, stored),
            changed=[
                *self._texts(new, EFFECTS_SHOWN, only_new, stored),
                *self._hidden_differences(only_new, only_old),
            ],
            after=self._shared(after, {}),
            attributes=[],
            unsaved=_updated_names(_saved_fields(only_old), stored),
            new_messages=[type(effect.data).__name__ for effect in only_new if effect.kind == "send"],
            later="",
        )

    def _shared(
        self, effects: Sequence[Event], storage: Mapping[str, Any], *, leads_to_difference: bool = False
    ) -> list[str]:
        """Describe effects of both versions. Name a log entry only if the differing effects belong to it."""
        last_application = [effect for effect in effects if effect.kind == "apply"][-1:]
        limit = 0 if last_application and not leads_to_difference else SHARED_SHOWN
        return self._texts(effects, limit, last_application, storage)

    def _texts(
        self,
        effects: Sequence[Event],
        limit: int,
        wanted: Sequence[Event] = (),
        storage: Mapping[str, Any] | None = None,
    ) -> list[str]:
        """Describe up to `limit` effects, preferably the `wanted` ones, and count the others."""
        return [line.text for line in shortened(self.wording.lines(effects, wanted, storage), limit)]

    def _text(self, effect: Event) -> str:
        return self._texts([effect], limit=1)[0]

    def _hidden_differences(self, new: Sequence[Event], old: Sequence[Event]) -> list[str]:
        """Describe the first pair of messages or saves that differ only in a part that is not printed."""
        originals = {self._text(effect): effect for effect in old if effect.kind in ("send", "save")}
        for effect in new:
            original = originals.get(self._text(effect))
            if original is None:
                continue
            texts = [as_words(change) for change in changes(_content(original), _content(effect))]
            if texts:
                return [f"(unlike the submitted {effect.kind}: {joined(texts, self.wording.limit)})"]
        return []

    def _crash_texts(self, call: Call) -> list[str]:
        """Describe the crash within a call, if there is one, with the effects that it prevents."""
        if call.cut is None:
            return []
        done = self._foreground(call).effects
        intended = self._foreground(replace(call, cut=None)).effects
        skipped = list(filter(is_action, intended[len(done) :]))
        if not skipped:
            return ["crashes"]

        first, *others = self.wording.lines(skipped)
        text = f"crashes before it {first.text}"
        if others:
            omitted = sum(line.count for line in others)
            text += f" (and {counted(omitted, 'more effect')})"
        return [text]

    def _state_differences(self, changed: Call, submitted: Call) -> list[Change]:
        """Return how the states after two calls differ, starting with the lost or repeated write."""
        if changed.cut is not None:  # the crash discards the state
            return []
        shown = [
            change
            for change in differences(submitted.state, changed.state)
            if self._is_shown(changed.state.attributes, change)
        ]
        shown.sort(key=lambda change: not self.wording.copies_gained(change))
        return _alternating_attributes(shown)

    def _is_shown(self, attributes: Mapping[str, Any], change: Change) -> bool:
        is_in_log = self.background and self.background.owns_path(attributes, change.path)
        return not (is_in_log or is_private(attributes, change.path))

    def _final_state(self, state_changes: Sequence[Change]) -> str:
        text = ", ".join(self._new_value(change) for change in state_changes[:STATE_SHOWN])
        omitted = len(state_changes) - STATE_SHOWN
        if omitted > 0:
            text += f" (and {counted(omitted, 'more difference')})"
        return f"ends with {text}"

    def _new_value(self, change: Change) -> str:
        if change.new is MISSING:
            return f"no {change.name}"
        if not change.is_items:
            return f"{change.name} = {self.wording.value(change.new)}"
        # A collection gained the items in `new`, and lost those in `old`.
        if change.new:
            return f"the extra {self.wording.value(list(change.new))} in {change.name}"
        return f"{counted(len(change.old), 'item')} fewer in {change.name}"


def lasting(submitted: Snapshot, changed: Snapshot, final: Snapshot) -> list[str]:
    """Describe the values in which `changed` differs from `submitted`, and which `final` still has."""
    at_end = {change.name: change.new for change in differences(submitted, final)}
    texts = []
    additions_first = sorted(differences(submitted, changed), key=lambda change: change.old is not MISSING)
    for change in additions_first:
        is_value = not (change.is_items or change.new is MISSING or is_private(final.attributes, change.path))
        if is_value and is_same(at_end.get(change.name, MISSING), change.new):
            texts.append(f"{change.name} = {brief(change.new)}")
    return texts


def _alternating_attributes(state_changes: Sequence[Change]) -> list[Change]:
    """Put each attribute's first change before any attribute's second, so that none hides another."""
    counts: Counter[object] = Counter()
    rounds: dict[int, list[Change]] = {}
    for change in state_changes:
        attribute = change.path[0]
        counts[attribute] += 1
        rounds.setdefault(counts[attribute], []).append(change)
    return list(chain.from_iterable(rounds.values()))


def _reversed(change: Change) -> Change:
    return change._replace(old=change.new, new=change.old)


def _content(effect: Event) -> Snapshot:
    """Return the fields of a save or of a message, in a form that can be diffed."""
    return Snapshot(effect.data if effect.kind == "save" else fields_of(effect.data))


def _common_prefix_length(first: Sequence[Event], second: Sequence[Event]) -> int:
    length = min(len(first), len(second))
    return next((index for index in range(length) if first[index] != second[index]), length)


def _saved_fields(effects: Iterable[Event]) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    for effect in effects:
        if effect.kind == "save":
            fields.update(effect.data)
    return fields


def _storage_of(node: str, calls: Iterable[Call]) -> dict[str, Any]:
    storage: dict[str, Any] = {}
    for call in calls:
        if call.event.node == node:
            storage |= _saved_fields(events_of(call.done, node))
    return storage


def _updated_names(fields: Mapping[str, Any], storage: Mapping[str, Any]) -> list[str]:
    return [name for name, value in fields.items() if not is_same(storage.get(name, MISSING), value)]


def _saved_differently(call: Call, other: Call) -> list[str]:
    """Return the names that `call` saves, and that `other` does not save with the same value."""
    node = call.event.node
    return _updated_names(_storage_of(node, [call]), _storage_of(node, [other]))


def _without_repeated_saves(effects: Sequence[Event], storage: Mapping[str, Any]) -> list[Event]:
    remaining: list[Event] = []
    for effect in effects:
        if effect.kind != "save" or _updated_names(effect.data, {**storage, **_saved_fields(remaining)}):
            remaining.append(effect)
    return remaining


def _with_same_crash(submitted: Call, changed: Call) -> Call:
    """Move a crash in the submitted call to the point at which the changed call crashes, if there is one.

    The simulator crashes a node after a number of effects, so a removed save seems to move the crash.
    """
    if changed.cut is None:
        return submitted
    skipped = changed.effects[changed.cut :]
    cut = len(submitted.effects) - len(skipped)
    return replace(submitted, cut=cut) if submitted.effects[cut:] == skipped else submitted


def _without(effects: Sequence[Event], others: Sequence[Event]) -> list[Event]:
    """Return `effects` with one occurrence of each of `others` removed."""
    remaining = list(effects)
    for effect in others:
        if effect in remaining:
            remaining.remove(effect)
    return remaining
