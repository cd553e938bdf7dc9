"""Make a learner's program import labkit's versions of some standard modules.

The loader installs ``Substitutes`` as the program's ``__import__``. The substitutes behave like the original
modules, with these differences:

- In a handler, ``time`` and ``datetime`` give the node's simulated clock.
- Calls that use unseeded randomness are recorded, so that a check can report them.
- ``random`` has the same methods as a node's ``self.random``.
- ``time.sleep`` raises during a check.
- ``functools.lru_cache`` remembers mutable results, so that a check can tell whether a node modified one.
- ``pdb.set_trace`` and its relatives are ignored where no debugger can open.
- ``logging`` and ``warnings`` are private to the program, and write to the run's trace.
"""

import functools
import random
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from importlib import import_module
from types import MethodType, ModuleType
from typing import Any

from labkit.loading.environment import debugger_modules
from labkit.loading.environment.private_logging import PRIVATE_MODULES, PrivateLogging
from labkit.loading.mistakes.blocking import guarded_sleep
from labkit.loading.mistakes.nondeterminism import note, watched_call
from labkit.loading.mistakes.snapshots import CachedFunction
from labkit.support.interpreter import running, simulated_time
from labkit.support.interpreter.portable_random import METHODS, portable
from labkit.support.interpreter.stand_ins import AcceptsOriginalInstances, copy_module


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


def _with_recorded_calls(module: ModuleType, names: Iterable[str], **replaced: Any) -> ModuleType:
    """Copy `module` so that calls of the functions in `names` are recorded. `replaced` sets other members."""
    watched = {name: watched_call(getattr(module, name), f"{module.__name__}.{name}") for name in names}
    return copy_module(module, **watched | replaced)


@cache
def _time() -> ModuleType:
    return copy_module(simulated_time.MODULES["time"], sleep=guarded_sleep)


def _datetime() -> ModuleType:
    return simulated_time.MODULES["datetime"]


def _seed(a: Any = None, version: int = 2) -> None:
    """Like ``random.seed``, but without a seed it keeps the check's, so that a grade can be repeated."""
    if a is not None:
        random.seed(a, version)


@cache
def _random() -> ModuleType:
    # The functions of ``random`` are methods of one hidden generator. Bind the portable METHODS to it.
    global_generator = vars(random)["_inst"]
    portable_functions = {method.__name__: MethodType(method, global_generator) for method in METHODS}
    public_names = sorted({*random.__all__, *portable_functions})
    portable_module = copy_module(random, **portable_functions, seed=_seed, __all__=public_names)

    function_names = filter(str.islower, public_names)  # the other names are classes
    return _with_recorded_calls(portable_module, function_names, Random=Random)


@cache
def _secrets() -> ModuleType:
    functions = ("choice", "randbelow", "randbits", "token_bytes", "token_hex", "token_urlsafe")
    return _with_recorded_calls(import_module("secrets"), functions)


@cache
def _uuid() -> ModuleType:
    return _with_recorded_calls(import_module("uuid"), ("uuid1", "uuid4", "uuid6", "uuid7"))


SHARED_SUBSTITUTES: dict[str, Callable[[], ModuleType]] = {
    "time": _time, "datetime": _datetime, "random": _random, "secrets": _secrets, "uuid": _uuid,
    "functools": watched_functools,
}  # fmt: skip
"""The function that builds each substitute. These have no state of their own, so all programs share them."""


@portable
class Random(random.Random, metaclass=AcceptsOriginalInstances):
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
        # A check seeds the global generator, so drawing from that makes a grade repeatable.
        super().seed(random.getrandbits(128) if a is None else a, version)
        is_global = running.node is None
        self.is_shared_sequence = a is not None and is_global
        """Whether nodes would draw equal numbers in separate processes, but not in a simulation."""
        # The grader's nodes are forks of one process, so they would all draw the same from its own state.
        self._uses_global_generator = a is None and is_global

    def random(self) -> float:
        if not self._is_repeatable:
            note("a generator from random.Random")
        return random.random() if self._is_drawing_globally() else super().random()

    def getrandbits(self, k: int, /) -> int:
        if not self._is_repeatable:
            note("a generator from random.Random")
        return random.getrandbits(k) if self._is_drawing_globally() else super().getrandbits(k)

    def _is_drawing_globally(self) -> bool:
        return self._uses_global_generator and running.node is not None
