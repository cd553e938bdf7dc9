"""Substitutes for ``pdb``, ``ipdb``, ``code`` and ``IPython``, which a learner's program imports instead.

A forgotten ``ipdb.set_trace()`` must not hang grading. So a substitute replaces each function that starts a
debugger with a ``Breakpoint(find, result)``. Calling that object does one of two things:

- If a debugger may open, as in a terminal, it calls the real function, which ``find()`` returns.
- Otherwise, or if there is no `find`, the call is *ignored*: it records a warning and returns `result`.

An ignored call does not import the real module, so it is fast, and works even if that is not installed.
"""

from collections.abc import Sequence
from functools import cache, partial
from types import ModuleType, SimpleNamespace
from typing import Any

from labkit.support.interpreter.breakpoints import Breakpoint, post_mortem

SET_TRACE_FUNCTIONS = (
    "pdb.set_trace",
    "ipdb.set_trace",
    "IPython.core.debugger.set_trace",
    "IPython.terminal.debugger.set_trace",
)
DEBUGGER_CLASSES = ("IPython.core.debugger.Pdb", "IPython.terminal.debugger.TerminalPdb")
"""These are replaced too: creating an instance starts IPython, which the grader's sandbox does not allow."""
POST_MORTEM = "pdb.post_mortem"
SHELLS = ("IPython.embed", "code.interact")
"""These are always ignored, because a check cannot suspend its time limits for them."""


def _parents(path: str) -> list[str]:
    """Return ["a", "a.b"] for "a.b.c"."""
    parts = path.split(".")
    return [".".join(parts[:length]) for length in range(1, len(parts))]


MODULES = frozenset(module for path in (*SET_TRACE_FUNCTIONS, *SHELLS) for module in _parents(path))
"""The modules that get a substitute: "pdb", "IPython", "IPython.core", "IPython.core.debugger" and so on."""


def substitute_for(name: str, fromlist: Sequence[str] | None) -> ModuleType | None:
    """Return the substitute that ``__import__`` should return, or None to import the real module.

    The arguments are those of ``__import__``, for an absolute import::

        import                        name              fromlist          substitute for
        from pdb import set_trace     "pdb"             ("set_trace",)    pdb
        import IPython.core           "IPython.core"    None              IPython
        by C code, as breakpoint()    "pdb"             []                nothing
    """
    is_import_from_c = fromlist == []
    if is_import_from_c:
        return None
    if name in MODULES:
        top_level_package = name.partition(".")[0]
        return debugger_module(name if fromlist else top_level_package)
    if name.startswith("IPython.") and not fromlist:
        # ``import IPython.display`` needs the real submodule, but binds the name IPython.
        __import__(name)
        return debugger_module("IPython")
    return None


@cache
def debugger_module(name: str) -> ModuleType:
    """Return the substitute for one of ``MODULES``."""
    module = ModuleType(name)
    vars(module)["__getattr__"] = partial(_member, name)
    return module


def _member(module_name: str, name: str) -> Any:
    """Look up `name` in the substitute for a module. Members that start no debugger are the real ones."""
    path = f"{module_name}.{name}"
    if path in MODULES:
        return debugger_module(path)
    if path in SET_TRACE_FUNCTIONS:
        return Breakpoint(find=partial(_import_real_member, module_name, name))
    if path in DEBUGGER_CLASSES:
        no_op_debugger = SimpleNamespace(set_trace=lambda *_, **__: None)
        return Breakpoint(find=partial(_import_real_member, module_name, name), result=no_op_debugger)
    if path == POST_MORTEM:
        # Unlike pdb's function, labkit's keeps its prompt out of a node's recorded output.
        return Breakpoint(find=lambda: post_mortem)
    if path == "IPython.get_ipython":  # the grader's processes have no shell, so no program may find one
        return lambda: None
    if path in SHELLS:
        return Breakpoint(find=None)
    if name.startswith("__") and name not in ("__all__", "__version__"):
        # Python itself looks for names such as ``__path__``. That must not import the real module.
        raise AttributeError(name)
    return _import_real_member(module_name, name)


def _import_real_member(module_name: str, name: str) -> Any:
    return getattr(__import__(module_name, fromlist=[name]), name)
