"""Decide which of a failed run's faults and operations the minimizer may omit.

An omission can make even a correct program fail: the assertion "a new leader is elected" fails if the old
leader's crash is omitted. The minimized run would then blame the learner for something that is not a bug.

A check is *reducible* if it declares that a correct program passes it with any subset of the faults.
A *group* is all faults (``FAULTS``), all client operations (``OPERATIONS``), or one kind, such as "loss".
"""

from enum import Enum, auto
from typing import NamedTuple

from labkit.nodes.facts import Violation
from labkit.runs.simulator.injections import FAULTS, MESSAGE_FAULTS, OPERATIONS, OmittedPeriod
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.runs.simulator.simulation import LATE_COPY


class FinishedRun(NamedTuple):
    """A finished run and its violation. Two runs with the same `signature` fail in the same way."""

    run: ScriptedSimulation
    violation: Violation | None
    signature: object
    omitted: tuple[OmittedPeriod, ...]

    @property
    def is_unsafe(self) -> bool:
        """Whether the run violates a safety property. Safety must hold regardless of any omissions."""
        return bool(self.run.violation or (self.violation and self.violation.safety))

    @property
    def has_passed(self) -> bool:
        """Whether the run reached all goals of its scenario without a violation."""
        return self.violation is None and all(is_reached for _, is_reached in self.run.goals)


class OmissionPolicy(Enum):
    """The condition under which parts of a group of faults or operations may be omitted."""

    ALWAYS = auto()
    NEVER = auto()
    IF_CONTROL_PASSES = auto()  # only if a *control run*, without the whole group, passes


def candidate_groups(failed: FinishedRun, reducible: bool) -> tuple[str, ...]:
    """Return the groups to consider, in order.

    In a *directed* run, a ``Driver`` injects each fault on purpose, and the assertions rely on it. Only the
    links' random faults and the late duplicates of messages are then dispensable.
    """
    if failed.run.is_directed and not failed.is_unsafe and not reducible:
        return (*MESSAGE_FAULTS, LATE_COPY)
    return (FAULTS, OPERATIONS)


def omission_policy(failed: FinishedRun, group: str, reducible: bool) -> OmissionPolicy:
    """Return the policy for one of the candidate groups."""
    if not failed.run.injected_of(group):
        return OmissionPolicy.NEVER
    if failed.is_unsafe or (reducible and group == FAULTS):
        return OmissionPolicy.ALWAYS
    if group == OPERATIONS:
        return OmissionPolicy.NEVER
    return OmissionPolicy.IF_CONTROL_PASSES
