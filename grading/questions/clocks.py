"""Questions for lab 02: logical clocks and consistent cuts.

See Lamport (1978) for scalar clocks, Fidge (1988) and Mattern (1989) for vector clocks, and Chandy and
Lamport (1985) for snapshots.

For exams and practice, ``catalog.py`` calls the generators `vector_clocks` and `consistent_cuts`. Each draws
a random scenario, and returns a question with parts (a), (b), ... and their worked answers. If the scenario
would make a poor question, it returns None and is called again. A `RuleParagraph` is a paragraph that an exam
may omit.

`draw` is the source of random choices. Its `variant_*` methods give each version of an exam other names and
values for the same scenario. `draw.answer_selector` is a random integer that stays fixed across retries: a
generator uses its remainders to decide beforehand which sort of answer it wants.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import product
from operator import itemgetter
from typing import Any

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, listing, subset, table, vector
from grading.questions.kind import Kind, QuestionCase
from labkit.notebook.study.question_format import Figure, Part, Question

EVENTS = "abcdefghijk"
_MESSAGES = ["m1", "m2", "m3", "m4"]
_TOP, _MIDDLE, _BOTTOM = range(3)
"""The indexes of the processes, which are the rows of the diagram."""

Cut = tuple[int, ...]
"""The number of events that a cut includes from each process: (2, 1, 3) has P1's first two, and so on."""


@dataclass
class Execution:
    """Eleven events on three processes. `order` is one order in which they could have happened."""

    processes: dict[str, list[str]]
    order: list[str]
    messages: list[list[str]]
    """Each message as [send event, receive event]."""

    def __post_init__(self) -> None:
        """Compute each event's direct causes, vector timestamp and Lamport timestamp."""
        self.causes: dict[str, list[str]] = {}
        self.vectors: dict[str, tuple[int, ...]] = {}
        self.lamport: dict[str, int] = {}
        for event in self.order:
            causes = self._direct_causes(event)
            self.causes[event] = causes
            self.lamport[event] = 1 + max((self.lamport[cause] for cause in causes), default=0)

            timestamp = []
            for process, events in enumerate(self.processes.values()):
                entry = max((self.vectors[cause][process] for cause in causes), default=0)
                timestamp.append(entry + 1 if event in events else entry)
            self.vectors[event] = tuple(timestamp)

    def _direct_causes(self, event: str) -> list[str]:
        """Return the previous event of the same process, and the matching send, where they exist."""
        earlier = self.local_past(event)[:-1]
        sends = [send for send, receive in self.messages if receive == event]
        return earlier[-1:] + sends

    def local_past(self, event: str) -> list[str]:
        """Return the events of the same process, up to and including `event`."""
        events = next(events for events in self.processes.values() if event in events)
        return events[: events.index(event) + 1]

    def events_in(self, cut: Cut) -> list[str]:
        """Return the events inside a cut."""
        inside = []
        for events, count in zip(self.processes.values(), cut, strict=True):
            inside += events[:count]
        return inside

    def frontier(self, cut: Cut) -> list[str]:
        """Return each process's last event inside a cut."""
        return [events[count - 1] for events, count in zip(self.processes.values(), cut, strict=True)]

    def shortest_prefixes(self, included: list[str]) -> Cut:
        """Return the smallest cut that includes these events. It need not be consistent."""
        cut = []
        for events in self.processes.values():
            positions = [position for position, event in enumerate(events, 1) if event in included]
            cut.append(max(positions, default=0))
        return tuple(cut)

    def past(self, event: str) -> list[str]:
        """Return the event's causal past: the event itself and all events that happen before it."""
        return self.events_in(self.vectors[event])

    def in_flight(self, cut: Cut) -> list[int]:
        """Return the indexes of the messages that are sent inside a cut and received outside it."""
        inside = self.events_in(cut)
        return [
            index
            for index, (send, receive) in enumerate(self.messages)
            if send in inside and receive not in inside
        ]

    def orphans(self, cut: Cut) -> list[int]:
        """Return the indexes of the messages that make a cut inconsistent: received in it, but not sent."""
        inside = self.events_in(cut)
        return [
            index
            for index, (send, receive) in enumerate(self.messages)
            if receive in inside and send not in inside
        ]

    def body(self) -> list[str | Figure]:
        sent = (f"m{i} from {send} to {receive}" for i, (send, receive) in enumerate(self.messages, 1))
        return [
            "The diagram shows all events of three processes. Time runs from left to right. "
            f"The arrows are the messages: {listing(sent)}.",
            figures.space_time(self.processes, self.order, self.messages),
        ]

    def data(self) -> dict[str, Any]:
        return {"processes": self.processes, "order": self.order, "messages": self.messages}


