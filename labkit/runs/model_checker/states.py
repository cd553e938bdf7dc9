"""The graph that the model checker explores. ``breadth_first`` asks a ``Space`` which steps are possible.

Here is one step between two global states:

    bit 0: one restart remains    bit 1: RequestVote from n1 to n2    bit 2: the fact "n2 voted for n1"

    ((candidate, follower), 0b011)  --n2 receives RequestVote-->  ((candidate, voter), 0b111)

This step is an ``Edge`` of n2 that requires 0b010 and emits 0b100. The message stays in the set, so it can
arrive again. Two facts that contradict each other violate an invariant.

The lowest bits count the remaining restarts in unary. With a budget of two, ``restart_mask`` is 0b11, and the
search counts down 0b11, 0b01, 0b00. So bit 0, RESTART_BIT, is set as long as any restart remains.

An edge depends only on the member's state and the event, so it is computed once, on demand, and shared by
hundreds of global states. Half a million states take only about a thousand handler calls.

Sharing is valid only if the same state and event always give the same result. A handler that sends the value
of a global counter gives two results. ``RepeatabilityCheck`` detects that by running some handlers twice.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from labkit.loading.mistakes import nondeterminism
from labkit.nodes.events import Effect, Row, row_of
from labkit.nodes.facts import RAISED, Violation
from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram, Unwritten
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.message import NodeId
from labkit.nodes.plain_data.message_class import ignores_fields
from labkit.nodes.system import Members
from labkit.nodes.trace import ENDS, event_of
from labkit.runs.derived_facts import Derive, by_kind
from labkit.runs.model_checker.actor import Actor, ActorState, StepResult
from labkit.runs.model_checker.frozen import NotComparable, thaw
from labkit.runs.model_checker.histories import ClientEvents, Histories, HistoryState
from labkit.runs.model_checker.inboxes import Batch
from labkit.runs.model_checker.member_graph import (
    RESTART_BIT,
    BitSet,
    BitTable,
    Edge,
    EdgesAndLoops,
    LocalState,
)
from labkit.runs.model_checker.observed_state import ObservedState, StateWithHistory
from labkit.runs.schedules.experiment import Experiment, Judge

NO_MESSAGE = 0
"""The empty bit set, for a step that receives no message."""


Within = Callable[[NodeId, Mapping[str, Any]], bool]
"""A state constraint on (id, observable state), used to bound terms, ballots or log lengths."""


GlobalState = tuple[tuple[LocalState, ...], BitSet]
"""The local states, and a bit set of all sent messages, all stated facts and the remaining restarts."""


class Space:
    """The local states, messages and facts of one experiment that have been discovered so far.

    A schedule may have up to `restarts` restarts. If `cuts` is true, a node may also crash inside a handler.
    With a `judge` or `keeps_history`, each global state also has a ``HistoryState``, which follows the
    members' local states. With `unique_ids`, no two clients use the same operation id, as in a run, and it is
    a violation to end an operation twice.
    """

    def __init__(
        self,
        experiment: Experiment,
        *,
        restarts: int = 0,
        cuts: bool = False,
        within: Within | None = None,
        judge: Judge | None = None,
        unique_ids: bool = False,
        keeps_history: bool = False,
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
            Actor(self._program, self.system, member_id, role, experiment.seed, checks_responses=unique_ids)
            for member_id, role in self.system.members
        ]
        self._locals: dict[tuple[int, ActorState], LocalState] = {}  # by index in ``members`` and snapshot
        self._repeatability = RepeatabilityCheck()
        self.ended: dict[str, set[tuple[NodeId, int]]] = {"ok": set(), "fail": set()}
        """By outcome, the operations that have it in some step, as (client, index in its workload)."""
        self._histories = Histories(judge) if judge or keeps_history else None
        self._invariant = experiment.invariant
        self._valid: set[tuple[LocalState, ...]] = set()  # the local states that satisfy the invariant
        self.at_rest = experiment.at_rest
        self.has_conditions = bool(self._invariant or self.at_rest)
        self._indexes = Members({member.id: index for index, member in enumerate(self.members)})
        if judge or unique_ids:
            next_id = 0
            for member in self.members:
                member.operation_ids = range(next_id, next_id + len(member.calls))
                next_id += len(member.calls)

        self.bits = BitTable([member.id for member in self.members], restarts)
        self._encoder = StepEncoder(self.bits, experiment.derive)
        self.restart_mask = self.bits.restart_mask  # 0 if no restarts are allowed

        # The search reports the first of these counts, and limits the second.
        self.handlers = 0  # the number of handler calls
        self.work = 0  # the number of handler calls and their effects

    def start(self) -> tuple[GlobalState, Violation | None]:
        """Boot all members. Return the initial global state, and any violation in it."""
        boots = [
            self._compute_edge(member_index, before=None, step=ScheduleStep("start", member.id))
            for member_index, member in enumerate(self.members)
        ]
        state = self._state_after(boots)

        for edge in boots:
            if edge.violation:
                return state, edge.violation
        local_states, emitted = state
        contradiction = self.bits.contradiction(new_facts=emitted & self.bits.fact_mask, bit_set=emitted)
        return state, contradiction or self.violated_condition(local_states)

    def violated_condition(self, local_states: tuple[Any, ...]) -> Violation | None:
        """Test the experiment's ``invariant`` in a global state and, if that is at rest, its ``at_rest``."""
        members = local_states[: len(self.members)]
        if self._invariant and members not in self._valid:
            if violation := self._invariant(ObservedState(self._indexes, members)):
                return violation
            self._valid.add(members)
        if self.at_rest and self._is_at_rest(local_states):
            return self.violated_at_rest(local_states)
        return None

    def violated_at_rest(self, local_states: tuple[Any, ...]) -> Violation | None:
        """Test ``at_rest`` in a global state. Raise HistoryNeeded if it reads a history that is not kept."""
        assert self.at_rest is not None
        history = self.history_in(local_states).history if self._histories else None
        return self.at_rest(StateWithHistory(self._indexes, local_states, history))

    def _is_at_rest(self, local_states: tuple[Any, ...]) -> bool:
        """Whether only a restart can happen next. Here, any message can always arrive again."""
        return False

    def _state_after(self, boots: list[Edge]) -> GlobalState:
        """Return the initial global state: all restarts remain, and each member has taken its boot edge."""
        emitted = self.restart_mask
        for edge in boots:
            emitted |= edge.emitted
        history: Any = (HistoryState(),) if self._histories else ()
        return (*(edge.after for edge in boots), *history), emitted

    def history_in(self, local_states: tuple[Any, ...]) -> HistoryState:
        """Return the history of a global state, in a search with a judge."""
        history: HistoryState = local_states[len(self.members)]
        return history

    def with_history(self, local_states: tuple[Any, ...], edge: Edge) -> tuple[Any, ...]:
        """Return `local_states` with the client events of `edge` added to the history."""
        assert self._histories is not None
        history = self._histories.after(self.history_in(local_states), edge.client_events)
        position = len(self.members)
        return *local_states[:position], history, *local_states[position + 1 :]

    @property
    def has_drawn(self) -> bool:
        """Whether a handler has used ``self.random``. The search follows only one outcome of each draw."""
        return any(snapshot.draws for _, snapshot in self._locals)

    @property
    def snapshots(self) -> list[ActorState]:
        """The local states within the bounds, in order of discovery."""
        return [local.key for local in self._locals.values() if local.is_in_bounds]

    def enabled_edges(self, member_index: int, local: LocalState, emitted: BitSet) -> EdgesAndLoops:
        """Return the (edges, self-loops) of a member's state `local` that `emitted` enables.

        A *self-loop* emits messages or facts but leaves the local state unchanged, like a heartbeat.

        This runs the handlers for the events that are new to `local`, and caches their edges there.
        """
        inputs = emitted & self.bits.input_masks[member_index]
        has_untried_inputs = (inputs | local.tried) != local.tried
        if has_untried_inputs or not local.is_expanded:
            self._try_inputs(member_index, local, inputs & ~local.tried)

        inputs &= local.relevant  # drop the messages that have no effect in this state
        return local.enabled_by_inputs.get(inputs) or local.find_enabled(inputs)

    def close(self) -> None:
        """Delete all transitions, to break reference cycles and free the states immediately."""
        for local in self._locals.values():
            local.clear()

    def _try_inputs(self, member_index: int, local: LocalState, untried: BitSet) -> None:
        """Compute the transitions of `local` for `untried`, the messages not yet tried in this state."""
        if not local.is_expanded:
            local.add(self._spontaneous_edges(member_index, local))
            local.is_expanded = True
        local.tried |= untried
        for message_bit, delivery in self.bits.deliveries(untried):
            local.add(self._edges_for(member_index, local, delivery, message_bit))

    # -- one local state ------------------------------------------------------------------------

    def _spontaneous_edges(self, member_index: int, local: LocalState) -> list[Edge]:
        """Compute the edges that need no message: timeouts, a client's next operation, and a restart."""
        member = self.members[member_index]
        snapshot: ActorState = local.key
        edges = []
        for name in snapshot.timers:
            edges += self._edges_for(member_index, local, ScheduleStep("timer", member.id, data=name))
        if snapshot.can_invoke:
            call = member.calls[snapshot.next_call]
            edges += self._edges_for(member_index, local, ScheduleStep("invoke", member.id, data=call))
        if self.restart_mask and member.may_crash:
            edges.append(
                self._compute_edge(member_index, local, ScheduleStep("start", member.id), restarts_used=1)
            )
        return edges

    def _edges_for(
        self, member_index: int, local: LocalState, step: ScheduleStep, message_bit: BitSet = NO_MESSAGE
    ) -> list[Edge]:
        """Compute the edge for `step`, and one for each possible crash between two of its effects."""
        completed = self._compute_edge(member_index, local, step, message_bit)
        edges = [completed]

        may_crash_inside = (
            self._crashes_in_handlers and self.restart_mask and self.members[member_index].may_crash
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
        before: LocalState | None,
        step: ScheduleStep,
        message_bit: BitSet = NO_MESSAGE,
        restarts_used: int = 0,
    ) -> Edge:
        """Run the handler for `step` in the state `before`, which is None for the first boot."""
        member = self.members[member_index]
        snapshot_before = before.key if before else None
        result = member.run(snapshot_before, step)
        effect_count = len(result.effects)
        self.handlers += 1
        self.work += 1 + effect_count

        violation = _exception_violation(result.effects[-1]) if result.effects else None
        if violation is None:
            violation = self._repeatability.sample(member, snapshot_before, step, result)

        emitted, queued = self._emit(member.id, step, result.effects)
        facts = emitted & self.bits.fact_mask
        if before and result.state == snapshot_before:
            after = before
        else:
            after = self._intern(member_index, result.state)
        required = (message_bit | RESTART_BIT) if restarts_used else message_bit
        edge = Edge(required, after, emitted, facts, restarts_used, step, effect_count, queued, violation)
        if member.calls:
            for effect in result.effects:
                if effect[0] == "ok" or effect[0] == "fail":
                    self.ended[effect[0]].add((member.id, effect[1] - member.operation_ids[0]))
        if self._histories:
            edge.client_events = _client_events(member, step, result)
        return edge

    def _emit(
        self, member_id: NodeId, step: ScheduleStep, effects: list[Effect]
    ) -> tuple[BitSet, tuple[Batch, ...]]:
        """Return the bits of a step's messages and facts, and the messages that it queues on FIFO links.

        Only the subclass ``FifoSpace`` has such links, so nothing is queued here.
        """
        return self._encoder.encode(member_id, step, effects), ()

    def _intern(self, member_index: int, snapshot: ActorState) -> LocalState:
        """Return the unique ``LocalState`` for `snapshot`, the member's state after its last step."""
        new = LocalState(snapshot, view=None, is_in_bounds=True)
        local = self._locals.setdefault((member_index, snapshot), new)  # this hashes a long log only once
        if local is new:
            member = self.members[member_index]
            local.view = member.handle.observe()  # the node of that step still exists
            local.is_in_bounds = self._within is None or bool(self._within(member.id, local.view))
        return local


