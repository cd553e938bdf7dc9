"""The model checker's transition function for one member.

``Actor.run`` restores the node from a hashable snapshot (an ``ActorState``), runs one handler, and returns a
new snapshot with the handler's effects. No node state carries over between calls.
"""

import sys
from collections.abc import Sequence
from functools import partial
from types import FunctionType
from typing import Any, NamedTuple

from labkit.nodes.events import Effect
from labkit.nodes.handles.handle import LocalHandle
from labkit.nodes.handles.program import Program
from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.history import Operation
from labkit.nodes.inspection.node_code import NodeCode
from labkit.nodes.inspection.tracebacks import is_library
from labkit.nodes.message import NodeId
from labkit.nodes.node import (
    PEERS_SLOT,
    NodeRandom,
    Storage,
    assigned_peers,
    own_attributes,
    set_own_attributes,
)
from labkit.nodes.system import System
from labkit.nodes.trace import ENDS
from labkit.runs.model_checker.equal_values import KindFinder, Kinds
from labkit.runs.model_checker.frozen import Freezer, NotComparable, thaw

NO_CLOCK = None
"""The time that is passed to a handler: the model checker orders events, but gives them no times."""
_PEERS, _CLASS = "self.peers", "self.__class__"
"""Keys in a snapshot, which no attribute has as its name."""


class ActorState(NamedTuple):
    """A hashable snapshot of a member's local state. It determines how the member responds to any event."""

    attributes: tuple[Any, ...] = ()
    """The node's attributes, as returned by ``freeze``."""
    storage: tuple[tuple[str, Any], ...] = ()
    """The (name, value) pairs in stable storage, sorted."""
    timers: tuple[Any, ...] = ()
    """The names of the pending timers, sorted."""
    next_call: int = 0
    """The index of a client's next operation."""
    can_invoke: bool = False
    """Whether the client can invoke that operation now."""
    incarnation: int = 1
    """The number of starts. With ``draws``, it determines the state of the random number generator.

    It stays at 1 if the class does not use ``random``, so that restarts do not create needless states.
    """
    draws: int = 0
    """The number of random draws in this incarnation."""
    in_flight: int | None = None
    """The id of the client's unfinished operation, if its ``Actor`` checks responses."""
    storage_kinds: Kinds | None = ()
    """What ``==`` ignores about the stored values."""


class StepResult(NamedTuple):
    """The result of a step: the new local state, and the effects that were applied."""

    state: ActorState
    effects: list[Effect]


