"""The prompt of ``labkit serve``, which reads commands from the terminal in its own thread."""

import os
import shlex
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import contextmanager, suppress

from labkit.command.serve import Service
from labkit.command.serve.resp import Error, Reply, Status
from labkit.command.serve.store import Route
from labkit.command.serve.supervisor import Supervisor

PROMPT = "> "
ASK_FIRST_HELP = "@n2 GET key sends the request to n2 first. This also works with SET and APPEND."


def start(supervisor: Supervisor) -> None:
    """Start the prompt, if there is a terminal."""
    if _has_terminal():
        lines = _edited_lines() if _enable_line_editing() else _plain_lines()
        threading.Thread(target=_run, args=[supervisor, lines], name="labkit prompt", daemon=True).start()


@contextmanager
def restoring_terminal() -> Iterator[None]:
    """Restore the terminal's settings afterwards, because the prompt may still be editing a line."""
    if sys.platform == "win32" or not _has_terminal():
        yield
        return

    import termios

    settings = termios.tcgetattr(0)
    try:
        yield
    finally:
        if _has_terminal():
            with suppress(termios.error):
                termios.tcsetattr(0, termios.TCSANOW, settings)


def _has_terminal() -> bool:
    if sys.platform != "win32":
        with suppress(OSError):
            return os.tcgetpgrp(0) == os.getpgrp()  # using it would suspend a background job
    return os.isatty(0)


def _enable_line_editing() -> bool:
    """Return whether ``input`` edits lines. Otherwise it would lock sys.stdin, so Python could not exit."""
    try:
        import readline  # noqa: F401
    except ImportError:
        return False
    return sys.platform != "win32" and sys.stdout.isatty()


def _edited_lines() -> Iterator[bytes]:
    while True:
        try:
            yield input(PROMPT).encode("utf-8", "surrogateescape")
        except UnicodeDecodeError as error:
            yield error.object
        except EOFError:
            return


def _plain_lines() -> Iterator[bytes]:
    with open(0, "rb", buffering=0, closefd=False) as terminal:
        print(PROMPT, end="", flush=True)
        while line := terminal.readline():
            yield line
            print(PROMPT, end="", flush=True)


def _run(supervisor: Supervisor, lines: Iterator[bytes]) -> None:
    try:
        while not supervisor.is_stopping and (line := next(lines, None)) is not None:
            try:
                _answer(supervisor, shlex.split(line.decode("latin-1")))
            except ValueError as error:
                print(f"(error) {error}")
    except OSError, CancelledError:  # the terminal has closed, or the servers are stopping
        pass
    except Exception as error:
        supervisor.fail(error)
    supervisor.stop()


def _answer(supervisor: Supervisor, words: list[str]) -> None:
    if supervisor.is_stopping or not words:
        return
    route = Route()
    match words[0].lower():
        case "shutdown" | "quit" | "exit":
            supervisor.stop()
            return
        case "help":
            print(supervisor.gateway.help)
            if supervisor.service.ask_first:
                print(ASK_FIRST_HELP)
            return
        case "info":
            print(*str(supervisor.execute(words, route)).splitlines(), sep="\n")
            return
        case first if first.startswith("@"):
            server, *words = words
            route = _route_via(_text(server.removeprefix("@")), words, supervisor.service)

    started = time.perf_counter()
    reply = supervisor.execute(words, route)
    latency_ms = (time.perf_counter() - started) * 1000
    origin = f"  (answered by {route.answered_by} in {latency_ms:,.1f} ms)" if route.answered_by else ""
    print(_displayed(reply) + origin)


def _route_via(server: str, request: list[str], service: Service) -> Route:
    """Return a route that begins at `server`. Raise ValueError if the request cannot take it."""
    ask_first = service.ask_first
    if ask_first is None:
        raise ValueError("this lab cannot choose a server. Up-to-date copies of labs 24 and 25 can.")
    if server not in service.servers:
        raise ValueError(f"there is no server {server!r}; the servers are {', '.join(service.servers)}")
    if not request or request[0].lower() not in ("get", "set", "append"):
        raise ValueError(f"a request must follow the server: {ASK_FIRST_HELP}")
    return Route(preset=lambda client: ask_first(client, server))


def _displayed(reply: Reply) -> str:
    """Format a reply as redis-cli does."""
    match reply:
        case Status():
            return reply
        case Error():
            return f"(error) {_text(reply)}"
        case str():
            return f'"{_text(reply)}"'
    return "(nil)" if reply is None else f"(integer) {reply}"


def _text(data: str) -> str:
    """Decode a string that has one character per byte, and escape its control characters."""
    text = data.encode("latin-1", "replace").decode("utf-8", "backslashreplace")
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)
