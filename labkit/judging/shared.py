"""Detect mutable state that simulated nodes share by accident.

Simulated nodes are objects in one process, so they share default arguments, globals, closure variables and
class attributes. In a real cluster and in the grader, each node has its own copy. A program must therefore
leave all of these unchanged during a check.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from types import FunctionType, GeneratorType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary

from labkit.nodes.namespaces import file_of, namespaces_of
from labkit.nodes.program import LocalProgram, ProgramError, Unwritten

_FIXED = frozenset({type(None), bool, int, float, str, bytes, type, property, ModuleType})
_FULL_REPR_MODULES = ("builtins", "collections", "itertools")
"""Modules whose types have a ``repr`` that shows their whole content."""


@contextmanager
def nothing_shared(program: Any) -> Iterator[None]:
    """Fail the enclosed check with ProgramError if the program's nodes modified shared state."""
    if not isinstance(program, LocalProgram):  # the program has no nodes in this process
        yield
        return
    if program not in _known:
        _known[program] = _Shareable(program)
    found, nodes = None, program.nodes
    try:
        yield
    except Unwritten:
        raise
    except Exception as error:  # shared state may be the cause, so report that first
        found = error
    name = _known[program].changed()
    if name and program.nodes > nodes:  # a check that created no nodes may change globals, such as a cache
        raise ProgramError(
            f"a node modified {name}, which all simulated nodes share; "
            "real nodes share no memory, so keep this state in an attribute of self"
        ) from found
    if found is not None:
        raise found


_CACHES = frozenset({"__slotnames__", "__warningregistry__"})
"""Attributes that Python itself adds to a class or module, in ``copy``, ``pickle`` and ``warnings.warn``."""


class _Shareable:
    """Tracks a program's shared state: its global, class and function attributes, and their contents."""

    def __init__(self, program: LocalProgram) -> None:
        main, *others = namespaces_of(program.namespace)
        modules = [("", main), *((file_of(names).removesuffix("py"), names) for names in others)]
        fixed = {id(value) for value in program.classes.values()}
        holders = [
            (f"{module}{name}.", vars(value))
            for module, names in modules
            for name, value in names.items()
            if (type(value) is type and _is_in_program(value) and id(value) not in fixed)
            or (isinstance(value, FunctionType) and value.__module__ == names.get("__name__"))
        ]
        self._named = [*modules, *holders]
        self._held = dict(part for prefix, names in self._named for part in _parts(prefix, names))
        self._before = self._state()

    def _state(self) -> tuple[list[Any], list[Any]]:
        return [dict(names) for _, names in self._named], list(map(_state, self._held.values()))

    def changed(self) -> str:
        """Return the name of a variable that has changed since the last call, or "" if none has."""
        before, (named, held) = self._before, (now := self._state())
        self._before = now
        if now == before:
            return ""
        changed = [name for name, old, new in zip(self._held, before[1], held, strict=True) if old != new]
        for (prefix, _), old, new in zip(self._named, before[0], named, strict=True):
            changed += [
                f"{prefix}{name}" for name in new if name not in _CACHES and old.get(name) is not new[name]
            ]
        return changed[0] if changed else ""


_known: WeakKeyDictionary[LocalProgram, _Shareable] = WeakKeyDictionary()
"""A cache, so that a program is scanned once for all its checks."""


def _parts(prefix: str, names: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield (description, value) for each possibly mutable value in `names`.

    For a function, yield the possibly mutable values of its default arguments and closure variables.
    """
    for name, value in names.items():
        if type(value) is FunctionType:
            if value.__defaults__ or value.__kwdefaults__ or value.__closure__:
                yield from _captured(prefix + name, value, set())
        elif type(value) not in _FIXED and not name.startswith("__"):
            yield prefix + name, value


def _captured(name: str, function: FunctionType, seen: set[int]) -> Iterator[tuple[str, Any]]:
    """Yield the values that a function keeps between calls: default arguments and closure variables."""
    code, defaults = function.__code__, function.__defaults__ or ()
    needs_super_only = code.co_freevars == ("__class__",) and not (defaults or function.__kwdefaults__)
    if needs_super_only or id(function) in seen or not _is_in_program(function):
        return
    seen.add(id(function))
    arguments = code.co_varnames[code.co_argcount - len(defaults) : code.co_argcount]
    given = {**dict(zip(arguments, defaults, strict=True)), **(function.__kwdefaults__ or {})}
    cells = zip(code.co_freevars, function.__closure__ or (), strict=True)
    kept = [(f"the default argument {argument} of {name}", value) for argument, value in given.items()]
    kept += [(f"the closure variable {variable} of {name}", cell.cell_contents) for variable, cell in cells]
    for inner, value in kept:
        if isinstance(value, FunctionType):
            yield from _captured(inner, value, seen)
        elif type(value) not in _FIXED:
            yield inner, value


def _state(value: Any) -> Any:
    """Return a comparable snapshot of `value`, or None for types that are unlikely to hold program state."""
    kind = type(value)
    if kind is GeneratorType:
        return repr(value.gi_frame and value.gi_frame.f_locals)
    if kind.__module__ in _FULL_REPR_MODULES:
        return repr(value.__reduce__() if hasattr(value, "__length_hint__") else value)
    return (
        repr(getattr(value, "__dict__", None))
        if _is_in_program(kind) and not isinstance(value, type)
        else None
    )


def _is_in_program(thing: Any) -> bool:
    """Whether `thing` is defined in the learner's program or in the code that the lab provides."""
    return str(thing.__module__).startswith("labkit_")
