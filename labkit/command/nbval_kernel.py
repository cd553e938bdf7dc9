"""Start the Jupyter kernel in which ``pytest --nbval`` runs a notebook, and notice when it dies."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from queue import Empty
from typing import Any

import pytest
from nbval.kernel import RunningKernel

from labkit.cluster.processes.limits import cores

KERNEL_RETRIES = 2
POLL_S = 0.5
EXIT_RAISES = "type(get_ipython()).exit_now = property(lambda _: False, lambda *_: __import__('sys').exit())"
"""Code that makes IPython's ``exit()`` and ``quit()`` raise SystemExit, which fails only their own cell.

They normally set `exit_now`, so that their cell passes and the kernel stops during a later one.
"""


class KernelDied(Exception):
    """The kernel's process ended while a cell was running. The argument, if any, says why."""


class WatchedKernel(RunningKernel):  # type: ignore[misc]  # nbval has no type annotations
    """A kernel whose death is noticed at once. nbval would wait for the cell's timeout."""

    def get_message(self, stream: str, timeout: float | None = None) -> Any:
        deadline = time.monotonic() + (float("inf") if timeout is None else timeout)
        while True:
            try:
                return super().get_message(stream, POLL_S)
            except Empty:
                if not self.is_alive():
                    self.stop()
                    raise KernelDied from None
                self.while_waiting()
                if time.monotonic() >= deadline:
                    raise

    def while_waiting(self) -> None:
        """A hook that runs every ``POLL_S`` seconds while the kernel is busy. It may raise KernelDied."""


def start_kernel(config: pytest.Config, launch: Callable[[float], RunningKernel]) -> RunningKernel:
    """Start a kernel with `launch`, which takes a timeout in seconds."""
    for _ in range(KERNEL_RETRIES):
        with suppress(RuntimeError, KernelDied):  # kernels that start together can choose the same port
            return _start_once(config, launch)
    return _start_once(config, launch)


def _start_once(config: pytest.Config, launch: Callable[[float], RunningKernel]) -> RunningKernel:
    timeout_s = config.option.nbval_kernel_startup_timeout * slowdown(config)
    kernel = launch(timeout_s)
    run_quietly(kernel, EXIT_RAISES, timeout_s)
    return kernel


def run_quietly(kernel: RunningKernel, source: str, timeout_s: float) -> None:
    """Run code, and ignore its output, exceptions and timeout. Raises KernelDied."""
    with suppress(Empty):
        request = kernel.execute_cell_input(source, allow_stdin=False)
        kernel.await_idle(request, timeout_s)


def slowdown(config: pytest.Config) -> float:
    """Return the number of xdist workers that share a core, or 1. nbval's timeouts count elapsed time."""
    workers: int = getattr(config, "workerinput", {}).get("workercount", 1)
    return max(1.0, workers / cores())
