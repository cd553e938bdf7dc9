"""Substitutes for ``time`` and ``datetime`` that give the running node's simulated clock.

``time.time()`` is ``self.now_ms`` in seconds, so a run starts in 1970. ``time.monotonic()`` and the
stopwatches leave out the jumps of that clock. Outside a simulated node, the substitutes read the real clock.
"""

import datetime
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import update_wrapper
from types import CodeType, ModuleType
from typing import Any, NamedTuple

from labkit.support.interpreter import running
from labkit.support.interpreter.stand_ins import AcceptsOriginalInstances, copy_module

MILLION = 1_000_000


class JumpedTime(int):
    """A node's local time in microseconds, after its clock has been set forward by `jumps_us` in total."""

    jumps_us: int

    @classmethod
    def of(cls, now_us: int, jumps_us: int) -> int:
        if not jumps_us:
            return now_us
        jumped = cls(now_us)
        jumped.jumps_us = jumps_us
        return jumped


def jumps_of(now_us: int | None) -> int:
    """Return the sum of the jumps in a local time."""
    return getattr(now_us, "jumps_us", 0)


class Reading(NamedTuple):
    """A line of code that has read the time, with the name of the function that it called."""

    call: str
    code: CodeType
    line: int


@dataclass(slots=True)
class ClockSettings:
    """The settings of this process."""

    is_real: bool = False
    """Whether this is a process of a cluster, in which nodes read the real clock."""
    observed: Any = None
    """The node whose ``observe`` or property is running, or None."""
    untimed_us: int = 0
    """The time that a node reads in a run without a clock."""
    untimed_readings: dict[Reading, None] = field(default_factory=dict)
    """The readings of the latest handler in such a run, as an ordered set."""
    times_kept: int = 0
    """How often a new or restored node in such a run has kept the time in an attribute."""


settings = ClockSettings()


def _local_us(call: str) -> int | None:
    """Return the time for the caller of the substitute for `call`, or None if it needs the real clock."""
    node = settings.observed if running.node is None else running.node
    if node is None or settings.is_real:
        return None
    now_us: int | None = node._now_us
    if now_us is not None:
        return now_us
    caller = sys._getframe(2)
    settings.untimed_readings[Reading(call, caller.f_code, caller.f_lineno)] = None
    return settings.untimed_us


# -- time ----------------------------------------------------------------------------------------------------


def _wall_ns(now_us: int) -> int:
    return now_us * 1000


def _monotonic_ns(now_us: int) -> int:
    return (now_us - jumps_of(now_us)) * 1000


def _stopwatch_ns(now_us: int) -> int:
    """Add a microsecond for each reading, so that a node can divide by a duration that it has measured."""
    if running.node is None:
        return _monotonic_ns(now_us)
    readings: int = getattr(running.node, "_stopwatch_readings", 0)
    running.node._stopwatch_readings = readings + 1
    return _monotonic_ns(now_us) + readings * 1000


def _chosen_ns(now_us: int, clock: int) -> int:
    return _wall_ns(now_us) if clock == time.CLOCK_REALTIME else _monotonic_ns(now_us)


def _in_seconds(nanoseconds: Callable[..., int]) -> Callable[..., float]:
    return lambda *arguments: nanoseconds(*arguments) / 1_000_000_000


_CLOCKS: dict[str, Callable[..., int]] = {
    "time": _wall_ns,
    "clock_gettime": _chosen_ns,
    "monotonic": _monotonic_ns,
    **dict.fromkeys(("perf_counter", "process_time", "thread_time"), _stopwatch_ns),
}
_SIMULATED: dict[str, Callable[..., Any]] = {
    **{name: _in_seconds(clock) for name, clock in _CLOCKS.items()},
    **{f"{name}_ns": clock for name, clock in _CLOCKS.items()},
    "gmtime": lambda now_us, given=None: time.gmtime(now_us / MILLION if given is None else given),
    "localtime": lambda now_us, given=None: time.localtime(now_us / MILLION if given is None else given),
    "ctime": lambda now_us, given=None: time.ctime(now_us / MILLION if given is None else given),
    "asctime": lambda now_us, given=None: time.asctime(given or time.localtime(now_us / MILLION)),
    "strftime": lambda now_us, text, given=None: time.strftime(
        text, given or time.localtime(now_us / MILLION)
    ),
}
"""The functions of ``time`` that can read the clock. Each takes the local time before its arguments."""


class ClockFunction:
    """The substitute for a function of ``time``. Like that, it does not become a method in a class."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._real = getattr(time, name)
        update_wrapper(self, self._real)

    def __call__(self, *arguments: Any) -> Any:
        now_us = _local_us(f"time.{self._name}")
        return self._real(*arguments) if now_us is None else _SIMULATED[self._name](now_us, *arguments)

    def __reduce__(self) -> tuple[Any, ...]:
        return ClockFunction, (self._name,)


TIME_FUNCTIONS = {name: ClockFunction(name) for name in _SIMULATED if hasattr(time, name)}

# -- datetime ------------------------------------------------------------------------------------------------


def _now(cls: Any, now_us: int, tz: datetime.tzinfo | None = None) -> Any:
    if issubclass(cls, datetime.datetime):  # Windows refuses a negative timestamp, so add the time to 0
        return cls.fromtimestamp(0, tz) + datetime.timedelta(microseconds=now_us)
    day = _now(datetime.datetime, now_us)
    return cls(day.year, day.month, day.day)


def _utcnow(cls: Any, now_us: int) -> Any:
    return _now(cls, now_us, datetime.UTC).replace(tzinfo=None)


def simulated_date_class(original: Any) -> type:
    """Return the substitute for ``date`` or ``datetime``. Its instances are those of the original."""

    def create(cls: type, *args: Any, **kwargs: Any) -> Any:
        is_substitute = cls.__base__ is original  # otherwise, it is a learner's subclass
        return original.__new__(original if is_substitute else cls, *args, **kwargs)

    def method(name: str, simulated: Callable[..., Any]) -> Any:
        real = vars(original).get(name) or vars(datetime.date)[name]

        def read(cls: type, *args: Any, **kwargs: Any) -> Any:
            now_us = _local_us(f"{original.__name__}.{name}")
            return real(cls, *args, **kwargs) if now_us is None else simulated(cls, now_us, *args, **kwargs)

        return classmethod(update_wrapper(read, real))

    clocks = {"now": _now, "today": _now, "utcnow": _utcnow}
    members = {name: method(name, clock) for name, clock in clocks.items() if hasattr(original, name)}
    members |= {"__new__": create, "__module__": "datetime"}
    return AcceptsOriginalInstances(original.__name__, (original,), members)


DATE_CLASSES = {name: simulated_date_class(getattr(datetime, name)) for name in ("date", "datetime")}

MODULES: dict[str, ModuleType] = {
    "time": copy_module(time, **TIME_FUNCTIONS),
    "datetime": copy_module(datetime, **DATE_CLASSES),
}
"""The substitute for each module, by name."""