class Actor:
    """Runs one member's handlers, starting from any snapshot of its local state.

    With `checks_responses`, it is an error to end an operation that is not in flight, as it is in a run.
    """

    def __init__(
        self,
        program: Program,
        system: System,
        id: NodeId,
        role: str,
        seed: object = 0,
        *,
        checks_responses: bool = False,
    ) -> None:
        members = [member for member, _ in system.members]
        handle = program.handle(role, id, system.node_ids, members, str(seed))
        if not isinstance(handle, LocalHandle):
            raise TypeError(f"{id} runs in another process; model checking needs it in this one")
        self.id = id
        self.calls = system.calls(id)  # a client's operations, in order
        self.operation_ids: Sequence[int] = range(1, len(self.calls) + 1)
        self.handle = handle  # it holds the node and calls its handlers
        self.may_crash = id in system.node_ids
        self._uses_random = may_use_random(handle.role)
        self._checks_responses = checks_responses
        self._constants: dict[int, Any] = {}  # by id
        self._finder = KindFinder()
        self._first_peers = assigned_peers(handle.place({}, 1))

    def run(self, state: ActorState | None, step: ScheduleStep) -> StepResult:
        """Run `step` in the state `state`, which is None before the first boot.

        If ``step.cut`` is set, the node crashes after that many effects and restarts.
        """
        result, freezer = self._run_once(state, step)
        # Each call restores the node's own objects as new ones. So an object that two calls both leave in the
        # node is a constant, however the handler got it: from a global, a table or a cache.
        while freezer.may_have_met_constant():
            earlier = freezer.met()
            result, freezer = self._run_once(state, step)
            constants = {address: value for address, value in freezer.met().items() if address in earlier}
            if not constants:
                break
            self._constants |= constants
        for _, problem in freezer.uncopied:
            raise NotComparable(problem)
        return result

    def _run_once(self, state: ActorState | None, step: ScheduleStep) -> tuple[StepResult, Freezer]:
        before = state or ActorState(can_invoke=bool(self.calls))
        draft = _Draft(before)
        if step.kind == "start":
            effects = self._start(draft, is_restart=state is not None)
        else:
            effects = self._handle_event(before, step, draft)

        if step.cut is not None:
            effects = self._crash_and_restart(draft, effects[: step.cut])
        elif effects:
            draft.apply(effects, len(self.calls))
        if self._checks_responses and draft.has_stray_response:
            effects = [*effects, ("error", f"{self.id} ended an operation that is not in flight")]

        node: Any = self.handle.node
        freezer = Freezer(node, self._constants, self._finder)
        has_saved = draft.storage is not before.storage
        fields = (
            freezer.freeze(self._attributes_of(node)),
            draft.storage,
            draft.timers,
            draft.next_call,
            draft.can_invoke,
            draft.incarnation,
            node.random.count,
            draft.in_flight if self._checks_responses else None,
            self._finder.kinds_of([value for _, value in draft.storage])
            if has_saved
            else before.storage_kinds,
        )
        # For each handler call, this is twice as fast as the named tuples' constructors.
        return tuple.__new__(StepResult, (tuple.__new__(ActorState, fields), effects)), freezer

    def _attributes_of(self, node: Any) -> dict[str, Any]:
        """Return the node's own attributes, and its peers and its class if it has replaced them."""
        if type(node.storage) is not Storage or type(node.random) is not NodeRandom:
            raise NotComparable(f"{self.id} assigns self.storage or self.random. Use another attribute name.")
        attributes = own_attributes(node)
        peers = assigned_peers(node)
        if peers is not self._first_peers and (type(peers) is not tuple or peers != self._first_peers):
            attributes = attributes | {_PEERS: peers}
        if type(node) is not self.handle.role:
            attributes = attributes | {_CLASS: type(node)}
        return attributes

    def _crash_and_restart(self, draft: _Draft, effects_before_crash: list[Effect]) -> list[Effect]:
        """Apply these effects to `draft`, and then those of a restart. Return all of them."""
        draft.apply(effects_before_crash, len(self.calls))
        restart_effects = self._start(draft, is_restart=True)
        draft.apply(restart_effects, len(self.calls))
        return effects_before_crash + restart_effects

    def _start(self, draft: _Draft, is_restart: bool) -> list[Effect]:
        """Begin a new incarnation in `draft`. Return the effects of ``on_start``, not yet applied."""
        draft.timers = ()
        if is_restart and self._uses_random:
            draft.incarnation += 1
        self.handle.forget()  # the handle's cache of reported facts must not carry over between calls
        return _without_prints(self.handle.start(dict(draft.storage), draft.incarnation, NO_CLOCK))

    def _handle_event(self, state: ActorState, step: ScheduleStep, draft: _Draft) -> list[Effect]:
        """Restore the node from `state`, and call its handler for a message, a timer or an operation.

        The timer or operation is used up in `draft`. The returned effects are not yet applied.
        """
        handle = self.handle
        handle.forget()
        handle.place(dict(state.storage), draft.incarnation, partial(_restore, state))

        if step.kind == "deliver":
            return _without_prints(handle.deliver(step.source or "", step.data, NO_CLOCK))
        if step.kind == "timer":
            draft.remove_timer(step.data)
            return _without_prints(handle.fire(step.data, NO_CLOCK))

        function, key, value = step.data
        operation = Operation(self.operation_ids[draft.next_call], self.id, self.id, function, key, value)
        draft.next_call += 1
        draft.can_invoke = False
        draft.in_flight = operation.id
        return _without_prints(handle.invoke(operation, NO_CLOCK))


