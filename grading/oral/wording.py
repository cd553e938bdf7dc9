"""Describe recorded handler calls in words, and contrast what two versions of a program do in one call."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, TypedDict

from grading.oral.harm import CALL_MAX
from grading.oral.runs import Call
from labkit.nodes.effect_lines import Describer, EffectLine, effect_lines
from labkit.nodes.formatting import StateChanges, as_words, attribute_of, difference, state_changes
from labkit.nodes.legacy_text import kind_of_result
from labkit.nodes.node import Effect
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event, events_of
from labkit.nodes.wording import Wording, is_report
from labkit.state.declaration import Snapshot
from labkit.state.diff import Change, differences
from labkit.state.text import brief, cut, listed, readable
from labkit.state.values import MISSING, is_private, is_same

MESSAGE_MAX, LATER_MAX, VALUE_MAX = 150, 110, 60
DIFFERS = "(different in the omitted part)"


class Contrast(TypedDict):
    """The effects of one step: of the submitted code, of the changed code, and of both."""

    submitted: list[str]
    changed: list[str]
    both: list[str]
    attributes: list[str]
    """The names of the attributes that differ afterwards."""
    unsaved: list[str]
    """The names that only the submitted code saves."""
    new_messages: list[str]
    """The classes of the messages that only the changed code sends."""
    later: str
    """If the step sends the same messages in both versions, a later step that does not."""


def wording_for(limit: int = MESSAGE_MAX) -> Wording:
    """Return a sheet's wording, with `limit` characters for each message."""
    return Wording(message=partial(readable, limit=limit), value=partial(readable, limit=VALUE_MAX))


def input_of(event: Event, limit: int = MESSAGE_MAX) -> str:
    """Describe the event that runs a handler."""
    return replace(wording_for(limit), value=partial(readable, limit=CALL_MAX)).sentence(event)


def lines_of(
    effects: Iterable[Effect], limit: int, is_wanted: Callable[[EffectLine], bool] = lambda _: False
) -> list[EffectLine]:
    """Describe effects in order, with `limit` characters for each message."""
    wording = wording_for(limit)

    def describe(event: Event) -> str:
        is_long = event.kind == "error" or (event.kind == "save" and len(event.data) > 1)
        return Describer()(event) if is_long else wording.effect(event)

    events = events_of(filter(_is_action, effects), "")
    return effect_lines(events, describe, is_wanted=is_wanted, format_message=wording.message)


def effects_of(effects: Iterable[Effect], limit: int = MESSAGE_MAX) -> list[str]:
    """Return the texts of ``lines_of``."""
    return [line.text for line in lines_of(effects, limit)]


def _is_action(effect: Effect) -> bool:
    """Whether a handler did this. A program's own facts only restate its state."""
    if effect[0] == "fact":
        return is_report(effect[1], effect[2])
    return effect[0] != "print"


def updates_of(before: Snapshot, after: Snapshot, about: Iterable[Any] = ()) -> dict[str, str]:
    """Describe the changes to a node's attributes. Map each description to the name of its attribute."""
    return {as_words(change): attribute_of(change[0]) for change in changes_of(before, after, about).listed}


def changes_of(before: Snapshot, after: Snapshot, about: Iterable[Any] = ()) -> StateChanges:
    """Return the changes to a node's attributes, if both states were recorded."""
    if not (before.attributes and after.attributes):
        return StateChanges((), 0)
    return state_changes(before, after, about, _is_internal_counter)


def _is_internal_counter(change: Change) -> bool:
    """Whether a change is like ``log._commit 3→4``, which is the bookkeeping of given code."""
    is_private_field = len(change.path) == 2 and str(change.path[1]).startswith("_")
    return is_private_field and type(change.old) is type(change.new) is int


def joined(items: Sequence[str], limit: int) -> str:
    """Join as many items as fit in about `limit` characters, and count the others.

    If some must go, the first of each kind has priority, so that ten saves do not crowd out a message.
    """
    seen, turns = Counter[str](), {}
    for place, item in enumerate(items):
        kind = kind_of_result(item)
        turns[place] = seen[kind]
        seen[kind] += 1
    kept = sorted(turns, key=turns.__getitem__)
    while len(kept) > 1 and sum(len(items[place]) + 2 for place in kept) > limit:
        kept.pop()
    omitted = len(items) - len(kept)
    text = "; ".join(cut(items[place], limit) for place in sorted(kept))
    return f"{text} (and {counted(omitted, 'other')})" if omitted else text


def lasting(submitted: Snapshot, changed: Snapshot, final: Snapshot) -> list[str]:
    """Describe the values in which `changed` differs from `submitted`, and which `final` still has."""
    at_end = {one.name: one.new for one in differences(submitted, final)}
    differing = [one for one in differences(submitted, changed) if not (one.is_items or one.new is MISSING)]
    differing.sort(key=lambda one: one.old is not MISSING)
    kept = (one for one in differing if is_same(at_end.get(one.name, MISSING), one.new))
    return [f"{one.name} = {brief(one.new)}" for one in kept if not is_private(final.attributes, one.path)]


