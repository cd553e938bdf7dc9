"""Answer the commands of Redis clients and of the prompt."""

import asyncio
import hmac
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress

from labkit.cluster.processes.process import ClusterError
from labkit.command.serve import Service
from labkit.command.serve.resp import OK, Error, Parser, ProtocolError, Reply, Status, encode
from labkit.command.serve.store import HISTORY_BYTES_MAX, RecordedStore, Route

CONNECTIONS_MAX = 128
TIMEOUT_S = 3
"""This includes the wait for a free client. After 5 s, redis-py would send the request again."""
AUTH_TIMEOUT_S = 10
READ_BYTES = 256 * 1024
TIMED_OUT = Error(f"TIMEOUT no reply within {TIMEOUT_S} s. The outcome is unknown: it may still take effect")
SKIPPED = Error("ERR not executed, because an earlier request of this pipeline timed out")
IN_TRANSACTION = Error(
    "ERR not executed, because MULTI is not supported. Send DISCARD, or use pipeline(transaction=False)"
)
CONTROLS = ("INFO", "CRASH server", "RESTART server", "ISOLATE server", "HEAL", "SHUTDOWN")
_CONTROL_NAMES = {usage.split()[0].lower() for usage in CONTROLS}


class Gateway:
    """Passes operations to `store`, and the ``CONTROLS`` to `control`. `password` may be empty."""

    def __init__(
        self, service: Service, store: RecordedStore, control: Callable[..., Awaitable[Reply]], password: str
    ) -> None:
        self.store = store
        self._service = service
        self._control = control
        self._password = password
        self._connections = 0

        usages = ["GET key", "SET key value"]
        if service.has_append:
            usages.append("APPEND key value")
        usages += [f"{f.upper()} {'|'.join(choices)}" for f, choices in service.admin.items()]
        usages += ["PING [text]", "ECHO text", *CONTROLS]
        self.help = ", ".join(usages)
        self._usages = {usage.split()[0].lower(): usage for usage in usages}

    async def execute(self, command: str, *arguments: str, route: Route | None = None) -> Reply:
        """Run a command. Only the prompt passes a `route`, and it waits as long as a control takes."""
        name = command.lower()
        usage = self._usages.get(name)
        if usage is None:  # on these words, redis-py falls back from HELLO 3 to RESP2
            return Error(f"ERR unknown command {command[:40]!a}. The commands are: {self.help}")
        omitted = usage.count(" ") - len(arguments)
        if name not in ("info", "shutdown") and not 0 <= omitted <= usage.count("["):  # these ignore options
            return Error(f"ERR wrong number of arguments for '{name}' command. Use: {usage}")
        is_control = name in _CONTROL_NAMES
        try:
            async with asyncio.timeout(None if is_control and route else TIMEOUT_S):
                return await self._dispatch(name, *arguments, route=route)
        except TimeoutError:
            if not is_control:
                self.store.timeouts += 1
            return TIMED_OUT
        except (ValueError, ClusterError) as error:
            return Error(f"ERR {error}")

    async def _dispatch(self, name: str, *arguments: str, route: Route | None) -> Reply:
        if name == "set":
            await self.store.call("put", *arguments, route=route)
            return OK
        if name in ("get", "append"):
            result: Reply = await self.store.call(name, *arguments, route=route)
            if type(result) not in ((int,) if name == "append" else (str, type(None))):
                raise ValueError(f"your store returned {result!a}, which is not a valid result of {name}")
            return result
        if name in ("ping", "echo"):
            return arguments[0] if arguments else Status("PONG")
        if name in self._service.admin:
            if arguments[0] not in self._service.admin[name]:
                raise ValueError(f"invalid argument. Use: {self._usages[name]}")
            return self._service.describe(await self.store.call(name, None, arguments[0], route=route))
        return await self._control(name, *arguments)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve one connection, until it ends or sends malformed input."""
        with closing(writer), suppress(ConnectionError, TimeoutError):
            self._connections += 1
            try:
                if self._connections > CONNECTIONS_MAX:
                    writer.write(encode(Error("ERR max number of clients reached")))
                else:
                    await self._answer_requests(reader, writer)
            except ProtocolError as error:
                writer.write(encode(Error(f"ERR Protocol error: {error}")))
            finally:
                self._connections -= 1

    async def _answer_requests(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        parser = Parser()
        is_in_transaction = False
        async with asyncio.timeout(AUTH_TIMEOUT_S if self._password else None) as login:
            while data := await reader.read(READ_BYTES):
                has_timed_out = False
                for command, *arguments in parser.feed(data):
                    name = command.lower()
                    is_authenticated = login.when() is None
                    if name == "quit":
                        writer.write(encode(OK))
                        return
                    if name == "auth" and self._password:
                        reply = self._authenticate(arguments, login)
                    elif not is_authenticated and name != "hello":
                        reply = Error("NOAUTH Authentication required.")
                    elif is_in_transaction:  # its client sees a failure, so none of it may take effect
                        reply = OK if name == "discard" else IN_TRANSACTION
                    elif has_timed_out and name != "echo":  # redis-cli --pipe ends with one, and awaits it
                        reply = SKIPPED
                    else:
                        reply = await self.execute(command, *arguments)
                        has_timed_out |= reply is TIMED_OUT
                    if name == "shutdown" and reply is OK:  # Redis sends no reply
                        return
                    if is_authenticated and name in ("multi", "exec", "discard"):
                        is_in_transaction = name == "multi"
                    writer.write(encode(reply))
                    # A client may send a whole pipeline before it reads, so waiting for it would deadlock.
                    is_backlogged = writer.transport.get_write_buffer_size() > HISTORY_BYTES_MAX
                    if is_backlogged or not is_authenticated or writer.is_closing():
                        await writer.drain()

    def _authenticate(self, arguments: list[str], login: asyncio.Timeout) -> Reply:
        *user, password = arguments or [""]
        if user in ([], ["default"]) and hmac.compare_digest(password.encode(), self._password.encode()):
            login.reschedule(None)
            return OK
        return Error("WRONGPASS invalid username-password pair or user is disabled.")
