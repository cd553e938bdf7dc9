"""Compare the servers' state at the end of a failed run, for its report.

A *judge* is a check on a finished run. It may carry a *view*, which builds tables for its lab's protocol.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes.counterexample import ScheduleStep
from labkit.nodes.facts import Violation
from labkit.nodes.message import NodeId
from labkit.nodes.system import System
from labkit.runs.explorer import Judge
from labkit.runs.runtime import Runtime
from labkit.state.conflicts import Moment, evidence_for
from labkit.state.declaration import Snapshot
from labkit.state.replicas import ProtocolView, Replica, comparison
from labkit.state.tables import Comparison, Table


@dataclass(frozen=True)
class JudgeWithView:
    """A judge that also provides its lab's tables, which reports and the debugger show first."""

    judge: Judge
    view: ProtocolView

    def __call__(self, run: Runtime) -> Violation | None:
        return self.judge(run)


def final_comparison(
    run: Runtime,
    judge: Judge | None,
    violation: Violation | None,
    final: Mapping[NodeId, Snapshot],
    moments: Iterable[Moment],
    last: tuple[ScheduleStep, Snapshot] | None,
) -> Comparison | None:
    """Compare the servers' `final` states and their storage. `moments` holds the state after each step.

    If the last step caused the failure, `last` is that step and its node's state before it.
    """
    title = "Replicas at the end of the run"
    before: dict[NodeId, Snapshot] = {}
    last_node = ""
    if last:
        step, state_before = last
        last_node = step.node
        before[last_node] = state_before
        step_text = step.text(is_timed=run.now_us is not None)
        title = f"Replicas after the last step: {step_text}"

    replicas = {}
    for node in run.system.node_ids:
        status = "up" if run.is_up(node) else "down"
        replicas[node] = Replica.of(final.get(node, Snapshot()), run.storage(node), status, before.get(node))

    description = violation.what if violation else ""
    marks = violation.marks if violation else ()
    return comparison(
        title,
        replicas,
        about=f"{description} {last_node}",  # the tables prefer the nodes and keys that this mentions
        own=lambda: protocol_tables(judge, run.system, run.trace.rows, description),
        evidence=evidence_for(marks, moments),
    )


def protocol_tables(
    judge: Judge | None, system: System, rows: Iterable[tuple[Any, ...]], what: str
) -> Sequence[Table]:
    """Return the lab's own tables after these rows of a trace, for the failure described by `what`."""
    return judge.view(system, list(rows), what) if isinstance(judge, JudgeWithView) else []
