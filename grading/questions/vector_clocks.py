"""A question on Lamport clocks (Lamport, 1978) and vector clocks (Fidge, 1988; Mattern, 1989).

It shows a space-time diagram of three processes, and asks, for example, for the vector timestamp of event e.

The generator returns None to reject a scenario, and is then called again. `draw.variant_*` gives each version
of an exam its own names and values.
"""

from __future__ import annotations

from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, listing, subset, vector
from grading.questions.execution import Execution
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.random_execution import EVENTS, draw_execution
from labkit.notebook.study.question_format import Part, Question


def vector_clocks(draw: Draw) -> Draft | None:
    """Ask for a Lamport timestamp, a vector timestamp, and the events concurrent with a third event."""
    run = draw_execution(draw)
    if run is None:
        return None

    lamport_of, vector_of, concurrent_with = draw.sample(run.order[3:], 3)
    if run.lamport[lamport_of] <= len(run.local_past(lamport_of)):
        return None  # no message affects the Lamport timestamp
    depends_on_all_processes = 0 not in run.vectors[vector_of]
    if not depends_on_all_processes or not 2 <= len(run.concurrent_with(concurrent_with)) <= 5:
        return None

    return Draft(
        body=[
            *run.body(),
            "All clocks start at 0. A process increments its Lamport clock, and its own entry of its vector "
            "clock, by 1 at every event, including sends and receives.",
            RuleParagraph(
                "A message carries the timestamps of its send event. At a receive event, the process takes "
                "the maximum of its clock and the message's timestamp (entry by entry for vectors), and then "
                "increments."
            ),
        ],
        parts=[
            _lamport_part(run, lamport_of),
            _vector_part(run, vector_of),
            _concurrency_part(run, concurrent_with),
        ],
        data=run.data()
        | {"lamport_of": lamport_of, "vector_of": vector_of, "concurrent_with": concurrent_with},
    )


def _lamport_part(run: Execution, event: str) -> Part:
    chain = [event]
    while causes := run.causes[chain[0]]:
        chain.insert(0, max(causes, key=lambda cause: run.lamport[cause]))
    notes = [
        "A Lamport timestamp is the length of the longest happens-before chain ending at the event.",
        f"Here that chain is {' → '.join(chain)}, with {len(chain)} events.",
    ]
    return integer(f"What is the Lamport timestamp of event {event}?", run.lamport[event], notes)


def _vector_part(run: Execution, event: str) -> Part:
    timestamps = [f"{cause} = {run.vectors[cause]}" for cause in run.order if cause in run.past(event)]
    return vector(
        f"What is the vector timestamp of event {event}, in the order (P1, P2, P3)?",
        answer=run.vectors[event],
        steps=[f"Apply the rule to each event that leads to {event}: {listing(timestamps)}."],
        points=2,
    )


def _concurrency_part(run: Execution, event: str) -> Part:
    others = [other for other in EVENTS if other != event]
    before = [other for other in run.past(event) if other != event]
    after = [other for other in others if event in run.past(other)]
    concurrent = run.concurrent_with(event)
    notes = [
        f"The events that happen before {event}: {listing(before)}.",
        f"The events that happen after {event}: {listing(after)}.",
        f"No chain of steps and messages orders {event} and any of {listing(concurrent)}.",
    ]
    return subset(f"Which events are concurrent with event {event}?", others, concurrent, notes)


# Each misconception returns the answers of a student who holds it, such as {"b": (2, 0, 1)} for part (b).


def _vector_without_transitivity(run: Execution, event: str) -> tuple[int, ...]:
    """Return the event's vector timestamp if a message carried only its sender's own entry."""
    local = run.local_past(event)
    sends = [send for send, receive in run.messages if receive in local]
    return run.shortest_prefixes(local + sends)


def _timestamps_without_transitivity(question: Question) -> AnswersByPart:
    run = Execution.from_data(question.data)
    asked = question.data["concurrent_with"]
    past = {event: run.events_in(_vector_without_transitivity(run, event)) for event in EVENTS}
    concurrent = [event for event in EVENTS if event not in past[asked] and asked not in past[event]]
    return {"b": _vector_without_transitivity(run, question.data["vector_of"]), "c": concurrent}


def _lamport_order_is_causal(question: Question) -> AnswersByPart:
    lamport = Execution.from_data(question.data).lamport
    asked = question.data["concurrent_with"]
    return {"c": [event for event in EVENTS if lamport[event] == lamport[asked]]}


VECTOR_CLOCKS = Kind(
    lab="02",
    sample=vector_clocks,
    title="Lamport and vector timestamps",
    minutes=6,
    points=5,
    misconceptions={
        "only direct messages order events": _timestamps_without_transitivity,
        "a lower Lamport timestamp means happens-before": _lamport_order_is_causal,
    },
    # A scenario belongs to a case only if each misconception would cost exactly these points.
    cases=(
        QuestionCase(
            "an order follows only from a chain of messages",
            points_lost_by={_timestamps_without_transitivity: 2, _lamport_order_is_causal: 2},
            hard=True,
        ),
        QuestionCase(
            "a chain of messages decides both the timestamp and the concurrent events",
            points_lost_by={_timestamps_without_transitivity: 3, _lamport_order_is_causal: 2},
            hard=True,
        ),
        QuestionCase(
            "direct messages explain every order",
            points_lost_by={_timestamps_without_transitivity: 0, _lamport_order_is_causal: 2},
        ),
    ),
)
