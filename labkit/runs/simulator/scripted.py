"""A simulation for minimizing and replaying a failed check.

``ScriptedSimulation`` either omits or records each injection, at the place where it enters the run:

    a call such as crash("n1")     _recording_wrapper
    a new rule                     _add
    a client's operation           _invoke
    a crash inside a handler       _before_effects, and _apply_crash_rules if a rule causes it
    random loss, delay and so on   InjectionLog.arrivals

Omitting finds the injections that a failure needs (see ``injections``). Recording produces a script, with
which students replay a hidden check without having its code::

    omitted = [("crash", 0, 500_000)]  # nothing crashes in the first half second
    run = ScriptedSimulation(program, system, omitted=omitted)
    scenario(run)
    script = run.script()

    replay = ScriptedSimulation(program, system, link=link_of(script), omitted=omitted)
    replay.follow(script, program.classes)

Several events can have the same time, so a script places each call at a *position*: the time, and the number
of events already processed at that time.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from heapq import heappop
from typing import Any, Self

from labkit.nodes.events import Effect
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import Program
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.system import System, sides_of
from labkit.nodes.text.network_change import LinkEnds
from labkit.runs.derived_facts import Derive
from labkit.runs.member import Member
from labkit.runs.network import Link
from labkit.runs.simulator.event_loop import CONTROL, TIME, PendingEvent
from labkit.runs.simulator.injections import OPERATIONS, Injected, InjectionLog, group_of
from labkit.runs.simulator.interception import INTERCEPTION, Delivery, Rule, RuleDecision
from labkit.runs.simulator.script import (
    END_OF_RUN,
    RuleDecisions,
    ScriptCall,
    calls_of,
    decisions_of,
    encodable,
    encode_script,
)
from labkit.runs.simulator.simulation import LATE_COPY, Simulation
from labkit.support.interpreter.garbage_collection import gc_disabled

POLL_COST = 5
"""The amount that each call of ``run`` adds to ``cost``, for the scenario's own work between calls."""
FAULT_KIND_BY_METHOD = {
    "crash": "crash", "pause": "pause", "partition": "partition", "cut": "partition", "slow": "slow",
    "set_clock": "clock", "deliver_copy": LATE_COPY,
}  # fmt: skip
"""The kind of fault that each method injects. Repairs such as ``heal`` are never omitted.

``crash_within`` only prepares a crash, which ``_before_effects`` can omit when it is due.
"""
METHODS = (*FAULT_KIND_BY_METHOD, "crash_within", "restart", "resume", "set_link", "heal", "invoke")
"""The methods of ``Simulation`` whose calls a script records."""
RULE_METHODS = ("_announce", "_redeliver")
"""The methods that are called by interception rules (see ``interception``).

A rule's predicate cannot be serialized, so a script records these calls and the rule's decisions instead.
"""
NETWORK_METHODS = ("set_link", "slow", "cut", "partition", "heal")
"""The recorded methods of ``Simulation.network``. In a script, they have names such as "network.cut"."""


