"""Choose the few steps (handler calls) of a long simulation that explain its failure.

``judging/timed_report.py`` builds a failure report from an ``Excerpt``, which narrows a run down in stages:

    all         every step of the run             often thousands
    ranked      the steps that a report lists     at most 25, chosen by ``step_ranking``
    key_steps   those at the top of the report    about five, chosen by ``key_steps``
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from itertools import chain

from labkit.diagnosis.failure_site import FailureSite
from labkit.diagnosis.key_steps import key_steps
from labkit.diagnosis.run_step import RunStep, in_order, step_at_row
from labkit.diagnosis.step_ranking import EXCERPT_MAX, StepRanking
from labkit.diagnosis.subjects import Subjects
from labkit.diagnosis.suspicion import Suspicion
from labkit.nodes.history import Operation
from labkit.runs.scripted import ScriptedSimulation


class Excerpt:
    """The steps that a failure report shows, out of all `steps` of a run.

    `subjects` has the nodes, operations and values that the failure is about. If the failure is a *message
    storm*, an endless cycle of messages, `cycle` has the step numbers of its first round.
    """

    def __init__(
        self, run: ScriptedSimulation, steps: Sequence[RunStep], subjects: Subjects, cycle: Sequence[int] = ()
    ) -> None:
        self.all = steps
        self.subjects = subjects
        self.cycle = [steps[number - 1] for number in cycle]
        self.failure = FailureSite(run, steps, subjects)

        horizon = self.failure.last_possible_cause()
        suspicion = Suspicion(steps, self.servers, self.failure.suspects(), subjects, horizon)
        self.ranked = self._rank_steps(suspicion)
        """The chosen steps, most relevant first."""
        self.key_steps = self._choose_key_steps(suspicion)
        """The few of them that a report shows first."""
        self._include_key_steps()

    @property
    def steps(self) -> list[RunStep]:
        """The same steps as ``ranked``, in the order in which they ran."""
        return in_order(self.ranked)

    @property
    def headline_step(self) -> RunStep:
        """The one step that the report points to."""
        if self.cycle:
            return self.cycle[0]
        if self.invariant_violation:
            return self.invariant_violation
        fault_step = self.failure.faults.main_step_of_last_fault
        if fault_step and not fault_step.is_first_boot:  # a first boot shows nothing
            return fault_step
        return self.failure.last_symptom

    def add_key_steps(self, steps: Sequence[RunStep]) -> None:
        """Insert `steps` after the first key step."""
        self.key_steps = [*self.key_steps[:1], *steps, *self.key_steps[1:]]
        self._include_key_steps()

    def _rank_steps(self, suspicion: Suspicion) -> list[RunStep]:
        ranking = StepRanking(self.failure, suspicion, self.headline_step)
        if self.cycle:
            ranking.add_storm_steps(self.cycle)
        else:
            ranking.add_failure_steps()
        return ranking.ranked

    def _choose_key_steps(self, suspicion: Suspicion) -> list[RunStep]:
        if self.cycle:
            return self.cycle
        return key_steps(self._first_key_step(), suspicion, self.ranked) or [self.headline_step]

    def _first_key_step(self) -> RunStep | None:
        if self.has_stalled:
            return None  # no single step shows a lack of progress
        if self.headline_step.node in self.servers or self.invariant_violation:
            return self.headline_step
        # The focus is at a client. The server's step that sent the reply shows that reply, and more.
        return self.headline_step.cause or self.headline_step

    def _include_key_steps(self) -> None:
        """Put each key step into ``ranked``. If that gets too long, remove its least relevant other steps."""
        self.key_steps = list(dict.fromkeys(self.key_steps))  # without duplicates
        self.ranked += [step for step in self.key_steps if step not in self.ranked]
        others = [step for step in self.ranked if step not in self.key_steps]
        while len(self.ranked) > EXCERPT_MAX:
            self.ranked.remove(others.pop())

    # -- facts about the run, for the modules that write the report ------------------------------

    @property
    def servers(self) -> frozenset[str]:
        """The servers. If they did nothing but boot, the clients count as servers too."""
        return self.failure.servers

    @property
    def operations(self) -> list[Operation]:
        """The client operations that the failure is about."""
        return self.failure.operations

    @property
    def invariant_violation(self) -> RunStep | None:
        """The step that violated an invariant, if one did."""
        return self.failure.invariant_violation

    @property
    def is_safety_failure(self) -> bool:
        """Whether a safety property failed, as opposed to a lack of progress."""
        return self.failure.is_safety_failure

    @cached_property
    def has_stalled(self) -> bool:
        """Whether the run stopped making progress, other than in a message storm."""
        return not self.cycle and self.failure.has_stalled()

    @cached_property
    def tick_counters(self) -> frozenset[str]:
        """The numeric attributes that periodic timers update, such as ``elapsed``. Reports list them last."""
        return frozenset(chain.from_iterable(step.changed for step in self.all if step.is_tick))

    def step_at(self, row: int) -> RunStep:
        """Return the last step that began at or before index `row` of the trace."""
        return step_at_row(self.all, row)
