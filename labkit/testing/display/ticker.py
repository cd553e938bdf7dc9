"""A progress indicator for slow checks. It is removed from the output when the check ends.

    with Ticker("9.1") as ticker:
        ticker.running(2, 5, "elects a leader")  # Checking 9.1 (3 s) … check 2 of 5: elects a leader

Progress is shown only in interactive front ends, because nbval and nbclient would record it as output. A
check keeps the kernel's main thread busy, so a second thread updates the progress line.

Jupyter can clear only a cell's whole output. ``ProgressCell`` does that, so it suits a cell that has no other
output. ``ProgressLine`` suits any cell, but leaves an empty output behind. Neither is thread-safe.
"""

import ast
import io
import sys
import threading
import time
from contextlib import ExitStack, redirect_stdout, suppress
from contextvars import copy_context
from typing import Any

from labkit.support.shell import notebook_shell
from labkit.testing.seeded_runs import minimize

DELAY_S = 2.0
"""A check that ends sooner shows no progress."""
INTERVAL_S = 1.0


class Ticker:
    """A context manager that displays progress. It displays nothing outside a ``with`` block."""

    def __init__(self, subject: str = "") -> None:
        self._subject = subject
        self._current_check = ""
        self._minimizing_note = ""
        self._output = ProgressLine()
        self._started = time.monotonic()
        self._lock = threading.Lock()
        self._done = threading.Event()
        self._cleanup = ExitStack()  # runs in reverse: stop the thread, erase the line, print buffered output

    def __enter__(self) -> Ticker:
        kernel: Any = getattr(notebook_shell(), "kernel", None)
        request = kernel.get_parent("shell").get("content", {}) if hasattr(kernel, "get_parent") else {}
        is_interactive = request.get("allow_stdin")  # only a person can answer input()
        if not is_interactive:
            return self
        if _is_one_check(request.get("code", "")):
            self._output = ProgressCell()
            self._buffer_output()
        self._cleanup.callback(self._output.erase)
        self._start_ticking()
        return self

    def __exit__(self, *_: object) -> None:
        self._done.set()
        self._cleanup.close()

    def _buffer_output(self) -> None:
        """Hold back the program's output until the cell has been cleared."""
        buffer = io.StringIO()

        def write_output() -> None:
            if output := buffer.getvalue():
                sys.stdout.write(output)

        self._cleanup.callback(write_output)
        self._cleanup.enter_context(redirect_stdout(buffer))

    def _start_ticking(self) -> None:
        token = minimize.progress.set(self.minimizing)
        self._cleanup.callback(minimize.progress.reset, token)

        thread = threading.Thread(target=copy_context().run, args=(self._tick,), daemon=True)
        with suppress(RuntimeError):  # Pyodide has no threads
            thread.start()
            self._cleanup.callback(thread.join)

    def running(self, number: int, total: int, title: str) -> None:
        """Set the check that the progress line describes. `number` starts at 1."""
        self.describe(f"check {number} of {total}: {title}")

    def describe(self, activity: str) -> None:
        """Set the text of the progress line."""
        self._current_check = activity
        self._minimizing_note = ""

    def minimizing(self, percent: int) -> None:
        """Report that the current check has failed, and how much of its minimization budget is used."""
        self._minimizing_note = f" (failed; minimizing the counterexample, {percent}%)"

    def show(self, report: object) -> None:
        """Display the results so far above the progress line, if the check has the cell to itself."""
        if isinstance(self._output, ProgressCell):
            with self._lock:
                had_line = self._output.is_visible
                self._output.replace_with(report)
                if had_line:
                    self._draw()

    def _tick(self) -> None:
        wait_s = DELAY_S
        while not self._done.wait(wait_s):
            wait_s = INTERVAL_S
            with self._lock:
                self._draw()

    def _draw(self) -> None:
        elapsed_s = time.monotonic() - self._started
        text = f"Checking {self._subject} ({elapsed_s:.0f} s) … {self._current_check}"
        text += self._minimizing_note
        self._output.draw(text.rstrip())


def _is_one_check(cell: str) -> bool:
    """Whether the cell is a single call of ``check`` or ``replay``.

    >>> [_is_one_check(cell) for cell in ('check("1.1")', 'check("1.1");', 'x = check("1.1")', "mine()")]
    [True, True, False, False]
    """
    try:
        body = ast.parse(cell).body
    except SyntaxError:  # the cell may contain an IPython magic
        return False
    match body:
        case [ast.Expr(ast.Call(ast.Name("check" | "replay") | ast.Attribute(attr="check" | "replay")))]:
            return True
    return False


class ProgressLine:
    """One line that is updated in place."""

    def __init__(self) -> None:
        self._handle: Any = None  # IPython's handle on the line, while that is displayed

    @property
    def is_visible(self) -> bool:
        return self._handle is not None

    def draw(self, text: str) -> None:
        from IPython.display import display

        if self.is_visible:
            self._handle.update({"text/plain": text}, raw=True)
        else:
            self._handle = display({"text/plain": text}, raw=True, display_id=True)

    def erase(self) -> None:
        if self.is_visible:
            self._handle.update({}, raw=True)


class ProgressCell(ProgressLine):
    """A line that has the cell to itself, and so can show partial results above it."""

    def __init__(self) -> None:
        super().__init__()
        self._has_results = False

    def replace_with(self, results: object) -> None:
        """Clear the cell, including the line, and display `results`."""
        from IPython.display import clear_output, display

        clear_output(wait=True)
        display(results)
        self._handle = None
        self._has_results = True

    def erase(self) -> None:
        from IPython.display import clear_output

        if self.is_visible or self._has_results:
            clear_output(wait=True)
