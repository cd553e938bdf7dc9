"""Start the Jupyter kernel in which ``pytest --nbval`` runs a notebook, and limit its time and output."""

import math
import subprocess
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from queue import Empty
from typing import Any

import pytest
import zmq
from jupyter_client.manager import KernelManager
from nbval.kernel import NbvalKernelspecManager, RunningKernel

from labkit.cluster.processes.limits import cores

KERNEL_RETRIES = 2
POLL_S = 0.5
OUTPUT_CHARS_MAX = 20_000_000
"""The limit on a cell's output, which pytest holds outside the kernel's limits."""
MESSAGE_OVERHEAD_CHARS = 200
"""Each message counts this much more, so that empty ones reach the limit too."""
SOCKET_LIMITS = {zmq.MAXMSGSIZE: 2 * OUTPUT_CHARS_MAX, zmq.RCVHWM: 8}
"""The size and the number of unread messages. By default, ZeroMQ holds 1,000 of any size."""
OUTPUT_TYPES = ("stream", "display_data", "execute_result", "error")
EXIT_RAISES = "type(get_ipython()).exit_now = property(lambda _: False, lambda *_: __import__('sys').exit())"
"""Code that makes IPython's ``exit()`` and ``quit()`` raise SystemExit, which fails only their own cell.

They normally set `exit_now`, so that their cell passes and the kernel stops during a later one.
"""
SHORTEN_VALUES = f"""
def shorten(formatter):
    whole = formatter.__call__
    formatter.__call__ = lambda self, value: (text := whole(self, value)) and text[:{OUTPUT_CHARS_MAX // 4}]
shorten(type(get_ipython().display_formatter.formatters["text/plain"]))
del shorten
"""
"""Code that truncates the text of a displayed value, so that a cell may end with a very large one."""
SPLIT_PRINTS = f"""
def split(stream, size):
    whole = stream._flush_buffers
    def in_pieces(self):
        for parent, text in whole(self):
            for start in range(0, len(text), size):
                yield parent, text[start : start + size]
    stream._flush_buffers = in_pieces
split(type(__import__("sys").stdout), {OUTPUT_CHARS_MAX // 20})
del split
"""
"""Code that keeps each message of printed text within ``SOCKET_LIMITS``, so that the text is counted.

The kernel normally sends 0.2 s of output at once, and ZeroMQ silently drops a message that is too large.
The public ``write`` cannot be replaced, because IPython restores it after each cell.
"""


class KernelDied(Exception):
    """The kernel's process ended while a cell was running. The argument, if any, says why."""


class _Response:
    """The messages with which a kernel has answered one request, in the form that nbval reads."""

    def __init__(self, request: str) -> None:
        self.request = request
        self.has_reply = False
        self.is_idle = False
        self.chars = 0
        self.messages: deque[Any] = deque()
        self._texts: dict[str, list[str]] = {}  # the pieces of stdout and stderr

    def add_output(self, message: Any) -> None:
        """Keep an IOPub message. Merge each stream's text, for which nbval would take quadratic time."""
        kind = message["msg_type"]
        content = message["content"]
        if kind == "status" and content["execution_state"] == "idle":
            self.is_idle = True
        elif kind not in OUTPUT_TYPES:
            return
        self.chars += len(str(content)) + MESSAGE_OVERHEAD_CHARS
        if kind == "stream":
            pieces = self._texts.setdefault(content["name"], [])
            pieces.append(content["text"])
            if len(pieces) > 1:
                return
        self.messages.append(
            {"msg_type": kind, "content": content, "parent_header": {"msg_id": self.request}}
        )

    def next_output(self) -> Any:
        """Remove the first message, and return it. Raises Empty."""
        if not self.messages:
            raise Empty
        message = self.messages.popleft()
        if message["msg_type"] == "stream":
            message["content"]["text"] = "".join(self._texts.pop(message["content"]["name"]))
        return message


