"""Start the Jupyter kernel in which ``pytest --nbval`` runs a notebook, and restore it after a restart."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from queue import Empty

import pytest
from nbval.kernel import CURRENT_ENV_KERNEL_NAME, RunningKernel

KERNEL_RETRIES = 2


def start_kernel(config: pytest.Config, working_folder: Path) -> RunningKernel:
    """Start a kernel of the current environment, unless the user has chosen another one."""
    for _ in range(KERNEL_RETRIES):
        with suppress(RuntimeError):  # kernels that start at the same time can choose the same port
            return _start_once(config, working_folder)
    return _start_once(config, working_folder)


def _start_once(config: pytest.Config, working_folder: Path) -> RunningKernel:
    option = config.option
    return RunningKernel(
        option.nbval_kernel_name or CURRENT_ENV_KERNEL_NAME,
        cwd=str(working_folder),
        startup_timeout=option.nbval_kernel_startup_timeout * slowdown(config),
    )


def replay(kernel: RunningKernel, sources: Sequence[str], timeout_s: float) -> None:
    """Run a dead kernel's cells again in the new `kernel`. Ignore their outputs and timeouts."""
    for source in sources:
        with suppress(Empty):
            request = kernel.execute_cell_input(source, allow_stdin=False)
            kernel.await_idle(request, timeout_s)


def slowdown(config: pytest.Config) -> float:
    """Return the number of xdist workers that share a core, or 1. nbval's timeouts count elapsed time."""
    workers: int = getattr(config, "workerinput", {}).get("workercount", 1)
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    return max(1.0, workers / (cores or 1))
