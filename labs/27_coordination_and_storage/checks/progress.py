"""Lab 27, shared by the timed checks: a time limit applies only while the trace shows no fault."""

from __future__ import annotations

from collections.abc import Callable, Collection

from labkit import NodeId, Requirement, Simulation
from labkit.testing import NotExercised, Uptime

POLL_MS = 20
COMPLETES = Requirement("every operation completes once the faults have ended")


def is_fault_free(run: Simulation, start: int, nodes: Collection[NodeId]) -> bool:
    """Whether `nodes` were running, and had healthy links to each other, from row `start` of the trace on."""
    uptime, members = Uptime(run, start, run.network.default_link.delay_ms[1]), set(nodes)
    return members.isdisjoint(uptime.stopped) and not any(map(members.issuperset, uptime.faulty))


def cannot_judge() -> NotExercised:
    return NotExercised(
        "the scenario could not end its faults, so it cannot judge progress. "
        "This is a fault in the check; please tell your instructor"
    )


def within_limit(
    run: Simulation, condition: Callable[[], object], limit_ms: float, *, absent: Collection[NodeId] = ()
) -> bool:
    """Run until `condition()` is true. Return False only if `limit_ms` have passed without a fault.

    If the trace shows a fault, end all faults and allow the full time again. The nodes in `absent` may be
    paused or down, and stay so.
    """
    nodes = [id for id, _ in run.system.members if id not in absent]
    for _ in range(2):
        start, deadline_ms = len(run.trace), run.now_ms + limit_ms
        while run.violation is None and run.now_ms < deadline_ms and not condition():
            run.run(run.now_ms + POLL_MS)
        if condition():
            return True
        if run.violation is not None or is_fault_free(run, start, nodes):
            return False  # after a violation, the report shows that instead
        run.set_link(loss=0, duplication=0, tail=0)
        run.heal()
        for id in nodes:
            run.resume(id)
            run.restart(id)
    raise cannot_judge()
