"""Find the steps of a run in which a wrong program behaved differently from the right one.

Before a step, the wrong program's node is copied, and the copy gets the right program's classes. Both nodes
then handle the same event. The step is *faulty* if their effects or resulting states differ. Handlers are
deterministic, so only edited code can cause a difference. A step that merely passes on the consequences of an
earlier faulty step is not faulty, because both nodes begin in the same state.

The simulator reaches a node through a *handle*. Each call of a handle is one step: it delivers an event, and
returns the node's *effects*, such as ("send", destination, message).
"""

from __future__ import annotations

import ast
import copy
from collections import deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from enum import Enum, EnumType
from types import FunctionType, MethodType
from typing import Any

from labkit.nodes.handle import LocalHandle
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import Effect, NodeRandom
from labkit.nodes.node_state import snapshot_of
from labkit.nodes.program import LocalProgram

_COMPARED_BY_NAME = (type, Enum, FunctionType, MethodType)
_KIT_ATTRIBUTES = frozenset({"_effects", "_handler_args", "_system", "storage", "random"})
"""A node's attributes that belong to the kit. Writes to storage are compared as effects."""


def added_attributes(wrong: str, right: str) -> frozenset[str]:
    """Return the attribute names that the source code `wrong` assigns, and that `right` never uses."""
    assigned = {node.attr for node in _attribute_nodes(wrong) if isinstance(node.ctx, ast.Store)}
    used_by_right = {node.attr for node in _attribute_nodes(right)}
    return frozenset(assigned - used_by_right)


def _attribute_nodes(source: str) -> list[ast.Attribute]:
    return [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Attribute)]


class ComparedProgram:
    """Runs `wrong`, and compares the steps whose numbers are in `numbers` with `right`.

    After a run, ``faulty`` lists the numbers of the faulty steps among them. Attributes named in `ignored`
    are not compared: an edit's own bookkeeping is not a fault.
    """

    def __init__(
        self, wrong: LocalProgram, right: LocalProgram, numbers: Container[int], ignored: frozenset[str]
    ) -> None:
        self.classes = wrong.classes
        self.call = wrong.call
        self.faulty: list[int] = []
        self._wrong = wrong
        self._right = right
        self._compared_steps = numbers
        self._ignored = ignored | _KIT_ATTRIBUTES
        self._step_number = 0
        self._counterparts = dict(_counterparts(wrong.namespace, right.namespace))

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> _ComparedHandle:
        """Return a handle to a node of the wrong program."""
        arguments = role, id, tuple(peers), tuple(system), seed
        return _ComparedHandle(self, self._wrong.handle(*arguments), self._right.handle(*arguments))

    def step(self, wrong: LocalHandle, right: LocalHandle, method: str, *arguments: Any) -> list[Effect]:
        """Call the handle method `method` of `wrong`, and return its effects."""
        self._step_number += 1
        handler: Callable[..., list[Effect]] = getattr(wrong, method)
        if self._step_number not in self._compared_steps:
            return handler(*arguments)

        # Entries in deepcopy's memo replace the objects that they name, which converts the classes.
        memo: dict[int, Any] = dict(self._counterparts)
        if method != "start":
            random: Any = wrong.node.random
            memo[id(random)] = NodeRandom(random.seed_text, random.count)
            right.node = copy.deepcopy(wrong.node, memo)
        right._stated = copy.deepcopy(wrong._stated, memo)  # a handle reports each fact only once

        expected = getattr(right, method)(*copy.deepcopy(arguments, memo))
        effects = handler(*arguments)
        # If the right program raises, it cannot work with this state, and the step proves nothing.
        is_comparable = all(effect[0] != "error" for effect in expected)
        if is_comparable and self._differ((effects, wrong.node), (expected, right.node), set()):
            self.faulty.append(self._step_number)
        return effects

    def _differ(self, wrong: Any, right: Any, seen: set[tuple[int, int]]) -> bool:
        """Compare two values by structure, because their classes come from different programs."""
        if type(wrong).__name__ != type(right).__name__:
            return True
        if isinstance(wrong, _COMPARED_BY_NAME):
            return _name(wrong) != _name(right)
        if isinstance(wrong, set | frozenset):
            return sorted(map(repr, wrong)) != sorted(map(repr, right))
        if isinstance(wrong, dict):
            return self._differ(_sorted_items(wrong), _sorted_items(right), seen)
        if isinstance(wrong, list | tuple | deque):
            if len(wrong) != len(right):
                return True
            pairs = zip(wrong, right, strict=False)
            return any(self._differ(wrong_item, right_item, seen) for wrong_item, right_item in pairs)
        return self._objects_differ(wrong, right, seen)

    def _objects_differ(self, wrong: Any, right: Any, seen: set[tuple[int, int]]) -> bool:
        """Compare two objects' common attributes. `seen` has the ids of the pairs visited so far."""
        wrong_attributes = _attributes(wrong)
        right_attributes = _attributes(right)
        if not (wrong_attributes or right_attributes):
            repr_method: object = type(wrong).__repr__
            repr_shows_value = repr_method is not object.__repr__
            return repr_shows_value and repr(wrong) != repr(right)

        pair = (id(wrong), id(right))
        if pair in seen:  # a cycle, such as a log that refers to its node
            return False
        seen.add(pair)
        names = (wrong_attributes.keys() & right_attributes.keys()) - self._ignored
        return any(self._differ(wrong_attributes[name], right_attributes[name], seen) for name in names)


class _ComparedHandle:
    """A handle to a node of the wrong program, whose steps go through ``ComparedProgram.step``."""

    def __init__(self, program: ComparedProgram, wrong: LocalHandle, right: LocalHandle) -> None:
        self._step: Callable[..., list[Effect]] = lambda *call: program.step(wrong, right, *call)
        self.observe = wrong.observe
        self.attributes = wrong.attributes
        self.close = wrong.close
        self.snapshot = lambda: snapshot_of(wrong)

    def start(self, storage: Mapping[str, Any], life: int, now_us: int | None) -> list[Effect]:
        return self._step("start", storage, life, now_us)

    def deliver(self, source: NodeId, message: Any, now_us: int | None) -> list[Effect]:
        return self._step("deliver", source, message, now_us)

    def fire(self, timer: Any, now_us: int | None) -> list[Effect]:
        return self._step("fire", timer, now_us)

    def invoke(self, operation: Operation, now_us: int | None) -> list[Effect]:
        return self._step("invoke", operation, now_us)


def _counterparts(wrong: Mapping[str, Any], right: Mapping[str, Any]) -> Iterator[tuple[int, Any]]:
    """Pair the id of each class, function and Enum member in `wrong` with its namesake in `right`."""
    for name, value in wrong.items():
        if name in right and isinstance(value, _COMPARED_BY_NAME):
            yield id(value), right[name]
            if isinstance(value, EnumType):
                yield from _counterparts(value.__members__, right[name].__members__)


def _sorted_items(mapping: dict[Any, Any]) -> list[tuple[Any, Any]]:
    return sorted(mapping.items(), key=lambda item: repr(item[0]))


def _name(value: Any) -> str:
    return str(value.name if isinstance(value, Enum) else value.__name__)


def _attributes(value: Any) -> dict[str, Any]:
    slots = (name for kind in type(value).__mro__ for name in getattr(kind, "__slots__", ()))
    names = [*getattr(value, "__dict__", ()), *slots]
    return {name: getattr(value, name) for name in names if hasattr(value, name)}
