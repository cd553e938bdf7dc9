"""The words around a map: the outcome of an action, its cause, and the verdicts so far."""

from __future__ import annotations

from typing import NamedTuple

from labkit.figures import counted, duration

from .availability import percent
from .metrics import Report, Request
from .regions import NAMES, listed
from .scene import Scene
from .session import Session, Side

AVAILABILITY_HEADING = "Availability during the latest partition"
VERDICTS = {
    True: "? no violation in this run",
    False: "✕ not linearizable",
    None: "? too hard for the checker",
}


class Caption(NamedTuple):
    """The two lines above a map. `status` is that of a request, "lost" for a lost write, or empty."""

    status: str
    outcome: str
    cause: str = ""


class Verdict(NamedTuple):
    """A run can refute a property, but cannot prove it."""

    text: str
    is_refuted: bool


def waiting(session: Session, side: Side) -> Caption:
    """The caption until the action has an outcome."""
    if session.last_request:
        return Caption("pending", f"{_asked(*side.last_request)}: waiting")
    return Caption("", _agreement({held.value for held in side.scene.before.values()}))


def caption(session: Session, side: Side) -> Caption:
    """The outcome of the latest action in one store, and its cause."""
    if side.scene.is_running:
        return waiting(session, side)
    if session.last_request is None:
        return _network_caption(side.scene)
    request = session.outcome(side)
    if request is None:
        return waiting(session, side)._replace(cause="The client is still busy with an earlier request.")
    has_answer = request.status not in ("unavailable", "pending")
    cause = _cause(side.scene, request.region, has_answer)
    return Caption(request.status, f"{_asked(*side.last_request)}: {result_of(request)}", cause)


def result_of(request: Request) -> str:
    """What a client got, and how long that took."""
    took, value = duration(request.latency_ms), request.value or "no value"
    return {
        "fresh": f"{value}, fresh ({took})",
        "stale": f"{value}, stale ({took})",
        "acknowledged": f"OK ({took})",
        "unavailable": f"timeout ({took})",
        "pending": "waiting",
    }[request.status]


def routes(scene: Scene) -> list[str]:
    """The arrows of a map, in words."""
    lines = []
    for heading, is_lost in (("Messages", False), ("Lost at the cut", True)):
        used = dict.fromkeys(" to ".join(hop.route) for hop in scene.hops if hop.is_lost == is_lost)
        if used:
            lines.append(f"{heading}: {', '.join(used)}.")
    return lines


def verdicts(side: Side) -> dict[str, Verdict]:
    """The verdicts on linearizability and availability for the whole run."""
    if not side.requests:
        return dict.fromkeys(("Consistency", "Availability"), Verdict("no requests yet", False))
    failed = sum(each.status == "unavailable" or n in side.overdue for n, each in enumerate(side.requests))
    available = f"✕ {counted(failed, 'request')} failed" if failed else "? no failure in this run"
    return {"Consistency": _consistency(side), "Availability": Verdict(available, failed > 0)}


def share_text(share: float | None) -> str:
    """The availability of one side's reads or writes."""
    return "not tried" if share is None else percent(share)


def figures_of(report: Report) -> dict[str, str]:
    """The other numbers of a report as they are shown, by label."""
    return {
        "p50 latency": "–" if report.p50_ms is None else duration(report.p50_ms),
        "p99 latency": "–" if report.p99_ms is None else duration(report.p99_ms),
        "stale reads": str(report.stale_reads),
        "lost writes": "?" if report.lost_writes is None else str(report.lost_writes),
    }


def _consistency(side: Side) -> Verdict:
    """Only a read can expose a violation."""
    linearizable = side.report.linearizable
    if linearizable and side.requests[-1].status == "acknowledged" and not side.scene.is_running:
        return Verdict("? no read since the write", False)
    return Verdict(VERDICTS[linearizable], linearizable is False)


def _asked(region: str, value: str | None) -> str:
    return f"Write {value} in {region}" if value else f"Read in {region}"


def _cause(scene: Scene, region: str, has_answer: bool) -> str:
    if has_answer and not scene.hops:
        return f"{region} asked no other region."
    replies = [hop for hop in scene.hops if hop.route[1] == region and not hop.is_lost]
    heard = {hop.route[0] for hop in replies if not hop.is_late}
    if has_answer and not heard:
        return f"{region} waited for no other region."
    if scene.phases:
        last, number = scene.phases[-1], len(scene.phases)
        count = f"{region} got {len(last.replies)} of the {counted(last.needed, 'reply', 'replies')} that it needs"
        if number > 1:
            return f"{count} in round trip {number}."
        return f"{count}, counting its own." if region in last.replies else f"{count}."
    if not has_answer and (lost := sum(hop.is_lost for hop in scene.hops)):
        return f"The cut dropped {counted(lost, 'message')} of this request."
    return f"{region} heard from {_regions(heard)}." if heard else ""


def _network_caption(scene: Scene) -> Caption:
    losers = {region for region, held in scene.before.items() if held.value in scene.lost}
    changed = losers or set(scene.changed_ms)
    values = listed(sorted({scene.after[region].value for region in changed}))
    if scene.lost:
        cause = f"Overwritten by {values} in {_regions(losers)}." if losers else ""
        return Caption("lost", f"Acknowledged, then lost: {', '.join(scene.lost)}", cause)
    cause = f"{values} reached {_regions(changed)}." if changed else ""
    return Caption("", _agreement({held.value for held in scene.after.values()}), cause)


def _regions(regions: set[str]) -> str:
    return (
        listed(name for name in NAMES if name in regions) if len(regions) <= 3 else f"{len(regions)} regions"
    )


def _agreement(values: set[str]) -> str:
    values = values - {"–", "?"}
    if not values:
        return "The replicas do not show their values"
    return f"The replicas agree on {values.pop()}" if len(values) == 1 else "The replicas disagree"
