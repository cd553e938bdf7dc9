"""A question on consistent cuts and snapshots (Chandy and Lamport, 1985).

The cut (2, 1, 3) includes P1's first two events, P2's first, and P3's first three. It is inconsistent if it
has an *orphan*: a message that is received inside the cut, but sent outside it.
"""

from itertools import product
from operator import itemgetter

from grading.questions.drafting import Draft, Draw, RuleParagraph, listing, subset, table, vector
from grading.questions.execution import Cut, Execution
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from grading.questions.random_execution import EVENTS, MESSAGES, draw_execution
from labkit.course.study.question_format import Part, Question


def consistent_cuts(draw: Draw) -> Draft | None:
    """Ask which cuts are consistent, which messages a snapshot records, and for a smallest consistent cut."""
    run = draw_execution(draw)
    if run is None:
        return None
    drawn = _draw_cuts(draw, run)
    if drawn is None:
        return None
    snapshot, cuts = drawn

    first, second = sorted(draw.sample(draw.variant_order(EVENTS), 2))
    # Read as a cut, a vector timestamp is the event's causal past. The maximum is the union of the two.
    smallest = tuple(map(max, run.vectors[first], run.vectors[second]))
    omits_a_process = 0 in smallest
    if second not in run.concurrent_with(first) or omits_a_process:
        return None

    return Draft(
        body=[
            *run.body(),
            "A cut includes a prefix of each process's events. The table gives the last included event of "
            "each process.",
            RuleParagraph(
                "A cut is consistent if it includes the send of every message whose receive it includes."
            ),
            table(["cut", *run.processes], ([name, *run.frontier(cut)] for name, cut in cuts.items())),
        ],
        parts=[
            subset(
                "Which of the cuts are consistent?",
                options=cuts,
                answer=[name for name, cut in cuts.items() if not run.orphans(cut)],
                steps=[_explain_cut(run, name, cut) for name, cut in cuts.items()],
            ),
            _in_flight_part(run, snapshot),
            _smallest_cut_part(run, [first, second], smallest),
        ],
        data={
            **run.data(),
            "cuts": {name: list(cut) for name, cut in cuts.items()},
            "snapshot": list(snapshot),
            "including": [first, second],
        },
    )


def _draw_cuts(draw: Draw, run: Execution) -> tuple[Cut, dict[str, Cut]] | None:
    """Draw a snapshot with a message in flight, and four named cuts, of which one to three are consistent."""
    prefix_lengths = [range(1, len(events) + 1) for events in run.processes.values()]
    all_cuts = list(product(*prefix_lengths))[:-1]  # the last one is the whole execution
    # Each exam version permutes the processes. Sort by that permutation, so that all draw the same cuts.
    process_order = draw.variant_order(range(3))
    all_cuts.sort(key=itemgetter(*process_order))

    consistent = [cut for cut in all_cuts if not run.orphans(cut)]
    barely_inconsistent = [cut for cut in all_cuts if len(run.orphans(cut)) == 1]
    snapshots = [cut for cut in consistent if run.in_flight(cut)]
    if len(consistent) < 5 or len(barely_inconsistent) < 4 or not snapshots:
        return None

    snapshot = draw.pick(snapshots)
    consistent.remove(snapshot)
    consistent_count = draw.target([1, 2, 3])
    picked = draw.shuffled(
        draw.sample(consistent, consistent_count) + draw.sample(barely_inconsistent, 4 - consistent_count)
    )
    names = draw.variant_order(["C1", "C2", "C3", "C4"])
    return snapshot, dict(sorted(zip(names, picked, strict=True)))


def _explain_cut(run: Execution, name: str, cut: Cut) -> str:
    if orphans := run.orphans(cut):
        send, receive = run.messages[orphans[0]]
        return f"{name} is inconsistent: it includes the receive {receive}, but not its send {send}."
    received = [
        f"{receive} (sent at {send})" for send, receive in run.messages if receive in run.events_in(cut)
    ]
    return f"{name} is consistent. The receives in it: {listing(received)}."


def _in_flight_part(run: Execution, snapshot: Cut) -> Part:
    in_flight = []
    notes = []
    for index in run.in_flight(snapshot):
        name = MESSAGES[index]
        send, receive = run.messages[index]
        in_flight.append(name)
        notes.append(f"{name} is sent inside the cut, at {send}, and received outside it, at {receive}.")
    notes.append("Every other message has both of its ends on the same side of the cut.")
    return subset(
        f"A snapshot records the consistent cut whose last events are {listing(run.frontier(snapshot))}. "
        "Which messages does it record as in flight?",
        options=MESSAGES,
        answer=in_flight,
        steps=notes,
        points=1,
    )


def _smallest_cut_part(run: Execution, events: list[str], smallest: Cut) -> Part:
    notes = [
        f"With {event}, a consistent cut must include its causal past: {listing(run.past(event))}."
        for event in events
    ]
    notes.append(f"The union of the two sets has {listing(smallest)} events of P1, P2 and P3.")
    return vector(
        "How many events of P1, P2 and P3 are in the smallest consistent cut that includes both "
        f"{listing(events)}?",
        answer=smallest,
        steps=notes,
    )


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _no_message_may_cross(question: Question) -> AnswersByPart:
    run = Execution.from_data(question.data)
    cuts = question.data["cuts"]
    consistent_cuts_part = question.parts[0]
    consistent = consistent_cuts_part.answer_text.split(", ")
    return {"a": [name for name in consistent if not run.in_flight(cuts[name])]}


def _cut_without_senders(question: Question) -> AnswersByPart:
    return {"c": list(Execution.from_data(question.data).shortest_prefixes(question.data["including"]))}


CONSISTENT_CUTS = Kind(
    lab="02",
    sample=consistent_cuts,
    title="Consistent cuts",
    minutes=6,
    points=4,
    weight=1,
    misconceptions={
        "a message in flight makes a cut inconsistent": _no_message_may_cross,
        "a cut can include a receive without its send": _cut_without_senders,
    },
    cases=(
        QuestionCase(
            "several consistent cuts have a message in flight",
            points_lost_by={_no_message_may_cross: 2, _cut_without_senders: 0.5},
            hard=True,
        ),
        QuestionCase(
            "one consistent cut has a message in flight",
            points_lost_by={_no_message_may_cross: 1, _cut_without_senders: 0.5},
        ),
    ),
)
