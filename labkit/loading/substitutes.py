"""The versions of standard modules that a learner's program imports.

They behave like the originals, with these differences:

- ``logging`` is a private copy for each program, so its configuration never reaches the notebook or another
  load. Like ``warnings``, it writes to the handler's step, even if it is configured to write to a file.
- Calls that read the wall clock or use unseeded randomness are recorded (``mistakes.nondeterminism``).
- Operations that the grader's sandbox forbids are recorded too (``system_calls``).
- ``random`` behaves the same on every version of Python (``nodes.portable_random``).
- ``time.sleep`` raises during a check (``mistakes.blocking``).
- ``pdb.set_trace`` and its relatives are ignored where no debugger can open (``debugger_modules``).
- ``functools.lru_cache`` remembers mutable results, so that a check can tell whether a node modified one.
"""

from __future__ import annotations

import builtins
import enum
import functools
import io
import os
import random
import sys
import warnings
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from types import CodeType, MethodType, ModuleType
from typing import Any

from labkit.loading import debugger_modules, system_calls
from labkit.loading.syntax import package_of
from labkit.mistakes.blocking import guarded_time
from labkit.mistakes.nondeterminism import CLOCK, RANDOM, note, watched_call
from labkit.mistakes.snapshots import CachedFunction
from labkit.nodes import running
from labkit.nodes.portable_random import METHODS, portable
from labkit.nodes.streams import OTHER_LINES_MAX, StepStream

LOGGING = ("logging", "logging.config", "logging.handlers")
CLOCKS = ("time", "monotonic", "perf_counter", "process_time", "thread_time", "clock_gettime")


class Substitutes:
    """A replacement for ``__import__`` in one program. It leaves all other modules to `other_import`."""

    def __init__(self, other_import: Callable[..., Any]) -> None:
        self._other_import = other_import
        self._private_modules: dict[str, ModuleType] = {}
        _let_enums_contain_values()

    def __call__(
        self, name: str, globals: Any = None, locals: Any = None, fromlist: Sequence[str] = (), level: int = 0
    ) -> Any:
        if package_of(name) in system_calls.MODULES:
            system_calls.watch()

        is_absolute = not level
        if is_absolute:
            if name in _SHARED:
                return _SHARED[name]()
            if debugger := debugger_modules.substitute_for(name, fromlist):
                return debugger
            if name == "warnings":
                return self._private_modules.setdefault(name, _warnings())
            if name in LOGGING:
                return self._import_logging(name, fromlist)
        return self._other_import(name, globals, locals, fromlist, level)

    def _import_logging(self, name: str, fromlist: Sequence[str] | None) -> ModuleType:
        """Like ``__import__``, return the module for ``from name import ...``, and otherwise its package."""
        module = self._logging(name)
        if not fromlist:
            return self._logging("logging")
        for child in fromlist:
            if f"{name}.{child}" in LOGGING:
                self._logging(f"{name}.{child}")
        return module

    def _logging(self, name: str) -> ModuleType:
        """Return this program's copy of a module of the ``logging`` package."""
        if name not in self._private_modules:
            package = None if name == "logging" else self._logging("logging")
            module = self._private_modules[name] = ModuleType(name)
            vars(module)["__builtins__"] = vars(builtins) | {"__import__": self._import_for_logging}
            exec(_code_of(name), vars(module))
            if package:
                setattr(package, name.rpartition(".")[2], module)
            else:
                _log_by_step(module)
        return self._private_modules[name]

    def _import_for_logging(self, name: str, *args: Any, **kwargs: Any) -> Any:
        """Import a module for the copy of ``logging``, which must not register hooks with the process."""
        if name == "atexit":
            return _copy(import_module(name), register=lambda function: function)
        if name == "os":
            return _copy(os, register_at_fork=lambda **_hooks: None)
        if name in LOGGING or name == "warnings":
            return self(name, *args, **kwargs)
        return builtins.__import__(name, *args, **kwargs)


@cache
def _code_of(module: str) -> CodeType:
    spec: Any = find_spec(module)
    code: CodeType = spec.loader.get_code(module)
    return code


def _log_by_step(logging: Any) -> None:
    """Make the default handler and all file handlers write to the running handler's step."""
    logging.lastResort = logging.StreamHandler(StepStream(sys.stderr, OTHER_LINES_MAX))
    logging.lastResort.setLevel(logging.WARNING)
    logging.FileHandler._open = lambda _handler: StepStream(io.StringIO(), 0)


