"""Decide what a breakpoint in a learner's code does: open a debugger, or leave a warning.

A debugger opens if somebody can answer it, unless breakpoints are ``ignored``. pdb, IPython's debugger, ipdb
and pytest's debugger all extend ``bdb.Bdb``, so adapting that class covers each of them. The changes apply
only while a handler or a ``managed`` block runs.

*The kit* is labkit itself. It records what a node's handler prints, so a debugger's prompt must bypass that.
"""

from __future__ import annotations

import bdb
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from dataclasses import dataclass
from functools import cache
from types import FrameType, TracebackType
from typing import Any, NoReturn, TextIO

from labkit.nodes import running
from labkit.nodes.interrupts import Interrupt
from labkit.nodes.source_files import label_of

PROMPTS = ("Bdb.trace_dispatch", "Pdb.interaction", "PyDB.do_wait_suspend")
"""The functions in which a paused program waits: under pdb, and under debugpy or PyCharm."""
PAUSED = "{} is paused, and time limits are suspended. Type c to continue, or q to end the run."
WHEN_GRADED = "Handing in and grading never stop in a debugger, so you can remove it."
ELSEWHERE = (
    "A debugger cannot run in a worker process or a real cluster, or where nobody can type. "
    "To stop there, run labkit check without -x and --seeds, or pytest, in a terminal. "
    "In a notebook, use replay(...), simulate(...) or verify(...), or check one exercise of a guided lab."
)


@dataclass
class _State:
    output: TextIO | None = None
    """In a ``managed`` block, the stream that stdout was before the kit redirected it."""
    is_ignoring: bool = False
    """Whether an ``ignored`` block is running."""
    had_terminal: bool = False
    """Whether there was a terminal when ``remember_terminal`` was called."""
    warning: str = ""
    """The warning about an ignored breakpoint, until ``take_warning`` removes it."""


_state = _State()


@contextmanager
def managed() -> Iterator[None]:
    """Handle breakpoints within the block. At its end, print the warning if no report has taken it."""
    if _state.output is not None:
        yield
        return

    _adapt_bdb()
    original_hook = sys.breakpointhook
    managed_hook = Breakpoint(lambda: _usable_hook(original_hook))
    _state.output = sys.stdout
    sys.breakpointhook = managed_hook
    try:
        yield
    finally:
        _state.output = None
        sys.breakpointhook = original_hook
        if warning := take_warning():
            print(f"! {warning}")


@contextmanager
def ignored() -> Iterator[None]:
    """Within the block, open no debugger, and suspend no time limit for one that is already attached."""
    was_ignoring = _state.is_ignoring
    _state.is_ignoring = True
    try:
        with managed():
            yield
    finally:
        _state.is_ignoring = was_ignoring


def remember_terminal() -> None:
    """Note whether this process has a terminal, before pytest hides it. pytest's debugger restores it."""
    _state.had_terminal = _has_terminal()


def take_warning() -> str:
    """Return the warning about the first breakpoint that was ignored since the last call, or ""."""
    warning = _state.warning
    _state.warning = ""
    return warning


def is_paused(frame: FrameType | None) -> bool:
    """Whether a debugger is in control of the stack that ends in `frame`, so that no time limit applies."""
    while frame is not None and frame.f_code.co_qualname not in PROMPTS:
        frame = frame.f_back
    return frame is not None and not _state.is_ignoring


class Breakpoint:
    """A replacement for a function that starts a debugger, such as ``breakpoint``.

    `find` returns the real function. Without `find`, or if no debugger may open, a call only leaves a warning
    and returns `result`.

    ``__call__`` is a property, so that the debugger's caller is the learner's frame and not one of ours.
    """

    def __init__(self, find: Callable[[], Callable[..., Any]] | None = None, result: Any = None) -> None:
        self._find = find
        self._result = result

    @property
    def __call__(self) -> Callable[..., Any]:
        if self._find and not _state.is_ignoring and (_can_prompt() or _is_editor_attached()):
            return self._find()
        _warn(sys._getframe(1))
        return lambda *_, **__: self._result


def post_mortem(traceback: TracebackType | BaseException | None = None) -> None:
    """Like ``pdb.post_mortem``, with a prompt that is not recorded as a handler's output."""
    import pdb

    target = traceback or sys.exc_info()[2]
    if target is None:
        raise ValueError("post_mortem needs a traceback, since no exception is being handled")
    debugger = pdb.Pdb()
    debugger.stdout = _state.output or sys.stdout
    debugger.reset()
    with _at_prompt(debugger):
        debugger.interaction(None, target.__traceback__ if isinstance(target, BaseException) else target)
    if debugger.quitting:
        raise Interrupt


