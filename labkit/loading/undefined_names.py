"""Find the global names that a loaded program uses but does not define."""

from __future__ import annotations

import builtins
import types
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from labkit.loading.statements import global_names


def undefined_names(namespace: Mapping[str, Any], answers: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield (undefined name, name of the function or class that refers to it).

    `answers` holds the names of the learner's exercise solutions. The search starts from those solutions and
    from every class in `namespace`. It follows their references to other functions, so unused functions are
    ignored.
    """
    used = {name: set(_global_names(value, namespace.get("__name__"))) for name, value in namespace.items()}
    waiting = [*answers, *(name for name, value in namespace.items() if isinstance(value, type))]
    users = dict.fromkeys(waiting)
    while waiting:
        more = used.get(waiting.pop(), set()) - users.keys()
        waiting += more
        users |= dict.fromkeys(more)
    known = namespace.keys() | vars(builtins).keys()
    return ((name, user) for user in users for name in used.get(user, set()) - known)


def _global_names(value: Any, module: Any) -> Iterator[str]:
    for function in _functions(value, module):
        yield from global_names(function.__code__)


def _functions(value: Any, module: Any) -> Iterator[types.FunctionType]:
    if isinstance(value, types.FunctionType) and value.__module__ == module:
        yield value
    elif isinstance(value, type) and value.__module__ == module:
        members = (member for name, member in vars(value).items() if name != "__annotate_func__")
        methods = (f for f in members if isinstance(f, types.FunctionType))
        # skip generated methods, such as those of a dataclass
        yield from (f for f in methods if f.__globals__.get("__name__") == module)
