"""Execute one run of a ``Sweep``, which repeats a scenario with a fault at a different moment each time.

The scenario is a list of *phases*, such as [elect, replicate, fail_over], and a ``Case`` describes the fault.
This runs the first two phases, and then restarts n2:

    case = Case(SweepRun.restart, target="n2", phase=1, ending=require_progress)
    SweepRun(driver, case, kind=0).disturb(phases)

The sweep then calls the case's ending, which tests whether the system has survived.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from labkit.judging.driver import INSTANT_MS, Driver
from labkit.judging.sweep_moments import MomentFinder, MomentReached, kind_of
from labkit.nodes.message import NodeId
from labkit.nodes.trace import DATA, ID, KIND, NODE, PEER
from labkit.runs.interception import Rule

Phase = Callable[[Any], object]
"""A function of the driver that takes a run one stage further."""
Ending = Callable[[Any, str], object]
"""A function of the driver and the fault's target. It ends the phases' faults, and requires progress."""


@dataclass(frozen=True)
class Case:
    """The faults of a run: `fault` strikes `target` at the end of phase `phase`, and `ending` follows."""

    fault: Callable[[SweepRun], None]
    target: str
    phase: int
    ending: Ending
    each: str = ""
    """If set, the case has several *variants*, numbered from 0, and each gets a run. There is one for each:

    - "step": distinct handler call of the target in the phase. The fault strikes right after that call.
    - "crash point": such call, and also each point inside it at which a crash would lose a save.
    - "class": class of message that was sent to the target. The fault duplicates only that class.
    - "message": group of similar messages that were sent to the target. The fault duplicates its last one.
    """
    only: int | None = None
    """The number of the only variant to run, or None to run all."""
    lost: tuple[tuple[str, str], ...] = ()
    """The links, as (source, destination), that drop all messages during the phases in ``lost_in``."""
    lost_in: range = range(0)
    first: Case | None = None
    """Another case, whose fault strikes after an earlier phase of the same run."""


class _SimilarSends(NamedTuple):
    """What the messages have in common that a sweep treats as interchangeable."""

    class_name: str
    phase_start: int
    source: NodeId
    destination: NodeId
    shape: Hashable  # the message's flags, and which of its fields are empty


class SweepRun:
    """Runs the phases of `case` up to its fault. `kind` is the number of a variant (see ``Case.each``)."""

    def __init__(self, driver: Driver, case: Case, kind: int) -> None:
        self.driver = driver
        self.case = case
        self.run = driver.run
        self._variant = kind
        self._target_nodes = driver.members(case.target)  # in some labs, a target is a group of nodes
        self._phase_starts: list[int] = []  # the trace index at which each phase began

        # The results of ``disturb``, which ``Sweep`` reads.
        self.has_more_variants = False
        """Whether the case's next variant is worth running."""
        self.fault_row: int | None = None
        """The length of the trace when the first of the case's faults struck."""

    def disturb(self, phases: Sequence[Phase]) -> None:
        """Run the phases until the case's moment, and inject its fault."""
        case = self.case
        finder = MomentFinder(
            self.run,
            self._target_nodes,
            first_phase=case.phase,
            chosen_index=self._variant,
            with_crash_points=case.each == "crash point",
        )
        if case.each in ("step", "crash point"):
            self.run.observe_steps(finder.on_step)

        drop_rules: list[Rule] = []  # until they are lifted, they drop the messages on the case's lost links
        try:
            for number, phase in enumerate(phases[: case.phase + 1]):
                finder.current_phase = number
                self._phase_starts.append(len(self.run.trace))
                if number not in case.lost_in:
                    self._lift(drop_rules)
                elif not drop_rules:
                    drop_rules = [self.driver.drop(*link) for link in case.lost]
                phase(self.driver)
                if case.first and case.first.phase == number:
                    self._inject_earlier_fault(case.first)
            self.driver.wait(0)  # lets the finder interrupt after the phase's very last step
        except MomentReached:  # the finder has ended the phase early, so it may have further moments
            self.has_more_variants = True
        self.run.observe_steps(None)
        if finder.interrupted_node is not None:
            self._target_nodes = [finder.interrupted_node]

        self._record_fault_row()
        case.fault(self)
        self._lift(drop_rules)
        self.driver.wait(INSTANT_MS)  # the driver checks invariants only while it waits

    def _inject_earlier_fault(self, case: Case) -> None:
        """Inject the fault of ``Case.first``, which has its own target and variant, into this simulation."""
        earlier = SweepRun(self.driver, case, kind=case.only or 0)
        earlier._phase_starts = self._phase_starts
        self._record_fault_row()
        case.fault(earlier)

    def _record_fault_row(self) -> None:
        if self.fault_row is None:
            self.fault_row = len(self.run.trace)

    @staticmethod
    def _lift(rules: list[Rule]) -> None:
        while rules:
            rules.pop().lift()

    # -- the faults -----------------------------------------------------------------------------

    # A *late copy* is a duplicate of a message that was sent to the target earlier in the run.

    def deliver_newest_first(self) -> None:
        """Deliver late copies to the target. In this order, none restores what an earlier one has undone."""
        self.driver.deliver_copies(self._choose_messages()[::-1])

    def deliver_oldest_first(self) -> None:
        """Deliver late copies to the target, in the order in which they were sent."""
        self.driver.deliver_copies(self._choose_messages())

    def restart(self) -> None:
        """Restart the target. It gets no late copies, which could restore what it has forgotten."""
        self.driver.reboot(*self._target_nodes)

    def restart_and_deliver(self) -> None:
        """Restart the target, and deliver late copies before it hears anything else."""
        self.restart()
        self.deliver_newest_first()

    def deliver_and_restart(self) -> None:
        """Deliver late copies to the target, and restart it, in case they have damaged only its storage."""
        self.deliver_newest_first()
        self.restart()

    def isolate(self, links: Sequence[tuple[str, str]], duration_ms: float) -> None:
        """Drop the messages on these links for a while."""
        rules = [self.driver.drop(*link) for link in links]
        self.driver.wait(duration_ms)
        self._lift(rules)

    def _choose_messages(self) -> list[int]:
        """Return the ids of the messages to duplicate: by default, the first and last of each group.

        If the case's variants differ in their messages, this also sets ``has_more_variants``.
        """
        groups = self._sends_to_target()
        if self.case.each == "message":
            return self._take_variant([{ids[-1]} for ids in groups.values()])

        ids_by_class: dict[str, set[int]] = {}
        for group, ids in groups.items():
            ids_by_class.setdefault(group.class_name, set()).update((ids[0], ids[-1]))
        if self.case.each == "class":
            return self._take_variant(list(ids_by_class.values()))
        return sorted(set().union(*ids_by_class.values()))

    def _sends_to_target(self) -> dict[_SimilarSends, list[int]]:
        """Group the ids of the messages that were sent to the target so far."""
        rows = self.run.trace.rows
        phase_ends = [*self._phase_starts[1:], len(rows)]
        groups: dict[_SimilarSends, list[int]] = {}
        for start, end in zip(self._phase_starts, phase_ends, strict=True):
            for row in rows[start:end]:
                if row[KIND] == "send" and row[PEER] in self._target_nodes:
                    message = row[DATA]
                    group = _SimilarSends(
                        class_name=type(message).__name__,
                        phase_start=start,
                        source=row[NODE],
                        destination=row[PEER],
                        shape=kind_of(message),
                    )
                    groups.setdefault(group, []).append(row[ID])
        return groups

    def _take_variant(self, ids_by_variant: Sequence[set[int]]) -> list[int]:
        """Return the message ids of this run's variant, and record whether another variant follows."""
        self.has_more_variants = self._variant + 1 < len(ids_by_variant)
        if self._variant >= len(ids_by_variant):
            return []
        return sorted(ids_by_variant[self._variant])
