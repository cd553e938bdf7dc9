"""The entry point of a node's subprocess: serves ``Host`` commands as RPCs over standard input and output.

The subprocess launcher runs ``python -m labkit.cluster.host.piped FOLDER``; FOLDER is there only so that
cleanup can recognize the process by its command line. Both streams are msgpack. A request is ``[number,
command, arguments]``, and a response is ``[number, error or None, result]``. The process exits when its input
closes, so it does not outlive the process that owns the cluster.
"""

from __future__ import annotations

import asyncio
import gc
import os
import signal
import traceback
from typing import Any

from labkit.cluster.host import GC_ALLOCATIONS, Host, windows


class _Pipe(asyncio.Protocol):
    def __init__(self, host: Host, out: int) -> None:
        import msgpack

        self._host, self._out, self._unpacker = host, out, msgpack.Unpacker(max_buffer_size=0)
        self._pack = msgpack.packb
        self._answering: set[asyncio.Task[None]] = set()

    def data_received(self, data: bytes) -> None:
        self._unpacker.feed(data)
        for request in self._unpacker:
            task = asyncio.ensure_future(self._answer(*request))
            self._answering.add(task)
            task.add_done_callback(self._answering.discard)

    def connection_lost(self, error: Exception | None) -> None:
        os._exit(0)

    async def _answer(self, number: int, command: str, given: list[Any]) -> None:
        try:
            answer = [number, None, await self._host.ask(command, given)]
        except BaseException as error:  # returned to the RPC's caller, which raises HostError
            answer = [number, "".join(traceback.format_exception_only(error)).strip(), None]
        block = memoryview(self._pack(answer))
        while block:
            block = block[os.write(self._out, block) :]


async def _serve() -> None:
    out = os.dup(1)
    os.dup2(2, 1)  # a stray write to standard output must not look like a response
    loop = asyncio.get_running_loop()
    if windows.IS_WINDOWS:
        windows.forward_input(_Pipe(Host(), out).data_received)
    else:
        await loop.connect_read_pipe(lambda: _Pipe(Host(), out), os.fdopen(0, "rb"))
    await loop.create_future()


def main() -> None:
    """Serve requests until the input closes."""
    gc.set_threshold(GC_ALLOCATIONS)  # set early, to speed up the program's imports too
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # interrupting a cell must not crash the node
    with asyncio.Runner(loop_factory=windows.EventLoop if windows.IS_WINDOWS else None) as runner:
        runner.run(_serve())


if __name__ == "__main__":
    main()