def _has_terminal() -> bool:
    streams = (sys.stdin, _state.output or sys.stdout)
    return all(stream is not None and not stream.closed and stream.isatty() for stream in streams)


def _kernel() -> Any:
    """Return the Jupyter kernel that this process runs, or None."""
    shell = sys.modules["IPython"].get_ipython() if "IPython" in sys.modules else None
    return getattr(shell, "kernel", None)


def _can_prompt() -> bool:
    if kernel := _kernel():  # nbval and nbclient do not allow input
        return bool(kernel.get_parent("shell").get("content", {}).get("allow_stdin"))
    return _state.had_terminal or _has_terminal()


def _is_editor_attached() -> bool:
    if debugpy := sys.modules.get("debugpy"):
        return bool(debugpy.is_client_connected())
    return "pydevd" in sys.modules  # PyCharm's debugger


def _usable_hook(hook: Callable[..., Any]) -> Callable[..., Any]:
    """Return the hook to use. Every kernel has debugpy's hook, which does nothing without a client."""
    is_debugpy = str(getattr(hook, "__module__", "")).startswith("debugpy.")
    return sys.__breakpointhook__ if is_debugpy and not _is_editor_attached() else hook


def _warn(frame: FrameType) -> None:
    """Record that the breakpoint in `frame` was ignored, unless a warning is already pending."""
    if _state.warning:
        return
    place = f"{label_of(frame.f_code.co_filename)}, line {frame.f_lineno}"
    advice = WHEN_GRADED if _state.is_ignoring else ELSEWHERE
    _state.warning = f"A breakpoint was ignored ({place}). {advice}"
    if _state.output is None and running.node is not None:  # there is no report, as in a real cluster
        running.node._effects.append(("print", _state.warning))


def _is_active() -> bool:
    """Whether a ``managed`` block or a handler is running."""
    return _state.output is not None or running.node is not None


@cache
def _adapt_bdb() -> None:
    """Patch the base class of all debuggers, once in each process."""
    members = vars(bdb.Bdb)
    dispatch_names = [name for name in members if name.startswith("dispatch_")]
    for name in dispatch_names:
        setattr(bdb.Bdb, name, _outside_handler(members[name]))
    bdb.Bdb.set_trace = _guarded(members["set_trace"])  # type: ignore[method-assign]


def _guarded(set_trace: Callable[..., None]) -> Callable[..., None]:
    """Wrap the method that starts a debugger. It is also reached from classes that the kit did not load."""

    def guarded(debugger: Any, frame: FrameType | None = None) -> None:
        frame = frame or sys._getframe(1)
        if _is_active():
            if _state.is_ignoring or not _can_prompt():
                _warn(frame)
                return
            if not getattr(debugger, "stdout", sys.stdout).isatty():
                debugger.stdout = _state.output or sys.stdout
            debugger.nosigint = True  # Ctrl-C ends the run, instead of stopping somewhere in the kit
            subject = f"Node {running.node.id}" if running.node else "Your program"
            with _at_prompt(debugger):
                print(PAUSED.format(subject))
        set_trace(debugger, frame)

    return guarded


def _outside_handler(dispatch: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a method that may show the prompt. However a debugger signals "quit", raise Interrupt."""

    def wrapped(debugger: bdb.Bdb, *arguments: Any) -> Any:
        if not _is_active():
            return dispatch(debugger, *arguments)
        try:
            with _at_prompt(debugger):
                return dispatch(debugger, *arguments)
        except (Exception, SystemExit):
            raise Interrupt from None

    return wrapped


@contextmanager
def _at_prompt(debugger: bdb.Bdb) -> Iterator[None]:
    """Show the block's output at once, instead of recording it as the output of the running handler."""
    node = running.node
    running.node = None
    try:
        with redirect_stdout(getattr(debugger, "stdout", sys.stdout)), _quit_on_stop(debugger):
            yield
    finally:
        running.node = node


class _StopPressed(BaseException):
    """Replaces KeyboardInterrupt at a notebook's prompt, which IPython's debugger treats as "continue"."""


def _raise_stop_pressed(*_: object) -> NoReturn:
    raise _StopPressed


@contextmanager
def _quit_on_stop(debugger: bdb.Bdb) -> Iterator[None]:
    """Make a notebook's Stop button quit the debugger.

    In a cell that has ``await``, the kernel's own signal handler would wait for the blocked event loop.
    """
    handler = None
    if _kernel():
        with suppress(ValueError):  # only the main thread can handle signals
            handler = signal.signal(signal.SIGINT, _raise_stop_pressed)
    try:
        yield
    except _StopPressed:
        debugger.set_quit()
        raise Interrupt from None
    finally:
        if handler is not None:
            signal.signal(signal.SIGINT, handler)