def _restore(state: ActorState, node: Any) -> None:
    """Put a new node, whose ``on_start`` has not run, into `state`."""
    attributes = thaw(state.attributes, node)
    if _PEERS in attributes:
        PEERS_SLOT.__set__(node, attributes.pop(_PEERS))
    if _CLASS in attributes:
        node.__class__ = attributes.pop(_CLASS)
    set_own_attributes(node, attributes)
    node.random.count = state.draws


class _Draft:
    """A mutable copy of an ``ActorState`` without the node's attributes. A step's effects change it."""

    __slots__ = (
        "can_invoke",
        "has_stray_response",
        "in_flight",
        "incarnation",
        "next_call",
        "storage",
        "timers",
    )

    def __init__(self, state: ActorState) -> None:
        self.storage = state.storage
        self.timers = state.timers
        self.next_call = state.next_call
        self.can_invoke = state.can_invoke
        self.incarnation = state.incarnation
        self.in_flight = state.in_flight
        self.has_stray_response = False  # whether an effect ended another operation than ``in_flight``

    def apply(self, effects: list[Effect], call_count: int) -> None:
        """Apply `effects` in order. `call_count` is the length of the client's workload."""
        for effect in effects:
            if effect[0] == "save":
                _, saved = effect
                storage = dict(self.storage) | saved
                self.storage = tuple(sorted(storage.items()))
            elif effect[0] == "set_timer":
                _, name, _least_us, _most_us = effect
                if name not in self.timers:
                    self.timers = tuple(sorted((*self.timers, name), key=str))
            elif effect[0] == "cancel_timer":
                _, name = effect
                if name in self.timers:
                    self.remove_timer(name)
            elif effect[0] in ENDS:  # the client's operation has ended
                self.can_invoke = self.next_call < call_count
                self.has_stray_response |= effect[1] != self.in_flight
                self.in_flight = None

    def remove_timer(self, name: Any) -> None:
        index = self.timers.index(name)
        self.timers = self.timers[:index] + self.timers[index + 1 :]


def _without_prints(effects: list[Effect]) -> list[Effect]:
    """Drop print effects, so that they count neither as crash points nor as nondeterminism."""
    if not effects:  # fast path: most messages are ignored
        return effects
    return [effect for effect in effects if effect[0] != "print"]


# -- Whether a node class may draw random numbers ------------------------------------------------------------


def may_use_random(role: type) -> bool:
    """Whether the name ``random`` occurs in a class, or in the functions and classes that it refers to.

    A restart reseeds a node's generator. The model checker must therefore tell a node's incarnations apart if
    it uses ``self.random``, and can merge them otherwise. A false positive only makes a search larger.
    ``trace_report`` counts as a use, because it reads the incarnation from the generator's seed.
    """
    code = NodeCode(role, follows_any_name=True)
    values = [variable.value for _, variable in code.variables()]
    definitions = [value for value in values if isinstance(value, type | FunctionType)]
    is_from_exec = any(map(_is_from_exec, definitions))
    has_unread_code = is_from_exec or any(map(_is_installed, [*role.__mro__, *definitions]))
    return has_unread_code or not code.names.isdisjoint({"random", "trace_report"})


def _is_from_exec(definition: Any) -> bool:
    """Whether a function has no file, as under ``python -c``. ``NodeCode`` skips it."""
    return isinstance(definition, FunctionType) and definition.__code__.co_filename == "<string>"


def _is_installed(definition: Any) -> bool:
    """Whether a class or function is from an installed package other than the kit. ``NodeCode`` skips it."""
    module = str(definition.__module__)
    package = module.partition(".")[0]
    return is_library(module) and package != "labkit" and package not in sys.stdlib_module_names