class ScriptedSimulation(Simulation):
    """A ``Simulation`` that records a script, and skips the faults and operations in `omitted`.

    Each item of `omitted` is an ``OmittedPeriod``. If `stop` is (count, violation), the run ends with that
    violation after that many handler calls.
    """

    def __init__(
        self,
        program: Program | type[Node],
        system: System,
        *,
        seed: object = 0,
        link: Link | None = None,
        derive: Iterable[Derive] = (),
        omitted: Iterable[Sequence[Any]] = (),
        stop: tuple[int, Violation] | None = None,
    ) -> None:
        super().__init__(program, system, seed=seed, link=link, derive=derive)

        # The injections, for minimizing and for the report's list of faults
        self._injections = InjectionLog(omitted)
        self.injected = self._injections.injected
        self.direct_cuts: dict[int, Injected] = {}
        """By time, the partitions that were made through ``network``. They are never omitted."""
        self.cuts_at: dict[int, frozenset[LinkEnds]] = {}
        """By time, the links that were cut after the scenario's last call at that time."""
        self.rules_at: dict[int, Rule] = {}
        """The message rules, by the row that announces them."""

        self._work = 0  # the part of ``cost`` that the trace does not show
        self._stop = stop

        # The parts of the script
        self._link = link or Link()
        self._script_calls: list[ScriptCall] = []
        self._decisions = RuleDecisions()  # made by the rules, or loaded by ``follow``

        self._instant_us = 0  # the time of the latest event
        self._events_at_instant = 0
        self._is_in_recorded_call = False
        self._methods: dict[str, Callable[..., None]] = {}  # by their names in a script

        # Route each method that a scenario may call through ``_recording_wrapper``.
        self._wrap_methods(self, METHODS + RULE_METHODS)
        self._wrap_methods(self.network, NETWORK_METHODS, prefix="network.")

        # The network draws each message's random faults in ``arrivals``. This version undoes omitted ones.
        self.network.arrivals = partial(self._injections.arrivals, self)  # type: ignore[method-assign]

    @property
    def calls(self) -> int:
        """The number of method calls recorded in the script."""
        return len(self._script_calls)

    @property
    def cost(self) -> int:
        """A deterministic measure of the run's CPU time: trace events, queue items and calls of ``run``."""
        return len(self._rows) + self._work

    def run(self, until_ms: float) -> Self:
        self._work += POLL_COST
        return super().run(until_ms)

    def injected_of(self, group: str) -> list[Injected]:
        """Return the injected events that belong to `group`: FAULTS, OPERATIONS or a single kind."""
        return [event for event in self.injected if group in (event.kind, group_of(event.kind))]

    def timers(self, id: NodeId) -> list[Any]:
        """Return the names of the pending timers of node `id`."""
        return list(self._members[id].timers)

    def script(self) -> dict[str, Any]:
        """Encode the link settings, the scenario's calls and the rules' decisions for ``follow``."""
        end = ScriptCall(*self._position(), END_OF_RUN)
        return encode_script(self._link, [*self._script_calls, end], self._decisions)

    def _position(self) -> tuple[int, int]:
        """Return the current time in microseconds, and the number of events processed at that instant."""
        return self.now_us, self._events_at(self.now_us)

    def _events_at(self, time_us: int) -> int:
        """Count the events processed so far at `time_us`, which is the present or a later time."""
        return self._events_at_instant if self._instant_us == time_us else 0

    # -- replaying ------------------------------------------------------------------------------

    def follow(self, script: Mapping[str, Any], classes: Mapping[str, type]) -> None:
        """Replay the calls of a script at their recorded positions. Raise ValueError for an invalid script.

        `classes` maps names to message classes, for decoding the calls' arguments.
        """
        self._decisions = decisions_of(script)

        # Make the engine call ``_offer_to_rules`` and ``_apply_crash_rules``, although a replay has no rules.
        self._is_intercepting = bool(self._decisions.fates)
        self._inspects_effects = True

        with gc_disabled():
            for call in calls_of(script, classes):
                self._run_to_position(call.time_us, call.event_count)
                if call.method in self._methods:
                    self._methods[call.method](*call.arguments, **dict(call.options))
                elif call.method != END_OF_RUN:
                    raise ValueError(f"the script has an unknown action {call.method!r}")

    def _run_to_position(self, time_us: int, event_count: int) -> None:
        """Process all events before `time_us`, and the first `event_count` events at that time."""
        while self._heap and self.violation is None:
            next_us = self._heap[0][TIME]
            has_enough_events = self._events_at(time_us) >= event_count
            if next_us > time_us or (next_us == time_us and has_enough_events):
                break
            self._play(heappop(self._heap))
        if self.violation is None:
            self.now_us = max(self.now_us, time_us)

    # -- recording and omitting -----------------------------------------------------------------

    def _wrap_methods(self, owner: object, names: Iterable[str], prefix: str = "") -> None:
        """Replace the named methods of `owner` with wrappers that record their calls."""
        for name in names:
            wrapper = self._recording_wrapper(prefix + name, getattr(owner, name))
            self._methods[prefix + name] = wrapper
            setattr(owner, name, wrapper)

    def _recording_wrapper(self, name: str, method: Callable[..., None]) -> Callable[..., None]:
        """Wrap `method`, so that each call is either omitted, or added to the script and made."""

        def record(*arguments: Any, **options: Any) -> None:
            if self._is_in_recorded_call:  # replaying the outer call will repeat this one
                return method(*arguments, **options)
            if self.violation:  # the run has ended, so a report must not show a later fault
                return None
            if name in ("partition", "network.partition"):
                arguments = tuple(sides_of(arguments))  # a side may be any iterable; a script needs tuples
            if name in ("crash", "pause", "restart"):
                self._await_boots()  # they are not part of the fault
            kind = _kind_of_call(name, arguments)
            if kind and self._injections.omits(kind, self.now_us):
                return None

            self._script_calls.append(
                ScriptCall(*self._position(), name, encodable(arguments), encodable(tuple(options.items())))
            )
            row = len(self._rows)
            self._is_in_recorded_call = True
            try:
                method(*arguments, **options)
            finally:
                self._is_in_recorded_call = False
            self._note_faults_of_call(name, row)
            return None

        return record

    def _note_faults_of_call(self, name: str, row: int) -> None:
        """Record what a call of the method `name` has injected. Before it, the trace had `row` rows."""
        had_effect = len(self._rows) > row
        if name in FAULT_KIND_BY_METHOD and had_effect:
            self.injected.append(Injected(FAULT_KIND_BY_METHOD[name], self.now_us, row))
        if name in ("network.cut", "network.partition"):
            self.direct_cuts[self.now_us] = Injected("partition", self.now_us, row)
        self.cuts_at[self.now_us] = self.network.cuts

    def _add(self, rule: Rule) -> Rule:
        """Install the rule of a ``drop`` or ``hold`` call, unless it is omitted."""
        if self.violation or not self._record_unless_omitted(INTERCEPTION, row=len(self._rows)):
            return rule  # the scenario still gets its rule, which selects nothing
        self.rules_at[len(self._rows)] = rule
        return super()._add(rule)

    def _record_unless_omitted(self, kind: str, row: int) -> bool:
        """Add an injection that is due now to ``injected`` and return True, or return False to omit it."""
        return self._injections.admit(kind, self.now_us, row)

    # -- overrides of the simulator's engine ----------------------------------------------------
    #
    # For each event, the engine calls them in this order:
    #
    #     _play
    #         _offer_to_rules if a message arrives, or _invoke if a client starts an operation
    #         _apply, once the handler has returned its effects
    #             _before_effects, if a crash is due or ``_inspects_effects`` is set
    #                 _apply_crash_rules, unless a crash is already due

    def _play(self, event: PendingEvent) -> None:
        """Process an event, and count it for ``_position``, so that a replay can put calls between events."""
        self._work += 1
        time_us, kind, source, _, _, _ = event
        is_scenario_callback = kind == CONTROL and source == "at"  # scheduled with ``Simulation.at``
        if is_scenario_callback:
            pass  # a replay has no such events, so they must not affect positions
        elif time_us == self._instant_us:
            self._events_at_instant += 1
        else:
            self._instant_us = time_us
            self._events_at_instant = 1
        super()._play(event)

    def _offer_to_rules(self, delivery: Delivery, message: Any) -> RuleDecision | None:
        """Record the rules' decision on a message. A replay has no rules, and uses the recorded one."""
        decision = super()._offer_to_rules(delivery, message)
        if decision is not None:
            self._decisions.fates[delivery] = decision.action
            return decision
        recorded_action = self._decisions.fates.get(delivery)
        return None if recorded_action is None else RuleDecision(recorded_action)

    def _invoke(self, member: Member) -> None:
        """Start a client's next operation or, if it is omitted, schedule the one after it."""
        if self._record_unless_omitted(f"{OPERATIONS} of {member.id}", row=len(self._rows)):
            return super()._invoke(member)
        workload = member.calls
        if member.waiting >= member.first_arrival:
            self.history.dequeue(member.id)
        member.waiting += 1  # the index of the client's next operation
        if member.waiting < len(workload):
            self._schedule_invocation(member, first=False)
        return None

    def _apply(self, member: Member, effects: list[Effect]) -> None:
        """Apply a handler's effects, and end the run if it has reached `stop`."""
        super()._apply(member, effects)
        if self._stop:
            handler_calls_max, violation = self._stop
            if self.events == handler_calls_max:
                self.violation = replace(violation, at=len(self._rows) - 1)

    def _before_effects(self, member: Member, effects: list[Effect]) -> None:
        """Cancel a crash inside this handler if it is omitted."""
        super()._before_effects(member, effects)
        is_about_to_crash = member.crash_after is not None
        if is_about_to_crash and not self._record_unless_omitted("crash", row=len(self._rows) - 1):
            member.crash_after = None

    def _apply_crash_rules(self, member: Member, effects: list[Effect]) -> int | None:
        """Record where a rule crashes the node. A replay has no rules, and uses the recorded point."""
        handler_calls = self.events  # despite its name, ``Runtime.events`` counts only handler calls
        if self._rules and not self._injections.omits("crash", self.now_us):
            effect_count = super()._apply_crash_rules(member, effects)
            if effect_count:
                self._decisions.crash_points[member.id, handler_calls] = effect_count
        return self._decisions.crash_points.get((member.id, handler_calls))


def _kind_of_call(name: str, arguments: Sequence[Any]) -> str | None:
    """Return the kind of fault or operation that a call injects, or None if it is never omitted."""
    if name == "invoke" and arguments:
        client = arguments[0]
        return f"{OPERATIONS} of {client}"
    return FAULT_KIND_BY_METHOD.get(name)
