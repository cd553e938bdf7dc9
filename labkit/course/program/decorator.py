"""The ``@exercise`` decorator, which marks a learner's answer in a notebook.

This adds a method to ``Raft``, a class that the lab provides::

    @exercise("9.1", into=Raft)
    def start_election(self): ...

Without ``into``, the function is not added to any class. If an exercise leaves the design to the learner,
``@exercise`` decorates a whole node class.

A check collects the source of the executed cells in a bundle, and loads the bundle into a fresh namespace.
The decorator therefore patches the notebook's class first, and later the bundle's copy of that class.
"""

import dis
import inspect
import re
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from itertools import pairwise
from typing import Any

from labkit.loading.loaded import loading
from labkit.nodes.inspection.lint import advice_on
from labkit.nodes.node import Node
from labkit.nodes.node_class_rules import why_it_never_runs

answer_wrapper: ContextVar[Callable[[str, Any], Any] | None] = ContextVar("answer_wrapper", default=None)
"""If it is set, ``@exercise`` installs ``wrapper(id, function)`` for each function, to observe calls."""


def exercise[F: Callable[..., Any]](id: str, into: type | None = None) -> Callable[[F], F]:
    """Decorator that marks a function or a node class as the answer to exercise `id`.

    With `into`, the function becomes a method of that class.
    """
    if not (isinstance(id, str) and re.fullmatch(r"\d{1,2}\.\d{1,2}", id)):
        raise ValueError(f'@exercise got {id!r}; pass the exercise number as a string, such as "1.3"')
    if into is not None and not isinstance(into, type):
        raise TypeError(f"Exercise {id}: into={into!r} is not a class; restore the original @exercise line")

    def decorate(function: F) -> F:
        is_class = into is None and isinstance(function, type) and issubclass(function, Node)
        if not is_class:
            _require_usable_function(id, function, into)
        _refuse_async_handler(function)
        if wrapper := answer_wrapper.get():
            function = _wrapped(id, function, wrapper)

        if into is not None:
            setattr(into, function.__name__, function)
            if issubclass(into, Node):
                into.__init_subclass__()  # Node inspects a class's methods there, so repeat that

        loaded = loading()
        if loaded is not None:  # a bundle is being loaded; otherwise, the cell is running in the notebook
            # An answer may have several functions. Their names are stored in one space-separated string.
            earlier_names = loaded.exercises.get(id, "").split()
            loaded.exercises[id] = " ".join(dict.fromkeys([*earlier_names, function.__name__]))
        elif is_class:
            _warn_of_nondeterminism(id, vars(function).values())
        elif into is not None and issubclass(into, Node):
            _warn_of_nondeterminism(id, [function])
        return function

    return decorate


def _wrapped(exercise_id: str, answer: Any, wrapper: Callable[[str, Any], Any]) -> Any:
    """Wrap a function, or each method of a class."""
    if not isinstance(answer, type):
        return wrapper(exercise_id, answer)
    for name, member in list(vars(answer).items()):
        if inspect.isfunction(member):
            setattr(answer, name, wrapper(exercise_id, member))
    return answer


def _require_usable_function(exercise_id: str, function: object, into: type | None) -> None:
    if not inspect.isfunction(function):
        wanted = "a function" if into else "a function or a subclass of Node"
        raise TypeError(f"Exercise {exercise_id}: @exercise must decorate {wanted}, not {function!r}")
    if _uses_bare_super(function):
        raise TypeError(
            f"Exercise {exercise_id}: super() does not work in a method that is defined outside its class; "
            f"write {_base_class_name(into)}.{function.__name__}(self, ...) instead."
        )


def _warn_of_nondeterminism(exercise_id: str, members: Iterable[object]) -> None:
    for method in filter(inspect.isfunction, members):
        for finding in advice_on(method):
            print(f"Exercise {exercise_id}: {finding} Otherwise runs are not reproducible.")


def _refuse_async_handler(function: Callable[..., Any]) -> None:
    if not function.__name__.startswith("on_"):
        return
    if problem := why_it_never_runs(function):
        reason, advice = problem
        raise TypeError(f"{function.__name__} {reason}, but a handler must be an ordinary method. {advice}")


def unwritten(id: str) -> Any:
    """Return a placeholder for the method that exercise `id` asks for. It raises NotImplementedError."""

    def stub(*_: Any, **__: Any) -> Any:
        raise NotImplementedError(f"Exercise {id}: not written yet")

    vars(stub)["is_unwritten"] = True
    return stub


def _uses_bare_super(function: Any) -> bool:
    """Whether `function` calls ``super()`` without arguments, which only works inside a class body."""
    if "super" not in function.__code__.co_names:
        return False  # avoid disassembly, since this runs for every answer on every check
    steps = [step for step in dis.get_instructions(function) if step.opname not in ("PRECALL", "PUSH_NULL")]
    # In bytecode, ``super()`` loads the name and then calls it with 0 arguments.
    has_bare_call = any(
        load.argval == "super" and (call.opname, call.arg) == ("CALL", 0) for load, call in pairwise(steps)
    )
    is_in_class_body = "__class__" in function.__code__.co_freevars
    return has_bare_call and not is_in_class_body


def _base_class_name(into: type | None) -> str:
    return into.__bases__[0].__name__ if into else "TheClass"
