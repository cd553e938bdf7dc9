"""The guided tour. Its steps are fixed; what it says about them comes from the run."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from labkit.figures.guide import Guide, Narration, duration

from .availability import LOWEST, percent
from .metrics import Report, Request
from .regions import ASIA, links_around, listed
from .session import Session, Side, Ticks

INTRODUCTION = (
    "Two stores keep the price of tea in five regions. When the network breaks, a CP store stays consistent "
    "and an AP store stays available. Take the tour, or click a link to cut it and use the buttons below."
)


class Stop(NamedTuple):
    """One planned step: a read or write in `region`, or a change to the network."""

    name: str
    title: str
    action: str
    region: str = ""
    background_reads: bool = True


STOPS = (
    Stop("connected", "Read in Singapore", "read", "Singapore"),
    Stop("partition", "Cut off Asia", "partition"),
    # The first stale read should be the learner's own, in the next step.
    Stop("write", "Write in Amsterdam", "write", "Amsterdam", background_reads=False),
    Stop("read", "Read in Singapore again", "read", "Singapore"),
    Stop("conflict", "Write in Singapore", "write", "Singapore"),
    Stop("heal", "Heal the network", "heal"),
    Stop("verdict", "Read in Amsterdam", "read", "Amsterdam"),
)


@dataclass(frozen=True)
class Step:
    """A step that has run: its explanation, and what became of its request in each store."""

    title: str
    text: str
    cp: Request | None
    ap: Request | None


class Tour:
    """The tour's progress through a session that started from the first price."""

    def __init__(self, session: Session) -> None:
        self.session = session
        self.steps: dict[str, Step] = {}
        self.guide = Guide([stop.title for stop in STOPS], Narration("The CAP explorer", INTRODUCTION))

    @property
    def cp(self) -> Report:
        """The measurements of the left store."""
        return self.session.sides[0].report

    @property
    def ap(self) -> Report:
        """The measurements of the right store."""
        return self.session.sides[1].report

    @property
    def next_stop(self) -> Stop | None:
        """The step that comes next, or None at the end."""
        return STOPS[len(self.steps)] if self.guide.has_next else None

    def advance(self) -> Ticks:
        """Run the next step."""
        stop, session = self.next_stop, self.session
        if stop is None:
            return
        self.guide.begin()
        if stop.action == "read":
            yield from session.read(stop.region)
        elif stop.action == "write":
            yield from session.write(stop.region, background_reads=stop.background_reads)
        else:
            yield from session.set_cuts(links_around(ASIA if stop.action == "partition" else ()))
        cp, ap = map(session.outcome, session.sides)
        text = " ".join(filter(None, [narrate(session), _lesson(stop, session)]))
        self.steps[stop.name] = Step(stop.title, text, cp, ap)
        self.guide.finish(text)

    def run(self, until: str = STOPS[-1].name) -> Tour:
        """Run all steps up to and including the one named `until`."""
        if until not in (names := [stop.name for stop in STOPS]):
            raise ValueError(f"The tour has no step {until!r}. Its steps are: {', '.join(names)}.")
        while until not in self.steps and self.next_stop:
            self.session.finish(self.advance())
        return self

    def __repr__(self) -> str:
        return self.guide.text()


def narrate(session: Session) -> str:
    """What the latest action did to each store."""
    if session.last_request:
        return " ".join(_request_sentence(side, session.outcome(side)) for side in session.sides)
    since_ms = session.network_changes[-1][0]
    return " ".join(_network_sentence(side, since_ms, is_whole=not session.cuts) for side in session.sides)


def _request_sentence(side: Side, request: Request | None) -> str:
    if request is None or request.status == "pending":
        return f"{side.subject} has not responded."
    took, value = duration(request.latency_ms), request.value or "no value"
    return {
        "fresh": f"{side.subject} returned {value} in {took}.",
        "stale": f"{side.subject} returned {value} in {took}, which is stale.",
        "acknowledged": f"{side.subject} acknowledged {value} in {took}.",
        "unavailable": f"{side.subject} timed out after {took}.",
    }[request.status]


def _network_sentence(side: Side, since_ms: float, is_whole: bool) -> str:
    latest = {each.region: each.status for each in side.requests if each.end_ms > since_ms}
    down = [region for region in side.replicas if latest.get(region) in ("unavailable", "pending")]
    values = set(side.replicas.values()) - {"–", "?"}
    if down:
        sentence = f"{side.subject} is unavailable in {'every region' if len(down) == 5 else listed(down)}."
    elif is_whole and len(values) == 1:
        sentence = f"{side.subject}'s replicas agree on {values.pop()}."
    else:
        sentence = f"{side.subject} answers in every region."
    if lost := side.scene.lost:
        sentence += (
            f" {side.subject} has lost the acknowledged write{'s' * (len(lost) > 1)} of {listed(lost)}."
        )
    return sentence


def _lesson(stop: Stop, session: Session) -> str:
    """The point of a step. Each sentence appears only if the run bears it out."""
    if stop.name == "verdict":
        return _summary(session)
    outcomes = [request for side in session.sides if (request := session.outcome(side))]
    statuses = {request.status for request in outcomes}
    latencies = sorted(request.latency_ms for request in outcomes)
    lessons = {
        "connected": (
            statuses == {"fresh"} and latencies[0] < 50 < latencies[-1],
            "Both are right, but consulting other regions costs a round trip even on a healthy network.",
        ),
        "partition": (
            not any(side.report.stale_reads for side in session.sides),
            "Every region keeps reading in the background. All answers are still right, because nobody has written.",
        ),
        "write": (
            statuses == {"acknowledged"},
            "Amsterdam is on the majority side. The new price cannot reach Asia. Background reads pause until your next step.",
        ),
        "read": (
            statuses == {"unavailable", "stale"},
            "Singapore cannot learn the new price, so a store must either not answer or risk a stale "
            "answer. That is the CAP theorem.",
        ),
        "conflict": (
            statuses == {"unavailable", "acknowledged"} and any(map(_wrote_twice, session.sides)),
            "The store that answered has now accepted a write on each side of the partition.",
        ),
        "heal": (
            any(side.report.lost_writes for side in session.sides),
            "It was overwritten by a write that had not seen it, and no client was told.",
        ),
    }
    is_true, lesson = lessons.get(stop.name, (False, ""))
    return lesson if is_true else ""


def _wrote_twice(side: Side) -> bool:
    return sum(request.status == "acknowledged" for request in side.requests) == 2


def _summary(session: Session) -> str:
    verdicts = {
        True: "showed no violation in this run",
        False: "is not linearizable",
        None: "has a history that is too hard for the checker",
    }
    definitions = f" during the partition ({LOWEST})", ""
    return " ".join(
        f"{side.subject} was {percent(side.report.availability)} available{definition}, "
        f"and {verdicts[side.report.linearizable]}."
        for side, definition in zip(session.sides, definitions, strict=True)
    )