def _draw_execution(draw: Draw) -> Execution | None:
    """Draw an execution. Each event takes one column of the diagram, and each process gets three or four."""
    columns = range(len(EVENTS))
    owners = draw.shuffled([_TOP, _MIDDLE, _BOTTOM] * 3 + draw.sample(range(3), 2))

    # Name the events process by process, so that the names do not reveal their order.
    names = draw.variant_order(EVENTS)
    by_process = sorted(columns, key=lambda column: owners[column])
    order = [names[by_process.index(column)] for column in columns]

    # Each exam version assigns the processes to the diagram's rows in its own order.
    rows = draw.variant_order(range(3))
    owners = [rows[owner] for owner in owners]
    arrows = _draw_arrows(draw, owners)
    if arrows is None:
        return None

    processes: dict[str, list[str]] = {"P1": [], "P2": [], "P3": []}
    for event, owner in zip(order, owners, strict=True):
        processes[f"P{owner + 1}"].append(event)
    messages = [[order[send], order[receive]] for send, receive in draw.variant_order(sorted(arrows))]
    return Execution(processes, order, messages)


def _draw_arrows(draw: Draw, owners: list[int]) -> list[tuple[int, int]] | None:
    """Draw the (send, receive) columns of each message. `owners` gives the process of each column's event."""
    free = list(range(len(owners)))
    arrows = []
    for _ in _MESSAGES:
        end = draw.pick(free)
        near = [column for column in free if abs(column - end) <= 3 and owners[column] != owners[end]]
        if not near:
            return None
        send, receive = sorted([end, draw.pick(near)])
        if {owners[send], owners[receive]} == {_TOP, _BOTTOM} and _MIDDLE in owners[send:receive]:
            return None  # the arrow would pass too close to an event of the middle process
        free.remove(send)
        free.remove(receive)
        arrows.append((send, receive))
    return arrows


def vector_clocks(draw: Draw) -> Draft | None:
    """Ask for a Lamport timestamp, a vector timestamp, and the events concurrent with a third event."""
    run = _draw_execution(draw)
    if run is None:
        return None

    lamport_of, vector_of, concurrent_with = draw.sample(run.order[3:], 3)
    if run.lamport[lamport_of] <= len(run.local_past(lamport_of)):
        return None  # no message affects the Lamport timestamp
    depends_on_all_processes = 0 not in run.vectors[vector_of]
    if not depends_on_all_processes or not 2 <= len(_concurrent(run, concurrent_with)) <= 5:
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


def _concurrent(run: Execution, event: str) -> list[str]:
    return [other for other in EVENTS if other not in run.past(event) and event not in run.past(other)]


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
    concurrent = _concurrent(run, event)
    notes = [
        f"The events that happen before {event}: {listing(before)}.",
        f"The events that happen after {event}: {listing(after)}.",
        f"No chain of steps and messages orders {event} and any of {listing(concurrent)}.",
    ]
    return subset(f"Which events are concurrent with event {event}?", others, concurrent, notes)


def _explain_cut(run: Execution, name: str, cut: Cut) -> str:
    if orphans := run.orphans(cut):
        send, receive = run.messages[orphans[0]]
        return f"{name} is inconsistent: it includes the receive {receive}, but not its send {send}."
    received = [
        f"{receive} (sent at {send})" for send, receive in run.messages if receive in run.events_in(cut)
    ]
    return f"{name} is consistent. The receives in it: {listing(received)}."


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
    consistent_count = 1 + draw.answer_selector % 3
    picked = draw.shuffled(
        draw.sample(consistent, consistent_count) + draw.sample(barely_inconsistent, 4 - consistent_count)
    )
    names = draw.variant_order(["C1", "C2", "C3", "C4"])
    return snapshot, dict(sorted(zip(names, picked, strict=True)))


