"""``Setup``: everything that the debugger needs to execute a recorded run again, or to continue it."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from typing import NamedTuple

from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId
from labkit.nodes.system import Call, System
from labkit.nodes.text.network_change import LinkEnds
from labkit.runs.derived_facts import Derive
from labkit.runs.runtime import Condition
from labkit.runs.schedules.experiment import Judge


class ScheduledCall(NamedTuple):
    """A client's operation, and the earliest time at which it is invoked."""

    call: Call
    earliest_us: int


@dataclass(frozen=True)
class Setup:
    """The program, nodes and invariants of a run, and its workload and latencies."""

    program: Program
    system: System
    seed: object = 0
    derive: tuple[Derive, ...] = ()
    """The functions that derive facts for the invariants."""
    judge: Judge | None = None
    """The check's test of the final state."""
    invariant: Condition | None = None
    """An own test's condition on every state."""
    at_rest: Condition | None = None
    """An own test's condition on the states in which nothing more can happen."""
    code: Callable[[], AbstractContextManager[None]] = nullcontext
    """Returns a context in which the program has the definitions that made the run."""
    is_timed: bool = True
    """False if the run is only an order of events, and its nodes have no clock."""
    calls: Mapping[NodeId, tuple[ScheduledCall, ...]] = field(default_factory=dict)
    """Each client's operations."""
    delays_us: Mapping[LinkEnds, int] = field(default_factory=dict)
    """The latency of each link, by (source, destination)."""
    unchecked_warning: str = ""
    """A warning that some of the check's assertions cannot be evaluated once the schedule or code changes."""
    is_hidden: bool = False
    """Whether that warning applies to the recorded run too, as for one of the grader's hidden checks."""
