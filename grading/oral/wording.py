"""Describe recorded handler calls in words, and contrast what two versions of a program do in one call."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, TypedDict

from grading.oral.harm import CALL_MAX
from grading.oral.runs import Call
from labkit.nodes.formatting import as_words, attribute_of, changes, difference
from labkit.nodes.message import is_message
from labkit.nodes.node import Effect
from labkit.nodes.plain import counted
from labkit.nodes.trace import Event
from labkit.state.declaration import Snapshot
from labkit.state.diff import Change, differences
from labkit.state.text import brief, cut, listed, readable
from labkit.state.values import MISSING, is_private, is_same

MESSAGE_MAX, LATER_MAX, VALUE_MAX = 150, 110, 60
DIFFERS = "(different in the omitted part)"
_INTERNAL_COUNTER = re.compile(r"\w+\._\w+ \d+→\d+")
"""Matches an update such as ``log._commit 3→4``, which is the bookkeeping of given code."""
_GUESS = re.compile(r"\. Before that, .*| \(\S+ has restarted during this run\)|\. [^.]* or reordered\.")
"""Matches the hints that help a student to look for an unknown bug. On a sheet, they suggest wrong causes."""


class Contrast(TypedDict):
    """The effects of one step: of the submitted code, of the changed code, and of both."""

    submitted: list[str]
    changed: list[str]
    both: list[str]
    attributes: list[str]
    """The names of the attributes that differ afterwards."""
    later: str
    """If the step sends the same messages in both versions, a later step that does not."""


def input_of(event: Event, limit: int = MESSAGE_MAX) -> str:
    """Describe the event that runs a handler."""
    if event.kind == "deliver":
        return f"{event.node} receives {readable(event.data, limit)} from {event.peer}"
    if event.kind == "timer":
        return f"{event.node}'s timer {readable(event.data, VALUE_MAX)} fires"
    if event.kind == "invoke":
        f, *given = event.data
        arguments = ", ".join(readable(one, CALL_MAX) for one in given if one is not None)
        return f"{event.node} invokes {f}({arguments})"
    return f"{event.node} {'restarts' if event.id > 1 else 'starts'}"


def effects_of(effects: Iterable[Effect], limit: int = MESSAGE_MAX) -> list[str]:
    """Describe effects in order. Equal messages to several nodes are combined."""
    receivers: dict[str, list[str]] = {}
    for effect in effects:
        for text in _texts(effect, limit):
            receivers.setdefault(text, []).extend(effect[1:2] if effect[0] == "send" else ())
    return [f"{text} to {', '.join(dict.fromkeys(ids))}" if ids else text for text, ids in receivers.items()]


def updates_of(before: Snapshot, after: Snapshot, about: Iterable[Any] = ()) -> dict[str, str]:
    """Describe the changes to a node's attributes. Map each description to the name of its attribute."""
    if not (before.attributes and after.attributes):  # a state was not recorded
        return {}
    updates = {as_words(change): attribute_of(change[0]) for change in changes(before, after, about)}
    return {text: name for text, name in updates.items() if not _INTERNAL_COUNTER.fullmatch(text)}


def first_line(message: str) -> str:
    """Return the first line of a check's message, without its guesses about the cause."""
    return _GUESS.sub("", message.partition("\n")[0])


def joined(items: Sequence[str], limit: int) -> str:
    """Join as many items as fit in about `limit` characters, and count the others.

    If some must go, the first of each kind has priority, so that ten saves do not crowd out a message.
    """
    seen, turns = Counter[str](), {}
    for place, item in enumerate(items):
        kind = re.sub(r"\d", "", re.split(r"[(\[=]", item)[0])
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
    shared = effects_of(sorted(_without(new, only_new), key=_importance))
    return Contrast(
        submitted=old_texts,
        changed=[f"{text} {DIFFERS}" if text in old_texts else text for text in new_texts],
        both=[
            *(text for text in shared if text not in old_texts + new_texts),
            *(_ending(changed) if ends_alike else []),
            *common,
        ],
        attributes=attributes,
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


def _importance(effect: Effect) -> int:
    return {"fact": 0, "send": 1, "save": 2}.get(effect[0], 3)


def _texts(effect: Effect, limit: int) -> Iterator[str]:
    match effect:
        case "send", _, message:
            yield f"sends {readable(message, limit)}"
        case "save", fields:
            yield from (f"saves {name} = {readable(value, VALUE_MAX)}" for name, value in fields.items())
        case "set_timer", name, *_:
            yield f"sets timer {readable(name, VALUE_MAX)}"
        case "cancel_timer", name:
            yield f"cancels timer {readable(name, VALUE_MAX)}"
        case "fact", _, report if hasattr(report, "entry"):  # from a replicated log that a lab provides
            yield f"applies the log entry {readable(report.entry, limit)}"
        case "fact", (str(), str(), int(), int()), report if is_message(report):  # from ``trace_report``
            yield f"reports {readable(report, limit)}"
        case "ok", _, result:
            yield f"completes its operation with the result {readable(result, VALUE_MAX)}"
        case "fail", _:
            yield "reports that its operation failed"
        case "info", _:
            yield "gives up on its operation"
        case "error", text:
            yield f"raises {cut(text.partition(':')[0], VALUE_MAX)}"


def _single(effects: Iterable[Effect]) -> list[Effect]:
    """Split each save into its fields, and leave out the effects that have no description."""
    single: list[Effect] = []
    for effect in effects:
        if effect[0] == "save":
            single += [("save", {name: value}) for name, value in effect[1].items()]
        elif any(_texts(effect, VALUE_MAX)):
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
