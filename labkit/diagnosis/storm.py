"""Find the cycle of a message storm in its trace, and the step at which that cycle began.

Each step has at most one *cause*: the step that sent its message or set its timer. A storm is a chain of
causes in which a few kinds of step keep recurring. The end of the run shows only the symptom, so a report
describes the first round of the cycle instead.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice, takewhile
from typing import Any, NamedTuple

from labkit.diagnosis.step_recorder import RunStep, linked_steps
from labkit.nodes.facts import Violation
from labkit.nodes.message import is_message
from labkit.nodes.trace import Trace
from labkit.state.values import fields_of

LAST_STEPS = 300
"""The number of steps at the end of the run whose causes are examined."""
CAUSES_MAX, REPEATS_MIN = 30, 3
"""A kind of step is in the cycle if it occurs REPEATS_MIN times among a step's last CAUSES_MAX causes."""
ROUND_MAX = 6
"""The maximum number of steps that are shown of one round."""


class Storm(NamedTuple):
    """The first `round` of a cycle, and the `share` of the later steps that are of the same kinds."""

    round: Sequence[RunStep]
    share: float

    @property
    def numbers(self) -> list[int]:
        """The positions of the first round's steps in the run."""
        return [step.number for step in self.round]

    def described(self, violation: Violation, events: int, end_ms: float) -> Violation:
        """Return `violation` with a message that shows the cycle. The run was stopped after `events`."""
        first = self.round[0]
        summary = (
            f"a message storm: the run was stopped after {events:,} events, at {end_ms:,.0f} ms. This cycle "
            f"began at step {first.number}, at {(first.event.time_us or 0) / 1000:,.0f} ms, and such steps "
            f"are {self.share:.0%} of all later ones:"
        )
        steps = [replace(step.call, cut=None) for step in self.round]
        nodes = tuple(dict.fromkeys(step.node for step in steps))
        return replace(violation, what="\n".join([summary, *map(str, steps)]), about=nodes)


def storm_in(trace: Trace) -> Storm | None:
    """Return the cycle that dominates the end of `trace`, or None if no chain of causes repeats itself."""
    steps = linked_steps(trace)
    last = steps[-LAST_STEPS:]
    votes = Counter(filter(None, map(_recurring_kinds, last)))
    if not votes:
        return None
    kinds = votes.most_common(1)[0][0]
    lengths: dict[RunStep | None, int] = {None: 0}
    for step in steps:
        lengths[step] = lengths[step.cause] + 1 if _kind(step) in kinds else 0
    end = max(last, key=lengths.__getitem__)
    chain = list(islice(end.causes(), lengths[end]))[::-1]
    if not chain:
        return None
    first_round = _first_round(chain)
    later = steps[first_round[0].number - 1 :]
    return Storm(first_round, sum(_kind(step) in kinds for step in later) / len(later))


def _kind(step: RunStep) -> tuple[str, type]:
    return step.event.kind, type(step.event.data)


def _recurring_kinds(step: RunStep) -> frozenset[Any]:
    """Return the kinds that recur among a step's causes. Timers count only if messages alone do not recur."""
    causes = list(islice(step.causes(), CAUSES_MAX))
    for chain in takewhile(lambda one: one.event.kind == "deliver", causes), causes:
        counts = Counter(map(_kind, chain))
        if kinds := frozenset(kind for kind, count in counts.items() if count >= REPEATS_MIN):
            return kinds
    return frozenset()


def _first_round(chain: Sequence[RunStep]) -> Sequence[RunStep]:
    """Return the first round that the next one repeats. Earlier rounds may have made progress.

    Fields that still differ between the last two rounds, such as a request id, are ignored.
    """
    kinds = [_kind(step) for step in chain]
    tail = kinds[-CAUSES_MAX:]
    size = next((n for n in range(1, ROUND_MAX) if tail[n:] == tail[:-n]), ROUND_MAX)
    last_rounds = zip(chain[-2 * size : -size], chain[-size:], strict=False)
    ignored = {name for one, other in last_rounds for name in _differing_fields(one, other)}
    for start in range(len(chain) - 2 * size + 1):
        pairs = zip(chain[start : start + size], chain[start + size : start + 2 * size], strict=True)
        if all(
            _kind(one) == _kind(other) and _differing_fields(one, other) <= ignored for one, other in pairs
        ):
            return chain[start : start + size]
    return chain[:size]


def _differing_fields(one: RunStep, other: RunStep) -> set[tuple[Any, str]]:
    if _kind(one) != _kind(other) or not is_message(one.event.data):
        return set()
    others = fields_of(other.event.data)
    return {(_kind(one), name) for name, value in fields_of(one.event.data).items() if value != others[name]}
