"""Search for two different decisions. It knows only which of a design's saves and messages hold a proposal.

The search takes an unfinished run from its archive, and extends it by an *episode*: a *group* of servers,
usually a bare majority, exchanges messages under a few faults. The group tends to leave out the servers that
have decided or have last adopted a value, because the others are the most likely to decide differently.

The probabilities only affect how soon a bug is found. Every schedule is one that the fault model allows.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from random import Random

from given import Propose

from checks.archive import Archive, Decision, PartialRun
from checks.state_machines import Event, StateMachines, Transition
from labkit import NodeId, System
from labkit.testing import Program, ScheduleStep

EXTENSIONS_PER_ARCHIVE = 600
"""The search then starts afresh, because early runs can crowd out those that lead to a bug."""
REQUESTS_PER_EXTENSION_MIN = 6
"""Limits the number of extensions for a design with so few states that it needs no further requests."""
ATTEMPTS_MAX = 8
RETRIES_MAX = 3
SILENT_TIMEOUTS_MAX = 25
"""How many timers may fire before one sends a message. A design may count the ticks of a timer."""
DELIVERIES_MAX = 60
OLD_MESSAGES_TRIED = 3


class _Suspect(Exception):
    """The run seems to violate agreement or validity, or a handler has raised an exception."""


class Search:
    """A search of `system`, in which each server's client has one proposal in its workload."""

    def __init__(self, program: Program, system: System, seed: str, *, has_crashes: bool) -> None:
        self._system = system
        self._servers = system.node_ids
        self._majority = len(self._servers) // 2 + 1
        self._has_crashes = has_crashes
        self._rng = Random(seed)
        self._shape_counts: Counter[object] = Counter()

        self._proposals = {client: value for client, ((_, _, value),) in system.workload}
        self._machines = StateMachines(program, system, seed, list(self._proposals.values()))
        self._client_requests = {
            server: self._machines.event("deliver", server, client, Propose(value))
            for server, (client, value) in zip(self._servers, self._proposals.items(), strict=True)
        }
        self._archive: Archive
        self._passive_server: NodeId  # it rarely makes an attempt, so that more transitions repeat

    def suspects(self, requests_max: int) -> Iterator[list[ScheduleStep]]:
        """Yield schedules that seem to fail, until the servers have had this many requests."""
        replayed_steps = 0  # the caller's replays count as requests too
        for number in range(requests_max // REQUESTS_PER_EXTENSION_MIN):
            if self._machines.requests + replayed_steps >= requests_max:
                return
            if number % EXTENSIONS_PER_ARCHIVE == 0:
                self._archive = Archive(self._empty_run(), self._rng)
                self._passive_server = self._rng.choice(self._servers)
            run = self._archive.choose()
            try:
                self._extend(run)
            except _Suspect:
                replayed_steps += len(run.steps)
                yield list(self._with_invocations(run.schedule()))

    def close(self) -> None:
        self._machines.close()

    def _empty_run(self) -> PartialRun:
        boots = {server: self._machines.boot(server, {}, incarnation=1) for server in self._servers}
        return PartialRun(
            states={server: boot.target for server, boot in boots.items()},
            incarnations=dict.fromkeys(self._servers, 1),
            has_arrived={event: False for boot in boots.values() for event in boot.outcome.sent},
        )

    def _with_invocations(self, schedule: list[ScheduleStep]) -> Iterator[ScheduleStep]:
        """Let each client propose just before its request first arrives."""
        idle = set(self._proposals)
        for step in schedule:
            if step.source in idle:
                idle.remove(step.source)
                yield ScheduleStep("invoke", step.source, data=self._system.calls(step.source)[0])
            yield step

    def _chance(self, probability: float) -> bool:
        return self._rng.random() < probability

    # -- Episodes ---------------------------------------------------------------------------------

    def _extend(self, run: PartialRun) -> None:
        """Add an episode, or continue the last one. If that makes the first decision, add another."""
        was_decided = run.decision is not None
        self._run_episode(run, continues=bool(run.in_flight) and self._chance(0.25))
        if run.decision and not was_decided:
            self._run_episode(run, continues=False)

    def _run_episode(self, run: PartialRun, *, continues: bool) -> None:
        decision = run.decision
        if not continues or self._chance(0.3):
            self._choose_group(run)
        if not continues:
            self._begin_exchange(run)
        self._exchange(run)

        # A design may need several timeouts to decide, as when it waits for a coordinator in the group.
        for _ in range(RETRIES_MAX):
            if run.in_flight or run.decision != decision or self._chance(0.3):
                break
            run.attempts -= 1  # a retry belongs to the same attempt
            self._begin_exchange(run)
            if self._chance(0.3):
                self._choose_group(run)
            self._exchange(run)

    def _choose_group(self, run: PartialRun) -> None:
        """Choose the servers that can receive messages. The first of them makes the next attempt."""
        candidates = self._rng.sample(self._servers, len(self._servers))
        size = self._majority
        if self._chance(0.85 if run.decision else 0.7):
            recency = {server: rank for rank, (server, _) in enumerate(run.adoptions)}
            if run.decision and self._chance(0.7):
                recency[run.decision.server] = len(candidates)
            candidates.sort(key=lambda server: recency.get(server, -1))
        elif self._chance(0.1):
            size += 1
        group = self._rng.sample(candidates[:size], size)
        if group[0] == self._passive_server and self._chance(0.8):
            group.reverse()
        run.group = tuple(group)

    def _begin_exchange(self, run: PartialRun) -> None:
        """Delay the messages in flight. Then release some delayed ones, or else make a new attempt."""
        run.in_flight = []
        if self._chance(0.4 if run.decision else 0.15):
            self._restart(run, self._rng.choice(run.group))
        if self._chance(0.2):
            delayed = [event for event, has_arrived in run.has_arrived.items() if not has_arrived]
            run.in_flight = [event for event in delayed if event.server in run.group and self._chance(0.7)]
        if not run.in_flight and run.attempts < ATTEMPTS_MAX:
            self._attempt(run, run.group[0])

    def _attempt(self, run: PartialRun, server: NodeId) -> None:
        """Deliver a client's request to its server. If that starts nothing, fire timers until one does."""
        run.attempts += 1
        before = run.states[server]
        self._step(run, self._client_requests[server])
        has_only_forwarded = run.in_flight and run.states[server] is before
        if has_only_forwarded and self._chance(0.6):
            run.in_flight = []
        for _ in range(SILENT_TIMEOUTS_MAX):
            timers = run.states[server].timers
            if run.in_flight or not timers or not self._step(run, self._rng.choice(timers)):
                break

    def _exchange(self, run: PartialRun) -> None:
        """Deliver messages within the group, until none is left or the first decision is made."""
        if not run.steps:
            return
        outsider = None  # a server that reaches a majority, but not itself
        if self._chance(0.1):
            outsider = run.last_server
            others = [server for server in self._servers if server != outsider]
            run.group = outsider, *self._rng.sample(others, self._majority)

        fault_level = self._rng.choice((0, 1, 2))
        decision, adoptions = run.decision, run.adoptions
        for _ in range(DELIVERIES_MAX):
            if fault_level:
                is_critical = not run.in_flight or run.adoptions is not adoptions
                self._inject_faults(run, fault_level, is_critical=is_critical)
            if not run.in_flight or run.decision != decision or self._chance(0.05):
                break
            adoptions = run.adoptions
            event = run.in_flight.pop(self._rng.randrange(len(run.in_flight)) if self._chance(0.2) else 0)
            is_lost = self._chance(0.05 * fault_level) or event.server == event.source == outsider
            if event.server in run.group and not is_lost:
                self._step(run, event)

    # -- Faults -----------------------------------------------------------------------------------

    def _inject_faults(self, run: PartialRun, level: int, *, is_critical: bool) -> None:
        """Perhaps inject faults. An old message is more likely after an adoption, and in a silent group."""
        if self._chance(0.05 * level):
            self._choose_group(run)
        if self._chance(0.03 * level):
            self._restart(run, run.last_server)
        if self._chance((0.24 if is_critical else 0.08) * level):
            receiver = run.last_server if self._chance(0.5) else self._rng.choice(run.group)
            self._deliver_old_message(run, receiver)

    def _restart(self, run: PartialRun, server: NodeId) -> None:
        if self._has_crashes:
            run.incarnations[server] += 1
            boot = self._machines.boot(server, run.states[server].storage, run.incarnations[server])
            self._record(run, self._machines.event("start", server), boot, is_fault=True)
            if self._chance(0.5):
                self._deliver_old_message(run, server)

    def _deliver_old_message(self, run: PartialRun, server: NodeId) -> None:
        """Try a few delayed messages and duplicates, until one changes the server's state."""
        old = [event for event in run.has_arrived if event.server == server and event not in run.in_flight]
        for event in self._rng.sample(old, min(len(old), OLD_MESSAGES_TRIED)):
            if self._step(run, event, is_fault=True):
                break

    # -- Steps ------------------------------------------------------------------------------------

    def _step(self, run: PartialRun, event: Event, *, is_fault: bool = False) -> bool:
        """Add a delivery or a timeout to the run unless it is useless, and return whether it was added."""
        state = run.states[event.server]
        transition = self._machines.transition(state, event)
        if event in run.has_arrived:
            run.has_arrived[event] = True

        if transition.cuts and self._has_crashes and self._chance(0.3):
            cut = self._rng.choice(transition.cuts)
            run.incarnations[event.server] += 1
            crash = self._machines.crash_within(state, event, cut, run.incarnations[event.server])
            self._record(run, event, crash, is_fault=True, cut=cut)
            return True

        outcome = transition.outcome
        has_effect = transition.target is not state or outcome.decisions or outcome.has_raised
        if not has_effect and (is_fault or not outcome.sent):
            return False
        self._record(run, event, transition, is_fault=is_fault)
        return True

    def _record(
        self, run: PartialRun, event: Event, transition: Transition, *, is_fault: bool, cut: int | None = None
    ) -> None:
        """Apply a transition. If it may have led to a new kind of run, offer that to the archive."""
        server, outcome = event.server, transition.outcome
        before = run.circulating, run.decision, run.rarest_shape
        run.steps += ((event, cut),)
        run.states[server] = transition.target
        run.in_flight += outcome.sent
        for message in outcome.sent:
            run.has_arrived.setdefault(message, False)
            run.circulating |= message.values
        if outcome.adopted:
            of_others = [(other, values) for other, values in run.adoptions if other != server]
            run.adoptions = (*of_others, (server, outcome.adopted))

        if outcome.has_raised:
            raise _Suspect
        for value in outcome.decisions:
            run.decision = run.decision or Decision(server, value)
            if value != run.decision.value or value not in self._proposals.values():
                raise _Suspect

        shape = transition.shape, is_fault
        self._shape_counts[shape] += 1
        if run.rarest_shape is None or self._shape_counts[shape] < self._shape_counts[run.rarest_shape]:
            run.rarest_shape = shape
        if is_fault or outcome.adopted or before != (run.circulating, run.decision, run.rarest_shape):
            self._archive.offer(run)
