"""Questions for lab 02: logical clocks and consistent cuts.

See Lamport (1978) for scalar clocks, Fidge (1988) and Mattern (1989) for vector clocks, and Chandy and
Lamport (1985) for snapshots.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import product
from operator import itemgetter
from typing import Any

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, Rule, integer, listing, subset, table, vector
from grading.questions.kind import Case, Kind
from labkit.notebook.study.question_format import Figure, Question

EVENTS = "abcdefghijk"


@dataclass
class Execution:
    """Eleven events on three processes. `order` is one order in which they could have happened."""

    processes: dict[str, list[str]]
    order: list[str]
    messages: list[list[str]]

    def __post_init__(self) -> None:
        self.causes: dict[str, list[str]] = {}
        self.vectors: dict[str, tuple[int, ...]] = {}
        self.lamport: dict[str, int] = {}
        lines = list(self.processes.values())
        for event in self.order:
            own = next(line for line in lines if event in line)
            causes = own[: own.index(event)][-1:] + [send for send, to in self.messages if to == event]
            self.causes[event] = causes
            self.lamport[event] = 1 + max((self.lamport[cause] for cause in causes), default=0)
            self.vectors[event] = tuple(
                max((self.vectors[cause][i] for cause in causes), default=0) + (line is own)
                for i, line in enumerate(lines)
            )

    def cut(self, counts: tuple[int, ...]) -> list[str]:
        return [e for line, count in zip(self.processes.values(), counts, strict=True) for e in line[:count]]

    def past(self, event: str) -> list[str]:
        """Return the event's causal past: the event itself and all events that happen before it."""
        return self.cut(self.vectors[event])

    def crossing(self, counts: tuple[int, ...], *, backward: bool) -> list[int]:
        """Return the indexes of the messages that cross a cut.

        `counts` defines the cut: it gives the number of included events for each process.

        If `backward` is false, select the messages sent inside the cut and received outside it. Otherwise,
        select the messages sent outside the cut and received inside it.
        """
        inside = self.cut(counts)
        ends = [(send in inside, receive in inside) for send, receive in self.messages]
        return [i for i, pair in enumerate(ends) if pair == (not backward, backward)]

    def body(self) -> list[str | Figure]:
        sent = (f"m{i} from {send} to {receive}" for i, (send, receive) in enumerate(self.messages, 1))
        return [
            "The diagram shows all events of three processes. Time runs from left to right. "
            f"The arrows are the messages: {listing(sent)}.",
            figures.space_time(self.processes, self.order, self.messages),
        ]

    def data(self) -> dict[str, Any]:
        return {"processes": self.processes, "order": self.order, "messages": self.messages}


def _execution(draw: Draw) -> Execution | None:
    owners = draw.shuffled([0, 1, 2] * 3 + draw.sample(range(3), 2))
    by_process = sorted(range(11), key=owners.__getitem__)
    order = [draw.order(EVENTS)[by_process.index(slot)] for slot in range(11)]
    owners = [draw.order(range(3))[owner] for owner in owners]
    free, pairs = list(range(11)), []
    for _ in range(4):
        send = draw.pick(free)
        near = [slot for slot in free if 0 < abs(slot - send) <= 3 and owners[slot] != owners[send]]
        if not near:
            return None
        send, receive = sorted([send, draw.pick(near)])
        if owners[send] + owners[receive] == 2 and 1 in owners[send:receive]:
            return None  # the arrow would pass too close to an event of the middle process
        free = [slot for slot in free if slot not in (send, receive)]
        pairs.append((send, receive))
    processes = {f"P{p + 1}": [order[slot] for slot in range(11) if owners[slot] == p] for p in range(3)}
    messages = [[order[send], order[receive]] for send, receive in draw.order(sorted(pairs))]
    return Execution(processes, order, messages)


