"""Continue a failed run past the violated invariant, to find harm.

A check stops at the first violation, such as an entry that is acknowledged but not saved. For an oral
question, ``harm_search`` wants the consequence too, such as a lost write. So the run's *script* (its faults
and operations) is repeated here without the invariants. A *continuation* then ends the faults, may crash
servers, and reads the keys back.
"""

import copy
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any

from grading.oral.changes.bank import Clients
from grading.oral.changes.harm import WRONG_RESULT, Harm, keys_of, no_progress, wrong_read
from grading.oral.changes.metering import MeteredProgram
from grading.oral.changes.observation import Observation, RerunResult, mark_crashes
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.trace import Trace
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.simulator.script import link_of
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.support.state.text import cut
from labkit.testing.verdicts.check_types import Undecided

EVENTS_MAX = 20_000
"""The limit for one run, including its continuation."""
OUTAGE_MS = 1_000
SETTLE_MS = 1_000
"""How long the system runs without faults before a failover."""
REPAIRED = "the network is reliable from here on"
"""The note in the trace that marks the end of the network's faults."""
KEYS_MAX = 6
"""The number of recently used keys that are read back."""
SERVERS_MAX = 3
"""The number of servers that are tried as the one to crash."""
VERDICT_MAX = 300
"""The number of characters that are quoted from a check's message."""


class Fault(Enum):
    """The actions of a continuation before it reads the keys back."""

    NONE = auto()
    PROLONGED = auto()  # partitions and crashes last for another OUTAGE_MS
    REBOOT = auto()  # the servers crash and restart at once
    OUTAGE = auto()  # a server crashes at once, and restarts after OUTAGE_MS
    FAILOVER = auto()  # a server crashes for good, after the system has settled


@dataclass(frozen=True, slots=True)
class Continuation:
    """A fault, and the servers that it crashes."""

    fault: Fault = Fault.NONE
    servers: tuple[NodeId, ...] = ()

    @property
    def requires_progress(self) -> bool:
        """Whether a stall counts as harm. A crash in an unsettled system may exceed its fault model."""
        return self.fault not in (Fault.REBOOT, Fault.OUTAGE)


def continuations(servers: Sequence[NodeId]) -> Iterator[Continuation]:
    """Yield the continuations to try, with the simplest first. `servers` starts with the main suspects."""
    yield Continuation()
    yield Continuation(Fault.PROLONGED)
    yield from (Continuation(Fault.OUTAGE, (server,)) for server in servers[:SERVERS_MAX])
    yield Continuation(Fault.REBOOT, tuple(sorted(servers)))
    yield from (Continuation(Fault.FAILOVER, (server,)) for server in servers[:SERVERS_MAX])


@dataclass(frozen=True, slots=True)
class FailedSchedule:
    """The script of a check's failed run. It applies to any version of the program."""

    experiment: Experiment
    script: Mapping[str, Any]
    clients: Clients
    """The settings for a continuation: which clients it uses, their key, and how long they wait."""

    def observe(self, program: MeteredProgram, continuation: Continuation) -> Observation:
        """Follow the script and the continuation, and judge what the clients saw."""
        with program.stopping_at_limit(EVENTS_MAX), closing(_ContinuedRun(program, self)) as run:
            run.follow(self.script, program.classes)
            stuck = run.continue_with(continuation)
            harm = wrong_read(run.history) or self._wrong_result(run)
            was_aborted = bool(run.violation)  # by an exception or a message storm
            if stuck and continuation.requires_progress and not harm and not was_aborted:
                harm = no_progress(stuck, run.now_us, self.clients.progress_ms, continuation.servers)
            mark_crashes(program.calls, run)
            if harm:
                return Observation(program.calls, run, RerunResult.FAILS, harm)
            result = RerunResult.INCONCLUSIVE if was_aborted or stuck else RerunResult.PASSES
            return Observation(program.calls, run, result)
        return Observation(program.calls)  # the run stopped at its limit

    def _wrong_result(self, run: _ContinuedRun) -> Harm | None:
        """Apply the check's own test of a finished run, such as linearizability, to the clients' history.

        The test gets an empty trace, so that it cannot object to anything that clients do not see.
        """
        if not self.experiment.judge:
            return None
        history_only = copy.copy(run)
        history_only.trace = Trace(run.trace.nodes)
        try:
            violation = self.experiment.judge(history_only)
        except Undecided:
            return None
        if not violation:
            return None

        witness = next((subject for subject in violation.about if isinstance(subject, Operation)), None)
        verdict = cut(violation.claim, VERDICT_MAX).removesuffix(".")
        return Harm(WRONG_RESULT, f"The check reports: {verdict}.", witness)


