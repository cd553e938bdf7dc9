"""A simulation that records its scenario's faults and operations as a script, and can omit some of them.

A *scenario* is the test code that drives a simulation. To minimize a failure, ``judging.minimize`` runs it
again with omissions. With ``omitted=[("crash", 0, 500_000)]``, for example, nothing crashes in the first half
second. Events are identified by kind and time, because a scenario reacts to the nodes and may make different
calls in the new run. The run is unchanged up to the first omission.

``script()`` returns the scenario's calls, such as ``crash("n1")`` at 700 ms, and ``follow(script)`` repeats
them in a new simulation. This is needed because students do not have the code of hidden checks.

A script is a dict. "calls" is a list of JSON texts, and each other value is one JSON text:

- "link": the initial link settings.
- "calls": each call of the scenario, as (time, events processed at that time, method, arguments, options).
- "fates": for each delivery that a *rule* selected, whether it was dropped, held or copied. A rule is a fault
  with a predicate, such as "drop all votes".
- "crashes": for each handler in which a rule crashed its node, the number of effects before the crash.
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
FAULT_OF = {
    "crash": "crash", "pause": "pause", "partition": "partition", "cut": "partition", "slow": "slow",
    "set_clock": "clock", "deliver_copy": LATE_COPY,
}  # fmt: skip
"""The kind of fault that each method injects. Repairs such as ``heal`` are never omitted."""
METHODS = (*FAULT_OF, "crash_within", "restart", "resume", "set_link", "heal", "invoke")
RULE_METHODS = ("_announce", "_redeliver")
"""The methods that are called by interception rules (see ``interception``).

