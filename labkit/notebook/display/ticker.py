"""A progress indicator for slow checks. It is removed from the output when the check ends.

    with Ticker("9.1") as ticker:
        ticker.running(2, 5, "elects a leader")  # Checking 9.1 (3 s) … check 2 of 5: elects a leader

Progress is shown only in interactive front ends, because nbval and nbclient would record it as output. A
check keeps the kernel's main thread busy, so a second thread updates the progress line.
"""

from __future__ import annotations

import ast
import io
import sys
import threading
import time
from contextlib import ExitStack, redirect_stdout, suppress
from contextvars import copy_context
from typing import Any

from labkit.judging import minimize
from labkit.notebook.display.shell import notebook_shell

DELAY_S = 2.0
"""A check that ends sooner shows no progress."""
INTERVAL_S = 1.0


class Ticker:
    """A context manager that displays progress. It displays nothing outside a ``with`` block.

    Jupyter cannot clear just part of a cell's output. The output is therefore cleared only if the check is
    the cell's sole statement. In any other cell, the progress line is replaced with empty output instead.
    """

    def __init__(self, subject: str = "") -> None:
        self._subject = subject
        self._current_check = ""
        self._minimizing_note = ""
        self._is_interactive = False
        self._owns_cell = False  # whether the check is its cell's sole statement
        self._needs_clearing = False
        self._line: Any = None  # IPython's handle on the progress line, while that is displayed
        self._started = time.monotonic()
        self._lock = threading.Lock()
        self._done = threading.Event()
        self._cleanup = ExitStack()  # runs in reverse: stop the thread, erase the line, print buffered output

    def __enter__(self) -> Ticker:
        kernel: Any = getattr(notebook_shell(), "kernel", None)
        request = kernel.get_parent("shell").get("content", {}) if hasattr(kernel, "get_parent") else {}
        self._is_interactive = bool(request.get("allow_stdin"))  # only a person can answer input()
        self._owns_cell = self._is_interactive and _is_one_check(request.get("code", ""))
        if self._owns_cell:
            self._buffer_output()
        if self._is_interactive:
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
        self._cleanup.callback(self._erase)
        token = minimize.progress.set(self.minimizing)
        self._cleanup.callback(minimize.progress.reset, token)

        thread = threading.Thread(target=copy_context().run, args=(self._tick,), daemon=True)
        with suppress(RuntimeError):  # Pyodide has no threads
            thread.start()
            self._cleanup.callback(thread.join)

    def running(self, number: int, total: int, title: str) -> None:
        """Set the check that the progress line describes. `number` starts at 1."""
        self._current_check = f"check {number} of {total}: {title}"
        self._minimizing_note = ""

    def minimizing(self, percent: int) -> None:
        """Report that the current check has failed, and how much of its minimization budget is used."""
        self._minimizing_note = f" (failed; minimizing the counterexample, {percent}%)"

    def show(self, report: object) -> None:
        """Replace the cell's output with `report`, which contains the results so far."""
        if self._owns_cell:
            from IPython.display import clear_output, display

            with self._lock:
                clear_output(wait=True)
                display(report)
                was_shown = self._line is not None
                self._line = None
                self._needs_clearing = True
                if was_shown:
                    self._draw()

    def _tick(self) -> None:
        wait_s = DELAY_S
        while not self._done.wait(wait_s):
            wait_s = INTERVAL_S
            with self._lock:
                self._draw()

    def _draw(self) -> None:
        from IPython.display import display

        elapsed_s = time.monotonic() - self._started
        text = f"Checking {self._subject} ({elapsed_s:.0f} s) … {self._current_check}"
        text += self._minimizing_note
        if self._line is None:
            self._line = display({"text/plain": text.rstrip()}, raw=True, display_id=True)
        else:
            self._line.update({"text/plain": text.rstrip()}, raw=True)
        self._needs_clearing = True

    def _erase(self) -> None:
        from IPython.display import clear_output

        if self._owns_cell and self._needs_clearing:
            clear_output(wait=True)
        elif self._line is not None:
            self._line.update({}, raw=True)


def _is_one_check(cell: str) -> bool:
    """Whether the cell is a single call of ``check`` or ``replay`` whose result is displayed.

    >>> [_is_one_check(cell) for cell in ('check("1.1")', 'check("1.1");', 'x = check("1.1")', "mine()")]
    [True, False, False, False]
    """
    try:
        body = ast.parse(cell).body
    except SyntaxError:  # the cell may contain an IPython magic
        return False
    match body:
        case [ast.Expr(ast.Call(ast.Name("check" | "replay") | ast.Attribute(attr="check" | "replay")))]:
            return not cell.rstrip().endswith(";")
    return False
