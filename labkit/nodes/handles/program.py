"""``Program``: the interface through which checks use a learner's classes and functions.

A check never uses a learner's class directly. It asks the program for a handle to a node of some *role* (a
class name), or calls an exercise function by name. ``LocalProgram`` runs the code in this process; the grader
implements the same interface with a separate process.
"""

import inspect
import sys
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from copy import copy
from typing import Any, Protocol, Self, TypeGuard

from labkit.nodes.handles.handle import Handle, LocalHandle
from labkit.nodes.inspection.attribute_reads import AttributeReads
from labkit.nodes.inspection.clock_references import ClockReferences
from labkit.nodes.inspection.tracebacks import explain, is_given
from labkit.nodes.inspection.views import view
from labkit.nodes.message import NodeId
from labkit.nodes.node import Node
from labkit.nodes.plain_data.classes import program_classes
from labkit.nodes.plain_data.copying import copied, unchanged
from labkit.nodes.text.exception_text import exercise_id_in_stub_error
from labkit.support.interpreter.class_caches import clear_class_caches
from labkit.support.interpreter.namespaces import is_learners
from labkit.support.interpreter.simulated_time import settings

unwritten_exercises: ContextVar[set[str]] = ContextVar("unwritten_exercises")
"""Collects the exercise of each ``Unwritten`` during a check, which may catch it to skip a case."""


class ProgramError(Exception):
    """An error in the learner's program: a class or function is missing, or a function raised."""


class Unwritten(ProgramError):
    """Raised when the called function is an exercise that the learner has not implemented yet."""

    def __init__(self, *args: object) -> None:
        super().__init__(*args)
        unwritten_exercises.get(set()).add(self.exercise)

    @property
    def exercise(self) -> str:
        """The id of the exercise, such as "5.1", or "" if the stub does not name one."""
        return exercise_id_in_stub_error(str(self))


class MissingFunction(ProgramError):
    """Raised when the program does not define the called function."""


class Program(Protocol):
    """A learner's program, which every check receives as its argument."""

    classes: Mapping[str, type]
    """The message and Enum classes that the check and the program can exchange, by name."""

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> Handle:
        """Return a handle to a new node of class `role`, without starting the node."""

    def call(self, function: str, *given: Any) -> Any:
        """Call a function with plain data. Raise Unwritten for a stub, and ProgramError for other errors.

        The arguments, `given`, must be values that a node could send, such as numbers, strings and tuples.
        """


class LocalProgram:
    """A program that runs in this process. Its classes and functions are looked up in `namespace`.

    Its nodes are observed as views, which a lab's check needs. A program that comes from ``of`` or
    ``with_own_values`` gives copies of the nodes' own values instead.
    """

    _copy: Callable[[Any], Any] = staticmethod(copied)  # applied to the inputs of its nodes and functions

    def __init__(self, namespace: Mapping[str, Any]) -> None:
        clear_class_caches()
        self.namespace = namespace
        self.nodes = 0  # the number of handles created
        self.classes: Mapping[str, type] = program_classes(namespace)
        self._reads: AttributeReads | None = None  # None if its nodes are observed as views
        self._clock_references: dict[type, ClockReferences] = {}

    @classmethod
    def of(cls, *roles: type[Node]) -> LocalProgram:
        """Build a program from these node classes and the messages defined in their modules."""
        namespace: dict[str, Any] = {}
        for role in roles:
            for module in (*_sibling_modules(role.__module__), role.__module__):
                if module in sys.modules:
                    namespace |= vars(sys.modules[module])
        namespace |= {role.__name__: role for role in roles}
        program = cls(namespace).with_own_values()
        # Keep no variables. After ``run = simulate(...)``, each run would keep the one before it alive.
        definitions = {
            name: value for name, value in namespace.items() if callable(value) or name[:2] == "__"
        }
        program.namespace = definitions | {"message classes": tuple(program.classes.values())}
        return program

    def with_own_values(self, part_of: Program | None = None) -> Self:
        """Return a copy of this program in which ``observe`` gives the nodes' own values.

        If a test of the program `part_of` uses the copy, its ``unknown_attributes`` covers both.
        """
        program = copy(self)
        clear_class_caches()  # each test begins here, and the learner may have redefined a helper since
        program._clock_references = {}
        shared_reads = part_of._reads if isinstance(part_of, LocalProgram) else None
        program._reads = shared_reads or AttributeReads()
        return program

    def unknown_attributes(self) -> list[str]:
        """Describe each name that was read with ``observe``, but that the observed nodes never have."""
        return self._reads.unknown() if self._reads else []

    def handle(
        self, role: str, id: NodeId, peers: Iterable[NodeId], system: Iterable[NodeId], seed: str
    ) -> LocalHandle:
        self.nodes += 1
        handle = LocalHandle(self.role(role), id, peers, system, seed)
        handle.copy = self._copy
        handle.reads = self._reads
        handle.clock_references = self._clock_references_of(handle.role)
        return handle

    def _clock_references_of(self, role: type) -> ClockReferences:
        has_substitutes = is_learners(self.namespace) and role.__module__.startswith(
            "labkit_"
        )  # the loader's
        if has_substitutes or settings.is_real:
            return ClockReferences()
        if role not in self._clock_references:
            self._clock_references[role] = ClockReferences.of(role)
        return self._clock_references[role]

    def call(self, function: str, *given: Any) -> Any:
        target = self.namespace.get(function) or self._stub(function)
        if not callable(target):
            raise MissingFunction(f"there is no function {function!r}; define it in its exercise's cell")
        try:
            return view(target(*self._copy(given)))
        except NotImplementedError as error:
            raise Unwritten(str(error)) from error
        except Exception as error:
            raise ProgramError(explain(error)) from error

    def _stub(self, function: str) -> Any:
        """Return the placeholder method named `function` from any class in the program, or None.

        A lab's classes have a placeholder for each method that the learner must write. Calling a placeholder
        raises NotImplementedError, so the exercise is reported as unwritten instead of missing.
        """
        members = (vars(cls).get(function) for cls in self.namespace.values() if inspect.isclass(cls))
        return next((member for member in members if getattr(member, "is_unwritten", False)), None)

    def role(self, name: str) -> type[Node]:
        """The node class called `name`."""
        cls = self.namespace.get(name)
        if _is_node_class(cls):
            return cls
        role_names = sorted(role_name for role_name, value in self.namespace.items() if _is_node_class(value))
        available = ", ".join(role_names) or "none"
        raise ProgramError(f"there is no node class {name!r}; the program has {available}")

    def findings(self, roles: Iterable[str]) -> list[Any]:
        """Return the lint findings for these node classes."""
        from labkit.nodes.inspection import lint  # imported late: a node's process does not need it

        return [finding for name in sorted(set(roles)) for finding in lint.findings_in(self.role(name))]


class HostedProgram(LocalProgram):
    """A program in a node's own process. Its inputs are decoded from bytes, so they need no copying."""

    _copy = staticmethod(unchanged)


def _is_node_class(value: object) -> TypeGuard[type[Node]]:
    return inspect.isclass(value) and issubclass(value, Node)


def _sibling_modules(module: str) -> list[str]:
    """Return the modules that may define message classes for the nodes in `module`.

    A lab may split the code that it provides over modules named ``given`` and ``given_*``. If `module` is one
    of them, return every such module that has been imported. Otherwise, return an empty list.
    """
    return [name for name in sys.modules if is_given(name)] if is_given(module) else []
