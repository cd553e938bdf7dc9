"""Schedules: their steps and limits, the worked examples, and the given suite of single faults."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import product
from typing import Any

from given import CLIENTS, SERVERS

Step = tuple[Any, ...]
Schedule = Sequence[Step]

STEPS_MAX = 500
DURATION_MAX_MS = 30_000

MEMBERS = SERVERS + CLIENTS
MESSAGE_TYPES = (
    *("Request", "Reply", "Prepare", "PrepareOk", "Commit"),
    *("StartViewChange", "DoViewChange", "StartView", "GetState"),
)
STEP_PARAMETERS = {
    "append": ("client",),
    "read": ("client",),
    "wait": ("ms",),
    "crash": ("server",),
    "restart": ("server",),
    "partition": ("node",),  # one or more
    "cut": ("source", "destination"),
    "heal": (),
    "hold": ("source", "destination", "type"),
    "copy": ("source", "destination", "type"),
    "release": (),
}
PARAMETER_CHOICES = {
    "client": CLIENTS,
    "server": SERVERS,
    "node": MEMBERS,
    "source": MEMBERS,
    "destination": MEMBERS,
    "type": MESSAGE_TYPES,
}


class WorkedSchedule(list[Step]):
    """A read-only list of steps, which several answers can build on. `+` and `+=` return a new list."""

    def __iadd__(self, steps: Schedule) -> list[Step]:  # type: ignore[override, misc]
        return [*self, *steps]

    def __reduce__(self) -> tuple[Any, ...]:  # a copy is an ordinary list
        return list, (list(self),)

    def _refuse(self, *_: Any, **__: Any) -> Any:
        raise TypeError("a given schedule is read-only; change a copy, as in steps = list(stale_read)")

    append = extend = insert = pop = remove = clear = reverse = sort = _refuse
    __setitem__ = __delitem__ = __imul__ = _refuse


failover = WorkedSchedule([("append", "c1"), ("wait", 50), ("crash", "n1"), ("wait", 350)])
stale_read = WorkedSchedule(
    [
        ("partition", "n1", "c1"),
        ("wait", 800),
        ("append", "c2"),
        ("wait", 400),
        ("read", "c1"),
        ("wait", 1100),
    ]
)
lost_replies = WorkedSchedule(
    [("cut", "n1", "c1"), ("append", "c1"), ("wait", 1100), ("read", "c2"), ("wait", 100)]
)


class ScheduleError(ValueError):
    """A schedule is malformed, or exceeds a limit."""

    def _render_traceback_(self) -> list[str]:  # a notebook shows this in place of the traceback
        return [f"ScheduleError: {self}"]


def validate_schedule(schedule: Any, steps_max: int = STEPS_MAX) -> None:
    """Raise ScheduleError unless `schedule` is a list of valid steps within the limits."""
    if not isinstance(schedule, list | tuple):
        raise ScheduleError(
            f"a schedule must be a list of steps, but this is {schedule!r:.80}; return a list"
        )
    if len(schedule) > steps_max:
        raise ScheduleError(f"the schedule has {len(schedule)} steps; use at most {steps_max}")
    for number, step in enumerate(schedule, start=1):
        if error := _step_error(step):
            raise ScheduleError(f"step {number} is {step!r:.80}: {error}")
    duration_ms = sum(step[1] for step in schedule if step[0] == "wait")
    if duration_ms > DURATION_MAX_MS:
        raise ScheduleError(f"the waits add up to {duration_ms:,g} ms; use at most {DURATION_MAX_MS:,} ms")


def _step_error(step: Any) -> str | None:
    if not isinstance(step, list | tuple) or not step:
        return "a step must be a tuple, such as ('wait', 100), or ('heal',) with its comma"
    action, *arguments = step
    if isinstance(action, list | tuple):
        return "this is a list of steps; use += to add several steps to a schedule"
    if not isinstance(action, str) or action not in STEP_PARAMETERS:
        return f"a step must begin with one of {', '.join(STEP_PARAMETERS)}"
    parameters: tuple[str, ...] = STEP_PARAMETERS[action]
    if action == "partition" and arguments:
        parameters *= len(arguments)
    if len(arguments) != len(parameters):
        return f"write it as ({action!r},{','.join(f' {name}' for name in parameters)})"
    return next(filter(None, map(_argument_error, parameters, arguments)), None)


def type_name(argument: Any) -> Any:
    """A step may name a message type by its class, or by a string."""
    return argument.__name__ if isinstance(argument, type) else argument


def _argument_error(parameter: str, argument: Any) -> str | None:
    if parameter == "ms":
        is_valid = type(argument) in (int, float) and 0 <= argument <= DURATION_MAX_MS
        return None if is_valid else f"a wait must be an int or a float, from 0 to {DURATION_MAX_MS:,} ms"
    choices = PARAMETER_CHOICES[parameter]
    if type_name(argument) in choices:
        return None
    return f"a {parameter} must be one of {', '.join(choices)}, not {argument!r:.80}"


def single_faults() -> list[Schedule]:
    """Return 24 schedules, each with one fault that is repaired before the final read."""
    schedules: list[Schedule] = []
    for server, operation in product(SERVERS, ("append", "read")):
        for fault, repair in [
            (("crash", server), ("restart", server)),
            (("partition", server), ("heal",)),
            (("partition", server, "c1"), ("heal",)),
            (("cut", server, "c2"), ("heal",)),
        ]:
            before = [("append", "c2"), ("wait", 35)]  # the fault strikes while the reply is in flight
            during = [("wait", 600), ("append", "c2"), ("wait", 100), (operation, "c1"), ("wait", 1_100)]
            after = [("wait", 300), ("read", "c2"), ("wait", 200)]
            schedules.append([*before, fault, *during, repair, *after])
    return schedules
