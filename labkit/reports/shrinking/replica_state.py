"""Compare the servers' state at the end of a failed run, for its report. The result is a table like this:

Replicas at the end of the run
  node  term  role
  n1    3     leader
  n2    3     leader
  n3    2     follower

A lab can add tables for its own protocol, such as the owner of each shard. A *view* builds these tables from
a trace. It is attached to the *judge*, the function that checks a finished run, because every replay of the
run has that function.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.nodes.facts import Violation
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.system import System
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Judge
from labkit.support.state.conflicts import Moment, evidence_for
from labkit.support.state.declaration import Snapshot
from labkit.support.state.node_table import Table
from labkit.support.state.replica_rows import Replica
from labkit.support.state.replicas import ProtocolView, titled_comparison
from labkit.support.state.tables import Comparison


class FailingStep(NamedTuple):
    """The last step of a run, which caused its failure, and its node's state before it."""

    step: ScheduleStep
    state_before: Snapshot


def final_comparison(
    run: Runtime,
    judge: Judge | None,
    violation: Violation | None,
    final_states: Mapping[NodeId, Snapshot],
    state_history: Iterable[Moment],
    failing_step: FailingStep | None,
) -> Comparison | None:
    """Compare the servers' final states and storage, with the changes that `failing_step` made.

    `state_history` has the state after each step, and shows where the values in `violation` came from.
    `judge` may provide the lab's own tables, which come first.
    """
    title = "Replicas at the end of the run"
    before: dict[NodeId, Snapshot] = {}
    last_node = ""
    if failing_step:
        step, state_before = failing_step
        last_node = step.node
        before[last_node] = state_before
        step_text = step.text(is_timed=run.now_us is not None)
        title = f"Replicas after the last step: {step_text}"

    replicas = {}
    for node in run.system.node_ids:
        status = "up" if run.is_up(node) else "down"
        replicas[node] = Replica.of(
            final_states.get(node, Snapshot()), run.storage(node), status, before.get(node)
        )

    description = violation.what if violation else ""
    conflicting_values = violation.marks if violation else ()
    return titled_comparison(
        title,
        replicas,
        about=f"{description} {last_node}",  # the tables prefer the nodes and keys that this mentions
        own=lambda: protocol_tables(judge, run.system, run.trace.rows, description),
        evidence=evidence_for(conflicting_values, state_history),
    )


@dataclass(frozen=True)
class JudgeWithView:
    """A judge that also provides its lab's tables, which reports and the debugger show first."""

    judge: Judge
    view: ProtocolView

    def __call__(self, run: Runtime) -> Violation | None:
        return self.judge(run)


def protocol_tables(
    judge: Judge | None, system: System, rows: Iterable[tuple[Any, ...]], what: str
) -> Sequence[Table]:
    """Return the lab's own tables after these rows of a trace, for the failure described by `what`."""
    return judge.view(system, list(rows), what) if isinstance(judge, JudgeWithView) else []