A rule's predicate cannot be serialized, so a script records these calls and the rule's decisions instead.
"""
NETWORK_METHODS = ("set_link", "slow", "cut", "partition", "heal")


class Injected(NamedTuple):
    """A fault or an operation that took place. `row` is the length of the trace just before it."""

    kind: str
    time_us: int
    row: int


class ScriptedSimulation(Simulation):
    """A ``Simulation`` that records a script, and skips the faults and operations in `omitted`.

    If `stop` is (a number of events, a violation), the run ends with that violation after those events.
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
        self._calls: list[tuple[Any, ...]] = []
        self._fates: dict[Delivery, str] = {}
        self._crashes: dict[tuple[NodeId, int], int] = {}  # by (node, number of earlier events in the run)

        self._instant_us = 0  # the time of the latest event
        self._events_at_instant = 0
        self._is_nested = False  # a recorded method is running, so the calls that it makes are not recorded
        self._methods: dict[str, Callable[..., None]] = {}  # by their names in a script

        # Wrap each method that a scenario may call, and the one in which the network draws its random faults.
        self._record_calls(self, METHODS + RULE_METHODS)
        self._record_calls(self.network, NETWORK_METHODS, prefix="network.")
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
        """Encode the link settings, the scenario's calls and the rules' decisions as JSON, for ``follow``."""
        link = {name: getattr(self._link, name) for name in Link.__slots__}
        calls = [*self._calls, (*self._position(), "end", (), ())]
        script: dict[str, Any] = {
            "link": canonical(link),
            "calls": [canonical(encode(call)) for call in calls],
        }
        for name, decisions in ("fates", self._fates), ("crashes", self._crashes):
            if decisions:
                script[name] = canonical([[*key, value] for key, value in decisions.items()])
        return script

    def follow(self, script: Mapping[str, Any], classes: Mapping[str, type]) -> None:
        """Replay the calls of a script at their recorded times. Raise ValueError for an invalid script."""
        fates = json.loads(script.get("fates", "[]"))
        self._fates = {(source, destination, sequence): fate for source, destination, sequence, fate in fates}
        crashes = json.loads(script.get("crashes", "[]"))
        self._crashes = {(node, event): count for node, event, count in crashes}
        self._is_intercepting = bool(self._fates)
        self._inspects_effects = True

        with without_collection():
            for call in script["calls"]:
                time_us, event_count, name, arguments, options = decode(json.loads(call), classes)
                self._run_to_position(time_us, event_count)
                if name in self._methods:
                    self._methods[name](*arguments, **dict(options))
                elif name != "end":
                    raise ValueError(f"the script has an unknown action {name!r}")

    def _run_to_position(self, time_us: int, event_count: int) -> None:
        """Process all events before `time_us`, and the first `event_count` events at that time."""
        while self._heap and self.violation is None:
            next_position = (self._heap[0][TIME], self._events_at(time_us))
            if next_position >= (time_us, event_count):
                break
            self._play(heappop(self._heap))
        if self.violation is None:
            self.now_us = max(self.now_us, time_us)

    def _events_at(self, time_us: int) -> int:
        return self._events_at_instant if self._instant_us == time_us else 0

    def _position(self) -> tuple[int, int]:
        """Return the current time in microseconds, and the number of events processed at that instant."""
        return self.now_us, self._events_at(self.now_us)

    # -- recording and omitting -----------------------------------------------------------------

    def _record_calls(self, owner: object, names: Iterable[str], prefix: str = "") -> None:
        """Replace the named methods of `owner` with wrappers that record their calls."""
        for name in names:
            wrapper = self._recording_wrapper(prefix + name, getattr(owner, name))
            self._methods[prefix + name] = wrapper
            setattr(owner, name, wrapper)

    def _recording_wrapper(self, name: str, method: Callable[..., None]) -> Callable[..., None]:
        """Wrap `method`, so that each call is either omitted, or added to the script and made."""

        def record(*arguments: Any, **options: Any) -> None:
            if self._is_nested:
                return method(*arguments, **options)
            if self.violation:  # the run has ended, so a report must not show a later fault
                return None
            if name.endswith("partition"):
                arguments = tuple(sides_of(arguments))
            kind = _kind_of_call(name, arguments)
            if kind and self._omits(kind):
                return None

            self._calls.append(
                (*self._position(), name, _encodable(arguments), _encodable(tuple(options.items())))
            )
            row = len(self._rows)
            self._is_nested = True
            try:
                method(*arguments, **options)
            finally:
                self._is_nested = False
            self._note_faults_of_call(name, row)
            return None

        return record

    def _note_faults_of_call(self, name: str, row: int) -> None:
        """Record what a call of the method `name` has injected. Before it, the trace had `row` rows."""
        had_effect = len(self._rows) > row
        if name in FAULT_OF and had_effect:
            self.injected.append(Injected(FAULT_OF[name], self.now_us, row))
        if name in ("network.cut", "network.partition"):
            self.direct_cuts[self.now_us] = Injected("partition", self.now_us, row)
        self.cuts_at[self.now_us] = self.network.cuts

    def _omits(self, kind: str) -> bool:
        intervals = (*self._omitted.get(kind, ()), *self._omitted.get(group_of(kind), ()))
        return any(first <= self.now_us <= last for first, last in intervals)

    def _record_unless_omitted(self, kind: str, row: int) -> bool:
        """Record an imminent fault or operation and return True, or return False if it is omitted."""
        if self._omits(kind):
            return False
        self.injected.append(Injected(kind, self.now_us, row))
        return True

    # -- overrides of the simulator's engine ----------------------------------------------------

    def _add(self, rule: Rule) -> Rule:
        """Install a rule unless it is omitted. Crash rules are omitted later, in ``_apply_crash_rules``."""
        if rule._action == CRASH:
            return super()._add(rule)
        if self.violation or not self._record_unless_omitted(INTERCEPTION, len(self._rows)):
            return rule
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
        if self._rules and not self._omits("crash"):
            effect_count = super()._apply_crash_rules(member, effects)
            if effect_count:
                self._crashes[member.id, self.events] = effect_count
        return self._crashes.get((member.id, self.events))

    def _play(self, event: PendingEvent) -> None:
        """Process an event, and count it for ``_position``, so that a replay can put calls between events."""
        self._work += 1
        time_us, kind, source, _, _, _ = event
        if kind == CONTROL and source:  # a boot is also CONTROL, but has no source
            pass  # ``at`` callbacks are not replayed, so do not count them
        elif time_us == self._instant_us:
            self._events_at_instant += 1
        else:
            self._instant_us = time_us
            self._events_at_instant = 1
        super()._play(event)

    def _invoke(self, member: Member) -> None:
        if self._record_unless_omitted(f"{OPERATIONS} of {member.id}", len(self._rows)):
            return super()._invoke(member)
        member.waiting += 1  # skip the omitted operation
        if member.waiting < len(member.calls):
            self._schedule_invocation(member, first=False)
        return None

    def _before_effects(self, member: Member, effects: list[Effect]) -> None:
        """Cancel a crash inside this handler if it is omitted."""
        super()._before_effects(member, effects)
        if member.crash_after is not None and not self._record_unless_omitted("crash", len(self._rows) - 1):
            member.crash_after = None

    def _apply(self, member: Member, effects: list[Effect]) -> None:
        super()._apply(member, effects)
        if self._stop:
            last_event, violation = self._stop
            if self.events == last_event:
                self.violation = replace(violation, at=len(self._rows) - 1)

    def _arrivals(self, channel: Channel, message: Any) -> list[tuple[int, Any]]:
        """Return a message's deliveries as (delay, content), like ``Network.arrivals``, minus omitted faults.

        A fault is drawn first and then undone, so that later messages get the same random numbers.
        """
        drawn = Network.arrivals(self.network, channel, message)
        row = len(self._rows) - 1
        mean_delay_us = (channel.least_us + channel.most_us) // 2

        def undo_if_omitted(kind: str) -> bool:
            if self._record_unless_omitted(kind, row):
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
            if delay_us > channel.most_us and undo_if_omitted("late"):
                delay_us = mean_delay_us
            if content is not message and undo_if_omitted("corruption"):
                content = message
            arrivals.append((delay_us, content))
        return arrivals


def _kind_of_call(name: str, arguments: Sequence[Any]) -> str | None:
    """Return the kind of fault or operation that a call injects, or None if it is never omitted."""
    if name == "invoke" and arguments:
        client = arguments[0]
        return f"{OPERATIONS} of {client}"
    return FAULT_OF.get(name)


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
