"""Make a learner's program import labkit's versions of some standard modules.

The loader installs ``Substitutes`` as the program's ``__import__``. The substitutes behave like the original
modules, with these differences:

- Calls that read the wall clock or use unseeded randomness are recorded, so that a check can report them.
- ``random`` has the same methods as a node's ``self.random``.
- ``time.sleep`` raises during a check.
- ``functools.lru_cache`` remembers mutable results, so that a check can tell whether a node modified one.
- ``pdb.set_trace`` and its relatives are ignored where no debugger can open.
- ``logging`` and ``warnings`` are private to the program, and write to the run's trace.
"""

from __future__ import annotations

import functools
import inspect
import random
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from importlib import import_module
from types import MethodType, ModuleType
from typing import Any

from labkit.interpreter import running
from labkit.interpreter.portable_random import METHODS, portable
from labkit.loading.environment import debugger_modules
from labkit.loading.environment.modules import copy_module
from labkit.loading.environment.private_logging import PRIVATE_MODULES, PrivateLogging
from labkit.mistakes.blocking import guarded_time
from labkit.mistakes.nondeterminism import CLOCK, CLOCKS, RANDOM, note, watched_call
from labkit.mistakes.snapshots import CachedFunction


class Substitutes:
    """A replacement for ``__import__`` in one program. It leaves all other modules to `other_import`."""

    def __init__(self, other_import: Callable[..., Any]) -> None:
        self._other_import = other_import
        self._logging = PrivateLogging()

    def __call__(
        self, name: str, globals: Any = None, locals: Any = None, fromlist: Sequence[str] = (), level: int = 0
    ) -> Any:
        is_absolute = not level
        if is_absolute:
            if build_substitute := SHARED_SUBSTITUTES.get(name):
                return build_substitute()
            if debugger := debugger_modules.substitute_for(name, fromlist):
                return debugger
            if name in PRIVATE_MODULES:
                return self._logging.import_copy(name, fromlist)
        return self._other_import(name, globals, locals, fromlist, level)


@cache
def watched_functools() -> ModuleType:
    """Return a copy of ``functools`` with its ``lru_cache`` and ``cache`` replaced.

    If a cached function returns a list, every simulated node gets the same list. ``CachedFunction`` sits
    between the cache and the function, so that a check can tell whether a node has modified that list.
    """

    @functools.wraps(functools.lru_cache)
    def lru_cache(maxsize: Any = 128, typed: bool = False) -> Any:
        if callable(maxsize):  # ``@lru_cache`` without parentheses passes the function itself
            return lru_cache(typed=typed)(maxsize)
        return lambda function: functools.lru_cache(maxsize, typed)(CachedFunction(function))

    return copy_module(functools, lru_cache=lru_cache, cache=functools.wraps(cache)(lru_cache(maxsize=None)))


# -- Modules that record the calls which a replay cannot repeat ------------------------------------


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


@cache
def _time() -> ModuleType:
    return _with_recorded_calls(guarded_time, CLOCKS, CLOCK)


@cache
def _datetime() -> ModuleType:
    module = import_module("datetime")
    return copy_module(
        module, date=watched_date_class(module.date), datetime=watched_date_class(module.datetime)
    )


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


SHARED_SUBSTITUTES: dict[str, Callable[[], ModuleType]] = {
    "time": _time, "datetime": _datetime, "random": _random, "secrets": _secrets, "uuid": _uuid,
    "functools": watched_functools,
}  # fmt: skip
"""The function that builds each substitute. These have no state of their own, so all programs share them."""

# -- Subclasses of Random, date and datetime that record such calls --------------------------------


class _AcceptsOriginalInstances(type):
    """A metaclass for a substitute class, so that ``isinstance`` accepts instances of the original."""

    def __instancecheck__(cls, instance: object) -> bool:
        is_substitute = type(cls.__base__) is type  # its base is the original, which has no metaclass
        if is_substitute:
            original = cls.__bases__[0]
            return type.__instancecheck__(original, instance)
        return type.__instancecheck__(cls, instance)  # a learner's subclass gets the ordinary test


@portable
class Random(random.Random, metaclass=_AcceptsOriginalInstances):
    """A generator whose use is recorded, unless a node created it with a seed (`x`) during a run.

    A program should notice no difference from the original class:

    >>> isinstance(random.Random(), Random)
    True
    """

    def __init__(self, x: Any = None) -> None:
        super().__init__(x)
        is_in_handler = running.node is not None
        self._is_repeatable = x is not None and is_in_handler

    def seed(self, a: Any = None, version: int = 2) -> None:  # the constructor calls this too
        super().seed(a, version)
        self.is_shared_sequence = a is not None and running.node is None
        """Whether nodes would draw equal numbers in separate processes, but not in a simulation."""

    def random(self) -> float:
        if not self._is_repeatable:
            note("a generator from random.Random", RANDOM)
        return super().random()

    def getrandbits(self, k: int, /) -> int:
        if not self._is_repeatable:
            note("a generator from random.Random", RANDOM)
        return super().getrandbits(k)


def watched_date_class(original: Any) -> type:
    """Return the substitute for ``date`` or ``datetime``. It records the methods that read the clock."""

    def create(cls: type, *args: Any, **kwargs: Any) -> Any:
        is_substitute = cls.__base__ is original  # otherwise, it is a learner's subclass
        return original.__new__(original if is_substitute else cls, *args, **kwargs)

    members: dict[str, Any] = {"__new__": create, "__module__": "datetime"}
    for name in ("now", "utcnow", "today"):
        if hasattr(original, name):
            label = f"datetime.{original.__name__}.{name}"
            unbound_method = inspect.getattr_static(original, name)
            members[name] = classmethod(watched_call(unbound_method, label, CLOCK))
    return _AcceptsOriginalInstances(original.__name__, (original,), members)
