"""The graph that the model checker explores. ``breadth_first`` asks a ``Space`` which steps are possible.

Each *member* of the system (a node or a client) has its own graph. A ``Local`` is one state of that member,
and an ``Edge`` is one handler call, for example::

    follower that has not voted  --(requires RequestVote, emits Vote)-->  follower that voted for n1

A global state is one ``Local`` per member, plus the set ``emitted`` of all messages sent so far. An edge is
*enabled* if its message is in that set. The set also holds the remaining restarts, and the *facts* that nodes
have stated, such as "the leader of term 3 is n1"; contradicting facts violate an invariant. All these sets
are ints, with one bit for each element (see ``bit_table``).

An edge depends only on the member's state and the event, so it is computed once, on demand, and shared by
hundreds of global states. Half a million states take only about a thousand handler calls.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit.nodes import stops
from labkit.nodes.counterexample import ScheduleStep
from labkit.nodes.facts import RAISED, Violation
from labkit.nodes.message import NodeId
from labkit.nodes.message_class import ignores_fields
from labkit.nodes.node import Effect
from labkit.nodes.program import LocalProgram, Unwritten
from labkit.runs.actor import Actor, ActorState
from labkit.runs.bit_table import RESTART_BIT, BitTable
from labkit.runs.explorer import Experiment
from labkit.runs.frozen import NotComparable
from labkit.runs.repeatability import REPEATABLE as REPEATABLE
from labkit.runs.repeatability import RepeatabilityCheck
from labkit.runs.runtime import Ends

NO_MESSAGE = 0
"""The empty bit set, for a step that receives no message."""

SentMessages = Sequence[tuple[Ends, Any]]
"""A ((source, destination), message) pair for each send of a step, in order."""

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
    """The bits of the messages that it sends and the facts that it states."""
    facts: int
    """The bits of the facts alone."""
    restarts_used: int
    """The number of restarts that it uses up: 0 or 1."""
    step: ScheduleStep
    """The event that calls the handler."""
    effect_count: int
    """The number of the handler's *effects*: its sends, saves, timer changes and so on."""
    queued: SentMessages
    """The messages that it appends to FIFO links. Only ``FifoSpace`` has any."""
    violation: Violation | None = None
    """Set if the handler raised an exception or was nondeterministic."""


class Local:
    """One local state of one member. Its transitions are computed lazily."""

    __slots__ = ("edges", "is_in_bounds", "key", "loops", "options", "relevant", "tried", "view")

    def __init__(self, key: ActorState, view: Mapping[str, Any], is_in_bounds: bool) -> None:
        self.key = key  # the snapshot from which the member can be restored
        self.view = view  # its observable state
        self.is_in_bounds = is_in_bounds  # whether it satisfies the state constraint

        self.tried = 0  # the bit set of the messages that were tried in this state
        self.relevant = 0  # the subset of those that had an effect
        self.loops: list[Edge] = []  # the self-loops, which only send messages or state facts
        self.edges: list[Edge] = []  # all other transitions
        self.options: dict[int, tuple[list[Edge], list[Edge]]] = {}
        """The enabled (edges, loops) for each subset of ``relevant``. Many global states share a subset."""


