"""A question on Lamport clocks (Lamport, 1978) and vector clocks (Fidge, 1988; Mattern, 1989).

It shows an ``Execution`` as a space-time diagram: three processes, eleven events named "a" to "k", and four
messages. Each part of the question is about a different event:

    (a) What is the Lamport timestamp of event e?      1 point
    (b) What is the vector timestamp of event h?       2 points
    (c) Which events are concurrent with event k?      2 points
"""

from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, listing, subset, vector
from grading.questions.execution import Execution
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.random_execution import EVENTS, draw_execution
from labkit.course.study.question_format import Part, Question

# The bounds on the number of events in the answer to part (c).
CONCURRENT_MIN = 2
CONCURRENT_MAX = 5


def vector_clocks(draw: Draw) -> Draft | None:
    """Generate a question from the random source `draw`. Return None to make the caller try again."""
    run = draw_execution(draw)
    if run is None:
        return None

    later_events = run.order[3:]  # all but the three leftmost in the diagram
    lamport_event, vector_event, concurrency_event = draw.sample(later_events, 3)
    position_in_process = len(run.local_past(lamport_event))
    if run.lamport[lamport_event] <= position_in_process:
        return None  # no message affects the Lamport timestamp
    depends_on_all_processes = 0 not in run.vectors[vector_event]
    if not depends_on_all_processes:
        return None
    if not CONCURRENT_MIN <= len(run.concurrent_with(concurrency_event)) <= CONCURRENT_MAX:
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
            _lamport_part(run, lamport_event),
            _vector_part(run, vector_event),
            _concurrency_part(run, concurrency_event),
        ],
        # The misconceptions below read this as ``question.data``.
        data=run.data()
        | {"lamport_of": lamport_event, "vector_of": vector_event, "concurrent_with": concurrency_event},
    )


def _lamport_part(run: Execution, event: str) -> Part:
    # Walk backwards. An event's direct causes are its process's previous event and, for a receive, the send.
    chain = [event]
    while causes := run.causes[chain[0]]:
        chain.insert(0, max(causes, key=lambda cause: run.lamport[cause]))
    solution_steps = [
        "A Lamport timestamp is the length of the longest happens-before chain ending at the event.",
        f"Here that chain is {' → '.join(chain)}, with {len(chain)} events.",
    ]
    return integer(f"What is the Lamport timestamp of event {event}?", run.lamport[event], solution_steps)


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
    solution_steps = [
        f"The events that happen before {event}: {listing(before)}.",
        f"The events that happen after {event}: {listing(after)}.",
        f"No chain of steps and messages orders {event} and any of {listing(concurrent)}.",
    ]
    return subset(f"Which events are concurrent with event {event}?", others, concurrent, solution_steps)


# A misconception's function returns the answers of a student who holds it,
# such as {"b": (2, 0, 1)} for part (b). The student answers the omitted parts correctly.


def _timestamps_without_transitivity(question: Question) -> AnswersByPart:
    """Answer as if a chain of two or more messages did not order events."""
    run = Execution.from_data(question.data)
    asked = question.data["concurrent_with"]
    past = {event: run.events_in(_vector_without_transitivity(run, event)) for event in EVENTS}
    concurrent = [event for event in EVENTS if event not in past[asked] and asked not in past[event]]
    return {"b": _vector_without_transitivity(run, question.data["vector_of"]), "c": concurrent}


def _vector_without_transitivity(run: Execution, event: str) -> tuple[int, ...]:
    """Return the event's vector timestamp if a message carried only its sender's own entry."""
    local = run.local_past(event)  # the events of its process, up to and including itself
    sends = [send for send, receive in run.messages if receive in local]
    return run.shortest_prefixes(local + sends)  # for each process, the position of its last such event


def _lamport_order_is_causal(question: Question) -> AnswersByPart:
    """Answer as if only events with equal Lamport timestamps were concurrent."""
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
    # All versions of an exam use the same case, so that they are equally hard. A question belongs to a case
    # if each misconception costs exactly these points. One mistake in part (b) or (c) costs 1; more cost 2.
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
