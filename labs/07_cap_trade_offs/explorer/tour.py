"""The guided tour. Its steps are fixed; what it says about them comes from the run."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from labkit.figures import Guide, Narration, duration

from .lessons import has_price, lesson
from .metrics import Report, Request
from .race import READER, WRITER
from .regions import ASIA, links_around, listed
from .session import Session, Side, Ticks

INTRODUCTION = (
    "A tea shop sells in five regions. Each region has its own copy of the price, called a replica, and the "
    "replicas send each other messages over these links. What should the shop do when the network breaks?"
)


class Stop(NamedTuple):
    """One planned step. `setup` is shown before its outcome, and the definitions of its new `terms` after it."""

    name: str
    title: str
    action: str
    region: str = ""
    background_reads: bool = True
    setup: str = ""
    terms: tuple[tuple[str, str], ...] = ()


STOPS = (
    Stop(
        "connected",
        "Read in Singapore",
        "read",
        "Singapore",
        setup="The shop tries two databases, or stores, and sends every request to both. Step 5 explains the "
        "names CP and AP. First, a customer in Singapore asks for the price. Watch whom each store consults.",
        terms=(
            ("Fresh", "up to date."),
            ("Round trip", "a message to another region, and its reply."),
            ("Latency", "the time from a request to its response, here in milliseconds (ms)."),
        ),
    ),
    Stop(
        "partition",
        "Cut off Asia",
        "partition",
        setup="The cable to Asia breaks. Tokyo and Singapore can still reach each other, but no other region.",
        terms=(
            ("Partition", "every replica keeps running, but all messages between the two sides are lost."),
            (
                "Majority",
                "more than half of the replicas. Any two majorities share a replica, so a read from a majority "
                "finds every write that a majority has stored. Only one side of a partition can have a majority.",
            ),
        ),
    ),
    Stop(
        "write",
        "Add €1 in Amsterdam",
        "write",
        "Amsterdam",
        background_reads=False,  # the first stale read should be the learner's own
        setup="Tea has become more expensive, so Amsterdam raises the price by €1: it writes €4. "
        "Watch how far the new price travels.",
        terms=(
            ("Acknowledged", "the store has told the writer that the write succeeded."),
            ("Stale", "out of date, because a newer write has been acknowledged."),
        ),
    ),
    Stop(
        "choice",
        "You are Singapore",
        "explain",
        setup="Forget what you saw in Amsterdam: this map is all that Singapore knows. You have €3, and so does "
        "Tokyo. The other regions are silent, perhaps forever. They may or may not have changed the price.",
    ),
    Stop(
        "read",
        "Read in Singapore again",
        "read",
        "Singapore",
        setup="Now the two stores face the same choice: the customer in Singapore asks each for the price.",
        terms=(
            ("Consistent (C)", "the store behaves like a single copy, so no read is stale."),
            (
                "Available (A)",
                "every request to a running replica succeeds. In a timeout, the customer gives up waiting.",
            ),
            (
                "CP and AP",
                "during a partition (P), a CP store keeps consistency, and an AP store keeps availability.",
            ),
        ),
    ),
    Stop(
        "proof",
        "Can any store be both?",
        "explain",
        setup="A third store tries: it asks every region, and answers even if only one replies. Here are two "
        "simulated runs of it. Amsterdam writes in only one of them. "
        "Compare what happens below the partition.",
    ),
    Stop(
        "conflict",
        "Add €2 in Singapore",
        "write",
        "Singapore",
        setup="Back to our two stores. Shipping has become more expensive too, so the shop in Singapore raises "
        "the price by €2. If a store answered €3 in step 5, the shop writes €5. If not, the shop has to ask "
        "for the price again.",
    ),
    Stop(
        "heal",
        "Heal the network",
        "heal",
        setup="The cable is repaired, and the replicas can exchange their prices again. Watch what becomes of the two rises.",
        terms=(
            (
                "Lost write",
                "an acknowledged write is overwritten by one that had not seen it, "
                "as when a store keeps only the later of the two (last writer wins).",
            ),
        ),
    ),
    Stop(
        "verdict",
        "Compare the stores",
        "read",
        "Amsterdam",
        setup="You read once more, in Amsterdam. Other customers have been reading too, and each strip shows "
        "what they got in one region. Which property did each store give up?",
        terms=(
            (
                "Linearizable",
                "the exact name for CAP's consistency. Every request appears to take effect on a single copy, "
                "at one instant after it was sent and before its response.",
            ),
        ),
    ),
    Stop(
        "race",
        "Without a partition",
        "race",
        setup=f"All links are up. Is there still a trade-off? {WRITER} sets the price to €6. "
        f"As soon as that write has ended, a customer in {READER} reads.",
        terms=(
            (
                "PACELC",
                "during a Partition, choose Availability or Consistency; Else, Latency or Consistency.",
            ),
        ),
    ),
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
        self.stop: Stop | None = None
        """The step that is running, or else the latest one."""
        self.choice = ""
        """What the learner chose to do as Singapore: "answer", "wait" or nothing."""
        self.conclusion = ""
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

    @property
    def is_asking(self) -> bool:
        """Is the learner to choose between answering and waiting?"""
        return self.guide.has_next and self.stop is not None and self.stop.name == "choice"

    def advance(self) -> Ticks:
        """Run the next step."""
        stop, session = self.next_stop, self.session
        if stop is None:
            return
        self.stop = stop
        self.guide.begin()
        if stop.action == "read":
            yield from session.read(stop.region)
        elif stop.name == "conflict":
            without_price = [side for side in session.sides if not has_price(side)]
            yield from session.write(stop.region, reading=without_price)
        elif stop.action == "write":
            yield from session.write(stop.region, background_reads=stop.background_reads)
        elif stop.action == "race":
            yield from session.write_then_read(WRITER, READER)
        elif stop.action != "explain":
            yield from session.set_cuts(links_around(ASIA if stop.action == "partition" else ()))

        point = lesson(stop.name, session, self.choice)
        if stop.action == "explain":
            step, self.conclusion = Step(stop.title, point or stop.setup, None, None), point
        else:
            cp, ap = map(session.outcome, session.sides)
            step = Step(stop.title, f"{narrate(session)} {point}".strip(), cp, ap)
            # The partition's effect on the background reads would give away the learner's own read.
            self.conclusion = "" if stop.name == "partition" else point or step.text
        self.steps[stop.name] = step
        self.guide.finish(step.text)

    def run(self, until: str = "verdict") -> Tour:
        """Run all steps up to and including the one named `until`: by default, those about the partition."""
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