Global = tuple[tuple[Local, ...], int]
"""The local states, and a bit set of all sent messages, all stated facts and the remaining restarts."""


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

        self._crashes_in_handlers = cuts
        self._within = within
        self.system = experiment.system
        self.members = [
            Actor(self._program, self.system, member_id, role, experiment.seed)
            for member_id, role in self.system.members
        ]
        self._locals: dict[tuple[int, ActorState], Local] = {}  # by index in ``members`` and snapshot
        self._repeatability = RepeatabilityCheck()

        self.bits = BitTable([member.id for member in self.members], restarts, experiment.derive)
        self.restarts = self.bits.restarts  # the mask of the bits that count the remaining restarts

        # The search reports the first of these counts, and limits the second.
        self.handlers = 0  # the number of handler calls
        self.work = 0  # the number of handler calls and their effects

    def start(self) -> tuple[Global, Violation | None]:
        """Boot all members. Return the initial global state, and any violation in it."""
        boots = [
            self._compute_edge(member_index, before=None, step=ScheduleStep("start", member.id))
            for member_index, member in enumerate(self.members)
        ]
        state = self._state_after(boots)

        for edge in boots:
            if edge.violation:
                return state, edge.violation
        _, emitted = state
        return state, self.bits.contradiction(emitted & self.bits.facts, emitted)

    def _state_after(self, boots: list[Edge]) -> Global:
        emitted = self.restarts
        for edge in boots:
            emitted |= edge.emitted
        return tuple(edge.after for edge in boots), emitted

    def options(self, member_index: int, local: Local, emitted: int) -> tuple[list[Edge], list[Edge]]:
        """Return the (edges, self-loops) of a member's state `local` that `emitted` enables.

        This runs the handlers for the events that are new to `local`, and caches their edges there.
        """
        inputs = emitted & self.bits.inputs[member_index]
        has_untried_inputs = (inputs | local.tried) != local.tried
        if has_untried_inputs or not local.options:
            self._try_inputs(member_index, local, inputs & ~local.tried)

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

    def _try_inputs(self, member_index: int, local: Local, untried: int) -> None:
        """Compute the transitions of `local` for `untried`, the messages not yet tried in this state."""
        is_first_visit = not local.options
        if is_first_visit:
            _store(local, self._spontaneous_edges(member_index, local))
        local.tried |= untried
        for message_bit, delivery in self.bits.deliveries(untried):
            _store(local, self._edges_for(member_index, local, delivery, message_bit))

    # -- one local state ------------------------------------------------------------------------

    def _spontaneous_edges(self, member_index: int, local: Local) -> list[Edge]:
        """Compute the edges that need no message: timeouts, a client's next operation, and a restart."""
        member = self.members[member_index]
        edges = []
        for name in local.key.timers:
            edges += self._edges_for(member_index, local, ScheduleStep("timer", member.id, data=name))
        if local.key.can_invoke:
            call = member.calls[local.key.next_call]
            edges += self._edges_for(member_index, local, ScheduleStep("invoke", member.id, data=call))
        if self.restarts and member.may_crash:
            edges.append(
                self._compute_edge(member_index, local, ScheduleStep("start", member.id), restarts_used=1)
            )
        return edges

    def _edges_for(
        self, member_index: int, local: Local, step: ScheduleStep, message_bit: int = NO_MESSAGE
    ) -> list[Edge]:
        """Compute the edge for `step`, and one for each possible crash between two of its effects."""
        completed = self._compute_edge(member_index, local, step, message_bit)
        edges = [completed]

        may_crash_inside = (
            self._crashes_in_handlers and self.restarts and self.members[member_index].may_crash
        )
        if may_crash_inside and completed.violation is None:
            for effects_before_crash in range(1, completed.effect_count):
                interrupted = ScheduleStep(
                    step.kind, step.node, step.source, step.data, cut=effects_before_crash
                )
                edges.append(
                    self._compute_edge(member_index, local, interrupted, message_bit, restarts_used=1)
                )
        return edges

    def _compute_edge(
        self,
        member_index: int,
        before: Local | None,
        step: ScheduleStep,
        message_bit: int = NO_MESSAGE,
        restarts_used: int = 0,
    ) -> Edge:
        """Run the handler for `step` in the state `before`, which is None for the first boot."""
        member = self.members[member_index]
        key_before = before.key if before else None
        result = member.run(key_before, step)
        effect_count = len(result.effects)
        self.handlers += 1
        self.work += 1 + effect_count

        violation = _exception_violation(result.effects[-1]) if result.effects else None
        if violation is None:
            violation = self._repeatability.sample(member, key_before, step, result)

        emitted, queued = self._emit(member.id, step, result.effects)
        facts = emitted & self.bits.facts
        after = before if before and result.key == key_before else self._intern(member_index, result.key)
        required = (message_bit | RESTART_BIT) if restarts_used else message_bit
        return Edge(required, after, emitted, facts, restarts_used, step, effect_count, queued, violation)

    def _emit(self, member_id: NodeId, step: ScheduleStep, effects: list[Effect]) -> tuple[int, SentMessages]:
        """Return a step's ``Edge.emitted`` and ``Edge.queued``. ``FifoSpace`` overrides this."""
        return self.bits.add_step(member_id, step, effects), ()

    def _intern(self, member_index: int, key: ActorState) -> Local:
        """Return the unique ``Local`` for `key`, which must be the member's current state."""
        local = self._locals.get((member_index, key))
        if local is None:
            member = self.members[member_index]
            view = member.handle.observe()
            is_in_bounds = self._within is None or bool(self._within(member.id, view))
            local = Local(key, view, is_in_bounds)
            self._locals[member_index, key] = local
        return local


def _store(local: Local, edges: list[Edge]) -> None:
    """Add each edge to ``local.edges`` or ``local.loops``. Discard it if it has no effect."""
    for edge in edges:
        # The search takes self-loops at once, so one that uses up a restart must be an ordinary edge.
        if edge.after is not local or edge.violation or (edge.restarts_used and edge.emitted):
            local.edges.append(edge)
        elif edge.emitted:
            local.loops.append(edge)
        else:
            continue
        local.relevant |= edge.required


def _enabled(local: Local, inputs: int) -> tuple[list[Edge], list[Edge]]:
    """Return the (edges, self-loops) of `local` that the messages in the bit set `inputs` enable.

    A self-loop is omitted if all of its messages and facts are already produced by earlier self-loops.
    """
    missing = local.relevant ^ inputs  # the difference, since `inputs` is a subset
    loops = []
    emitted = 0
    for edge in local.loops:
        if edge.required & missing:
            continue
        emits_more = (edge.emitted | emitted) != emitted
        if emits_more:
            loops.append(edge)
            emitted |= edge.emitted
    return [edge for edge in local.edges if not edge.required & missing], loops


def _exception_violation(last_effect: Effect) -> Violation | None:
    """Return a violation if the handler raised an exception, which is always its last effect.

    Raise Unwritten if it reached an exercise that the learner has not written yet.
    """
    if last_effect[0] == "unwritten":
        _, description = last_effect
        stops.report(description)
        raise Unwritten(description)
    if last_effect[0] == "error":
        _, description = last_effect
        return Violation(RAISED, description)
    return None
