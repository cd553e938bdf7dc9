"""Execute a notebook in an ipykernel that is tuned for one unattended run.

This file runs in two processes. The parent, which executes many notebooks, calls ``run_notebook``. That
starts this same file as a script, which becomes the kernel (``_launch``).

Charts are rendered by vl-convert, which needs about two seconds to start its JavaScript engine. Kernels
therefore send their charts over a pipe to the parent, which starts the engine only once.
"""

import asyncio
import atexit
import gc
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from multiprocessing.connection import Connection, Pipe
from typing import Any

GC_ALLOCATIONS = 100_000
"""Allocations between garbage collections. Python's default wastes time rescanning imported libraries."""


def run_notebook(client: Any) -> None:
    """Execute a ``NotebookClient``'s notebook in a batch kernel, or in a standard kernel on Windows."""
    if os.name != "posix":
        client.execute()
        return
    with chart_server() as connection, _interruptible(client):
        command = [sys.executable, __file__, str(connection.fileno()), "-f", "{connection_file}"]
        client.create_kernel_manager().kernel_spec.argv = command
        client.execute(pass_fds=[connection.fileno()])


@contextmanager
def _interruptible(client: Any) -> Iterator[None]:
    """Make Ctrl-C kill the kernel and raise KeyboardInterrupt. nbclient's own handler causes a traceback."""
    previous_handler = signal.getsignal(signal.SIGINT)
    was_pressed = threading.Event()
    if threading.current_thread() is not threading.main_thread() or previous_handler is signal.SIG_IGN:
        yield
        return

    def stop() -> None:
        was_pressed.set()
        if client.km and client.km.has_kernel:
            client.km.provisioner.process.kill()

    # nbclient installs its handler during execute(), so replace it afterwards, when a cell starts.
    client.on_cell_start = lambda **_: asyncio.get_running_loop().add_signal_handler(signal.SIGINT, stop)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, previous_handler)
        if was_pressed.is_set():
            raise KeyboardInterrupt


@contextmanager
def chart_server() -> Iterator[Connection]:
    """Render charts in a thread of this process, and yield the connection for ``remote_renderer``."""
    server_end, kernel_end = Pipe()
    server = threading.Thread(target=_serve_charts, args=(server_end,), name="chart server", daemon=True)
    server.start()
    with kernel_end:
        yield kernel_end
    server.join(timeout=1)


def _serve_charts(connection: Connection) -> None:
    import vl_convert

    with connection, suppress(EOFError, OSError):  # the kernel has exited
        while True:
            spec, options = connection.recv()
            options["allowed_base_urls"] = []
            try:
                connection.send(vl_convert.vegalite_to_svg(spec, **options))
            except Exception as error:  # the kernel re-raises the error in the chart's cell
                connection.send(error)


def remote_renderer(connection: Connection) -> Callable[..., str]:
    """Return a replacement for ``vl_convert.vegalite_to_svg`` that calls the chart server."""
    lock = threading.Lock()

    def vegalite_to_svg(spec: Any, **options: Any) -> str:
        with lock:
            connection.send((spec, options))
            result: str | Exception = connection.recv()
        if isinstance(result, Exception):
            raise result
        return result

    return vegalite_to_svg


def _launch(descriptor: int) -> None:
    """Become the kernel. `descriptor` is this process's end of the pipe to the chart server."""
    gc.set_threshold(GC_ALLOCATIONS)
    atexit.register(gc.freeze)  # exit faster by skipping garbage collection at shutdown
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")  # idle BLAS threads would busy-wait and waste CPU
    os.set_inheritable(descriptor, False)
    sys.modules["debugpy"] = None  # type: ignore[assignment]  # ipykernel then starts without its debugger

    import vl_convert
    from ipykernel.kernelapp import launch_new_instance

    # Patch the library, so that the notebook's charts reach the chart server without any change to its code.
    vars(vl_convert)["vegalite_to_svg"] = remote_renderer(Connection(descriptor))
    launch_new_instance()


if __name__ == "__main__":
    del sys.path[0]  # notebooks must not find the modules next to this script
    _launch(int(sys.argv.pop(1)))
