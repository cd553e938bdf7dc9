"""The model checker's state space, with interned local states and memoized transitions.

A global state is one local state per *member* (node or client), plus a bit set (``emitted``) of all messages
sent and facts asserted so far. A *fact* is a (key, value) claim; two values for one key violate an invariant.
A transition depends only on the member's local state and the event, so each such pair is computed once and
shared by hundreds of global states. Half a million states take only about a thousand handler calls.

A *bit set* is an int. Its lowest bits count the remaining restarts, one bit for each. Every message and fact
gets the next free bit when it is first seen. For speed, the set operations are written inline::

    a | b, a & b, a & ~b    union, intersection, difference
    a | b == a              b is a subset of a
    a & -a                  the lowest bit of a
    a.bit_length() - 1      the position of the highest bit of a

A member's *place* is its index in ``Space.members``, and in a global state's tuple of local states.

Many transitions are run twice. If the results differ, the program is reported as nondeterministic.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from labkit.mistakes import nondeterminism
from labkit.nodes import stops
from labkit.nodes.counterexample import Step
from labkit.nodes.events import Row, row_of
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

ALWAYS_REPEATED = 50
REPEAT_INTERVAL = 8
"""Run the first ALWAYS_REPEATED transitions of each kind twice, and then one in every REPEAT_INTERVAL.

A kind is a node class with a message type, timer or operation. Sampling is enough, because nondeterminism
usually affects every call of a handler rather than one state in a thousand.
"""

RESTART_BIT = 1
"""The lowest bit of a bit set. If restarts are allowed, it is set as long as any remain."""
NO_MESSAGE = 0
"""The empty bit set, for a step that receives no message."""

Within = Callable[[NodeId, Mapping[str, Any]], bool]
"""A state constraint on (id, observable state), used to bound terms, ballots or log lengths."""


@dataclass(eq=False, slots=True)
class Edge:
    """A transition of one member from one local state to another."""

    required: int
    """The bits that enable it: that of the message it receives, and RESTART_BIT if it uses a restart."""
    after: Local
    """The member's new local state."""
    emitted: int
    """The bits of the messages that it sends and the facts that it asserts."""
    facts: int
    """The bits of the facts alone."""
    cost: int
    """The number of restarts that it uses up: 0 or 1."""
    step: Step
    violation: Violation | None = None
    """Set if the handler raised an exception or was nondeterministic."""


class Local:
    """One local state of one member. Its transitions are computed lazily."""

    __slots__ = ("edges", "is_within", "key", "loops", "options", "relevant", "tried", "view")

    def __init__(self, key: Key, view: Mapping[str, Any], is_within: bool) -> None:
        self.key = key  # the snapshot from which the member can be restored
        self.view = view  # its observable state
        self.is_within = is_within  # whether it satisfies the state constraint

        self.tried = 0  # the bit set of the messages that were tried in this state
        self.relevant = 0  # the subset of those that had an effect
        self.loops: list[Edge] = []  # the self-loops, which only send messages or assert facts
        self.edges: list[Edge] = []  # all other transitions
        self.options: dict[int, tuple[list[Edge], list[Edge]]] = {}
        """The enabled (edges, loops) for each subset of ``relevant``. Many global states share a subset."""


Global = tuple[tuple[Local, ...], int]
"""The local states, and a bit set of all sent messages, all asserted facts and the remaining restarts."""


