"""Contrast what the submitted and the changed code do in one handler call."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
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
        state = self._state_differences(changed, submitted)
        new = self._effects(changed)
        old = self._effects(submitted)
        if new == old and not state:  # the change may be in snapshot(), whose result the log saves
            new = self._effects(changed, _saved_differently(changed, submitted))
            old = self._effects(submitted, _saved_differently(submitted, changed))
        if not state and _without_repeated_saves(new, storage) == _without_repeated_saves(old, storage):
            return None
        found = self._of_effects(new, old, storage)
        if self._ending(changed) == self._ending(submitted):
            found["after"] += self._ending(changed)
        else:
            # Each version's crash must come after all of its effects.
            found["changed"] += found["after"] + self._ending(changed)
            found["submitted"] += found["after"] + self._ending(submitted)
            found["after"] = []
        found["changed"] += self._final_state(state)
        found["submitted"] += self._final_state([_reversed(change) for change in state])
        found["attributes"] = list(dict.fromkeys(str(change.path[0]) for change in state))
        return found

    def later_difference(self, changed: Sequence[Call], submitted: Sequence[Call]) -> str:
        """Describe the first call in which two runs send different messages, unless they start so."""
        restarted = set()
        for place, (new, old) in enumerate(zip(changed, submitted, strict=False)):
            if new.event != old.event:
                break
            if sent := self._different_sends(new, old):
                when = "after its restart, " if new.event.node in restarted else ""
                return f"{when}{self._input(new)}: {sent}" if place else ""
            if place and new.event.kind == "start":
                restarted.add(new.event.node)
        return ""

    def _input(self, call: Call) -> str:
        return self.wording.input(self._foreground(call).input, self.background)

    def _foreground(self, call: Call, kept: Sequence[str] = ()) -> Foreground:
        effects = events_of(call.done, call.event.node)
        if self.background:
            return self.background.foreground(call.event, effects, kept)
        return Foreground(call.event, effects, 0)

    def _different_sends(self, changed: Call, submitted: Call) -> str:
        new = [effect for effect in self._effects(changed) if effect.kind == "send"]
        old = [effect for effect in self._effects(submitted) if effect.kind == "send"]
        texts = []
        for side, sends in ("submitted", _without(old, new)), ("changed", _without(new, old)):
            if sends:
                texts.append(f"only as {side}, it {', '.join(self._texts(sends, SHARED_SHOWN))}")
        return "; ".join([*texts, *self._hidden_differences(_without(new, old), _without(old, new))])

    def _effects(self, call: Call, kept: Sequence[str] = ()) -> list[Event]:
        """Return a call's own effects, and a given log's saves of the names in `kept`."""
        shown = self._foreground(call, kept)
        return list(filter(is_action, own_effects(shown.input, shown.effects)))

    def _of_effects(self, new: list[Event], old: list[Event], storage: Mapping[str, Any]) -> Contrast:
        start = _shared_length(new, old)
        end = _shared_length(new[start:][::-1], old[start:][::-1])
        before = new[:start]
        after = new[len(new) - end :]
        new = new[start : len(new) - end]
        old = old[start : len(old) - end]
        only_new = _without(new, old)
        only_old = _without(old, new)
        stored = {**storage, **_saved(before)}
        return Contrast(
            before=self._shared(before, storage, leads_to_difference=bool(new or old)),
            submitted=self._texts(old, EFFECTS_SHOWN, only_old, stored),
            changed=[
                *self._texts(new, EFFECTS_SHOWN, only_new, stored),
                *self._hidden_differences(only_new, only_old),
            ],
            after=self._shared(after, {}),
            attributes=[],
            unsaved=_updated(_saved(only_old), stored),
            new_messages=[type(effect.data).__name__ for effect in only_new if effect.kind == "send"],
            later="",
        )

    def _shared(
        self, effects: Sequence[Event], storage: Mapping[str, Any], *, leads_to_difference: bool = False
    ) -> list[str]:
        """Describe effects of both versions. Name a log entry only if the differing effects belong to it."""
        application = [effect for effect in effects if effect.kind == "apply"][-1:]
        limit = 0 if application and not leads_to_difference else SHARED_SHOWN
        return self._texts(effects, limit, application, storage)

    def _texts(
        self,
        effects: Sequence[Event],
        limit: int,
        wanted: Sequence[Event] = (),
        storage: Mapping[str, Any] | None = None,
    ) -> list[str]:
        return [line.text for line in shortened(self.wording.lines(effects, wanted, storage), limit)]

    def _hidden_differences(self, new: Sequence[Event], old: Sequence[Event]) -> Iterator[str]:
        """Describe the first two messages or saves that differ only in a part that is not printed."""
        originals = {self._texts([effect], 1)[0]: effect for effect in old if effect.kind in ("send", "save")}
        for effect in new:
            original = originals.get(self._texts([effect], 1)[0])
            if original and (found := changes(_content(original), _content(effect))):
                texts = [as_words(change) for change in found]
                yield f"(unlike the submitted {effect.kind}: {joined(texts, self.wording.limit)})"
                return

    def _ending(self, call: Call) -> list[str]:
        if call.cut is None:
            return []
        done = self._foreground(call).effects
        intended = self._foreground(replace(call, cut=None)).effects
        skipped = list(filter(is_action, intended[len(done) :]))
        if not skipped:
            return ["crashes"]
        first, *others = self.wording.lines(skipped)
        rest = f" (and {counted(sum(line.count for line in others), 'more effect')})" if others else ""
        return [f"crashes before it {first.text}{rest}"]

    def _state_differences(self, changed: Call, submitted: Call) -> list[Change]:
        """Put the affected write first. The attributes take turns, so that none hides another."""
        if changed.cut is not None:  # the crash discards the state
            return []
        found = [
            change
            for change in differences(submitted.state, changed.state)
            if self._is_own(changed.state.attributes, change)
        ]
        found.sort(key=lambda change: not self.wording.copies_gained(change))
        seen = Counter[Any]()

        def turn(change: Change) -> int:
            seen[change.path[0]] += 1
            return seen[change.path[0]]

        return sorted(found, key=turn)

    def _is_own(self, attributes: Mapping[str, Any], change: Change) -> bool:
        is_in_log = self.background and self.background.owns_path(attributes, change.path)
        return not (is_in_log or is_private(attributes, change.path))

    def _final_state(self, state: Sequence[Change]) -> list[str]:
        text = ", ".join(map(self._new_value, state[:STATE_SHOWN]))
        if others := len(state[STATE_SHOWN:]):
            text += f" (and {counted(others, 'more difference')})"
        return [f"ends with {text}"] if state else []

    def _new_value(self, change: Change) -> str:
        if change.new is MISSING:
            return f"no {change.name}"
        if not change.is_items:
            return f"{change.name} = {self.wording.value(change.new)}"
        if change.new:
            return f"the extra {self.wording.value(list(change.new))} in {change.name}"
        return f"{counted(len(change.old), 'item')} fewer in {change.name}"


def lasting(submitted: Snapshot, changed: Snapshot, final: Snapshot) -> list[str]:
    """Describe the values in which `changed` differs from `submitted`, and which `final` still has."""
    at_end = {change.name: change.new for change in differences(submitted, final)}
    texts = []
    for change in sorted(differences(submitted, changed), key=lambda change: change.old is not MISSING):
        is_value = not (change.is_items or change.new is MISSING or is_private(final.attributes, change.path))
        if is_value and is_same(at_end.get(change.name, MISSING), change.new):
            texts.append(f"{change.name} = {brief(change.new)}")
    return texts


def _reversed(change: Change) -> Change:
    return change._replace(old=change.new, new=change.old)


def _content(effect: Event) -> Snapshot:
    return Snapshot(effect.data if effect.kind == "save" else fields_of(effect.data))


def _shared_length(first: Sequence[Event], second: Sequence[Event]) -> int:
    length = min(len(first), len(second))
    return next((place for place in range(length) if first[place] != second[place]), length)


def _saved(effects: Iterable[Event]) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    for effect in effects:
        if effect.kind == "save":
            fields.update(effect.data)
    return fields


def _storage_of(node: str, calls: Iterable[Call]) -> dict[str, Any]:
    storage: dict[str, Any] = {}
    for call in calls:
        if call.event.node == node:
            storage |= _saved(events_of(call.done, node))
    return storage


def _updated(fields: Mapping[str, Any], storage: Mapping[str, Any]) -> list[str]:
    return [name for name, value in fields.items() if not is_same(storage.get(name, MISSING), value)]


def _saved_differently(call: Call, other: Call) -> list[str]:
    node = call.event.node
    return _updated(_storage_of(node, [call]), _storage_of(node, [other]))


def _without_repeated_saves(effects: Sequence[Event], storage: Mapping[str, Any]) -> list[Event]:
    kept: list[Event] = []
    for effect in effects:
        if effect.kind != "save" or _updated(effect.data, {**storage, **_saved(kept)}):
            kept.append(effect)
    return kept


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
    left = list(effects)
    for effect in others:
        if effect in left:
            left.remove(effect)
    return left