def _warnings() -> ModuleType:
    """Return a ``warnings`` module that shows every warning, and has no filters to turn one into an error."""
    stream = StepStream(sys.stderr, OTHER_LINES_MAX)

    def warn(message: object, category: type | None = None, *_: Any, **__: Any) -> None:
        kind = type(message) if isinstance(message, Warning) else category or UserWarning
        stream.write(f"{kind.__name__}: {message}\n")

    def ignore(*_: Any, **__: Any) -> None:
        pass

    return _copy(warnings, warn=warn, simplefilter=ignore, filterwarnings=ignore, resetwarnings=ignore)


def _copy(module: ModuleType, **replaced: Any) -> ModuleType:
    duplicate = ModuleType(module.__name__)
    vars(duplicate).update(vars(module), **replaced)
    return duplicate


def _watching(module: ModuleType, names: Iterable[str], kind: str, **replaced: Any) -> ModuleType:
    """Return a copy of `module` that records the calls of those functions in `names` that it has."""
    functions = {name: getattr(module, name) for name in names if hasattr(module, name)}
    watched = {
        name: watched_call(function, f"{module.__name__}.{name}", kind)
        for name, function in functions.items()
    }
    return _copy(module, **watched | replaced)


@cache
def _let_enums_contain_values() -> None:
    """Make ``1 in Role`` work as it does from Python 3.12, where 3.11 raises TypeError.

    The given code has enums too, so a substitute for the module would not be enough.
    """

    def contains(cls: Any, value: object) -> bool:
        return isinstance(value, cls) or any(value == member.value for member in cls.__members__.values())

    if sys.version_info < (3, 12):
        enum.EnumType.__contains__ = contains  # type: ignore[method-assign]


class _LikeItsBase(type):
    """A metaclass for a substitute class, so that ``isinstance`` accepts instances of the original."""

    def __instancecheck__(cls, instance: object) -> bool:
        is_substitute = type(cls.__base__) is type
        return type.__instancecheck__(cls.__bases__[0] if is_substitute else cls, instance)


@portable
class Random(random.Random, metaclass=_LikeItsBase):
    """A generator whose use is recorded, unless a handler created it with a seed."""

    def __init__(self, x: Any = None) -> None:
        super().__init__(x)
        self._is_repeatable = x is not None and running.node is not None

    def random(self) -> float:
        if not self._is_repeatable:
            note("a generator from random.Random", RANDOM)
        return super().random()

    def getrandbits(self, k: int, /) -> int:
        if not self._is_repeatable:
            note("a generator from random.Random", RANDOM)
        return super().getrandbits(k)


@cache
def _time() -> ModuleType:
    return _watching(guarded_time, [*CLOCKS, *(f"{name}_ns" for name in CLOCKS)], CLOCK)


@cache
def _datetime() -> ModuleType:
    module = import_module("datetime")

    def substitute(real: Any) -> type:
        names = (name for name in ("now", "utcnow", "today") if hasattr(real, name))
        members: dict[str, Any] = {
            name: staticmethod(watched_call(getattr(real, name), f"datetime.{real.__name__}.{name}", CLOCK))
            for name in names
        }
        members["__new__"] = lambda _cls, *args, **kwargs: real(*args, **kwargs)
        return _LikeItsBase(real.__name__, (real,), members | {"__module__": "datetime"})

    return _copy(module, date=substitute(module.date), datetime=substitute(module.datetime))


@cache
def _random() -> ModuleType:
    methods = {method.__name__: MethodType(method, vars(random)["_inst"]) for method in METHODS}
    names = sorted({*random.__all__, *methods})
    return _watching(
        _copy(random, **methods, __all__=names), filter(str.islower, names), RANDOM, Random=Random
    )


@cache
def _secrets() -> ModuleType:
    functions = ("choice", "randbelow", "randbits", "token_bytes", "token_hex", "token_urlsafe")
    return _watching(import_module("secrets"), functions, RANDOM)


@cache
def _uuid() -> ModuleType:
    return _watching(import_module("uuid"), ("uuid1", "uuid4", "uuid6", "uuid7"), RANDOM)


@cache
def _functools() -> ModuleType:
    @functools.wraps(functools.lru_cache)
    def lru_cache(maxsize: Any = 128, typed: bool = False) -> Any:
        if callable(maxsize):
            return lru_cache(typed=typed)(maxsize)
        return lambda function: functools.lru_cache(maxsize, typed)(CachedFunction(function))

    return _copy(functools, lru_cache=lru_cache, cache=functools.wraps(cache)(lru_cache(None)))


_SHARED: dict[str, Callable[[], ModuleType]] = {
    "time": _time, "datetime": _datetime, "random": _random, "secrets": _secrets, "uuid": _uuid,
    "functools": _functools,
}  # fmt: skip
"""The substitutes that have no state of their own, so that all programs can share them."""
