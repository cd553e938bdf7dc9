"""Compare the servers' state at the end of a failed run, for its report."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes.counterexample import Step
from labkit.nodes.facts import Violation
from labkit.nodes.message import NodeId
from labkit.nodes.replica_tables import Comparison, Table
from labkit.nodes.replicas import ProtocolView, Replica, comparison
from labkit.nodes.state_layout import StateLayout
from labkit.nodes.system import System
from labkit.runs.explorer import Judge
from labkit.runs.runtime import Runtime

State = Mapping[str, Any]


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
    final: Mapping[NodeId, tuple[State, StateLayout]],
    what: str,
    last: tuple[Step, State] | None,
) -> Comparison | None:
    """Compare the servers' `final` attributes and their storage, for the failure described by `what`.

    If the last step caused the failure, `last` is that step and its node's attributes before it.
    """
    before, replicas = {last[0].node: last[1]} if last else {}, {}
    for id in run.system.node_ids:
        attributes, layout = final.get(id, ({}, StateLayout()))
        now, earlier = layout.displayed(attributes), layout.displayed(before.get(id, {}))
        replicas[id] = Replica(now, run.storage(id), "up" if run.is_up(id) else "down", earlier)
    title = (
        f"Replicas after the last step: {last[0].text(is_timed=run.now_us is not None)}"
        if last
        else "Replicas at the end of the run"
    )
    about = f"{what} {' '.join(before)}"
    return comparison(
        title, replicas, about, lambda: protocol_tables(judge, run.system, run.trace.rows, what)
    )


def protocol_tables(
    judge: Judge | None, system: System, rows: Iterable[tuple[Any, ...]], what: str
) -> Sequence[Table]:
    """Return the lab's own tables after these rows of a trace, for the failure described by `what`."""
    return judge.view(system, list(rows), what) if isinstance(judge, JudgeWithView) else []
