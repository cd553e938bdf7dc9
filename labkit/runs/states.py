"""The model checker's state space, with interned local states and memoized transitions.

A global state is one local state per *member* (node or client), plus a bit set (``emitted``) of all messages
sent and facts asserted so far. A *fact* is a (key, value) claim; two values for one key violate an invariant.
A transition depends only on the member's local state and the event, so each such pair is computed once and
shared by hundreds of global states. Half a million states take only about a thousand handler calls.

Many transitions are run twice. If the results differ, the program is reported as nondeterministic.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from labkit.mistakes import nondeterminism
from labkit.nodes import stops
from labkit.nodes.counterexample import Step
from labkit.nodes.events import row_of
from labkit.nodes.facts import RAISED, FactBook, Violation
from labkit.nodes.message import NodeId
from labkit.nodes.message_class import ignores_fields
from labkit.nodes.node import Effect
from labkit.nodes.program import LocalProgram, Unwritten
from labkit.nodes.trace import ENDS, event_of
from labkit.runs.actor import Actor, Done, Key
from labkit.runs.explorer import Experiment
from labkit.runs.frozen import NotComparable
from labkit.runs.runtime import by_kind

REPEATABLE = "the same state and event give the same result"

REPEATED, THEN_EACH = 50, 8
"""Run the first REPEATED transitions of each kind twice, and then one in every THEN_EACH transitions.

