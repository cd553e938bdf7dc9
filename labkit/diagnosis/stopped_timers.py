"""Report the missing timers that may explain why a run stopped making progress.

A common bug is a periodic timer whose handler returns early, without setting the timer again.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import chain

from labkit.diagnosis.run_step import RunStep
from labkit.diagnosis.stall_context import StallContext
from labkit.runs.scripted import ScriptedSimulation
from labkit.state.text import VALUE_MAX, readable


def missing_timer_lines(run: ScriptedSimulation, stall: StallContext) -> Iterator[str]:
    """Name the timers that stopped at one server but run at another, then the suspects without any timer.

    A *suspect* is a server that holds unfinished work, or that the failure names.
    """
    timers_by_node = {node: run.timers(node) for node in stall.active_servers}
    running_somewhere = set(chain.from_iterable(timers_by_node.values()))
    for step in _last_timeouts(stall.steps):
        timer = step.visible_event.data
        is_stopped = step.node in timers_by_node and timer not in timers_by_node[step.node]
        if is_stopped and timer in running_somewhere and _stops_periodic_timer(step):
            name = readable(timer, VALUE_MAX)
            yield f"{step.node} did not set {name} again when it fired in step {step.number}"
    if idle := sorted(node for node in stall.suspects if not timers_by_node[node]):
        yield f"is set at {', '.join(idle)}"  # this continues the report's label, "no timer"


def _last_timeouts(steps: Sequence[RunStep]) -> list[RunStep]:
    """Return the last firing of each of the student's timers at each node."""
    timeouts = (step for step in steps if step.visible_event.kind == "timer" and not step.is_background)
    last_firings = {(step.node, step.visible_event.data): step for step in timeouts}
    return list(last_firings.values())


def _stops_periodic_timer(timeout: RunStep) -> bool:
    """Whether a timer that was set at boot, or by its own last firing, is not set again when it fires."""
    timer = timeout.visible_event.data
    setter = timeout.cause
    is_periodic = setter is not None and (
        setter.visible_event.kind == "start" or setter.visible_event.data == timer
    )
    return is_periodic and not timeout.sets_timer(timer)