class WatchedKernel(RunningKernel):  # type: ignore[misc]  # nbval has no type annotations
    """A kernel that is stopped at a cell's limits, and whose death is noticed at once.

    nbval's own class reads no output while a cell runs. At the timeout it interrupts the kernel once, and
    then waits for as long as output arrives.
    """

    expires_at = math.inf
    """The time after which no cell may run, on the clock of ``time.monotonic``."""

    def __init__(self, name: str, folder: Path, timeout_s: float) -> None:
        self.km = KernelManager(kernel_name=name, kernel_spec_manager=NbvalKernelspecManager())
        self.km.start_kernel(cwd=str(folder), stderr=subprocess.DEVNULL)
        self.connect(timeout_s)

    def connect(self, timeout_s: float) -> None:
        """Exchange a message on each channel that is used. Raises RuntimeError or KernelDied."""
        self._next_inspection = 0.0
        self.kc = self.km.client()
        for option, value in SOCKET_LIMITS.items():
            self.kc.context.setsockopt(option, value)
        self.kc.start_channels(hb=False)
        try:
            self.kc.wait_for_ready(timeout=timeout_s)
            self._ensure_iopub_up()
        except RuntimeError:
            self.stop()
            raise

    def await_reply(self, msg_id: str, timeout: float) -> None:
        """Read the request's output until its reply arrives. Raises KernelDied."""
        self._response = _Response(msg_id)
        self._timeout_s = timeout
        self._deadline = time.monotonic() + timeout
        while not self._response.has_reply:
            self._receive()

    def get_message(self, stream: str, timeout: float) -> Any:
        """Return the last request's next output. Raises Empty if its end does not arrive."""
        last_output_at = time.monotonic()
        while not self._response.is_idle:
            if self._receive():
                last_output_at = time.monotonic()
            elif time.monotonic() > last_output_at + timeout:
                raise Empty
        return self._response.next_output()

    def _receive(self) -> bool:
        """Wait up to ``POLL_S`` seconds for messages. Return whether one was output of the last request."""
        response = self._response
        shell = self.kc.shell_channel
        iopub = self.kc.iopub_channel
        ready, _, _ = zmq.select([shell.socket, iopub.socket], [], [], POLL_S)
        has_output = False
        if shell.socket in ready:
            response.has_reply |= shell.get_msg()["parent_header"].get("msg_id") == response.request
        if iopub.socket in ready:
            message = iopub.get_msg()
            has_output = message["parent_header"].get("msg_id") == response.request
            if has_output:
                response.add_output(message)

        problem = self._exceeded_limit()
        if problem or not (ready or self.is_alive()):
            self.stop()
            raise KernelDied(problem)
        return has_output

    def _exceeded_limit(self) -> str:
        now = time.monotonic()
        if self._response.chars > OUTPUT_CHARS_MAX:
            return (
                f"The kernel was stopped, because the cell's output exceeded {OUTPUT_CHARS_MAX:,} characters"
            )
        if now > self._deadline:
            return f"Timeout of {self._timeout_s:g} seconds exceeded"
        if now > self.expires_at:
            return "The kernel was stopped, because the notebook has used up its time"
        if now < self._next_inspection:
            return ""
        self._next_inspection = now + POLL_S
        return self.excess_usage()

    def excess_usage(self) -> str:
        """A hook that runs every ``POLL_S`` seconds while the kernel is busy. A message stops the kernel."""
        return ""


def start_kernel(config: pytest.Config, launch: Callable[[float], RunningKernel]) -> RunningKernel:
    """Start a kernel with `launch`, which takes a timeout in seconds."""
    for _ in range(KERNEL_RETRIES):
        with suppress(RuntimeError, KernelDied):  # kernels that start together can choose the same port
            return _start_once(config, launch)
    return _start_once(config, launch)


def _start_once(config: pytest.Config, launch: Callable[[float], RunningKernel]) -> RunningKernel:
    timeout_s = config.option.nbval_kernel_startup_timeout * slowdown(config)
    kernel = launch(timeout_s)
    run_quietly(kernel, EXIT_RAISES + SHORTEN_VALUES + SPLIT_PRINTS, timeout_s)
    return kernel


def run_quietly(kernel: RunningKernel, source: str, timeout_s: float) -> None:
    """Run code, and ignore its output and exceptions. Raises KernelDied."""
    kernel.await_reply(kernel.execute_cell_input(source, allow_stdin=False), timeout_s)


def slowdown(config: pytest.Config) -> float:
    """Return the number of xdist workers that share a core, or 1. nbval's timeouts count elapsed time."""
    workers: int = getattr(config, "workerinput", {}).get("workercount", 1)
    return max(1.0, workers / cores())
