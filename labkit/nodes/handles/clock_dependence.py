"""Decide whether a node's behaviour depends on the time that it reads in a run without a clock.

In such a run, the time stands still. Once a node has read it, a *shadow* of the node gets the same events,
with a time that leaps ten days before each. The node depends on the clock if the two then differ in an
effect other than printing, or in an attribute that a learner's own test reads. So a time stamp may be printed
or kept for later printing, but a lease or a message with a time stamp is an error, as with ``now_ms``.

Unseeded randomness also makes two nodes differ. So a difference counts only if it shows in many leaping
shadows, and in none of as many shadows whose time stands still.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Protocol

from labkit.nodes.events import Effect, row_of
from labkit.nodes.handles import stops
from labkit.nodes.inspection.tracebacks import report_label
from labkit.nodes.plain_data.plain import is_message
from labkit.nodes.text.exception_text import NO_CLOCK
from labkit.nodes.text.wording import log_line
from labkit.support.interpreter import running
from labkit.support.interpreter.simulated_time import Reading, settings
from labkit.support.state.text import cut, readable

CONFIRMATIONS = 16
"""The number of shadows of each kind. Chance alone then explains a difference less than once in 4 ** 16."""
FIRST_LEAP_US = 4_000_000_000 * 1_000_000
"""It ends in 2096, beyond any real time that the program may have stored before the run."""
LEAP_US = 867_661_234_567
"""Ten days, an hour, a minute and about a second, so that every field of a date changes."""
READINGS_SHOWN = 4
EFFECT_CHARS_MAX = 100

type UntimedEvent = tuple[str, tuple[Any, ...]]
"""A handler's name and its arguments."""
type Behaviour = dict[int | str, Any]
"""The effects of one event by their position, and the observed attributes by name."""
type Path = tuple[Any, ...]
"""A place within a behaviour: its key, followed by positions and field names."""


class _Handle(Protocol):
    """The part of ``LocalHandle`` that this module uses."""

    def repeat(self, handler: str, arguments: tuple[Any, ...], untimed_us: int) -> list[Effect]: ...

    def views_of(self, names: Sequence[str]) -> dict[str, Any]: ...

    def attributes(self) -> dict[str, Any]: ...


def still_us(handler: str) -> int:
    """Return a time that stands still. It ticks once, so that a rate since the start is defined."""
    return 0 if handler == "on_start" else 1


class _Shadow:
    """A second instance of a node. It runs the node's events only when its behaviour is needed."""

    def __init__(self, handle: _Handle, *, leaps: bool) -> None:
        self.handle = handle
        self._leaps = leaps
        self._events_run = 0

    def behaviour(self, events: Sequence[UntimedEvent], names: Sequence[str]) -> Behaviour:
        for handler, arguments in events[self._events_run :]:
            leaped_us = FIRST_LEAP_US + self._events_run * LEAP_US
            effects = self.handle.repeat(handler, arguments, leaped_us if self._leaps else still_us(handler))
            self._events_run += 1
        return _behaviour(self.handle, effects, names)


def _behaviour(handle: _Handle, effects: list[Effect], names: Sequence[str]) -> Behaviour:
    actions = enumerate(effect for effect in effects if effect[0] != "print")
    return dict([*actions, *handle.views_of(names).items()])


def _differences(one: Any, other: Any, path: Path = ()) -> Iterator[Path]:
    """Yield the places of the smallest parts that differ, as a time stamp does beside a random id."""
    if one == other:
        return
    if type(one) is type(other) and is_message(one):
        one, other = ({name: getattr(sent, name) for name in one.__message_fields__} for sent in (one, other))
    elif type(one) is type(other) is tuple and len(one) == len(other):
        one, other = dict(enumerate(one)), dict(enumerate(other))
    if type(one) is type(other) is dict:
        for key in one | other:
            yield from _differences(one.get(key), other.get(key), (*path, key))
    else:
        yield path


def _overlap(one: Path, other: Path) -> bool:
    """Whether one of two places is within the other."""
    return one[: len(other)] == other[: len(one)]


class ClockDependence:
    """The shadows of one incarnation of a node."""

    def __init__(self, id: str, new_shadow: Callable[[], _Handle]) -> None:
        self._id = id
        self._new_shadow = new_shadow
        self._pairs: list[tuple[_Shadow, _Shadow]] = []  # a leaping one and a still one
        self._readings: dict[Reading, None] = {}  # an ordered set

    def error(
        self, handle: _Handle, events: Sequence[UntimedEvent], effects: list[Effect], names: Sequence[str]
    ) -> str:
        """Return an error's text if the time has affected the last of `events`, or else "".

        `effects` are those of that event, and `names` are the attributes that a test has read.
        """
        self._readings |= settings.untimed_readings
        with _unnoticed():
            actual = _behaviour(handle, effects, names)
            suspects: set[Path] = set()
            for index in range(CONFIRMATIONS):
                if index == len(self._pairs):
                    self._pairs.append(
                        (_Shadow(self._new_shadow(), leaps=True), _Shadow(self._new_shadow(), leaps=False))
                    )
                leaping, still = self._pairs[index]
                leaped = leaping.behaviour(events, names)
                different = set(_differences(actual, leaped))
                suspects = suspects & different if index else different
                if suspects:
                    random = list(_differences(actual, still.behaviour(events, names)))
                    suspects = {
                        path for path in suspects if not any(_overlap(path, other) for other in random)
                    }
                if not suspects:
                    break
            first_leaping, _ = self._pairs[0]
            if len(events) == 1 and first_leaping.handle.attributes() != handle.attributes():
                settings.times_kept += 1
        return self._explain(min((path[0] for path in suspects), key=str), actual, leaped) if suspects else ""

    def _explain(self, key: int | str, actual: Behaviour, leaped: Behaviour) -> str:
        if isinstance(key, str):
            what = f"attribute {key}"
            now, later = (readable(behaviour.get(key)) for behaviour in (actual, leaped))
        else:
            what = "behaviour"
            now, later = (self._described(behaviour.get(key)) for behaviour in (actual, leaped))
        places = "".join(
            f"\nIt calls {call}() in {report_label(code.co_filename)}, line {line}"
            for call, code, line in list(self._readings)[-READINGS_SHOWN:]
        )
        return (
            f"RuntimeError: {self._id}'s {what} depends on the time, but {NO_CLOCK}. "
            "Use messages and timers instead. In your own test, you can also use scenarios, which has one.\n"
            f"If time stands still: {now}\nIf days pass between events: {later}{places}"
        )

    def _described(self, effect: Effect | None) -> str:
        return cut(log_line(row_of(effect, self._id)), EFFECT_CHARS_MAX) if effect else "nothing more happens"


@contextmanager
def _unnoticed() -> Iterator[None]:
    """Keep the shadows' output, errors and breakpoints from the learner."""
    untimed_us = settings.untimed_us
    running.is_shadow = True
    try:
        with stops.muted(), stops.ignored():
            yield
    finally:
        running.is_shadow = False
        settings.untimed_us = untimed_us
