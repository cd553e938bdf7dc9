"""The subprocess launcher: runs nodes as child processes, for tests, grading, and systems without Ray.

It is lightweight and starts in about a third of a second, but uses only this machine. Each child runs a host
(``host.piped``). ``process`` documents the two interfaces that this module implements.
"""

import contextlib
import itertools
import os
import subprocess
import sys
import threading
from concurrent.futures import Future
from typing import IO, Any

from labkit.cluster.host import windows
from labkit.cluster.host.machine import remove, send_signal, start_time
from labkit.cluster.host.record import read
from labkit.cluster.processes.environment import child_environment
from labkit.cluster.processes.process import (
    KILLED,
    LOCAL_PLACE,
    LOOPBACK,
    HostError,
    ProcessDied,
    Spares,
)
from labkit.cluster.processes.session import ClusterSession

EXIT_TIMEOUT_S = 5
STDERR_LINES_SHOWN = 3
PIPE_READ_BYTES = 64 * 1024


def _start_python(arguments: list[str], **options: Any) -> subprocess.Popen[bytes]:
    if windows.IS_WINDOWS:
        return windows.start_python(arguments, **options)
    command = [sys.executable, *arguments]
    return subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True, **options)


def _start_host(session: ClusterSession, stderr: IO[bytes]) -> subprocess.Popen[bytes]:
    return _start_python(
        ["-P", "-m", "labkit.cluster.host.piped", str(session.folder)],
        stdout=subprocess.PIPE,
        stderr=stderr,
        cwd=session.folder,
        env=child_environment(),
    )


class PipedProcess:
    """A ``Process`` that is a child process, controlled through its standard input and output.

    ``ask`` writes a numbered request and returns a future. A background thread reads the responses, and
    completes the future with the same number.
    """

    place = LOCAL_PLACE

    def __init__(self, session: ClusterSession) -> None:
        import msgpack

        self._stderr_path = session.folder / f"errors{id(self)}"
        with self._stderr_path.open("ab") as stderr:
            self._child = _start_host(session, stderr)
        session.register_process(self._child.pid, start_time(self._child.pid))

        self.dead = threading.Event()
        self.exit_reason = ""
        self._pack = msgpack.packb
        self._unpacker = msgpack.Unpacker(max_buffer_size=0)
        self._request_ids = itertools.count()
        self._pending: dict[int, Future[Any]] = {}

        self._reader = threading.Thread(target=self._read_responses, name="labkit answers", daemon=True)
        self._reader.start()
        # The "live" command never returns. It fails when the host exits or cannot continue.
        self.ask("live").add_done_callback(lambda reply: self._mark_dead(reply.exception()))

    def ask(self, command: str, *args: Any) -> Future[Any]:
        request_id = next(self._request_ids)
        future = Future[Any]()
        self._pending[request_id] = future

        stdin = self._child.stdin
        assert stdin is not None
        try:
            stdin.write(self._pack([request_id, command, args]))
            stdin.flush()
        except OSError, ValueError:  # the pipe is broken or closed
            self._fail_request(request_id)

        if self.dead.is_set():  # the reader thread may have finished before this request was added
            self._fail_request(request_id)
        return future

    def is_reachable(self) -> bool:
        return True

    def send_signal(self, pid: int, signal_name: str) -> None:
        send_signal(pid, signal_name)

    def read(self, path: str, offset: int) -> bytes:
        return read(path, offset)

    def end(self) -> None:
        self._child.kill()
        self._child.wait(EXIT_TIMEOUT_S)
        self._reader.join(EXIT_TIMEOUT_S)
        with contextlib.suppress(PermissionError):  # on Windows, a virus scanner may have the file open
            self._stderr_path.unlink(missing_ok=True)
        for pipe in (self._child.stdin, self._child.stdout):
            assert pipe is not None
            with contextlib.suppress(OSError):  # unflushed data cannot be written to a dead process
                pipe.close()

    def _read_responses(self) -> None:
        """In the reader thread, complete requests until the child exits. Then fail the pending ones."""
        stdout = self._child.stdout
        assert stdout is not None
        while data := os.read(stdout.fileno(), PIPE_READ_BYTES):
            self._unpacker.feed(data)
            for request_id, error, result in self._unpacker:
                self._complete_request(request_id, error, result)

        self._mark_dead(self._explain_exit())
        for request_id in list(self._pending):
            self._fail_request(request_id)

    def _mark_dead(self, reason: object) -> None:
        self.exit_reason = str(reason)
        self.dead.set()

    def _complete_request(self, request_id: int, error: str | None, result: Any) -> None:
        future = self._pending.pop(request_id, None)
        if future is None:  # ``ask`` has already failed it: the host counts as dead, but still responds
            return
        if error is None:
            future.set_result(result)
        else:
            future.set_exception(HostError(error))

    def _fail_request(self, request_id: int) -> None:
        future = self._pending.pop(request_id, None)
        if future is not None:
            future.set_exception(ProcessDied(self._explain_exit()))

    def _explain_exit(self) -> str:
        stderr = read(str(self._stderr_path), offset=0).decode(errors="replace")
        last_lines = stderr.splitlines()[-STDERR_LINES_SHOWN:]
        if not last_lines:
            return KILLED
        return f"{KILLED}. Its last output: " + " / ".join(last_lines)


class SubprocessLauncher:
    """A ``Launcher`` that creates child processes."""

    def __init__(self, session: ClusterSession) -> None:
        self._folder = session.folder
        self._spares = Spares(lambda _place: PipedProcess(session))
        self.take = self._spares.take
        self.warm = self._spares.warm

    def is_alive(self) -> bool:
        return self._folder.is_dir()

    def close(self) -> None:
        self._spares.close()

    def places(self) -> list[str]:
        return [LOCAL_PLACE]

    def address_of(self, place: str) -> str:
        return LOOPBACK

    def folder_on(self, place: str, folder: str) -> str:
        return folder

    def register_process(self, place: str, pid: int, started_at: str) -> None:
        """Do nothing, because each child process is registered with the session when it starts."""

    def remove_folder(self, folder: str) -> None:
        remove(folder)
