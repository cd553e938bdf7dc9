"""The point of each step of the tour. A sentence about a store appears only if its run bears it out."""

from __future__ import annotations

from labkit.figures import counted, duration

from .captions import Verdict, verdicts
from .race import READER, race_of
from .regions import ASIA, listed
from .session import Session, Side
from .stores import CP_STORE

CHOICES = {
    "answer": "You answered €3, without knowing of Amsterdam's rise.",
    "wait": "You chose to wait, so your customer gets no price while the partition lasts.",
}
"""The learner's options as Singapore, and their consequences."""

THEOREM = (
    "Singapore cannot tell the two worlds apart, so any store must act the same in both. Every answer is "
    "wrong in one world. The partition may never end, so waiting gives up availability, as does refusing "
    "Amsterdam's write. "
    "So no store can guarantee both consistency (C) and availability (A) during a partition (P). "
    "That is the CAP theorem."
)


def lesson(step: str, session: Session, choice: str) -> str:
    """The lesson of the step that has just run, or "" if the stores did something else."""
    outcomes = [session.outcome(side) for side in session.sides]
    statuses = {request.status if request else "pending" for request in outcomes}
    latencies = sorted(request.latency_ms for request in outcomes if request)
    match step:
        case "connected" if statuses == {"fresh"} and latencies[0] < 50 < latencies[-1]:
            return "Both are right, but consulting other regions costs a round trip. Is it worth the wait?"
        case "write" if statuses == {"acknowledged"}:
            return _joined(
                "Both stores have acknowledged the write, so the price is now €4. But the news cannot reach Asia.",
                *(
                    f"{side.subject} took two round trips: one to find the latest version, and one to replace it."
                    for side in session.sides
                    if side.store is CP_STORE
                ),
            )
        case "read":
            return _joined(CHOICES.get(choice, ""), _dilemma(session))
        case "proof":
            return THEOREM
        case "conflict":
            return _second_rise(session)
        case "heal":
            return _loss(session)
        case "verdict":
            return _summary(session)
        case "race":
            return _price_without_partition(session)
    return ""


def has_price(side: Side) -> bool:
    """Has the user's latest read returned the €3 from which the tour computes €5?"""
    read = side.user_requests[-1]
    return read is not None and read.value == "€3"


def has_both_rises(side: Side) -> bool:
    """Did the store acknowledge €4, return €3 to Singapore, and acknowledge the €5 computed from that?"""
    results = [(each.status, each.value) for each in side.user_requests[1:4] if each]
    return results == [("acknowledged", "€4"), ("stale", "€3"), ("acknowledged", "€5")]


def _joined(*sentences: str) -> str:
    return " ".join(filter(None, sentences))


def _subjects(session: Session, status: str) -> list[str]:
    """The stores in which the latest request ended with this status."""
    return [
        side.subject for side in session.sides if (each := session.outcome(side)) and each.status == status
    ]


def _is_unanswered(side: Side) -> bool:
    """Has the user's latest request timed out, or is it still waiting?"""
    request = side.user_requests[-1]
    return request is None or request.status in ("unavailable", "pending")


def _dilemma(session: Session) -> str:
    waited = [side.subject for side in session.sides if _is_unanswered(side)]
    answered = _subjects(session, "stale")
    return _joined(
        *(f"{subject} did not answer, so it is not available." for subject in waited),
        *(f"{subject} answered with an old price, so it is not consistent." for subject in answered),
        "Could a better store be both?" if waited and answered else "",
    )


def _second_rise(session: Session) -> str:
    sentences = []
    for side in session.sides:
        _, written = side.last_request
        if has_both_rises(side):
            sentences.append(f"{side.subject} has acknowledged both rises: €1, and then €2.")
        elif not _is_unanswered(side):
            sentences.append(f"{side.subject} has {'acknowledged €5' if written else 'only now answered'}.")
        elif written:
            sentences.append(f"{side.subject} did not answer, so the rise is unconfirmed.")
        else:
            sentences.append(f"{side.subject} still gives no answer, so the shop has no price to raise.")
    return _joined(*sentences, "What should each store's price be once the cable is repaired?")


def _loss(session: Session) -> str:
    for side in session.sides:
        if has_both_rises(side) and side.report.lost_values in (("€4",), ("€5",)):
            rise = (
                "Amsterdam's rise of €1" if side.report.lost_values == ("€4",) else "Singapore's rise of €2"
            )
            return (
                f"{side.subject} has lost {rise}, and nobody was told. A single copy that had acknowledged €4 "
                "would never have answered €3. Singapore would have had to wait, read €4, and write €6."
            )
    return ""


def _price_without_partition(session: Session) -> str:
    sentences, statuses = [], set()
    for side in session.sides:
        race = race_of(side)
        if race is None or race.write.status != "acknowledged":
            continue
        total_ms = race.write.latency_ms + race.read.latency_ms
        if race.read.status == "stale":
            cause = ": the read overtook the update" * race.has_overtaken
            sentences.append(f"{side.subject} took {duration(total_ms)} in all, and was wrong{cause}.")
            statuses.add("overtook" if race.has_overtaken else "stale")
        elif race.read.value == race.write.value and race.waited_for:
            sentences.append(
                f"{side.subject} was right, but waited {duration(total_ms)} in all for other regions."
            )
            statuses.add("waited")
        elif race.read.value == race.write.value:
            sentences.append(
                f"{side.subject} was right this time, because the update reached {READER} first."
            )
    if statuses == {"overtook", "waited"}:
        sentences.append(
            "So even on a healthy network, consistency costs latency, and speed costs consistency."
        )
    return _joined(*sentences)


def consistency(side: Side) -> Verdict:
    """The evidence from the tour's run about a store's consistency."""
    if side.report.linearizable is None:
        return Verdict("the checker could not decide", False)
    if side.report.linearizable:
        return Verdict("it behaved like a single copy", False)
    if stale := side.report.stale_reads:
        return Verdict(f"{counted(stale, 'read')} got an old price", True)
    return Verdict("no single copy gives these answers", True)


def availability(side: Side) -> Verdict:
    """The evidence from the tour's run about a store's availability."""
    if not verdicts(side)["Availability"].is_refuted:
        return Verdict("every request got an answer", False)
    unanswered = [
        "Asia" if set(regions) == set(ASIA) else listed(regions)
        for regions, *shares in side.report.sides
        if set(shares) - {None} == {0}
    ]
    if len(unanswered) == 1:
        return Verdict(f"{unanswered[0]} got no answers", True)
    return Verdict("requests went unanswered", True)


def _summary(session: Session) -> str:
    sentences = []
    for side in session.sides:
        found = {"consistency": consistency(side), "availability": availability(side)}
        if lost := [name for name, verdict in found.items() if verdict.is_refuted]:
            sentences.append(f"{side.subject} gave up {listed(lost)}.")
    return _joined(
        *sentences, "One run can show that a store lacks a property, but not that it always has it."
    )
