"""Keep the definitions that a run's nodes use, so that their handlers can be repeated after an edit.

In a notebook, running a cell again replaces methods, helpers, constants and message classes in place. An open
debugger must still show the states of the code that made its run::

    saved = SavedDefinitions([Server])
    LIMIT = 5                 # was 3
    with saved.restored():
        ...                   # Server's handlers see LIMIT == 3

The definitions are found by following references from the node classes, but not into libraries or the kit.
Some state cannot be saved, such as an iterator's position or a file. Code that may use it raises CannotSave.
"""

import gc
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cached_property, lru_cache, partial
from operator import is_
from types import (
    BuiltinFunctionType,
    CellType,
    CodeType,
    FunctionType,
    GenericAlias,
    MethodType,
    ModuleType,
    SimpleNamespace,
    UnionType,
)
from typing import Any, NamedTuple

from labkit.nodes.capture.given_code import is_given_code
from labkit.nodes.inspection.tracebacks import NON_LEARNER_PREFIXES, is_library
from labkit.support.interpreter.code_objects import instructions_in
from labkit.support.interpreter.frozen_dict import FrozenDict
from labkit.support.state.values.copying import SCALARS, attributes_of, is_frozen, plain_dict

_WRAPPERS = (tuple, frozenset, FrozenDict, property, staticmethod, classmethod, partial, MethodType)
"""Immutable objects that may refer to definitions."""
_CLASS_CACHES = ("__slotnames__", "__annotations__", "__annotations_cache__", "__annotate_func__")
"""Attributes that Python adds to a class on first use."""

_CONTAINERS = (dict, list, set, deque)
_STATELESS_PACKAGES = frozenset({
    "abc", "bisect", "builtins", "collections", "copy", "dataclasses", "enum", "fractions", "functools",
    "hashlib", "heapq", "itertools", "json", "labkit", "math", "operator", "re", "statistics", "string",
    "struct", "types", "typing", "zlib",
})  # fmt: skip
"""The libraries whose functions depend only on their arguments."""
_CONSTANT_PACKAGES = frozenset({"abc", "dataclasses", "fractions", "operator", "typing"})
"""The libraries whose objects do not change."""
_CONSTANT_TYPES = (object, range, complex, CodeType, GenericAlias, UnionType)
_STATEFUL_BUILTINS = frozenset({"__import__", "breakpoint", "eval", "exec", "globals", "id", "input", "open"})

_Contents = dict[Any, Any]


class CannotSave(Exception):
    """Raised if the code may use state that cannot be saved, or whose changes could go unnoticed."""


class _Scope(NamedTuple):
    """Access to something that can change in place: a class, an object, a container or some globals."""

    read: Callable[[], _Contents]
    write: Callable[[_Contents], None]
    variables: Any = None
    """The container or namespace itself, if it holds data rather than only code."""


