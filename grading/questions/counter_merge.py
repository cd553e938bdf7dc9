"""A question on merging PN-counters (Shapiro et al., 2011).

If A increments by 3, B decrements by 1 and B merges A's state, then B has P = (3, 0, 0) and N = (0, 1, 0).
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from grading.questions.crdt_steps import REPLICAS, CrdtStep, steps_table
from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, vector
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Part, Question


@dataclass
class _CounterState:
    """One replica's copy of a PN-counter: the vectors P and N, with an entry for each replica."""

    increments: list[int] = field(default_factory=lambda: [0, 0, 0])
    decrements: list[int] = field(default_factory=lambda: [0, 0, 0])

    @property
    def value(self) -> int:
        return sum(self.increments) - sum(self.decrements)

    def update(self, replica: str, action: str, amount: int) -> None:
        entries = self.increments if action == "increment" else self.decrements
        entries[REPLICAS.index(replica)] += amount

    def merged(self, other: _CounterState) -> _CounterState:
        return _CounterState(
            list(map(max, self.increments, other.increments)),
            list(map(max, self.decrements, other.decrements)),
        )


class _CounterRun(NamedTuple):
    """Some steps, each replica's state after them, and the worked answer."""

    steps: list[CrdtStep]
    states: dict[str, _CounterState]
    notes: list[str]


def counter_merge(draw: Draw) -> Draft | None:
    """Ask for the state of a PN-counter after nine updates and merges."""
    run = _draw_run(draw)
    if run is None:
        return None
    steps, states, notes = run

    asked, final_receiver, final_sender = draw.shuffled(draw.variant_order(REPLICAS))
    asked_state = states[asked]
    final_merge = states[final_receiver].merged(states[final_sender])
    knows_too_little = asked_state.increments.count(0) > 1
    knows_everything = asked_state == asked_state.merged(final_merge)
    merge_is_trivial = final_merge in (states[final_receiver], states[final_sender])
    if knows_too_little or knows_everything or merge_is_trivial:
        return None

    return Draft(
        body=[
            "Replicas A, B and C share a PN-counter. Each keeps two vectors in the order (A, B, C), "
            "initially all 0: P for increments and N for decrements. A merge changes only the replica that "
            "merges.",
            RuleParagraph(
                "A replica adds its own updates to its own entry. A merge takes the maximum of each entry. "
                "The counter's value is the sum of P minus the sum of N."
            ),
            steps_table(steps),
        ],
        parts=[
            vector(f"What is the vector P at {asked} after step 9?", asked_state.increments, notes),
            _value_part(
                f"What is the counter's value at {asked} after step 9?", asked_state, f"{asked} ends with"
            ),
            _value_part(
                f"After step 9, {final_receiver} merges the state of {final_sender}. "
                f"What is the value at {final_receiver} then?",
                final_merge,
                f"The entry-by-entry maximum of the final states of {final_receiver} and {final_sender} is",
            ),
        ],
        data={
            "steps": [list(step) for step in steps],
            "asked": asked,
            "final_merge": [final_receiver, final_sender],
        },
    )


def _draw_run(draw: Draw) -> _CounterRun | None:
    """Draw nine steps. Return None if a merge would have no effect."""
    states = {replica: _CounterState() for replica in REPLICAS}
    steps = []
    notes = []
    actions = ["increment"] * 3 + ["decrement"] * 2 + ["merge"] * 3
    for row, action in enumerate(["increment", *draw.shuffled(actions)], 1):
        replica, other = draw.sample(draw.variant_order(REPLICAS), 2)
        if action == "merge":
            merged = states[replica].merged(states[other])
            if merged == states[replica]:
                return None
            states[replica] = merged
            steps.append(CrdtStep(replica, action, other))
        else:
            amount = draw.pick(draw.variant_order(range(1, 7)))
            states[replica].update(replica, action, amount)
            steps.append(CrdtStep(replica, action, amount))
        state = states[replica]
        notes.append(
            f"Step {row}: {replica} has P = {tuple(state.increments)}, N = {tuple(state.decrements)}."
        )
    return _CounterRun(steps, states, notes)


def _value_part(prompt: str, state: _CounterState, intro: str) -> Part:
    notes = [
        f"{intro} P = {tuple(state.increments)} and N = {tuple(state.decrements)}.",
        f"The value is {sum(state.increments)} − {sum(state.decrements)} = {state.value}.",
    ]
    return integer(prompt, state.value, notes)


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _answers_with_merge_rule(question: Question, merge: Callable[[int, int, bool], int]) -> AnswersByPart:
    """Replay the steps with another merge rule.

    `merge` gets the two values of an entry, and whether it is the other replica's own entry.
    """
    states = {replica: _CounterState() for replica in REPLICAS}
    final_receiver, final_sender = question.data["final_merge"]
    steps: list[Any] = [*question.data["steps"], [final_receiver, "merge", final_sender]]
    for replica, action, argument in steps:
        if action == "merge":
            receiver = states[replica]
            sender = states[argument]
            is_senders_entry = [owner == argument for owner in REPLICAS]
            receiver.increments = list(map(merge, receiver.increments, sender.increments, is_senders_entry))
            receiver.decrements = list(map(merge, receiver.decrements, sender.decrements, is_senders_entry))
        else:
            states[replica].update(replica, action, argument)
    asked_state = states[question.data["asked"]]
    return {"a": asked_state.increments, "b": asked_state.value, "c": states[final_receiver].value}


def _merge_adds_entries(question: Question) -> AnswersByPart:
    return _answers_with_merge_rule(question, lambda mine, theirs, _: mine + theirs)


def _merge_copies_senders_entry(question: Question) -> AnswersByPart:
    return _answers_with_merge_rule(question, lambda mine, theirs, is_senders: theirs if is_senders else mine)


COUNTER_MERGE = Kind(
    lab="06",
    sample=counter_merge,
    title="Merging PN-counters",
    minutes=5,
    points=3,
    weight=1,
    misconceptions={
        "a merge adds the entries": _merge_adds_entries,
        "a merge passes on only the sender's own updates": _merge_copies_senders_entry,
    },
    # A drawn question belongs to a case if each misconception costs a student these points.
    cases=(
        QuestionCase(
            "an update travels through a third replica",
            points_lost_by={_merge_adds_entries: 2.5, _merge_copies_senders_entry: 1.5},
            hard=True,
        ),
        QuestionCase(
            "every answer depends on an update that travels through a third replica",
            points_lost_by={_merge_adds_entries: 1, _merge_copies_senders_entry: 2.5},
            hard=True,
        ),
        QuestionCase(
            "the same update is merged twice",
            points_lost_by={_merge_adds_entries: 2.5, _merge_copies_senders_entry: 0},
        ),
    ),
)