class Space:
    """The local states, messages and facts of one experiment that have been discovered so far.

    A schedule may have up to `restarts` restarts. If `cuts` is true, a node may also crash inside a handler.
    """

    def __init__(
        self, experiment: Experiment, *, restarts: int = 0, cuts: bool = False, within: Within | None = None
    ) -> None:
        program = experiment.program
        self._program = LocalProgram.of(program) if isinstance(program, type) else program
        for message_class in self._program.classes.values():
            if ignores_fields(message_class):
                raise NotComparable(f"{message_class.__name__} does not compare all of its fields.")

        self._cuts = cuts
        self._within = within
        self._derive = by_kind(experiment.derive)
        self.system = experiment.system
        self.members = [
            Actor(self._program, self.system, member_id, role, experiment.seed)
            for member_id, role in self.system.members
        ]
        self._places = {member.id: place for place, member in enumerate(self.members)}
        self._locals: dict[tuple[int, Key], Local] = {}  # by place and snapshot

        # What the bits stand for. A message is (source, destination, message), and a fact is (key, value).
        self._bits: dict[tuple[Any, ...], int] = {}
        self._meanings: list[tuple[Any, Any, Any]] = [(None, None, None)] * restarts
        """By bit position: a placeholder for a restart, a message, or a fact and the node that stated it."""
        self._deliveries: dict[int, Step] = {}  # by the bit position of the message

        # Masks, each of which selects a part of a bit set.
        self.restarts = (1 << restarts) - 1
        self.facts = 0
        self._facts_by_key: dict[Any, int] = {}
        restart_input = RESTART_BIT if restarts else 0
        self._inputs = [restart_input] * len(self.members)  # by place: a restart, and the messages to it

        self._transition_counts: dict[tuple[Any, ...], int] = {}  # by kind, for ``_should_repeat``
        self.handlers = 0  # the number of handler calls
        self.work = 0  # the number of handler calls and their effects

    def start(self) -> tuple[Global, Violation | None]:
        """Boot all members. Return the initial global state, and any violation in it."""
        boots = [
            self._compute_edge(place, None, Step("start", member.id))
            for place, member in enumerate(self.members)
        ]
        emitted = self.restarts
        for edge in boots:
            emitted |= edge.emitted
        state = (tuple(edge.after for edge in boots), emitted)

        for edge in boots:
            if edge.violation:
                return state, edge.violation
        return state, self.clash(emitted & self.facts, emitted)

    def options(self, place: int, local: Local, emitted: int) -> tuple[list[Edge], list[Edge]]:
        """Return the enabled (edges, self-loops) of `local`, the state of the member at index `place`."""
        inputs = emitted & self._inputs[place]
        has_untried_inputs = inputs | local.tried != local.tried
        if has_untried_inputs or not local.options:
            self._try_inputs(place, local, inputs & ~local.tried)

        inputs &= local.relevant
        enabled = local.options.get(inputs)
        if enabled is None:
            enabled = _enabled(local, inputs)
            local.options[inputs] = enabled
        return enabled

    def close(self) -> None:
        """Delete all transitions, to break reference cycles and free the states immediately."""
        for local in self._locals.values():
            local.edges.clear()
            local.loops.clear()
            local.options.clear()

    def _try_inputs(self, place: int, local: Local, untried: int) -> None:
        """Compute the transitions of `local` for `untried`, the messages not yet tried in this state."""
        if not local.options:  # the first visit to this state
            self._add_spontaneous_steps(place, local)
        local.tried |= untried
        untried &= ~self.restarts
        while untried:
            bit = untried & -untried
            untried ^= bit
            self._add_step(place, local, self._deliveries[bit.bit_length() - 1], bit)

    def clash(self, new: int, emitted: int) -> Violation | None:
        """Return a violation if a fact in the bit set `new` contradicts a fact in `emitted`, or else None."""
        while new:
            bit = new & -new
            new ^= bit
            key, value, node = self._meanings[bit.bit_length() - 1]
            contradicting = emitted & self._facts_by_key[key] & ~bit
            if contradicting:
                other_fact = self._meanings[contradicting.bit_length() - 1]
                book = FactBook()  # it describes the violation
                book.state(*other_fact, 0)
                return book.state(key, value, node, 0)
        return None

    # -- one local state ------------------------------------------------------------------------

    def _add_spontaneous_steps(self, place: int, local: Local) -> None:
        """Add the transitions that need no message: timeouts, a client's next operation, and a restart."""
        member = self.members[place]
        for name in local.key.timers:
            self._add_step(place, local, Step("timer", member.id, None, name))
        if local.key.can_invoke:
            call = member.calls[local.key.next_call]
            self._add_step(place, local, Step("invoke", member.id, None, call))
        if self.restarts and member.may_crash:
            self._store(local, self._compute_edge(place, local, Step("start", member.id), cost=1))

    def _add_step(self, place: int, local: Local, step: Step, message_bit: int = NO_MESSAGE) -> None:
        """Add the transition for `step`, and one for each possible crash between two of its effects."""
        member = self.members[place]
        edge = self._compute_edge(place, local, step, message_bit)
        self._store(local, edge)

        may_crash_inside = self._cuts and self.restarts and member.may_crash
        if may_crash_inside and edge.violation is None:
            for cut in range(1, member.effect_count):
                interrupted = Step(step.kind, step.node, step.source, step.data, cut)
                self._store(local, self._compute_edge(place, local, interrupted, message_bit, cost=1))

    def _store(self, local: Local, edge: Edge) -> None:
        """Store a transition of `local` as an edge or a self-loop. Discard it if it has no effect."""
        if edge.after is not local or edge.violation or (edge.cost and edge.emitted):
            local.edges.append(edge)
        elif edge.emitted:
            local.loops.append(edge)
        else:
            return
        local.relevant |= edge.required

    def _compute_edge(
        self, place: int, before: Local | None, step: Step, message_bit: int = NO_MESSAGE, cost: int = 0
    ) -> Edge:
        """Run the handler for `step` in the state `before`, which is None for the first boot."""
        member = self.members[place]
        key_before = before.key if before else None
        result = member.run(key_before, step)
        self.handlers += 1
        self.work += 1 + len(result.effects)

        violation = _raised(result.effects[-1]) if result.effects else None
        if violation is None and self._should_repeat(member, step):
            second_result = member.run(key_before, step)
            if second_result != result:
                violation = _nondeterminism_violation(step, result, second_result)

        emitted = self._all_emitted(member.id, step, result.effects)
        after = before if before and result.key == key_before else self._intern(place, result.key)
        required = message_bit | RESTART_BIT if cost else message_bit
        return Edge(required, after, emitted, emitted & self.facts, cost, step, violation)

    def _should_repeat(self, member: Actor, step: Step) -> bool:
        """Count a transition, and return whether to run it a second time to test for nondeterminism."""
        trigger = type(step.data) if step.kind == "deliver" else step.data
        kind = member.handle.role, step.kind, trigger, step.cut is None
        count = self._transition_counts.get(kind, 0) + 1
        self._transition_counts[kind] = count
        return count <= ALWAYS_REPEATED or count % REPEAT_INTERVAL == 0

    def _intern(self, place: int, key: Key) -> Local:
        """Return the unique ``Local`` for `key`, which must be the member's current state."""
        local = self._locals.get((place, key))
        if local is None:
            member = self.members[place]
            view = member.handle.observe()
            is_within = self._within is None or bool(self._within(member.id, view))
            local = Local(key, view, is_within)
            self._locals[place, key] = local
        return local

    # -- bit sets -------------------------------------------------------------------------------

    def _all_emitted(self, member_id: NodeId, step: Step, effects: list[Effect]) -> int:
        """Return the bit set of the messages that a step sends, and the facts that it states or implies."""
        emitted = 0
        derive = self._derive
        if step.kind in derive:
            emitted = self._derived_facts((None, step.kind, member_id, step.source, step.data, 0))
        for effect in effects:
            if effect[0] == "send":
                _, destination, message = effect
                emitted |= self._message_bit(member_id, destination, message)
            elif effect[0] == "fact":
                _, key, value = effect
                emitted |= self._fact_bit(key, value, member_id)
            if effect[0] in derive and effect[0] in ("send", "save", *ENDS):
                emitted |= self._derived_facts(row_of(effect, member_id))
        return emitted

    def _derived_facts(self, row: Row) -> int:
        facts = 0
        event = event_of(row)
        for derive in self._derive[event.kind]:
            for key, value in derive(event):
                facts |= self._fact_bit(key, value, event.node)
        return facts

    def _message_bit(self, source: NodeId, destination: NodeId, message: Any) -> int:
        envelope = source, destination, message
        bit = self._bits.get(envelope)
        if bit is None:
            bit = self._bits[envelope] = 1 << len(self._meanings)
            self._deliveries[len(self._meanings)] = Step("deliver", destination, source, message)
            self._meanings.append(envelope)
            self._inputs[self._places[destination]] |= bit
        return bit

    def _fact_bit(self, key: Any, value: Any, node: NodeId) -> int:
        bit = self._bits.get((key, value))
        if bit is None:
            bit = self._bits[key, value] = 1 << len(self._meanings)
            self._meanings.append((key, value, node))
            self._facts_by_key[key] = self._facts_by_key.get(key, 0) | bit
            self.facts |= bit
        return bit


