"""An awaitable that warns if it is never awaited. Methods such as ``cluster.until(...)`` return one."""

import inspect
from collections.abc import Callable, Coroutine, Generator
from functools import partial, wraps
from typing import Any


class Waiting[T](Coroutine[Any, Any, T]):
    """A coroutine that is created only when it is awaited or run by asyncio."""

    def __init__(self, name: str, create_coroutine: Callable[[], Coroutine[Any, Any, T]]) -> None:
        self._name = name
        self._create_coroutine = create_coroutine
        self._created: Coroutine[Any, Any, T] | None = None
        self._has_warned = False

    def _coroutine(self) -> Coroutine[Any, Any, T]:
        if self._created is None:
            self._created = self._create_coroutine()
        return self._created

    def __await__(self) -> Generator[Any, Any, T]:
        return self._coroutine().__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine().send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine().throw(*error)

    def close(self) -> None:
        self._coroutine().close()

    def __repr__(self) -> str:
        """Return the warning, which a notebook displays if this object is the last value of a cell."""
        self._has_warned = True
        return f"{self._name}(...) was not awaited: put await in front of it."

    def __del__(self) -> None:
        if self._created is None and not self._has_warned:
            print(self)


def waiting[**P, T](method: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, Coroutine[Any, Any, T]]:
    """Make an ``async`` method print a helpful message when it is called without ``await``."""

    @wraps(method)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> Waiting[T]:
        return Waiting(method.__name__, partial(method, *args, **kwargs))

    return wrapper


def text_of(condition: Callable[[], Any]) -> str:
    """Return the source of `condition` for a timeout message, or its name if there is no source."""
    try:
        return inspect.getsource(condition).strip()
    except OSError, TypeError:
        return getattr(condition, "__name__", "a condition")