def consistent_cuts(draw: Draw) -> Draft | None:
    """Ask which cuts are consistent, which messages a snapshot records, and for a smallest consistent cut."""
    run = _draw_execution(draw)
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
    if second not in _concurrent(run, first) or omits_a_process:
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


def _in_flight_part(run: Execution, snapshot: Cut) -> Part:
    in_flight = []
    notes = []
    for index in run.in_flight(snapshot):
        name = _MESSAGES[index]
        send, receive = run.messages[index]
        in_flight.append(name)
        notes.append(f"{name} is sent inside the cut, at {send}, and received outside it, at {receive}.")
    notes.append("Every other message has both of its ends on the same side of the cut.")
    return subset(
        f"A snapshot records the consistent cut whose last events are {listing(run.frontier(snapshot))}. "
        "Which messages does it record as in flight?",
        options=_MESSAGES,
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


# Misconceptions. These functions work out the answers of a student with one wrong belief, from the `data` of
# a question. A result such as {"b": 7} means that the student answers 7 in part (b), and the rest correctly.


def _run_of(question: Question) -> Execution:
    return Execution(question.data["processes"], question.data["order"], question.data["messages"])


def _vector_without_transitivity(run: Execution, event: str) -> tuple[int, ...]:
    """Return the event's vector timestamp if a message carried only its sender's own entry."""
    local = run.local_past(event)
    sends = [send for send, receive in run.messages if receive in local]
    return run.shortest_prefixes(local + sends)


def _timestamps_without_transitivity(question: Question) -> dict[str, Any]:
    run = _run_of(question)
    asked = question.data["concurrent_with"]
    past = {event: run.events_in(_vector_without_transitivity(run, event)) for event in EVENTS}
    concurrent = [event for event in EVENTS if event not in past[asked] and asked not in past[event]]
    return {"b": _vector_without_transitivity(run, question.data["vector_of"]), "c": concurrent}


def _lamport_order_is_causal(question: Question) -> dict[str, Any]:
    lamport = _run_of(question).lamport
    asked = question.data["concurrent_with"]
    return {"c": [event for event in EVENTS if lamport[event] == lamport[asked]]}


def _no_message_may_cross(question: Question) -> dict[str, Any]:
    run = _run_of(question)
    cuts = question.data["cuts"]
    consistent_cuts_part = question.parts[0]
    consistent = consistent_cuts_part.answer_text.split(", ")
    return {"a": [name for name in consistent if not run.in_flight(cuts[name])]}


def _cut_without_senders(question: Question) -> dict[str, Any]:
    return {"c": list(_run_of(question).shortest_prefixes(question.data["including"]))}


# The catalog's entries. A case's `losses` are the points that each misconception must cost, in order.
# All versions of an exam use the same case, which keeps them equally hard.
KINDS = (
    Kind(
        lab="02",
        sample=vector_clocks,
        title="Lamport and vector timestamps",
        minutes=6,
        points=5,
        misconceptions={
            "only direct messages order events": _timestamps_without_transitivity,
            "a lower Lamport timestamp means happens-before": _lamport_order_is_causal,
        },
        cases=(
            QuestionCase("an order follows only from a chain of messages", losses=(2, 2), hard=True),
            QuestionCase(
                "a chain of messages decides both the timestamp and the concurrent events",
                losses=(3, 2),
                hard=True,
            ),
            QuestionCase("direct messages explain every order", losses=(0, 2)),
        ),
    ),
    Kind(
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
            QuestionCase("several consistent cuts have a message in flight", losses=(2, 0.5), hard=True),
            QuestionCase("one consistent cut has a message in flight", losses=(1, 0.5)),
        ),
    ),
)
