"""The subprocess launcher: runs nodes as child processes, for tests, grading, and systems without Ray.

It is lightweight and starts in about a third of a second, but uses only this machine.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import subprocess
import sys
import threading
from concurrent.futures import Future
from pathlib import Path
from typing import IO, Any

from labkit.cluster import forking
from labkit.cluster.host import windows
from labkit.cluster.host.machine import remove, started, strike
from labkit.cluster.host.record import read
from labkit.cluster.process import KILLED, LOOPBACK, HostError, ProcessDied, Spares
from labkit.cluster.session import Session

END_S = 5
ERRORS_SHOWN = 3


def _start_python(arguments: list[str], **options: Any) -> subprocess.Popen[bytes]:
    if windows.IS_WINDOWS:
        return windows.start_python(arguments, **options)
    command = [sys.executable, *arguments]
    return subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True, **options)


def _environment() -> dict[str, str]:
    path = [str(Path(__file__).parents[2]), os.environ.get("PYTHONPATH", "")]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(path)}


def _start_host(session: Session, errors: IO[bytes]) -> subprocess.Popen[bytes]:
    return _start_python(
        ["-P", "-m", "labkit.cluster.host.piped", str(session.folder)],
        stdout=subprocess.PIPE, stderr=errors, cwd=session.folder, env=_environment(),
    )  # fmt: skip


class Piped:
    """A ``Process`` that is a child process, controlled through its standard input and output."""

    place = ""

    def __init__(self, session: Session, server: forking.ForkServer | None = None) -> None:
        import msgpack

        self._errors = session.folder / f"errors{id(self)}"
        with self._errors.open("ab") as errors:
            self._child = server.fork(errors.fileno()) if server else _start_host(session, errors)
        session.belongs(self._child.pid, started(self._child.pid))
        self.dead, self.why = threading.Event(), ""
        self._pack, self._unpacker = msgpack.packb, msgpack.Unpacker(max_buffer_size=0)
        self._numbers, self._pending = itertools.count(), dict[int, Future[Any]]()
        self._reader = threading.Thread(target=self._listen, name="labkit answers", daemon=True)
        self._reader.start()
        self.ask("live").add_done_callback(lambda reply: self._ended(reply.exception()))

    def ask(self, command: str, *given: Any) -> Future[Any]:
        number, future = next(self._numbers), Future[Any]()
        self._pending[number] = future
        stdin = self._child.stdin
        assert stdin is not None
        try:
            stdin.write(self._pack([number, command, given]))
            stdin.flush()
        except (OSError, ValueError):  # the pipe is broken or closed
            self._fail(number)
        if self.dead.is_set():
            self._fail(number)
        return future

    def is_reachable(self) -> bool:
        return True

    def strike(self, pid: int, signal_name: str) -> None:
        strike(pid, signal_name)

    def read(self, path: str, offset: int) -> bytes:
        return read(path, offset)

    def end(self) -> None:
        self._child.kill()
        self._child.wait(END_S)
        self._reader.join(END_S)
        with contextlib.suppress(PermissionError):  # on Windows, a virus scanner may have the file open
            self._errors.unlink(missing_ok=True)
        for pipe in (self._child.stdin, self._child.stdout):
            with contextlib.suppress(OSError):  # unflushed data cannot be written to a dead process
                pipe.close()  # type: ignore[union-attr]

    def _listen(self) -> None:
        stdout = self._child.stdout
        while data := os.read(stdout.fileno(), 1 << 16):  # type: ignore[union-attr]
            self._unpacker.feed(data)
            for number, error, answer in self._unpacker:
                self._answered(number, error, answer)
        self._ended(self._exit_reason())
        for number in list(self._pending):
            self._fail(number)

    def _ended(self, why: object) -> None:
        self.why = str(why)
        self.dead.set()

    def _answered(self, number: int, error: str | None, answer: Any) -> None:
        future = self._pending.pop(number)
        if error is None:
            future.set_result(answer)
        else:
            future.set_exception(HostError(error))

    def _fail(self, number: int) -> None:
        future = self._pending.pop(number, None)
        if future is not None:
            future.set_exception(ProcessDied(self._exit_reason()))

    def _exit_reason(self) -> str:
        last = read(str(self._errors), 0).decode(errors="replace").splitlines()[-ERRORS_SHOWN:]
        return f"{KILLED}. Its last output: {' / '.join(last)}" if last else KILLED


class SubprocessLauncher:
    """A ``Launcher`` that creates child processes."""

    def __init__(self, session: Session) -> None:
        self._folder = session.folder
        self._server = forking.ForkServer(session, _environment()) if forking.is_enabled() else None
        self._spares = Spares(lambda _place: Piped(session, self._server))
        self.take, self.warm = self._spares.take, self._spares.warm

    def is_alive(self) -> bool:
        return self._folder.is_dir() and (self._server is None or self._server.is_alive())

    def preload(self, bundle: Any) -> None:
        """Load the program in the fork server, if there is one, so that node processes start faster."""
        if self._server:
            self._server.preload(bundle)

    def close(self) -> None:
        self._spares.close()
        if self._server:
            self._server.close()

    def places(self) -> list[str]:
        return [""]

    def name_of(self, place: str) -> str:
        return LOOPBACK

    def folder_on(self, place: str, folder: str) -> str:
        return folder

    def adopt(self, place: str, pid: int, since: str) -> None:
        """Do nothing, because each child process is registered with the session when it starts."""

    def forget(self, folder: str) -> None:
        remove(folder)
