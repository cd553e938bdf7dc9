"""Rebuild, in a member's process, the classes that ``cluster.pickling`` has serialized.

The controller never calls these functions: unpickling there would overwrite the learner's own classes.
"""

import builtins
import io
import logging
import pickle
import sys
from collections.abc import Sequence
from functools import singledispatch
from types import ModuleType
from typing import Any

from labkit.nodes.capture.print_capture import StepStream, capture_display
from labkit.nodes.handles.program import HostedProgram

IMPORTS = "__sent_imports__"
"""This global of a module maps the imports in its functions, as (name, fromlist, level), to sent modules."""

_python_import = builtins.__import__


def unpickled_program(data: bytes) -> HostedProgram:
    """Load the roles, run the calls that complete them, and load the message classes."""
    builtins.__import__ = _import
    vars(builtins)["display"] = capture_display  # a notebook's code may use it without an import
    sys.stderr = StepStream(sys.stderr)  # so that a handler's log lines and warnings are in the trace
    unpickler = pickle.Unpickler(io.BytesIO(data))
    roles = unpickler.load()
    while call := unpickler.load():
        function, *arguments = call
        function(*arguments)
    program = HostedProgram(roles)
    program.classes = unpickler.load()
    return program


def _import(
    name: str, globals: Any = None, locals: Any = None, fromlist: Sequence[str] | None = (), level: int = 0
) -> Any:
    sent = (globals or {}).get(IMPORTS, {}).get((name, tuple(fromlist or ()), level))
    return sent or _python_import(name, globals, locals, fromlist, level)


def add_import(namespace: dict[str, Any], statement: tuple[Any, ...], module: ModuleType) -> None:
    """Make an import statement in a function with these globals give `module`."""
    namespace.setdefault(IMPORTS, {})[statement] = module


def set_modules(modules: dict[str, Any]) -> None:
    """Register the learner's modules. One that is None was not sent, and must not be read from its file."""
    sys.modules.update(modules)


def dispatcher_of(registry: dict[type, Any]) -> Any:
    """Return a ``singledispatch`` function with these implementations."""
    dispatcher = singledispatch(registry[object])
    for cls, function in registry.items():
        dispatcher.register(cls, function)
    return dispatcher


def logger_at(name: str | None, level: int) -> logging.Logger:
    """Return the logger `name`, which now prints the records from `level` on."""
    logging.basicConfig()
    logger = logging.getLogger(name)
    logger.setLevel(level)
    return logger


def logging_at(level: int) -> ModuleType:
    """Return the module ``logging``, with this level for its root logger."""
    logger_at(None, level)
    return logging
