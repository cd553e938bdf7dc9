"""A simulation for minimizing and replaying a failed check.

A check's *scenario* is the test code that drives a simulation. It *injects* faults and client operations,
with calls such as ``crash("n1")``, or with *rules*: faults with a predicate, such as "drop all votes".
``ScriptedSimulation`` intercepts each injection, and either omits it or records it.

Omitting is for ``judging.minimize``, which reruns the scenario to find the injections that a failure needs.
They are identified by kind and time, because a scenario reacts to the nodes and may make different calls in
the new run. The run is unchanged up to the first omission.

Recording produces a *script*, with which students replay a hidden check without having its code::

    omitted = [("crash", 0, 500_000)]  # nothing crashes in the first half second
    run = ScriptedSimulation(program, system, omitted=omitted)
    scenario(run)
    script = run.script()

    replay = ScriptedSimulation(program, system, link=link_of(script), omitted=omitted)
    replay.follow(script, program.classes)

Several events can have the same time, so a script places each call at a *position*: the time, and the number
of events already processed at that time.

As in ``Runtime``, a *member* is a node or a client, a *row* is an entry of the trace (``_rows``), and a
handler's *effects* are its sends, saves and so on.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from heapq import heappop
from typing import Any, NamedTuple

from labkit.nodes.facts import Violation
from labkit.nodes.garbage_collection import without_collection
from labkit.nodes.message import NodeId, canonical, decode, encode
from labkit.nodes.network_change import Ends, NetworkChange
from labkit.nodes.node import Effect, Node
from labkit.nodes.program import Program
from labkit.nodes.system import System, sides_of
from labkit.runs.interception import CRASH, INTERCEPTION, Delivery, Rule, RuleDecision
from labkit.runs.network import Channel, Link, Network
from labkit.runs.runtime import Derive, Member
from labkit.runs.simulation import CONTROL, LATE_COPY, TIME, PendingEvent, Simulation

Omission = tuple[str, int, int]
"""A set of events to omit: (FAULTS, OPERATIONS or a single kind, first microsecond, last microsecond)."""

FOREVER = 1 << 52
"""A time in microseconds that is later than the end of any run."""
POLL_COST = 5
"""The amount that each call of ``run`` adds to ``cost``, for the scenario's own work between calls."""
FAULTS = "faults"
OPERATIONS = "operations"
"""The two groups of events that can be omitted.

Each group has several *kinds*: a fault's key in ``Simulation.faults``, or "operations of c1" for client c1.
"""
MESSAGE_FAULTS = ("loss", "duplication", "late", "corruption")
"""The kinds of fault that the network draws at random for each message."""

FAULT_KIND_BY_METHOD = {
    "crash": "crash", "pause": "pause", "partition": "partition", "cut": "partition", "slow": "slow",
    "set_clock": "clock", "deliver_copy": LATE_COPY,
}  # fmt: skip
"""The kind of fault that each method injects. Repairs such as ``heal`` are never omitted."""
METHODS = (*FAULT_KIND_BY_METHOD, "crash_within", "restart", "resume", "set_link", "heal", "invoke")
"""The methods of ``Simulation`` whose calls a script records."""
RULE_METHODS = ("_announce", "_redeliver")
"""The methods that are called by interception rules (see ``interception``).

A rule's predicate cannot be serialized, so a script records these calls and the rule's decisions instead.
"""
NETWORK_METHODS = ("set_link", "slow", "cut", "partition", "heal")
"""The recorded methods of ``Simulation.network``. In a script, they have names such as "network.cut"."""
END_OF_RUN = "end"
"""The method name in a script's last entry, which calls nothing and only says how far to run."""


class Injected(NamedTuple):
    """A fault or an operation that took place. `row` is the length of the trace just before it."""

    kind: str
    time_us: int
    row: int


class _RecordedCall(NamedTuple):
    """A method call in a script. The first two fields are its position."""

    time_us: int
    event_count: int
    method: str
    arguments: tuple[Any, ...] = ()
    options: tuple[tuple[str, Any], ...] = ()  # the keyword arguments


