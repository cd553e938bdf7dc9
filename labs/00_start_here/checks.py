"""Lab 00, public checks: one check of the given protocol, which is meant to fail."""

from __future__ import annotations

from labkit import System, Violation, checks, walks
from labkit.testing import Mark


def one_captain(run):
    """The invariant: at most one running node considers itself the leader."""
    captains = [id for id in run.system.node_ids if run.observe(id).get("role") == "captain"]
    if len(captains) <= 1:
        return None
    marks = tuple(Mark(id, "role") for id in captains)
    return Violation("at most one leader", f"{' and '.join(captains)} both claim to be the leader", about=marks)


@checks(
    "0.C",
    "at most one leader",
    look_at="the timeout: it cannot tell whether n1 has crashed or its heartbeat is only late",
)
def never_two_captains(program):
    walks(program, System.of(5, "Crew"), count=50, judge=one_captain)
