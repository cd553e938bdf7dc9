"""Find the steps of a run in which a wrong program behaved differently from the right one.

``excerpt_quality`` uses this to measure whether failure reports show those steps. It passes a
``ComparedProgram`` to the simulator in place of the wrong program, and reads ``faulty`` after the run.

Before a step, the wrong program's node is copied into the right program. Both nodes then handle the same
event. The step is *faulty* if their effects or resulting states differ. Handlers are deterministic, so only
edited code can cause a difference.

For example, if the wrong program forgets to save its vote, the step in which it votes is faulty. Restarting
without that vote is not: from the same storage, the right program would do the same.

Each program defines its own classes, so the wrong program's ``Vote(term=3)`` is not ``==`` to the right
program's. Here they count as the same, because their class names and attributes match.
"""

import ast
from collections import deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from enum import Enum, EnumType
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any

from labkit.nodes.capture.node_state import snapshot_of
from labkit.nodes.events import Effect
from labkit.nodes.handles.handle import LocalHandle
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.history import Operation
from labkit.nodes.message import NodeId
from labkit.nodes.node import NodeRandom
from labkit.nodes.plain_data.classes import SCALARS
from labkit.support.interpreter.iterators import recipe_of, restore_state

_KIT_ATTRIBUTES = frozenset({"_effects", "_handler_args", "_system", "storage", "random"})
"""A node's attributes that belong to the kit. Writes to storage are compared as effects."""

COMPARED_BY_NAME = (type, Enum, FunctionType, MethodType)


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
        # With `handle`, these two make up the interface that the simulator expects of a program.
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
        """Call the method `method` of `wrong`, and return its effects. Record the step if it is faulty."""
        self._step_number += 1
        handler: Callable[..., list[Effect]] = getattr(wrong, method)
        if self._step_number not in self._compared_steps:
            return handler(*arguments)

        substitutes = dict(self._counterparts)
        node = None
        if method != "start":  # "start" creates a new node
            node = wrong.node
            generator: Any = node.random
            substitutes[id(generator)] = NodeRandom(generator.seed_text, generator.count)  # the same numbers
        # A handle reports each fact, such as "n1 leads term 3", only once. Both must omit the same ones.
        node, right._stated, copied_arguments = _Copier(substitutes).copy((node, wrong._stated, arguments))
        if node is not None:
            right.node = node

        right_effects = getattr(right, method)(*copied_arguments)
        wrong_effects = handler(*arguments)
        if any(kind == "error" for kind, *_ in right_effects):
            return wrong_effects  # the right program cannot work with this state, so the step proves nothing

        if differ_structurally((wrong_effects, wrong.node), (right_effects, right.node), self._ignored):
            self.faulty.append(self._step_number)
        return wrong_effects


class _ComparedHandle:
    """A handle to a node of the wrong program, whose steps go through ``ComparedProgram.step``."""

    def __init__(self, program: ComparedProgram, wrong: LocalHandle, right: LocalHandle) -> None:
        self._step: Callable[..., list[Effect]] = lambda *call: program.step(wrong, right, *call)

        # These methods run no handler, so they need no comparison.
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


class _Copier:
    """Makes deep copies in which each object whose id is in `substitutes` is replaced.

    So the copy of the wrong program's Server is an instance of the right program's. ``deepcopy`` cannot do
    that, because it never replaces a class or a function.
    """

    def __init__(self, substitutes: Mapping[int, Any]) -> None:
        self._copies = dict(substitutes)
        self._originals: list[Any] = []  # keeps temporary objects alive, so that no id is reused

    def copy(self, value: Any) -> Any:
        if id(value) in self._copies:
            return self._copies[id(value)]
        if type(value) in SCALARS or isinstance(value, type | FunctionType | BuiltinFunctionType):
            return value
        if type(value) is tuple:
            return tuple(map(self.copy, value))

        constructor, arguments, state, items, pairs = recipe_of(value)
        self._originals.append(value)
        copied = self._copies[id(value)] = self.copy(constructor)(*self.copy(arguments))
        if state is not None:
            restore_state(copied, self.copy(state))
        for item in items or ():
            copied.append(self.copy(item))
        for key, item in pairs or ():
            copied[self.copy(key)] = self.copy(item)
        return copied


