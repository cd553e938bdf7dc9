"""Give a learner's own classes the simulated clock, although they have imported the real modules.

Their references to ``time`` and ``datetime`` are replaced only while a node's code runs. The rest of the
notebook or script, the libraries, and a cluster's copy of the classes keep the real clock.
"""

import builtins
import datetime
import gc
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from operator import is_not
from types import BuiltinFunctionType, FunctionType, MemberDescriptorType, ModuleType
from typing import Any, NamedTuple

from labkit.nodes.inspection.node_code import NodeCode, code_of
from labkit.nodes.inspection.tracebacks import is_library
from labkit.nodes.plain_data.message_class import has_declaration, install_real_init
from labkit.support.interpreter.simulated_time import DATE_CLASSES, MODULES, TIME_FUNCTIONS, settings

_SUBSTITUTES: dict[Any, Any] = {
    time: MODULES["time"],
    datetime: MODULES["datetime"],
    **{getattr(time, name): function for name, function in TIME_FUNCTIONS.items()},
    **{getattr(datetime, name): cls for name, cls in DATE_CLASSES.items()},
    **{
        getattr(getattr(datetime, name), method): getattr(cls, method)
        for name, cls in DATE_CLASSES.items()
        for method in ("now", "today", "utcnow")
        if hasattr(cls, method)
    },
}


class _Reference(NamedTuple):
    """A variable that holds `original`, with the functions that read and assign it."""

    read: Callable[[], Any]
    assign: Callable[[Any], None]
    original: Any
    substitute: Any


class ClockReferences(tuple[_Reference, ...]):
    """The variables through which a node class can reach the real clock. Most classes have none."""

    __slots__ = ()

    @classmethod
    def of(cls, role: type) -> ClockReferences:
        return cls(found for found in _references(code_of(role)) if found.substitute is not found.original)

    def replace(self) -> None:
        """Put the substitutes into the variables, unless the learner has assigned something else since."""
        for read, assign, original, substitute in self:
            if read() is original:
                assign(substitute)

    def restore(self) -> None:
        """Undo ``replace``."""
        for read, assign, original, substitute in self:
            if read() is substitute:
                assign(original)

    def observing[Result](self, node: object, read: Callable[[], Result]) -> Result:
        """Call `read`, which runs ``observe`` or a property of `node`, with the node's clock."""
        settings.observed = node
        settings.untimed_readings.clear()
        self.replace()
        try:
            return read()
        finally:
            self.restore()
            settings.observed = None


def _references(code: NodeCode) -> Iterator[_Reference]:
    aliases = [(module, name) for module, name in code.library_names if module["__name__"] not in MODULES]
    for module, name in (*code.globals.values(), *aliases):
        yield _item(module, name, _substitute(module.get(name)))
    for cls in code.classes:
        for name, member in vars(cls).items():
            read = partial(vars(cls).get, name)
            yield _Reference(read, partial(setattr, cls, name), member, _substitute(member))
    for function in _with_enclosed([*code.functions, *map(_constructor, code.classes)]):
        yield _attribute(function, "__defaults__")
        yield from _items(function.__kwdefaults__ or {})
        for cell in function.__closure__ or ():
            with suppress(ValueError):  # the cell is empty
                yield _attribute(cell, "cell_contents")
    if any(_substitute(value) is not value for value in code.held.values()):
        for holder in code.holders:
            yield from _items(holder) if isinstance(holder, dict | list) else _attributes(holder)
    if not code.imports.isdisjoint(MODULES):  # a function has an import statement
        yield _item(vars(builtins), "__import__", partial(_import, builtins.__import__))


def _constructor(cls: Any) -> Any:
    """Return a class's own ``__init__``, whose closure holds the default factories of a dataclass."""
    if has_declaration(cls):  # a message class compiles its constructor on first use
        factories = [field.default_factory for field in cls.__dataclass_fields__.values()]
        if any(_substitute(factory) is not factory for factory in factories):
            install_real_init(cls)
    return vars(cls).get("__init__")


def _with_enclosed(functions: list[Any]) -> set[FunctionType]:
    """Return `functions`, and the functions in their closures."""
    found = set()
    while functions:
        function = functions.pop()
        if type(function) is FunctionType and function not in found:
            found.add(function)
            functions += gc.get_referents(*function.__closure__ or ())
    return found


def _item(table: Any, key: Any, substitute: Any) -> _Reference:
    read = partial(table.get if isinstance(table, dict) else table.__getitem__, key)
    return _Reference(read, partial(table.__setitem__, key), read(), substitute)


def _items(table: dict[Any, Any] | list[Any]) -> Iterator[_Reference]:
    for key, value in table.items() if isinstance(table, dict) else enumerate(table):
        if (substitute := _substitute(value)) is not value:
            yield _item(table, key, substitute)


def _attribute(owner: object, name: str) -> _Reference:
    read = partial(getattr, owner, name)
    value = read()
    return _Reference(read, partial(object.__setattr__, owner, name), value, _substitute(value))


def _attributes(instance: object) -> Iterator[_Reference]:
    """Yield the attributes of an object, even if it is frozen or has slots."""
    members = (item for cls in type(instance).__mro__ for item in vars(cls).items())
    slots = [name for name, member in members if type(member) is MemberDescriptorType]
    for name in (*getattr(instance, "__dict__", ()), *slots):
        with suppress(AttributeError):  # the slot is empty
            yield _attribute(instance, name)


def _substitute(value: Any) -> Any:
    """Return the substitute for `value`, or `value` itself if it has nothing to do with the clock."""
    kind = type(value)
    if kind is ModuleType or kind is type or kind is BuiltinFunctionType:
        return _SUBSTITUTES.get(value, value)
    if kind is staticmethod and (function := _substitute(value.__func__)) is not value.__func__:
        return staticmethod(function)
    if kind is partial and (function := _substitute(value.func)) is not value.func:
        return partial(function, *value.args, **value.keywords)
    is_tuple = kind is tuple or (isinstance(value, tuple) and hasattr(kind, "_make"))
    if is_tuple and any(map(callable, value)):  # such as default arguments, or settings in a named tuple
        items = [item if isinstance(item, tuple) else _substitute(item) for item in value]
        if any(map(is_not, items, value)):
            return getattr(kind, "_make", tuple)(items)
    return value


def _import(original: Callable[..., Any], name: str, globals: Any = None, *args: Any, **kwargs: Any) -> Any:
    module = original(name, globals, *args, **kwargs)
    is_learners = globals and not is_library(globals.get("__name__", ""))
    return _substitute(module) if is_learners else module
