"""Find the steps (handler calls) that show how a run without progress spent its last quarter.

For example, n1 keeps retrying a Prepare, n2's election timer has stopped, and n1's heartbeat still fires.
``step_ranking`` offers these steps to the failure report.

``Suspicion`` supplies the servers' steps (``candidates``), the servers involved in the failure (``suspects``)
and each step's *form*: its kind of input (``trigger``), changes and effects, without their values.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from labkit.diagnosis.run_step import RunStep, interleaved
from labkit.diagnosis.suspicion import Suspicion
from labkit.diagnosis.suspicious_steps import Form


def final_loop(suspicion: Suspicion) -> Iterator[RunStep]:
    """Yield a retry, a timer that has stopped and a timer that still fires, in turn."""
    # The horizon is the last step that can have contributed to the failure.
    start_us = suspicion.horizon.time_us * 3 // 4
    final_steps = [
        step
        for step in suspicion.candidates
        if step.time_us >= start_us and suspicion.suspect_weight(step) > 0  # it involves a suspect
    ]
    timeouts = [
        step for step in final_steps if step.visible_event.kind == "timer" and step.node in suspicion.suspects
    ]
    return interleaved(
        [
            _retries(suspicion, final_steps),
            _stopped_timers(suspicion, start_us),
            _latest_by_frequency(timeouts),
        ]
    )


def _retries(suspicion: Suspicion, final_steps: Sequence[RunStep]) -> list[RunStep]:
    """Return a step of each form that repeats in `final_steps`.

    A form that first appeared late comes first, because one that began early is probably routine.
    """
    counts = Counter(suspicion.forms[step] for step in final_steps)
    first_seen: dict[Form, int] = {}
    for step in suspicion.candidates:
        first_seen.setdefault(suspicion.forms[step], step.number)
    # For each form, keep the latest of the steps that are closest to a suspect.
    examples = {suspicion.forms[step]: step for step in sorted(final_steps, key=suspicion.suspect_weight)}
    newest_first = sorted(examples, key=lambda form: -first_seen[form])
    return [examples[form] for form in newest_first if counts[form] > 1]


def _stopped_timers(suspicion: Suspicion, before_us: int) -> list[RunStep]:
    """Return the steps in which a timer fired for the last time at its node, and had no effects."""
    last_firings = {
        _node_and_trigger(step): step for step in suspicion.candidates if step.visible_event.kind == "timer"
    }
    idle = [step for step in last_firings.values() if not step.effects and step.time_us < before_us]
    closest_by_timer = {
        suspicion.forms[step].trigger: step for step in sorted(idle, key=suspicion.suspect_weight)
    }
    return list(closest_by_timer.values())


def _latest_by_frequency(steps: Sequence[RunStep]) -> list[RunStep]:
    """Return the last step for each node and trigger, most frequent first."""
    latest = {_node_and_trigger(step): step for step in steps}
    return [latest[source] for source, _ in Counter(map(_node_and_trigger, steps)).most_common()]


def _node_and_trigger(step: RunStep) -> tuple[str, str]:
    return step.node, step.trigger
