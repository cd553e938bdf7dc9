"""Learn each server's state machine by running its handlers, so that the search can branch from any state.

In the grader's sandbox, a node cannot be copied. It returns to an earlier state by starting again and
repeating the events that led there. Each such call of a node is a *request*, the unit of the search's budget.

States with equal attributes, storage and timers are merged. A server may have other state, such as its random
number generator, so a schedule that fails here must be confirmed in a real run.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple

from given import Decided

from labkit import NodeId, System
from labkit.testing import Effect, Program, canonical, encode

Values = frozenset[str]
"""Some of the clients' proposals."""
EventKind = Literal["deliver", "timer", "start"]


@dataclass(eq=False, slots=True)
class Event:
    """A delivery, a timeout or a start at `server`. Equal events are one object, which is quick to hash."""

    kind: EventKind
    server: NodeId
    source: NodeId | None
    data: Any  # the message, or the timer's name
    values: Values  # the proposals that occur in `data`


class Path(NamedTuple):
    """How to bring a server into a state: start this incarnation from `storage`, and repeat `events`."""

    storage: dict[str, Any]
    incarnation: int
    events: tuple[Event, ...] = ()


@dataclass(eq=False, slots=True)
class State:
    """A state of one server, with the transitions from it that are known so far."""

    server: NodeId
    attributes: dict[str, Any]
    storage: dict[str, Any]
    timers: tuple[Event, ...]
    path: Path
    transitions: dict[Event, Transition] = field(default_factory=dict)


class Outcome(NamedTuple):
    """The result of a handler's effects."""

    storage: dict[str, Any]
    timers: tuple[Event, ...]
    sent: tuple[Event, ...]  # the messages to servers
    decisions: tuple[str, ...]
    has_raised: bool
    adopted: Values
    """The proposals that it saved, except those that it had saved before and did not receive or pass on."""


class Transition(NamedTuple):
    """A handler call that leads to `target`."""

    target: State
    outcome: Outcome
    shape: str
    """The input's type, the attributes that changed, and the types of the messages sent, without any data."""
    effects: Sequence[Effect] = ()
    cuts: tuple[int, ...] = ()
    """The numbers of effects after which a crash loses a save, but not an earlier send or save."""


