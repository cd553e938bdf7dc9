"""Turn the recorded handler calls of a run into steps, which link each message's sender to its receiver.

An oral check's sheet explains a failure with these steps. Recording a node's state is costly, so only some
steps have it.
"""

from collections.abc import Sequence
from dataclasses import replace

from grading.oral.changes.observation import Observation
from labkit.nodes.message import NodeId
from labkit.nodes.trace import events_of
from labkit.reports.recording.linking import steps_of
from labkit.reports.recording.run_step import RunStep


def observed_steps(run: Observation) -> list[RunStep]:
    """Return a step for each of the run's calls."""
    if run.simulation is None:
        return _steps_without_trace(run.calls)
    return steps_of(run.simulation.trace, run.calls)


def _steps_without_trace(calls: Sequence[RunStep]) -> list[RunStep]:
    """Build the steps of a test of one node, which has no trace."""
    steps = []
    latest: dict[NodeId, RunStep] = {}
    for index, call in enumerate(calls):
        effects = events_of(call.counted_effects, call.node)
        latest[call.node] = replace(call, row=index, effects=effects, previous=latest.get(call.node))
        steps.append(latest[call.node])
    return steps
