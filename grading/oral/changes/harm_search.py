"""Find out whether a violated invariant leads to harm.

"Two leaders in one term" makes a better question if it ends in a lost write. So this module repeats the
failed run's schedule of faults and operations, and adds a *continuation*, such as "crash n1, restart it, and
read the keys back". A schedule and a continuation that cause harm form a ``HarmReproduction``.

A failure that clients barely see gets a ``Weakness``, which lowers its rank as a question. In a *stall*
(NO_PROGRESS), a client waits forever::

    best harm found    the check saw         weakness
    a wrong result     any violation         none
    a stall            no safety violation   ONLY_A_STALL
    a stall            a safety violation    UNSAFE_BUT_ONLY_A_STALL
    none               any violation         NO_HARM

A search that ends in one of the last two rows is *fruitless*.
"""

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from grading.oral.changes.bank import Clients
from grading.oral.changes.continuation import Continuation, FailedSchedule, continuations
from grading.oral.changes.failures import HarmReproduction, MutantFailure, Weakness
from grading.oral.changes.harm import NO_PROGRESS, Harm
from grading.oral.changes.metering import Loader, MeteredProgram
from grading.oral.changes.runs import ScenarioResult
from labkit.loading.bundle import Bundle
from labkit.nodes.message import NodeId
from labkit.runs.simulator.scripted import ScriptedSimulation

HARM_EVENTS = 15_000
"""No further continuation of a failure starts after this many events."""
FRUITLESS_MAX = 2
"""After this many fruitless searches for one property, later ones try only the first continuation."""


@dataclass
class HarmSearch:
    """Looks for harm in the failures of changed versions of the student's unchanged `program`."""

    loader: Loader
    program: Bundle
    clients: Clients
    """Says which of a run's clients can issue a continuation's operations."""
    rerun_events_max: int
    """The limit for repeating a failed run in order to record its faults and operations."""
    _fruitless_by_property: Counter[str] = field(default_factory=Counter)

    def investigate(
        self, changed: MeteredProgram, failure: MutantFailure, *, is_retry: bool = False
    ) -> MutantFailure:
        """Return `failure` with its harm and the way to reproduce it, and with any weakness added."""
        violation = failure.outcome.violation
        violates_safety = violation is not None and violation.safety
        first_stall = None
        for harm, reproduction in self._harms(changed, failure):
            harmful = replace(failure, harm=harm, sequel=reproduction)
            if harm.kind != NO_PROGRESS:
                return harmful
            if not violates_safety:
                return harmful.weakened(Weakness.ONLY_A_STALL)
            if first_stall is None:
                first_stall = harmful

        if not is_retry:  # a change counts once, even if a second scenario is tried
            self._fruitless_by_property[failure.property] += 1
        if first_stall is None:
            return failure.weakened(Weakness.NO_HARM)
        return first_stall.weakened(Weakness.UNSAFE_BUT_ONLY_A_STALL)

    def _harms(
        self, changed: MeteredProgram, failure: MutantFailure
    ) -> Iterator[tuple[Harm, HarmReproduction]]:
        """Continue a failed run in several ways, and yield the harm that the original does not cause."""
        spent_before = self.loader.budget.spent
        schedule = self._schedule_of(changed, failure.outcome)
        if schedule is None:
            return
        for continuation in self._continuations_to_try(failure):
            if harm := schedule.observe(changed, continuation).harm:
                with self.loader.loaded(self.program) as original:
                    original_passes = schedule.observe(original, continuation).passes
                if original_passes:
                    yield harm, HarmReproduction(schedule, continuation)
            if self.loader.budget.spent - spent_before > HARM_EVENTS:
                return

    def _continuations_to_try(self, failure: MutantFailure) -> list[Continuation]:
        simplest_first = list(continuations(_suspects(failure.outcome)))
        can_use_clients = bool(self.clients.roles)
        is_promising = can_use_clients and self._fruitless_by_property[failure.property] < FRUITLESS_MAX
        return simplest_first if is_promising else simplest_first[:1]

    def _schedule_of(self, changed: MeteredProgram, outcome: ScenarioResult) -> FailedSchedule | None:
        """Repeat a failed run with clients, and return its faults and operations if it is reproducible."""
        failed = outcome.failed_run
        if failed and outcome.has_clients:
            with changed.stopping_at_limit(self.rerun_events_max):  # leaves the block silently at the limit
                rerun = failed.rerun(changed)
                # A faithful repetition has as many events as the check's own run.
                if isinstance(rerun, ScriptedSimulation) and rerun.events == failed.run.events:
                    return FailedSchedule(failed.experiment, rerun.script(), self.clients)
        return None


def _suspects(outcome: ScenarioResult) -> list[NodeId]:
    """Return the servers that a continuation may crash, starting with those that the violation names.

    They all have the most common role. With three replicas and one view server, only replicas may crash.
    """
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
