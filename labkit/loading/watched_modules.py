"""Copies of standard modules that record when a learner's node does something that a replay cannot repeat.

A learner's program imports these *substitutes* in place of the originals. ``time.time()`` still returns the
time, for example, but the call is recorded, so that a check can name the line that reads the wall clock.

The substitute for ``random`` is also *portable*: a seed gives the same values on every version of Python.
"""

from __future__ import annotations

import functools
import random
from collections.abc import Callable, Iterable
from functools import cache
from importlib import import_module
from types import MethodType, ModuleType
from typing import Any

from labkit.loading.modules import copy_module
from labkit.mistakes.blocking import guarded_time
from labkit.mistakes.nondeterminism import CLOCK, RANDOM, note, watched_call
from labkit.mistakes.snapshots import CachedFunction
from labkit.nodes import running
from labkit.nodes.portable_random import METHODS, portable

CLOCKS = ("time", "monotonic", "perf_counter", "process_time", "thread_time", "clock_gettime")


def _with_recorded_calls(module: ModuleType, names: Iterable[str], kind: str, **replaced: Any) -> ModuleType:
    """Copy `module` so that calls of the functions in `names` are recorded as `kind`: CLOCK or RANDOM.

    Names that this platform lacks are ignored. `replaced` sets further members of the copy.
    """
    functions = {name: getattr(module, name) for name in names if hasattr(module, name)}
    watched = {
        name: watched_call(function, f"{module.__name__}.{name}", kind)
        for name, function in functions.items()
    }
    return copy_module(module, **watched | replaced)


class _AcceptsOriginalInstances(type):
    """A metaclass for a substitute class, so that ``isinstance`` accepts instances of the original."""

    def __instancecheck__(cls, instance: object) -> bool:
        # A learner's subclass of a substitute inherits this metaclass, but gets the ordinary test.
        is_substitute = type(cls.__base__) is type
        return type.__instancecheck__(cls.__bases__[0] if is_substitute else cls, instance)


@portable
class Random(random.Random, metaclass=_AcceptsOriginalInstances):
    """A generator whose use is recorded, unless a node created it with a seed (`x`) during a run."""

    def __init__(self, x: Any = None) -> None:
        super().__init__(x)
        is_in_handler = running.node is not None
        self._is_repeatable = x is not None and is_in_handler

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
    return _with_recorded_calls(guarded_time, [*CLOCKS, *(f"{name}_ns" for name in CLOCKS)], CLOCK)


@cache
def _datetime() -> ModuleType:
    module = import_module("datetime")

    def substitute(real: Any) -> type:
        """Subclass `real` to record its clock reads. Calling the subclass creates an instance of `real`."""
        names = (name for name in ("now", "utcnow", "today") if hasattr(real, name))
        members: dict[str, Any] = {
            name: staticmethod(watched_call(getattr(real, name), f"datetime.{real.__name__}.{name}", CLOCK))
            for name in names
        }
        members["__new__"] = lambda _cls, *args, **kwargs: real(*args, **kwargs)
        return _AcceptsOriginalInstances(real.__name__, (real,), members | {"__module__": "datetime"})

    return copy_module(module, date=substitute(module.date), datetime=substitute(module.datetime))


@cache
def _random() -> ModuleType:
    # The functions of ``random`` are methods of one hidden generator. Bind the portable METHODS to it.
    global_generator = vars(random)["_inst"]
    portable_functions = {method.__name__: MethodType(method, global_generator) for method in METHODS}
    public_names = sorted({*random.__all__, *portable_functions})
    portable_module = copy_module(random, **portable_functions, __all__=public_names)

    function_names = filter(str.islower, public_names)  # the other names are classes
    return _with_recorded_calls(portable_module, function_names, RANDOM, Random=Random)


@cache
def _secrets() -> ModuleType:
    functions = ("choice", "randbelow", "randbits", "token_bytes", "token_hex", "token_urlsafe")
    return _with_recorded_calls(import_module("secrets"), functions, RANDOM)


@cache
def _uuid() -> ModuleType:
    return _with_recorded_calls(import_module("uuid"), ("uuid1", "uuid4", "uuid6", "uuid7"), RANDOM)


@cache
def _functools() -> ModuleType:
    """Make caches remember their mutable results, so that a check can tell whether a node modified one."""

    @functools.wraps(functools.lru_cache)
    def lru_cache(maxsize: Any = 128, typed: bool = False) -> Any:
        if callable(maxsize):  # ``@lru_cache`` without parentheses passes the function itself
            return lru_cache(typed=typed)(maxsize)
        return lambda function: functools.lru_cache(maxsize, typed)(CachedFunction(function))

    return copy_module(functools, lru_cache=lru_cache, cache=functools.wraps(cache)(lru_cache(maxsize=None)))


SHARED_SUBSTITUTES: dict[str, Callable[[], ModuleType]] = {
    "time": _time, "datetime": _datetime, "random": _random, "secrets": _secrets, "uuid": _uuid,
    "functools": _functools,
}  # fmt: skip
"""The function that builds each substitute. These have no state of their own, so all programs share them."""
