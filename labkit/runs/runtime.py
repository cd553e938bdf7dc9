"""``Runtime`` calls the nodes' handlers, applies what they do, and records it all in a trace.

Its subclasses decide when messages arrive and timers fire: ``Simulation`` by a virtual clock, and ``World``
in the order that its caller chooses.

A node that grants a vote may return these effects::

    [("save", {"voted_for": "n2"}), ("send", "n2", Vote(3)), ("fact", ("vote", "n1", 3), "n2")]

The runtime applies them in order, so a crash can fall between any two.

Effects and rows are plain tuples, because a run creates millions of them. ``effect[0]`` is the kind, and mypy
narrows the tuple's type only if it is compared in that form.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any

from labkit.nodes.capture.node_display import display_of
from labkit.nodes.events import Effect, Kind, row_of
from labkit.nodes.facts import RAISED, STORM, UNWRITTEN, FactBook, Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.handle import Handle
from labkit.nodes.handles.program import LocalProgram, Program
from labkit.nodes.history import History
from labkit.nodes.inspection.observation import Observation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.plain_data.plain_text import counted
from labkit.nodes.system import Members, System
from labkit.nodes.text.fault_names import fault_counts
from labkit.nodes.text.network_change import LinkEnds
from labkit.nodes.trace import KIND, NODE, Trace, event_of
from labkit.runs.crashes import before_crash, count_effects, is_disconnected
from labkit.runs.derived_facts import Derive, by_kind
from labkit.runs.disk import Damage
from labkit.runs.member import Member
from labkit.runs.random_stream import Stream
from labkit.support.interpreter.loading_guard import refuse_while_loading

Condition = Callable[[Any], Violation | None]
"""A test of the current state of a run, such as an invariant across nodes."""


class Runtime:
    """One run of `system` with `program`: its members, trace, history and facts.

    ``violation`` is the first invariant violation. No events should be processed after it.
    """

    _inspects_effects = False
    """A subclass sets this to have ``_before_effects`` called after every handler, which costs time."""

    def __init__(
        self,
        program: Program | type[Node],
        system: System,
        *,
        seed: object = 0,
        derive: Iterable[Derive] = (),
        events_max: int = 30_000,
    ) -> None:
        refuse_while_loading()
        self.program: Program = LocalProgram.of(program) if isinstance(program, type) else program
        self.system = system
        self.seed = seed
        self.now_us: int | None = None  # virtual time; None in an untimed run

        # The record of the run, which checks and reports read
        self.history = History()  # the clients' operations
        self.trace = Trace(member_id for member_id, _ in system.members)
        self.facts = FactBook()
        self.faults: Counter[str] = Counter()
        self.fault_details: dict[int, Any] = {}
        """Details by trace index: disk damage for a crash; cut links and clock skews for other faults."""
        self.violation: Violation | None = None
        self.events = 0  # the number of handler calls so far

        self.invariant: Condition | None = None
        """Tested after every handler and crash of a timed run, once all members have started."""

        self._rows = self.trace.rows
        self._derive = tuple(derive)
        self._events_max = events_max
        self._derive_by_kind = by_kind(self._derive)
        self._sent = 0  # the number of messages sent, which is also the id of the latest one
        self._leaders: LeaderTracker | None = None  # None until ``track_leaders`` is called

        self._members: dict[NodeId, Member] = Members()
        node_ids = system.node_ids
        calls = dict(system.workload)
        for member_id, role in system.members:
            handle = self.program.handle(role, member_id, node_ids, self.trace.nodes, str(seed))
            self._members[member_id] = Member(member_id, handle, calls.get(member_id, ()))

    @property
    def derive(self) -> tuple[Derive, ...]:
        """The functions that derive facts from this run's events."""
        return self._derive

    @property
    def events_max(self) -> int:
        """The number of events at which the run fails as a message storm. A long scenario can raise it."""
        return self._events_max

    @events_max.setter
    def events_max(self, count: int) -> None:
        self._events_max = count

    def __str__(self) -> str:
        duration = "" if self.now_us is None else f" in {self.now_us / 1000:,.0f} ms"
        text = f"A run of {counted(self.events, 'handler call')}{duration}."
        text += f" Faults: {fault_counts(+self.faults) or 'none'}."
        if planned := sum(len(member.calls) for member in self._members.values()):
            completed = sum(operation.outcome == "ok" for operation in self.history)
            text += f" Operations completed: {completed:,} of {planned:,}."
        if self.violation:
            text += f"\n✗ It stopped early: {self.violation.what}"
        return text

    def _repr_pretty_(self, printer: Any, _cycle: bool) -> None:
        printer.text(str(self))

    def observe(self, id: NodeId) -> dict[str, Any]:
        """Return the node's observable state, or an empty dict while it is down."""
        member = self._members[id]
        if not member.up:
            return {}
        if member.observation is None:  # cached, because ``run_until`` conditions call this after every event
            member.observation = member.handle.observe()
        observation = member.observation.copy()
        if isinstance(observation, Observation):
            observation.now_us = self._clock_us(member)
        return observation

    def handle(self, id: NodeId) -> Handle:
        """Return a member's handle, for direct inspection."""
        return self._members[id].handle

    def storage(self, id: NodeId) -> dict[str, Any]:
        """Return a copy of the stable storage of node `id`."""
        return dict(self._members[id].disk.fields)

    def is_up(self, id: NodeId) -> bool:
        """Return True unless the node has crashed. A paused node counts as up."""
        return self._members[id].up

    def is_paused(self, id: NodeId) -> bool:
        """Return True if the node is paused."""
        return self._members[id].paused

    def track_leaders(self) -> None:
        """From now on, record in ``trace.leadership`` when a node declares that it leads, for diagrams."""
        self._leaders = LeaderTracker(self.trace)
        for member in self._members.values():
            self._leaders.update(member, max(0, len(self._rows) - 1))

    def close(self) -> None:
        """Release the nodes. This is required if they run in other processes."""
        for member in self._members.values():
            member.handle.close()

    # -- implemented by subclasses --------------------------------------------------------------

    def _send(self, source: NodeId, destination: NodeId, message: Any) -> None:
        raise NotImplementedError

    def _set_timer(self, member: Member, name: Any, least_us: int, most_us: int) -> None:
        raise NotImplementedError

    def _schedule_invocation(self, member: Member, first: bool) -> None:
        """Schedule an idle client's next operation. `first` is false if its previous one has just ended."""
        raise NotImplementedError

    def _lose_messages(self, is_lost: Callable[[LinkEnds], bool]) -> None:
        """Drop all messages in flight on the links for which `is_lost` is true."""
        raise NotImplementedError

    def _before_effects(self, member: Member, effects: list[Effect]) -> None:
        """Optionally set or cancel ``member.crash_after``, just before a handler's effects are applied."""

    # -- shared code ----------------------------------------------------------------------------

    def _boot(self, member_id: NodeId) -> None:
        """Start or restart a member from its stable storage."""
        member = self._members[member_id]
        member.up = True
        member.paused = False
        member.incarnation += 1
        self._log("start", member_id, id=member.incarnation)
        effects = member.handle.start(dict(member.disk.fields), member.incarnation, self._clock_us(member))
        self._apply(member, effects)
        is_first_boot = member.incarnation == 1
        if is_first_boot and member.calls:
            self._schedule_invocation(member, first=True)

    def _invoke(self, member: Member) -> None:
        """Start a client's next operation."""
        function, key, value = member.calls[member.waiting]  # ``waiting`` is the index of its next call
        has_arrived = member.waiting >= member.first_arrival
        operation = self.history.invoke(
            member.id, function, key, value, time_us=self.now_us, has_arrived=has_arrived
        )
        if operation.arrived_us is not None:  # a client sees the same operation as in a replay
            operation = replace(operation, arrived_us=None)
        member.waiting += 1
        member.busy = True
        self._log("invoke", member.id, (function, key, value), id=operation.id)
        self._apply(member, member.handle.invoke(operation, self._clock_us(member)))

    def _apply(self, member: Member, effects: list[Effect]) -> None:
        """Apply a handler's effects in order. This is the hot path of a run."""
        if self._inspects_effects or member.crash_after is not None:
            self._before_effects(member, effects)

        self.events += 1
        member.observation = None
        first_row = len(self._rows) - 1  # the event that called the handler

        crash_after = member.crash_after
        if crash_after is not None:
            member.crash_after = None
            effects = before_crash(effects, crash_after)

        for effect in effects:
            if effect[0] == "send":
                _, destination, message = effect
                self._send(member.id, destination, message)
            elif effect[0] == "set_timer":
                _, name, least_us, most_us = effect
                self._set_timer(member, name, least_us, most_us)
            else:
                self._apply_effect(member, effect)

        if crash_after is not None:
            self._crash(member, within=count_effects(effects))
        if self._leaders is not None:
            self._leaders.update(member, first_row)
        if self._derive and self.violation is None:
            self._derive_facts(first_row)
        if self.invariant is not None:
            self._check(self.invariant)
        if self.events >= self._events_max and self.violation is None:
            self.history.is_cut_off = True
            self._stop_at_event_limit()

    def _check(self, condition: Condition | None) -> None:
        """End the run at the latest event if the current state violates `condition`."""
        have_all_started = self.events >= len(self._members)
        if condition and have_all_started and self.violation is None and (violation := condition(self)):
            self._end_at(replace(violation, at=len(self._rows) - 1))

    def _stop_at_event_limit(self) -> None:
        """End the run. A check's limit is ample for its scenario, so reaching it suggests a storm."""
        self._report_violation(STORM, f"still running after {self.events:,} events: probably a message storm")

    def _apply_effect(self, member: Member, effect: Effect) -> None:
        """Apply an effect other than the two most frequent ones, which ``_apply`` handles itself."""
        if effect[0] == "save":
            _, fields = effect
            member.disk.save(fields)
            self._log("save", member.id, fields)
        elif effect[0] == "fact":
            _, key, value = effect
            self._log("fact", member.id, (key, value))
            self._state(key, value, member.id)
        elif effect[0] == "cancel_timer":
            _, name = effect
            member.timers.pop(name, None)
            self._log("cancel_timer", member.id, name)
        elif effect[0] == "ok":
            _, operation_id, result = effect
            self._respond(member, "ok", operation_id, result)
        elif effect[0] == "fail" or effect[0] == "info":
            outcome, operation_id = effect
            self._respond(member, outcome, operation_id)
        elif effect[0] == "fault":  # a Byzantine node has tampered with a message
            _, fault_kind = effect
            self.faults[fault_kind] += 1
        else:
            self._rows.append(row_of(effect, member.id, self.now_us))
            if effect[0] == "sync":
                member.disk.sync()
            elif effect[0] == "error":  # the handler raised an exception
                _, description = effect
                self._report_violation(RAISED, description)
            elif effect[0] == "unwritten":  # it reached an exercise that the learner has not written yet
                _, description = effect
                self._report_violation(UNWRITTEN, description)

    def _respond(self, member: Member, kind: Kind, operation_id: int, result: Any = None) -> None:
        """End a client's operation as "ok", "fail" or "info" (outcome unknown), and schedule its next."""
        self._log(kind, member.id, result, id=operation_id)
        try:
            if kind == "ok":
                self.history.ok(operation_id, result, time_us=self.now_us)
            elif kind == "fail":
                self.history.fail(operation_id, time_us=self.now_us)
            else:
                self.history.info(operation_id, time_us=self.now_us)
        except ValueError as error:
            self._report_violation(RAISED, f"{member.id}: {error}")

        member.busy = False
        if member.waiting < len(member.calls):
            self._schedule_invocation(member, first=False)

    def _crash(self, member: Member, within: int | None, damage: Damage = "kept") -> None:
        """Crash a member, between two handlers if `within` is None, or else after that many effects."""
        member.up = False
        member.paused = False
        member.timers = {}
        member.queued_timers = {}
        member.backlog = []

        if within is None:
            self.faults["crash"] += 1
            self._log("crash", member.id)
        else:
            self.faults["crash within a handler"] += 1
            self._log("crash", member.id, "within", id=within)
        self.fault_details[len(self._rows) - 1] = damage
        if self._leaders is not None:
            self._leaders.update(member, len(self._rows) - 1)

        self._disconnect(member.id, keeps_outgoing=within is not None)
        self._damage_disk(member, damage)

    def _damage_disk(self, member: Member, damage: Damage) -> None:
        if damage == "kept":
            member.disk.sync()
            return
        rng = Stream(self.seed, f"disk of {member.id}, life {member.incarnation}")
        loss = member.disk.crash(damage, rng)
        if loss:
            self.faults[f"disk {damage}"] += 1
            self._log("note", member.id, loss)

    def _disconnect(self, member_id: NodeId, *, keeps_outgoing: bool) -> None:
        """Break a member's FIFO links, which loses their messages. Other links are not affected."""
        if self.system.fifo:
            self._lose_messages(lambda ends: is_disconnected(ends, member_id, keeps_outgoing=keeps_outgoing))

    def _derive_facts(self, first_row: int) -> None:
        functions = self._derive_by_kind
        for row in self._rows[first_row:]:
            if row[KIND] in functions:
                event = event_of(row)
                for derive in functions[row[KIND]]:
                    for key, value in derive(event):
                        self._state(key, value, row[NODE])

    def _state(self, key: Any, value: Any, node: NodeId) -> None:
        """Record a fact that `node` states, and a violation if it contradicts an earlier fact.

        ``grading.oral`` overrides this, to run without invariants.
        """
        violation = self.facts.state(key, value, node, len(self._rows) - 1)
        if violation and self.violation is None:
            self._end_at(violation)

    def _report_violation(self, rule: str, description: str) -> None:
        """Record a violation at the latest event, unless there already is one."""
        if self.violation is None:
            self._end_at(Violation(rule, description, len(self._rows) - 1))

    def _end_at(self, violation: Violation) -> None:
        """End the run at its first violation."""
        self.violation = violation
        if violation.exercise:
            self.history.unwritten = violation.exercise
            stops.report(violation.what)
        elif self.now_us is not None and not stops.is_muted.get():  # untimed runs look for violations
            self.history.stopped = violation.what
            stops.report_failure(violation.what, is_error=violation.rule in (RAISED, UNWRITTEN))

    def _clock_us(self, member: Member) -> int | None:
        return None if self.now_us is None else member.clock_us(self.now_us)

    def _log(
        self, kind: Kind, node: NodeId, data: Any = None, peer: NodeId | None = None, id: int = 0
    ) -> None:
        """Append an event to the trace. ``nodes.trace`` lists what the fields mean for each kind."""
        self._rows.append((self.now_us, kind, node, peer, data, id))


class LeaderTracker:
    """Records when each node begins and ceases to lead, so that diagrams can mark those periods.

    Each change goes to ``trace.leadership``: (40, "n2", True) means that n2 leads after event 40.
    """

    def __init__(self, trace: Trace) -> None:
        self._trace = trace
        self._leads: dict[NodeId, bool] = {}

    def update(self, member: Member, row: int) -> None:
        """Ask the member's ``__display__`` whether it leads, after the event at trace index `row`."""
        leads = member.up and display_of(getattr(member.handle, "node", None)).leads
        if leads != self._leads.get(member.id, False):
            self._leads[member.id] = leads
            self._trace.leadership.append((row, member.id, leads))
