"""The model checker's transition function for one *member* of a system: a node or a client.

``Actor.run`` restores the node from a hashable snapshot (a ``Key``), runs one handler, and returns a new
snapshot with the handler's *effects*: its sends, saves, timer changes and so on. No node state carries over
between calls.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import suppress
from types import CodeType, FunctionType
from typing import Any, NamedTuple

from labkit.nodes.counterexample import Step
from labkit.nodes.handle import LocalHandle
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.namespaces import namespaces_of
from labkit.nodes.node import Effect, own_attributes, set_own_attributes
from labkit.nodes.program import Program
from labkit.nodes.system import System
from labkit.nodes.trace import ENDS
from labkit.runs.frozen import freeze, thaw


class Key(NamedTuple):
    """A hashable snapshot of a member's local state. It determines how the member responds to any event.

    ``waiting`` is the index of a client's next operation, and ``free`` is true if the client can invoke that
    operation now. ``rng`` is the state of the random number generator: (incarnation, number of draws). The
    incarnation stays at 1 if the class does not use ``random``, so that restarts do not create needless
    states.
    """

    attributes: tuple[Any, ...]
    storage: tuple[tuple[str, Any], ...]
    timers: tuple[Any, ...]
    waiting: int
    free: bool
    rng: tuple[int, int]


class Done(NamedTuple):
    """The result of a step: the new local state, and the effects that were applied."""

    key: Key
    effects: list[Effect]


class Actor:
    """Runs one member's handlers, starting from any snapshot of its local state."""

    def __init__(self, program: Program, system: System, id: NodeId, role: str, seed: object = 0) -> None:
        members = [member for member, _ in system.members]
        handle = program.handle(role, id, system.node_ids, members, str(seed))
        if not isinstance(handle, LocalHandle):
            raise TypeError(f"{id} runs in another process; model checking needs it in this one")
        self.id, self.calls, self.handle = id, system.calls(id), handle
        self.may_crash = id in system.node_ids
        self.asked = 0
        self._uses_random = _may_use_random(handle.role)

    def run(self, key: Key | None, step: Step) -> Done:
        """Run `step` in the state `key`, which is None before the first boot.

        If ``step.cut`` is set, the node crashes after that many effects and restarts. Afterwards, ``asked``
        is the number of effects that the handler produced, including those that the crash prevented.
        """
        before = key or Key((), (), (), 0, bool(self.calls), (1, 0))
        draft = _Draft(before)
        if step.kind == "start":
            done = self._start(draft, key is not None)
        else:
            done = self._handle_event(before, step, draft)
        self.asked = len(done)
        if step.cut is not None:
            done = done[: step.cut]
            draft.apply(done, len(self.calls))
            booted = self._start(draft, True)
            draft.apply(booted, len(self.calls))
            done += booted
        elif done:
            draft.apply(done, len(self.calls))
        node: Any = self.handle.node
        attributes, rng = freeze(own_attributes(node), node), (draft.incarnation, node.random.count)
        return Done(Key(attributes, draft.storage, draft.timers, draft.waiting, draft.free, rng), done)

    def _start(self, draft: _Draft, again: bool) -> list[Effect]:
        draft.timers = ()
        draft.incarnation += again and self._uses_random
        self.handle.forget()
        return _without_prints(self.handle.start(dict(draft.storage), draft.incarnation, None))

    def _handle_event(self, key: Key, step: Step, draft: _Draft) -> list[Effect]:
        handle = self.handle
        handle.forget()
        node = handle.place(dict(key.storage), draft.incarnation)
        set_own_attributes(node, thaw(key.attributes))
        node.random.count = key.rng[1]  # type: ignore[attr-defined]
        if step.kind == "deliver":
            return _without_prints(handle.deliver(step.source or "", step.data, None))
        if step.kind == "timer":
            draft.remove_timer(step.data)
            return _without_prints(handle.fire(step.data, None))
        f, about, value = step.data
        draft.waiting, draft.free = draft.waiting + 1, False
        operation = Operation(draft.waiting, self.id, self.id, f, about, value)
        return _without_prints(handle.invoke(operation, None))


class _Draft:
    """A mutable copy of a ``Key`` without the node's attributes. A step's effects are applied to the copy."""

    __slots__ = ("free", "incarnation", "storage", "timers", "waiting")

    def __init__(self, key: Key) -> None:
        _, self.storage, self.timers, self.waiting, self.free, (self.incarnation, _) = key

    def apply(self, effects: list[Effect], calls: int) -> None:
        """Apply `effects` in order. `calls` is the length of the client's workload."""
        for effect in effects:
            if effect[0] == "save":
                self.storage = tuple(sorted((dict(self.storage) | effect[1]).items()))
            elif effect[0] == "set_timer" and effect[1] not in self.timers:
                self.timers = tuple(sorted((*self.timers, effect[1]), key=str))
            elif effect[0] == "cancel_timer" and effect[1] in self.timers:
                self.remove_timer(effect[1])
            elif effect[0] in ENDS:
                self.free = self.waiting < calls

    def remove_timer(self, name: Any) -> None:
        """Remove a pending timer."""
        place = self.timers.index(name)
        self.timers = self.timers[:place] + self.timers[place + 1 :]


def _without_prints(effects: list[Effect]) -> list[Effect]:
    """Drop print effects, so that they count neither as crash points nor as nondeterminism."""
    return effects and [effect for effect in effects if effect[0] != "print"]


def _may_use_random(role: type) -> bool:
    """Whether the name ``random`` occurs in a class, or in the functions and classes that it refers to."""
    waiting: list[Any] = [role]
    seen: set[Any] = set()
    while waiting:
        value = waiting.pop()
        value = value.fget if isinstance(value, property) else getattr(value, "__func__", value)
        if not isinstance(value, type | FunctionType) or value in seen or _is_library(value):
            continue
        seen.add(value)
        if isinstance(value, type):
            waiting += [*value.__bases__, *vars(value).values()]
            continue
        names = list(_names_in(value.__code__))
        if "random" in names:
            return True
        waiting += [scope.get(name) for scope in namespaces_of(value.__globals__) for name in names]
        waiting.append(getattr(value, "__wrapped__", None))
        for cell in value.__closure__ or ():  # a decorator keeps the wrapped function in its closure
            with suppress(ValueError):  # the variable is unassigned
                waiting.append(cell.cell_contents)
    return False


def _is_library(value: type | FunctionType) -> bool:
    package = str(value.__module__).partition(".")[0]
    return package == "labkit" or package in sys.stdlib_module_names


def _names_in(code: CodeType) -> Iterator[str]:
    """Yield the global and attribute names that `code` uses, including in its lambdas and comprehensions."""
    yield from code.co_names
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _names_in(constant)