class ScriptedSimulation(Simulation):
    """A ``Simulation`` that records a script, and skips the faults and operations in `omitted`.

    Each item of `omitted` is an ``Omission``. If `stop` is (count, violation), the run ends with that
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

        # What took place, for minimizing and for the report's list of faults
        self.injected: list[Injected] = []
        self.direct_cuts: dict[int, Injected] = {}
        """By time, the partitions that were made through ``network``. They are never omitted."""
        self.cuts_at: dict[int, frozenset[Ends]] = {}
        """By time, the links that were cut after the scenario's last call at that time."""
        self.rules_at: dict[int, Rule] = {}
        """The message rules, by the row that announces them."""

        self._work = 0  # the part of ``cost`` that the trace does not show
        self._stop = stop
        self._omitted: dict[str, list[tuple[int, int]]] = {}
        for kind, first_us, last_us in omitted:
            self._omitted.setdefault(kind, []).append((first_us, last_us))

        # The parts of the script
        self._link = link or Link()
        self._calls: list[_RecordedCall] = []
        self._fates: dict[Delivery, str] = {}
        """For each delivery that a rule selected, its action: "drop", "hold" or "copy"."""
        self._crash_points: dict[tuple[NodeId, int], int] = {}
        """The number of effects after which a rule crashed a node, by (node, handler calls so far)."""

        self._instant_us = 0  # the time of the latest event
        self._events_at_instant = 0
        self._is_in_recorded_call = False
        self._methods: dict[str, Callable[..., None]] = {}  # by their names in a script

        # Wrap each method that a scenario may call, and the one in which the network draws its random faults.
        self._wrap_methods(self, METHODS + RULE_METHODS)
        self._wrap_methods(self.network, NETWORK_METHODS, prefix="network.")
        self.network.arrivals = self._arrivals  # type: ignore[method-assign]

    @property
    def calls(self) -> int:
        """The number of method calls recorded in the script."""
        return len(self._calls)

    @property
    def cost(self) -> int:
        """A deterministic measure of the run's CPU time: trace events, queue items and calls of ``run``."""
        return len(self._rows) + self._work

    def run(self, until_ms: float) -> Simulation:
        self._work += POLL_COST
        return super().run(until_ms)

    def injected_of(self, group: str) -> list[Injected]:
        """Return the injected events that belong to `group`: FAULTS, OPERATIONS or a single kind."""
        return [event for event in self.injected if group in (event.kind, group_of(event.kind))]

    def timers(self, id: NodeId) -> list[Any]:
        """Return the names of the pending timers of node `id`."""
        return list(self._members[id].timers)

    def script(self) -> dict[str, Any]:
        """Encode the link settings, the scenario's calls and the rules' decisions for ``follow``.

        "calls" is a list of JSON texts, and each other value is one JSON text:

        - "link": the initial link settings.
        - "calls": the fields of each ``_RecordedCall``.
        - "fates", if rules selected messages: [source, destination, sequence number, action] for each.
        - "crashes", if rules crashed nodes: [node, handler calls so far, effects before the crash] for each.
        """
        link = {name: getattr(self._link, name) for name in Link.__slots__}
        calls = [*self._calls, _RecordedCall(*self._position(), END_OF_RUN)]
        script: dict[str, Any] = {
            "link": canonical(link),
            "calls": [canonical(encode(tuple(call))) for call in calls],
        }
        for name, decisions in ("fates", self._fates), ("crashes", self._crash_points):
            if decisions:
                script[name] = canonical([[*key, value] for key, value in decisions.items()])
        return script

    def follow(self, script: Mapping[str, Any], classes: Mapping[str, type]) -> None:
        """Replay the calls of a script at their recorded positions. Raise ValueError for an invalid script.

        `classes` maps names to message classes, for decoding the calls' arguments.
        """
        fates = json.loads(script.get("fates", "[]"))
        self._fates = {(source, destination, sequence): fate for source, destination, sequence, fate in fates}
        crashes = json.loads(script.get("crashes", "[]"))
        self._crash_points = {(node, handler_calls): effects for node, handler_calls, effects in crashes}

        # Make the engine call ``_offer_to_rules`` and ``_apply_crash_rules``, although a replay has no rules.
        self._is_intercepting = bool(self._fates)
        self._inspects_effects = True

        with without_collection():
            for call in script["calls"]:
                time_us, event_count, name, arguments, options = decode(json.loads(call), classes)
                self._run_to_position(time_us, event_count)
                if name in self._methods:
                    self._methods[name](*arguments, **dict(options))
                elif name != END_OF_RUN:
                    raise ValueError(f"the script has an unknown action {name!r}")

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

    def _events_at(self, time_us: int) -> int:
        """Count the events processed so far at `time_us`, which is the present or a later time."""
        return self._events_at_instant if self._instant_us == time_us else 0

    def _position(self) -> tuple[int, int]:
        """Return the current time in microseconds, and the number of events processed at that instant."""
        return self.now_us, self._events_at(self.now_us)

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
            kind = _kind_of_call(name, arguments)
            if kind and self._is_omitted_now(kind):
                return None

            self._calls.append(
                _RecordedCall(
                    *self._position(), name, _encodable(arguments), _encodable(tuple(options.items()))
                )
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

    def _is_omitted_now(self, kind: str) -> bool:
        intervals = (*self._omitted.get(kind, ()), *self._omitted.get(group_of(kind), ()))
        return any(first <= self.now_us <= last for first, last in intervals)

    def _record_unless_omitted(self, kind: str, row: int) -> bool:
        """Record an imminent fault or operation and return True, or return False if it is omitted."""
        if self._is_omitted_now(kind):
            return False
        self.injected.append(Injected(kind, self.now_us, row))
        return True

    # -- overrides of the simulator's engine ----------------------------------------------------

    def _add(self, rule: Rule) -> Rule:
        """Install a rule unless it is omitted. Crash rules are omitted later, in ``_apply_crash_rules``."""
        if rule._action == CRASH:
            return super()._add(rule)
        if self.violation or not self._record_unless_omitted(INTERCEPTION, len(self._rows)):
            return rule  # the scenario still gets its rule, which selects nothing
        self.rules_at[len(self._rows)] = rule
        return super()._add(rule)

    def _offer_to_rules(self, delivery: Delivery, message: Any) -> RuleDecision | None:
        """Record the rules' decision on a message. A replay has no rules, and uses the recorded one."""
        decision = super()._offer_to_rules(delivery, message)
        if decision is not None:
            self._fates[delivery] = decision.action
            return decision
        recorded_action = self._fates.get(delivery)
        return None if recorded_action is None else RuleDecision(recorded_action)

    def _apply_crash_rules(self, member: Member, effects: list[Effect]) -> int | None:
        """Record where a rule crashes the node. A replay has no rules, and uses the recorded point."""
        if self._rules and not self._is_omitted_now("crash"):
            effect_count = super()._apply_crash_rules(member, effects)
            if effect_count:
                self._crash_points[member.id, self.events] = effect_count
        return self._crash_points.get((member.id, self.events))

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

    def _invoke(self, member: Member) -> None:
        """Start a client's next operation or, if it is omitted, schedule the one after it."""
        if self._record_unless_omitted(f"{OPERATIONS} of {member.id}", len(self._rows)):
            return super()._invoke(member)
        member.waiting += 1  # the index of the client's next operation in its workload, ``calls``
        if member.waiting < len(member.calls):
            self._schedule_invocation(member, first=False)
        return None

    def _before_effects(self, member: Member, effects: list[Effect]) -> None:
        """Cancel a crash inside this handler if it is omitted."""
        super()._before_effects(member, effects)
        is_about_to_crash = member.crash_after is not None
        if is_about_to_crash and not self._record_unless_omitted("crash", row=len(self._rows) - 1):
            member.crash_after = None

    def _apply(self, member: Member, effects: list[Effect]) -> None:
        """Apply a handler's effects, and end the run if it has reached `stop`."""
        super()._apply(member, effects)
        if self._stop:
            handler_calls_max, violation = self._stop
            if self.events == handler_calls_max:
                self.violation = replace(violation, at=len(self._rows) - 1)

    def _arrivals(self, channel: Channel, message: Any) -> list[tuple[int, Any]]:
        """Return a message's deliveries as (delay, content), like ``Network.arrivals``, minus omitted faults.

        A fault is drawn first and then undone, so that later messages get the same random numbers.
        """
        drawn = Network.arrivals(self.network, channel, message)
        send_row = len(self._rows) - 1
        mean_delay_us = (channel.least_us + channel.most_us) // 2

        def undo_if_omitted(kind: str) -> bool:
            """Uncount a drawn fault and return True if it is omitted. Otherwise, record it."""
            if self._record_unless_omitted(kind, send_row):
                return False
            self.faults[kind] -= 1
            return True

        if not drawn:
            if not channel.is_cut and undo_if_omitted("loss"):
                return [(mean_delay_us, message)]
            return []
        if len(drawn) > 1 and undo_if_omitted("duplication"):
            drawn = drawn[:1]

        arrivals = []
        for delay_us, content in drawn:
            is_late = delay_us > channel.most_us
            if is_late and undo_if_omitted("late"):
                delay_us = mean_delay_us
            is_corrupted = content is not message
            if is_corrupted and undo_if_omitted("corruption"):
                content = message
            arrivals.append((delay_us, content))
        return arrivals


def _kind_of_call(name: str, arguments: Sequence[Any]) -> str | None:
    """Return the kind of fault or operation that a call injects, or None if it is never omitted."""
    if name == "invoke" and arguments:
        client = arguments[0]
        return f"{OPERATIONS} of {client}"
    return FAULT_KIND_BY_METHOD.get(name)


def group_of(kind: str) -> str:
    """Return the group, FAULTS or OPERATIONS, to which the event kind `kind` belongs."""
    return OPERATIONS if kind.startswith(OPERATIONS) else FAULTS


def link_of(script: Mapping[str, Any]) -> Link:
    """Return the initial link settings recorded in `script`."""
    return Link(**{name: _encodable(value) for name, value in json.loads(script["link"]).items()})


def _encodable(value: Any) -> Any:
    """Convert lists to tuples and network changes to strings, as in the fields of a message."""
    if isinstance(value, NetworkChange):
        return str(value)
    return tuple(map(_encodable, value)) if type(value) in (list, tuple) else value