def _enabled(local: Local, inputs: int) -> tuple[list[Edge], list[Edge]]:
    """Return the (edges, self-loops) of `local` that the messages in the bit set `inputs` enable.

    A self-loop is omitted if all of its messages and facts are already produced by earlier self-loops.
    """
    missing = local.relevant ^ inputs
    loops = []
    emitted = 0
    for edge in local.loops:
        if not edge.required & missing and edge.emitted | emitted != emitted:
            loops.append(edge)
            emitted |= edge.emitted
    return [edge for edge in local.edges if not edge.required & missing], loops


def _raised(last_effect: Effect) -> Violation | None:
    """Return a violation if the handler raised an exception. Raise Unwritten for an unwritten exercise."""
    if last_effect[0] == "unwritten":
        stops.report(last_effect[1])
        raise Unwritten(last_effect[1])
    return Violation(RAISED, last_effect[1]) if last_effect[0] == "error" else None


def _nondeterminism_violation(step: Step, first: Done, second: Done) -> Violation:
    """Report two different results of one step. Raise NotComparable if the cause is already known."""
    known_causes = nondeterminism.observed.keys() - {nondeterminism.OTHER}
    if known_causes:  # they get a warning instead
        raise NotComparable("a handler uses the wall clock or unseeded randomness")

    details = "; ".join(_differences(first, second)) or "a different number of effects"
    return Violation(
        REPEATABLE,
        f"{step.node} is not deterministic: from the same state, the step `{step}` had two different "
        f"results: {details}. Look for a real clock, the random module, a global, or iteration over a set.",
    )


def _differences(first: Done, second: Done) -> list[str]:
    """Describe the attributes and the effects in which two results differ."""
    differences = []
    first_state = dict(first.key.attributes)
    second_state = dict(second.key.attributes)
    for name in first_state | second_state:
        if first_state.get(name) != second_state.get(name):
            differences.append(f"{name} {first_state.get(name)!r} / {second_state.get(name)!r}")
    for first_effect, second_effect in zip(first.effects, second.effects, strict=False):
        if first_effect != second_effect:
            differences.append(f"{first_effect[:3]} / {second_effect[:3]}")
    return differences