def _client_events(member: Actor, step: ScheduleStep, result: StepResult) -> ClientEvents:
    responses = tuple((member.id, *effect) for effect in result.effects if effect[0] in ENDS)
    if step.kind != "invoke":
        return responses
    operation_id = member.operation_ids[result.state.next_call - 1]
    return (member.id, "invoke", operation_id, *step.data), *responses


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


# -- Detecting nondeterministic handlers ---------------------------------------------------------------------

REPEATABLE = "the same state and event give the same result"
"""The name of the invariant that a nondeterministic handler violates."""

ALWAYS_REPEATED = 50
REPEAT_INTERVAL = 8
"""Run the first ALWAYS_REPEATED transitions of each kind twice, and then one in every REPEAT_INTERVAL.

A kind is a node class with a message type, timer or operation. Sampling is enough, because nondeterminism
usually affects every call of a handler rather than one state in a thousand.
"""


class RepeatabilityCheck:
    """Repeats a sample of the transitions of one search."""

    def __init__(self) -> None:
        self._counts: dict[tuple[Any, ...], int] = {}  # the number of transitions of each kind

    def sample(
        self, actor: Actor, before: ActorState | None, step: ScheduleStep, result: StepResult
    ) -> Violation | None:
        """Count a `step` that led from the snapshot `before` to `result`, and repeat it if its turn has come.

        Return a violation if the second result differs.
        """
        trigger = type(step.data) if step.kind == "deliver" else step.data
        crashes_in_handler = step.cut is not None
        node_class = actor.handle.role
        kind = node_class, step.kind, trigger, crashes_in_handler
        count = self._counts.get(kind, 0) + 1
        self._counts[kind] = count

        if count <= ALWAYS_REPEATED or count % REPEAT_INTERVAL == 0:
            second_result = actor.run(before, step)
            if second_result != result:
                return _nondeterminism_violation(step, result, second_result)
        return None


