"""Give each loaded program its own copy of ``logging`` and ``warnings``.

These modules have global settings. With copies, a learner's ``logging.basicConfig(filename="raft.log")``
affects neither the notebook nor the next load, and creates no file, which the grader's sandbox would forbid.

The copies write to a ``StepStream``. While a node handles an event, that stream records the text in the
run's trace. At other times, it passes a limited number of lines to the stream that it wraps.
"""

import builtins
import io
import os
import sys
import warnings
from collections.abc import Sequence
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from types import CodeType, ModuleType
from typing import Any

from labkit.nodes.capture.print_capture import OTHER_LINES_MAX, StepStream
from labkit.support.interpreter.stand_ins import copy_module

LOGGING_MODULES = ("logging", "logging.config", "logging.handlers")
PRIVATE_MODULES = (*LOGGING_MODULES, "warnings")


class PrivateLogging:
    """One program's copies of the ``PRIVATE_MODULES``. Each is created when it is first imported."""

    def __init__(self) -> None:
        self._copies: dict[str, ModuleType] = {}

    def import_copy(self, name: str, fromlist: Sequence[str] | None) -> ModuleType:
        """Like ``__import__``, return the module for ``from name import ...``, and otherwise its package."""
        if name == "warnings":
            return self._copies.setdefault(name, _unfiltered_warnings())

        module = self._load(name)
        if not fromlist:
            return self._load("logging")
        for child in fromlist:
            if f"{name}.{child}" in LOGGING_MODULES:
                self._load(f"{name}.{child}")
        return module

    def _load(self, name: str) -> ModuleType:
        """Return the copy of a logging module. Running its code again gives the copy its own loggers."""
        if name in self._copies:
            return self._copies[name]

        package = None if name == "logging" else self._load("logging")
        module = self._copies[name] = ModuleType(name)
        vars(module)["__builtins__"] = vars(builtins) | {"__import__": self._import_for_logging}
        exec(_code_of(name), vars(module))
        if package:
            setattr(package, name.removeprefix("logging."), module)
        else:
            _redirect_to_trace(module)
        return module

    def _import_for_logging(
        self, name: str, globals: Any = None, locals: Any = None, fromlist: Sequence[str] = (), level: int = 0
    ) -> Any:
        """The ``__import__`` inside a copy. A copy must not register hooks that outlive the program."""
        if name == "atexit":
            return copy_module(import_module(name), register=lambda function: function)
        if name == "os":
            return copy_module(os, register_at_fork=lambda **_hooks: None)
        is_absolute = not level
        if name in PRIVATE_MODULES and is_absolute:
            return self.import_copy(name, fromlist)
        return builtins.__import__(name, globals, locals, fromlist, level)


@cache
def _code_of(module: str) -> CodeType:
    spec: Any = find_spec(module)
    code: CodeType = spec.loader.get_code(module)
    return code


def _redirect_to_trace(logging: Any) -> None:
    """Patch a copy of ``logging``, so that its default output and its log files go to the trace."""
    logging.lastResort = logging.StreamHandler(StepStream(sys.stderr, lines_max=OTHER_LINES_MAX))
    logging.lastResort.setLevel(logging.WARNING)
    logging.FileHandler._open = lambda _handler: StepStream(io.StringIO(), lines_max=0)


def _unfiltered_warnings() -> ModuleType:
    """Return a ``warnings`` module that shows every warning, and has no filters to turn one into an error."""
    stream = StepStream(sys.stderr, lines_max=OTHER_LINES_MAX)

    def warn(message: object, category: type | None = None, *_: Any, **__: Any) -> None:
        kind = type(message) if isinstance(message, Warning) else category or UserWarning
        stream.write(f"{kind.__name__}: {message}\n")

    def ignore(*_: Any, **__: Any) -> None:
        pass

    return copy_module(warnings, warn=warn, simplefilter=ignore, filterwarnings=ignore, resetwarnings=ignore)