class SavedDefinitions:
    """Shallow copies of everything mutable that `classes` can reach.

    With `may_omit`, state that cannot be saved is left out, and the caller must notice if it has changed.
    """

    def __init__(self, classes: Iterable[type], *, may_omit: bool = False) -> None:
        self._saved: list[tuple[_Scope, _Contents]] = []
        self._variables: list[Any] = []  # the containers and namespaces in which handlers could share data
        visited: dict[int, Any] = {}  # holding a value keeps its id unique
        pending: list[Any] = list(classes)
        while pending:
            value = pending.pop()
            if type(value) in SCALARS or id(value) in visited:
                continue
            visited[id(value)] = value
            try:
                pending += self._save(value)
            except CannotSave:
                if not may_omit:
                    raise
        self.classes = [
            cls for cls in visited.values() if isinstance(cls, type) and not is_library(cls.__module__)
        ]
        """The learner's and the lab's classes among the definitions."""
        self.accept_variables()

    def _save(self, value: Any) -> list[Any]:
        """Copy the scopes of `value`, and return the values that it refers to."""
        if not _can_save(value):
            raise CannotSave(type(value).__name__)
        references = list(_fixed_references(value))
        for scope in _scopes_of(value):
            contents = scope.read()
            self._saved.append((scope, contents))
            references += _class_members(contents) if isinstance(value, type) else contents.values()
            if scope.variables is not None:
                self._variables.append(scope.variables)
        return references

    def accept_variables(self) -> None:
        """Make ``have_variables_changed`` compare with the current values."""
        self._variable_copies = list(map(_shallow_copy, self._variables))

    @property
    def have_variables_changed(self) -> bool:
        """Like ``have_changed``, but only for data, and fast enough to ask after every step."""
        try:
            return self._variables != self._variable_copies
        except Exception:  # only a value that was replaced is compared, and its ``__eq__`` may raise
            return True

    @property
    def have_changed(self) -> bool:
        """Whether anything differs from its saved copy."""
        return not all(_is_identical(scope.read(), saved) for scope, saved in self._saved)

    def restore(self) -> None:
        """Undo all changes permanently."""
        for scope, saved in self._saved:
            if not _is_identical(scope.read(), saved):
                scope.write(saved)

    @contextmanager
    def restored(self) -> Iterator[None]:
        """Undo all changes for the duration of the block."""
        with ExitStack() as stack:
            for scope, saved in self._saved:
                current = scope.read()
                if not _is_identical(current, saved):
                    stack.callback(scope.write, current)
                    scope.write(saved)
            yield


def _shallow_copy(variables: Any) -> Any:
    """Copy a container or a class's namespace, without calling the constructor of a subclass."""
    base = next((cls for cls in _CONTAINERS if isinstance(variables, cls)), dict)
    return base(variables)


def _is_identical(one: _Contents, other: _Contents) -> bool:
    return list(one) == list(other) and all(map(is_, one.values(), other.values()))


def _can_save(value: Any) -> bool:
    """Whether `value` is known to have no state other than its scopes and the values that it refers to."""
    if isinstance(value, ModuleType):
        return _is_stateless_or_own(value.__name__)
    if isinstance(value, BuiltinFunctionType) and value.__name__ in _STATEFUL_BUILTINS:  # under another name
        return False
    if isinstance(value, type) and hasattr(value, "__del__"):  # it runs when the garbage collector decides
        return False
    if isinstance(value, type | FunctionType | BuiltinFunctionType):
        return _is_stateless_or_own(value.__module__ or "builtins")
    if isinstance(value, (*_WRAPPERS, *_CONTAINERS, CellType, SimpleNamespace)) or is_frozen(value):
        return True
    cls = type(value)
    if not is_library(cls.__module__):
        return hasattr(value, "__dict__")
    if hasattr(value, "cache_clear"):  # an ``lru_cache`` cannot be read, but a lab caches only pure functions
        return isinstance(value.__wrapped__, FunctionType) and is_given_code(value.__wrapped__.__code__)
    return (
        _is_descriptor(value) or cls in _CONSTANT_TYPES or _package_of(cls.__module__) in _CONSTANT_PACKAGES
    )


def _is_stateless_or_own(module_name: str) -> bool:
    return _package_of(module_name) in _STATELESS_PACKAGES or not is_library(module_name)


def _package_of(module_name: str) -> str:
    return module_name.partition(".")[0].lstrip("_")  # ``_heapq`` implements ``heapq``


def _is_descriptor(value: Any) -> bool:
    """Whether `value` is a function, a property, a slot or the like, rather than data."""
    return hasattr(type(value), "__get__")


def _class_members(namespace: _Contents) -> list[Any]:
    """Return a class's methods and data, without metadata such as ``__dataclass_fields__``."""
    return [value for name, value in namespace.items() if _is_descriptor(value) or not name.startswith("__")]


def _fixed_references(value: Any) -> Iterable[Any]:
    if isinstance(value, type):
        return value.__bases__
    if isinstance(value, FunctionType):
        return value.__closure__ or ()
    if isinstance(value, BuiltinFunctionType):
        return [value.__self__]
    if isinstance(value, cached_property):
        return [value.func]
    if isinstance(value, _WRAPPERS):
        return [type(value), *gc.get_referents(value)]
    if isinstance(value, dict):
        return [type(value), getattr(value, "default_factory", None), *value]
    return [type(value)]


