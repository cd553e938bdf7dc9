"""Create the module that a learner's program is loaded into, with its own ``import`` and ``print``."""

import builtins
import itertools
import sys
import types
import weakref
from collections.abc import Mapping
from functools import partial
from typing import Any

from labkit.nodes.capture.print_capture import capture_display, capture_print
from labkit.nodes.inspection.tracebacks import is_given
from labkit.support.interpreter.breakpoints import Breakpoint
from labkit.support.interpreter.standard_builtins import STANDARD_BUILTINS

_MODULE = "__loaded_module__"
"""The global in which a module refers to itself, so that it lives as long as any of its functions."""

_serial = itertools.count(1)
_freed: dict[str, object] = {}
"""The names to remove from ``sys.modules``. A callback cannot do that, as it may interrupt an iteration."""


def fresh_module(name: str) -> types.ModuleType:
    """Create a uniquely named module, which ``sys.modules`` lists for as long as it is in use.

    Dataclasses, typing and pickle look up a class's module there.
    """
    while _freed:
        sys.modules.pop(_freed.popitem()[0], None)
    module = types.ModuleType(f"labkit_{name}_{next(_serial)}")
    del module.__spec__  # if it is None, Python 3.15 warns about each traceback through the module
    vars(module)[_MODULE] = module
    sys.modules[module.__name__] = _WeakModule(module)
    return module


def module_of(namespace: Mapping[str, Any]) -> types.ModuleType:
    """Return the result of ``fresh_module`` that has these globals."""
    module: types.ModuleType = namespace[_MODULE]
    return module


class _WeakModule(types.ModuleType):
    """A weak proxy for a module. Unlike ``weakref.proxy``, it acts as an empty module once that is freed."""

    __slots__ = ("_reference",)

    def __init__(self, module: types.ModuleType) -> None:
        name = module.__name__
        super().__init__(name)
        # A callback in Python would swallow an interrupt that arrives during a garbage collection.
        super().__setattr__("_reference", weakref.ref(module, partial(_freed.setdefault, name)))

    def __getattribute__(self, name: str) -> Any:
        module = super().__getattribute__("_reference")()
        return getattr(module, name) if module else super().__getattribute__(name)

    def __setattr__(self, name: str, value: Any) -> None:
        vars(self)[name] = value

    def __delattr__(self, name: str) -> None:
        delattr(module_of(vars(self)), name)


def program_builtins(known: Mapping[str, types.ModuleType]) -> dict[str, Any]:
    """Return builtins in which imports resolve to the `known` modules first, and output is captured.

    The files that a lab provides (``given.py`` and ``given_*.py``) are loaded into a single module, so
    importing any of them returns ``known["given"]``.
    """

    def import_(name: str, *args: Any, **kwargs: Any) -> Any:
        resolved = "given" if is_given(name) else name
        if resolved in known:
            return known[resolved]
        return builtins.__import__(name, *args, **kwargs)

    replacements = {
        "__import__": import_,
        "print": capture_print,
        "display": capture_display,
        "breakpoint": Breakpoint(lambda: breakpoint),
    }
    return STANDARD_BUILTINS | replacements
