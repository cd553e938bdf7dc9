"""Let given code edit a running handler's effects.

One use is to add a *report* on a node's progress to the run's trace, where checks read it::

    position = effect_count(node)
    result = apply(entry)  # the learner's code, which may send a reply
    trace_report(node, "applied", index, Applied(entry, result), position=position)  # precedes the reply

Another is to run one node inside another::

    copy_clock(node, embedded)
    embedded.on_message(source, message)
    add_effects(node, take_effects(embedded))
"""

from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import Any

from labkit.nodes.capture.scorecard import elapsed_ms as elapsed_ms
from labkit.nodes.capture.scorecard import time_ms as time_ms
from labkit.nodes.events import Effect
from labkit.support.interpreter import running

report_observer: ContextVar[Callable[[object], None] | None] = ContextVar("report_observer", default=None)
"""A callback for each report. While a failed run is repeated, it records the state after each log entry."""


def effect_count(node: Any) -> int:
    """Return how many effects, such as sends and saves, the node's running handler has produced."""
    return len(node._effects)


def take_effects(node: Any, position: int = 0) -> list[Effect]:
    """Remove and return the running handler's effects, from `position` (a result of `effect_count`) on."""
    taken = list(node._effects[position:])
    del node._effects[position:]
    return taken


def add_effects(node: Any, effects: Iterable[Effect]) -> None:
    """Append effects, such as those from `take_effects`, to those of the node's running handler."""
    node._effects.extend(effects)


def copy_clock(node: Any, embedded: Any) -> None:
    """Set the clock of a node that is `embedded` in another `node`, before calling one of its handlers."""
    embedded._now_us = node._now_us


def trace_report(node: Any, kind: str, index: int, report: object, *, position: int | None = None) -> None:
    """Add a report about log index `index` to the trace, as an event of kind "fact".

    The fact's key includes the node's incarnation, because a restarted node reports the same indexes again.
    If `position` is given, it must be an earlier result of `effect_count`. The report is then inserted before
    all effects produced since that call.
    """
    fact = ("fact", (kind, node.id, _incarnation(node), index), report)
    node._effects.insert(effect_count(node) if position is None else position, fact)
    if (observe := report_observer.get()) and not running.is_shadow:
        observe(report)


def _incarnation(node: Any) -> int:
    """Return how often the node has started. Only its random seed, "RUN/NODE/INCARNATION", records that."""
    return int(node.random.seed_text.rpartition("/")[2])