def _counterparts(wrong: Mapping[str, Any], right: Mapping[str, Any]) -> Iterator[tuple[int, Any]]:
    """Pair the id of each class, function and Enum member in `wrong` with its namesake in `right`."""
    for name, value in wrong.items():
        if name in right and isinstance(value, COMPARED_BY_NAME):
            yield id(value), right[name]
            if isinstance(value, EnumType):
                yield from _counterparts(value.__members__, right[name].__members__)


# -- Comparing values from two programs ------------------------------------------------------------


def differ_structurally(wrong: Any, right: Any, ignored: frozenset[str]) -> bool:
    """Whether two values differ. Attributes whose names are in `ignored` are skipped at every depth."""
    return _StructuralComparison(ignored).differ(wrong, right)


class _StructuralComparison:
    """One recursive comparison. It remembers the ids of the objects that it has visited, to detect cycles."""

    def __init__(self, ignored: frozenset[str]) -> None:
        self._ignored = ignored
        self._visited_pairs: dict[tuple[int, int], tuple[Any, Any]] = {}

    def differ(self, wrong: Any, right: Any) -> bool:
        if type(wrong).__name__ != type(right).__name__:
            return True
        if isinstance(wrong, COMPARED_BY_NAME):
            return _name(wrong) != _name(right)
        if isinstance(wrong, set | frozenset):
            return sorted(map(repr, wrong)) != sorted(map(repr, right))
        if isinstance(wrong, dict | list | deque) and not self._visit(wrong, right):
            return False
        if isinstance(wrong, dict):
            return self.differ(_sorted_items(wrong), _sorted_items(right))
        if isinstance(wrong, list | tuple | deque):
            if len(wrong) != len(right):
                return True
            pairs = zip(wrong, right, strict=False)
            return any(self.differ(wrong_item, right_item) for wrong_item, right_item in pairs)
        return self._objects_differ(wrong, right)

    def _objects_differ(self, wrong: Any, right: Any) -> bool:
        """Compare two objects' common attributes. Objects without attributes are compared by repr."""
        wrong_attributes = _attributes(wrong)
        right_attributes = _attributes(right)
        if not wrong_attributes and not right_attributes:
            repr_method: object = type(wrong).__repr__
            repr_shows_value = repr_method is not object.__repr__  # the default shows only an address
            return repr_shows_value and repr(wrong) != repr(right)

        if not self._visit(wrong, right):
            return False
        names = (wrong_attributes.keys() & right_attributes.keys()) - self._ignored
        return any(self.differ(wrong_attributes[name], right_attributes[name]) for name in names)

    def _visit(self, wrong: Any, right: Any) -> bool:
        """Record a pair, and return whether it is new. It recurs if, say, a log refers to its node."""
        ids = (id(wrong), id(right))
        is_new = ids not in self._visited_pairs
        self._visited_pairs[ids] = (wrong, right)  # keeps temporary lists alive, so that no id is reused
        return is_new


def _sorted_items(mapping: dict[Any, Any]) -> list[tuple[Any, Any]]:
    return sorted(mapping.items(), key=lambda item: repr(item[0]))


def _name(value: Any) -> str:
    return str(value.name if isinstance(value, Enum) else value.__name__)


def _attributes(value: Any) -> dict[str, Any]:
    """Return an object's attributes, whether they are in its ``__dict__`` or in slots."""
    slots = (name for kind in type(value).__mro__ for name in getattr(kind, "__slots__", ()))
    names = [*getattr(value, "__dict__", ()), *slots]
    return {name: getattr(value, name) for name in names if hasattr(value, name)}
