"""Refuse a node class that cannot work, such as one with ``async def on_message``, when it is defined."""

import inspect
from types import FunctionType

HANDLERS = ("on_start", "on_message", "on_timer", "on_invoke")


def refuse_unusable_members(cls: type) -> None:
    """Raise TypeError if a handler of a node class cannot run, or if the kit's attributes hide a method."""
    for name in HANDLERS:
        if problem := why_it_never_runs(getattr(cls, name, None)):
            reason, advice = problem
            raise TypeError(
                f"{cls.__name__}.{name} {reason}, but a handler must be an ordinary method. {advice}"
            )

    for name in ("id", "peers", "random", "storage"):
        member = getattr(cls, name)
        is_read_only = isinstance(member, property) and member.fset is None
        if isinstance(member, FunctionType) or is_read_only:
            raise TypeError(
                f"{cls.__name__}.{name} has the name of the kit's attribute self.{name}. Rename yours."
            )


def why_it_never_runs(function: object) -> tuple[str, str] | None:
    """Return (reason, advice) if calling `function` only creates a coroutine or a generator, or else None."""
    flags = function.__code__.co_flags if isinstance(function, FunctionType) else 0
    if flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR):
        return "is async", "Remove async and await; to wait for something, set a timer and return."
    if flags & inspect.CO_GENERATOR:
        return "is a generator", "Remove yield; to send a message, call self.send."
    return None
