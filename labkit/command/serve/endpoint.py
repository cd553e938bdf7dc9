"""The socket at which Redis clients connect. Other users of the machine must not be able to use it."""

import secrets
import shlex
import socket
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from labkit.cluster.processes.process import LOOPBACK
from labkit.support.errors import CourseError


class Endpoint(NamedTuple):
    listener: socket.socket
    cli_options: str
    python_arguments: str
    password: str = ""


@contextmanager
def listening(path: Path | None, port: int | None) -> Iterator[Endpoint]:
    """Listen at `port` or `path`, or else in a new private folder. Remove what was created afterwards."""
    with ExitStack() as cleanup:
        try:
            endpoint = _unix_socket(path, cleanup) if port is None else _loopback_port(port, cleanup)
        except OSError as error:
            place = f"port {port}" if port else path or "a temporary socket"
            raise CourseError(
                f"Cannot listen at {place}: {error.strerror or error}. Choose another --socket or --port."
            ) from None
        yield endpoint


def _loopback_port(port: int, cleanup: ExitStack) -> Endpoint:
    listener = cleanup.enter_context(socket.create_server((LOOPBACK, port)))
    port = listener.getsockname()[1]
    password = secrets.token_hex(16)
    python_arguments = f"host={LOOPBACK!r}, port={port}, password={password!r}"
    return Endpoint(listener, f"-p {port} -a {password}", python_arguments, password)


def _unix_socket(path: Path | None, cleanup: ExitStack) -> Endpoint:
    if not hasattr(socket, "AF_UNIX"):
        raise CourseError("This system has no Unix sockets. Add --port 0 to listen at a free port.")
    if path is None:
        path = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="store-"))) / "socket"
    listener = cleanup.enter_context(socket.socket(socket.AF_UNIX))
    listener.bind(str(path))  # this fails if the path exists
    cleanup.callback(path.unlink, missing_ok=True)
    path.chmod(0o600)  # nobody can connect before listen()
    listener.listen()
    name = str(path.absolute())
    return Endpoint(listener, f"-s {shlex.quote(name)}", f"unix_socket_path={name!r}")