A kind is a node class with a message type, timer or operation. Sampling is enough, because nondeterminism
usually affects every call of a handler rather than one state in a thousand.
"""

Within = Callable[[NodeId, Mapping[str, Any]], bool]
"""A state constraint on (id, observable state), used to bound terms, ballots or log lengths."""


@dataclass(eq=False, slots=True)
class Edge:
    """A transition from one local state to the local state ``after``.

    ``need`` is the bit of the message that it receives, or 0. ``emitted`` contains the bits of the messages
    that it sends and the facts that it asserts, and ``facts`` contains only the facts. ``cost`` is 1 if the
    transition uses up a restart; ``need`` then also includes the lowest bit, which is set while restarts
    remain. ``broken`` is set if the handler raised an exception or was nondeterministic.
    """

    need: int
    after: Local
    emitted: int
    facts: int
    cost: int
    step: Step
    broken: Violation | None = None


class Local:
    """One local state of one member. Its transitions are computed lazily.

    ``loops`` are the self-loops, which only send messages or assert facts, and ``edges`` are the others.
    ``known`` is the bit set of messages tried in this state, and ``heeded`` is the subset that had an effect.
    ``options`` caches the enabled (edges, loops) for each subset of ``heeded``, because many global states
    have the same subset.
    """

    __slots__ = ("edges", "heeded", "is_within", "key", "known", "loops", "options", "view")

    def __init__(self, key: Key, view: Mapping[str, Any], is_within: bool) -> None:
        self.key, self.view, self.is_within = key, view, is_within
        self.known = self.heeded = 0
        self.edges: list[Edge] = []
        self.loops: list[Edge] = []
        self.options: dict[int, tuple[list[Edge], list[Edge]]] = {}


Global = tuple[tuple[Local, ...], int]
"""The local states, and a bit set of all sent messages, all asserted facts and the remaining restarts."""


class Space:
    """The local states, messages and facts of one experiment that have been discovered so far."""

    def __init__(
        self, experiment: Experiment, *, restarts: int = 0, cuts: bool = False, within: Within | None = None
    ) -> None:
        program = experiment.program
        self._program = LocalProgram.of(program) if isinstance(program, type) else program
        if culprit := next(filter(ignores_fields, self._program.classes.values()), None):
            raise NotComparable(f"{culprit.__name__} does not compare all of its fields.")
        self._experiment, self._cuts, self._within = experiment, cuts, within
        self.system = experiment.system
        self.members = [
            Actor(self._program, self.system, id, role, experiment.seed) for id, role in self.system.members
        ]
        self._inbox = [min(restarts, 1)] * len(self.members)
        self._places = {member.id: place for place, member in enumerate(self.members)}
        self.facts = 0
        self._bits: dict[tuple[Any, ...], int] = {}
        self.restarts = (1 << restarts) - 1
        self._emitted: list[tuple[Any, Any, Any]] = [(None, None, None)] * restarts
        self._facts_by_key: dict[Any, int] = {}
        self._locals: dict[tuple[int, Key], Local] = {}
        self._taken: dict[tuple[Any, ...], int] = {}
        self._deliveries: dict[int, Step] = {}  # maps a message's bit position to its delivery
        self._derive = by_kind(experiment.derive)
        self.handlers = self.work = 0

    def start(self) -> tuple[Global, Violation | None]:
        """Boot all members. Return the initial global state, and any violation in it."""
        edges = [self._edge(place, None, Step("start", m.id), 0, 0) for place, m in enumerate(self.members)]
        emitted = self.restarts
        for edge in edges:
            emitted |= edge.emitted
        broken = next((edge.broken for edge in edges if edge.broken), None)
        return (tuple(edge.after for edge in edges), emitted), broken or self.clash(
            emitted & self.facts, emitted
        )

    def options(self, place: int, local: Local, emitted: int) -> tuple[list[Edge], list[Edge]]:
        """Return the enabled (edges, self-loops) of `local`, the state of the member at index `place`."""
        heard = emitted & self._inbox[place]
        if heard | local.known != local.known or not local.options:
            self._grow(place, local, heard & ~local.known)
        heard &= local.heeded
        found = local.options.get(heard)
        if found is None:
            found = local.options[heard] = _enabled(local, heard)
        return found

    def close(self) -> None:
        """Delete all transitions, to break reference cycles and free the states immediately."""
        for local in self._locals.values():
            local.edges.clear()
            local.loops.clear()
            local.options.clear()

    def _grow(self, place: int, local: Local, fresh: int) -> None:
        """Compute the transitions of `local` for `fresh`, the messages not yet tried in this state."""
        if not local.options:
            self._open(place, local)
        local.known |= fresh
        fresh &= ~self.restarts
        while fresh:
            bit = fresh & -fresh
            fresh ^= bit
            self._add(place, local, self._deliveries[bit.bit_length() - 1], bit)

    def clash(self, new: int, emitted: int) -> Violation | None:
        """Return a violation if a fact in the bit set `new` contradicts a fact in `emitted`, or else None."""
        while new:
            bit = new & -new
            new ^= bit
            key, value, node = self._emitted[bit.bit_length() - 1]
            others = emitted & self._facts_by_key[key] & ~bit
            if others:
                book = FactBook()
                book.state(*self._emitted[others.bit_length() - 1], 0)
                return book.state(key, value, node, 0)
        return None

    # -- one local state ------------------------------------------------------------------------

    def _open(self, place: int, local: Local) -> None:
        id = self.members[place].id
        for name in local.key.timers:
            self._add(place, local, Step("timer", id, None, name), 0)
        if local.key.free:
            calls = self.members[place].calls
            self._add(place, local, Step("invoke", id, None, calls[local.key.waiting]), 0)
        if self.restarts and self.members[place].may_crash:
            self._keep(local, self._edge(place, local, Step("start", id), 0, 1))

    def _add(self, place: int, local: Local, step: Step, bit: int) -> None:
        edge = self._edge(place, local, step, bit, 0)
        asked = self.members[place].asked
        self._keep(local, edge)
        if self._cuts and self.restarts and self.members[place].may_crash and edge.broken is None:
            for cut in range(1, asked):
                cut_short = Step(step.kind, step.node, step.source, step.data, cut)
                self._keep(local, self._edge(place, local, cut_short, bit, 1))

    def _keep(self, local: Local, edge: Edge) -> None:
        leads_on = edge.after is not local or edge.broken or (edge.cost and edge.emitted)
        if leads_on or edge.emitted:
            (local.edges if leads_on else local.loops).append(edge)
            local.heeded |= edge.need

    def _edge(self, place: int, before: Local | None, step: Step, bit: int, cost: int) -> Edge:
        member = self.members[place]
        key_before = before.key if before else None
        done = member.run(key_before, step)
        self.handlers, self.work = self.handlers + 1, self.work + 1 + len(done.effects)
        broken = _raised(done.effects[-1]) if done.effects else None
        if broken is None and self._is_repeated(member, step):
            again = member.run(key_before, step)
            if again != done:
                if nondeterminism.observed.keys() - {nondeterminism.OTHER}:  # this gets a warning instead
                    raise NotComparable("a handler uses the wall clock or unseeded randomness")
                broken = Violation(REPEATABLE, _difference(step, done, again))
        emitted = self._all_emitted(member.id, step, done.effects)
        after = before if before and done.key == key_before else self._local(place, done.key)
        return Edge(bit | cost, after, emitted, emitted & self.facts, cost, step, broken)

    def _is_repeated(self, member: Actor, step: Step) -> bool:
        about = type(step.data) if step.kind == "deliver" else step.data
        kind = member.handle.role, step.kind, about, step.cut is None
        self._taken[kind] = taken = self._taken.get(kind, 0) + 1
        return taken <= REPEATED or taken % THEN_EACH == 0

    def _local(self, place: int, key: Key) -> Local:
        found = self._locals.get((place, key))
        if found is None:
            id, view = self.members[place].id, self.members[place].handle.observe()
            is_within = self._within is None or bool(self._within(id, view))
            found = self._locals[place, key] = Local(key, view, is_within)
        return found

    # -- bit sets -------------------------------------------------------------------------------

    def _all_emitted(self, id: NodeId, step: Step, effects: list[Effect]) -> int:
        emitted, derive = 0, self._derive
        if step.kind in derive:
            emitted = self._derived((None, step.kind, id, step.source, step.data, 0))
        for effect in effects:
            if effect[0] == "send":
                emitted |= self._message(id, effect[1], effect[2])
            elif effect[0] == "fact":
                emitted |= self._fact(effect[1], effect[2], id)
            if effect[0] in derive and effect[0] in ("send", "save", *ENDS):
                emitted |= self._derived(row_of(effect, id))
        return emitted

    def _derived(self, row: tuple[Any, ...]) -> int:
        facts, event = 0, event_of(row)
        for derive in self._derive[event.kind]:
            for key, value in derive(event):
                facts |= self._fact(key, value, event.node)
        return facts

    def _message(self, source: NodeId, to: NodeId, message: Any) -> int:
        envelope = source, to, message
        bit = self._bits.get(envelope)
        if bit is None:
            bit = self._bits[envelope] = 1 << len(self._emitted)
            self._deliveries[len(self._emitted)] = Step("deliver", to, source, message)
            self._emitted.append(envelope)
            self._inbox[self._places[to]] |= bit
        return bit

    def _fact(self, key: Any, value: Any, node: NodeId) -> int:
        bit = self._bits.get((key, value))
        if bit is None:
            bit = self._bits[key, value] = 1 << len(self._emitted)
            self._emitted.append((key, value, node))
            self._facts_by_key[key] = self._facts_by_key.get(key, 0) | bit
            self.facts |= bit
        return bit


def _enabled(local: Local, heard: int) -> tuple[list[Edge], list[Edge]]:
    """Return the (edges, self-loops) of `local` that the messages in the bit set `heard` enable.

    A self-loop is omitted if all of its messages and facts are already produced by earlier self-loops.
    """
    missing, loops, emitted = local.heeded ^ heard, [], 0
    for edge in local.loops:
        if not edge.need & missing and edge.emitted | emitted != emitted:
            loops.append(edge)
            emitted |= edge.emitted
    return [edge for edge in local.edges if not edge.need & missing], loops


def _raised(last: Effect) -> Violation | None:
    if last[0] == "unwritten":
        stops.report(last[1])
        raise Unwritten(last[1])
    return Violation(RAISED, last[1]) if last[0] == "error" else None


def _difference(step: Step, first: Done, second: Done) -> str:
    a, b = dict(first.key.attributes), dict(second.key.attributes)
    names = [f"{name} {a.get(name)!r} / {b.get(name)!r}" for name in {**a, **b} if a.get(name) != b.get(name)]
    acts = [f"{x[:3]} / {y[:3]}" for x, y in zip(first.effects, second.effects, strict=False) if x != y]
    found = "; ".join([*names, *acts]) or "a different number of effects"
    return (
        f"{step.node} is not deterministic: from the same state, the step `{step}` had two different "
        f"results: {found}. Look for a real clock, the random module, a global, or iteration over a set."
    )