def vector_clocks(draw: Draw) -> Draft | None:
    run = _execution(draw)
    if run is None:
        return None
    first, second, third = draw.sample(run.order[3:], 3)
    before = [e for e in run.past(third) if e != third]
    after = [e for e in EVENTS if e != third and third in run.past(e)]
    concurrent = [e for e in EVENTS if e not in (*before, third, *after)]
    own = next(line for line in run.processes.values() if first in line)
    if (
        0 in run.vectors[second]
        or not 2 <= len(concurrent) <= 5
        or run.lamport[first] <= own.index(first) + 1
    ):
        return None
    chain = [first]
    while run.causes[chain[0]]:
        chain.insert(0, max(run.causes[chain[0]], key=run.lamport.__getitem__))
    stamps = (f"{e} = {run.vectors[e]}" for e in run.order if e in run.past(second))
    return Draft(
        [
            *run.body(),
            "All clocks start at 0. A process increments its Lamport clock, and its own entry of its vector "
            "clock, by 1 at every event, including sends and receives.",
            Rule(
                "A message carries the timestamps of its send event. At a receive event, the process takes "
                "the maximum of its clock and the message's timestamp (entry by entry for vectors), and then "
                "increments."
            ),
        ],
        [
            integer(
                f"What is the Lamport timestamp of event {first}?",
                run.lamport[first],
                [
                    "A Lamport timestamp is the length of the longest happens-before chain ending at the "
                    "event.",
                    f"Here that chain is {' → '.join(chain)}, with {len(chain)} events.",
                ],
            ),
            vector(
                f"What is the vector timestamp of event {second}, in the order (P1, P2, P3)?",
                run.vectors[second],
                [f"Apply the rule to each event that leads to {second}: {listing(stamps)}."],
                2,
            ),
            subset(
                f"Which events are concurrent with event {third}?",
                [e for e in EVENTS if e != third],
                concurrent,
                [
                    f"The events that happen before {third}: {listing(before)}.",
                    f"The events that happen after {third}: {listing(after)}.",
                    f"No chain of steps and messages orders {third} and any of {listing(concurrent)}.",
                ],
            ),
        ],
        run.data() | {"lamport_of": first, "vector_of": second, "concurrent_with": third},
    )


def _judge_cut(run: Execution, name: str, counts: tuple[int, ...]) -> str:
    if orphans := run.crossing(counts, backward=True):
        send, receive = run.messages[orphans[0]]
        return f"{name} is inconsistent: it includes the receive {receive}, but not its send {send}."
    received = [f"{to} (sent at {send})" for send, to in run.messages if to in run.cut(counts)]
    return f"{name} is consistent. The receives in it: {listing(received)}."


def consistent_cuts(draw: Draw) -> Draft | None:
    run = _execution(draw)
    if run is None:
        return None
    lines = list(run.processes.values())
    every = list(product(*(range(1, len(line) + 1) for line in lines)))[:-1]
    every.sort(key=itemgetter(*draw.order(range(3))))
    good = [cut for cut in every if not run.crossing(cut, backward=True)]
    bad = [cut for cut in every if len(run.crossing(cut, backward=True)) == 1]
    busy = [cut for cut in good if run.crossing(cut, backward=False)]
    if len(good) < 5 or len(bad) < 4 or not busy:
        return None
    snapshot, count = draw.pick(busy), 1 + draw.case % 3
    good.remove(snapshot)
    picked = draw.shuffled(draw.sample(good, count) + draw.sample(bad, 4 - count))
    cuts = dict(sorted(zip(draw.order(["C1", "C2", "C3", "C4"]), picked, strict=True)))
    one, other = sorted(draw.sample(draw.order(EVENTS), 2))
    smallest = tuple(map(max, run.vectors[one], run.vectors[other]))
    if smallest in (run.vectors[one], run.vectors[other]) or 0 in smallest:
        return None
    flying = run.crossing(snapshot, backward=False)

    def ends(counts: tuple[int, ...]) -> list[str]:
        return [line[count - 1] for line, count in zip(lines, counts, strict=True)]

    return Draft(
        [
            *run.body(),
            "A cut includes a prefix of each process's events. The table gives the last included event of "
            "each process.",
            Rule("A cut is consistent if it includes the send of every message whose receive it includes."),
            table(["cut", *run.processes], ([name, *ends(cut)] for name, cut in cuts.items())),
        ],
        [
            subset(
                "Which of the cuts are consistent?",
                cuts,
                [name for name, cut in cuts.items() if cut in good],
                [_judge_cut(run, name, cut) for name, cut in cuts.items()],
            ),
            subset(
                f"A snapshot records the consistent cut whose last events are {listing(ends(snapshot))}. "
                "Which messages does it record as in flight?",
                ["m1", "m2", "m3", "m4"],
                [f"m{i + 1}" for i in flying],
                [
                    f"m{i + 1} is sent inside the cut, at {send}, and received outside it, at {receive}."
                    for i in flying
                    for send, receive in [run.messages[i]]
                ]
                + ["Every other message has both of its ends on the same side of the cut."],
                1,
            ),
            vector(
                "How many events of P1, P2 and P3 are in the smallest consistent cut that includes both "
                f"{one} and {other}?",
                smallest,
                [
                    f"With {e}, a consistent cut must include its causal past: {listing(run.past(e))}."
                    for e in (one, other)
                ]
                + [f"The union of the two sets has {listing(smallest)} events of P1, P2 and P3."],
            ),
        ],
        run.data()
        | {"cuts": {name: list(cut) for name, cut in cuts.items()}}
        | {"snapshot": list(snapshot), "including": [one, other]},
    )


