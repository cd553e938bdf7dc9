"""Decide what ``breakpoint()`` in a learner's code does: open a debugger, or leave a warning.

A debugger would hang where nobody can type, and must never stop grading. So the kit runs a learner's code in
one of two blocks::

    with breakpoints.managed():  # open a debugger if there is a terminal, a notebook or an editor
        run_checks()

    with breakpoints.ignored():  # continue, and warn: "A breakpoint was ignored (cell 3, line 2). ..."
        grade()

A ``Breakpoint`` object replaces each function that starts a debugger. ``patch_bdb`` handles a debugger that
is started directly, as in ``pdb.Pdb().set_trace()``. pdb, IPython, ipdb and pytest share the base class
``bdb.Bdb``, so it wraps its methods. The wrappers act only while the kit runs a learner's code: in a
``managed`` block, or in a node's handler. They suspend time limits at the prompt, or record a warning instead
if no debugger may open.

The kit records what a handler prints, and shows it later in a report. That would also swallow the ``(Pdb)``
prompt, so a debugger runs inside ``at_prompt``.
"""

import bdb
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from dataclasses import dataclass
from functools import cache
from types import FrameType, TracebackType
from typing import Any, NoReturn, TextIO

from labkit.support.interpreter import running
from labkit.support.interpreter.interrupts import Interrupt
from labkit.support.interpreter.source_files import label_of
from labkit.support.shell import notebook_shell

_WAITING_FUNCTIONS = ("Bdb.trace_dispatch", "Pdb.interaction", "PyDB.do_wait_suspend")
"""The functions in which a paused program waits: under pdb, and under debugpy or PyCharm."""


@contextmanager
def managed() -> Iterator[None]:
    """Handle breakpoints within the block. At its end, print the warning if no report has taken it."""
    if settings.is_managed:  # an outer block does the work
        yield
        return

    patch_bdb()
    original_hook = sys.breakpointhook
    managed_hook = Breakpoint(lambda: usable_hook(original_hook))
    settings.real_stdout = sys.stdout
    sys.breakpointhook = managed_hook
    try:
        yield
    finally:
        settings.real_stdout = None
        sys.breakpointhook = original_hook
        if warning := take_warning():
            print(f"! {warning}")


@contextmanager
def ignored() -> Iterator[None]:
    """Within the block, open no debugger, and suspend no time limit for one that is already attached."""
    was_ignoring = settings.is_ignoring
    settings.is_ignoring = True
    try:
        with managed():
            yield
    finally:
        settings.is_ignoring = was_ignoring


def is_paused(frame: FrameType | None) -> bool:
    """Whether a debugger is in control of the stack that ends in `frame`, so that no time limit applies."""
    return is_in_debugger(frame) and not settings.is_ignoring


def is_in_debugger(frame: FrameType | None) -> bool:
    """Like ``is_paused``, but even in an ``ignored`` block."""
    while frame is not None and frame.f_code.co_qualname not in _WAITING_FUNCTIONS:
        frame = frame.f_back
    return frame is not None


class Breakpoint:
    """A replacement for a function that starts a debugger, such as ``breakpoint``.

    `find` returns the real function. Without `find`, or if no debugger may open, a call only leaves a warning
    and returns `result`.

    A debugger stops in the frame that calls it. So ``__call__`` is a property that returns the real function,
    which Python then calls from the learner's frame. With a method, the debugger would stop in this class.
    """

    def __init__(self, find: Callable[[], Callable[..., Any]] | None = None, result: Any = None) -> None:
        self._find_real_function = find
        self._result_if_ignored = result

    @property
    def __call__(self) -> Callable[..., Any]:
        if self._find_real_function and may_open_debugger(accepts_editor=True):
            return self._find_real_function()
        record_warning(sys._getframe(1))
        return lambda *_, **__: self._result_if_ignored


def post_mortem(traceback: TracebackType | BaseException | None = None) -> None:
    """Like ``pdb.post_mortem``, with a prompt that is not recorded as a handler's output."""
    import pdb

    target = traceback or sys.exc_info()[2]
    if target is None:
        raise ValueError("post_mortem needs a traceback, since no exception is being handled")
    debugger = pdb.Pdb()
    debugger.stdout = settings.real_stdout or sys.stdout
    debugger.reset()
    with at_prompt(debugger):
        debugger.interaction(None, target.__traceback__ if isinstance(target, BaseException) else target)
    if debugger.quitting:
        raise Interrupt


# -- Debuggers that are started directly ---------------------------------------------------------------------

_PAUSED_NOTICE = "{} is paused, and time limits are suspended. Type c to continue, or q to end the run."


@cache
def patch_bdb() -> None:
    """Patch the base class of all debuggers, once in each process."""
    members = vars(bdb.Bdb)
    dispatch_names = [name for name in members if name.startswith("dispatch_")]
    for name in dispatch_names:
        setattr(bdb.Bdb, name, _wrap_dispatch(members[name]))
    bdb.Bdb.set_trace = _wrap_set_trace(members["set_trace"])  # type: ignore[method-assign]


def _should_intercept() -> bool:
    """Whether a ``managed`` block or a handler is running."""
    is_in_handler = running.node is not None
    return settings.is_managed or is_in_handler


def _wrap_set_trace(set_trace: Callable[..., None]) -> Callable[..., None]:
    """Wrap ``Bdb.set_trace``, which starts a debugger, so that it only warns if no debugger may open."""

    def guarded(debugger: Any, frame: FrameType | None = None) -> None:
        frame = frame or sys._getframe(1)
        if _should_intercept():
            if not may_open_debugger(accepts_editor=False):
                record_warning(frame)
                return
            _prepare_to_pause(debugger)
        set_trace(debugger, frame)

    return guarded


