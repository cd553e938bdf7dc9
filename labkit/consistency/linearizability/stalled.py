"""Find an operation that never ends in a run without faults.

A server that never answers a read gives a history that is consistent, but proves nothing. After a fault, an
operation may stay unfinished in a correct protocol. So may one that was in flight when the run was cut off.
"""

from typing import Any

from labkit.nodes.history import History, Operation
from labkit.nodes.trace import ENDS, FAULTS, Trace

WAIT_MIN_MS = 1_000
SLOWDOWN_MIN = 2
"""While a run is busy, an operation is stalled after WAIT_MIN_MS, and this many times the longest latency."""


def stalled_operation(run: Any, history: History) -> Operation | None:
    """Return the oldest operation of a timed `run` that has stalled without a fault, or None."""
    unanswered = [op for op in history if op.invoked_us is not None and op.outcome == "info"]
    if not unanswered or not isinstance(trace := getattr(run, "trace", None), Trace):
        return None
    now_us = getattr(run, "now_us", None)
    if now_us is None or _has_faults(run, trace, now_us):
        return None
    return _given_up(unanswered, history) or _overdue(unanswered, history, run, trace, now_us)


def _has_faults(run: Any, trace: Trace, now_us: int) -> bool:
    has_counted_any = any(getattr(run, "faults", {}).values())
    return has_counted_any or any((event.time_us or 0) <= now_us for event in trace.of_kind("drop", *FAULTS))


def _given_up(unanswered: list[Operation], history: History) -> Operation | None:
    """A timeout alone may mean overload, so it counts only if no operation of that kind has had an answer."""
    answered = {op.f for op in history if op.outcome != "info"}
    return next((op for op in unanswered if op.returned_us is not None and op.f not in answered), None)


def _overdue(
    unanswered: list[Operation], history: History, run: Any, trace: Trace, now_us: int
) -> Operation | None:
    """Return the oldest operation in flight, if it has waited too long or can no longer get an answer."""
    ended = {event.id for event in trace.of_kind(*ENDS)}  # a cluster's trace may be ahead of its history
    oldest = next((op for op in unanswered if op.returned_us is None and op.id not in ended), None)
    if oldest is None:
        return None
    waited_us = now_us - (oldest.invoked_us or 0)
    longest_us = max(op.returned_us - (op.invoked_us or 0) if op.returned_us else 0 for op in history)
    limit_us = max(WAIT_MIN_MS * 1000 * getattr(run, "time_scale", 1), SLOWDOWN_MIN * longest_us)
    is_stalled = waited_us >= limit_us or (waited_us > longest_us and _is_at_rest(trace, run.system))
    return oldest if is_stalled else None


def _is_at_rest(trace: Trace, system: Any) -> bool:
    """Whether no message is in flight, no timer is pending, and no client can begin an operation."""
    messages, timers, busy = set(), set(), set()
    unstarted = {client: len(system.calls(client)) for client in system.client_ids}
    for event in trace:
        match event.kind:
            case "send":
                messages.add(event.id)
            case "deliver":
                messages.discard(event.id)
            case "set_timer":
                timers.add((event.node, event.data[0]))
            case "timer" | "cancel_timer":
                timers.discard((event.node, event.data))
            case "invoke":
                busy.add(event.node)
                unstarted[event.node] -= 1
            case "ok" | "fail" | "info":
                busy.discard(event.node)
    return not messages and not timers and all(left <= 0 or id in busy for id, left in unstarted.items())
