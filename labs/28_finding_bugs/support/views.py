"""Views of one run: the state after each step of its schedule, and its messages."""

from __future__ import annotations

from itertools import pairwise
from typing import Any

from given import SERVERS, Commit, Request, Server, StartView, StartViewChange, primary_of
from given_observations import Op, ServerState
from given_schedules import Schedule, type_name, validate_schedule
from given_simulation import ScheduledRun

from labkit import spacetime
from labkit.testing import Event
from support.tables import Cell, Table

LEGEND = "✓ marks an entry that this server believes to be committed. A shaded cell changed in that step."


def timeline(server: type[Server], schedule: Schedule) -> Table:
    """Run `schedule`, and show the servers' state and the clients' progress after each step."""
    validate_schedule(schedule)
    run = ScheduledRun(server)
    run.take(("wait", 0))
    rows = []
    for step in schedule:
        before = run.states[-1]
        position = len(run.trace)
        label = " ".join(str(type_name(part)) for part in step)
        if step[0] == "release":
            label += f"\nmessages kept: {sum(len(rule.messages) for rule in run.injector.rules)}"
        run.take(step)
        servers = [
            Cell(_server_text(new), "hint" if new == old else "warning")
            for old, new in zip(before, run.states[-1], strict=True)
        ]
        recent = [run.trace[index] for index in range(position, len(run.trace))]
        events = [event for event in recent if event.kind in ("invoke", "ok", "info")]
        lines = [_client_text(event, run.ops[event.id]) for event in events]
        if step[0] in ("append", "read") and not events:
            lines = [f"queued: {step[1]} is busy"]
        rows.append([Cell(label), Cell(f"{run.now_ms:g}"), *servers, Cell("\n".join(lines))])

    notes = [f"The run ended while {client} was waiting." for client in run.waiting_clients()]
    notes += [f"Note: {loss}." for loss in dict.fromkeys(run.lost_releases)]
    return Table(
        f"{server.__name__}, step by step", ["step", "ms", *SERVERS, "clients"], rows, [LEGEND, *notes]
    )


def _server_text(server: ServerState) -> str:
    if not server.is_up:
        return f"crashed\ndisk: [{' '.join(server.saved_log)}]"
    if server.normal_view < server.view:
        role = f"changing from view {server.normal_view} to {server.view}"
    else:
        role = f"{'primary' if primary_of(server.view) == server.id else 'backup'}, view {server.view}"
    entries = [f"{entry}✓" if index < server.commit else entry for index, entry in enumerate(server.log)]
    disk = "" if server.saved_log == server.log else f"\ndisk: [{' '.join(server.saved_log)}]"
    return f"{role}\n[{' '.join(entries)}]{disk}"


def _client_text(event: Event, op: Op) -> str:
    call = f"append {op.value}" if op.value else "read"
    if event.kind == "invoke":
        return f"{op.client}: {call} begins"
    if event.kind == "info":
        return f"{op.client}: {call} times out"
    result = "ok" if op.result is None else f"[{' '.join(op.result)}]"
    return f"{op.client}: {call} → {result}"


def diagram(run: ScheduledRun, title: str | None = None) -> Any:
    """Draw a run without heartbeats, requests that had no effect, and lost messages of view changes."""
    effective = {
        event.id
        for event, following in pairwise(run.trace)
        if event.kind == "deliver" and following.kind in ("save", "send")
    }
    delivered = {event.id for event in run.trace.of_kind("deliver")}

    def is_shown(send: Event) -> bool:
        if isinstance(send.data, Request):
            return send.id in effective
        if isinstance(send.data, StartViewChange | StartView):
            return send.id in delivered
        return not isinstance(send.data, Commit)

    clients = sorted({op.client for op in run.ops})
    nodes = [*clients[:1], *SERVERS, *clients[1:]]
    return spacetime(run, title=title, show=is_shown, nodes=nodes, notes=_note)


def _note(event: Event) -> str | None:
    """Mark where a server enters a view, and where the new primary starts it."""
    if event.kind in ("invoke", "ok"):
        return ""  # the arrows' labels say the same
    if event.kind == "save" and "view" in event.data:
        return f"enters view {event.data['view']}"
    if event.kind == "save" and "normal_view" in event.data:
        return "chooses a log" if primary_of(event.data["normal_view"]) == event.node else None
    return None
