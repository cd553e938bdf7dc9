"""Describe what a node's handler did, as lines of text for a failure report.

``effect_lines`` describes a step's effects in order, and ranks the lines by importance. A report that lacks
room calls ``shortened``, which replaces the least important lines with *gaps* that only count them:

>>> effects = events_of([("save", {"term": 2}), ("sync",), ("ok", 0, 7)], "c1")
>>> lines = effect_lines(effects, Describer())
>>> [line.text for line in lines]
['saves term = 2', 'syncs its disk', 'completes with 7']
>>> [line.text for line in shortened(lines, limit=1)]
['(2 effects not shown)', 'completes with 7']

Other modules must use ``shortened``, and never drop or reorder lines themselves.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import IntEnum
from itertools import groupby
from typing import Any, NamedTuple

from labkit.nodes.events import Effect, Kind
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.text import wording
from labkit.nodes.text.exception_text import exception_type
from labkit.nodes.text.wording import Wording
from labkit.nodes.trace import ENDS, Event, events_of
from labkit.reports.message_labels import message_label
from labkit.support.state.text import MESSAGE_MAX, VALUE_MAX, brief, readable
from labkit.support.state.values import is_unchanged

BRIEF = Wording(
    message=lambda value: brief(value) if is_message(value) else readable(value, MESSAGE_MAX),
    value=lambda value: readable(value, VALUE_MAX),
)
"""Words an effect for a report, with long messages and values cut short."""
SKIPPED_SHOWN = 2
"""The number of lines for the effects that a crash prevented."""
EFFECTS_MAX = 8
"""A counterexample stores at most this many lines of one step, besides the counts of the others."""


def effect_lines(
    effects: Iterable[Event],
    describe: Callable[[Event], str],
    *,
    is_wanted: Callable[[EffectLine], bool] = lambda _: False,
    format_message: Callable[[Any], str] = brief,
) -> list[EffectLine]:
    """Return a line for each effect, except prints. Consecutive sends of one message share a line.

    The lines for which `is_wanted` is true are preferred if the others must be left out.
    """
    lines = []
    for group in _group_broadcasts(effect for effect in effects if effect.kind != "print"):
        first = group[0]
        if first.kind == "send":
            lines.append(_send_line(group, format_message(first.data)))
        else:
            lines.append(EffectLine(first.kind, describe(first)))
    return ranked(lines, is_wanted)


class Describer:
    """Describes a node's effects for a report. Call it for each effect in turn: it remembers the saves.

    It is briefer if it knows the node's `storage` before the step, and its `attributes` afterwards.
    `calls` has the (function, key, value) of a client's operations, by id.
    """

    def __init__(
        self,
        storage: Mapping[str, Any] | None = None,
        attributes: Mapping[str, Any] | None = None,
        calls: Mapping[int, Sequence[Any]] | None = None,
    ) -> None:
        self._storage = dict(storage or {})
        self._attributes = attributes or {}
        self._calls = calls or {}

    def __call__(self, effect: Event) -> str:
        if effect.kind == "save":
            from labkit.reports.saved_fields import saved_fields  # imported late: only a failure needs it

            fields = saved_fields(effect.data, self._storage, self._attributes)
            self._storage.update(effect.data)
            return wording.saves(fields)
        if effect.kind == "error":  # the failure's message has the traceback
            return BRIEF.effect(effect._replace(data=exception_type(effect.data)))
        if effect.kind == "crash":
            return wording.CRASHES_AND_RESTARTS
        if effect.kind in ENDS and effect.id in self._calls:
            return BRIEF.ending(effect, self._calls[effect.id])
        return BRIEF.effect(effect)


def skipped_effects(intended: Iterable[Effect], cut: int | None, node: NodeId) -> list[Event]:
    """Return the `intended` effects that never happened, because the node crashed after the first `cut`."""
    if cut is None:
        return []
    without_prints = (effect for effect in intended if effect[0] != "print")
    return events_of(without_prints, node)[cut:]


def skipped_note(skipped: Iterable[Event]) -> str:
    """Describe ``skipped_effects``, or return "" if there are none."""
    lines = shortened(effect_lines(skipped, Describer()), SKIPPED_SHOWN)
    return wording.not_done(line.text for line in lines) if lines else ""


def _group_broadcasts(effects: Iterable[Event]) -> list[list[Event]]:
    """Group consecutive sends of one message. Every other effect is a group by itself."""
    groups: list[list[Event]] = []
    for effect in effects:
        if groups and _continues_broadcast(groups[-1], effect):
            groups[-1].append(effect)
        else:
            groups.append([effect])
    return groups


def _continues_broadcast(group: Sequence[Event], effect: Event) -> bool:
    is_same_message = group[0].kind == effect.kind == "send" and is_unchanged(group[0].data, effect.data)
    return is_same_message and all(send.peer != effect.peer for send in group)


def _send_line(sends: Sequence[Event], message: str) -> EffectLine:
    peers = tuple(send.peer or "" for send in sends)
    return EffectLine(
        "send",
        wording.sends(peers, message),
        count=len(sends),
        message=message,
        message_class=type(sends[0].data).__name__,
        peers=peers,
        ids=tuple(send.id for send in sends if send.id),
        label=message_label(sends[0].data),
    )


# -- Choosing the lines to keep if a report lacks room ---------------------------------------------


class _Tier(IntEnum):
    """The classes of effects, in the order in which they are kept."""

    FAILURE = 0
    OUTCOME = 1
    NETWORK_OR_DISK = 2
    OTHER = 3
    INVARIANT = 4


_TIERS: dict[Kind | None, _Tier] = {
    "error": _Tier.FAILURE,
    "crash": _Tier.FAILURE,
    "ok": _Tier.OUTCOME,
    "fail": _Tier.OUTCOME,
    "info": _Tier.OUTCOME,  # a client gives up on its operation
    "apply": _Tier.OUTCOME,  # an entry of a replicated log is applied
    "send": _Tier.NETWORK_OR_DISK,
    "save": _Tier.NETWORK_OR_DISK,
    "sync": _Tier.NETWORK_OR_DISK,
    "submit": _Tier.NETWORK_OR_DISK,  # an entry is submitted to a replicated log
    "fact": _Tier.INVARIANT,
}


class _RankKey(NamedTuple):
    """Sorts the most important line first."""

    demoted_tier: int
    """Each further line of a kind drops by one tier, so that saves do not crowd out a message."""
    tier: _Tier
    is_not_send: bool


def ranked(lines: Sequence[EffectLine], is_wanted: Callable[[EffectLine], bool]) -> list[EffectLine]:
    """Return the lines in the same order, with their ranks. A wanted line counts as an outcome.

    Rank 0 is the most important, and ``shortened`` keeps the first few ranks:

    >>> lines = [EffectLine("save", "saves a"), EffectLine("save", "saves b")]
    >>> lines.append(EffectLine("send", "sends Ack"))
    >>> [line.rank for line in ranked(lines, is_wanted=lambda line: False)]
    [2, 1, 0]
    """
    seen: Counter[Kind | None] = Counter()
    keys = {}
    for index in _preferred_first(lines, is_wanted):
        line = lines[index]
        tier = _Tier.OUTCOME if is_wanted(line) else _TIERS.get(line.kind, _Tier.OTHER)
        keys[index] = _RankKey(tier + seen[line.kind], tier, is_not_send=line.kind != "send")
        seen[line.kind] += 1

    most_important_first = sorted(keys, key=lambda index: keys[index])
    ranks = {index: rank for rank, index in enumerate(most_important_first)}
    return [replace(line, rank=ranks[index]) for index, line in enumerate(lines)]


def _preferred_first(lines: Sequence[EffectLine], is_wanted: Callable[[EffectLine], bool]) -> list[int]:
    """Return the indexes of the lines: wanted lines first, and the last save before the other lines."""
    indexes = range(len(lines))
    last_save = max((index for index in indexes if lines[index].kind == "save"), default=None)
    return sorted(indexes, key=lambda index: (not is_wanted(lines[index]), index != last_save))


def shortened(lines: Sequence[EffectLine], limit: int, *, omits_facts: bool = False) -> list[EffectLine]:
    """Keep the `limit` most important lines, and replace each run of other lines by a gap.

    With `omits_facts`, the facts that a node records for the invariants are neither shown nor counted.
    """
    if omits_facts:
        lines = [line for line in lines if line.kind != "fact"]

    def is_kept(line: EffectLine) -> bool:
        return line.rank is not None and line.rank < limit

    shown: list[EffectLine] = []
    for are_kept, group in groupby(lines, is_kept):
        if are_kept:
            shown += group
        else:
            has_shown_send = any(line.peers for line in shown)
            shown.append(_gap(list(group), follows_message=has_shown_send))
    return shown


def _gap(lines: Sequence[EffectLine], *, follows_message: bool) -> EffectLine:
    """Return the line that counts the omitted `lines`. It names their kind if they all have the same one."""
    kinds = {line.kind for line in lines}
    if "apply" in kinds:  # otherwise the next effects would seem to belong to the entry before the gap
        kinds = {"apply"}
    kind = kinds.pop() if len(kinds) == 1 else None
    count = sum(line.count for line in lines)
    return EffectLine(kind, wording.left_out(kind, count, follows_message=follows_message), count, rank=None)


# -- A line and its stored form --------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class EffectLine:
    """One effect, a broadcast, or a *gap*: the count of consecutive effects that are left out.

    `count` is the number of effects. The line with the highest `rank` is left out first, and a gap has none.

    A line takes one of three forms::

        saves term = 2           one effect
        sends n1, n3 Vote(2)     a send, which also has the fields that describe its message
        (2 effects not shown)    a gap, which has no rank
    """

    kind: Kind | None
    text: str
    count: int = 1
    rank: int | None = 0
    # The remaining fields describe a sent message. It has an id for each peer, if it was sent in a run.
    message: str = ""
    message_class: str = ""
    peers: tuple[NodeId, ...] = ()
    ids: tuple[int, ...] = ()
    label: str = field(default="", compare=False)  # for its arrow; ``Counterexample`` stores it, unhashed

    @property
    def is_gap(self) -> bool:
        """Whether the line only counts effects."""
        return self.rank is None

    def encoded(self) -> list[Any]:
        """Serialize the line to JSON values."""
        raw: list[Any] = [self.kind, self.text, self.count, self.rank]
        if self.peers:
            raw += [self.message, self.message_class, list(self.peers), list(self.ids)]
        return raw

    @classmethod
    def from_encoded(cls, raw: Any) -> EffectLine:
        """Rebuild a line from the output of ``encoded``. Raises TypeError or ValueError if it is invalid."""
        kind, text, count, rank, *send_fields = raw
        line = cls(kind, str(text), int(count), None if rank is None else int(rank))
        if not send_fields:
            return line
        message, message_class, peers, ids = send_fields
        return replace(
            line,
            message=str(message),
            message_class=str(message_class),
            peers=tuple(map(str, peers)),
            ids=tuple(map(int, ids)),
        )
