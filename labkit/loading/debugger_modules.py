"""The versions of ``pdb``, ``ipdb``, ``code`` and ``IPython`` that a learner's program imports.

They import the real module only when it is needed. An ignored ``set_trace()`` therefore takes no time, and
works even if the grader does not have that debugger.

Each function that starts a debugger is wrapped in a ``Breakpoint``. That looks up and calls the real function
if a debugger may open, and otherwise only records a warning.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache, partial
from types import ModuleType, SimpleNamespace
from typing import Any

from labkit.nodes.breakpoints import Breakpoint, post_mortem

DEBUGGERS = (
    "pdb.set_trace",
    "ipdb.set_trace",
    "IPython.core.debugger.set_trace",
    "IPython.terminal.debugger.set_trace",
)
CLASSES = ("IPython.core.debugger.Pdb", "IPython.terminal.debugger.TerminalPdb")
"""Creating one of these starts IPython, which the sandbox does not allow."""
POST_MORTEM = "pdb.post_mortem"
SHELLS = ("IPython.embed", "code.interact")
"""These are always ignored, because a check cannot suspend its time limits for them."""


def _parents(path: str) -> list[str]:
    """Return ["a", "a.b"] for "a.b.c"."""
    parts = path.split(".")
    return [".".join(parts[:length]) for length in range(1, len(parts))]


MODULES = frozenset(module for path in (*DEBUGGERS, *SHELLS) for module in _parents(path))
"""The modules that have one of these functions, and their packages."""


def substitute_for(name: str, fromlist: Sequence[str] | None) -> ModuleType | None:
    """Return the result of an absolute import, or None if it does not involve one of ``MODULES``."""
    if fromlist == []:  # an import from C, as by breakpoint(), needs the real module
        return None
    if name in MODULES:
        return debugger_module(name if fromlist else name.partition(".")[0])
    if name.startswith("IPython.") and not fromlist:  # ``import IPython.display`` binds IPython
        __import__(name)
        return debugger_module("IPython")
    return None


@cache
def debugger_module(name: str) -> ModuleType:
    """Return the substitute for one of ``MODULES``."""
    module = ModuleType(name)
    vars(module)["__getattr__"] = partial(_member, name)
    return module


def _member(module: str, name: str) -> Any:
    """Look up `name` in the substitute for `module`. Members that start no debugger are the real ones."""
    path = f"{module}.{name}"
    if path in MODULES:
        return debugger_module(path)
    if path in DEBUGGERS:
        return Breakpoint(partial(_import_real_member, module, name))
    if path in CLASSES:
        no_op_debugger = SimpleNamespace(set_trace=lambda *_, **__: None)
        return Breakpoint(partial(_import_real_member, module, name), result=no_op_debugger)
    if path == POST_MORTEM:
        return Breakpoint(lambda: post_mortem)
    if path in SHELLS:
        return Breakpoint()
    if name.startswith("__") and name not in ("__all__", "__version__"):  # Python probes for these
        raise AttributeError(name)
    return _import_real_member(module, name)


def _import_real_member(module: str, name: str) -> Any:
    return getattr(__import__(module, fromlist=[name]), name)
