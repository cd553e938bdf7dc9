"""Find the cycle of a message storm, by following the causes of its steps.

Suppose that a follower rejects an Append, and the leader at once sends the same Append again, until the run
exceeds its limit on events. ``storm_in`` then returns the first *round* of that cycle: the two steps for the
Append and its rejection. A report shows those, since the bug is near the storm's beginning.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice, takewhile
from typing import NamedTuple

from labkit.nodes.facts import Violation
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.trace import Trace
from labkit.reports.recording.linking import linked_steps
from labkit.reports.recording.run_step import RunStep
from labkit.support.state.values import fields_of

LAST_STEPS = 300
"""The number of steps at the end of the run whose causes are examined."""
CAUSES_MAX = 30
REPEATS_MIN = 3
"""A kind of step is in the cycle if it occurs REPEATS_MIN times among a step's last CAUSES_MAX causes."""
ROUND_MAX = 6
"""The maximum number of steps that are shown of one round."""
SHARE_MIN = 0.5
"""A cycle may be a healthy heartbeat. It explains a storm only if it has this share of the steps.
If no timer paces it, the steps that it causes count too."""

_StepKind = tuple[str, type]
"""The kind of a step's event, and the class of its message or timer."""


class Storm(NamedTuple):
    """A cycle's first `round`. `share` is the fraction of later steps with the cycle's kinds."""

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
            f"began at step {first.number}, at {first.time_us / 1000:,.0f} ms, and such steps "
            f"are {self.share:.0%} of all later ones:"
        )
        # Clearing `cut` leaves a crash inside the handler out of the step's description.
        steps = [replace(step.schedule_step, cut=None) for step in self.round]
        nodes = tuple(dict.fromkeys(step.node for step in steps))
        return replace(violation, what="\n".join([summary, *map(str, steps)]), about=nodes)


def storm_in(trace: Trace) -> Storm | None:
    """Return the cycle that causes the most steps at the end of `trace`, or None if there is none."""
    steps = linked_steps(trace)
    # Each of the last steps votes for the kinds of step that recur among its causes.
    votes = Counter(kinds for kinds in map(_recurring_kinds, steps[-LAST_STEPS:]) if kinds)
    if not votes:
        return None
    cycle_kinds, _ = votes.most_common(1)[0]

    chain = _longest_chain(steps, cycle_kinds)
    if not chain:
        return None

    first_round = _first_round(chain)
    later_steps = steps[first_round[0].number - 1 :]
    cycle_count = sum(_kind(step) in cycle_kinds for step in later_steps)
    share = cycle_count / len(later_steps)

    has_only_messages = all(kind == "deliver" for kind, _ in cycle_kinds)
    explained: set[RunStep] = set()
    for step in later_steps:
        if _kind(step) in cycle_kinds or (has_only_messages and step.cause in explained):
            explained.add(step)
    return Storm(first_round, share) if len(explained) >= SHARE_MIN * len(later_steps) else None


def most_frequent_message(trace: Trace) -> str:
    """Describe a storm without a cycle, as the end of a sentence. Return "" if nothing was sent."""
    counts = Counter(type(send.data).__name__ for send in trace.of_kind("send"))
    classes = " and ".join(f"{count:,} are {name}" for name, count in counts.most_common(2))
    return classes and f"; of its {counts.total():,} messages, {classes}"


def _longest_chain(steps: Sequence[RunStep], kinds: frozenset[_StepKind]) -> list[RunStep]:
    """Return the longest chain of causes that has only these `kinds` and reaches the end of the run."""
    # The length of the chain that ends at each step. A step without a cause looks up None.
    lengths: dict[RunStep | None, int] = {None: 0}
    for step in steps:
        lengths[step] = lengths[step.cause] + 1 if _kind(step) in kinds else 0

    end = max(steps[-LAST_STEPS:], key=lambda step: lengths[step])
    chain = list(islice(end.causal_chain(), lengths[end]))
    chain.reverse()
    return chain


def _kind(step: RunStep) -> _StepKind:
    return step.event.kind, type(step.event.data)


def _link(step: RunStep) -> tuple[str | None, str]:
    return step.event.peer, step.node


def _recurring_kinds(step: RunStep) -> frozenset[_StepKind]:
    """Return the kinds that recur among a step's causes. Timers count only if messages alone do not recur."""
    causes = list(islice(step.causal_chain(), CAUSES_MAX))
    deliveries = takewhile(lambda cause: cause.event.kind == "deliver", causes)
    for chain in (deliveries, causes):
        counts = Counter(map(_kind, chain))
        if kinds := frozenset(kind for kind, count in counts.items() if count >= REPEATS_MIN):
            return kinds
    return frozenset()


def _first_round(chain: Sequence[RunStep]) -> Sequence[RunStep]:
    """Return the first round that the next one repeats. Earlier rounds may have made progress.

    Fields that still differ between the last two rounds, such as a request id, are ignored. Each step's
    sender and receiver must recur too: the request that started a loop of forwards is not part of it.
    """
    size = _round_size(chain)
    second_to_last_round = chain[-2 * size : -size]
    last_round = chain[-size:]
    ignored_fields = set()
    for step, repetition in zip(second_to_last_round, last_round, strict=False):
        ignored_fields |= _differing_fields(step, repetition)

    final_links = set(map(_link, chain[len(chain) // 2 :]))

    def is_repeated(step: RunStep, repetition: RunStep) -> bool:
        if _link(step) not in final_links:
            return False
        return _kind(step) == _kind(repetition) and _differing_fields(step, repetition) <= ignored_fields

    for start in range(len(chain) - 2 * size + 1):
        this_round = chain[start : start + size]
        next_round = chain[start + size : start + 2 * size]
        if all(map(is_repeated, this_round, next_round)):
            return this_round
    return chain[:size]


def _round_size(chain: Sequence[RunStep]) -> int:
    """Return the shortest period of the end of `chain`: that of its kinds and links, or else of its kinds."""
    end = chain[-CAUSES_MAX:]
    for keys in ([(_kind(step), _link(step)) for step in end], [_kind(step) for step in end]):
        for size in range(1, ROUND_MAX):
            if keys[size:] == keys[:-size]:
                return size
    return ROUND_MAX


def _differing_fields(step: RunStep, other: RunStep) -> set[tuple[_StepKind, str]]:
    """If two steps receive messages of the same class, return the fields in which those differ."""
    kind = _kind(step)
    if kind != _kind(other) or not is_message(step.event.data):
        return set()
    other_fields = fields_of(other.event.data)
    fields = fields_of(step.event.data)
    return {(kind, name) for name, value in fields.items() if value != other_fields[name]}