def _run_of(question: Question) -> Execution:
    return Execution(question.data["processes"], question.data["order"], question.data["messages"])


def _direct_past(run: Execution, event: str) -> tuple[int, ...]:
    """Return the event's vector timestamp if a message carried only its sender's own entry."""
    own = next(line[: line.index(event) + 1] for line in run.processes.values() if event in line)
    known = own + [send for send, receive in run.messages if receive in own]
    return tuple(
        max((count for count, e in enumerate(line, 1) if e in known), default=0)
        for line in run.processes.values()
    )


def _timestamps_without_transitivity(question: Question) -> dict[str, Any]:
    run, event = _run_of(question), question.data["concurrent_with"]
    past = {e: run.cut(_direct_past(run, e)) for e in EVENTS}
    concurrent = [e for e in EVENTS if e not in past[event] and event not in past[e]]
    return {"b": _direct_past(run, question.data["vector_of"]), "c": concurrent}


def _lamport_order_is_causal(question: Question) -> dict[str, Any]:
    lamport = _run_of(question).lamport
    return {"c": [e for e in EVENTS if lamport[e] == lamport[question.data["concurrent_with"]]]}


def _no_message_may_cross(question: Question) -> dict[str, Any]:
    run, cuts = _run_of(question), question.data["cuts"]
    return {
        "a": [
            name
            for name in question.parts[0].answer_text.split(", ")
            if not run.crossing(cuts[name], backward=False)
        ]
    }


def _cut_without_senders(question: Question) -> dict[str, Any]:
    lines, events = question.data["processes"].values(), question.data["including"]
    return {"c": [max((line.index(e) + 1 for e in events if e in line), default=0) for line in lines]}


KINDS = (
    Kind(
        "02",
        vector_clocks,
        "Lamport and vector timestamps",
        minutes=6,
        points=5,
        misconceptions={
            "only direct messages order events": _timestamps_without_transitivity,
            "a lower Lamport timestamp means happens-before": _lamport_order_is_causal,
        },
        cases=(
            Case("an order follows only from a chain of messages", (2, 2), hard=True),
            Case(
                "a chain of messages decides both the timestamp and the concurrent events", (3, 2), hard=True
            ),
            Case("direct messages explain every order", (0, 2)),
        ),
    ),
    Kind(
        "02",
        consistent_cuts,
        "Consistent cuts",
        minutes=6,
        points=4,
        weight=1,
        misconceptions={
            "a message in flight makes a cut inconsistent": _no_message_may_cross,
            "a cut can include a receive without its send": _cut_without_senders,
        },
        cases=(
            Case("several consistent cuts have a message in flight", (2, 0.5), hard=True),
            Case("one consistent cut has a message in flight", (1, 0.5)),
        ),
    ),
)
