"""Find out whether a violated invariant leads to *harm*: a failure that a client sees.

``search`` calls this when a changed version of a student's program fails a check. "Two leaders in one term"
makes a better oral question if it ends in a lost write. So the failed run is repeated and extended with
several *continuations*, such as "crash n1, restart it, and read the keys back".

A wrong result is the best evidence. If a client only waits forever (a *stall*), or sees nothing wrong, the
failure is *weakened*: it gets a penalty as a question.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from grading.oral.bank import Clients
from grading.oral.continuation import FailedSchedule, continuations
from grading.oral.failures import MutantFailure, Sequel, Weakness
from grading.oral.harm import NO_PROGRESS, Harm
from grading.oral.metering import Loader, MeteredProgram
from grading.oral.runs import ScenarioResult
from labkit.loading.bundle import Bundle
from labkit.nodes.message import NodeId
from labkit.runs.scripted import ScriptedSimulation

HARM_EVENTS = 15_000
"""No further continuation of a failure starts after this many events."""
HARMLESS_MAX = 2
"""Once ``_harmless`` counts this many violations of a property, only the first continuation is tried."""


@dataclass
class HarmSearch:
    """Looks for harm in the failures of changed versions of the student's unchanged `program`."""

    loader: Loader
    program: Bundle
    clients: Clients
    """Says which of a run's clients can issue a continuation's operations."""
    rerun_events_max: int
    """The limit for repeating a failed run in order to record its faults and operations."""
    _harmless: Counter[str] = field(default_factory=Counter)
    """For each property, how many violations led to no harm or, if they violate safety, only to a stall."""

    def investigate(self, changed: MeteredProgram, failure: MutantFailure) -> MutantFailure:
        """Return `failure` with its harm and the way to reproduce it (the sequel), and with any penalty."""
        violation = failure.outcome.violation
        violates_safety = violation is not None and violation.safety
        first_stall = None
        for harm, sequel in self._harms(changed, failure):
            harmful = replace(failure, harm=harm, sequel=sequel)
            if harm.kind != NO_PROGRESS:
                return harmful
            if not violates_safety:
                return harmful.weakened(Weakness.ONLY_A_STALL)
            if first_stall is None:
                first_stall = harmful

        self._harmless[failure.property] += 1
        if first_stall is None:
            return failure.weakened(Weakness.NO_HARM)
        # A stall that follows a violation of safety is rarely what the student would think of.
        return first_stall.weakened(2 * Weakness.ONLY_A_STALL)

    def _harms(self, changed: MeteredProgram, failure: MutantFailure) -> Iterator[tuple[Harm, Sequel]]:
        """Continue a failed run in several ways, and yield the harm that the original does not cause."""
        spent_before = self.loader.budget.spent
        schedule = self._schedule_of(changed, failure.outcome)
        if schedule is None:
            return
        for continuation in continuations(_suspects(failure.outcome)):
            if harm := schedule.observe(changed, continuation).harm:
                with self.loader.loaded(self.program) as original:
                    original_passes = schedule.observe(original, continuation).passes
                if original_passes:
                    yield harm, Sequel(schedule, continuation)
            can_use_clients = bool(self.clients.roles)
            is_unpromising = not can_use_clients or self._harmless[failure.property] >= HARMLESS_MAX
            if is_unpromising or self.loader.budget.spent - spent_before > HARM_EVENTS:
                return

    def _schedule_of(self, changed: MeteredProgram, outcome: ScenarioResult) -> FailedSchedule | None:
        """Repeat a failed run with clients, and return its faults and operations if it is reproducible."""
        if outcome.failed_run and outcome.has_clients:
            with changed.metered(self.rerun_events_max):
                run = outcome.failed_run.rerun(changed)
                if isinstance(run, ScriptedSimulation) and run.events == outcome.failed_run.run.events:
                    return FailedSchedule(outcome.failed_run.experiment, run.script(), self.clients)
        return None


def _suspects(outcome: ScenarioResult) -> list[NodeId]:
    """Return the servers that a continuation may crash, starting with those that the violation names."""
    if not (outcome.failed_run and outcome.violation):
        return []
    run = outcome.failed_run.run
    server_roles = dict(run.system.nodes)
    most_common_role, _ = Counter(server_roles.values()).most_common(1)[0]

    named = [subject for subject in outcome.violation.about if isinstance(subject, str)]
    latest_sends = reversed(run.trace.of_kind("send"))
    replied_to_clients = [send.node for send in latest_sends if send.peer not in server_roles]
    suspects = dict.fromkeys([*named, *replied_to_clients, *server_roles])
    return [node for node in suspects if server_roles.get(node) == most_common_role]