def _nondeterminism_violation(step: ScheduleStep, first: StepResult, second: StepResult) -> Violation:
    """Report two different results of one step. Raise NotComparable if the cause is already known."""
    known_causes = nondeterminism.observed.keys() - {nondeterminism.OTHER}
    if known_causes:  # ``mistakes`` has seen ``random`` in use, which gets only a warning
        raise NotComparable("a handler uses unseeded randomness")
    if repr(first) == repr(second):  # the values of two classes with one definition are unequal
        raise NotComparable("a handler defines a class each time it runs. Define it at the top level.")

    details = "; ".join(_differences(first, second)) or "a different number of effects"
    return Violation(
        REPEATABLE,
        f"{step.node} is not deterministic: from the same state, the step `{step}` had two different "
        f"results: {details}. Look for the random module, a global, or iteration over a set.",
    )


def _differences(first: StepResult, second: StepResult) -> list[str]:
    """Describe the attributes and the effects in which two results differ."""
    differences = []
    first_state = dict(first.state.attributes)
    second_state = dict(second.state.attributes)
    first_values, second_values = thaw(first.state.attributes), thaw(second.state.attributes)
    for name in first_state | second_state:
        if first_state.get(name) != second_state.get(name):
            differences.append(f"{name} {first_values.get(name)!r} / {second_values.get(name)!r}")
    for first_effect, second_effect in zip(first.effects, second.effects, strict=False):
        if first_effect != second_effect:
            differences.append(f"{first_effect[:3]} / {second_effect[:3]}")
    return differences


