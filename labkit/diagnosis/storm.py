"""Find the cycle of a message storm in its trace, and the step at which that cycle began.

Each step has at most one *cause*: the step that sent its message or set its timer. A storm is a chain of
causes in which a few kinds of step keep recurring. The end of the run shows only the symptom, so a report
describes the first round of the cycle instead.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice, takewhile
from typing import Any, NamedTuple

from labkit.nodes.counterexample import Step
from labkit.nodes.facts import Violation
from labkit.nodes.message import is_message
from labkit.nodes.trace import HANDLERS, Event, Trace, event_of
from labkit.state.values import fields_of

LAST_STEPS = 300
"""The number of steps at the end of the run whose causes are examined."""
CAUSES_MAX, REPEATS_MIN = 30, 3
"""A kind of step is in the cycle if it occurs REPEATS_MIN times among a step's last CAUSES_MAX causes."""
ROUND_MAX = 6
"""The maximum number of steps that are shown of one round."""


class ChainStep(NamedTuple):
    """A step in a chain of causes. `number` counts from 1, and the `cause` of a chain's first step is 0."""

    number: int
    event: Event
    kind: Any
    cause: int


class Storm(NamedTuple):
    """The first `round` of a cycle, and the `share` of the later steps that are of the same kinds."""

    round: Sequence[ChainStep]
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
        steps = [Step(one.event.kind, one.event.node, one.event.peer, one.event.data) for one in self.round]
        nodes = tuple(dict.fromkeys(step.node for step in steps))
        return replace(violation, what="\n".join([summary, *map(str, steps)]), about=nodes)


def storm_in(trace: Trace) -> Storm | None:
    """Return the cycle that dominates the end of `trace`, or None if no chain of causes repeats itself."""
    steps = _steps(trace)
    last = list(steps.values())[-LAST_STEPS:]
    votes = Counter(kinds for step in last if (kinds := _recurring_kinds(steps, step)))
    if not votes:
        return None
    kinds = votes.most_common(1)[0][0]
    lengths = {0: 0}
    for step in steps.values():
        lengths[step.number] = lengths[step.cause] + 1 if step.kind in kinds else 0
    end = max(last, key=lambda step: lengths[step.number])
    chain = list(islice(_causes(steps, end), lengths[end.number]))[::-1]
    if not chain:
        return None
    first_round = _first_round(chain)
    later = list(steps.values())[first_round[0].number - 1 :]
    return Storm(first_round, sum(step.kind in kinds for step in later) / len(later))


def _steps(trace: Trace) -> dict[int, ChainStep]:
    steps: dict[int, ChainStep] = {}
    causes: dict[Any, int] = {}
    for event in map(event_of, trace.rows):
        if event.kind == "send":
            causes[event.id] = len(steps)
        elif event.kind == "set_timer":
            causes[event.node, event.data[0]] = len(steps)
        elif event.kind in HANDLERS:
            key = {"deliver": event.id, "timer": (event.node, event.data)}.get(event.kind)
            number = len(steps) + 1
            steps[number] = ChainStep(number, event, (event.kind, type(event.data)), causes.get(key, 0))
    return steps


def _causes(steps: dict[int, ChainStep], step: ChainStep) -> Iterator[ChainStep]:
    """Yield `step`, its cause, the cause of that step, and so on."""
    yield step
    while step.cause:
        yield (step := steps[step.cause])


def _recurring_kinds(steps: dict[int, ChainStep], step: ChainStep) -> frozenset[Any]:
    """Return the kinds that recur among a step's causes. Timers count only if messages alone do not recur."""
    causes = list(islice(_causes(steps, step), CAUSES_MAX))
    for chain in takewhile(lambda one: one.event.kind == "deliver", causes), causes:
        counts = Counter(one.kind for one in chain)
        if kinds := frozenset(kind for kind, count in counts.items() if count >= REPEATS_MIN):
            return kinds
    return frozenset()


def _first_round(chain: Sequence[ChainStep]) -> Sequence[ChainStep]:
    """Return the first round that the next one repeats. Earlier rounds may have made progress.

    Fields that still differ between the last two rounds, such as a request id, are ignored.
    """
    kinds = [step.kind for step in chain]
    tail = kinds[-CAUSES_MAX:]
    size = next((n for n in range(1, ROUND_MAX) if tail[n:] == tail[:-n]), ROUND_MAX)
    last_rounds = zip(chain[-2 * size : -size], chain[-size:], strict=False)
    ignored = {name for one, other in last_rounds for name in _differing_fields(one, other)}
    for start in range(len(chain) - 2 * size + 1):
        pairs = zip(chain[start : start + size], chain[start + size : start + 2 * size], strict=True)
        if all(one.kind == other.kind and _differing_fields(one, other) <= ignored for one, other in pairs):
            return chain[start : start + size]
    return chain[:size]


def _differing_fields(one: ChainStep, other: ChainStep) -> set[tuple[Any, str]]:
    if one.kind != other.kind or not is_message(one.event.data):
        return set()
    others = fields_of(other.event.data)
    return {(one.kind, name) for name, value in fields_of(one.event.data).items() if value != others[name]}