def contrast(changed: Call, submitted: Call, earlier: Iterable[Call] = ()) -> Contrast | None:
    """Compare two calls that have the same input and the same state before. Return None if they agree.

    A value that the `earlier` calls have left in the node's storage does not count as saved again.
    """
    submitted = _with_same_crash(submitted, changed)
    stored = dict(
        _saved(one for call in earlier if call.event.node == changed.event.node for one in call.done)
    )
    new, old = (_without_repeated_saves(_single(call.done), stored) for call in (changed, submitted))
    only_new, only_old = _without(new, old), _without(old, new)
    # The state of a node that crashes in this step is lost.
    state = [] if changed.cut is not None else differences(submitted.state, changed.state)
    state = [one for one in state if not is_private(changed.state.attributes, one.path)]
    if not (only_new or only_old or state):
        return None
    attributes = list(dict.fromkeys(str(one.path[0]) for one in state))
    updates = updates_of(changed.before, changed.state) if changed.cut is None else {}
    common = [
        text for text, name in updates.items() if name not in attributes and changed.event.kind != "start"
    ]
    ends_alike = _ending(changed) == _ending(submitted)
    old_texts = [
        *effects_of(only_old),
        *([] if ends_alike else _ending(submitted)),
        *(text for one in state for text in _left(one, one.old)),
    ]
    new_texts = [
        *effects_of(only_new),
        *_hidden_differences(only_new, only_old),
        *([] if ends_alike else _ending(changed)),
        *(text for one in state for text in _left(one, one.new)),
    ]
    shared = effects_of(_without(new, only_new))
    return Contrast(
        submitted=old_texts,
        changed=[f"{text} {DIFFERS}" if text in old_texts else text for text in new_texts],
        both=[
            *(text for text in shared if text not in old_texts + new_texts),
            *(_ending(changed) if ends_alike else []),
            *common,
        ],
        attributes=attributes,
        unsaved=[name for name, _ in _saved(only_old)],
        new_messages=[type(effect[2]).__name__ for effect in only_new if effect[0] == "send"],
        later="",
    )


def _saved(effects: Iterable[Effect]) -> Iterator[tuple[str, Any]]:
    return (field for effect in effects if effect[0] == "save" for field in effect[1].items())


def _without_repeated_saves(effects: Sequence[Effect], stored: Mapping[str, Any]) -> list[Effect]:
    updated = {name for name, value in _saved(effects) if not is_same(stored.get(name, MISSING), value)}
    return [one for one in effects if one[0] != "save" or updated & one[1].keys()]


def _with_same_crash(submitted: Call, changed: Call) -> Call:
    """Move a crash in the submitted call to the point at which the changed call crashes, if there is one.

    The simulator crashes a node after a number of effects, so a removed save seems to move the crash.
    """
    if changed.cut is None:
        return submitted
    skipped = changed.effects[changed.cut :]
    cut = len(submitted.effects) - len(skipped)
    return replace(submitted, cut=cut) if submitted.effects[cut:] == skipped else submitted


def later_difference(changed: Sequence[Call], submitted: Sequence[Call]) -> str:
    """Describe the first call in which two runs send visibly different messages, unless they start so."""
    for place, (new, old) in enumerate(zip(changed, submitted, strict=False)):
        if new.event != old.event:
            return ""
        sent = [[one for one in call.done if one[0] == "send"] for call in (old, new)]
        sides = {"submitted": _without(sent[0], sent[1]), "changed": _without(sent[1], sent[0])}
        described = [effects_of(effects, LATER_MAX) for effects in sides.values()]
        if described[0] != described[1] or (any(described) and not place):
            texts = [
                f"only as {side}, it {joined(effects_of(effects, LATER_MAX), LATER_MAX + 20)}"
                for side, effects in sides.items()
                if effects
            ]
            starts = (call.event.node for call in changed[1:place] if call.event.kind == "start")
            when = "after its restart, " if new.event.node in starts else ""
            return f"{when}{input_of(new.event, VALUE_MAX)}: {'; '.join(texts)}" if place else ""
    return ""


def _single(effects: Iterable[Effect]) -> list[Effect]:
    """Split each save into its fields, and leave out prints and facts."""
    single: list[Effect] = []
    for effect in effects:
        if effect[0] == "save":
            single += [("save", {name: value}) for name, value in effect[1].items()]
        elif _is_action(effect):
            single.append(effect)
    return single


def _without(effects: Sequence[Effect], others: Sequence[Effect]) -> list[Effect]:
    unmatched, left = [*map(_described_part, others)], []
    for effect in effects:
        if _described_part(effect) in unmatched:
            unmatched.remove(_described_part(effect))
        else:
            left.append(effect)
    return left


def _described_part(effect: Effect) -> object:
    return getattr(effect[2], "entry", effect) if effect[0] == "fact" else effect


def _hidden_differences(new: Sequence[Effect], old: Sequence[Effect]) -> Iterator[str]:
    """Describe how two messages differ, if their shortened forms are the same."""
    shortened = {readable(one[2], MESSAGE_MAX): one[2] for one in old if one[0] == "send"}
    for message in dict.fromkeys(one[2] for one in new if one[0] == "send"):
        if (other := shortened.get(readable(message, MESSAGE_MAX))) and (text := difference(message, other)):
            yield f"in that message, {text}"


def _ending(call: Call) -> list[str]:
    if call.cut is None:
        return []
    skipped = effects_of(_single(call.effects[call.cut :]), VALUE_MAX)
    return [f"crashes before it {skipped[0]}" if skipped else "crashes"]


def _left(change: Change, value: Any) -> Iterator[str]:
    """Describe one side of a difference between the final states."""
    if value is MISSING:
        yield f"ends without {change.name}"
    elif not change.is_items:
        yield f"ends with {change.name} = {brief(value)}"
    elif value:
        yield f"ends with the extra {listed(value, VALUE_MAX)} in {change.name}"
