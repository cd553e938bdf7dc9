"""The entry point of a node's subprocess: serves ``Host`` commands as RPCs over standard input and output.

The subprocess launcher runs ``python -m labkit.cluster.host.piped FOLDER``; FOLDER is there only so that
cleanup can recognize the process by its command line. Both streams are msgpack. A request is ``[number,
command, arguments]``, and a response is ``[number, error or None, result]``. The process exits when its input
closes, so it does not outlive the process that owns the cluster.
"""

import asyncio
import gc
import os
import signal
import traceback
from typing import Any

from labkit.cluster.host import GC_ALLOCATIONS, Host, windows

STDIN_FD = 0
STDOUT_FD = 1
STDERR_FD = 2


class _Pipe(asyncio.Protocol):
    """Runs each request in its own task, and writes the response to the file descriptor `response_fd`."""

    def __init__(self, host: Host, response_fd: int) -> None:
        import msgpack

        self._host = host
        self._response_fd = response_fd
        self._unpacker = msgpack.Unpacker(max_buffer_size=0)
        self._pack = msgpack.packb
        self._tasks: set[asyncio.Task[None]] = set()  # asyncio keeps only weak references to tasks

    def data_received(self, data: bytes) -> None:
        self._unpacker.feed(data)
        for request in self._unpacker:
            task = asyncio.ensure_future(self._respond(*request))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    def connection_lost(self, error: Exception | None) -> None:
        os._exit(0)

    async def _respond(self, number: int, command: str, args: list[Any]) -> None:
        try:
            result = await self._host.ask(command, args)
            response = [number, None, result]
        except BaseException as error:  # returned to the RPC's caller, which raises HostError
            error_text = "".join(traceback.format_exception_only(error)).strip()
            response = [number, error_text, None]

        remaining = memoryview(self._pack(response))
        while remaining:
            written = os.write(self._response_fd, remaining)
            remaining = remaining[written:]


async def _serve() -> None:
    response_fd = os.dup(STDOUT_FD)
    os.dup2(STDERR_FD, STDOUT_FD)  # a stray write to standard output must not look like a response
    loop = asyncio.get_running_loop()
    if windows.IS_WINDOWS:
        windows.forward_input(_Pipe(Host(), response_fd).data_received)
    else:
        await loop.connect_read_pipe(lambda: _Pipe(Host(), response_fd), os.fdopen(STDIN_FD, "rb"))
    await loop.create_future()  # wait forever


def main() -> None:
    """Serve requests until the input closes."""
    gc.set_threshold(GC_ALLOCATIONS)  # set early, to speed up the program's imports too
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # interrupting a cell must not crash the node
    asyncio.run(_serve(), loop_factory=asyncio.SelectorEventLoop)  # not the default on Windows


if __name__ == "__main__":
    main()
