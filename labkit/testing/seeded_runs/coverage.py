"""Decide whether a learner's own test that found no violation was able to find one."""

from collections.abc import Iterator
from contextlib import closing, contextmanager

from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.system import System
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.verdicts.trials import Trial, trial

LISTED_MAX = 3
"""The number of operations that a caveat names."""
NO_INVARIANT = (
    "no invariant was checked, apart from any assertions in the handlers: "
    "pass invariant= or judge=, or define facts()"
)
NONE_COMPLETED = (
    "no operation ever completed: see whether the client calls self.complete, "
    "and whether the faults let any operation succeed"
)
NO_HISTORY = "the judge had no history to check: pass client= and workload="


@contextmanager
def requiring_coverage(
    program: Program,
    system: System,
    *,
    has_judge: bool,
    has_condition: bool = False,
    has_scenario: bool = False,
    has_faults: bool = False,
) -> Iterator[None]:
    """Make the test inconclusive if the runs within the block had nothing to check.

    A scenario may make assertions of its own. It may also inject faults that keep operations from ending.
    """
    __tracebackhide__ = True  # hide this frame from pytest's tracebacks
    current = trial()
    current.completed = 0
    current.completed_calls = set()
    current.has_facts = False
    current.needs_operations = False
    with current.watcher.watching():
        yield
    if current.caveats or current.replaying:
        return

    planned = sum(len(calls) for _, calls in system.workload)
    judges_history = has_judge or current.needs_operations
    only_asserts = has_scenario and not judges_history and not has_condition
    has_invariant = has_judge or has_condition or has_scenario or current.has_facts
    if not has_invariant:
        current.caveats.append(NO_INVARIANT)
    elif not current.completed and planned and not only_asserts:
        current.caveats.append(NONE_COMPLETED)
    elif not current.completed and current.needs_operations:
        current.caveats.append(NONE_COMPLETED if has_scenario and system.clients else NO_HISTORY)
    elif only_asserts:
        if not current.has_facts:
            current.evidence.append("no judge or facts: only exceptions and assertions were checked")
    else:
        if current.completed < planned:
            current.evidence.append(f"at most {current.completed} of {planned} operations completed in a run")
        if judges_history:
            _require_every_operation(current, program, system, may_have_faults=has_scenario or has_faults)


def _require_every_operation(
    current: Trial, program: Program, system: System, *, may_have_faults: bool
) -> None:
    """Name the operations that completed in no run. If faults may be the cause, first try a run without."""
    if may_have_faults and _never_ended(current, system):
        with closing(Simulation(program, system)) as without_faults:
            current.note_coverage(without_faults.run_workload())
    if operations := _never_ended(current, system):
        others = len(operations) - LISTED_MAX
        listed = ", ".join(operations[:LISTED_MAX]) + (f", and {others:,} more" if others > 0 else "")
        current.caveats.append(f"never completed in any run, so the judge could not test them: {listed}")


def _never_ended(current: Trial, system: System) -> list[str]:
    return [
        f"{ScheduleStep('invoke', client, data=call)} (operation {index + 1} of its workload)"
        for client, calls in system.workload
        for index, call in enumerate(calls)
        if (client, index) not in current.completed_calls
    ]
