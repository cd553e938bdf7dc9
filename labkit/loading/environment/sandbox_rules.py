"""Apply the rules of the grader's sandbox to a program that runs on the learner's machine.

The program can import only what every grader has. It can neither use the learner's files, nor start threads
or processes, nor open sockets. Breaking a rule raises an exception at the offending line, as in the grader.

Operations are intercepted through Python's audit events, so calls through any library are covered. This
catches mistakes, and is not a security boundary.
"""

import importlib
import os
import sys
from collections.abc import Callable, Sequence
from functools import cache, partial, wraps
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any

from labkit.loading.analysis.syntax import package_of
from labkit.nodes.inspection.tracebacks import is_given
from labkit.support.interpreter.namespaces import is_learners
from labkit.support.interpreter.stand_ins import copy_module

PACKAGES = {
    "altair": "altair",
    "anywidget": "anywidget",
    "cryptography": "cryptography",
    "dateutil": "python-dateutil",
    "IPython": "ipython",
    "ipywidgets": "ipywidgets",
    "msgpack": "msgpack",
    "numpy": "numpy",
    "pandas": "pandas",
    "pytest": "pytest",
    "typing_extensions": "typing-extensions",
}
"""The packages that a program may import, as {module: distribution}.

Each is installed with labkit and by the Gradescope autograder, and can be imported in the sandbox.
"""
REFUSAL = "which the grader does not allow"
"""The message of every exception that this module raises contains this phrase."""

_IMPORTABLE = frozenset({*sys.stdlib_module_names, *PACKAGES, "labkit"})
_SYSTEM_MODULES = frozenset({
    "_thread", "asyncio", "builtins", "bz2", "codecs", "compression", "concurrent", "configparser", "dbm",
    "fileinput", "gzip", "http", "io", "lzma", "multiprocessing", "numpy", "os", "pandas", "pathlib",
    "shelve", "shutil", "socket", "sqlite3", "subprocess", "tarfile", "tempfile", "threading", "urllib",
    "xml", "zipfile",
})  # fmt: skip
"""A program is audited once it has imported one of these modules, or has called ``open``."""
_TOOLING_MODULES = (
    "labkit.", "importlib", "_frozen", "linecache", "weakref",
    "bdb", "pdb", "ipdb", "IPython", "ipykernel", "pydevd", "_pydev", "coverage",
)  # fmt: skip
"""These act for themselves above a learner's frame, as when an import writes a ``.pyc`` file."""

_FILE_ADVICE = "Use print or logging for output, and self.storage for state."
_CONCURRENCY_ADVICE = "Call the code directly, or set a timer to run it later."
# Maps each forbidden audit event to (description, advice).
_FORBIDDEN_EVENTS = {
    "open": ("writes a file", _FILE_ADVICE),
    "sqlite3.connect": ("writes a file", _FILE_ADVICE),
    "tempfile.mkstemp": ("writes a file", _FILE_ADVICE),
    "tempfile.mkdtemp": ("creates a folder", _FILE_ADVICE),
    "os.mkdir": ("creates a folder", _FILE_ADVICE),
    "os.remove": ("deletes a file", _FILE_ADVICE),
    "os.rmdir": ("deletes a folder", _FILE_ADVICE),
    "os.rename": ("renames a file", _FILE_ADVICE),
    "_thread.start_new_thread": ("starts a thread", _CONCURRENCY_ADVICE),
    "_thread.start_joinable_thread": ("starts a thread", _CONCURRENCY_ADVICE),
    "os.fork": ("starts a process", _CONCURRENCY_ADVICE),
    "os.posix_spawn": ("starts a process", _CONCURRENCY_ADVICE),
    "os.system": ("starts a process", _CONCURRENCY_ADVICE),
    "subprocess.Popen": ("starts a process", _CONCURRENCY_ADVICE),
    "socket.__new__": ("opens a socket or an event loop", "Use self.send and timers."),
}


def restricted_import(other_import: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a program's ``__import__``, so that it refuses the modules that a grader may lack."""

    def import_(
        name: str, globals: Any = None, locals: Any = None, fromlist: Sequence[str] = (), level: int = 0
    ) -> Any:
        is_import_from_c = fromlist == []  # a library's compiled code uses its caller's ``__import__``
        if not (is_given(package_of(name)) or level or is_import_from_c):
            _require_importable(package_of(name))
        module = other_import(name, globals, locals, fromlist, level)
        return _restricted_importlib() if module is importlib else module

    return import_


def _require_importable(package: str) -> None:
    """Raise ModuleNotFoundError if a grader may lack the package. Start auditing if it needs that."""
    if package not in _IMPORTABLE:
        raise ModuleNotFoundError(
            f"this code imports {package}, {REFUSAL}. "
            "Use the standard library, or copy the code that you need into your program.",
            name=package,
        )
    if package in _SYSTEM_MODULES:
        _start_auditing()


@cache
def _restricted_importlib() -> ModuleType:
    """Return a copy of ``importlib``, whose ``import_module`` would bypass the program's ``__import__``."""

    def import_module(name: str, package: str | None = None) -> ModuleType:
        _require_importable(package_of(name) or package_of(package or ""))
        return importlib.import_module(name, package)

    # ``__getattr__`` finds the submodules that are imported later.
    return copy_module(importlib, import_module=import_module, __getattr__=partial(getattr, importlib))


@wraps(open)
def restricted_open(*args: Any, **kwargs: Any) -> Any:
    """Replace ``open`` in a program's builtins. Its presence there marks the program as restricted."""
    _start_auditing()
    return open(*args, **kwargs)


@cache
def _start_auditing() -> None:
    """Add the audit hook. It cannot be removed and slows Python down, so it is added on demand."""
    sys.addaudithook(_audit)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event not in _FORBIDDEN_EVENTS or not _is_restricted(sys._getframe().f_back):
        return
    if event == "open":
        path, _mode, flags = arguments
        if isinstance(path, int) or os.fsdecode(path).startswith((os.devnull, "/dev/")):
            return  # a file descriptor or a device
        if not flags & (os.O_WRONLY | os.O_RDWR):
            _require_readable(os.fsdecode(path))
            return
    if event == "sqlite3.connect" and arguments[0] == ":memory:":
        return
    operation, advice = _FORBIDDEN_EVENTS[event]
    raise PermissionError(f"this code {operation}, {REFUSAL}. {advice}")


def _is_restricted(frame: FrameType | None) -> bool:
    """Whether `frame` acts for the learner's code in a restricted program."""
    while frame is not None:
        if is_learners(frame.f_globals):
            return frame.f_builtins.get("open") is restricted_open
        module = str(frame.f_globals.get("__name__"))
        if module != __name__ and module.startswith(_TOOLING_MODULES):
            return False
        frame = frame.f_back
    return False


def _require_readable(name: str) -> None:
    """Raise FileNotFoundError unless the file belongs to Python, to a package or to the course's datasets."""
    path = Path(os.path.abspath(name))
    is_installed = any(map(path.is_relative_to, _installation_folders()))
    if not is_installed and not path.match("datasets/*/*"):
        raise FileNotFoundError(
            f"this code reads {name}, {REFUSAL}, because data files are not handed in. "
            "Write the data as constants in your code."
        )


def _installation_folders() -> list[str]:
    libraries = [path for path in sys.path if path.endswith(("site-packages", "dist-packages"))]
    return [os.path.dirname(os.__file__), *libraries, "/usr/share", os.path.join(sys.base_prefix, "share")]
