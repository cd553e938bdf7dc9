"""A run of message-passing processes, for the exam questions on logical clocks and consistent cuts.

    P1:  a ── b
         ↓
    P2:  c ── d

>>> run = Execution({"P1": ["a", "b"], "P2": ["c", "d"]}, order=list("acbd"), messages=[["a", "c"]])
>>> run.lamport["d"], run.vectors["d"], run.concurrent_with("b")
(3, (1, 2), ['c', 'd'])
>>> run.in_flight((2, 0)), run.orphans((0, 1))
([0], [0])
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from grading.questions import figures
from grading.questions.drafting import listing
from labkit.course.study.question_format import Figure

Cut = tuple[int, ...]
"""The number of events that a cut includes from each process: (2, 1, 3) has P1's first two, and so on."""


@dataclass
class Execution:
    """The events of each process. `order` is one order in which they could have happened."""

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

    def concurrent_with(self, event: str) -> list[str]:
        """Return the events that happen neither before nor after `event`, in alphabetical order."""
        return [
            other
            for other in sorted(self.order)
            if other not in self.past(event) and event not in self.past(other)
        ]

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
        """Return the opening of a question: a paragraph and the space-time diagram."""
        sent = (f"m{i} from {send} to {receive}" for i, (send, receive) in enumerate(self.messages, 1))
        return [
            "The diagram shows all events of three processes. Time runs from left to right. "
            f"The arrows are the messages: {listing(sent)}.",
            figures.space_time(self.processes, self.order, self.messages),
        ]

    def data(self) -> dict[str, Any]:
        return {"processes": self.processes, "order": self.order, "messages": self.messages}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Execution:
        return cls(data["processes"], data["order"], data["messages"])
