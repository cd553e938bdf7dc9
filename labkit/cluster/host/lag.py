"""Measure how late a node's event loop runs, because machine load can make a correct program time out.

``watch_lag`` logs the delays in the node's process, and ``lag_ms`` finds the longest in the cluster's trace.
"""

import asyncio
from collections.abc import Callable, Iterable
from functools import partial

from labkit.cluster.host.log_writer import EventLogger
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Event

LAG_CHECK_INTERVAL_S = 0.1
LAG_THRESHOLD_S = 0.05


def watch_lag(
    node_id: NodeId,
    events: EventLogger,
    flush: Callable[[], None],
    call_later: Callable[[float, Callable[[], None]], None],
    due: float,
) -> None:
    """Log a note if this call comes long after the loop time `due`. Then `flush` the log, and repeat."""
    loop = asyncio.get_running_loop()
    late_s = loop.time() - due
    if late_s > LAG_THRESHOLD_S:
        text = f"{node_id} was {late_s * 1000:.0f} ms late: paused or overloaded"
        events.add("note", text, event_id=round(late_s * 1e6))
    flush()
    next_due = loop.time() + LAG_CHECK_INTERVAL_S
    call_later(LAG_CHECK_INTERVAL_S, partial(watch_lag, node_id, events, flush, call_later, next_due))


def lag_ms(trace: Iterable[Event]) -> float:
    """Return the longest scheduling delay that a node logged, ignoring delays caused by a pause.

    A node logs a delay as a "note" event, whose ``id`` is the delay in microseconds.
    """
    worst_us = 0
    recently_paused: set[NodeId] = set()
    for event in trace:
        if event.kind in ("pause", "resume"):
            recently_paused.add(event.node)
        elif event.kind == "note" and event.node in recently_paused:
            recently_paused.discard(event.node)  # the first delay after a pause is that pause itself
        elif event.kind == "note":
            worst_us = max(worst_us, event.id)
    return worst_us / 1000