# -- Encoding a step as a bit set ----------------------------------------------------------------------------


class StepEncoder:
    """Encodes steps with the bits of `table`.

    The `derive` functions infer further facts from events, such as a vote from the message that grants it.

    Of these three effects, the message and the fact each have a bit, and the save has none:

        [("save", {"voted_for": "n2"}), ("send", "n2", Vote(3)), ("fact", ("vote", "n1", 3), "n2")]
    """

    def __init__(self, table: BitTable, derive: Iterable[Derive]) -> None:
        self._table = table
        self._derive = by_kind(derive)

    def encode(self, member_id: NodeId, step: ScheduleStep, effects: list[Effect]) -> BitSet:
        """Return the bits of the messages that a step sends, and of the facts that it states or implies."""
        emitted = 0
        derive_by_kind = self._derive
        if step.kind in derive_by_kind:
            trace_row: Row = (None, step.kind, member_id, step.source, step.data, 0)  # no time and no id
            emitted = self._derived_facts(trace_row)
        for effect in effects:
            if effect[0] == "send":
                _, destination, message = effect
                emitted |= self._table.add_message(member_id, destination, message)
            elif effect[0] == "fact":
                _, key, value = effect
                emitted |= self._table.add_fact(key, value, member_id)
            if effect[0] in derive_by_kind and effect[0] in ("send", "save", *ENDS):  # ENDS: ok, fail, info
                emitted |= self._derived_facts(row_of(effect, member_id))
        return emitted

    def _derived_facts(self, row: Row) -> BitSet:
        facts = 0
        event = event_of(row)
        for derive in self._derive[event.kind]:
            for key, value in derive(event):
                facts |= self._table.add_fact(key, value, event.node)
        return facts
