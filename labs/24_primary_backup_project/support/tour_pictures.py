"""Choose the messages that the tour's steps draw. Those between servers are found by their links alone."""

from __future__ import annotations

from typing import Any

from given import VIEW_SERVICE

from labkit import NodeId, Operation
from labkit.testing import Event, Run, one_per_link

LABELS = {
    "Request": lambda request: f"{request.command.f} {request.command.value or request.command.key}",
    "Reply": lambda reply: (
        f"ok, length {reply.result}" if isinstance(reply.result, int) else repr(reply.result)
    ),
    "ViewReply": "view {0.view.number}\nprimary {0.view.primary.id}",
    "Ping": "ping",
}


def card(id: NodeId, state: Any) -> dict[str, str]:
    """Return the texts on the card of the view service or a server."""
    view = {"view_number": f"view {state['view_number']}"}
    if id == VIEW_SERVICE:
        return {"view_primary": f"primary: {state['view_primary'].partition('#')[0]}"} | view
    return {"role": state["role"]} | view if state["is_up"] else {}


def request(operation: Operation) -> tuple[str, str]:
    """Return the texts on a client's cards."""
    if operation.f == "append":
        return f"append {operation.value}", "done"
    return f"{operation.f} {operation.key}", f"got {operation.result!r}"


def delivered(run: Run, source: NodeId, destination: NodeId) -> list[tuple[Event, Event]]:
    """Return the send and the delivery of each message that crossed a link in this step."""
    sends = {send.id: send for send in run.sent() if (send.node, send.peer) == (source, destination)}
    return [(sends[one.id], one) for one in run.events("deliver") if one.peer == source and one.id in sends]


def draw_last(run: Run, source: NodeId, effect: Event | None) -> tuple[Event | None, Event | None]:
    """Draw the last message from `source` that arrived before `effect`. Return its send and delivery."""
    if effect:
        for send, delivery in reversed(delivered(run, source, effect.node)):
            if run.ms_until(delivery) <= run.ms_until(effect):
                run.draw([send])
                return send, delivery
    return None, None


def repliers(run: Run) -> list[NodeId]:
    """Return the servers that replied to a client in this step. In some designs, the backup does."""
    return sorted({send.node for send in run.sent("Reply")})


def draw_reply(run: Run, reply: Event, primary: NodeId, backup: NodeId = "") -> Event | None:
    """Draw a reply, its request, and the last exchange with the `backup`. Return the arrival there."""
    run.draw([reply], labels=LABELS)
    at_backup = draw_last(run, backup, reply)[0] if reply.node == primary else reply
    forward, arrival = draw_last(run, primary, at_backup)
    draw_last(run, reply.peer or "", reply if reply.node == primary else forward)
    return arrival


def draw_operation(run: Run, operation: Operation, primary: NodeId, note: str) -> None:
    """Draw the reply that completed an operation, with a `note`, and its request."""
    for server in repliers(run):
        for reply, delivery in delivered(run, server, operation.client):
            is_during = (operation.invoked_us or 0) <= (delivery.time_us or 0) <= (operation.returned_us or 0)
            if is_during and reply.data.result == operation.result:
                draw_reply(run, reply, primary)
                run.note(reply, note)


def draw_view(run: Run, view: Any, member: NodeId, note: str = "") -> None:
    """Draw the first message that told `member` of this view's primary."""
    for send, delivery in delivered(run, VIEW_SERVICE, member):
        if send.data.view.primary == view.primary:
            run.draw([send], labels=LABELS)
            if note:
                run.note(delivery, note)
            return


def draw_stranded_get(run: Run, old: NodeId, new: NodeId) -> None:
    """Draw c1's first and last get at the deposed primary, and that server's exchange with its successor."""
    run.draw(lanes=("c1", old, new, *repliers(run), "c2", VIEW_SERVICE))
    if gets := delivered(run, "c1", old):
        (first, arrival), (last, last_arrival) = gets[0], gets[-1]
        later = [send for send in run.sent() if run.ms_until(send) >= run.ms_until(arrival)]
        replies = [send for send in later if (send.node, send.peer) == (old, "c1")]
        run.draw(
            [first, last, *replies, *one_per_link(one for one in later if {one.node, one.peer} == {old, new})]
        )
        if not replies:
            run.note(last_arrival, f"attempt {len(gets)}:\nno reply to c1")
        if not any((send.node, send.peer) == (new, old) for send in later):
            for forwarded in [delivery for send, delivery in delivered(run, old, new) if send in later][:1]:
                run.note(forwarded, f"sends nothing\nback to {old}")
