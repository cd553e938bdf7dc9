"""Describe a handler's effects for the sheet of an oral exam.

The lines are ranked, with 0 as the most useful, so that a sheet that lacks room can drop the others:

>>> ack = Event(0, "send", "n1", peer="n2", data="ack")
>>> reply = Event(0, "send", "n1", peer="c1", data="done")
>>> [(line.rank, line.text) for line in ranked_lines(SheetWording(), [ack, reply], wanted=[reply])]
[(1, "sends n2 'ack'"), (0, "sends c1 'done'")]
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import islice
from typing import Any

from grading.oral.explaining.wording import SheetWording
from labkit.nodes.text.wording import Wording
from labkit.nodes.trace import Event
from labkit.reports.effect_lines import Describer, EffectLine, effect_lines


def ranked_lines(
    wording: SheetWording,
    effects: Sequence[Event],
    wanted: Sequence[Event] = (),
    storage: Mapping[str, Any] | None = None,
) -> list[EffectLine]:
    """Describe a handler's effects in order, with lines such as "sends n2 Ack(1)".

    Args:
        wording: Formats values, without hiding the write that the failure is about.
        effects: The effects. The sends of one broadcast share a line.
        wanted: The effects that matter most. Their lines get the lowest ``rank``, so a caller that lacks
            room drops them last.
        storage: What the node had saved before, to abbreviate a save with "and 1 unchanged field".
    """
    describe_briefly = Describer(storage)  # omits unchanged fields and tracebacks

    def describe(effect: Event) -> str:
        if effect.kind not in ("save", "error"):
            return Wording(message=wording.message, value=wording.value).effect(effect)
        text = describe_briefly(effect)
        # `wording.written` is the value of the lost or repeated write. Abbreviating must not hide it.
        hides_write = wording.occurrences_in(effect.data) and not wording.occurrences_in_text(text)
        return f"{text} [with {wording.written!r}]" if hides_write else text

    lines = effect_lines(effects, describe, format_message=wording.message)
    return _rank_wanted_first(lines, effects, wanted)


def _rank_wanted_first(
    lines: Sequence[EffectLine], effects: Sequence[Event], wanted: Sequence[Event]
) -> list[EffectLine]:
    """Renumber the lines' ranks, so that the lines of `wanted` effects rank before all others.

    For example, the ranks 0, 1, 2 become 1, 2, 0 if only the last line is wanted.
    """
    # A line does not keep its effects, but both lists have the same order: it covers the next `line.count`.
    remaining_effects = iter(effects)
    priorities = []
    for line in lines:
        covered = list(islice(remaining_effects, line.count))
        is_wanted = any(effect in wanted for effect in covered)
        priorities.append((not is_wanted, line.rank))

    best_first = sorted(priorities)
    ranks = [best_first.index(priority) for priority in priorities]
    return [replace(line, rank=rank) for line, rank in zip(lines, ranks, strict=True)]
