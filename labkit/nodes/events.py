"""The types of what happens in a run: a handler's effects, and the rows of a trace.

Both are plain tuples at run time, because a simulation creates millions of them.
``trace.py`` lists the fields of each kind of row.
"""

from typing import Any, Literal

from labkit.nodes.message import NodeId

HandlerKind = Literal["start", "deliver", "timer", "invoke"]
"""The kinds of event that run a handler."""
EndKind = Literal["ok", "fail", "info"]
"""The kinds of event that end a client's operation. As in Jepsen, "info" means an unknown outcome."""
EffectKind = Literal["send", "save", "sync", "set_timer", "cancel_timer", EndKind, "fact", "print", "error"]
FaultKind = Literal["crash", "pause", "resume", "net"]
LogKind = Literal["submit", "apply"]
"""A node submits or applies an entry of a replicated log. Reports derive these; no trace has them."""
Kind = Literal[HandlerKind, EffectKind, "drop", FaultKind, "note", LogKind]

Row = tuple[int | Any, Kind, NodeId, Any, Any, int]
"""An event as (time_us, kind, node, peer, data, id). ``trace.Event`` gives these fields names.

The time is None in a run without a clock. It is typed ``int | Any``, so that other code need not test it.
"""

Send = tuple[Literal["send"], NodeId, Any]
"""The effect that sends a message: its destination, and the message."""

Effect = (
    Send
    | tuple[Literal["save"], dict[str, Any]]
    | tuple[Literal["sync"]]
    | tuple[Literal["set_timer"], Any, int, int]  # its name, and the least and most microseconds
    | tuple[Literal["cancel_timer"], Any]
    | tuple[Literal["ok"], int, Any]  # the operation's id and its result
    | tuple[Literal["fail"], int]
    | tuple[Literal["info"], int]
    | tuple[Literal["fact"], Any, Any]  # a key and its value
    | tuple[Literal["print"], str]
    | tuple[Literal["error"], str]  # the handler raised; always the last effect
    | tuple[Literal["unwritten"], str]  # likewise, for NotImplementedError
    | tuple[Literal["fault"], str]  # from a Byzantine wrapper, never from a student's node
)
"""An action that a handler requests from the runtime."""


def row_of(effect: Effect, node: NodeId, time_us: int | None = None, message_id: int = 0) -> Row:
    """Return the row with which a trace records an effect of `node`.

    Only a send has a peer. The id is that of a message or of a client's operation, and otherwise 0.
    """
    # `effect[0]` is the kind. mypy narrows the tuple's type only if it is compared in this form.
    if effect[0] == "send":
        _, destination, message = effect
        return time_us, "send", node, destination, message, message_id
    if effect[0] == "ok":
        _, operation_id, result = effect
        return time_us, "ok", node, None, result, operation_id
    if effect[0] == "fail" or effect[0] == "info":
        operation_id = effect[1]
        return time_us, effect[0], node, None, None, operation_id
    if effect[0] == "set_timer" or effect[0] == "fact":
        return time_us, effect[0], node, None, tuple(effect[1:]), 0
    if effect[0] == "sync":
        return time_us, "sync", node, None, None, 0
    if effect[0] == "unwritten":
        return time_us, "error", node, None, effect[1], 0
    if effect[0] == "fault":
        return time_us, "note", node, None, effect[1], 0
    return time_us, effect[0], node, None, effect[1], 0
