"""Diff the effects (sends, saves, ...) of one handler call in two versions of a student's program.

``contrast`` uses this for the examiner's sheet of an oral check. If the *submitted* code saves its log and
then replies, and the *changed* code only replies, the result has::

    before:    []
    submitted: ["saves log = (1,)"]
    changed:   []
    after:     ["sends n2 Ack(1)"]
    unsaved:   ["log"]
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypedDict

from grading.oral.saves import (
    saved_fields,
    updated_names,
)
from grading.oral.wording import SheetWording, joined
from labkit.nodes.effect_lines import shortened
from labkit.nodes.formatting import as_words, changes
from labkit.nodes.trace import Event
from labkit.state.declaration import Snapshot
from labkit.state.values import fields_of

# How many effects a sheet lists in each part of a contrast. It counts the rest.
DIFFERING_MAX = 3
SHARED_MAX = 1
LATER_SENDS_MAX = 1


class Contrast(TypedDict):
    """One step (handler call). Each version has the effects `before`, then its own, then those `after`."""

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
class EffectComparison:
    """Describes how the changed code's effects (`new`) differ from the submitted code's (`old`)."""

    wording: SheetWording

    def contrast(self, new: list[Event], old: list[Event], storage: Mapping[str, Any]) -> Contrast:
        """Split two lists of effects into a common prefix, the differing middles, and a common suffix.

        `storage` is what the node had saved before the call. The caller fills in "attributes" and "later".
        """
        prefix_length = _common_prefix_length(new, old)
        suffix_length = _common_prefix_length(new[prefix_length:][::-1], old[prefix_length:][::-1])
        before = new[:prefix_length]
        after = new[len(new) - suffix_length :]
        new_middle = new[prefix_length : len(new) - suffix_length]
        old_middle = old[prefix_length : len(old) - suffix_length]

        only_new = _without(new_middle, old_middle)
        only_old = _without(old_middle, new_middle)
        storage_after_prefix = {**storage, **saved_fields(before)}
        return Contrast(
            before=self._describe_shared(before, storage, leads_to_difference=bool(new_middle or old_middle)),
            submitted=self._describe(old_middle, DIFFERING_MAX, only_old, storage_after_prefix),
            changed=[
                *self._describe(new_middle, DIFFERING_MAX, only_new, storage_after_prefix),
                *self._hidden_differences(only_new, only_old),
            ],
            after=self._describe_shared(after, storage={}),
            attributes=[],
            unsaved=updated_names(saved_fields(only_old), storage_after_prefix),
            new_messages=[type(effect.data).__name__ for effect in only_new if effect.kind == "send"],
            later="",
        )

    def different_sends(self, new: Sequence[Event], old: Sequence[Event]) -> str:
        """Describe the messages that only one version sends, or return "" if there are none."""
        new = [effect for effect in new if effect.kind == "send"]
        old = [effect for effect in old if effect.kind == "send"]
        only_new = _without(new, old)
        only_old = _without(old, new)

        texts = []
        for version, sends in [("submitted", only_old), ("changed", only_new)]:
            if sends:
                actions = ", ".join(self._describe(sends, LATER_SENDS_MAX))
                texts.append(f"only as {version}, it {actions}")
        texts += self._hidden_differences(only_new, only_old)
        return "; ".join(texts)

    def _describe_shared(
        self, effects: Sequence[Event], storage: Mapping[str, Any], *, leads_to_difference: bool = False
    ) -> list[str]:
        """Describe effects that both versions have.

        On a replicated log, an "apply" effect names a log entry, and the effects after it result from that
        entry. The last entry is worth naming only if the differing effects follow; otherwise all are counted.
        """
        last_application = [effect for effect in effects if effect.kind == "apply"][-1:]
        limit = 0 if last_application and not leads_to_difference else SHARED_MAX
        return self._describe(effects, limit, last_application, storage)

    def _describe(
        self,
        effects: Sequence[Event],
        limit: int,
        wanted: Sequence[Event] = (),
        storage: Mapping[str, Any] | None = None,
    ) -> list[str]:
        """Describe up to `limit` effects, preferably the `wanted` ones, and count the others."""
        return [line.text for line in shortened(self.wording.lines(effects, wanted, storage), limit)]

    def _describe_one(self, effect: Event) -> str:
        return self._describe([effect], limit=1)[0]

    def _hidden_differences(self, new: Sequence[Event], old: Sequence[Event]) -> list[str]:
        """If two different messages or saves look the same once shortened, say how the first pair differs."""
        originals = {self._describe_one(effect): effect for effect in old if effect.kind in ("send", "save")}
        for effect in new:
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