def _prepare_to_pause(debugger: Any) -> None:
    """Connect a debugger to the real stdout, and tell the learner how to continue."""
    if not getattr(debugger, "stdout", sys.stdout).isatty():
        debugger.stdout = settings.real_stdout or sys.stdout
    debugger.nosigint = True  # Ctrl-C ends the run, instead of stopping somewhere in the kit
    subject = f"Node {running.node.id}" if running.node else "Your program"
    with at_prompt(debugger):
        print(_PAUSED_NOTICE.format(subject))


def _wrap_dispatch(dispatch: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a method such as ``Bdb.dispatch_line``, which may show the prompt.

    Debuggers signal "quit" with various exceptions, which would be reported as bugs in the learner's code.
    They become an Interrupt, which ends the run as Ctrl-C does.
    """

    def wrapped(debugger: bdb.Bdb, *arguments: Any) -> Any:
        if not _should_intercept():
            return dispatch(debugger, *arguments)
        try:
            with at_prompt(debugger):
                return dispatch(debugger, *arguments)
        except Exception, SystemExit:
            raise Interrupt from None

    return wrapped


# -- Whether a debugger may open -----------------------------------------------------------------------------

ADVICE_WHEN_GRADED = "Handing in and grading never stop in a debugger, so you can remove it."
ADVICE_WITHOUT_PROMPT = (
    "A debugger cannot run in a worker process or a real cluster, or where nobody can type. "
    "To stop there, run labkit check without -x and --seeds, or pytest, in a terminal. "
    "In a notebook, use replay(...), simulate(...) or verify(...), or check one exercise of a guided lab."
)


@dataclass
class BreakpointSettings:
    """The settings of this process. There is one instance, because ``sys.breakpointhook`` is global too."""

    real_stdout: TextIO | None = None
    """In a ``managed`` block, the stream that stdout was before the kit redirected it."""
    is_ignoring: bool = False
    """Whether an ``ignored`` block is running."""
    had_terminal: bool = False
    """Whether there was a terminal when ``remember_terminal`` was called."""
    warning: str = ""
    """The warning about an ignored breakpoint, until ``take_warning`` removes it."""

    @property
    def is_managed(self) -> bool:
        """Whether a ``managed`` block is running."""
        return self.real_stdout is not None


settings = BreakpointSettings()


def may_open_debugger(*, accepts_editor: bool) -> bool:
    """Whether a debugger may open. With `accepts_editor`, an attached editor can replace the prompt."""
    if settings.is_ignoring or running.is_shadow:
        return False
    return _can_prompt() or (accepts_editor and is_editor_attached())


def _can_prompt() -> bool:
    """Whether somebody can type an answer to a debugger's prompt."""
    if kernel := jupyter_kernel():  # tools that run a notebook unattended, such as nbval, do not allow input
        execute_request = kernel.get_parent("shell").get("content", {})
        return bool(execute_request.get("allow_stdin"))
    return settings.had_terminal or _has_terminal()


def _has_terminal() -> bool:
    streams = (sys.stdin, settings.real_stdout or sys.stdout)
    return all(stream is not None and not stream.closed and stream.isatty() for stream in streams)


def remember_terminal() -> None:
    """Note whether this process has a terminal, before pytest hides it. pytest's debugger restores it."""
    settings.had_terminal = _has_terminal()


def record_warning(frame: FrameType) -> None:
    """Record that the breakpoint in `frame` was ignored, unless a warning is already pending."""
    if settings.warning or running.is_shadow:
        return
    place = f"{label_of(frame.f_code.co_filename)}, line {frame.f_lineno}"
    advice = ADVICE_WHEN_GRADED if settings.is_ignoring else ADVICE_WITHOUT_PROMPT
    settings.warning = f"A breakpoint was ignored ({place}). {advice}"

    # In a real cluster, no `managed` block will print the warning, so add it to the handler's output.
    if not settings.is_managed and running.node is not None:
        running.node._effects.append(("print", settings.warning))


def take_warning() -> str:
    """Return and clear the warning about the first breakpoint that was ignored since the last call, or ""."""
    warning = settings.warning
    settings.warning = ""
    return warning


# -- The prompt, in a handler and in Jupyter -----------------------------------------------------------------


def jupyter_kernel() -> Any:
    """Return the Jupyter kernel that this process runs, or None."""
    shell = notebook_shell()
    return getattr(shell, "kernel", None)


def is_editor_attached() -> bool:
    """Whether the graphical debugger of an editor, such as VS Code or PyCharm, is connected."""
    if debugpy := sys.modules.get("debugpy"):
        return bool(debugpy.is_client_connected())
    return "pydevd" in sys.modules  # PyCharm's debugger


def usable_hook(hook: Callable[..., Any]) -> Callable[..., Any]:
    """Return `hook`, a ``sys.breakpointhook``, or Python's default if `hook` would do nothing.

    Every Jupyter kernel has debugpy's hook, which works only while an editor is attached.
    """
    is_debugpy = str(getattr(hook, "__module__", "")).startswith("debugpy.")
    return sys.__breakpointhook__ if is_debugpy and not is_editor_attached() else hook


@contextmanager
def at_prompt(debugger: bdb.Bdb) -> Iterator[None]:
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
    previous_signal_handler = None
    if jupyter_kernel():
        with suppress(ValueError):  # only the main thread can handle signals
            previous_signal_handler = signal.signal(signal.SIGINT, _raise_stop_pressed)
    try:
        yield
    except _StopPressed:
        debugger.set_quit()
        raise Interrupt from None
    finally:
        if previous_signal_handler is not None:
            signal.signal(signal.SIGINT, previous_signal_handler)