class _ContinuedRun(ScriptedSimulation):
    """A simulation without invariants. An exception or a message storm still stops it, as a `violation`."""

    def __init__(self, program: MeteredProgram, schedule: FailedSchedule) -> None:
        experiment = schedule.experiment
        self._client_settings = schedule.clients
        super().__init__(program, experiment.system, seed=experiment.seed, link=link_of(schedule.script))
        self.events_max = EVENTS_MAX
        self._writes = 0

    def _state(self, key: Any, value: Any, node: NodeId) -> None:
        """Ignore a value that a node publishes. The base class would test the invariants on it here."""

    def continue_with(self, continuation: Continuation) -> Operation | None:
        """Run a continuation. Return the operation at which the clients are stuck, if any."""
        servers = continuation.servers
        match continuation.fault:
            case Fault.NONE:
                self._repair()
            case Fault.PROLONGED:
                # A check's rules, such as "drop every Ack", end with its script. Partitions and crashes stay.
                self._log("note", "", "no rule drops or holds back messages from here on")
                self._write_during_outage()
                self._repair()
            case Fault.REBOOT:
                self._crash_all(servers)
                self._repair()
            case Fault.OUTAGE:
                self._crash_all(servers)
                self._repair(down=servers)
                self._write_during_outage()
                self._repair()
            case Fault.FAILOVER:
                self._repair()
                self.run(self.now_ms + SETTLE_MS)
                self._crash_all(servers)

        stuck = self._run_until_idle()
        return stuck or self._read_back()

    def _crash_all(self, servers: Sequence[NodeId]) -> None:
        for server in servers:
            self.crash(server)

    def _write_during_outage(self) -> None:
        self._append_unique_value()
        self.run(self.now_ms + OUTAGE_MS)

    def _repair(self, down: Sequence[NodeId] = ()) -> None:
        """End all faults, and restart the servers except those that are to stay `down`."""
        self._log("note", "", REPAIRED)
        self.heal()
        # `tail` is the fraction of messages with an unusually long delay.
        self.set_link(delay_ms=self._link.delay_ms, loss=0, duplication=0, tail=0, corruption=0)
        for node, member in self._members.items():
            self.crash_within(node, None)  # cancel any crash that is planned within a handler
            self.resume(node)
            if member.drift_ppm:  # end the drift; the clock resumes 1 microsecond past its current reading
                ahead_us = member.clock_us(self.now_us) - self.now_us
                self.set_clock(node, skew_ms=(ahead_us + 1) / 1000)
            is_server = node in self.system.node_ids
            if is_server and node not in down:
                self.restart(node)

    def _usable_clients(self) -> list[NodeId]:
        roles = self._client_settings.roles
        return [client for client, role in self.system.clients if role in roles and self.is_up(client)]

    def _append_unique_value(self) -> None:
        """Let a client append a unique value."""
        if clients := self._usable_clients():
            self._writes += 1
            self.invoke(clients[-1], "append", self._client_settings.key, f"new{self._writes}. ")

    def _read_back(self) -> Operation | None:
        """Write once, and read the keys twice, so that a lost write can be told from a stale read."""
        self._append_unique_value()
        recent_keys = keys_of(self.history)[:KEYS_MAX]
        keys = dict.fromkeys([*recent_keys, self._client_settings.key])
        if clients := self._usable_clients():
            for key in (*keys, *keys):
                self.invoke(clients[-1], "get", key)
        return self._run_until_idle()

    def _run_until_idle(self) -> Operation | None:
        """Run until the clients are idle. If none gets a result in time, return the oldest open operation."""
        clients = {node: self._members[node] for node in self._usable_clients()}

        def pending() -> int:
            # `waiting` is the index of a client's next operation, and `busy` says that one is in flight.
            return sum(len(client.calls) - client.waiting + client.busy for client in clients.values())

        while pending_before := pending():
            self.run_until(
                lambda: pending() < pending_before, self.now_ms + self._client_settings.progress_ms
            )
            if pending() == pending_before:
                unanswered = (operation for operation in self.history if not operation.returned_us)
                return next((operation for operation in unanswered if operation.client in clients), None)
        return None