class StateMachines:
    """The servers of `system`, whose clients propose `values`. `requests` counts the calls of the servers."""

    def __init__(self, program: Program, system: System, seed: str, values: Sequence[str]) -> None:
        self.requests = 0
        self._values = values
        roles = dict(system.members)
        self._handles = {
            server: program.handle(roles[server], server, system.node_ids, roles, seed)
            for server in system.node_ids
        }
        self._current: dict[NodeId, State] = {}  # the state that each handle is in
        self._events: dict[object, Event] = {}
        self._states: dict[object, State] = {}
        self._boots: dict[object, Transition] = {}
        self._values_by_data: dict[object, Values] = {}

    def event(self, kind: EventKind, server: NodeId, source: NodeId | None = None, data: Any = None) -> Event:
        """Return the one event with these fields."""
        key = kind, server, source, data
        event = self._events.get(key)
        if event is None:
            event = self._events[key] = Event(kind, server, source, data, self._values_in(data))
        return event

    def boot(self, server: NodeId, storage: dict[str, Any], incarnation: int) -> Transition:
        """Return the transition in which a server starts from `storage`."""
        key = server, frozenset(storage.items()), incarnation
        if key not in self._boots:
            blank = State(server, attributes={}, storage=storage, timers=(), path=Path(storage, incarnation))
            effects = self._start(server, blank.path)
            self._boots[key] = self._learn(blank, self.event("start", server), effects, blank.path)
        return self._boots[key]

    def transition(self, state: State, event: Event) -> Transition:
        """Return the transition for a delivery or a timeout. Run the handler only if it is not known yet."""
        if known := state.transitions.get(event):
            return known
        storage, incarnation, events = state.path
        if self._current[state.server] is not state:
            self._start(state.server, state.path)
            for earlier in events:
                self._handle(earlier)
        path = Path(storage, incarnation, (*events, event))
        state.transitions[event] = self._learn(state, event, self._handle(event), path)
        return state.transitions[event]

    def crash_within(self, state: State, event: Event, cut: int, incarnation: int) -> Transition:
        """Like `transition`, but the server crashes after `cut` effects, and restarts."""
        whole = self.transition(state, event)
        before = self._outcome(state, event, whole.effects[:cut])
        restart = self.boot(state.server, before.storage, incarnation)
        outcome = restart.outcome._replace(
            sent=before.sent + restart.outcome.sent,
            decisions=before.decisions + restart.outcome.decisions,
            adopted=before.adopted,
        )
        return Transition(restart.target, outcome, f"{whole.shape}, cut after {cut}")

    def close(self) -> None:
        """Release the servers, and break the cycles between states, so that their memory is freed."""
        for handle in self._handles.values():
            handle.close()
        for state in self._states.values():
            state.transitions.clear()

    def _start(self, server: NodeId, path: Path) -> list[Effect]:
        self.requests += 1
        handle = self._handles[server]
        handle.close()  # lets the grader reuse the process
        return handle.start(dict(path.storage), path.incarnation, None)

    def _handle(self, event: Event) -> list[Effect]:
        self.requests += 1
        handle = self._handles[event.server]
        if event.source is None:
            return handle.fire(event.data, None)
        return handle.deliver(event.source, event.data, None)

    def _learn(self, before: State, event: Event, effects: list[Effect], path: Path) -> Transition:
        """Return the transition that a server has just made, at the end of `path`."""
        effects = [effect for effect in effects if effect[0] != "print"]  # a cut does not count these
        outcome = self._outcome(before, event, effects)
        after = self._current[before.server] = self._current_state(before.server, outcome, path)

        changed = [name for name, value in before.attributes.items() if after.attributes.get(name) != value]
        sent_types = sorted({type(one.data).__name__ for one in outcome.sent})
        origin = "itself" if event.source == event.server else "elsewhere"
        shape = " ".join([type(event.data).__name__, origin, *changed, *sent_types])

        lasting = [index for index, effect in enumerate(effects) if effect[0] in ("send", "save")]
        cuts = tuple(index for index in lasting[1:] if effects[index][0] == "save")
        return Transition(after, outcome, shape, effects, cuts)

    def _current_state(self, server: NodeId, outcome: Outcome, path: Path) -> State:
        """Return the state that a server is in. If that is known already, keep the shorter path to it."""
        self.requests += 1
        attributes = {} if outcome.has_raised else self._handles[server].attributes()
        key = server, tuple(attributes.items()), frozenset(outcome.storage.items()), frozenset(outcome.timers)
        state = self._states.setdefault(key, State(server, attributes, outcome.storage, outcome.timers, path))
        if len(path.events) < len(state.path.events):
            state.path = path
        return state

    def _outcome(self, before: State, event: Event, effects: Sequence[Effect]) -> Outcome:
        storage = before.storage
        timers = dict.fromkeys(timer for timer in before.timers if timer is not event)
        sent: list[Event] = []
        decisions: list[str] = []
        has_raised = False
        for effect in effects:
            match effect:
                case "send", receiver, message if receiver in self._handles:
                    sent.append(self.event("deliver", receiver, before.server, message))
                case "send", _, Decided(value):
                    decisions.append(value)
                case "save", fields:
                    storage = storage | fields
                case "set_timer", name, _, _:
                    timers[self.event("timer", before.server, data=name)] = None
                case "cancel_timer", name:
                    timers.pop(self.event("timer", before.server, data=name), None)
                case "error" | "unwritten", _:
                    has_raised = True

        sent.sort(key=lambda one: one.server)  # a loop over a set has another order in each process
        adopted = self._adopted(before.storage, storage, event, sent)
        return Outcome(storage, tuple(timers), tuple(sent), tuple(decisions), has_raised, adopted)

    def _adopted(self, old: dict[str, Any], new: dict[str, Any], event: Event, sent: list[Event]) -> Values:
        if new is old:
            return frozenset()
        saved = self._values_in(tuple(data for name, data in new.items() if data != old.get(name)))
        if not saved:
            return saved
        passed_on = event.values.union(*(one.values for one in sent if one.server != event.source))
        merely_kept = self._values_in(tuple(old.values())) - passed_on
        return saved - merely_kept

    def _values_in(self, data: Any) -> Values:
        """Return the proposals that occur anywhere in plain data."""
        values = self._values_by_data.get(data)
        if values is None:
            text = canonical(encode(data))  # unlike ``repr``, this is the same in the sandbox
            values = self._values_by_data[data] = frozenset(one for one in self._values if one in text)
        return values