def _scopes_of(value: Any) -> Iterator[_Scope]:
    if isinstance(value, FunctionType):
        if not value.__code__.co_filename.startswith(NON_LEARNER_PREFIXES):
            yield _attributes(value, ("__code__", "__defaults__", "__kwdefaults__"))
            yield _globals(value.__globals__, _globals_used_by(value.__code__))
            if vars(value):
                yield _container(vars(value))
    elif isinstance(value, CellType):
        yield _attributes(value, ("cell_contents",))
    elif isinstance(value, ModuleType):
        if not is_library(value.__name__):
            names = frozenset(name for name in vars(value) if not name.startswith("__"))
            yield _globals(vars(value), names)._replace(variables=vars(value))
    else:
        if isinstance(value, _CONTAINERS):
            yield _container(value)
        cls = value if isinstance(value, type) else type(value)
        if cls is SimpleNamespace or not is_library(cls.__module__):
            namespace = getattr(value, "__dict__", {})
            has_data = not all(map(_is_descriptor, _class_members(namespace)))
            yield _attributes(value)._replace(variables=namespace if has_data else None)


@lru_cache(maxsize=1024)
def _globals_used_by(function: CodeType) -> frozenset[str]:
    """Return the names of the globals that a function reads. Raise CannotSave if it may use other state."""
    names = set()
    for instruction in instructions_in(function):
        name = instruction.argval
        match instruction.opname:
            case "STORE_GLOBAL" | "DELETE_GLOBAL":
                raise CannotSave(name)
            case "STORE_DEREF" if name in function.co_freevars:  # ``nonlocal``
                raise CannotSave(name)
            case "IMPORT_NAME" if _package_of(name) not in _STATELESS_PACKAGES:
                raise CannotSave(name)
            case "LOAD_BUILD_CLASS":  # ``addresses_forbidden`` cannot watch a class that a handler defines
                raise CannotSave(function.co_name)
            case "LOAD_ATTR" | "LOAD_METHOD" | "LOAD_SUPER_ATTR" if name in ("__hash__", "__repr__"):
                raise CannotSave(name)  # it may be the method of ``object``, which uses the address
            case "LOAD_GLOBAL" | "LOAD_NAME":
                if name in _STATEFUL_BUILTINS:
                    raise CannotSave(name)
                names.add(name)
    return frozenset(names)


def _globals(namespace: dict[str, Any], names: frozenset[str]) -> _Scope:
    def write(contents: _Contents) -> None:
        for name in names - contents.keys():
            namespace.pop(name, None)
        namespace.update(contents)

    return _Scope(lambda: {name: namespace[name] for name in names if name in namespace}, write)


def _attributes(owner: Any, names: tuple[str, ...] = ()) -> _Scope:
    """Return the scope of the attributes in `names`, or by default of all attributes."""

    def read() -> _Contents:
        if isinstance(owner, type):
            return {name: value for name, value in vars(owner).items() if name not in _CLASS_CACHES}
        try:
            return {name: getattr(owner, name) for name in names} if names else attributes_of(owner)
        except ValueError:  # a closure's variable that has no value yet
            return {}

    def write(contents: _Contents) -> None:
        base: Any = type if isinstance(owner, type) else object  # also works for a frozen dataclass
        current = read()
        for name in current.keys() - contents.keys():
            base.__delattr__(owner, name)
        for name, value in contents.items():
            if name not in current or current[name] is not value:
                base.__setattr__(owner, name, value)

    return _Scope(read, write)


def _container(container: Any) -> _Scope:
    def read() -> _Contents:
        return plain_dict(container) if isinstance(container, dict) else dict(enumerate(container))

    def write(contents: _Contents) -> None:
        container.clear()
        if isinstance(container, dict):
            container.update(contents)
        elif isinstance(container, set):
            container.update(contents.values())
        else:
            container.extend(contents.values())

    return _Scope(read, write, variables=container)
